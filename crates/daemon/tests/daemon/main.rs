//! The daemon and its commands, on loopback addresses. They need all programs: run them with
//! `--workspace`, or after `cargo build --workspace`.

mod blocked;
mod commands;
mod journal;
mod libqb;
mod limits;
mod resources;
mod start;
mod systemd;

//! All integration tests, in one binary.

mod answers;
mod cases;
mod cmap;
mod config;
mod fuzz;
mod knet;
mod lint;
mod properties;
mod recorded;
mod reload;
mod verdicts;

//! Nodes over real sockets on loopback addresses.

mod chat;
mod common;
mod from_conf;
mod health;
mod knet;
mod leader;
mod loopback;
mod replica;
mod resources;
mod socket;
mod udp;

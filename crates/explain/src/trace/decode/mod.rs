//! Decodes packet captures of a ring, for `ringwright decode` and `ringwright explain`.
//!
//! A [`Capture`] reads the file, extracts the UDP datagrams, and unwraps and decrypts knet's
//! packets. A [`Decoder`] turns each datagram into a [`Record`] with its Totem frame and messages,
//! which can be printed. A [`Summary`] counts what the whole capture contains.

mod capture;
mod datagram;
mod fields;
mod foreign;
mod frame;
mod frames;
mod knet;
mod link;
mod links;
mod message;
mod packet;
mod record;
mod row;
mod run;
mod streams;
mod summary;

pub use capture::{Capture, Control, Item};
pub use datagram::Datagram;
pub use knet::{Gap, Kind, PeerState, Pings, Signal, read_key, wrong_key};
pub use link::{Arp, Mac, Unreachable};
pub use record::{Decoder, Record, Type};
pub use summary::Summary;

//! Decodes captured rings: capture file → datagrams → knet's packets, if it is used → frames and messages → lines and a summary.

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
pub use knet::{Gap, Kind, PeerState, Pings, Signal, key, wrong_key};
pub use link::{Arp, Mac, Unreachable};
pub use record::{Decoder, Record, Type};
pub use summary::Summary;

//! A UDP datagram from a capture, with its addresses and time.
//!
//! This is what `capture` yields and what `record` decodes further.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::knet::Suite;
use ringwright_totem::NodeId;

use super::link::Hop;

/// A captured UDP datagram.
#[derive(Clone, Debug)]
pub struct Datagram {
    /// Number of the captured frame that completed it, starting from 1.
    pub frame: u64,
    /// Time since the first captured frame.
    pub time: Duration,
    /// The source address and port.
    pub from: SocketAddr,
    /// The destination address and port.
    pub to: SocketAddr,
    /// The Ethernet addresses of the frame that completed it.
    pub link: Hop,
    /// The UDP payload, or the message that knet carried.
    pub payload: Bytes,
    /// The packet of knet that carried it, if any; the payload is then the whole message.
    pub carrier: Option<KnetHeader>,
}

/// The header information of a knet packet that could be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnetHeader {
    /// The node that sent it.
    pub node: NodeId,
    /// The cipher and hash that it was encrypted with.
    pub suite: Suite,
}

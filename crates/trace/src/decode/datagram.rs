//! Captured datagrams.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use ringwright_knet::Suite;
use ringwright_totem::NodeId;

use super::link::Hop;

/// A captured UDP datagram.
#[derive(Clone, Debug)]
pub struct Datagram {
    /// Number of the captured frame that completed it, starting from 1.
    pub frame: u64,
    /// Time since the first captured frame.
    pub time: Duration,
    pub from: SocketAddr,
    pub to: SocketAddr,
    /// Link addresses of the last frame.
    pub link: Hop,
    pub payload: Bytes,
    /// The packet of knet that carried it, if any; the payload is then the whole message.
    pub carrier: Option<Carrier>,
}

/// A readable packet of knet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Carrier {
    /// The node that sent it.
    pub node: NodeId,
    /// The cipher and hash that it was encrypted with.
    pub suite: Suite,
}

//! The interface between the comparison and a membership library.
//!
//! A library implements [`Member`]. The module `simulated` then runs it in virtual time, and
//! `agent` as a real process.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::NodeId;

/// The UDP port of all nodes.
pub(super) const PORT: u16 = 7946;
/// The address before that of node 1. Nodes have the addresses that the testbed gives its hosts.
const ADDRESS_BASE: Ipv4Addr = Ipv4Addr::new(192, 168, 56, 1);

/// One node of a membership protocol, without sockets or a clock. The same code runs in the
/// simulation and over real UDP.
pub trait Member {
    /// Handles one input, and puts its effects into `out`. `now` is the time since an arbitrary
    /// origin, and never goes back.
    fn handle(&mut self, now: Duration, input: Input<'_>, out: &mut Outbox);
}

/// Something that happens to a [`Member`].
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// The node has just started, or the time of [`Outbox::wake_at`] has come. After a stall, it
    /// comes late.
    Timeout,
    /// A datagram has arrived.
    Datagram {
        /// The sender.
        from: NodeId,
        /// The payload.
        bytes: &'a [u8],
    },
    /// The node is being stopped cleanly. It may send leave messages, and gets no further input.
    Leave,
}

/// Collects the effects of a node's inputs.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The datagrams that haven't been sent yet, with their receivers.
    pub(super) datagrams: Vec<(NodeId, Bytes)>,
    /// The time of the node's next timeout.
    pub(super) timeout: Option<Duration>,
    /// The node's view, ascending.
    view: Vec<NodeId>,
    /// True if the view has changed since it was last taken.
    is_view_new: bool,
}

impl Outbox {
    /// Sends a datagram, which may be lost.
    ///
    /// # Panics
    /// Panics if it is longer than the 65,507 bytes that UDP carries.
    pub fn send(&mut self, to: NodeId, bytes: &[u8]) {
        assert!(
            bytes.len() <= 65_507,
            "UDP can't carry {} bytes",
            bytes.len()
        );
        self.datagrams.push((to, Bytes::copy_from_slice(bytes)));
    }

    /// Asks for one [`Input::Timeout`] at this time, in place of any earlier request.
    pub fn wake_at(&mut self, time: Duration) {
        self.timeout = Some(time);
    }

    /// Reports the members that the node considers alive, including itself, in any order. Repeating
    /// a view has no effect.
    pub fn set_view(&mut self, members: impl IntoIterator<Item = NodeId>) {
        let mut view: Vec<_> = members.into_iter().collect();
        view.sort_unstable();
        view.dedup();
        self.is_view_new |= view != self.view;
        self.view = view;
    }

    /// Returns the view if it has changed since the last call.
    pub(super) fn take_view(&mut self) -> Option<Vec<NodeId>> {
        std::mem::take(&mut self.is_view_new).then(|| self.view.clone())
    }
}

/// What a node knows when its process starts.
#[derive(Clone, Copy, Debug)]
pub struct StartParameters {
    /// This node.
    pub me: NodeId,
    /// The number of nodes in the cluster, whose ids are 1 to `nodes`. Every protocol knows them
    /// all, as Totem does from its nodelist.
    pub nodes: u32,
    /// The time of this start in ms since 1970. It is higher after each restart, so it can serve as
    /// an incarnation number.
    pub generation: u64,
    /// A seed for the node's random choices.
    pub seed: u64,
    /// The length of the protocol's timers in percent of their defaults.
    pub(super) scale: u32,
}

impl StartParameters {
    /// Returns the other nodes.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        (1..=self.nodes).map(NodeId).filter(move |node| *node != me)
    }

    /// Returns the length that a timer with this default has in this run. Pass every timer through
    /// it, so that the comparison can sweep them.
    #[must_use]
    pub fn scaled_timer(&self, default: Duration) -> Duration {
        default * self.scale / 100
    }
}

/// Returns a node's IP address.
pub(super) fn ip(node: NodeId) -> Ipv4Addr {
    (u32::from(ADDRESS_BASE) + node.0).into()
}

/// Returns a node's socket address.
pub(super) fn address(node: NodeId) -> SocketAddr {
    (ip(node), PORT).into()
}

/// Returns the node that has this address.
pub(super) fn node_at(address: SocketAddr) -> NodeId {
    match address.ip() {
        IpAddr::V4(ip) => NodeId(u32::from(ip) - u32::from(ADDRESS_BASE)),
        IpAddr::V6(_) => unreachable!("nodes have IPv4 addresses"),
    }
}

/// Creates a node of a library.
pub(super) type NewMember = fn(&StartParameters) -> Box<dyn Member>;

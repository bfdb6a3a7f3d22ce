//! The knet layer between a simulated node and the network.
//!
//! If a daemon uses knet, its node's frames pass through [`Links`], and changes of link state come back to the node as hints. Daemons with
//! udp or udpu bypass this module.

use std::net::IpAddr;

use bytes::Bytes;
use ringwright_conf as conf;
use ringwright_node::unstable as node;
use ringwright_node::unstable::knet::{Input, Knet, Output, Slots};
use ringwright_totem::{Instant, LinkHint, NodeId};

use super::Step;
use crate::host::PacketInFlight;
use crate::implementation::{Implementation, Libknet};

/// The longest IP packet that an interface sends.
const INTERFACE_MTU: u16 = 1500;

/// A datagram at a daemon's socket.
#[derive(Debug)]
pub(super) struct ReceivedDatagram {
    /// The link of knet, and the sender's address; `None` without knet.
    pub(super) path: Option<(u8, IpAddr)>,
    /// The UDP payload.
    pub(super) bytes: Bytes,
}

/// All links of a daemon: ringwright's own code, or the model of libknet.
#[derive(Debug)]
pub(super) enum Links {
    /// ringwright's production knet.
    Ringwright(Box<Knet>),
    /// The model of libknet, for machines that run corosync.
    Corosync(Box<Libknet>),
}

impl Links {
    /// Creates links that are down. The network compares keys, so nothing is encrypted.
    pub(super) fn new(
        now: Instant,
        config: &node::Config,
        knet: &conf::Knet,
        implementation: Implementation,
    ) -> Option<Self> {
        let me = config.me();
        if implementation != Implementation::Ringwright {
            return Some(Self::Corosync(Box::new(Libknet::new(now, me, knet))));
        }
        let (links, _) = ringwright_conf::settings::links_of(knet, me, config.timing().token());
        // The start time seeds the packet numbers, so that each process of a node begins with different ones.
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&now.as_nanos().to_le_bytes());
        let knet = Knet::new(now, links, Slots::new(None, &seed)).ok()?;
        Some(Self::Ringwright(Box::new(knet)))
    }

    /// Applies the links of a changed file.
    fn reconfigure(&mut self, now: Instant, config: &node::Config, knet: &conf::Knet) {
        let me = config.me();
        match self {
            Self::Ringwright(own) => {
                let token = config.timing().token();
                let (links, _) = ringwright_conf::settings::links_of(knet, me, token);
                // The daemon has already validated the file.
                let _ = own.handle_input(now, Input::Reconfigure(links));
            }
            Self::Corosync(libknet) => libknet.reconfigure(now, me, knet),
        }
    }

    fn handle_input(&mut self, now: Instant, input: Input<'_>) {
        match self {
            Self::Ringwright(knet) => {
                // Only a message to a node that has just left the nodelist is refused.
                let _ = knet.handle_input(now, input);
            }
            Self::Corosync(libknet) => libknet.handle_input(now, input),
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        match self {
            Self::Ringwright(knet) => knet.poll_output(),
            Self::Corosync(libknet) => libknet.poll_output(),
        }
    }

    pub(super) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        match self {
            Self::Ringwright(knet) => knet.poll_timeout(),
            Self::Corosync(libknet) => libknet.poll_timeout(now),
        }
    }
}

impl Step {
    /// Passes an input to the links of a daemon. Returns false if it has none.
    pub(super) fn link_input(&mut self, id: NodeId, input: Input<'_>) -> bool {
        for input in self.through_links(id, input) {
            self.input(id, input);
        }
        self.host(id).links().is_some()
    }

    /// Passes an input to the links, carries out their outputs, and returns the resulting inputs of the node.
    fn through_links(&mut self, id: NodeId, input: Input<'_>) -> Vec<node::Input> {
        let now = self.host(id).clock.local(self.now);
        let mut inputs = Vec::new();
        let Some(links) = self.host(id).links() else {
            return inputs;
        };
        let hint = node::Input::LinkHint;
        links.handle_input(now, input);
        while let Some(output) = self.host(id).links().and_then(Links::poll_output) {
            match output {
                Output::Transmit {
                    link, to, bytes, ..
                } => {
                    let headers = if to.is_ipv6() { 48 } else { 28 };
                    let (to, mtu) = (to.ip(), INTERFACE_MTU);
                    if bytes.len() + headers <= usize::from(mtu) {
                        self.transmit_on(id, link, to, &bytes);
                    } else if let Some(links) = self.host(id).links() {
                        links.handle_input(now, Input::TooLong { link, to, mtu });
                    }
                }
                Output::Deliver { message, .. } => inputs.push(node::Input::Datagram(message)),
                Output::Relayed(peer) => inputs.push(hint(LinkHint::Relayed(peer))),
                Output::SlowReassembly(peer) => inputs.push(hint(LinkHint::SlowReassembly(peer))),
                Output::Gone(peer) => inputs.push(hint(LinkHint::ProcessGone(peer))),
                Output::PortReported(peer) => inputs.push(hint(LinkHint::PortReported(peer))),
                Output::Restarted(peer) => inputs.push(hint(LinkHint::Restarted(peer))),
                Output::Event(ringwright_node::unstable::knet::Event::LinkUp { node, .. }) => {
                    inputs.push(hint(LinkHint::ProcessUp(node)));
                }
                Output::Event(_) => {}
            }
        }
        inputs
    }

    fn transmit_on(&mut self, from: NodeId, link: u8, to: IpAddr, bytes: &Bytes) {
        let Self {
            now,
            network,
            flights,
            ..
        } = self;
        network.send_on(*now, (from, link), to, bytes, |at, flight| {
            flights.push(at, flight);
        });
    }

    /// Passes a datagram from a daemon's socket to its knet links, or straight to its node if it has none.
    pub(super) fn read(&mut self, id: NodeId, arrived: ReceivedDatagram) {
        let ReceivedDatagram { path, bytes } = arrived;
        let Some((link, from)) = path else {
            return self.input(id, node::Input::Datagram(bytes));
        };
        let bytes = &mut bytes.to_vec()[..];
        self.link_input(id, Input::Datagram { link, from, bytes });
    }

    /// Discards the messages at a daemon's sockets. Pings and other packets about links are still handled.
    pub(super) fn drain(&mut self, id: NodeId) {
        while let Some(ReceivedDatagram { path, bytes }) = self.host(id).read_socket() {
            if let Some((link, from)) = path {
                let bytes = &mut bytes.to_vec()[..];
                self.through_links(id, Input::Datagram { link, from, bytes });
            }
        }
    }

    /// Tells knet that the links whose local address is gone are unreachable.
    pub(super) fn lose_links(&mut self, id: NodeId) {
        let interface = self.network.interface(id);
        let sockets = self.network.sockets(id).iter();
        let unusable = sockets.filter(|socket| !interface.is_usable(socket.address));
        let paths = unusable.flat_map(|socket| {
            let peers = socket.peers.iter();
            peers.filter_map(|&(_, to)| Some((socket.link?, to)))
        });
        for (link, to) in paths.collect::<Vec<_>>() {
            self.link_input(id, Input::Unreachable { link, to });
        }
    }

    /// Passes a refusal to the links of a daemon. Returns false if the datagram wasn't sent on a link of knet.
    pub(super) fn refuse_on_link(&mut self, flight: &PacketInFlight) -> bool {
        let sockets = self.network.sockets(flight.to).iter();
        let mut own = sockets.filter(|socket| socket.address == flight.destination);
        let Some((link, port)) = own.next().and_then(|it| Some((it.link?, it.port))) else {
            return false;
        };
        let (to, quoted) = ((flight.source, port).into(), &[]);
        self.link_input(flight.to, Input::Refused { link, to, quoted });
        true
    }

    /// Applies the links of a changed file.
    pub(super) fn change_links(
        &mut self,
        id: NodeId,
        config: &node::Config,
        knet: Option<&conf::Knet>,
    ) {
        let now = self.host(id).clock.local(self.now);
        self.note_timers(config, knet);
        if let (Some(links), Some(knet)) = (self.host(id).links(), knet) {
            links.reconfigure(now, config, knet);
        }
    }
}

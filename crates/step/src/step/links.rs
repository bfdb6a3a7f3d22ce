//! Connects the knet links of a simulated daemon with the network.
//!
//! A ringwright node has its own links. On a machine that runs corosync, the model of libknet
//! drives a node without links. Daemons with udp or udpu bypass this module.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use ringwright_conf as conf;
use ringwright_node::unstable::knet::{Input, Output};
use ringwright_node::unstable::{LinkSettings, Links};
use ringwright_totem::{self as totem, Config, Instant, NodeId};

use super::Step;
use crate::host::PacketInFlight;
use crate::implementation::Libknet;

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

/// Returns the settings of a ringwright node's links. The network compares keys, so nothing is
/// encrypted.
fn settings(config: &Config, knet: &conf::Knet) -> LinkSettings {
    let (links, _) = conf::settings::links_of(knet, config.me(), config.timing().token());
    LinkSettings::new(links, None)
}

/// Creates the links of a ringwright node; `None` if it refuses their settings.
pub(super) fn own_links(now: Instant, config: &Config, knet: &conf::Knet) -> Option<Links> {
    // The start time seeds the packet numbers, so that each process of a node begins with different
    // ones.
    let mut seed = [0; 32];
    seed[..8].copy_from_slice(&now.as_nanos().to_le_bytes());
    Links::new(settings(config, knet), &seed, now, Duration::ZERO).ok()
}

impl Step {
    /// Passes an input to the links of a daemon, and carries out what follows.
    pub(super) fn link_input(&mut self, id: NodeId, input: Input<'_>) {
        for message in self.pass_to_links(id, input) {
            self.input(id, totem::Input::Datagram(message));
        }
        if self.host(id).libknet().is_none() && self.host(id).has_links() {
            self.carry_out(id);
        }
    }

    /// Passes an input to the links of a daemon. Returns the messages that the model of libknet
    /// delivers; a node's own links keep theirs until its outputs are polled.
    fn pass_to_links(&mut self, id: NodeId, input: Input<'_>) -> Vec<Bytes> {
        let now = self.host(id).clock.local(self.now);
        let mut messages = Vec::new();
        if let Some(libknet) = self.host(id).libknet() {
            libknet.handle_input(now, input);
        } else if let Some(node) = self.host(id).responsive_node() {
            match input {
                Input::Datagram { link, from, bytes } => {
                    let from = SocketAddr::new(from, 0);
                    node.handle_input(now, ringwright_node::Input::Datagram { link, from, bytes })
                        .expect("a datagram is never refused");
                }
                report => node.handle_link_input(now, report),
            }
        }
        while let Some(output) = self.host(id).libknet().and_then(Libknet::poll_output) {
            match output {
                Output::Transmit {
                    link, to, bytes, ..
                } => self.transmit_on(id, link, to, &bytes),
                Output::Deliver { message, .. } => messages.push(message),
                other => unreachable!("libknet has no {other:?}"),
            }
        }
        messages
    }

    /// Sends a datagram on a link, or reports that it is too long for the interface.
    pub(super) fn transmit_on(&mut self, from: NodeId, link: u8, to: SocketAddr, bytes: &Bytes) {
        let headers = if to.is_ipv6() { 48 } else { 28 };
        let (to, mtu) = (to.ip(), INTERFACE_MTU);
        if bytes.len() + headers > usize::from(mtu) {
            let (now, report) = (
                self.host(from).clock.local(self.now),
                Input::TooLong { link, to, mtu },
            );
            if let Some(libknet) = self.host(from).libknet() {
                libknet.handle_input(now, report);
            } else if let Some(node) = self.host(from).responsive_node() {
                node.handle_link_input(now, report);
            }
            return;
        }
        let flights = &mut self.flights;
        self.network
            .send_on(self.now, (from, link), to, bytes, |at, flight| {
                flights.push(at, flight);
            });
    }

    /// Passes a datagram from a daemon's socket to its knet links, or straight to its ring if it
    /// has none.
    pub(super) fn read(&mut self, id: NodeId, arrived: ReceivedDatagram) {
        let ReceivedDatagram { path, bytes } = arrived;
        let Some((link, from)) = path else {
            return self.input(id, totem::Input::Datagram(bytes));
        };
        let bytes = &mut bytes.to_vec()[..];
        self.link_input(id, Input::Datagram { link, from, bytes });
    }

    /// Discards the messages at a daemon's sockets. Pings and other packets about links are still
    /// handled.
    pub(super) fn drain(&mut self, id: NodeId) {
        while let Some(ReceivedDatagram { path, bytes }) = self.host(id).read_socket() {
            if let Some((link, from)) = path {
                let bytes = &mut bytes.to_vec()[..];
                self.pass_to_links(id, Input::Datagram { link, from, bytes });
            }
        }
        if let Some(node) = self.host(id).responsive_node() {
            node.discard_messages();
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

    /// Passes a refusal to the links of a daemon. Returns false if the datagram wasn't sent on a
    /// link of knet.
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
    pub(super) fn change_links(&mut self, id: NodeId, config: &Config, knet: Option<&conf::Knet>) {
        let now = self.host(id).clock.local(self.now);
        self.note_timers(config, knet);
        let Some(knet) = knet else { return };
        if let Some(libknet) = self.host(id).libknet() {
            libknet.reconfigure(config.me(), knet);
        } else if let Some(node) = self.host(id).responsive_node() {
            node.reconfigure_links(now, settings(config, knet));
        }
    }
}

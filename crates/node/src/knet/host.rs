//! The state that [`Knet`](crate::knet::Knet) keeps for one peer, which libknet calls a host: its
//! links, the routes that it advertises, the relay route to it, and its incoming and recently sent
//! messages.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId};

use crate::knet::LINKS_MAX;
use crate::knet::config::Config;
use crate::knet::inbox::Inbox;
use crate::knet::link::{Link, Redundancy};
use crate::knet::packet::Route;
use crate::knet::policy::{LinkSet, choose};
use crate::knet::replay_protection::{PendingPings, ReplayWindow};

/// Datagrams kept for resending if their link fails: several token visits.
const RECENT_MAX: usize = 256;

/// A datagram that may still be in flight.
#[derive(Clone, Debug)]
struct RecentDatagram {
    /// When the datagram was sent.
    sent: Instant,
    /// The links on which it was sent.
    links: LinkSet,
    /// The encrypted datagram.
    bytes: Bytes,
}

/// How a node is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The node is unreachable.
    None,
    /// The given member relays messages to the node.
    Relayed(NodeId),
    /// At least one link to the node works.
    Direct,
}

/// Another node.
#[derive(Debug)]
pub(crate) struct PeerHost {
    pub(crate) id: NodeId,
    /// The links to the node, in ascending order of their numbers.
    pub(crate) links: Vec<Link>,
    /// The link that carried the last message, for round-robin mode.
    turn: u8,
    /// The node's partly received messages, and the filter for duplicates.
    pub(crate) inbox: Inbox,
    /// The message numbers that are accepted from the node.
    pub(crate) numbers: ReplayWindow,
    /// The datagrams that are resent if their link fails, oldest first. Empty unless there are
    /// several paths to the node.
    recent: VecDeque<RecentDatagram>,
    /// The routes that the node advertises. Empty for a node that runs corosync.
    pub(crate) routes: VecMap<NodeId, Route>,
    /// The member that can relay messages to this node, and the route that it has advertised.
    pub(crate) relay_route: Option<(NodeId, Route)>,
    /// How the node is reached, and since when.
    pub(crate) reach: (Reach, Instant),
    /// The state that the last event reported.
    pub(crate) reported: Reach,
    /// When the ring last pinged the node's host.
    pub(crate) checked: Option<Instant>,
    /// True if a fragment of a long message has arrived from the node since `checked`, even a
    /// duplicate or a fragment for another node.
    pub(crate) is_sending: bool,
    /// The sequence number of the message whose full fragment arrived last, and when that message
    /// began to arrive or was last reported as slow.
    pub(crate) arriving: Option<(u16, Instant)>,
    /// The pings through a relay that have no answer yet.
    pub(crate) relayed_pings: PendingPings,
    /// When the last ping through a relay was sent.
    pub(crate) relay_asked: Option<Instant>,
    /// When the last ping through a relay that got an answer was sent.
    pub(crate) relay_answered: Option<Instant>,
    /// True if the node has sent a message while we were starting, which shows that its end of a
    /// link is up.
    pub(crate) has_sent: bool,
    /// Until this time, the node's libknet may still drop what arrives on a link that has returned.
    pub(crate) recovering_until: Instant,
}

impl PeerHost {
    pub(crate) fn new(id: NodeId) -> Self {
        Self {
            id,
            links: Vec::new(),
            // This is above every link number, so that round-robin begins with the lowest link.
            turn: u8::MAX,
            inbox: Inbox::default(),
            numbers: ReplayWindow::default(),
            recent: VecDeque::new(),
            routes: VecMap::new(),
            relay_route: None,
            reach: (Reach::None, Instant::ZERO),
            reported: Reach::None,
            checked: None,
            is_sending: false,
            arriving: None,
            relayed_pings: PendingPings::default(),
            relay_asked: None,
            relay_answered: None,
            has_sent: false,
            recovering_until: Instant::ZERO,
        }
    }

    /// Applies addresses and settings. Links whose address stays keep their state; returns removed
    /// links that were up.
    pub(crate) fn reconfigure(&mut self, now: Instant, config: &Config) -> Vec<u8> {
        let addresses = config.nodes.get(&self.id).copied().unwrap_or_default();
        let mut former = core::mem::take(&mut self.links);
        for (number, address) in (0..).zip(addresses) {
            let Some(address) = address else { continue };
            let same = |link: &Link| link.number == number && link.address == address;
            let kept = former
                .iter()
                .position(same)
                .map(|index| former.swap_remove(index));
            let (priority, timing) = (config.priority_of(number), config.timing(number));
            let mut link =
                kept.unwrap_or_else(|| Link::new(now, self.id, number, address, priority, timing));
            (link.priority, link.timing, link.scaling) = (priority, timing, config.scaling());
            self.links.push(link);
        }
        former
            .iter()
            .filter(|link| link.is_up)
            .map(|link| link.number)
            .collect()
    }

    pub(crate) fn is_direct(&self) -> bool {
        self.links.iter().any(|link| link.is_up)
    }

    pub(crate) fn reach(&self) -> Reach {
        match self.relay_route {
            _ if self.is_direct() => Reach::Direct,
            Some((through, _)) => Reach::Relayed(through),
            None => Reach::None,
        }
    }

    /// Returns true if a link works, or another member forwards messages.
    pub(crate) fn is_reachable(&self) -> bool {
        self.is_direct() || self.relay_route.is_some()
    }

    /// Returns true if no link that is up has answered for a while, so that messages should also go
    /// through a relay.
    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        self.all_up_links(|link| link.is_silent(now))
    }

    /// Returns true if all paths to the node were broken when a ping left on this link at `sent`.
    /// A node that was only paused answers its oldest ping first, which left before any silence.
    pub(crate) fn was_cut_at(&self, sent: Instant, number: u8) -> bool {
        if self.is_direct() {
            return self.is_silent(sent);
        }
        // The links to a node that is starting are down too, and its relay route is still new.
        let fell_silent = |link: &Link| link.number == number && link.is_expected_back(sent);
        self.links.iter().any(fell_silent) || matches!(self.reported, Reach::Relayed(_))
    }

    /// Returns true if the node may still drop what is sent directly, although a link has returned.
    pub(crate) fn is_recovering(&self, now: Instant) -> bool {
        now < self.recovering_until
    }

    /// Returns the member through which messages have to go, because the links can't be relied on.
    pub(crate) fn needed_relay(&self, now: Instant) -> Option<NodeId> {
        let (relay, _) = self.relay_route?;
        (self.is_silent(now) || self.is_recovering(now)).then_some(relay)
    }

    /// Returns true if all links that are up are suspected.
    pub(crate) fn is_suspect(&self, now: Instant) -> bool {
        self.all_up_links(|link| link.is_suspect(now))
    }

    /// Returns true if `test` holds for every link that is up.
    pub(crate) fn all_up_links(&self, test: impl Fn(&Link) -> bool) -> bool {
        self.links.iter().filter(|link| link.is_up).all(test)
    }

    pub(crate) fn link(&mut self, number: u8) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| link.number == number)
    }

    /// Returns the link that leads to `address`. If several links do, the link with this `number`
    /// is preferred.
    pub(crate) fn link_to(&mut self, number: u8, address: IpAddr) -> Option<&mut Link> {
        let leads = |link: &Link| link.address.ip() == address;
        let exact = self
            .links
            .iter()
            .position(|link| link.number == number && leads(link));
        let index = exact.or_else(|| self.links.iter().position(leads))?;
        self.links.get_mut(index)
    }

    /// Returns whether there are other paths to the node beside a link.
    pub(crate) fn redundancy(&self, number: u8) -> Redundancy {
        let up = || self.links.iter().filter(|link| link.is_up);
        if up().all(|link| link.number != number && link.is_failing()) {
            Redundancy::Unreachable
        } else if up().all(|link| link.number == number) && self.relay_route.is_none() {
            Redundancy::OnlyLink
        } else {
            Redundancy::Redundant
        }
    }

    /// Returns the longest time that an answer may take on a link that is up.
    pub(crate) fn answer_timeout(&self) -> Duration {
        let up = self.links.iter().filter(|link| link.is_up);
        up.map(Link::answer_timeout).max().unwrap_or_default()
    }

    /// Returns when the next ping is due on these links, which have just carried a message.
    pub(crate) fn next_ping(&self, links: LinkSet, now: Instant) -> Instant {
        let used = self.links.iter().filter(|link| links.has(link.number));
        let next = used.map(|link| link.next_ping(self.redundancy(link.number)));
        // The result is never in the past, because an overdue timer would be taken for a pause of
        // this process.
        next.min()
            .map_or(Instant::from_nanos(u64::MAX), |at| at.max(now))
    }

    /// Returns the links for the next message.
    pub(crate) fn choose(&mut self, now: Instant, config: &Config) -> LinkSet {
        choose(config.mode, &self.links, &mut self.turn, now)
    }

    /// Keeps a sent datagram for resending.
    pub(crate) fn keep_for_resending(&mut self, now: Instant, links: LinkSet, bytes: &Bytes) {
        // A datagram has probably arrived if a later ping on its link was answered.
        let is_known = |old: &RecentDatagram| {
            let mut links = self.links.iter().filter(|link| old.links.has(link.number));
            links.any(|link| link.last_answered_ping() > old.sent)
        };
        while self.recent.front().is_some_and(is_known) || self.recent.len() >= RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(RecentDatagram {
            sent: now,
            links,
            bytes: bytes.clone(),
        });
    }

    /// Takes the datagrams that were sent on this link only and may not have arrived.
    pub(crate) fn take_in_flight(&mut self, link: u8) -> Vec<Bytes> {
        let links = &self.links;
        let answered = links
            .iter()
            .find(|known| known.number == link)
            .map_or(Instant::ZERO, Link::last_answered_ping);
        let lost = |old: &RecentDatagram| old.links.is_only(link) && old.sent >= answered;
        let lost = self
            .recent
            .iter()
            .filter(|old| lost(old))
            .map(|old| old.bytes.clone())
            .collect();
        self.recent.clear();
        lost
    }

    /// Resets the message state, since the node may come back as another process.
    pub(crate) fn reset_message_state(&mut self) {
        self.inbox = Inbox::default();
        self.numbers.close();
        self.recent.clear();
        self.routes.clear();
    }
}

const _: () = assert!(LINKS_MAX == 8, "a set of links is a byte");

//! Adapts foca, an implementation of the SWIM gossip protocol, to the trait [`Member`].
//!
//! foca is sans-IO already. This module runs its timers, and announces the node to its peers until
//! it has joined.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Duration;

use foca::{AccumulatingRuntime, Config, Foca, NoCustomBroadcast, PostcardCodec, Timer};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use ringwright_sims::convergence::Waits;
use serde::{Deserialize, Serialize};

use super::member::{Input, Member, Outbox, StartParameters, address, node_at};
use super::protocol::Protocol;

/// The default time between two attempts of a new node to join.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The default time between two attempts of a node that has lost all members. It is foca's own
/// period for announcements.
const REANNOUNCE_INTERVAL: Duration = Duration::from_secs(30);

pub(super) fn protocol() -> Protocol {
    let down = config(3).periodic_announce_to_down_members;
    let waits = Waits {
        reconnect: down.expect("`new_lan` looks for lost members").frequency,
        ..Waits::default()
    };
    let about = "foca 2 (SWIM) with `Config::new_lan`: a probe each second, and at least 4 s of suspicion. A new node announces itself to all others, and so does a node that is alone, every 30 s";
    Protocol::library(
        "foca",
        about,
        |start| Box::new(Node::new(start)),
        waits,
        None,
    )
}

fn config(nodes: u32) -> Config {
    Config::new_lan(NonZeroU32::new(nodes).expect("a cluster has nodes"))
}

/// A node's identity. foca lets a node that was declared down return only under a new identity, so
/// it has a generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    /// The node's socket.
    address: SocketAddr,
    /// Rises with each start, and each time that the node was declared down.
    generation: u64,
}

impl foca::Identity for Identity {
    type Addr = SocketAddr;

    fn renew(&self) -> Option<Self> {
        let generation = self.generation + 1;
        Some(Self {
            generation,
            ..*self
        })
    }

    fn addr(&self) -> SocketAddr {
        self.address
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        self.generation > adversary.generation
    }
}

/// One foca node.
struct Node {
    /// The protocol.
    foca: Foca<Identity, PostcardCodec, SmallRng, NoCustomBroadcast>,
    /// Collects foca's effects.
    runtime: AccumulatingRuntime<Identity>,
    /// The timers that foca has asked for, by their deadline.
    timers: BTreeMap<Duration, Vec<Timer<Identity>>>,
    /// The time of the next attempt to join; `None` while the node knows other members.
    next_announce: Option<Duration>,
    /// The time between two such attempts.
    announce_interval: Duration,
    /// How the node was started.
    start: StartParameters,
}

impl Node {
    fn new(start: &StartParameters) -> Self {
        let mut config = config(start.nodes);
        let periodic = [
            &mut config.periodic_announce,
            &mut config.periodic_announce_to_down_members,
            &mut config.periodic_gossip,
        ];
        let periods = periodic.into_iter().flatten().map(|it| &mut it.frequency);
        let others = [
            &mut config.probe_period,
            &mut config.probe_rtt,
            &mut config.suspect_to_down_after,
        ];
        for timer in periods.chain(others) {
            *timer = start.scaled_timer(*timer);
        }
        let identity = Identity {
            address: address(start.me),
            generation: start.generation,
        };
        Self {
            foca: Foca::new(
                identity,
                config,
                SmallRng::seed_from_u64(start.seed),
                PostcardCodec,
            ),
            runtime: AccumulatingRuntime::new(),
            timers: BTreeMap::new(),
            next_announce: Some(Duration::ZERO),
            announce_interval: start.scaled_timer(ANNOUNCE_INTERVAL),
            start: *start,
        }
    }

    fn on_timeout(&mut self, now: Duration, out: &mut Outbox) {
        if self.next_announce.is_some_and(|at| at <= now) {
            self.next_announce = Some(now + self.announce_interval);
            out.set_view([self.start.me]);
            for peer in self.start.peers() {
                // foca accepts an announcement for any generation at its address.
                let peer = Identity {
                    address: address(peer),
                    generation: 0,
                };
                self.foca
                    .announce(peer, &mut self.runtime)
                    .expect("an announcement fits a packet");
            }
        }
        while let Some(due) = self.timers.first_entry().filter(|it| *it.key() <= now) {
            for timer in due.remove() {
                // foca reports a timer that comes out of order, and recovers by itself.
                let _ = self.foca.handle_timer(timer, &mut self.runtime);
            }
        }
    }
}

impl Member for Node {
    fn handle(&mut self, now: Duration, input: Input<'_>, out: &mut Outbox) {
        match input {
            Input::Timeout => self.on_timeout(now, out),
            // foca refuses some datagrams from earlier generations. Its examples log that and go
            // on.
            Input::Datagram { bytes, .. } => drop(self.foca.handle_data(bytes, &mut self.runtime)),
            Input::Leave => self
                .foca
                .leave_cluster(&mut self.runtime)
                .expect("a leave message fits a packet"),
        }
        while let Some((to, bytes)) = self.runtime.to_send() {
            out.send(node_at(to.address), &bytes);
        }
        while let Some((after, timer)) = self.runtime.to_schedule() {
            self.timers.entry(now + after).or_default().push(timer);
        }
        if std::iter::from_fn(|| self.runtime.to_notify()).count() > 0 {
            let others = self.foca.iter_members().map(|it| node_at(it.id().address));
            out.set_view(others.chain([self.start.me]));
            if self.foca.num_members() > 0 {
                (self.next_announce, self.announce_interval) =
                    (None, self.start.scaled_timer(REANNOUNCE_INTERVAL));
            } else {
                // foca stops its timers once it has lost all members. If every node did, nobody
                // would ever look for the others.
                self.next_announce
                    .get_or_insert(now + self.announce_interval);
            }
        }
        if let Some(at) = self
            .timers
            .keys()
            .copied()
            .take(1)
            .chain(self.next_announce)
            .min()
        {
            out.wake_at(at);
        }
    }
}

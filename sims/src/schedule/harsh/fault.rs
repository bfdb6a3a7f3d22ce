//! The faults of harsh schedules. Each concerns one victim for a while, and then ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use ringwright_node::{Instant, NodeId};

use super::world::{SMALLER, WHOLE, World};
use crate::Rng;
use crate::implementation::Implementation;
use crate::script::{Link, Script, Store, Verb};

/// A key that the cluster doesn't have.
const OTHER_KEY: u32 = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    Crash,
    /// The daemon is killed, and started again at once.
    QuickRestart,
    Stop,
    /// The daemon is killed, and its state directory is lost.
    LostDisk,
    SlowDisk,
    Pause,
    Stall,
    /// The process hardly gets the processor.
    Busy,
    /// A firewall begins to drop pings, and later the process pauses.
    FilteredPings,
    Unplug,
    Cut,
    Deaf,
    Mute,
    /// The path to one other node is cut, in one direction or in both.
    OnePath,
    /// One link of knet is cut.
    OneLink,
    Loss,
    /// Other traffic fills a queue on the way to the victim.
    Queue,
    /// All of its packets take longer, in both directions.
    Delay,
    Narrow,
    /// A scanner takes a millisecond for its datagrams, and a second for the long ones.
    LatePackets,
    /// The operator runs corosync there.
    Corosync,
    /// A machine without the key runs in its place.
    Stranger,
    /// The operator removes it from all files, and adds it again.
    Resize,
}

impl Fault {
    /// All that concern only their victim.
    pub(super) const ALL: &[Self] = &[
        Self::Crash,
        Self::QuickRestart,
        Self::Stop,
        Self::LostDisk,
        Self::SlowDisk,
        Self::Pause,
        Self::Stall,
        Self::Busy,
        Self::FilteredPings,
        Self::Unplug,
        Self::Cut,
        Self::Deaf,
        Self::Mute,
        Self::OnePath,
        Self::OneLink,
        Self::Loss,
        Self::Queue,
        Self::Delay,
        Self::Narrow,
        Self::LatePackets,
        Self::Corosync,
        Self::Stranger,
    ];

    /// The faults that every ring sits out if they are short. Source: docs/operating/node.md, "Failure detection".
    pub(super) const HARMLESS: &[Self] = &[
        Self::SlowDisk,
        Self::Pause,
        Self::Busy,
        Self::FilteredPings,
        Self::OneLink,
        Self::Queue,
    ];

    /// Those that a patient ring sits out as well.
    pub(super) const OUTAGES: &[Self] = &[
        Self::Stall,
        Self::Unplug,
        Self::Cut,
        Self::Deaf,
        Self::Mute,
        Self::OnePath,
    ];

    pub(super) fn is_possible(self, world: &World) -> bool {
        match self {
            Self::OneLink => world.links > 1,
            Self::Stranger => world.links > 0,
            _ => true,
        }
    }
}

/// A script under construction.
pub(super) struct Draft<'a> {
    pub(super) world: &'a World,
    pub(super) rng: Rng,
    pub(super) script: Script,
    /// The kinds of faults so far, with their victims.
    pub(super) drawn: BTreeSet<(Fault, NodeId)>,
    /// The times at which they begin or end.
    pub(super) changes: BTreeSet<Duration>,
    /// The longest time that each victim, which stays a member, adds to a rotation by [`Fault::Delay`].
    pub(super) delays: BTreeMap<NodeId, Duration>,
}

impl Draft<'_> {
    pub(super) fn put(&mut self, at: Duration, verb: Verb) {
        self.script.push((Instant::ZERO + at, verb));
    }

    fn others(&self, node: NodeId) -> Vec<NodeId> {
        let mut others = self.world.settings.ids();
        others.retain(|other| *other != node);
        others
    }

    /// Sets the paths from each of `from` to each of `to` to the world's own, as changed by `change`.
    pub(super) fn links(
        &mut self,
        at: Duration,
        (from, to): (&[NodeId], &[NodeId]),
        change: &impl Fn(Link) -> Link,
    ) {
        for &sender in from {
            let link = |receiver: &NodeId| self.world.link(sender, *receiver);
            let alike = to.chunk_by(|one, next| link(one) == link(next));
            let verbs = alike.map(|receivers| Verb::Link {
                from: vec![sender],
                to: receivers.to_vec(),
                link: change(link(&receivers[0])),
            });
            let verbs: Vec<_> = verbs.map(|verb| (Instant::ZERO + at, verb)).collect();
            self.script.extend(verbs);
        }
    }

    /// Adds a fault. Those that take a pause or a delay besides their time take `lapse`.
    pub(super) fn fault(
        &mut self,
        fault: Fault,
        node: NodeId,
        time: Range<Duration>,
        lapse: Duration,
    ) {
        self.drawn.insert((fault, node));
        let Range { start, end } = time;
        self.changes.extend([start, end]);
        let started = |store| Verb::Start { node, store };
        let disk = |sync_time| Verb::Disk { node, sync_time };
        let (first, last) = match fault {
            Fault::Crash => (Verb::Crash(node), started(Store::Kept)),
            Fault::Stop => (Verb::Leave(node), Verb::Restart(node)),
            Fault::LostDisk => (Verb::Crash(node), started(Store::Lost)),
            Fault::Pause => (Verb::Pause(node), Verb::Resume(node)),
            Fault::Stall => (Verb::Stall(node), Verb::Resume(node)),
            Fault::Unplug => (Verb::Down(node), Verb::Up(node)),
            Fault::SlowDisk => (
                disk(Duration::from_secs(2)),
                disk(self.world.settings.sync_time),
            ),
            Fault::QuickRestart => {
                let soon = start + self.rng.duration(Duration::from_millis(50));
                self.put(start, Verb::Crash(node));
                return self.put(soon.min(end), started(Store::Kept));
            }
            Fault::Busy => return self.starve(node, time, lapse.min(Duration::from_millis(200))),
            Fault::Corosync => {
                let install = |implementation| Verb::Install {
                    node,
                    implementation,
                };
                let programs = [Implementation::Corosync3_1_7, Implementation::Ringwright];
                return self.replace(node, time, programs.map(install));
            }
            Fault::Stranger => {
                let keys = [OTHER_KEY, 0].map(|key| Verb::Key { node, key });
                return self.replace(node, time, keys);
            }
            _ => return self.disturb(fault, node, time, lapse),
        };
        self.put(start, first);
        self.put(end, last);
    }

    /// Changes something on a machine and changes it back, each time with a restart.
    fn replace(&mut self, node: NodeId, time: Range<Duration>, changes: [Verb; 2]) {
        for (at, change) in [time.start, time.end].into_iter().zip(changes) {
            if self.rng.chance(500) {
                self.put(at, Verb::Crash(node));
            }
            self.put(at, change);
            self.put(at, Verb::Restart(node));
        }
    }

    /// Lets a process wait for the processor again and again, each time for up to `longest`.
    pub(super) fn starve(&mut self, node: NodeId, time: Range<Duration>, longest: Duration) {
        let mut at = time.start;
        loop {
            at += Duration::from_millis(2)
                + self.rng.duration(longest.max(Duration::from_millis(100)));
            let until = at + self.rng.duration(longest);
            if until >= time.end {
                return;
            }
            self.put(at, Verb::Pause(node));
            self.put(until, Verb::Resume(node));
            at = until;
        }
    }

    /// Adds a fault of the victim's paths.
    fn disturb(&mut self, fault: Fault, node: NodeId, time: Range<Duration>, lapse: Duration) {
        let mut peers = self.others(node);
        let (inward, outward) = match fault {
            Fault::Deaf | Fault::Queue => (true, false),
            Fault::Mute => (false, true),
            Fault::OnePath => {
                peers = vec![*self.rng.pick(&peers)];
                *self.rng.pick(&[(true, false), (false, true), (true, true)])
            }
            _ => (true, true),
        };
        let (share, only) = (*self.rng.pick(&[20, 100, 300]), *self.rng.pick(&[0, 1]));
        let change = |mut link: Link| {
            match fault {
                Fault::FilteredPings => link.ping_loss = 1000,
                Fault::Loss => link.loss = share,
                Fault::Queue | Fault::Delay => link.delay += lapse,
                Fault::Narrow => link.rate = 1000,
                Fault::LatePackets => {
                    link.delay += Duration::from_millis(1);
                    (link.late_len, link.late) = (400, Duration::from_secs(1));
                }
                Fault::OneLink => (link.cut, link.only) = (true, Some(only)),
                _ => link.cut = true,
            }
            link
        };
        for (is_affected, path) in [
            (inward, (&peers[..], &[node][..])),
            (outward, (&[node], &peers)),
        ] {
            if is_affected {
                self.links(time.start, path, &change);
                self.links(time.end, path, &|link| link);
            }
        }
        if fault == Fault::Delay {
            let longest = self.delays.entry(node).or_default();
            *longest = (lapse * 2).max(*longest);
        }
        if fault == Fault::FilteredPings {
            self.put(
                time.end.saturating_sub(lapse).max(time.start),
                Verb::Pause(node),
            );
            self.put(time.end, Verb::Resume(node));
        }
    }

    /// The operator removes the last node from all files, and later adds it again. With `reloads_at`, that node makes all reload;
    /// otherwise they are restarted one after the other.
    pub(super) fn resize(&mut self, time: Range<Duration>, reloads_at: Option<NodeId>) {
        let last = NodeId(self.world.settings.nodes);
        self.drawn.insert((Fault::Resize, last));
        let others = self.others(last);
        let step = time.end.saturating_sub(time.start) / (2 * last.0);
        let middle = time.start + step * last.0;
        self.put(time.start, Verb::Leave(last));
        for (at, name) in [(time.start, SMALLER), (middle, WHOLE)] {
            for (turn, &node) in (1..).zip(&others) {
                let name = name.into();
                self.put(at, Verb::File { node, name });
                if reloads_at.is_none() {
                    self.put(at + step * turn, Verb::Restart(node));
                }
            }
            if let Some(node) = reloads_at {
                self.put(at + step, Verb::Reload(node));
            }
        }
        let back = middle + self.rng.duration(step * 2);
        self.put(back, Verb::Restart(last));
        self.changes
            .extend([time.start, time.start + step, middle + step, back]);
    }
}

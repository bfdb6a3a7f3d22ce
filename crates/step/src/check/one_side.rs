//! Two nodes that consider themselves quorate are never in rings without a common member: at most
//! one side of a partition has quorum.
//!
//! A node counts as quorate until it reports otherwise, even if it hasn't noticed yet that its ring
//! is broken. The property still holds, because the ring that the node remembers shares a member
//! with every later majority. corosync's `two_node` breaks the property by design, so such clusters
//! aren't checked, nor are clusters whose files disagree. Source: votequorum(5).
//!
//! A quorum device may move its vote before the old side has noticed. Two sides may then be
//! quorate, but only for as long as one of them can't know better. With the heartbeat of
//! `corosync-qdevice` 3.0.3, which is 0.8 `timeout` within 1 to 120 s, that is:
//!
//! | after | a node may count the vote |
//! |---|---|
//! | the link to the server falls silent | for two heartbeats |
//! | its device is killed or paused | for `timeout` |
//! | its device or daemon resumes, as the device casts its old vote | for one heartbeat |
//! | its daemon is paused | until it resumes |
//! | it has begun to form a ring | until `sync_timeout` after the ring is installed |
//!
//! A node only counts its votes again when its own message has gone round the ring, so each bound
//! is longer by the token timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::quorum::TwoNode;
use ringwright_totem::{Event, Instant, NodeId, ring};

use super::{Violation, ensure};
use crate::device::Options;
use crate::history::{History, RecordKind};
use crate::script::{QdeviceChange, ScriptCommand};
use crate::settings::Settings;
use crate::start::normal_boot;

const PROPERTY: &str = "one_side";

/// Checks a history.
pub fn check(history: &History, settings: &Settings) -> Result<(), Violation> {
    if !applies_to(settings) {
        return Ok(());
    }
    let mut quorate: VecMap<NodeId, &[NodeId]> = VecMap::new();
    let mut overlaps = Overlaps::new(history, settings);
    for record in &history.records {
        let node = record.incarnation.node;
        overlaps.check(record.at)?;
        overlaps.follow(node, record.at, &record.kind);
        match &record.kind {
            RecordKind::Event(Event::Quorum {
                quorate: true,
                members,
                ..
            }) => {
                quorate.remove(&node);
                let is_apart = |theirs: &[NodeId]| theirs.iter().all(|one| !members.contains(one));
                let mut apart = quorate.iter().filter(|(_, theirs)| is_apart(theirs));
                overlaps.set(node, record.at, apart.clone().map(|(other, _)| *other));
                let apart = apart.next().filter(|_| overlaps.device.is_none());
                ensure(apart.is_none(), PROPERTY, record.at, || {
                    format!(
                        "{} is quorate with {members:?}, and so is another side: {apart:?}",
                        record.incarnation
                    )
                })?;
                quorate.insert(node, members);
            }
            RecordKind::Event(Event::Quorum { .. })
            | RecordKind::Started(_)
            | RecordKind::Left
            | RecordKind::Crashed
            | RecordKind::Ended(_) => {
                quorate.remove(&node);
                overlaps.set(node, record.at, std::iter::empty());
            }
            _ => {}
        }
    }
    overlaps.check(history.until)
}

/// The times that limit how long a node counts a vote that its quorum device has lost.
struct DeviceTimes {
    /// The device's options.
    options: Options,
    /// `quorum.device.sync_timeout`.
    sync_timeout: Duration,
    /// The ring's token timeout.
    token: Duration,
}

/// The pairs of nodes that are quorate on different sides, and the reasons why they may still be.
struct Overlaps<'a> {
    /// The history that is being checked.
    history: &'a History,
    /// The times of the quorum device; `None` if the cluster has no device.
    device: Option<DeviceTimes>,
    /// The largest error of a clock, in parts per million.
    clock_error: u32,
    /// Each pair with the lower id first, and the time since which both nodes are quorate.
    pairs: VecMap<[NodeId; 2], Instant>,
    /// The nodes that are forming a ring.
    forming: BTreeSet<NodeId>,
    /// The nodes that are paused.
    paused: BTreeSet<NodeId>,
    /// The nodes that haven't counted the votes of their ring yet, each with the time at which it
    /// installed the ring.
    synchronising: VecMap<NodeId, Instant>,
}

impl<'a> Overlaps<'a> {
    fn new(history: &'a History, settings: &Settings) -> Self {
        let mut machines = settings
            .setup
            .iter()
            .flat_map(|setup| setup.machines.values());
        let machine = machines.find(|machine| machine.has_quorum_device());
        let device = machine.and_then(|machine| {
            let config = normal_boot(machine)?.config;
            Some(DeviceTimes {
                options: Options::read(&machine.config()),
                sync_timeout: config.quorum()?.device?.sync_timeout(),
                token: config.timing().token(),
            })
        });
        Self {
            history,
            device,
            clock_error: settings.clock_error,
            pairs: VecMap::new(),
            forming: BTreeSet::new(),
            paused: BTreeSet::new(),
            synchronising: VecMap::new(),
        }
    }

    /// Records the nodes that are quorate on other sides than `node` from now on.
    fn set(&mut self, node: NodeId, now: Instant, others: impl Iterator<Item = NodeId>) {
        let pairs: Vec<_> = others
            .map(|other| [node.min(other), node.max(other)])
            .collect();
        self.pairs
            .retain(|pair, _| !pair.contains(&node) || pairs.contains(pair));
        for pair in pairs {
            self.pairs.entry(pair).or_insert(now);
        }
    }

    /// Keeps track of the nodes that can't count their votes at the moment.
    fn follow(&mut self, node: NodeId, now: Instant, kind: &RecordKind) {
        match kind {
            RecordKind::Event(Event::Ring(ring::Event::Gather(_))) => _ = self.forming.insert(node),
            RecordKind::Event(Event::Regular(_)) => {
                self.forming.remove(&node);
                self.synchronising.insert(node, now);
            }
            RecordKind::Event(Event::Quorum { .. }) => _ = self.synchronising.remove(&node),
            RecordKind::Paused => _ = self.paused.insert(node),
            RecordKind::Resumed | RecordKind::Started(_) => _ = self.paused.remove(&node),
            _ => {}
        }
    }

    /// Checks that in each pair, one node may still count the device's vote.
    fn check(&self, now: Instant) -> Result<(), Violation> {
        for (pair, since) in &self.pairs {
            let is_excused = pair.iter().any(|node| self.may_count(*node, *since, now));
            ensure(is_excused, PROPERTY, now, || {
                format!(
                    "{pair:?} are quorate on two sides since {since}, which is longer than their device explains"
                )
            })?;
        }
        Ok(())
    }

    /// Returns true if a node may still count the vote that another side has had `since` that time.
    fn may_count(&self, node: NodeId, since: Instant, now: Instant) -> bool {
        use QdeviceChange as Change;
        use ScriptCommand as Command;
        let Some(device) = &self.device else {
            return false;
        };
        let (timeout, heartbeat) = (device.options.timeout, device.options.heartbeat());
        let applied = self.history.applied.iter();
        let own = applied.filter(|applied| {
            applied.at <= now && !applied.no_effect && applied.command.node() == Some(node)
        });
        let faults = own.filter_map(|applied| match applied.command {
            Command::Down(_) | Command::Flush(_) => Some((applied.at, heartbeat * 2)),
            Command::Resume(_) => Some((applied.at, heartbeat)),
            Command::Qdevice { change, .. } => match change {
                Change::Cut => Some((applied.at, heartbeat * 2)),
                Change::Kill | Change::Pause => Some((applied.at, timeout)),
                Change::Resume => Some((applied.at, heartbeat)),
                Change::Mend | Change::Start => None,
            },
            _ => None,
        });
        let installed = self.synchronising.get(&node);
        let sync = installed.map(|at| (*at, device.sync_timeout));
        let lasts = |(from, time): (Instant, Duration)| {
            let time = time + device.token;
            now <= from + time + time * self.clock_error / 1_000_000
        };
        self.forming.contains(&node)
            || self.paused.contains(&node)
            || faults
                .chain(sync)
                .chain([(since, Duration::ZERO)])
                .any(lasts)
    }
}

/// Returns true if the property applies: there are more than two nodes or a device, all files
/// agree, and none requests corosync's `two_node`.
fn applies_to(settings: &Settings) -> bool {
    let mut all = settings
        .ids()
        .into_iter()
        .map(|node| settings.quorum_of(node));
    let Some(first) = all.next() else {
        return true;
    };
    let unsafe_by_design = first.two_node != 0 && first.two_node_semantics == TwoNode::Corosync;
    let has_third_vote = first.nodes.len() > 2 || first.device.is_some();
    !unsafe_by_design && has_third_vote && all.all(|other| other == first)
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn two_quorate_sides_are_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.verdict(1, 6, &[1, 2, 3], true);
        f.move_to(&[2, 3], 9, &[2, 3]).verdict(2, 9, &[2, 3], true);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.move_to(&[1], 13, &[1]).verdict(1, 13, &[1], true);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }
}

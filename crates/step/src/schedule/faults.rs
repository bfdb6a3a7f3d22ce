//! Translates faults from the shared catalogue (`ringwright-faults`) into script commands.
//!
//! Both kinds of schedule use it. The testbed injects the same catalogue into real hosts.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use ringwright_faults::{Fault, FaultKind, NARROW_KBIT, Rng, SLOW_SYNC};
use ringwright_totem::ring::PhaseName;
use ringwright_totem::wire::Kind;
use ringwright_totem::{Instant, NodeId};

use crate::implementation::Implementation;
use crate::script::{End, Link, Script, ScriptCommand, Store};
use crate::settings::Settings;

/// A key that the cluster doesn't have.
const OTHER_KEY: u32 = 9;

/// Returns the properties of a path under all of these faults together, given its properties
/// without faults.
pub fn link_under<'a>(
    faults: impl IntoIterator<Item = &'a Fault>,
    (from, to): (u32, u32),
    mut link: Link,
) -> Link {
    use FaultKind as K;
    for fault in faults.into_iter().filter(|it| it.hits(from, to)) {
        match fault.kind {
            K::FilteredPings => link.ping_loss = 1000,
            K::Loss => link.loss = link.loss.max(fault.permille),
            K::LossyPath => link.loss = 700,
            K::SmallMtu => link.len_max = 600,
            K::Unreliable | K::UnreliableNetwork => {
                link.loss = link.loss.max(fault.permille);
                (link.duplicate, link.reorder) = (fault.permille / 2, fault.permille);
                link.late = link.late.max(fault.delay);
            }
            K::Queue | K::Delay => link.delay += fault.delay,
            // The two directions share the rate.
            K::NarrowLink => link.rate = NARROW_KBIT / 2,
            K::ShortQueue => {
                let (kbit, bytes) = fault.queue();
                (link.rate, link.queue) = (kbit, Duration::from_millis(8) * bytes / kbit);
                link.shared = Some(if fault.is_outbound() {
                    End::Sender
                } else {
                    End::Receiver
                });
            }
            K::LatePackets => {
                link.delay += Duration::from_millis(1);
                (link.late_len, link.late) = (400, Duration::from_secs(1));
            }
            kind if kind.cuts() => link.cut = true,
            kind => unreachable!("{kind:?} hits no path"),
        }
    }
    link
}

/// Returns the script that injects these faults, for a cluster whose paths have the properties
/// `link` while they have no fault.
///
/// # Panics
///
/// Panics if a fault can't be expressed in script commands, like the faults of applications and of
/// replicas' disks.
#[must_use]
pub fn script_of(faults: &[Fault], settings: &Settings, link: &Link) -> Script {
    let network = Network {
        settings,
        links: 0,
        one_link: 0,
        usual: &|_, _| link.clone(),
    };
    network.script(faults)
}

/// A cluster and the normal properties of its paths, into which faults are injected.
pub(super) struct Network<'a> {
    /// The cluster.
    pub(super) settings: &'a Settings,
    /// The number of links of knet; 0 without knet.
    pub(super) links: u64,
    /// The chance per thousand that a fault of a path only affects one of several knet links.
    pub(super) one_link: u32,
    /// Returns the properties of a path without faults.
    pub(super) usual: &'a dyn Fn(NodeId, NodeId) -> Link,
}

impl Network<'_> {
    /// Returns the script of these faults, in chronological order.
    pub(super) fn script(&self, faults: &[Fault]) -> Script {
        let spells = faults.iter().flat_map(|fault| {
            fault
                .active_periods()
                .into_iter()
                .map(move |time| (fault, time))
        });
        let spells: Vec<_> = spells.collect();
        let mut commands = Vec::new();
        for (fault, time) in &spells {
            commands.extend(self.on_host(fault, time));
            let mut paths = fault.paths(self.settings.nodes);
            if fault.kind == FaultKind::DuringChange {
                // The fault's `when` command may have cut these paths, so they must be restored at
                // its end.
                paths.extend((1..=self.settings.nodes).map(|from| (from, fault.other)));
            }
            // Faults of one path add up. So at each start and end, the path's properties are
            // computed again from all faults that are active then.
            for at in [time.start, time.end] {
                let present = spells.iter().filter(|(_, time)| time.contains(&at));
                let present: Vec<_> = present.map(|(fault, _)| *fault).collect();
                commands.extend(
                    self.set_paths(&paths, &present)
                        .into_iter()
                        .map(|command| (at, command)),
                );
            }
        }
        commands.sort_by_key(|(at, _)| *at);
        commands
            .into_iter()
            .map(|(at, command)| (Instant::ZERO + at, command))
            .collect()
    }

    /// Returns the commands that give all paths their properties without faults.
    pub(super) fn reset_paths(&self) -> Vec<ScriptCommand> {
        let nodes = 1..=self.settings.nodes;
        let paths = nodes
            .clone()
            .flat_map(|from| nodes.clone().map(move |to| (from, to)));
        self.set_paths(&paths.collect::<Vec<_>>(), &[])
    }

    /// Returns the link of knet that a fault hits; `None` if it hits all links.
    fn link_of(&self, fault: &Fault) -> Option<u8> {
        let mut rng = Rng::new(fault.seed.rotate_left(32));
        let is_one = fault.kind == FaultKind::OneLink || rng.chance(self.one_link);
        (is_one && self.links > 1).then(|| u8::try_from(rng.below(self.links)).expect("few links"))
    }

    /// Returns the commands that give these paths their properties under the `present` faults.
    fn set_paths(&self, paths: &[(u32, u32)], present: &[&Fault]) -> Vec<ScriptCommand> {
        // A command for all links resets the single links, so `None` has to come first.
        let links = present
            .iter()
            .map(|fault| self.link_of(fault))
            .chain([None]);
        let mut commands = Vec::new();
        for only in links.collect::<BTreeSet<_>>() {
            for &(from, to) in paths {
                let applies = |fault: &&Fault| [None, only].contains(&self.link_of(fault));
                let (sender, receiver) = (NodeId(from), NodeId(to));
                let usual = Link {
                    only,
                    ..(self.usual)(sender, receiver)
                };
                let new = link_under(present.iter().copied().filter(applies), (from, to), usual);
                match commands.last_mut() {
                    Some(ScriptCommand::Link { from, to, link })
                        if *from == [sender] && *link == new =>
                    {
                        to.push(receiver);
                    }
                    _ => commands.push(ScriptCommand::Link {
                        from: vec![sender],
                        to: vec![receiver],
                        link: new,
                    }),
                }
            }
        }
        commands
    }

    /// Returns the timed commands that apply a fault to its host during one interval in which the
    /// fault is active.
    fn on_host(&self, fault: &Fault, time: &Range<Duration>) -> Vec<(Duration, ScriptCommand)> {
        let (node, mut rng) = (NodeId(fault.host), Rng::new(fault.seed));
        let end = match fault.kind {
            FaultKind::Busy => {
                return starve(
                    &mut rng,
                    node,
                    time,
                    fault.delay.min(Duration::from_millis(200)),
                );
            }
            FaultKind::QuickRestart => time
                .end
                .min(time.start + rng.duration(Duration::from_millis(50))),
            _ => time.end,
        };
        let timed = |(at, commands): (Duration, Vec<ScriptCommand>)| {
            commands.into_iter().map(move |command| (at, command))
        };
        [time.start, end]
            .into_iter()
            .zip(self.commands(fault, &mut rng))
            .flat_map(timed)
            .collect()
    }

    /// Returns the commands that begin a fault on its host, and the commands that end it.
    fn commands(&self, fault: &Fault, rng: &mut Rng) -> [Vec<ScriptCommand>; 2] {
        use FaultKind as K;
        use ScriptCommand::{Crash, Down, Flush, Restart, Resume, Up};
        let (node, other) = (NodeId(fault.host), NodeId(fault.other));
        let start = |node, store| ScriptCommand::Start { node, store };
        let kept = start(node, Store::Kept);
        // An operator changes something on a machine, and then restarts its daemon, either
        // gracefully or after killing it.
        let replace = |change| {
            let crash = rng.chance(500).then_some(Crash(node));
            crash.into_iter().chain([change, Restart(node)]).collect()
        };
        match fault.kind {
            K::Crash => [vec![Down(node), Crash(node)], vec![Up(node), kept]],
            K::Kill | K::QuickRestart => [vec![Crash(node)], vec![kept]],
            K::Wiped => [vec![Crash(node)], vec![start(node, Store::Lost)]],
            K::Stop => [vec![ScriptCommand::Leave(node)], vec![Restart(node)]],
            K::Pause => [vec![ScriptCommand::Pause(node)], vec![Resume(node)]],
            K::Stall => [vec![ScriptCommand::Stall(node)], vec![Resume(node)]],
            K::Unplug => [vec![Down(node)], vec![Up(node)]],
            K::LostAddress => [vec![Down(node), Flush(node)], vec![Up(node)]],
            K::EarlyStart => [vec![Flush(node), Restart(node)], vec![Up(node)]],
            K::DuplicateAddress => {
                let forget = ScriptCommand::Forget(self.settings.ids());
                [true, false].map(|on| vec![ScriptCommand::Twin { of: node, on }, forget.clone()])
            }
            K::SlowDisk => [SLOW_SYNC, self.settings.sync_time]
                .map(|sync_time| vec![ScriptCommand::Disk { node, sync_time }]),
            K::Corosync => [Implementation::Corosync3_1_7, Implementation::Ringwright]
                .map(|implementation| ScriptCommand::Install {
                    node,
                    implementation,
                })
                .map(replace),
            K::WrongKey => [OTHER_KEY, 0]
                .map(|key| ScriptCommand::Key { node, key })
                .map(replace),
            K::KillAtStore => {
                let durable = rng.chance(500);
                [
                    vec![ScriptCommand::CrashAtStore { node, durable }],
                    vec![kept],
                ]
            }
            K::LostFrames => {
                let (to, kind, count) = (node, *rng.pick(&Kind::ALL), *rng.pick(&[1, 2, 3, 4]));
                [
                    vec![ScriptCommand::DropNext { to, kind, count }],
                    Vec::new(),
                ]
            }
            K::DuringChange => [
                vec![self.during_change(fault, rng)],
                vec![Resume(other), start(other, Store::Kept)],
            ],
            // These only change paths. By chance, `ManyCuts` may hit none.
            kind if kind.cuts() || !fault.paths(self.settings.nodes).is_empty() => {
                Default::default()
            }
            kind => panic!("no command causes the fault `{}`", kind.name()),
        }
    }

    /// Returns a command that makes `fault.other` fail when `fault.host` next enters a randomly
    /// chosen phase of the protocol.
    fn during_change(&self, fault: &Fault, rng: &mut Rng) -> ScriptCommand {
        use PhaseName::{Commit, Gather, Operational, Recovery};
        let (node, other) = (NodeId(fault.host), NodeId(fault.other));
        let cut = |from| ScriptCommand::Link {
            from,
            to: vec![other],
            link: Link::cut(),
        };
        let failures = [
            ScriptCommand::Crash(other),
            ScriptCommand::Pause(other),
            cut(vec![node]),
            cut(self.settings.ids()),
        ];
        ScriptCommand::When {
            node,
            phase: *rng.pick(&[Gather, Commit, Recovery, Operational]),
            then: Box::new(rng.pick(&failures).clone()),
        }
    }
}

/// Returns the commands that simulate a busy processor: they pause a process again and again, each
/// time for up to `longest`.
pub(super) fn starve(
    rng: &mut Rng,
    node: NodeId,
    time: &Range<Duration>,
    longest: Duration,
) -> Vec<(Duration, ScriptCommand)> {
    let (mut commands, mut at) = (Vec::new(), time.start);
    loop {
        at += Duration::from_millis(2) + rng.duration(longest.max(Duration::from_millis(100)));
        let until = at + rng.duration(longest);
        if until >= time.end {
            return commands;
        }
        commands.extend([
            (at, ScriptCommand::Pause(node)),
            (until, ScriptCommand::Resume(node)),
        ]);
        at = until;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::text;

    #[test]
    fn the_end_of_a_fault_leaves_another_fault_on_the_same_path() {
        let seconds = |from, to| Duration::from_secs(from)..Duration::from_secs(to);
        let faults = [
            Fault::new(FaultKind::SendOnly, 1, seconds(1, 3)),
            Fault::new(FaultKind::ReceiveOnly, 2, seconds(2, 4)),
        ];
        let script = script_of(&faults, &Settings::new(2, 0), &Link::default());
        let expected = text::parse("1s cut 2 > 1; 2s cut 2 > 1; 3s cut 2 > 1; 4s mend 2 > 1");
        assert_eq!(Ok(script), expected);
    }
}

//! Which kinds of fault a [`Search`](crate::Search) can cause, and at which times within a fault
//! something changes. The modules `machines` and `network` apply those changes to the simulation.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use ringwright_faults::FaultKind;

/// A [busy](FaultKind::Busy) process is paused once in each period of this length.
const BUSY_TURN: Duration = Duration::from_millis(50);
/// How long a busy process is paused in each period.
pub(super) const BUSY_WAIT: Duration = Duration::from_millis(40);

/// A firewall [forgets connections](FaultKind::LostConnections) once in each period of this length.
/// A single time would rarely hit a short connection. The length is a multiple of no usual period.
const FORGETTING_TURN: Duration = Duration::from_millis(317);

/// All kinds that a search can cause.
pub(super) const SUPPORTED: [&[FaultKind]; 6] = [
    FaultKind::USUAL,
    FaultKind::PARTIAL_CUTS,
    FaultKind::DAMAGE,
    FaultKind::OPERATORS,
    FaultKind::REPLACEMENTS,
    FaultKind::PEER_CHANGES,
];

/// The kinds that need a spare machine for each host.
pub(super) const SPARE: &[FaultKind] = &[FaultKind::Twin, FaultKind::Neighbour];

/// The kinds that need the disks of another cluster.
pub(super) const FOREIGN: &[FaultKind] = &[FaultKind::ForeignDisk, FaultKind::Neighbour];

/// The kinds that exchange a machine or a disk, and later put it back. A run has at most one such
/// fault.
pub(super) const EXCHANGES: &[FaultKind] = &[
    FaultKind::OldDiskReturns,
    FaultKind::Twin,
    FaultKind::Neighbour,
];

/// The kinds during which their host is off.
pub(super) const OFF: &[FaultKind] = &[
    FaultKind::Crash,
    FaultKind::FlippedBit,
    FaultKind::LostEnd,
    FaultKind::OldBackup,
    FaultKind::ForeignDisk,
    FaultKind::Wiped,
    FaultKind::Neighbour,
];

/// The time from one restart of an [upgrade](FaultKind::Upgrade) to the next.
const UPGRADE_STEP: Duration = Duration::from_secs(2);
/// How long such a restart takes, unless the process needs longer to stop.
const UPGRADE_GAP: Duration = Duration::from_millis(200);
/// How long a [resize](FaultKind::Resize) lasts.
const RESIZE_TIME: Duration = Duration::from_secs(24);

/// All hosts of a run. A fault knows a host by its position here, counted from 1.
#[derive(Clone, Debug, Default)]
pub(super) struct HostList {
    /// The names: first the cluster's nodes, then the other hosts from `Trial::host`, turmoil's own
    /// hosts and clients, and spare machines.
    pub(super) names: Vec<String>,
    /// The number of the cluster's nodes.
    pub(super) nodes: usize,
    /// The number of hosts from `Trial::host`, whose processes and disks can fail.
    pub(super) machines: usize,
    /// The number of hosts without the spare machines.
    pub(super) regular: usize,
}

impl HostList {
    pub(super) fn name(&self, number: u32) -> &String {
        &self.names[number as usize - 1]
    }

    pub(super) fn number(&self, name: &str) -> Option<u32> {
        (1..)
            .zip(&self.names)
            .find_map(|(number, known)| (known == name).then_some(number))
    }

    /// Returns true for a client, a database or another host without a node.
    pub(super) fn is_outside(&self, number: u32) -> bool {
        (self.nodes + 1..=self.regular).contains(&(number as usize))
    }
}

/// One fault of a [`Trial`](crate::Trial).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The fault's index among the faults of its seed.
    pub number: usize,
    /// What happens.
    pub kind: FaultKind,
    /// The host, and the second host of the kinds that concern two hosts, such as
    /// [`FaultKind::CutFromOne`].
    pub hosts: [String; 2],
    /// When the fault begins and ends, in simulated time.
    pub time: Range<Duration>,
    /// The moment at which the fault was aimed, in words.
    pub(super) aim: Option<String>,
    /// If the fault's host loses a leadership or a resource to another host, the fault ends this
    /// long afterwards, unless it ends earlier anyway.
    pub(super) end_after_failover: Option<Duration>,
    /// The same fault as it was drawn, with numbers for the hosts, and with its details.
    pub(super) drawn: ringwright_faults::Fault,
}

impl Fault {
    /// Returns the length of this fault in a cluster of so many nodes, if its kind can't have any
    /// other length.
    pub(super) fn fixed_length(&self, nodes: usize) -> Option<Duration> {
        match self.kind {
            FaultKind::Resize => Some(RESIZE_TIME),
            FaultKind::Upgrade => self
                .upgrade_steps(nodes)
                .last()
                .map(|(_, gap, _)| gap.end.saturating_sub(self.time.start)),
            _ => None,
        }
    }

    /// Returns the restarts of an [upgrade](FaultKind::Upgrade): the node's index, when it is
    /// stopped, and whether it is upgraded then.
    pub(super) fn upgrade_steps(
        &self,
        nodes: usize,
    ) -> impl Iterator<Item = (usize, Range<Duration>, bool)> {
        let first = self.drawn.host as usize - 1;
        // A cluster of one node has changed its version with the first upgrade, and can't go back.
        let has_rollback = nodes > 1 && self.drawn.seed.is_multiple_of(2);
        let rollback = [(first, true), (first, false)]
            .into_iter()
            .filter(move |_| has_rollback);
        let steps = rollback.chain((0..nodes).map(move |turn| ((first + turn) % nodes, true)));
        (0..).zip(steps).map(|(step, (place, is_upgraded))| {
            let at = self.time.start + UPGRADE_STEP * step;
            (place, at..at + UPGRADE_GAP, is_upgraded)
        })
    }

    /// Returns true if this fault affects the packets from one host to another.
    pub(super) fn hits(&self, hosts: &HostList, from: u32, to: u32) -> bool {
        let leaves_cluster = hosts.is_outside(from) || hosts.is_outside(to);
        self.drawn.hits(from, to)
            && match self.kind {
                FaultKind::CutFromCluster => !leaves_cluster,
                FaultKind::CutFromOutside => leaves_cluster,
                _ => true,
            }
    }

    pub(super) fn length(&self) -> Duration {
        self.time.end.saturating_sub(self.time.start)
    }

    pub(super) fn describe(&self) -> String {
        let text = self.kind.describe(&self.hosts[0], &self.hosts[1]);
        match self.kind {
            FaultKind::Loss => format!("{text} ({} %)", self.drawn.permille / 10),
            FaultKind::Delay => format!("{text} by {} ms", self.drawn.delay.as_millis()),
            _ => text,
        }
    }

    /// Returns the times at which this fault changes something, in a simulation with this many
    /// hosts.
    pub(super) fn change_times(&self, hosts: usize) -> Vec<Duration> {
        let Range { start, end } = self.time;
        let turns = |period: Duration| {
            let times = (0..).map(move |turn| start + period * turn);
            times.take_while(move |at| *at < end)
        };
        let parts: Vec<_> = match self.kind {
            FaultKind::Busy => turns(BUSY_TURN).map(|at| at..at + BUSY_WAIT).collect(),
            FaultKind::LostConnections => turns(FORGETTING_TURN).map(|at| at..at).collect(),
            FaultKind::Resize => (0..hosts)
                .flat_map(|place| self.restarts(place, hosts))
                .collect(),
            FaultKind::Upgrade => self.upgrade_steps(hosts).map(|(_, gap, _)| gap).collect(),
            _ => Vec::new(),
        };
        let inner = parts.into_iter().flat_map(|part| [part.start, part.end]);
        inner
            .chain([start, self.middle(), end])
            .filter(|at| *at <= end)
            .collect()
    }

    pub(super) fn middle(&self) -> Duration {
        (self.time.start + self.time.end) / 2
    }

    /// Returns true if a firewall with this fault forgets its connections at exactly this time.
    pub(super) fn forgets_at(&self, at: Duration) -> bool {
        let since = at.saturating_sub(self.time.start);
        since.as_nanos().is_multiple_of(FORGETTING_TURN.as_nanos())
    }

    /// Returns true if this is a [busy](FaultKind::Busy) fault that pauses its process at this
    /// time.
    pub(super) fn is_starving(&self, at: Duration) -> bool {
        let phase = at.saturating_sub(self.time.start).as_nanos() % BUSY_TURN.as_nanos();
        self.kind == FaultKind::Busy && phase < BUSY_WAIT.as_nanos()
    }

    /// Returns the periods in which a [resize](FaultKind::Resize) has a host switched off. `place`
    /// is the host's index among all `hosts`.
    pub(super) fn restarts(&self, place: usize, hosts: usize) -> Vec<Range<Duration>> {
        let (start, middle, kept) = (self.time.start, self.middle(), Self::kept_hosts(hosts));
        // This host is among those that the resize removes. It stays off until the cluster grows
        // again.
        let Some(turn) = kept.checked_sub(place).filter(|turn| *turn > 0) else {
            return std::iter::once(start..middle).collect();
        };
        let [turn, turns] = [turn, kept + 1].map(|count| u32::try_from(count).expect("few hosts"));
        let step = middle.saturating_sub(start) / turns;
        // A host that stays restarts once for each change of the list, and the hosts take turns.
        let restart = |at: Duration| at + step * turn..at + step * turn + step / 20;
        vec![restart(start), restart(middle)]
    }

    /// Returns the number of hosts that a resize keeps.
    pub(super) fn kept_hosts(hosts: usize) -> usize {
        (hosts - if hosts < 5 { 1 } else { 2 }).max(1)
    }
}

/// Puts `fault` in the place of the fault with the same number.
pub(super) fn replace(faults: &mut [Fault], fault: &Fault) {
    for known in faults
        .iter_mut()
        .filter(|known| known.number == fault.number)
    {
        known.clone_from(fault);
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.time.start, self.time.end].map(|time| time.as_secs_f32());
        write!(f, "{from:6.3} s to {to:6.3} s  {}", self.describe())?;
        self.aim.as_ref().map_or(Ok(()), |aim| write!(f, ", {aim}"))
    }
}

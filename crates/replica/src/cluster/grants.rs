//! The voter's side of a lease. A voter grants leases to the processes that own items. Once its
//! last grant to an absent process has ended, it reports that to the registry, and never grants
//! that process anything again.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::cluster::format::{Command, Datagram, Process, Registry};
/// The leases that this node has granted as a voter.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Grants {
    /// This node's id.
    me: u32,
    /// The identity of this node's disk.
    disk: u64,
    /// When this process started. The previous process of this node may have granted any lease
    /// until then.
    started: Duration,
    /// When the last grant to each process ends, by the process's number.
    ends: VecMap<u64, Duration>,
    /// The processes that this voter has reported as lapsed, and grants nothing any more.
    closed: BTreeSet<u64>,
    /// The processes of other nodes that own something, with their nodes. Empty unless this node is
    /// a voter.
    owners: VecMap<u64, u32>,
    /// The present epoch, and when the grants from earlier epochs end.
    epoch: Option<(u64, Duration)>,
}

impl Grants {
    pub(crate) fn new(me: u32, disk: u64, now: Duration) -> Self {
        Self {
            me,
            disk,
            started: now,
            ends: VecMap::new(),
            closed: BTreeSet::new(),
            owners: VecMap::new(),
            epoch: None,
        }
    }

    /// Returns when this voter's grants to a process end, including any grant from before a
    /// restart.
    fn grants_end(&self, number: u64, process: &Process) -> Duration {
        let granted = self.ends.get(&number).copied().unwrap_or_default();
        granted.max(self.started + process.lease)
    }

    /// Updates the owners and the epoch from a new copy of the registry.
    pub(crate) fn on_registry(&mut self, registry: &Registry) {
        self.ends
            .retain(|number, _| registry.processes.contains_key(number));
        self.closed
            .retain(|number| registry.processes.contains_key(number));
        let owners: BTreeSet<u64> = registry.owned().map(|(.., it)| it.process).collect();
        let is_voter = registry.has_vote(self.me, self.disk);
        let running = registry.processes.iter().filter(|(number, it)| {
            is_voter && it.node != self.me && it.lapsed.is_none() && owners.contains(number)
        });
        self.owners = running.map(|(number, it)| (*number, it.node)).collect();
        if self.epoch.is_none_or(|(epoch, _)| epoch != registry.epoch) {
            let ends = registry
                .processes
                .iter()
                .map(|(number, it)| self.grants_end(*number, it));
            self.epoch = Some((registry.epoch, ends.max().unwrap_or_default()));
        }
    }

    /// Returns the nodes of the owners, each with the time at which this voter's last grant to it
    /// ends.
    pub(crate) fn owners<'a>(
        &'a self,
        registry: &'a Registry,
    ) -> impl Iterator<Item = (u32, Duration)> + 'a {
        let owners = self.owners.iter();
        owners.map(|(number, node)| (*node, self.grants_end(*number, &registry.processes[number])))
    }

    /// Returns the grant for a lease request from node `from`; `None` if the request is refused.
    pub(crate) fn answer_request(
        &mut self,
        now: Duration,
        from: u32,
        mut request: Datagram,
        registry: &Registry,
    ) -> Option<Datagram> {
        let process = registry.processes.get(&request.process)?;
        let is_given_up = process.lapsed.is_some() || self.closed.contains(&request.process);
        if process.node != from || is_given_up || request.epoch < registry.epoch {
            return None;
        }
        request.granted_by = Some(self.disk);
        request.span.length = request.span.length.min(process.lease);
        let end = self.ends.entry(request.process).or_default();
        *end = (now + request.span.length).max(*end);
        Some(request)
    }

    /// Returns the reports that this voter owes the registry, each with the earliest time at which
    /// it may be made. The processes of nodes that aren't among `members` are given up.
    fn pending_reports<'a>(
        &'a self,
        registry: &'a Registry,
        members: &'a BTreeSet<u32>,
    ) -> impl Iterator<Item = (Duration, Command)> + 'a {
        let (by, disk) = (self.me, self.disk);
        let lapsed = registry.processes.iter().filter_map(move |(&process, it)| {
            let is_due = match &it.lapsed {
                Some(reporters) => !reporters.contains(&by),
                None => !members.contains(&it.node) || self.closed.contains(&process),
            };
            is_due.then(|| {
                (
                    self.grants_end(process, it),
                    Command::Lapsed { process, by, disk },
                )
            })
        });
        let seen = self
            .epoch
            .filter(|_| !registry.is_settled() && !registry.epoch_confirmed_by.contains(&by));
        let reports = lapsed
            .chain(seen.map(|(epoch, at)| (at, Command::EarlierGrantsEnded { epoch, by, disk })));
        // A node without a vote reports nothing, since its grants don't count.
        let is_voter = registry.has_vote(by, disk);
        reports.filter(move |_| is_voter)
    }

    /// Returns when the next report becomes possible, or the next owner overdue.
    pub(crate) fn next(
        &self,
        now: Duration,
        registry: &Registry,
        members: &BTreeSet<u32>,
    ) -> Option<Duration> {
        self.pending_reports(registry, members)
            .map(|(at, _)| at)
            .chain(self.owners(registry).map(|(_, at)| at))
            .filter(|at| *at > now)
            .min()
    }

    /// Returns the reports that are due now. A process that is reported as lapsed gets no further
    /// grant.
    pub(crate) fn due_reports(
        &mut self,
        now: Duration,
        registry: &Registry,
        members: &BTreeSet<u32>,
    ) -> Vec<Command> {
        let due = self
            .pending_reports(registry, members)
            .filter(|(at, _)| *at <= now);
        let reports: Vec<_> = due.map(|(_, report)| report).collect();
        for report in &reports {
            if let Command::Lapsed { process, .. } = report {
                let end = self.ends.get(process).copied().unwrap_or_default();
                assert!(end <= now, "a grant is reported before its end");
                self.closed.insert(*process);
            }
        }
        reports
    }
}

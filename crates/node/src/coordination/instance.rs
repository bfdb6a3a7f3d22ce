//! One replica on this node. This wraps the sans-IO [`Replica`] with its process group and the
//! program's calls that wait for it.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use core::mem::replace;
use core::time::Duration;

use ringwright_map::NodeId;
use ringwright_map::VecMap;
use ringwright_replica::cluster::{Fitness, Registry};
use ringwright_replica::{
    self as replica, Condition, Fence, NotReady, Owners, Packet, Peers, Replica,
    UnavailabilityReason, node_ids,
};
use ringwright_totem::GroupName;

use super::calls::{Calls, ForceCall};
use super::io::{Open, Outcome, Output, Refusal, ReplicaId, ReplicaInput, Report, RingRequest};

/// How long a replica must be unable to begin a term before the [reason](UnavailabilityReason) is
/// reported. After each change of the members, a majority seems to be missing until the members'
/// hello messages have arrived.
const UNAVAILABILITY_REPORT_DELAY: Duration = Duration::from_secs(1);

/// A replica is told which fencing tokens are void once it remembers this many fences more than
/// there are owned items.
const SPARE_FENCES: usize = 256;

/// The fences of the items that this process owns, by fencing token.
pub(super) type Fences = VecMap<u64, Fence>;

/// The two queues that lead out of the coordinator.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Outbox {
    pub(super) outputs: VecDeque<Output>,
    /// The requests to the ring: one for each replica that is opened or closed.
    pub(super) ring: VecDeque<RingRequest>,
}

/// One running replica.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct ReplicaInstance {
    /// The caller's number for the replica.
    pub(super) id: ReplicaId,
    /// The replica's name, which is the same on all nodes.
    pub(super) name: String,
    /// The process group whose members run the replica.
    pub(super) group: GroupName,
    pub(super) replica: Replica,
    /// The nodes in the group.
    pub(super) members: BTreeSet<u32>,
    /// When `members` last changed.
    pub(super) members_since: Duration,

    pub(super) calls: Calls,
    /// The highest fencing token that has been written to this replica's log.
    fence_token: u64,
    /// The number of the command that carries that fence.
    fence_command: u64,
    /// The registry's last token when this replica was last told which tokens are void.
    owners_token: u64,
    /// Whether this replica lets the process own items.
    pub(super) fitness: Fitness,
    /// The trouble that was reported last.
    trouble: Option<NotReady>,
    /// The index of the last command that the program may have seen. It is `None` until the replica
    /// first serves, because an earlier process may have seen commands that this disk lacks.
    seen: Option<u64>,
    /// True if the replica served after its last outputs.
    pub(super) serves: bool,
    /// The reason for unavailability that was reported last.
    pub(super) unavailability: Option<UnavailabilityReason>,
    /// When to check whether the replica is unavailable, and report the reason.
    unavailability_check_at: Option<Duration>,
    /// True from a request for a backup until its snapshot is made.
    wants_backup: bool,
    /// The earliest deadline, as computed after the last outputs.
    pub(super) due: Option<Duration>,
}

impl ReplicaInstance {
    pub(super) fn new(now: Duration, id: ReplicaId, group: GroupName, open: Open) -> Self {
        let replica = Replica::new(
            open.config.with_name(&open.name).with_timeout(open.timeout),
            open.log,
            now,
        );

        Self {
            fitness: Fitness::Fit,
            trouble: None,
            owners_token: 0,
            id,
            name: open.name,
            group,
            seen: None,
            replica,
            members: BTreeSet::new(),
            members_since: now,

            calls: Calls::new(open.timeout),
            fence_token: 0,
            fence_command: 0,
            serves: false,
            unavailability: None,
            unavailability_check_at: None,
            wants_backup: false,
            due: None,
        }
    }

    pub(super) fn on_members(&mut self, now: Duration, members: BTreeSet<u32>) {
        self.unavailability_check_at = Some(now + UNAVAILABILITY_REPORT_DELAY);
        self.replica.on_members(now, &members);
        if replace(&mut self.members, members) != self.members {
            self.members_since = now;
        }
    }

    /// Handles the packet of another node's replica. Returns false if it can't be decoded.
    pub(super) fn on_packet(&mut self, now: Duration, peers: &mut Peers, packet: Packet) -> bool {
        if !self.serves {
            self.unavailability_check_at
                .get_or_insert(now + UNAVAILABILITY_REPORT_DELAY);
        }
        self.replica.on_packet(now, peers, packet)
    }

    pub(super) fn on_timeout(&mut self, now: Duration, outbox: &mut Outbox) {
        let mut report = |report| outbox.outputs.push_back(Output::Report(self.id, report));
        self.replica.on_timeout(now);
        self.calls.expire(now, &mut self.replica, &mut report);
        if self
            .unavailability_check_at
            .take_if(|at| *at <= now)
            .is_some()
        {
            let unavailability = self.replica.unavailability();
            if replace(&mut self.unavailability, unavailability) != unavailability
                && unavailability.is_some()
            {
                report(Report::Unavailable);
            }
        }
    }

    pub(super) fn handle_input(
        &mut self,
        now: Duration,
        input: ReplicaInput,
        fences: &Fences,
        outbox: &mut Outbox,
    ) {
        let deadline = self.calls.deadline_from(now);
        match input {
            ReplicaInput::Commands(commands) => {
                self.send_fences(fences);
                let first = self.replica.last_command() + 1;
                for (payload, condition) in commands {
                    match condition {
                        Some(condition) => self.replica.command_if(condition, Some(payload)),
                        None => self.replica.command(payload),
                    };
                }
                let numbers = first..=self.replica.last_command();
                self.calls.commands.push_back((numbers, deadline));
            }
            ReplicaInput::Read(call) => {
                self.send_fences(fences);
                self.calls.reads.push_back((call, deadline));
            }
            ReplicaInput::Peek(call) => self.calls.peeks.push_back((call, deadline)),
            ReplicaInput::Force { call, voters } => {
                let result = self.force(now, call, &voters);
                self.refuse(call, result, outbox);
            }
            ReplicaInput::Skip { call, index } => {
                let result = self.skip(now, call, index);
                self.refuse(call, result, outbox);
            }
            ReplicaInput::Archived(is_written) => self.replica.on_archived(is_written),
            ReplicaInput::ArchiveRead(part, bytes) => self.replica.on_archive_read(&part, &bytes),
            ReplicaInput::Compare => self.replica.compare(),
            ReplicaInput::Trust => self.replica.trust_state(),
            ReplicaInput::Digested(digest) => self.replica.on_digested(now, digest),
            ReplicaInput::Backup => {
                self.wants_backup = true;
                self.replica.request_backup();
            }
            ReplicaInput::Saved(id) => self.replica.on_saved(now, id),
            ReplicaInput::Applied(applied) => {
                // A local read may have followed this batch, even if the replica goes back to a
                // snapshot now.
                self.seen = self.seen.map(|seen| seen.max(applied.commands()));
                self.replica.on_applied(now, *applied);
            }
            ReplicaInput::Compacted(file) => self.replica.on_compacted::<()>(now, Ok(file)),
            ReplicaInput::CompactionFailed => {
                self.wants_backup = false;
                self.replica.cancel_backup();
                self.replica.on_compacted(now, Err(()));
            }
            ReplicaInput::CompactionPostponed => self.replica.on_compacted(now, Err(())),
            ReplicaInput::Loaded | ReplicaInput::RegistryLoaded(_) => {
                self.replica.on_loaded(now, true);
            }
            ReplicaInput::LoadFailed => self.replica.on_loaded(now, false),
            ReplicaInput::PartRead(part, bytes) => self.replica.on_part_read(part, bytes),
            ReplicaInput::PartWritten(is_written) => self.replica.on_part_written(now, is_written),
            ReplicaInput::FileDamaged(file) => self.replica.on_file_damaged(file),
        }
    }

    fn refuse(&self, call: u64, result: Result<(), Refusal>, outbox: &mut Outbox) {
        if let Err(refusal) = result {
            self.report(Report::Call(call, Outcome::Refused(refusal)), outbox);
        }
    }

    pub(super) fn report(&self, report: Report, outbox: &mut Outbox) {
        outbox.outputs.push_back(Output::Report(self.id, report));
    }

    /// Writes the fencing tokens that this process has won since the last call to the log, ahead of
    /// the program's next command or read. From then on, the replica refuses the commands of
    /// earlier owners.
    fn send_fences(&mut self, fences: &Fences) {
        for (token, fence) in fences.range(self.fence_token + 1..) {
            self.fence_command = self
                .replica
                .command_if(Condition::Fence(fence.clone()), None);
            self.fence_token = *token;
        }
    }

    /// Lets the replica forget the fences of items that have no owner any more, once it has many.
    pub(super) fn prune_fences(&mut self, registry: &Registry) {
        let (fences, token) = (self.replica.fences(), registry.last_token());
        if fences > SPARE_FENCES
            && self.replica.is_sequencer()
            && token > self.owners_token + SPARE_FENCES as u64
        {
            self.owners_token = token;
            let tokens: BTreeSet<u64> = registry.owned().map(|(.., owned)| owned.token).collect();
            if fences > SPARE_FENCES + tokens.len() {
                self.replica.command_if(
                    Condition::Owners(Owners {
                        next_token: token + 1,
                        tokens,
                    }),
                    None,
                );
            }
        }
    }

    /// Reports new trouble, and decides whether this replica lets the process own items.
    /// `is_created` is true if the cluster knows that other nodes have the replica's state.
    pub(super) fn judge_health(&mut self, is_created: bool, outbox: &mut Outbox) {
        let not_ready = self.replica.not_ready();
        // The other reasons have reports of their own.
        let is_reported = matches!(
            not_ready,
            None | Some(
                NotReady::Disk | NotReady::Lagging | NotReady::NoCommits | NotReady::WrongState
            )
        );
        if is_reported && replace(&mut self.trouble, not_ready) != not_ready {
            self.report(Report::Trouble(not_ready), outbox);
        }
        // A fault that all nodes share is no reason to give items up, because no other node could
        // do their work either.
        let is_own_fault = match not_ready {
            Some(
                NotReady::Electing | NotReady::CatchingUp | NotReady::Lagging | NotReady::Disk,
            ) => true,
            Some(NotReady::Unavailable(_)) => self.unavailability.is_none(),
            _ => false,
        };
        let was_unfit = self.fitness == Fitness::Unfit;
        self.fitness = if self.id == ReplicaId::REGISTRY {
            Fitness::Fit
        } else if was_unfit && is_own_fault
            || self.replica.is_outpaced()
            || self.replica.has_wrong_state()
        {
            Fitness::Unfit
        } else if is_own_fault && is_created && self.seen.is_none() {
            Fitness::Starting
        } else {
            Fitness::Fit
        };
        if was_unfit != (self.fitness == Fitness::Unfit) {
            self.report(Report::Unfit(!was_unfit), outbox);
        }
    }

    fn skip(&mut self, now: Duration, call: u64, index: u64) -> Result<(), Refusal> {
        let past = self.replica.members_past(index);
        if !past.is_empty() && self.replica.commands() < index {
            return Err(Refusal::AppliedBy(past));
        }
        if !self.replica.skip(now, index) {
            return Err(Refusal::NotPanicked(index));
        }
        self.calls
            .skips
            .push((call, self.calls.deadline_from(now), index));
        Ok(())
    }

    /// Returns true if the replica has a log here, a damaged log anywhere, or a record in the
    /// registry.
    pub(super) fn exists(&self) -> bool {
        self.replica.history().is_some()
            || self.replica.recorded_history().is_some()
            || self.replica.unavailability() == Some(UnavailabilityReason::TooDamaged)
    }

    /// Returns the voters with which this replica would go on in a recovery with these nodes.
    pub(super) fn recovery_voters(&self, nodes: &BTreeSet<u32>) -> Result<BTreeSet<u32>, Refusal> {
        let status = self.replica.status();
        if status.unavailability.is_none() {
            return Err(Refusal::HasMajority);
        }
        if self.replica.is_all_data_absent() {
            return Err(Refusal::NoData(self.name.clone()));
        }
        // A node that has never had one of the program's replicas isn't needed for it. But a
        // surviving voter may have commands that no other node has.
        let voters = if self.id == ReplicaId::REGISTRY {
            nodes.clone()
        } else {
            let known = &status.members | &status.voters;
            nodes
                .iter()
                .copied()
                .filter(|node| known.contains(&NodeId(*node)))
                .collect()
        };
        self.check_present(&voters).map(|()| voters)
    }

    /// Fails unless there are new voters, and all of them run this replica.
    pub(super) fn check_present(&self, voters: &BTreeSet<u32>) -> Result<(), Refusal> {
        let absent = voters - &self.replica.related_members();
        if voters.is_empty() {
            Err(Refusal::NoVoter)
        } else if absent.is_empty() {
            Ok(())
        } else {
            Err(Refusal::Absent(absent))
        }
    }

    fn force(&mut self, now: Duration, call: u64, nodes: &BTreeSet<u32>) -> Result<(), Refusal> {
        let (voters, earlier) = (self.recovery_voters(nodes)?, self.replica.status().voters);
        let earlier = earlier.into_iter().map(u32::from).collect();
        self.await_forced(now, call, voters.clone(), &earlier);
        self.replica.force(now, voters);
        Ok(())
    }

    /// Lets a call wait until these voters serve in place of the `earlier` ones.
    pub(super) fn await_forced(
        &mut self,
        now: Duration,
        call: u64,
        voters: BTreeSet<u32>,
        earlier: &BTreeSet<u32>,
    ) {
        self.calls.forces.push(ForceCall {
            call,
            deadline: self.calls.deadline_from(now),
            shut_out: earlier - &voters,
            voters,
            command: None,
            epoch: self.replica.status().epoch,
        });
    }

    pub(super) fn poll_output(
        &mut self,
        now: Duration,
        peers: &mut Peers,
    ) -> Option<replica::Output> {
        loop {
            let Some(output) = self.replica.poll_output(now, peers) else {
                if self.start_reads(now) {
                    continue;
                }
                return None;
            };
            match output {
                replica::Output::Read(call) => {
                    let reads = &mut self.calls.reads;
                    // The read may have timed out meanwhile.
                    if let Ok(at) = reads.binary_search_by_key(&call, |&(read, _)| read) {
                        reads.remove(at);
                        return Some(output);
                    }
                }
                replica::Output::Diverged => {
                    // The fencing tokens that were not yet committed are lost, so all of them are
                    // written again.
                    self.fence_token = 0;
                    self.seen = None;
                    return Some(output);
                }
                output => return Some(output),
            }
        }
    }

    /// Starts the reads that have waited for this node's fencing tokens to be committed. Returns
    /// true if there were any.
    fn start_reads(&mut self, now: Duration) -> bool {
        let calls = &mut self.calls;
        let last = calls.reads.back().map_or(0, |&(read, _)| read);
        if last <= calls.started_read || self.replica.first_pending() <= self.fence_command {
            return false;
        }
        let started = replace(&mut calls.started_read, last);
        let first = calls.reads.partition_point(|&(read, _)| read <= started);
        for (call, _) in calls.reads.range(first..) {
            self.replica.read(now, *call);
        }
        true
    }

    /// Answers the calls that only waited for the replica's condition, and finds the next deadline.
    /// Call this after its last output.
    pub(super) fn settle(&mut self, now: Duration, outbox: &mut Outbox) {
        let serves = self.replica.serves();
        if replace(&mut self.serves, serves) != serves {
            self.report(Report::Serves(serves), outbox);
            self.unavailability_check_at = Some(now + UNAVAILABILITY_REPORT_DELAY);
        }
        if serves {
            self.seen.get_or_insert(0);
            (self.unavailability, self.unavailability_check_at) = (None, None);
        }
        let first_pending = self.replica.first_pending();
        let commands = &mut self.calls.commands;
        while commands
            .pop_front_if(|(numbers, _)| *numbers.end() < first_pending)
            .is_some()
        {}
        let index = self.replica.commands();
        for (call, ..) in self
            .calls
            .skips
            .extract_if(.., |(.., skipped)| *skipped <= index)
        {
            outbox.outputs.push_back(Output::Report(
                self.id,
                Report::Call(call, Outcome::Skipped),
            ));
        }
        // A state that was loaded from a snapshot has to apply the later commands again first.
        if self.replica.has_state() && self.seen.is_some_and(|seen| seen <= index) {
            self.seen = Some(index);
            let read = |(call, _)| Output::Replica(self.id, replica::Output::Read(call));
            outbox.outputs.extend(self.calls.peeks.drain(..).map(read));
        }
        if self.wants_backup
            && let Some(backup) = self.replica.take_backup()
        {
            self.wants_backup = false;
            self.report(Report::Backup(backup), outbox);
        }
        if serves && !self.calls.forces.is_empty() {
            self.answer_forces(outbox);
        }
        let times = [
            self.replica.poll_timeout(),
            self.replica.health_timeout(),
            self.calls.deadline(),
            self.unavailability_check_at,
        ];
        self.due = times.into_iter().flatten().min();
    }

    /// Answers the forcing calls whose new voters now serve.
    fn answer_forces(&mut self, outbox: &mut Outbox) {
        let (status, first_pending) = (self.replica.status(), self.replica.first_pending());
        let is_done = |force: &mut ForceCall| match force.command {
            Some(number) => number < first_pending,
            // The registry has to be told of the new voters first.
            None => {
                self.id != ReplicaId::REGISTRY
                    && (node_ids(&force.voters) == status.voters || force.epoch != status.epoch)
            }
        };
        for force in self.calls.forces.extract_if(.., is_done) {
            // Without a new epoch, the majority has come back in time, and nothing is lost.
            let commands = if status.epoch == force.epoch {
                status.commands
            } else {
                self.replica.commands_before_epoch()
            };
            let shut_out = force.shut_out;
            let report = Report::Call(force.call, Outcome::Forced { commands, shut_out });
            outbox.outputs.push_back(Output::Report(self.id, report));
        }
    }
}

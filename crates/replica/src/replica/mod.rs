//! The replica's state machine. It passes each input to the part that the input concerns. Each part
//! owns its state, and works on the [`Shared`] log and links. A part that needs a change of the
//! term or of the whole log returns a [`Transition`].

mod applying;
mod calls;
mod catching_up;
mod changing;
mod commands;
mod comparing;
mod digests;
mod donating;
mod follower;
mod health;
mod monitoring;
mod reads;
mod sequencing;
mod status;
mod terms;
mod transition;
mod voters;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::{replace, take};
use core::time::Duration;

use bytes::Bytes;

use crate::Config;
use crate::apply::Applied;
use crate::following::Following;
use crate::format::message::{Hello, Message, Request, Signal, SignalKind, TermMessage};
use crate::format::stored::{Log, SnapshotFile};
use crate::output::{ArchivePart, Output, Part, Stop};
use crate::peers::{Packet, Peers};
use crate::shared::Shared;
use applying::Applier;
pub use applying::{Backup, Compaction};
use catching_up::CatchUp;
use commands::Commands;
use comparing::Comparisons;
use digests::RecentDigests;
use donating::Donor;
use follower::Follower;
use health::Health;
pub use health::NotReady;
use monitoring::Monitor;
use reads::Reads;
use sequencing::Sequencer;
pub use status::{Status, node_ids};
use terms::Elector;
use transition::Transition;
use voters::VoterChanges;

/// A replica of a [`State`](crate::State). Drain [`Replica::poll_output`] after each call, and then
/// [`Peers::poll_transmit`]. Times are relative to any fixed moment.
///
/// The crate's README has a complete example. This replica waits for the two other voters:
///
/// ```
/// use core::time::Duration;
/// use ringwright_replica::{Config, Log, Replica};
///
/// let now = Duration::ZERO;
/// let mut replica = Replica::new(Config::new(1, [1, 2, 3], 0x5eed), Log::default(), now);
/// replica.on_members(now, &[1].into());
/// assert!(!replica.serves());
/// assert_eq!(replica.status().awaited, [2.into(), 3.into()].into());
/// ```
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Replica {
    /// The log, the links and the members.
    shared: Shared,
    /// Elects the sequencer.
    elector: Elector,
    /// Stores and acknowledges the term's entries.
    follower: Follower,
    /// Orders and commits the term's entries; `None` unless this member has that role.
    sequencer: Option<Sequencer>,
    /// Finds members that are gone or sick.
    monitor: Monitor,
    /// Feeds the program's state, and has it saved and loaded.
    applier: Applier,
    /// Fetches what the log lacks.
    catch_up: CatchUp,
    /// Sends other members what their logs lack.
    donor: Donor,
    /// The digests of the latest replies, for comparison with the other members.
    digests: RecentDigests,
    /// The digests of the members' states, and the results of comparing them.
    comparisons: Comparisons,
    /// This process's commands that have no answer yet.
    commands: Commands,
    /// This process's reads that have no answer yet.
    reads: Reads,
    /// The changes of the voters that this member wants.
    voter_changes: VoterChanges,
    /// Tells whether the replica keeps up.
    health: Health,
}

impl Replica {
    /// Creates a replica from its stored log. The caller's state must be that of [`Log::snapshot`],
    /// or the initial one. The whole log must be durable once the first record is reported as
    /// saved.
    pub fn new(config: Config, log: Log, now: Duration) -> Self {
        let mut replica = Self {
            shared: Shared::new(config, log, now),
            elector: Elector::default(),
            follower: Follower::default(),
            sequencer: None,
            monitor: Monitor::default(),
            applier: Applier::default(),
            catch_up: CatchUp::default(),
            donor: Donor::default(),
            digests: RecentDigests::default(),
            comparisons: Comparisons::default(),
            commands: Commands::default(),
            reads: Reads::default(),
            voter_changes: VoterChanges::default(),
            health: Health::default(),
        };
        if !replica.shared.log.is_empty() {
            replica.comparisons.doubt = replica.shared.log.doubt;
        }
        replica.applier.reset(&mut replica.shared);
        replica.commands.begin_session(&mut replica.shared);
        replica
    }

    /// Returns the next output, and gives the packets for other nodes to `peers`. Commands issued
    /// since the last call share a message.
    pub fn poll_output(&mut self, now: Duration, peers: &mut Peers) -> Option<Output> {
        self.shared.now = now;
        if self.shared.outputs.is_empty() {
            self.flush(peers);
        }
        // The state may have been dropped since a read was granted.
        while let Some(Output::Read(number)) = self
            .shared
            .outputs
            .pop_front_if(|it| matches!(it, Output::Read(_)) && self.shared.progress.is_invalid)
        {
            self.reads.waiting.push(number);
        }
        // A snapshot can only begin between two batches of commands. It has priority, or a steady
        // flow of commands would never let it start.
        self.shared
            .outputs
            .pop_front()
            .or_else(|| {
                self.comparisons
                    .begin_digest(&self.shared, &self.applier, &self.digests)
                    .map(Output::Digest)
            })
            .or_else(|| {
                self.applier
                    .compaction(&mut self.shared)
                    .map(Output::Compact)
            })
            .or_else(|| {
                self.applier
                    .next_batch(&mut self.shared, &self.commands)
                    .map(Output::Apply)
            })
    }

    /// Sends the commands, probes and entries that have accumulated since the last call.
    fn flush(&mut self, peers: &mut Peers) {
        let now = self.shared.now;
        peers.on_commands(now, take(&mut self.applier.uncounted_commands));
        loop {
            self.commands.send_if_possible(&mut self.shared);
            self.follower.report_stored(&mut self.shared);
            if self
                .shared
                .following
                .as_ref()
                .is_some_and(|it| !it.own_requests.is_empty())
            {
                self.advance();
                continue;
            }
            if self
                .monitor
                .poll_timeout(&self.shared, &self.commands, &self.reads)
                .is_some_and(|at| at <= now)
            {
                let end = self
                    .monitor
                    .check(&mut self.shared, peers, self.sequencer.as_mut());
                self.carry_out(end);
                self.reads
                    .repeat_barrier(&mut self.shared, self.sequencer.as_mut());
                self.reads.answer(&mut self.shared, self.sequencer.as_mut());
            }
            let shared = &mut self.shared;
            if let Some(sequencer) = &mut self.sequencer {
                sequencer.feed_followers(shared);
            }
            self.donor.feed(shared, &mut self.comparisons);
            if let Some(following) = &shared.following
                && shared
                    .links
                    .has_long_message(|node| following.is_sequencer || node == following.sequencer)
            {
                shared.damping.on_long_message(now);
            }
            if !shared.links.flush(now, shared.config.channel, peers) {
                return;
            }
        }
    }

    /// Returns the snapshots that are still needed, some more than once.
    pub fn files(&self) -> impl Iterator<Item = SnapshotFile> {
        let replaced = self
            .shared
            .saves
            .pending
            .iter()
            .filter_map(|it| it.replaces);
        let own = [
            self.shared.log.file(),
            self.catch_up.download().map(|it| it.0),
            self.applier.backup.map(|it| it.file),
        ];
        own.into_iter()
            .flatten()
            .chain(self.donor.files())
            .chain(replaced)
    }

    /// Returns true while the [archive](Output::WriteArchive) is needed.
    pub fn has_archive(&self) -> bool {
        self.donor.archive.has_file()
    }

    /// Sets the nodes that run the replica and are on this node's ring. Call this after each change
    /// of the ring, even if the nodes are the same, and after each change within a ring. The
    /// replica starts once this node is among them.
    ///
    /// A running term continues regardless. A member that is missing here is only probed, and is
    /// given up if it doesn't answer.
    pub fn on_members(&mut self, now: Duration, members: &BTreeSet<u32>) {
        self.shared.now = now;
        self.shared.members.clone_from(members);
        if self.elector.must_rediscover(&self.shared) {
            self.carry_out(Some(Transition::Discover));
        } else if self.elector.is_running() {
            for &node in members {
                if self.shared.links.backlog(node).is_none() && node != self.shared.config.me {
                    self.shared.open_stream(node);
                }
            }
            if let Some(sequencer) = &mut self.sequencer {
                sequencer.update_members(&mut self.shared);
            }
            self.shared.request_probes();
        }
        let (links, me) = (&self.shared.links, self.shared.config.me);
        self.shared
            .hellos
            .retain(|node, _| *node == me || links.backlog(*node).is_some());
    }

    /// Returns when to call [`Replica::on_timeout`], unless another call comes first.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let (shared, sequencer) = (&self.shared, self.sequencer.as_ref());
        let times = [
            shared.links.poll_timeout(),
            sequencer.and_then(|it| it.poll_timeout(shared, &self.comparisons)),
            self.monitor
                .poll_timeout(shared, &self.commands, &self.reads),
            self.elector
                .poll_timeout(shared, sequencer.is_some_and(Sequencer::is_handing_over)),
            self.catch_up.poll_timeout(shared),
            self.applier.poll_timeout(),
            self.commands.timer_timeout(shared),
            self.digests.poll_timeout(),
        ];
        times.into_iter().flatten().min()
    }

    /// Handles the timers that are due. Call this at the time of [`Replica::poll_timeout`].
    pub fn on_timeout(&mut self, now: Duration) {
        self.shared.now = now;
        let following = self.shared.following.as_ref();
        self.shared.links.close_dead(|node| {
            let is_in_term = |it: &Following| it.sequencer == node || it.stored.contains_key(&node);
            self.shared.members.contains(&node) || following.is_some_and(is_in_term)
        });
        self.applier.on_timeout(now);
        let next = self.elector.on_timeout(
            &mut self.shared,
            self.sequencer
                .as_ref()
                .is_some_and(Sequencer::is_handing_over),
        );
        self.carry_out(next);
        let is_congested = self.is_congested();
        self.digests.on_timeout(&mut self.shared, is_congested);
        self.commands.fire_timer(&mut self.shared);
        self.advance();
    }

    fn is_congested(&self) -> bool {
        let timeout = self.shared.config.timeout;
        self.applier.backlog.is_congested(timeout)
    }

    /// Handles a packet from [`Peers::on_datagram`]. Returns false if a message in it can't be
    /// decoded.
    pub fn on_packet(
        &mut self,
        now: Duration,
        peers: &mut Peers,
        Packet { from, body, .. }: Packet,
    ) -> bool {
        // A packet from an unknown node is ignored. A new node repeats its hello until the ring has
        // reported it.
        let is_known = self.shared.members.contains(&from)
            || self.shared.voters.contains(from)
            || self.shared.links.backlog(from).is_some();
        if !self.elector.is_running() || !is_known {
            return true;
        }
        self.shared.now = now;
        let received =
            self.shared
                .links
                .receive(now, from, body, self.catch_up.donor, peers.path(from));
        // Most packets are acknowledgements, or the middle of a long message.
        let has_news =
            received.is_reset || !received.messages.is_empty() || received.signal.is_some();
        if received.is_reset {
            self.shared.open_stream(from);
        }
        for message in received.messages {
            if self.elector.is_running() {
                let next = self.on_message(from, message);
                self.carry_out(next);
            }
        }
        if let Some(signal) = received.signal {
            self.on_signal(from, signal);
        }
        if has_news {
            self.advance();
        }
        !received.is_malformed
    }

    fn on_message(&mut self, from: u32, message: Message) -> Option<Transition> {
        let shared = &mut self.shared;
        match message {
            Message::Request(admission, request) => self
                .sequencer
                .as_mut()
                .filter(|it| it.has_admitted(shared, from, admission))?
                .on_request(shared, from, request),
            Message::Hello { hello, is_first } => return self.on_hello(from, *hello, is_first),
            // The request's random number shows that the piece is the donor's.
            Message::Piece(number, piece) => self.catch_up.on_piece(shared, number, piece),
            // A clone's history has the same id, so only its hello shows what it is.
            _ if !shared.hellos.contains_key(&from) || shared.is_unrelated_member(from) => {}
            Message::Proposal(proposal) => return self.elector.on_proposal(shared, from, proposal),
            Message::Promised {
                term,
                disk,
                is_witness,
            } => {
                return self
                    .elector
                    .on_promised(shared, (from, disk), term, is_witness);
            }
            Message::Admission(admission)
                if self.elector.accepts_admission(shared, from, &admission) =>
            {
                return self.follow(from, *admission);
            }
            Message::Retired(disk) if disk == shared.disk => {
                return Some(Transition::Stop(Stop::Retired));
            }
            Message::Force(voters) => self.on_force(from, voters),
            Message::InTerm(term, message)
                if shared.following.as_ref().is_some_and(|it| it.term == term) =>
            {
                return self.on_term_message(from, message);
            }
            Message::Admission(_) | Message::Retired(_) | Message::InTerm(..) => {}
        }
        None
    }

    fn on_hello(&mut self, from: u32, hello: Hello, is_first: bool) -> Option<Transition> {
        let shared = &mut self.shared;
        if is_first {
            shared.dismiss(from);
            shared.send_hello(from);
            self.comparisons.end_transfer(from);
        }
        if hello.id().is_none() {
            self.comparisons.forget_member(from);
            self.digests.differences.remove(&from);
        }
        let next = self.elector.on_hello(shared, from, hello);
        if let Some(sequencer) = self.sequencer.as_mut().filter(|_| next.is_none()) {
            sequencer.admit(shared, from);
            sequencer.update_members(shared);
        }
        next
    }

    fn on_term_message(&mut self, from: u32, message: TermMessage) -> Option<Transition> {
        let shared = &mut self.shared;
        match message {
            TermMessage::Append {
                after,
                entries,
                committed,
            } => follower::on_append(shared, after, entries, committed),
            TermMessage::Roster(roster) => follower::on_roster(shared, roster),
            TermMessage::TakeOver => {
                self.follower.fill_log(shared);
                return Some(Transition::ProposeNextTerm);
            }
            TermMessage::Fetch(fetch) => self.donor.on_fetch(
                shared,
                &mut self.applier,
                &mut self.comparisons,
                from,
                &fetch,
            ),
            TermMessage::Credit { fetch, bytes } => {
                self.donor.on_credit(shared.now, from, fetch, bytes);
            }
            TermMessage::StateDigest(index, digest) => {
                self.comparisons
                    .on_state_digest(shared, &mut self.digests, from, index, digest);
            }
        }
        None
    }

    fn on_signal(&mut self, from: u32, Signal { term, kind }: Signal) {
        let Some(following) = self.shared.following.as_mut().filter(|it| it.term == term) else {
            return;
        };
        match kind {
            SignalKind::Probe(probe) => {
                monitoring::answer_probe(&mut self.shared, self.sequencer.as_mut(), from, probe);
            }
            SignalKind::Answer {
                probe,
                disk,
                read_index,
            } if probe.admission == following.admission => {
                following.probes.on_answer(from);
                self.reads.on_answer((from, disk), probe, read_index);
            }
            SignalKind::Answer { .. } => {}
            SignalKind::Digests(digests) => {
                self.digests.on_digests(&mut self.shared, from, &digests);
            }
        }
    }

    /// Reports that all records up to the record with this number are stored.
    pub fn on_saved(&mut self, now: Duration, id: u64) {
        self.shared.now = now;
        self.follower.on_saved(&mut self.shared, id);
        let next = self.elector.send_promise(&mut self.shared);
        self.carry_out(next);
        self.advance();
    }

    /// Takes the result of an [`Output::Apply`].
    ///
    /// # Panics
    ///
    /// If no batch was being applied.
    pub fn on_applied(&mut self, now: Duration, batch: Applied) {
        self.shared.now = now;
        let next = self.applier.on_applied(
            &mut self.shared,
            &mut self.commands,
            &mut self.digests,
            batch,
        );
        // The members that have got past the command answer this member's report with their own.
        if self.shared.progress.stall.is_some() {
            self.digests.note(now, Vec::new());
        }
        self.carry_out(next);
        self.advance();
    }

    /// Reports the end of an [`Output::Load`]. If the file was damaged, the state is fetched from
    /// another member.
    ///
    /// # Panics
    ///
    /// If a batch of commands is still being applied.
    pub fn on_loaded(&mut self, now: Duration, is_loaded: bool) {
        self.shared.now = now;
        if self
            .applier
            .on_loaded(&mut self.shared, &mut self.commands, is_loaded)
        {
            self.digests.note(now, Vec::new());
        } else {
            let next = self.lose_state();
            self.carry_out(next);
        }
        self.advance();
    }

    /// Reports the end of an [`Output::Compact`]. Its file, if it needed one, must be durable.
    /// After an error, the snapshot is tried again later.
    pub fn on_compacted<E>(&mut self, now: Duration, result: Result<Option<SnapshotFile>, E>) {
        self.shared.now = now;
        if let Some((snapshot, members)) = self.applier.on_compacted(
            &mut self.shared,
            &mut self.donor.archive,
            result.map_err(drop),
        ) {
            self.donor.on_snapshot(now, &snapshot, members);
        }
        self.advance();
    }

    /// Reports the result of an [`Output::Digest`]; `None` if the state has no digest.
    pub fn on_digested(&mut self, now: Duration, digest: Option<u64>) {
        self.shared.now = now;
        // The state's digest goes to all members, so the reports that have waited go with it.
        let is_congested = self.is_congested();
        self.digests.send_unsent(&mut self.shared, is_congested);
        if let Some(sequencer) = &mut self.sequencer {
            sequencer.publish_stored();
        }
        self.comparisons
            .on_digested(&mut self.shared, &mut self.digests, digest);
        self.advance();
    }

    /// Sends the bytes that an [`Output::ReadPart`] has asked for. If they can't be read, don't
    /// call this: the other member then asks another donor.
    pub fn on_part_read(&mut self, part: Part, bytes: Bytes) {
        self.donor.on_part_read(&mut self.shared, part, bytes);
    }

    /// Reports the end of an [`Output::WritePart`]. If it has failed, the snapshot is fetched anew,
    /// from another donor if possible.
    pub fn on_part_written(&mut self, now: Duration, is_written: bool) {
        self.shared.now = now;
        self.catch_up.on_part_written(now, is_written);
        self.advance();
    }

    /// Reports that a snapshot's file has a wrong checksum or can't be read. A new snapshot is then
    /// made from the state.
    pub fn on_file_damaged(&mut self, file: SnapshotFile) {
        self.donor.on_file_damaged(file);
        self.shared.damaged = Some(file).filter(|_| self.shared.log.file() == Some(file));
    }

    /// Reports the end of an [`Output::WriteArchive`]. If it has failed, the members that need
    /// these entries get another snapshot.
    pub fn on_archived(&mut self, is_written: bool) {
        self.donor.archive.on_written(is_written);
        self.donor.tidy(&mut self.shared);
    }

    /// Passes the bytes that an [`Output::ReadArchive`] has asked for, or no bytes after an error.
    pub fn on_archive_read(&mut self, part: &ArchivePart, bytes: &[u8]) {
        self.donor.on_archive_read(&mut self.shared, part, bytes);
    }

    /// Takes all steps of the term that have become possible.
    fn advance(&mut self) {
        let next = self.catch_up.install(&mut self.shared, &self.applier);
        self.carry_out(next);
        self.take_own_requests();
        self.follower.fill_log(&mut self.shared);
        self.follower.report_stored(&mut self.shared);
        self.take_own_requests();
        if let Some(sequencer) = &mut self.sequencer {
            sequencer.commit(&mut self.shared);
        }
        if self
            .shared
            .following
            .as_ref()
            .is_some_and(Following::is_established)
        {
            self.elector.on_established();
        }
        let next = self
            .catch_up
            .take_pieces(&mut self.shared, &mut self.follower);
        self.carry_out(next);
        self.follower.fill_log(&mut self.shared);
        // Even without news, a state that was loaded meanwhile has to get the entries that were
        // committed before.
        let next = self
            .applier
            .on_committed(&mut self.shared)
            .or_else(|| self.voter_changes.advance(&mut self.shared, &self.health));
        self.carry_out(next);
        self.report_readiness();
        self.take_own_requests();
        let shared = &mut self.shared;
        self.commands.resume(shared);
        self.comparisons.save_doubt(shared);
        if let Some(sequencer) = &mut self.sequencer {
            sequencer.compare_if_due(shared, &self.comparisons);
            sequencer.upgrade_if_ready(shared);
            self.follower.fill_log(shared);
        }
        self.reads.answer(shared, self.sequencer.as_mut());
        self.catch_up.fetch(shared, &mut self.follower);
        self.donor.tidy(shared);
        self.health.record(shared);
        let next = match shared.next_upgrade() {
            Some((version, _)) if version > shared.config.version && self.elector.is_running() => {
                Some(Transition::Stop(Stop::Outdated(version)))
            }
            _ => self
                .sequencer
                .as_mut()
                .and_then(|it| it.consider_next_term(shared, &mut self.elector)),
        };
        self.carry_out(next);
    }

    /// Tells the sequencer if this member has become ready, or has ceased to be.
    fn report_readiness(&mut self) {
        // Missing commits are no fault of the member that notices them.
        let is_ready = matches!(self.not_ready(), None | Some(NotReady::NoCommits))
            && !self.health.is_out_of_service;
        if let Some(following) = &mut self.shared.following
            && replace(&mut following.reported_ready, is_ready) != is_ready
        {
            self.shared.request(Request::Ready(is_ready));
        }
    }

    /// Handles the requests that this member has made to itself as the sequencer.
    fn take_own_requests(&mut self) {
        let me = self.shared.config.me;
        while let Some(sequencer) = &mut self.sequencer
            && let Some(request) = self
                .shared
                .following
                .as_mut()
                .and_then(|it| it.own_requests.pop_front())
        {
            sequencer.on_request(&mut self.shared, me, request);
        }
    }
}

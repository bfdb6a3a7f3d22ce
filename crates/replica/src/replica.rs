//! The replica's state machine: handles messages, membership changes and stored records, and returns what to send, store and answer.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::batch::{self, Batch};
use crate::following::{Ballot, Following};
use crate::lease::Leases;
use crate::log::{Change, Entry, EntryKind, Log, Record, Term};
use crate::message::{Hello, Message};
use crate::sessions::Sessions;
use crate::{Config, State};

/// Something that the caller must do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send this message to the group, including this member.
    Send(Vec<u8>),
    /// Store this record, then call [`Replica::on_saved`]. Several records may be stored together, in order.
    Save {
        /// Number of the record.
        id: u64,
        /// The record.
        record: Record,
    },
    /// A command of this process was committed, with this reply.
    Answer {
        /// Number of the command: see [`Replica::command`].
        number: u64,
        /// The result of [`State::apply`].
        reply: Vec<u8>,
    },
    /// The state now has everything that was committed when this read was requested: see [`Replica::read`].
    Read(u64),
    /// Whether commands can be committed from now on.
    Serves(bool),
    /// The replicas have changed.
    Replicas(BTreeSet<u32>),
    /// At the first start, this node is configured with other replicas: no term begins until all members agree.
    Disagrees(u32),
    /// The members continue a history from another first start, as after the only replica has lost its disk. This replica can't follow
    /// them: end it, and keep its log.
    Unrelated,
}

/// The stored state can't be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damaged;

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the stored state cannot be read")
    }
}

impl core::error::Error for Damaged {}

/// Payload bytes that fill a message.
const MESSAGE_BYTES: usize = 32 << 10;

#[derive(Debug)]
pub(crate) enum Phase {
    /// The ring has just broken, or this member isn't in the group.
    Detached,
    /// The members exchange hellos.
    Discovering {
        is_sent: bool,
    },
    /// A member has proposed a term.
    Voting(Box<Ballot>),
    Following(Following),
}

/// A replica of a [`State`]. Drain [`Replica::poll_output`] after each call. Times are relative to any fixed moment.
#[derive(Debug)]
pub struct Replica<S> {
    pub(crate) config: Config,
    pub(crate) random: u64,
    pub(crate) state: S,
    pub(crate) sessions: Sessions,
    pub(crate) log: Log,
    /// The commit index. Committed entries are applied at once.
    pub(crate) applied: u64,
    /// Size of the applied entries that the snapshot doesn't cover, in bytes.
    applied_bytes: usize,
    /// The latest replicas, the index of the entry that names them, and the last ones reported to the caller.
    pub(crate) replicas: BTreeSet<u32>,
    pub(crate) replicas_index: u64,
    pub(crate) reported_replicas: BTreeSet<u32>,
    /// Requested changes: true to add a replica, false to remove it.
    pub(crate) requested_changes: BTreeMap<u32, bool>,
    pub(crate) members: BTreeSet<u32>,
    pub(crate) round: u64,
    pub(crate) hellos: BTreeMap<u32, Hello>,
    pub(crate) phase: Phase,
    /// When to start another round if this one has led to no term.
    pub(crate) retry_at: Duration,
    /// Random number of this process.
    pub(crate) incarnation: u64,
    /// Number of the last command of this process.
    pub(crate) last_command: u64,
    /// Uncommitted commands of this process. `None` if withdrawn.
    pub(crate) pending: BTreeMap<u64, Option<Vec<u8>>>,
    /// Number of the last command that was sent.
    pub(crate) sent: u64,
    /// The next batch: the number of its first command, and the payloads.
    first: u64,
    payloads: Vec<u8>,
    /// Reads that wait for a barrier.
    pub(crate) reads: Vec<u64>,
    pub(crate) barriers: u64,
    pub(crate) leases: Leases,
    /// Records that are being stored, with the term and the log's length after each.
    pub(crate) saves: VecDeque<(u64, Term, u64)>,
    pub(crate) saved: u64,
    pub(crate) serves: bool,
    pub(crate) outputs: VecDeque<Output>,
}

impl<S: State> Replica<S> {
    /// Creates a replica from its stored log. `state` is the initial state.
    ///
    /// # Errors
    /// If the stored state can't be decoded. Starting with an empty log instead is safe: the other members send everything.
    pub fn new(config: Config, log: Log, state: S, now: Duration) -> Result<Self, Damaged> {
        let mut random = config.seed | 1;
        let incarnation = next(&mut random);
        let replicas = log.replicas().unwrap_or(&config.replicas).clone();
        // A removed replica may hold a lease unless the removal is committed, which requires that it has stored the removal, too.
        let all = &log.past_replicas() | &replicas;
        let others = all.into_iter().filter(|node| *node != config.me);
        let mut replica = Self {
            leases: Leases::new(config.lease, now, others),
            config,
            random,
            state,
            sessions: Sessions::default(),
            log,
            applied: 0,
            applied_bytes: 0,
            replicas,
            replicas_index: 0,
            reported_replicas: BTreeSet::new(),
            requested_changes: BTreeMap::new(),
            members: BTreeSet::new(),
            round: 0,
            hellos: BTreeMap::new(),
            phase: Phase::Detached,
            retry_at: Duration::ZERO,
            incarnation,
            last_command: 0,
            pending: BTreeMap::new(),
            sent: 0,
            first: 0,
            payloads: Vec::new(),
            reads: Vec::new(),
            barriers: 0,
            saves: VecDeque::new(),
            saved: 0,
            serves: false,
            outputs: VecDeque::new(),
        };
        if replica.log.base.last.index > 0 {
            replica.load()?;
        }
        Ok(replica)
    }

    /// Returns the next output. Commands issued since the last call share a message.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.send_commands();
        }
        self.outputs.pop_front()
    }

    /// Returns the state on this node, which may lag behind.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// Returns the commit index: the number of entries that the state has.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Issues a command. Returns its number, under which it is answered once it is committed. It is resent after each change of
    /// membership, but applied only once.
    pub fn command(&mut self, payload: Vec<u8>) -> u64 {
        self.last_command += 1;
        self.pending.insert(self.last_command, Some(payload));
        if matches!(self.phase, Phase::Following(_)) {
            self.send_command(self.last_command);
        }
        self.last_command
    }

    /// Withdraws a command. Returns true if it will never be applied; false if it may be, or already was.
    pub fn withdraw(&mut self, number: u64) -> bool {
        let is_unsent = number > self.sent;
        if let Some(payload) = self.pending.get_mut(&number).filter(|_| is_unsent) {
            *payload = None;
        }
        is_unsent
    }

    /// The ring has broken: call this when its transitional configuration begins, or when events were missed. Messages are ignored
    /// until the next membership.
    pub fn on_break(&mut self) {
        if let Phase::Following(Following {
            barrier: Some(barrier),
            ..
        }) = core::mem::replace(&mut self.phase, Phase::Detached)
        {
            self.reads.extend(barrier.reads);
        }
        self.leases.end();
        // They are resent in the next term.
        self.payloads.clear();
        self.serve(false);
    }

    /// The group has these members. Call this after each change of the ring, even if they are the same, and after each change within
    /// a ring.
    pub fn on_members(&mut self, now: Duration, members: &BTreeSet<u32>) {
        self.on_break();
        self.members.clone_from(members);
        if members.contains(&self.config.me) {
            self.start_round(now, self.round + 1);
        }
    }

    /// Returns when to call [`Replica::on_timeout`], unless another call comes first.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let lease = match &self.phase {
            Phase::Detached => return None,
            Phase::Following(following) if self.applied < following.majority => {
                self.leases.next_expiry()
            }
            Phase::Discovering { is_sent: false } => self.leases.expiry_outside(&self.members),
            _ => None,
        };
        let is_stuck = !self.serves && self.has_majority();
        lease
            .into_iter()
            .chain(is_stuck.then_some(self.retry_at))
            .min()
    }

    /// The deadline of [`Replica::poll_timeout`] has passed.
    pub fn on_timeout(&mut self, now: Duration) {
        self.send_hello(now);
        self.commit(now);
        let is_stuck = !self.serves && !matches!(self.phase, Phase::Detached);
        if is_stuck && now >= self.retry_at && self.has_majority() {
            self.start_round(now, self.round + 1);
        }
    }

    /// Returns true if a majority of the replicas are members.
    pub fn has_majority(&self) -> bool {
        let present = self.replicas.intersection(&self.members).count();
        present > self.replicas.len() / 2
    }

    /// Handles a message of a member.
    pub fn on_message(&mut self, now: Duration, from: u32, message: &[u8]) {
        if matches!(self.phase, Phase::Detached) || !self.members.contains(&from) {
            return;
        }
        let followed = match &self.phase {
            Phase::Following(following) => Some(following.term),
            _ => None,
        };
        match Message::from_bytes(message) {
            Some(Message::Hello(hello)) => self.on_hello(now, from, hello),
            Some(Message::Proposal(proposal)) => self.on_proposal(now, proposal),
            Some(Message::Commands(batch)) => self.on_commands(batch),
            Some(Message::Promised { term, initialized }) => {
                self.on_promised(from, term, initialized);
            }
            Some(Message::Stored { term, index }) if followed == Some(term) => {
                self.on_stored(now, from, index);
            }
            Some(Message::Barrier {
                term,
                number,
                lease,
            }) if followed == Some(term) => self.on_barrier(now, from, number, lease),
            Some(Message::BarrierAck { term, node, number }) if node == self.config.me => {
                self.on_barrier_ack(now, from, term, number);
            }
            Some(Message::Replicas {
                term,
                after,
                replicas,
            }) if followed == Some(term) => self.on_replicas(term, after, replicas),
            _ => {}
        }
    }

    /// All records up to this one are stored.
    pub fn on_saved(&mut self, id: u64) {
        while let Some(&(_, term, index)) = self.saves.front().filter(|save| save.0 <= id) {
            self.saves.pop_front();
            match &mut self.phase {
                Phase::Following(following) if following.term == term => following.saved = index,
                Phase::Voting(ballot) if ballot.proposal.term == term && !ballot.is_promised => {
                    ballot.is_promised = true;
                    let initialized = self.log.initialized;
                    self.send(&Message::Promised { term, initialized });
                }
                _ => {}
            }
        }
        self.report_stored();
    }

    fn on_commands(&mut self, batch: Batch) {
        if let Phase::Following(following) = &self.phase {
            let (term, kind) = (following.term, EntryKind::Commands(batch));
            self.save(Change::Append(vec![Entry { term, kind }]));
        }
    }

    fn on_stored(&mut self, now: Duration, from: u32, index: u64) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if from == self.config.me {
            following.delivered = index;
        }
        following.on_stored(from, index, &self.replicas);
        self.commit(now);
        self.report_stored();
    }

    /// Commits the entries that a majority and all lease holders have stored.
    fn commit(&mut self, now: Duration) {
        let Phase::Following(following) = &self.phase else {
            return;
        };
        let holders = self.leases.holders(now);
        let index = holders.fold(following.majority, |index, node| {
            index.min(following.stored_by(node))
        });
        // An entry of an earlier term is committed only together with one of this term: a log without that one can't win the next vote.
        if index >= following.first {
            self.apply(index);
            self.serve(true);
            self.propose_replicas();
            self.answer_reads(now);
        }
    }

    /// Reports what is stored, one message at a time: the next one covers everything stored meanwhile.
    fn report_stored(&mut self) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if following.saved > following.reported && following.delivered == following.reported {
            following.reported = following.saved;
            let (term, index) = (following.term, following.saved);
            self.send(&Message::Stored { term, index });
        }
    }

    /// Applies the entries up to this index, and takes a snapshot when due.
    fn apply(&mut self, index: u64) {
        while self.applied < index {
            let Some(entry) = self.log.entry(self.applied + 1) else {
                break;
            };
            self.applied += 1;
            self.applied_bytes += entry.size();
            if let EntryKind::Commands(batch) = &entry.kind {
                for command in batch.commands() {
                    self.sessions.apply(&command, &mut self.state);
                }
            }
        }
        self.answer();
        // Waiting until the entries outweigh the last snapshot keeps the cost per command constant, however large the state is.
        if self.applied_bytes > self.config.log_bytes.max(self.log.base.state.len()) {
            self.applied_bytes = 0;
            self.compact();
        }
    }

    /// Replaces the applied entries by a snapshot, unless the state can't be encoded.
    fn compact(&mut self) {
        // The state may be large, so it stays in its buffer.
        let Some(mut state) = self.state.save() else {
            return;
        };
        let head = postcard::to_allocvec(&(&self.sessions, state.len()));
        state.splice(..0, head.expect("serialization to a vector never fails"));
        state.shrink_to_fit();
        self.log.compact(self.applied, state.into());
        self.save(Change::All(Box::new(self.log.clone())));
    }

    /// Returns the replies of this process's commands that have been applied.
    fn answer(&mut self) {
        let (me, incarnation) = (self.config.me, self.incarnation);
        let last = self.sessions.last(me, incarnation);
        while let Some(number) = self.pending.keys().next().copied().filter(|it| *it <= last) {
            self.pending.remove(&number);
            if let Some(reply) = self.sessions.answer(me, incarnation, number) {
                let reply = reply.clone();
                self.outputs.push_back(Output::Answer { number, reply });
            }
        }
    }

    /// Loads the state from the log's snapshot.
    pub(crate) fn load(&mut self) -> Result<(), Damaged> {
        let read = postcard::from_bytes::<(Sessions, &[u8])>(&self.log.base.state);
        let (sessions, state) = read.map_err(|_| Damaged)?;
        if !self.state.load(state) {
            return Err(Damaged);
        }
        self.sessions = sessions;
        self.applied = self.log.base.last.index;
        self.applied_bytes = 0;
        self.answer();
        Ok(())
    }

    /// Adds a command to the next batch. It must follow the last one there.
    pub(crate) fn send_command(&mut self, number: u64) {
        if let Some(payload) = self.pending.get(&number) {
            if self.payloads.is_empty() {
                self.first = number;
            }
            batch::push(&mut self.payloads, payload.as_deref());
            self.sent = self.sent.max(number);
            if self.payloads.len() > MESSAGE_BYTES {
                self.send_commands();
            }
        }
    }

    /// Sends the commands issued since the last message.
    fn send_commands(&mut self) {
        if !self.payloads.is_empty() {
            let batch = Batch {
                node: self.config.me,
                incarnation: self.incarnation,
                first: self.first,
                awaited: self.pending.keys().next().copied().unwrap_or(self.first),
                payloads: core::mem::take(&mut self.payloads).into(),
            };
            self.send(&Message::Commands(batch));
        }
    }

    pub(crate) fn serve(&mut self, serves: bool) {
        if core::mem::replace(&mut self.serves, serves) != serves {
            self.outputs.push_back(Output::Serves(serves));
        }
    }

    pub(crate) fn send(&mut self, message: &Message) {
        self.outputs.push_back(Output::Send(message.to_bytes()));
    }

    pub(crate) fn save(&mut self, change: Change) {
        let record = Record(change);
        self.log.replay(record.clone());
        self.saved += 1;
        let (id, term) = (self.saved, self.log.promised);
        self.saves.push_back((id, term, self.log.last().index));
        self.outputs.push_back(Output::Save { id, record });
    }
}

/// Returns the next random number, by xorshift64*.
pub(crate) fn next(random: &mut u64) -> u64 {
    *random ^= *random >> 12;
    *random ^= *random << 25;
    *random ^= *random >> 27;
    random.wrapping_mul(0x2545_F491_4F6C_DD1D)
}

//! The calls that wait for the replica, and their deadlines.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use ringwright_replica::{Fence, Status};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tracing::warn;

use super::Task;
use crate::replica::error::{ApplyError, Waiting, list};
use crate::replica::state::DynMachine;

type Reply<T> = oneshot::Sender<Result<T, ApplyError>>;
pub(in crate::replica) type Query = Box<dyn FnOnce(Result<&dyn DynMachine, ApplyError>) + Send>;

/// A caller's request.
pub(in crate::replica) enum Request {
    Apply {
        command: Vec<u8>,
        fence: Option<Fence>,
        reply: Reply<Vec<u8>>,
        /// The command keeps this share of the limit on pending commands until it is committed.
        room: OwnedSemaphorePermit,
    },
    Query {
        query: Query,
        /// Wait for every command acknowledged before.
        linearizable: bool,
    },
    /// Adds or removes a voter.
    ChangeVoter(u32, bool, Reply<()>),
    /// Lets these voters go on. The reply has the number of commands that they have, and the earlier voters.
    Force(BTreeSet<u32>, Reply<(u64, BTreeSet<u32>)>),
    /// The reply has the number of commands in the backup.
    Backup(PathBuf, oneshot::Sender<io::Result<u64>>),
    Status(oneshot::Sender<Status>),
}

struct Command {
    number: u64,
    deadline: Duration,
    reply: Reply<Vec<u8>>,
    room: OwnedSemaphorePermit,
}

struct Force {
    deadline: Duration,
    voters: BTreeSet<u32>,
    earlier: BTreeSet<u32>,
    reply: Reply<(u64, BTreeSet<u32>)>,
}

/// All calls have the same timeout, so each queue is in the order of its deadlines. A caller may be gone, so replies may fail.
pub(super) struct Callers {
    timeout: Duration,
    commands: VecDeque<Command>,
    /// The room of commands that have timed out, but are still under way.
    abandoned: VecDeque<(u64, OwnedSemaphorePermit)>,
    /// Reads that wait for a majority, by number, and the last number.
    reads: BTreeMap<u64, (Duration, Query)>,
    last_read: u64,
    /// The last one that the replica has. Later ones wait for this node's fences.
    started_read: u64,
    /// Queries that only wait for the state.
    queries: Vec<(Duration, Query)>,
    changes: Vec<(Duration, u32, bool, Reply<()>)>,
    force: Option<Force>,
}

impl Callers {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            commands: VecDeque::new(),
            abandoned: VecDeque::new(),
            reads: BTreeMap::new(),
            last_read: 0,
            started_read: 0,
            queries: Vec::new(),
            changes: Vec::new(),
            force: None,
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        let times = [
            self.commands.front().map(|it| it.deadline),
            self.reads.values().next().map(|it| it.0),
            self.queries.iter().map(|it| it.0).min(),
            self.changes.first().map(|it| it.0),
            self.force.as_ref().map(|it| it.deadline),
        ];
        times.into_iter().flatten().min()
    }

    pub(super) fn on_answer(&mut self, number: u64, reply: Option<Vec<u8>>) {
        self.answer(number, reply.ok_or(ApplyError::Panicked));
    }

    pub(super) fn on_deposed(&mut self, number: u64) {
        self.answer(number, Err(ApplyError::Deposed));
    }

    fn answer(&mut self, number: u64, reply: Result<Vec<u8>, ApplyError>) {
        self.give_up_before(number);
        if let Some(command) = self.commands.pop_front_if(|it| it.number == number) {
            let _ = command.reply.send(reply);
        }
    }

    /// Ends the commands before this number that have got no answer.
    fn give_up_before(&mut self, number: u64) {
        while self.abandoned.pop_front_if(|it| it.0 < number).is_some() {}
        while let Some(command) = self.commands.pop_front_if(|it| it.number < number) {
            let _ = command
                .reply
                .send(Err(ApplyError::Unknown(Waiting::default())));
        }
    }

    pub(super) fn on_diverged(&mut self) {
        self.give_up_before(u64::MAX);
    }
}

impl Task {
    pub(super) fn on_request(&mut self, now: Duration, request: Request) {
        if let Request::Apply { .. }
        | Request::Query {
            linearizable: true, ..
        } = request
        {
            self.send_fences();
        }
        let callers = &mut self.callers;
        let deadline = now.saturating_add(callers.timeout.min(Duration::from_hours(1 << 20)));
        match request {
            Request::Apply {
                command,
                fence,
                reply,
                room,
            } => {
                let number = match fence {
                    Some(fence) => self.replica.command_as(fence, Some(command)),
                    None => self.replica.command(command),
                };
                callers.commands.push_back(Command {
                    number,
                    deadline,
                    reply,
                    room,
                });
            }
            Request::Query {
                query,
                linearizable: true,
            } => {
                callers.last_read += 1;
                callers.reads.insert(callers.last_read, (deadline, query));
            }
            Request::Query { query, .. } => callers.queries.push((deadline, query)),
            Request::ChangeVoter(node, votes, reply) => {
                self.change_voter(deadline, node, votes, reply);
            }
            Request::Force(voters, reply) => self.force(deadline, voters, reply),
            Request::Backup(path, reply) => {
                self.jobs.backups.push((path, reply));
                self.replica.request_backup();
            }
            Request::Status(reply) => drop(reply.send(self.replica.status())),
        }
    }

    /// Passes on the reads that have waited for this node's fences. Returns true if there were any.
    pub(super) fn start_reads(&mut self) -> bool {
        let callers = &mut self.callers;
        if callers.started_read == callers.last_read
            || self.replica.first_pending() <= self.cluster.fenced
        {
            return false;
        }
        let (now, started) = (
            self.clock.elapsed(),
            std::mem::replace(&mut callers.started_read, callers.last_read),
        );
        for (number, _) in callers.reads.range(started + 1..) {
            self.replica.read(now, *number);
        }
        true
    }

    fn change_voter(&mut self, deadline: Duration, node: u32, votes: bool, reply: Reply<()>) {
        let refusal = if self
            .cluster
            .first_voters()
            .is_some_and(|it| it.contains(&node) != votes)
        {
            "this replica has the cluster's voters: change them with `Node::add_peer` and `Node::remove_peer`".into()
        } else if !votes && *self.replica.voters() == [node].into() {
            format!("node {node} is the last voter")
        } else {
            self.callers.changes.push((deadline, node, votes, reply));
            return self.replica.change_voter(node, votes);
        };
        let _ = reply.send(Err(ApplyError::Refused(refusal)));
    }

    fn force(
        &mut self,
        deadline: Duration,
        voters: BTreeSet<u32>,
        reply: Reply<(u64, BTreeSet<u32>)>,
    ) {
        let status = self.replica.status();
        let absent = &voters - &status.members;
        let refusal = if status.obstacle.is_none() {
            "nothing has to be forced: a majority of the voters is there".into()
        } else if voters.is_empty() {
            "a replica needs a voter".into()
        } else if !absent.is_empty() {
            format!(
                "the new voters must run their replicas on this ring, but these don't: {}",
                list(&absent)
            )
        } else {
            warn!(
                "{} is forced to go on with the voters {}",
                self.name,
                list(&voters)
            );
            self.replica.force(voters.clone());
            let earlier = status.voters;
            self.callers.force = Some(Force {
                deadline,
                voters,
                earlier,
                reply,
            });
            return;
        };
        let _ = reply.send(Err(ApplyError::Refused(refusal)));
    }

    pub(super) fn on_read(&mut self, number: u64) {
        if let Some((_, query)) = self.callers.reads.remove(&number) {
            let state = self.replica.state().and_then(|it| it.state.as_deref());
            query(Ok(
                state.expect("a replica only grants reads of a state that it has")
            ));
        }
    }

    pub(super) fn on_voters(&mut self, voters: &BTreeSet<u32>) {
        let is_done = |(_, node, votes, _): &mut (_, u32, bool, _)| voters.contains(node) == *votes;
        for (.., reply) in self.callers.changes.extract_if(.., is_done) {
            let _ = reply.send(Ok(()));
        }
    }

    /// Answers the calls that only waited for the state.
    pub(super) fn answer_callers(&mut self) {
        let callers = &mut self.callers;
        callers.give_up_before(self.replica.first_pending());
        if let Some(state) = self
            .replica
            .state()
            .and_then(|it| it.state.as_deref())
            .filter(|_| !self.is_damaged)
        {
            for (_, query) in callers.queries.drain(..) {
                query(Ok(state));
            }
        }
        if callers.force.is_some() && self.serves {
            let status = self.replica.status();
            if let Some(force) = callers.force.take_if(|it| it.voters == status.voters) {
                let _ = force.reply.send(Ok((status.commands, force.earlier)));
            }
        }
    }

    pub(super) fn expire_callers(&mut self, now: Duration) {
        let (callers, replica) = (&mut self.callers, &mut self.replica);
        if callers.deadline().is_none_or(|at| now < at) {
            return;
        }
        let waiting = Waiting::from(replica.status());
        let unavailable = || ApplyError::Unavailable(waiting.clone());
        let unknown = || ApplyError::Unknown(waiting.clone());
        while let Some(command) = callers.commands.pop_front_if(|it| it.deadline <= now) {
            if replica.withdraw(command.number) {
                let _ = command.reply.send(Err(unavailable()));
            } else {
                let _ = command.reply.send(Err(unknown()));
                callers.abandoned.push_back((command.number, command.room));
            }
        }
        let reads = callers
            .reads
            .extract_if(.., |_, it| it.0 <= now)
            .map(|(_, read)| read);
        for (_, query) in reads.chain(callers.queries.extract_if(.., |it| it.0 <= now)) {
            query(Err(unavailable()));
        }
        replica.retain_reads(|number| callers.reads.contains_key(&number));
        for (_, node, votes, reply) in callers.changes.extract_if(.., |it| it.0 <= now) {
            if self.cluster.first_voters().is_none() {
                replica.cancel_change(node);
            }
            let mut waiting = waiting.clone();
            waiting.nodes.extend(votes.then_some(node));
            let _ = reply.send(Err(ApplyError::Unknown(waiting)));
        }
        if let Some(force) = callers.force.take_if(|it| it.deadline <= now) {
            let _ = force.reply.send(Err(unknown()));
        }
    }
}

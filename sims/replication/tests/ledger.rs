//! The replicated state of `embedded_search.rs`, and the checks of its retries, its stream of
//! changes and its agreed time.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ringwright::replication::{ApplyError, Change, ChangesError, Replica, RequestId, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

/// The ledger asks to be woken this long after it was last woken.
const WAKEUP_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the simulation's true time.
pub(crate) fn now() -> Duration {
    turmoil::sim_elapsed().unwrap()
}

/// Counts its commands, so the reply to a command is its index.
#[derive(Serialize, Deserialize)]
pub(crate) struct Ledger {
    /// The number of commands.
    count: u64,
    /// The agreed time.
    now: Duration,
    /// When the ledger wants to be woken.
    deadline: Duration,
    /// Padding that makes snapshots slow to transfer.
    load: String,
}

/// A command of the ledger. Each `Duration` of a caller is the true time at which the command was
/// first issued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// A command without a request id.
    Count(Duration),
    /// A command under this request id.
    Request(RequestId, Duration),
    /// The timer's command for this deadline.
    Wake(Duration),
}

impl Ledger {
    /// Creates an empty ledger with this many bytes of padding.
    pub(crate) fn new(load: usize) -> Self {
        let (now, deadline) = (Duration::ZERO, WAKEUP_INTERVAL);
        Self {
            count: 0,
            now,
            deadline,
            load: "x".repeat(load),
        }
    }
}

impl StateMachine for Ledger {
    type Command = Command;
    type Reply = u64;

    fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    fn timer(&self) -> Option<(Duration, Command)> {
        Some((self.deadline, Command::Wake(self.deadline)))
    }

    fn apply(&mut self, command: Command) -> u64 {
        if command == Command::Wake(self.deadline) {
            self.deadline = self.now + WAKEUP_INTERVAL;
        }
        self.count += 1;
        self.count
    }
}

/// What all hosts have observed of the ledger.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    /// The requests that any host may send next, each with the true time of its first attempt.
    repeats: VecDeque<(RequestId, Duration)>,
    /// All requests so far, in the same form.
    requests: Vec<(RequestId, Duration)>,
    /// The index at which each request was applied, according to a reply or a change.
    applied_at: BTreeMap<RequestId, u64>,
    /// Each change by its index, with the true time at which a reader first had it.
    changes: BTreeMap<u64, (Change<Command, u64>, Duration)>,
    /// The number of the timer's commands among those changes.
    pub(crate) wakeups: u64,
    /// The first violation that was found.
    mistake: Option<String>,
}

impl Audit {
    /// Sends requests for ever. Each request is repeated by whichever host comes next, until it has
    /// had two replies. Old requests are repeated too, as their ids must survive in snapshots.
    pub(crate) async fn repeat_requests(audit: &RefCell<Self>, ledger: &Replica<Ledger>) {
        for turn in 0_usize.. {
            sleep(Duration::from_millis(700)).await;
            let repeat = audit.borrow_mut().next_repeat(turn);
            let (id, issued) = match repeat {
                Some(request) => request,
                None => match ledger.request_id().await {
                    Ok(id) => *audit.borrow_mut().requests.push_mut((id, now())),
                    Err(_) => continue,
                },
            };
            // The request is queued before it is sent, so that it is also repeated during this
            // attempt, or after a crash.
            if !audit.borrow().applied_at.contains_key(&id) {
                audit.borrow_mut().repeats.push_back((id, issued));
            }
            let patience = Duration::from_millis(if turn % 4 == 0 { 1 } else { 60_000 });
            match timeout(
                patience,
                ledger.apply(Command::Request(id, issued)).request_id(id),
            )
            .await
            {
                Ok(Ok(index)) => audit.borrow_mut().on_applied(id, index),
                Ok(Err(
                    ApplyError::Unavailable(_) | ApplyError::Unknown(_) | ApplyError::Ended(_),
                ))
                | Err(_) => {}
                Ok(Err(error)) => audit
                    .borrow_mut()
                    .fail(format!("request {id} is refused: {error}")),
            }
        }
    }

    /// Reads the ledger, and follows its changes from there, until the replica ends. The reader
    /// sometimes pauses.
    pub(crate) async fn follow_changes(audit: &RefCell<Self>, ledger: &Replica<Ledger>) {
        loop {
            sleep(Duration::from_millis(100)).await;
            let Ok((mut last, count)) = ledger.read_indexed(|it| it.count).await else {
                continue;
            };
            if last != count {
                audit
                    .borrow_mut()
                    .fail(format!("a read of {count} commands has the index {last}"));
            }
            let mut changes = ledger.changes(last);
            loop {
                match changes.next().await {
                    Ok(change) => last = audit.borrow_mut().on_change(last, change),
                    Err(ChangesError::Behind { .. }) => break,
                    Err(_) => return,
                }
                if last % 97 == 0 {
                    sleep(Duration::from_secs(last % 4)).await;
                }
            }
        }
    }

    /// Returns the request that a host repeats in this turn; `None` if it is to send a new request.
    fn next_repeat(&mut self, turn: usize) -> Option<(RequestId, Duration)> {
        match turn % 5 {
            1 => self.requests.get(turn / 5).copied(),
            _ => self.repeats.pop_front(),
        }
    }

    fn fail(&mut self, mistake: String) {
        self.mistake.get_or_insert(mistake);
    }

    fn on_applied(&mut self, id: RequestId, index: u64) {
        let first = *self.applied_at.entry(id).or_insert(index);
        if first != index {
            self.fail(format!(
                "a request is applied twice: {id}, at {first} and {index}"
            ));
        }
    }

    /// Checks the change that a reader gets after the index `last`. Returns the change's index.
    fn on_change(&mut self, last: u64, change: Change<Command, u64>) -> u64 {
        let index = change.index;
        if (index, change.reply) != (last + 1, last + 1) {
            self.fail(format!("the changes have a gap: {change:?} follows {last}"));
        }
        if let Command::Request(id, _) = change.command {
            self.on_applied(id, index);
        }
        match self.changes.get(&index) {
            Some((first, _)) if *first != change => {
                self.fail(format!("readers differ: {first:?}, {change:?}"));
            }
            Some(_) => {}
            None => {
                self.wakeups += u64::from(matches!(change.command, Command::Wake(_)));
                self.changes.insert(index, (change, now()));
            }
        }
        index
    }

    /// Returns the first violation. Any time to live is safe if the agreed time between two
    /// commands never exceeds the true time from the call of the first command until the second
    /// command is seen.
    pub(crate) fn check(&self) -> Result<(), String> {
        // `lead_max` is the most by which the true time of a call has been ahead of the agreed time
        // of its command.
        let (mut last_time, mut lead_max) = (Duration::ZERO, f64::MIN);
        for (change, seen) in self.changes.values() {
            let lead = |true_time: Duration| true_time.as_secs_f64() - change.time.as_secs_f64();
            if change.time < std::mem::replace(&mut last_time, change.time) {
                return Err(format!("the agreed time goes back at {change:?}"));
            }
            // The hosts of a simulation see times that differ by one of its steps.
            if lead(*seen + Duration::from_millis(2)) < lead_max {
                return Err(format!(
                    "the agreed time runs fast: {change:?} is seen at {seen:?}"
                ));
            }
            match change.command {
                Command::Count(called) | Command::Request(_, called) => {
                    lead_max = lead_max.max(lead(called));
                }
                Command::Wake(deadline) if change.time < deadline => {
                    return Err(format!("woken early by {change:?}"));
                }
                Command::Wake(_) => {}
            }
        }
        self.mistake.clone().map_or(Ok(()), Err)
    }
}

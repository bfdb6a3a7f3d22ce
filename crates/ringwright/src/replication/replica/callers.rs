//! Tracks the calls of [`Replica::apply`](super::Replica::apply) on this node that are waiting for
//! their reply.
//!
//! The event loop registers each caller under its command's number, and the task that applies the
//! command sends the reply.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright_replica::Answer;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::error::ApplyError;
use crate::replication::error::Waiting;

/// The channel for the result of a call. The caller may have gone, so sending on it may fail.
pub(super) type Reply<T> = oneshot::Sender<Result<T, ApplyError>>;

/// The caller of one command.
pub(crate) struct Caller {
    /// The channel for the encoded reply; `None` once the caller was told of a timeout.
    pub(super) reply: Option<Reply<Vec<u8>>>,
    /// The command's share of the limit on commands in flight. It is released when the command is
    /// applied or withdrawn.
    #[expect(dead_code, reason = "dropping it releases the permit")]
    pub(super) permit: OwnedSemaphorePermit,
}

/// The waiting callers, in ascending order of their commands' numbers.
///
/// The node's thread adds them. The task that owns the state answers them directly, which saves a
/// round trip through the node's thread.
#[derive(Clone, Default)]
pub(super) struct Callers(Arc<Mutex<VecDeque<(u64, Caller)>>>);

impl Callers {
    fn lock(&self) -> MutexGuard<'_, VecDeque<(u64, Caller)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the callers of consecutive commands. `last` is the number of the last of these
    /// commands.
    pub(super) fn add(&self, last: u64, callers: Vec<Caller>) {
        let first = last + 1 - callers.len() as u64;
        self.lock().extend((first..).zip(callers));
    }

    /// Sends the answers to their callers. Some commands, such as a fence, have no caller.
    pub(super) fn answer(&self, answers: impl IntoIterator<Item = (u64, Answer)>) {
        let mut callers = self.lock();
        for (number, answer) in answers {
            let Some((_, caller)) = find(&callers, number).and_then(|at| callers.remove(at)) else {
                continue;
            };
            let result = match answer {
                Answer::Reply(reply) => Ok(reply),
                Answer::Panicked => Err(ApplyError::Panicked),
                Answer::Overloaded => Err(ApplyError::Overloaded),
                Answer::Deposed => Err(ApplyError::Deposed),
                Answer::RequestExpired => Err(ApplyError::RequestExpired),
                Answer::RequestReused => Err(ApplyError::RequestReused),
                Answer::ReplyForgotten => Err(ApplyError::ReplyForgotten),
                Answer::Unknown => Err(ApplyError::Unknown(Waiting::default())),
            };
            let _ = caller.reply.map(|reply| reply.send(result));
        }
    }

    /// Tells a command's caller that the timeout has passed. `is_withdrawn` is true if the command
    /// will certainly never be applied.
    pub(super) fn expire(&self, number: u64, is_withdrawn: bool, waiting: Waiting) {
        let mut callers = self.lock();
        let Some(at) = find(&callers, number) else {
            return;
        };
        let reply = callers[at].1.reply.take();
        let error = if is_withdrawn {
            callers.remove(at);
            ApplyError::Unavailable(waiting)
        } else {
            // The command may still be applied, so it keeps its entry and its permit.
            ApplyError::Unknown(waiting)
        };
        let _ = reply.map(|reply| reply.send(Err(error)));
    }

    /// Drops all callers, who then find that the replica has ended.
    pub(super) fn clear(&self) {
        self.lock().clear();
    }
}

/// Returns the position of the caller of a command.
fn find(callers: &VecDeque<(u64, Caller)>, number: u64) -> Option<usize> {
    match callers.front()? {
        // Answers nearly always come in order.
        (first, _) if *first == number => Some(0),
        _ => callers
            .binary_search_by_key(&number, |caller| caller.0)
            .ok(),
    }
}

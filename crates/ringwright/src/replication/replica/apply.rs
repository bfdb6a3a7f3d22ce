//! [`Apply`], a command with its options.

use std::fmt;
use std::panic::Location;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use ringwright_replica::{Condition, RequestId};
use ringwright_runtime::{BoxFuture, host, observer};

use super::error::ApplyError;
use super::handle::Handle;
use super::state::Machine;
use super::{codec, digest};
use crate::replication::OwnerGuard;

/// A command from [`Replica::apply`](super::Replica::apply). It is sent when it is first polled.
#[must_use = "a command is only sent when it is awaited"]
pub struct Apply<'a, S: Machine> {
    replica: &'a Handle,
    /// The command, until it is sent.
    command: Option<S::Command>,
    guard: Option<&'a OwnerGuard>,
    id: Option<RequestId>,
    /// Where the program has issued the command. A search aims faults at each such place.
    caller: &'static Location<'static>,
    /// The encoded reply, once the command is sent.
    reply: Option<BoxFuture<'a, Result<Vec<u8>, ApplyError>>>,
}

impl<'a, S: Machine> Apply<'a, S> {
    #[track_caller]
    pub(super) fn new(replica: &'a Handle, command: S::Command) -> Self {
        Self {
            replica,
            command: Some(command),
            guard: None,
            id: None,
            caller: Location::caller(),
            reply: None,
        }
    }

    /// Makes this a command that only a leader or the owner of a shard may issue. It carries the
    /// guard's fencing token. However late it arrives, it is never applied after the next owner's
    /// node has read or changed this replica.
    ///
    /// The command fails with [`ApplyError::Deposed`] if the guard is no longer valid. That error
    /// doesn't use up a [request id](Apply::request_id): the next owner may repeat the command with
    /// its own guard and the same id.
    ///
    /// # Panics
    /// If the command was polled already.
    pub fn guard(mut self, guard: &'a OwnerGuard) -> Self {
        assert!(self.command.is_some(), "the command was sent already");
        self.guard = Some(guard);
        self
    }

    /// Makes the command safe to repeat, with an id from
    /// [`Replica::request_id`](super::Replica::request_id). Of all calls with the same id, on any
    /// node and across restarts, only the first applies the command. The other calls return the
    /// first call's reply.
    ///
    /// The replica remembers each id for at least 30 s after its first use, and the 65,536 newest
    /// ids for any time. It keeps the newest 16 MiB of their replies. The command fails with
    /// [`ApplyError::RequestExpired`] if the id is older than that, with
    /// [`ApplyError::ReplyForgotten`] if only its reply is, and with [`ApplyError::RequestReused`]
    /// if the id was used for another command. [`ApplyError::Unavailable`] only speaks of this
    /// call: an earlier call with the same id may have been applied.
    ///
    /// # Panics
    /// If the command was polled already.
    pub fn request_id(mut self, id: RequestId) -> Self {
        assert!(self.command.is_some(), "the command was sent already");
        self.id = Some(id);
        self
    }

    /// Returns the condition under which the replicas may apply the command.
    fn condition(&self, command: &S::Command) -> Result<Option<Condition>, ApplyError> {
        if self.guard.is_some_and(|guard| !guard.is_held()) {
            return Err(ApplyError::Deposed);
        }
        // Unlike a hash of the encoded command, this digest doesn't depend on the order of a
        // `HashMap`.
        let once = self
            .id
            .map(|id| (id, digest::of_value(command).unwrap_or(0)));
        Ok(match (self.guard.map(OwnerGuard::fence), once) {
            (None, None) => None,
            (Some(fence), None) => Some(Condition::Fence(fence)),
            (None, Some((id, digest))) => Some(Condition::Once { id, digest }),
            (Some(fence), Some((id, digest))) => Some(Condition::FencedOnce { fence, id, digest }),
        })
    }
}

/// Lets a search aim faults at a command that is being sent, and at the arrival of its reply.
fn with_fault_points<'a, T: Send + 'a>(
    reply: BoxFuture<'a, T>,
    caller: &'static Location<'static>,
) -> BoxFuture<'a, T> {
    if host::simulated().is_none() {
        return reply;
    }
    // Waiting here could change the order of a program's commands.
    observer::mark_call("while sending the command at", caller);
    Box::pin(async move {
        let reply = reply.await;
        if let Some(time) = observer::mark_call("after the command at", caller) {
            tokio::time::sleep(time).await;
        }
        reply
    })
}

/// The command is only moved and encoded, and never pinned.
impl<S: Machine> Unpin for Apply<'_, S> {}

impl<S: Machine> Future for Apply<'_, S> {
    type Output = Result<S::Reply, ApplyError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(command) = self.command.take() {
            let condition = self.condition(&command)?;
            let command = codec::encode(&command).ok_or(ApplyError::UnencodableCommand)?;
            let reply = self.replica.apply(command, condition);
            self.reply = Some(with_fault_points(reply, self.caller));
        }
        let reply = self
            .reply
            .as_mut()
            .expect("the command was polled after it had failed");
        let reply = ready!(reply.as_mut().poll(context))?;
        Poll::Ready(postcard::from_bytes(&reply).map_err(|_| ApplyError::UnencodableReply))
    }
}

impl<S: Machine> fmt::Debug for Apply<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Apply").field(self.replica).finish()
    }
}

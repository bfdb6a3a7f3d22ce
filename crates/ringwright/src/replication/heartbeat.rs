//! Tells the node that the program which embeds it is still running.
//!
//! The node has a thread of its own, so it would keep renewing the leases of a program that hangs.
//! A task on the program's runtime therefore sends it heartbeats. They stop if that runtime is
//! blocked, or if a call into a replica's state doesn't return.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringwright_node::unstable::coordination::{ClusterInput, HEARTBEATS};
use ringwright_runtime::host;
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::replication::coordination::Request as CoordinationRequest;
use crate::replication::replica::Progress as StateProgress;

/// The default of [`Builder::hang_timeout`](crate::Builder::hang_timeout).
pub(crate) const HANG_TIMEOUT: Duration = Duration::from_secs(10);

/// The shortest hang timeout. A busy but healthy runtime may take this long to run a task.
pub(crate) const HANG_TIMEOUT_MIN: Duration = Duration::from_millis(100);

/// The progress counter of a replica's state, and the number of the call into that state that was
/// running at the last heartbeat.
type WatchedState = (Weak<StateProgress>, Option<u64>);

/// The source of a node's heartbeats. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heartbeat {
    /// The states of the program's replicas.
    states: Arc<Mutex<Vec<WatchedState>>>,
}

impl Heartbeat {
    /// Registers a replica's state, and returns the counter in which that state shows its progress.
    pub(crate) fn watch_state(&self) -> Arc<StateProgress> {
        let progress = Arc::default();
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        states.retain(|(state, _)| state.strong_count() > 0);
        states.push((Arc::downgrade(&progress), None));
        progress
    }

    /// Returns true if a call into a replica's state has been running since the previous check.
    fn is_stuck(&self) -> bool {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        // Unlike `any`, a fold visits every state. Each has to remember its current call for the
        // next check.
        states.iter_mut().fold(false, |is_stuck, (state, last)| {
            let call = state.upgrade().and_then(|state| state.current_call());
            let is_same = std::mem::replace(last, call) == call && call.is_some();
            is_stuck || is_same
        })
    }

    /// Sends heartbeats from the current runtime, until the node has ended.
    pub(crate) fn start(
        &self,
        node: mpsc::UnboundedSender<CoordinationRequest>,
        hang_timeout: Duration,
    ) {
        let this = self.clone();
        host::spawn(async move {
            while !node.is_closed() {
                if !this.is_stuck() {
                    let _ = node.send(ClusterInput::Alive(hang_timeout).into());
                }
                // The period is limited, so that the task ends soon after the node, however long
                // the timeout is.
                sleep((hang_timeout / HEARTBEATS).min(HANG_TIMEOUT)).await;
            }
        });
    }
}

//! Tells the node that its program still runs.
//!
//! The node has a thread of its own, so it would renew the leases of a program that hangs. A task on the program's runtime therefore sends
//! heartbeats. They stop if that runtime is blocked, or if a call into a replica's state doesn't return.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringwright_node::coordination::{ClusterInput, HEARTBEATS};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::{CoordinationRequest, StateProgress, host};

/// The default of [`Builder::hang_timeout`](crate::Builder::hang_timeout).
pub(crate) const HANG_TIMEOUT: Duration = Duration::from_secs(10);

/// The progress of a replica's state, and the call into that state that was under way at the last heartbeat.
type Watched = (Weak<StateProgress>, Option<u64>);

#[derive(Clone, Debug, Default)]
pub(crate) struct Heartbeat(Arc<Mutex<Vec<Watched>>>);

impl Heartbeat {
    /// Returns the counter in which a replica's state shows its progress.
    pub(crate) fn watch_state(&self) -> Arc<StateProgress> {
        let progress = Arc::default();
        let mut states = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        states.retain(|(state, _)| state.strong_count() > 0);
        states.push((Arc::downgrade(&progress), None));
        progress
    }

    /// Returns true if a call into a state has lasted since the last time that this was asked.
    fn is_stuck(&self) -> bool {
        let mut states = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        states.iter_mut().fold(false, |is_stuck, (state, last)| {
            let call = state.upgrade().and_then(|it| it.call());
            let is_same = std::mem::replace(last, call) == call && call.is_some();
            is_stuck || is_same
        })
    }

    /// Sends heartbeats from the current runtime, until the node has ended.
    pub(crate) fn start(
        &self,
        node: mpsc::UnboundedSender<CoordinationRequest>,
        timeout: Duration,
    ) {
        let this = self.clone();
        host::spawn(async move {
            while !node.is_closed() {
                if !this.is_stuck() {
                    let _ = node.send(ClusterInput::Alive.into());
                }
                // The task has to end with the node, however long the timeout is.
                sleep((timeout / HEARTBEATS).min(HANG_TIMEOUT)).await;
            }
        });
    }
}

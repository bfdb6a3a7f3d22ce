//! Saves the ring's state to the [`Store`](crate::Store).
//!
//! Ring sequence numbers are normally saved ahead of their use, while the loop keeps running. Only
//! when the node can't go on without a saved state does the loop wait for the disk.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ringwright_totem::Stable;
use tokio::time::{Instant, sleep_until};
use tracing::{error, info};

use super::Driver;
use crate::request::Control;
use crate::store::{STORE_PAUSES, SharedStore};
use crate::{BoxFuture, Ended, Transport};

/// An attempt to save that is in progress.
type SaveAttempt = BoxFuture<'static, io::Result<()>>;

/// Saves one state at a time, and retries until that succeeds.
#[derive(Default)]
pub(super) struct StableSaver {
    /// The state that has to be saved next.
    next: Option<Stable>,
    /// The attempt in progress, with the state that it saves.
    writing: Option<(Stable, SaveAttempt)>,
    /// After a failure: the time of the next attempt, and the pause to use if that attempt fails
    /// too.
    retry: Option<(Instant, Duration)>,
    /// The preallocated ring sequence number that the node wants to be told about once it is saved.
    preallocating: Option<u64>,
}

impl StableSaver {
    /// Begins to save a state with preallocated ring sequence numbers, in the background.
    pub(super) fn preallocate(&mut self, stable: Stable) {
        (self.next, self.preallocating) = (Some(stable), Some(stable.ring_seq));
    }

    /// Returns the preallocated ring sequence number once it is saved. Waits for ever if no
    /// preallocation is in progress. Cancel safe.
    pub(super) async fn preallocated(&mut self, store: &Arc<SharedStore>) -> u64 {
        while !self.is_done() {
            // A failed attempt has already logged its error, and is retried.
            let _ = self.attempt(store).await;
        }
        match self.preallocating.take() {
            Some(seq) => seq,
            None => pending().await,
        }
    }

    /// Completes an attempt in progress. Otherwise it might overwrite what the next node in this
    /// directory saves.
    pub(super) async fn finish(&mut self) {
        if let Some((_, writing)) = self.writing.take() {
            // A failure doesn't matter, because no ring has used these sequence numbers.
            let _ = writing.await;
        }
    }

    fn is_done(&self) -> bool {
        self.next.is_none() && self.writing.is_none()
    }

    /// Completes the attempt in progress, or makes the next one. Cancel safe.
    async fn attempt(&mut self, store: &Arc<SharedStore>) -> io::Result<()> {
        if let (None, Some((at, _))) = (&self.writing, self.retry) {
            sleep_until(at).await;
        }
        if let Some(stable) = self.next.take_if(|_| self.writing.is_none()) {
            let store = Arc::clone(store);
            let writing = async move { store.lock().await.save_stable(stable).await };
            self.writing = Some((stable, Box::pin(writing)));
        }
        let Some((stable, writing)) = &mut self.writing else {
            return Ok(());
        };
        let (stable, result) = (*stable, writing.await);
        self.writing = None;
        match (&result, self.retry.take()) {
            (Ok(()), None) => {}
            (Ok(()), Some(_)) => info!("the ring's state is stored again"),
            (Err(why), retry) => {
                if retry.is_none() {
                    error!(
                        "cannot store the ring's state: {why}; until that succeeds, this node may be unable to join a ring"
                    );
                }
                let pause = retry.map_or(STORE_PAUSES.0, |(_, pause)| pause);
                self.retry = Some((Instant::now() + pause, (pause * 2).min(STORE_PAUSES.1)));
                // Retry this state, unless a newer state has arrived meanwhile and supersedes it.
                self.next.get_or_insert(stable);
            }
        }
        result
    }
}

impl<T: Transport> Driver<T> {
    /// Makes a state durable before the node goes on: its first ring sequence number, or the
    /// expected votes.
    ///
    /// If saving fails, the node pauses and retries. To its peers it then looks like a paused
    /// process: they continue without it, and let it rejoin afterwards. Meanwhile it still answers
    /// queries, and can be told to leave.
    pub(super) async fn store(&mut self, stable: Stable) -> Result<(), Ended> {
        self.saver.next = Some(stable);
        let (mut failure, mut waiting) = (None, Vec::new());
        while !self.saver.is_done() {
            self.swap_with_slot();
            let wakeup = tokio::select! {
                biased;
                result = self.saver.attempt(&self.store) => Ok(result),
                // Control requests are only read after a failure. With a working disk the pause is
                // short, and they simply wait in their channel.
                control = self.inbox.control.recv(), if failure.is_some() => Err(control),
            };
            self.swap_with_slot();
            let control = match wakeup {
                Ok(result) => {
                    failure = result.err().map(Arc::new);
                    match &failure {
                        // A node that is leaving doesn't wait for a broken disk. `None` ends it
                        // below, like an order to leave.
                        Some(_) if self.leaving || !self.has_handles => None,
                        _ => continue,
                    }
                }
                Err(control) => control,
            };
            match (control, &failure) {
                (Some(Control::Leave) | None, Some(why)) => {
                    return Err(Ended::Store(Arc::clone(why)));
                }
                (
                    query @ Some(Control::Query(_) | Control::Counters(_) | Control::Statistics(_)),
                    _,
                ) => self.on_control(query)?,
                // Direct datagrams may be lost, so they aren't collected during a pause of unknown
                // length.
                (Some(Control::Direct(_)), _) => {}
                // The other requests may give the node inputs, which must wait until the state is
                // durable.
                (other, _) => waiting.extend(other),
            }
        }
        self.log.on_stored();
        self.delayed.extend(waiting);
        Ok(())
    }

    /// Handles control requests received while the node was paused.
    pub(super) fn take_delayed(&mut self) -> Result<(), Ended> {
        for control in std::mem::take(&mut self.delayed) {
            self.on_control(Some(control))?;
        }
        Ok(())
    }
}

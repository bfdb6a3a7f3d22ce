//! Saves the resource configuration to the [`Store`](crate::Store) while the event loop keeps
//! running, and retries after an error.

use std::future::pending;
use std::io;
use std::time::Duration;

use ringwright_node::unstable::manager::{ConfigMark, Input, StoredCib};
use tokio::time::{Instant, sleep_until};
use tracing::{error, info};

use crate::BoxFuture;
use crate::store::{STORE_PAUSES, SharedStore};

/// An attempt to save that is in progress.
type SaveAttempt = BoxFuture<'static, io::Result<()>>;

/// Saves one configuration at a time. If several are waiting, only the last is saved.
#[derive(Default)]
pub(crate) struct ConfigSaver {
    /// The configuration that is being saved, and that attempt.
    saving: Option<(StoredCib, SaveAttempt)>,
    /// The configuration to save next.
    next: Option<StoredCib>,
    /// After a failure: the time of the next attempt, and the pause to use if that attempt fails
    /// too.
    retry: Option<(Instant, Duration)>,
}

impl ConfigSaver {
    /// Queues a configuration to be saved after the current one.
    pub(crate) fn save(&mut self, config: StoredCib) {
        self.next = Some(config);
    }

    /// Saves pending configurations, and returns the node's input when one is saved; pending while
    /// there is nothing to save. Cancel safe.
    pub(crate) async fn next_saved(&mut self, store: &SharedStore) -> Input {
        loop {
            let Some((_, saving)) = &mut self.saving else {
                self.begin(store).await;
                continue;
            };
            let result = saving.as_mut().await;
            let Some((config, _)) = self.saving.take() else {
                continue;
            };
            match result {
                Ok(()) => return Input::Stored(self.on_saved(&config)),
                Err(why) => self.on_failure(config, &why),
            }
        }
    }

    /// Begins to save the next configuration, once there is one and the store is free.
    async fn begin(&mut self, store: &SharedStore) {
        if self.next.is_none() {
            return pending().await;
        }
        if let Some((at, _)) = self.retry {
            sleep_until(at).await;
        }
        // This must not wait in the lock's queue. While the loop saves the ring's state, it doesn't
        // poll this future, which would then block the lock for ever. The loop calls this again
        // after each such save.
        let Ok(mut store) = store.try_lock() else {
            return pending().await;
        };
        if let Some(config) = self.next.take() {
            let saving = store.save_cib(config.clone());
            self.saving = Some((config, saving));
        }
    }

    fn on_saved(&mut self, config: &StoredCib) -> ConfigMark {
        if self.retry.take().is_some() {
            info!("the configuration of resources is stored again");
        }
        config.mark()
    }

    fn on_failure(&mut self, config: StoredCib, why: &io::Error) {
        if self.retry.is_none() {
            error!(
                "cannot store the configuration of resources: {why}; retrying, and no change is acknowledged before that succeeds"
            );
        }
        let pause = self.retry.map_or(STORE_PAUSES.0, |(_, pause)| pause);
        let next = (pause * 2).min(STORE_PAUSES.1);
        self.retry = Some((Instant::now() + pause, next));
        // Retry this configuration, unless a newer configuration has arrived meanwhile and
        // supersedes it.
        self.next.get_or_insert(config);
    }
}

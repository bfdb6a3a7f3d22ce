//! Stores the resource configuration, concurrently with the loop.

use std::future::pending;
use std::io;
use std::time::Duration;

use ringwright_node::manager::{ConfigMark, Input, StoredCib};
use tokio::time::{Instant, sleep_until};
use tracing::{error, info};

use crate::BoxFuture;
use crate::store::{STORE_PAUSES, SharedStore};

type Saving = BoxFuture<'static, io::Result<()>>;

/// Saves one configuration at a time, and skips all but the last of the pending ones.
#[derive(Default)]
pub(crate) struct ConfigSaver {
    saving: Option<(StoredCib, Saving)>,
    next: Option<StoredCib>,
    /// After a failure: the time of the next attempt, and the pause after it.
    retry: Option<(Instant, Duration)>,
}

impl ConfigSaver {
    /// Queues a configuration to be saved after the current one.
    pub(crate) fn save(&mut self, base: StoredCib) {
        self.next = Some(base);
    }

    /// Saves pending configurations, and returns the node's input when one is saved; pending while there is nothing to save. Cancel
    /// safe.
    pub(crate) async fn saved(&mut self, store: &SharedStore) -> Input {
        loop {
            let Some((_, saving)) = &mut self.saving else {
                self.begin(store).await;
                continue;
            };
            let result = saving.as_mut().await;
            let Some((base, _)) = self.saving.take() else {
                continue;
            };
            match result {
                Ok(()) => return Input::Stored(self.on_saved(&base)),
                Err(why) => self.on_failure(base, &why),
            }
        }
    }

    async fn begin(&mut self, store: &SharedStore) {
        if self.next.is_none() {
            return pending().await;
        }
        if let Some((at, _)) = self.retry {
            sleep_until(at).await;
        }
        // Waiting in the lock's queue would block the loop's own stores, during which this isn't polled. The loop comes back here
        // whenever they end.
        let Ok(mut store) = store.try_lock() else {
            return pending().await;
        };
        if let Some(base) = self.next.take() {
            let saving = store.save_cib(base.clone());
            self.saving = Some((base, saving));
        }
    }

    fn on_saved(&mut self, base: &StoredCib) -> ConfigMark {
        if self.retry.take().is_some() {
            info!("the configuration of resources is stored again");
        }
        base.mark()
    }

    fn on_failure(&mut self, base: StoredCib, why: &io::Error) {
        if self.retry.is_none() {
            error!(
                "cannot store the configuration of resources: {why}; retrying, and no change is acknowledged before that succeeds"
            );
        }
        let pause = self.retry.map_or(STORE_PAUSES.0, |(_, pause)| pause);
        let next = (pause * 2).min(STORE_PAUSES.1);
        self.retry = Some((Instant::now() + pause, next));
        self.next.get_or_insert(base);
    }
}

//! Writes the list of nodes that an embedded cluster has agreed on, while the loop keeps running.

use std::future::pending;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::time::sleep;
use tracing::{error, info};

use crate::store::STORE_PAUSES;
use crate::{BoxFuture, files, host};

/// Returns the path of the list in a node's directory.
#[must_use]
pub fn peer_file(directory: &Path) -> PathBuf {
    directory.join("nodelist")
}

/// Carries out one [`Output::Store`](ringwright_node::Output::Store) at a time.
#[derive(Default)]
pub(super) struct PeerFileWriter {
    directory: Option<Arc<Path>>,
    /// The bytes that aren't durable yet.
    bytes: Option<Arc<[u8]>>,
    /// The attempt in progress.
    writing: Option<BoxFuture<'static, std::io::Result<()>>>,
    /// The pause after a failed attempt.
    pause: Option<BoxFuture<'static, ()>>,
    failures: u32,
}

impl PeerFileWriter {
    pub(super) fn new(directory: Option<Arc<Path>>) -> Self {
        Self {
            directory,
            ..Self::default()
        }
    }

    pub(super) fn begin(&mut self, bytes: Vec<u8>) {
        self.bytes = Some(bytes.into());
    }

    /// Waits until the bytes are durable, or for ever if there are none. Cancel safe.
    pub(super) async fn stored(&mut self) {
        let (Some(bytes), Some(directory)) = (&self.bytes, &self.directory) else {
            return pending().await;
        };
        loop {
            if let Some(pause) = &mut self.pause {
                pause.await;
                self.pause = None;
            }
            let (bytes, directory) = (bytes.clone(), directory.clone());
            let write =
                move || files::replace(&directory, &peer_file(&directory), &bytes).map(drop);
            let attempt = || -> BoxFuture<'static, _> {
                Box::pin(async { host::on_disk(write).await.flatten() })
            };
            // The attempt is kept in `self`, because the loop drops this future whenever something
            // else wakes it. The next call then resumes the same write.
            let result = self.writing.get_or_insert_with(attempt).await;
            self.writing = None;
            let Err(why) = result else { break };
            if self.failures == 0 {
                error!("cannot store the list of nodes: {why}; until then, the list can't change");
            }
            // The cap keeps the shift from overflowing. The pause has reached its maximum long
            // before.
            let pause = STORE_PAUSES.0 * (1 << self.failures.min(16));
            self.pause = Some(Box::pin(sleep(pause.min(STORE_PAUSES.1))));
            self.failures = self.failures.saturating_add(1);
        }
        self.bytes = None;
        if std::mem::take(&mut self.failures) > 0 {
            info!("the list of nodes is stored again");
        }
    }

    /// Completes an attempt in progress. Otherwise it might overwrite what the next node in this
    /// directory stores.
    pub(super) async fn finish(&mut self) {
        if let Some(writing) = self.writing.take() {
            // A failure doesn't matter, because no other node has heard of this list from here.
            let _ = writing.await;
        }
    }
}

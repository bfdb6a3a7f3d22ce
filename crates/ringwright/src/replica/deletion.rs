//! Removes the files of the replicas that [`Node::delete_replica`](crate::Node::delete_replica) has deleted.
//!
//! Files are only removed if their log has the history that the registry lists as deleted. So a later replica of the same name is safe.

use std::collections::VecDeque;
use std::path::PathBuf;

use ringwright_runtime::{files, host, watch};
use ringwright_stack::coordination::View;
use tracing::warn;

use super::open::{BUSY, CLAIM_ATTEMPTS, LOCK_PAUSE, log_path, remove_if_deleted};

/// Removes the files of a deleted replica once its last writes have ended. It gives up if the files stay locked, as they do if the name is
/// in use again. Each start of the node tries once more.
pub(super) async fn remove_when_closed(log: PathBuf, history: u64) {
    for _ in 0..CLAIM_ATTEMPTS {
        let path = log.clone();
        let attempt = host::on_disk(move || {
            if !files::exists(&path) {
                return Ok(true);
            }
            let lock = files::lock(&path.with_extension(BUSY))?;
            lock.map_or(Ok(false), |_lock| {
                remove_if_deleted(&path, &[history]).map(|()| true)
            })
        });
        match attempt.await.flatten() {
            Ok(true) => return,
            Ok(false) => tokio::time::sleep(LOCK_PAUSE).await,
            Err(error) => return warn!("the files of a deleted replica can't be removed: {error}"),
        }
    }
}

/// Removes the files of deleted replicas from the node's directory, until the node ends.
pub(crate) async fn sweep(directory: PathBuf, mut view: watch::Receiver<View>) {
    let mut done = VecDeque::new();
    loop {
        let changed = view.wait_for(|it| it.registry.replicas().deleted().back() != done.back());
        let Ok(deleted) = changed
            .await
            .map(|it| it.registry.replicas().deleted().clone())
        else {
            return;
        };
        let new = deleted
            .iter()
            .rposition(|it| Some(it) == done.back())
            .map_or(0, |at| at + 1);
        for (name, history) in deleted.range(new..) {
            remove_when_closed(log_path(&directory, name), *history).await;
        }
        done = deleted;
    }
}

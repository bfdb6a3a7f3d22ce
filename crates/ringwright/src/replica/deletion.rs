//! Removes the files of the replicas that [`Node::delete_replica`](crate::Node::delete_replica) has deleted.
//!
//! Files are only removed if their log has the history that the registry lists as deleted. So a later replica of the same name is safe.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};

use ringwright_replica::format::log_file;
use ringwright_runtime::{files, host};
use ringwright_stack::coordination::View;
use tokio::sync::watch;
use tracing::warn;

use super::open::{BUSY, CLAIM_ATTEMPTS, LOCK_PAUSE, STOPPED, log_path};
use super::{log, snapshots};

/// Removes a replica's files if its log has one of these histories. The caller holds the writers' lock.
pub(super) fn remove_if_deleted(log: &Path, deleted: &[u64]) -> io::Result<()> {
    if deleted.is_empty() {
        return Ok(());
    }
    let bytes = files::read(log)?.unwrap_or_default();
    let history = log_file::read(&bytes, 0)
        .ok()
        .and_then(|it| it.log.identity().history);
    if history.is_some_and(|it| deleted.contains(&it)) {
        // The log goes last, so that an interrupted removal is repeated.
        let others =
            snapshots::paths(log).chain([STOPPED, log::TRIPWIRE].map(|it| log.with_extension(it)));
        others
            .chain([log.to_owned()])
            .try_for_each(|path| files::remove(&path))?;
        files::sync_name(log)?;
    }
    Ok(())
}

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

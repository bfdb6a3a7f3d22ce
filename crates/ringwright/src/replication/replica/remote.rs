//! The calls to a replica that don't keep its node running, and the list of a node's replicas.
//! Readiness, metrics and the admin socket reach all replicas through that list.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use ringwright_replica::Status;
use ringwright_runtime::BoxFuture;
use tokio::sync::oneshot;

use super::message::{BackupRequest, ForcedVoters, Mailbox, Message, OperatorError, Query};
use super::metrics::Reading;
use super::threads::Threads;
use crate::error::Ended;
use crate::replication::ReadError;

/// What the program's replicas on one node share.
#[derive(Default)]
pub(crate) struct Replicas {
    /// The threads for their files and snapshots.
    pub(super) threads: Threads,
    /// The replicas that the program has declared, by name.
    open: Mutex<BTreeMap<String, Remote>>,
}

impl std::fmt::Debug for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.lock().keys()).finish()
    }
}

impl Replicas {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Remote>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns true if the program has declared a replica of this name, and it hasn't failed.
    pub(super) fn is_running(&self, name: &str) -> bool {
        self.lock()
            .get(name)
            .is_some_and(|replica| replica.end().is_none())
    }

    pub(super) fn insert(&self, replica: Remote) {
        self.lock().insert(replica.name.clone(), replica);
    }

    /// Returns the replicas in the order of their names. Replicas that have failed are included.
    pub(crate) fn all(&self) -> Vec<Remote> {
        self.lock().values().cloned().collect()
    }
}

/// Sends requests to a replica on the node's thread.
#[derive(Clone)]
pub(crate) struct Remote {
    pub(crate) name: String,
    pub(super) mailbox: Mailbox,
    /// Why the replica has ended.
    pub(super) end: Arc<OnceLock<Ended>>,
}

impl Remote {
    /// Waits until a majority has confirmed the term, and this node's state has every command that
    /// was acknowledged before.
    pub(crate) async fn barrier(&self) -> Result<(), ReadError> {
        self.ask(Message::Barrier).await?
    }

    /// Has the nodes compare their states now.
    #[cfg_attr(
        not(feature = "admin"),
        expect(dead_code, reason = "only the admin socket asks for this")
    )]
    pub(crate) fn compare(&self) {
        self.mailbox.send(Message::Compare);
    }

    /// Returns everything that the replica's metrics show, with this status.
    pub(crate) fn reading(&self, status: Status) -> Reading {
        Reading {
            name: self.name.clone(),
            status,
            meters: self.mailbox.meters.clone(),
        }
    }

    /// Asks the replica to call `query` with the state. If the replica has ended, `query` is
    /// dropped.
    pub(super) fn query(&self, query: Query, linearizable: bool) {
        self.mailbox.send(if linearizable {
            Message::Read(query)
        } else {
            Message::Peek(query)
        });
    }

    /// Forces the replica to continue with these voters. Returns the number of commands that they
    /// have, and the former voters that are shut out.
    pub(crate) fn force(
        &self,
        voters: BTreeSet<u32>,
    ) -> BoxFuture<'_, Result<ForcedVoters, OperatorError>> {
        Box::pin(async move { self.ask(|reply| Message::Force(voters, reply)).await? })
    }

    /// Has the command with this index skipped.
    pub(super) async fn skip(&self, index: u64) -> Result<(), OperatorError> {
        self.ask(|reply| Message::Skip(index, reply)).await??;
        tracing::warn!(
            "replica {} has skipped command {index}, as the program has asked",
            self.name
        );
        Ok(())
    }

    pub(super) fn trust(&self) {
        self.mailbox.send(Message::Trust);
    }

    /// Writes a backup with every command that was acknowledged before, and returns the index of
    /// its last command.
    pub(crate) fn backup(&self, path: PathBuf) -> BoxFuture<'_, io::Result<u64>> {
        Box::pin(async move {
            self.barrier().await.map_err(io::Error::other)?;
            let least = self.status().await.map_err(io::Error::other)?.commands;
            self.ask(|reply| Message::Backup(BackupRequest { path, least, reply }))
                .await
                .map_err(io::Error::other)?
        })
    }

    pub(crate) fn status(&self) -> BoxFuture<'_, Result<Status, Ended>> {
        Box::pin(self.ask(Message::Status))
    }

    /// Sends a request that carries a reply channel, and waits for the reply.
    pub(super) async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Message,
    ) -> Result<T, Ended> {
        let (reply, answer) = oneshot::channel();
        self.mailbox.send(request(reply));
        answer.await.map_err(|_| self.why_ended())
    }

    /// Returns why the replica has ended; `None` while it runs.
    pub(crate) fn end(&self) -> Option<Ended> {
        self.end.get().cloned()
    }

    /// Returns the reason to report when a reply channel was closed without a reply.
    pub(crate) fn why_ended(&self) -> Ended {
        self.end().unwrap_or(Ended::with_node())
    }
}

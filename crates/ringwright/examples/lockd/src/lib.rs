//! Locks that belong to sessions, with fencing tokens. A session ends when its client no longer renews it.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright::replication::{ApplyError, CampaignError, OldSnapshot, Replica, ReplicatedNode, StateMachine};
use serde::{Deserialize, Serialize};

/// The replicated state.
#[derive(Default, Serialize, Deserialize)]
pub struct Locks {
    /// The agreed time, which is the same on all instances.
    now: Duration,
    /// Each session's time to live, and its deadline.
    sessions: BTreeMap<u64, (Duration, Duration)>,
    /// Each lock's session and token.
    pub held: BTreeMap<String, (u64, u64)>,
    /// A counter that every command increments. It provides session ids and fencing tokens.
    last: u64,
}

/// A change of the state.
#[derive(Debug, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session with this time to live.
    Open(Duration),
    /// Renews the session with this id.
    Renew(u64),
    /// Ends the session with this id.
    Close(u64),
    /// Takes the named lock for a session.
    Lock(String, u64),
    /// Releases the named lock if this session holds it.
    Unlock(String, u64),
    /// Ends the sessions whose deadlines have passed. The replica issues this command itself.
    Expire,
}

/// Why a command was refused.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Denied {
    /// The session doesn't exist, or has expired.
    NoSession,
    /// The session with this id holds the lock.
    HeldBy(u64),
}

impl StateMachine for Locks {
    type Command = Command;
    /// The new session, the lock's token, or another number that only rises.
    type Reply = Result<u64, Denied>;

    const VERSION: u32 = if cfg!(feature = "next-release") { 1 } else { 0 };

    fn migrate(earlier: OldSnapshot<'_>) -> std::io::Result<Self> {
        // Both versions have the same fields. A real release would convert the earlier fields here.
        earlier.read()
    }

    fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    fn set_epoch(&mut self, epoch: u64) {
        // A restore has undone commands whose tokens clients may still hold. The epoch is above all of those tokens.
        self.last = self.last.max(epoch);
    }

    fn timer(&self) -> Option<(Duration, Command)> {
        // A service with many thousands of sessions would keep them sorted by their deadlines.
        Some((self.sessions.values().map(|(_, deadline)| *deadline).min()?, Command::Expire))
    }

    fn apply(&mut self, command: Command) -> Self::Reply {
        self.last += 1;
        match command {
            Command::Open(ttl) => drop(self.sessions.insert(self.last, (ttl, self.now.saturating_add(ttl)))),
            Command::Renew(id) => {
                let (ttl, deadline) = self.sessions.get_mut(&id).ok_or(Denied::NoSession)?;
                *deadline = self.now.saturating_add(*ttl);
            }
            Command::Close(_) | Command::Expire => {
                let is_over = |id, deadline| deadline <= self.now || matches!(command, Command::Close(closed) if closed == id);
                self.sessions.retain(|id, (_, deadline)| !is_over(*id, *deadline));
                self.held.retain(|_, (session, _)| self.sessions.contains_key(session));
            }
            Command::Lock(name, id) => {
                self.sessions.get(&id).ok_or(Denied::NoSession)?;
                let (holder, token) = *self.held.entry(name).or_insert((id, self.last));
                return if holder == id { Ok(token) } else { Err(Denied::HeldBy(holder)) };
            }
            Command::Unlock(name, id) => self.held.retain(|other, it| (other, it.0) != (&name, id)),
        }
        Ok(self.last)
    }
}

/// Waits until a lock is free, and takes it for a session. Returns the lock's token, or [`Denied::NoSession`].
pub async fn wait_for_lock(locks: &Replica<Locks>, name: &str, session: u64) -> Result<Result<u64, Denied>, ApplyError> {
    loop {
        // The index is read first, so that a release just after the attempt is among the changes.
        let (index, ()) = locks.read_indexed(|_| ()).await?;
        match locks.apply(Command::Lock(name.into(), session)).await? {
            Err(Denied::HeldBy(_)) => {}
            reply => return Ok(reply),
        }
        let mut changes = locks.changes(index);
        // A reader that is too far behind gets an error. Another attempt is right then too.
        while let Ok(change) = changes.next().await {
            match change.command {
                Command::Close(_) | Command::Expire => break,
                Command::Unlock(released, _) if released == name => break,
                _ => {}
            }
        }
    }
}

/// Prints the number of sessions and locks once a minute, on one instance only: the leader. Returns when the node has ended.
pub async fn report(node: &ReplicatedNode, locks: &Replica<Locks>) -> Result<(), CampaignError> {
    let candidacy = node.campaign("reporter").await?;
    loop {
        let guard = candidacy.elected().await?;
        while tokio::time::timeout(Duration::from_secs(60), guard.ending()).await.is_err() {
            if let Ok((sessions, held)) = locks.read(|it| (it.sessions.len(), it.held.len())).await {
                println!("{sessions} sessions hold {held} locks");
            }
        }
    }
}

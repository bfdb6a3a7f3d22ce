//! Locks that belong to sessions, with fencing tokens. A session ends when its client no longer renews it.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright::{ClusterError, LeaseGuard, Node, Replica, State};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

/// The replicated state.
#[derive(Default, Serialize, Deserialize)]
pub struct Locks {
    /// Each session's time to live, and the number of its last renewal.
    sessions: BTreeMap<u64, (Duration, u64)>,
    /// Each lock's session and token.
    pub held: BTreeMap<String, (u64, u64)>,
    /// A counter that every command increments. It provides session ids, renewal numbers and fencing tokens.
    last: u64,
}

/// A change of the state.
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// Opens a session with this time to live.
    Open(Duration),
    /// Renews the session with this id.
    Renew(u64),
    /// Ends a session unless it was renewed after the renewal with this number.
    Close(u64, u64),
    /// Takes the named lock for a session.
    Lock(String, u64),
    /// Releases the named lock if this session holds it.
    Unlock(String, u64),
}

/// Why a command was refused.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Denied {
    /// The session doesn't exist, or has expired.
    NoSession,
    /// The session with this id holds the lock.
    HeldBy(u64),
}

impl State for Locks {
    type Command = Command;
    /// The new session, the lock's token, or another number that only rises.
    type Reply = Result<u64, Denied>;

    fn apply(&mut self, command: Command) -> Self::Reply {
        self.last += 1;
        match command {
            Command::Open(ttl) => drop(self.sessions.insert(self.last, (ttl, self.last))),
            Command::Renew(id) => self.sessions.get_mut(&id).ok_or(Denied::NoSession)?.1 = self.last,
            Command::Close(id, renewal) => {
                self.sessions.retain(|other, it| *other != id || it.1 > renewal);
                self.held.retain(|_, it| self.sessions.contains_key(&it.0));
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

/// Ends the sessions that aren't renewed, whenever this node leads. Returns when the node has ended.
pub async fn expire_sessions(node: &Node, locks: &Replica<Locks>) -> Result<(), ClusterError> {
    let candidacy = node.lead("expiry").await?;
    loop {
        let guard = candidacy.won().await?;
        tokio::select! {
            biased;
            () = guard.ending() => {}
            () = expire(locks, &guard) => {}
        }
    }
}

/// Clocks differ, so each leader counts a session's time from when it has first seen the last renewal.
async fn expire(locks: &Replica<Locks>, guard: &LeaseGuard) {
    let mut seen = BTreeMap::new();
    loop {
        sleep(Duration::from_millis(250)).await;
        let sessions = locks.peek(|it| it.sessions.clone()).await.unwrap_or_default();
        seen.retain(|(id, renewal), _| sessions.get(id).is_some_and(|it| it.1 == *renewal));
        for (id, (ttl, renewal)) in sessions {
            if seen.entry((id, renewal)).or_insert_with(Instant::now).elapsed() > ttl {
                // After an error, the next round or the next leader tries again.
                let _ = locks.apply_as(guard, Command::Close(id, renewal)).await;
            }
        }
    }
}

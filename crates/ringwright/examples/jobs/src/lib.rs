//! A job queue shared by all nodes. A worker leases a job: if it crashes or is too slow, another
//! one takes the job over.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright::replication::{Replica, StateMachine};
use serde::{Deserialize, Serialize};

/// Maximum time for a job.
const LEASE: Duration = Duration::from_secs(5);

/// The queue.
#[derive(Default, Serialize, Deserialize)]
pub struct Jobs {
    /// The number of jobs ever added, which numbers them.
    added: u64,
    /// Open jobs by number: the job, the end of its lease, and the number of times it was taken.
    open: BTreeMap<u64, (String, Duration, u32)>,
    /// The agreed time, which is the same on all nodes.
    now: Duration,
    /// Completed jobs, in order.
    pub done: Vec<String>,
}

/// A change of the queue.
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// Adds a job.
    Add(String),
    /// Takes a job.
    Take,
    /// Completes a job, given its number and the number of times it had been taken.
    Done(u64, u32),
}

impl StateMachine for Jobs {
    type Command = Command;
    /// The taken job: the arguments for `Done`, and the job itself.
    type Reply = Option<(u64, u32, String)>;

    fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    fn apply(&mut self, command: Command) -> Self::Reply {
        match command {
            Command::Add(job) => {
                self.added += 1;
                self.open.insert(self.added, (job, Duration::ZERO, 0));
            }
            Command::Take => {
                let mut open = self.open.iter_mut();
                let (id, (job, until, turn)) = open.find(|(_, job)| job.1 <= self.now)?;
                (*until, *turn) = (self.now + LEASE, *turn + 1);
                return Some((*id, *turn, job.clone()));
            }
            // Ignored if another worker has taken the job since.
            Command::Done(id, turn) if self.open.get(&id).is_some_and(|job| job.2 == turn) => {
                self.done.extend(self.open.remove(&id).map(|job| job.0));
            }
            Command::Done(..) => {}
        }
        None
    }
}

/// Takes and completes jobs forever.
pub async fn work<F>(jobs: Replica<Jobs>, act: impl Fn(String) -> F)
where
    F: Future<Output = ()>,
{
    loop {
        if let Ok(Some((id, turn, job))) = jobs.apply(Command::Take).await {
            act(job).await;
            // If this fails, the lease expires and the job is done again.
            let _ = jobs.apply(Command::Done(id, turn)).await;
        } else {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

//! Connects the sans-IO resource manager to the event loop (feature `resources`).
//!
//! The manager's outputs become tasks on the program's [`Executor`], or writes to the
//! [`Store`](crate::Store). Their results are fed back to the manager as inputs.

mod change;
mod executor;
mod jobs;
mod saver;

use std::collections::BTreeMap;

use ringwright_node::unstable::manager::{Change, Event, Input, Output};
use ringwright_totem::NodeEntry;

use crate::BoxFuture;
use crate::clock::Clock;
use crate::feed::{Feed, NodeEvent};
use crate::log::Log;
use crate::optional::ResourceRunner;
use crate::request::ChangeReply;
use crate::store::SharedStore;
use jobs::Jobs;
use saver::ConfigSaver;

pub use executor::{Executor, NoExecutor};

/// The loop's state for resources.
pub(crate) struct Resources<E> {
    saver: ConfigSaver,
    /// Work in progress at the executor.
    jobs: Jobs<E>,
    /// The callers that wait for the result of a change, by the id of the change.
    changes: BTreeMap<u64, ChangeReply>,
    last_change: u64,
}

impl<E: Executor> Resources<E> {
    pub(crate) fn new(executor: E) -> Self {
        Self {
            saver: ConfigSaver::default(),
            jobs: Jobs::new(executor),
            changes: BTreeMap::new(),
            last_change: 0,
        }
    }
}

impl<E: Executor> ResourceRunner for Resources<E> {
    fn next<'a>(&'a mut self, store: &'a SharedStore) -> BoxFuture<'a, Input> {
        Box::pin(async {
            tokio::select! {
                biased;
                job = self.jobs.next() => job,
                stored = self.saver.next_saved(store) => stored,
            }
        })
    }

    fn set_nodes(&mut self, nodes: Vec<NodeEntry>) {
        self.jobs.set_nodes(nodes);
    }

    fn change(&mut self, change: Change, reply: ChangeReply) -> Input {
        self.last_change += 1;
        let id = self.last_change;
        self.changes.insert(id, reply);
        Input::Change { id, change }
    }

    fn handle_output(&mut self, clock: Clock, log: &mut Log, feed: &Feed, output: Output) {
        match output {
            Output::Store(config) => self.saver.save(config),
            Output::Act(action) => self.jobs.act(clock, action),
            Output::AwaitNetwork { attempt, action } => self.jobs.await_network(attempt, action),
            Output::Cancel(attempt) => self.jobs.cancel(attempt),
            Output::Renew { resource, until } => self.jobs.renew(clock, resource, until),
            Output::Revoke {
                attempt,
                node,
                nonce,
                until,
            } => self.jobs.revoke(clock, attempt, node, nonce, until),
            Output::RevocationNonce(nonce) => self.jobs.set_revocation_nonce(nonce),
            Output::Watchdog(lease) => self.jobs.set_watchdog(clock, lease),
            Output::Fence { attempt, request } => self.jobs.fence(attempt, request),
            Output::Changed { id, result } => {
                if let Some(reply) = self.changes.remove(&id) {
                    // The caller may be gone.
                    let _ = reply.send(Some(result));
                }
            }
            Output::Event(event) => {
                if let Event::Settled { members, .. } = &event {
                    self.jobs.set_members(members.clone());
                }
                log.resource_event(&event);
                feed.send(NodeEvent::Resource(event));
            }
        }
    }
}

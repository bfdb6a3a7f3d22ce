//! Connects the sans-IO resource manager to the event loop (feature `resources`).
//!
//! The manager's outputs become tasks on the program's [`Executor`], or writes to the [`Store`](crate::Store). Their results are fed back to the manager
//! as inputs.

mod change;
mod executor;
mod jobs;
mod saver;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::{Context, Poll};

use ringwright_node::unstable::Stack;
use ringwright_node::unstable::manager::{Change, Event, Input, Manager, Output};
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

/// The resources that a program implements itself. They see each output of the manager before the [`Executor`] does. The crate
/// `ringwright` implements this trait.
pub trait ProgramResources: Send {
    /// Returns `Pending` until [`Self::next_input`] has work.
    fn poll_work(&mut self, cx: &mut Context<'_>) -> Poll<()>;

    /// Returns the next input for the manager. The loop calls this in each turn, until there is none.
    fn next_input(&mut self, clock: Clock, manager: &Manager) -> Option<Input>;

    /// Handles an output of the manager, or returns it if it is for the executor, the store or the log.
    fn on_output(&mut self, clock: Clock, output: Output, manager: &Manager) -> Option<Output>;
}

/// The loop's state for resources.
pub(crate) struct Resources<E> {
    /// Saves the resource configuration.
    saver: ConfigSaver,
    /// The program's own resources; `None` in the daemon.
    program: Option<Box<dyn ProgramResources>>,
    /// Work in progress at the executor.
    jobs: Jobs<E>,
    /// The callers that wait for the result of a change, by the id of the change.
    changes: BTreeMap<u64, ChangeReply>,
    /// The id of the last change.
    last_change: u64,
}

impl<E: Executor> Resources<E> {
    pub(crate) fn new(executor: E, program: Option<Box<dyn ProgramResources>>) -> Self {
        Self {
            program,
            saver: ConfigSaver::default(),
            jobs: Jobs::new(executor),
            changes: BTreeMap::new(),
            last_change: 0,
        }
    }
}

impl<E: Executor> ResourceRunner for Resources<E> {
    fn next<'a>(&'a mut self, store: &'a SharedStore) -> BoxFuture<'a, Option<Input>> {
        Box::pin(async {
            let program = poll_fn(|cx| {
                self.program
                    .as_mut()
                    .map_or(Poll::Pending, |it| it.poll_work(cx))
            });
            tokio::select! {
                biased;
                job = self.jobs.next() => Some(job),
                stored = self.saver.next_saved(store) => Some(stored),
                () = program => None,
            }
        })
    }

    fn program_input(&mut self, clock: Clock, node: &Stack) -> Option<Input> {
        self.program.as_mut()?.next_input(clock, node.manager()?)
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

    fn handle_output(
        &mut self,
        clock: Clock,
        log: &mut Log,
        feed: &Feed,
        node: &Stack,
        output: Output,
    ) {
        let output = match self.program.as_mut().zip(node.manager()) {
            Some((program, manager)) => program.on_output(clock, output, manager),
            None => Some(output),
        };
        let Some(output) = output else { return };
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

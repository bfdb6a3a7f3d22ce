//! The optional parts of the event loop, as traits: resources, replicas and leaders, and the
//! journal.
//!
//! The loop holds them as trait objects, so it is the same code whichever features are switched on,
//! and it is compiled once for each transport instead of once for each combination of transport,
//! store and executor.

use std::task::{Context, Poll};

use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Request, Setup, Stack, coordination, manager};
use ringwright_totem::{Instant, NodeEntry, Rejected};

use crate::clock::Clock;
use crate::feed::Feed;
use crate::log::Log;
use crate::socket::Counters;
use crate::store::SharedStore;
use crate::{BoxFuture, Ended};

/// Carries out the decisions of the node's resource manager. The feature `resources` implements it.
pub(crate) trait ResourceRunner: Send {
    /// Returns the manager's next input; pending while nothing is in progress. Cancel safe.
    fn next<'a>(&'a mut self, store: &'a SharedStore) -> BoxFuture<'a, manager::Input>;

    /// Passes the current nodelist to the executor.
    fn set_nodes(&mut self, nodes: Vec<NodeEntry>);

    /// Returns the manager's input for a change of the configuration; `reply` gets the answer.
    #[cfg(feature = "resources")]
    fn change(
        &mut self,
        change: manager::Change,
        reply: crate::request::ChangeReply,
    ) -> manager::Input;

    /// Handles an output of the manager.
    fn handle_output(&mut self, clock: Clock, log: &mut Log, feed: &Feed, output: manager::Output);
}

/// Runs the resources that a program implements itself. The crate `ringwright` implements it.
pub trait Program: Send {
    /// Returns `Pending` until [`Self::pass_input`] has work.
    fn poll_work(&mut self, cx: &mut Context<'_>) -> Poll<()>;

    /// Passes the program's next result or request to the node. Returns false if there was none.
    fn pass_input(&mut self, clock: Clock, node: &mut Node) -> bool;

    /// Carries out a task or a lease, or takes note of an event.
    fn on_output(&mut self, clock: Clock, output: ringwright_node::Output, node: &mut Node);
}

/// Carries out the decisions about replicas, leaders and shards. The crate `ringwright` implements
/// it.
pub trait CoordinationRunner: Send {
    /// Returns `Pending` until there is work.
    fn poll_work(&mut self, cx: &mut Context<'_>) -> Poll<()>;

    /// Returns true if a request waits, or a turn has to be ended.
    fn has_work(&self) -> bool;

    /// Takes the requests that have arrived. Taking them together lets the commands for one replica
    /// share a message.
    fn take_requests(&mut self);

    /// Returns the next input for the node. The loop calls [`Self::on_fed`] after feeding it.
    fn next_input(&mut self, node: &Stack) -> Option<coordination::Input>;

    /// Handles the node's answer to the last input.
    fn on_fed(&mut self, result: Result<(), Rejected>, node: &Stack);

    /// Carries out an output of the node.
    fn on_output(&mut self, output: coordination::Output, node: &Stack);

    /// Ends a turn of the loop, after all outputs were carried out. This may produce new inputs.
    fn flush(&mut self, node: &Stack);

    /// Returns the reason once, after the voters have reported that this node's disk is retired or
    /// shut out.
    fn take_exclusion(&mut self) -> Option<Ended>;

    /// Ends all replicas and lease guards, because the node has ended.
    fn finish(&mut self, why: Ended) -> BoxFuture<'_, ()>;
}

/// Records every input of a node, so that its run can be replayed. The feature `journal` implements
/// it.
pub(crate) trait Recorder: Send {
    /// Records the node's start.
    fn start(&mut self, now: Instant, setup: &Setup);

    /// Records an event on the node's host.
    fn host(&mut self, now: Instant, event: &HostEvent);

    /// Records a request that the node has accepted, or that has made it panic.
    fn input(&mut self, now: Instant, request: &Request);

    /// Adds an output of the node.
    fn output(&mut self, effect: &Effect);

    /// Called when all outputs of the node have been handled.
    fn end_turn(&mut self, node: Option<&Stack>, counters: Counters);

    /// Returns true if the recording has ended because of an error.
    fn is_dead(&self) -> bool;

    /// Ends the recording. `settled` is true if all of the node's outputs have been handled.
    fn end(&mut self, now: Instant, why: &str, settled: bool);
}

/// An event on the node's host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "journal", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    not(feature = "journal"),
    expect(unreachable_pub, reason = "only the journal exports it")
)]
#[non_exhaustive]
pub enum HostEvent {
    /// The node's address was not on this machine at the start.
    AddressAwaited,
    /// The node's address appeared on this machine.
    AddressBack,
    /// The node's address disappeared from this machine.
    AddressGone,
    /// A socket was bound.
    Bound,
    /// No socket could be bound, for this reason; binding was retried.
    NotBound(String),
    /// The socket failed, for this reason; another was bound.
    SocketFailed(String),
    /// Datagrams could not be sent, for this reason; recorded at most every 10 s.
    NotSent(String),
}

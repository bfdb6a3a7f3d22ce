//! Tells a search what the nodes and the program do, so that it can aim its faults and explain a
//! failure.
//!
//! A simulation runs all its hosts on one thread, so the observer belongs to the thread. In
//! production there is no observer.

use std::cell::Cell;
use std::fmt::Display;
use std::panic::{UnwindSafe, catch_unwind};
use std::time::Duration;

/// Something that has happened on the current host.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The program tries to start a node.
    NodeStarts,
    /// The node is in another ring, or has won or lost quorum.
    Members(&'a ringwright_node::Members),
    /// The node has won or lost a leadership, an item of an assignment, or a resource.
    Ownership {
        /// The kind and the name of what is owned.
        group: &'a str,
        /// The encoded item of an assignment; otherwise empty.
        key: &'a [u8],
        /// The fencing token; `None` if the ownership has ended.
        token: Option<u64>,
    },
    /// The resource with this name has changed on this host.
    Resource(&'a str, ResourceChange<'a>),
    /// The node has stopped its resources for standby, or is no longer on standby.
    Standby(bool),
    /// The node calls the program's function to fence the node with this id. The second field is
    /// `None` at the call, and then has the function's result.
    Fencing(u32, Option<Result<(), &'a str>>),
    /// The program has opened a replica.
    ReplicaOpened,
    /// A replica of the program is ready for commands.
    ReplicaReady,
    /// The program's commands are on their way to the other replicas.
    CommandsSent,
    /// This many of the host's own commands have been applied.
    CommandsAnswered(usize),
    /// Two replicas differ, as this text describes.
    ReplicasDiffer(&'a str),
    /// The program has reached the condition with this name.
    Reached(&'a str),
}

/// A change of one resource on one host.
#[derive(Clone, Copy, Debug)]
pub enum ResourceChange<'a> {
    /// A node that declares the resource starts.
    Declared {
        /// The name of the node's cluster.
        cluster: &'a str,
        /// True if the resource obeys a lease.
        is_leased: bool,
        /// True if the program accepts that both sides of a cut run the resource.
        accepts_two_holders: bool,
        /// True if a failover waits for corosync's timeouts, and perhaps for fencing.
        fails_over_slowly: bool,
    },
    /// The node that has declared the resource has ended.
    Withdrawn,
    /// The guard of a leased resource is valid for so long from now; zero if it has ended.
    Lease(Duration),
    /// The agent's `start` is called.
    Starting,
    /// A start has succeeded, or a monitor has found the resource running.
    Running,
    /// A start or a monitor has failed for this reason.
    Failed(&'a str),
    /// The agent's `stop` is called.
    Stopping,
    /// A stop has succeeded, or a monitor has found the resource stopped.
    Stopped,
}

/// Receives the events of all hosts on a thread.
pub trait Observer {
    /// Notes an event.
    fn on_event(&self, event: Event<'_>);

    /// Notes that a task is at a point that the program has marked. Returns how long the task has
    /// to wait for a fault that may begin.
    fn on_fault_point(&self, name: &str) -> Option<Duration>;

    /// Like [`Self::on_fault_point`], for a point in one of ringwright's own calls.
    fn on_call(&self, _what: &'static str, _place: &dyn Display) -> Option<Duration> {
        None
    }
}

thread_local! {
    /// This thread's observer.
    static OBSERVER: Cell<Option<&'static dyn Observer>> = const { Cell::new(None) };
    /// True within [`catch_panic`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Sets this thread's observer.
pub fn install(observer: &'static dyn Observer) {
    OBSERVER.set(Some(observer));
}

/// Passes an event to this thread's observer. Outside a search, no observer is installed and
/// nothing happens.
pub fn tell(event: Event<'_>) {
    if let Some(observer) = OBSERVER.get() {
        observer.on_event(event);
    }
}

/// Calls [`Observer::on_fault_point`], if there is an observer.
pub fn fault_point(name: &str) -> Option<Duration> {
    OBSERVER.get()?.on_fault_point(name)
}

/// Marks a point in one of ringwright's own calls. `what` and `place` together name the point.
/// Returns how long a task that can wait has to wait for a fault; always `None` in production.
pub fn mark_call(what: &'static str, place: &dyn Display) -> Option<Duration> {
    OBSERVER.get()?.on_call(what, place)
}

/// Like [`catch_unwind`], for a panic of the program's state that the node survives.
pub fn catch_panic<T>(call: impl FnOnce() -> T + UnwindSafe) -> std::thread::Result<T> {
    let was_catching = IS_CATCHING.replace(true);
    let result = catch_unwind(call);
    IS_CATCHING.set(was_catching);
    result
}

/// Returns true if [`catch_panic`] would catch a panic now.
pub fn is_catching() -> bool {
    IS_CATCHING.get()
}

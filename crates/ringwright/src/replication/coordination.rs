//! The part of the event loop that serves replicas, leaders and shards.
//!
//! It passes the program's requests to the sans-IO `Coordinator`. It hands the coordinator's
//! outputs to each replica's `HostedReplica` half, which does the I/O, and to the `Publisher`,
//! which shows leaderships and members to the program.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow::{self, Break};
use std::task::{Context, Poll};

use ringwright_map::VecMap;
use ringwright_node::unstable::Stack;
use ringwright_node::unstable::coordination::{
    ClusterInput, Coordinator, Input, Output, ReplicaId, ReplicaInput, Start,
};
use ringwright_replica::format::FORMAT;
use ringwright_runtime::{BoxFuture, CoordinationRunner, host};
use ringwright_totem::Rejected;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tracing::warn;

use crate::error::Ended;
use crate::replication::cluster::Publisher;
use crate::replication::replica::{HostedReplica, Message};

/// The most requests that are taken in one turn of the event loop.
const REQUESTS_MAX: usize = 1024;

/// Receives the core's answer to the input that opens a replica.
type OpenReply = oneshot::Sender<Result<(), Rejected>>;

/// A request from the program to the event loop, or the result of work that another task has done.
pub(crate) enum Request {
    /// Starts the cluster. It carries the replica that holds the registry, and the input for the
    /// core.
    Start(Box<HostedReplica>, Box<Start>),
    /// Opens one of the program's replicas. It carries the replica's id, its I/O half, the input
    /// for the core, and the channel for the answer.
    Open(ReplicaId, Box<HostedReplica>, Input, OpenReply),
    /// A message for a replica.
    Replica(ReplicaId, Message),
    /// An input about leaderships, shards or the cluster's members.
    Cluster(ClusterInput),
    /// A barrier: the sender is dropped once the program can see the effects of all earlier
    /// requests.
    Flush(oneshot::Sender<()>),
}

impl From<(ReplicaId, Message)> for Request {
    fn from((id, message): (ReplicaId, Message)) -> Self {
        Self::Replica(id, message)
    }
}

impl From<ClusterInput> for Request {
    fn from(input: ClusterInput) -> Self {
        Self::Cluster(input)
    }
}

/// The event loop's state for replicas, leaders and shards.
pub(crate) struct Coordination {
    queue: mpsc::UnboundedReceiver<Request>,
    /// The requests that were taken from the queue, but aren't handled yet.
    taken: VecDeque<Request>,
    /// Inputs that are ready to be fed to the core.
    inputs: VecDeque<Input>,
    /// The running replicas, including the replica that holds the registry.
    replicas: VecMap<ReplicaId, Box<HostedReplica>>,
    /// The replicas that have had a message or an output in this turn of the loop.
    touched: BTreeSet<ReplicaId>,
    /// The caller that waits for a replica to be opened.
    opening: Option<(ReplicaId, OpenReply)>,
    /// Shows the members and the cluster to the program, until the cluster or the node has ended.
    publisher: Option<Publisher>,
    /// The barriers to release at the end of this turn; see [`Request::Flush`].
    flushes: Vec<oneshot::Sender<()>>,
    /// The tasks of stopped replicas that are still writing the reason to disk.
    stopping: Vec<JoinHandle<()>>,
    /// Why the voters have permanently excluded this node's disk, once they have reported that.
    exclusion: Option<ringwright_runtime::Ended>,
    /// The input that the core answers next.
    last_input: InputKind,
}

impl Coordination {
    pub(crate) fn new(queue: mpsc::UnboundedReceiver<Request>, publisher: Publisher) -> Self {
        Self {
            queue,
            taken: VecDeque::new(),
            inputs: VecDeque::new(),
            replicas: VecMap::new(),
            touched: BTreeSet::new(),
            opening: None,
            publisher: Some(publisher),
            flushes: Vec::new(),
            stopping: Vec::new(),
            exclusion: None,
            last_input: InputKind::Other,
        }
    }

    /// Turns requests into inputs.
    fn handle_requests(&mut self, core: Option<&Coordinator>) {
        while let Some(request) = self.taken.pop_front() {
            match request {
                Request::Start(hosted, start) => {
                    if let Some(publisher) = &mut self.publisher {
                        publisher.set_key(start.profile.key);
                    }
                    self.replicas.insert(ReplicaId::REGISTRY, hosted);
                    self.inputs.push_back(Input::Start(start));
                    // Later requests may need this replica, so they wait until the core has opened
                    // it.
                    break;
                }
                Request::Open(id, hosted, input, reply) => {
                    self.replicas.insert(id, hosted);
                    self.opening = Some((id, reply));
                    self.inputs.push_back(input);
                    // As above, later requests wait for the replica.
                    break;
                }
                Request::Replica(id, message) => {
                    // An unknown replica has ended or failed to open. Dropping the message closes
                    // its reply channel, from which the caller learns that.
                    if let Some(hosted) = self.replicas.get_mut(&id)
                        && let Some(core) = core
                    {
                        self.touched.insert(id);
                        let flow = hosted.on_message(message, core, &mut self.inputs);
                        self.end_if(id, flow);
                    }
                }
                Request::Cluster(input) => {
                    if let (ClusterInput::Key(key), Some(publisher)) = (&input, &mut self.publisher)
                    {
                        publisher.set_key(*key);
                    }
                    self.inputs.push_back(Input::Cluster(input));
                }
                Request::Flush(sender) => self.flushes.push(sender),
            }
        }
        for id in &self.touched {
            if let Some(hosted) = self.replicas.get_mut(id) {
                hosted.pass_requests(&mut self.inputs);
            }
        }
    }

    /// Handles the core's answer to the input that opens a replica.
    fn on_opened(&mut self, id: ReplicaId, result: Result<(), Rejected>) {
        if let Err(why) = &result
            && let Some(hosted) = self.replicas.remove(&id)
            && id == ReplicaId::REGISTRY
        {
            // Nobody waits for the answer to a start, so the log and later calls get the reason.
            hosted.announce_end(&Ended::Failed(format!("the cluster can't start: {why}")));
            self.publisher = None;
        }
        if let Some((_, reply)) = self.opening.take_if(|(opening, _)| *opening == id) {
            // The caller may be gone.
            let _ = reply.send(result);
        }
    }

    /// Closes a replica if `flow` is `Break`, which carries the reason unless the program has
    /// cancelled the opening.
    fn end_if(&mut self, id: ReplicaId, flow: ControlFlow<Option<Ended>>) {
        let Break(why) = flow else {
            return;
        };
        self.inputs.push_back(Input::Close(id));
        if let Some(hosted) = self.replicas.remove(&id)
            && let Some(why) = why
        {
            let exclusion = match why {
                Ended::Retired => Some(ringwright_runtime::Ended::Retired),
                Ended::ShutOut => Some(ringwright_runtime::Ended::ShutOut),
                _ => None,
            };
            // An exclusion from the cluster concerns the whole disk. Excluded nodes may still be a
            // majority of some replica's voters.
            if id == ReplicaId::REGISTRY && exclusion.is_some() {
                self.exclusion = exclusion;
                for other in self.replicas.values() {
                    other.announce_end_of_node(&why);
                }
            }
            hosted.announce_end(&why);
            if id == ReplicaId::REGISTRY {
                self.publisher = None;
            }
            self.stopping.retain(|task| !task.is_finished());
            self.stopping.push(host::spawn(hosted.record_end(why)));
        }
    }
}

impl CoordinationRunner for Coordination {
    fn has_work(&self) -> bool {
        !self.taken.is_empty() || !self.inputs.is_empty() || !self.touched.is_empty()
    }

    fn poll_work(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if !self.has_work() {
            let Poll::Ready(Some(request)) = self.queue.poll_recv(cx) else {
                return Poll::Pending;
            };
            self.taken.push_back(request);
        }
        Poll::Ready(())
    }

    fn take_requests(&mut self) {
        let arrived = std::iter::from_fn(|| self.queue.try_recv().ok());
        self.taken.extend(arrived.take(REQUESTS_MAX));
    }

    fn next_input(&mut self, node: &Stack) -> Option<Input> {
        if self.inputs.is_empty() {
            self.handle_requests(node.coordinator());
        }
        let input = self.inputs.pop_front()?;
        self.last_input = InputKind::of(&input);
        Some(input)
    }

    fn on_fed(&mut self, result: Result<(), Rejected>, node: &Stack) {
        let (input, core) = (self.last_input, node.coordinator());
        if let InputKind::Open(id) | InputKind::Commands(id) | InputKind::Replica(id) = input {
            self.touched.insert(id);
        }
        match input {
            InputKind::Open(id) => self.on_opened(id, result),
            InputKind::Commands(id) => {
                if result.is_ok()
                    && let Some(replica) = core.and_then(|core| core.replica(id))
                    && let Some(hosted) = self.replicas.get_mut(&id)
                {
                    hosted.on_commands_issued(replica.last_command());
                }
            }
            // The core only refuses other inputs after the node has left, when nothing matters any
            // more.
            InputKind::Replica(_) | InputKind::Other => {}
        }
    }

    fn on_output(&mut self, output: Output, node: &Stack) {
        let core = node.coordinator().expect("the output is the coordinator's");
        match output {
            Output::Replica(id, output) => {
                if let Some(hosted) = self.replicas.get_mut(&id) {
                    self.touched.insert(id);
                    let flow = hosted.on_output(output);
                    self.end_if(id, flow);
                }
            }
            Output::Report(id, report) => {
                if let Some(hosted) = self.replicas.get_mut(&id) {
                    self.touched.insert(id);
                    hosted.on_report(report, core);
                }
            }
            Output::SaveRegistry(registry) => {
                if let Some(hosted) = self.replicas.get_mut(&ReplicaId::REGISTRY) {
                    hosted.save_registry(registry);
                }
            }
            Output::Undecodable(count, Some(format)) => warn!(
                "{count} datagram(s) were dropped so far: a node writes format {format}, and this release of ringwright reads format {FORMAT}"
            ),
            Output::Undecodable(count, None) => {
                warn!("{count} datagram(s) about leases or replicas couldn't be decoded so far");
            }
            output => {
                if let Some(publisher) = &mut self.publisher {
                    publisher.on_output(output);
                }
            }
        }
    }

    fn flush(&mut self, node: &Stack) {
        let core = node.coordinator();
        while let Some(id) = self.touched.pop_first() {
            if let Some(hosted) = self.replicas.get_mut(&id)
                && let Some(core) = core
            {
                hosted.flush(core, &mut self.inputs);
            }
        }
        if let Some(publisher) = &mut self.publisher {
            publisher.flush(node);
        }
        // Dropping the senders releases the barriers. This comes last, so that their callers find
        // everything published.
        self.flushes.clear();
    }

    fn take_exclusion(&mut self) -> Option<ringwright_runtime::Ended> {
        self.exclusion.take()
    }

    fn finish(&mut self, why: ringwright_runtime::Ended) -> BoxFuture<'_, ()> {
        let why = Ended::of_node(why);
        for replica in self.replicas.values() {
            replica.announce_end_of_node(&why);
        }
        self.replicas.clear();
        self.publisher = None;
        Box::pin(async {
            for task in self.stopping.drain(..) {
                // The task has already logged any failure.
                let _ = task.await;
            }
        })
    }
}

/// What the loop has to remember about an input until the core has answered it.
#[derive(Clone, Copy)]
enum InputKind {
    /// The input opens this replica.
    Open(ReplicaId),
    /// The input has commands for this replica.
    Commands(ReplicaId),
    /// Any other input for this replica.
    Replica(ReplicaId),
    /// An input that concerns no replica.
    Other,
}

impl InputKind {
    fn of(input: &Input) -> Self {
        match input {
            Input::Start(_) => Self::Open(ReplicaId::REGISTRY),
            Input::Open(id, _) => Self::Open(*id),
            Input::Replica(id, ReplicaInput::Commands(_)) => Self::Commands(*id),
            Input::Replica(id, _) => Self::Replica(*id),
            Input::Close(_) | Input::Cluster(_) => Self::Other,
        }
    }
}

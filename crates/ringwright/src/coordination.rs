//! The event loop's part of replicas, leaders and shards: passes the program's requests to the sans-IO node, and carries out its outputs.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow::{self, Break};

use ringwright_map::VecMap;
use ringwright_node::Rejected;
use ringwright_node::coordination::{
    ClusterInput, Coordinator, Input, Output, ReplicaId, ReplicaInput,
};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tracing::warn;

use crate::cluster::Publisher;
use crate::error::Stopped;
use crate::host;
use crate::replica::{Hosted, Message};

/// The most requests that are taken in one turn of the event loop.
const REQUESTS_MAX: usize = 1024;

/// Gets the node's answer to an input that opens a replica.
type Opened = oneshot::Sender<Result<(), Rejected>>;

/// A request of the program, or the result of work that another task has done.
pub(crate) enum Request {
    /// Starts the cluster with this input, and with the registry's replica.
    Start(Box<Publisher>, Box<Hosted>, Input),
    /// Opens one of the program's replicas with this input.
    Open(ReplicaId, Box<Hosted>, Input, Opened),
    /// A message for a replica.
    Replica(ReplicaId, Message),
    /// An input for the cluster.
    Cluster(ClusterInput),
    /// The sender is dropped once the program can see the effects of all earlier inputs.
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

pub(crate) struct Coordination {
    /// The queue of requests.
    queue: mpsc::UnboundedReceiver<Request>,
    /// The requests that were taken from the queue, and aren't handled yet.
    taken: VecDeque<Request>,
    /// The inputs for the node.
    inputs: VecDeque<Input>,
    /// The replicas that run, the registry's included.
    replicas: VecMap<ReplicaId, Box<Hosted>>,
    /// The replicas that have had a message or an output in this turn.
    touched: BTreeSet<ReplicaId>,
    /// The caller that waits for a replica to be opened.
    opening: Option<(ReplicaId, Opened)>,
    /// Shows the cluster to the program, while the cluster runs.
    publisher: Option<Box<Publisher>>,
    /// See [`Request::Flush`].
    flushes: Vec<oneshot::Sender<()>>,
    /// The replicas that are recording why they have stopped.
    stopping: Vec<JoinHandle<()>>,
    /// True once the node's disk has turned out to be retired.
    pub(crate) is_retired: bool,
}

impl Coordination {
    pub(crate) fn new(queue: mpsc::UnboundedReceiver<Request>) -> Self {
        Self {
            queue,
            taken: VecDeque::new(),
            inputs: VecDeque::new(),
            replicas: VecMap::new(),
            touched: BTreeSet::new(),
            opening: None,
            publisher: None,
            flushes: Vec::new(),
            stopping: Vec::new(),
            is_retired: false,
        }
    }

    /// Returns true if a request waits, or a turn has to be ended.
    pub(crate) fn has_work(&self) -> bool {
        !self.taken.is_empty() || !self.inputs.is_empty() || !self.touched.is_empty()
    }

    /// Waits until there is work. Cancel safe.
    pub(crate) async fn wait(&mut self) {
        if !self.has_work() {
            match self.queue.recv().await {
                Some(request) => self.taken.push_back(request),
                None => std::future::pending().await,
            }
        }
    }

    /// Takes the requests that have arrived. Those for the same replica then share a message.
    pub(crate) fn take_requests(&mut self) {
        let arrived = std::iter::from_fn(|| self.queue.try_recv().ok());
        self.taken.extend(arrived.take(REQUESTS_MAX));
    }

    /// Returns the next input for the node. [`Coordination::on_fed`] must follow it.
    pub(crate) fn next_input(&mut self, core: Option<&Coordinator>) -> Option<Input> {
        if self.inputs.is_empty() {
            self.handle_requests(core);
        }
        self.inputs.pop_front()
    }

    /// Turns requests into inputs. It stops after a request that opens a replica, as later requests may need that replica.
    fn handle_requests(&mut self, core: Option<&Coordinator>) {
        while let Some(request) = self.taken.pop_front() {
            match request {
                Request::Start(publisher, hosted, input) => {
                    self.publisher = Some(publisher);
                    self.replicas.insert(ReplicaId::REGISTRY, hosted);
                    self.inputs.push_back(input);
                    break;
                }
                Request::Open(id, hosted, input, reply) => {
                    self.replicas.insert(id, hosted);
                    self.opening = Some((id, reply));
                    self.inputs.push_back(input);
                    break;
                }
                Request::Replica(id, message) => {
                    if let Some((hosted, core)) = self.replicas.get_mut(&id).zip(core) {
                        self.touched.insert(id);
                        let flow = hosted.on_message(message, core, &mut self.inputs);
                        self.end_if(id, flow);
                    }
                }
                Request::Cluster(input) => self.inputs.push_back(Input::Cluster(input)),
                Request::Flush(sender) => self.flushes.push(sender),
            }
        }
        for id in &self.touched {
            if let Some(hosted) = self.replicas.get_mut(id) {
                hosted.pass_requests(&mut self.inputs);
            }
        }
    }

    /// The node has taken or refused an input.
    pub(crate) fn on_fed(
        &mut self,
        fed: Fed,
        result: Result<(), Rejected>,
        core: Option<&Coordinator>,
    ) {
        if let Fed::Open(id) | Fed::Commands(id) | Fed::Replica(id) = fed {
            self.touched.insert(id);
        }
        match fed {
            Fed::Open(id) => {
                if result.is_err() {
                    self.replicas.remove(&id);
                    self.publisher.take_if(|_| id == ReplicaId::REGISTRY);
                }
                // The caller may be gone.
                let _ = self
                    .opening
                    .take_if(|it| it.0 == id)
                    .map(|(_, reply)| reply.send(result));
            }
            Fed::Commands(id) => {
                let replica = core
                    .and_then(|core| core.replica(id))
                    .filter(|_| result.is_ok());
                if let Some((hosted, replica)) = self.replicas.get_mut(&id).zip(replica) {
                    hosted.on_commands_issued(replica.last_command());
                }
            }
            // The node only refuses other inputs once it has left.
            Fed::Replica(_) | Fed::Other => {}
        }
    }

    /// Ends a replica if `flow` says so.
    fn end_if(&mut self, id: ReplicaId, flow: ControlFlow<Option<Stopped>>) {
        let Break(why) = flow else {
            return;
        };
        self.inputs.push_back(Input::Close(id));
        if let Some((hosted, why)) = self.replicas.remove(&id).zip(why) {
            if id == ReplicaId::REGISTRY && why == Stopped::Retired {
                self.is_retired = true;
                for other in self.replicas.values() {
                    other.announce_retirement();
                }
            }
            hosted.announce_end(&why);
            self.publisher.take_if(|_| id == ReplicaId::REGISTRY);
            self.stopping.retain(|task| !task.is_finished());
            self.stopping.push(host::spawn(hosted.record_end(why)));
        }
    }

    /// Carries out an output of the node.
    pub(crate) fn on_output(&mut self, output: Output, core: &Coordinator) {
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
            Output::Undecodable(count) => warn!(
                "{count} datagram(s) about leases or replicas couldn't be decoded so far: does a node run another version?"
            ),
            output => {
                if let Some(publisher) = &mut self.publisher {
                    publisher.on_output(output);
                }
            }
        }
    }

    /// Ends a turn in which all outputs were carried out. There may be new inputs afterwards.
    pub(crate) fn flush(&mut self, core: Option<&Coordinator>) {
        while let Some(id) = self.touched.pop_first() {
            if let Some((hosted, core)) = self.replicas.get_mut(&id).zip(core) {
                hosted.flush(core, &mut self.inputs);
            }
        }
        if let Some(publisher) = &mut self.publisher {
            publisher.flush();
        }
        self.flushes.clear();
    }

    /// Ends all replicas and terms, because the node has ended.
    pub(crate) async fn finish(&mut self) {
        self.replicas.clear();
        self.publisher = None;
        for task in self.stopping.drain(..) {
            // The task has logged its reason already.
            let _ = task.await;
        }
    }
}

/// What has to be remembered of an input until the node has answered it.
#[derive(Clone, Copy)]
pub(crate) enum Fed {
    /// It opens this replica.
    Open(ReplicaId),
    /// It has commands for this replica.
    Commands(ReplicaId),
    /// It is another input for this replica.
    Replica(ReplicaId),
    /// It is for no replica.
    Other,
}

impl Fed {
    pub(crate) fn of(input: &Input) -> Self {
        match input {
            Input::Start(_) => Self::Open(ReplicaId::REGISTRY),
            Input::Open(id, _) => Self::Open(*id),
            Input::Replica(id, ReplicaInput::Commands(_)) => Self::Commands(*id),
            Input::Replica(id, _) => Self::Replica(*id),
            Input::Close(_) | Input::Cluster(_) => Self::Other,
        }
    }
}

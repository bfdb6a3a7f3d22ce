//! Carries out the outputs of the sans-IO node's supervisor in the event loop: it updates guards,
//! and runs the agents on the program's runtime.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use ringwright_node::{
    Constraint, Event, Input, InputError, Instant, Node, Outcome, Output, Quorum, Resource, Task,
    TaskId,
};
use ringwright_runtime::clock::Clock;
use ringwright_runtime::observer::ResourceChange as Change;
use ringwright_runtime::{BoxFuture, Program, host, observer};
use ringwright_totem::NodeId;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tracing::warn;

use super::Declared;
use super::agent::{Call, FenceCallback, Result, SharedAgent};
use super::guard::{Lease, ResourceGuard};

/// How many messages may wait for the event loop before their senders have to wait.
const MESSAGES_MAX: usize = 64;

/// A message from the program's runtime to the event loop.
pub(crate) enum Message {
    /// A task has ended.
    Done(TaskId, Outcome),
    /// The program begins or ends standby, and waits for the answer.
    Standby(bool, oneshot::Sender<()>),
    /// The program adds a resource with its constraints, whose agent is to run on this runtime.
    Add(Box<(Resource, Vec<Constraint>)>, SharedAgent, Handle, Reply),
    /// The program withdraws the resource with this name, and waits until it has stopped.
    Withdraw(String, Reply),
}

type Reply = oneshot::Sender<Result<(), InputError>>;

/// A call of an agent, with the id and the timeout of its task.
type Order = (TaskId, Call, Duration);

/// The event loop's state for the program's resources.
pub(super) struct Runner {
    me: NodeId,
    /// The queue to each agent's task, by the resource's name. It never has more than one order.
    agents: BTreeMap<String, mpsc::UnboundedSender<Order>>,
    /// The floating addresses of a simulated machine, by their names. Empty on a real machine.
    simulated_addresses: BTreeMap<String, IpAddr>,
    /// The program's function for fencing.
    fence: Option<FenceCallback>,
    runtime: Handle,
    /// The cluster's name, whether it can fence, and its rule for quorum, which a search has to
    /// know.
    cluster: (String, bool, Quorum),
    /// The withdrawn resources that may still run, each with the caller that waits for its stop.
    withdrawn: Vec<(String, Reply)>,
    /// The leases that haven't been ended, by the resource's name.
    leases: BTreeMap<String, Arc<Lease>>,
    /// True while the node is on standby, and has stopped all its resources.
    is_on_standby: bool,
    /// The callers of `set_standby`, each with its argument.
    callers: Vec<(bool, oneshot::Sender<()>)>,
    pub(super) sender: mpsc::Sender<Message>,
    /// The messages from the program's runtime.
    messages: mpsc::Receiver<Message>,
    /// The message that has woken the event loop.
    received: Option<Message>,
}

impl Runner {
    /// Starts a task for each agent on the current runtime.
    pub(super) fn new(me: NodeId, cluster: &str, quorum: Quorum, declared: &Declared) -> Self {
        let mut simulated_addresses = BTreeMap::new();
        if let Some(machine) = host::simulated() {
            for (name, address) in declared.declaration.addresses() {
                machine.hold_address(address, Duration::ZERO);
                simulated_addresses.insert(name.to_owned(), address);
            }
        }
        let (sender, messages) = mpsc::channel(MESSAGES_MAX);
        let mut runner = Self {
            me,
            is_on_standby: false,
            agents: BTreeMap::new(),
            simulated_addresses,
            fence: declared.fence.clone(),
            runtime: Handle::current(),
            cluster: (cluster.into(), declared.declaration.can_fence, quorum),
            withdrawn: Vec::new(),
            leases: BTreeMap::new(),
            callers: Vec::new(),
            sender,
            messages,
            received: None,
        };
        for resource in &declared.declaration.resources {
            runner.add(resource, declared.agents.get(resource.name()).cloned());
        }
        runner
    }

    /// Starts the task of a resource's agent on the current runtime. An address has no agent.
    fn add(&mut self, resource: &Resource, agent: Option<SharedAgent>) {
        let (name, (cluster, can_fence, quorum)) = (resource.name(), &self.cluster);
        let accepts_two_holders = *quorum == Quorum::two_node_accepting_two_holders();
        let declared = Change::Declared {
            cluster,
            is_leased: resource.is_leased(),
            accepts_two_holders,
            fails_over_slowly: accepts_two_holders || *can_fence,
        };
        tell(name, declared);
        if let Some(agent) = agent {
            let (queue, orders) = mpsc::unbounded_channel();
            host::spawn(serve(name.into(), agent, orders, self.sender.clone()));
            self.agents.insert(name.into(), queue);
        }
    }

    /// Drops the agents of the withdrawn resources that have stopped, and answers their callers.
    fn finish_withdrawals(&mut self, node: &Node) {
        let has_stopped = |(name, _): &mut (String, Reply)| !node.may_run(name);
        for (name, reply) in self.withdrawn.extract_if(.., has_stopped) {
            self.agents.remove(&name);
            tell(&name, Change::Withdrawn);
            // The caller may be gone.
            let _ = reply.send(Ok(()));
        }
    }

    fn on_message(&mut self, clock: Clock, message: Message, node: &mut Node) {
        match message {
            Message::Done(id, outcome) => {
                node.handle_input(clock.now(), Input::Done { id, outcome })
                    .expect("each task is answered once");
            }
            Message::Standby(is_on, reply) => {
                node.handle_input(clock.now(), Input::Standby(is_on))
                    .expect("the node has resources");
                // The calls with the opposite argument have been reversed, so what they wait for
                // will never come.
                self.answer_callers(!is_on);
                self.callers.push((is_on, reply));
            }
            Message::Add(declared, agent, runtime, reply) => {
                // A resource of the same name may just have been withdrawn. Its agent has to go
                // first, or the new agent would be removed in its place.
                self.finish_withdrawals(node);
                let (resource, constraints) = *declared;
                let input = Input::Declare(resource.clone(), constraints);
                let result = node.handle_input(clock.now(), input);
                if result.is_ok() {
                    let _entered = runtime.enter();
                    self.add(&resource, Some(agent));
                }
                // The caller may be gone.
                let _ = reply.send(result);
            }
            Message::Withdraw(name, reply) => {
                match node.handle_input(clock.now(), Input::Withdraw(&name)) {
                    Ok(()) => self.withdrawn.push((name, reply)),
                    refusal => drop(reply.send(refusal)),
                }
            }
        }
    }

    /// Answers the calls of `set_standby` with this argument, and forgets the callers that are
    /// gone.
    fn answer_callers(&mut self, is_on: bool) {
        for (_, reply) in self
            .callers
            .extract_if(.., |(wanted, reply)| *wanted == is_on || reply.is_closed())
        {
            let _ = reply.send(());
        }
    }

    fn on_lease(&mut self, clock: Clock, resource: String, until: Instant, node: &mut Node) {
        let until = if until == Instant::MAX {
            Duration::MAX
        } else {
            until.since(Instant::ZERO)
        };
        let Some(lease) = self.leases.get(&resource) else {
            self.tell_simulation(clock, &resource, until);
            self.leases
                .insert(resource, Arc::new(Lease::new(clock, until)));
            return;
        };
        let was_valid = lease.set_end(until);
        if was_valid {
            self.tell_simulation(clock, &resource, until);
        }
        if until.is_zero() {
            self.leases.remove(&resource);
        } else if !was_valid {
            // The process was paused between the supervisor's decision and this renewal.
            node.end_leases(Some(&resource));
        }
    }

    /// Tells a simulated machine that a resource's lease now ends at `until`, on the node's clock.
    fn tell_simulation(&self, clock: Clock, resource: &str, until: Duration) {
        // An unleased resource has no end of its lease.
        let Some(machine) = host::simulated().filter(|_| until != Duration::MAX) else {
            return;
        };
        let time = clock.after(until) - tokio::time::Instant::now();
        if let Some(&address) = self.simulated_addresses.get(resource) {
            machine.hold_address(address, time);
        }
        tell(resource, Change::Lease(time));
    }

    fn run(&mut self, clock: Clock, id: TaskId, task: Task, limit: Duration, node: &mut Node) {
        let (call, resource) = match task {
            Task::Start { resource, token } => (
                Call::Start(ResourceGuard {
                    token,
                    lease: self.leases[&resource].clone(),
                }),
                resource,
            ),
            Task::Stop { resource } => {
                if let Some(lease) = self.leases.get(&resource) {
                    lease.begin_stop();
                }
                (Call::Stop, resource)
            }
            Task::Monitor { resource } => (Call::Monitor, resource),
            Task::Fence { node } => return self.fence(id, node, limit),
        };
        match &call {
            Call::Start(guard) => tell_ownership(&resource, Some(guard.token)),
            Call::Stop => tell_ownership(&resource, None),
            Call::Monitor => {}
        }
        let is_stop = matches!(call, Call::Stop);
        let outcome = match self
            .agents
            .get(&resource)
            .map(|queue| queue.send((id, call, limit)))
        {
            Some(Ok(())) => return,
            Some(Err(_)) => Outcome::Failed("the program's runtime has shut down".into()),
            // A simulated floating address has no agent, and nothing to do.
            None => {
                tell(
                    &resource,
                    if is_stop {
                        Change::Stopped
                    } else {
                        Change::Running
                    },
                );
                Outcome::Ok
            }
        };
        self.on_message(clock, Message::Done(id, outcome), node);
    }

    fn fence(&self, id: TaskId, node: NodeId, limit: Duration) {
        let (fence, sender) = (
            self.fence.clone().expect("the declaration has fencing"),
            self.sender.clone(),
        );
        let _entered = self.runtime.enter();
        host::spawn(async move {
            observer::tell(observer::Event::Fencing(node.0, None));
            let outcome = attempt(
                Box::pin(async move { fence(node).await.map(|()| true) }),
                limit,
            )
            .await;
            let result = match &outcome {
                Outcome::Failed(why) => Err(why.as_str()),
                _ => Ok(()),
            };
            observer::tell(observer::Event::Fencing(node.0, Some(result)));
            // The node may have ended.
            let _ = sender.send(Message::Done(id, outcome)).await;
        });
    }
}

impl Program for Runner {
    fn poll_work(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.received.is_none() {
            self.received = std::task::ready!(self.messages.poll_recv(cx));
        }
        Poll::Ready(())
    }

    fn pass_input(&mut self, clock: Clock, node: &mut Node) -> bool {
        let Some(message) = self
            .received
            .take()
            .or_else(|| self.messages.try_recv().ok())
        else {
            self.answer_callers(self.is_on_standby);
            self.finish_withdrawals(node);
            return false;
        };
        self.on_message(clock, message, node);
        true
    }

    fn on_output(&mut self, clock: Clock, output: Output, node: &mut Node) {
        match output {
            Output::Lease { resource, until } => self.on_lease(clock, resource, until, node),
            Output::Run { id, task, timeout } => self.run(clock, id, task, timeout, node),
            Output::Event(Event::Placement(placement)) => {
                self.is_on_standby = placement.standby.contains(&self.me);
                observer::tell(observer::Event::Standby(self.is_on_standby));
            }
            Output::Event(Event::Peers(list)) => self.cluster.2 = list.quorum,
            _ => {}
        }
    }
}

/// The node has ended, or its thread has panicked, so all guards end.
impl Drop for Runner {
    fn drop(&mut self) {
        for lease in self.leases.values() {
            lease.set_end(Duration::ZERO);
        }
        for resource in self.agents.keys().chain(self.simulated_addresses.keys()) {
            tell(resource, Change::Withdrawn);
        }
    }
}

/// Tells a search how a resource has changed.
fn tell(resource: &str, change: Change<'_>) {
    observer::tell(observer::Event::Resource(resource, change));
}

/// Tells a search that a resource starts with this fencing token, or stops.
fn tell_ownership(resource: &str, token: Option<u64>) {
    observer::tell(observer::Event::Ownership {
        group: &format!("resource {resource}"),
        key: &[],
        token,
    });
}

/// Makes the calls of one agent, until the node has ended.
async fn serve(
    name: String,
    agent: SharedAgent,
    mut orders: mpsc::UnboundedReceiver<Order>,
    results: mpsc::Sender<Message>,
) {
    let make = async |call, limit| {
        let (agent, is_stop) = (agent.clone(), matches!(call, Call::Stop));
        match call {
            Call::Start(_) => tell(&name, Change::Starting),
            Call::Stop => tell(&name, Change::Stopping),
            Call::Monitor => {}
        }
        let outcome = attempt(
            Box::pin(async move { agent.lock().await.call(call).await }),
            limit,
        )
        .await;
        match &outcome {
            // The resource manager logs other failures, but doesn't see every stop.
            Outcome::Failed(why) if is_stop => warn!("{name}: its stop has failed: {why}"),
            Outcome::Failed(why) => tell(&name, Change::Failed(why)),
            Outcome::Ok if !is_stop => tell(&name, Change::Running),
            _ => tell(&name, Change::Stopped),
        }
        outcome
    };
    let mut stop_limit = None;
    while let Some((id, call, limit)) = orders.recv().await {
        match call {
            Call::Start(_) => stop_limit = Some(limit),
            Call::Stop => stop_limit = None,
            Call::Monitor => {}
        }
        // The node may have ended.
        let _ = results
            .send(Message::Done(id, make(call, limit).await))
            .await;
    }
    // The node has ended while the resource was started, so no order to stop will come.
    if let Some(limit) = stop_limit {
        make(Call::Stop, limit).await;
    }
}

/// Runs the program's code in a task of its own, so that a panic becomes a failure. Returns once
/// that task is gone.
async fn attempt(work: BoxFuture<'static, Result<bool>>, limit: Duration) -> Outcome {
    let task = host::spawn(async move {
        match timeout(limit, work).await {
            Ok(Ok(true)) => Outcome::Ok,
            Ok(Ok(false)) => Outcome::NotRunning,
            Ok(Err(error)) => Outcome::Failed(error.to_string()),
            Err(_) => Outcome::Failed(format!("it took longer than {limit:?}")),
        }
    });
    task.await
        .unwrap_or_else(|error| Outcome::Failed(error.to_string()))
}

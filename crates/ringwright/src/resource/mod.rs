//! Resources: things that the cluster keeps running on exactly one node, placed by Pacemaker's
//! rules. This module needs the feature `resources`.
//!
//! Implement [`Agent`], and give it to [`Builder::resource`] on every node. [`Builder::constraint`]
//! says where resources belong, and [`Builder::quorum`] which nodes may run them after a split. A
//! running node has [`Node::watch_placement`], [`Node::why`], [`Node::set_standby`],
//! [`Node::set_score`], [`Node::clean_up`], [`Node::add_resource`] and [`Node::withdraw_resource`].
//!
//! This program needs the feature `floating-address`. It runs on two hosts, and keeps a worker
//! beside a floating address:
//!
#![cfg_attr(feature = "floating-address", doc = "```no_run")]
#![cfg_attr(not(feature = "floating-address"), doc = "```ignore")]
#![doc = include_str!("../../examples/failover.rs")]
#![doc = "```"]
//!
//! # How long a failover takes
//!
//! After a host has died or been cut off, with the default timers, in simulation:
//!
//! | cluster | the resources run elsewhere after |
//! |---|---|
//! | three or more nodes, or two and a witness, with only leased resources | 0.5 s |
//! | two nodes and a tie breaker | 2.5 s |
//! | two nodes that accept two holders | 7.5 s |
//! | two nodes with fencing | 13 s, or 18 s if the first node is lost, and the time that fencing takes |
//! | three nodes, a resource that isn't leased | 16 s, and the time that fencing takes |
//!
//! [`Builder::token_timeout`] shortens the long times. [`Node::shutdown`] and [`Node::set_standby`]
//! wait for no timer.
//!
//! After a node has stalled or been cut off, its leases grow for
//! about a minute, to at most 2 s more than in a patient ring, which is about 10 s for three nodes.
//!
//! If the remaining majority needs a node that hadn't finished joining when the holder was lost,
//! the failover takes up to 15 s. That node may come from a ring on which the lease was longer.
//!
//! If a cluster starts while a node other than a witness is missing, the first resources start
//! after about 15 s. The missing node may hold leases of which the others know nothing, so they
//! wait for the longest possible lease.

mod address;
mod agent;
mod guard;
mod runner;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::{fmt, io};

use ringwright_node::Input;
use ringwright_node::unstable::{Agreement, Declaration, Supervisor, explain};
#[doc(inline)]
pub use ringwright_node::{Constraint, Explanation, Failure, Placement, Resource, Score};
use ringwright_runtime::{Launch, StartError, Store, host, watch};
use ringwright_totem::NodeId;
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinSet;
use tracing::Instrument;

use crate::{Builder, CallError, Ended, InputError, Node};
use address::Addresses;
pub use agent::{Agent, Result};
use agent::{FenceCallback, SharedAgent};
pub use guard::ResourceGuard;
pub(crate) use runner::Message;
use runner::Runner;

/// What a [`Builder`] has been told about resources.
#[derive(Clone, Default)]
pub(crate) struct Declared {
    /// The resources and constraints.
    declaration: Declaration,
    /// The agent of each resource, by the resource's name. Floating addresses have none.
    agents: BTreeMap<String, SharedAgent>,
    /// See [`Builder::fencing`].
    fence: Option<FenceCallback>,
}

impl fmt::Debug for Declared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.declaration.fmt(f)
    }
}

impl Declared {
    pub(crate) fn is_empty(&self) -> bool {
        self.declaration.is_empty()
    }

    /// Checks the declaration and the host. The agents will run on `runtime`.
    pub(crate) async fn prepare(
        &self,
        cluster: &str,
        agreement: &Agreement,
        runtime: &tokio::runtime::Handle,
    ) -> Result<Prepared, String> {
        let mut supervisor = Supervisor::new(agreement, self.declaration.clone())?;
        // A witness has dropped the builder's resources.
        let mut own = self.clone();
        own.declaration = supervisor.declaration().clone();
        let mut addresses = Addresses::default();
        let list = agreement.peer_list();
        // A simulated machine has no kernel to hold addresses, so there the runner handles them
        // like resources without an agent.
        if own.declaration.addresses().next().is_some() && host::simulated().is_none() {
            supervisor.leave_addresses_to_caller();
            let ip = |text: &String| Some(text.parse::<SocketAddr>().ok()?.ip());
            let hosts = list
                .peers
                .values()
                .filter_map(|peer| ip(peer.address.as_ref()?));
            let hosts = hosts.collect();
            addresses = host::on_disk(|| Addresses::open(hosts))
                .await
                .flatten()
                .map_err(|why| format!("no floating address is possible: {why}"))?;
        }
        let _entered = runtime.enter();
        Ok(Prepared {
            runner: Runner::new(agreement.me(), cluster, list.quorum, &own),
            supervisor,
            addresses,
        })
    }
}

/// The checked resources of a node that is about to start.
pub(crate) struct Prepared {
    /// Decides which tasks to run.
    supervisor: Supervisor,
    /// Runs the program's own resources.
    runner: Runner,
    /// Holds the floating addresses.
    addresses: Addresses,
}

impl Prepared {
    /// Adds the resources to an event loop, and starts that loop with `start`. `tasks` gets the
    /// task that watches the interfaces of floating addresses.
    pub(crate) fn start(
        self,
        launch: Launch,
        start: impl FnOnce(Launch) -> Result<Node, StartError>,
        tasks: &mut JoinSet<()>,
    ) -> Result<Node, StartError> {
        // The settings have no secret for revocations. A kernel that confirms a revocation has only
        // silenced its addresses, but the other nodes would then stop waiting for the guards of
        // this process too.
        let settings = (self.supervisor.manager_settings())
            .with_unix_at_zero(host::since_1970().as_secs())
            .with_exact_leases(self.addresses.are_exact());
        let (runner, has_addresses) = (Some(self.runner.sender.clone()), self.addresses.is_open());
        let program = Box::new(self.runner);
        let node = start(launch.with_program(self.supervisor, settings, self.addresses, program))?;
        if has_addresses {
            tasks.spawn(Addresses::watch_interfaces(node.runtime.clone()).in_current_span());
        }
        Ok(Node { runner, ..node })
    }
}

/// Refuses a ring sequence that is too high for fencing tokens, which only hold 32 bits of it. Its
/// file has corosync's format, without a checksum, and all peers would adopt its number.
pub(crate) fn check_ring_sequence(me: NodeId, store: &mut impl Store) -> Result<(), StartError> {
    if store.load().map_err(StartError::Store)?.ring_seq <= u64::from(u32::MAX / 2) {
        return Ok(());
    }
    let why = format!(
        "ringid_{me} has an implausible number: move that file away, and start while the other nodes run"
    );
    let error = io::Error::new(io::ErrorKind::InvalidData, why);
    Err(StartError::Store(error))
}

impl<K> Builder<K> {
    /// Adds a resource, and the agent that starts, stops and monitors it on this node. The module
    /// [`resource`](crate::resource) has an example. Clones of this builder share the agent.
    ///
    /// [`Builder::start`] checks all resources and constraints. It fails with the name of the first
    /// invalid item, before the other nodes have noticed anything.
    pub fn resource(mut self, resource: Resource, agent: impl Agent) -> Self {
        self.settings
            .resources
            .agents
            .insert(resource.name().into(), Arc::new(Mutex::new(agent)));
        self.settings.resources.declaration.resources.push(resource);
        self
    }

    /// Adds a leased resource that is an IP address, such as `192.0.2.7/24` or `2001:db8::7`. Its
    /// node adds the address to the interface that leads to the address's network, and announces
    /// it. The kernel silences the address when its lease ends, even if the process is dead or
    /// paused. This needs the feature `floating-address`.
    ///
    /// [`Builder::start`] fails unless the process runs on Linux, with `CAP_NET_ADMIN` and
    /// `CAP_NET_RAW`. It creates `nf_tables` tables called `ringwright`, so only one such node or
    /// daemon may run in a network namespace. Without `nf_tables`, all leases last seconds.
    ///
    /// If the address's interface has had no carrier for 2 s, the address moves, unless it can run
    /// nowhere else. A host without a carrier takes nothing over, even if it has quorum. A start
    /// fails while another host answers for the address, and is retried after growing pauses.
    /// Errors may name parameters of Pacemaker's `IPaddr2`, which only the daemon can set.
    ///
    /// Under `ringwright-turmoil`, on any system, the sockets of its module `net` reach the holder.
    #[cfg(feature = "floating-address")]
    pub fn floating_address(mut self, name: &str, address: &str) -> Self {
        self.settings
            .resources
            .declaration
            .resources
            .push(ringwright_node::unstable::floating_address(name, address));
        self
    }

    /// Adds a constraint on the resources.
    pub fn constraint(mut self, constraint: Constraint) -> Self {
        self.settings
            .resources
            .declaration
            .constraints
            .push(constraint);
        self
    }

    /// Sets the function that *fences* the node with a given id: it switches that node's machine
    /// off or resets it, for example through a cloud's API. It must return `Ok` only once nothing
    /// runs there any more. An error, or no answer within a minute, is retried.
    ///
    /// Every node that disappears without [leaving](Node::shutdown) is fenced, unless it returns
    /// within some seconds. So is a node that hasn't appeared 20 s after the others have gained
    /// quorum, and a node that can't stop an [unleased](Resource::unleased) resource.
    pub fn fencing<F: Future<Output = Result> + Send + 'static>(
        mut self,
        fence: impl Fn(NodeId) -> F + Send + Sync + 'static,
    ) -> Self {
        self.settings.resources.fence = Some(Arc::new(move |node| Box::pin(fence(node))));
        self.settings.resources.declaration.can_fence = true;
        self
    }
}

impl Node {
    /// Returns a channel that shows where the resources run. It closes when the node ends. On a
    /// node without resources, the placement stays empty.
    #[must_use]
    pub fn watch_placement(&self) -> watch::Receiver<Placement> {
        self.runtime.news().placement.clone()
    }

    /// Explains why a resource is where it is, or runs nowhere. Returns `None` if neither this node
    /// nor the cluster has such a resource. This runs the scheduler on the node's thread. Cancel
    /// safe.
    ///
    /// # Errors
    /// If the node has ended.
    pub async fn why(&self, resource: &str) -> Result<Option<Explanation>, Ended> {
        let (placement, name) = (self.watch_placement(), resource.to_owned());
        self.runtime
            .until(|_| true)
            .await
            .map_err(Ended::of_request)?;
        let found = self
            .runtime
            .query(move |node| explain(node, &placement.borrow(), &name));
        found.await.map_err(Ended::of_request)
    }

    /// With `true`, moves all resources away from this node, and returns once they have stopped
    /// here. The node goes on voting, and keeps its leaderships and shards. Standby lasts until a
    /// call with `false`, or until the node restarts.
    ///
    /// The call needs no quorum. It also returns when another call reverses it. If the future is
    /// dropped, the request may stay in force.
    ///
    /// # Errors
    /// If the node has ended.
    pub async fn set_standby(&self, is_on: bool) -> Result<(), Ended> {
        // A node without resources has nothing to move.
        let result = self.ask_runner(|reply| Message::Standby(is_on, reply));
        result.await.map(drop)
    }

    /// Adds a resource to this node's declaration, with constraints that name it. The agent runs on
    /// the caller's runtime. The call returns before the resource has started, and the resource
    /// only runs on nodes that add it too. It lasts until this node restarts.
    ///
    /// If the future is dropped, the resource is added completely or not at all.
    ///
    /// # Errors
    /// [`InputError::Invalid`] for what [`Builder::start`] would refuse, and on a witness.
    /// [`InputError::NoResources`] on a node with replication that was started without resources
    /// and without a rule for quorum.
    pub async fn add_resource(
        &self,
        resource: Resource,
        agent: impl Agent,
        constraints: impl IntoIterator<Item = Constraint>,
    ) -> Result<(), CallError<InputError>> {
        let (constraints, agent) = (Vec::from_iter(constraints), Arc::new(Mutex::new(agent)));
        let runtime = tokio::runtime::Handle::current();
        let declared = Box::new((resource, constraints));
        let result = self.ask_runner(|reply| Message::Add(declared, agent, runtime, reply));
        let result = result.await?.unwrap_or(Err(InputError::NoResources));
        result.map_err(CallError::Refused)
    }

    /// Takes a resource out of this node's declaration, with all constraints that name it. If it
    /// runs here, it moves to a node that still declares it. The call returns once the resource has
    /// stopped here, and then drops its agent.
    ///
    /// If the future is dropped, the resource is withdrawn completely or not at all.
    ///
    /// # Errors
    /// [`InputError::Invalid`] if this node doesn't declare the resource.
    pub async fn withdraw_resource(&self, name: &str) -> Result<(), CallError<InputError>> {
        let result = self.ask_runner(|reply| Message::Withdraw(name.into(), reply));
        let result = result.await?.unwrap_or(Err(InputError::NoResources));
        result.map_err(CallError::Refused)
    }

    /// Sets a present node's score for a resource, until that node leaves or restarts. The score is
    /// added to those of the constraints and to the stickiness, and the call returns at once.
    ///
    /// ```no_run
    /// use ringwright::resource::Score;
    ///
    /// # async fn run(node: ringwright::Node, lag: i32) -> ringwright::resource::Result {
    /// node.set_score("database", node.me(), Score(-lag)).await?; // the copy that lags least wins
    /// node.set_score("database", 2, Score::INFINITY).await?; // moves it to node 2 by hand
    /// node.set_score("database", 2, Score(0)).await?; // takes that back
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The score only ranks the nodes. Unlike in Pacemaker, a resource whose scores are all
    /// negative still runs, and only `-Score::INFINITY` bans it from a node. Cancel safe.
    ///
    /// # Errors
    /// [`InputError::Invalid`] for an unknown resource or a score out of range, and
    /// [`InputError::UnknownNode`] for an absent node.
    pub async fn set_score(
        &self,
        resource: &str,
        node: impl Into<NodeId>,
        score: Score,
    ) -> Result<(), CallError<InputError>> {
        let (name, node) = (resource.to_owned(), node.into());
        let result = self.call(move |core, now| {
            let resource = &name;
            core.handle_input(
                now,
                Input::Score {
                    resource,
                    node,
                    score,
                },
            )
        });
        result.await?.map_err(CallError::Refused)
    }

    /// Forgets a resource's [failures](Placement::failures) on all present nodes, so that it may
    /// return to them at once. Call it after a repair. It returns at once. Cancel safe.
    ///
    /// # Errors
    /// [`InputError::Invalid`] for an unknown resource, and [`InputError::NoQuorum`].
    pub async fn clean_up(&self, resource: &str) -> Result<(), CallError<InputError>> {
        let name = resource.to_owned();
        let result = self.call(move |core, now| core.handle_input(now, Input::Cleanup(&name)));
        result.await?.map_err(CallError::Refused)
    }

    /// Sends a message to the runner, and waits for its answer; `None` if there is no runner.
    async fn ask_runner<T>(
        &self,
        message: impl FnOnce(oneshot::Sender<T>) -> Message,
    ) -> Result<Option<T>, Ended> {
        let Some(queue) = &self.runner else {
            return Ok(None);
        };
        let (reply, answer) = oneshot::channel();
        // If the event loop is gone, so is the sender of the answer.
        let _ = queue.send(message(reply)).await;
        match answer.await {
            Ok(answer) => Ok(Some(answer)),
            Err(_) => Err(self.ended().await),
        }
    }
}

//! Resources: things that the cluster keeps running on exactly one node, placed by Pacemaker's rules. This module needs the feature
//! `resources`.
//!
//! Implement [`Agent`], and give it to [`Builder::resource`] on every node. [`Builder::constraint`] says where resources belong, and
//! [`Builder::quorum`] which nodes may run them after a split. A running node has [`Node::watch_placement`], [`Node::why`] and
//! [`Node::set_standby`].
//!
//! This program needs the feature `floating-address`. It runs on two hosts, and keeps a worker beside a floating address:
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
//! | three or more nodes, all resources leased | 0.5 s |
//! | two nodes and a tie breaker | 2.5 s |
//! | two nodes that accept two holders | 7.5 s |
//! | two nodes with fencing | 13 s, or 18 s if the first node is lost, and the time that fencing takes |
//! | three nodes, a resource that isn't leased | 16 s, and the time that fencing takes |
//!
//! [`Builder::token_timeout`] shortens the long times. [`Node::shutdown`] and [`Node::set_standby`]
//! wait for no timer.
//!
//! Two things make a failover slower. After a node has stalled or been cut off, its leases grow for
//! about a minute, to at most 2 s more than in a patient ring, which is about 10 s for three nodes.
//! And a member that declares no resources at all confirms no leases, so with such a third node a
//! failover takes about 9 s. Give that node the same resources, with a location of
//! `-Score::INFINITY`.
//!
//! If a cluster starts while a node is missing, the first resources start after about 15 s. The missing node may hold leases of which the
//! others know nothing, so they wait for the longest possible lease.

mod address;
mod agent;
mod guard;
mod runner;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::{fmt, io};

use ringwright_map::VecMap;
use ringwright_node::unstable::manager::Settings;
use ringwright_node::unstable::{Declaration, Supervisor, explain};
#[doc(inline)]
pub use ringwright_node::{Constraint, Explanation, Placement, Resource, Score};
use ringwright_runtime::observer::ResourceChange;
use ringwright_runtime::{Launch, StartError, Store, host, watch};
use ringwright_totem::{Config, NodeId};
use tokio::sync::{Mutex, mpsc, oneshot};

use crate::address::ParsedAddress;
use crate::{Builder, Ended, Node, Quorum};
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
    /// Checks the declaration and the host. The agents will run on the current runtime. Returns `None` if there are no resources.
    pub(crate) async fn prepare(
        &self,
        cluster: &str,
        me: u32,
        places: &VecMap<u32, ParsedAddress>,
        quorum: Option<Quorum>,
    ) -> Result<Option<Prepared>, String> {
        if self.declaration.is_empty() {
            return Ok(None);
        }
        let ip = |place: &ParsedAddress| match place {
            ParsedAddress::Fixed(address) => Some(address.ip()),
            ParsedAddress::Named(..) => None,
        };
        let peers: Vec<(u32, Option<IpAddr>)> =
            places.iter().map(|(id, place)| (*id, ip(place))).collect();
        let mut supervisor = Supervisor::new(me, &peers, quorum, &self.declaration)?;
        let mut addresses = Addresses::default();
        if self.agents.len() < self.declaration.resources.len() && host::simulated().is_none() {
            supervisor.leave_addresses_to_caller();
            let hosts = peers.iter().filter_map(|(_, ip)| *ip).collect();
            addresses = host::on_disk(|| Addresses::open(hosts))
                .await
                .flatten()
                .map_err(|why| format!("no floating address is possible: {why}"))?;
        }
        self.tell_observer(cluster, quorum);
        let runner = Runner::new(NodeId(me), self);
        Ok(Some(Prepared {
            supervisor,
            runner,
            addresses,
        }))
    }

    /// Tells a search which resources it has to check.
    fn tell_observer(&self, cluster: &str, quorum: Option<Quorum>) {
        // `wait_for_all` doesn't change who may run resources.
        let accepts_two_holders = quorum.map(|rule| rule.wait_for_all(true))
            == Some(Quorum::two_node_accepting_two_holders().wait_for_all(true));
        for resource in &self.declaration.resources {
            let change = ResourceChange::Declared {
                cluster,
                is_leased: resource.is_leased(),
                accepts_two_holders,
                fails_over_slowly: accepts_two_holders || self.declaration.can_fence,
            };
            runner::tell(resource.name(), change);
        }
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
    /// Prepares an event loop with a resource manager.
    pub(crate) fn launch(
        self,
        config: Config,
        mut store: impl Store,
    ) -> Result<(Launch, mpsc::Sender<Message>), StartError> {
        // The file has corosync's format, without a checksum. All peers would adopt its number, of which fencing tokens only hold 32 bits.
        if store.load().map_err(StartError::Store)?.ring_seq > u64::from(u32::MAX / 2) {
            let why = format!(
                "ringid_{} has an implausible number: move that file away, and start while the other nodes run",
                config.me()
            );
            return Err(StartError::Store(io::Error::new(
                io::ErrorKind::InvalidData,
                why,
            )));
        }
        // The settings have no secret for revocations. A kernel that confirms a revocation has only silenced its addresses, but the other
        // nodes would then stop waiting for the guards of this process too.
        let settings = Settings::default()
            .with_unix_at_zero(host::since_1970().as_secs())
            .with_exact_leases(self.addresses.are_exact());
        let (handle, program) = (self.runner.sender.clone(), Box::new(self.runner));
        let launch =
            Launch::with_resources(config, host::unique(), store, settings, self.addresses)?;
        Ok((launch.with_program(self.supervisor, program), handle))
    }
}

impl<K> Builder<K> {
    /// Adds a resource, and the agent that starts, stops and monitors it on this node. The module [`resource`](crate::resource) has an
    /// example. Clones of this builder share the agent.
    ///
    /// [`Builder::start`] checks all resources and constraints. It fails with the name of the first invalid item, before the other nodes
    /// have noticed anything.
    pub fn resource(mut self, resource: Resource, agent: impl Agent) -> Self {
        self.settings
            .resources
            .agents
            .insert(resource.name().into(), Arc::new(Mutex::new(agent)));
        self.settings.resources.declaration.resources.push(resource);
        self
    }

    /// Adds a leased resource that is an IP address, such as `192.0.2.7/24` or `2001:db8::7`. Its node adds the address to the interface
    /// that leads to the address's network, and announces it. The kernel silences the address when its lease ends, even if the process is
    /// dead or paused. This needs the feature `floating-address`.
    ///
    /// [`Builder::start`] fails unless the process runs on Linux, with `CAP_NET_ADMIN` and `CAP_NET_RAW`. It creates `nf_tables` tables
    /// called `ringwright`, so only one such node or daemon may run in a network namespace. Without `nf_tables`, all leases last seconds.
    ///
    /// A host without a carrier takes nothing over, even if it has quorum. A start fails while another host answers for the address, and is
    /// retried after growing pauses. Errors may name parameters of Pacemaker's `IPaddr2`, which only the daemon can set.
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

    /// Sets the function that *fences* the node with a given id: it switches that node's machine off or resets it, for example through a
    /// cloud's API. It must return `Ok` only once nothing runs there any more. An error, or no answer within a minute, is retried.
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
            .query(move |node| explain(node.manager()?, &placement.borrow(), &name));
        found.await.map_err(Ended::of_request)
    }

    /// With `true`, moves all resources away from this node, and returns once they have stopped here. The node goes on voting, and keeps
    /// its leaderships and shards. Standby lasts until a call with `false`, or until the node restarts.
    ///
    /// The call needs no quorum. It also returns when another call reverses it. If the future is dropped, the request may stay in force.
    ///
    /// # Errors
    /// If the node has ended. On a node without resources, the call does nothing, and never fails.
    pub async fn set_standby(&self, is_on: bool) -> Result<(), Ended> {
        // A node without resources has nothing to move.
        let Some(queue) = &self.standby else {
            return Ok(());
        };
        let (reply, answer) = oneshot::channel();
        // If the event loop is gone, so is the sender of the answer.
        let _ = queue.send(Message::Standby(is_on, reply)).await;
        match answer.await {
            Ok(()) => Ok(()),
            Err(_) => Err(self.ended().await),
        }
    }
}

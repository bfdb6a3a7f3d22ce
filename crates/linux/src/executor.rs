//! Runs all resources of this host behind one [`Executor`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright::Executor;
use ringwright_cib::agent::{MetaData, MetaDataError};
use ringwright_node::manager::Ticket;
use ringwright_node::resource::{
    Action, Agent, AttemptId, Execution, ExitCode, FenceOperation, Fencing, Lease, Operation,
    Outcome, Renewal, WatchdogLease,
};
use ringwright_node::{NodeEntry, NodeId};
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::Watchdog;
use crate::address::{self, AddressExecutor, Expiry, Words};
use crate::agent::{self, FenceAgents, Paths, Reloads};
use crate::worker::FILTER;

/// The implementation of floating addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addresses {
    /// ringwright itself, by netlink, with leases if the node grants them. They end with this precision.
    BuiltIn(Expiry),
    /// The script `IPaddr2`, as with Pacemaker: no leases.
    Script,
}

impl Default for Addresses {
    fn default() -> Self {
        Self::BuiltIn(Expiry::default())
    }
}

/// Carries out actions with the kernel and the installed agents.
#[derive(Debug, Default)]
pub struct LinuxExecutor {
    paths: Paths,
    addresses: Addresses,
    cluster: Mutex<Cluster>,
    leases: AddressExecutor,
    fencers: FenceAgents,
    reloads: Reloads,
    watchdog: Option<Arc<Watchdog>>,
}

/// The currently known hosts of the cluster.
#[derive(Debug, Default)]
struct Cluster {
    hosts: BTreeMap<NodeId, IpAddr>,
    /// Hosts that were removed from the nodelist. Their leases can still be revoked.
    removed: BTreeMap<NodeId, IpAddr>,
}

/// The reason why an agent's description is not available.
#[derive(Debug)]
pub enum DescribeError {
    /// The agent failed to describe itself.
    Agent(Outcome),
    /// The description can't be parsed.
    Xml(MetaDataError),
}

impl std::fmt::Display for DescribeError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Agent(outcome) => write!(f, "the agent cannot describe itself: {outcome}"),
            Self::Xml(error) => write!(f, "cannot parse the agent's description: {error}"),
        }
    }
}

impl std::error::Error for DescribeError {}

impl LinuxExecutor {
    /// Creates an executor for agents in these paths.
    #[must_use]
    pub fn new(paths: Paths, addresses: Addresses) -> Self {
        let leases = match addresses {
            Addresses::BuiltIn(expiry) => AddressExecutor::new(expiry),
            Addresses::Script => AddressExecutor::default(),
        };
        Self {
            paths,
            addresses,
            cluster: Mutex::default(),
            leases,
            fencers: FenceAgents::default(),
            reloads: Reloads::default(),
            watchdog: None,
        }
    }

    /// Adds the addresses of all nodes. If a node on the same network disappears without leaving, its leases can then be revoked.
    #[must_use]
    pub fn with_hosts(self, hosts: BTreeMap<NodeId, IpAddr>) -> Self {
        self.cluster().hosts = hosts;
        self
    }

    /// Passes the node's leases on to the host's watchdog. The caller feeds it.
    #[must_use]
    pub fn with_watchdog(mut self, watchdog: Option<Arc<Watchdog>>) -> Self {
        self.watchdog = watchdog;
        self
    }

    /// Returns the description of an OCF or fence agent.
    pub async fn describe(&self, agent: &Agent) -> Result<MetaData, DescribeError> {
        let timeout = std::time::Duration::from_secs(20);
        let action = Action {
            attempt: AttemptId::default(),
            resource: agent.kind.clone(),
            agent: agent.clone(),
            operation: Operation::MetaData,
            interval: std::time::Duration::ZERO,
            timeout,
            parameters: BTreeMap::new(),
            meta: BTreeMap::new(),
            lease: None,
        };
        let outcome = if agent.is_device() {
            let request = Fencing {
                agent: agent.kind.clone(),
                operation: FenceOperation::Metadata,
                target: None,
                parameters: BTreeMap::new(),
                timeout,
            };
            self.fence(&request).await
        } else {
            self.execute(&action, None).await
        };
        if (outcome.execution, outcome.code) != (Execution::Done, ExitCode::Ok) {
            return Err(DescribeError::Agent(outcome));
        }
        MetaData::parse(&outcome.output).map_err(DescribeError::Xml)
    }

    fn is_built_in(&self, agent: &Agent) -> bool {
        agent.is_address() && self.addresses != Addresses::Script
    }

    fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the node whose own address this action would use as a floating address.
    fn owner(&self, action: &Action) -> Option<NodeId> {
        let ip: IpAddr = action.parameters.get("ip")?.parse().ok()?;
        let cluster = self.cluster();
        let mut hosts = cluster.hosts.iter();
        let is = |host: &IpAddr| host.to_canonical() == ip.to_canonical();
        hosts.find_map(|(node, host)| is(host).then_some(*node))
    }
}

impl Executor for LinuxExecutor {
    async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
        let start = Instant::now();
        if self.is_built_in(&action.agent) {
            if action.operation == Operation::Start
                && let Some(node) = self.owner(action)
            {
                let reason = format!("the address is node {node}'s own");
                return Outcome::done(ExitCode::NotConfigured).because(&reason);
            }
            let outcome = self.leases.execute(action, lease).await;
            return Outcome {
                took: start.elapsed(),
                ..outcome
            };
        }
        if lease.is_some() {
            let reason = format!("{} does not support leases", action.agent);
            let code = ExitCode::NotConfigured;
            return Outcome::failed(Execution::NotSupported, code, &reason);
        }
        agent::execute(&self.paths, &self.fencers, &self.reloads, action).await
    }

    async fn renew(&self, resource: &str, until: Instant) -> Renewal {
        self.leases.renew(resource, until).await
    }

    async fn await_network(&self, action: &Action) {
        let nodes = self.cluster().hosts.values().copied().collect();
        self.leases.await_network(action, nodes).await;
    }

    async fn set_nodes(&self, nodes: &[NodeEntry]) {
        let hosts = nodes.iter();
        let hosts = hosts.filter_map(|node| Some((node.id, *node.links.first()?)));
        let hosts = hosts.collect();
        let mut cluster = self.cluster();
        let before = std::mem::replace(&mut cluster.hosts, hosts);
        cluster.removed.extend(before);
    }

    async fn set_members(&self, members: &[NodeId]) {
        self.leases.set_members(members);
    }

    async fn set_ticket(&self, ticket: Option<Ticket>) {
        if self.addresses != Addresses::BuiltIn(Expiry::Exact) {
            return;
        }
        let allow = move || address::allow_revocation(ticket.map(Words::new));
        if let Err(error) = FILTER.run(allow).await {
            warn!("other hosts cannot revoke this host's leases: nf_tables: {error}");
        }
    }

    fn set_watchdog(&self, lease: Option<WatchdogLease<Instant>>) {
        if let Some(watchdog) = &self.watchdog {
            watchdog.set_lease(lease);
        }
    }

    async fn revoke(&self, node: NodeId, ticket: Ticket) -> bool {
        let host = {
            let cluster = self.cluster();
            let removed = cluster.removed.get(&node);
            cluster.hosts.get(&node).or(removed).copied()
        };
        let Some(IpAddr::V4(host)) = host else {
            return false;
        };
        match address::revoke(host, Words::new(ticket)).await {
            Ok(mac) => {
                self.leases.on_revoked(node, mac);
                true
            }
            Err(error) => {
                debug!("cannot revoke the leases of {host}: {error}");
                false
            }
        }
    }

    async fn fence(&self, request: &Fencing) -> Outcome {
        self.fencers.fence(&self.paths, request).await
    }
}

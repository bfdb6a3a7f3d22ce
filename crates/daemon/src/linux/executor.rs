//! [`LinuxExecutor`], the [`Executor`] through which a node's driver runs resources on this host.
//!
//! It passes each action on: floating addresses go to `address`, and all other resources to their
//! agents in `agent`. It also passes the watchdog's lease to the [`Watchdog`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{
    Action, Agent, AttemptId, Execution, ExitCode, FenceOperation, Fencing, Lease, Operation,
    Outcome, Renewal, WatchdogLease,
};
use ringwright_runtime::Executor;
use ringwright_runtime::linux::FILTER;
use ringwright_runtime::linux::address::{self, AddressExecutor, Expiry, RevocationSecrets};
use ringwright_scheduler::cib::agent::{MetaData, MetaDataError};
use ringwright_totem::{NodeEntry, NodeId};
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::linux::Watchdog;
use crate::linux::agent::{self, FenceAgents, Paths, Reloads};

/// Who carries out the actions of `IPaddr2` resources (floating addresses).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Addresses {
    /// ringwright itself, through netlink. If the node grants leases, the kernel ends them with the
    /// given precision.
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
    /// Where the agents and their files are.
    paths: Paths,
    /// Who carries out the actions of floating addresses.
    addresses: Addresses,
    /// The addresses of the cluster's nodes.
    nodes: Mutex<NodeAddresses>,
    /// Holds the floating addresses, unless the script does.
    leases: AddressExecutor,
    /// Runs fence agents.
    fencers: FenceAgents,
    /// Remembers which parameters each OCF agent can change without a restart.
    reloads: Reloads,
    /// The host's watchdog, if the node has one.
    watchdog: Option<Arc<Watchdog>>,
}

/// The IP address of each node's first link, as the nodelist gives it.
#[derive(Debug, Default)]
struct NodeAddresses {
    /// The nodes that are in the nodelist now.
    hosts: BTreeMap<NodeId, IpAddr>,
    /// The nodes of earlier nodelists. The leases of a node that was removed can still be revoked.
    removed: BTreeMap<NodeId, IpAddr>,
}

/// The reason why an agent's description is not available.
#[derive(Debug, thiserror::Error)]
pub enum DescribeError {
    /// The agent failed to describe itself.
    #[error("the agent cannot describe itself: {0}")]
    Agent(Outcome),
    /// The description can't be parsed.
    #[error("cannot parse the agent's description: {0}")]
    Xml(MetaDataError),
}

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
            nodes: Mutex::default(),
            leases,
            fencers: FenceAgents::default(),
            reloads: Reloads::default(),
            watchdog: None,
        }
    }

    /// Sets the IP addresses of all nodes. If a node on the same network disappears without
    /// leaving, its leases can then be revoked.
    #[must_use]
    pub fn with_hosts(self, hosts: BTreeMap<NodeId, IpAddr>) -> Self {
        self.nodes().hosts = hosts;
        self
    }

    /// Passes the node's watchdog leases on to `watchdog`. The caller remains responsible for
    /// calling [`Watchdog::feed`].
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

    /// Returns true if ringwright carries out this agent's actions itself, in place of the agent's
    /// script.
    fn is_built_in(&self, agent: &Agent) -> bool {
        agent.is_address() && self.addresses != Addresses::Script
    }

    fn nodes(&self) -> MutexGuard<'_, NodeAddresses> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the node whose own address equals the floating address of this action, if there is
    /// such a node.
    fn owner(&self, action: &Action) -> Option<NodeId> {
        let ip: IpAddr = action.parameters.get("ip")?.parse().ok()?;
        let known = self.nodes();
        let mut hosts = known.hosts.iter();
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
        // Only the kernel can enforce a lease, and it knows nothing of what an agent starts.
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
        let nodes = self.nodes().hosts.values().copied().collect();
        self.leases.await_network(action, nodes).await;
    }

    async fn set_nodes(&self, nodes: &[NodeEntry]) {
        let hosts = nodes.iter();
        let hosts = hosts.filter_map(|node| Some((node.id, *node.links.first()?)));
        let hosts = hosts.collect();
        let mut known = self.nodes();
        let before = std::mem::replace(&mut known.hosts, hosts);
        known.removed.extend(before);
    }

    async fn set_members(&self, members: &[NodeId]) {
        self.leases.set_members(members);
    }

    async fn set_revocation_nonce(&self, nonce: Option<RevocationNonce>) {
        // Revocation is done by the packet filter's rules, which only exact leases use.
        if self.addresses != Addresses::BuiltIn(Expiry::Exact) {
            return;
        }
        let allow = move || address::allow_revocation(nonce.map(RevocationSecrets::new));
        if let Err(error) = FILTER.run(allow).await {
            warn!("other hosts cannot revoke this host's leases: nf_tables: {error}");
        }
    }

    fn set_watchdog(&self, lease: Option<WatchdogLease<Instant>>) {
        if let Some(watchdog) = &self.watchdog {
            watchdog.set_lease(lease);
        }
    }

    async fn revoke(&self, node: NodeId, nonce: RevocationNonce) -> bool {
        let host = {
            let known = self.nodes();
            let removed = known.removed.get(&node);
            known.hosts.get(&node).or(removed).copied()
        };
        // Revocation uses ARP, so it only works for a node with an IPv4 address.
        let Some(IpAddr::V4(host)) = host else {
            return false;
        };
        match address::revoke(host, RevocationSecrets::new(nonce)).await {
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

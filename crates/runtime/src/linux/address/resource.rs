//! The operations of `ocf:heartbeat:IPaddr2` for addresses that ringwright holds itself. They
//! return the same exit codes as the script for the same parameters wherever that makes sense
//! (`docs/operating/addresses.md` lists the exceptions).

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Lease, Operation, Outcome, Renewal,
};
use ringwright_totem::NodeId;
use tokio::time::{Instant, sleep_until};
use tracing::{debug, warn};

use super::arp::Mac;
use super::connected;
use super::error::AddressError;
use super::expiry::Expiry;
use super::held::remove_ours;
use super::kernel::{self, PROTOCOL, Place, blocking};
use super::lease::AddressLease;
use super::owner::RevokedHosts;
use super::reclaim::Reclaim;
use super::spec::{AddressSpec, SpecError};

/// The agent's description, as printed by the script's `meta-data`.
const META_DATA: &str = include_str!("IPaddr2.xml");

/// Holds floating addresses, each on its resource's lease.
#[derive(Debug, Default)]
pub struct AddressExecutor {
    /// How the kernel ends the leases.
    expiry: Expiry,
    /// The addresses that this host holds or is acquiring, by resource id.
    leases: Mutex<BTreeMap<String, AddressLease>>,
    /// Hosts whose leases were revoked.
    revoked_hosts: RevokedHosts,
    /// The current and the absent members, which determine when addresses are announced again.
    nodes: Mutex<Nodes>,
    /// The resources whose next start takes over from a node that may still be alive, by id.
    contested: Mutex<BTreeSet<String>>,
}

/// The nodes that may claim addresses.
#[derive(Debug, Default)]
struct Nodes {
    /// The members of the current ring.
    members: BTreeSet<NodeId>,
    /// Former members whose hosts aren't known to have released their addresses.
    away: BTreeSet<NodeId>,
}

impl AddressExecutor {
    /// Creates an executor whose leases end with this precision.
    #[must_use]
    pub fn new(expiry: Expiry) -> Self {
        Self {
            expiry,
            ..Self::default()
        }
    }

    fn leases(&self) -> MutexGuard<'_, BTreeMap<String, AddressLease>> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lease(&self, resource: &str) -> Option<AddressLease> {
        self.leases().get(resource).cloned()
    }

    fn nodes(&self) -> MutexGuard<'_, Nodes> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Announces all addresses again if a node has joined; see [`crate::Executor::set_members`].
    pub fn set_members(&self, members: &[NodeId]) {
        let mut nodes = self.nodes();
        let before = std::mem::replace(&mut nodes.members, members.iter().copied().collect());
        let has_grown = !nodes.members.is_subset(&before);
        nodes.away.extend(before);
        // A node has joined, so earlier findings are outdated. `await_network` marks a start as
        // contested again if it still is.
        if has_grown {
            self.contested().clear();
        }
        nodes.away.retain(|node| !members.contains(node));
        for lease in self.leases().values().filter(|_| has_grown) {
            // Once no node is absent, a short series replaces the long one that ran during the
            // absence.
            if nodes.away.is_empty() {
                lease.reclaim(Reclaim::at_once(Instant::now()));
            } else {
                lease.reclaim_at_once();
            }
        }
    }

    /// Records that the host of a node, with this MAC, has released its addresses.
    pub fn on_revoked(&self, node: NodeId, mac: Mac) {
        self.nodes().away.remove(&node);
        self.revoked_hosts.add(mac);
    }

    /// Carries out one operation on an address, within the action's timeout; see
    /// [`crate::Executor::execute`].
    pub async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
        let spec = match AddressSpec::from_parameters(&action.parameters) {
            Ok(spec) => spec,
            Err(error) => return self.execute_without_spec(action, &error).await,
        };
        let checks_parameters =
            [Operation::Start, Operation::ValidateAll].contains(&action.operation);
        if checks_parameters && is_on_several_nodes(action) {
            let reason = "clone-max is above 1: only one node may hold an address";
            return Outcome::done(ExitCode::NotConfigured).because(reason);
        }
        match action.operation {
            Operation::Start => self.start(action, spec, lease).await,
            Operation::Stop => self.stop(&action.resource, spec).await,
            Operation::Monitor => self.monitor(action, spec).await,
            Operation::ValidateAll => validate(spec).await,
            Operation::MetaData => meta_data(),
            _ => Outcome::done(ExitCode::Unimplemented),
        }
    }

    /// Waits until this host is connected; see [`crate::Executor::await_network`]. `nodes` are the
    /// addresses of all nodes.
    pub async fn await_network(&self, action: &Action, nodes: Vec<IpAddr>) {
        let spec = AddressSpec::from_parameters(&action.parameters).ok();
        let spec = spec.filter(|_| action.agent.is_address());
        connected::wait(spec.as_ref(), &nodes).await;
        if spec.is_some() {
            self.contested().insert(action.resource.clone());
        }
    }

    fn contested(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.contested
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Renews the lease of one resource; see [`crate::Executor::renew`].
    pub async fn renew(&self, resource: &str, until: Instant) -> Renewal {
        match self.lease(resource) {
            Some(lease) => lease.renew(until).await,
            None => Renewal::Lost,
        }
    }

    /// Carries out an operation whose parameters don't describe an address.
    async fn execute_without_spec(&self, action: &Action, error: &SpecError) -> Outcome {
        let is_config_error = match action.operation {
            Operation::MetaData => return meta_data(),
            Operation::Start | Operation::ValidateAll => true,
            // A stop succeeds if nothing is held, even if the resource could never have been
            // started.
            Operation::Stop => {
                return match self.forget(&action.resource).await {
                    Ok(()) => Outcome::done(ExitCode::Ok),
                    Err(error) => failure(&error),
                };
            }
            Operation::Monitor => error.affects_monitor,
            _ => return Outcome::done(ExitCode::Unimplemented),
        };
        let code = match is_config_error {
            true => ExitCode::NotConfigured,
            false if action.is_probe() => ExitCode::NotRunning,
            // The script reports "not running" despite these errors.
            false if ["broadcast", "nic"].contains(&error.parameter) => ExitCode::NotRunning,
            false => ExitCode::Error,
        };
        Outcome::done(code).because(&error.to_string())
    }

    async fn start(
        &self,
        action: &Action,
        spec: AddressSpec,
        allowed: Option<Lease<Instant>>,
    ) -> Outcome {
        let known = self.lease(&action.resource);
        let known = known.filter(|known| *known.spec() == spec && known.reopen(allowed));
        let lease = if let Some(known) = known {
            // An address that is already held stays and gets the new lease.
            known
        } else {
            if let Err(error) = self.forget(&action.resource).await {
                return failure(&error);
            }
            AddressLease::with_revoked_hosts(self.revoked_hosts.clone(), spec, allowed, self.expiry)
        };
        if self.contested().contains(&action.resource) {
            lease.doubt_network();
        }
        let ip = lease.spec().ip;
        self.leases().insert(action.resource.clone(), lease.clone());
        match lease.acquire(Instant::now() + action.timeout).await {
            Ok(()) => {
                // An absent node's machine may only be suspended. When it resumes, it may answer
                // for the address and mislead clients.
                if !self.nodes().away.is_empty() {
                    lease.reclaim(Reclaim::during_absence(Instant::now()));
                }
                Outcome::done(ExitCode::Ok)
            }
            Err(error) => {
                self.leases().remove(&action.resource);
                if matches!(error, AddressError::TooLate) {
                    // The next holder doesn't wait for an address that an earlier process left
                    // here. If it can't be removed, it expires.
                    let _ = blocking(move || remove_ours(ip).map_err(AddressError::from)).await;
                }
                let outcome = failure(&error);
                match error {
                    // The script's exit code would ban the address from all nodes, but others may
                    // have the interface.
                    AddressError::NoInterface(_) if allowed.is_some() => Outcome {
                        code: ExitCode::NotInstalled,
                        ..outcome
                    },
                    AddressError::Duplicate { .. } => {
                        let hint = "if no other host has it, probe_count=0 skips this check";
                        outcome.because(&format!("{error}; {hint}"))
                    }
                    _ => outcome,
                }
            }
        }
    }

    /// Removes an address. If it has a lease, the stop succeeds at the latest when the lease has
    /// expired.
    async fn stop(&self, resource: &str, spec: AddressSpec) -> Outcome {
        let (ip, lease) = (spec.ip, self.lease(resource));
        let has_lease = lease.as_ref().is_some_and(|lease| lease.until().is_some());
        let removed = async {
            let released = self.forget(resource).await;
            // Remove what an earlier process left behind.
            let removed = blocking(move || remove_ours(ip).map_err(AddressError::from)).await;
            match released.and(removed) {
                Ok(()) => Outcome::done(ExitCode::Ok),
                Err(error) if has_lease => {
                    warn!("cannot remove {ip}, waiting for its lease to expire: {error}");
                    pending().await
                }
                Err(error) => failure(&error),
            }
        };
        let expired = async {
            // A renewal that is in progress may still move the end.
            let end = || {
                lease
                    .as_ref()?
                    .until()
                    .filter(|until| *until > Instant::now())
            };
            while let Some(until) = end() {
                sleep_until(until).await;
            }
        };
        // If the removal fails or blocks, the stop waits no longer than the lease lasts. The
        // removal stays queued, ahead of any later start.
        tokio::select! {
            biased;
            outcome = removed => outcome,
            () = expired, if has_lease => Outcome::done(ExitCode::Ok),
        }
    }

    /// Releases the address that is held for a resource.
    async fn forget(&self, resource: &str) -> Result<(), AddressError> {
        let lease = self.leases().remove(resource);
        match lease {
            Some(lease) => Ok(lease.release().await?),
            None => Ok(()),
        }
    }

    /// Checks whether the address is held on this host.
    async fn monitor(&self, action: &Action, spec: AddressSpec) -> Outcome {
        let refresh = spec.refresh;
        let known = self.lease(&action.resource);
        let has_prefix_len = spec.prefix_len.is_some();
        let (expiry, lease) = (self.expiry, known.clone());
        let checked = blocking(move || {
            let held = lease.map_or(Ok(None), |lease| lease.check_position());
            check_present(&spec, expiry, held.ok().flatten())
        });
        match checked.await {
            // A probe only asks what is on the host, and a silenced address serves nobody.
            Err(AddressError::TooLate) if action.is_probe() => Outcome::done(ExitCode::NotRunning),
            Ok(outcome) => match known {
                Some(lease) if outcome.code == ExitCode::Ok => {
                    complete_monitor(&lease, refresh).await
                }
                // The address was removed because its lease ended, for example while this process
                // was paused between the start and the first monitor. The resource hasn't failed.
                Some(lease)
                    if !action.is_probe() && lease.may_be_taken_over().await.unwrap_or(false) =>
                {
                    failure(&AddressError::TooLate)
                }
                _ => outcome,
            },
            // A probe runs on every node, including nodes that aren't on the address's network.
            // That must not count as a failure.
            Err(AddressError::NoRoute(_) | AddressError::NoInterface(_)) if action.is_probe() => {
                Outcome::done(ExitCode::NotRunning)
            }
            // The interface is gone, and its addresses with it.
            Err(AddressError::NoInterface(name)) if has_prefix_len => {
                let reason = AddressError::NoInterface(name).to_string();
                Outcome::done(ExitCode::NotRunning).because(&reason)
            }
            Err(error @ AddressError::NoInterface(_)) => {
                Outcome::done(ExitCode::Error).because(&error.to_string())
            }
            Err(error) => failure(&error),
        }
    }
}

/// Completes a successful monitor: announces the address again if the parameters ask for it, and
/// reports another owner.
async fn complete_monitor(lease: &AddressLease, refresh: u32) -> Outcome {
    if let Err(error) = lease.announce_again(refresh).await {
        return failure(&error);
    }
    let outcome = Outcome::done(ExitCode::Ok);
    match lease.check_rivals().await {
        // The monitor still succeeds. Neither host can tell which of them owns the address, so both
        // keep it, and the conflict is only reported.
        Err(error @ AddressError::Duplicate { .. }) => outcome.because(&error.to_string()),
        Err(error) => {
            debug!("cannot probe for {}: {error}", lease.spec().ip);
            outcome
        }
        Ok(()) => outcome,
    }
}

/// Returns true if the resource is a clone with more than one instance.
fn is_on_several_nodes(action: &Action) -> bool {
    let names = ["clone-max", "clone_max"];
    let mut values = names.iter().filter_map(|name| action.meta.get(*name));
    values.any(|value| value.parse::<u32>().is_ok_and(|max| max > 1))
}

/// Checks that the address is in its place, was added by ringwright and isn't silenced. `held` is
/// where this process has added it; the routes that led there may be gone for a moment.
fn check_present(
    spec: &AddressSpec,
    expiry: Expiry,
    held: Option<Place>,
) -> Result<Outcome, AddressError> {
    let table = kernel::interfaces()?;
    let remembered = held.is_some();
    let place = held.map_or_else(|| Place::find(spec, &table), Ok)?;
    let mut reason = String::new();
    for address in table.addresses.iter().filter(|a| a.ip == spec.ip) {
        // Another interface may have joined the same network since: the address stays where it is.
        let here = address.link == place.link || spec.link.is_none();
        let ours = address.protocol == PROTOCOL || remembered && address.protocol == 0;
        if here && address.prefix_len == place.prefix_len && ours && !address.duplicate {
            if expiry.is_over(spec.ip)? {
                return Err(AddressError::TooLate);
            }
            return Ok(Outcome::done(ExitCode::Ok));
        }
        if !ours {
            let link = table.links.get(&address.link);
            let link = link.map(|link| link.name.clone()).unwrap_or_default();
            reason = AddressError::Foreign { ip: spec.ip, link }.to_string();
        }
    }
    Ok(Outcome::done(ExitCode::NotRunning).because(&reason))
}

/// Checks that this host has an interface and a network for the address.
async fn validate(spec: AddressSpec) -> Outcome {
    let place = blocking(move || Place::find(&spec, &kernel::interfaces()?)).await;
    match place {
        Ok(_) => Outcome::done(ExitCode::Ok),
        Err(error) => failure(&error),
    }
}

fn meta_data() -> Outcome {
    Outcome {
        output: META_DATA.to_owned(),
        ..Outcome::done(ExitCode::Ok)
    }
}

/// Converts an error to an outcome. Like the script, we treat a missing interface as a
/// configuration error, not as a problem of this host alone.
fn failure(error: &AddressError) -> Outcome {
    let reason = error.to_string();
    let code = match error {
        AddressError::Spec(_) | AddressError::NoInterface(_) | AddressError::WholeNetwork(_) => {
            ExitCode::NotConfigured
        }
        AddressError::NotPermitted(_) => ExitCode::InsufficientPrivileges,
        // A lease that has ended is no fault of the resource, and a cancelled action doesn't count
        // as a failure.
        AddressError::TooLate => {
            return Outcome::failed(Execution::Cancelled, ExitCode::Error, &reason);
        }
        AddressError::Tentative { .. } | AddressError::TimedOut(_) => {
            return Outcome::failed(Execution::TimedOut, ExitCode::Error, &reason);
        }
        _ => ExitCode::Error,
    };
    Outcome::done(code).because(&reason)
}

//! The [`Environment`] around the resource managers: how fast agents are, which of their actions
//! fail, and how fence devices and watchdogs behave.
//!
//! Tests modify its public fields to inject environment faults, and read others to see what the
//! fence devices and watchdogs did.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::manager::resource::{Action, ExitCode, FenceOperation, Fencing};
use ringwright_totem::{Instant, NodeId};

use crate::Rng;

/// A kind of call that a resource manager makes to its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// An agent's action, or the adding or removing of an address.
    Action,
    /// The renewal of a lease.
    Renewal,
    /// A request to another machine to release its leases.
    Revocation,
    /// A write of the configuration to disk.
    Store,
}

/// The environment in which resources run. It may be changed at any time.
#[derive(Debug)]
pub struct Environment {
    /// The duration of agents' actions, renewals and fence requests.
    pub job_time: RangeInclusive<Duration>,
    /// Additional time for actions, by their names: `start ClusterIP`, `monitor ClusterIP` for a
    /// probe, or `power reboot node3`.
    pub delays: VecMap<String, Duration>,
    /// For each of these machines, the kind of call that hangs there. The calls complete once the
    /// entry is removed.
    pub blocked: VecMap<u32, Call>,
    /// Machines that can tell that they have no carrier or receive nothing.
    pub disconnected: BTreeSet<u32>,
    /// Actions that fail on every node: `stop web`.
    pub failing_actions: BTreeSet<String>,
    /// Actions in which the agent sets its node's attribute `changing` to a new value: `notify db`.
    pub attribute_actions: BTreeSet<String>,
    /// Resources whose address belongs to a machine outside the cluster.
    pub foreign_addresses: BTreeSet<String>,
    /// True if a daemon repeats the ARP announcement of an address a few times after its start,
    /// while it believes that it holds the address.
    pub announces: bool,
    /// Requests that fence devices fail to carry out: `power reboot node3`. The first word is the
    /// device's parameter `id`.
    pub failing_requests: BTreeSet<String>,
    /// The time from a fence device's action to its report, for requests as in `failing_requests`.
    pub late_reports: VecMap<String, Duration>,
    /// True if fence devices report success, but switch nothing off.
    pub inert_devices: bool,
    /// The time after which a machine that was fenced by a reboot starts its node again. If `None`,
    /// it stays off.
    pub reboot: Option<Duration>,
    /// The timeout of the watchdog that each daemon arms at its start, if machines have one.
    pub watchdog: Option<Duration>,
    /// The machines that their watchdogs have reset, in order.
    pub resets: Vec<u32>,
    /// Requests that fence devices received, as in `failing_requests`.
    pub fenced: Vec<String>,
    /// Requests to fence a connected node although none of its agents had failed to stop a
    /// resource.
    pub unjustified_fencings: Vec<String>,
    /// Announcements of addresses that another machine has.
    pub address_conflicts: Vec<String>,
    /// The last announcement of each resource: node and time.
    pub(super) announced: VecMap<String, (NodeId, Instant)>,
}

impl Default for Environment {
    /// Returns an environment without faults, in which everything takes 20 ms.
    fn default() -> Self {
        let usual = Duration::from_millis(20);
        Self {
            job_time: usual..=usual,
            delays: VecMap::new(),
            blocked: VecMap::new(),
            disconnected: BTreeSet::new(),
            failing_actions: BTreeSet::new(),
            attribute_actions: BTreeSet::new(),
            foreign_addresses: BTreeSet::new(),
            announces: false,
            failing_requests: BTreeSet::new(),
            late_reports: VecMap::new(),
            inert_devices: false,
            reboot: None,
            watchdog: None,
            resets: Vec::new(),
            fenced: Vec::new(),
            unjustified_fencings: Vec::new(),
            address_conflicts: Vec::new(),
            announced: VecMap::new(),
        }
    }
}

impl Environment {
    /// Draws the duration of an action.
    pub(super) fn draw_job_time(&self, rng: &mut Rng) -> Duration {
        let (least, most) = (*self.job_time.start(), *self.job_time.end());
        least + rng.duration(most.saturating_sub(least))
    }

    /// Returns the additional time for an action.
    pub(super) fn extra_time(&self, action: &Action) -> Duration {
        let name = format!("{} {}", action.operation, action.resource);
        let slow = self.delays.get(&name);
        let slow = slow.filter(|_| action.interval.is_zero());
        slow.copied().unwrap_or_default()
    }

    /// Sends a request to a fence device. Returns its answer.
    pub(super) fn fence(&mut self, request: &Fencing) -> ExitCode {
        let name = describe(request);
        let works = !self.failing_requests.contains(&name);
        let is_query = request.operation == FenceOperation::Serves;
        if !is_query {
            self.fenced.push(name);
        }
        let list = request.parameters.get("pcmk_host_list");
        let mut served = list.into_iter().flat_map(|list| list.split(' '));
        let is_served =
            list.is_none() || served.any(|name| request.target.as_deref() == Some(name));
        match works {
            true if is_query && !is_served => ExitCode::NotConfigured,
            true => ExitCode::Ok,
            false => ExitCode::Error,
        }
    }
}

/// Describes a request to a fence device: `power reboot node3`.
pub(super) fn describe(request: &Fencing) -> String {
    let id = request.parameters.get("id").map_or("", String::as_str);
    let target = request.target.as_deref().unwrap_or("");
    format!("{id} {} {target}", request.operation)
}

//! [`Cluster`], a simulated cluster whose faults a test scripts by hand.
//!
//! The machines, their network and the checkers come from `ringwright-step`. Each node runs the
//! production event loop on a turmoil host: see `loops`.

mod build;
mod daemon;
mod executor;
mod faults;
pub(crate) mod loops;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_step::host::Losses;
use ringwright_step::hosted::TICK;
use ringwright_step::script::Link;
use ringwright_step::{Settings, Status, Step, Timeline, World};
use ringwright_totem::{Instant, NodeId, RingId, quorum};

use crate::recorder::{self, Recorder};
use crate::system::System;
use crate::timeline::{Entry, Event};
use crate::{logs, power};
pub use build::{ClusterBuilder, ClusterError, Software};

/// The time from a fencing until its victim starts again.
const REBOOT_TIME: Duration = Duration::from_secs(5);

/// A simulated cluster whose faults a test scripts by hand. This needs the feature `cluster`.
///
/// ```
/// use std::time::Duration;
///
/// use ringwright_turmoil::Cluster;
///
/// let mut cluster = Cluster::from_builder(["n1", "n2", "n3"], |_, node| node).start()?;
/// cluster.wait_until(Duration::from_secs(5), |now| now.rings() == [["n1", "n2", "n3"]]);
/// cluster.isolate(["n1"]);
/// cluster.wait_until(Duration::from_secs(9), |now| now.quorate() == ["n2", "n3"]);
/// # Ok::<(), ringwright_turmoil::ClusterError>(())
/// ```
///
/// Simulated time only passes in [`run_for`](Self::run_for) and [`wait_until`](Self::wait_until),
/// in steps of a millisecond. The same calls with the same [seed](ClusterBuilder::seed) give the
/// same run. Nothing touches the real network, resolver or file system.
///
/// # Checks
/// Dropping the cluster checks the whole run, and panics if it has broken one of the guarantees of
/// ringwright's ring, quorum or resources. For example, a ring's id is never repeated, a minority
/// never has quorum, and no resource runs on two hosts unless the configuration accepts two
/// holders. Whenever a test panics, the cluster prints its [timeline](Self::timeline).
///
/// The nodes' warnings and the program's `tracing` events go to the timeline, and not to the
/// test's own subscriber. `RUST_LOG` prints them too.
///
/// # Panics
/// Every method panics if it is given a host that the cluster doesn't have. So does a panic in any
/// task on a host, including an agent's.
pub struct Cluster {
    /// The machines and their network.
    world: Step,
    /// The settings from which `world` was created.
    settings: Settings,
    /// What the test knows about each machine.
    hosts: VecMap<NodeId, Host>,
    /// Who decides where the resources run.
    placement: Placement,
    /// The hosts that hold each resource now.
    holders: BTreeMap<String, Vec<NodeId>>,
    /// The directions in which the test has changed the network.
    links: BTreeMap<(NodeId, NodeId), Link>,
    /// The faults, the log events, and the resources of nodes from a builder.
    recorder: Recorder,
    /// How many records of the world's history have been copied to the recorder.
    copied_records: usize,
}

/// What a [`Cluster`] knows about a machine, beside the state of its world.
struct Host {
    /// The name by which the test knows the host.
    name: String,
    /// The machine's operating system, which takes the requests of the power switch.
    system: System,
    /// Whether the machine has power, and what is to become of its node.
    state: HostState,
    /// The latest quorum options of a node from a builder, once it has started.
    quorum: Option<quorum::Options>,
}

/// Whether a machine has power, and what is to become of its node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HostState {
    /// The machine runs, with or without its node.
    On,
    /// The machine runs, and its node was asked to leave.
    Stopping,
    /// The machine runs, and starts its node again once the node has left.
    Restarting,
    /// The test has switched the machine off.
    Off,
    /// The machine was fenced, and starts its node at this time.
    OffUntil(Duration),
}

impl HostState {
    fn is_on(self) -> bool {
        !matches!(self, Self::Off | Self::OffUntil(_))
    }
}

/// Who decides where the resources of a [`Cluster`] run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Placement {
    /// The nodes from a builder, which run the program's own agents.
    Embedded,
    /// ringwright's daemons, on a model of their kernels.
    Daemons,
    /// A model of Pacemaker, because all nodes run corosync.
    Pacemaker,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.state())
    }
}

/// # Time
impl Cluster {
    /// Returns the simulated time since the cluster was built.
    pub fn elapsed(&self) -> Duration {
        self.world.now().since(Instant::ZERO)
    }

    /// Lets simulated time pass. It is rounded up to a whole millisecond.
    ///
    /// # Panics
    /// Panics if a node from a builder can't start, or if a task on a host panics.
    pub fn run_for(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    /// Lets simulated time pass until a condition holds, and returns how long that took. The
    /// condition is tested at once, and then after each millisecond.
    ///
    /// # Panics
    /// Panics if the condition doesn't hold within `limit`, and as [`Self::run_for`] does.
    #[track_caller]
    pub fn wait_until(&mut self, limit: Duration, holds: impl FnMut(&Self) -> bool) -> Duration {
        let start = self.elapsed();
        assert!(
            self.run_until(limit, holds),
            "the condition didn't hold within {limit:?}\n{}",
            self.state()
        );
        self.elapsed().saturating_sub(start)
    }

    /// Returns false if the condition hasn't held within `limit`.
    fn run_until(&mut self, limit: Duration, mut holds: impl FnMut(&Self) -> bool) -> bool {
        // The switch belongs to the thread, on which a test may run several clusters in turn.
        power::disconnect_all();
        for host in self.hosts.values() {
            host.system.connect_power_switch(&host.name);
        }
        let end = self.elapsed().saturating_add(limit);
        while !holds(self) {
            if self.elapsed() >= end {
                return false;
            }
            let next = self.world.now() + TICK;
            self.on_world(|world| while world.step(next) {});
            self.serve_power_switch();
        }
        true
    }

    /// Changes the world, and records what the hosts do meanwhile.
    fn on_world(&mut self, change: impl FnOnce(&mut Step)) {
        let (world, recorder) = (&mut self.world, std::mem::take(&mut self.recorder));
        // After a panic, the timeline is needed most.
        let change = || catch_unwind(AssertUnwindSafe(|| change(world)));
        let logged = || tracing::dispatcher::with_default(logs::dispatch(), change);
        let result;
        (result, self.recorder) = recorder::record(recorder, logged);
        let has_records = self.copy_records();
        result.unwrap_or_else(|panic| resume_unwind(panic));
        match self.placement {
            Placement::Embedded => self.follow_embedded_nodes(),
            Placement::Daemons => self.follow_holders(|cluster, resource| {
                let holders = cluster.world.holders(resource);
                holders.into_iter().map(NodeId).collect()
            }),
            // The model needs the whole history, and only a new record changes its answer.
            Placement::Pacemaker if has_records => self.follow_pacemaker(),
            Placement::Pacemaker => {}
        }
    }

    /// Notes the quorum options and the resources that the builders have given their nodes.
    fn follow_embedded_nodes(&mut self) {
        for (id, host) in &mut self.hosts {
            if let Some(node) = self.world.node(*id)
                && host.quorum.as_ref() != node.config().quorum()
            {
                let (name, me) = (&host.name, node.config().me());
                assert!(me == *id, "{name} is node {id}, but has a builder of {me}");
                host.quorum = node.config().quorum().cloned();
            }
        }
        self.check_pair();
        self.recorder.check_resources();
        for name in self.recorder.work.resources.declared.keys() {
            if !self.holders.contains_key(name) {
                self.holders.insert(name.clone(), Vec::new());
            }
        }
        self.follow_holders(|cluster, resource| {
            let resource = &cluster.recorder.work.resources.declared[resource];
            let running = resource.running(cluster.elapsed());
            let ids: BTreeSet<_> = running.map(|(host, _)| cluster.id(host)).collect();
            ids.into_iter().collect()
        });
    }

    fn follow_pacemaker(&mut self) {
        self.follow_holders(|cluster, _| {
            let (history, now) = (cluster.world.history(), cluster.world.now());
            let timeline = Timeline::new(history, &Losses::default(), &cluster.settings, now);
            let holders = timeline.holders().into_iter().map(NodeId);
            // The model takes every crash for a kill, which leaves the address in the kernel.
            let has_power = |id: &NodeId| cluster.hosts[id].state.is_on();
            holders.filter(has_power).collect()
        });
    }

    /// Updates the holders of each resource, and notes their changes in the timeline.
    fn follow_holders(&mut self, find: impl Fn(&Self, &str) -> Vec<NodeId>) {
        let changes: Vec<_> = (self.holders.iter())
            .map(|(resource, before)| (resource, before, find(self, resource)))
            .filter(|(_, before, now)| *before != now)
            .map(|(resource, _, now)| (resource.clone(), now))
            .collect();
        for (resource, holders) in changes {
            self.note(format!("{resource} is on {}", self.list(&holders)));
            self.holders.insert(resource, holders);
        }
    }

    /// Adds a line about the whole cluster to the timeline.
    fn note(&mut self, text: String) {
        let (time, host, event) = (self.elapsed(), "".into(), Event::Fault(text));
        self.recorder.timeline.push(Entry { time, host, event });
    }
}

/// # Rings, quorum and holders
///
/// Hosts are always listed in the order of their nodes' ids. A node that is paused or doesn't run
/// reports nothing, so it has no ring and no quorum here.
impl Cluster {
    /// Returns the names of all hosts.
    pub fn hosts(&self) -> Vec<String> {
        self.names(self.hosts.keys())
    }

    /// Returns the members of each ring that some node is in, with one list for equal rings.
    ///
    /// A node reports its last ring until it has formed the next. So the lists overlap after a
    /// fault, until all nodes have noticed the fault.
    pub fn rings(&self) -> Vec<Vec<String>> {
        let reports = self.hosts.keys().filter_map(|id| self.status(*id));
        let rings: BTreeSet<_> = reports.map(|status| status.members).collect();
        let rings = rings.iter().filter(|members| !members.is_empty());
        rings.map(|members| self.names(members)).collect()
    }

    /// Returns the members of the ring that a host's node is in; none before its first ring.
    #[track_caller]
    pub fn members(&self, host: &str) -> Vec<String> {
        let status = self.status(self.id(host));
        status.map_or_else(Vec::new, |status| self.names(&status.members))
    }

    /// Returns the id of the ring that a host's node is in, or that the node is about to install.
    #[track_caller]
    pub fn ring_id(&self, host: &str) -> Option<RingId> {
        let status = self.status(self.id(host))?;
        (!status.members.is_empty()).then_some(status.ring_id)
    }

    /// Returns the hosts whose nodes believe that they have quorum. A node that is cut off still
    /// believes so until it has noticed the cut.
    pub fn quorate(&self) -> Vec<String> {
        let is_quorate = |id: &&NodeId| self.status(**id).is_some_and(|status| status.quorate);
        self.names(self.hosts.keys().filter(is_quorate))
    }

    /// Returns the hosts that hold a resource now.
    ///
    /// * A resource from a builder is held from the success of its start until its stop begins, a
    ///   monitor fails, its lease ends, or its process ends.
    /// * The [floating address](ClusterBuilder::floating_address) of a corosync.conf is held while
    ///   the host's kernel answers for it, even after a kill of the daemon.
    ///
    /// # Panics
    /// Panics if the cluster has no such resource. With a builder, that is only known once each
    /// node has run for a moment; until then, an unknown resource has no holders.
    #[track_caller]
    pub fn holders(&self, resource: &str) -> Vec<String> {
        let holders = self.holders.get(resource);
        // A builder's resources are only known once it has started a node.
        let may_come = self.placement == Placement::Embedded
            && self.hosts.values().any(|host| host.quorum.is_none());
        assert!(
            holders.is_some() || may_come,
            "the cluster has no resource {resource:?}, only {:?}",
            self.holders.keys()
        );
        self.names(holders.into_iter().flatten())
    }

    fn status(&self, id: NodeId) -> Option<Status> {
        self.world.status(id).filter(|_| !self.world.is_paused(id))
    }

    #[track_caller]
    fn id(&self, name: &str) -> NodeId {
        let Some((id, _)) = self.hosts.iter().find(|(_, host)| host.name == name) else {
            panic!("the cluster has no host {name:?}, only {:?}", self.hosts());
        };
        *id
    }

    fn names<'a>(&self, ids: impl IntoIterator<Item = &'a NodeId>) -> Vec<String> {
        let hosts = ids.into_iter().map(|id| &self.hosts[id]);
        hosts.map(|host| host.name.clone()).collect()
    }

    /// Returns the names of hosts as text.
    fn list(&self, ids: &[NodeId]) -> String {
        match ids {
            [] => "no host".into(),
            _ => self.names(ids).join(", "),
        }
    }
}

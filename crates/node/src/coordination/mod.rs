//! **Internal to ringwright: any release may change it.**
//!
//! Joins the ring with replicated state, the registry of voters, and the leases of leaders and
//! shards.
//!
//! ```text
//!                members                   commands              candidacies, leases
//!   ring ◄─────────────────────► replica ◄──────────► registry ◄──────────────► the program's leaderships and shards
//!     ▲                        of the registry           │ voters, creations, fences
//!     └────────────────────────► the program's replicas ◄┘──── batches of commands ───► the program's states
//! ```
//!
//! The [`Coordinator`] never calls the program, and touches no file. It returns that work as
//! [`Output`]s, and goes on acknowledging entries and renewing leases until the results come back
//! as [`Input`]s. A [`Node`](crate::Node) connects it to its ring. The exhaustive check
//! connects it to a model of the ring.
//!
//! # Modules
//!
//! ```text
//! the program's runtime      │ the node's thread                                      │ other threads
//! handles ── requests ──────►│ loop ─► Node ─► Coordinator ─► replicas, registry,     │
//! worker  ◄─ batches, reads ─│  ▲                                leases               │
//! heartbeat ────────────────►│  └── datagrams, time, results    records, snapshots ──►│ files
//! ```
//!
//! * `instance`: one replica with its process group. `calls`: the calls that wait for it, and their
//!   deadlines.
//! * `cluster`: the replica that holds the registry, this process's lease, the founding of the
//!   cluster, and the detection of a program that hangs.
//! * `io`: the inputs and outputs. Its datagrams bypass the ring; their header is in
//!   `crates/node/src/direct.rs`.
//!
//! The coordinator never calls the program and touches no file, so it goes on acknowledging entries
//! and renewing leases while either is slow. With replication, knet's pings carry the identities of
//! disk and cluster (`crates/node/src/knet/identity.rs`), so a retired disk or another cluster gets
//! no link.

mod calls;
mod cluster;
mod instance;
mod io;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use ringwright_map::NodeId;
use ringwright_map::VecMap;
pub use ringwright_replica as replica;
pub use ringwright_replica::cluster as registry;
use ringwright_replica::cluster::Fitness;
use ringwright_replica::{Peers, Replica, Status, Stop, UnavailabilityReason};
use ringwright_totem::group::JoinError;
use ringwright_totem::{GroupName, Rejected};

use crate::direct::{self, Topic};
use cluster::ClusterProcess;
pub use cluster::HEARTBEATS;
use instance::{Fences, Outbox, ReplicaInstance};
pub use io::{
    ClusterInput, Input, Open, Outcome, Output, Refusal, ReplicaId, ReplicaInput, Report,
    RingRequest, Start, View,
};

/// The process id with which replicas join their groups.
pub(crate) const PID: u32 = 0x7270;

/// Returns the process group of the replica with this name; `None` if the name is too long.
pub fn group_name(replica: &str) -> Option<GroupName> {
    GroupName::try_from(&*format!("ringwright.replica.{replica}")).ok()
}

/// How far the node has got with leaving.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Leaving {
    /// Nobody has asked the node to leave.
    No,
    /// This process is telling the other nodes that it owns nothing any more.
    Resigning,
    /// This process has left the embedded cluster, and the node hasn't been told yet.
    Resigned,
    /// The node has been told, and leaves the ring.
    Done,
}

/// The replicas, leaders and shards of one node. Drain [`Coordinator::poll_output`] after each
/// call. Times are relative to any fixed moment.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Coordinator {
    me: u32,
    /// The replicas that run, the registry's included.
    replicas: VecMap<ReplicaId, ReplicaInstance>,
    /// The replica of each process group.
    groups: VecMap<GroupName, ReplicaId>,
    /// The replica of each channel.
    channels: VecMap<u64, ReplicaId>,
    /// The records of the other nodes, and the datagrams to those nodes, which all replicas share.
    peers: Peers,
    /// The next deadline of each replica. A replica without a timer has no entry.
    deadlines: BTreeSet<(Duration, ReplicaId)>,
    /// The replicas that keep this process from owning items, or from getting new items.
    not_fit: VecMap<ReplicaId, Fitness>,
    /// `None` before the cluster has started, and after it has ended.
    cluster: Option<ClusterProcess>,
    /// The replicas that may have outputs.
    touched: BTreeSet<ReplicaId>,
    /// True if the cluster may have outputs.
    is_cluster_touched: bool,
    /// How far the node has got with leaving.
    leaving: Leaving,
    /// The number of datagrams that couldn't be decoded.
    undecodable: u64,
    /// The outputs, and the requests to the ring.
    outbox: Outbox,
}

impl Coordinator {
    /// Creates the coordinator of node `me`, without any replica.
    pub fn new(me: u32) -> Self {
        Self {
            me,
            replicas: VecMap::new(),
            groups: VecMap::new(),
            channels: VecMap::new(),
            peers: Peers::new(me, replicas_header(me)),
            deadlines: BTreeSet::new(),
            not_fit: VecMap::new(),
            cluster: None,
            touched: BTreeSet::new(),
            is_cluster_touched: false,
            leaving: Leaving::No,
            undecodable: 0,
            outbox: Outbox::default(),
        }
    }

    /// Handles an input.
    ///
    /// # Errors
    /// If a replica can't be opened, because its name or number is in use, or the node is leaving.
    /// Nothing has changed then.
    pub fn handle_input(&mut self, now: Duration, input: Input) -> Result<(), Rejected> {
        match input {
            Input::Start(start) => self.start(now, *start)?,
            Input::Open(id, open) => self.open(now, id, *open)?,
            Input::Close(id) => self.close(id),
            Input::Replica(id, input) => self.on_replica_input(now, id, input),
            Input::Cluster(ClusterInput::Retired) if self.cluster.is_some() => {
                self.stop(ReplicaId::REGISTRY, Stop::Retired);
            }
            Input::Cluster(input) => {
                if input == ClusterInput::Drain(true) {
                    for (id, instance) in &mut self.replicas {
                        instance.replica.resign(now);
                        self.touched.insert(*id);
                    }
                }
                if let Some(cluster) = &mut self.cluster {
                    cluster.handle_input(now, input, &mut self.outbox);
                    self.is_cluster_touched = true;
                }
            }
        }
        Ok(())
    }

    fn start(&mut self, now: Duration, mut start: Start) -> Result<(), Rejected> {
        let open = Open {
            log: take(&mut start.replica.log),
            ..start.replica.clone()
        };
        self.open(now, ReplicaId::REGISTRY, open)?;
        let registry = self.replicas.get_mut(&ReplicaId::REGISTRY);
        let registry = registry.expect("it was just opened");
        self.cluster = Some(ClusterProcess::new(now, self.me, start, registry));
        Ok(())
    }

    fn open(&mut self, now: Duration, id: ReplicaId, open: Open) -> Result<(), Rejected> {
        if self.leaving != Leaving::No {
            return Err(Rejected::Leaving);
        }
        let len = open.name.len();
        let group = group_name(&open.name).ok_or(Rejected::TooLong { len })?;
        if self.groups.contains_key(&group) || self.replicas.contains_key(&id) {
            return Err(Rejected::Join(JoinError::AlreadyIn));
        }
        // The ring allows a node this many memberships, and its programs need some too.
        if self.replicas.len() == registry::REPLICAS_MAX / 2 {
            return Err(Rejected::Join(JoinError::TooMany));
        }
        let restored_token = open.restored_token;
        let mut instance = ReplicaInstance::new(now, id, group.clone(), open);
        if let Some(cluster) = &mut self.cluster {
            cluster.inform_replica(now, &mut instance);
            cluster.member.on_restore(restored_token);
            cluster.declare(instance.name.clone(), &mut self.outbox);
            self.is_cluster_touched = true;
        }
        self.outbox.ring.push_back(RingRequest::Join(group.clone()));
        self.groups.insert(group, id);
        self.channels.insert(instance.replica.channel(), id);
        self.replicas.insert(id, instance);
        self.touched.insert(id);
        Ok(())
    }

    fn close(&mut self, id: ReplicaId) {
        let Some(ReplicaInstance {
            group,
            replica,
            due,
            ..
        }) = self.replicas.remove(&id)
        else {
            return;
        };
        self.groups.remove(&group);
        self.channels.remove(&replica.channel());
        self.peers.close(replica.channel());
        self.deadlines.remove(&(due.unwrap_or_default(), id));
        self.not_fit.remove(&id);
        self.is_cluster_touched = true;
        self.outbox.ring.push_back(RingRequest::Leave(group));
        if let Some(cluster) = self.cluster.take_if(|_| id == ReplicaId::REGISTRY) {
            cluster.end(&mut self.outbox);
        }
    }

    /// Ends a replica that can't go on.
    fn stop(&mut self, id: ReplicaId, why: Stop) {
        let output = Output::Replica(id, replica::Output::Stop(why));
        self.outbox.outputs.push_back(output);
        self.close(id);
    }

    fn on_replica_input(&mut self, now: Duration, id: ReplicaId, input: ReplicaInput) {
        let Some(instance) = self.replicas.get_mut(&id) else {
            return;
        };
        self.touched.insert(id);
        let (outbox, is_registry) = (&mut self.outbox, id == ReplicaId::REGISTRY);
        match (&mut self.cluster, input) {
            (Some(cluster), ReplicaInput::RegistryLoaded(registry)) => {
                cluster.state.0 = Arc::new(*registry);
                instance.replica.on_loaded(now, true);
            }
            // The registry's replica serves, but too few of the registry's own voters are left: a
            // crash has interrupted an earlier call, or a voter has died while another was being
            // replaced.
            (Some(ClusterProcess { view, .. }), ReplicaInput::Force { call, voters })
                if is_registry && view.is_current && !view.registry.is_quorum(&view.members) =>
            {
                match instance.check_present(&voters) {
                    Ok(()) => {
                        instance.await_forced(now, call, voters, &view.registry.voters());
                        cluster::tell_forced_voters(instance, |force| force.call == call);
                    }
                    Err(refusal) => {
                        instance.report(Report::Call(call, Outcome::Refused(refusal)), outbox);
                    }
                }
            }
            (Some(cluster), input) if !is_registry => {
                instance.handle_input(now, input, &cluster.fences, outbox);
            }
            (_, input) => instance.handle_input(now, input, &Fences::new(), outbox),
        }
    }

    /// Handles a datagram that isn't for the ring.
    pub fn on_datagram(&mut self, now: Duration, datagram: &[u8]) {
        if self.pass_datagram(now, datagram).is_none() {
            self.undecodable += 1;
            // Reporting only at powers of two keeps a flood of bad datagrams from flooding the log.
            if self.undecodable.is_power_of_two() {
                let output =
                    Output::Undecodable(self.undecodable, direct::unknown_format(datagram));
                self.outbox.outputs.push_back(output);
            }
        }
    }

    /// Passes a datagram to the cluster or a replica, if that runs here. Returns `None` if the
    /// datagram can't be decoded.
    fn pass_datagram(&mut self, now: Duration, datagram: &[u8]) -> Option<()> {
        if let Some(content) = Topic::Leases.content(datagram) {
            self.is_cluster_touched = true;
            let cluster = self.cluster.as_mut();
            return cluster.map_or(Some(()), |cluster| cluster.on_datagram(now, content));
        }
        let content = Topic::Replicas.content(datagram)?;
        let ((from, frames), mut is_decoded) = (postcard::take_from_bytes(content).ok()?, true);
        for packet in self.peers.on_datagram(now, from, frames)? {
            if let Some(instance) = self
                .channels
                .get(&packet.channel)
                .and_then(|id| self.replicas.get_mut(id))
            {
                self.touched.insert(instance.id);
                is_decoded &= instance.on_packet(now, &mut self.peers, packet);
            }
        }
        is_decoded.then_some(())
    }

    /// Returns the replica of a group, which may have outputs afterwards.
    fn replica_mut(&mut self, group: &GroupName) -> Option<&mut ReplicaInstance> {
        let id = *self.groups.get(group)?;
        self.touched.insert(id);
        self.replicas.get_mut(&id)
    }

    /// Reports that a new ring is synchronised. [`Coordinator::on_members`] has been called before
    /// for each group that has changed with it.
    pub fn on_ring(&mut self, now: Duration) {
        for (id, instance) in &mut self.replicas {
            instance.replica.on_members(now, &instance.members);
            self.touched.insert(*id);
        }
    }

    /// Sets the nodes that are in a process group now. Returns false if the group belongs to none
    /// of the replicas.
    pub fn on_members(&mut self, now: Duration, group: &GroupName, members: BTreeSet<u32>) -> bool {
        let instance = self.replica_mut(group);
        instance
            .map(|instance| instance.on_members(now, members))
            .is_some()
    }

    /// Sets the shortest lease that this process asks for.
    pub fn set_least_lease(&mut self, least: Duration) {
        if let Some(cluster) = &mut self.cluster {
            cluster.member.set_least_lease(least);
            self.is_cluster_touched = true;
        }
    }

    /// Returns when to call [`Coordinator::on_timeout`].
    pub fn poll_timeout(&self) -> Option<Duration> {
        let times = [
            self.deadlines.first().map(|&(due, _)| due),
            self.peers.poll_timeout(),
            self.cluster.as_ref().and_then(|cluster| cluster.due),
        ];
        times.into_iter().flatten().min()
    }

    /// Handles the deadlines that have passed. An early call does no harm.
    pub fn on_timeout(&mut self, now: Duration) {
        let is_due = |due: Option<Duration>| due.is_some_and(|at| at <= now);
        for (_, id) in self.deadlines.iter().take_while(|(due, _)| *due <= now) {
            if let Some(instance) = self.replicas.get_mut(id) {
                instance.on_timeout(now, &mut self.outbox);
                self.touched.insert(*id);
            }
        }
        if let Some(cluster) = self.cluster.as_mut().filter(|cluster| is_due(cluster.due)) {
            if cluster.on_timeout(now, &mut self.outbox) {
                self.touched.extend(self.replicas.keys().copied());
            }
            self.is_cluster_touched = true;
        }
    }

    /// Gives up all that this process owns. The node may leave the ring once
    /// [`Coordinator::finish_leaving`] says so.
    pub fn leave(&mut self, now: Duration) {
        if self.leaving == Leaving::No {
            self.leaving = Leaving::Resigning;
            self.is_cluster_touched = true;
            if let Some(cluster) = &mut self.cluster {
                cluster.leave(now);
            }
        }
    }

    /// Returns true once, when the other nodes have recorded that this process is leaving, or can't
    /// be told.
    pub fn finish_leaving(&mut self) -> bool {
        let has_resigned = self.leaving == Leaving::Resigned;
        if has_resigned {
            self.leaving = Leaving::Done;
        }
        has_resigned
    }

    /// Returns true once [`Coordinator::finish_leaving`] has returned true.
    pub fn has_left(&self) -> bool {
        self.leaving == Leaving::Done
    }

    /// Returns the next output.
    pub fn poll_output(&mut self, now: Duration) -> Option<Output> {
        while self.outbox.outputs.is_empty() {
            if let Some(id) = self.touched.pop_first() {
                self.drain_replica(now, id);
            } else if take(&mut self.is_cluster_touched) {
                self.drain_cluster(now);
            } else {
                // The datagrams come last, so that the packets of all replicas can share them.
                let (to, bytes) = self.peers.poll_transmit(now)?;
                return Some(Output::Transmit {
                    to,
                    bytes: bytes.into(),
                });
            }
        }
        self.outbox.outputs.pop_front()
    }

    /// Takes a replica's outputs. The registry's commands are applied here; all other work goes to
    /// the caller.
    fn drain_replica(&mut self, now: Duration, id: ReplicaId) {
        let Some(instance) = self.replicas.get_mut(&id) else {
            return;
        };
        let (outbox, is_registry) = (&mut self.outbox, id == ReplicaId::REGISTRY);
        if let Some(cluster) = &self.cluster {
            instance.prune_fences(&cluster.view.registry);
        }
        while let Some(output) = instance.poll_output(now, &mut self.peers) {
            match (output, &mut self.cluster) {
                (replica::Output::Stop(why), _) => return self.stop(id, why),
                (replica::Output::Apply(batch), Some(cluster)) if is_registry => {
                    instance
                        .replica
                        .on_applied(now, batch.run(&mut cluster.state));
                }
                (replica::Output::Compact(_), Some(cluster)) if is_registry => {
                    outbox
                        .outputs
                        .push_back(Output::SaveRegistry(cluster.state.0.clone()));
                }
                (output, cluster) => {
                    // The voters change one at a time, so the next change can be requested now.
                    if let (replica::Output::Voters(_), Some(cluster)) = (&output, cluster) {
                        cluster.inform_replica(now, instance);
                    }
                    outbox.outputs.push_back(Output::Replica(id, output));
                }
            }
        }
        let (due, fitness) = (instance.due, instance.fitness);
        instance.settle(now, outbox);
        instance.judge_health(
            !instance.serves
                && self
                    .cluster
                    .as_ref()
                    .is_some_and(|cluster| cluster.is_created(instance)),
            outbox,
        );
        if due != instance.due {
            self.deadlines.remove(&(due.unwrap_or_default(), id));
            self.deadlines.extend(instance.due.map(|at| (at, id)));
        }
        if fitness != instance.fitness {
            self.not_fit.insert(id, instance.fitness);
            self.not_fit.retain(|_, fitness| *fitness != Fitness::Fit);
            self.is_cluster_touched = true;
        }
        let Some(cluster) = &mut self.cluster else {
            return;
        };
        if !is_registry {
            self.is_cluster_touched |= cluster.update_record(now, instance);
            return;
        }
        self.is_cluster_touched = true;
        if cluster.update_view(now, instance, outbox) {
            for (id, instance) in &mut self.replicas {
                cluster.inform_replica(now, instance);
                self.touched.insert(*id);
            }
        }
    }

    /// Takes the outputs of this process's part in the cluster, and ends that part once a leaving
    /// node may go.
    fn drain_cluster(&mut self, now: Duration) {
        if let Some(cluster) = &mut self.cluster {
            let registry = self.replicas.get_mut(&ReplicaId::REGISTRY);
            let registry = registry.expect("the cluster ends with its registry");
            let is_unfit = cluster.view.is_drained
                || self
                    .not_fit
                    .values()
                    .any(|fitness| *fitness == Fitness::Unfit);
            cluster
                .member
                .set_fitness(match (is_unfit, self.not_fit.is_empty()) {
                    (true, _) => Fitness::Unfit,
                    (false, false) => Fitness::Starting,
                    (false, true) => Fitness::Fit,
                });
            if cluster.settle(now, registry, &mut self.outbox) {
                self.touched.insert(ReplicaId::REGISTRY);
            }
        }
        if self.leaving == Leaving::Resigning
            && self
                .cluster
                .as_ref()
                .is_none_or(|cluster| cluster.has_left(now))
        {
            self.leaving = Leaving::Resigned;
            if let Some(cluster) = self.cluster.take() {
                cluster.end(&mut self.outbox);
                self.close(ReplicaId::REGISTRY);
            }
        }
    }

    /// Returns the next request to the ring. Call [`Coordinator::ring_request_taken`] once the ring
    /// has accepted it.
    pub fn next_ring_request(&self) -> Option<&RingRequest> {
        self.outbox.ring.front()
    }

    /// Removes the [next request](Coordinator::next_ring_request), which the ring has accepted.
    pub fn ring_request_taken(&mut self) {
        self.outbox.ring.pop_front();
    }

    /// Returns true if this process of a group is one of the replicas.
    pub(crate) fn is_process(&self, pid: u32, group: &GroupName) -> bool {
        pid == PID && self.groups.contains_key(group)
    }

    /// Returns a replica that runs.
    pub fn replica(&self, id: ReplicaId) -> Option<&Replica> {
        self.replicas.get(&id).map(|instance| &instance.replica)
    }

    /// Returns the condition of a replica that runs.
    pub fn status(&self, id: ReplicaId) -> Option<Status> {
        let mut status = self.replica(id)?.status();
        // A replica can't be created while the registry is unavailable, so the registry's reason is
        // the useful one.
        if status.unavailability == Some(UnavailabilityReason::NotCreated)
            && let Some(registry) = self.replica(ReplicaId::REGISTRY).map(Replica::status)
            && registry.unavailability.is_some()
        {
            (status.unavailability, status.awaited) = (registry.unavailability, registry.awaited);
            (status.members, status.silent) = (registry.members, registry.silent);
        }
        if status.unavailability == Some(UnavailabilityReason::NotCreated)
            && self
                .view()
                .is_some_and(|view| view.registry.replicas().is_full())
        {
            status.unavailability = Some(UnavailabilityReason::TooMany);
        }
        if let (Some(replica::NotReady::Unavailable(shown)), Some(reason)) =
            (&mut status.not_ready, status.unavailability)
        {
            *shown = reason;
        }
        Some(status)
    }

    /// Returns what this node knows of its cluster, while that runs.
    pub fn view(&self) -> Option<&View> {
        self.cluster.as_ref().map(|cluster| &cluster.view)
    }

    /// Returns true if all replicas have added `node` as a voter, or have removed it if
    /// `should_vote` is false. Replicas that can't make the change yet are left out.
    pub fn have_replicas_applied(&self, node: u32, should_vote: bool) -> bool {
        self.replicas.values().all(|instance| {
            instance
                .replica
                .committed_voters()
                .has_change(node, should_vote)
                || instance.replica.history().is_none()
                || should_vote && !instance.members.contains(&node)
        })
    }

    /// Returns true if each replica has a majority of [healthy voters](Status::healthy_voters)
    /// without `node`. A node that `is_removed` no longer counts towards the size of that majority,
    /// unlike a node that is only stopped. Other voters only count if `answers` is true for them.
    pub fn can_do_without(
        &self,
        node: NodeId,
        is_removed: bool,
        answers: impl Fn(NodeId) -> bool,
    ) -> bool {
        let staying = self.view().map(|view| view.registry.staying_voters());
        self.replicas.values().all(|instance| {
            let mut status = instance.replica.status();
            // A replica that hasn't been created yet has nothing to lose.
            if !instance.exists() || !status.voters.contains(&node) {
                return true;
            }
            if is_removed {
                let stays = |voter: &NodeId| staying.iter().any(|all| all.contains(&voter.0));
                status.voters.retain(|voter| *voter != node && stays(voter));
            }
            status
                .healthy_voters
                .retain(|voter| *voter != node && status.voters.contains(voter) && answers(*voter));
            status.failures_tolerated().is_some()
        })
    }

    /// Returns the replicas that a recovery with these nodes has to force, because they lack a
    /// majority.
    ///
    /// # Errors
    /// If such a replica can't be forced. A recovery must then force none, because it would shut
    /// out the disks that have that replica's data.
    pub fn replicas_to_recover(&self, nodes: &BTreeSet<u32>) -> Result<BTreeSet<String>, Refusal> {
        let is_current = self.view().is_some_and(|view| view.is_current);
        let mut names = BTreeSet::new();
        for instance in self.replicas.values() {
            if is_current && !instance.exists() {
                // The replica is about to be created.
                continue;
            }
            match instance.recovery_voters(nodes) {
                Ok(_) => drop(names.insert(instance.name.clone())),
                Err(Refusal::HasMajority) => {}
                Err(refusal) => return Err(refusal),
            }
        }
        // The operator hasn't seen these nodes, whose logs would be used or shut out all the same.
        let unnamed = self.view().map(|view| &view.members - nodes);
        match unnamed.filter(|unnamed| !unnamed.is_empty() && !names.is_empty()) {
            Some(unnamed) => Err(Refusal::Unnamed(unnamed)),
            None => Ok(names),
        }
    }

    /// Checks the invariants. This takes long, so it is meant for simulations.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        assert_eq!(
            self.groups.len(),
            self.replicas.len(),
            "a group has no replica"
        );
        for (id, instance) in &self.replicas {
            assert_eq!(
                self.groups.get(&instance.group),
                Some(id),
                "a replica has no group"
            );
            instance.replica.check();
        }
        let has_registry = self.replicas.contains_key(&ReplicaId::REGISTRY);
        assert_eq!(
            self.cluster.is_some(),
            has_registry,
            "the cluster ends with its registry"
        );
        if let Some(cluster) = &self.cluster {
            cluster.member.check();
            cluster.state.0.check();
        }
    }
}

const _: () = assert!(direct::FORMAT == replica::format::FORMAT);

/// Returns the beginning of the datagrams that the replicas of node `me` send.
fn replicas_header(me: u32) -> Vec<u8> {
    postcard::to_extend(&me, Topic::Replicas.header())
        .expect("serialization to a vector never fails")
}

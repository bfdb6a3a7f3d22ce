//! Tests of replicas on the production code, under damaged disks and operator actions.
//!
//! This module has the shared harness: a [`Lab`] of turmoil hosts that each run a node, and a
//! replicated [`List`].

mod changes;
mod cluster;
mod damage;
mod divergence;
mod formats;
mod handles;
mod health;
mod identity;
pub(crate) mod lifecycle;
mod own_resources;
mod own_store;
mod retries;
mod service;
mod sick;
mod stateful_set;
mod time;
mod traffic;
mod votes;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ringwright::replication::{
    ApplyError, ClusterError, Machine, OpenError, PeerRefusal, ReadError, RecoverRefusal,
    Recovered, Replica, ReplicaBuilder, Replicated, ReplicatedNode, RequestId, SkipRefusal,
    StateMachine, Status,
};
use ringwright::{Builder, Node, ReadinessError};
use ringwright_runtime::host::Disk;
use ringwright_turmoil::{Files, SimHosts};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::sleep;
use turmoil::Sim;

/// The replicated state of these tests: texts in the order in which they were committed. The text
/// `boom` makes `apply` panic.
#[derive(Debug, Default, Serialize, Deserialize)]
struct List(Vec<String>);

impl StateMachine for List {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String) -> usize {
        self.0.push(text);
        assert!(self.0.last().unwrap() != "boom", "a bug");
        self.0.len()
    }
}

type Task = std::pin::Pin<Box<dyn Future<Output = ()>>>;

/// The queue of tasks that the test has given to one host. Each task gets the host's node.
type Work = Rc<RefCell<Vec<Box<dyn FnOnce(ReplicatedNode) -> Task>>>>;

/// Hosts that each run a node, on which a test opens and calls replicas.
struct Lab {
    /// The turmoil simulation.
    sim: Sim<'static>,
    /// The simulated machines, with their disks.
    hosts: SimHosts,
    /// The task queue of each host, by its number.
    work: BTreeMap<u32, Work>,
    /// How each host builds its node at its next boot.
    builders: Rc<RefCell<BTreeMap<u32, Builder<Replicated>>>>,
}

/// Returns the builder of a node that is started with the peers 1 to `count`.
fn builder(me: u32, count: u32) -> Builder<Replicated> {
    plain_builder(me, count).replication()
}

/// Like [`builder`], without replication.
fn plain_builder(me: u32, count: u32) -> Builder {
    let peers = (1..=count).map(|id| (id, name(id)));
    Node::builder(me).key([7; 32]).peers(peers).store("/data")
}

fn name(id: u32) -> String {
    format!("n{id}")
}

impl Lab {
    fn new(count: u32, seed: u64) -> Self {
        Self::with((1..=count).map(|me| builder(me, count)), seed)
    }

    /// Returns a cluster of one node, which has been founded.
    fn single(seed: u64) -> Self {
        let mut lab = Self::new(1, seed);
        lab.on(1, async |node| node.bootstrap().await).unwrap();
        lab
    }

    fn with(nodes: impl IntoIterator<Item = Builder<Replicated>>, seed: u64) -> Self {
        let builders = Rc::new(RefCell::new((1..).zip(nodes).collect::<BTreeMap<u32, _>>()));
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(seed)
            .simulation_duration(Duration::from_hours(1));
        builder
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(Duration::from_millis(1));
        let (mut sim, hosts, mut work) = (
            builder.udp_capacity(1024).build(),
            SimHosts::new(seed),
            BTreeMap::new(),
        );
        for me in (1..).take(builders.borrow().len()) {
            let builders = builders.clone();
            let queue: Work = Work::clone(work.entry(me).or_default());
            hosts.add(&mut sim, &name(me), move || {
                let (queue, builder) = (queue.clone(), builders.borrow()[&me].clone());
                async move {
                    let node = builder.start().await?;
                    loop {
                        for task in queue.take() {
                            tokio::task::spawn_local(task(node.clone()));
                        }
                        sleep(Duration::from_millis(1)).await;
                    }
                }
            });
        }
        Self {
            sim,
            hosts,
            work,
            builders,
        }
    }

    /// Starts a task on a host, and returns the receiver for its result.
    fn begin<T: 'static>(
        &self,
        id: u32,
        task: impl AsyncFnOnce(ReplicatedNode) -> T + 'static,
    ) -> oneshot::Receiver<T> {
        let (done, result) = oneshot::channel();
        let task = |node| Box::pin(async { drop(done.send(task(node).await)) }) as Task;
        self.work[&id].borrow_mut().push(Box::new(task));
        result
    }

    /// Runs the simulation until a task's result is there.
    fn finish<T>(&mut self, mut result: oneshot::Receiver<T>) -> T {
        loop {
            match result.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => _ = self.sim.step().unwrap(),
                ended => return ended.unwrap(),
            }
        }
    }

    /// Runs a task on a host to its end.
    fn on<T: 'static>(
        &mut self,
        id: u32,
        task: impl AsyncFnOnce(ReplicatedNode) -> T + 'static,
    ) -> T {
        let result = self.begin(id, task);
        self.finish(result)
    }

    fn pass(&mut self, time: Duration) {
        let end = self.sim.elapsed() + time;
        while self.sim.elapsed() < end {
            self.sim.step().unwrap();
        }
    }

    /// Opens the replica `list` on a host, with options that `change` sets.
    fn open_with<S: Machine>(
        &mut self,
        id: u32,
        state: S,
        change: impl FnOnce(ReplicaBuilder<S>) -> ReplicaBuilder<S> + 'static,
    ) -> Result<HostReplica<S>, OpenError> {
        self.on(id, async |node| change(node.replica("list", state)).await)
            .map(|replica| HostReplica(id, replica))
    }

    fn open<S: Machine>(&mut self, id: u32, state: S) -> HostReplica<S> {
        self.open_with(id, state, |it| it).unwrap()
    }

    /// Opens an empty [`List`] on hosts 1 to `N`.
    fn lists<const N: usize>(&mut self) -> [HostReplica<List>; N] {
        let next = Cell::new(0);
        std::array::from_fn(|_| self.open(next.replace(next.get() + 1) + 1, List::default()))
    }

    fn call<S: Machine, T: 'static>(
        &mut self,
        on: &HostReplica<S>,
        call: impl AsyncFnOnce(Replica<S>) -> T + 'static,
    ) -> T {
        let replica = on.1.clone();
        self.on(on.0, async |_| call(replica).await)
    }

    fn add<S: Machine<Command = String, Reply = usize>>(
        &mut self,
        on: &HostReplica<S>,
        text: &str,
    ) -> Result<usize, ApplyError> {
        let text = text.to_owned();
        self.call(on, async |it| it.apply(text).await)
    }

    fn status<S: Machine>(&mut self, on: &HostReplica<S>) -> Status {
        self.call(on, async |it| it.status().await).unwrap()
    }

    fn skip<S: Machine>(
        &mut self,
        on: &HostReplica<S>,
        index: u64,
    ) -> Result<(), ClusterError<SkipRefusal>> {
        self.call(on, async move |it| it.recovery().skip(index).await)
    }

    /// Recovers the cluster on a host once it has stood still for a while, with these nodes.
    fn recover<const N: usize>(
        &mut self,
        id: u32,
        nodes: [u32; N],
    ) -> Result<Recovered, ClusterError<RecoverRefusal>> {
        self.pass(Duration::from_secs(10));
        self.on(id, async move |node| node.recover(nodes).await)
    }

    /// Reboots a host without the files of the replica `list`.
    fn remove_list_files(&mut self, id: u32) {
        self.sim.crash(name(id));
        let disk = self.hosts.disk(&name(id));
        for ending in self.files(id) {
            Disk::remove(&*disk, format!("/data/replica-list.{ending}").as_ref()).unwrap();
        }
        disk.flush();
        self.reboot(id);
    }

    /// Creates the replica of a single node again from `/backup`.
    fn restore_alone<S: Machine>(&mut self, state: S) -> HostReplica<S> {
        self.remove_list_files(1);
        let restored = self.open_with(1, state, |it| it.restore("/backup"));
        self.pass(Duration::from_secs(1));
        self.on(1, async |node| node.recover([1]).await).unwrap();
        restored.unwrap()
    }

    /// Reboots a host with its data in this directory.
    fn reboot_in(&mut self, id: u32, directory: &str) {
        let builder = self.builders.borrow()[&id].clone().store(directory);
        self.builders.borrow_mut().insert(id, builder);
        self.reboot(id);
    }

    fn readiness(&mut self, id: u32) -> Result<(), ReadinessError> {
        self.on(id, async |node| node.readiness().await)
    }

    fn remove_peer(&mut self, caller: u32, id: u32) -> Result<(), ClusterError<PeerRefusal>> {
        self.on(caller, async move |node| node.remove_peer(id).await)
    }

    /// Returns the names of the files that the replica `list` has on a host, without their common
    /// beginning.
    fn files(&self, id: u32) -> Vec<String> {
        let disk = self.hosts.disk(&name(id));
        disk.flush();
        disk.backup()
            .iter()
            .filter_map(|(path, _)| {
                Some(
                    path.file_name()?
                        .to_str()?
                        .strip_prefix("replica-list.")?
                        .into(),
                )
            })
            .collect()
    }

    fn request_id<S: Machine>(&mut self, on: &HostReplica<S>) -> RequestId {
        self.call(on, async |it| it.request_id().await).unwrap()
    }

    fn add_once<S: Machine<Command = String, Reply = usize>>(
        &mut self,
        on: &HostReplica<S>,
        id: RequestId,
        text: &str,
    ) -> Result<usize, ApplyError> {
        let text = text.to_owned();
        self.call(on, async move |it| it.apply(text).request_id(id).await)
    }

    fn read(&mut self, on: &HostReplica<List>) -> Result<Vec<String>, ReadError> {
        self.call(on, async |it| it.read(|list| list.0.clone()).await)
    }

    /// Cuts a host's power, and boots it again.
    fn reboot(&mut self, id: u32) {
        self.sim.bounce(name(id));
    }

    /// Reboots a host with an empty disk.
    fn wipe(&mut self, id: u32) {
        self.sim.crash(name(id));
        self.hosts.disk(&name(id)).restore(Files::default());
        self.reboot(id);
    }
}

/// The number of a host, and a handle to a replica on it.
struct HostReplica<S: Machine>(u32, Replica<S>);

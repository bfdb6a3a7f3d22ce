//! One machine of the test application: an in-memory disk, and a program that appends numbers to
//! replicated lists.
//!
//! The caller owns the coordinator and passes its outputs to [`Machine::on_output`]. The resulting
//! work is queued, and the caller decides when the disk and the program run, which is how tests
//! make them slow.

use std::collections::{BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::registry::{Command, PeerChange, Profile, Registry};
use ringwright_node::unstable::coordination::replica::{
    self, Answer, Condition, Config, Failure, Fence, Log, LogCondition, SnapshotFile, State, Stop,
};
use ringwright_node::unstable::coordination::{
    ClusterInput, Input, Open, Output, ReplicaId, ReplicaInput, Start, View,
};

use super::judge::Judge;

/// The replica that every program opens at its start.
pub const LEDGER: ReplicaId = ReplicaId(1);
/// The group of the leadership.
pub const LEADER: &str = "leader";
/// The group of the shards.
pub const SHARDS: &str = "shards";
/// The time after which a program that hangs loses its items.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout of calls.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The size in bytes at which a log is compacted. It is small, so that even short runs take
/// snapshots.
const LOG_BYTES: usize = 4096;

/// A list of numbers; see [`Judge`].
#[derive(Clone, Debug, Default, Hash)]
struct List(Vec<u64>);

impl State for List {
    fn apply(&mut self, _: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        self.0.push(number(command));
        Ok(Some((self.0.len() as u64).to_le_bytes().into()))
    }
}

fn number(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes.try_into().expect("a number has 8 bytes"))
}

fn encode(value: &impl serde::Serialize) -> Bytes {
    postcard::to_allocvec(value)
        .expect("serialization to a vector never fails")
        .into()
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("the snapshot is sound")
}

/// The state of a machine that survives a crash.
#[derive(Clone, Debug, Default, Hash)]
pub struct Disk {
    /// The log of each replica.
    logs: VecMap<ReplicaId, Log>,
    /// The snapshots.
    files: VecMap<SnapshotFile, Bytes>,
    /// True once a replica on it has stopped, because the disk is retired.
    pub is_retired: bool,
}

impl Disk {
    /// Marks all logs as not fully trustworthy, as a node does when it finds that its files are
    /// copies, or damaged.
    pub fn distrust_logs(&mut self, trust: LogCondition) {
        self.logs
            .values_mut()
            .for_each(|log| log.set_found_condition(trust));
    }

    /// Returns the bytes of a replica's snapshot; `None` if its state is the initial one.
    fn snapshot(&mut self, id: ReplicaId) -> Option<Bytes> {
        let log = self.logs.entry(id).or_default();
        log.forget_snapshot();
        Some(self.files[&log.snapshot()?.0?].clone())
    }

    /// Stores a snapshot, and returns its identity.
    fn store_snapshot(&mut self, bytes: Bytes) -> SnapshotFile {
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        let (len, sum, version) = (bytes.len() as u64, hasher.finish(), 0);
        self.files.insert(SnapshotFile { len, sum, version }, bytes);
        SnapshotFile { len, sum, version }
    }
}

/// Work that waits for the disk.
#[derive(Clone, Debug, Hash)]
enum DiskJob {
    /// An output of a replica that only needs the disk.
    Output(replica::Output),
    /// The bytes of a new snapshot.
    Snapshot(Bytes),
}

/// A replica in a running program.
#[derive(Clone, Debug, Default, Hash)]
struct OpenReplica {
    /// Its state.
    list: List,
    /// For each pending command, the highest position that was known when it was issued.
    commands: VecMap<u64, u64>,
    /// For each pending read, by its number, the highest position that was known when it was
    /// issued.
    reads: VecMap<u64, u64>,
    /// The bytes of the snapshot that it is fetching.
    download: Vec<u8>,
    /// The chunks of the archive of old entries, by their offsets.
    archive: VecMap<u64, Bytes>,
    /// The number of its commands that were acknowledged.
    writes: u64,
}

/// A disk and a program. Its inputs go to the node in the order in which [`Machine::take_input`]
/// returns them.
#[derive(Clone, Debug, Hash)]
pub struct Machine {
    /// The number by which the judge knows it. Two machines may have the same node id.
    number: u32,
    /// Its node's id.
    pub node: u32,
    /// Its disk. Only change it while the machine is off.
    pub disk: Disk,
    /// The replicas of the running program, the registry's included.
    replicas: VecMap<ReplicaId, OpenReplica>,
    /// The work that waits for the disk, in order.
    disk_jobs: VecDeque<(ReplicaId, DiskJob)>,
    /// The work that waits for the program, in order.
    program_jobs: VecDeque<(ReplicaId, replica::Output)>,
    /// The inputs that haven't been given to the node yet.
    inputs: VecDeque<Input>,
    /// The fence of the leadership, from when it is won until a command with that fence is refused.
    fence: Option<Fence>,
    /// The number of the last read.
    last_call: u64,
}

impl Machine {
    /// Creates a machine that is off, with an empty disk.
    pub fn new(number: u32, node: u32) -> Self {
        Self {
            number,
            node,
            disk: Disk::default(),
            replicas: VecMap::new(),
            disk_jobs: VecDeque::new(),
            program_jobs: VecDeque::new(),
            inputs: VecDeque::new(),
            fence: None,
            last_call: 0,
        }
    }

    /// Ends the program, and loses all that the disk hasn't done yet.
    pub fn crash(&mut self, judge: &mut Judge) {
        judge.on_end(self.number);
        let disk = std::mem::take(&mut self.disk);
        *self = Self {
            disk,
            ..Self::new(self.number, self.node)
        };
    }

    /// Returns the parameters with which a replica is opened from this machine's disk.
    fn settings(&mut self, id: ReplicaId, peers: &BTreeSet<u32>, seed: u64) -> Open {
        let seed = (seed ^ id.0).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        Open {
            name: id.0.to_string(),
            log: self.disk.logs.entry(id).or_default().clone(),
            config: Config::new(self.node, peers.clone(), seed)
                .with_log_bytes(LOG_BYTES)
                // Node 2 has the default, so that each run has reads of both kinds.
                .with_read_leases(id != ReplicaId::REGISTRY && self.node != 2)
                .with_recorded_creation(id != ReplicaId::REGISTRY),
            timeout: TIMEOUT,
            restored_token: 0,
        }
    }

    /// Starts the program with these peers in its list. `seed` is unique to this process.
    pub fn boot(&mut self, peers: &BTreeSet<u32>, seed: u64) {
        let first = || Registry::new(peers.iter().map(|node| (*node, String::new())));
        let stored = self.disk.snapshot(ReplicaId::REGISTRY);
        let start = Start {
            registry: stored.map_or_else(first, |bytes| decode(&bytes)),
            replica: self.settings(ReplicaId::REGISTRY, peers, seed),
            profile: Profile {
                listed: peers.clone(),
                founds_by_itself: true,
                ..Profile::default()
            },
            nonce: seed,
            // The wall clock is constant here, so the test shows that the registry alone keeps
            // fencing tokens rising.
            since_1970: Duration::ZERO,
            listening_time: Duration::ZERO,
            hang_timeout: HANG_TIMEOUT,
        };
        self.replicas
            .insert(ReplicaId::REGISTRY, OpenReplica::default());
        self.inputs.push_back(Input::Start(Box::new(start)));
    }

    /// Opens a replica, unless it is open.
    pub fn open(&mut self, id: ReplicaId, peers: &BTreeSet<u32>, seed: u64) {
        if !self.replicas.contains_key(&id) {
            let list = List(
                self.disk
                    .snapshot(id)
                    .map(|bytes| decode(&bytes))
                    .unwrap_or_default(),
            );
            self.replicas.insert(
                id,
                OpenReplica {
                    list,
                    ..OpenReplica::default()
                },
            );
            let open = self.settings(id, peers, seed);
            self.inputs.push_back(Input::Open(id, Box::new(open)));
        }
    }

    /// Queues an input for the cluster.
    pub fn queue_input(&mut self, input: ClusterInput) {
        self.inputs.push_back(Input::Cluster(input));
    }

    /// Makes this machine a candidate for `count` shards of a group.
    pub fn become_candidate(&mut self, group: &str, count: u8) {
        self.queue_input(ClusterInput::Candidacy {
            group: group.into(),
            candidacy: (0..count).map(|key| vec![key]).collect(),
            grace: Duration::from_secs(1),
        });
    }

    /// Forces a replica to go on with these voters, as an operator's recovery does.
    pub fn force(&mut self, id: ReplicaId, voters: BTreeSet<u32>) {
        let force = ReplicaInput::Force { call: 0, voters };
        self.inputs.push_back(Input::Replica(id, force));
    }

    /// Issues an operator's change of the peers, which is bound to the registry in this view.
    pub fn change_peers(&mut self, view: &View, change: PeerChange) {
        let seen = view.registry.peer_changes();
        let command = encode(&Command::Peers { seen, change });
        let commands = ReplicaInput::Commands(vec![(command.into(), None)]);
        self.inputs
            .push_back(Input::Replica(ReplicaId::REGISTRY, commands));
    }

    /// Issues a command and a read to each open replica. A former leader still attaches its fence,
    /// even if its lease is over. That models a process that was paused just after checking its
    /// lease.
    pub fn work(&mut self, judge: &mut Judge) {
        for (&id, open) in self.replicas.iter_mut().filter(|(id, _)| **id >= LEDGER) {
            let command = judge.new_command(self.fence.as_ref().map_or(0, |it| it.token));
            open.commands.insert(command, judge.highest_known(id));
            let commands = vec![(
                command.to_le_bytes().into(),
                self.fence.clone().map(Condition::Fence),
            )];
            self.inputs
                .push_back(Input::Replica(id, ReplicaInput::Commands(commands)));
            self.last_call += 1;
            open.reads.insert(self.last_call, judge.highest_known(id));
            self.inputs
                .push_back(Input::Replica(id, ReplicaInput::Read(self.last_call)));
        }
    }

    /// Returns the number of a replica's commands that this process has seen acknowledged.
    pub fn writes(&self, id: ReplicaId) -> u64 {
        self.replicas.get(&id).map_or(0, |it| it.writes)
    }

    /// Returns the number of the last read.
    pub fn last_read(&self) -> u64 {
        self.last_call
    }

    /// Returns true while a replica hasn't answered the read with this number.
    pub fn is_reading(&self, id: ReplicaId, read: u64) -> bool {
        self.replicas
            .get(&id)
            .is_some_and(|it| it.reads.contains_key(&read))
    }

    /// Returns the next input for the node.
    pub fn take_input(&mut self) -> Option<Input> {
        self.inputs.pop_front()
    }

    /// Carries out an output of the node, or queues it. `global` converts the node's times to true
    /// time.
    ///
    /// # Panics
    ///
    /// Panics if a replica fails, or stops for any reason other than a retired disk.
    pub fn on_output(
        &mut self,
        now: Duration,
        output: Output,
        global: impl Fn(Duration) -> Duration,
        judge: &mut Judge,
    ) {
        use replica::Output as O;
        match output {
            Output::Replica(id, output) => match output {
                O::Load { .. } if id == ReplicaId::REGISTRY => {
                    self.disk_jobs.push_back((id, DiskJob::Output(output)));
                }
                O::Save { .. }
                | O::ReadPart(_)
                | O::WritePart { .. }
                | O::WriteArchive { .. }
                | O::ReadArchive(_) => {
                    self.disk_jobs.push_back((id, DiskJob::Output(output)));
                }
                O::Apply(_) | O::Compact(_) | O::Load { .. } | O::Read(_) | O::Answer { .. } => {
                    self.program_jobs.push_back((id, output));
                }
                O::Stop(why) => {
                    assert_eq!(why, Stop::Retired, "nobody has forced a replica");
                    judge.retirements += 1;
                    self.disk.is_retired = true;
                }
                O::Diverged => judge.on_divergence(self.number),
                O::Failed(..) | O::Differs { .. } | O::Digest(_) | O::NoDonor(_) => {
                    panic!("{output:?}")
                }
                O::Voters(_) | O::Unrelated(_) => {}
            },
            Output::SaveRegistry(registry) => {
                self.disk_jobs
                    .push_back((ReplicaId::REGISTRY, DiskJob::Snapshot(encode(&*registry))));
            }
            Output::Won { group, fence, .. } => {
                judge.on_won(now, self.number, fence.name.clone(), fence.token);
                if group == LEADER {
                    self.fence = Some(fence);
                }
            }
            Output::Recalled(token) => self.queue_input(ClusterInput::Release(token)),
            Output::Lost(token, _) => judge.on_lost(self.number, token),
            Output::Lease { until, .. } => judge.on_lease(now, self.number, global(until)),
            Output::Report(..)
            | Output::Hung(_)
            | Output::Undecodable(..)
            | Output::View(_)
            | Output::Transmit { .. }
            | Output::Quorum(_) => {}
        }
    }

    /// Returns the number of jobs that wait for the disk.
    pub fn disk_jobs(&self) -> usize {
        self.disk_jobs.len()
    }

    /// Returns true if the program or the node has something to do.
    pub fn has_work(&self) -> bool {
        !self.program_jobs.is_empty() || !self.inputs.is_empty()
    }

    /// Lets the disk finish this number of jobs.
    ///
    /// # Panics
    /// If fewer jobs wait.
    pub fn run_disk(&mut self, count: usize) {
        for (id, job) in self.disk_jobs.drain(..count) {
            let disk = &mut self.disk;
            let input = match job {
                DiskJob::Snapshot(bytes) => {
                    ReplicaInput::Compacted(Some(disk.store_snapshot(bytes)))
                }
                DiskJob::Output(replica::Output::Save { id: number, record }) => {
                    disk.logs.entry(id).or_default().replay(record);
                    // Records that are stored together are reported together.
                    self.inputs.pop_back_if(
                        |it| matches!(it, Input::Replica(of, ReplicaInput::Saved(_)) if *of == id),
                    );
                    ReplicaInput::Saved(number)
                }
                DiskJob::Output(replica::Output::Load { file, .. }) => {
                    ReplicaInput::RegistryLoaded(decode(&disk.files[&file]))
                }
                DiskJob::Output(replica::Output::ReadPart(part)) => {
                    let offset = usize::try_from(part.offset).expect("snapshots are small");
                    let bytes = disk.files[&part.file].slice(offset..offset + part.len);
                    ReplicaInput::PartRead(part, bytes)
                }
                DiskJob::Output(replica::Output::WritePart {
                    file,
                    offset,
                    bytes,
                }) => {
                    let download = &mut self.replicas.entry(id).or_default().download;
                    download.truncate(usize::try_from(offset).expect("snapshots are small"));
                    download.extend(bytes);
                    if download.len() as u64 == file.len {
                        assert_eq!(disk.store_snapshot(std::mem::take(download).into()), file);
                    }
                    ReplicaInput::PartWritten(true)
                }
                DiskJob::Output(replica::Output::WriteArchive { offset, bytes }) => {
                    self.replicas
                        .entry(id)
                        .or_default()
                        .archive
                        .insert(offset, bytes);
                    ReplicaInput::Archived(true)
                }
                DiskJob::Output(replica::Output::ReadArchive(part)) => {
                    let bytes = self.replicas[&id].archive[&part.offset].clone();
                    ReplicaInput::ArchiveRead(part, bytes)
                }
                DiskJob::Output(output) => unreachable!("{output:?} needs no disk"),
            };
            self.inputs.push_back(Input::Replica(id, input));
        }
    }

    /// Lets the program do all that waits for it.
    ///
    /// # Panics
    /// If the node asks for something that it must not, such as a file that it has never written.
    pub fn run_program(&mut self, judge: &mut Judge) {
        while let Some((id, output)) = self.program_jobs.pop_front() {
            let (open, machine) = (self.replicas.entry(id).or_default(), self.number);
            match output {
                replica::Output::Apply(batch) => {
                    let from = open.list.0.len();
                    let applied = Box::new(batch.run(&mut open.list));
                    judge.on_list(machine, id, &open.list.0, from);
                    self.inputs
                        .push_back(Input::Replica(id, ReplicaInput::Applied(applied)));
                }
                replica::Output::Compact(_) => self
                    .disk_jobs
                    .push_back((id, DiskJob::Snapshot(encode(&open.list.0)))),
                replica::Output::Load { file, .. } => {
                    open.list = List(decode(&self.disk.files[&file]));
                    judge.on_list(machine, id, &open.list.0, 0);
                    self.inputs
                        .push_back(Input::Replica(id, ReplicaInput::Loaded));
                }
                replica::Output::Read(call) => {
                    let least = open.reads.remove(&call).expect("a read is answered once");
                    judge.on_position(machine, id, open.list.0.len() as u64, least);
                }
                replica::Output::Answer {
                    answer: Answer::Reply(reply),
                    ..
                } if id != ReplicaId::REGISTRY => {
                    let position = number(&reply);
                    let command =
                        open.list.0[usize::try_from(position - 1).expect("lists are short")];
                    let before = open
                        .commands
                        .remove(&command)
                        .expect("the position is that of an own command");
                    judge.on_position(machine, id, position, before + 1);
                    judge.writes += 1;
                    open.writes += 1;
                }
                replica::Output::Answer {
                    answer: Answer::Deposed,
                    ..
                } => self.fence = None,
                _ => {}
            }
        }
    }
}

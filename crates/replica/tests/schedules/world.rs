//! Hosts with replicas on a network that loses, repeats and reorders datagrams. Each host's clock
//! runs up to 4 % too fast or too slow.
//!
//! The state is a list. Each command appends a number and returns its position. The positions order
//! all commands, so a history is linearizable (Herlihy and Wing, "Linearizability", 1990) if no
//! command gets a position before one that was answered earlier, and no read misses one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_replica::{
    Answer, Config, Failure, Log, LogCondition, Output, Peers, Record, Replica, SnapshotFile,
    State, Stop,
};
use xxhash_rust::xxh3::xxh3_64;

/// A command that panics after it has changed the list.
pub(crate) const POISON: u64 = u64::MAX;

#[derive(Clone, Debug, Default)]
pub(crate) struct List(pub(crate) Vec<u64>);

impl State for List {
    fn apply(&mut self, _: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        self.0.push(u64::from_le_bytes(command.try_into().unwrap()));
        let reply = (self.0.len() as u64).to_le_bytes().to_vec();
        (self.0.last() != Some(&POISON))
            .then_some(Some(reply))
            .ok_or(Failure::Panicked)
    }
}

impl List {
    fn save(&self) -> Vec<u8> {
        self.0.iter().flat_map(|it| it.to_le_bytes()).collect()
    }

    fn load(saved: &[u8]) -> Self {
        Self(
            saved
                .as_chunks()
                .0
                .iter()
                .map(|it| u64::from_le_bytes(*it))
                .collect(),
        )
    }
}

#[derive(Clone, Default)]
pub(crate) struct Disk {
    pub(crate) records: Vec<Record>,
    files: BTreeMap<SnapshotFile, Vec<u8>>,
}

impl Disk {
    fn log(&self) -> Log {
        let mut log = Log::default();
        for record in &self.records {
            // Records survive encoding.
            log.replay(postcard::from_bytes(&postcard::to_allocvec(record).unwrap()).unwrap());
        }
        log
    }

    /// Records in the log that it may be incomplete, as the driver does when it finds signs of
    /// damage.
    pub(crate) fn doubt(&mut self, trust: LogCondition) {
        let mut log = self.log();
        log.set_found_condition(trust);
        if log
            .snapshot()
            .is_some_and(|(file, _)| !self.files.contains_key(&file.unwrap()))
        {
            log.lose_state();
        }
        self.records = vec![log.to_record()];
    }
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent faults")]
pub(crate) struct ReplicaHost {
    pub(crate) replica: Option<Replica>,
    peers: Peers,
    archive: Vec<u8>,
    /// The replicated state machine.
    list: List,
    /// The outputs that the state machine has yet to process, in order.
    work: VecDeque<Output>,
    /// True from a command's panic, which has left the state half changed, until a snapshot
    /// replaces the state.
    has_panicked: bool,
    pub(crate) disk: Disk,
    unsaved: VecDeque<(u64, Record)>,
    /// Snapshot jobs in progress, which may finish in any order. A compaction job carries the list
    /// as it was when the job began.
    jobs: Vec<(Output, Option<List>)>,
    download: Vec<u8>,
    /// The datagrams on their way here, with their senders. Some outlast partitions and processes.
    datagrams: VecDeque<(u32, Vec<u8>)>,
    /// The number of its partition. Datagrams stay within a partition.
    partition: usize,
    /// The members that its ring is about to report.
    members: Option<BTreeSet<u32>>,
    /// Pending commands and reads, each with the number of positions known when it began.
    pub(crate) commands: BTreeMap<u64, usize>,
    pub(crate) reads: BTreeMap<u64, usize>,
    /// How many entries of `list` have already been compared with the other hosts' lists.
    compared: usize,
    /// What the host's clock measures as 1 ms.
    millisecond: Duration,
    /// True while the replica is paused. The host stays in the ring meanwhile.
    pub(crate) hangs: bool,
    /// True while the host's disk is full.
    pub(crate) is_full: bool,
    /// Additional loss of datagrams from and to this host, in fifths.
    pub(crate) lost_fifths: usize,
    /// True if the next snapshot that the running replica loads turns out to be damaged. The log is
    /// then lost, but keeps its identity.
    pub(crate) has_rotten_snapshot: bool,
    /// Why the host's replica has stopped, if it has.
    pub(crate) stop: Option<Stop>,
}

impl ReplicaHost {
    fn poll_timeout(&self) -> Option<Duration> {
        self.replica
            .as_ref()?
            .poll_timeout()
            .into_iter()
            .chain(self.peers.poll_timeout())
            .min()
    }
}

#[derive(Default)]
pub(crate) struct World {
    random: u64,
    /// Milliseconds since the start.
    pub(crate) now: u32,
    pub(crate) lease: Duration,
    /// One bit for each host, which is set if the host uses read leases after its next start.
    pub(crate) read_leases: u64,
    pub(crate) hosts: Vec<ReplicaHost>,
    /// The number of partitions so far.
    partitions: usize,
    /// One in `reliability` datagrams is lost, another one is duplicated, and a third one is
    /// reordered.
    pub(crate) reliability: usize,
    /// True if replicas start with so little room for entries that they often have to fetch some.
    pub(crate) has_tiny_buffers: bool,
    /// True if faults begin before the first term.
    pub(crate) has_disturbed_start: bool,
    /// Datagrams that may arrive again, with their senders and receivers.
    stragglers: Vec<(usize, usize, Vec<u8>)>,
    /// The longest list that any replica has.
    pub(crate) list: Vec<u64>,
    /// The highest position returned to any client.
    pub(crate) known: usize,
    /// The number of commands and reads so far, which is also the number of the last read.
    pub(crate) requests: u64,
    pub(crate) answered: usize,
    /// The number of reads that a single replica answered under its read lease.
    pub(crate) from_leases: usize,
    /// The number of snapshots that were fetched or reloaded.
    pub(crate) loads: usize,
    pub(crate) voters: BTreeSet<BTreeSet<u32>>,
    /// True if the scenario may lose committed commands, so that the hosts' lists aren't compared.
    pub(crate) is_lossy: bool,
    /// How often a replica has found that its state differs from the others'.
    pub(crate) divergences: usize,
}

fn id(at: usize) -> u32 {
    u32::try_from(at).unwrap()
}

impl World {
    pub(crate) fn new(seed: u64, count: usize) -> Self {
        let mut world = Self {
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            lease: Duration::from_millis(50 << (seed % 5)),
            hosts: (0..count).map(|_| ReplicaHost::default()).collect(),
            // Leases have more rules that can break, so most schedules have them on all hosts. The
            // other schedules have any mixture.
            read_leases: if seed % 11 < 8 { u64::MAX } else { seed / 11 },
            has_tiny_buffers: true,
            reliability: 8 << (seed % 7),
            ..Self::default()
        };
        for host in 0..count {
            let micros = 960 + world.random(81);
            world.hosts[host].millisecond = Duration::from_micros(micros as u64);
            world.start(host);
        }
        world.form_ring(&(0..count).collect());
        world
    }

    pub(crate) fn random(&mut self, below: usize) -> usize {
        self.random ^= self.random >> 12;
        self.random ^= self.random << 25;
        self.random ^= self.random >> 27;
        let mixed = self.random.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33;
        usize::try_from(mixed).unwrap() % below
    }

    /// Returns the time on the host's clock.
    pub(crate) fn clock(&self, at: usize) -> Duration {
        self.hosts[at].millisecond * self.now
    }

    pub(crate) fn start(&mut self, at: usize) {
        let now = self.clock(at);
        let config = Config::new(id(at), 0..id(self.hosts.len()), self.random)
            .with_log_bytes(128 * (5 + self.random(40)))
            .with_buffer_bytes(
                128 << if self.has_tiny_buffers {
                    self.random(8)
                } else {
                    10
                },
            )
            .with_part_bytes(16 << self.random(8))
            .with_lease(self.lease)
            .with_comparisons(Some(Duration::from_millis(300)))
            .with_read_leases(self.read_leases >> at & 1 == 1);
        let host = &mut self.hosts[at];
        let log = host.disk.log();
        let saved = log
            .snapshot()
            .map(|(file, _)| &host.disk.files[&file.unwrap()]);
        host.list = saved.map(|saved| List::load(saved)).unwrap_or_default();
        host.replica = Some(Replica::new(config, log, now));
        (host.compared, host.stop) = (0, None);
        host.peers = Peers::new(id(at), Vec::new());
    }

    /// Kills the process, which loses what it has not stored.
    pub(crate) fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        *host = ReplicaHost {
            disk: std::mem::take(&mut host.disk),
            datagrams: std::mem::take(&mut host.datagrams),
            partition: host.partition,
            millisecond: host.millisecond,
            stop: host.stop,
            ..ReplicaHost::default()
        };
    }

    /// Connects only these hosts with each other, and gives them a ring.
    pub(crate) fn form_ring(&mut self, hosts: &BTreeSet<usize>) {
        self.partition(hosts);
        self.report_ring(hosts);
    }

    /// Connects only these hosts with each other. Their rings don't notice.
    pub(crate) fn partition(&mut self, hosts: &BTreeSet<usize>) {
        self.partitions += 1;
        for at in hosts {
            self.hosts[*at].partition = self.partitions;
        }
    }

    /// Gives these hosts a ring of their own, whichever hosts they can reach.
    pub(crate) fn report_ring(&mut self, hosts: &BTreeSet<usize>) {
        for at in hosts {
            self.hosts[*at].members = Some(hosts.iter().copied().map(id).collect());
        }
    }

    fn transmit(&mut self, from: usize, to: usize, datagram: &[u8]) {
        let (dice, place) = (self.random(self.reliability), self.random(64));
        let fifths = self.hosts[from].lost_fifths.max(self.hosts[to].lost_fifths);
        if fifths > 0 && self.random(5) < fifths {
            return;
        }
        let partition = self.hosts[from].partition;
        let host = &mut self.hosts[to];
        // The socket of a host that hangs fills up.
        if host.partition != partition || dice == 0 || host.datagrams.len() > 200 {
            return;
        }
        for _ in 0..=usize::from(dice == 1) {
            let len = host.datagrams.len();
            let place = if dice < 3 { place.min(len) } else { len };
            host.datagrams.insert(place, (id(from), datagram.to_vec()));
        }
        if dice == 3 {
            self.stragglers.push((from, to, datagram.to_vec()));
        }
    }

    /// Lets copies of some earlier datagrams arrive, however old they are.
    pub(crate) fn repeat_old_datagrams(&mut self) {
        let first = self.random(self.stragglers.len() + 1);
        for (from, to, datagram) in self.stragglers.iter().skip(first).take(30) {
            self.hosts[*to]
                .datagrams
                .push_back((id(*from), datagram.clone()));
        }
    }

    /// Issues a command; `None` stands for a new number.
    pub(crate) fn command(&mut self, at: usize, number: Option<u64>) {
        self.requests += 1;
        let host = &mut self.hosts[at];
        if let Some(replica) = &mut host.replica {
            let number = replica.command(number.unwrap_or(self.requests).to_le_bytes().to_vec());
            host.commands.insert(number, self.known);
        }
    }

    /// Issues a read at a host. A paused host reads before it learns of anything that happened
    /// during its pause.
    pub(crate) fn read(&mut self, at: usize) {
        self.requests += 1;
        let (now, host) = (self.clock(at), &mut self.hosts[at]);
        if let Some(replica) = &mut host.replica {
            host.reads.insert(self.requests, self.known);
            replica.read(now, self.requests);
            self.handle_outputs(at);
            let is_granted = |it: &Output| *it == Output::Read(self.requests);
            self.from_leases += usize::from(self.hosts[at].work.iter().any(is_granted));
        }
    }

    pub(crate) fn handle_outputs(&mut self, at: usize) {
        let now = self.clock(at);
        while let ReplicaHost {
            replica: Some(replica),
            peers,
            ..
        } = &mut self.hosts[at]
            && let Some(output) = replica.poll_output(now, peers)
        {
            self.handle(at, output);
        }
        while let Some((to, bytes)) = self.hosts[at].peers.poll_transmit(now) {
            self.transmit(at, to as usize, &bytes);
        }
        let host = &mut self.hosts[at];
        let Some(replica) = &host.replica else {
            return;
        };
        replica.check();
        if !replica.has_archive() {
            host.archive.clear();
        }
        let is_loaded = |file: &SnapshotFile| {
            host.work
                .iter()
                .any(|it| matches!(it, Output::Load { file: wanted, .. } if wanted == file))
        };
        host.disk
            .files
            .retain(|file, _| is_loaded(file) || replica.files().any(|it| it == *file));
    }

    /// Compares a host's state with those of the others.
    fn compare(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        let own = &host.list.0;
        if self.is_lossy || host.has_panicked {
            return;
        }
        let both = own.len().min(self.list.len());
        let new = host.compared.min(both)..both;
        assert_eq!(own[new.clone()], self.list[new], "host {at}'s list differs");
        self.list.extend_from_slice(&own[both..]);
        host.compared = own.len();
    }

    fn handle(&mut self, at: usize, output: Output) {
        let host = &mut self.hosts[at];
        match output {
            Output::Save { id, record } => host.unsaved.push_back((id, record)),
            Output::Apply(_)
            | Output::Compact(_)
            | Output::Digest(_)
            | Output::Load { .. }
            | Output::Read(_) => {
                host.work.push_back(output);
            }
            Output::ReadPart(ref part) => {
                let saved = host.disk.files[&part.file].clone();
                host.jobs.push((output, Some(List::load(&saved))));
            }
            Output::WritePart { .. } | Output::WriteArchive { .. } | Output::ReadArchive(_) => {
                host.jobs.push((output, None));
            }
            Output::Voters(voters) => _ = self.voters.insert(voters.nodes()),
            Output::Failed(command, _) => {
                assert_eq!(command.start, POISON.to_le_bytes());
                host.replica
                    .as_mut()
                    .unwrap()
                    .skip(host.millisecond * self.now, command.index);
            }
            // If the cluster's first start failed, a late hello from a dead process may carry the
            // id of that failed start.
            Output::Unrelated(_) if self.has_disturbed_start => {}
            Output::Differs { .. } | Output::NoDonor(_) | Output::Unrelated(_) => {
                assert!(self.is_lossy, "{output:?}");
            }
            Output::Diverged => {
                assert!(self.is_lossy, "host {at} has diverged");
                self.divergences += 1;
            }
            Output::Stop(why) => {
                host.stop = Some(why);
                let partition = host.partition;
                self.crash(at);
                let is_mate = |it: &usize| {
                    self.hosts[*it].replica.is_some() && self.hosts[*it].partition == partition
                };
                self.report_ring(&(0..self.hosts.len()).filter(is_mate).collect());
            }
            Output::Answer { number, answer } => {
                let before = host.commands.remove(&number).unwrap();
                assert!(self.is_lossy || matches!(answer, Answer::Reply(_) | Answer::Panicked));
                if let Answer::Reply(reply) = answer {
                    let place =
                        usize::try_from(u64::from_le_bytes(reply.try_into().unwrap())).unwrap();
                    assert!(
                        place > before || self.is_lossy,
                        "position {place}, although {before} were known"
                    );
                    self.known = self.known.max(place);
                    self.answered += 1;
                }
            }
        }
    }

    /// Lets a host's state do the next piece of its work.
    fn work(&mut self, at: usize) {
        let (now, host) = (self.clock(at), &mut self.hosts[at]);
        let replica = host.replica.as_mut().unwrap();
        match host.work.pop_front().unwrap() {
            Output::Apply(batch) => {
                let applied = batch.run(&mut host.list);
                host.has_panicked |= host.list.0.last() == Some(&POISON);
                replica.on_applied(now, applied);
                self.compare(at);
            }
            Output::Load { .. } if std::mem::take(&mut host.has_rotten_snapshot) => {
                replica.on_loaded(now, false);
            }
            Output::Load { file, .. } => {
                host.list = List::load(&host.disk.files[&file]);
                (host.compared, host.has_panicked, self.loads) = (0, false, self.loads + 1);
                replica.on_loaded(now, true);
                self.compare(at);
            }
            Output::Read(number) if host.has_panicked => replica.read(now, number),
            Output::Read(number) => {
                let (len, before) = (host.list.0.len(), host.reads.remove(&number).unwrap());
                assert!(
                    len >= before || self.is_lossy,
                    "{len} read, although {before} were known"
                );
                self.known = self.known.max(len);
                self.answered += 1;
            }
            output => host.jobs.push((output, Some(host.list.clone()))),
        }
    }

    fn finish_job(&mut self, at: usize) {
        let (now, chosen) = (self.clock(at), self.random(self.hosts[at].jobs.len()));
        let host = &mut self.hosts[at];
        let (replica, files) = (host.replica.as_mut().unwrap(), &mut host.disk.files);
        match host.jobs.swap_remove(chosen) {
            (Output::Compact(_), _) if host.is_full => replica.on_compacted(now, Err(())),
            (Output::Compact(compaction), Some(list)) => {
                if let Some(saved) = compaction.from.and_then(|file| files.get(&file)) {
                    let mut copy = List::load(saved);
                    compaction.replay(&mut copy).unwrap();
                    assert_eq!(copy.0, list.0, "the copy is the state");
                }
                let saved = list.save();
                let (len, sum) = (saved.len() as u64, xxh3_64(&saved));
                let file = SnapshotFile {
                    len,
                    sum,
                    version: 0,
                };
                files.insert(file, saved);
                replica.on_compacted::<()>(now, Ok(Some(file)));
            }
            (Output::Digest(_), Some(list)) => {
                replica.on_digested(now, Some(xxh3_64(&list.save())));
            }
            (Output::ReadPart(part), Some(list)) => {
                let bytes =
                    list.save()[usize::try_from(part.offset).unwrap()..][..part.len].to_vec();
                replica.on_part_read(part, bytes.into());
            }
            (
                Output::WritePart {
                    file,
                    offset,
                    bytes,
                },
                _,
            ) => {
                host.download.truncate(usize::try_from(offset).unwrap());
                host.download.extend(bytes);
                if host.download.len() as u64 == file.len {
                    assert_eq!(xxh3_64(&host.download), file.sum);
                    files.insert(file, host.download.clone());
                }
                replica.on_part_written(now, !host.is_full);
            }
            (Output::WriteArchive { .. }, _) if host.is_full => replica.on_archived(false),
            (Output::WriteArchive { offset, bytes }, _) => {
                let offset = usize::try_from(offset).unwrap();
                host.archive
                    .resize(host.archive.len().max(offset + bytes.len()), 0);
                host.archive[offset..][..bytes.len()].copy_from_slice(&bytes);
                replica.on_archived(true);
            }
            (Output::ReadArchive(part), _) => {
                let offset = usize::try_from(part.offset).unwrap();
                replica.on_archive_read(
                    &part,
                    host.archive
                        .get(offset..offset + part.len)
                        .unwrap_or_default(),
                );
            }
            job => panic!("{job:?}"),
        }
    }

    /// Gives each host up to ten steps, and moves the clock on. Returns false if the hosts have run
    /// out of work.
    pub(crate) fn work_for_a_millisecond(&mut self) -> bool {
        let is_busy = (0..10).all(|_| {
            let busy: Vec<usize> = (0..self.hosts.len())
                .filter(|at| self.is_busy(*at))
                .collect();
            for &at in &busy {
                self.step(at);
            }
            !busy.is_empty()
        });
        self.now += 1;
        is_busy
    }

    /// Returns true if a host has something to do now.
    fn is_busy(&self, at: usize) -> bool {
        let host = &self.hosts[at];
        let has_work = !host.datagrams.is_empty()
            || !host.work.is_empty()
            || !host.jobs.is_empty()
            || host.members.is_some();
        let is_due = || host.poll_timeout().is_some_and(|it| it <= self.clock(at));
        host.replica.is_some()
            && !host.hangs
            && (has_work || !host.unsaved.is_empty() && !host.is_full || is_due())
    }

    /// Handles one event at a host, or by chance none.
    pub(crate) fn step(&mut self, at: usize) {
        let (kind, now) = (self.random(5), self.clock(at));
        let is_received = self.random(1 + 2 * self.hosts[at].datagrams.len()) > 0;
        let host = &mut self.hosts[at];
        let timeout = host.poll_timeout();
        let Some(replica) = host.replica.as_mut().filter(|_| !host.hangs) else {
            return;
        };
        let has_event = !host.datagrams.is_empty();
        let may_save = !host.unsaved.is_empty() && !host.is_full;

        if timeout.is_some_and(|time| time <= now) {
            replica.on_timeout(now);
            self.handle_outputs(at);
            let timeout = self.hosts[at].poll_timeout();
            assert!(timeout.is_none_or(|time| time > now), "host {at} spins");
        } else if let Some(members) = host.members.take_if(|_| kind == 1) {
            replica.on_members(now, &members);
        } else if let Some((from, datagram)) = host.datagrams.pop_front_if(|_| is_received) {
            for packet in host.peers.on_datagram(now, from, &datagram).unwrap() {
                assert!(replica.on_packet(now, &mut host.peers, packet));
            }
        } else if !host.work.is_empty() && (kind == 4 || !has_event && kind == 3) {
            self.work(at);
        } else if may_save && (kind == 0 || !has_event && kind < 3) {
            let count = 1 + usize::from(kind == 0) * (host.unsaved.len() - 1);
            for (id, record) in host.unsaved.drain(..count) {
                if record.is_whole_log() {
                    host.disk.records.clear();
                }
                host.disk.records.push(record);
                replica.on_saved(now, id);
            }
        } else if !host.jobs.is_empty() && kind == 2 {
            self.finish_job(at);
        } else {
            return;
        }
        self.handle_outputs(at);
    }

    /// Runs until `is_done`, or until nothing is left to do; at most five minutes.
    pub(crate) fn run(&mut self, is_done: impl Fn(&Self) -> bool) {
        let end = self.now + 300_000;
        while !is_done(self) {
            if !self.work_for_a_millisecond() {
                let due = |host: &ReplicaHost| {
                    let at = host.poll_timeout().filter(|_| !host.hangs)?;
                    u32::try_from(at.as_nanos().div_ceil(host.millisecond.as_nanos())).ok()
                };
                match self.hosts.iter().filter_map(due).min() {
                    Some(at) => self.now = self.now.max(at),
                    None => return,
                }
            }
            assert!(self.now < end, "no end:\n{}", self.describe());
        }
    }

    /// Starts these hosts, connects only them, and runs until nothing is left to do.
    pub(crate) fn connect(&mut self, hosts: impl IntoIterator<Item = usize>) {
        let hosts: BTreeSet<usize> = hosts.into_iter().collect();
        for &at in &hosts {
            let host = &mut self.hosts[at];
            (host.hangs, host.is_full, host.lost_fifths) = (false, false, 0);
            if self.hosts[at].replica.is_none() {
                self.start(at);
            }
        }
        for other in (0..self.hosts.len()).filter(|it| !hosts.contains(it)) {
            self.form_ring(&[other].into());
        }
        self.form_ring(&hosts);
        self.run(|_| false);
    }

    /// Forces these voters to go on, at a host.
    pub(crate) fn force(&mut self, at: usize, voters: BTreeSet<u32>) {
        let now = self.clock(at);
        self.hosts[at].replica.as_mut().unwrap().force(now, voters);
        self.handle_outputs(at);
    }

    /// Issues a command, and returns true if it is answered.
    pub(crate) fn commits(&mut self, at: usize) -> bool {
        let answered = self.answered;
        self.command(at, None);
        self.handle_outputs(at);
        self.run(|_| false);
        self.answered > answered
    }

    pub(crate) fn assert_answered(&self) {
        for (at, host) in self.hosts.iter().enumerate() {
            let is_answered = host.commands.is_empty() && host.reads.is_empty();
            assert!(is_answered, "host {at} waits:\n{}", self.describe());
        }
    }

    pub(crate) fn list_of(&self, at: usize) -> Option<&Vec<u64>> {
        let host = &self.hosts[at];
        host.replica.as_ref()?.has_state().then_some(&host.list.0)
    }

    pub(crate) fn describe(&self) -> String {
        let status =
            |host: &ReplicaHost| format!("{:?}", host.replica.as_ref().map(Replica::status));
        self.hosts.iter().map(status).collect::<Vec<_>>().join("\n")
    }
}

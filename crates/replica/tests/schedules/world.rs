//! Hosts with replicas on a model of the ring. Each host's clock runs up to 4 % too fast or too slow.
//!
//! The state is a list. Each command appends a number and returns its position. The positions order all commands, so a history is
//! linearizable (Herlihy and Wing, "Linearizability", 1990) if no command gets a position before one that was answered earlier, and no
//! read misses one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_replica::{
    Answer, Config, Failure, File, Log, Output, Record, Replica, State, Stop, Trust,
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

    fn digest(&mut self) -> Option<u64> {
        Some(self.0.iter().sum())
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

/// An event that all members of a ring receive in the same order.
#[derive(Clone)]
enum Delivery {
    Members(BTreeSet<u32>),
    Message(u32, Vec<u8>),
}

#[derive(Clone, Default)]
pub(crate) struct Disk {
    pub(crate) records: Vec<Record>,
    files: BTreeMap<File, Vec<u8>>,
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

    /// Does what a program does when it finds signs of damage.
    pub(crate) fn doubt(&mut self, trust: Trust) {
        let mut log = self.log();
        log.doubt(trust);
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
pub(crate) struct Host {
    pub(crate) replica: Option<Replica>,
    /// The state.
    list: List,
    /// The outputs that wait for the state, in their order.
    work: VecDeque<Output>,
    /// True from a command's panic, which has left the state half changed, until a snapshot replaces the state.
    has_panicked: bool,
    pub(crate) disk: Disk,
    unsaved: VecDeque<(u64, Record)>,
    /// Work on snapshots, which ends in any order; with the list at the beginning of a compaction.
    jobs: Vec<(Output, Option<List>)>,
    download: Vec<u8>,
    /// Messages that wait for the token.
    outbox: VecDeque<Vec<u8>>,
    /// Direct messages on their way here, with their senders. They are lost, repeated and reordered, and outlast rings.
    direct: Vec<(u32, Vec<u8>)>,
    ring: usize,
    delivered: usize,
    /// Pending commands and reads, each with the number of positions known when it began.
    pub(crate) commands: BTreeMap<u64, usize>,
    pub(crate) reads: BTreeMap<u64, usize>,
    /// How many numbers of the state were already compared.
    compared: usize,
    /// What the host's clock measures as 1 ms.
    millisecond: Duration,
    /// True while its replica does nothing, or its disk doesn't; the ring goes on.
    pub(crate) hangs: bool,
    pub(crate) is_full: bool,
    /// True if the next snapshot that the running replica loads turns out to be damaged. The log is then lost, but keeps its identity.
    pub(crate) has_rotten_snapshot: bool,
    /// Why its replica has ended.
    pub(crate) stop: Option<Stop>,
}

#[derive(Default)]
pub(crate) struct World {
    random: u64,
    /// Milliseconds since the start.
    pub(crate) now: u32,
    lease: Duration,
    pub(crate) hosts: Vec<Host>,
    rings: Vec<Vec<Delivery>>,
    /// The longest list that any replica has.
    pub(crate) list: Vec<u64>,
    /// The highest position returned to any client.
    pub(crate) known: usize,
    requests: u64,
    pub(crate) answered: usize,
    /// Reads answered by one replica under a lease, and snapshots that were fetched or loaded again.
    pub(crate) from_leases: usize,
    pub(crate) loads: usize,
    pub(crate) voters: BTreeSet<BTreeSet<u32>>,
    /// True if commands may be lost, so that lists aren't compared; and how often a replica has then found that it differs.
    pub(crate) is_lossy: bool,
    pub(crate) divergences: usize,
}

fn id(at: usize) -> u32 {
    u32::try_from(at).unwrap()
}

impl World {
    pub(crate) fn new(seed: u64, count: usize) -> Self {
        let mut world = Self {
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            lease: Duration::from_millis(200 << (seed % 5)),
            hosts: (0..count).map(|_| Host::default()).collect(),
            rings: vec![Vec::new()],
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
    fn clock(&self, at: usize) -> Duration {
        self.hosts[at].millisecond * self.now
    }

    pub(crate) fn start(&mut self, at: usize) {
        let now = self.clock(at);
        let config = Config::new(id(at), 0..id(self.hosts.len()), self.random)
            .with_log_bytes(128 * (5 + self.random(40)))
            .with_buffer_bytes(128 << self.random(8))
            .with_part_bytes(16 << self.random(8))
            .with_direct(self.random(8) > 0)
            .with_lease(self.lease);
        let host = &mut self.hosts[at];
        let log = host.disk.log();
        let saved = log
            .snapshot()
            .map(|(file, _)| &host.disk.files[&file.unwrap()]);
        host.list = saved.map(|saved| List::load(saved)).unwrap_or_default();
        host.replica = Some(Replica::new(config, log, now));
        (host.compared, host.stop) = (0, None);
    }

    /// Kills the process, which loses what it has not stored.
    pub(crate) fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        *host = Host {
            disk: std::mem::take(&mut host.disk),
            millisecond: host.millisecond,
            stop: host.stop,
            ..Host::default()
        };
    }

    /// Forms a ring of these hosts.
    pub(crate) fn form_ring(&mut self, hosts: &BTreeSet<usize>) {
        let ring = self.rings.len();
        self.rings.push(vec![Delivery::Members(
            hosts.iter().copied().map(id).collect(),
        )]);
        for at in hosts {
            let host = &mut self.hosts[*at];
            (host.ring, host.delivered) = (ring, 0);
            // One that hangs doesn't learn of it.
            if let Some(replica) = host.replica.as_mut().filter(|_| !host.hangs) {
                replica.on_break();
            }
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

    /// Reads at a host. One that hangs does so before it learns of anything that has happened meanwhile.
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
        while let Some(output) = self.hosts[at]
            .replica
            .as_mut()
            .and_then(Replica::poll_output)
        {
            self.handle(at, output);
        }
        let host = &mut self.hosts[at];
        let Some(replica) = &host.replica else {
            return;
        };
        replica.check();
        let is_loaded = |file: &File| {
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
            Output::Send(message) => host.outbox.push_back(message),
            Output::SendDirect(message) => {
                for to in 0..self.hosts.len() {
                    let copies = [0, 1, 1, 1, 1, 1, 1, 2][self.random(8)];
                    let copies = std::iter::repeat_n((id(at), message.clone()), copies);
                    self.hosts[to].direct.extend(copies);
                }
            }
            Output::Save { id, record } => host.unsaved.push_back((id, record)),
            Output::Apply(_) | Output::Compact(_) | Output::Load { .. } | Output::Read(_) => {
                host.work.push_back(output);
            }
            Output::ReadPart(ref part) => {
                let saved = host.disk.files[&part.file].clone();
                host.jobs.push((output, Some(List::load(&saved))));
            }
            Output::WritePart { .. } => host.jobs.push((output, None)),
            Output::Voters(voters) => _ = self.voters.insert(voters.nodes()),
            Output::Failed(culprit, _) => assert_eq!(culprit.start, POISON.to_le_bytes()),
            Output::Differs { .. } | Output::Unrelated(_) => assert!(self.is_lossy, "{output:?}"),
            Output::Diverged => {
                assert!(self.is_lossy, "host {at} has diverged");
                self.divergences += 1;
            }
            Output::Stop(why) => {
                host.stop = Some(why);
                self.crash(at);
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
                let file = File {
                    len,
                    sum,
                    version: 0,
                };
                files.insert(file, saved);
                replica.on_compacted::<()>(now, Ok(Some(file)));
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
            job => panic!("{job:?}"),
        }
    }

    /// Handles one event at a host. Returns false if there is none, and none will come by itself.
    pub(crate) fn step(&mut self, at: usize) -> bool {
        let (kind, now) = (self.random(5), self.clock(at));
        let chosen = self.random(1 + 2 * self.hosts[at].direct.len());
        let host = &mut self.hosts[at];
        let Some(replica) = host.replica.as_mut().filter(|_| !host.hangs) else {
            return false;
        };
        let ring = &mut self.rings[host.ring];
        let has_event = host.delivered < ring.len();
        let may_save = !host.unsaved.is_empty() && !host.is_full;
        let timeout = replica.poll_timeout();
        if host.delivered == 0 && has_event {
            replica.on_break();
        }
        if timeout.is_some_and(|time| time <= now) {
            replica.on_timeout(now);
            assert!(
                replica.poll_timeout().is_none_or(|time| time > now),
                "host {at} spins"
            );
        } else if chosen < host.direct.len() {
            let (from, message) = host.direct.swap_remove(chosen);
            replica.on_direct(now, from, &message);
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
        } else if !host.outbox.is_empty() && (kind == 1 || !has_event && kind != 2) {
            ring.push(Delivery::Message(id(at), host.outbox.pop_front().unwrap()));
        } else if !host.jobs.is_empty() && kind == 2 {
            self.finish_job(at);
        } else if let Some(event) = ring.get(host.delivered).cloned() {
            host.delivered += 1;
            match event {
                Delivery::Members(members) => replica.on_members(now, &members),
                Delivery::Message(from, message) => replica.on_message(now, from, &message),
            }
        } else {
            return timeout.is_some()
                || may_save
                || !host.outbox.is_empty()
                || !host.direct.is_empty()
                || !host.work.is_empty()
                || !host.jobs.is_empty();
        }
        self.handle_outputs(at);
        true
    }

    /// Runs until `is_done`, or until nothing is left to do; at most five minutes.
    pub(crate) fn run(&mut self, is_done: impl Fn(&Self) -> bool) {
        let end = self.now + 300_000;
        while !is_done(self) && (0..self.hosts.len()).fold(false, |any, at| self.step(at) | any) {
            self.now += 2;
            assert!(self.now < end, "no end:\n{}", self.describe());
        }
    }

    /// Starts these hosts, connects only them, and runs until nothing is left to do.
    pub(crate) fn connect(&mut self, hosts: impl IntoIterator<Item = usize>) {
        let hosts: BTreeSet<usize> = hosts.into_iter().collect();
        for &at in &hosts {
            (self.hosts[at].hangs, self.hosts[at].is_full) = (false, false);
            if self.hosts[at].replica.is_none() {
                self.start(at);
            }
        }
        self.form_ring(&hosts);
        self.run(|_| false);
    }

    /// Issues a command, and returns true if it is answered.
    pub(crate) fn commits(&mut self, at: usize) -> bool {
        let answered = self.answered;
        self.command(at, None);
        self.handle_outputs(at);
        self.run(|_| false);
        self.answered > answered
    }

    pub(crate) fn list_of(&self, at: usize) -> Option<&Vec<u64>> {
        let host = &self.hosts[at];
        host.replica.as_ref()?.has_state().then_some(&host.list.0)
    }

    pub(crate) fn describe(&self) -> String {
        let status = |host: &Host| format!("{:?}", host.replica.as_ref().map(Replica::status));
        self.hosts.iter().map(status).collect::<Vec<_>>().join("\n")
    }
}

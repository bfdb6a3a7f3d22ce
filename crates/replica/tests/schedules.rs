//! Random schedules of partitions, crashes, restarts, lost disks and changed replicas on a model of the ring, checked for
//! linearizability. Each host's clock runs up to 4 % too fast or too slow.
//!
//! The state is a list. Each command appends a number and returns its position. The positions order all commands, so a history is
//! linearizable (Herlihy and Wing, "Linearizability", 1990) if no command gets a position before one that was answered earlier, and no
//! read misses one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_replica::{Config, Log, Output, Record, Replica, State};

/// Number of schedules in `cargo test`. `RINGWRIGHT_SCHEDULES` overrides it.
const SCHEDULES: u64 = 3000;

#[derive(Debug, Default)]
struct List(Vec<u64>);

impl State for List {
    fn apply(&mut self, command: &[u8]) -> Vec<u8> {
        self.0.push(u64::from_le_bytes(command.try_into().unwrap()));
        (self.0.len() as u64).to_le_bytes().to_vec()
    }

    fn save(&self) -> Option<Vec<u8>> {
        Some(self.0.iter().flat_map(|it| it.to_le_bytes()).collect())
    }

    fn load(&mut self, saved: &[u8]) -> bool {
        let (numbers, rest) = saved.as_chunks();
        self.0 = numbers.iter().map(|it| u64::from_le_bytes(*it)).collect();
        rest.is_empty()
    }
}

/// An event that all members of a ring receive in the same order.
#[derive(Clone)]
enum Delivery {
    Members(BTreeSet<u32>),
    Message(u32, Vec<u8>),
}

struct Host {
    replica: Option<Replica<List>>,
    disk: Vec<Record>,
    unsaved: VecDeque<(u64, Record)>,
    /// Messages that wait for the token.
    outbox: VecDeque<Vec<u8>>,
    ring: usize,
    delivered: usize,
    /// Pending commands and reads, each with the number of positions known when it began.
    commands: BTreeMap<u64, usize>,
    reads: BTreeMap<u64, usize>,
    /// How many numbers of the state were already compared.
    compared: usize,
    /// What the host's clock measures as 1 ms.
    millisecond: Duration,
}

struct World {
    random: u64,
    /// Milliseconds since the start.
    now: u32,
    lease: Duration,
    hosts: Vec<Host>,
    rings: Vec<Vec<Delivery>>,
    /// The longest list that any replica has.
    list: Vec<u64>,
    /// The highest position returned to any client.
    known: usize,
    requests: u64,
    answered: usize,
    /// Reads answered by one replica under a lease.
    from_leases: usize,
    disks_lost: usize,
    /// Whether replicas are added and removed.
    changes: bool,
    sets: BTreeSet<BTreeSet<u32>>,
}

impl World {
    fn new(seed: u64, count: usize) -> Self {
        let host = |_| Host {
            replica: None,
            disk: Vec::new(),
            unsaved: VecDeque::new(),
            outbox: VecDeque::new(),
            ring: 0,
            delivered: 0,
            commands: BTreeMap::new(),
            reads: BTreeMap::new(),
            compared: 0,
            millisecond: Duration::ZERO,
        };
        let mut world = Self {
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            now: 0,
            lease: Duration::from_millis(200 << (seed % 5)),
            hosts: (0..count).map(host).collect(),
            rings: vec![Vec::new()],
            list: Vec::new(),
            known: 0,
            requests: 0,
            answered: 0,
            from_leases: 0,
            disks_lost: 0,
            changes: seed.is_multiple_of(3),
            sets: BTreeSet::new(),
        };
        for host in 0..count {
            let micros = 960 + world.random(81);
            world.hosts[host].millisecond = Duration::from_micros(micros as u64);
            world.start(host);
        }
        world.form_ring(&(0..count).collect());
        world
    }

    fn random(&mut self, below: usize) -> usize {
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

    fn start(&mut self, at: usize) {
        let now = self.clock(at);
        let all = 0..u32::try_from(self.hosts.len()).unwrap();
        let config = Config::new(u32::try_from(at).unwrap(), all, self.random)
            .with_log_bytes(128 * (5 + self.random(40)))
            .with_lease(self.lease);
        let host = &mut self.hosts[at];
        let mut log = Log::default();
        for record in &host.disk {
            // Records survive encoding.
            log.replay(Record::from_bytes(&record.to_bytes()).unwrap());
        }
        host.replica = Some(Replica::new(config, log, List::default(), now).unwrap());
        host.compared = 0;
    }

    /// Kills the process, which loses what it has not stored.
    fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        host.replica = None;
        host.unsaved.clear();
        host.outbox.clear();
        host.commands.clear();
        host.reads.clear();
    }

    /// Forms a ring of these hosts.
    fn form_ring(&mut self, hosts: &BTreeSet<usize>) {
        let ring = self.rings.len();
        let members = hosts.iter().map(|at| u32::try_from(*at).unwrap());
        self.rings.push(vec![Delivery::Members(members.collect())]);
        for at in hosts {
            let host = &mut self.hosts[*at];
            (host.ring, host.delivered) = (ring, 0);
            if let Some(replica) = &mut host.replica {
                replica.on_break();
            }
        }
    }

    /// Partitions the running hosts into rings. One of them may be paused meanwhile: it stays in its old ring, cut off from all others,
    /// which form theirs without it.
    fn partition(&mut self, parts: usize, paused: usize) {
        let mut rings = vec![BTreeSet::new(); parts];
        for at in 0..self.hosts.len() {
            if self.hosts[at].replica.is_some() && at != paused {
                let part = self.random(parts);
                rings[part].insert(at);
            }
        }
        rings
            .iter()
            .filter(|ring| !ring.is_empty())
            .for_each(|ring| self.form_ring(ring));
    }

    fn fail(&mut self) {
        let at = self.random(self.hosts.len());
        if self.random(10) == 0 {
            // All other hosts restart while this one is paused.
            for other in (0..self.hosts.len()).filter(|other| *other != at) {
                self.crash(other);
                self.start(other);
            }
            return self.partition(1, at);
        }
        match (self.random(6), self.hosts[at].replica.is_some()) {
            (0 | 1, true) => self.crash(at),
            (2, true) if !self.changes && self.disks_lost < (self.hosts.len() - 1) / 2 => {
                self.disks_lost += 1;
                self.crash(at);
                self.hosts[at].disk.clear();
            }
            (0..=3, false) => self.start(at),
            _ => {}
        }
        let (parts, paused) = (1 + self.random(2), self.random(self.hosts.len() * 3));
        self.partition(parts, paused);
    }

    fn request(&mut self, at: usize, is_read: bool) {
        self.requests += 1;
        let (request, known) = (self.requests, self.known);
        let now = self.clock(at);
        let has_company = self.random(4) == 0;
        let host = &mut self.hosts[at];
        let Some(replica) = &mut host.replica else {
            return;
        };
        if is_read {
            host.reads.insert(request, known);
            replica.read(now, request);
        } else {
            let number = replica.command(request.to_le_bytes().to_vec());
            host.commands.insert(number, known);
            if has_company {
                // The next command shares this one's batch.
                return self.request(at, false);
            }
        }
        self.handle_outputs(at);
        self.from_leases += usize::from(is_read && !self.hosts[at].reads.contains_key(&request));
    }

    /// A host requests to add or remove a replica.
    fn change_replica(&mut self, at: usize) {
        let (node, is_replica) = (self.random(self.hosts.len()), self.random(2) == 0);
        if let Some(replica) = self.hosts[at].replica.as_mut().filter(|_| self.changes) {
            replica.change_replica(u32::try_from(node).unwrap(), is_replica);
            self.handle_outputs(at);
        }
    }

    fn handle_outputs(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        let Some(replica) = &mut host.replica else {
            return;
        };
        while let Some(output) = replica.poll_output() {
            match output {
                Output::Send(message) => host.outbox.push_back(message),
                Output::Save { id, record } => host.unsaved.push_back((id, record)),
                Output::Serves(_) => {}
                Output::Replicas(replicas) => {
                    self.sets.insert(replicas);
                }
                Output::Disagrees(node) => panic!("{node} is configured with other replicas"),
                Output::Unrelated => panic!("there is only one history"),
                Output::Answer { number, reply } => {
                    let place = usize::try_from(u64::from_le_bytes(reply.try_into().unwrap()));
                    let (place, before) = (place.unwrap(), host.commands.remove(&number).unwrap());
                    assert!(
                        place > before,
                        "position {place}, although {before} were known"
                    );
                    self.known = self.known.max(place);
                    self.answered += 1;
                }
                Output::Read(number) => {
                    let (len, before) = (replica.state().0.len(), host.reads.remove(&number));
                    assert!(
                        len >= before.unwrap(),
                        "{len} read, although {before:?} were known"
                    );
                    self.known = self.known.max(len);
                    self.answered += 1;
                }
            }
        }
        let own = &replica.state().0;
        if own.len() < host.compared {
            host.compared = 0;
        }
        let both = own.len().min(self.list.len());
        let new = host.compared.min(both)..both;
        assert_eq!(own[new.clone()], self.list[new], "host {at}'s list differs");
        self.list.extend_from_slice(&own[both..]);
        host.compared = own.len();
    }

    /// Handles one event at a host. Returns false if there is none.
    fn step(&mut self, at: usize) -> bool {
        let kind = self.random(4);
        let now = self.clock(at);
        let host = &mut self.hosts[at];
        let Some(replica) = &mut host.replica else {
            return false;
        };
        let ring = &mut self.rings[host.ring];
        let waits = replica.poll_timeout().is_some();
        if replica.poll_timeout().is_some_and(|time| time <= now) {
            replica.on_timeout(now);
        } else if kind == 0 && !host.unsaved.is_empty() {
            let (id, record) = host.unsaved.pop_front().unwrap();
            if record.is_whole_log() {
                host.disk.clear();
            }
            host.disk.push(record);
            replica.on_saved(id);
        } else if kind == 1 && !host.outbox.is_empty() {
            let message = host.outbox.pop_front().unwrap();
            ring.push(Delivery::Message(u32::try_from(at).unwrap(), message));
        } else if let Some(event) = ring.get(host.delivered).cloned() {
            host.delivered += 1;
            match event {
                Delivery::Members(members) => replica.on_members(now, &members),
                Delivery::Message(from, message) => replica.on_message(now, from, &message),
            }
        } else {
            return waits || !host.unsaved.is_empty() || !host.outbox.is_empty();
        }
        self.handle_outputs(at);
        true
    }

    /// Starts and connects all hosts, and runs until nothing is left to do.
    fn heal(&mut self) {
        for at in 0..self.hosts.len() {
            if self.hosts[at].replica.is_none() {
                self.start(at);
            }
        }
        self.form_ring(&(0..self.hosts.len()).collect());
        while (0..self.hosts.len()).fold(false, |any, at| self.step(at) | any) {
            self.now += 1;
        }
    }
}

/// Returns the number of commands and reads that were answered, and of those answered under a lease.
fn play(seed: u64) -> (usize, usize) {
    let mut world = World::new(seed, [3, 3, 4, 5][usize::try_from(seed % 4).unwrap()]);
    let fail_every = 50 + world.random(400);
    for _ in 0..3000 {
        world.now += u32::try_from(world.random(5)).unwrap();
        let at = world.random(world.hosts.len());
        match world.random(fail_every) {
            0 => world.fail(),
            1..=6 => world.request(at, false),
            7..=20 => world.request(at, true),
            21 => world.change_replica(at),
            _ => {
                world.step(at);
            }
        }
    }
    world.heal();
    for (at, host) in world.hosts.iter().enumerate() {
        assert!(host.commands.is_empty(), "host {at}: {:?}", host.commands);
        assert!(
            host.reads.is_empty(),
            "host {at} waits for {:?}",
            host.reads
        );
        let state = &host.replica.as_ref().unwrap().state().0;
        assert_eq!(state, &world.list, "host {at}");
    }
    let once: BTreeSet<_> = world.list.iter().collect();
    assert_eq!(once.len(), world.list.len(), "a command was applied twice");
    assert!(world.changes || world.sets.len() < 2, "{:?}", world.sets);
    (world.answered, world.from_leases)
}

#[test]
fn every_schedule_is_linearizable() {
    let count = std::env::var("RINGWRIGHT_SCHEDULES");
    let count = count.map_or(SCHEDULES, |count| count.parse().unwrap());
    let (mut answered, mut from_leases) = (0, 0);
    for seed in 0..count {
        let played = std::panic::catch_unwind(|| play(seed)).unwrap_or_else(|panic| {
            eprintln!("in schedule {seed}");
            std::panic::resume_unwind(panic);
        });
        answered += played.0;
        from_leases += played.1;
    }
    println!("{answered} commands and reads answered, {from_leases} of them under leases");
    assert!(answered as u64 > count * 20, "{answered} answers");
    assert!(from_leases as u64 > count, "{from_leases} from leases");
}

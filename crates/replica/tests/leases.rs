//! Runs cluster members under random faults on a model of the replicated log, and checks that no
//! item ever has two owners. `RINGWRIGHT_SCHEDULES` sets the number of schedules, and
//! `RINGWRIGHT_SEED` replays a single schedule.
//!
//! The model does everything that a linearizable log may do: commands commit late or twice, and
//! nodes learn of commands late, even while they believe that they are serving. Datagrams are lost,
//! duplicated and delayed. Clocks are wrong by 1 %, processes pause and restart, and the set of
//! voters changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ringwright_replica::cluster::{
    Command, Datagram, Member, Output, PeerChange, Profile, Registry,
};

const NODES: u32 = 6;
const SHARDS: u8 = 4;
const STEP: Duration = Duration::from_millis(25);
const FAULT_STEPS: u32 = 300;
const CALM_STEPS_MAX: u32 = 4000;

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u32) -> u32 {
        self.0 = self
            .0
            .wrapping_mul(0x5851_F42D_4C95_7F2D)
            .wrapping_add(0x1405_7B7E_F767_814F);
        u32::try_from((self.0 >> 33) % u64::from(bound)).unwrap()
    }
}

struct ModelNode {
    member: Member,
    /// The speed of the node's clock, in percent of the true rate.
    rate: u32,
    paused_until: Duration,
    /// The node's side of a network partition. Only side 0 can commit commands, and only its nodes
    /// that can receive learn of them.
    side: u32,
    is_send_only: bool,
    /// The commands that the node has proposed and that are not yet committed.
    pending: VecDeque<Command>,
    /// The number of committed commands that the node has seen.
    applied: usize,
    held: BTreeMap<u64, (String, Vec<u8>)>,
}

struct World {
    random: Random,
    now: Duration,
    registry: Arc<Registry>,
    committed: usize,
    hosts: BTreeMap<u32, ModelNode>,
    flights: Vec<(Duration, u32, u32, Datagram)>,
    delay_max: u32,
    /// The latest fencing token of each item.
    tokens: BTreeMap<(String, Vec<u8>), u64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let voters = (1..=1 + 2 * random.below(3)).map(|node| (node, String::new()));
        let mut world = Self {
            registry: Arc::new(Registry::new(voters)),
            delay_max: [1, 1, 2, 8][random.below(4) as usize],
            random,
            now: Duration::ZERO,
            committed: 1,
            hosts: BTreeMap::new(),
            flights: Vec::new(),
            tokens: BTreeMap::new(),
        };
        (1..=NODES).for_each(|node| world.start(node));
        world
    }

    fn start(&mut self, node: u32) {
        let (rate, nonce) = (
            99 + self.random.below(3),
            self.random.below(u32::MAX).into(),
        );
        let profile = Profile {
            disk: node.into(),
            ..Profile::default()
        };
        let mut member = Member::new(self.now * rate / 100, node, nonce, profile);
        for (group, count) in [("leader", 1), ("shards", SHARDS)] {
            let keys = (0..count).map(|key| vec![key]).collect();
            member.set_candidacy(group.into(), keys, STEP * 8);
        }
        let host = ModelNode {
            member,
            rate,
            paused_until: self.now,
            side: 0,
            is_send_only: false,
            pending: VecDeque::new(),
            applied: 0,
            held: BTreeMap::new(),
        };
        self.hosts.insert(node, host);
    }

    fn commit(&mut self, command: Command) {
        // An operator's command may be refused.
        let _ = Arc::make_mut(&mut self.registry).apply(command);
        self.registry.check();
        self.committed += 1;
    }

    fn change_peers(&mut self, change: PeerChange) {
        let seen = self.registry.peer_changes();
        self.commit(Command::Peers { seen, change });
    }

    fn fault(&mut self) {
        let node = 1 + self.random.below(NODES);
        let host = self.hosts.get_mut(&node).unwrap();
        match self.random.below(48) {
            0 => self.start(node),
            1 => host.paused_until = self.now + STEP * self.random.below(40),
            2 | 3 => host.side = 1,
            4 | 5 => (host.side, host.is_send_only, host.applied) = (0, false, 0),
            6 | 12 => (host.side, host.is_send_only) = (0, true),
            13 => host.member.on_registry_outdated(),
            7 | 8 => self.change_peers(PeerChange::Add(node, String::new())),
            9 | 10 => self.change_peers(PeerChange::Remove(node)),
            11 => {
                if let Some(owner) = self.registry.owner("leader", &[0]) {
                    self.commit(Command::HandOver {
                        token: owner.token,
                        to: node,
                    });
                }
            }
            _ => {}
        }
    }

    fn step(&mut self, has_faults: bool) {
        self.now += STEP;
        let near = self.hosts.iter().filter(|(_, it)| it.side == 0);
        let members: BTreeSet<u32> = near.map(|(node, _)| *node).collect();
        for node in 1..=NODES {
            if self.hosts[&node].paused_until <= self.now {
                self.turn(node, &members, has_faults);
                self.take_outputs(node, has_faults);
            }
        }
        let mut users = BTreeMap::new();
        for (node, host) in &self.hosts {
            let is_valid = self.now * host.rate / 100 < host.member.valid_until();
            for item in host.held.values().filter(|_| is_valid) {
                let other = users.insert(item, node);
                assert_eq!(
                    other, None,
                    "node {node} uses {item:?} too, at {:?}",
                    self.now
                );
            }
        }
    }

    fn turn(&mut self, node: u32, members: &BTreeSet<u32>, has_faults: bool) {
        let host = self.hosts.get_mut(&node).unwrap();
        let now = self.now * host.rate / 100;
        for (.., from, _, datagram) in self
            .flights
            .extract_if(.., |it| it.0 <= self.now && it.2 == node)
        {
            host.member.on_datagram(now, from, datagram);
        }
        host.member.on_timeout(now);
        host.member.check();
        let is_late = has_faults && self.random.below(3) == 0;
        if host.side != 0 || is_late {
            return;
        }
        if host.pending.is_empty() && !host.is_send_only {
            // The ring's membership may change without any command being committed.
            if host.applied < self.committed || self.random.below(4) == 0 {
                host.member
                    .on_registry(now, self.registry.clone(), members.clone());
                host.applied = self.committed;
            }
            host.pending = host.member.commands(now, 0).into();
        } else if let Some(command) = host.pending.pop_front() {
            if has_faults && self.random.below(16) == 0 {
                host.pending.push_back(command.clone());
            }
            self.commit(command);
        }
    }

    fn take_outputs(&mut self, node: u32, has_faults: bool) {
        while let Some(output) = self.hosts.get_mut(&node).unwrap().member.poll_output() {
            let side = self.hosts[&node].side;
            let host = self.hosts.get_mut(&node).unwrap();
            match output {
                Output::Send(to, datagram) => {
                    let copies = if has_faults {
                        [0, 1, 1, 1, 1, 1, 1, 2][self.random.below(8) as usize]
                    } else {
                        1
                    };
                    for _ in (0..copies).filter(|_| self.hosts[&to].side == side) {
                        let delay = STEP * self.random.below(self.delay_max);
                        self.flights.push((self.now + delay, node, to, datagram));
                    }
                }
                Output::Won { group, key, token } => {
                    let last = self.tokens.insert((group.clone(), key.clone()), token);
                    assert!(
                        last < Some(token),
                        "token {token} of {group} {key:?} follows {last:?}"
                    );
                    host.held.insert(token, (group, key));
                }
                Output::Recalled(token) if self.random.below(2) == 0 => host.member.release(token),
                Output::Recalled(_) => {}
                Output::Lost(token, _) => assert!(host.held.remove(&token).is_some()),
            }
        }
    }

    /// Returns true if every item is in use, and the shards are spread evenly over the voters.
    fn is_settled(&self) -> bool {
        let shards = |node| {
            self.hosts[&node]
                .held
                .values()
                .filter(|it| it.0 == "shards")
                .count()
        };
        let counts: Vec<_> = self.registry.voters().into_iter().map(shards).collect();
        let all = self.hosts.values().map(|it| it.held.len()).sum::<usize>();
        all == usize::from(SHARDS) + 1
            && counts.iter().sum::<usize>() == SHARDS.into()
            && counts.iter().max() <= counts.iter().min().map(|it| it + 1).as_ref()
    }
}

fn run(seed: u64) {
    let mut world = World::new(seed);
    for _ in 0..FAULT_STEPS {
        world.fault();
        world.step(true);
    }
    for host in world.hosts.values_mut() {
        (host.side, host.is_send_only) = (0, false);
    }
    let settles = (0..CALM_STEPS_MAX).any(|step| {
        world.step(false);
        step > 40 && world.is_settled()
    });
    assert!(
        settles,
        "items stay without an owner: {:#?}",
        world.registry
    );
}

#[test]
fn no_item_has_two_owners_and_tokens_only_rise() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|it| it.parse::<u64>().unwrap())
    };
    let all = 0..number("RINGWRIGHT_SCHEDULES").unwrap_or(60);
    for seed in number("RINGWRIGHT_SEED").map_or(all, |seed| seed..seed + 1) {
        let outcome = std::panic::catch_unwind(|| run(seed));
        assert!(
            outcome.is_ok(),
            "replay: RINGWRIGHT_SEED={seed} cargo test -p ringwright-replica"
        );
    }
}

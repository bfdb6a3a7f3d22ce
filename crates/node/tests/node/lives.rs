//! Random lives of a cluster, in which nodes and declarations change between faults. No resource
//! may ever have two holders, and everything has to run once the faults have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_faults::Rng;
use ringwright_node::{
    Config, Constraint, Input, NodeId, PeerChange, Quorum, Resource, Score, StartError,
};

use crate::cluster::{Cluster, address, listing};

/// A cluster with its operator.
struct Life {
    cluster: Cluster,
    rng: Rng,
    /// The settings of each machine that hasn't been removed, without its resources.
    machines: BTreeMap<u32, Config>,
    can_fence: bool,
    /// The program's token timeout; `None` for the default.
    token: Option<Duration>,
    last_id: u32,
}

impl Life {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let count = *rng.pick(&[2, 2, 3, 3, 4, 5]);
        let mut life = Self {
            cluster: Cluster::default(),
            machines: BTreeMap::new(),
            can_fence: rng.chance(300),
            token: rng.chance(200).then_some(Duration::from_secs(1)),
            last_id: count,
            rng,
        };
        let (rule, has_witness) = (
            life.draw_rule(&(1..=count).collect::<Vec<_>>()),
            life.rng.chance(500),
        );
        for me in 1..=count {
            let config = listing(me, 1..=count).quorum(rule);
            let witness = (has_witness && count > 2).then_some(count);
            life.machines
                .insert(me, witness.into_iter().fold(config, Config::witness));
            life.start(me);
        }
        life.cluster.until_whole();
        life.cluster.pass(1);
        life
    }

    fn draw_rule(&mut self, ids: &[u32]) -> Quorum {
        match ids.len() {
            2 if self.can_fence && self.rng.chance(600) => Quorum::two_node_with_fencing(),
            2 | 4 if self.rng.chance(700) => Quorum::tie_breaker(*self.rng.pick(ids)),
            _ => Quorum::majority(),
        }
    }

    /// Starts a machine's process with one of two releases.
    fn start(&mut self, me: u32) {
        let mut config = self.machines[&me]
            .clone()
            .resource(Resource::leased("worker"));
        config = self.token.into_iter().fold(config, Config::token_timeout);
        if self.can_fence {
            config = config.fencing();
        }
        if self.rng.chance(500) {
            let order = Constraint::order("worker", "exporter");
            config = config
                .resource(Resource::leased("exporter"))
                .constraint(order);
        }
        match self.cluster.try_run(me, &config) {
            Err(StartError::Removed) => _ = self.machines.remove(&me),
            result => result.unwrap(),
        }
    }

    fn change_peers(&mut self, me: u32) {
        let list = self.cluster.processes[&me].node.peers().unwrap();
        let mut ids = self.cluster.peers(me);
        let (old, new) = (*self.rng.pick(&ids), self.last_id + 1);
        let change = match self.rng.range(0, 4) {
            0 if ids.len() < 6 => PeerChange::add(new, address(new)),
            1 if ids.len() < 6 => PeerChange::add_witness(new, address(new)),
            2 => PeerChange::replace(old, new, address(new)),
            3 if ids.len() > 2 => PeerChange::remove(old),
            _ => PeerChange::set_quorum(Quorum::majority()),
        };
        let added = change.added().map(|(id, peer)| (id.0, peer.is_witness));
        ids.retain(|id| change.removed() != Some(NodeId(*id)));
        ids.extend(added.map(|(id, _)| id));
        let rule = self.draw_rule(&ids);
        let mut witnesses: BTreeSet<_> = ids.iter().copied().collect();
        let was_witness = |id: u32| {
            list.peers
                .get(&NodeId(id))
                .is_some_and(|peer| peer.is_witness)
        };
        let is_successor = change.removed().is_some() && was_witness(old);
        witnesses.retain(|id| {
            was_witness(*id) || added == Some((*id, true)) || *id == new && is_successor
        });
        // During another change, this list may differ from the goal, and be refused at a start.
        if 2 * witnesses.len() >= ids.len() {
            return;
        }
        println!(
            "{:?} asks {me} for {change:?} with {rule:?}",
            self.cluster.now
        );
        let result = self
            .cluster
            .input(me, Input::ChangePeers(change.quorum(rule)));
        if result.is_ok() && added.is_some() {
            let config = listing(new, ids).quorum(rule);
            self.machines
                .insert(new, witnesses.into_iter().fold(config, Config::witness));
            self.last_id = new;
        }
    }

    /// Returns true if the operator may start a machine. A new machine's list is only right once
    /// the machine has been added.
    fn may_start(&self, me: u32) -> bool {
        let mut running = self.cluster.processes.keys();
        self.cluster.disks.contains_key(&me)
            || running.any(|node| self.cluster.peers(*node).contains(&me))
    }

    fn act(&mut self) {
        let me = *self
            .rng
            .pick(&self.machines.keys().copied().collect::<Vec<_>>());
        let (runs, action) = (
            self.cluster.processes.contains_key(&me),
            self.rng.range(0, 13),
        );
        println!("{:?} action {action} on {me}", self.cluster.now);
        // An input may be refused, and then has no effect.
        match action {
            _ if !runs && self.may_start(me) => self.start(me),
            _ if !runs => {}
            0..=3 => self.change_peers(me),
            4 => self.cluster.kill(me),
            5 | 6 => _ = self.cluster.input(me, Input::Shutdown),
            7 | 8 => _ = self.cluster.cut.insert(me),
            9 => _ = self.cluster.stuck_disks.insert(me),
            10 => {
                let declare = Input::Declare(Resource::leased("exporter"), Vec::new());
                if self.cluster.input(me, declare).is_err() {
                    _ = self.cluster.input(me, Input::Withdraw("exporter"));
                }
            }
            11 => {
                let score = Score(*self.rng.pick(&[-10, 0, 10]));
                let (resource, node) = ("worker", NodeId(me));
                _ = self.cluster.input(
                    me,
                    Input::Score {
                        resource,
                        node,
                        score,
                    },
                );
            }
            _ => (self.cluster.cut, self.cluster.stuck_disks) = Default::default(),
        }
        // Short pauses hit the steps of a change, and long pauses let leases expire.
        let pause = *self.rng.pick(&[1, 2, 4, 8, 16, 40, 300, 3000, 20_000]);
        self.cluster.watch(Duration::from_millis(pause), |_| false);
    }

    /// Ends all faults, and expects the listed nodes to meet and to run their resources.
    fn recover(&mut self) {
        (self.cluster.cut, self.cluster.stuck_disks) = Default::default();
        for _ in 0..4 {
            for me in self.machines.keys().copied().collect::<Vec<_>>() {
                if !self.cluster.processes.contains_key(&me) && self.may_start(me) {
                    self.start(me);
                }
            }
            self.cluster.pass(30);
        }
        let mut running = self.cluster.processes.keys();
        let quorate = running.find(|node| self.cluster.is_quorate(**node));
        let listed = self.cluster.peers(*quorate.expect("some node has quorum"));
        self.cluster.processes.retain(|id, _| listed.contains(id));
        self.cluster.until_whole();
        for id in &listed {
            assert_eq!(self.cluster.peers(*id), listed);
        }
    }
}

/// `RINGWRIGHT_SEED` is the first seed, and `RINGWRIGHT_SCHEDULES` the number of seeds.
#[test]
fn no_life_has_two_holders_or_ends_without_one() {
    let number =
        |name, default| std::env::var(name).map_or(default, |value| value.parse().unwrap());
    let first = number("RINGWRIGHT_SEED", 0);
    for seed in first..first + number("RINGWRIGHT_SCHEDULES", 30) {
        eprintln!("RINGWRIGHT_SEED={seed}");
        let mut life = Life::new(seed);
        (0..40).for_each(|_| life.act());
        life.recover();
    }
}

//! Tests of a program's own resources, and of the rules for two nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright::replication::{ApplyError, ClusterError, PeerRefusal, Replicated};
use ringwright::resource::{Agent, Constraint, Resource, ResourceGuard, Result, Score};
use ringwright::{BuildError, Builder, NodeId, PeerChangeError, Quorum};
use ringwright_turmoil::Search;
use tokio::time::sleep;

use super::{Lab, name, plain_builder};

/// What the agents of all hosts have done, and how they misbehave.
#[derive(Default)]
struct Record {
    /// Each start, stop and fencing, such as `start ip 1`.
    calls: Vec<String>,
    /// For each resource, the highest token that has acted, its node, and the time of its last
    /// action.
    actors: BTreeMap<&'static str, (u64, u32, Duration)>,
    /// The first action of a holder after its successor had begun.
    overlap: Option<String>,
    /// The calls that fail.
    failing: Vec<&'static str>,
    /// The calls that take a long time, with that time in seconds.
    slow: BTreeMap<&'static str, u64>,
}

#[derive(Clone, Default)]
struct World(Arc<Mutex<Record>>);

/// An agent whose resource acts every 10 ms for as long as its guard is valid.
struct Worker {
    world: World,
    name: &'static str,
    me: u32,
    is_started: bool,
}

impl Agent for Worker {
    async fn start(&mut self, guard: ResourceGuard) -> Result {
        let (world, name, me) = (self.world.clone(), self.name, self.me);
        self.is_started = true;
        ringwright::spawn(async move {
            while guard.is_valid() {
                world.act(name, me, guard.token());
                sleep(Duration::from_millis(10)).await;
            }
        });
        self.world.clone().call(format!("start {name} {me}")).await
    }

    async fn stop(&mut self) -> Result {
        self.is_started = false;
        self.world
            .clone()
            .call(format!("stop {} {}", self.name, self.me))
            .await
    }

    async fn monitor(&mut self) -> Result<bool> {
        self.world
            .clone()
            .call(format!("monitor {} {}", self.name, self.me))
            .await?;
        Ok(self.is_started)
    }
}

impl World {
    fn record(&self) -> std::sync::MutexGuard<'_, Record> {
        self.0.lock().unwrap()
    }

    /// Notes an action. Two holders at once, or a token that falls, make an action follow an action
    /// with a higher token.
    fn act(&self, name: &'static str, me: u32, token: u64) {
        let (mut record, now) = (self.record(), turmoil::sim_elapsed().unwrap());
        if let Some((last, node, _)) = record.actors.insert(name, (token, me, now))
            && (last > token || last == token && node != me)
        {
            record.overlap.get_or_insert(format!(
                "{name} at {now:?}: node {me} with {token:x} after node {node} with {last:x}"
            ));
        }
    }

    async fn call(self, call: String) -> Result {
        let seconds = self.record().slow.get(&*call).copied();
        if let Some(seconds) = seconds {
            sleep(Duration::from_secs(seconds)).await;
        }
        let mut record = self.record();
        let fails = record.failing.contains(&&*call);
        if !call.starts_with("monitor") {
            record.calls.push(call);
        }
        if fails {
            Err("it is broken".into())
        } else {
            Ok(())
        }
    }

    fn add<K>(
        &self,
        builder: Builder<K>,
        me: u32,
        name: &'static str,
        kind: fn(&str) -> Resource,
    ) -> Builder<K> {
        builder.resource(
            kind(name),
            Worker {
                world: self.clone(),
                name,
                me,
                is_started: false,
            },
        )
    }

    /// Returns a node on which `worker` follows `ip`, which prefers node 2.
    fn node(&self, me: u32, count: u32) -> Builder<Replicated> {
        self.plain_node(me, count).replication()
    }

    /// Like [`World::node`], without replication.
    fn plain_node(&self, me: u32, count: u32) -> Builder {
        self.add(
            self.add(plain_builder(me, count), me, "ip", Resource::leased),
            me,
            "worker",
            Resource::leased,
        )
        .constraint(Constraint::location("ip", 2, Score(100)))
        .constraint(Constraint::colocation("worker", "ip", Score::INFINITY))
        .constraint(Constraint::order("ip", "worker"))
    }

    fn with_fencing(&self, builder: Builder<Replicated>) -> Builder<Replicated> {
        let world = self.clone();
        builder.fencing(move |node| world.clone().call(format!("fence {node}")))
    }

    /// Starts a cluster, and waits until it has settled with the worker on node 2.
    fn settle(&self, count: u32, node: impl Fn(u32) -> Builder<Replicated>) -> Lab {
        let mut lab = Lab::with((1..=count).map(node), 1);
        self.until(&mut lab, "start worker 2");
        lab.pass(Duration::from_secs(15));
        self.take_calls();
        lab
    }

    /// Waits for a call, and returns the simulated milliseconds until then.
    #[track_caller]
    fn until(&self, lab: &mut Lab, call: &str) -> u128 {
        let start = lab.sim.elapsed();
        loop {
            let (passed, calls) = (
                lab.sim.elapsed().saturating_sub(start).as_millis(),
                self.record().calls.clone(),
            );
            if calls.iter().any(|it| it == call) {
                println!("{call} after {passed} ms");
                return passed;
            }
            assert!(
                passed < 100_000,
                "no {call}: {calls:?}\n{}",
                why(lab, 1, "worker")
            );
            lab.sim.step().unwrap();
        }
    }

    /// Returns the calls since the last time, and checks that no resource has had two holders.
    #[track_caller]
    fn take_calls(&self) -> String {
        assert_eq!(self.record().overlap, None);
        std::mem::take(&mut self.record().calls).join(", ")
    }
}

fn why(lab: &mut Lab, id: u32, resource: &'static str) -> String {
    lab.on(id, async move |node| {
        node.why(resource).await.unwrap().unwrap().to_string()
    })
}

#[test]
fn resources_move_in_order_for_standby_and_leaving_and_say_why() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    world
        .record()
        .slow
        .extend([("stop worker 2", 3), ("start ip 1", 3)]);
    lab.on(2, async |node| node.set_standby(true).await.unwrap());
    assert_eq!(world.take_calls(), "stop worker 2, stop ip 2");
    world.until(&mut lab, "start worker 1");
    lab.pass(Duration::from_secs(1));
    assert_eq!(world.take_calls(), "start ip 1, start worker 1");
    let placement = lab.on(3, async |node| node.watch_placement().borrow().clone());
    assert_eq!(
        (placement.node_of("worker"), placement.standby),
        (Some(NodeId(1)), [NodeId(2)].into())
    );
    let text = why(&mut lab, 3, "ip");
    assert!(
        text.starts_with("ip runs on node 1\n")
            && text.contains("node 2: on standby; +100 by a location constraint"),
        "{text}"
    );
    lab.on(1, async |node| node.shutdown().await);
    assert_eq!(
        world.take_calls(),
        "stop worker 1, stop ip 1, start ip 3, start worker 3"
    );
    lab.on(2, async |node| node.set_standby(false).await.unwrap());
    world.until(&mut lab, "start worker 2");
}

#[test]
fn a_host_that_is_cut_off_stops_before_its_successor_starts() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    for other in [1, 3] {
        lab.sim.partition(name(2), name(other));
    }
    assert!(world.until(&mut lab, "start worker 1") < 700);
    assert_eq!(
        world.take_calls(),
        "stop ip 2, stop worker 2, start ip 1, start worker 1"
    );
}

#[test]
fn a_failing_resource_restarts_moves_and_later_returns() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    world.record().failing = vec!["monitor worker 2", "start worker 1"];
    world.until(&mut lab, "start worker 3");
    assert_eq!(world.take_calls().matches("start worker 2").count(), 2);
    let text = why(&mut lab, 3, "worker");
    assert!(
        text.contains("node 1: its start failed: it is broken"),
        "{text}"
    );
    world.record().failing.clear();
    assert!(world.until(&mut lab, "start worker 2") > 50_000);
    world.take_calls();
    world
        .record()
        .slow
        .extend([("monitor worker 2", 1000), ("start worker 2", 1000)]);
    world.until(&mut lab, "start worker 1");
    world.take_calls();
}

#[test]
fn an_upgrade_adds_a_resource_and_restarts_nothing() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    let upgraded = world
        .add(world.node(3, 3), 3, "mailer", Resource::leased)
        .constraint(Constraint::location("mailer", 1, Score(100)));
    lab.builders.borrow_mut().insert(3, upgraded);
    lab.reboot(3);
    lab.pass(Duration::from_secs(20));
    assert_eq!(world.take_calls(), "start mailer 3");
    lab.reboot(1);
    lab.pass(Duration::from_secs(20));
    // Node 1 doesn't know the new resource, which is no reason to stop it.
    assert_eq!(world.take_calls(), "");
}

#[test]
fn one_call_changes_the_nodes_that_hold_resources_and_the_voters() {
    let world = World::default();
    let builders = (1..=4).map(|me| world.node(me, me.max(3)));
    let mut lab = Lab::with(builders, 1);
    world.until(&mut lab, "start worker 2");
    lab.pass(Duration::from_secs(15));
    world.take_calls();
    let lists = |lab: &mut Lab| {
        lab.on(3, async |node| {
            let listed = node.peers().unwrap().peers.into_keys();
            let voters = node.watch_peers().borrow().voters.clone();
            (listed.map(|id| id.0).collect::<Vec<_>>(), voters.len())
        })
    };
    assert_eq!(lists(&mut lab), (vec![1, 2, 3], 3));
    lab.on(1, async |node| node.add_peer(4, "n4").await)
        .unwrap();
    // The new node gets its vote once it has joined the ring.
    lab.pass(Duration::from_secs(20));
    assert_eq!(lists(&mut lab), (vec![1, 2, 3, 4], 4));
    assert_eq!(world.take_calls(), "");
    lab.on(1, async |node| node.remove_peer(2).await).unwrap();
    world.until(&mut lab, "start worker 1");
    assert_eq!(lists(&mut lab), (vec![1, 3, 4], 3));
    world.take_calls();
    // Neither list changes if one of them refuses.
    assert_eq!(
        lab.on(1, async |node| node.remove_peer(4).await),
        Err(ClusterError::Refused(PeerRefusal::List(
            PeerChangeError::NeedsRule
        )))
    );
    assert_eq!(lists(&mut lab), (vec![1, 3, 4], 3));
}

#[test]
fn an_unleased_resource_waits_for_fencing_and_a_leased_resource_does_not() {
    let world = World::default();
    let mut lab = world.settle(3, |me| {
        let node = world.add(world.node(me, 3), me, "db", Resource::unleased);
        world
            .with_fencing(node)
            .constraint(Constraint::location("db", 2, Score(100)))
            .constraint(Constraint::location("db", 3, Score(50)))
    });
    world.record().failing = vec!["fence 2"];
    lab.sim.crash(name(2));
    world.until(&mut lab, "fence 2");
    lab.pass(Duration::from_secs(20));
    let calls = world.take_calls();
    assert!(
        calls.contains("start worker") && !calls.contains("db"),
        "{calls}"
    );
    world.record().failing.clear();
    world.until(&mut lab, "start db 3");
}

#[test]
fn of_two_nodes_with_fencing_the_first_fences_before_it_takes_over() {
    let world = World::default();
    let mut lab = world.settle(2, |me| {
        world
            .with_fencing(world.node(me, 2))
            .quorum(Quorum::two_node_with_fencing())
    });
    world.record().failing = vec!["fence 1", "fence 2"];
    lab.sim.partition(name(1), name(2));
    world.until(&mut lab, "fence 2");
    assert!(world.until(&mut lab, "fence 1") > 4000);
    lab.pass(Duration::from_secs(30));
    assert!(!world.take_calls().contains("st"));
    let text = why(&mut lab, 1, "ip");
    assert!(
        text.starts_with("ip runs nowhere: node 2 has to be fenced"),
        "{text}"
    );
    lab.sim.crash(name(2));
    world.record().failing.clear();
    world.until(&mut lab, "start worker 1");
}

#[test]
fn only_the_tie_breaker_goes_on_alone_and_replicas_still_need_a_majority() {
    let world = World::default();
    let mut lab = world.settle(2, |me| world.node(me, 2).quorum(Quorum::tie_breaker(1)));
    let lists = lab.lists::<2>();
    assert_eq!(lab.add(&lists[0], "a"), Ok(1));
    lab.sim.partition(name(1), name(2));
    assert!(world.until(&mut lab, "start worker 1") < 3500);
    assert!(matches!(
        lab.add(&lists[0], "b"),
        Err(ApplyError::Unavailable(_))
    ));
    assert_eq!(
        [1, 2].map(|id| (lab.is_quorate(id), lab.members(id).has_majority)),
        [(true, false), (false, false)]
    );
    world.take_calls();
    lab.on(1, async |node| node.shutdown().await);
    assert_eq!(world.take_calls(), "stop worker 1, stop ip 1");
}

#[test]
fn two_accepted_holders_become_one_again_and_a_lone_start_waits_for_all() {
    let (world, quorum) = (World::default(), Quorum::two_node_accepting_two_holders());
    let mut lab = world.settle(2, |me| world.node(me, 2).quorum(quorum));
    lab.sim.partition(name(1), name(2));
    world.until(&mut lab, "start worker 1");
    lab.sim.repair(name(1), name(2));
    lab.pass(Duration::from_secs(10));
    // This also shows that the check for two holders can fail.
    assert!(world.record().overlap.take().is_some());
    lab.pass(Duration::from_secs(1));
    world.take_calls();
    lab.sim.crash(name(2));
    lab.reboot(1);
    lab.pass(Duration::from_secs(30));
    assert_eq!(
        (world.take_calls().as_str(), lab.is_quorate(1)),
        ("", false)
    );
    lab.builders
        .borrow_mut()
        .insert(1, world.node(1, 2).quorum(quorum.wait_for_all(false)));
    lab.reboot(1);
    world.until(&mut lab, "start worker 1");
}

#[test]
fn different_rules_for_quorum_are_not_stored_and_can_be_corrected() {
    let world = World::default();
    let mut lab = world.settle(2, |me| world.node(me, 2).quorum(Quorum::tie_breaker(me)));
    let rules =
        |lab: &mut Lab| [1, 2].map(|id| lab.on(id, async |node| node.peers().unwrap().quorum));
    assert_eq!(rules(&mut lab), [1, 2].map(Quorum::tie_breaker));
    lab.builders
        .borrow_mut()
        .insert(2, world.node(2, 2).quorum(Quorum::tie_breaker(1)));
    lab.reboot(2);
    lab.pass(Duration::from_secs(20));
    assert_eq!(rules(&mut lab), [Quorum::tie_breaker(1); 2]);
    lab.sim.partition(name(1), name(2));
    lab.pass(Duration::from_secs(20));
    assert_eq!([1, 2].map(|id| lab.is_quorate(id)), [true, false]);
    world.take_calls();
}

#[test]
fn a_start_without_one_node_says_that_it_waits_for_leases() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    for id in 1..=3 {
        lab.sim.crash(name(id));
    }
    lab.reboot(1);
    lab.reboot(2);
    lab.pass(Duration::from_secs(5));
    let text = why(&mut lab, 2, "worker");
    assert!(text.contains("leases that other nodes may hold"), "{text}");
    world.until(&mut lab, "start worker 2");
}

#[test]
fn a_damaged_ring_sequence_is_refused_before_it_reaches_a_token() {
    let world = World::default();
    let mut lab = world.settle(3, |me| world.node(me, 3));
    lab.on(2, async |node| node.shutdown().await);
    lab.hosts
        .disk(&name(2))
        .corrupt("/data/ringid_2", |bytes| bytes[5] ^= 1);
    let builder = world.node(2, 3);
    let error = lab.on(2, async move |_| {
        builder.start().await.unwrap_err().to_string()
    });
    assert!(
        error.contains("ringid_2 has an implausible number"),
        "{error}"
    );
}

#[test]
fn no_faults_give_a_resource_two_holders_or_none_for_good() {
    search_for_two_holders_or_none(async |builder| builder.start().await);
}

#[test]
fn no_faults_give_a_resource_two_holders_or_none_beside_replication() {
    search_for_two_holders_or_none(async |builder| builder.replication().start().await);
}

fn search_for_two_holders_or_none<N>(
    start: impl AsyncFn(Builder) -> std::result::Result<N, BuildError> + Copy + Sync + 'static,
) {
    Search::new(crate::seeds::selected(9)).run(|trial| {
        let (world, count) = (World::default(), 2 + u32::try_from(trial.seed() % 3)?);
        let quorum = if count == 3 {
            Quorum::majority()
        } else {
            Quorum::tie_breaker(1)
        };
        let mut sim = trial.builder().build();
        for me in 1..=count {
            let world = world.clone();
            trial.host(&mut sim, &name(me), move || {
                let builder = world.plain_node(me, count).quorum(quorum);
                async move {
                    // A full or failing disk refuses the start.
                    let _node = loop {
                        match start(builder.clone()).await {
                            Ok(node) => break node,
                            Err(_) => sleep(Duration::from_millis(500)).await,
                        }
                    };
                    std::future::pending().await
                }
            });
        }
        trial.run(&mut sim)?;
        // The merge of two rings, and the four ordered steps of the move back to node 2, take many
        // rotations of the token.
        let end = sim.elapsed() + trial.latency() * count * 20;
        while sim.elapsed() < end {
            sim.step()?;
        }
        let calls = world.take_calls();
        let acts = |(_, node, at): &(u64, u32, Duration)| {
            *node == 2 && *at + Duration::from_millis(100) > sim.elapsed()
        };
        assert_eq!(
            world.record().actors.values().filter(|it| acts(it)).count(),
            2,
            "{calls}"
        );
        Ok(())
    });
}

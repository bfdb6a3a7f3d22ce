//! The production loop on simulated hosts.

use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ringwright_node::unstable::manager::Change;
use ringwright_runtime::BoxFuture;
use ringwright_sims::run::{self, run_until};
use ringwright_sims::schedule::Schedule;
use ringwright_sims::script::{Link, ScriptCommand, Store};
use ringwright_sims::{Digest, ScriptedCluster, Settings, Step, Turmoil, World, check};
use ringwright_totem::{Instant, NodeId};
use tokio::time::{sleep, timeout};

const GROUP: &str = "all";

fn world(settings: &Settings) -> Turmoil {
    let mut world = Turmoil::new(settings);
    for node in settings.ids() {
        start(&mut world, node);
    }
    world
}

fn start(world: &mut impl World, node: NodeId) {
    let store = Store::Kept;
    world.apply(&ScriptCommand::Start { node, store });
    pass(world, 20);
    let (pid, group) = (1, GROUP.to_owned());
    world.apply(&ScriptCommand::Join { node, pid, group });
}

fn pass(world: &mut impl World, millis: u64) {
    let until = world.now() + Duration::from_millis(millis);
    run_until(world, until);
}

fn settle(world: &impl World, settings: &Settings) -> Result<(), check::Violation> {
    check::settled::check(world, settings)
}

fn until_settled(world: &mut impl World, settings: &Settings) {
    for _ in 0..3000 {
        if settle(world, settings).is_ok() {
            return;
        }
        pass(world, 10);
    }
    assert_eq!(settle(world, settings), Ok(()));
}

fn send(world: &mut impl World, node: u32, len: usize) {
    let (node, pid, group) = (NodeId(node), 1, GROUP.to_owned());
    world.apply(&ScriptCommand::Send {
        node,
        pid,
        group,
        len,
    });
}

fn story(seed: u64) -> (Digest, Instant) {
    let settings = Settings::new(3, seed);
    let mut world = world(&settings);
    until_settled(&mut world, &settings);
    for len in [1, 100, 5000, 40_000] {
        send(&mut world, 1, len.max(4));
        send(&mut world, 2, len.max(4));
    }
    world.apply(&ScriptCommand::Crash(NodeId(3)));
    pass(&mut world, 10_000);
    until_settled(&mut world, &settings);
    start(&mut world, NodeId(3));
    until_settled(&mut world, &settings);
    let (one, others) = (vec![NodeId(1)], vec![NodeId(2), NodeId(3)]);
    for (from, to) in [(one.clone(), others.clone()), (others, one)] {
        let link = Link {
            cut: true,
            ..Link::default()
        };
        world.apply(&ScriptCommand::Link { from, to, link });
    }
    pass(&mut world, 10_000);
    let quorate = |node| world.status(NodeId(node)).map(|status| status.quorate);
    assert_eq!(
        [1, 2, 3].map(quorate),
        [Some(false), Some(true), Some(true)]
    );
    world.apply(&ScriptCommand::Heal);
    until_settled(&mut world, &settings);
    world.apply(&ScriptCommand::Leave(NodeId(2)));
    pass(&mut world, 100);
    until_settled(&mut world, &settings);
    for judge in check::SAFETY {
        assert_eq!(judge(world.history(), &settings), Ok(()));
    }
    (world.history().digest, world.now())
}

#[test]
fn a_seed_run_twice_gives_the_same_digest() {
    assert_eq!(story(5), story(5));
}

/// Seed 3 is on knet.
/// In this seed, a knet node's address goes and comes, which wakes two of its tasks at once.
#[test]
fn a_change_of_an_address_is_reproducible() {
    let digest = || {
        let passed = run::seed::<Turmoil>(Schedule::Random, 7, None);
        passed.expect("the seed passes").digest
    };
    let first = digest();
    assert!((0..7).all(|_| digest() == first));
}

#[test]
fn random_schedules_hold_and_are_reproducible() {
    for seed in 0..4 {
        let run = || {
            run::seed::<Turmoil>(Schedule::Random, seed, None).unwrap_or_else(|it| panic!("{it}"))
        };
        let first = run();
        if seed % 2 == 1 {
            assert_eq!(first, run(), "seed {seed}");
        }
    }
}

fn with_application<A: Future<Output = ()> + Send + 'static>(
    settings: Settings,
    application: impl Fn(NodeId, ringwright::replication::ReplicatedNode) -> A + Send + Sync + 'static,
) -> ScriptedCluster {
    let application = Arc::new(application);
    let start = move |me, runtime| -> BoxFuture<'static, ()> {
        let application = application.clone();
        Box::pin(async move {
            let node = ringwright::unstable::adopt_with_replication(runtime).await;
            application(me, node.expect("the node runs")).await;
        })
    };
    let mut c = ScriptedCluster::over(
        Turmoil::with_application(&settings, Rc::new(start)),
        settings,
    );
    for node in 1..=3 {
        c.start(node, Store::Lost);
    }
    c
}

#[test]
fn an_address_moves_between_modelled_kernels() {
    const CIB: &str = r#"<cib validate-with="pacemaker-3.7" epoch="0" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/>
<resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/></resources><constraints/></configuration><status/></cib>"#;
    let conf = crate::patience::conf(3, "transport: knet");
    let mut settings = crate::patience::settings(&conf, &[], 1).with_resources();
    settings.clock_error = 10_000;
    let mut c = with_application(settings, |me, node| async move {
        let (text, base) = (CIB.into(), None);
        if me == NodeId(1) {
            sleep(Duration::from_secs(2)).await;
            ringwright::unstable::runtime(&node)
                .change(Change::Replace {
                    text,
                    based_on: base,
                })
                .await
                .unwrap();
        }
    });
    let is_on = |node| move |c: &Step| c.holders("ip") == [node];
    c.until("placed", is_on(1));
    c.pass(Duration::from_secs(1))
        .freeze(1)
        .until("revoked", is_on(2));
    c.resume(1).until_one_ring();
    c.pass(Duration::from_secs(2));
    let [holder] = c.world().holders("ip")[..] else {
        panic!("one holder");
    };
    let has_moved = |c: &Step| matches!(c.holders("ip")[..], [it] if it != holder);
    c.isolate(&[holder]).until("moved", has_moved);
}

#[test]
fn an_application_leads_and_a_cut_stops_its_tcp() {
    let reached = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&reached);
    let mut c = with_application(Settings::new(3, 1), move |me, node| {
        let reached = Arc::clone(&noted);
        async move {
            if me == NodeId(1) {
                node.campaign("indexer")
                    .await
                    .unwrap()
                    .elected()
                    .await
                    .unwrap();
                let listener = ::turmoil::net::TcpListener::bind(("0.0.0.0", 7000))
                    .await
                    .unwrap();
                while listener.accept().await.is_ok() {}
            }
            if me != NodeId(2) {
                return;
            }
            loop {
                sleep(Duration::from_secs(1)).await;
                let connected = ::turmoil::net::TcpStream::connect(("n1", 7000));
                let connected = timeout(Duration::from_millis(100), connected).await;
                reached.lock().unwrap().push(matches!(connected, Ok(Ok(_))));
            }
        }
    });
    let last = || reached.lock().unwrap().last().copied();
    c.until("the leader's port", |_| last() == Some(true));
    c.isolate(&[1]).pass(Duration::from_secs(2));
    assert_eq!(last(), Some(false));
    c.heal().until("the port again", |_| last() == Some(true));
}

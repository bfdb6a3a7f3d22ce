//! Self-fencing by watchdogs, without any fence device. `ScriptedCluster` checks that no service
//! ever runs on two machines.

use std::time::Duration;

use ringwright_faults::{FaultGenerator, FaultKind};
use ringwright_node::unstable::manager::{Change, Presence};
use ringwright_sims::schedule::script_of;
use ringwright_sims::script::Link;
use ringwright_sims::{Rng, ScriptedCluster, Step};
use ringwright_totem::ring::timing::{Timing, TimingKeys};

use super::fencing::{WEB, device};
use super::{configuration, is_down, n, nodes, restart, settings};

const WATCHDOG: (&str, &str) = ("stonith-watchdog-timeout", "20s");
const TIMEOUT: Duration = Duration::from_secs(3);

/// Number of random schedules in this test. `RINGWRIGHT_SCHEDULES` sets another number, and
/// `RINGWRIGHT_SEED` the first seed.
const SCHEDULES: u64 = 12;

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Returns a patient cluster that runs `web`. Machines with an id above `armed` have no watchdog.
fn cluster(count: u32, seed: u64, armed: u32) -> ScriptedCluster {
    let mut settings = settings(count, seed);
    let keys = TimingKeys {
        token: Some(1000),
        token_coefficient: Some(0),
        ..TimingKeys::default()
    };
    (settings.timing, settings.clock_error) =
        (Timing::resolve(&keys, count as usize).unwrap(), 10_000);
    let mut c = ScriptedCluster::not_started(settings);
    c.environment().reboot = Some(seconds(8));
    for id in (1..=count).rev() {
        c.environment().watchdog = (id <= armed).then_some(TIMEOUT);
        restart(&mut c, id);
    }
    c.until("whole", Step::is_whole);
    c.change(1, configuration(&[WATCHDOG], WEB)).unwrap();
    c.until("started", |c| c.holders("web") == [1] && c.is_whole());
    c
}

fn resets(c: &ScriptedCluster) -> &[u32] {
    &c.world().environment().resets
}

fn until_moved(c: &mut ScriptedCluster) -> Duration {
    c.until("moved", |c| c.holders("web").iter().any(|id| *id != 1))
}

#[apply(on_both_engines!)]
fn a_host_that_is_cut_off_stops_its_service_and_lives() {
    let mut c = cluster(3, 1, 3);
    let waited = until_moved(c.isolate(&[1]));
    assert!((seconds(19)..seconds(23)).contains(&waited), "{waited:?}");
    c.pass(seconds(60)).heal().until("whole", Step::is_whole);
    assert_eq!(resets(&c), [0; 0]);
    assert_eq!(c.manager(1).warnings(), [""; 0]);
}

#[apply(on_both_engines!)]
fn a_node_that_keeps_crashing_does_not_delay_the_wait_for_a_reset() {
    let mut c = cluster(5, 1, 5);
    c.isolate(&[1]);
    for _ in 0..5 {
        restart(c.pass(seconds(5)).crash(5), 5);
    }
    assert_eq!(c.holders("web"), [2]);
}

#[apply(on_both_engines!)]
fn a_host_that_keeps_its_service_is_reset_first() {
    let faults: [fn(&mut ScriptedCluster); 4] = [
        |c| _ = c.crash(1),
        |c| _ = c.freeze(1),
        |c| {
            _ = c
                .isolate(&[1])
                .environment()
                .delays
                .insert("stop web".into(), seconds(19));
        },
        // Each new process opens the device, which feeds it.
        |c| {
            c.isolate(&[1])
                .environment()
                .failing_actions
                .insert("stop web".into());
            while resets(c).is_empty() && c.holders("web") == [1] {
                restart(c.crash(1), 1);
                c.pass(seconds(1));
            }
        },
    ];
    for fault in faults {
        let mut c = cluster(3, 2, 3);
        c.environment().reboot = None;
        fault(&mut c);
        until_moved(&mut c);
        assert_eq!(resets(&c), [1]);
    }
}

/// The checker notices what a watchdog prevents.
#[apply(on_both_engines!)]
#[should_panic(expected = "one_holder")]
fn a_watchdog_that_fires_late_lets_a_service_run_twice() {
    let mut c = cluster(3, 2, 3);
    c.environment().watchdog = Some(TIMEOUT * 20);
    until_moved(c.crash(1));
}

#[apply(on_both_engines!)]
fn an_outage_of_the_whole_network_resets_nobody() {
    for outage in [1, 3, 8, 14, 40] {
        let mut c = cluster(3, outage, 3);
        c.environment().delays.insert("stop web".into(), seconds(8));
        c.isolate(&[1]).isolate(&[2]).pass(seconds(outage)).heal();
        c.pass(seconds(20))
            .until("running", |c| c.is_whole() && c.holders("web").len() == 1);
        assert_eq!(resets(&c), [0; 0], "{outage} s");
    }
}

#[apply(on_both_engines!)]
fn a_restart_or_an_orderly_stop_resets_nobody() {
    let mut c = cluster(3, 3, 3);
    restart(c.crash(1), 1);
    c.pass(seconds(30)).until("whole", Step::is_whole);
    for id in 1..=3 {
        c.leave(id).until("gone", |c| is_down(c, id));
    }
    c.pass(seconds(60));
    assert_eq!(resets(&c), [0; 0]);
}

/// The node's host goes on running the service, so the others must not assume that its watchdog has
/// reset it.
#[apply(on_both_engines!)]
fn a_node_that_leaves_in_maintenance_withdraws_its_promise() {
    let mut c = cluster(3, 4, 3);
    c.change(
        1,
        configuration(&[WATCHDOG, ("maintenance-mode", "true")], WEB),
    )
    .unwrap();
    c.leave(1).until("gone", |c| is_down(c, 1));
    c.change(2, configuration(&[WATCHDOG], WEB)).unwrap();
    c.pass(seconds(60));
    assert_eq!((resets(&c), c.holders("web")), (&[][..], vec![1]));
    let (_, why) = c.manager(2).unfenced().next().unwrap();
    assert!(why.contains("it has no armed watchdog"), "{why}");
}

#[apply(on_both_engines!)]
fn a_node_without_a_watchdog_is_not_taken_for_reset() {
    let mut c = cluster(3, 5, 2);
    assert!(c.manager(1).warnings()[0].starts_with("node3 has no armed watchdog"));
    c.isolate(&[3]).pass(seconds(60));
    assert_eq!(c.manager(1).shared().nodes[&n(3)].presence, Presence::Lost);
}

/// After their restart, the others no longer know that the node has no watchdog.
#[apply(on_both_engines!)]
fn a_node_that_was_never_seen_is_not_taken_for_reset() {
    let mut c = cluster(3, 5, 0);
    c.crash(1).crash(2).crash(3);
    restart(&mut c, 2);
    restart(&mut c, 3);
    c.pass(seconds(90));
    assert_eq!(c.holders("web"), [1]);
}

#[apply(on_both_engines!)]
fn a_failed_stop_or_a_request_resets_an_online_node() {
    let mut c = cluster(3, 6, 3);
    let (node, name, value) = ("node3".into(), "terminate".into(), Some("true".into()));
    c.change(1, Change::Attribute { node, name, value })
        .unwrap();
    c.until("fenced", |c| {
        c.manager(1).past_fencings().any(|it| it.failure.is_none())
    });
    c.until("whole", Step::is_whole);
    c.environment().failing_actions.insert("stop web".into());
    c.leave(1)
        .until("fenced", |c| c.manager(2).past_fencings().count() == 2);
    assert!(c.manager(2).past_fencings().all(|it| it.failure.is_none()));
    assert_eq!(resets(&c), [3, 1]);
}

#[apply(on_both_engines!)]
fn watchdogs_take_over_from_a_device_that_fails() {
    let mut c = cluster(3, 7, 3);
    c.change(
        1,
        configuration(&[WATCHDOG], &[WEB, &device("p1", &[])].concat()),
    )
    .unwrap();
    c.environment()
        .failing_requests
        .insert("p1 reboot node1".into());
    c.environment().reboot = None;
    until_moved(c.pass(seconds(2)).crash(1));
}

#[apply(on_both_engines!)]
fn the_option_needs_partitions_that_stop_their_services() {
    let refused = cluster(3, 8, 3).change(
        1,
        configuration(&[WATCHDOG, ("no-quorum-policy", "freeze")], WEB),
    );
    assert!(
        refused
            .unwrap_err()
            .to_string()
            .contains("no-quorum-policy=stop")
    );
}

/// The faults of random schedules.
const KINDS: [FaultKind; 7] = [
    FaultKind::Kill,
    FaultKind::QuickRestart,
    FaultKind::Pause,
    FaultKind::Stop,
    FaultKind::Cut,
    FaultKind::Partition,
    FaultKind::ManyCuts,
];

/// Lets an operator do something at random, or changes how long the service takes to stop.
fn operate(c: &mut ScriptedCluster, rng: &mut Rng) {
    let id = *rng.pick(&nodes(c));
    let runs = !is_down(c.world(), id) && !c.world().is_paused(n(id));
    match rng.below(8) {
        0 => {
            _ = c
                .environment()
                .delays
                .insert("stop web".into(), rng.duration(seconds(30)));
        }
        1 if runs => {
            _ = c.request(
                id,
                Change::Cleanup {
                    resource: None,
                    node: None,
                },
            );
        }
        2 if runs => {
            let timeout = ("stonith-watchdog-timeout", *rng.pick(&["1s", "20s", "45s"]));
            let maintenance = ("maintenance-mode", *rng.pick(&["false", "false", "true"]));
            c.request(id, configuration(&[timeout, maintenance], WEB));
        }
        _ => {}
    }
}

#[test]
fn no_schedule_runs_a_service_twice() {
    let mut all_resets = 0;
    for seed in crate::seeds::selected(SCHEDULES) {
        let mut rng = Rng::new(seed);
        let count = *rng.pick(&[3, 3, 5]);
        let mut c = cluster(count, seed, count);
        let mut generator = FaultGenerator::new(
            count,
            &KINDS,
            seconds(0)..seconds(70),
            &[TIMEOUT * 2, seconds(60)],
        );
        // The service runs on node 1 at first, and then on node 2.
        generator.victims.extend([1, 1, 2]);
        c.play(script_of(
            &generator.overlapping(&mut rng, 6),
            c.settings(),
            &Link::default(),
        ));
        for _ in 0..16 {
            operate(&mut c, &mut rng);
            let longest = *rng.pick(&[1, 6, 30]);
            c.pass(rng.duration(seconds(longest)));
        }
        all_resets += resets(&c).len();
        assert_eq!(
            c.verdict(),
            Ok(()),
            "RINGWRIGHT_SEED={seed} RINGWRIGHT_SCHEDULES=1 replays it"
        );
    }
    eprintln!("{all_resets} machines were reset");
}

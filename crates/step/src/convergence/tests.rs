//! Tests of the measures, first on made-up reports and then on simulated rings.

use std::net::Ipv4Addr;

use super::views::{Role, Views};
use super::*;
use crate::implementation::Implementation;

fn ids(numbers: &[u32]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Lets these nodes report a view at a time; `ring` is the sequence number of a Totem ring.
fn report(views: &mut Views, seconds: u64, nodes: &[u32], members: &[u32], ring: Option<u64>) {
    for node in ids(nodes) {
        let (members, ring) = (ids(members), ring.map(|seq| (NodeId(members[0]), seq)));
        let (at, change) = (at(seconds), Change::View { members, ring });
        views.record(Report { at, node, change });
    }
}

/// Returns five healthy nodes that have agreed since time zero.
fn five(ring: Option<u64>) -> Views {
    let all = [1, 2, 3, 4, 5];
    let mut views = Views::new(&ids(&all));
    views.set_role(&ids(&all), Role::Healthy, at(0));
    report(&mut views, 0, &all, &all, ring);
    views.begin_period(at(0));
    views
}

#[test]
fn views_agree_when_the_last_healthy_node_has_dropped_the_lost_one() {
    let mut views = five(None);
    views.set_role(&ids(&[5]), Role::Gone, at(1));
    report(&mut views, 2, &[1, 2, 3], &[1, 2, 3, 4], None);
    assert_eq!(views.agreed_since(), None);
    report(&mut views, 7, &[4], &[1, 2, 3, 4], None);
    assert_eq!(views.agreed_since(), Some(at(7)));
    let period = views.period(at(9), 0);
    assert_eq!(
        (period.views, period.exclusions, period.outage),
        (1, 0, None)
    );
}

#[test]
fn equal_views_that_lack_a_healthy_node_are_no_agreement() {
    let mut views = five(None);
    report(&mut views, 1, &[1, 2, 3, 4, 5], &[1, 2, 3, 4], None);
    assert_eq!(views.agreed_since(), None);
}

#[test]
fn rings_with_the_same_members_but_different_ids_are_no_agreement() {
    let mut views = five(Some(1));
    report(&mut views, 1, &[1], &[1, 2, 3, 4, 5], Some(2));
    assert_eq!(views.agreed_since(), None);
}

#[test]
fn an_exclusion_counts_once_whether_one_node_or_all_take_part() {
    let (mut gossip, mut ring, all) = (five(None), five(Some(1)), [1, 2, 3, 4, 5]);
    for round in 1..=2 {
        report(&mut gossip, 10 * round, &[1], &[1, 2, 3, 4], None);
        report(&mut gossip, 10 * round + 3, &[1], &all, None);
        report(
            &mut ring,
            10 * round,
            &[1, 2, 3, 4],
            &[1, 2, 3, 4],
            Some(2 * round),
        );
        // The excluded node drops all others, which doesn't exclude them.
        report(&mut ring, 10 * round + 1, &[5], &[5], Some(2 * round));
        report(&mut ring, 10 * round + 3, &all, &all, Some(2 * round + 1));
    }
    for views in [gossip, ring] {
        assert_eq!(views.period(at(30), 0).exclusions, 2);
        assert_eq!(views.time_without_agreement(at(0), at(30)), at(6));
    }
}

#[test]
fn a_stalled_member_stops_a_ring_but_not_gossip() {
    let lost = [None, Some(1)].map(|ring| {
        let mut views = five(ring);
        views.set_stalled(NodeId(2), true, at(1));
        views.set_stalled(NodeId(2), false, at(4));
        views.time_without_agreement(at(0), at(9))
    });
    assert_eq!(lost, [at(0), at(3)]);
}

#[test]
fn a_ring_is_down_from_its_last_token_and_not_from_its_timeout() {
    let mut views = five(Some(1));
    for node in ids(&[1, 2, 3, 4, 5]) {
        let (at, change) = (at(5), Change::RingLost { since: at(2) });
        views.record(Report { at, node, change });
    }
    report(&mut views, 6, &[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5], Some(2));
    let outage = views.period(at(9), 0).outage.expect("a ring");
    assert_eq!(Duration::from_secs_f64(outage.without_ring), at(4));
}

fn measure(
    conf: &str,
    implementation: Implementation,
    scenario: Scenario,
    profile: Profile,
    idle_seconds: u32,
) -> Measurement {
    let trial = Trial {
        scenario,
        profile,
        idle_seconds,
        seed: 3,
    };
    TotemCluster::new(conf, implementation)
        .expect("a valid file")
        .measure(&trial)
}

fn on_lan(conf: &str, implementation: Implementation, scenario: Scenario) -> Measurement {
    measure(conf, implementation, scenario, Profile::LAN, 0)
}

fn conf(nodes: u32) -> String {
    default_conf(nodes, Ipv4Addr::new(198, 18, 0, 1))
}

#[test]
fn corosync_and_a_patient_ring_wait_for_token_and_consensus() {
    let conf = TotemCluster::with_key(&conf(3), "failure_detection", "patient");
    for implementation in [Implementation::Corosync3_1_7, Implementation::Ringwright] {
        for scenario in [Scenario::Kill, Scenario::Cut] {
            let measured = on_lan(&conf, implementation, scenario);
            let (seconds, outage) = (measured.seconds.unwrap(), measured.fault.outage.unwrap());
            // The timeouts are 3.65 s and 4.38 s, and the token had rested for at most 0.7 s.
            assert!(
                (7.3..8.2).contains(&seconds),
                "{implementation}: {measured:?}"
            );
            assert!((outage.without_ring - seconds).abs() < 0.01, "{measured:?}");
            assert!(outage.without_quorum <= 0.0, "{measured:?}");
        }
    }
}

/// The benchmark once only counted the startup time of corosync, which made ringwright's join look
/// a hundred times faster. Source: real daemons.
#[test]
fn both_daemons_take_time_to_start() {
    let conf = TotemCluster::with_key(&conf(3), "transport", "udpu");
    let [corosync, ours] = [Implementation::Corosync3_1_7, Implementation::Ringwright]
        .map(|it| on_lan(&conf, it, Scenario::Join).seconds.unwrap());
    assert!(
        (1.0..10.0).contains(&(corosync / ours)),
        "{corosync} s against {ours} s"
    );
}

#[test]
fn losing_the_majority_costs_quorum_for_good() {
    let lasts = |nodes| {
        let measured = on_lan(&conf(nodes), Implementation::Ringwright, Scenario::Crashes);
        measured.fault.outage.unwrap().ends_without_quorum
    };
    assert_eq!([3, 5].map(lasts), [true, false]);
}

#[test]
fn a_rolling_restart_of_two_nodes_excludes_nobody() {
    let measured = on_lan(
        &conf(2),
        Implementation::Ringwright,
        Scenario::RollingRestart,
    );
    assert_eq!(measured.fault.exclusions, 0);
}

#[test]
fn a_cluster_that_fell_apart_while_warming_up_has_exclusions() {
    let profile = Profile {
        loss_permille: 1000,
        ..Profile::LAN
    };
    let measured = measure(
        &conf(3),
        Implementation::Ringwright,
        Scenario::Kill,
        profile,
        10,
    );
    assert_eq!(
        (measured.idle.exclusions, measured.was_applied()),
        (3, false)
    );
}

#[test]
fn stalls_exclude_healthy_nodes_only_from_a_fast_ring() {
    let profile = Profile {
        stall_interval_s: 30,
        stall_max_ms: 2000,
        ..Profile::VM
    };
    let [fast, patient] = ["fast", "patient"].map(|mode| {
        let conf = TotemCluster::with_key(&conf(3), "failure_detection", mode);
        measure(
            &conf,
            Implementation::Ringwright,
            Scenario::Leave,
            profile,
            120,
        )
        .idle
    });
    assert!(
        fast.exclusions > 0 && patient.exclusions == 0,
        "{fast:?} {patient:?}"
    );
}

/// The simulator skips idle time in long steps, which would make an idle ring look free.
#[test]
fn an_idle_ring_sends_all_the_time() {
    let conf = TotemCluster::with_key(&conf(3), "transport", "udpu");
    let bytes = |seconds| {
        measure(
            &conf,
            Implementation::Ringwright,
            Scenario::Leave,
            Profile::LAN,
            seconds,
        )
        .idle
        .bytes
    };
    assert!((9..=10).contains(&(bytes(100) / bytes(10))));
}

#[test]
fn every_scenario_converges_reproducibly() {
    for scenario in Scenario::ALL {
        let measured = on_lan(&conf(4), Implementation::Ringwright, scenario);
        assert!(
            measured.seconds.is_some_and(|it| it < 60.0),
            "{scenario}: {measured:?}"
        );
        assert!(measured.fault.bytes > 0, "{scenario}");
        if !scenario.is_lasting() {
            assert_eq!(
                on_lan(&conf(4), Implementation::Ringwright, scenario),
                measured
            );
        }
    }
}

#[test]
fn partial_partitions_split_a_ring_that_cannot_relay() {
    let conf = TotemCluster::with_key(&conf(4), "transport", "udpu");
    for scenario in [Scenario::Star, Scenario::IsolatedAndStar, Scenario::Chained] {
        let measured = on_lan(&conf, Implementation::Corosync3_1_7, scenario);
        assert!(measured.seconds > Some(100.0), "{scenario}: {measured:?}");
    }
}

fn trial(scenario: Scenario, profile: Profile, seed: u64) -> Trial {
    Trial {
        scenario,
        profile,
        idle_seconds: 0,
        seed,
    }
}

/// Source: corosync 3.1.7 and corosync-qdevice 3.0.3, in `benches/scripts/predictions quorum`.
#[test]
fn a_quorum_device_votes_for_the_survivor_of_a_power_failure_but_for_the_lowest_node_in_a_cut() {
    let conf = conf(2)
        + "quorum {\n device {\n model: net\n votes: 1\n net {\n host: 10.9.9.9\n algorithm: ffsplit\n}\n}\n}\n";
    for implementation in [Implementation::Corosync3_1_7, Implementation::Ringwright] {
        let cluster = TotemCluster::new(&conf, implementation).unwrap();
        for seed in 0..6 {
            let [lost, cut] = [Scenario::PowerFailure, Scenario::Cut]
                .map(|it| cluster.measure(&trial(it, Profile::LAN, seed)));
            let [after_loss, after_cut] = [lost, cut].map(|it| it.fault.outage.unwrap());
            assert!(
                after_loss.without_quorum <= 0.0
                    && (6.0..12.5).contains(&after_loss.until_synchronised),
                "{lost:?}"
            );
            assert_eq!(
                [after_cut.victim_has_quorum, after_cut.ends_without_quorum],
                [cut.victim == 1; 2],
                "{cut:?}"
            );
        }
    }
}

/// Source: corosync 3.1.7 and corosync-qdevice 3.0.3 served after 2.3 s with the short timeouts.
/// With `lms` and one vote, as in Red Hat's guide, only node 1 had quorum after it was cut off.
#[test]
fn a_quorum_device_follows_its_keys() {
    let outages = |keys: &str, algorithm: &str, scenario| {
        let conf = format!(
            "{}quorum {{\n device {{\n model: net\n {keys}\n net {{\n host: 10.9.9.9\n \
             algorithm: {algorithm}\n}}\n}}\n}}\n",
            TotemCluster::with_key(&conf(2), "token", 1000)
        );
        let cluster = TotemCluster::new(&conf, Implementation::Corosync3_1_7).unwrap();
        [0, 1, 2, 3].map(|seed| {
            let measured = cluster.measure(&trial(scenario, Profile::LAN, seed));
            (measured.victim, measured.fault.outage.unwrap())
        })
    };
    let short = "votes: 1\n timeout: 1000\n sync_timeout: 3000";
    for (_, outage) in outages(short, "ffsplit", Scenario::PowerFailure) {
        assert!(outage.without_quorum <= 0.0, "{outage:?}");
        assert!(
            (2.0..2.4).contains(&outage.until_synchronised),
            "{outage:?}"
        );
    }
    for (victim, outage) in outages("votes: 1", "lms", Scenario::Cut) {
        let sides = [outage.victim_has_quorum, outage.ends_without_quorum];
        assert_eq!(sides, [victim == 1; 2], "{outage:?}");
    }
    // With `ffsplit`, corosync-qdevice exits unless it has exactly one vote.
    for (_, outage) in outages("votes: 2", "ffsplit", Scenario::PowerFailure) {
        assert!(outage.ends_without_quorum, "{outage:?}");
    }
}

/// Source: two idle nodes of corosync 3.1.7 lost each other ten times in 90 s with a `token` of 300
/// or 390. Both nodes count as excluded each time.
#[test]
fn a_short_token_on_knet_splits_idle_corosyncs_every_nine_seconds() {
    for (token, exclusions) in [(300, 18..=22), (390, 18..=22), (500, 0..=0)] {
        let conf = TotemCluster::with_key(&conf(2), "token", token);
        let cluster = TotemCluster::new(&conf, Implementation::Corosync3_1_7).unwrap();
        let idle = cluster
            .measure(&Trial {
                idle_seconds: 90,
                ..trial(Scenario::Cut, Profile::LAN, 0)
            })
            .idle;
        assert!(exclusions.contains(&idle.exclusions), "{token}: {idle:?}");
    }
}

/// Source: corosync 3.1.7 needed 6.4, 6.6, 2.1, 2.2 and 6.9 s after the loss of nodes 1 to 5.
#[test]
fn corosyncs_heartbeat_cuts_consensus_short_if_a_node_in_the_middle_of_the_ring_is_lost() {
    let keys = "totem {\n transport: udpu\n token: 2000\n heartbeat_failures_allowed: 2\n}\n";
    let cluster = TotemCluster::new(&(conf(5) + keys), Implementation::Corosync3_1_7).unwrap();
    for seed in 0..20 {
        let measured = cluster.measure(&trial(Scenario::PowerFailure, Profile::LAN, seed));
        let seconds = if matches!(measured.victim, 3 | 4) {
            1.9..2.8
        } else {
            5.9..6.9
        };
        assert!(seconds.contains(&measured.seconds.unwrap()), "{measured:?}");
    }
}

#[test]
fn a_second_link_turns_a_lost_node_into_a_short_stop() {
    let add_link = |conf: String, node| {
        conf.replace(
            &format!("name: n{node}"),
            &format!("name: n{node}\n ring1_addr: 198.19.0.{node}"),
        )
    };
    let two = (1..=3).fold(conf(3), add_link);
    let preferring_second =
        format!("{two}totem {{\n interface {{\n linknumber: 1\n knet_link_priority: 9\n}}\n}}\n");
    for (conf, views, seconds) in [
        (conf(3), 1, 7.0..8.2),
        (two, 0, 1.0..3.6),
        (preferring_second, 0, 1.0..3.6),
    ] {
        let measured = on_lan(&conf, Implementation::Corosync3_1_7, Scenario::LinkFailure);
        assert!(
            measured.fault.views == views && seconds.contains(&measured.seconds.unwrap()),
            "{measured:?}"
        );
    }
}

/// `token` and `consensus` add up to 8 s. Source: corosync 3.1.7, in
/// `benches/scripts/predictions stalls`.
#[test]
fn a_stall_of_six_seconds_excludes_a_corosync_node_on_knet_but_not_on_udpu() {
    let survives = |transport| {
        let cluster = TotemCluster::new(
            &TotemCluster::with_key(&conf(3), "transport", transport),
            Implementation::Corosync3_1_7,
        )
        .unwrap();
        (0..10).all(|seed| {
            cluster.survives_stall(
                &trial(Scenario::Cut, Profile::LAN, seed),
                Duration::from_secs(6),
            )
        })
    };
    assert_eq!(["knet", "udpu"].map(survives), [false, true]);
}

/// Returns the seconds that daemons on two shared cores take for a scenario, right after their
/// start.
fn on_two_cores(nodes: u32, datagram_us: u32, scenario: Scenario) -> f64 {
    let cluster = TotemCluster::new(&conf(nodes), Implementation::Ringwright).unwrap();
    let processor = crate::host::ProcessorCost {
        datagram_us,
        shared_cores: 2,
    };
    let trial = trial(
        scenario,
        Profile {
            processor,
            ..Profile::LAN
        },
        1,
    );
    let waits = Waits {
        warm_up: Duration::ZERO,
        limit: Duration::from_mins(1),
        ..Waits::default()
    };
    trial
        .run(&mut cluster.simulation(&trial), waits)
        .seconds
        .unwrap_or(f64::INFINITY)
}

#[test]
fn datagrams_cost_processor_time() {
    let [free, costly] = [0, 100].map(|cost| on_two_cores(12, cost, Scenario::Leave));
    assert!(costly > 2.0 * free, "{costly} s against {free} s");
}

#[test]
fn the_overload_of_a_start_does_not_delay_the_exclusion_of_a_killed_node() {
    let seconds = on_two_cores(48, 30, Scenario::Kill);
    assert!(seconds < 1.5, "{seconds} s");
}

#[test]
#[ignore = "takes a minute"]
fn long_an_overloaded_ring_sends_no_more_joins_than_it_reads() {
    assert!(on_two_cores(128, 20, Scenario::Kill) < 5.0);
}

#[test]
#[ignore = "takes a minute"]
fn long_a_little_loss_rarely_delays_a_cut() {
    let cluster = TotemCluster::new(&conf(5), Implementation::Ringwright).unwrap();
    let profile = Profile {
        loss_permille: 20,
        ..Profile::LAN
    };
    let mut times: Vec<_> = (0..1000)
        .map(|seed| {
            cluster
                .measure(&trial(Scenario::Cut, profile, seed))
                .seconds
                .unwrap()
        })
        .collect();
    times.sort_by(f64::total_cmp);
    assert!(
        times[989] <= 3.0 * times[500],
        "{} s against a median of {} s",
        times[989],
        times[500]
    );
}

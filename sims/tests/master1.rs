//! Reproduces the bug report that this project began with: on some days, master1 formed a ring of
//! its own. The likely cause is another machine with master1's address, such as a forgotten guest.
//! `docs/diagnosing/master1.md` tells the story.
//!
//! These tests only use the public API of `ringwright-turmoil`, so you can copy and vary them.

use std::time::Duration;

use ringwright_turmoil::{Cluster, ClusterError, Software, seeds};

const SECOND: Duration = Duration::from_secs(1);

const CONF: &str = "
totem {
    version: 2
    transport: udpu
    interface {
        bindnetaddr: 192.168.56.0
    }
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
nodelist {
    node {
        ring0_addr: master1
        nodeid: 1
    }
    node {
        ring0_addr: master2
        nodeid: 2
    }
    node {
        ring0_addr: master3
        nodeid: 3
    }
}";

#[test]
fn master1_stays_alone_and_nobody_has_the_address() -> Result<(), ClusterError> {
    let mut cluster = Cluster::from_conf(CONF)
        .software(Software::Corosync2_4_3)
        .floating_address("ip")
        .build()?;

    // master2 and master3 send to the wrong owner of master1's address.
    cluster.duplicate_address("master1", ["master2", "master3"]);
    cluster.start_all();
    cluster.run_for(20 * SECOND);

    assert_eq!(cluster.members("master1"), ["master1"]);
    assert_eq!(cluster.members("master2"), ["master2", "master3"]);
    // Two of three would be a majority, but `two_node` makes corosync wait for all nodes.
    assert!(cluster.quorate().is_empty());
    assert!(cluster.holders("ip").is_empty());
    Ok(())
}

/// Returns a cluster in which no node runs yet.
fn cluster(conf: &str, software: Software, seed: u64) -> Cluster {
    let cluster = Cluster::from_conf(conf).software(software).seed(seed);
    cluster.floating_address("ip").build().unwrap()
}

/// Starts the nodes while the second owner misleads these hosts.
fn start_misled(cluster: &mut Cluster, misled: &[&str]) {
    cluster.duplicate_address(&cluster.hosts()[0], misled);
    cluster.start_all();
    cluster.run_for(20 * SECOND);
}

#[test]
fn the_reports_own_file_splits_in_the_same_way_with_every_seed() {
    let conf = include_str!("../../crates/step/src/scenario/conf/report.conf");
    seeds(0..5, |seed| {
        let mut cluster = cluster(conf, Software::Corosync2_4_3, seed);
        start_misled(&mut cluster, &["secondary", "terciary"]);
        let rings = [vec!["primary"], vec!["secondary", "terciary"]];
        assert_eq!(cluster.rings(), rings);
        assert!(cluster.quorate().is_empty() && cluster.holders("ip").is_empty());
    });
}

#[test]
fn on_a_day_when_master1_answers_first_all_three_meet() {
    let mut cluster = cluster(CONF, Software::Corosync2_4_3, 0);
    start_misled(&mut cluster, &[]);
    assert_eq!(cluster.quorate(), ["master1", "master2", "master3"]);
    assert_eq!(cluster.holders("ip"), ["master1"]);
}

#[test]
fn without_two_node_the_majority_has_the_address() {
    let conf = CONF.replace("two_node: 1", "");
    let mut cluster = cluster(&conf, Software::Corosync2_4_3, 0);
    start_misled(&mut cluster, &["master2", "master3"]);
    assert_eq!(cluster.quorate(), ["master2", "master3"]);
    assert_eq!(cluster.holders("ip"), ["master2"]);
}

/// If only master2 is misled, master3 can form a majority with either of the others.
#[test]
fn with_the_same_file_ringwright_serves_the_address_without_a_break() {
    for misled in [&["master2"][..], &["master2", "master3"]] {
        let mut cluster = cluster(CONF, Software::Ringwright, 0);
        start_misled(&mut cluster, misled);
        cluster.wait_until(20 * SECOND, |now| now.holders("ip").len() == 1);
        let (holders, end) = (cluster.holders("ip"), cluster.elapsed() + 60 * SECOND);
        cluster.wait_until(60 * SECOND, |now| {
            assert_eq!(now.holders("ip"), holders);
            now.elapsed() == end
        });
        assert_eq!(cluster.quorate().len(), 2);
    }
}

/// Returns the holders after the second owner has appeared beside a cluster that works.
fn holders_after_a_later_split(conf: &str, software: Software) -> Vec<String> {
    let mut cluster = cluster(conf, software, 0);
    cluster.start_all();
    cluster.wait_until(20 * SECOND, |now| now.holders("ip") == ["master1"]);
    cluster.duplicate_address("master1", ["master2", "master3"]);
    cluster.run_for(20 * SECOND);
    cluster.holders("ip")
}

#[test]
fn if_master1_is_alone_later_two_node_lets_both_sides_have_the_address() {
    let (old, without_two_node) = (Software::Corosync2_4_3, CONF.replace("two_node: 1", ""));
    let holders = holders_after_a_later_split;
    assert_eq!(holders(CONF, old), ["master1", "master2"]);
    assert_eq!(holders(&without_two_node, old), ["master2"]);
    assert_eq!(holders(CONF, Software::Ringwright), ["master2"]);
}

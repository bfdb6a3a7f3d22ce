//! Rings of more than 16 and more than 32 nodes, which repeat less and watch fewer hosts.

use std::time::Duration;

use ringwright_sims::script::Link;
use ringwright_sims::{Cluster, Settings};
use ringwright_totem::wire::Kind;

use crate::links::conf_for;
use crate::patience::settings;

fn idle(settings: Settings) -> Cluster {
    let mut c = Cluster::started(settings);
    c.until_one_ring();
    c.pass(Duration::from_secs(3));
    c
}

fn without(nodes: u32, lost: &[u32]) -> Vec<u32> {
    (1..=nodes).filter(|node| !lost.contains(node)).collect()
}

#[test]
fn a_host_that_is_cut_off_is_noticed_by_the_few_that_watch_it() {
    let mut c = idle(Settings::new(34, 1));
    let before = c.world().traffic();
    let took = c.isolate(&[20]).until_ring_of(&without(34, &[20]));
    assert!(took < Duration::from_millis(400), "{took:?}");
    let joins = (c.world().traffic() - before).amount(Kind::Join).datagrams;
    assert!(joins <= 3 * 34 * 34, "{joins}");
}

/// Otherwise slow processors never get to the commit token.
#[test]
fn nodes_that_only_wait_for_the_commit_token_seldom_repeat_their_joins_to_all() {
    let mut c = idle(Settings::new(34, 1));
    c.drop_next(2, Kind::Commit, 1000).crash(20);
    c.pass(Duration::from_secs(1));
    let before = c.world().traffic();
    c.pass(Duration::from_millis(1500));
    let joins = (c.world().traffic() - before).amount(Kind::Join).datagrams;
    assert!((34..=4 * 34 * 34).contains(&joins), "{joins}");
}

/// No node watches both, and `consensus` is half a minute.
#[test]
fn two_distant_hosts_that_are_cut_off_are_noticed_by_their_silence() {
    let mut c = idle(Settings::new(34, 1));
    let took = c.isolate(&[5, 20]).until_ring_of(&without(34, &[5, 20]));
    assert!(took < Duration::from_secs(5), "{took:?}");
}

#[test]
fn a_paused_process_keeps_its_place_while_another_host_is_lost() {
    let mut c = idle(Settings::new(34, 1));
    let rings = c.rings(1).len();
    c.isolate(&[20]).pause(5, Duration::from_secs(2));
    c.until_ring_of(&without(34, &[20]));
    assert_eq!(c.rings(1).len(), rings + 1);
}

/// The token takes the first two paths. JOINs take the others, when a member is lost at the same time.
#[test]
fn relays_replace_a_path_that_breaks_in_either_direction() {
    for (from, to) in [(4, 5), (18, 1), (5, 4), (9, 1), (1, 9), (3, 12)] {
        let mut c = idle(settings(&conf_for(18, &["10.0.0"], ""), &[], 1));
        let rings = c.rings(1).len();
        c.cut_one_way(&[from], &[to]).crash(7);
        c.until_ring_of(&without(18, &[7]));
        assert_eq!(c.rings(1).len(), rings + 1, "{from} to {to}");
    }
}

#[test]
fn the_second_network_replaces_the_first_when_a_member_is_lost_too() {
    let mut c = idle(settings(&conf_for(18, &["10.0.0", "10.0.1"], ""), &[], 1));
    let (rings, all) = (c.rings(1).len(), without(18, &[]));
    let first = Link {
        only: Some(0),
        ..Link::cut()
    };
    c.link(&all, &all, first).crash(7);
    c.until_ring_of(&without(18, &[7]));
    assert_eq!(c.rings(1).len(), rings + 1);
}

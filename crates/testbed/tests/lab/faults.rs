//! Mixed rings under faults: after each, all nodes that reach each other agree on ring, members and
//! quorum.

use ringwright_testbed::{Kind, Lab, QUORUM_PLAIN, RINGWRIGHT};

/// Boots the cluster in this order and injects the faults.
fn test_faults(name: &str, kinds: &str, boot_order: &[usize]) {
    let lab = Lab::up(name, kinds);
    let all: Vec<_> = lab.hosts().collect();
    if !kinds.contains('C') {
        let conf = lab.conf(QUORUM_PLAIN);
        let fast = conf.replace("totem {\n", "totem {\n failure_detection: fast\n");
        lab.hosts().for_each(|host| lab.configure(host, &fast));
    }
    for &host in boot_order {
        lab.start(host);
    }
    until_all_joined(&lab);

    for kind in [Kind::Corosync, Kind::Ringwright] {
        for host in lab.of_kind(kind).into_iter().take(1) {
            killed_and_restarted(&lab, host);
            left_and_restarted(&lab, host);
            cut_off_and_healed(&lab, host);
            paused(&lab, host);
            restarted_without_ring_id(&lab, host);
        }
    }
    unheard_by_others(&lab, all[0]);
    lossy_network(&lab);
    same_members_in_cmap(&lab);
    lab.assert_healthy();
}

/// Checks that all tools list the same addresses and states. Join counts depend on when a node
/// started.
fn same_members_in_cmap(lab: &Lab) {
    let listed = |host| {
        let output = match lab.kind(host) {
            Kind::Corosync => lab.exec(host, &["corosync-cmapctl", "runtime.members"]),
            Kind::Ringwright => lab.exec(host, &[RINGWRIGHT, "cmap", "runtime.members"]),
        };
        let text = String::from_utf8(output.stdout).unwrap();
        let lines = text.lines().filter(|line| !line.contains("join_count"));
        lines.map(String::from).collect::<Vec<_>>()
    };
    let first = listed(1);
    assert_eq!(first.len(), 3 * lab.hosts().count(), "{first:#?}");
    for host in lab.hosts() {
        assert_eq!(listed(host), first, "hosts 1 and {host}");
    }
}

fn others(lab: &Lab, host: usize) -> Vec<usize> {
    lab.hosts().filter(|&other| other != host).collect()
}

fn until_all_joined(lab: &Lab) {
    let all: Vec<_> = lab.hosts().collect();
    lab.until_quorum(&all, true);
}

fn killed_and_restarted(lab: &Lab, host: usize) {
    lab.stop(host, "KILL");
    let rest = others(lab, host);
    lab.until_quorum(&rest, true);
    assert_refusal_noticed(lab, host);
    lab.start(host);
    until_all_joined(lab);
}

/// Checks that in a fast ring, the ringwright node before the killed one noticed the refused token,
/// instead of waiting for the timeout.
pub(crate) fn assert_refusal_noticed(lab: &Lab, killed: usize) {
    let before = if killed == 1 {
        lab.hosts().count()
    } else {
        killed - 1
    };
    let is_fast = |host| !lab.log(host).contains("failure detection is patient");
    if lab.kind(before) == Kind::Ringwright && is_fast(before) {
        let refusal = format!("the host of node {killed} refuses datagrams");
        let ours = lab.of_kind(Kind::Ringwright).into_iter();
        let logs: Vec<_> = ours.map(|host| lab.log(host)).collect();
        assert!(logs.iter().any(|log| log.contains(&refusal)), "{logs:#?}");
    }
}

fn left_and_restarted(lab: &Lab, host: usize) {
    lab.stop(host, "TERM");
    let rest = others(lab, host);
    lab.until_quorum(&rest, true);
    lab.start(host);
    until_all_joined(lab);
}

fn cut_off_and_healed(lab: &Lab, host: usize) {
    lab.cut(host);
    let rest = others(lab, host);
    lab.until_quorum(&rest, true);
    lab.until_quorum(&[host], false);
    lab.heal(host);
    until_all_joined(lab);
}

/// Pauses the daemon for longer than the token timeout: it is removed from the ring and rejoins.
fn paused(lab: &Lab, host: usize) {
    lab.signal(host, "STOP");
    let rest = others(lab, host);
    lab.until_quorum(&rest, true);
    lab.signal(host, "CONT");
    until_all_joined(lab);
}

/// Without its file a node starts at ring sequence 0 and adopts the other nodes' higher one.
fn restarted_without_ring_id(lab: &Lab, host: usize) {
    lab.stop(host, "TERM");
    std::fs::remove_file(lab.dir(host).join(format!("varlib/ringid_{host}"))).unwrap();
    lab.start(host);
    until_all_joined(lab);
}

/// Drops only the datagrams from the host: the other nodes continue without it.
fn unheard_by_others(lab: &Lab, host: usize) {
    let rest = others(lab, host);
    for to in &rest {
        lab.block(host, *to);
    }
    lab.until("the other nodes form a ring", || {
        let views: Vec<_> = rest
            .iter()
            .map(|&other| lab.view(other))
            .collect::<Option<_>>()?;
        views.iter().all(|view| view.members == rest).then_some(())
    });
    for to in &rest {
        lab.unblock(host, *to);
    }
    until_all_joined(lab);
}

/// Loses one datagram in ten everywhere: the ring may form again, but no node is lost permanently.
fn lossy_network(lab: &Lab) {
    let each = |percent| {
        for host in lab.hosts() {
            lab.loss(host, percent);
        }
    };
    each(10);
    until_all_joined(lab);
    lab.stop(1, "KILL");
    let rest = others(lab, 1);
    lab.until_ring(&rest);
    lab.start(1);
    until_all_joined(lab);
    each(0);
    until_all_joined(lab);
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn two_corosync_and_one_of_ours_as_a_member() {
    test_faults("ccr", "CCR", &[1, 2, 3]);
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn three_of_ours() {
    test_faults("rrr", "RRR", &[2, 3, 1]);
}

/// More combinations, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn one_corosync_as_the_representative_and_two_of_ours() {
        test_faults("crr", "CRR", &[2, 1, 3]);
    }

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn two_corosync_and_one_of_ours_as_the_representative() {
        test_faults("rcc", "RCC", &[3, 2, 1]);
    }

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn one_corosync_as_a_member_and_two_of_ours() {
        test_faults("rrc", "RRC", &[3, 1, 2]);
    }

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn two_corosync_and_three_of_ours() {
        test_faults("rcrcr", "RCRCR", &[5, 4, 3, 2, 1]);
    }

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn over_multicast() {
        let lab = Lab::up("mc", "CRR");
        for host in lab.hosts() {
            lab.configure(
                host,
                &lab.conf("").replace("transport: udpu", "transport: udp"),
            );
        }
        lab.start_all();
        until_all_joined(&lab);
        for host in [1, 2] {
            killed_and_restarted(&lab, host);
            left_and_restarted(&lab, host);
            cut_off_and_healed(&lab, host);
        }
        same_members_in_cmap(&lab);
        lab.assert_healthy();
    }
}

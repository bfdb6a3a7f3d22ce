//! A node whose address is missing at the start or later: it keeps running, and joins soon after
//! the address is back.

use std::process::Output;

use ringwright_testbed::{Lab, QUORUM_PLAIN, address};

/// Runs shell commands on host 3 after some seconds.
fn ip_after(lab: &Lab, seconds: f32, commands: &str) -> Output {
    lab.exec(3, &["sh", "-c", &format!("sleep {seconds}; {commands}")])
}

/// Waits until all nodes form a ring, and prints the time.
fn report(lab: &Lab, what: &str) {
    println!("{what}:");
    lab.until_quorum(&[1, 2, 3], true);
    lab.assert_healthy();
}

const FLUSH: &str = "ip link set eth0 down; ip addr flush dev eth0";

fn restore() -> String {
    format!(
        "ip addr add {}/24 dev eth0; ip link set eth0 up",
        address(3)
    )
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn nodes_wait_for_a_late_address() {
    for late in [0.0, 0.3, 1.0, 5.0] {
        let lab = Lab::up("late", "CCR");
        lab.exec(3, &["ip", "addr", "flush", "dev", "eth0"]);
        lab.start_all();
        ip_after(&lab, late, &restore());
        report(&lab, &format!("address {late} s late"));
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn nodes_wait_for_a_link_that_is_down() {
    let lab = Lab::up("down", "CCR");
    lab.ip(3, "link set eth0 down");
    lab.start_all();
    lab.until_ring(&[1, 2]);
    lab.ip(3, "link set eth0 up");
    report(&lab, "link down at the start");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn members_survive_a_flushed_interface() {
    let lab = Lab::up("member", "CCR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    for gap in [0.3, 1.2, 2.0, 5.0, 9.0] {
        lab.exec(3, &["sh", "-c", FLUSH]);
        ip_after(&lab, gap, &restore());
        report(&lab, &format!("member, {gap} s without its address"));
    }
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn scheduling_follows_the_configuration() {
    let lab = Lab::up("sched", "R");
    let realtime = "SCHED_RR|SCHED_RESET_ON_FORK";
    for (system, policy, nice) in [
        ("", realtime, "-"),
        ("sched_rr: no\npriority: -7", "SCHED_OTHER", "-7"),
        ("sched_rr: no\npriority: min", "SCHED_OTHER", "19"),
    ] {
        let conf = lab.conf(QUORUM_PLAIN).replace("sched_rr: no", system);
        lab.configure(1, &conf);
        lab.start(1);
        lab.until_ring(&[1]);
        let ask = |words: &[&str]| {
            let output = lab.exec(1, &[words, &[&lab.id_on_host(1, "daemon")]].concat());
            String::from_utf8(output.stdout).unwrap()
        };
        let output = ask(&["chrt", "--pid"]);
        assert!(
            output.contains(&format!("policy: {policy}\n")),
            "{system}: {output}"
        );
        let output = ask(&["ps", "-o", "ni=", "-p"]);
        assert_eq!(output.trim(), nice, "{system}");
        lab.stop(1, "TERM");
    }
}

/// More cases, only run by `cargo xtask lab`.
mod matrix {
    use super::*;

    #[test]
    #[ignore = "runs real daemons in network namespaces"]
    fn a_lone_node_survives_a_flushed_interface() {
        for gap in [0.3, 1.5, 3.0, 9.0] {
            let lab = Lab::up("alone", "CCR");
            lab.start(3);
            lab.until_ring(&[3]);
            lab.exec(3, &["sh", "-c", FLUSH]);
            ip_after(&lab, gap, &restore());
            lab.start(1);
            lab.start(2);
            report(&lab, &format!("alone, {gap} s without its address"));
        }
    }
}

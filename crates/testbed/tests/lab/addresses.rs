//! Floating addresses on hosts under adverse conditions: none is lost permanently, and other
//! resources are unaffected.

use ringwright_testbed::Lab;
use serde_json::Value;

use crate::resources::{configure_at, failures, holders, place, until};

/// Returns an address resource with this target role.
fn address(id: &str, ip: &str, target: &str) -> String {
    format!(
        "<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes id=\"{id}-p\">\
         <nvpair id=\"{id}-ip\" name=\"ip\" value=\"{ip}\"/></instance_attributes><meta_attributes id=\"{id}-m\">\
         <nvpair id=\"{id}-r\" name=\"target-role\" value=\"{target}\"/></meta_attributes><operations>\
         <op id=\"{id}-o\" name=\"monitor\" interval=\"5s\"/></operations></primitive>"
    )
}

pub(crate) fn prefers(resource: &str, node: usize) -> String {
    format!("<rsc_location id=\"{resource}-l\" rsc=\"{resource}\" node=\"n{node}\" score=\"50\"/>")
}

fn none_failed(status: &Value) {
    assert_eq!(failures(status), [], "{status:#}");
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn addresses_move_with_two_interfaces_and_ipv6() {
    let lab = Lab::up("two", "RRR");
    for host in lab.hosts() {
        lab.second_interface(host, &format!("192.168.56.{}/24", 10 + host));
        let own = format!("2001:db8::{}/64", 1 + host);
        let added = lab.exec(
            host,
            &["ip", "address", "add", &own, "dev", "eth0", "nodad"],
        );
        assert!(added.status.success(), "{added:?}");
    }
    // Host 2 only answers for addresses of the interface that receives the request, a common
    // setting with two interfaces.
    lab.exec(2, &["sysctl", "-w", "net.ipv4.conf.all.arp_ignore=1"]);
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let resources = [
        address("ip", "192.168.56.99", "Started"),
        address("six", "2001:db8::10", "Started"),
        address("other", "192.168.56.98", "Started"),
    ];
    let on = |node| {
        [
            prefers("ip", node),
            prefers("six", node),
            prefers("other", 3),
        ]
        .concat()
    };
    let all_on = |status: &Value, node: &str| {
        place(status, "ip") == [node]
            && place(status, "six") == [node]
            && place(status, "other") == ["n3"]
    };
    configure_at(&lab, 1, &[], &resources.concat(), &on(1));
    none_failed(&until(&lab, 1, "placed", |status| all_on(status, "n1")));
    configure_at(&lab, 1, &[], &resources.concat(), &on(2));
    none_failed(&until(&lab, 1, "moved", |status| all_on(status, "n2")));
    lab.signal(2, "KILL");
    none_failed(&until(&lab, 1, "taken over", |status| {
        ["ip", "six"]
            .iter()
            .all(|id| place(status, id).iter().any(|node| node != "n2"))
    }));
    // Host 3's address was never restarted.
    let log = lab.log(3);
    let starts = log.matches("other: start_0 on node 3").count();
    assert_eq!(starts, 1, "{log}");
    lab.start(2);
    none_failed(&until(&lab, 1, "back", |status| all_on(status, "n2")));
}

#[test]
#[ignore = "runs real daemons in network namespaces"]
fn paused_nodes_cause_no_failures() {
    let lab = Lab::up("lateip", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let ip = |target| address("ClusterIP", "192.168.56.99", target);
    // Pauses each host before it has the address, and just afterwards.
    let cases = lab.hosts().flat_map(|host| [(host, false), (host, true)]);
    for (host, has_it) in cases {
        let witness = host % 3 + 1;
        configure_at(
            &lab,
            witness,
            &[],
            &ip("Stopped"),
            &prefers("ClusterIP", host),
        );
        until(&lab, witness, "stopped", |status| {
            place(status, "ClusterIP").is_empty() && status["running"] == serde_json::json!([])
        });
        configure_at(
            &lab,
            witness,
            &[],
            &ip("Started"),
            &prefers("ClusterIP", host),
        );
        while has_it && !holders(&lab).contains(&host) {}
        lab.signal(host, "STOP");
        until(&lab, witness, "elsewhere", |status| {
            place(status, "ClusterIP")
                .iter()
                .any(|node| *node != format!("n{host}"))
        });
        lab.signal(host, "CONT");
        lab.until_ring(&[1, 2, 3]);
    }
    let status = until(&lab, 1, "placed", |status| {
        place(status, "ClusterIP").len() == 1
    });
    none_failed(&status);
    assert_eq!(holders(&lab).len(), 1);
}

/// After an outage of the whole network, all hosts have had broken interfaces. The address returns
/// once, and doesn't move from one to another as they recover.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn an_address_starts_once_after_an_outage() {
    let lab = Lab::up("dark", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let ip = address("ip", "192.168.56.99", "Started");
    configure_at(&lab, 1, &[], &ip, &prefers("ip", 2));
    until(&lab, 2, "placed", |status| place(status, "ip") == ["n2"]);
    let all_log = |what: &str| {
        lab.until(what, || {
            let mut logs = lab.hosts().map(|host| lab.log(host));
            logs.all(|log| log.contains(what)).then_some(())
        });
    };
    for host in lab.hosts() {
        lab.cut(host);
    }
    all_log("down or unplugged");
    for host in lab.hosts() {
        lab.heal(host);
    }
    lab.until_ring(&[1, 2, 3]);
    all_log("all interfaces are plugged in again");
    until(&lab, 2, "back", |status| {
        place(status, "ip") == ["n2"] && status["running"] == serde_json::json!([])
    });
    let log = lab.log(2);
    let starts = log.matches("ip: start_0 on node").count();
    assert_eq!(starts, 2, "{log}");
}

/// A node in maintenance loses the others, and later its daemon is stopped. Its address stays, and
/// gets a lease again afterwards.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn an_address_in_maintenance_survives_an_outage() {
    let lab = Lab::up("maint", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let ip = address("ip", "192.168.56.99", "Started");
    let there = |status: &Value| place(status, "ip") == ["n2"];
    configure_at(&lab, 1, &[], &ip, &prefers("ip", 2));
    until(&lab, 1, "placed", there);
    let maintenance = [("maintenance-mode", "true")];
    configure_at(&lab, 1, &maintenance, &ip, &prefers("ip", 1));
    let is_permanent = || {
        lab.ip(2, "-o address show to 192.168.56.99")
            .contains("valid_lft forever")
    };
    lab.until("no lease", || is_permanent().then_some(()));
    lab.cut(2);
    lab.until_ring(&[1, 3]);
    lab.heal(2);
    lab.until_ring(&[1, 2, 3]);
    lab.stop(2, "TERM");
    assert!(is_permanent());
    lab.start(2);
    lab.until_ring(&[1, 2, 3]);
    configure_at(&lab, 1, &[], &ip, &prefers("ip", 2));
    lab.until("a lease", || (!is_permanent()).then_some(()));
    assert_eq!(holders(&lab), [2]);
    assert!(
        !lab.log(2).contains("192.168.56.99 is on"),
        "it was never added again"
    );
}

/// The lease is long enough for a machine on which other clusters are busy, too.
#[test]
#[ignore = "runs real daemons in network namespaces"]
fn thirty_addresses_keep_their_leases() {
    let lab = Lab::up("many", "RRR");
    lab.start_all();
    lab.until_ring(&[1, 2, 3]);
    let id = |index| format!("ip{index}");
    let all = 0..30;
    let resources: String = all
        .clone()
        .map(|index| {
            address(
                &id(index),
                &format!("192.168.56.{}", 100 + index),
                "Started",
            )
        })
        .collect();
    let constraints: String = all.clone().map(|index| prefers(&id(index), 1)).collect();
    let lease = [("ringwright-lease", "4s")];
    configure_at(&lab, 1, &lease, &resources, &constraints);
    let are_here = |status: &Value| all.clone().all(|index| place(status, &id(index)) == ["n1"]);
    until(&lab, 1, "placed", are_here);
    // Takes several lease times.
    for _ in 0..4 {
        lab.stop(2, "TERM");
        lab.until_ring(&[1, 3]);
        lab.start(2);
        lab.until_ring(&[1, 2, 3]);
    }
    until(&lab, 2, "still there", are_here);
    let log = lab.log(1);
    assert!(!log.contains("the lease expired"), "{log}");
}

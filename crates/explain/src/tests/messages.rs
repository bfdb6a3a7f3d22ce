//! Messages that earlier versions misread, as corosync 3.1.7 wrote them under known faults and on
//! healthy clusters.

use super::{first, text};
use crate::answer::Confidence;

/// The start of a healthy node 2 of three.
const START: &str = "\
Dec 22 08:00:00 db2 corosync[7]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up
Dec 22 08:00:00 db2 corosync[7]:   [TOTEM ] A new membership (2.5) was formed. Members joined: 2
Dec 22 08:00:00 db2 corosync[7]:   [QUORUM] Members[1]: 2
Dec 22 08:00:01 db2 corosync[7]:   [TOTEM ] A new membership (1.9) was formed. Members joined: 1 3
Dec 22 08:00:01 db2 corosync[7]:   [QUORUM] Members[3]: 1 2 3
";

#[test]
fn refused_second_start_is_no_crash() {
    let second = "\
Dec 22 08:00:03 db2 corosync[9]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up
Dec 22 08:00:03 db2 corosync[9]:   [MAIN  ] Another Corosync instance is already running.
Dec 22 08:00:03 db2 corosync[9]:   [MAIN  ] Corosync Cluster Engine exiting with status 18 at main.c:1590.
";
    for log in [
        format!("{START}{second}"),
        format!("{START}{second}{second}"),
        // The end of a log.
        second.to_owned(),
    ] {
        let found = text(&log);
        assert!(
            first(&found).starts_with("corosync runs on db2 already"),
            "{log}{found:#?}"
        );
        assert_eq!(found.len(), 1, "{found:#?}");
    }
}

/// Many hosts correct their clock just after they have started.
#[test]
fn clock_set_back_is_no_crash() {
    for later in [
        "Dec 22 07:59:20 db2 corosync[7]:   [TOTEM ] A new membership (1.d) was formed. Members
Dec 22 07:59:20 db2 corosync[7]:   [QUORUM] Members[3]: 1 2 3
",
        "Dec 22 07:59:20 db2 corosync[7]:   [TOTEM ] Retransmit List: 1f
",
    ] {
        let found = text(&format!("{START}{later}"));
        assert!(found.is_empty(), "{later}{found:#?}");
    }
}

/// The signal is the last message, and tells the least.
#[test]
fn reason_for_kill_precedes_signal() {
    let signal = "Dec 22 08:00:09 db2 systemd[1]: corosync.service: Main process exited, code=killed, status=9/KILL\n";
    for (reason, wanted) in [
        (
            "kernel: Out of memory: Killed process 7 (corosync) total-vm:1kB",
            "out of memory",
        ),
        (
            "systemd[1]: corosync.service: A process of this unit has been killed by the OOM killer.",
            "out of memory",
        ),
        (
            "systemd[1]: corosync.service: Watchdog timeout (limit 1min)!",
            "watchdog",
        ),
        ("systemd[1]: Started something else.", "killed by 9/KILL"),
    ] {
        let found = text(&format!("{START}Dec 22 08:00:08 db2 {reason}\n{signal}"));
        assert!(first(&found).contains(wanted), "{reason}{found:#?}");
    }
}

#[test]
fn refused_interfaces_are_a_refused_reload() {
    let found = text(&format!(
        "{START}Dec 22 08:00:08 db2 corosync[7]:   [CFG   ] Config reload requested by node 1
Dec 22 08:00:08 db2 corosync[7]:   [CFG   ] Cannot configure new interface definitions: To reconfigure an interface it must be deleted \
         and recreated.\n"
    ));
    assert!(
        first(&found).starts_with("db2 refused the last reload"),
        "{found:#?}"
    );
    assert!(!found[0].check.contains("corosync -t"), "{found:#?}");
}

/// With udpu, the log doesn't name the nodes that it waits for.
#[test]
fn a_ring_that_has_not_grown_still_waits_for_all() {
    for (present, members, waits) in [
        (1, "[1]: 1", true),
        (2, "[2]: 1 2", true),
        (2, "[3]: 1 2 3", false),
    ] {
        let found = text(&format!(
            "[VOTEQ ] Waiting for all cluster members. Current votes: {present} expected_votes: 3\n\
             [QUORUM] Members{members}\n"
        ));
        assert_eq!(first(&found).contains("waits"), waits, "{found:#?}");
    }
}

/// knet notices a lost node before the token is given up.
#[test]
fn log_may_end_when_links_go_down() {
    let down = |node: u32| {
        format!(
            "Dec 22 08:00:28 db2 corosync[7]:   [KNET  ] link: host: {node} link: 0 is down
Dec 22 08:00:28 db2 corosync[7]:   [KNET  ] host: host: {node} has no active links\n"
        )
    };
    let late =
        "Dec 22 08:00:29 db2 corosync[7]:   [TOTEM ] Token has not been received in 2737 ms\n";
    for (lost, wanted) in [
        (down(3), "node 3 was cut off"),
        (down(1) + &down(3), "db2 was cut off"),
    ] {
        let found = text(&format!("{START}{lost}{late}"));
        assert!(first(&found).starts_with(wanted), "{found:#?}");
    }
}

/// `corosync-cfgtool -n` lists reachable nodes only.
#[test]
fn output_without_nodes_shows_isolation() {
    let found = text("Local node ID 2, transport knet\n");
    assert!(
        first(&found).contains("reaches no other node"),
        "{found:#?}"
    );
    assert_ne!(found[0].confidence(), Confidence::Certain);
    // With udpu, the tool lists no links.
    assert!(text("Local node ID 2, transport udpu\n").is_empty());
    let status = "Local node ID 2, transport knet\nLINK ID 0 udp\n\taddr\t= 10.0.0.2\n\tstatus:\n\t\tnodeid:          1:\tconnected\n\t\t\
                  nodeid:          2:\tlocalhost\n";
    let found = text(&format!(
        "db2# corosync-cfgtool -s\n{status}db2# corosync-cfgtool -n\nLocal node ID 2, transport knet\n"
    ));
    assert!(found.is_empty(), "{found:#?}");
}

/// The head of `systemctl status corosync`, in systemd's format.
#[test]
fn status_of_service_shows_how_it_ended() {
    let log =
        "\nDec 22 08:00:52 db2 corosync[7]:   [MAIN  ] Corosync Cluster Engine exiting normally\n";
    let exits = "\nDec 22 08:00:52 db2 corosync[7]:   [MAIN  ] parse error in config: No interfaces defined\n";
    for (state, rest, wanted) in [
        (
            "inactive (dead)",
            "",
            "corosync does not answer on this node",
        ),
        (
            "inactive (dead) since Tue 2026-12-22 08:00:55 UTC; 3min ago",
            "",
            "corosync was stopped in order on this node",
        ),
        (
            "inactive (dead) since Tue 2026-12-22 08:00:55 UTC; 3min ago",
            log,
            "corosync was stopped in order on db2.",
        ),
        (
            "failed (Result: signal) since Tue 2026-12-22 08:00:55 UTC\n   Main PID: 7 (code=killed, signal=KILL)",
            "",
            "corosync died on this node: its process was killed by KILL",
        ),
        (
            "failed (Result: oom-kill) since Tue 2026-12-22 08:00:55 UTC",
            "",
            "corosync died on this node: the kernel killed it",
        ),
        (
            "failed (Result: exit-code) since Tue 2026-12-22 08:00:55 UTC\n   Main PID: 7 (code=exited, status=8)",
            exits,
            "corosync does not start on db2",
        ),
        (
            "failed (Result: exit-code) since Tue 2026-12-22 08:00:55 UTC\n   Main PID: 7 (code=exited, status=8)",
            "",
            "corosync has refused its corosync.conf or its key on this node",
        ),
        (
            "active (running) since Tue 2026-12-22 08:00:55 UTC; 3min ago",
            "",
            "",
        ),
    ] {
        let head = "corosync.service - Corosync Cluster Engine\n     Loaded: loaded (/lib/systemd/system/corosync.service; enabled)";
        let shown = format!("● {head}\n     Active: {state}\n{rest}");
        let found = text(&shown);
        assert!(first(&found).starts_with(wanted), "{shown}{found:#?}");
        assert_eq!(found.is_empty(), wanted.is_empty(), "{shown}{found:#?}");
        assert!(
            text(
                &shown
                    .replace("corosync.service", "ssh.service")
                    .replace(rest, "")
            )
            .is_empty()
        );
    }
}

/// Error 15 is `CS_ERR_NO_SPACE`, and 2 `CS_ERR_LIBRARY`.
#[test]
fn tools_that_cannot_connect_show_why() {
    for (shown, wanted) in [
        (
            "Could not initialize corosync configuration API error 15",
            "/dev/shm or the disk is full on db3",
        ),
        (
            "Could not initialize corosync cpg API error 15",
            "/dev/shm or the disk is full on db3",
        ),
        (
            "Failed to initialize the cmap API. Error CS_ERR_NO_SPACE",
            "/dev/shm or the disk is full on db3",
        ),
        (
            "Failed to initialize the cmap API. Error CS_ERR_LIBRARY",
            "corosync does not answer on db3",
        ),
    ] {
        let found = text(&format!("db3# corosync-cfgtool -s\n{shown}\n"));
        assert!(first(&found).starts_with(wanted), "{shown}{found:#?}");
    }
}

/// Messages are also requested for long if packets of any length are lost.
#[test]
fn lost_heartbeats_exclude_mtu() {
    let lists = |numbers: &str| {
        format!("Dec 22 08:00:10 db2 corosync[7]:   [TOTEM ] Retransmit List: {numbers}\n")
            .repeat(15)
    };
    let down = |node: u32, second: u32| {
        format!(
            "Dec 22 08:00:{second} db2 corosync[7]:   [KNET  ] link: host: {node} link: 0 is down\n"
        )
    };
    for (log, is_mtu) in [
        (lists("1 2 3") + &lists("1 2 3"), true),
        (lists("1 2 3") + &lists("1 2 3") + &down(3, 12), true),
        (lists("1 2 3") + &lists("1 2"), true),
        (lists("1 2 3") + &lists("1 2") + &down(3, 12), false),
        (
            lists("1 2 3") + &lists("1 2 3") + &down(1, 12) + &down(3, 14),
            false,
        ),
    ] {
        let found = text(&log);
        assert_eq!(
            first(&found).starts_with("Long packets"),
            is_mtu,
            "{log}{found:#?}"
        );
        assert!(!found.is_empty(), "{log}");
    }
}

/// Messages of knet about a link to node 3, at a second after 08:00.
fn link(link: u8, state: &str, second: u32) -> String {
    format!(
        "Dec 22 08:00:{second:02} db2 corosync[7]:   [KNET  ] link: host: 3 link: {link} is {state}\n"
    )
}

#[test]
fn unstable_link_is_found_though_ring_lasts() {
    let once = |second| link(1, "down", second) + &link(1, "up", second + 3);
    let found = text(&(START.to_owned() + &once(10)));
    assert!(found.is_empty(), "{found:#?}");
    for log in [
        once(10) + &once(30),
        START.to_owned() + &once(10) + &once(20) + &once(30),
    ] {
        let found = text(&log);
        assert_eq!(
            first(&found),
            "Nothing has split, but link 1 of node 3 is unstable.",
            "{log}"
        );
    }
}

/// A daemon without processor time answers on no link.
#[test]
fn links_that_fail_at_once_show_overloaded_node() {
    let lost = |second: u32| {
        let token = format!(
            "Dec 22 08:00:{second} db2 corosync[7]:   [TOTEM ] A processor failed, forming new configuration.\n"
        );
        let ring = format!(
            "Dec 22 08:00:{} db2 corosync[7]:   [TOTEM ] A new membership (1.{second}) was formed. Members\n",
            second + 4
        );
        link(0, "down", second)
            + &link(1, "down", second)
            + &token
            + &link(0, "up", second + 1)
            + &link(1, "up", second + 1)
            + &ring
    };
    let often = START.to_owned() + &lost(10) + &lost(20);
    for (log, wanted) in [
        (lost(10), "node 3 was paused"),
        (often, "node 3 gets too little processor time"),
    ] {
        let found = text(&log);
        assert!(first(&found).starts_with(wanted), "{log}{found:#?}");
    }
}

#[test]
fn exchanged_links_are_no_missing_interface() {
    let log = |node: u32, networks: [u32; 2], members: &str| {
        format!(
            "Dec 22 08:00:00 db{node} corosync[7]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up
Dec 22 08:00:00 db{node} corosync[7]:   [TOTEM ] Configured link number 0: local addr: 10.0.{}.{node}, port=5405
Dec 22 08:00:00 db{node} corosync[7]:   [TOTEM ] Configured link number 1: local addr: 10.0.{}.{node}, port=5406
Dec 22 08:00:01 db{node} corosync[7]:   [QUORUM] Members[1]: {node}
Dec 22 08:00:02 db{node} corosync[7]:   [QUORUM] {members}\n",
            networks[0], networks[1]
        )
    };
    let one = log(1, [0, 1], "Members[2]: 1 2");
    let two = log(2, [0, 1], "Members[2]: 1 2");
    for (third, is_exchanged) in [([1, 0], true), ([0, 1], false), ([0, 2], false)] {
        let found = text(&(one.clone() + &two + &log(3, third, "Members[1]: 3")));
        let wanted = "The corosync.conf of db3 exchanges links 0 and 1.";
        assert_eq!(first(&found) == wanted, is_exchanged, "{found:#?}");
    }
}

//! Short excerpts, as people paste them into bug reports: without prefixes, times or headings.

use ringwright_conf::lint::ClusterConfigs;

use super::{answers, first, text};
use crate::answer::{Confidence, next_command};
use crate::causes::{OtherClaims, in_logs};
use crate::logs::Input;

/// Excerpts, each with the start of its cause and a part of its check.
const EXCERPTS: &[(&str, &str, &str)] = &[
    (
        "Expected votes:   5\nTotal votes:      2\nQuorum:           3 Activity blocked\n",
        "No quorum: 2 of 5 votes",
        "corosync-cfgtool",
    ),
    (
        "Quorate:          No\n",
        "No quorum on this node",
        "corosync-quorumtool",
    ),
    (
        "\t\tnodeid:          2:\tdisconnected\n",
        "No link works between this node and node 2",
        "systemctl status",
    ),
    (
        "systemd[1]: corosync.service: Main process exited, code=exited, status=18/n/a\n",
        "corosync runs on this node already",
        "pgrep",
    ),
    (
        "corosync.service: Main process exited, code=exited, status=21/n/a\n",
        "corosync can't store its ring's number",
        "df -h",
    ),
    (
        "corosync: totemsrp.c:2871: orf_token_rtr: Assertion `range < 16384' failed.\n",
        "corosync died on this node: it aborted",
        "journalctl",
    ),
    (
        "corosync[423]: Apr 06 07:16:17 error   [SERV  ] Service engine 'corosync_quorum' failed to load for reason \
             'configuration error: nodelist or quorum.expected_votes must be configured!'\n\
             corosync[423]: Apr 06 07:16:17 error   [MAIN  ] Corosync Cluster Engine exiting with status 20 at service.c:356\n",
        "corosync does not start on this node: it doesn't find itself",
        "getent",
    ),
    (
        "Could not open /etc/corosync/authkey: No such file or directory\n",
        "This node has no usable key file",
        "ls -l",
    ),
    (
        "Cannot open watchdog device '/dev/watchdog': Device or resource busy\n",
        "sbd can't use the watchdog",
        "sbd query-watchdog",
    ),
    (
        "RING ID 1\n\tid\t= 192.0.2.1\n\tstatus\t= Marking ringid 1 interface 192.0.2.1 FAULTY\n",
        "Nothing has split, but link 1",
        "corosync-cfgtool",
    ),
    (
        "Printing ring status.\nLocal node ID 1\nRING ID 0\n\tid\t= 127.0.1.1\n",
        "this node uses 127.0.1.1",
        "/etc/hosts",
    ),
    (
        "[quorum] crit: quorum_initialize failed: 2\n",
        "pmxcfs can't reach corosync",
        "systemctl status corosync",
    ),
    (
        "Mar 04 10:10:10 a1 pacemaker-execd[807]:  warning: db_stop_0[8237] timed out after 600000ms\n\
             Mar 04 10:10:10 a1 pacemaker-controld[809]: notice: Requesting fencing (reboot) of node a1\n",
        "The stop of db on a1 timed out",
        "pcs resource config db",
    ),
    (
        "warning: Cluster node a2 will be fenced: peer process is no longer available\n",
        "Pacemaker fences a2, as Pacemaker has died",
        "on a2",
    ),
];

#[test]
fn an_excerpt_gets_a_true_reading_and_a_command() {
    for (excerpt, cause, check) in EXCERPTS {
        let found = text(excerpt);
        assert!(
            first(&found).starts_with(cause) && found[0].check.contains(check),
            "{excerpt}{found:#?}"
        );
    }
}

/// Each node has printed its status, so both run. Confirming that one of them is off would let both
/// write.
#[test]
fn nodes_that_call_each_other_unclean_are_not_confirmed_as_off() {
    let status = |own: &str, other: &str| {
        format!(
            "  * Current DC: {own} - partition WITHOUT quorum\n  * Node {other}: UNCLEAN (offline)\n  * Online: [ {own} ]\n"
        )
    };
    let (one, other) = (status("db1", "db2"), status("db2", "db1"));
    for (excerpt, cause) in [
        (
            format!("db1# pcs status\n{one}db2# pcs status\n{other}"),
            "db1 and db2 both run",
        ),
        (format!("{one}{other}"), "db1 and db2 both run"),
        (one.clone(), "db2 was lost and is not fenced"),
    ] {
        let found = text(&excerpt);
        assert!(
            first(&found).starts_with(cause)
                && next_command(&found, &crate::logs::story::Story::default()).is_some(),
            "{found:#?}"
        );
        assert!(
            !format!("{found:?}").contains("stonith confirm"),
            "{found:#?}"
        );
    }
}

/// Of two nodes, each reports the other as lost. Only the kernel's line shows which is at fault.
#[test]
fn a_line_that_names_a_cause_outranks_an_inference() {
    let found = text(
        "Mar 04 10:00:14 hv1 corosync[900]:   [KNET  ] link: host: 2 link: 0 is down\n\
         Mar 04 10:00:14 hv1 corosync[900]:   [KNET  ] host: host: 2 has no active links\n\
         Mar 04 10:00:15 hv1 kernel: e1000e 0000:00:1f.6 eno1: Detected Hardware Unit Hang:\n\
         Mar 04 10:00:15 hv1 corosync[900]:   [TOTEM ] A processor failed, forming new configuration.\n",
    );
    assert_eq!(
        (first(&found), found[0].confidence()),
        ("The network card eno1 of hv1 hangs.", Confidence::Likely)
    );
}

#[test]
fn a_node_that_was_added_without_a_reload_is_found_in_the_logs() {
    let file = |name: &str| {
        let nodes = [1, 2, 3].map(|id| {
            format!("node {{\nname: n{id}\nnodeid: {id}\nring0_addr: 192.0.2.{id}\n}}\n")
        });
        ringwright_conf::parse(
            name,
            format!(
                "totem {{\nversion: 2\n}}\nnodelist {{\n{}}}\n",
                nodes.concat()
            ),
        )
    };
    let mut input = Input::default();
    let log = [
        "[MAIN  ] Corosync Cluster Engine 3.1.7 starting up",
        "[KNET  ] host: host: 2 has no active links",
        "[QUORUM] Members[1]: 1",
    ];
    input.text(
        "n1.log".into(),
        &log.map(|it| format!("Dec 30 09:03:54 n1 corosync[945]:   {it}\n"))
            .concat(),
    );
    let found = answers(
        input,
        &ClusterConfigs::new([file("n1.conf"), file("n3.conf")]),
    );
    assert_eq!(
        first(&found),
        "n3 was added to corosync.conf, but n1 never reloaded it."
    );
}

#[test]
fn every_warning_is_listed_on_request() {
    let unknown = ('a'..='l').map(|it| format!("[CPG   ] odd{it}"));
    let warnings: Vec<String> = unknown
        .chain([
            "[WD    ] Watchdog not enabled by configuration".into(),
            "[TOTEM ] Discarding JOIN message during flush".into(),
        ])
        .collect();
    let lines = warnings
        .iter()
        .map(|it| format!("Jun 02 22:05:00 n1 corosync warning {it}\n"));
    let mut input = Input::default();
    input.text(
        "journal".into(),
        &(lines.collect::<String>()
            + "Jun 02 22:05:09 n1 kernel: Out of memory: Killed process 7 (corosync)\n"),
    );
    let (found, facts) = in_logs(
        input,
        &ClusterConfigs::default(),
        None,
        &OtherClaims::default(),
    );
    let mut shown = Vec::new();
    facts.story.write(&mut shown, true, false).expect("memory");
    let shown = String::from_utf8(shown).expect("text");
    assert_eq!(found[0].confidence(), Confidence::Certain);
    assert!(
        warnings.iter().all(|it| shown.contains(&it[9..])),
        "{shown}"
    );
}

#[test]
fn loss_that_ringwright_reports_is_explained() {
    let found = text(
        "Jun 02 22:05:00 n1 ringwrightd[7]: WARN packets get lost or are late: 13 of 51 token rotations in 10 s needed a retransmission\n",
    );
    assert_eq!(
        first(&found),
        "The network of some node loses packets randomly."
    );
}

#[test]
fn an_announced_shutdown_is_no_failure() {
    let after_shutdown_of = |node: u32| {
        text(&format!(
            "corosync[3]: [CFG   ] Node {node} was shut down by sysadmin\n\
             corosync[3]: [TOTEM ] A new membership (1.2c) was formed. Members left: 2\n"
        ))
    };
    let found = after_shutdown_of(2);
    assert!(first(&found).contains("stopped"), "{}", first(&found));
    let found = after_shutdown_of(3);
    assert!(!first(&found).contains("stopped"), "{}", first(&found));
}

#[test]
fn an_error_of_the_scheduler_is_over_once_all_resources_run() {
    let blames_fencing = |state: &str| {
        let found = text(&format!(
            "# ringwright collect: node n1\n\
             Jan 01 01:33:27 n1 pacemaker-schedulerd[9]: error: Resource start-up disabled since no STONITH resources have been defined\n\
             n1# crm_mon -1 -r\n\
             Cluster Summary:\n  * Current DC: n1 (version 2.1.5) - partition with quorum\n\
             Node List:\n  * Online: [ n1 ]\n\
             Full List of Resources:\n  * d\t(ocf:pacemaker:Dummy):\t {state}\n"
        ));
        found
            .iter()
            .any(|it| first(std::slice::from_ref(it)).contains("no fence device"))
    };
    assert!(blames_fencing("Stopped"));
    assert!(!blames_fencing("Started n1"));
}

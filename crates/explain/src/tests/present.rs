//! The answer is about what is wrong now, fits one screen, and is safe to paste into a shell.

use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use regex::Regex;
use ringwright_conf::lint::ClusterConfigs;

use super::{faults, first, is_log, text, votes};
use crate::answer::{self, Answer, Length};
use crate::causes::{OtherClaims, in_logs};
use crate::logs::symptom::Layer;
use crate::logs::time::Moment;
use crate::logs::{Facts, Input};

/// Explains a recorded fault after a change of each file.
fn explain(dir: &Path, change: impl Fn(&Path, String) -> String) -> (Vec<Answer>, Facts) {
    let (mut input, mut configs) = (Input::default(), Vec::new());
    let mut files: Vec<_> = dir
        .read_dir()
        .unwrap()
        .map(|it| it.unwrap().path())
        .collect();
    files.sort();
    for path in files {
        let (name, text) = (
            path.file_name().unwrap(),
            change(&path, std::fs::read_to_string(&path).unwrap()),
        );
        if path.extension().is_some_and(|it| it == "conf") {
            configs.push(ringwright_conf::parse(&name.to_string_lossy(), text));
        } else {
            input.text(name.into(), &text);
        }
    }
    in_logs(
        input,
        &ClusterConfigs::new(configs),
        None,
        &OtherClaims::default(),
    )
}

/// The lines with which an incident begins on its own host. Each of them would be a cause, had it
/// not been mended.
const MENDED: [&str; 7] = [
    "kernel: Out of memory: Killed process 7 (corosync)",
    "kernel: e1000e 0000:00:19.0 eno1: Detected Hardware Unit Hang:",
    "corosync[7]:   [MAIN  ] Process pause detected for 9000 ms, flushing membership messages.",
    "corosync[7]:   [TOTEM ] The network interface is down.",
    "corosync[7]:   [TOTEM ] Received message has invalid digest... ignoring.",
    "pacemaker-schedulerd[8]: error: Resource start-up disabled since no fencing resources have been defined",
    "pacemaker-schedulerd[8]: warning: Unexpected result (not running) was recorded for monitor of web on n1 at Jan  1",
];

/// Returns a host's lines about an incident that ends at this time, in which the `victim` has left
/// the ring and come back.
fn mended_incident(host: &str, (victim, cause): (u32, &str), end: f64) -> String {
    let line =
        |before: f64, text: &str| format!("{} {host} {text}\n", Moment(end - before).dated());
    let own = if host == format!("n{victim}") {
        line(9.0, cause).repeat(3)
    } else {
        line(
            8.0,
            "corosync[7]:   [TOTEM ] A processor failed, forming new configuration.",
        ) + &line(
            5.0,
            &format!(
                "corosync[7]:   [TOTEM ] A new membership (1.1) was formed. Members left: {victim}"
            ),
        )
    };
    own + &line(0.0, "corosync[7]:   [QUORUM] Members[3]: 1 2 3")
}

#[test]
fn mended_incidents_change_no_answer() {
    let (mut random, mut wrong, mut count) = (
        TestRng::deterministic_rng(RngAlgorithm::ChaCha),
        Vec::new(),
        0,
    );
    for (dir, _) in faults() {
        let log = std::fs::read_to_string(dir.join("n1.log")).unwrap_or_default();
        // The added lines are from three hosts with these names.
        let Some((start, _)) = Moment::parse(&log).filter(|_| {
            log.contains(" n1 ")
                && !log.contains("[4]")
                && !["two-node", "qnetd"]
                    .iter()
                    .any(|it| dir.to_string_lossy().contains(it))
        }) else {
            continue;
        };
        let (before, facts) = explain(&dir, |_, text| text);
        // If the recorded fault is over too, only a long pause tells the two incidents apart.
        let lasts = facts
            .story
            .symptoms
            .iter()
            .any(|it| it.layer == Layer::Members);
        for age in [40.0, 2000.0, 200_000.0]
            .into_iter()
            .skip(usize::from(!lasts))
        {
            let incident = (
                random.random_range(1..=3),
                MENDED[random.random_range(0..MENDED.len())],
            );
            let (after, _) = explain(&dir, |path, text| {
                if is_log(path) && !text.is_empty() {
                    let host = &path.file_stem().unwrap().to_string_lossy()[..2];
                    // A start without a stop before it would show a crash.
                    let stop = format!(
                        "{} {host} corosync[7]:   [MAIN  ] Node was shut down by a signal\n",
                        Moment(start.0 - age + 15.0).dated()
                    );
                    let starts = text.lines().take(3).any(|it| it.contains("starting up"));
                    mended_incident(host, incident, start.0 - age)
                        + if starts { &stop } else { "" }
                        + &text
                } else {
                    text
                }
            });
            count += 1;
            if first(&after) != first(&before) {
                wrong.push(format!(
                    "{}, {age} s, {incident:?}: {}",
                    dir.file_name().unwrap().display(),
                    first(&after)
                ));
            }
        }
    }
    assert!(wrong.is_empty() && count > 60, "of {count}: {wrong:#?}");
}

#[test]
fn answers_fit_one_screen_and_repeat_no_dangerous_name() {
    let name = Regex::new(r"\b(?:n\d|db\d|bad|eth0|192\.168\.56\.4)\b").unwrap();
    for (dir, _) in faults() {
        for replacement in ["$0", "$0$$(id)"] {
            let (answers, facts) = explain(&dir, |_, text| {
                name.replace_all(&text, replacement).into_owned()
            });
            let mut out = Vec::new();
            answer::write_all(&mut out, &answers, &facts.story, Length::Screen).unwrap();
            answer::write_next_command(&mut out, &answers, &facts.story).unwrap();
            let out = String::from_utf8(out).unwrap();
            assert!(out.lines().count() <= 24, "{out}");
            assert!(
                answers
                    .iter()
                    .all(|it| !it.check.contains("$(id") && !it.remedy.contains("$(id")),
                "{answers:#?}"
            );
        }
    }
}

#[test]
fn pastes_get_answers_about_what_they_show() {
    for (paste, wanted) in [
        (
            "Current DC: a\nNode a: standby\n * db (ocf:heartbeat:pgsql): Stopped\n",
            "db doesn't run: all nodes are on standby",
        ),
        (
            "Online: [ a ]\n * db (ocf:heartbeat:pgsql): Stopped (disabled)\n * db monitor on a returned 'not running' at Fri Jan  1\n",
            "db doesn't run: it is disabled",
        ),
        (
            "Jun 10 08:00:06 b corosync[7]:   [TOTEM ] A new membership (10.0.0.2:92) was formed. Members left: 1\n\
                 Jun 10 08:00:06 b corosync[7]:   [TOTEM ] Failed to receive the leave message. failed: 1\n",
            "node 1 ",
        ),
        (
            "[TOTEM ] Marking ringid 0 interface 10.0.0.1 FAULTY\n[TOTEM ] Marking ringid 1 interface 10.0.1.1 FAULTY\n",
            "Both rings",
        ),
        (
            "Online: [ a b ]\nOFFLINE: [ c ]\n * web (ocf:heartbeat:nginx): Started a\nFailed Resource Actions:\n \
                 * web 2s-interval monitor on a returned 'not running' at Fri Jan  1\n",
            "c is off",
        ),
        (
            "Cluster name: shop\nStack: ringwright 0.1.0\n my_ip  (ocf:heartbeat:IPaddr2):  Stopped\n\nFailed actions:\n\n \
                 my_ip start_0 on a 'error' (1): call=5, reason='no route'\n",
            "The agent of my_ip fails to start",
        ),
        (
            "pacemaker-schedulerd[9]: error: Resource start-up disabled since no fencing resources have been defined\n",
            "Pacemaker starts nothing",
        ),
    ] {
        let found = text(paste);
        assert!(first(&found).starts_with(wanted), "{paste}{found:#?}");
    }
}

#[test]
fn resources_that_run_only_in_part_or_twice_are_symptoms() {
    for (lines, wanted) in [
        (
            " * Clone Set: c [db] (promotable):\n  * Unpromoted: [ a b ]",
            "Not promoted: db.",
        ),
        (
            " * Clone Set: c [db] (promotable):\n  * Promoted: [ a ]\n  * Unpromoted: [ b ]",
            "",
        ),
        (
            " * Clone Set: c [db]:\n  * Started: [ a ]\n  * Stopped: [ b ]",
            "Stopped on some online nodes: db.",
        ),
        (
            " * db (ocf:heartbeat:pgsql): Started [ a b ]",
            "Active on several nodes: db.",
        ),
        (" * RemoteOFFLINE: [ r ]", "Remote nodes offline: r."),
    ] {
        let mut input = Input::default();
        input.text("paste".into(), &format!("Online: [ a b ]\n{lines}\n"));
        let (_, facts) = in_logs(
            input,
            &ClusterConfigs::new(Vec::new()),
            None,
            &OtherClaims::default(),
        );
        assert_eq!(
            facts.story.symptoms.first().map_or("", |it| &it.text),
            wanted
        );
    }
}

#[test]
fn a_link_that_is_down_for_days_comes_before_a_later_mended_incident() {
    let start = Moment::parse("2026-06-10T08:00:00+0000 ").unwrap().0.0;
    let line = |after: f64, text: &str| {
        format!(
            "{} n1 corosync[7]:   {text}\n",
            Moment(start + after).dated()
        )
    };
    let down = line(0.0, "[QUORUM] Members[3]: 1 2 3")
        + &line(4000.0, "[KNET  ] link: host: 2 link: 1 is down");
    for (repair, is_down) in [
        (String::new(), true),
        (line(5000.0, "[KNET  ] rx: host: 2 link: 1 is up"), false),
    ] {
        let found =
            text(&(down.clone() + &repair + &mended_incident("n1", (3, ""), start + 300_000.0)));
        assert_eq!(first(&found).contains("link 1 "), is_down, "{found:#?}");
    }
}

/// Returns what `ringwright collect` has from a node of a whole ring: its log and its tools.
fn collected(node: u32, log: &str, tools: &str) -> String {
    let heading = format!("# ringwright collect: node n{node}\n");
    let quorum = votes(node, &[1, 2, 3], "Quorate Qdevice");
    format!("{heading}{log}{heading}{quorum}{tools}")
}

#[test]
fn a_mended_incident_is_not_the_cause_of_a_minor_symptom() {
    let end = Moment::parse("Jun 10 08:00:00 ").unwrap().0.0;
    let status = |lines: &str| {
        format!(
            "n1# crm_mon -1 -r\nOnline: [ n1 n2 n3 ]\n * web (ocf:heartbeat:nginx): Started n1\n\
             {lines}\nFailed Resource Actions:\n * web monitor on n1 returned 'not running'\n"
        )
    };
    let clone = " * Clone Set: c [db]:\n  * Started: [ n1 n2 ]\n  * Stopped: [ n3 ]";
    for (tools, wanted) in [
        (status(" * Clone Set: c [db]:\n  * Unpromoted: [ n1 ]"), ""),
        (status(clone), ""),
        (
            status(clone) + " * db start on n3 returned 'error'\n",
            "The start of db has failed on n3; it now runs on n1, n2.",
        ),
        (status("Node List:\n * RemoteOFFLINE: [ r ]"), ""),
        (status(" * OFFLINE: [ n3 ]").replace(" n2 n3 ", " n2 "), ""),
        (status(" * db (ocf:heartbeat:pgsql): Stopped"), ""),
        (
            status(" * db (ocf:heartbeat:pgsql): Stopped (disabled)"),
            "db doesn't run: it is disabled.",
        ),
        (
            "         0          0            Qdevice (votes 1)\n".to_owned(),
            "The quorum device is lost: the next lost node takes the quorum.",
        ),
    ] {
        for cause in MENDED {
            let files = (1..=3).map(|node| {
                let log = mended_incident(&format!("n{node}"), (1, cause), end);
                collected(node, &log, if node == 1 { &tools } else { "" })
            });
            let found = text(&files.collect::<String>());
            assert_eq!(first(&found), wanted, "{tools}{cause}");
            assert!(found.len() <= 1, "{found:#?}");
        }
    }
}

#[test]
fn the_port_of_a_connected_quorum_server_is_not_blamed() {
    for error in [
        "",
        "Can't connect to qnetd host. (-5986): Network address not available",
        "Can't initialize non blocking client connection",
    ] {
        for (state, is_blamed) in [("Connected", false), ("Connect failed", true)] {
            let log = format!("Jun 10 08:00:00 n1 corosync-qdevice[9]: {error}\n");
            let tools = format!(
                "         0          0            Qdevice (votes 1)\n\
                 n1# corosync-qdevice-tool -sv\nState:\t\t\t{state}\n"
            );
            let found = text(&collected(1, &log, &tools));
            let names_port = found.iter().any(|answer| answer.remedy.contains("5403"));
            assert!(!found.is_empty() && names_port == is_blamed, "{found:#?}");
        }
    }
}

#[test]
fn advice_names_the_unit_that_has_run_the_node() {
    for unit in ["corosync", "ringwright"] {
        let found = text(&format!(
            "Jun 10 08:00:00 n3 ringwrightd[7]: ring 1.9: members[3]: 1 2 3; joined[2]: 1 2\n\
             Jun 10 09:00:00 n3 systemd[1]: {unit}.service: \
             Main process exited, code=killed, status=9/KILL\n"
        ));
        let (check, remedy) = (&found[0].check, &found[0].remedy);
        assert!(check.contains(&format!("journalctl -u {unit} ")), "{check}");
        assert!(remedy.contains(&format!("start {unit}`")), "{remedy}");
    }
}

#[test]
fn an_old_fatal_error_explains_the_only_missing_node() {
    let whole = "ringwrightd[7]: ring 1.9: members[3]: 1 2 3; joined[2]: 2 3";
    let others = (1..=2).map(|node| {
        format!(
            "# ringwright collect: node n{node}\nJun 10 08:00:00 n{node} {whole}\n\
             Jun 10 09:00:00 n{node} ringwrightd[7]: ring 1.d: members[2]: 1 2; joined[0]:\n\
             Jun 12 09:00:00 n{node} ringwrightd[7]: looking for members: the token was lost\n\
             Jun 12 09:00:01 n{node} ringwrightd[7]: ring 1.11: members[2]: 1 2; joined[0]:\n{}",
            votes(node, &[1, 2], "Quorate")
        )
    });
    let found = text(&format!(
        "{}# ringwright collect: node n3\nJun 10 08:00:00 n3 {whole}\n\
         Jun 10 09:00:00 n3 ringwrightd[7]: ringwright: a reason\n\
         n3# ps -C corosync,ringwrightd -o pid,stat,comm\n PID STAT COMMAND\n",
        others.collect::<String>()
    ));
    assert_eq!(first(&found), "ringwrightd ended on n3: a reason.");
}

#[test]
fn a_fatal_error_does_not_explain_an_outage_that_began_after_the_node_was_back() {
    // The node is back at 08:00:10. A ring of two seconds doesn't separate two outages.
    for (lost_at, is_blamed) in [(12, true), (30, false)] {
        let files = (1..=3).map(|node| {
            let line =
                |second: u32, text: &str| format!("Jun 10 08:00:{second:02} n{node} {text}\n");
            let daemon = |second, text: &str| line(second, &format!("ringwrightd[7]: {text}"));
            let mut log = format!("# ringwright collect: node n{node}\n");
            if node == 2 {
                log += &daemon(0, "ringwright: a reason");
                log += &line(
                    1,
                    "systemd[1]: corosync.service: Main process exited, code=exited, status=1/FAILURE",
                );
                log += &daemon(9, "node 2 (n2) of /etc/corosync/corosync.conf");
            }
            log += &daemon(10, "ring 1.9: members[3]: 1 2 3; joined[1]: 2");
            if node != 3 {
                log += &daemon(lost_at, "left[1]: 3");
                log += &daemon(lost_at, "ring 1.d: members[2]: 1 2; joined[0]:");
            }
            log += &daemon(40, "ring 1.11: members[3]: 1 2 3; joined[1]: 3");
            log + &votes(node, &[1, 2, 3], "Quorate")
        });
        let found = text(&files.collect::<String>());
        assert_eq!(first(&found).contains("a reason"), is_blamed, "{found:#?}");
    }
}

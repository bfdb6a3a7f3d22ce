//! Faults of real clusters with the expected answers: three hosts with corosync 3.1.7, and messages
//! of older versions.

mod collected;
mod damaged;
mod fatal;
mod fragments;
mod journals;
mod messages;
mod misleading;
mod present;

use std::path::{Path, PathBuf};

use ringwright_conf::lint::ClusterConfigs;

use crate::answer::{Answer, Confidence};
use crate::causes::OtherClaims;
use crate::logs::{Input, read};

fn answers(input: Input, cluster: &ClusterConfigs) -> Vec<Answer> {
    crate::causes::in_logs(input, cluster, None, &OtherClaims::default()).0
}

/// Recorded faults, each with the answers to all of its files, to the log of n1 alone, and to that
/// of n3 alone.
fn faults() -> impl Iterator<Item = (PathBuf, [&'static str; 3])> {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/logs");
    let lines = include_str!("../../tests/data/logs/answers.txt").lines();
    lines
        .filter(|line| !line.starts_with('#'))
        .map(move |line| {
            let mut parts = line.split('|').map(str::trim);
            let fault = parts.next().expect("a fault");
            (
                data.join(fault),
                std::array::from_fn(|_| parts.next().unwrap_or("")),
            )
        })
}

fn answers_for(files: &[PathBuf]) -> Vec<Answer> {
    let (input, files) = read(files).expect("files");
    answers(input, &ringwright_conf::term::cluster(&files))
}

pub(super) fn first(answers: &[Answer]) -> &str {
    answers.first().map_or("", |answer| &answer.cause)
}

#[test]
fn recorded_faults_are_explained() {
    let mut wrong = Vec::new();
    for (dir, wanted) in faults() {
        let files = [dir.clone(), dir.join("n1.log"), dir.join("n3.log")];
        for (file, wanted) in files.into_iter().zip(wanted) {
            if !file.exists() {
                continue;
            }
            let found = answers_for(std::slice::from_ref(&file));
            let cause = first(&found);
            if !cause.starts_with(wanted) || cause.is_empty() != wanted.is_empty() {
                wrong.push(format!("{}: {cause}", file.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn answers_fit_eighty_columns() {
    let mut long = Vec::new();
    for (dir, _) in faults() {
        let found = answers_for(std::slice::from_ref(&dir));
        let answer = found.first().expect("a fault");
        // The messages that these quote may have any length.
        let quotes = dir.ends_with("agent-fails") || dir.ends_with("reload-failed");
        let why = (!quotes).then_some(&answer.why);
        for part in [&answer.cause, &answer.check, &answer.remedy]
            .into_iter()
            .chain(why)
        {
            if part.chars().count() > 73 {
                long.push(format!("{}: {part}", dir.display()));
            }
        }
    }
    assert!(long.is_empty(), "{long:#?}");
}

pub(super) fn text(text: &str) -> Vec<Answer> {
    let mut input = Input::default();
    input.text("corosync.log".into(), text);
    answers(input, &ClusterConfigs::default())
}

/// Explains every recorded fault after a change of its logs and outputs, and checks that the answer
/// is the same. `change` gets a file's path and its text, and returns the texts to read instead.
fn assert_same_answers(change: impl Fn(&Path, &str) -> Vec<String>) {
    let mut wrong = Vec::new();
    for (dir, [wanted, ..]) in faults().filter(|(dir, _)| dir.join("n1.log").exists()) {
        let (mut input, mut confs) = (Input::default(), Vec::new());
        let files = std::fs::read_dir(&dir).expect("a directory");
        let mut files: Vec<PathBuf> = files.map(|file| file.expect("a file").path()).collect();
        files.sort();
        for path in files {
            let text = std::fs::read_to_string(&path).expect("text");
            let name = path.file_name().expect("a name").to_string_lossy();
            if path
                .extension()
                .is_some_and(|extension| extension == "conf")
            {
                confs.push(ringwright_conf::parse(&name, text));
                continue;
            }
            for (copy, text) in change(&path, &text).iter().enumerate() {
                input.text(format!("{copy}/{name}").into(), text);
            }
        }
        let found = answers(input, &ClusterConfigs::new(confs));
        if !first(&found).starts_with(wanted) {
            wrong.push(format!("{}: {}", dir.display(), first(&found)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

fn is_log(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log")
}

/// Sets the clock of a log, or of a tool's output, forward.
fn later(text: &str, seconds: u32) -> String {
    let time = regex::Regex::new(r"(?m)^((?:Date: +\w{3} )?\w{3} +\d+ )(\d\d):(\d\d):(\d\d)")
        .expect("an expression");
    let shifted = |found: &regex::Captures<'_>| {
        let number = |group: usize| found[group].parse::<u32>().expect("a number");
        let at = number(2) * 3600 + number(3) * 60 + number(4) + seconds;
        format!(
            "{}{:02}:{:02}:{:02}",
            &found[1],
            at / 3600,
            at / 60 % 60,
            at % 60
        )
    };
    time.replace_all(text, shifted).into_owned()
}

/// Cloned machines and containers may all have one name.
#[test]
fn shared_host_name_changes_no_answer() {
    let name =
        regex::Regex::new(r"(?m)^(\w{3} +\d+ [\d:.]+ (?:\[\d+\] )?)n\d ").expect("an expression");
    assert_same_answers(|_, text| vec![name.replace_all(text, "${1}vm ").into_owned()]);
}

/// The journal and corosync's own log hold the same messages, perhaps in different time zones.
#[test]
#[ignore = "long: all recordings"]
fn long_log_given_twice_changes_no_answer() {
    assert_same_answers(|path, text| {
        let copies = [text.to_owned(), later(text, 3600)];
        let copies = copies.into_iter().filter(|_| is_log(path));
        copies.chain([text.to_owned()]).collect()
    });
}

#[test]
#[ignore = "long: all recordings"]
fn long_wrong_clock_changes_no_answer() {
    assert_same_answers(|path, text| {
        let name = path.file_name().expect("a name").to_string_lossy();
        let is_late = name.starts_with("n3.");
        vec![later(text, if is_late { 7200 } else { 0 })]
    });
}

/// Mail programs wrap long lines, some of them also after a hyphen.
#[test]
fn wrapped_log_changes_no_answer() {
    assert_same_answers(|path, text| {
        vec![if is_log(path) {
            wrapped(text, 76)
        } else {
            text.to_owned()
        }]
    });
}

/// `grep` and terminals remove lines and ends of lines that tell more.
#[test]
fn excerpt_proves_nothing_that_it_lacks() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/logs/link-both");
    let log = |name: &str| std::fs::read_to_string(data.join(name)).expect("a log");
    let grep = |word: &str| -> String {
        let log = log("n1.log");
        let lines = log.split_inclusive('\n').filter(|line| line.contains(word));
        lines.collect()
    };
    let cut = |width: usize| -> String {
        let log = log("n3.log");
        let lines = log.lines().map(|line| &line[..line.len().min(width)]);
        lines.flat_map(|line| [line, "\n"]).collect()
    };
    for (log, wanted) in [
        (grep("ember"), "node 3 was cut off"),
        (grep("[TOTEM"), "node 3 was cut off"),
        (cut(100), "n3 was cut off from the network"),
    ] {
        let found = text(&log);
        assert!(first(&found).starts_with(wanted), "{log}{found:#?}");
        assert_ne!(found[0].confidence(), Confidence::Certain, "{log}");
    }
}

fn wrapped(text: &str, width: usize) -> String {
    let mut whole = String::new();
    for line in text.lines() {
        let mut len = 0;
        for word in line.split_inclusive([' ', '-']) {
            if len > 0 && len + word.trim_end().len() > width {
                whole.truncate(whole.trim_end_matches(' ').len());
                whole.push('\n');
                len = 0;
            }
            whole += word;
            len += word.len();
        }
        whole.push('\n');
    }
    whole
}

/// The copied output of a tool may be truncated.
#[test]
fn truncated_output_shows_no_missing_node() {
    let output = |node: u32| {
        let members = (1..=3).map(|id| {
            format!(
                "{id:10}          1 n{id}{}\n",
                if id == node { " (local)" } else { "" }
            )
        });
        format!(
            "n{node}# corosync-quorumtool -s\nQuorum information\n------------------\nNodes:            3\n\
             Node ID:          {node}\nQuorate:          Yes\n\nVotequorum information\n----------------------\n\
             Expected votes:   3\nTotal votes:      3\nQuorum:           2  \nFlags:            Quorate \n\n\
             Membership information\n----------------------\n    Nodeid      Votes Name\n{}",
            members.collect::<String>()
        )
    };
    let whole = output(2);
    for (end, _) in output(1).char_indices() {
        for other in ["", &whole] {
            let mut input = Input::default();
            input.text("n1.txt".into(), &output(1)[..end]);
            input.text("n2.txt".into(), other);
            let found = answers(input, &ClusterConfigs::default());
            assert!(found.is_empty(), "{}{found:#?}", &output(1)[..end]);
        }
    }
}

/// Before corosync 3, nodes found each other by multicast, and ids were derived from addresses.
#[test]
fn configuration_without_nodelist_excludes_no_node() {
    let file = "totem {\nversion: 2\ninterface {\nbindnetaddr: 192.168.56.0\nmcastaddr: 239.255.1.1\nmcastport: 5405\n}\n}\n";
    let cluster = || ClusterConfigs::new([ringwright_conf::parse("corosync.conf", file)]);
    let answers_for = |text: &str| {
        let mut input = Input::default();
        input.text("all.txt".into(), text);
        answers(input, &cluster())
    };
    let found = answers_for(
        "Jun 10 08:00:00 a corosync[7]:   [QUORUM] Members[3]: 3232249858 3232249859 3232249860\n\
         Jun 10 08:00:05 a corosync[7]:   [TOTEM ] A processor failed, forming new configuration.\n\
         Jun 10 08:00:06 a corosync[7]:   [TOTEM ] A new membership (192.168.56.2:92) was formed. Members left: 3232249860\n",
    );
    assert!(
        first(&found).starts_with("192.168.56.4 was cut off"),
        "{found:#?}"
    );
    let votes = |node: u32, expected: u32| {
        format!(
            "n{node}# corosync-quorumtool -s\nQuorum information\nNodes: 1\nNode ID: {node}\nQuorate: No\n\
             Expected votes: {expected}\nTotal votes: 1\nQuorum: 2\nFlags:\n {node} 1 n{node} (local)\n"
        )
    };
    let found = answers_for(&(votes(1, 3) + &votes(2, 2)));
    assert_eq!(first(&found), "n2 expects 2 votes, and n1 3.", "{found:#?}");
}

/// Messages from public logs of corosync 1.4 to 2.4, through syslog.
#[test]
fn messages_of_older_versions_are_understood() {
    for (log, wanted) in [
        (
            "Jun 10 08:00:00 a corosync[7]:   [QUORUM] Members[2]: 1 2\n\
             Jun 10 08:00:05 a corosync[7]:   [TOTEM ] A processor failed, forming new configuration.\n\
             Jun 10 08:00:06 a corosync[7]:   [TOTEM ] The network interface is down.\n",
            "The interface of a was taken down",
        ),
        (
            "Jun 10 08:00:00 a corosync[7]:   [TOTEM ] Received message has invalid digest... ignoring.\n\
             Jun 10 08:00:01 a corosync[7]:   [TOTEM ] Received message has invalid digest... ignoring.\n\
             Jun 10 08:00:02 a corosync[7]:   [TOTEM ] Received message has invalid digest... ignoring.\n",
            "The nodes have different keys",
        ),
        (
            "Jun 10 08:00:00 a corosync[7]:   [QUORUM] Members[3]: 1 2 3\n\
             Jun 10 08:00:04 a corosync[7]:   [MAIN  ] Process pause detected for 4200 ms, flushing membership messages.\n\
             Jun 10 08:00:05 a corosync[7]:   [TOTEM ] A new membership (10.0.0.1:92) was formed. Members joined: 2 3 left: 2 3\n",
            "a was paused for up to 4.2 s",
        ),
        (
            "Jun 10 08:00:00 a corosync[7]:   [QUORUM] Members[3]: 1 2 3\n\
             Jun 10 08:00:05 a corosync[7]:   [TOTEM ] Marking ringid 1 interface 10.0.1.1 FAULTY\n",
            "Nothing has split, but link 1 of a is down",
        ),
    ] {
        let found = text(log);
        assert!(first(&found).starts_with(wanted), "{log}{found:#?}");
    }
}

#[test]
fn log_of_host_shows_cause() {
    let found = text(
        "Jun 10 08:00:00 a corosync[7]:   [QUORUM] Members[3]: 1 2 3\n\
         Jun 10 08:00:05 a kernel: Out of memory: Killed process 7 (corosync) total-vm:1kB\n",
    );
    assert_eq!(
        (found[0].confidence(), first(&found)),
        (
            Confidence::Certain,
            "corosync died on a: the kernel killed it, out of memory."
        )
    );
    let found = text(
        "Jun 10 08:00:00 a corosync[7]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up\n\
         Jun 10 08:00:01 a corosync[7]: error   [MAIN  ] parse error in config: No interfaces defined\n\
         Jun 10 08:00:01 a corosync[7]: error   [MAIN  ] Corosync Cluster Engine exiting with status 8 at main.c:1386.\n",
    );
    assert_eq!(
        first(&found),
        "corosync does not start on a: it has an error in its corosync.conf."
    );
    assert!(found[0].why.contains("No interfaces defined"), "{found:?}");
}

#[test]
fn healthy_log_shows_no_fault() {
    let found = text(
        "Jun 10 08:00:00 a corosync[7]:   [MAIN  ] Corosync Cluster Engine 3.1.7 starting up\n\
         Jun 10 08:00:01 a corosync[7]:   [QUORUM] Members[1]: 1\n\
         Jun 10 08:00:02 a corosync[7]:   [QUORUM] Members[3]: 1 2 3\n\
         Jun 10 08:00:02 a corosync[7]:   [QUORUM] This node is within the primary component and will provide service.\n\
         Jun 10 09:00:02 a corosync[7]:   [TOTEM ] Retransmit List: 1f\n",
    );
    assert!(found.is_empty(), "{found:#?}");
}

/// The output of `corosync-quorumtool -s` on a node of three, with the members that it sees.
fn votes(node: u32, members: &[u32], flags: &str) -> String {
    let lines = members.iter().map(|id| {
        let local = if *id == node { " (local)" } else { "" };
        format!("{id:10}          1 n{id}{local}\n")
    });
    let (count, quorate) = (
        members.len(),
        members.len() > 1 || flags.contains("Quorate"),
    );
    format!(
        "n{node}# corosync-quorumtool -s\nQuorum information\nNodes: {count}\nNode ID: {node}\nQuorate: {}\n\nVotequorum information\n\
         Expected votes: 3\nTotal votes: {count}\nQuorum: 2\nFlags: {flags}\n\nMembership information\n{}",
        if quorate { "Yes" } else { "No" },
        lines.collect::<String>()
    )
}

/// Pasted output, with a text that the advice must not contain.
#[test]
fn advice_fits_output_of_tools() {
    let links = "n1# corosync-cfgtool -n\nLocal node ID 1, transport knet\nnodeid: 2 reachable\n   LINK: 0 udp (10.0.0.1->10.0.0.2) enabled \
                 connected mtu: 1397\n";
    let starting = "Cluster Summary:\n  * Current DC: NONE\nNode List:\n  * Node n1: UNCLEAN (offline)\n  * Node n2: UNCLEAN (offline)\n";
    let no_pacemaker = "crm_mon: Connection to cluster failed: Connection refused\n";
    for (shown, wanted, never) in [
        // `-n` omits unreachable nodes.
        (
            votes(1, &[1, 2], "Quorate") + links + &votes(3, &[3], ""),
            "n3 was cut off",
            "Nothing",
        ),
        (
            votes(1, &[1], "") + &votes(2, &[2], "") + &votes(3, &[3], ""),
            "No quorum: n1 | n2 | n3 run without",
            "one side",
        ),
        (
            votes(1, &[1, 2, 3], "2Node Quorate"),
            "`two_node: 1` with 3 nodes",
            "Stop",
        ),
        (
            starting.to_owned(),
            "Pacemaker has only just started",
            "pcs stonith confirm",
        ),
        (
            format!("n1# crm_mon -1\n{no_pacemaker}") + &votes(1, &[1, 2, 3], "Quorate"),
            "Pacemaker does not run on n1",
            "start corosync",
        ),
    ] {
        let found = text(&shown);
        assert!(first(&found).starts_with(wanted), "{shown}{found:#?}");
        let advice = format!("{} {}", found[0].cause, found[0].remedy);
        assert!(!advice.contains(never), "{shown}{found:#?}");
    }
}

/// With `two_node`, each node is quorate alone while the other one restarts.
#[test]
fn successive_restarts_are_no_split_brain() {
    let alone = |node: u32, time: &str| {
        let date = format!("Quorum information\nDate: Tue Dec 22 {time} 2026\n");
        let output = votes(node, &[node], "2Node Quorate WaitForAll");
        output
            .replace("Quorum information\n", &date)
            .replace("Expected votes: 3", "Expected votes: 2")
    };
    for (time, is_split) in [("08:00:20", true), ("08:20:00", false)] {
        let found = text(&(alone(1, "08:00:00") + &alone(2, time)));
        assert_eq!(
            first(&found).starts_with("Split brain"),
            is_split,
            "{found:#?}"
        );
    }
}

#[test]
fn failed_start_in_systemd_log_is_explained() {
    let found = text(
        "Dec 22 04:40:46 n1 systemd[1]: Starting Corosync Cluster Engine...\n\
         Dec 22 04:40:46 n1 corosync[7]: parser error: /etc/corosync/corosync.conf:40: Missing closing brace\n\
         Dec 22 04:40:46 n1 systemd[1]: corosync.service: Main process exited, code=exited, status=8/n/a\n",
    );
    assert_eq!(
        first(&found),
        "corosync does not start on n1: it has an error in its corosync.conf."
    );
    assert!(found[0].why.contains("Missing closing brace"), "{found:?}");
}

//! What a plain `cargo run` does.

use std::fs;
use std::path::Path;
use std::process::Command;

use ringwright_step::scenario::REPORT;

/// Runs the program in a directory, and returns its exit status and all of its output.
fn simulate(directory: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulate"));
    let output = command
        .args(arguments)
        .current_dir(directory)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.code().unwrap(), text.unwrap())
}

/// Returns a text with its lines joined, after checking that it fits a screen.
fn one_screen(text: &str) -> String {
    assert!(text.lines().count() <= 24, "{text}");
    assert!(
        text.lines().all(|line| line.chars().count() <= 100),
        "{text}"
    );
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn without_arguments_it_tells_the_story_on_one_screen_and_draws_both_daemons() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = simulate(directory.path(), &[]);
    assert_eq!(status, 0, "{text}");
    // The story's sentences describe these rows, which are simulated.
    let rows = "(as it happened) nobody master1, master2+master3 nobody \
        remove that machine all three nobody master1 \
        remove `two_node: 1` master2+master3 master1 master2 \
        run ringwright master1+master3 master2 master1 Pictures target";
    assert!(one_screen(&text).contains(rows), "{text}");
    let page = fs::read_to_string(directory.path().join("target/timeline.html")).unwrap();
    for said in [
        "corosync 2.4.3: Nobody has quorum. Nobody has the floating IP. Packets from master2 for master1 go",
        "ringwright: master1 and master3 have quorum. master1 has the floating IP. Packets from master2",
    ] {
        assert!(page.contains(said), "{said}");
    }
}

#[test]
fn a_flag_gives_the_timeline_and_its_replay() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = simulate(directory.path(), &["--timeline"]);
    assert!(
        status == 0 && text.contains("At the end: master1 alone"),
        "{text}"
    );
    let replay = text
        .lines()
        .find_map(|it| it.strip_prefix("Replay  cargo run -- "));
    let arguments: Vec<_> = replay.unwrap().split(' ').collect();
    assert_eq!(simulate(directory.path(), &arguments).1, text);
}

#[test]
fn the_pictures_of_the_readme_are_current() {
    let directory = tempfile::tempdir().unwrap();
    for (daemon, published) in [
        (
            "corosync-2.4.3",
            include_str!("../../../docs/pictures/master1-corosync.svg"),
        ),
        (
            "ringwright",
            include_str!("../../../docs/pictures/master1-ringwright.svg"),
        ),
    ] {
        simulate(directory.path(), &["--as", daemon, "--picture", "now.svg"]);
        let now = fs::read_to_string(directory.path().join("now.svg")).unwrap();
        assert!(
            now.lines().eq(published.lines()),
            "run `cargo xtask pictures`"
        );
    }
}

#[test]
fn the_page_of_a_repaired_fault_opens_on_that_fault() {
    let directory = tempfile::tempdir().unwrap();
    simulate(directory.path(), &["cut", "--as", "ringwright"]);
    let page = fs::read_to_string(directory.path().join("target/timeline.html")).unwrap();
    let opening = page.split_once("<figcaption>").unwrap().0;
    assert!(opening.contains("master2 and master3 have quorum."));
}

#[test]
fn a_page_gives_the_failover_time_of_both_daemons() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("own.conf"), conf(3, "", "")).unwrap();
    let script = "0s start 1; 0s start 2; 0s start 3; 20s cut 1 <> 2,3; 40s heal";
    let arguments = ["--conf", "own.conf", "--as", "3.1.7", "--script", script];
    simulate(directory.path(), &arguments);
    let page = fs::read_to_string(directory.path().join("target/timeline.html")).unwrap();
    let captions = page.split("<figcaption>Failover from second 20: ").skip(1);
    let times = captions.map(|text| text.split(' ').next().unwrap().parse().unwrap());
    let [corosync, ours] = times.collect::<Vec<f64>>()[..] else {
        panic!("not two captions");
    };
    // corosync needs its token timeout of 3.65 s and its consensus timeout of 4.38 s.
    assert!(
        (7.0..8.2).contains(&corosync) && ours < 0.4,
        "{corosync}, {ours}"
    );
    assert!(
        page.contains("n2 and n3 have quorum. n2 has the floating IP. n1 ↔ n2 and n1 ↔ n3: cut.")
    );
}

/// Returns a corosync.conf with these lines in the sections `totem` and `quorum`.
fn conf(nodes: u8, totem: &str, quorum: &str) -> String {
    let node = |id| format!("node {{\nnodeid: {id}\nname: n{id}\nring0_addr: 192.0.2.{id}\n}}\n");
    let nodes = (1..=nodes).map(node).collect::<Vec<_>>().concat();
    format!(
        "totem {{\nversion: 2\n{totem}\n}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{nodes}}}\n"
    )
}

fn examine(conf: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("mine"), conf).unwrap();
    simulate(directory.path(), &["mine"])
}

#[test]
fn a_file_gets_its_verdict_on_one_screen() {
    let device = "device {\nmodel: net\nvotes: 1\nnet {\nhost: q\nalgorithm: ffsplit\n}\n}";
    for (conf, expected) in [
        (
            REPORT.to_owned(),
            &[
                "primary, secondary and terciary",
                "Split brain Yes: with `two_node`",
                "Remove `two_node`",
                "`two_node` implies `wait_for_all`",
                "up to 3.65 s to notice the silence (`token` 3000 + 1 × `token_coefficient` 650)",
                "`token: 1000` gives at most 3.6",
            ][..],
        ),
        (
            conf(2, "token: 1000", "auto_tie_breaker: 1"),
            &[
                "Split brain No.",
                "if n1 fails, the rest has no quorum",
                "No key saves much",
            ],
        ),
        (
            conf(2, "", ""),
            &["if any one node fails", "no service moves"],
        ),
        (
            conf(2, "cluster_name: c", device),
            &[
                "Blocking Not when",
                "2 of the 3 votes, so 2 failed nodes can stop the cluster, and the quorum device",
                "`quorum.device.timeout: 3000`",
            ],
        ),
        // Both halves go on here, so the rule about even votes must not say that both stop.
        (
            conf(4, "", "expected_votes: 2"),
            &["Split brain Yes", "Blocking Not when one node fails."],
        ),
        (
            conf(6, "token: 1000\nconsensus: 9000", ""),
            &["two halves of 3 both stop", "`consensus: 4400`"],
        ),
        (
            conf(5, "tokne: 9000", ""),
            &[
                "Warnings unknown key `totem.tokne` (did you mean `totem.token`?)",
                "Quorum takes 3 of the 5 votes, so 3 failed nodes can stop the cluster.",
            ],
        ),
        (
            conf(2, "transport: udpu\ncrypto_hash: sha1", "two_node: 1"),
            &["replace `two_node` by a quorum device", "(line 4)."],
        ),
    ] {
        let (status, text) = examine(&conf);
        assert_eq!(status, 0, "{text}");
        let joined = one_screen(&text);
        assert!(!joined.contains("master1"), "{text}");
        for said in expected {
            assert!(joined.contains(said), "`{said}` is not in {text}");
        }
    }
}

#[test]
fn a_verdict_names_the_tie_breaker_and_fits_a_screen_despite_many_warnings() {
    const TIE: &str = "auto_tie_breaker: 1\nauto_tie_breaker_node: 1";
    let typos: Vec<_> = ('a'..='z').map(|key| format!("{key}: 1")).collect();
    let (_, text) = examine(&conf(4, &typos.join("\n"), TIE));
    for said in [
        "Quorum takes 3 of the 4 votes, or half of them with n1.",
        "more, which `ringwright check` lists.",
    ] {
        assert!(one_screen(&text).contains(said), "{text}");
    }
}

#[test]
fn the_page_of_a_file_shows_its_split_brain_however_long_its_token_is() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(
        directory.path().join("mine"),
        conf(2, "token: 30000", "two_node: 1"),
    )
    .unwrap();
    simulate(directory.path(), &["mine", "--html", "cut.html"]);
    let page = fs::read_to_string(directory.path().join("cut.html")).unwrap();
    let opening = page.split_once("<figcaption>").unwrap().0;
    assert!(opening.contains("corosync 3.1.7: Split brain: two sides have quorum."));
}

#[test]
fn a_bad_file_gets_the_messages_of_check() {
    let (status, text) = examine(&conf(3, "token: soon\ntransport: pigeon", ""));
    assert_eq!(status, 2, "{text}");
    for said in [
        "mine:3:8: error: `token` must be",
        "mine:4:12: error:",
        "[wrong-value]",
    ] {
        assert!(text.contains(said), "{text}");
    }
}

#[test]
fn a_missing_file_and_the_other_engine_are_refused_by_name() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = simulate(directory.path(), &["typo.conf"]);
    assert!(status == 2 && text.contains("typo.conf: "), "{text}");
    let (status, text) = simulate(directory.path(), &["--engine", "turmoil"]);
    assert!(status == 1 && text.contains("engine turmoil"), "{text}");
}

/// Runs a scenario on a file with this many nodes and this token timeout in ms, from whose end
/// `cut` bytes are missing.
fn on_own_file(scenario: &str, nodes: u8, token: u32, cut: usize) -> String {
    let conf = conf(nodes, &format!("token: {token}"), "");
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("own.conf"), &conf[..conf.len() - cut]).unwrap();
    simulate(directory.path(), &[scenario, "--conf", "own.conf"]).1
}

#[test]
fn files_with_two_nodes_a_long_token_or_a_missing_brace_get_true_answers() {
    for (text, expected) in [
        (on_own_file("master1", 2, 3000, 0), "At the end: "),
        (on_own_file("cut", 2, 3000, 0), "no longer quorate"),
        (
            on_own_file("together", 3, 30_000, 0),
            "At the end: 1, 2 and 3 together (quorate)",
        ),
        (on_own_file("together", 3, 3000, 2), "never closed"),
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_view_that_is_out_of_date_for_a_moment_is_no_split_brain() {
    let directory = tempfile::tempdir().unwrap();
    let cut = |daemon| simulate(directory.path(), &["cut", "--as", daemon]).1;
    assert!(!cut("ringwright").contains("\noverlap "));
    // A paused process can't notice anything.
    let script = "0s start 1; 0s start 2; 0s start 3; 10s pause 1; 15s resume 1";
    let ours = simulate(directory.path(), &["--script", script]).1;
    assert!(
        ours.contains("\noverlap ") && !ours.contains("SPLIT BRAIN"),
        "{ours}"
    );
    assert!(cut("corosync-3.1.7").contains("SPLIT BRAIN"));
}

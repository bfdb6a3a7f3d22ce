//! Runs `ringwright bench` in virtual time, and checks its output and files.

#[path = "../../../daemon/tests/commands/support/mod.rs"]
mod support;

use std::fs;
use std::path::Path;

use ringwright_sims::convergence::default_conf;
use serde_json::Value;
use support::run;

const PROGRAM: &str = env!("CARGO_BIN_EXE_ringwright-lab");

/// The corosync.conf of the report that this project began with.
const REPORT: &str = include_str!("../../../step/src/scenario/conf/report.conf");

/// Runs `bench convergence` in a directory in which `my.conf` has this content. Returns the exit
/// status, the output, the errors and the directory.
fn convergence(conf: &str, args: &str) -> (i32, String, String, tempfile::TempDir) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    fs::write(dir.path().join("my.conf"), conf).expect("a writable directory");
    let seeds = if args.contains("--seeds") {
        ""
    } else {
        " --seeds 2"
    };
    let args = format!("convergence --hours 0.1{seeds} {args}");
    let args: Vec<&str> = args.split(' ').collect();
    let (status, out, err) = run(PROGRAM, "bench", dir.path(), &args, b"");
    assert!(out.lines().all(|line| line.chars().count() <= 100), "{out}");
    (status, out, err, dir)
}

/// Returns a text with its lines joined.
fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_reports_file_is_answered_in_words_and_tables() {
    let args = "--conf my.conf --faults cold-start,kill,crashes --token 1000 --details --json runs.json --svg token.svg";
    let (status, out, err, dir) = convergence(REPORT, args);
    assert_eq!(status, 0, "{err}");
    let text = unwrapped(&out);
    for said in [
        "With my.conf and 3 nodes, ringwright is fast, but patient under Pacemaker",
        "When a node's process is killed, the others' new ring is ready after",
        "no quorum for an unlimited time in 2 of 2 runs",
        "no healthy node was excluded",
        "over udpu, with a token timeout of 3.65 s",
    ] {
        assert!(text.contains(said), "`{said}` is not in {out}");
    }
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).expect("a file");
    let runs: Vec<Value> = serde_json::from_str(&read("runs.json")).expect("JSON");
    let cuts_with_token = runs.iter().filter(|run| run["token"] == 1000);
    let seconds: Vec<_> = cuts_with_token
        .map(|run| run["measurement"]["seconds"].as_f64())
        .collect();
    // Both programs wait for a token timeout of 1.65 s and a consensus timeout of 1.98 s.
    assert_eq!(seconds.len(), 4);
    assert!(
        seconds.iter().all(|it| (Some(3.2)..Some(3.8)).contains(it)),
        "{seconds:?}"
    );
    assert!(read("token.svg").contains("ringwright, patient"));
}

#[test]
fn the_answer_comes_first_and_fits_one_screen_with_the_warnings_of_check() {
    let (_, out, ..) = convergence(REPORT, "--conf my.conf");
    assert!(out.starts_with("When a node loses power"), "{out}");
    assert!(out.lines().count() <= 24, "{out}");
    for said in [
        "corosync 3.1.7 is assumed",
        "`ringwright check` warns: `two_node` with 3 nodes",
        "A new `token` needs a restart",
    ] {
        assert!(unwrapped(&out).contains(said), "`{said}` is not in {out}");
    }
}

/// Returns a corosync.conf for `nodes` nodes, with these further lines in the section `totem`.
fn conf_with(nodes: u32, totem: &str) -> String {
    let conf = default_conf(nodes, [192, 0, 2, 1].into());
    format!("{conf}totem {{\n{totem}\n}}\n")
}

#[test]
fn the_option_chooses_the_defaults_of_a_version() {
    let args = "--conf my.conf --faults kill --token none --details --corosync 2.4.5";
    let (_, out, err, _) = convergence(&conf_with(3, "secauth: off"), args);
    for said in ["corosync 2.4.5 is assumed", "a token timeout of 1.65 s"] {
        assert!(
            unwrapped(&out).contains(said),
            "`{said}` is not in {out}{err}"
        );
    }
}

#[test]
fn only_keys_whose_values_are_not_simulated_are_named() {
    let links = "interface {\nknet_transport: udp\nknet_ping_precision: 9\n}";
    let conf = conf_with(2, links)
        + "quorum {\ndevice {\nmodel: net\nnet {\nhost: arbiter\nalgorithm: lms\n}\n\
           heuristics {\nmode: on\n}\n}\n}\n";
    let (_, out, ..) = convergence(&conf, "--conf my.conf --faults kill --token none");
    let said = "ignores `quorum.device.heuristics`, `totem.interface.knet_ping_precision`.";
    assert!(unwrapped(&out).contains(said), "{out}");
}

#[test]
fn a_file_with_timers_is_not_measured_as_fast() {
    let conf = REPORT.replace("version: 2", "version: 2\n token: 5000");
    let (_, out, ..) = convergence(&conf, "--conf my.conf --faults kill --token none --details");
    let text = unwrapped(&out);
    assert!(
        text.contains("ringwright is patient") && !text.contains("fast"),
        "{out}"
    );
    assert!(text.contains("a token timeout of 5.65 s"), "{out}");
}

#[test]
fn what_a_median_would_hide_is_said() {
    let plain = REPORT.replace("two_node: 1", "");
    for (conf, args, said) in [
        (
            plain.replace("nodeid: 1", "nodeid: 1\n quorum_votes: 5"),
            "--faults kill --seeds 12",
            "no quorum for an unlimited time in",
        ),
        (
            REPORT.replace("two_node: 1", "expected_votes: 9"),
            "--faults kill --seeds 1",
            "never had quorum",
        ),
        (
            plain,
            "--faults kill --seeds 1 --loss 100",
            "broke the ring even before the fault",
        ),
    ] {
        let (_, out, err, _) = convergence(&conf, &format!("--conf my.conf --token none {args}"));
        assert!(unwrapped(&out).contains(said), "{out}{err}");
    }
}

#[test]
fn quorum_options_that_are_not_simulated_are_named() {
    let conf = REPORT.replace("two_node: 1", "allow_downscale: 1");
    let args = "--conf my.conf --token none --faults kill --seeds 1";
    let (status, out, err, dir) = convergence(&conf, args);
    assert_eq!(status, 0, "{out}{err}");
    assert!(out.contains("ignores `quorum.allow_downscale`"), "{out}");
    let said = "my.conf: quorum.allow_downscale is ignored by the simulated corosync";
    for (command, args) in [
        (
            "sim",
            &["run", "together", "--as", "3.1.7", "--conf", "my.conf"][..],
        ),
        ("explain", &["my.conf", "--seeds", "1"]),
    ] {
        let (_, out, err) = run(PROGRAM, command, dir.path(), args, b"");
        assert!(err.contains(said) && !out.is_empty(), "{command}: {err}");
    }
}

#[test]
fn the_same_options_give_the_same_figures() {
    let args = "--nodes 4 --faults heal --loss 5 --token none --jobs 2";
    let [one, other] = [(); 2].map(|()| convergence("", args).1);
    assert!(one.contains("5 % loss"), "{one}");
    assert_eq!(one, other);
}

#[test]
fn a_file_without_a_cluster_is_refused() {
    for (conf, args) in [
        ("totem {\n", "--conf my.conf"),
        ("", "--conf my.conf"),
        ("", "--conf missing.conf"),
    ] {
        let (status, out, err, _) = convergence(conf, args);
        assert_eq!((status, out.as_str()), (2, ""), "{err}");
        assert!(err.contains(".conf"), "{err}");
    }
}

#[test]
fn invalid_options_are_rejected() {
    for args in [
        "convergence --nodes 1",
        "convergence --nodes 385",
        "convergence --faults flood",
        "convergence --loss 101",
        "convergence --seeds 0",
        "convergence --conf my.conf --nodes 5",
        "lab --nodes 1",
        "throughput --sizes 0",
        "throughput --sizes 2000000",
    ] {
        let args: Vec<&str> = args.split(' ').collect();
        let (status, out, err) = run(PROGRAM, "bench", Path::new("/"), &args, b"");
        assert_eq!((status, out.as_str()), (1, ""), "{args:?}: {err}");
    }
}

#[test]
fn a_file_for_corosync_2_is_simulated_and_its_consensus_follows_the_token() {
    let conf = format!(
        "{REPORT}\ntotem {{\n token: 30000\n consensus: 36780\n secauth: on\n crypto_cipher: aes256\n crypto_hash: sha1\n}}\n"
    );
    let (_, out, err, _) = convergence(&conf, "--conf my.conf --faults cut --token 1000 --details");
    let text = unwrapped(&out);
    for said in [
        "only corosync is simulated; corosync 2.4.3 is assumed, because 3.1.7 refuses the file",
        "unchanged corosync 6",
        "1000 corosync 3.",
    ] {
        assert!(text.contains(said), "`{said}` is not in {out}{err}");
    }
}

/// Asks for timers, with three logs of 100 days in which n1 has had stalls of 6 s and 20 s. Returns
/// the exit status and the text.
fn timers(args: &str) -> (i32, String) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let stall = |ms| {
        format!(
            "[MAIN  ] Corosync main process was not scheduled for {ms}.0 ms (threshold is 2920.0000 ms)."
        )
    };
    for host in ["n1", "n2", "n3"] {
        let members = || "[QUORUM] Members[3]: 1 2 3".to_owned();
        let repeated =
            "[TOTEM ] Process pause detected for 19900 ms, flushing membership messages."
                .to_owned();
        let lines = [
            ("Mar 01", members()),
            ("Apr 01", stall(6000)),
            ("May 01", stall(20_000)),
            ("May 01", repeated),
            ("Jun 09", members()),
        ];
        let own = lines
            .iter()
            .filter(|(_, text)| host == "n1" || text.contains("Members"));
        let log: Vec<_> = own
            .map(|(day, text)| format!("{day} 10:00:00 {host} corosync[7]:   {text}\n"))
            .collect();
        fs::write(dir.path().join(format!("{host}.log")), log.concat())
            .expect("a writable directory");
    }
    let args: Vec<_> = ["timers"].into_iter().chain(args.split(' ')).collect();
    let (status, out, err) = run(PROGRAM, "bench", dir.path(), &args, b"");
    assert!(out.lines().all(|line| line.chars().count() <= 100), "{out}");
    (status, unwrapped(&(out + &err)))
}

#[test]
fn timers_survive_as_many_logged_stalls_as_the_goal_needs() {
    for (goal, status, said, tokens) in [
        (
            "1year",
            3,
            "it only supports one false exclusion in 27.1 days",
            12_000..20_000,
        ),
        (
            "15days",
            0,
            "The timers survive at least 6.00 s",
            3500..6000,
        ),
    ] {
        let (ended, text) = timers(&format!(". --goal {goal}"));
        assert!(
            ended == status
                && text.contains(said)
                && text.contains("2 stalls on 3 hosts, in 300 days"),
            "{text}"
        );
        let token = text
            .split(' ')
            .skip_while(|it| *it != "token:")
            .nth(1)
            .and_then(|it| it.parse::<u32>().ok());
        assert!(token.is_some_and(|it| tokens.contains(&it)), "{text}");
    }
}

/// Returns the advice for a file, and for a log of these lines and one stall. Times are in ms.
fn advice(conf: &str, lines: &str, stall: u32, threshold: u32) -> String {
    let dir = tempfile::tempdir().expect("a temporary directory");
    fs::write(dir.path().join("my.conf"), conf).expect("a writable directory");
    let stall = format!(
        "Corosync main process was not scheduled for {stall}.0 ms (threshold is {threshold}.0 ms)."
    );
    let lines = lines.lines().chain([&*stall]);
    let log = lines.map(|text| format!("Aug  1 14:16:37 n1 corosync[7]:  [MAIN  ] {text}\n"));
    let (args, log) = (
        ["timers", "--conf", "my.conf", "-"],
        log.collect::<String>(),
    );
    let (_, out, err) = run(PROGRAM, "bench", dir.path(), &args, log.as_bytes());
    assert!(out.lines().count() <= 24, "{out}");
    unwrapped(&(out + &err))
}

#[test]
fn the_log_shows_the_version_and_so_the_default_of_token() {
    let udpu = "transport: udpu\nsecauth: off";
    let start = "Corosync Cluster Engine ('2.4.5'): started and ready to provide service.";
    for (totem, lines, threshold, version) in [
        (udpu, "", 1320, "2.4.3"),
        (udpu, "", 800, "2.3.3"),
        (udpu, start, 1320, "2.4.5"),
        ("transport: knet", "", 1320, "3.0.0"),
    ] {
        let text = advice(&conf_with(3, totem), lines, 5200, threshold);
        let assumed = format!("corosync {version} is assumed");
        for said in [
            "set these timers",
            "`token` is 1000",
            "Restart corosync",
            &assumed,
        ] {
            assert!(text.contains(said), "`{said}` is not in {text}");
        }
    }
}

#[test]
fn timeouts_that_outlast_a_watchdog_lower_the_coefficient_if_the_stalls_allow_it() {
    // These three nodes have the token timeout of 32 nodes with the defaults.
    let conf = conf_with(3, "transport: udpu\ntoken_coefficient: 19500");
    let text = advice(&conf, "", 19_100, 18_000);
    let mut words = text
        .split(' ')
        .skip_while(|word| *word != "token_coefficient:");
    let coefficient = words.nth(1).and_then(|word| word.parse::<u32>().ok());
    assert!((Some(6000)..Some(17_500)).contains(&coefficient), "{text}");
    let text = advice(&conf, "", 41_000, 18_000);
    assert!(text.contains("too long for a watchdog of 60 s"), "{text}");
    assert!(!text.contains("token_coefficient:"), "{text}");
}

#[test]
fn a_short_measurement_is_called_too_short() {
    let (status, text) = timers("--measure 1s");
    assert!(
        status == 3
            && text.starts_with("To survive the stalls so far")
            && text.contains("The evidence is too short"),
        "{text}"
    );
}

#[test]
fn years_count_and_doubtful_logs_lower_no_timer() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let ask = |threshold: u32| {
        let stall = format!(
            "[MAIN  ] Corosync main process was not scheduled for 3000.0 ms (threshold is {threshold}.0000 ms)."
        );
        let lines = [1970, 2021, 2024, 2026]
            .map(|year| format!("{year}-03-01T01:00:00+0100 n1 corosync[7]:   {stall}\n"));
        let (status, out, err) = run(
            PROGRAM,
            "bench",
            dir.path(),
            &["timers", "-", "--goal", "1day"],
            lines.concat().as_bytes(),
        );
        (status, unwrapped(&(out + &err)))
    };
    let (status, text) = ask(2920);
    assert_eq!(status, 3, "{text}");
    for said in [
        "4 stalls on 1 host, in 5 years",
        "token: 3000",
        "but the cluster has 3",
    ] {
        assert!(text.contains(said), "`{said}` is not in {text}");
    }
    let (status, text) = ask(24_000);
    assert!(
        status == 2 && text.contains("token timeout of 30.0 s"),
        "{text}"
    );
}

#[test]
fn the_output_of_grep_keeps_its_hosts_and_times() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let lines = ["a.log:Mar 01", "a.log.1:Mar 03", "b.log:17:Mar 01"].map(|start| {
        format!("{start} 10:00:00 notice  [MAIN  ] Corosync main process was not scheduled for 3000.0 ms (threshold is 2920.0000 ms).\n")
    });
    let (_, out, _) = run(
        PROGRAM,
        "bench",
        dir.path(),
        &["timers", "-"],
        lines.concat().as_bytes(),
    );
    assert!(
        unwrapped(&out).contains("3 stalls on 2 hosts, in 2 days"),
        "{out}"
    );
}

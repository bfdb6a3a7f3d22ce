//! Runs `ringwright sim`, and checks its output, exit status and files.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use ringwright_sims::script::COMMANDS;
use serde_json::Value;

/// Status, standard output, standard error.
type Ended = (i32, String, String);

fn command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"));
    command
        .arg("sim")
        .args(args)
        .current_dir(configurations())
        .stdin(Stdio::null());
    for variable in ["SLURM_ARRAY_TASK_ID", "JOB_COMPLETION_INDEX"] {
        command.env_remove(variable);
    }
    command
}

fn ended(output: Output) -> Ended {
    let text = |bytes| String::from_utf8(bytes).expect("text");
    let status = output.status.code().expect("no signal");
    (status, text(output.stdout), text(output.stderr))
}

fn sim(args: &[&str]) -> Ended {
    ended(command(args).output().expect("the command"))
}

/// Returns the output of a run that succeeds as expected.
fn good(args: &[&str]) -> String {
    let (status, out, err) = sim(args);
    assert_eq!((status, err.as_str()), (0, ""), "{args:?}: {out}");
    out
}

/// Returns the error message of a refused command.
fn refused(args: &[&str], status: i32) -> String {
    let (found, out, err) = sim(args);
    assert_eq!((found, out.as_str()), (status, ""), "{args:?}: {err}");
    err
}

fn configurations() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../conf/tests/data")
}

#[test]
fn every_scenario_is_listed_once() {
    let table = good(&["list"]);
    let json = good(&["list", "--json"]);
    let scenarios: Vec<Value> = json
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    assert!(scenarios.len() >= 17, "{json}");
    for scenario in &scenarios {
        let name = scenario["name"].as_str().expect("a name");
        let rows = table
            .lines()
            .take_while(|line| !line.is_empty())
            .filter(|line| line.split(' ').next() == Some(name));
        assert_eq!(rows.count(), 1, "{name} in {table}");
        assert!(
            !scenario["implementations"]
                .as_array()
                .expect("a list")
                .is_empty()
        );
    }
    assert!(
        table.lines().all(|line| line.chars().count() <= 125),
        "{table}"
    );
}

#[test]
fn run_shows_events_and_final_state() {
    let out = good(&["run", "gap-alone", "--as", "2.4.3", "--seed", "3"]);
    insta::assert_snapshot!("gap", out);
    assert_eq!(
        out,
        good(&["run", "gap-alone", "--as", "2.4.3", "--seed", "0x3"])
    );
}

#[test]
fn master1_shows_the_split_and_what_prevents_it() {
    insta::assert_snapshot!("master1", good(&["run", "master1"]));
}

#[test]
fn a_run_with_a_split_brain_says_so_at_its_end() {
    let out = good(&["run", "master1", "--seed", "0"]);
    insta::assert_snapshot!("master1-split-brain", out);
}

#[test]
fn split_brain_is_marked_where_it_begins() {
    let out = good(&["run", "cut", "--as", "3.1.7"]);
    insta::assert_snapshot!("cut", out);
    let without = good(&["run", "cut", "--as", "3.1.7", "--without", "two_node"]);
    assert!(!without.contains('⚠'), "{without}");
}

#[test]
fn replay_line_reproduces_run() {
    for args in [
        &[
            "run",
            "twin",
            "--as",
            "3.1.7",
            "--seed",
            "5",
            "--without",
            "two_node",
        ][..],
        &["run", "random", "--seed", "77", "--nodes", "4"],
        &[
            "run",
            "--script",
            "0s start 1; 0s start 2; 4s cut 1 <> 2",
            "--conf",
            "report.conf",
            "--until",
            "9.5",
        ],
    ] {
        let out = good(args);
        let line = out
            .lines()
            .find_map(|line| line.strip_prefix("Replay  "))
            .expect("a line");
        let words = shell_words(line.strip_prefix("ringwright sim ").expect("the command"));
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        assert_eq!(good(&words), out, "{line}");
    }
}

#[test]
fn replay_line_contains_script_from_stdin() {
    let mut child = command(&["run", "--script", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command");
    let mut input = child.stdin.take().expect("its input");
    input
        .write_all(b"0s start 1 # one\n0s start 2\n")
        .expect("a reader");
    drop(input);
    let (_, out, _) = ended(child.wait_with_output().expect("an end"));
    assert!(
        out.contains("Replay  ringwright sim run --script '0s start 1; 0s start 2' "),
        "{out}"
    );
}

#[test]
fn every_command_is_explained_with_an_example() {
    let out = good(&["commands"]);
    assert!(out.contains("\ncut NODES >|<> NODES\n"), "{out}");
    assert_eq!(out.matches("    Example: ").count(), COMMANDS.len());
    let err = refused(&["run"], 1);
    assert!(err.contains("--script"), "{err}");
}

#[test]
fn all_nodes_are_abbreviated() {
    let script = "0s start 1; 1s cut 1,2,3 <> 1,2,3; 2s cut 1 > 2,3";
    let out = good(&["run", "--script", script]);
    assert!(out.contains("from all to all: nothing"), "{out}");
    assert!(out.contains("to master2 and master3: nothing"), "{out}");
}

/// Splits a line that only uses single quotes.
fn shell_words(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    for (index, part) in line.split('\'').enumerate() {
        if index % 2 == 1 {
            words.last_mut().expect("a word").push_str(part);
            continue;
        }
        let mut pieces = part.split(' ');
        words
            .last_mut()
            .expect("a word")
            .push_str(pieces.next().unwrap_or_default());
        words.extend(pieces.map(str::to_owned));
    }
    words
}

#[test]
fn json_timeline_contains_both_holders() {
    let json: Value =
        serde_json::from_str(&good(&["run", "cut", "--as", "2.4.3", "--json"])).expect("JSON");
    assert_eq!(json["until"], 25_000_000);
    let holds_at = |at: u64| {
        let lanes = json["lanes"].as_array().expect("lanes");
        let holds = |lane: &&Value| {
            let mut spans = lane["spans"].as_array().expect("spans").iter();
            spans.any(|span| {
                span["from"].as_u64() <= Some(at)
                    && span["to"].as_u64() > Some(at)
                    && span["floating"] == true
            })
        };
        lanes.iter().filter(holds).count()
    };
    assert_eq!((holds_at(9_000_000), holds_at(17_000_000)), (1, 2));
}

#[test]
fn unknown_names_get_suggestions() {
    assert!(refused(&["run", "pausa"], 1).contains("similar: pause"));
    assert!(refused(&["run", "gap"], 1).contains("`gap` may be any of gap-alone, gap-long"));
    let implementation = refused(&["run", "gap-long", "--as", "2.4.3"], 1);
    assert!(
        implementation
            .contains("gap-long doesn't support 2.4.3; its implementations are 3.1.7, ringwright"),
        "{implementation}"
    );
    assert!(
        refused(&["run", "together", "--as", "9"], 1)
            .contains("must be one of corosync-2.3.3, corosync-2.4.3, corosync-3.1.7, ringwright")
    );
}

#[test]
fn unwritable_file_is_reported_before_sweep() {
    for flag in ["--html", "--out"] {
        let args = [
            "sweep",
            "together",
            "--seeds",
            "0..1000000000",
            flag,
            "/nowhere/file",
        ];
        assert!(refused(&args, 2).contains("/nowhere/file: No such file"));
    }
}

#[test]
fn script_errors_are_shown_with_position() {
    let err = refused(&["run", "--script", "0s start 1\n1s  flap 2"], 2);
    assert!(err.contains("script:2:5: expected a command"), "{err}");
    assert!(err.contains("  1s  flap 2\n      ^"), "{err}");
    let err = refused(&["run", "--script", "0s start 1; 1s crash 9"], 1);
    assert!(
        err.contains("`crash 9` mentions node 9; the machines are 1, 2 and 3"),
        "{err}"
    );
    let err = refused(&["run", "--script", "0s file 1 other.conf"], 1);
    assert!(err.contains("--file other.conf=FILE"), "{err}");
    let err = refused(&["run", "--script", "no-such-file"], 2);
    assert!(err.contains("no-such-file: No such file"), "{err}");
    let err = refused(&["run", "--script", "9s start 1", "--until", "3"], 1);
    assert!(err.contains("before the last command"), "{err}");
    for wrong in [
        &["run"][..],
        &["run", "together", "--script", "0s start 1"],
        &["run", "together", "--until", "3"],
        &["run", "together", "--nodes", "3"],
        &["run", "random", "--conf", "report.conf"],
        &["run", "together", "--without", "no_such_key"],
        &[
            "run",
            "lists-itself",
            "--conf",
            "report.conf",
            "--without",
            "broadcast",
        ],
        &["sweep", "together", "--seeds", "5..5"],
        &["sweep", "together", "--seeds", "0..5", "--shard", "3/2"],
        &["sweep", "together", "--seeds", "0..5", "--shard", "auto"],
    ] {
        refused(wrong, 1);
    }
}

#[test]
fn script_runs_on_custom_files() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let put = |name: &str, text: &str| {
        let path = dir.path().join(name);
        fs::write(&path, text).expect("a writable directory");
        path.to_string_lossy().into_owned()
    };
    let report = fs::read_to_string(configurations().join("report.conf")).expect("a file");
    let whole = put("all.conf", &report);
    let other = put(
        "port.conf",
        &report.replace("mcastport: 5405", "mcastport: 5407"),
    );
    let script = put(
        "story",
        "0s start 1; 0s start 2; 0s start 3\n10s file 1 other; 10s restart 1 # another port\n",
    );
    let file = format!("other={other}");
    let args = [
        "run", "--script", &script, "--conf", &whole, "--file", &file, "--as", "3.1.7",
    ];
    let out = good(&args);
    assert!(
        out.contains("At the end: 1 alone (no quorum), 2 and 3 together (quorate)"),
        "{out}"
    );
    let single = format!("1={other}");
    let args = [
        "run", "together", "--conf", &whole, "--conf", &single, "--as", "3.1.7", "--seed", "1",
    ];
    let out = good(&args);
    assert!(
        out.contains("At the end: 1 alone (no quorum), 2 and 3 together (no quorum)"),
        "{out}"
    );
    assert!(out.contains("\nNo split brain, and"), "{out}");
}

#[test]
fn scenario_runs_on_nodes_of_any_file() {
    let report = fs::read_to_string(configurations().join("report.conf")).expect("a file");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let on = |text: &str| {
        let path = dir.path().join("own.conf");
        fs::write(&path, text).expect("a writable directory");
        let path = path.to_string_lossy().into_owned();
        sim(&["run", "cut-at-start", "--as", "3.1.7", "--conf", &path])
    };
    let mut other = report.clone();
    for (id, new) in [(1, 30), (2, 10), (3, 20)] {
        other = other.replace(&format!("nodeid: {id}\n"), &format!("nodeid: {new}\n"));
    }
    let (status, out, err) = on(&other);
    assert_eq!((status, err.as_str()), (0, ""), "{out}");
    assert!(
        out.contains("primary    ring 1e.5 of {30}\n"),
        "the first of the list is cut off: {out}"
    );
    assert!(out.contains("from primary to secondary and terciary: nothing"));
    let more = "  node {\n    ring0_addr: 192.168.56.5\n    nodeid: 4\n  }\n";
    let (status, out, _) = on(&report.replacen("nodelist {\n", &format!("nodelist {{\n{more}"), 1));
    assert_eq!(status, 0);
    assert!(
        out.contains("to primary, secondary and terciary: nothing"),
        "{out}"
    );
    let end = report.rfind("  node {").expect("a node");
    let (status, out, _) = on(&format!("{}}}\n", &report[..end]));
    assert!(
        status == 0 && out.contains("from primary to secondary: nothing"),
        "{out}"
    );
    let end = report[..end].rfind("  node {").expect("a node");
    let (status, _, err) = on(&format!("{}}}\n", &report[..end]));
    assert!(
        status == 1
            && err.contains("cut-at-start needs at least 2 nodes; this corosync.conf has 1 node"),
        "{err}"
    );
}

#[test]
fn errors_in_files_are_shown_with_position() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let refusal = |text: &str| {
        let path = dir.path().join("own.conf");
        fs::write(&path, text).expect("a writable directory");
        let path = path.to_string_lossy().into_owned();
        refused(&["run", "cut", "--conf", &path], 2)
    };
    let broken = refusal("totem {\n version: 2\n");
    assert!(
        broken.contains("own.conf:1:1: error: section `totem` is never closed"),
        "{broken}"
    );
    let empty = refusal("");
    assert!(empty.contains("own.conf"), "{empty}");
}

#[test]
fn commands_without_effect_are_reported() {
    let script = "0s start 1; 5s start 1; 6s crash 3; 7s resume 1";
    let out = good(&["run", "--script", script]);
    assert_eq!(out.matches("master1 is started").count(), 1, "{out}");
    for vain in [
        "master1 should start, but is already running",
        "master3 should be killed, but has no running daemon",
        "master1 should resume, but was not paused",
    ] {
        assert!(out.contains(vain), "{out}");
    }
}

/// A sweep with two outcomes.
const SWEEP: [&str; 6] = ["sweep", "gap-alone", "--as", "2.4.3", "--seeds", "100..221"];

#[test]
fn sweep_counts_outcomes() {
    insta::assert_snapshot!("sweep", good(&SWEEP));
}

/// After the repair, all nodes are in one ring, whatever happened before.
#[test]
fn outcomes_are_counted_before_repair() {
    let out = good(&["sweep", "late-address", "--as", "3.1.7", "--seeds", "0..20"]);
    assert!(
        out.contains("Outcome at 19.999 s, just before the repair ")
            && out.contains("\n1 dead, 2 and 3 together (no quorum)  "),
        "{out}"
    );
    let out = good(&["sweep", "pause", "--as", "3.1.7", "--seeds", "0..20"]);
    assert!(
        out.contains("Outcome just before the repair ")
            && out.contains("\n1 showing 1, 2 and 3 (quorate), 2 and 3 together (quorate)  "),
        "the pause ends at another time for each seed: {out}"
    );
}

#[test]
fn outcomes_are_counted_at_requested_time() {
    let out = good(&[
        "sweep", "cut", "--as", "3.1.7", "--seeds", "0..5", "--at", "19",
    ]);
    assert!(
        out.contains("Outcome at 19.000 s")
            && out.contains("1 alone (quorate), 2 and 3 together (quorate)"),
        "{out}"
    );
    let late = refused(&["sweep", "cut", "--seeds", "0..5", "--at", "99"], 1);
    assert!(late.contains("runs end after 25.000 s"), "{late}");
}

#[test]
fn number_of_threads_changes_no_result() {
    let with = |jobs: &str| {
        let mut args = SWEEP.to_vec();
        args.extend(["--jobs", jobs, "--json"]);
        good(&args)
    };
    assert_eq!(with("1"), with("5"));
}

fn part(dir: &Path, shard: &str, name: &str, more: &[&str]) -> String {
    let path = dir.join(name).to_string_lossy().into_owned();
    let mut args = SWEEP.to_vec();
    args.extend(["--shard", shard, "--out", &path]);
    args.extend(more);
    good(&args);
    path
}

#[test]
fn merged_parts_equal_whole_sweep() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let part = |shard: &str, name: &str| part(dir.path(), shard, name, &[]);
    let (one, two, three) = (part("1/3", "1"), part("2/3", "2"), part("3/3", "3"));
    let merge = ["merge", &three, &one, &two];
    assert_eq!(good(&merge), good(&SWEEP));
    let mut json = SWEEP.to_vec();
    json.push("--json");
    let merged = [&merge[..], &["--json"]].concat();
    assert_eq!(good(&merged), good(&json));
    let written = |args: &[&str], name: &str| {
        let path = dir.path().join(name);
        let path = path.to_string_lossy().into_owned();
        let args = [args, &["--html", &path]].concat();
        good(&args);
        fs::read_to_string(path).expect("a page")
    };
    assert_eq!(
        written(&merge, "merged.html"),
        written(&SWEEP, "whole.html")
    );
}

#[test]
fn mismatched_parts_are_rejected() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path();
    let (one, two) = (part(path, "1/3", "1", &[]), part(path, "2/3", "2", &[]));
    let again = part(path, "1/3", "again", &[]);
    let without = part(path, "3/3", "without", &["--without", "two_node"]);
    let quarter = part(path, "4/4", "quarter", &[]);
    let err = |files: &[&str]| refused(&[&["merge"], files].concat(), 2);
    assert!(err(&[&one, &two]).contains("missing of 3 parts: 3"));
    assert!(err(&[&one, &two, &again]).contains("are both part 1 of 3"));
    assert!(err(&[&one, &two, &without]).contains("options or files differ"));
    assert!(err(&[&one, &quarter]).contains("numbers of parts differ: 3 and 4"));
    let changed = |from: &str, to: &str| {
        let text = fs::read_to_string(&two).expect("a part");
        assert!(text.contains(from), "{text}");
        let path = path.join("changed").to_string_lossy().into_owned();
        fs::write(&path, text.replacen(from, to, 1)).expect("a writable directory");
        err(&[&one, &path])
    };
    assert!(changed("\"end\":221", "\"end\":321").contains("seeds differ: 100..221 and 100..321"));
    assert!(changed("gap-alone", "together").contains("scenarios differ: gap-alone and together"));
    assert!(
        changed(
            "\"implementation\":\"2.4.3\"",
            "\"implementation\":\"2.3.3\""
        )
        .contains("implementations differ")
    );
    assert!(changed("\"ringwright\":\"", "\"ringwright\":\"9").contains("versions differ"));
    assert!(changed("\"format\":1", "\"format\":2").contains("of this version"));
    assert!(changed("{", "").contains("not a sweep result"));
    let short = fs::read_to_string(&two)
        .expect("a part")
        .replacen("\"runs\":40", "\"runs\":39", 1);
    let path = path.join("short").to_string_lossy().into_owned();
    fs::write(&path, short).expect("a writable directory");
    let third = part(dir.path(), "3/3", "3", &[]);
    assert!(err(&[&one, &path, &third]).contains("39 runs, but seeds 140..180"));
}

#[test]
fn job_array_determines_part() {
    let with = |variables: &[(&str, &str)], shard: &str| {
        let mut command = command(&SWEEP);
        command.args(["--shard", shard, "--json"]);
        command.envs(variables.iter().copied());
        let (status, out, err) = ended(command.output().expect("the command"));
        assert_eq!(status, 0, "{err}");
        out
    };
    let slurm = |[min, max, count]: [&'static str; 3]| {
        [
            ("SLURM_ARRAY_TASK_ID", "2"),
            ("SLURM_ARRAY_TASK_MIN", min),
            ("SLURM_ARRAY_TASK_MAX", max),
            ("SLURM_ARRAY_TASK_COUNT", count),
        ]
    };
    let second = with(&[], "2/3");
    assert_eq!(with(&slurm(["1", "3", "3"]), "auto"), second);
    let again = slurm(["2", "2", "1"]);
    assert_eq!(with(&again, "auto/3"), second);
    let mut alone = command(&SWEEP);
    alone.args(["--shard", "auto"]).envs(again);
    let (status, out, err) = ended(alone.output().expect("the command"));
    assert_eq!((status, out.as_str()), (1, ""), "a task that is run again");
    assert!(err.contains("use auto/N"), "{err}");
    assert_eq!(with(&[("JOB_COMPLETION_INDEX", "1")], "auto/3"), second);
}

#[test]
fn random_schedules_can_be_swept() {
    let out = good(&["sweep", "random", "--seeds", "0..20", "--nodes", "3"]);
    assert!(out.contains("20 runs, all as expected"), "{out}");
}

#[test]
#[cfg(target_os = "linux")]
fn interrupted_sweep_shows_partial_results() {
    use nix::sys::signal::{Signal, kill};
    use nix::unistd::Pid;

    let dir = tempfile::tempdir().expect("a temporary directory");
    let written = dir.path().join("part.json");
    let mut child = command(&["sweep", "gap-alone", "--seeds", "0..1000000000", "--out"])
        .arg(&written)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command");
    let id = child.id();
    // Wait until it handles SIGINT, according to the kernel's table of its signals.
    let listens = || {
        let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
        let caught = caught.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
        caught.is_some_and(|mask| mask & 0b10 != 0)
    };
    while !listens() {
        let ended = child.try_wait().expect("its state");
        assert_eq!(ended, None, "it ended by itself");
        std::thread::yield_now();
    }
    kill(Pid::from_raw(id.cast_signed()), Signal::SIGINT).expect("it runs");
    let (status, out, err) = ended(child.wait_with_output().expect("an end"));
    assert_eq!(status, 130, "{err}");
    assert!(out.contains("Outcome"), "{out}");
    assert!(
        err.contains("interrupted after") && err.contains("of 1000000000 seeds"),
        "{err}"
    );
    assert!(!written.exists(), "nothing was written");
}

#[test]
fn svg_is_self_contained() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("cut.svg");
    good(&[
        "run",
        "cut",
        "--as",
        "2.4.3",
        "--svg",
        &path.to_string_lossy(),
    ]);
    let svg = fs::read_to_string(&path).expect("a picture");
    assert!(
        svg.starts_with("<svg xmlns=\"http://www.w3.org/2000/svg\""),
        "{svg}"
    );
    assert!(
        svg.contains("floating address on master1 and master2 at once")
            || svg.contains("master1 and master2"),
        "{svg}"
    );
    assert!(!svg.contains("var(--"), "every colour is written out");
    let err = refused_to_write(&["run", "together", "--svg", "/no/such/directory/x.svg"]);
    assert!(
        err.contains("/no/such/directory/x.svg: No such file"),
        "{err}"
    );
}

fn refused_to_write(args: &[&str]) -> String {
    let (status, _, err) = sim(args);
    assert_eq!(status, 2, "{err}");
    err
}

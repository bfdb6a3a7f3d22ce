//! Tests `ringwright check`: output, exit status and written files.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::{self, CommandOutput};

/// Runs `ringwright check` in the directory of configurations, which keeps the paths in its output
/// short.
fn check(args: &[&str]) -> CommandOutput {
    check_in(&configurations(), args, b"")
}

fn check_in(directory: &Path, args: &[&str], input: &[u8]) -> CommandOutput {
    support::run(
        env!("CARGO_BIN_EXE_ringwright"),
        "check",
        directory,
        args,
        input,
    )
}

fn configurations() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../conf/tests/data")
}

fn report() -> Vec<u8> {
    fs::read(configurations().join("report.conf")).unwrap()
}

#[test]
fn findings_fit_a_terminal_errors_first() {
    let (status, out, err) = check(&["report.conf"]);
    assert_eq!((status, err.as_str()), (1, ""));
    insta::assert_snapshot!("report", out);
    let (findings, summary) = out.trim_end().rsplit_once('\n').unwrap();
    assert!(findings.starts_with("report.conf:15:17: error: "), "{out}");
    assert!(
        findings
            .lines()
            .all(|line| line.len() <= 118 || line.starts_with("report.conf: 3 nodes")),
        "{out}"
    );
    assert!(summary.starts_with("1 error, "), "{out}");
}

#[test]
fn verbose_findings_are_drawn_with_explanations() {
    let (status, out, err) = check(&["-v", "report.conf"]);
    assert_eq!((status, err.as_str()), (1, ""));
    insta::assert_snapshot!("report-drawn", out);
}

#[test]
fn options_unsupported_by_ringwright_are_listed() {
    let healthy = ["lint/healthy.conf", "--deny", "info"];
    let (status, out, _) = check(&healthy);
    assert_eq!(
        (status, out.as_str()),
        (
            0,
            "lint/healthy.conf: 3 nodes; corosync stops for up to 8.0 s when one is lost, and survives the loss of any one\n  \
             ringwright is fast: a host may pause for 0.1 s; with services, Pacemaker or a corosync node it is patient: 7.3 s\n  \
             to keep addresses while a firewall reloads, as with `ufw reload`, set `failure_detection: patient`\n\
             nothing found in 1 file\n"
        )
    );
    let sctp = "lint/newer-refuses/fault-c.conf";
    let (_, out, _) = check(&[sctp]);
    let expected =
        format!("ringwright does not support {sctp}: totem.interface.0.knet_transport: sctp");
    assert!(out.contains(&expected), "{out}");
    let (_, out, _) = check(&["--json", sctp]);
    let summary = out.lines().last().unwrap();
    let summary: Value = serde_json::from_str(summary).unwrap();
    let unsupported = &summary["summary"]["unsupported"][0];
    assert_eq!(unsupported["file"], sctp);
    assert!(
        unsupported["why"]
            .as_str()
            .is_some_and(|why| why.contains("sctp"))
    );
    assert!(
        !check(&["report.conf"])
            .1
            .contains("ringwright does not support")
    );
}

#[test]
fn differing_files_show_both_places() {
    let files = ["a", "b", "c"].map(|side| format!("lint/port-differs/fault-{side}.conf"));
    let allow = "--allow=no-quorum,no-fencing,udpu,unencrypted,interface-loss";
    let (status, out, _) = check(&["-v", allow, &files[0], &files[1], &files[2]]);
    assert_eq!(status, 1);
    insta::assert_snapshot!("port-differs", out);
}

#[test]
fn common_findings_are_merged() {
    let (_, out, _) = check(&["report-primary.conf", "report-terciary.conf"]);
    assert_eq!(out.matches("[two-node]").count(), 1);
    assert!(
        out.contains("report-primary.conf:15:17, report-terciary.conf:15:17: error: "),
        "{out}"
    );
    let (_, drawn, _) = check(&["-v", "report-primary.conf", "report-terciary.conf"]);
    assert_eq!(drawn.matches("error[two-node]").count(), 1);
    assert!(drawn.contains("report-terciary.conf:15:17"), "{drawn}");
    assert!(
        out.contains("1 error, 5 warnings, 4 infos in 2 files"),
        "{out}"
    );
}

#[test]
fn exit_statuses() {
    assert_eq!(check(&["lint/healthy.conf", "--deny", "info"]).0, 0);
    assert_eq!(check(&["report.conf"]).0, 1);
    assert_eq!(check(&["report.conf", "--allow", "two-node"]).0, 0);
    let warnings = ["report.conf", "--allow", "two-node", "--deny", "warnings"];
    assert_eq!(check(&warnings).0, 1);
    assert_eq!(
        check(&[
            "lint/two-node/clean.conf",
            "--deny=warning",
            "--allow=unencrypted"
        ])
        .0,
        0
    );
    assert_eq!(
        check(&["missing-brace.conf"]).0,
        1,
        "a finding, not an unusable file"
    );
    assert_eq!(check(&["no-such-file.conf"]).0, 2);
    for wrong in [
        [].as_slice(),
        &["report.conf", "--allow", "no-such-rule"],
        &["--explain", "no-such-rule"],
        &["report.conf", "--json", "--sarif"],
        &["report.conf", "--dry-run"],
    ] {
        let (status, out, err) = check(wrong);
        assert_eq!((status, out.as_str()), (1, ""), "{wrong:?}");
        assert!(err.contains("error: "), "{err}");
    }
}

#[test]
fn directories_and_standard_input_are_read() {
    let directory = tempfile::tempdir().unwrap();
    let (_, _, err) = check_in(directory.path(), &["."], b"");
    assert!(err.contains("no *.conf"), "{err}");
    fs::create_dir(directory.path().join("master1")).unwrap();
    for name in ["master1/corosync.conf", "b.conf", "notes.txt"] {
        fs::write(directory.path().join(name), report()).unwrap();
    }
    let (_, out, _) = check_in(directory.path(), &["."], b"");
    assert!(out.contains("in 2 files"), "{out}");
    let (_, out, _) = check_in(directory.path(), &["-"], &report());
    assert!(out.contains("<stdin>:15:17: "), "{out}");
}

#[test]
fn json_has_one_object_per_line_and_a_summary() {
    let (status, out, _) = check(&["--json", "report.conf"]);
    assert_eq!(status, 1);
    let objects: Vec<Value> = out
        .lines()
        .map(|line| serde_json::from_str(line).expect(line))
        .collect();
    let (summary, findings) = objects.split_last().unwrap();
    assert_eq!(summary["summary"]["errors"], 1);
    assert_eq!(summary["summary"]["fixable"], 5);
    let text = String::from_utf8(report()).unwrap();
    let two_node = findings
        .iter()
        .find(|found| found["rule"] == "two-node")
        .unwrap();
    assert_eq!(
        (&two_node["severity"], &two_node["fixable"]),
        (&"error".into(), &true.into())
    );
    let place = &two_node["places"][0];
    let byte = |key: &str| usize::try_from(place[key].as_u64().expect(key)).unwrap();
    assert_eq!(&text[byte("start")..byte("end")], "1");
    assert_eq!((byte("line"), byte("column")), (15, 17));
}

#[test]
fn sarif_output_is_valid() {
    let files = [
        "report-primary.conf",
        "report-terciary.conf",
        "lint/port-differs/fault-b.conf",
    ];
    let (status, out, _) = check(&[["--sarif"].as_slice(), &files].concat());
    assert_eq!(status, 1);
    let log: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(log["version"], "2.1.0");
    let run = &log["runs"][0];
    let driver = &run["tool"]["driver"];
    assert_eq!(driver["name"], "ringwright");
    let rules = driver["rules"].as_array().unwrap();
    for rule in rules {
        for text in ["shortDescription", "fullDescription", "help"] {
            assert!(rule[text]["text"].is_string(), "{rule}");
        }
    }
    let levels = ["error", "warning", "note"];
    let results = run["results"].as_array().unwrap();
    assert!(results.len() > 20, "{} results", results.len());
    for result in results {
        let index = usize::try_from(result["ruleIndex"].as_u64().unwrap()).unwrap();
        assert_eq!(rules[index]["id"], result["ruleId"]);
        assert!(levels.contains(&result["level"].as_str().unwrap()));
        assert!(!result["message"]["text"].as_str().unwrap().is_empty());
        let related = result["relatedLocations"].as_array();
        let locations = result["locations"].as_array().unwrap();
        for location in locations.iter().chain(related.into_iter().flatten()) {
            is_a_location(run, location);
        }
    }
    let with = |key: &str| {
        results
            .iter()
            .filter(|result| result[key].is_array())
            .count()
    };
    assert!(
        with("relatedLocations") > 0,
        "differences have related locations"
    );
    assert_eq!(with("fixes"), 11, "five in each of the report's files");
}

fn is_a_location(run: &Value, location: &Value) {
    let physical = &location["physicalLocation"];
    let artifact = &physical["artifactLocation"];
    let index = usize::try_from(artifact["index"].as_u64().unwrap()).unwrap();
    assert_eq!(run["artifacts"][index]["location"]["uri"], artifact["uri"]);
    let region = &physical["region"];
    for key in ["startLine", "startColumn", "endColumn"] {
        assert!(region[key].as_u64() >= Some(1), "{key} in {location}");
    }
}

#[test]
fn sarif_replacements_match_fix() {
    let (_, out, _) = check(&["--sarif", "report.conf"]);
    let log: Value = serde_json::from_str(&out).unwrap();
    let results = log["runs"][0]["results"].as_array().unwrap();
    let fixes = results
        .iter()
        .filter_map(|result| result["fixes"][0].as_object());
    let mut regions: Vec<(u64, u64, String)> = Vec::new();
    for fix in fixes {
        for one in fix["artifactChanges"][0]["replacements"]
            .as_array()
            .unwrap()
        {
            let region = &one["deletedRegion"];
            let number = |key: &str| region[key].as_u64().expect(key);
            let text = one["insertedContent"]["text"].as_str().unwrap_or_default();
            regions.push((number("byteOffset"), number("byteLength"), text.into()));
        }
    }
    regions.sort_unstable();
    let mut bytes = report();
    for (offset, length, text) in regions.into_iter().rev() {
        let offset = usize::try_from(offset).unwrap();
        let end = offset + usize::try_from(length).unwrap();
        bytes.splice(offset..end, text.into_bytes());
    }
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("corosync.conf");
    fs::write(&path, report()).unwrap();
    check_in(directory.path(), &["--fix", "--yes", "corosync.conf"], b"");
    assert_eq!(fs::read(&path).unwrap(), bytes);
}

#[test]
fn fixes_need_confirmation() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("corosync.conf");
    fs::write(&path, report()).unwrap();
    let run = |args: &[&str]| {
        check_in(
            directory.path(),
            &[args, &["corosync.conf"]].concat(),
            b"y\n",
        )
    };
    let (status, diff, _) = run(&["--fix", "--dry-run"]);
    assert_eq!(status, 1);
    insta::assert_snapshot!("diff", diff);
    let (status, out, err) = run(&["--fix"]);
    assert_eq!((status, out), (2, diff.clone()));
    assert!(err.contains("--yes"), "{err}");
    assert_eq!(fs::read(&path).unwrap(), report(), "nothing is written");

    let (status, out, _) = run(&["--fix", "--yes"]);
    assert_eq!(status, 0, "no error remains");
    assert!(
        out.starts_with(&diff) && out.contains("1 warning, 3 infos in 1 file; -v "),
        "{out}"
    );
    let (status, diff, _) = run(&["--fix", "--dry-run"]);
    assert_eq!((status, diff.as_str()), (0, ""));
}

#[test]
#[ignore = "needs patch"]
fn patch_accepts_the_diff() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("corosync.conf");
    // The fix removes the last line, which has no newline: an error-prone case for diffs.
    let text = [&report()[..], b"service {\n}"].concat();
    fs::write(&path, &text).unwrap();
    let (_, diff, _) = check_in(
        directory.path(),
        &["--fix", "--dry-run", "corosync.conf"],
        b"",
    );
    let mut child = Command::new("patch")
        .args(["--silent", "corosync.conf"])
        .current_dir(directory.path())
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    input.write_all(diff.as_bytes()).unwrap();
    drop(input);
    assert!(child.wait().unwrap().success());
    let patched = fs::read(&path).unwrap();
    fs::write(&path, &text).unwrap();
    check_in(directory.path(), &["--fix", "--yes", "corosync.conf"], b"");
    assert_eq!(fs::read(&path).unwrap(), patched);
    assert_ne!(patched, text);
}

#[test]
fn fix_keeps_modes_and_symlinks() {
    let directory = tempfile::tempdir().unwrap();
    let (real, link) = (
        directory.path().join("real.conf"),
        directory.path().join("corosync.conf"),
    );
    fs::write(&real, report()).unwrap();
    fs::set_permissions(&real, fs::Permissions::from_mode(0o640)).unwrap();
    symlink("real.conf", &link).unwrap();
    check_in(directory.path(), &["--fix", "--yes", "corosync.conf"], b"");
    assert!(link.is_symlink());
    assert_eq!(fs::metadata(&real).unwrap().mode() & 0o777, 0o640);
    assert_ne!(fs::read(&real).unwrap(), report());
    let files = fs::read_dir(directory.path()).unwrap().count();
    assert_eq!(files, 2, "no temporary file is left");
}

#[test]
fn a_byte_order_mark_is_shown_and_fixed() {
    let marked = ["\u{feff}".as_bytes(), &report()].concat();
    let here = configurations();
    let (_, out, _) = check_in(&here, &["-v", "-"], &marked);
    assert!(out.contains("1 | \u{fffd}    totem {"), "{out}");
    let (_, out, _) = check_in(&here, &["--sarif", "-"], &marked);
    let log: Value = serde_json::from_str(&out).unwrap();
    let results = log["runs"][0]["results"].as_array().unwrap();
    let mark = results
        .iter()
        .find(|one| one["ruleId"] == "byte-order-mark")
        .unwrap();
    let region = &mark["fixes"][0]["artifactChanges"][0]["replacements"][0]["deletedRegion"];
    let place = ["startLine", "startColumn", "endLine", "endColumn"].map(|key| &region[key]);
    assert_eq!(place, [1, 1, 1, 2]);
}

#[test]
fn allowed_findings_are_not_fixed() {
    let args = ["--fix", "--dry-run", "--allow", "two-node", "report.conf"];
    let (_, diff, _) = check(&args);
    assert!(!diff.contains("-      two_node"), "{diff}");
    assert!(diff.contains("-        broadcast"), "{diff}");
}

#[test]
fn fix_cannot_write_standard_input() {
    let here = configurations();
    let (status, diff, _) = check_in(&here, &["--fix", "--dry-run", "-"], &report());
    assert_eq!((status, diff.starts_with("--- <stdin>")), (1, true));
    let (status, _, err) = check_in(&here, &["--fix", "--yes", "-"], &report());
    assert_eq!((status, err.contains("cannot be written")), (2, true));
}

#[test]
fn local_checks_this_hosts_node_entry() {
    let directory = tempfile::tempdir().unwrap();
    let name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    let node = |name: &str, address: &str| {
        let text =
            format!("nodelist {{\n node {{\n  name: {name}\n  ring0_addr: {address}\n }}\n}}\n");
        fs::write(directory.path().join("corosync.conf"), text).unwrap();
        check_in(directory.path(), &["--local", "corosync.conf"], b"").1
    };
    // 192.0.2.0/24 is reserved for documentation.
    let out = node(name.trim(), "192.0.2.77");
    assert!(
        out.contains("error: 192.0.2.77 is on no interface"),
        "{out}"
    );
    let out = node("another-host", "192.0.2.77");
    assert!(out.contains("[not-listed]"), "{out}");
}

#[test]
fn every_rule_is_listed_and_explained() {
    let (_, list, _) = check(&["--list"]);
    assert!(list.lines().count() > 70, "{list}");
    for line in list.lines() {
        let name = line.split(' ').next().unwrap();
        let (status, out, _) = check(&["--explain", name]);
        assert!(
            status == 0 && out.contains(name) && out.contains("Remedy"),
            "{out}"
        );
    }
    insta::assert_snapshot!("two-node", check(&["--explain", "two-node"]).1);
}

#[test]
fn any_bytes_can_be_drawn() {
    let line = [
        b"# \xff\xc3 \x1b[31m".as_slice(),
        &"ü".repeat(300).into_bytes(),
        b"\n",
    ]
    .concat();
    let file = [&line[..], b"totem {\n tok\xff: \xfe\n \x1b]0;x\n}\n\0\n{"].concat();
    for args in [["-"].as_slice(), &["-v", "-"]] {
        let (status, out, _) = check_in(&configurations(), args, &file);
        assert_eq!(status, 1);
        assert!(
            !out.contains('\u{1b}'),
            "control sequences are escaped: {out:?}"
        );
        assert!(out.contains("line-too-long]"), "{out}");
    }
}

#[test]
fn duplicate_files_are_read_once() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.conf"), report()).unwrap();
    symlink("a.conf", directory.path().join("link.conf")).unwrap();
    let (_, out, _) = check_in(directory.path(), &["a.conf", "./a.conf", "link.conf"], b"");
    assert!(out.contains("in 1 file;"), "{out}");
    let (_, out, _) = check_in(directory.path(), &["-", "-"], &report());
    assert!(out.contains("in 1 file;"), "{out}");
}

#[test]
fn authkeys_next_to_the_files_are_compared() {
    let directory = tempfile::tempdir().unwrap();
    for (node, key) in [("m1", "one"), ("m2", "two")] {
        let node = directory.path().join(node);
        fs::create_dir(&node).unwrap();
        fs::write(node.join("corosync.conf"), report()).unwrap();
        fs::write(node.join("authkey"), key).unwrap();
    }
    let keys = |args: &[&str]| {
        let (_, out, _) = check_in(directory.path(), args, b"");
        out.matches("[key-differs]").count()
    };
    assert_eq!(keys(&["m1", "m2"]), 1);
    assert_eq!(keys(&["."]), 1);
    // corosync 3 does not use the key with udpu.
    assert_eq!(keys(&["--corosync", "3.1.7", "."]), 0);
    fs::write(directory.path().join("m2/authkey"), "one").unwrap();
    assert_eq!(keys(&["m1", "m2"]), 0);
}

const KNET: &str = "totem {\n  version: 2\n}\nquorum {\n  provider: corosync_votequorum\n}\nnodelist {\n  node {\n    \
                    name: n1\n    nodeid: 1\n    ring0_addr: 10.0.0.1\n  }\n  node {\n    name: n2\n    nodeid: 2\n    \
                    ring0_addr: 10.0.0.2\n  }\n}\n";

#[test]
fn encryption_is_only_enabled_with_a_key() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("corosync.conf");
    fs::write(&path, KNET).unwrap();
    let fixed = || {
        check_in(directory.path(), &["--fix", "--yes", "corosync.conf"], b"");
        fs::read_to_string(&path).unwrap()
    };
    assert_eq!(fixed(), KNET, "corosync would not start without a key");
    let key = directory.path().join("authkey");
    fs::write(&key, [7; 128]).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o400)).unwrap();
    let crypto = "version: 2\n  crypto_cipher: aes256\n  crypto_hash: sha256\n";
    assert_eq!(fixed(), KNET.replace("version: 2\n", crypto));
    let (_, out, _) = check_in(directory.path(), &["-v", "corosync.conf"], b"");
    let settings = "corosync.conf: knet with aes256 and sha256; the token is lost after 3000 ms, consensus takes at most 3600 ms\n  \
                    link 0: UDP port 5405, priority 1, a ping every 750 ms, down after 1500 ms without an answer\n";
    assert!(out.contains(settings), "{out}");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o440)).unwrap();
    let (_, out, _) = check_in(directory.path(), &["corosync.conf"], b"");
    assert!(out.contains("[key-readable]"), "{out}");
}

#[test]
fn newer_versions_refuse_older_options() {
    let refused = |version| {
        let (_, out, _) = check(&["--corosync", version, "report.conf"]);
        out.contains("[newer-refuses]")
    };
    assert_eq!(
        ["3.1.7", "3.1.10", "3.2"].map(refused),
        [false, false, true]
    );
}

#[test]
fn findings_depend_on_the_corosync_version() {
    let (status, out, _) = check(&["--corosync", "2.4.3", "--allow", "two-node", "report.conf"]);
    assert_eq!(status, 1);
    assert!(out.contains("error: corosync 2.4.3 aborts when"), "{out}");
    assert!(out.contains("a pause of 1650 ms"), "{out}");
    let (status, out, _) = check(&["--corosync", "2.4.5", "--allow", "two-node", "report.conf"]);
    assert_eq!(status, 0, "{out}");
    let (status, _, err) = check(&["--corosync", "two", "report.conf"]);
    assert_eq!(status, 1);
    assert!(err.contains("two or three numbers, such as 2.4.3"), "{err}");
}

#[test]
fn other_files_are_refused_in_one_line() {
    let log = b"Jun 01 10:00:00 node1 corosync[7]: [TOTEM ] A new membership was formed.\n";
    let text = b"# Notes\n\nThe ring has three nodes.\nquorum is needed, see below.\n";
    for other in [&log[..], text, b"\x7fELF\0\0{\n\xff\0:\n", b"key: value\n"] {
        let (status, out, err) = check_in(&configurations(), &["-"], other);
        assert_eq!((status, out.as_str()), (2, ""));
        assert!(err.contains("<stdin>: not a corosync.conf"), "{err}");
    }
    for other in [
        &log[..],
        text,
        b"\x7fELF\0",
        b"apiVersion: v1\n",
        b"a: {b: c}\n",
        b"a: [1",
    ] {
        let (status, out, err) = check_in(&configurations(), &["--k3s", "-"], other);
        assert_eq!((status, out.as_str()), (2, ""));
        assert!(err.contains("<stdin>: not "), "{err}");
    }
    let invalid = b"totem {\n version = 2\n cluster_name = x\n}\n";
    assert_eq!(check_in(&configurations(), &["-"], invalid).0, 1);
}

#[test]
fn k3s_options_come_from_directories_and_units() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    let all = || {
        check_in(
            directory.path(),
            &["--k3s", "--floating", "10.0.0.9", "."],
            b"",
        )
    };
    assert!(all().2.contains("no */config.yaml"));
    let common = "flannel-iface: eth1\ntls-san: 10.0.0.9\n";
    write(
        "one/config.yaml",
        &format!("{common}cluster-init: true\ntoken: x\nnode-ip: 10.0.0.1\n"),
    );
    write("one/k3s.yaml", "apiVersion: v1\n");
    write("two/config.yaml", &format!("\u{feff}{common}"));
    write("two/config.yaml.d/10-address.yaml", "node-ip: 10.0.0.2\n");
    let unit = "[Service]\nEnvironmentFile=-/etc/systemd/system/k3s.service.env\nExecStart=/usr/local/bin/k3s \\\n    server \\\n\t";
    write(
        "two/k3s.service",
        &format!("{unit}'--server' \\\n\t'https://10.0.0.1:6443' \\\n"),
    );
    let flags = "'--node-ip=10.0.0.3' '--flannel-iface' 'eth1' '--tls-san' '10.0.0.9' '-s' 'https://10.0.0.1:6443'";
    write("three/k3s.service", &format!("{unit}{flags}\n"));
    assert_eq!(all().1, "nothing found in 3 servers\n");
    write("three/k3s.service.env", "K3S_TOKEN='y'\n");
    let (status, out, _) = all();
    assert_eq!(status, 1);
    assert!(
        out.starts_with("./one/config.yaml, ./three/k3s.service: error: `token` differs between"),
        "{out}"
    );
    write("two/k3s.service.env", "K3S_TOKEN=x\n");
    assert!(
        all()
            .1
            .starts_with("./three/k3s.service: error: `token` differs from")
    );
    write(
        "three/k3s.service",
        "[Service]\nExecStart=/usr/local/bin/k3s agent\n",
    );
    assert!(all().2.contains("doesn't start a k3s server"));
}

//! Compares `cib load` and `cib show --crm` with crmsh.
//!
//! The expected results were recorded with crmsh 4.4.1: it loaded `cluster.crm`, which gave
//! `cluster.xml`, and showed that as `shown.txt`.

use std::path::Path;
use std::process::Command;

use similar::TextDiff;

const EMPTY: &str = "<cib epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/>\
                     <constraints/></configuration><status/></cib>";

fn run(words: &[&str], file: &Path) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright"));
    let output = command.args(words).arg("-f").arg(file).output();
    let output = output.unwrap();
    assert!(output.status.success(), "{words:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the sorted elements of a configuration, each with sorted attributes.
fn elements(xml: &str) -> Vec<String> {
    let element = |line: &str| {
        let line = line.trim().trim_end_matches("/>").trim_end_matches('>');
        let (name, attributes) = line.split_once(' ').unwrap_or((line, ""));
        let attributes = attributes.split("\" ").map(|it| it.trim_end_matches('"'));
        let mut attributes: Vec<&str> = attributes.collect();
        attributes.sort_unstable();
        format!("{name} {}", attributes.join(" "))
    };
    let inside = xml.split("<configuration>").nth(1).unwrap();
    let inside = inside.split("</configuration>").next().unwrap();
    let mut elements: Vec<String> = inside.lines().map(element).collect();
    elements.sort();
    elements
}

/// Returns the sorted statements, each on one line.
fn statements(text: &str) -> Vec<String> {
    let joined = text.replace("\\\n", " ");
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut statements: Vec<String> = joined.lines().map(words).collect();
    statements.sort();
    statements
}

/// Returns the changed lines, so that a failure shows only these.
fn changes(one: &[String], other: &[String]) -> String {
    let (one, other) = (one.join("\n"), other.join("\n"));
    let diff = TextDiff::from_lines(&one, &other);
    diff.unified_diff().context_radius(0).to_string()
}

#[test]
fn load_matches_crmsh() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cib.xml");
    std::fs::write(&file, EMPTY).unwrap();
    run(
        &["cib", "load", "--force", "tests/commands/crm/cluster.crm"],
        &file,
    );
    let made = std::fs::read_to_string(&file).unwrap();
    let theirs = elements(include_str!("crm/cluster.xml"));
    assert_eq!(changes(&theirs, &elements(&made)), "");
    run(
        &["cib", "load", "--force", "tests/commands/crm/cluster.crm"],
        &file,
    );
    let again = std::fs::read_to_string(&file).unwrap();
    assert_eq!(changes(&elements(&made), &elements(&again)), "");
}

#[test]
fn show_matches_crmsh() {
    let shown = run(
        &["cib", "show", "--crm"],
        Path::new("tests/commands/crm/cluster.xml"),
    );
    let theirs = statements(include_str!("crm/shown.txt"));
    assert_eq!(changes(&theirs, &statements(&shown)), "");
}

/// Each statement that changes existing elements has the same result as the definition that it is
/// paired with.
#[test]
fn statements_change_what_exists() {
    const START: &str = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\ngroup g a\n";
    let loaded = |text: &str| {
        let directory = tempfile::tempdir().unwrap();
        let (file, crm) = (
            directory.path().join("cib.xml"),
            directory.path().join("text"),
        );
        std::fs::write(&file, EMPTY).unwrap();
        std::fs::write(&crm, text).unwrap();
        run(&["cib", "load", "--force", crm.to_str().unwrap()], &file);
        statements(&run(&["cib", "show", "--crm"], &file))
    };
    for (change, old, new) in [
        ("modgroup g add b", "g a", "g a b"),
        ("modgroup g add b before a", "g a", "g b a"),
        ("modgroup g add b\nmodgroup g remove a", "g a", "g b"),
        (
            "monitor b 30s:20s",
            "b Dummy",
            "b Dummy op monitor interval=30s timeout=20s",
        ),
        ("delete c\ncommit", "primitive c Dummy\n", ""),
        ("rename c d", "primitive c", "primitive d"),
        (
            "crm configure collocation k inf: b c",
            "g a",
            "g a\ncolocation k inf: b c",
        ),
    ] {
        assert_eq!(
            loaded(&format!("{START}{change}\n")),
            loaded(&START.replace(old, new)),
            "{change}"
        );
    }
}

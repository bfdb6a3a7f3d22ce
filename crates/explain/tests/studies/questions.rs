//! Checks that docs/diagnosing/questions.md shows the output of `ringwright explain`, and that each
//! answer fits a terminal.
//!
//! `INSTA_UPDATE=always` rewrites the answers, as it does all recorded outputs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const COMMAND: &str = "$ ringwright explain ";

fn explain(line: &str) -> String {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/studies");
    let file = |word: &str| -> PathBuf {
        let (log, conf) = (
            tests.join("../data/logs").join(word),
            tests.join("../../../conf/tests/data").join(word),
        );
        if conf.is_file() { conf } else { log }
    };
    let (file, options) = line
        .rsplit_once(' ')
        .map_or((file(line), ""), |(options, last)| (file(last), options));
    let output = Command::new(env!("CARGO_BIN_EXE_ringwright-lab"))
        .arg("explain")
        .args(options.split_whitespace())
        .arg(file)
        .output()
        .expect("the command");
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn page_shows_current_answers() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/diagnosing/questions.md");
    let text = fs::read_to_string(&page).expect("the page");
    let mut expected = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        expected += line;
        expected += "\n";
        let Some(question) = line.strip_prefix(COMMAND) else {
            continue;
        };
        let answer = explain(question);
        assert!(answer.lines().count() < 24, "{question}: {answer}");
        assert!(
            answer.lines().all(|line| line.chars().count() <= 80),
            "{question}: {answer}"
        );
        expected += &answer;
        expected += "```\n";
        lines.by_ref().find(|line| *line == "```").expect("an end");
    }
    if std::env::var_os("INSTA_UPDATE").is_some_and(|it| it == "always") {
        return fs::write(&page, &expected).expect("the page");
    }
    assert_eq!(text, expected, "INSTA_UPDATE=always rewrites the page");
}

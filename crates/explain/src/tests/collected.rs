//! Archives that `ringwright collect` has written on real corosync 3.1.7, recorded with
//! `python3 benches/scripts/unseen record --collect` of commit 7d43e271.

use std::path::Path;

use super::{answers_for, first};

#[test]
fn collected_faults_are_explained() {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/collected");
    let lines = include_str!("../../tests/data/collected/answers.txt").lines();
    let mut wrong = Vec::new();
    for line in lines.filter(|line| !line.starts_with('#')) {
        let (fault, wanted) = line.split_once('|').expect("a fault and its answer");
        let found = answers_for(&[data.join(format!("{}.tar.gz", fault.trim()))]);
        let answer = format!(
            "{}: {}",
            found.first().map_or("", |it| it.confidence().text()),
            first(&found)
        );
        if answer.trim() != wanted.trim() {
            wrong.push(format!("{fault}| {answer}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

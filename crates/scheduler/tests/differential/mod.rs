//! Compares our scheduler with Pacemaker's on random clusters.
//!
//! `SEEDS=0..5000 cargo test --release -p ringwright-scheduler -- --ignored --nocapture
//! differential` tries other seeds; clusters on which the two disagree are minimized and written to
//! the directory `FOUND`. `CASES` names a directory with files `NUMBER.xml` to try instead.
//!
//! `corpus` contains such clusters with the decisions of `crm_simulate` 2.1.5, which is not needed
//! to check them. `RECORD=1 cargo test --release -p ringwright-scheduler differential::recorded`
//! records its decisions again.

mod generate;
mod history;
mod outcome;
mod shrink;
mod steps;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fs, panic};

use ringwright_scheduler::Cib;

use outcome::{Outcome, differences, ours, theirs};

/// The default seeds.
const SEEDS: Range<u64> = 0..100;

/// Number of disagreements to minimize; each takes a hundred runs.
const SHRUNK_MAX: usize = 40;

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("SEEDS") else {
        return SEEDS;
    };
    let range = text
        .split_once("..")
        .and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    range.unwrap_or_else(|| panic!("SEEDS={text}: expected FROM..TO"))
}

/// Returns the clusters to compare, each with its number.
fn clusters() -> Box<dyn Iterator<Item = (u64, Cib)>> {
    let Some(folder) = std::env::var_os("CASES") else {
        return Box::new(seeds().map(|seed| (seed, generate::cluster(seed))));
    };
    Box::new(
        fs::read_dir(folder)
            .expect("a directory")
            .filter_map(|entry| {
                let path = entry.ok()?.path();
                let number = path.file_stem()?.to_str()?.parse().ok()?;
                Some((
                    number,
                    Cib::parse("case", &fs::read_to_string(path).ok()?)
                        .ok()?
                        .cib,
                ))
            }),
    )
}

/// The most visible part in which two outcomes differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    Placements,
    Actions,
    Steps,
}

fn compare(ours: Option<&Outcome>, theirs: &Outcome) -> Option<Difference> {
    let Some(ours) = ours else {
        return Some(Difference::Placements);
    };
    let parts = [
        (Difference::Placements, &ours.placements, &theirs.placements),
        (Difference::Actions, &ours.actions, &theirs.actions),
        (Difference::Steps, &ours.steps, &theirs.steps),
    ];
    let mut different = parts.into_iter().filter(|(_, ours, theirs)| ours != theirs);
    different.next().map(|(difference, ..)| difference)
}

/// Returns our decision, or `None` if the cluster is rejected or causes a panic, which counts as a
/// disagreement.
fn decided(cib: &Cib) -> Option<Outcome> {
    panic::catch_unwind(|| ours(cib)).ok().flatten()
}

#[test]
#[ignore = "asks Pacemaker's crm_simulate"]
fn random_clusters_match_pacemaker() {
    let found = std::env::var_os("FOUND").map(PathBuf::from);
    let (mut compared, mut shrunk) = (0, 0);
    let mut disagreeing: BTreeMap<Difference, Vec<u64>> = BTreeMap::new();
    for (seed, cib) in clusters() {
        let Some(expected) = theirs(&cib) else {
            continue;
        };
        compared += 1;
        let got = decided(&cib);
        let Some(difference) = compare(got.as_ref(), &expected) else {
            continue;
        };
        let lines = differences(&expected, &got.unwrap_or_default());
        eprintln!("{seed}: only Pacemaker's (-) or ours (+)\n{lines}");
        disagreeing.entry(difference).or_default().push(seed);
        if let (Some(folder), true) = (&found, shrunk < SHRUNK_MAX) {
            shrunk += 1;
            keep(folder, seed, &cib, difference);
        }
    }
    let agreed = compared - disagreeing.values().map(Vec::len).sum::<usize>();
    eprintln!("{agreed} of {compared} clusters agree; others by what differs: {disagreeing:?}");
    let count = |difference| disagreeing.get(&difference).map_or(0, Vec::len);
    assert!(compared > 0, "nothing was compared");
    assert!(
        count(Difference::Placements) * 100 <= compared,
        "placements differ in more than 1 %"
    );
}

/// Minimizes a disagreement and writes it to a file, with both outcomes.
fn keep(folder: &Path, seed: u64, cib: &Cib, difference: Difference) {
    let bad = |cib: &Cib| {
        let expected = theirs(cib);
        expected.is_some_and(|it| compare(decided(cib).as_ref(), &it) == Some(difference))
    };
    let small = shrink::shrink(cib, bad);
    let expected = theirs(&small).expect("it was decided before");
    let got = decided(&small).unwrap_or_default();
    fs::create_dir_all(folder).expect("a folder");
    fs::write(folder.join(format!("{seed}.xml")), small.to_xml()).expect("a writable file");
    let report = format!(
        "{}\nexpected\n{expected}\ngot\n{got}",
        differences(&expected, &got)
    );
    fs::write(folder.join(format!("{seed}.txt")), report).expect("a writable file");
}

#[test]
fn recorded_clusters_match_pacemaker() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/differential/corpus");
    let record = std::env::var_os("RECORD").is_some();
    let mut wrong = BTreeMap::new();
    let mut count = 0;
    for entry in fs::read_dir(&folder).expect("a corpus") {
        let path = entry.expect("an entry").path();
        if path.extension().is_none_or(|e| e != "xml") {
            continue;
        }
        let read = |path: &Path| fs::read_to_string(path).expect("a readable file");
        let cib = Cib::parse(&path.display().to_string(), &read(&path))
            .expect("it can be read")
            .cib;
        if record {
            let answer = theirs(&cib).expect("it answered before").to_string();
            fs::write(path.with_extension("txt"), answer).expect("a writable file");
        }
        let expected = outcome::parse(&read(&path.with_extension("txt")));
        let got = decided(&cib).unwrap_or_default();
        if got != expected {
            wrong.insert(path, format!("expected\n{expected}got\n{got}"));
        }
        count += 1;
    }
    assert!(count > 0, "an empty corpus");
    assert!(
        wrong.is_empty(),
        "{} of {count} differ: {wrong:#?}",
        wrong.len()
    );
}

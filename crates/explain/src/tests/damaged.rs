//! Damages the recorded faults as people do when they paste them. The answer may become less sure,
//! but it must not mislead.

use std::collections::BTreeSet;
use std::path::Path;

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use regex::Regex;
use ringwright_conf::lint::ClusterConfigs;

use super::faults;
use crate::answer::{Answer, Confidence};
use crate::causes::{OtherClaims, in_logs};
use crate::logs::Input;

/// Files that have nothing to do with the fault, as they lie in the same directory.
const UNRELATED: [&str; 3] = [
    "Dec 20 08:00:01 web1 nginx[700]: Connect timeout while reading from upstream\n\
     Dec 20 08:00:02 web1 kernel: Out of memory: Killed process 4242 (java)\n",
    "cc -o app main.c\nmain.c:3: error: unknown type name 'mutex'\nmake: *** [app] Error 1\n",
    "Shopping list\nNodes: 2 new ones\nask about the timer\n",
];

/// A file's name and text.
type File = (String, String);

/// Returns the files of a recorded fault.
fn recorded_files(directory: &Path) -> Vec<File> {
    let read = |entry: std::io::Result<std::fs::DirEntry>| {
        let entry = entry.expect("a file");
        (
            entry.file_name().to_string_lossy().into_owned(),
            std::fs::read_to_string(entry.path()).expect("text"),
        )
    };
    let mut files: Vec<File> = std::fs::read_dir(directory)
        .expect("a directory")
        .map(read)
        .collect();
    files.sort();
    files
}

/// Returns the first answer, or the text that is printed instead.
fn explain(files: &[File]) -> Result<Answer, &'static str> {
    let (mut input, mut configs) = (Input::default(), Vec::new());
    for (name, text) in files {
        if Path::new(name).extension().is_some_and(|it| it == "conf") {
            configs.push(ringwright_conf::parse(name, text.clone()));
        } else {
            input.text(name.into(), text);
        }
    }
    let (answers, facts) = in_logs(
        input,
        &ClusterConfigs::new(configs),
        None,
        &OtherClaims::default(),
    );
    answers
        .into_iter()
        .next()
        .ok_or(facts.story.without_cause())
}

/// The patterns that the test needs, compiled once.
struct Patterns {
    /// Matches a node's name, id or address. The group is the id, or the address's last number.
    node: Regex,
    /// Matches the time, host and program before a message.
    prefix: Regex,
    /// Matches a prompt, or a heading in a tool's output.
    header: Regex,
}

impl Patterns {
    fn new() -> Self {
        let [node, prefix, header] = [
            r"\b(?:n|db|node )(\d)\b|192\.168\.5\d\.(\d)\b",
            r"(?m)^\w{3} +\d+ [\d:.]+ (?:\[\d+\] )?(?:\S+ )?(?:[\w-]+(?:\[\d+\])?:? +)?(?:(?:notice|info|warning|error) +)?",
            r"(?m)^(?:\S+[#$] .*|\w+ information|-+|Cluster Summary:|Local node ID .*)\n",
        ]
        .map(|it| Regex::new(it).expect("an expression"));
        Self {
            node,
            prefix,
            header,
        }
    }

    /// Returns the ids of the nodes that a cause names.
    fn named_nodes(&self, cause: &str) -> BTreeSet<u32> {
        let id = |found: regex::Captures<'_>| match found.get(1) {
            Some(id) => id.as_str().parse().ok(),
            None => found[2].parse::<u32>().ok()?.checked_sub(1),
        };
        self.node.captures_iter(cause).filter_map(id).collect()
    }

    /// Damages files in one or two ways, and returns the names of these ways.
    fn damage(&self, files: &mut Vec<File>, random: &mut TestRng) -> Vec<&'static str> {
        let ways = [
            "prefixes",
            "headers",
            "lines",
            "beginning",
            "node",
            "unrelated",
        ];
        let chosen: Vec<_> = (0..random.random_range(1..=2))
            .map(|_| ways[random.random_range(0..ways.len())])
            .collect();
        for way in &chosen {
            let node = random.random_range(1..=3);
            match *way {
                "node" => files.retain(|(name, _)| !name.contains(&format!("{node}."))),
                "unrelated" => files.push(("notes.txt".into(), UNRELATED[node - 1].into())),
                _ => {}
            }
            for (_, text) in files.iter_mut().filter(|(name, _)| !name.contains(".conf")) {
                let lines = text.split_inclusive('\n');
                *text = match *way {
                    "prefixes" => self.prefix.replace_all(text, "").into_owned(),
                    "headers" => self.header.replace_all(text, "").into_owned(),
                    "lines" => lines.filter(|_| !random.random_ratio(1, 5)).collect(),
                    "beginning" => lines
                        .clone()
                        .skip(random.random_range(0..=lines.count()))
                        .collect(),
                    _ => continue,
                };
            }
        }
        chosen
    }

    /// Returns what is misleading about the answer for damaged files, compared with the answer for
    /// the whole files.
    fn misleading(&self, whole: &Answer, damaged: &Result<Answer, &str>) -> Option<&'static str> {
        let damaged = match damaged {
            Ok(answer) => answer,
            Err(text) => return (!text.contains("don't show")).then_some("no fault"),
        };
        if damaged.cause.starts_with("No fault") {
            return Some("no fault");
        }
        // Two recordings have a second true answer: an agent fails beside the lost node, and the
        // clone of n3 calls itself n4.
        if [
            ("not fenced", "The agent of"),
            ("Two machines", "Two machines run as n4"),
        ]
        .iter()
        .any(|(one, other)| whole.cause.contains(one) && damaged.cause.starts_with(other))
        {
            return None;
        }
        let (before, after) = (
            self.named_nodes(&whole.cause),
            self.named_nodes(&damaged.cause),
        );
        let blames_another = !before.is_empty() && !after.is_empty() && before.is_disjoint(&after);
        let is_as_sure = damaged.confidence() <= whole.confidence();
        (blames_another && is_as_sure).then_some("another node")
    }
}

/// Damages each recorded fault with each of these seeds. Up to `tolerated` answers may blame
/// another node, but none of them with certainty.
fn assert_no_damage_misleads(seeds: std::ops::Range<u8>, tolerated: usize) {
    let (patterns, mut wrong, mut count) = (Patterns::new(), Vec::new(), 0);
    for ((directory, _), index) in faults().zip(0..) {
        let files = recorded_files(&directory);
        let whole = explain(&files).expect("an answer");
        for seed in seeds.clone() {
            let mut random =
                TestRng::from_seed(RngAlgorithm::ChaCha, &[[index, seed]; 16].concat());
            let mut files = files.clone();
            let ways = patterns.damage(&mut files, &mut random);
            let damaged = explain(&files);
            count += 1;
            if let Some(how) = patterns.misleading(&whole, &damaged) {
                let is_doubtful = how == "another node"
                    && damaged
                        .as_ref()
                        .is_ok_and(|it| it.confidence() != Confidence::Certain);
                assert!(
                    is_doubtful,
                    "{}, seed {seed}, {ways:?}: {how}: {damaged:?}",
                    directory.display()
                );
                let (name, damaged) = (
                    directory.file_name().expect("a name").display(),
                    damaged.map(|it| (it.confidence(), it.cause, it.why)),
                );
                wrong.push(format!("{name}, seed {seed}, {ways:?}: {how}: {damaged:?}"));
            }
        }
    }
    println!(
        "{} of {count} answers mislead:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!(wrong.len() <= tolerated);
}

#[test]
fn damaged_evidence_does_not_mislead() {
    assert_no_damage_misleads(0..6, 0);
}

#[test]
#[ignore = "long: damages each recording 100 times"]
fn long_damaged_evidence_does_not_mislead() {
    // A known limit: a dropped line can turn a log into that of another fault, and nothing shows
    // that a line is missing.
    assert_no_damage_misleads(6..106, 10);
}

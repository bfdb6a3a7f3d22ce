//! Compares our decisions with those of Pacemaker 2.1.5 and 3.0.2. The data consists of small
//! clusters with the recorded outcome of `crm_simulate`: one for each scheduler feature, one for
//! each failure of a floating address on three nodes, and some for each difference between the
//! releases. Also runs Pacemaker's own test suite if available.

mod suite;
mod summary;

use std::fmt::Write as _;
use std::fs;

use ringwright_scheduler::{Change, Cib, Options, Release, Verb, active, place};

use crate::support;

#[test]
fn recorded_questions_have_the_recorded_answers() {
    all_agree("micro", Release::V2_1_5);
}

#[test]
fn recorded_floating_addresses_match() {
    all_agree("seed", Release::V2_1_5);
}

#[test]
fn recorded_differences_between_releases_match() {
    all_agree("releases", Release::V3_0_2);
    all_agree("releases", Release::V2_1_5);
}

/// Clusters where an action's reason or an instance number differs.
const INEXACT: [&str; 3] = ["order-28", "order-promote-asymmetrical", "util-42"];

fn all_agree(set: &str, release: Release) {
    let mut wrong = String::new();
    for path in support::recorded(set) {
        let text = fs::read_to_string(&path).expect("a configuration");
        let older = path.with_extension("2.1.5.txt");
        let record = match release {
            Release::V2_1_5 if older.exists() => older,
            _ => path.with_extension("txt"),
        };
        let expected = fs::read_to_string(record).expect("its outcome");
        let got = outcome(&text, release);
        let name = path.file_stem().expect("a name").to_string_lossy();
        let same = if INEXACT.contains(&&*name) {
            simplified(&got) == simplified(&expected)
        } else {
            got == expected
        };
        if !same {
            let _ = write!(
                wrong,
                "{}\n--- expected\n{expected}--- got\n{got}\n",
                path.display()
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// Removes reasons and instance numbers.
fn simplified(outcome: &str) -> Vec<String> {
    let plain = |word: &str| word.split(':').next().unwrap_or_default().to_owned();
    let lines = outcome.lines().map(|line| {
        let what = line.split(';').next().unwrap_or_default();
        what.split(' ').map(plain).collect::<Vec<_>>().join(" ")
    });
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines
}

/// Sorted lines: `= RESOURCE ROLE NODE` and `! VERB RESOURCE WHERE[ blocked][; WHY]`.
fn outcome(text: &str, release: Release) -> String {
    let options = Options {
        release: Some(release),
        ..Options::default()
    };
    let cib = Cib::parse("recorded", text).expect("it is well-formed").cib;
    let placement = place(&cib, &options).expect("it is supported");
    let after = placement.graph.simulate(&cib);
    let placed = active(&after, &options).expect("it is supported");
    let unique = text.contains(r#"name="globally-unique" value="true""#);
    let mut lines: Vec<String> = placed
        .iter()
        .map(|a| {
            let name = match a.resource.split_once(':') {
                Some((base, _)) if !unique => base,
                _ => &a.resource,
            };
            format!("= {name} {} {}\n", a.role.name(), a.node)
        })
        .chain(placement.changes.iter().map(|change| {
            let why = change.reason.as_ref();
            let why = why.map_or(String::new(), |why| format!("; {why}"));
            format!("! {}{why}\n", line(change, &change.resource))
        }))
        .collect();
    lines.sort();
    lines.concat()
}

/// Returns `VERB RESOURCE WHERE[ blocked]`, with this resource name.
fn line(change: &Change, name: &str) -> String {
    let source = change.source.as_deref();
    let dest = change.dest.as_deref();
    let place = source.or(dest).unwrap_or_default();
    if change.verb == Verb::Fence {
        return format!("fence {place} {}", change.resource);
    }
    let blocked = if change.blocked { " blocked" } else { "" };
    let moves = source.zip(dest).filter(|(from, to)| from != to);
    let r#where = match (change.role, change.next_role, moves) {
        (Some(now), Some(next), Some((from, to))) if now != next => {
            format!("{} {from} -> {} {to}", now.name(), next.name())
        }
        (Some(now), Some(next), None) if now != next => {
            format!("{} -> {} {place}", now.name(), next.name())
        }
        (Some(now), _, Some((from, to))) => format!("{from} -> {to} {}", now.name()),
        (None, _, Some((from, to))) => format!("{from} -> {to}"),
        (Some(now), _, None) => format!("{} {place}", now.name()),
        (None, _, None) => place.to_string(),
    };
    format!("{} {name} {}{blocked}", change.verb.name(), r#where)
}

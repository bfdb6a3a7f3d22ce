//! Compares our decisions with Pacemaker's own test suite, tags Pacemaker-2.1.5 and
//! Pacemaker-3.0.2.

use std::fs;
use std::path::Path;

use ringwright_scheduler::{Cib, Options, Release, active, place};

use super::line;
use super::summary::{self, Names, Outcome};
use crate::support;

/// Cases whose placements differ. This summary omits an instance on a dead guest node that is still
/// in the history; the XML output of `crm_simulate` agrees with ours.
const OTHER_PLACEMENTS: [&str; 1] = ["bug-cl-5247"];

#[test]
fn pacemakers_own_cases_agree() {
    agree(Release::V2_1_5);
}

#[test]
fn the_cases_of_pacemaker_3_agree() {
    agree(Release::V3_0_2);
}

fn agree(release: Release) {
    let cases = support::pacemakers_cases(release);
    if cases.is_empty() {
        return;
    }
    let (mut placements, mut actions) = (Vec::new(), Vec::new());
    for path in &cases {
        let name = path.file_stem().expect("a name").to_string_lossy();
        let (expected, got) = outcomes(path, release);
        if got.placements != expected.placements {
            placements.push(name.clone().into_owned());
        }
        if got.actions != expected.actions {
            actions.push(name.into_owned());
        }
    }
    println!(
        "{} cases; other placements: {placements:?}, other actions: {actions:?}",
        cases.len()
    );
    placements.retain(|name| !OTHER_PLACEMENTS.contains(&&**name));
    assert!(placements.is_empty(), "{placements:?}");
    assert!(actions.is_empty(), "{actions:?}");
}

/// Returns the recorded outcome and ours, or `None` if the configuration is not supported.
fn outcomes(path: &Path, release: Release) -> (Outcome, Outcome) {
    let text = fs::read_to_string(path).expect("a case");
    let name = path.file_name().expect("a name");
    let summary = path
        .with_file_name("../summary")
        .join(name)
        .with_extension("summary");
    let names = Names::parse(&text);
    let expected = summary::read(&fs::read_to_string(summary).expect("its summary"), &names);
    (expected, decide(&text, &names, release).unwrap_or_default())
}

fn decide(text: &str, names: &Names, release: Release) -> Option<Outcome> {
    let options = Options {
        release: Some(release),
        clock: 1_790_000_000,
        ..Options::default()
    };
    let cib = Cib::parse("case.xml", text).ok()?.cib;
    let placement = place(&cib, &options).ok()?;
    let placed = active(&placement.graph.simulate(&cib), &options).ok()?;
    let placed = placed
        .iter()
        .filter_map(|a| names.place(&a.resource, a.instance, a.role.name(), &a.node));
    let changes = placement
        .changes
        .iter()
        .map(|change| line(change, names.plain(&change.resource)));
    Some(Outcome::new(placed.collect(), changes.collect()))
}

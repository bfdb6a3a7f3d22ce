//! Reproduces a user's bug report: on some days the cluster starts with only master2 and master3,
//! and master1 forms a ring of its own.
//!
//! The report has no logs, but the most likely cause is that another machine also has master1's
//! address. Each of the other nodes then sends to whichever machine answers its ARP request first.
//! With that fault on real corosync 2.3.3, 2.4.3 and 3.1.7, all three nodes met in 10 of 30 trials,
//! and master1 was alone in 10.

use std::time::Duration;

use super::starts::START;
use super::{Case, CaseBuilder, Options, Scenario, ScenarioText};
use crate::implementation::Implementation;
use crate::script::ScriptCommand;

/// The scenario `master1`. Each seed is one day.
pub const MASTER1: Scenario = Scenario {
    name: "master1",
    sentence: "another machine, such as a forgotten guest, also has master1's address",
    implementations: &Implementation::ALL,
    story: day,
};

/// The version that the report's date suggests.
pub const REPORTED: Implementation = Implementation::Corosync2_4_3;

/// A seed that reproduces the report: the duplicate address exists from the start, and only master2
/// and master3 come together.
pub const REPORTED_DAY: u64 = 134;

/// A seed with a worse outcome than the report's: the duplicate address appears after all three
/// have met, and `two_node` makes both sides quorate.
pub const SPLIT_BRAIN_DAY: u64 = 0;

fn day(draft: &mut CaseBuilder) -> ScenarioText {
    let script = if draft.rng.chance(500) {
        format!("0s twin 1 on\n{START}")
    } else {
        format!("{START}6s twin 1 on; 6s forget 1,2,3")
    };
    ScenarioText {
        script,
        expect: String::new(),
        repair: None,
        until: Duration::from_secs(20),
    }
}

/// Returns the case of this seed with each of three remedies applied, together with the remedy's
/// description.
#[must_use]
pub fn remedies(seed: u64, options: &Options) -> [(&'static str, Case); 3] {
    let mut sole_owner = MASTER1.case(seed, options);
    let script = &mut sole_owner.script;
    script.retain(|(_, command)| !matches!(command, ScriptCommand::Twin { .. }));
    let without_two_node = Options {
        two_node: false,
        ..*options
    };
    let ours = Options {
        implementation: Implementation::Ringwright,
        ..*options
    };
    [
        ("remove that machine", sole_owner),
        (
            "remove `two_node: 1`",
            MASTER1.case(seed, &without_two_node),
        ),
        ("run ringwright", MASTER1.case(seed, &ours)),
    ]
}

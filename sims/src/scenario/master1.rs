//! The report's split: on some days the cluster starts with only master2 and master3, and master1 forms a group of its own.
//!
//! The most likely cause, though the report has no logs to prove it: another machine also has master1's address, and each of the others believes whichever answers its ARP request first. On real
//! corosync 2.3.3, 2.4.3 and 3.1.7, all three met in 10 of 30 trials, and master1 was alone in 10.

use std::time::Duration;

use super::starts::START;
use super::{Case, Draft, Options, Scenario, Story};
use crate::implementation::Implementation;
use crate::script::Verb;

/// The scenario `master1`. Each seed is one day.
pub const MASTER1: Scenario = Scenario {
    name: "master1",
    sentence: "another machine, such as a forgotten guest, also has master1's address",
    implementations: &Implementation::ALL,
    story: day,
};

/// The version that the report's date suggests.
pub const REPORTED: Implementation = Implementation::Corosync2_4_3;

/// The seed of the day that was reported: the second owner is there from the start, and only master2 and master3 come together.
pub const REPORTED_DAY: u64 = 1;

/// The seed of a worse day, which nobody reported: the second owner appears after all three have met, and `two_node` lets both sides act.
pub const SPLIT_BRAIN_DAY: u64 = 0;

fn day(draft: &mut Draft) -> Story {
    let script = if draft.rng.chance(500) {
        format!("0s twin 1 on\n{START}")
    } else {
        format!("{START}6s twin 1 on; 6s forget 1,2,3")
    };
    Story {
        script,
        expect: String::new(),
        repair: None,
        until: Duration::from_secs(20),
    }
}

/// Returns the same day with each remedy, and its description.
#[must_use]
pub fn remedies(seed: u64, options: &Options) -> [(&'static str, Case); 3] {
    let mut sole_owner = MASTER1.case(seed, options);
    let script = &mut sole_owner.script;
    script.retain(|(_, verb)| !matches!(verb, Verb::Twin { .. }));
    let without_two_node = Options {
        two_node: false,
        ..*options
    };
    let ours = Options {
        implementation: Implementation::Ringwright,
        ..*options
    };
    [
        ("without the second owner", sole_owner),
        (
            "without `two_node: 1`",
            MASTER1.case(seed, &without_two_node),
        ),
        ("with ringwright", MASTER1.case(seed, &ours)),
    ]
}

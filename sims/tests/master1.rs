//! The split that this project began with: the report's corosync.conf under turmoil. `docs/diagnosing/master1.md` tells the story.

use ringwright_sims::Turmoil;
use ringwright_sims::scenario::master1::{MASTER1, REPORTED, remedies};
use ringwright_sims::scenario::{Case, Options, Run};

const TOGETHER: &str = "1, 2 and 3 together (quorate)";
const BLOCKED: &str = "1 alone (no quorum), 2 and 3 together (no quorum)";
const SPLIT_BRAIN: &str = "1 alone (quorate), 2 and 3 together (quorate)";

fn run(case: &Case) -> Run {
    let run = case.run::<Turmoil>().unwrap();
    assert_eq!((&run.unmet[..], &run.violation), (&[][..], &None));
    run
}

/// Returns the first day that ends like this.
fn day(outcome: &str) -> (u64, Run) {
    let mut days = (0..40).map(|seed| (seed, run(&MASTER1.case(seed, &Options::new(REPORTED)))));
    let found = days.find(|(_, run)| run.outcome.words() == outcome);
    found.unwrap_or_else(|| panic!("no day ends with {outcome}"))
}

#[test]
fn on_some_days_all_three_meet() {
    assert_eq!(day(TOGETHER).1.timeline.holders(), [1]);
}

#[test]
fn if_master1_is_alone_from_the_start_two_node_lets_nobody_have_the_address() {
    let (seed, split) = day(BLOCKED);
    assert_eq!(split.timeline.holders(), []);
    let [sole_owner, without_two_node, _] = remedies(seed, &Options::new(REPORTED));
    assert_eq!(run(&sole_owner.1).outcome.words(), TOGETHER);
    assert_eq!(run(&without_two_node.1).timeline.holders(), [2]);
}

#[test]
fn if_master1_is_alone_later_two_node_lets_both_sides_have_the_address() {
    let (seed, split) = day(SPLIT_BRAIN);
    assert_eq!(seed, 0, "`ringwright sim run master1` shows this day");
    assert_eq!(split.timeline.holders(), [1, 2]);
    for (remedy, case) in remedies(seed, &Options::new(REPORTED)) {
        let run = run(&case);
        assert_eq!(run.outcome.quorate_groups(), 1, "{remedy}");
        assert_eq!(run.timeline.holders().len(), 1, "{remedy}");
    }
}

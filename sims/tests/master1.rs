//! Reproduces the bug report in which master1 formed a ring of its own, with the report's corosync.conf on the turmoil engine.
//! `docs/diagnosing/master1.md` tells the story.
//!
//! Nodes 1 to 3 are master1 to master3. A "day" is one seed.

use std::time::Duration;

use ringwright_sims::host::LossCause;
use ringwright_sims::run::run_until;
use ringwright_sims::scenario::master1::{
    MASTER1, REPORTED, REPORTED_DAY, SPLIT_BRAIN_DAY, remedies,
};
use ringwright_sims::scenario::{Case, Options, Run};
use ringwright_sims::{Implementation, Turmoil, World, check};
use ringwright_totem::{Instant, NodeId};

const TOGETHER: &str = "1, 2 and 3 together (quorate)";
const BLOCKED: &str = "1 alone (no quorum), 2 and 3 together (no quorum)";
const SPLIT_BRAIN: &str = "1 alone (quorate), 2 and 3 together (quorate)";

/// The report's floating address.
const ADDRESS_CIB: &str = r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0">
<configuration><crm_config/><nodes/><resources><primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2"/></resources>
<constraints/></configuration><status/></cib>"#;

fn run(case: &Case) -> Run {
    let run = case.run::<Turmoil>();
    assert_eq!((&run.unmet[..], &run.violation), (&[][..], &None));
    run
}

/// Runs a day on the corosync of the report's time.
fn day(seed: u64) -> Run {
    run(&MASTER1.case(seed, &Options::new(REPORTED)))
}

#[test]
fn on_some_days_all_three_meet() {
    let met = (0..40).map(day).find(|run| run.outcome.words() == TOGETHER);
    assert_eq!(
        met.expect("a day on which all meet").timeline.holders(),
        [1]
    );
}

#[test]
fn on_the_reported_day_only_master2_and_master3_meet_and_nobody_has_the_address() {
    let split = day(REPORTED_DAY);
    assert_eq!(split.outcome.words(), BLOCKED);
    assert_eq!(split.timeline.holders(), [0; 0]);
    let rings = &split.timeline.lanes[0].rings;
    assert!(rings.iter().all(|ring| ring.members == [1]), "{rings:?}");
}

#[test]
fn on_the_reported_day_each_remedy_gives_the_address_one_holder() {
    let [sole_owner, without_two_node, ours] =
        remedies(REPORTED_DAY, &Options::new(REPORTED)).map(|(_, case)| run(&case));
    assert_eq!(sole_owner.outcome.words(), TOGETHER);
    assert_eq!(sole_owner.timeline.holders(), [1]);
    assert_eq!(without_two_node.timeline.holders(), [2]);
    assert_eq!(ours.outcome.quorate_groups(), 1);
    assert_eq!(ours.timeline.holders().len(), 1);
}

/// master3 can form a majority with either of the others. corosync and ringwright choose differently, and both choices are right.
#[test]
fn on_the_reported_day_only_the_path_from_master2_to_master1_is_broken() {
    let [.., (_, ours)] = remedies(REPORTED_DAY, &Options::new(REPORTED));
    for run in [day(REPORTED_DAY), run(&ours)] {
        let losses = run.timeline.losses.iter();
        let misdirected = losses.filter(|loss| loss.cause == LossCause::WrongOwner);
        let mut paths: Vec<_> = misdirected
            .map(|loss| (loss.sender, loss.receiver))
            .collect();
        paths.dedup();
        assert_eq!(paths, [(2, 1)]);
    }
}

/// The other tests judge the holder by a model of Pacemaker. Here ringwright's own resource manager runs the address on a lease.
#[test]
fn on_the_reported_day_ringwright_serves_the_address_without_a_break() {
    let case = MASTER1.case(REPORTED_DAY, &Options::new(Implementation::Ringwright));
    let settings = case.settings.with_resources();
    let mut world = Turmoil::new(&settings);
    for (_, command) in &case.script {
        world.apply(command);
    }
    let after = |seconds| Instant::ZERO + Duration::from_secs(seconds);
    // master3 is in the majority, whichever of the others it pairs with.
    run_until(&mut world, after(10));
    world.configure(NodeId(3), ADDRESS_CIB);
    run_until(&mut world, after(90));
    check::safety(world.history(), &settings).unwrap();
    check::one_holder::check(world.history(), &settings).unwrap();
    let outages = check::healthy::outages(world.history(), after(90));
    assert_eq!(outages, []);
    assert!(check::healthy::are_held(
        world.history(),
        &["ClusterIP"],
        after(90)
    ));
}

#[test]
fn if_master1_is_alone_later_two_node_lets_both_sides_have_the_address() {
    let split = day(SPLIT_BRAIN_DAY);
    assert_eq!(split.outcome.words(), SPLIT_BRAIN);
    assert_eq!(split.timeline.holders(), [1, 2]);
    for (remedy, case) in remedies(SPLIT_BRAIN_DAY, &Options::new(REPORTED)) {
        let run = run(&case);
        assert_eq!(run.outcome.quorate_groups(), 1, "{remedy}");
        assert_eq!(run.timeline.holders().len(), 1, "{remedy}");
    }
}

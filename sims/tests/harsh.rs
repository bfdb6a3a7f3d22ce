//! Clusters in worlds drawn from seeds, in which a healthy majority has to go on serving.

use ringwright_sims::run::{self, Passed};
use ringwright_sims::schedule::Schedule;
use ringwright_sims::{Step, Turmoil, World};

fn harsh<W: World>(seed: u64, nodes: Option<u32>) -> Passed {
    run::seed::<W>(Schedule::Harsh, seed, nodes).unwrap_or_else(|failure| panic!("{failure}"))
}

#[test]
fn a_healthy_majority_goes_on_serving() {
    for seed in 0..12 {
        harsh::<Step>(seed, Some(3 + u32::from(seed % 3 == 0) * 2));
    }
}

/// A restarted holder waits to start its address in place, and a new plan or membership drops that start.
#[test]
fn an_address_that_a_process_left_behind_runs_again() {
    for seed in [0x230, 0xba0] {
        harsh::<Step>(seed, None);
    }
}

/// corosync starts in place of a node that one member has just given up, and declares that member failed in return.
#[test]
fn corosyncs_reply_in_kind_excludes_no_healthy_member() {
    harsh::<Step>(0x1ad, None);
}

/// A deaf member declares all others failed, while the representative is silent because its commit token went to that member.
#[test]
fn a_deaf_member_has_no_other_excluded() {
    for seed in [0x1121, 0x16c8] {
        harsh::<Step>(seed, None);
    }
}

/// A member pauses in the last rotations of recovery. Some give the token up, just as it reaches the others.
#[test]
fn members_that_await_the_last_token_still_answer_in_time() {
    harsh::<Step>(0x5bbf, None);
}

/// A program still sends in the tick in which its node ends and restarts. The new process owes no delivery of those messages.
#[test]
fn the_last_reports_of_a_process_are_not_taken_for_its_successors() {
    harsh::<Turmoil>(0x0070_eac4, None);
}

#[test]
fn a_seed_gives_one_run_of_the_production_loop() {
    assert_eq!(harsh::<Turmoil>(1, Some(3)), harsh::<Turmoil>(1, Some(3)));
}

/// Each once separated healthy nodes or held them up.
#[test]
#[ignore = "long"]
fn long_rare_overlaps_of_faults_harm_no_healthy_node() {
    let drawn = [
        0xb87, 0x149e, 0x15db, 0x181c, 0x1a1c, 0x1ca1, 0x29e5, 0x3e81, 0x80b8, 0x8303, 0xa145,
        0xa389, 0x91af, 0x1eda, 0x33d4, 0x3a05, 0x7c83, 0xd163, 0xd74a, 0x17939, 0x17f94, 0x6078,
        0xb9a2, 0x19939, 0x19fe1, 0x2268a, 0x692b, 0xc499, 0x15df9,
    ];
    let five = [
        0x29d8, 0x2a1c, 0x2abe, 0x31b8, 0x325f, 0x32bd, 0x3363, 0x4b1d,
    ];
    let seven = [0x1cb, 0x2f3, 0x390, 0x5cf, 0x9f1, 0xefa, 0x137e];
    let sixteen = [0xe8, 0x2df, 0x4fb];
    for (nodes, seeds) in [
        (None, &drawn[..]),
        (Some(5), &five),
        (Some(7), &seven),
        (Some(16), &sixteen),
    ] {
        for &seed in seeds {
            harsh::<Step>(seed, nodes);
        }
    }
}

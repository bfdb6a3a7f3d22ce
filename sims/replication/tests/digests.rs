//! The recorded digests of the first seeds of the searches with replication.

use ringwright_sims::scenario::Engine;

use crate::digest_table::{assert_as_recorded, row, search};
use crate::{coordination, replicas};

#[test]
#[ignore = "takes minutes"]
fn long_digests_are_as_recorded() {
    let on_step = search(|seed| {
        let digest = coordination::digest(seed);
        row("coordination", Engine::Step, "udpu", seed, digest)
    });
    let on_turmoil = search(|seed| {
        let digest = replicas::lifecycle::digest(seed);
        row("lifecycle", Engine::Turmoil, "knet", seed, digest)
    });
    assert_as_recorded(on_step.chain(on_turmoil).collect());
}

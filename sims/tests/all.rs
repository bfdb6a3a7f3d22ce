//! The root of the test binary `simulations`. The tests of simulated clusters are its modules, so
//! that they are linked only once. The simulations of leaders, shards and replicas are a separate
//! test binary, in `sims/replication`.

#[macro_use(apply)]
extern crate macro_rules_attribute;

/// Makes two tests of a function: `NAME` drives the sans-IO nodes, and `NAME::on_turmoil` runs the
/// production event loop. Sweeps and clusters of more than five nodes are too slow for turmoil.
macro_rules! on_both_engines {
    ($($function:tt)*) => { with_twin! { [on_turmoil] $($function)* } };
}

/// Is [`on_both_engines`] for a test that simulates many minutes, whose run on turmoil is left to
/// `cargo xtask long`.
macro_rules! long_on_both_engines {
    ($($function:tt)*) => {
        with_twin! { [#[ignore = "takes long"] long_on_turmoil] $($function)* }
    };
}

macro_rules! with_twin {
    ([$(#[$own:meta])* $twin:ident] $(#[$attribute:meta])* fn $name:ident() $body:block) => {
        #[test]
        $(#[$attribute])*
        fn $name() $body

        mod $name {
            use ringwright_sims::{Step, Turmoil};

            #[test]
            $(#[$own])*
            $(#[$attribute])*
            fn $twin() {
                Step::with_loops_throughout(Turmoil::event_loops, super::$name);
            }
        }
    };
}

mod bad_input;
mod checkers;
mod cut_off;
mod detection;
mod detector;
mod digest_table;
mod digests;
mod distributions;
mod earlier_life;
mod embedding;
mod events;
mod fuzz_corpus;
mod harsh;
mod large;
mod links;
mod master1;
mod membership;
mod messages;
mod patience;
mod production_loop;
mod quorum_device;
mod random;
mod reload;
mod resources;
mod ring_change;
mod scenarios;
mod scripted;
mod search;
mod seeds;
mod sender_lease;
mod sick;
mod slow;
mod stalls;
mod swarm;
mod wiring;
mod wrap;

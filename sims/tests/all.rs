//! All tests of simulated clusters.

mod bad_input;
mod checkers;
mod detection;
mod distributions;
mod earlier_life;
mod embedded_search;
mod embedding;
mod floor;
mod fuzz_corpus;
mod harsh;
mod large;
mod links;
mod master1;
mod membership;
mod messages;
mod own_simulation;
mod patience;
mod production_loop;
mod quorum_device;
mod random;
mod reload;
mod replicas;
mod resources;
mod scenarios;
mod sick;
mod slow;

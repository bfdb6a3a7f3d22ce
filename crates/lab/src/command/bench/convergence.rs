//! `ringwright bench convergence`.

use clap::Args;
use ringwright_sims::convergence::Fault;
use ringwright_term::Outcome;

use crate::bench::{Sweep, convergence};

/// Measure in virtual time how long clusters take to form a new ring, and how much they send
///
/// Each row is a fault at a number of nodes, on the same simulated network. It shows the median, minimum and maximum over all
/// seeds of the time from the fault until the last remaining node has installed the new ring, and the medians of the datagrams
/// and bytes sent by all daemons until then and of this machine's CPU time per node.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright bench convergence
  ringwright bench convergence --nodes 3,8,16,32,64 --faults kill,cut --svg convergence.svg
  ringwright bench convergence --nodes 5 --faults kill --loss 0,5,10,20 --seeds 50
  ringwright bench convergence --nodes 16 --token 1000 --token-coefficient 0,650 --latency 50,5000")]
pub(crate) struct Convergence {
    #[command(flatten)]
    sweep: Sweep,
    /// Faults: boot (all nodes), join, leave, kill, cut (isolate one node), heal, halves [default: all]
    #[arg(long, value_name = "FAULT", value_delimiter = ',')]
    faults: Vec<Fault>,
    /// `totem.token`, ms
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "1000")]
    token: Vec<u32>,
    /// `totem.token_coefficient`, ms for each node beyond two
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "650")]
    token_coefficient: Vec<u32>,
    /// Minimum latency of a datagram, µs; up to as much again is added at random
    #[arg(
        long,
        value_name = "MICROS",
        value_delimiter = ',',
        default_value = "50"
    )]
    latency: Vec<u32>,
}

impl Convergence {
    pub(crate) fn run(self) -> Outcome {
        let faults = if self.faults.is_empty() {
            Fault::ALL.to_vec()
        } else {
            self.faults
        };
        convergence::run(&convergence::Options {
            sweep: self.sweep.or_loss(&[0]),
            faults,
            token: self.token,
            token_coefficient: self.token_coefficient,
            latency: self.latency,
        })
    }
}

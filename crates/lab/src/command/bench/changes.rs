//! `ringwright bench changes`.

use clap::Args;
use ringwright_term::Outcome;

use crate::bench::{Sweep, changes};

/// Count spurious ring changes in virtual time
///
/// A ring of all nodes forms first. After that, datagrams are lost in every direction, or a random node pauses for part of the
/// token timeout every 10 s on average. The benchmark counts the rings that form from then on, and how many of them exclude a
/// node. The ring carries no traffic besides its own.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright bench changes
  ringwright bench changes --nodes 3 --loss 10 --pause 50 --seeds 100")]
pub(crate) struct Changes {
    #[command(flatten)]
    sweep: Sweep,
    /// Length of pauses, % of the token timeout, in runs without loss
    #[arg(
        long,
        value_name = "PERCENT",
        value_delimiter = ',',
        default_value = "50"
    )]
    pause: Vec<u32>,
    /// `totem.token`, ms
    #[arg(long, value_name = "MS", default_value = "1000")]
    token: u32,
    /// `totem.token_coefficient`, ms for each node beyond two
    #[arg(long, value_name = "MS", default_value = "650")]
    token_coefficient: u32,
    /// Virtual time to observe each ring, s
    #[arg(long, value_name = "SECONDS", default_value = "3600", value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
}

impl Changes {
    pub(crate) fn run(self) -> Outcome {
        changes::run(&changes::Options {
            sweep: self.sweep.or_loss(&[0, 50, 100, 200]),
            pause: self.pause,
            token: self.token,
            token_coefficient: self.token_coefficient,
            seconds: self.seconds,
        })
    }
}

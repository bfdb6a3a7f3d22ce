//! The options and help text of `measure lab`. The measurement is in `crate::lab`.

use std::path::PathBuf;

use clap::Args;
use ringwright_conf::term::Outcome;

use crate::daemons::Transport;
use crate::lab;

/// Measure how long rings of real daemons take to reform, with ringwright and, if installed,
/// corosync in turn
///
/// Requires root: creates hosts in network namespaces on one bridge, and removes them afterwards.
/// Each host runs a daemon with the same corosync.conf. In each repeat, first ringwright and then
/// corosync boots, a member leaves by SIGTERM and rejoins, one is killed by SIGKILL and rejoins,
/// and one is disconnected at its bridge port and reconnected.
///
/// Times are taken from the traffic on the bridge, by the kernel's timestamps, in the same way for
/// both programs: from just before the signal, start or port change until the last remaining member
/// has sent its first regular message on the new ring, which it does once it has installed it.
/// Starts include loading the program.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  measure lab
  measure lab --transport knet
  measure lab --nodes 3,8,16 --repeats 5 --json lab.json --svg lab.svg")]
pub(crate) struct Lab {
    /// Numbers of nodes, 2 to 64
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "3", value_parser = clap::value_parser!(u32).range(2..=64))]
    nodes: Vec<u32>,
    /// Transport of all nodes
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
    /// Repeats for each program and number of nodes
    #[arg(long, value_name = "COUNT", default_value = "3", value_parser = clap::value_parser!(u32).range(1..))]
    repeats: u32,
    /// `totem.token`, ms
    #[arg(long, value_name = "MS", default_value = "1000")]
    token: u32,
    /// `totem.token_coefficient`, ms for each node beyond two
    #[arg(long, value_name = "MS", default_value = "650")]
    token_coefficient: u32,
    /// Let ringwright wait as long as corosync (`failure_detection: patient`) instead of detecting
    /// failures fast
    #[arg(long)]
    patient: bool,
    /// Seed for the choice of nodes and delays
    #[arg(long, value_name = "NUMBER", default_value = "1")]
    seed: u64,
    /// Write the results of each fault to a JSON file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a chart of the times over the number of nodes to an SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

impl Lab {
    pub(crate) fn run(self) -> Outcome {
        lab::run(&lab::Options {
            nodes: self.nodes,
            transport: self.transport,
            token: self.token,
            token_coefficient: self.token_coefficient,
            patient: self.patient,
            repeats: self.repeats,
            seed: self.seed,
            json: self.json,
            svg: self.svg,
        })
    }
}

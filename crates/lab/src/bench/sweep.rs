//! Options shared by the benchmarks in virtual time.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;
use ringwright_sims::Implementation;

use super::permille;

/// The clusters to run: every number of nodes with every implementation.
#[derive(Debug, Args)]
pub(crate) struct Sweep {
    /// Numbers of nodes, 2 to 384
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "3,8,16", value_parser = clap::value_parser!(u32).range(2..=384))]
    pub(crate) nodes: Vec<u32>,
    /// Implementations to run: corosync-2.3.3, corosync-2.4.3, corosync-3.1.7 or ringwright; the others are compared with the
    /// first
    #[arg(
        long = "as",
        value_name = "PROGRAM",
        value_delimiter = ',',
        default_value = "ringwright,corosync-3.1.7"
    )]
    pub(crate) implementations: Vec<Implementation>,
    /// Let ringwright wait as long as corosync (`failure_detection: patient`) instead of detecting failures fast
    #[arg(long)]
    pub(crate) patient: bool,
    /// Use knet instead of udpu; its own pings and advertisements take processor time, but aren't counted as datagrams
    #[arg(long)]
    pub(crate) knet: bool,
    /// Datagram loss in each direction, % [default: 0; for `changes` 0,5,10,20]
    #[arg(long, value_name = "PERCENT", value_delimiter = ',', value_parser = permille)]
    pub(crate) loss: Vec<u32>,
    /// Runs per combination
    #[arg(long, value_name = "COUNT", default_value = "5", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seeds: u64,
    /// Number of threads [default: number of cores]
    #[arg(long, value_name = "N")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Write the results of each run to a JSON file
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Write a chart of the results to an SVG file
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,
}

impl Sweep {
    /// Uses `default`, in permille, if no loss was specified.
    pub(crate) fn or_loss(mut self, default: &[u32]) -> Self {
        if self.loss.is_empty() {
            self.loss = default.to_vec();
        }
        self
    }
}

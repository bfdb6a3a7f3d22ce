//! The options and help text of `measure throughput`, and the hidden command `measure load` that it
//! runs on the sending hosts.
//!
//! The measurement is in `crate::throughput`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use ringwright_conf::term::Outcome;
use ringwright_totem::{NodeId, PAYLOAD_MAX};

use crate::daemons::Transport;
use crate::throughput::{self, load, plain};

/// Measure how much nodes of a ring can send, and how soon, with ringwright and, if installed,
/// corosync in turn
///
/// Requires root: creates hosts in network namespaces on one bridge, and removes them afterwards.
/// In each repeat, one ring after another is started, and a process on its first host sends
/// messages of each size as fast as they are accepted, like corosync's cpgbench. Messages are
/// counted once they are delivered on that host. Then it sends at half that rate, and measures the
/// time from sending to delivery. The throughput of plain UDP between the same hosts is the limit
/// for all. The rings are:
///
/// corosync: corosync daemons, and a process that sends and receives through libcpg, compiled on
/// this machine.
///
/// ringwright: a process that embeds the node, sends and receives; ringwright daemons on the other
/// hosts.
///
/// client: ringwright daemons, and the process that uses libcpg.
///
/// mixed: a process that embeds the node; corosync on the other hosts.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  measure throughput
  measure throughput --transport knet
  measure throughput --seconds 3 --repeats 5 --json throughput.json --svg throughput.svg")]
pub(crate) struct Throughput {
    /// Number of nodes, 2 to 64
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(2..=64))]
    nodes: u32,
    /// Number of nodes that send at the same time
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=64))]
    senders: u32,
    /// Send each packet of 1,500 bytes by itself, as between machines; otherwise the kernel merges
    /// them
    #[arg(long)]
    no_offload: bool,
    /// Transport of all nodes
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
    /// Payload sizes in bytes, at most 1 MiB less 1 KiB
    #[arg(
        long,
        value_name = "BYTES",
        value_delimiter = ',',
        default_value = "64,320,1600,8000,40000,1000000",
        value_parser = size
    )]
    sizes: Vec<usize>,
    /// Duration for each size, s
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = clap::value_parser!(u32).range(1..=3600))]
    seconds: u32,
    /// Repeats for each ring
    #[arg(long, value_name = "COUNT", default_value = "3", value_parser = clap::value_parser!(u32).range(1..))]
    repeats: u32,
    /// Measure only these rings
    #[arg(long, value_name = "RING", value_enum, value_delimiter = ',')]
    rings: Vec<throughput::Ring>,
    /// Write the results for each size to a JSON file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a chart of the rates over the sizes to an SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

impl Throughput {
    pub(crate) fn run(self) -> Outcome {
        throughput::run(&throughput::Options {
            nodes: self.nodes,
            senders: self.senders.min(self.nodes),
            transport: self.transport,
            no_offload: self.no_offload,
            sizes: self.sizes,
            seconds: self.seconds,
            repeats: self.repeats,
            rings: self.rings,
            json: self.json,
            svg: self.svg,
        })
    }
}

/// Load a node of a ring of NODES, and print `size messages seconds median p99` for each size
#[derive(Debug, Args)]
#[command(hide = true)]
pub(crate) struct Load {
    /// The number of members to wait for
    nodes: u32,
    /// The duration of each measurement
    seconds: u32,
    /// Payload sizes in bytes
    #[arg(value_parser = size)]
    sizes: Vec<usize>,
    /// The node to embed
    #[arg(long, default_value = "1")]
    node: u32,
    /// Only send at the full rate
    #[arg(long)]
    no_latency: bool,
    /// Measure the latency at this many messages a second, instead of half the full rate
    #[arg(long)]
    rate: Option<f64>,
    /// Only count plain UDP datagrams, until killed
    #[arg(long)]
    count: bool,
    /// Only send plain UDP datagrams to all other hosts, and print the bytes per second
    #[arg(long)]
    plain: bool,
}

impl Load {
    pub(crate) fn run(self) -> Outcome {
        if self.count {
            plain::count()?;
        }
        if self.plain {
            println!("{}", plain::send(self.nodes, self.seconds)?);
            return Ok(ExitCode::SUCCESS);
        }
        load::run(&load::Load {
            node: NodeId(self.node),
            nodes: self.nodes as usize,
            seconds: self.seconds,
            sizes: self.sizes,
            latency: !self.no_latency,
            rate: self.rate,
        })
    }
}

/// Parses a payload size. libcpg accepts slightly less than 1 MiB.
fn size(text: &str) -> Result<usize, String> {
    let size = text
        .parse()
        .ok()
        .filter(|size| (1..=PAYLOAD_MAX - 1024).contains(size));
    size.ok_or_else(|| format!("not between 1 and {}", PAYLOAD_MAX - 1024))
}

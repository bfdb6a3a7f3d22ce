//! `measure distance`: measures how long a message and a replicated write take as the round trip
//! between hosts grows.
//!
//! Messages are compared with corosync, and writes with etcd.

use std::process::ExitCode;

use clap::Args;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_run::bench::sample::Sample;

use super::figures::{Figures, Files, Unit};
use super::site::{Bench, Site, now};
use super::store::{Client, etcd_command, replica_command};
use crate::daemons::Program;

/// The time limit for a cluster to form, in seconds.
const LIMIT: f64 = 60.0;
/// The time between a cluster's start and the measurement, in seconds.
const SETTLE: f64 = 2.0;
/// The idle time before each host's first write, in seconds.
const PAUSE: f64 = 1.0;
/// The duration of the messages, and of the writes on each host, in seconds.
const SECONDS: u32 = 2;

/// Measure messages and writes between distant hosts, with ringwright and, if installed, corosync
/// and etcd in turn
///
/// Requires root, a C compiler and the headers of libcpg and libquorum. Creates hosts in network
/// namespaces behind a switch that delays every packet. A message of 64 bytes goes through libcpg
/// and encrypted knet; the next one leaves when all hosts have it.
///
/// A write goes over HTTP to a store on its client's own host, and is answered when a majority has
/// it on disk: a replica of ringwright, or etcd with its defaults. Each host takes its turn with a
/// first write after a pause, and then repeated ones.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  measure distance
  measure distance --nodes 3,5 --round-trips 0,10,40 --svg distance.svg")]
pub(crate) struct Distance {
    /// Numbers of hosts, 2 to 16
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "3", value_parser = clap::value_parser!(u32).range(2..=16))]
    nodes: Vec<u32>,
    /// Round trips between any two hosts, ms, up to 200
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "0,10,40", value_parser = clap::value_parser!(u32).range(..=200))]
    round_trips: Vec<u32>,
    #[command(flatten)]
    files: Files,
}

impl Distance {
    pub(crate) fn run(self) -> Outcome {
        self.files.try_open()?;
        let bench = Bench::new(self.nodes.len() * self.round_trips.len())?;
        let mut figures = Figures::over("round trip, ms");
        for &nodes in &self.nodes {
            for &round_trip in &self.round_trips {
                bench.announce(format!("{nodes} hosts, {round_trip} ms"));
                let mut site = Site::new(&bench, nodes, round_trip)?;
                let mut add = |what: &str, program: &str, seconds| {
                    let what = format!("{nodes} hosts: {what}");
                    figures.add((&what, Unit::Seconds), program, round_trip, seconds);
                };
                measure(&mut site, &mut add)?;
                bench.bar.inc(1);
            }
        }
        bench.bar.finish_and_clear();
        let subtitle =
            "medians, of all hosts for writes; network namespaces of one machine, and its disk";
        let titles = ("Messages and writes over distance", subtitle.into());
        figures.show(titles, &self.files)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// A callback that records a figure: what was measured, the program, and the seconds.
type RecordFigure<'a> = &'a mut dyn FnMut(&str, &str, Option<f64>);

fn measure(site: &mut Site<'_>, add: RecordFigure<'_>) -> Result<(), Failure> {
    for program in [Program::Ringwright, Program::Corosync] {
        if program == Program::Ringwright || ringwright_testbed::is_installed("corosync") {
            let seconds = measure_message(site, program)?;
            add("a message, back to back", &program.to_string(), seconds);
            site.clear();
        }
    }
    let (own, all) = (std::env::current_exe()?, site.hosts.nodes());
    measure_writes(
        site,
        &|node| replica_command(&own, node, &all),
        |_| Ok("ringwright"),
        add,
    )?;
    if ringwright_testbed::is_installed("etcd") {
        let name = |client: &mut Client| {
            let is_leader = client.is_leader()?;
            Ok(if is_leader {
                "etcd's leader"
            } else {
                "etcd elsewhere"
            })
        };
        measure_writes(site, &|node| etcd_command(node, &all), name, add)?;
    }
    Ok(())
}

/// Starts a ring, and returns the median seconds until a message has reached all other hosts;
/// `None` if that fails.
fn measure_message(site: &mut Site<'_>, program: Program) -> Result<Option<f64>, Failure> {
    let (all, since) = (site.hosts.nodes(), now());
    all.iter().try_for_each(|&node| site.start(node, program))?;
    if site.until_together("watch", &all, since, LIMIT)?.is_none() {
        return Ok(None);
    }
    site.bench.sleep(SETTLE)?;
    let listeners = site.without(site.middle_node());
    Ok(site
        .send_messages(&listeners, SECONDS, 0)?
        .map(|it| it.seconds))
}

/// Starts a store on each host with the command line from `words`, and measures writes on each.
/// `name` gives the label for the store that a client is connected to.
fn measure_writes(
    site: &mut Site<'_>,
    words: &dyn Fn(u32) -> Vec<String>,
    name: fn(&mut Client) -> std::io::Result<&'static str>,
    add: RecordFigure<'_>,
) -> Result<(), Failure> {
    let all = site.hosts.nodes();
    let stores = site.start_stores(words)?;
    site.bench.sleep(SETTLE)?;
    for &node in &all {
        let mut client = site.connect(node)?;
        let name = name(&mut client)?;
        site.bench.sleep(PAUSE)?;
        let (end, mut times) = (now() + f64::from(SECONDS), Vec::new());
        while times.len() < 2 || now() < end {
            let sent = now();
            client.write()?;
            times.push(now() - sent);
        }
        let repeated = Sample::new(times[1..].iter().copied());
        add("a repeated write", name, repeated.map(|it| it.median()));
        add("a first write", name, Some(times[0]));
    }
    drop(stores);
    site.clear();
    Ok(())
}

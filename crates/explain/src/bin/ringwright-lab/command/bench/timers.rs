//! The options and help text of `ringwright bench timers`. The recommendation is in
//! `crate::bench::timers`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use ringwright_conf::CorosyncVersion;
use ringwright_conf::term::Outcome;

use crate::bench::timers::{self, Options};

/// Recommend the timers of corosync.conf for the stalls that your hosts really have
///
/// A host that stands still for too long is excluded, although it is healthy. This command reads
/// such stalls from corosync's logs, or measures them on this host. It then finds the shortest
/// `token` that meets your goal, by replaying stalls in a simulation of your cluster. The exit
/// status is 3 if the evidence is too short or too doubtful to show that any timers meet the goal.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("evidence").args(["logs", "measure"]).required(true),
    after_help = "\
Examples:
  ringwright bench timers --conf corosync.conf /var/log/corosync --goal 1month
  ringwright bench timers cluster.tar.gz
  sudo chrt --rr 99 ringwright bench timers --conf corosync.conf --measure 2days"
)]
pub(crate) struct Timers {
    /// corosync's logs, directories with logs, or an archive of `ringwright collect`
    #[arg(value_name = "LOG")]
    logs: Vec<PathBuf>,
    /// Measure this host's stalls for a time such as `12h`; Ctrl-C ends that early. With `chrt`, it
    /// has corosync's priority
    #[arg(long, value_name = "TIME", value_parser = time)]
    measure: Option<Duration>,
    /// Accept one false exclusion in the cluster within this time
    #[arg(long, value_name = "TIME", default_value = "1year", value_parser = goal)]
    goal: Duration,
    /// The time for which each host's log is complete [default: from its first line about the
    /// cluster to its last]
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with = "measure")]
    covers: Option<Duration>,
    /// The corosync.conf with which the logs were written [default: the file among the logs, or
    /// corosync 3.1's defaults for three nodes]
    #[arg(long, value_name = "FILE")]
    conf: Option<PathBuf>,
    /// The version of corosync, such as 2.4.3 [default: by the logs, or the newest that accepts the
    /// file]
    #[arg(long, value_name = "VERSION")]
    corosync: Option<CorosyncVersion>,
}

fn time(text: &str) -> Result<Duration, &'static str> {
    let time = humantime::parse_duration(text)
        .ok()
        .filter(|it| it.as_secs() > 0);
    time.ok_or("must be at least a second, written like `30s`, `10min`, `12h`, `2days`, `6months` or `1year`")
}

fn goal(text: &str) -> Result<Duration, &'static str> {
    Some(time(text)?)
        .filter(|it| *it >= Duration::from_hours(1))
        .ok_or("must be at least an hour; a month is `1month`")
}

impl Timers {
    pub(crate) fn run(self) -> Outcome {
        let Self {
            logs,
            measure,
            goal,
            covers,
            conf,
            corosync,
        } = self;
        timers::run(&Options {
            logs,
            measure,
            goal,
            covers,
            conf,
            corosync,
        })
    }
}

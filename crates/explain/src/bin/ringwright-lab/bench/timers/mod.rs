//! `ringwright bench timers`: recommends the timers with which real stalls exclude a healthy node no more often than the user accepts.
//!
//! The module `evidence` collects the stalls, and says which of them the timers have to survive. The module `replay` finds such timers.

mod evidence;
mod replay;

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ringwright_conf::term::{Failure, Outcome, UNUSABLE, counted};
use ringwright_run::bench::file::{ConfFile, Program};
use ringwright_run::bench::sample::count_interval;
use ringwright_run::bench::table::seconds;
use ringwright_run::bench::text::{list_item, paragraph};
use ringwright_totem::ring::FailureDetection;

use evidence::Evidence;

/// The exit status if the evidence is too short or too doubtful for the goal.
const NOT_SHOWN: u8 = 3;
/// The number of nodes if there is no corosync.conf.
const NODES_DEFAULT: u32 = 3;
/// The number of the longest stalls that are listed.
const LISTED_MAX: usize = 5;
/// The most `token` and `consensus` together that leave Proxmox HA some time before its watchdog fires.
const PROXMOX_TIMEOUTS_MAX: Duration = Duration::from_secs(45);

/// The question.
#[derive(Debug)]
pub(crate) struct Options {
    /// Logs, directories and archives.
    pub(crate) logs: Vec<PathBuf>,
    /// The time for which this host is measured instead.
    pub(crate) measure: Option<Duration>,
    /// The shortest acceptable mean time between two false exclusions in the cluster.
    pub(crate) goal: Duration,
    /// The time that each host's log covers; `None` to go by its lines.
    pub(crate) covers: Option<Duration>,
    /// The cluster's corosync.conf.
    pub(crate) conf: Option<PathBuf>,
}

/// The answer.
struct Advice<'a> {
    /// The cluster.
    file: &'a ConfFile,
    /// The stalls.
    evidence: &'a Evidence,
    /// [`Options::goal`] in seconds.
    goal: f64,
    /// How many of the stalls may exclude a node; `None` if even none would not show that the goal is met.
    accepted: Option<usize>,
    /// The longest stall that the timers have to survive, in seconds.
    stall: f64,
    /// The recommended `token` in ms.
    token: u32,
    /// The reasons why the evidence may be misleading.
    doubts: Vec<String>,
}

/// Prints the recommendation.
pub(crate) fn run(options: &Options) -> Outcome {
    let (input, confs) = ringwright_explain::logs::read(&options.logs)?;
    let file = match (&options.conf, confs.first()) {
        (None, Some(found)) => ConfFile::parse(
            Some(found.name.clone()),
            String::from_utf8_lossy(&found.bytes).into_owned(),
            &[],
        )?,
        (path, _) => ConfFile::read(path.as_deref(), NODES_DEFAULT, &[])?,
    };
    let evidence = match options.measure {
        Some(time) => Evidence::measure(time),
        None => Evidence::from_logs(&input, file.token_timeout(), options.covers)?,
    };
    let goal = options.goal.as_secs_f64();
    let accepted = (0..=evidence.stalls.len())
        .take_while(|it| evidence.assured_interval(file.nodes(), *it) >= goal)
        .last();
    let stall = evidence.longest_after(accepted.unwrap_or(0));
    if let (Some(token), None) = (evidence.other_token, &file.name) {
        return Err(Failure::with_status(
            UNUSABLE,
            format!(
                "the logs were written with a token timeout of {}: pass their --conf",
                seconds(token)
            ),
        ));
    }
    let doubts = doubts(options, &file, &evidence);
    let is_shown = accepted.is_some() && doubts.is_empty();
    // Short or doubtful evidence can show that the present timers are too short, but not that they are too long.
    let least = if is_shown {
        replay::TOKEN_MIN
    } else {
        file.token()
    };
    let token = replay::shortest_token(&file, least, stall).ok_or_else(|| {
        Failure::new(format!(
            "no `token` up to {} survives the longest stall, {}{}.\nIf you have removed its cause, leave that line out.",
            replay::TOKEN_MAX, time(evidence.longest_after(0)), evidence.place_of_longest
        ))
    })?;
    Advice {
        file: &file,
        evidence: &evidence,
        goal,
        accepted,
        stall,
        token,
        doubts,
    }
    .print()?;
    Ok(ExitCode::from(if is_shown { 0 } else { NOT_SHOWN }))
}

/// Returns a sentence for each reason why logs may not show all stalls.
fn doubts(options: &Options, file: &ConfFile, evidence: &Evidence) -> Vec<String> {
    let (hosts, nodes) = (evidence.hosts, file.nodes() as usize);
    let doubts = [
        (options.measure.is_none() && hosts != nodes).then(|| format!("The logs are from {}, but the cluster has {nodes}. Only the host that stalls logs its stall", counted(hosts, "host"))),
        evidence.has_losses.then(|| "The logs show lost tokens or members, which may have other causes; `ringwright explain` finds them".into()),
        evidence.other_token.map(|it| format!("The logs were written with a token timeout of {}, unlike the file's", seconds(it))),
    ];
    doubts
        .into_iter()
        .flatten()
        .map(|it| it + ". So `token` isn't lowered, and the rate may be higher.")
        .collect()
}

/// Formats seconds in the largest unit that they fill.
fn time(value: f64) -> String {
    let units = [
        (31_557_600.0, "year"),
        (86_400.0, "day"),
        (3600.0, "hour"),
        (60.0, "minute"),
    ];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| value >= *unit) else {
        return seconds(value);
    };
    counted((value / unit * 10.0).round() / 10.0, name)
}

impl Advice<'_> {
    fn print(&self) -> io::Result<()> {
        let out = &mut anstream::stdout().lock();
        paragraph(out, &self.verdict())?;
        writeln!(out, "\n    totem {{")?;
        for (key, ms) in self.file.timers(self.token) {
            writeln!(out, "        {key}: {ms}")?;
        }
        if self.file.config.totem.timing.failure_detection() == FailureDetection::Fast {
            writeln!(out, "        failure_detection: patient")?;
        }
        writeln!(out, "    }}")?;
        writeln!(out)?;
        paragraph(out, &self.cost())?;
        for caution in self.cautions() {
            list_item(out, &caution)?;
        }
        for text in [self.reasons(), self.assumptions()] {
            writeln!(out)?;
            paragraph(out, &text)?;
        }
        Ok(())
    }

    fn verdict(&self) -> String {
        let (goal, nodes) = (time(self.goal), self.file.nodes());
        let verb = if self.token == self.file.token() {
            "corosync needs no change. It already has"
        } else {
            "set"
        };
        if self.accepted.is_some() && !self.doubts.is_empty() {
            return format!(
                "These logs can't show that any timers meet the goal, for the reasons below. For the logged stalls alone, {verb} these timers on all nodes:"
            );
        }
        if self.accepted.is_some() {
            return format!(
                "For at most one false exclusion in {goal}, {verb} these timers on all nodes:"
            );
        }
        let [_, needed_goals] = count_interval(0);
        let shown = match self.evidence.assured_interval(nodes, 0) {
            0.0 => "it covers no time; see --covers".into(),
            interval => format!("it only supports one in {}", time(interval)),
        };
        format!(
            "The evidence is too short for at most one false exclusion in {goal}: {shown}. The goal needs {} of evidence from each of \
             {nodes} hosts. To survive at least the stalls so far, {verb} these timers on all nodes:",
            time(self.goal * needed_goals)
        )
    }

    fn cost(&self) -> String {
        let range = |token| {
            replay::failover_times(self.file, token).map_or("an unknown time".into(), |it| {
                [it.min(), it.max()].map(seconds).join(" to ")
            })
        };
        let before = if self.token == self.file.token() {
            String::new()
        } else {
            format!(
                ", instead of {} with `token: {}`",
                range(self.file.token()),
                self.file.token()
            )
        };
        format!(
            "When a node loses power, the others then have a new ring after {}{before}. Fencing and the start of resources come on top.",
            range(self.token)
        )
    }

    /// Returns what the user has to check before using the timers.
    fn cautions(&self) -> Vec<String> {
        let (file, is_longer) = (self.file, self.token > self.file.token());
        let timeouts = file
            .cluster(Program::Corosync, Some(self.token))
            .map(|it| it.settings().timing.token() + it.settings().timing.consensus());
        let cautions = [
            (
                self.token < file.token(),
                "This lowers `token`. Don't go below what your cloud or your software's vendor prescribes.",
            ),
            (
                is_longer,
                "A watchdog must wait longer than the new failover time, or the surviving nodes fence themselves.",
            ),
            (
                is_longer && timeouts.is_ok_and(|it| it > PROXMOX_TIMEOUTS_MAX),
                "Don't use these timers with Proxmox HA, whose watchdog waits 60 s.",
            ),
            (
                is_longer && file.config.quorum_options().device.is_some(),
                "The quorum device's `timeout` and `sync_timeout` must outlast such a stall too; that isn't simulated.",
            ),
            (
                file.config.cmap.get("totem.config_version").is_some(),
                "Raise `config_version` when you change the file.",
            ),
            (
                file.variants[0].program == Program::Fast,
                "On ringwright, these lines also end the fast failure detection, which doesn't survive stalls.",
            ),
        ];
        cautions
            .into_iter()
            .filter(|(applies, _)| *applies)
            .map(|(_, text)| text.into())
            .chain(self.doubts.clone())
            .collect()
    }

    fn reasons(&self) -> String {
        let Evidence {
            stalls,
            threshold,
            hosts,
            observed,
            ..
        } = self.evidence;
        let listed: Vec<_> = stalls.iter().take(LISTED_MAX).map(|it| time(*it)).collect();
        let longest = if listed.is_empty() {
            String::new()
        } else {
            format!(
                " The longest{}: {}.",
                self.evidence.place_of_longest,
                listed.join(", ")
            )
        };
        let accepted = match stalls.iter().filter(|it| **it > self.stall).count() {
            0 => String::new(),
            count => format!(
                " The goal leaves room for the {}.",
                counted(count, "longer stall")
            ),
        };
        format!(
            "Evidence: {} on {}, in {} altogether.{longest} Stalls below {} may have gone unnoticed. The timers survive at least {}.{accepted}",
            counted(stalls.len(), "stall"),
            counted(*hosts, "host"),
            time(*observed),
            seconds(*threshold),
            time(self.stall)
        )
    }

    fn assumptions(&self) -> String {
        let file = self.file;
        format!(
            "Simulated with {}: {} nodes of corosync {} over {}, and stalls of {} times that length. Rates are the upper ends of 95 % \
             confidence intervals, for hosts that go on stalling like this, independently. Outages of the network aren't covered.",
            file.name.as_deref().unwrap_or("corosync's defaults"),
            file.nodes(),
            file.corosync,
            file.config.totem.transport,
            replay::MARGIN
        )
    }
}

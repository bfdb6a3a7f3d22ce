//! `ringwright bench timers`: recommends the timers with which real stalls exclude a healthy node
//! no more often than the user accepts.
//!
//! The module `evidence` collects the stalls, and says which of them the timers have to survive.
//! The module `replay` finds such timers.

mod evidence;
mod replay;

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ringwright_conf::term::{Failure, Outcome, UNUSABLE, counted};
use ringwright_conf::{CorosyncVersion, Transport};
use ringwright_run::bench::file::{ConfFile, Program, Timers};
use ringwright_run::bench::release::VersionHints;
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
    /// The version of corosync; `None` chooses by the logs and the file.
    pub(crate) corosync: Option<CorosyncVersion>,
}

/// The answer.
struct Advice<'a> {
    /// The cluster.
    file: &'a ConfFile,
    /// The stalls.
    evidence: &'a Evidence,
    /// [`Options::goal`] in seconds.
    goal: f64,
    /// How many of the stalls may exclude a node; `None` if even none would not show that the goal
    /// is met.
    accepted: Option<usize>,
    /// The longest stall that the timers have to survive, in seconds.
    stall: f64,
    /// The recommended `token` in ms.
    token: u32,
    /// The recommended `token_coefficient` in ms.
    coefficient: u32,
    /// The reasons why the evidence may be misleading.
    doubts: Vec<String>,
}

/// Prints the recommendation.
pub(crate) fn run(options: &Options) -> Outcome {
    let (input, confs) = ringwright_explain::logs::read(&options.logs)?;
    let hints = VersionHints {
        option: options.corosync,
        logged: input.stalls.version,
        // Without the file, another `token` explains a threshold as well as another version.
        token_timeout: evidence::logged_token(&input)
            .filter(|_| options.conf.is_some() || !confs.is_empty()),
    };
    let file = match (&options.conf, confs.first()) {
        (None, Some(found)) => ConfFile::parse(
            Some(found.name.clone()),
            String::from_utf8_lossy(&found.bytes).into_owned(),
            &[],
            hints,
        )?,
        (path, _) => ConfFile::read(path.as_deref(), NODES_DEFAULT, &[], hints)?,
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
    // Short or doubtful evidence can show that the present timers are too short, but not that they
    // are too long.
    let least = if is_shown {
        ringwright_run::bench::file::TOKEN_MIN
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
        coefficient: replay::coefficient(&file, token, stall),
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
    doubts.into_iter().flatten().collect()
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
    fn timers(&self) -> Timers {
        self.file.timers(self.token, self.coefficient)
    }

    fn is_change(&self) -> bool {
        (self.token, self.coefficient) != (self.file.token(), self.file.coefficient())
    }

    fn print(&self) -> io::Result<()> {
        let out = &mut anstream::stdout().lock();
        paragraph(out, &self.verdict())?;
        writeln!(out, "\n    totem {{")?;
        for (key, ms) in self.timers() {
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
        writeln!(out)?;
        paragraph(out, &format!("{} {}", self.reasons(), self.assumptions()))?;
        Ok(())
    }

    fn verdict(&self) -> String {
        let aim = if self.accepted.is_some() && self.doubts.is_empty() {
            format!("For at most one false exclusion in {}", time(self.goal))
        } else {
            "To survive the stalls so far".into()
        };
        let advice = if self.coefficient != self.file.coefficient() {
            "and to fail over before a watchdog of 60 s fires, as Proxmox HA has, set these timers \
             on all nodes"
        } else if self.is_change() {
            "set these timers on all nodes"
        } else if self.file.watchdog_warning(&self.timers()).is_some() {
            "corosync needs its present timers, but they are too long for some watchdogs"
        } else {
            "corosync needs no change. It already has these timers"
        };
        format!("{aim}, {advice}:")
    }

    fn cost(&self) -> String {
        let range = |timers: &Timers| {
            replay::failover_times(self.file, timers).map_or("an unknown time".into(), |it| {
                [it.min(), it.max()].map(seconds).join(" to ")
            })
        };
        let before = if self.is_change() {
            let (times, token) = (range(&Vec::new()), self.file.token());
            format!(", instead of {times} with today's timers (`token` is {token})")
        } else {
            String::new()
        };
        format!(
            "When a node loses power, the others then have a new ring after {}{before}. Fencing and the start of resources come on top.",
            range(&self.timers())
        )
    }

    /// Returns what the user has to check before using the timers.
    fn cautions(&self) -> Vec<String> {
        let (file, is_longer) = (self.file, self.token > self.file.token());
        let restart = if file.config.totem.transport == Transport::Knet {
            "Restart corosync on one node after another. After a reload, corosync 3.1.7 keeps \
             knet's old ping timers."
        } else {
            "Restart corosync on one node after another."
        };
        let cautions = [
            (self.is_change(), restart),
            (
                self.token < file.token() || self.coefficient < file.coefficient(),
                "This lowers the token timeout. Don't go below what your cloud or your software's \
                 vendor prescribes.",
            ),
            (
                is_longer,
                "A watchdog must wait longer than the new failover time, or the surviving nodes fence themselves.",
            ),
            (
                is_longer && file.config.quorum_options().device.is_some(),
                "The quorum device's `timeout` and `sync_timeout` must outlast such a stall too; that isn't simulated.",
            ),
            (
                self.is_change() && file.config.cmap.get("totem.config_version").is_some(),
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
            .chain(file.watchdog_warning(&self.timers()))
            .chain(self.limits())
            .chain(file.notes())
            .collect()
    }

    /// Says why the evidence can't show that the goal is met; `None` if it can.
    fn limits(&self) -> Option<String> {
        let shortness = match self.evidence.assured_interval(self.file.nodes(), 0) {
            _ if self.accepted.is_some() => None,
            0.0 => Some("The evidence covers no time; see --covers".into()),
            interval => Some(format!(
                "The evidence is too short for --goal: it only supports one false exclusion in {}",
                time(interval)
            )),
        };
        let limits: Vec<_> = shortness.into_iter().chain(self.doubts.clone()).collect();
        let consequence = if self.coefficient < self.file.coefficient() {
            "Longer stalls may come, so the timeout is only lowered because of the watchdog."
        } else {
            "Longer stalls may come, so the timeout isn't lowered."
        };
        (!limits.is_empty()).then(|| format!("{}. {consequence}", limits.join(". ")))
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
        let period = if *observed > 0.0 {
            format!(", in {} altogether", time(*observed))
        } else {
            String::new()
        };
        format!(
            "Evidence: {} on {}{period}.{longest} Stalls below {} may have gone unnoticed. The timers survive at least {}.{accepted}",
            counted(stalls.len(), "stall"),
            counted(*hosts, "host"),
            seconds(*threshold),
            time(self.stall)
        )
    }

    fn assumptions(&self) -> String {
        let file = self.file;
        format!(
            "Simulated with {}, {} nodes and stalls of {} times that length; {}. Outages of the \
             network aren't covered.",
            file.name.as_deref().unwrap_or("corosync's defaults"),
            file.nodes(),
            replay::MARGIN,
            file.corosync
        )
    }
}

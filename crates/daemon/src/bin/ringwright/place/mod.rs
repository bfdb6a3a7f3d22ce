//! The work behind `ringwright place`: reads a CIB (the configuration and status of a cluster),
//! runs the scheduler on it, and prints the result.
//!
//! The scheduler is `ringwright_scheduler`. `input` reads the files, and the other submodules each
//! print one form of output.

mod colocation;
mod dot;
mod graph;
pub(crate) mod input;
mod json;
mod promotion;
mod remedy;
mod status;
mod text;
mod why;
mod why_not;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_scheduler::cib::{Cib, EventError};
use ringwright_scheduler::{
    IneffectiveConstraint, Options, Overview, PlaceError, Placement, Release, UnsupportedFeatures,
    ineffective_constraints, overview, place,
};

/// Exit status if a file can't be used.
const UNUSABLE: u8 = 2;

const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const CAREFUL: Style = AnsiColor::Yellow.on_default();
const TITLE: Style = Style::new().bold();
const FAINT: Style = Style::new().dimmed();

/// Settings of the command.
#[derive(Debug)]
pub(crate) struct PlaceSettings {
    /// The files or directories to read. If there are none, the running cluster is placed.
    pub(crate) files: Vec<PathBuf>,
    /// How to reach the daemon of the running cluster.
    pub(crate) control: Control,
    /// What to print.
    pub(crate) form: Format,
    /// True to print the nodes' scores too.
    pub(crate) scores: bool,
    /// The events to simulate before placing, in order.
    pub(crate) events: Vec<StatusChange>,
    /// The release of Pacemaker whose rules apply; `None` to guess it from each file.
    pub(crate) release: Option<Release>,
    /// The time to assume, in seconds since 1970, if `--now` was given.
    pub(crate) now: Option<i64>,
}

/// Output format.
#[derive(Debug)]
pub(crate) enum Format {
    /// The current status, the plan, its steps, and the resulting status.
    Text,
    /// Only the planned actions.
    Quiet,
    /// JSON, on standard output or as one file for each input in this directory.
    Json(Option<PathBuf>),
    /// The graph of steps, for graphviz.
    Dot,
    /// The explanation of where this resource is placed.
    Why(String),
    /// The changes that would put a resource (the first name) on a node (the second).
    WhyNot(String, String),
}

/// An event that is simulated before placing.
#[derive(Debug)]
pub(crate) enum StatusChange {
    /// This node comes online.
    NodeUp(String),
    /// This node leaves cleanly.
    NodeDown(String),
    /// This node vanishes, and may still run its resources.
    NodeLost(String),
    /// This node goes into standby.
    Standby(String),
    /// A monitor fails: `RESOURCE`, or `RESOURCE@NODE`.
    Fail(String),
    /// The partition has quorum, or hasn't.
    Quorum(bool),
}

/// A cluster before and after placement.
struct PlacedCluster<'a> {
    /// The name of the input for messages: a file, or `cluster`.
    name: &'a str,
    /// The cluster before the plan, with the simulated events applied.
    cib: &'a Cib,
    /// The scheduler's result.
    placement: &'a Placement,
    /// The cluster as it will be once the plan is carried out.
    after: &'a Cib,
    /// The constraints without effect; empty unless the output shows them.
    ineffective: &'a [IneffectiveConstraint],
    /// The options with which the scheduler ran.
    options: &'a Options,
}

/// Places each file and shows the result; returns the worst exit status.
pub(crate) fn run(settings: &PlaceSettings) -> Result<ExitCode, Failure> {
    let options = Options {
        release: settings.release,
        now: settings.now,
        clock: jiff::Timestamp::now().as_second(),
        scores: settings.scores || matches!(settings.form, Format::Why(_) | Format::WhyNot(..)),
        instructions: false,
    };
    if let Format::Json(Some(directory)) = &settings.form {
        let unusable = |error| unusable(&directory.display().to_string(), error);
        fs::create_dir_all(directory).map_err(unusable)?;
    }
    let paths = match &settings.files[..] {
        [] => vec![PathBuf::from("cluster")],
        files => input::paths(files)?,
    };
    let mut worst = 0;
    for (index, path) in paths.iter().enumerate() {
        let titled = paths.len() > 1
            && matches!(
                settings.form,
                Format::Text | Format::Quiet | Format::Why(_) | Format::WhyNot(..)
            );
        if titled {
            let gap = if index == 0 { "" } else { "\n" };
            let name = path.display();
            writeln!(anstream::stdout(), "{gap}{TITLE}{name}{TITLE:#}")?;
        }
        match place_file(settings, &options, path, index + 1 == paths.len()) {
            Ok(()) => {}
            // A failure with status 0 means that the output was closed, so further files are
            // pointless.
            Err(failure) if failure.status() == 0 => return Err(failure),
            Err(failure) => {
                worst = worst.max(failure.status());
                failure.report();
            }
        }
    }
    Ok(ExitCode::from(worst))
}

/// Places one file, or the running cluster, and prints the result. If `last` is true, the process
/// is about to exit, and the memory isn't freed.
fn place_file(
    settings: &PlaceSettings,
    options: &Options,
    path: &Path,
    last: bool,
) -> Result<(), Failure> {
    let (name, mut cib) = if settings.files.is_empty() {
        let why = match &settings.form {
            Format::Why(resource) => format!("--why {resource} "),
            Format::WhyNot(resource, node) => format!("--why {resource} --node {node} "),
            _ => String::new(),
        };
        (
            "cluster".to_owned(),
            input::fetch_live_cib(&settings.control, &why)?,
        )
    } else {
        input::cib_or_crm(path)?
    };
    // Pacemaker always records whether it has a watchdog. ringwright doesn't, so that is inferred
    // from the timeout.
    if cib.option("have-watchdog").is_none()
        && !cib.setting("stonith-watchdog-timeout").time().is_zero()
    {
        cib.attrs.set("have-watchdog", "true");
    }
    for event in &settings.events {
        apply_event(&mut cib, event, options)
            .map_err(|error| Failure::new(format!("{name}: {error}")))?;
    }
    let refused = |refused: UnsupportedFeatures| {
        Failure::with_status(UNUSABLE, input::describe_unsupported(&name, &cib, &refused))
    };
    let placement = plan(&name, &cib, options).map_err(|error| match error {
        PlaceError::Unsupported(features) => refused(features),
        PlaceError::Contradiction(_) => Failure::with_status(UNUSABLE, format!("{name}: {error}")),
    })?;
    let mut out = io::BufWriter::new(anstream::stdout().lock());
    if matches!(settings.form, Format::Quiet) {
        let before = if placement.changes.is_empty() {
            overview(&cib, options).map_err(refused)?
        } else {
            Overview::default()
        };
        text::print_plan(&mut out, &placement, &before)?;
        text::print_stuck_steps(&mut out, &placement.graph, &cib, options)?;
    } else {
        let after = placement.graph.simulate(&cib);
        let idle = match settings.form {
            Format::Dot | Format::WhyNot(..) => Vec::new(),
            Format::Json(_) if !settings.scores => Vec::new(),
            _ => ineffective_constraints(&cib, options).map_err(refused)?,
        };
        let placed = PlacedCluster {
            name: &name,
            cib: &cib,
            placement: &placement,
            after: &after,
            ineffective: &idle,
            options,
        };
        show(&mut out, settings, path, &placed, &refused)?;
        if last {
            std::mem::forget(after);
        }
    }
    out.flush()?;
    if last {
        // The system reclaims the memory at exit; freeing a large cluster string by string would
        // take a tenth of the total time.
        std::mem::forget((cib, placement));
    }
    Ok(())
}

/// Runs the scheduler. For a cluster that ringwright manages, it also frees steps that could never
/// run, as ringwright's resource manager does.
fn plan(name: &str, cib: &Cib, options: &Options) -> Result<Placement, PlaceError> {
    let mut placement = place(cib, options)?;
    if is_run_by_ringwright(name, cib) {
        placement.graph.unstick();
    }
    Ok(placement)
}

/// Returns true if the CIB is that of the running cluster, or was last written by ringwright.
fn is_run_by_ringwright(name: &str, cib: &Cib) -> bool {
    let by = cib.attrs.get("update-client").unwrap_or_default();
    name == "cluster" || by.starts_with("ringwright")
}

/// Prints a placement in the requested format, other than `--quiet`.
fn show(
    out: &mut dyn Write,
    settings: &PlaceSettings,
    path: &Path,
    placed: &PlacedCluster<'_>,
    refused: &dyn Fn(UnsupportedFeatures) -> Failure,
) -> Result<(), Failure> {
    let both = || -> Result<(Overview, Overview), Failure> {
        let before = overview(placed.cib, placed.options).map_err(refused)?;
        let after = overview(placed.after, placed.options).map_err(refused)?;
        Ok((before, after))
    };
    match &settings.form {
        Format::Text => {
            let (before, after) = both()?;
            text::print_all(out, placed, &before, &after, settings.scores)?;
        }
        Format::Json(directory) => {
            let json = json::object(placed, settings.scores).map_err(refused)?;
            match directory {
                None => writeln!(out, "{json}")?,
                Some(directory) => {
                    let file = directory.join(format!("{}.json", input::case_name(path)));
                    let written = fs::write(&file, format!("{json}\n"));
                    written.map_err(|error| unusable(&file.display().to_string(), error))?;
                }
            }
        }
        Format::Dot => dot::graph(out, &placed.placement.graph)?,
        Format::Why(resource) => {
            let before = overview(placed.cib, placed.options).map_err(refused)?;
            why::explain(out, placed, &before, resource)?;
        }
        Format::WhyNot(resource, node) => {
            let before = overview(placed.cib, placed.options).map_err(refused)?;
            why_not::explain(out, placed, &before, resource, node)?;
        }
        Format::Quiet => {}
    }
    Ok(())
}

fn apply_event(cib: &mut Cib, event: &StatusChange, options: &Options) -> Result<(), EventError> {
    match event {
        StatusChange::NodeUp(node) => cib.node_up(node),
        StatusChange::NodeDown(node) => cib.node_down(node),
        StatusChange::NodeLost(node) => cib.node_lost(node),
        StatusChange::Standby(node) => cib.standby(node),
        StatusChange::Quorum(quorum) => {
            cib.set_quorum(*quorum);
            Ok(())
        }
        StatusChange::Fail(what) => {
            let (resource, node) = match what.split_once('@') {
                Some((resource, node)) => (resource, Some(node)),
                None => (what.as_str(), None),
            };
            cib.fail(resource, node, options.time(cib))
        }
    }
}

/// Parses a time on the command line, and returns it in seconds since 1970.
pub(crate) fn parse_time(text: &str) -> Result<i64, String> {
    if let Ok(seconds) = text.parse() {
        return Ok(seconds);
    }
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        return Ok(time.as_second());
    }
    let date = text.parse::<jiff::civil::DateTime>();
    let utc = date
        .ok()
        .and_then(|date| date.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok());
    utc.map(|zoned| zoned.timestamp().as_second())
        .ok_or_else(|| "expected seconds since 1970, or a time such as 2026-11-25T12:00:00Z".into())
}

fn unusable(name: &str, why: impl std::fmt::Display) -> Failure {
    Failure::with_status(UNUSABLE, format!("{name}: {why}"))
}

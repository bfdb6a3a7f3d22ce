//! The daemon's log: standard error, syslog, and the file set in `logging`.

use std::fs::{File, OpenOptions};
use std::io::{IsTerminal, stderr};
use std::sync::{Arc, Mutex, PoisonError};

use jiff::ZonedDateTime;
use ringwright_config::{Debug, Logging, Timestamp};
use ringwright_term::Failure;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt};

use super::rate_limit::RateLimit;
use super::{status, syslog};

/// The open log file, which can be replaced.
type LogFile = Arc<Mutex<Arc<File>>>;

/// Log levels for each output, which can change while the daemon is running.
#[derive(Clone, Debug, Default)]
pub(super) struct Levels {
    stderr: Option<Handle<Targets, Registry>>,
    syslog: Option<Handle<Targets, Registry>>,
    file: Option<Handle<Targets, Registry>>,
    /// The log file and its path.
    opened: Option<(String, LogFile)>,
}

impl Levels {
    /// Reopens the log file after it was renamed. If that fails, the old one stays in use.
    pub(super) fn reopen(&self) -> Result<(), Failure> {
        if let Some((path, file)) = &self.opened {
            let new = open_path(path)?;
            *file.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(new);
        }
        Ok(())
    }

    /// Applies `debug` and the priorities.
    pub(super) fn set(&self, logging: &Logging) {
        for (handle, priority) in [
            (&self.stderr, &logging.syslog_priority),
            (&self.syslog, &logging.syslog_priority),
            (&self.file, &logging.logfile_priority),
        ] {
            if let Some(handle) = handle {
                // Fails only if logging has ended.
                let _ = handle.reload(filter(level(priority, logging.debug)));
            }
        }
    }
}

/// Starts logging as configured in `logging`. If standard error goes to systemd's journal, so do messages for syslog.
///
/// The second result reports suppressed lines.
pub(super) fn start(logging: &Logging) -> Result<(Levels, RateLimit), Failure> {
    let mut layers: Vec<Box<dyn Layer<Registry> + Send + Sync>> = Vec::new();
    let mut levels = Levels::default();
    let to_stderr = logging.to_stderr || !logging.to_logfile;
    let journal = journal().filter(|_| to_stderr || logging.to_syslog);
    if journal.is_none()
        && let Some(syslog) = syslog::open().filter(|_| logging.to_syslog)
    {
        let level = level(&logging.syslog_priority, logging.debug);
        let (layer, handle) = layer(syslog, false, Timestamp::Off, level);
        layers.push(layer);
        levels.syslog = Some(handle);
    }
    if let Some(journal) = journal {
        let level = level(&logging.syslog_priority, logging.debug);
        let (filter, handle) = reload::Layer::new(filter(level));
        layers.push(journal.with_filter(filter).boxed());
        levels.stderr = Some(handle);
    } else if to_stderr {
        let coloured = stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none();
        let level = level(&logging.syslog_priority, logging.debug);
        let (layer, handle) = layer(stderr, coloured, logging.timestamp, level);
        layers.push(layer);
        levels.stderr = Some(handle);
    }
    if let Some(file) = open(logging)? {
        let level = level(&logging.logfile_priority, logging.debug);
        let file: LogFile = Arc::new(Mutex::new(Arc::new(file)));
        let path = logging.logfile.clone().unwrap_or_default();
        levels.opened = Some((path, Arc::clone(&file)));
        let writer = move || Arc::clone(&file.lock().unwrap_or_else(PoisonError::into_inner));
        let (layer, handle) = layer(writer, false, logging.timestamp, level);
        layers.push(layer);
        levels.file = Some(handle);
    }
    let limit = RateLimit::default();
    let log = tracing_subscriber::registry().with(layers);
    log.with(limit.clone()).init();
    Ok((levels, limit))
}

/// Returns a layer that logs to systemd's journal with priorities, if standard error goes there.
fn journal() -> Option<tracing_journald::Layer> {
    std::env::var_os("JOURNAL_STREAM")?;
    let layer = tracing_journald::layer().ok()?;
    Some(layer.with_syslog_identifier("ringwrightd".into()))
}

/// Opens the configured log file, if any.
pub(super) fn open(logging: &Logging) -> Result<Option<File>, Failure> {
    let Some(path) = logging.logfile.as_ref().filter(|_| logging.to_logfile) else {
        return Ok(None);
    };
    open_path(path).map(Some)
}

fn open_path(path: &str) -> Result<File, Failure> {
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.map_err(|error| {
        Failure::with_status(status::LOG, format!("logging.logfile {path}: {error}"))
    })
}

/// Logs only warnings and errors from libraries.
fn filter(level: LevelFilter) -> Targets {
    // The prefix of all ringwright crates.
    Targets::new()
        .with_default(LevelFilter::WARN.min(level))
        .with_target("ringwright", level)
}

fn layer<W>(
    writer: W,
    coloured: bool,
    timestamp: Timestamp,
    level: LevelFilter,
) -> (
    Box<dyn Layer<Registry> + Send + Sync>,
    Handle<Targets, Registry>,
)
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let layer = fmt::layer()
        .with_writer(writer)
        .with_ansi(coloured)
        .with_target(false);
    let (filter, handle) = reload::Layer::new(filter(level));
    let layer = match timestamp {
        Timestamp::Off => layer.without_time().with_filter(filter).boxed(),
        Timestamp::On => layer
            .with_timer(Clock("%b %d %H:%M:%S"))
            .with_filter(filter)
            .boxed(),
        Timestamp::Hires => {
            let clock = Clock("%b %d %H:%M:%S%.3f");
            layer.with_timer(clock).with_filter(filter).boxed()
        }
    };
    (layer, handle)
}

/// Converts a syslog priority; syslog has no trace level, and tracing has no notice level.
fn level(priority: &str, debug: Debug) -> LevelFilter {
    match debug {
        Debug::Trace => return LevelFilter::TRACE,
        Debug::On => return LevelFilter::DEBUG,
        Debug::Off => {}
    }
    match priority {
        "debug" => LevelFilter::DEBUG,
        "warning" => LevelFilter::WARN,
        "err" | "crit" | "alert" | "emerg" => LevelFilter::ERROR,
        _ => LevelFilter::INFO,
    }
}

/// Local time in a strftime format.
struct Clock(&'static str);

impl FormatTime for Clock {
    fn format_time(&self, w: &mut Writer<'_>) -> std::fmt::Result {
        write!(w, "{}", ZonedDateTime::now().strftime(self.0))
    }
}

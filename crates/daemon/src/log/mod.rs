//! The daemon's log: standard error or systemd's journal, syslog, and the file set in `logging`.
//!
//! Each output has its own queue and thread. So a blocked output stops neither the thread that logs
//! nor the other outputs.

mod outputs;
mod queue;
mod rate_limit;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fs::{File, OpenOptions};
use std::sync::OnceLock;
use std::time::Duration;

use ringwright_conf::term::Failure;
use ringwright_conf::{Debug, Logging};
use tokio::time::Instant;
use tracing::{Level, error};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt};

use self::outputs::{Journald, LogFile, Stderr, Syslog};
use self::queue::{Output, Queue};
use self::rate_limit::RateLimit;
use super::{blocking, status};

/// Time for which the end of the daemon waits for a blocked output.
const EXIT_WAIT: Duration = Duration::from_secs(2);

/// Time for which a panic waits for its message to be written, in case the process aborts. It is
/// short, as the ring may go on.
const PANIC_WAIT: Duration = Duration::from_millis(50);

/// The queues of all outputs, once the log has started. The first is the queue of standard error.
static QUEUES: OnceLock<Vec<Queue>> = OnceLock::new();

/// The queue of the log file, if there is a file.
static FILE_QUEUE: OnceLock<Queue> = OnceLock::new();

/// Log levels for each output, which can change while the daemon is running.
#[derive(Clone, Debug, Default)]
pub(super) struct Levels {
    /// The filter of standard error or the journal.
    stderr: Option<Handle<Targets, Registry>>,
    /// The filter of syslog.
    syslog: Option<Handle<Targets, Registry>>,
    /// The filter of the log file.
    file: Option<Handle<Targets, Registry>>,
    /// The log file and its path.
    opened: Option<(String, LogFile)>,
}

impl Levels {
    /// Reopens the log file after it was renamed. If that fails, the old one stays in use.
    pub(super) async fn reopen(&self) -> Result<(), Failure> {
        let Some((path, file)) = self.opened.clone() else {
            return Ok(());
        };
        blocking::run(move || open_path(&path).map(|new| file.replace(new))).await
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

/// Starts logging as configured in `logging`. If standard error goes to systemd's journal, so do
/// messages for syslog.
pub(super) fn start(logging: &Logging) -> Result<Levels, Failure> {
    let stderr = start_queue("stderr", Stderr(logging.timestamp))?;
    let (mut queues, mut layers) = (vec![stderr.clone()], Vec::new());
    let mut add = |format: fmt::Layer<Registry>, queue: &Queue, priority: &str| {
        let (filter, handle) = reload::Layer::new(filter(level(priority, logging.debug)));
        let format = format.with_target(false).without_time();
        let layer = format.with_writer(queue.clone()).with_filter(filter);
        layers.push(layer.boxed());
        Some(handle)
    };
    let plain = || fmt::layer().with_ansi(false);
    let mut levels = Levels::default();
    let to_stderr = logging.to_stderr || !logging.to_logfile;
    if let Some(journal) = Journald::open().filter(|_| to_stderr || logging.to_syslog) {
        let queue = start_queue("journald", journal)?;
        // The journal keeps the level in a field of its own.
        levels.stderr = add(plain().with_level(false), &queue, &logging.syslog_priority);
        queues.push(queue);
    } else {
        if let Some(syslog) = Syslog::open().filter(|_| logging.to_syslog) {
            let queue = start_queue("syslog", syslog)?;
            levels.syslog = add(plain(), &queue, &logging.syslog_priority);
            queues.push(queue);
        }
        if to_stderr {
            // The output removes the colours unless it is a terminal.
            let coloured = fmt::layer().with_ansi(true);
            levels.stderr = add(coloured, &stderr, &logging.syslog_priority);
        }
    }
    if let Some(file) = open(logging)? {
        let file = LogFile::new(file, logging.timestamp);
        let queue = start_queue("file", file.clone())?;
        levels.file = add(plain(), &queue, &logging.logfile_priority);
        levels.opened = Some((logging.logfile.clone().unwrap_or_default(), file));
        FILE_QUEUE.get_or_init(|| queue.clone());
        queues.push(queue);
    }
    let limit = RateLimit::default();
    let log = tracing_subscriber::registry().with(layers);
    log.with(limit.clone()).init();
    tokio::task::spawn_local(limit.report());
    QUEUES.get_or_init(|| queues);
    log_panics(levels.stderr.is_none());
    Ok(levels)
}

fn start_queue(name: &str, output: impl Output) -> Result<Queue, Failure> {
    Queue::start(&format!("log-{name}"), output).map_err(|error| {
        let why = format!("cannot start the thread that logs to {name}: {error}");
        Failure::with_status(status::FATAL, why)
    })
}

/// Sends the messages of panics to the log, and to standard error if the log doesn't go there.
/// Rust's own hook would wait for standard error.
fn log_panics(also_print: bool) {
    std::panic::set_hook(Box::new(move |panic| {
        let (thread, backtrace) = (std::thread::current(), Backtrace::capture());
        let name = thread.name().unwrap_or("unnamed");
        let message = match backtrace.status() {
            BacktraceStatus::Captured => format!("thread '{name}' {panic}\n{backtrace}"),
            _ => format!("thread '{name}' {panic}"),
        };
        error!("{message}");
        if also_print {
            print(&message);
        }
        flush(PANIC_WAIT);
    }));
}

fn queues() -> &'static [Queue] {
    QUEUES.get().map_or(&[], Vec::as_slice)
}

/// Prints a message on standard error, wherever the log goes. Once the log has started, this
/// doesn't wait.
pub(super) fn print(message: &str) {
    match queues().first() {
        Some(stderr) => stderr.push(None, format!("{message}\n")),
        None => anstream::eprintln!("{message}"),
    }
}

/// Reports why the daemon ends: on standard error, and in the log file, which may be the only log
/// that the host keeps.
pub(super) fn report_end(message: &str) {
    print(message);
    if let Some(file) = FILE_QUEUE.get() {
        file.push(Some(Level::ERROR), format!("ERROR {message}\n"));
    }
}

/// Returns the number of lines that were lost since the start, summed over the outputs.
pub(super) fn dropped() -> u64 {
    queues().iter().map(Queue::dropped).sum()
}

fn flush(limit: Duration) {
    let deadline = Instant::now() + limit;
    for queue in queues() {
        queue.flush(deadline.saturating_duration_since(Instant::now()));
    }
}

/// Waits a limited time for the last lines to be written when it is dropped, which a panic also
/// does.
pub(super) struct FlushAtExit;

impl Drop for FlushAtExit {
    fn drop(&mut self) {
        flush(EXIT_WAIT);
    }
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

/// Returns a filter with `level` for ringwright's own crates. Other libraries only log warnings and
/// errors.
fn filter(level: LevelFilter) -> Targets {
    // The prefix of all ringwright crates.
    Targets::new()
        .with_default(LevelFilter::WARN.min(level))
        .with_target("ringwright", level)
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
        "err" | "error" | "crit" | "alert" | "emerg" => LevelFilter::ERROR,
        _ => LevelFilter::INFO,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// corosync.conf accepts both spellings.
    #[test]
    fn err_and_error_are_the_same_priority() {
        for priority in ["err", "error"] {
            assert_eq!(level(priority, Debug::Off), LevelFilter::ERROR);
        }
    }
}

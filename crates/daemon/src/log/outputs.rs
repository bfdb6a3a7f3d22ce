//! The destinations of the log: standard error, a file, syslog and systemd's journal. Each
//! implements [`Output`], and is written by its own thread, so it may block.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::ZonedDateTime;
use ringwright_conf::Timestamp;
use tracing::Level;

use super::queue::{Line, Output};

const SYSLOG_SOCKET: &str = "/dev/log";
const JOURNAL_SOCKET: &str = "/run/systemd/journal/socket";

/// Facility `daemon`, shifted to its position in a priority.
const DAEMON: u8 = 3 << 3;

/// Longer messages are cut, so that they fit into a datagram.
const MESSAGE_MAX: usize = 1 << 16;

/// Returns a line's text, prefixed with its local time. This is done on the writing thread, because
/// looking up the time zone reads files.
fn with_timestamp(line: &Line, timestamp: Timestamp) -> String {
    let format = match timestamp {
        Timestamp::On if line.level.is_some() => "%b %d %H:%M:%S",
        Timestamp::Hires if line.level.is_some() => "%b %d %H:%M:%S%.3f",
        _ => return line.text.clone(),
    };
    let time = ZonedDateTime::try_from(line.time).unwrap_or_default();
    format!("{} {}", time.strftime(format), line.text)
}

/// Standard error, with timestamps of this kind.
pub(super) struct Stderr(pub(super) Timestamp);

impl Output for Stderr {
    fn write(&mut self, line: &Line) -> io::Result<()> {
        // Colours are removed first, since anstream would write each part of a line separately.
        let mut text = with_timestamp(line, self.0);
        if anstream::AutoStream::choice(&io::stderr()) == anstream::ColorChoice::Never {
            text = anstream::adapter::strip_str(&text).to_string();
        }
        io::stderr().write_all(text.as_bytes())
    }
}

/// The file of `logging.logfile`. Clones refer to the same file.
#[derive(Clone, Debug)]
pub(super) struct LogFile {
    /// The open file. The lock is never held while a file is written or closed.
    file: Arc<Mutex<Arc<File>>>,
    /// The kind of timestamps.
    timestamp: Timestamp,
}

impl LogFile {
    pub(super) fn new(file: File, timestamp: Timestamp) -> Self {
        let file = Arc::new(Mutex::new(Arc::new(file)));
        Self { file, timestamp }
    }

    /// Sends further lines to another file. Closing the old file may block.
    pub(super) fn replace(&self, new: File) {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let old = std::mem::replace(&mut *file, Arc::new(new));
        drop(file);
        drop(old);
    }
}

impl Output for LogFile {
    fn write(&mut self, line: &Line) -> io::Result<()> {
        let file = Arc::clone(&self.file.lock().unwrap_or_else(PoisonError::into_inner));
        (&*file).write_all(with_timestamp(line, self.timestamp).as_bytes())
    }
}

/// The host's syslog (RFC 3164, facility `daemon`). The socket isn't connected, since syslog may be
/// restarted.
pub(super) struct Syslog(UnixDatagram);

impl Syslog {
    /// Returns `None` if no syslog is running here.
    pub(super) fn open() -> Option<Self> {
        socket_for(SYSLOG_SOCKET).map(Self)
    }
}

impl Output for Syslog {
    fn write(&mut self, line: &Line) -> io::Result<()> {
        let message = syslog_message(line);
        self.0.send_to(message.as_bytes(), SYSLOG_SOCKET).map(drop)
    }
}

fn syslog_message(line: &Line) -> String {
    let severity = match line.level {
        Some(Level::ERROR) => 3,
        Some(Level::WARN) => 4,
        Some(Level::INFO) => 6,
        _ => 7,
    };
    let (priority, pid) = (DAEMON | severity, process::id());
    format!("<{priority}>ringwrightd[{pid}]: {}", message(line))
}

/// systemd's journal, through its native protocol: <https://systemd.io/JOURNAL_NATIVE_PROTOCOL/>.
/// We don't use `tracing-journald`, because it sends on the thread that logs, which could block the
/// ring.
pub(super) struct Journald(UnixDatagram);

impl Journald {
    /// Returns `None` unless standard error goes to the journal.
    pub(super) fn open() -> Option<Self> {
        std::env::var_os("JOURNAL_STREAM")?;
        socket_for(JOURNAL_SOCKET).map(Self)
    }
}

impl Output for Journald {
    fn write(&mut self, line: &Line) -> io::Result<()> {
        let entry = journal_entry(line);
        self.0.send_to(&entry, JOURNAL_SOCKET).map(drop)
    }

    fn warning(&self, message: &str) -> String {
        message.to_owned()
    }
}

fn journal_entry(line: &Line) -> Vec<u8> {
    let priority = match line.level {
        Some(Level::ERROR) => 3,
        Some(Level::WARN) => 4,
        Some(Level::INFO) => 5,
        Some(Level::DEBUG) => 6,
        _ => 7,
    };
    let head = format!("PRIORITY={priority}\nSYSLOG_IDENTIFIER=ringwrightd\nMESSAGE\n");
    // The message is sent in the protocol's length-prefixed form, which allows newlines.
    let message = message(line).as_bytes();
    let length = (message.len() as u64).to_le_bytes();
    [head.as_bytes(), &length, message, b"\n"].concat()
}

/// Returns a socket that can send to `path`, if that exists.
fn socket_for(path: &str) -> Option<UnixDatagram> {
    UnixDatagram::unbound()
        .ok()
        .filter(|_| Path::new(path).exists())
}

fn message(line: &Line) -> &str {
    let text = line.text.trim();
    &text[..text.floor_char_boundary(MESSAGE_MAX)]
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    fn warning(text: &str) -> Line {
        Line {
            time: SystemTime::now(),
            level: Some(Level::WARN),
            text: text.into(),
        }
    }

    #[test]
    fn a_message_for_syslog_has_a_priority_and_the_process_id() {
        let pid = process::id();
        let expected = format!("<28>ringwrightd[{pid}]: WARN left[1]: 2");
        assert_eq!(syslog_message(&warning(" WARN left[1]: 2\n")), expected);
    }

    #[test]
    fn an_entry_of_the_journal_may_have_several_lines() {
        assert_eq!(
            journal_entry(&warning("a\nb\n")),
            b"PRIORITY=4\nSYSLOG_IDENTIFIER=ringwrightd\nMESSAGE\n\x03\0\0\0\0\0\0\0a\nb\n"
        );
    }
}

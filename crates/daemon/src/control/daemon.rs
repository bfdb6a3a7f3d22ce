//! The command line of the daemon. It is defined here because both `ringwrightd` and
//! `ringwright node` accept it.

use std::path::PathBuf;

use clap::{Args, Parser};
use ringwright_runtime::journal::{JOURNAL_SIZE_DEFAULT, JOURNAL_SIZE_MIN};

use crate::control::default_path;

/// The daemon's exit statuses, for `--help`.
pub const EXIT_STATUSES: &str = "\
Exit statuses:
  0    the node left, by signal or because its config_version is outdated
  7    the log file cannot be opened
  8    the configuration is refused, or lacks the node of --name or --nodeid
  15   unrecoverable error
  16   the state directory cannot be created, or other users can access it
  17   the lock next to the control socket cannot be taken
  18   corosync, or a daemon with this control socket, is already running
  20   votequorum refuses its options
  21   the stored ring id cannot be read
  255  an operator on another node killed this node";

/// Run the node of a corosync.conf in the foreground until SIGTERM or SIGINT; it then leaves the
/// ring cleanly
///
/// Equivalent to `ringwright node`, whose help has more details.
#[derive(Debug, Parser)]
#[command(name = "ringwrightd", version, after_help = EXIT_STATUSES)]
pub struct CommandLine {
    #[expect(missing_docs, reason = "it would become a part of the help")]
    #[command(flatten)]
    pub options: Options,
}

/// The options of a daemon.
#[derive(Debug, Args)]
pub struct Options {
    /// Configuration file
    #[arg(
        short,
        long,
        value_name = "FILE",
        default_value = "/etc/corosync/corosync.conf"
    )]
    pub config: PathBuf,
    /// Run as the node with this name
    #[arg(long, conflicts_with = "nodeid")]
    pub name: Option<String>,
    /// Run as the node with this id
    #[arg(long, value_name = "ID")]
    pub nodeid: Option<u32>,
    /// Directory for the ring id, instead of `system.state_dir`
    #[arg(long, value_name = "DIR")]
    pub state_dir: Option<PathBuf>,
    /// Record the node's inputs for `ringwright replay`: in FILE, and completed parts in FILE.N
    #[arg(long, value_name = "FILE")]
    pub journal: Option<PathBuf>,
    /// The maximum total size of the journal's files.
    #[arg(long, value_name = "SIZE", requires = "journal", value_parser = size, default_value_t = Size(JOURNAL_SIZE_DEFAULT),
        help = format!("Maximum total size of the journal's parts, with K, M or G, at least {}: the oldest are deleted", Size(JOURNAL_SIZE_MIN)))]
    pub journal_size: Size,
    /// Control socket for the other commands
    #[arg(long, value_name = "PATH", default_value_os_t = default_path())]
    pub control: PathBuf,
}

/// A size in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size(pub u64);

impl std::fmt::Display for Size {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}M", self.0 >> 20)
    }
}

/// Parses the value of `--journal-size`: a number of bytes, optionally followed by K, M or G.
fn size(text: &str) -> Result<Size, String> {
    let (digits, shift) = match text.char_indices().next_back() {
        Some((at, 'k' | 'K')) => (&text[..at], 10),
        Some((at, 'm' | 'M')) => (&text[..at], 20),
        Some((at, 'g' | 'G')) => (&text[..at], 30),
        _ => (text, 0),
    };
    let bytes = digits.parse::<u64>().ok();
    let bytes = bytes.and_then(|bytes| bytes.checked_mul(1 << shift));
    let bytes =
        bytes.ok_or("expected a number of bytes, or a number with K, M or G, such as 64M")?;
    if bytes < JOURNAL_SIZE_MIN {
        return Err(format!("the minimum is {}", Size(JOURNAL_SIZE_MIN)));
    }
    Ok(Size(bytes))
}

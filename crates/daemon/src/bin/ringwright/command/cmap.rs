//! `ringwright cmap`: lists the daemon's configuration map, the flat key-value view of
//! corosync.conf and of the ring's state.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, report};

use super::Outcome;
use crate::text;

/// List the keys of the configuration map, sorted, in the format of `corosync-cmapctl`
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright cmap runtime.members
  ringwright cmap totem. nodelist.
  ringwright cmap -m stats stats.srp")]
pub(crate) struct Cmap {
    /// Only keys that start with one of these prefixes
    #[arg(value_name = "PREFIX")]
    prefixes: Vec<String>,
    /// The map to read
    #[arg(short, long, value_enum, default_value_t = Map::Icmap)]
    map: Map,
    /// Print one JSON object per line: key, type, value
    #[arg(long)]
    json: bool,
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Map {
    /// The configuration and values derived from it
    Icmap,
    /// Counters
    Stats,
}

impl Cmap {
    pub(crate) fn run(self) -> Outcome {
        let request = Request::Cmap {
            stats: self.map == Map::Stats,
            prefixes: self.prefixes,
        };
        let keys: Vec<report::CmapEntry> = self.control.ask(&request)?;
        let mut out = std::io::BufWriter::new(anstream::stdout().lock());
        for key in &keys {
            if self.json {
                writeln!(out, "{}", serde_json::json!(key))?;
            } else {
                writeln!(out, "{}", text::cmap(key))?;
            }
        }
        out.flush()?;
        Ok(ExitCode::SUCCESS)
    }
}

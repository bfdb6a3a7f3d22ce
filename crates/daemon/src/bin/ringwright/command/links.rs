//! `ringwright links`: asks the daemon for the state of its knet links to the other nodes, and
//! prints it.

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, report};

use super::Outcome;
use crate::text;

/// Show the links to every other node, in the format of `corosync-cfgtool -n`
///
/// Unlike corosync-cfgtool, it also lists unreachable nodes. Each side of a link decides for itself
/// whether the link works. The exit status is 0 if all links work, and 1 if one is down or on an
/// error.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright links || echo a link is down
  ringwright links --json | jq '.nodes[] | select(.reachable | not).name'")]
pub(crate) struct Links {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

impl Links {
    pub(crate) fn run(self) -> Outcome {
        let links: report::Links = self.control.ask(&Request::Links)?;
        let mut out = anstream::stdout().lock();
        if self.json {
            writeln!(out, "{}", serde_json::json!(links))?;
        } else {
            write!(out, "{}", text::links(&links))?;
        }
        let mut all = links.nodes.iter().flat_map(|node| &node.links);
        Ok(ExitCode::from(u8::from(!all.all(|link| link.connected))))
    }
}

//! Imitates Pacemaker's `crm_simulate`, as far as Azure's agents use it. They only want to know
//! whether the cluster has anything left to do, so this lists the actions in progress.

use clap::Parser;

use super::{CommandResult, control_socket};

/// Options of `crm_simulate`.
#[derive(Debug, Parser)]
#[command(
    about = "Prints the actions in progress; `ringwright place` simulates",
    infer_long_args = true
)]
pub(super) struct Options {
    /// Ask the running cluster
    #[arg(short = 'L', long, required = true)]
    live_check: bool,
    /// Accepted for compatibility: `ringwright place --scores` shows them
    #[arg(short, long)]
    show_scores: bool,
}

impl Options {
    #[expect(clippy::unused_self, reason = "the options change nothing")]
    pub(super) fn run(self) -> CommandResult {
        let running = control_socket().resources()?.running;
        let lines = running.iter().flat_map(|action| ["  * ", action, "\n"]);
        Ok(["Transition Summary:\n"].into_iter().chain(lines).collect())
    }
}

//! Imitates Pacemaker's `stonith_admin`, which fences a node or lists past fencings. Only the
//! options that the agent `ocf:pacemaker:controld` uses are supported.

use std::fmt::Write;

use clap::Parser;
use ringwright_daemon::control::resources::{NodeState, Resources};

use super::{CommandError, CommandResult, control_socket, status};

/// Options of `stonith_admin`.
#[derive(Debug, Parser)]
#[command(about = "Has a node fenced, or lists fencings", infer_long_args = true)]
pub(super) struct Options {
    /// Ask the cluster to fence this node, as `stonith-action` says
    #[arg(
        short = 'B',
        long,
        visible_alias = "fence",
        short_alias = 'F',
        value_name = "NODE",
        required_unless_present = "history"
    )]
    reboot: Option<String>,
    /// List the fencings of this node, or with `*` of all
    #[arg(short = 'H', long, value_name = "NODE", conflicts_with = "reboot")]
    history: Option<String>,
    /// `text` or `xml`
    #[arg(long, value_name = "FORMAT", value_parser = ["text", "xml"], default_value = "text")]
    output_as: String,
    /// Accepted for compatibility, without effect
    #[arg(short = 'T', long, value_name = "TAG")]
    tag: Option<String>,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        let state = control_socket().resources()?;
        let Some(node) = self.reboot else {
            return Ok(self.history(&state));
        };
        // The command only succeeds once the node is off. So an agent that has its own host fenced
        // never gets an answer.
        if !state.nodes.iter().any(|it| it.name == node) {
            return Err(CommandError(
                status::NO_SUCH,
                format!("no node is called {node}"),
            ));
        }
        crate::command::stonith::fence(&control_socket(), &node)?;
        Ok(String::new())
    }

    /// Lists the finished and the pending fencings of the node that `--history` names.
    fn history(&self, state: &Resources) -> String {
        let past = state.fencings.iter().map(|it| {
            (
                &it.node,
                if it.failure.is_some() {
                    "failed"
                } else {
                    "success"
                },
            )
        });
        let is_pending = |name: &String| {
            state.unfenced.contains_key(name)
                || state
                    .running
                    .iter()
                    .any(|it| it.starts_with("fence ") && it.split(' ').any(|word| word == name))
        };
        let pending = state
            .nodes
            .iter()
            .filter(|it| it.state != NodeState::Fenced && is_pending(&it.name));
        let all = past.chain(pending.map(|it| (&it.name, "pending")));
        let mut lines = String::new();
        for (node, result) in
            all.filter(|(node, _)| self.history.iter().any(|only| only == "*" || only == *node))
        {
            let _ = match (self.output_as.as_str(), result) {
                ("xml", "pending") => writeln!(
                    lines,
                    "  <fence_event action=\"reboot\" target=\"{node}\" status=\"pending\" extended-status=\"pending\"/>"
                ),
                ("xml", _) => writeln!(
                    lines,
                    "  <fence_event action=\"reboot\" target=\"{node}\" status=\"{result}\"/>"
                ),
                _ => writeln!(lines, "reboot of {node}: {result}"),
            };
        }
        if self.output_as == "xml" {
            return format!(
                "<pacemaker-result api-version=\"2.25\">\n{lines}  <status code=\"0\" message=\"OK\"/>\n</pacemaker-result>\n"
            );
        }
        lines
    }
}

//! Imitates Pacemaker's `crm_node`, with which agents find the local node's name, the members, and
//! whether there is quorum.

use std::fmt::Write;

use clap::Parser;
use ringwright_daemon::control::resources::NodeState;

use super::{CommandError, CommandResult, find, nodes, status};

/// Options of `crm_node`.
#[derive(Debug, Parser)]
#[command(about = "Prints the nodes of the cluster", infer_long_args = true)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(super) struct Options {
    /// This node's name
    #[arg(short, long)]
    name: bool,
    /// This node's id
    #[arg(short = 'i', long)]
    cluster_id: bool,
    /// All nodes that are or were members
    #[arg(short, long)]
    list: bool,
    /// The members of this partition
    #[arg(short, long)]
    partition: bool,
    /// 1 if this partition has quorum, else 0
    #[arg(short, long)]
    quorum: bool,
    /// The name of the node with this id
    #[arg(short = 'N', long, value_name = "ID")]
    name_for_id: Option<u32>,
    /// Accepted for compatibility, without effect
    #[arg(short = 'Q', long)]
    quiet: bool,
    /// Accepted for compatibility, without effect
    #[arg(short = 'V', long, action = clap::ArgAction::Count)]
    verbose: u8,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        let nodes = nodes()?;
        if self.cluster_id {
            return Ok(format!("{}\n", find(&nodes, None)?.id));
        }
        if self.quorum {
            return Ok(format!("{}\n", u8::from(nodes.quorate)));
        }
        if let Some(id) = self.name_for_id {
            let found = nodes.nodes.iter().find(|node| node.id == id);
            let unknown = || CommandError(status::NO_SUCH, format!("no node has id {id}"));
            return Ok(format!("{}\n", found.ok_or_else(unknown)?.name));
        }
        let mut output = String::new();
        for node in &nodes.nodes {
            let is_member = node.state == NodeState::Online;
            let state = if is_member { "member" } else { "lost" };
            if self.list {
                let _ = writeln!(output, "{} {} {state}", node.id, node.name);
            } else if self.partition && is_member {
                let _ = write!(output, "{} ", node.name);
            }
        }
        match (self.list, self.partition) {
            (true, _) => Ok(output),
            (_, true) => Ok(output + "\n"),
            _ => Ok(format!("{}\n", nodes.node)),
        }
    }
}

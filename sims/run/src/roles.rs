//! Adapts a scenario's script, which is written for three nodes, to the user's own nodelist.
//!
//! The module `case` uses it for `ringwright sim run SCENARIO --conf FILE`.

use ringwright_conf::term::{Failure, counted};
use ringwright_step::script::{Script, ScriptCommand};
use ringwright_totem::NodeId;

/// The fewest nodes that a scenario can run on. With two nodes, no node has the role of node 3.
const NODES_MIN: usize = 2;

/// A nodelist. Its first node is the scenario's node 1, the second is node 2, and all others are
/// node 3.
pub(crate) struct Roles(Vec<NodeId>);

impl Roles {
    /// Takes a nodelist for the scenario called `name`. Fails if the nodelist has too few nodes.
    pub(crate) fn new(listed: Vec<NodeId>, name: &str) -> Result<Self, Failure> {
        if listed.len() < NODES_MIN {
            let nodes = counted(listed.len(), "node");
            return Err(Failure::new(format!(
                "the scenario {name} needs at least {NODES_MIN} nodes; this corosync.conf has {nodes}"
            )));
        }
        Ok(Self(listed))
    }

    /// Returns the nodes that correspond to the scenario's node.
    pub(crate) fn nodes(&self, node: NodeId) -> &[NodeId] {
        match node.0 {
            1 => &self.0[..1],
            2 => &self.0[1..2],
            _ => &self.0[2..],
        }
    }

    /// Rewrites a script for this nodelist. A command for node 3 is repeated for each node that has
    /// that role.
    pub(crate) fn script(&self, script: &Script) -> Script {
        let commands = script.iter().flat_map(|(at, command)| {
            let commands = self.commands(command).into_iter();
            commands.map(|command| (*at, command))
        });
        commands.collect()
    }

    fn commands(&self, command: &ScriptCommand) -> Vec<ScriptCommand> {
        let all = |nodes: &[NodeId]| {
            let nodes = nodes.iter().flat_map(|node| self.nodes(*node));
            nodes.copied().collect()
        };
        match command {
            // With two nodes, the paths to and from node 3 don't exist.
            ScriptCommand::Link { from, to, .. }
                if [from, to].iter().any(|side| Vec::is_empty(&all(side))) =>
            {
                Vec::new()
            }
            ScriptCommand::Link { from, to, link } => vec![ScriptCommand::Link {
                from: all(from),
                to: all(to),
                link: link.clone(),
            }],
            ScriptCommand::Forget(nodes) => vec![ScriptCommand::Forget(all(nodes))],
            ScriptCommand::When { node, phase, then } => {
                let then = self.commands(then);
                let of = |node: &NodeId| {
                    let (node, phase) = (*node, *phase);
                    let one = move |then: &ScriptCommand| ScriptCommand::When {
                        node,
                        phase,
                        then: Box::new(then.clone()),
                    };
                    then.iter().map(one).collect::<Vec<_>>()
                };
                self.nodes(*node).iter().flat_map(of).collect()
            }
            _ => {
                let Some(node) = command.node() else {
                    return vec![command.clone()];
                };
                let with = |node: &NodeId| {
                    let mut command = command.clone();
                    if let Some(own) = command.node_mut() {
                        *own = *node;
                    }
                    command
                };
                self.nodes(node).iter().map(with).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ringwright_step::script::text;

    use super::*;

    #[test]
    fn third_node_maps_to_remaining_nodes() {
        let roles = Roles::new([30, 10, 7, 8].map(NodeId).to_vec(), "cut").expect("four nodes");
        let script = "0s start 1; 0s start 3; 1s cut 1 <> 2,3; 2s when 2 gather crash 1; 3s heal";
        let script = text::parse(script).expect("a script");
        assert_eq!(
            text::one_line(&roles.script(&script)),
            "0s start 30; 0s start 7; 0s start 8; 1s cut 30 > 10,7,8; 1s cut 10,7,8 > 30; \
             2s when 10 gather crash 30; 3s heal"
        );
    }
}

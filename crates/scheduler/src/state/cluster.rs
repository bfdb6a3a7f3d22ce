//! [`WorkingSet`], which holds all data of one run of the scheduler, and basic queries on it.
//!
//! Every stage is implemented as methods of this type, in the stage's own module.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Action, Config, Discovery, Kind, Node, Ordering, Role, Rsc, Table};
use crate::arena::{ActionId, Arena, ColocationId, NodeId, RscId};
use crate::cib::{Cib, Score, Text};
use crate::reason::Cause;
use crate::release::Release;
use crate::rule::RuleContext;

/// A ticket's state.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TicketState {
    /// True if the ticket is granted to this cluster.
    pub(crate) granted: bool,
    /// True if the ticket is on standby, so that its resources must not run.
    pub(crate) standby: bool,
}

/// A location constraint or the health of a node, expanded for one resource.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    /// The origin of the scores: a constraint, or health.
    pub(crate) cause: Cause,
    /// The resource.
    pub(crate) rsc: RscId,
    /// The role to which the location applies; `Unknown` for all roles.
    pub(crate) role: Role,
    /// The constraint's `resource-discovery`.
    pub(crate) discovery: Discovery,
    /// The nodes to which the location applies, each with its score.
    pub(crate) nodes: Vec<(NodeId, Score)>,
}

/// A colocation of two resources.
#[derive(Clone, Debug)]
pub(crate) struct Colocation {
    /// The constraint's id; `None` for an implicit colocation.
    pub(crate) id: Option<Text>,
    /// If set, two nodes count as the same place if they have the same value of this attribute.
    pub(crate) attribute: Option<Text>,
    /// Positive to keep the resources together, and negative to keep them apart.
    pub(crate) score: Score,
    /// The resource that follows the other.
    pub(crate) dependent: RscId,
    /// The resource that is placed first.
    pub(crate) primary: RscId,
    /// The dependent's role to which the colocation applies; `Unknown` for all roles.
    pub(crate) dependent_role: Role,
    /// The primary's role to which the colocation applies; `Unknown` for all roles.
    pub(crate) primary_role: Role,
    /// True if the dependent's preferences may move a primary that is already running.
    pub(crate) influence: bool,
}

/// The action to take when a ticket is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    /// Stop the resource.
    Stop,
    /// Demote the resource.
    Demote,
    /// Fence the nodes on which the resource runs.
    Fence,
    /// Leave the resource as it is, and no longer manage it.
    Freeze,
}

/// A ticket that a resource needs.
#[derive(Clone, Debug)]
pub(crate) struct TicketConstraint {
    /// The name of the ticket.
    pub(crate) ticket: Text,
    /// The role that needs the ticket; `Unknown` for all roles.
    pub(crate) role: Role,
    /// What happens to the running resource if the ticket is lost.
    pub(crate) policy: LossPolicy,
}

/// A [`ScoreEntry`](crate::ScoreEntry) with the node's id instead of its name.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ScoreLine {
    /// The name of the stage of the assignment.
    pub(crate) step: &'static str,
    /// The id of the resource.
    pub(crate) rsc: Text,
    /// The node.
    pub(crate) node: Option<NodeId>,
    /// The resource's score on the node at that stage.
    pub(crate) score: Score,
}

/// A [`Reason`](crate::Reason) with ids instead of names.
#[derive(Clone, Debug)]
pub(crate) struct ReasonLine {
    /// The resource whose score has changed.
    pub(crate) rsc: RscId,
    /// The node on which it has changed.
    pub(crate) node: NodeId,
    /// The previous score; `None` if the node was not a candidate.
    pub(crate) before: Option<Score>,
    /// The new score; `None` if the node is no longer a candidate.
    pub(crate) after: Option<Score>,
    /// The cause of the change.
    pub(crate) cause: Cause,
}

/// All data of one run of the scheduler: the configuration, the current state, and the decisions
/// made so far.
#[expect(
    clippy::struct_excessive_bools,
    reason = "facts that are independent of each other"
)]
pub(crate) struct WorkingSet<'a> {
    /// The input.
    pub(crate) cib: &'a Cib,
    /// The time for which the scheduler decides, in seconds since the Unix epoch.
    pub(crate) now: i64,
    /// If set, the result of every date expression, whatever `now` is.
    pub(crate) date_result: Option<bool>,
    /// The Pacemaker release whose behaviour is reproduced.
    pub(crate) rules: Release,
    /// The cluster options.
    pub(crate) config: Config,
    /// All nodes, including remote and guest nodes.
    pub(crate) nodes: Arena<NodeId, Node>,
    /// Nodes sorted by name.
    pub(crate) node_order: Vec<NodeId>,
    /// The nodes by their id in the configuration.
    pub(crate) node_ids: BTreeMap<Text, NodeId>,
    /// The nodes by name.
    pub(crate) node_names: BTreeMap<Text, NodeId>,
    /// The designated coordinator, if the input names one.
    pub(crate) dc: Option<NodeId>,
    /// All resources, including the members of groups and the instances of clones.
    pub(crate) rscs: Arena<RscId, Rsc<'a>>,
    /// Top-level resources, by priority.
    pub(crate) top: Vec<RscId>,
    /// Resources by id.
    pub(crate) rsc_ids: BTreeMap<Text, RscId>,
    /// A cache for looking up resources: the name and resource at each position of the previous
    /// node's history. The next node's history mostly has the same order.
    pub(crate) previous_history: Vec<(&'a Text, RscId)>,
    /// The first instance of each anonymous clone's primitive, by its name without an instance
    /// number.
    pub(crate) history_names: BTreeMap<Text, RscId>,
    /// The state of each ticket, by name.
    pub(crate) tickets: BTreeMap<Text, TicketState>,
    /// The members of each tag, by the tag's id.
    pub(crate) tags: BTreeMap<Text, Vec<Text>>,
    /// True if a fence device or a watchdog is configured.
    pub(crate) have_fence_device: bool,
    /// True if any resource provides or requires unfencing.
    pub(crate) have_unfencing: bool,
    /// True if there are remote or guest nodes.
    pub(crate) have_remote_nodes: bool,
    /// The expanded location constraints.
    pub(crate) locations: Vec<Location>,
    /// The configured and implicit colocations.
    pub(crate) colocations: Arena<ColocationId, Colocation>,
    /// The configured and implicit orderings.
    pub(crate) orderings: Vec<Ordering>,
    /// The expanded ticket constraints.
    pub(crate) ticket_constraints: Vec<TicketConstraint>,
    /// All actions, including the optional ones.
    pub(crate) actions: Arena<ActionId, Action>,
    /// The actions that belong to no resource, by name.
    pub(crate) actions_by_name: BTreeMap<String, ActionId>,
    /// The fencing actions for each node.
    pub(crate) fencing_actions: BTreeMap<NodeId, Vec<ActionId>>,
    /// The recorded scores; `None` if the caller didn't ask for them.
    pub(crate) scores: Option<Vec<ScoreLine>>,
    /// The recorded changes of scores; `None` if the caller didn't ask for them.
    pub(crate) reasons: Option<Vec<ReasonLine>>,
    /// Each history that was matched to a resource: the node, the resource, the index of the node's
    /// status, and the index within its history.
    pub(crate) histories: Vec<(NodeId, RscId, usize, usize)>,
    /// Configured features that are not supported.
    pub(crate) unsupported: Vec<String>,
    /// Containers of bundles that must be stopped because a resource inside has failed, each with
    /// the node of that failure.
    pub(crate) containers_to_stop: Vec<(RscId, NodeId)>,
    /// True once all resources have been assigned.
    pub(crate) assigned_all: bool,
    /// True while an assignment is only a trial that may be undone. A resource that finds no node
    /// isn't marked as stopped then.
    pub(crate) tentative: bool,
}

impl WorkingSet<'_> {
    /// Returns the context for rules outside of any resource, node or operation.
    pub(crate) fn rule_context<'v>(&self) -> RuleContext<'v> {
        RuleContext {
            now: self.now,
            date_result: self.date_result,
            rules: self.rules,
            ..RuleContext::default()
        }
    }

    pub(crate) fn node_by_name(&self, name: &str) -> Option<NodeId> {
        self.node_names.get(name).copied()
    }

    /// Finds a node by its id, or else by its name.
    pub(crate) fn node_by_id_or_name(
        &self,
        id: Option<&str>,
        name: Option<&str>,
    ) -> Option<NodeId> {
        id.and_then(|i| self.node_ids.get(i))
            .or_else(|| name.and_then(|n| self.node_names.get(n)))
            .copied()
    }

    /// Returns the outermost group or clone that contains the resource, or the resource itself. It
    /// stops below a bundle.
    pub(crate) fn outermost_group_or_clone(&self, rsc: RscId) -> RscId {
        let mut at = rsc;
        while let Some(parent) = self.rscs[at].parent {
            if self.rscs[parent].kind == Kind::Bundle {
                break;
            }
            at = parent;
        }
        at
    }

    /// Returns the top-level resource that contains the resource, which may be a bundle or the
    /// resource itself.
    pub(crate) fn top_parent(&self, rsc: RscId) -> RscId {
        let mut at = rsc;
        while let Some(parent) = self.rscs[at].parent {
            at = parent;
        }
        at
    }

    pub(crate) fn is_inside(&self, rsc: RscId, ancestor: RscId) -> bool {
        let mut at = self.rscs[rsc].parent;
        while let Some(parent) = at {
            if parent == ancestor {
                return true;
            }
            at = self.rscs[parent].parent;
        }
        false
    }

    /// Returns the clone that the resource is an instance of, or part of an instance of.
    pub(crate) fn clone_of(&self, rsc: RscId) -> Option<RscId> {
        let mut at = Some(rsc);
        while let Some(r) = at {
            if self.rscs[r].kind == Kind::Clone {
                return Some(r);
            }
            at = self.rscs[r].parent;
        }
        None
    }

    /// Returns true if the resource is, or is part of, a clone or bundle.
    pub(crate) fn in_collective(&self, rsc: RscId) -> bool {
        self.rscs[self.top_parent(rsc)].is_collective()
    }

    /// Returns true if a node is online, clean and usable.
    pub(crate) fn available(&self, node: NodeId) -> bool {
        let n = &self.nodes[node];
        n.online && !n.shutdown && !n.unclean && !n.standby && !n.maintenance
    }

    /// Returns true if the table has an available node whose score isn't negative.
    pub(crate) fn any_available(&self, table: &Table) -> bool {
        table.iter().any(|(n, s)| s >= 0 && self.available(n))
    }

    /// Returns true for a guest node, which is a container or virtual machine that the cluster
    /// itself runs.
    pub(crate) fn is_guest(&self, node: NodeId) -> bool {
        let n = &self.nodes[node];
        n.is_remote()
            && n.connection
                .is_some_and(|r| self.rscs[r].container.is_some())
    }

    /// Returns true for a remote node that isn't a guest node.
    pub(crate) fn is_remote(&self, node: NodeId) -> bool {
        let n = &self.nodes[node];
        n.is_remote()
            && n.connection
                .is_none_or(|r| self.rscs[r].container.is_none())
    }

    /// Returns true for the connection to a remote or guest node.
    pub(crate) fn is_connection(&self, rsc: RscId) -> bool {
        self.rscs[rsc].remote_node.is_some()
    }

    /// Returns the node that counts as the resource's current one. During a live migration that is
    /// the source. If the resource needs no fencing, a clean node is preferred.
    pub(crate) fn current_node(&self, rsc: RscId) -> Option<NodeId> {
        let r = &self.rscs[rsc];
        if r.kind != Kind::Primitive && r.running_on.is_empty() {
            return None;
        }
        if let Some((source, _)) = r.migrating
            && (r.running_on.len() > 1 || r.running_on.first() == Some(&source))
        {
            return Some(source);
        }
        if r.needs_fencing {
            return r.running_on.first().copied();
        }
        r.running_on
            .iter()
            .find(|n| self.nodes[**n].online && !self.nodes[**n].unclean)
            .or(r.running_on.first())
            .copied()
    }

    /// Returns the number of nodes with an active instance: in total, and only those that are clean
    /// and online.
    pub(crate) fn active_counts(&self, rsc: RscId) -> (usize, usize) {
        let r = &self.rscs[rsc];
        let clean = r
            .running_on
            .iter()
            .filter(|n| self.nodes[**n].online && !self.nodes[**n].unclean)
            .count();
        (r.running_on.len(), clean)
    }

    pub(crate) fn active_on(&self, rsc: RscId, node: NodeId) -> bool {
        self.rscs[rsc].running_on.contains(&node)
    }

    pub(crate) fn children(&self, rsc: RscId) -> Vec<RscId> {
        self.rscs[rsc].children.clone()
    }

    /// Returns the resource itself, or the primitives within it.
    pub(crate) fn primitives(&self, rsc: RscId) -> Vec<RscId> {
        let mut out = Vec::new();
        self.collect_primitives(rsc, &mut out);
        out
    }

    fn collect_primitives(&self, rsc: RscId, out: &mut Vec<RscId>) {
        if self.rscs[rsc].kind == Kind::Primitive {
            out.push(rsc);
        }
        for child in &self.rscs[rsc].children {
            self.collect_primitives(*child, out);
        }
    }

    /// Returns the current role, or the planned one.
    pub(crate) fn role(&self, rsc: RscId, current: bool) -> Role {
        let r = &self.rscs[rsc];
        if r.kind == Kind::Primitive {
            return if current { r.role } else { r.next_role };
        }
        r.children
            .iter()
            .map(|c| self.role(*c, current))
            .max()
            .unwrap_or(Role::Unknown)
    }

    /// Returns the node where the resource is (`current`) or will be; `None` unless there is
    /// exactly one.
    pub(crate) fn location(&self, rsc: RscId, current: bool) -> Option<NodeId> {
        let mut nodes = Vec::new();
        self.collect_locations(rsc, current, &mut nodes);
        match nodes[..] {
            [one] => Some(one),
            _ => None,
        }
    }

    /// Returns all nodes where the resource is or will be.
    pub(crate) fn locations_of(&self, rsc: RscId, current: bool) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        self.collect_locations(rsc, current, &mut nodes);
        nodes
    }

    fn collect_locations(&self, rsc: RscId, current: bool, nodes: &mut Vec<NodeId>) {
        let r = &self.rscs[rsc];
        let mut add = |n: NodeId| {
            if !nodes.contains(&n) {
                nodes.push(n);
            }
        };
        if r.kind == Kind::Primitive {
            if current {
                r.running_on.iter().copied().for_each(&mut add);
            } else if let Some(n) = r.assigned {
                add(n);
            }
            return;
        }
        for child in &r.children {
            self.collect_locations(*child, current, nodes);
        }
    }

    /// Sets the role that the resource will have after the transition.
    pub(crate) fn set_next_role(&mut self, rsc: RscId, role: Role) {
        self.rscs[rsc].next_role = role;
    }

    /// Returns true if a resource or anything within it is blocked.
    pub(crate) fn is_any_blocked(&self, rsc: RscId) -> bool {
        let r = &self.rscs[rsc];
        r.blocked || r.children.iter().any(|c| self.is_any_blocked(*c))
    }

    /// Records the current scores of a resource and its children under the name `step`, if scores
    /// were requested.
    pub(crate) fn record_scores(&mut self, step: &'static str, rsc: RscId) {
        let Some(lines) = &mut self.scores else {
            return;
        };
        let r = &self.rscs[rsc];
        if r.orphan {
            return;
        }
        for (node, score) in r.allowed.iter() {
            lines.push(ScoreLine {
                step,
                rsc: r.id.clone(),
                node: Some(node),
                score,
            });
        }
        // List a collective resource with its children.
        if !r.is_primitive() {
            for child in self.children(rsc) {
                self.record_scores(step, child);
            }
        }
    }
}

//! The working set of a single run.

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
    pub(crate) granted: bool,
    pub(crate) standby: bool,
}

/// An unpacked location constraint.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub(crate) id: Text,
    pub(crate) rsc: RscId,
    pub(crate) role: Role,
    pub(crate) discovery: Discovery,
    pub(crate) nodes: Vec<(NodeId, Score)>,
}

/// A colocation of two resources.
#[derive(Clone, Debug)]
pub(crate) struct Colocation {
    /// The constraint's id; `None` for an implicit colocation.
    pub(crate) id: Option<Text>,
    pub(crate) attribute: Option<Text>,
    pub(crate) score: Score,
    pub(crate) dependent: RscId,
    pub(crate) primary: RscId,
    pub(crate) dependent_role: Role,
    pub(crate) primary_role: Role,
    pub(crate) influence: bool,
}

/// The action to take when a ticket is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    Stop,
    Demote,
    Fence,
    Freeze,
}

/// A ticket that a resource needs.
#[derive(Clone, Debug)]
pub(crate) struct TicketConstraint {
    pub(crate) ticket: Text,
    pub(crate) role: Role,
    pub(crate) policy: LossPolicy,
}

/// A score at one step of the assignment.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ScoreLine {
    pub(crate) step: &'static str,
    pub(crate) rsc: Text,
    pub(crate) node: Option<NodeId>,
    pub(crate) score: Score,
}

/// A [`Reason`](crate::Reason) with ids instead of names.
#[derive(Clone, Debug)]
pub(crate) struct ReasonLine {
    pub(crate) rsc: RscId,
    pub(crate) node: NodeId,
    pub(crate) before: Option<Score>,
    pub(crate) after: Option<Score>,
    pub(crate) cause: Cause,
}

/// The unpacked configuration and status, and all decisions.
#[expect(
    clippy::struct_excessive_bools,
    reason = "facts that are independent of each other"
)]
pub(crate) struct Cluster<'a> {
    pub(crate) cib: &'a Cib,
    pub(crate) now: i64,
    /// The release whose rules decide.
    pub(crate) rules: Release,
    pub(crate) config: Config,
    pub(crate) nodes: Arena<NodeId, Node>,
    /// Nodes sorted by name.
    pub(crate) node_order: Vec<NodeId>,
    /// Nodes by id and by name.
    pub(crate) node_ids: BTreeMap<Text, NodeId>,
    pub(crate) node_names: BTreeMap<Text, NodeId>,
    pub(crate) dc: Option<NodeId>,
    pub(crate) rscs: Arena<RscId, Rsc<'a>>,
    /// Top-level resources, by priority.
    pub(crate) top: Vec<RscId>,
    /// Resources by id.
    pub(crate) rsc_ids: BTreeMap<Text, RscId>,
    /// Id and resource at each position in the previous node's history: the next node's history mostly has the same ones.
    pub(crate) named_last: Vec<(&'a Text, RscId)>,
    /// Resources by their name in histories; several for anonymous clones.
    pub(crate) history_names: BTreeMap<Text, RscId>,
    pub(crate) tickets: BTreeMap<Text, TicketState>,
    pub(crate) tags: BTreeMap<Text, Vec<Text>>,
    pub(crate) have_fence_device: bool,
    pub(crate) have_unfencing: bool,
    pub(crate) have_remote_nodes: bool,
    pub(crate) locations: Vec<Location>,
    pub(crate) colocations: Arena<ColocationId, Colocation>,
    pub(crate) orderings: Vec<Ordering>,
    pub(crate) ticket_constraints: Vec<TicketConstraint>,
    pub(crate) actions: Arena<ActionId, Action>,
    pub(crate) actions_by_name: BTreeMap<String, ActionId>,
    pub(crate) fence_ops: BTreeMap<NodeId, Vec<ActionId>>,
    pub(crate) scores: Option<Vec<ScoreLine>>,
    pub(crate) reasons: Option<Vec<ReasonLine>>,
    /// Histories matched to a resource: node, resource, and position in the status section.
    pub(crate) histories: Vec<(NodeId, RscId, usize, usize)>,
    /// Configured features that are not supported.
    pub(crate) unsupported: Vec<String>,
    pub(crate) stop_needed: Vec<(RscId, NodeId)>,
    pub(crate) assigned_all: bool,
    /// The assignment in progress may be undone: resources that find no node aren't stopped yet.
    pub(crate) tentative: bool,
}

impl Cluster<'_> {
    /// Returns the context for rules outside of any resource, node or operation.
    pub(crate) fn rule_context<'v>(&self) -> RuleContext<'v> {
        RuleContext {
            now: self.now,
            rules: self.rules,
            ..RuleContext::default()
        }
    }

    pub(crate) fn node_by_name(&self, name: &str) -> Option<NodeId> {
        self.node_names.get(name).copied()
    }

    pub(crate) fn node_any(&self, id: Option<&str>, name: Option<&str>) -> Option<NodeId> {
        id.and_then(|i| self.node_ids.get(i))
            .or_else(|| name.and_then(|n| self.node_names.get(n)))
            .copied()
    }

    /// Returns the outermost parent, excluding bundles.
    pub(crate) fn uber_parent(&self, rsc: RscId) -> RscId {
        let mut at = rsc;
        while let Some(parent) = self.rscs[at].parent {
            if self.rscs[parent].kind == Kind::Bundle {
                break;
            }
            at = parent;
        }
        at
    }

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

    pub(crate) fn any_available(&self, table: &Table) -> bool {
        table.iter().any(|(n, s)| s >= 0 && self.available(n))
    }

    pub(crate) fn is_guest(&self, node: NodeId) -> bool {
        let n = &self.nodes[node];
        n.is_remote()
            && n.remote_rsc
                .is_some_and(|r| self.rscs[r].container.is_some())
    }

    pub(crate) fn is_remote(&self, node: NodeId) -> bool {
        let n = &self.nodes[node];
        n.is_remote()
            && n.remote_rsc
                .is_none_or(|r| self.rscs[r].container.is_none())
    }

    /// Returns true for the connection to a remote or guest node.
    pub(crate) fn is_connection(&self, rsc: RscId) -> bool {
        self.rscs[rsc].remote_node.is_some()
    }

    /// Returns the node on which a resource is active; the first clean one if fencing is not required.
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

    /// Returns the number of nodes with an active instance: in total, and only those that are clean and online.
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

    /// Returns the node where the resource is (`current`) or will be; `None` unless there is exactly one.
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

    /// Sets the planned role. The reason is set elsewhere.
    pub(crate) fn set_next_role(&mut self, rsc: RscId, role: Role) {
        self.rscs[rsc].next_role = role;
    }

    /// Returns true if a resource or anything within it is blocked.
    pub(crate) fn is_any_blocked(&self, rsc: RscId) -> bool {
        let r = &self.rscs[rsc];
        r.blocked || r.children.iter().any(|c| self.is_any_blocked(*c))
    }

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

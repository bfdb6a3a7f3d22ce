//! Entry points and results.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::cib::value::leading_integer;
use crate::cib::{Cib, Score, Text};
use crate::graph::Graph;
use crate::reason::{Cause, Reason};
use crate::release::Release;
use crate::state::{Cluster, Role};

/// Inputs besides the cluster information base.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The release of Pacemaker whose rules decide. Default: the one that fits the base, see [`Release::detect`].
    pub release: Option<Release>,
    /// Time to decide for, in seconds since the epoch; overrides the base. Default: none.
    pub now: Option<i64>,
    /// Time in seconds since the epoch, for a base without `execution-date`. Default: 0.
    pub clock: i64,
    /// Record the scores of each step, and their reasons. Default: no.
    pub scores: bool,
    /// Include the agents' instructions in the steps. Default: no.
    pub instructions: bool,
}

impl Options {
    /// Returns the effective time: `now`, else the base's `execution-date`, else the clock.
    pub fn time(&self, cib: &Cib) -> i64 {
        self.now
            .or_else(|| cib.attrs.get("execution-date").map(leading_integer))
            .unwrap_or(self.clock)
    }

    /// Returns the release whose rules decide: `release`, else the one that fits the base.
    pub fn rules(&self, cib: &Cib) -> Release {
        self.release.unwrap_or_else(|| Release::detect(cib))
    }
}

/// The change to a resource or node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    /// The node is fenced.
    Fence,
    /// The resource is started.
    Start,
    /// The resource is stopped.
    Stop,
    /// The resource is stopped on one node and started on another.
    Move,
    /// The resource moves without being stopped.
    Migrate,
    /// The resource has failed, and is stopped and started.
    Recover,
    /// The resource is stopped and started.
    Restart,
    /// The resource applies new parameters while running.
    Reload,
    /// The resource is promoted.
    Promote,
    /// The resource is demoted.
    Demote,
    /// The resource is demoted and promoted.
    RePromote,
}

impl Verb {
    /// Returns the name in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fence => "fence",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Move => "move",
            Self::Migrate => "migrate",
            Self::Recover => "recover",
            Self::Restart => "restart",
            Self::Reload => "reload",
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::RePromote => "re-promote",
        }
    }
}

/// A line of the summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The kind of change.
    pub verb: Verb,
    /// The resource, including the instance number; for [`Verb::Fence`], the fencing method.
    pub resource: Text,
    /// The current node, or the fenced node.
    pub source: Option<Text>,
    /// The future node.
    pub dest: Option<Text>,
    /// The current role, if it matters.
    pub role: Option<Role>,
    /// The future role, if different.
    pub next_role: Option<Role>,
    /// The change is needed, but cannot be carried out.
    pub blocked: bool,
    /// The reason.
    pub reason: Option<String>,
}

/// An active resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Active {
    /// The resource, including the instance number; for a replica, the bundle.
    pub resource: Text,
    /// The number of a bundle's replica.
    pub instance: Option<u32>,
    /// The role.
    pub role: Role,
    /// The node.
    pub node: Text,
}

/// A score at one step of the assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScoreEntry {
    /// The step.
    pub step: &'static str,
    /// The resource.
    pub resource: Text,
    /// The node.
    pub node: Text,
    /// The score.
    pub score: Score,
}

/// The result of a decision.
#[derive(Clone, Debug)]
pub struct Placement {
    /// The changes: fencing first, then resources in order.
    pub changes: Vec<Change>,
    /// Actions and their dependencies.
    pub graph: Graph,
    /// Scores, if requested.
    pub scores: Vec<ScoreEntry>,
    /// Reasons for the scores, in order, if requested.
    pub reasons: Vec<Reason>,
    /// The resources that are currently active.
    pub now: Vec<Active>,
}

/// The configuration uses unsupported features.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsupportedFeatures {
    /// The names of these features.
    pub features: Vec<String>,
}

impl fmt::Display for UnsupportedFeatures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not supported: {}", self.features.join(", "))
    }
}

impl core::error::Error for UnsupportedFeatures {}

/// Decides where resources run, and which actions are needed.
///
/// # Errors
/// Fails if the configuration uses unsupported features, which are listed; nothing is decided then.
pub fn place(cib: &Cib, options: &Options) -> Result<Placement, UnsupportedFeatures> {
    let mut cluster = Cluster::new(cib, options.rules(cib), options.time(cib), options.scores);
    if !cluster.unsupported.is_empty() {
        return Err(UnsupportedFeatures {
            features: core::mem::take(&mut cluster.unsupported),
        });
    }
    let now = cluster.active();
    cluster.decide();
    let changes = cluster.summary();
    let graph = cluster.graph(options.instructions);
    let scores = cluster.scores.take().unwrap_or_default();
    let scores = scores
        .into_iter()
        .filter_map(|s| {
            Some(ScoreEntry {
                step: s.step,
                resource: s.rsc,
                node: cluster.nodes[s.node?].uname.clone(),
                score: s.score,
            })
        })
        .collect();
    let reasons = cluster.named_reasons();
    Ok(Placement {
        changes,
        graph,
        scores,
        reasons,
        now,
    })
}

/// Returns where resources are active according to the status section.
///
/// # Errors
/// Same as [`place`].
pub fn active(cib: &Cib, options: &Options) -> Result<Vec<Active>, UnsupportedFeatures> {
    let cluster = Cluster::new(cib, options.rules(cib), options.time(cib), false);
    if cluster.unsupported.is_empty() {
        Ok(cluster.active())
    } else {
        Err(UnsupportedFeatures {
            features: cluster.unsupported,
        })
    }
}

impl Cluster<'_> {
    /// Runs all steps of the decision in order.
    fn decide(&mut self) {
        self.apply_health();
        self.unpack_constraints();
        self.apply_base_scores();
        for rsc in self.top.clone() {
            self.with_cause(rsc, |_| Cause::Container, |c| c.internal_constraints(rsc));
        }
        self.handle_changes();
        self.assign_all();
        self.handle_late_changes();
        self.schedule_probes();
        self.clear_orphans();
        for rsc in self.top.clone() {
            self.create_actions(rsc);
        }
        self.order_remote_actions();
        self.schedule_fencing_and_shutdowns();
        self.apply_orderings();
    }

    /// Clears the fail counts of resources that are no longer configured.
    fn clear_orphans(&mut self) {
        for rsc in self.top.clone() {
            if !self.rscs[rsc].orphan {
                continue;
            }
            for node in self.node_order.clone() {
                if self.nodes[node].online && self.fail_count(rsc, node, true).0 != 0 {
                    self.clear_fail_count(rsc, node);
                }
            }
        }
    }

    pub(crate) fn active(&self) -> Vec<Active> {
        let mut out = Vec::new();
        for &top in &self.top {
            // Skip groups and clones that are only blocked on lost nodes: as they cannot be reached, they are listed as stopped.
            let lost = !self.rscs[top].is_primitive() && self.rscs[top].running_on.is_empty();
            if !lost {
                self.collect_active(top, &mut out);
            }
        }
        out
    }

    fn collect_active(&self, rsc: crate::arena::RscId, out: &mut Vec<Active>) {
        let r = &self.rscs[rsc];
        if r.kind == crate::state::Kind::Bundle {
            for replica in &r.replicas {
                let shown = replica.child.unwrap_or(replica.container);
                for n in &self.rscs[replica.container].running_on {
                    out.push(Active {
                        resource: r.id.clone(),
                        instance: Some(replica.number),
                        role: self.shown_role(shown),
                        node: self.nodes[*n].uname.clone(),
                    });
                }
            }
            return;
        }
        for c in &r.children {
            self.collect_active(*c, out);
        }
        if r.is_primitive() {
            for n in &r.running_on {
                out.push(Active {
                    resource: r.id.clone(),
                    instance: None,
                    role: self.shown_role(rsc),
                    node: self.nodes[*n].uname.clone(),
                });
            }
        }
    }

    fn shown_role(&self, rsc: crate::arena::RscId) -> Role {
        let r = &self.rscs[rsc];
        let promotable = self.clone_of(rsc).is_some_and(|c| self.rscs[c].promotable);
        match r.role {
            Role::Promoted => Role::Promoted,
            _ if promotable => Role::Unpromoted,
            _ => Role::Started,
        }
    }
}

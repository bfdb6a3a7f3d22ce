//! The scheduler's entry points [`place`] and [`active`], with their options and results.
//! `WorkingSet::decide` lists the stages of a run in order.

use alloc::string::String;
use alloc::vec::Vec;

use crate::cib::value::leading_integer;
use crate::cib::{Cib, Score, Text};
use crate::graph::Graph;
use crate::reason::{Cause, Reason};
use crate::release::Release;
use crate::state::{Role, WorkingSet};

/// The scheduler's inputs other than the cluster information base (CIB).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The Pacemaker release whose behaviour to reproduce. By default it is detected from the CIB;
    /// see [`Release::detect`].
    pub release: Option<Release>,
    /// The time at which rules and timeouts are evaluated, in seconds since the Unix epoch. It
    /// overrides the CIB's `execution-date`.
    pub now: Option<i64>,
    /// The time to use if neither `now` nor the CIB's `execution-date` is set, in seconds since the
    /// Unix epoch. Default: 0.
    pub clock: i64,
    /// Whether to fill in [`Placement::scores`] and [`Placement::reasons`]. Default: `false`.
    pub scores: bool,
    /// Whether to fill in each step's [`Instructions`](crate::Instructions), which are needed to
    /// run its agent. Default: `false`.
    pub instructions: bool,
}

impl Options {
    /// Returns the time for which the scheduler decides, in seconds since the Unix epoch: `now`,
    /// else the CIB's `execution-date`, else `clock`.
    pub fn time(&self, cib: &Cib) -> i64 {
        self.now
            .or_else(|| cib.attrs.get("execution-date").map(leading_integer))
            .unwrap_or(self.clock)
    }

    /// Returns the Pacemaker release whose behaviour is reproduced: `release`, or else the one
    /// detected from the CIB.
    pub fn rules(&self, cib: &Cib) -> Release {
        self.release.unwrap_or_else(|| Release::detect(cib))
    }
}

/// The kind of a [`Change`] to a resource or node.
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

/// What will happen to one resource or node, such as a move. A change summarizes several steps of
/// the graph.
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
    /// True if the change is needed, but cannot be carried out.
    pub blocked: bool,
    /// Why the change is made or blocked, in Pacemaker's words.
    pub reason: Option<String>,
}

/// A resource that is currently running, with its node.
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

/// A resource's score on a node, at one stage of the assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScoreEntry {
    /// The stage, under the name that `crm_simulate --show-scores` prints, such as
    /// `pcmk__primitive_assign`.
    pub step: &'static str,
    /// The resource.
    pub resource: Text,
    /// The node.
    pub node: Text,
    /// The score.
    pub score: Score,
}

/// The result of [`place`]: the planned changes, and the actions that make them.
#[derive(Clone, Debug)]
pub struct Placement {
    /// The changes: fencing first, then resources in order.
    pub changes: Vec<Change>,
    /// Actions and their dependencies.
    pub graph: Graph,
    /// The score of each resource on each node. Empty unless [`Options::scores`] is set.
    pub scores: Vec<ScoreEntry>,
    /// The contributions to each score, in the order in which they were made. Empty unless
    /// [`Options::scores`] is set.
    pub reasons: Vec<Reason>,
    /// The resources that are currently active.
    pub now: Vec<Active>,
}

impl Placement {
    /// Returns the first reason that excludes a node for a resource; later reasons only lower the
    /// score further. Returns `None` if the node's final score isn't negative, or if no scores were
    /// recorded.
    pub fn reason_against(&self, resource: &str, node: &str) -> Option<&Reason> {
        let mut reasons = self.reasons.iter().filter(|it| {
            crate::cib::primitive::base_id(&it.resource) == resource && it.node == node
        });
        let is_against = |it: &&Reason| it.after.is_none_or(|score| score < 0);
        reasons.clone().next_back().filter(is_against)?;
        reasons.find(is_against)
    }
}

/// The error for a configuration that uses features which this scheduler doesn't support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not supported: {}", features.join(", "))]
pub struct UnsupportedFeatures {
    /// The names of these features.
    pub features: Vec<String>,
}

/// Decides where resources run, and which actions are needed.
///
/// # Errors
/// Fails if the configuration uses unsupported features, which are listed; nothing is decided then.
///
/// # Examples
///
/// ```
/// use ringwright_scheduler::cib::{Location, Primitive};
/// use ringwright_scheduler::{Cib, Options, Verb, place};
///
/// let cib = Cib::builder()
///     .option("stonith-enabled", "false")
///     .node("n1")
///     .node("n2")
///     .resource(Primitive::new("web", "systemd:nginx"))
///     .constraint(Location::new("web", "n2", 100))
///     .build()?;
/// let placement = place(&cib, &Options::default())?;
/// assert_eq!(placement.changes[0].verb, Verb::Start);
/// assert_eq!(placement.changes[0].dest.as_deref(), Some("n2"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn place(cib: &Cib, options: &Options) -> Result<Placement, UnsupportedFeatures> {
    let mut cluster = WorkingSet::new(cib, options.rules(cib), options.time(cib), options.scores);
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
    let cluster = WorkingSet::new(cib, options.rules(cib), options.time(cib), false);
    if cluster.unsupported.is_empty() {
        Ok(cluster.active())
    } else {
        Err(UnsupportedFeatures {
            features: cluster.unsupported,
        })
    }
}

impl WorkingSet<'_> {
    /// Runs all stages of the scheduler. Their order matters, because each stage builds on the
    /// scores and actions of the earlier ones.
    fn decide(&mut self) {
        self.apply_health();
        self.expand_constraints();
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
            // A group or clone whose only active parts are blocked on lost nodes has no nodes of
            // its own, and is listed as stopped.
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

    /// Returns the role to report for a running resource. An instance of a promotable clone is
    /// `Unpromoted` rather than `Started`.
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

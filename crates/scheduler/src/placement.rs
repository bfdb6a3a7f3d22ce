//! The scheduler's entry point [`place`], which runs the stages in order, and its result.

use alloc::vec::Vec;

use crate::cib::Cib;
use crate::cib::primitive::base_id;
use crate::error::PlaceError;
use crate::graph::{self, Graph};
use crate::options::Options;
use crate::overview::{self, Active};
use crate::reason::{Reason, ScoreEntry};
use crate::state::{self, State};
use crate::summary::{self, Change};
use crate::{action, assign, constraint, propagation};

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
        let is_about =
            |reason: &&Reason| base_id(&reason.resource) == resource && reason.node == node;
        let is_against = |reason: &&Reason| reason.after.is_none_or(|score| score < 0);
        let mut reasons = self.reasons.iter().filter(is_about);
        reasons.clone().next_back().filter(is_against)?;
        reasons.find(is_against)
    }
}

/// Decides where resources run, and which actions are needed.
///
/// # Errors
/// Fails if the configuration uses unsupported features, or if orderings contradict each other.
/// The error names them, and nothing is decided.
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
pub fn place(cib: &Cib, options: &Options) -> Result<Placement, PlaceError> {
    // A stage reads what it gets by `&`, and returns what it adds to. Each `&mut` is a stage that
    // looks back and corrects an earlier result; the stage's documentation says why it must.

    // 1. What is configured, and what is running.
    let State {
        cluster,
        mut status,
        scores,
        actions,
    } = state::read(cib, options)?;
    let cluster = &cluster;
    let now = overview::active_resources(cluster, &status);

    // 2. What the constraints say about single resources and pairs.
    let constraints = constraint::expand(cluster, &status);

    // 3. Where each resource goes.
    let scores = assign::initial_scores(cluster, &constraints, &actions, scores, &mut status);
    let actions = action::prepare(cluster, &constraints, &scores, actions, &mut status);
    let mut assignment = assign::assign(cluster, &constraints, &actions, scores, &mut status)?;

    // 4. What must be done to get there.
    let actions = action::create(cluster, &assignment, actions, &mut status);
    let mut actions = propagation::propagate(cluster, actions, &mut assignment, &mut status)?;

    // 5. The results.
    let changes = summary::changes(cluster, &assignment, &mut actions, &mut status);
    let actions = action::add_notifications(cluster, &status, &assignment, actions);
    let graph = graph::build(cluster, &status, &assignment, actions, options.instructions);
    let (scores, reasons) = assignment.scores.into_record();
    Ok(Placement {
        changes,
        graph,
        scores,
        reasons,
        now,
    })
}

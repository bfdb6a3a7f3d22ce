//! What the manager does for nodes that are embedded in a program, and Pacemaker doesn't do.
//!
//! Such a node describes itself in node attributes. All members see an attribute change at the same
//! point of the message order, so they still make the same plans.

/// The cluster option, and its value, that mark a configuration as declared by programs, and not
/// written by an operator.
pub const MARK: (&str, &str) = ("cluster-infrastructure", "ringwright-embedded");
/// The provider of the agents that a program implements itself. Their leases are renewed until
/// their stops have ended.
pub const PROVIDER: &str = "embedded";
/// The private attribute of a node that only votes. The loss of such a node needs no fencing.
pub const WITNESS: &str = "\u{1}witness";
/// The prefix of the attribute with a node's score for a resource, which follows the prefix. The
/// constraints that carry these scores have the same prefix in their ids.
pub const SCORE: &str = "ringwright-score-";
/// The prefix of the attribute that keeps a resource off a node, unless the resource could then run
/// nowhere. Its value names the failure.
pub const AVOID: &str = "ringwright-avoid-";

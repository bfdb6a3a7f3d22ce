//! A node only delivers messages in a configuration that contains both the node and the sender, and
//! successive configurations are consistent.
//!
//! Between a transitional and a regular configuration, only messages from transitional members are
//! delivered. In a regular configuration, `joined` are the members that were not in the
//! transitional one; in a transitional configuration, `left` are the members of the last ring that
//! are no longer present. Source: "Extended virtual synchrony", specifications 2 (delivery of
//! configuration changes) and 1.4; `cpg_initialize(3)` on members and joined lists.

use ringwright_totem::ring::Configuration;
use ringwright_totem::{Event, Instant, NodeId};

use super::{Violation, ensure};
use crate::history::{History, Incarnation, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "configuration";

/// The configuration that one node is in while its history is replayed.
#[derive(Default)]
struct CurrentConfiguration {
    /// The members of the last regular configuration.
    regular: Vec<NodeId>,
    /// The transitional configuration, from its delivery until the next regular one.
    transitional: Option<Configuration>,
}

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    for (incarnation, entries) in history.by_incarnation() {
        let mut current = CurrentConfiguration::default();
        for (at, kind) in entries {
            match kind {
                RecordKind::Delivered { from, .. } => {
                    current.check_sender(incarnation, at, from.node)?;
                }
                RecordKind::Event(Event::Transitional(next)) => {
                    current.enter_transitional(incarnation, at, next)?;
                }
                RecordKind::Event(Event::Regular(next)) => {
                    current.enter_regular(incarnation, at, next)?;
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns the nodes in `of` that aren't in `these`.
fn without(of: &[NodeId], these: &[NodeId]) -> Vec<NodeId> {
    of.iter()
        .copied()
        .filter(|node| !these.contains(node))
        .collect()
}

impl CurrentConfiguration {
    /// Checks that the sender of a delivered message is a member of the current configuration.
    fn check_sender(
        &self,
        incarnation: Incarnation,
        at: Instant,
        from: NodeId,
    ) -> Result<(), Violation> {
        let members = match &self.transitional {
            Some(transitional) => &transitional.members,
            None => &self.regular,
        };
        ensure(members.contains(&from), PROPERTY, at, || {
            format!(
                "{incarnation} delivered a message from {from:?}, which is not among {members:?}"
            )
        })
    }

    /// Checks a transitional configuration against the last regular one, and makes it current.
    fn enter_transitional(
        &mut self,
        incarnation: Incarnation,
        at: Instant,
        next: &Configuration,
    ) -> Result<(), Violation> {
        let Configuration { members, left, .. } = next;
        let holds = self.transitional.is_none()
            && without(members, &self.regular).is_empty()
            && (members.contains(&incarnation.node) || self.regular.is_empty())
            && *left == without(&self.regular, members);
        ensure(holds, PROPERTY, at, || {
            format!("{incarnation} moves from {:?} to {next:?}", self.regular)
        })?;
        self.transitional = Some(next.clone());
        Ok(())
    }

    /// Checks a regular configuration against the transitional one before it, and makes it current.
    fn enter_regular(
        &mut self,
        incarnation: Incarnation,
        at: Instant,
        next: &Configuration,
    ) -> Result<(), Violation> {
        let came = self.transitional.take();
        let holds = came.as_ref().is_some_and(|came| {
            came.ring_id == next.ring_id
                && next.joined == without(&next.members, &came.members)
                && without(&came.members, &next.members).is_empty()
        });
        let holds = holds && next.members.contains(&incarnation.node) && next.members.is_sorted();
        ensure(holds, PROPERTY, at, || {
            format!("{incarnation} moves through {came:?} to {next:?}")
        })?;
        self.regular.clone_from(&next.members);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_sender_outside_the_configuration_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        let m = f.send(3);
        f.deliver(1, m);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        let late = f.send(3);
        f.move_to(&[1, 2], 9, &[1, 2]);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
        f.deliver(1, late);
        assert_eq!(
            check(&f.history, &f.settings).unwrap_err().property,
            PROPERTY
        );
    }

    #[test]
    fn a_sender_outside_the_transitional_configuration_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        let m = f.send(3);
        f.transitional(1, 9, &[1, 2]).deliver(1, m);
        assert!(check(&f.history, &f.settings).is_err());
    }

    #[test]
    fn a_ring_without_the_node_itself_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        f.transitional(1, 9, &[1]).regular(1, 9, &[2, 3]);
        assert!(check(&f.history, &f.settings).is_err());
    }
}

//! Once the faults are over, all running nodes are in one ring, operational and synchronised, with
//! the right quorum verdict ([`in_one_ring`]), and no node has undelivered messages of its own.
//!
//! Source: "The Totem single-ring ordering and membership protocol", section 7 (termination of the
//! membership algorithm); votequorum(5) for the verdict: a majority is quorate, unless
//! `wait_for_all` is still waiting to see every node once.

use std::collections::BTreeSet;

use ringwright_map::VecMap;
use ringwright_totem::ring::PhaseName;
use ringwright_totem::{Event, NodeId};

use super::{Violation, quorum, self_delivery};
use crate::history::{History, Incarnation, RecordKind};
use crate::settings::Settings;
use crate::world::World;

const PROPERTY: &str = "settled";

/// Checks the current state of a world: `Ok` once it has settled.
pub fn check<W: World>(world: &W, settings: &Settings) -> Result<(), Violation> {
    in_one_ring(world, settings)?;
    let ids = settings.ids().into_iter();
    let live: Vec<NodeId> = ids.filter(|&node| world.status(node).is_some()).collect();
    let survivors = survivors(world.history(), &live);
    self_delivery::check(world.history(), &survivors)
}

/// Checks that all running nodes are in one operational ring, with the right quorum verdict.
/// Messages may still be pending.
pub fn in_one_ring<W: World>(world: &W, settings: &Settings) -> Result<(), Violation> {
    let fail = |details: String| {
        let (property, at) = (PROPERTY, world.now());
        Err(Violation {
            property,
            at,
            details,
        })
    };
    let running: Vec<_> = settings
        .ids()
        .into_iter()
        .filter_map(|node| Some((node, world.status(node)?)))
        .collect();
    let Some((_, first)) = running.first() else {
        return Ok(());
    };
    let live: Vec<NodeId> = running.iter().map(|(node, _)| *node).collect();
    for (node, status) in &running {
        if status.phase != PhaseName::Operational || status.members != live {
            return fail(format!(
                "{node:?} is in {} with {:?}, not with {live:?}",
                status.phase, status.members
            ));
        }
        if !status.synchronised {
            return fail(format!("the services of {node:?} are not synchronised"));
        }
        if status.ring_id != first.ring_id {
            return fail(format!(
                "{node:?} is in {}, others in {}",
                status.ring_id, first.ring_id
            ));
        }
        // With `wait_for_all`, a node isn't quorate before it has seen all others. `two_node`
        // implies that option, unless it is ignored in favour of a plain majority. The rule is
        // restated here, so that the checker doesn't share a mistake with the node.
        let options = &settings.quorum;
        let is_implied = options.two_node != 0 && !options.exclusivity().is_plain();
        let waits = is_implied || options.wait_for_all.unwrap_or(0) != 0;
        let expected = quorum::is_majority(live.len(), &settings.quorum);
        if status.quorate != expected && !(waits && live.len() < settings.ids().len()) {
            return fail(format!(
                "{node:?} is quorate among {live:?}: {}",
                status.quorate
            ));
        }
    }
    Ok(())
}

/// Returns true if each message that any node has delivered in the current ring has reached all
/// members of its group. The sender delivers a message first, so [`check`] alone doesn't show this.
pub(crate) fn is_delivered_everywhere(history: &History) -> bool {
    let mut groups = VecMap::<_, BTreeSet<NodeId>>::new();
    let mut missing = VecMap::<_, BTreeSet<NodeId>>::new();
    for record in &history.records {
        let node = record.incarnation.node;
        match &record.kind {
            RecordKind::Event(Event::Regular(_)) => missing.clear(),
            RecordKind::Membership { group, members, .. } => {
                let members: BTreeSet<_> = members.iter().map(|it| it.node).collect();
                for (_, nodes) in missing.iter_mut().filter(|((its, _), _)| *its == group) {
                    nodes.retain(|node| members.contains(node));
                }
                groups.insert((node, group), members);
            }
            RecordKind::Delivered {
                message: Some(message),
                group,
                ..
            } => {
                let members = || groups.get(&(node, group)).cloned().unwrap_or_default();
                missing
                    .entry((group, message))
                    .or_insert_with(members)
                    .remove(&node);
            }
            _ => {}
        }
    }
    missing.values().all(BTreeSet::is_empty)
}

/// Returns the latest incarnation of each running node.
fn survivors(history: &History, live: &[NodeId]) -> Vec<Incarnation> {
    live.iter()
        .filter_map(|&node| {
            history
                .records
                .iter()
                .rev()
                .map(|record| record.incarnation)
                .find(|incarnation| incarnation.node == node)
        })
        .collect()
}

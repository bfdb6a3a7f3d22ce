//! Members that move together from one ring to the next deliver the same messages in between, in
//! both the regular and the transitional configuration, and see the same groups.
//!
//! For each pair of such members, this compares the groups in which both had processes the whole
//! time: the sequence of messages, and the group memberships since the end of service
//! synchronisation.
//! Source: "Extended virtual synchrony", specification 4 (failure atomicity); Birman, Joseph,
//! "Exploiting virtual synchrony in distributed systems" (1987).

use std::collections::BTreeSet;

use ringwright_map::VecMap;
use ringwright_totem::group::Process;
use ringwright_totem::{Event, GroupName, Instant, NodeId, RingId};

use super::{Violation, ensure};
use crate::history::{History, Incarnation, MessageId, RecordKind};
use crate::settings::Settings;

const PROPERTY: &str = "virtual_synchrony";

/// Something that a node delivered to the processes of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Observation {
    /// A message; `None` if no node sent it.
    Message(Option<MessageId>),
    /// A new membership of the group.
    Members(Vec<Process>),
    /// Everything after this was observed in the transitional configuration.
    Transitional,
}

/// What one incarnation of a node observed from installing one ring until installing the next.
#[derive(Debug, Default)]
struct RingPeriod {
    /// The observing incarnation; `None` before its first ring.
    incarnation: Option<Incarnation>,
    /// The ring; `None` before the first.
    ring: Option<RingId>,
    /// The next ring, once it is installed.
    next: Option<RingId>,
    /// The members of the transitional configuration: the nodes that move to the next ring together
    /// with this node.
    companions: Vec<NodeId>,
    /// The time at which the next ring was installed.
    until: Instant,
    /// The observations by group, for groups with local processes the whole time.
    seen: VecMap<GroupName, Vec<Observation>>,
    /// True once the services have synchronised in this ring. Group memberships are only compared
    /// from then on.
    synchronised: bool,
    /// True once the transitional configuration was delivered.
    in_transition: bool,
    /// The groups in which this node gained its first or lost its last process during the period.
    incomplete: BTreeSet<GroupName>,
}

/// Checks a history.
pub fn check(history: &History, _: &Settings) -> Result<(), Violation> {
    let mut by_move: VecMap<(Option<RingId>, Option<RingId>), Vec<RingPeriod>> = VecMap::new();
    for (incarnation, entries) in history.by_incarnation() {
        for stay in ring_periods(incarnation, &entries) {
            by_move
                .entry((stay.ring, stay.next))
                .or_default()
                .push(stay);
        }
    }
    for stays in by_move.values() {
        for (index, one) in stays.iter().enumerate() {
            for other in &stays[index + 1..] {
                compare(one, other)?;
            }
        }
    }
    Ok(())
}

/// Checks that two nodes that moved to the next ring together observed the same in each group that
/// they share.
fn compare(one: &RingPeriod, other: &RingPeriod) -> Result<(), Violation> {
    let (Some(a), Some(b)) = (one.incarnation, other.incarnation) else {
        return Ok(());
    };
    let together = one.companions.contains(&b.node) && other.companions.contains(&a.node);
    if !together {
        return Ok(());
    }
    for (group, seen) in &one.seen {
        let Some(theirs) = other.seen.get(group) else {
            continue;
        };
        let differs = || {
            let place = seen
                .iter()
                .zip(theirs)
                .take_while(|(ours, theirs)| ours == theirs)
                .count();
            format!(
                "from {:?} to {:?}, {a} saw {:?} in {group} as number {place} of {}, {b} {:?} of {}",
                one.ring,
                one.next,
                seen.get(place),
                seen.len(),
                theirs.get(place),
                theirs.len(),
            )
        };
        ensure(
            seen == theirs,
            PROPERTY,
            one.until.max(other.until),
            differs,
        )?;
    }
    Ok(())
}

/// Returns one period for each ring of an incarnation that was followed by another ring.
fn ring_periods(incarnation: Incarnation, entries: &[(Instant, &RecordKind)]) -> Vec<RingPeriod> {
    let mut stays = Vec::new();
    let mut local: BTreeSet<GroupName> = BTreeSet::new();
    let mut stay = RingPeriod::default();
    for &(at, kind) in entries {
        match kind {
            RecordKind::Delivered { message, group, .. } => {
                stay.record_observation(group, Observation::Message(*message));
            }
            RecordKind::Membership { group, members, .. } => {
                let is_local = members
                    .iter()
                    .any(|process| process.node == incarnation.node);
                // A node that enters or leaves a group midway sees only a part of its messages, so
                // the group isn't compared.
                if is_local != local.contains(group) {
                    stay.incomplete.insert(group.clone());
                    stay.seen.remove(group);
                }
                if is_local {
                    local.insert(group.clone());
                } else {
                    local.remove(group);
                }
                if stay.synchronised {
                    stay.record_observation(group, Observation::Members(members.clone()));
                }
            }
            RecordKind::Event(Event::Synchronised(_)) => stay.synchronised = true,
            RecordKind::Event(Event::Transitional(next)) => {
                stay.companions.clone_from(&next.members);
                stay.in_transition = true;
                for seen in stay.seen.values_mut() {
                    seen.push(Observation::Transitional);
                }
            }
            RecordKind::Event(Event::Regular(next)) => {
                stay.next = Some(next.ring_id);
                stay.until = at;
                let seen = local.iter().map(|group| (group.clone(), Vec::new()));
                let new = RingPeriod {
                    incarnation: Some(incarnation),
                    ring: Some(next.ring_id),
                    seen: seen.collect(),
                    ..RingPeriod::default()
                };
                let old = std::mem::replace(&mut stay, new);
                stays.extend(old.ring.is_some().then_some(old));
            }
            _ => {}
        }
    }
    stays
}

impl RingPeriod {
    /// Records an observation, if the group is being compared.
    fn record_observation(&mut self, group: &GroupName, seen: Observation) {
        if let Some(list) = self.seen.get_mut(group) {
            list.push(seen);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::forge::HistoryBuilder;
    use super::*;

    #[test]
    fn a_message_missing_at_one_companion_is_found() {
        let mut f = HistoryBuilder::ring_of(3);
        let (a, b) = (f.send(1), f.send(3));
        f.deliver(1, a).deliver(1, b).deliver(2, a).deliver(3, a);
        f.move_to(&[1, 2], 9, &[1, 2]);
        let violation = check(&f.history, &f.settings).unwrap_err();
        assert_eq!(violation.property, PROPERTY);
    }

    #[test]
    fn a_node_left_behind_may_miss_messages() {
        let mut f = HistoryBuilder::ring_of(3);
        let (a, b) = (f.send(1), f.send(3));
        f.deliver(1, a).deliver(1, b).deliver(2, a).deliver(2, b);
        f.deliver(3, a);
        f.move_to(&[1, 2], 9, &[1, 2]).move_to(&[3], 13, &[3]);
        assert_eq!(check(&f.history, &f.settings), Ok(()));
    }

    #[test]
    fn delivery_in_different_configurations_is_found() {
        let mut f = HistoryBuilder::ring_of(2);
        let a = f.send(1);
        f.deliver(1, a)
            .transitional(1, 9, &[1, 2])
            .regular(1, 9, &[1, 2]);
        f.transitional(2, 9, &[1, 2])
            .deliver(2, a)
            .regular(2, 9, &[1, 2]);
        assert!(check(&f.history, &f.settings).is_err());
    }
}

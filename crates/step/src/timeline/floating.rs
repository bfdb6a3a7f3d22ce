//! Estimates which machines would hold a floating address during a run, so that timelines can show
//! the consequence of a split.
//!
//! This is a minimal model of Pacemaker without fencing. Each group that considers itself quorate
//! runs the address on one member: the member that already has it, otherwise the member with the
//! lowest id. A member of a group without quorum stops the address (`no-quorum-policy=stop`), and
//! so does a member that leaves gracefully. A paused or send-only node doesn't stop it, and the
//! kernel keeps it when a daemon is killed or aborts. In measurements, two hosts kept the address
//! permanently after corosync on the owner got SIGKILL.
//!
//! ringwright's addresses are leases. The kernel lets a lease expire after its holder has lost
//! quorum or fallen silent. Until then, no other machine takes the address over.

use std::collections::BTreeSet;

use ringwright_map::VecMap;

use super::{Lane, Micros, Span, State};
use crate::implementation::Implementation;
use crate::settings::Settings;

/// The lease of a fast ring, and about what a patient ring's lease outlasts its timeouts by.
/// Source: real daemons, in `docs/measurements/failover.md`.
const LEASE: Micros = 500_000;

/// A machine that has the address, or had it on a lease that may not have expired.
#[derive(Clone, Copy, Debug, Default)]
struct Holder {
    /// The time since which the machine hasn't renewed its lease; `None` while it renews it.
    silent: Option<Micros>,
    /// True if the machine has stopped the address itself. Nodes that are cut off from it can't
    /// know that.
    stopped: bool,
}

/// Splits the spans of all lanes where the address is added or removed.
pub(super) fn place_address(lanes: &mut [Lane], settings: &Settings) {
    let timing = &settings.timing;
    let is_patient = timing.patience().is_some() || !settings.quorum.exclusivity().is_plain();
    // A patient ring's lease outlasts any pause that the ring itself survives.
    let timeouts =
        super::micros(ringwright_totem::Instant::ZERO + timing.token() + timing.consensus());
    let pause_max = LEASE + if is_patient { timeouts } else { 0 };
    let mut changes: BTreeSet<Micros> = lanes
        .iter()
        .flat_map(|lane| &lane.spans)
        .map(|span| span.from)
        .collect();
    let mut holders: VecMap<u32, Holder> = VecMap::new();
    let mut held: VecMap<u32, Vec<(Micros, bool)>> = VecMap::new();
    while let Some(now) = changes.pop_first() {
        let states: Vec<(&Lane, &Span)> =
            lanes.iter().map(|lane| (lane, lane.span_at(now))).collect();
        let lease_ends = step(now, &states, &mut holders, pause_max);
        changes.extend(lease_ends.filter(|&end| states.iter().any(|(_, span)| end < span.to)));
        for (lane, _) in &states {
            let holder = holders.get(&lane.node);
            let holds = holder.is_some_and(|holder| !holder.stopped);
            let marks = held.entry(lane.node).or_default();
            if marks.last().is_some_and(|&(_, before)| before) != holds {
                marks.push((now, holds));
            }
        }
    }
    for lane in lanes {
        let marks = held.remove(&lane.node).unwrap_or_default();
        for (at, holds) in marks {
            mark_holder(lane, at, holds);
        }
    }
}

/// Returns true if the daemon can't act in this state, so that the address stays as it is.
fn is_silent(state: &State) -> bool {
    matches!(state, State::Paused | State::SendOnly | State::Dead { .. })
}

/// Returns true if the daemon has shut down or is still starting, so that it has no address.
fn is_idle(state: &State) -> bool {
    matches!(state, State::Off | State::Loading | State::Waiting)
}

/// Updates the holders as of `now`. Returns the times at which leases expire.
fn step(
    now: Micros,
    states: &[(&Lane, &Span)],
    holders: &mut VecMap<u32, Holder>,
    pause_max: Micros,
) -> impl Iterator<Item = Micros> + use<> {
    let mut ends = Vec::new();
    for (lane, span) in states {
        let Some(holder) = holders.get_mut(&lane.node) else {
            continue;
        };
        let stays = if is_idle(&span.state) {
            false
        } else if lane.implementation == Implementation::Ringwright {
            let end = lease_end(now, span, holder, pause_max);
            ends.extend(end);
            end.is_none_or(|end| end > now)
        } else {
            is_silent(&span.state) || span.quorate || !span.settled
        };
        if !stays {
            holders.remove(&lane.node);
        }
    }
    for group in groups(states) {
        assign_address(&group, states[0].0.implementation, holders);
    }
    ends.into_iter().filter(move |&end| end > now)
}

/// Returns when the lease of a holder that doesn't renew it expires.
fn lease_end(now: Micros, span: &Span, holder: &mut Holder, pause_max: Micros) -> Option<Micros> {
    if !is_silent(&span.state) && span.quorate && !holder.stopped {
        holder.silent = None;
        return None;
    }
    holder.stopped |= !is_silent(&span.state) && span.settled && !span.quorate;
    let lease = if span.state == State::Paused {
        pause_max
    } else {
        LEASE
    };
    Some(*holder.silent.get_or_insert(now) + lease)
}

/// Gives the address to a member of a quorate group, unless a node outside may still have it on a
/// lease.
fn assign_address(
    group: &Group,
    implementation: Implementation,
    holders: &mut VecMap<u32, Holder>,
) {
    // A node that is back in the group reports that it has stopped the address.
    holders.retain(|node, holder| !(holder.stopped && group.members.contains(node)));
    let owners = group.members.iter().copied();
    let mut owners = owners.filter(|node| holders.contains_key(node));
    let owner = owners.next();
    // Two groups that each had the address have merged.
    let surplus: Vec<u32> = owners.collect();
    holders.retain(|node, _| !surplus.contains(node));
    // A ring with a silent member orders no messages, so it can't decide on a new holder.
    let is_stopped = group.acting.len() < group.members.len();
    let waits = implementation == Implementation::Ringwright && (!holders.is_empty() || is_stopped);
    if let (None, false, Some(first)) = (owner, waits, group.acting.first()) {
        holders.insert(*first, Holder::default());
    }
}

/// Marks whether a lane holds the address from `at` on.
fn mark_holder(lane: &mut Lane, at: Micros, holds: bool) {
    let place = lane.spans.partition_point(|span| span.to <= at);
    if let Some(span) = lane.spans.get_mut(place)
        && span.from < at
    {
        let mut rest = span.clone();
        span.to = at;
        rest.from = at;
        lane.spans.insert(place + 1, rest);
    }
    for span in lane.spans.iter_mut().filter(|span| span.from >= at) {
        span.floating = holds;
    }
}

/// A quorate group. It includes paused members while the others still list them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The ids of all members, ascending.
    members: Vec<u32>,
    /// The members that can act, the lowest first.
    acting: Vec<u32>,
}

/// Returns the quorate groups whose members agree.
fn groups(states: &[(&Lane, &Span)]) -> BTreeSet<Group> {
    let acts = |span: &Span| span.quorate && span.settled && !is_silent(&span.state);
    let agrees = |member: u32, with: &Span| {
        let mut lanes = states.iter().filter(|(lane, _)| lane.node == member);
        lanes.all(|(_, span)| is_silent(&span.state) || (acts(span) && span.ring == with.ring))
    };
    let groups = states
        .iter()
        .filter(|(_, span)| acts(span) && span.members.iter().all(|&member| agrees(member, span)));
    let here = |member: &u32| {
        states
            .iter()
            .any(|(lane, span)| lane.node == *member && acts(span))
    };
    let group = |(_, span): &(&Lane, &Span)| Group {
        members: span.members.clone(),
        acting: span.members.iter().copied().filter(here).collect(),
    };
    groups.map(group).collect()
}

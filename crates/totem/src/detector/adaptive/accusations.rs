//! Decides whom to believe when a JOIN declares nodes failed.
//!
//! In Totem an accusation spreads at once: members adopt it, and the accused replies in kind. So one sick member can split the healthy
//! ones. Here an accusation of a member that is alive is a *dispute*. The accuser gets time to take it back, and then one of the two
//! has to go.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::Judge;
use crate::wire::Join;
use crate::{Instant, NodeId};

/// A lone node lets this many JOIN intervals pass before it replies. Not more, as another newcomer only gives it up once it does.
const LONE_WAIT_JOINS: u32 = 8;

/// Declares a node failed that has declared this one failed, once it is unlikely to take that back. Returns true if it did.
///
/// A node that is left out replies to all at once. A corosync that saw a reply to one would adopt it, and never take that back.
pub(super) fn reply(cx: &mut Judge<'_, '_>, join: &Join, asked: Instant) -> bool {
    let (me, from) = (cx.view.me, join.system_from);
    let is_outside = !cx.view.is_member(from) && !cx.has_majority();
    let others: Vec<_> = if join.is_leave() {
        Vec::new()
    } else if is_outside && join.failed_list.len() * 2 < join.proc_list.len() {
        // A lone node without accusations gains nothing by another ring of one, and its reply would spoil the next attempt.
        let is_fresh = cx.view.members.len() == 1 && cx.view.lists.failed().is_empty();
        if is_fresh
            && !cx.view.modes.stances.is_corosync(from)
            && cx.view.now < asked + cx.view.scale().join_interval() * LONE_WAIT_JOINS
        {
            return false;
        }
        let is_with_it =
            |node: &NodeId| !cx.view.is_member(*node) && !join.failed_list.contains(node);
        join.proc_list.iter().copied().filter(is_with_it).collect()
    } else if is_outvoted(cx, me) && join.ring_seq > cx.view.ring_seq {
        // The members have moved on. A ring of one clears this node's lists of all that it has believed meanwhile.
        cx.view
            .lists
            .candidates()
            .filter(|node| *node != me)
            .collect()
    } else if is_outvoted(cx, me) {
        cx.state.disputes.accusers(me).collect()
    } else if is_party(cx, from) && !is_due(cx, from, me) {
        return false;
    } else {
        Vec::new()
    };
    for node in others.into_iter().chain([from]) {
        cx.fail(node);
    }
    true
}

/// Adopts a member's failed list as far as it is undisputed, and decides the first dispute that is due. Returns true if any node
/// was declared failed.
pub(super) fn adopt(cx: &mut Judge<'_, '_>, join: &Join, asked: Instant) -> bool {
    let from = join.system_from;
    let mut news = false;
    for &node in &join.failed_list {
        let is_disputed = node != from
            && is_party(cx, node)
            && (answers(cx, node) || may_answer(cx, node, from, asked))
            && !is_outvoted(cx, node);
        if is_disputed {
            // This node may have heard the accusation while it waited for a commit token, and the reply since.
            let since = cx.state.disputes.since(from, node).unwrap_or(cx.view.now);
            cx.state.disputes.blame(node, since);
        } else {
            news |= cx.fail(node);
        }
    }
    let is_ripe = |node: &&NodeId| {
        is_party(cx, from)
            && is_party(cx, **node)
            && answers(cx, **node)
            && is_due(cx, from, **node)
    };
    if let Some(&node) = join.failed_list.iter().find(is_ripe) {
        news |= cx.fail(loser(cx, from, node));
    }
    news
}

/// Returns true if a node is a member and a candidate, and hasn't broken away. Only those have disputes.
pub(super) fn is_party(cx: &Judge<'_, '_>, node: NodeId) -> bool {
    cx.view.is_member(node)
        && cx.view.lists.is_candidate(node)
        && !cx.state.disputes.has_broken_away(node)
}

fn parties(cx: &Judge<'_, '_>) -> impl Iterator<Item = NodeId> {
    cx.view
        .lists
        .candidates()
        .filter(|node| is_party(cx, *node))
}

/// Returns true if most parties have declared a node failed.
fn is_outvoted(cx: &Judge<'_, '_>, node: NodeId) -> bool {
    let accusers = cx
        .state
        .disputes
        .accusers(node)
        .filter(|by| is_party(cx, *by));
    accusers.count() * 2 > parties(cx).count()
}

/// Returns true if a node has just sent a JOIN, and hears others.
pub(super) fn answers(cx: &Judge<'_, '_>, node: NodeId) -> bool {
    is_alive(cx, node, cx.state.arrivals.last(node))
}

/// Returns true if a silent node may still answer: its host just has, or it may have passed on a commit token, and is being called.
fn may_answer(cx: &Judge<'_, '_>, node: NodeId, accuser: NodeId, asked: Instant) -> bool {
    let since = cx
        .state
        .disputes
        .since(accuser, node)
        .unwrap_or(cx.view.now);
    let called = cx.state.arrivals.last(node).map(|_| asked.max(since));
    is_alive(cx, node, called.max(cx.state.pings.answered(node)))
}

/// Returns true if a node's last `sign` of life is recent, it isn't deaf, and its host doesn't refuse datagrams.
fn is_alive(cx: &Judge<'_, '_>, node: NodeId, sign: Option<Instant>) -> bool {
    sign.is_some_and(|at| cx.is_recent(at))
        && cx.state.arrivals.deaf_since(node).is_none()
        && !cx.state.suspicions.is_refused(node)
}

/// Returns true if `accuser` has had its time to reinstate `node`: twice what the slowest node takes. corosync never does, so its
/// disputes only wait for the JOINs of the others. The time only runs once the accuser hears most members, unless it is deaf and loses anyway.
fn is_due(cx: &Judge<'_, '_>, accuser: NodeId, node: NodeId) -> bool {
    let mut grace = cx.view.timing.consensus / 2;
    if cx.reinstate_after().is_none() || cx.view.modes.stances.is_corosync(accuser) {
        grace = grace.min(cx.usual_answer());
    }
    let is_deaf = cx.state.arrivals.deaf_since(accuser).is_some();
    let impaired = cx.state.disputes.heard_few(accuser).filter(|_| !is_deaf);
    let is_over = |since| cx.view.now >= since + grace;
    cx.state.disputes.since(accuser, node).is_some_and(is_over) && impaired.is_none_or(is_over)
}

/// Returns which of two live members has to go. The first difference decides:
///
/// 1. The accuser hears nobody, or was away: it answered long after the other.
/// 2. The accuser is a corosync that only replies in kind, or repeats the word of a node that has broken away.
/// 3. One has disputes with more members.
/// 4. One was blamed first. On a path that is broken in one direction, that is the end which hears the other, and so can tell when
///    to call again.
fn loser(cx: &Judge<'_, '_>, accuser: NodeId, node: NodeId) -> NodeId {
    // After a long silence the usual answer may seem to take longer than a gather phase.
    let margin = cx.usual_answer().min(cx.view.timing.consensus / 2);
    let was_away = cx.state.arrivals.deaf_since(accuser).is_some()
        || cx.state.arrivals.precedes(node, accuser, margin);
    let first = cx.state.disputes.blamed_first(node, accuser);
    let is_echo = cx.state.disputes.is_blamed_from_outside(node);
    if was_away || (first == accuser || is_echo) && cx.view.modes.stances.is_corosync(accuser) {
        return accuser;
    }
    let opponents = |one| {
        let all = parties(cx).filter(|other| cx.state.disputes.are_at_odds(one, *other));
        all.filter(|other| answers(cx, *other)).count()
    };
    match opponents(accuser).cmp(&opponents(node)) {
        Ordering::Greater => accuser,
        Ordering::Less => node,
        Ordering::Equal => first,
    }
}

//! ringwright's own detector: passes each observation to the [rules](super::rules) that it
//! concerns, and derives the failed list.

use core::time::Duration;

use super::observation::{LinkHint, Observation, Rules, Verdict, View};
use super::peers::{Peers, Stage};
use super::rules::{
    adoption, clique, dissent, hearing, isolation, pings, quarantine, signs, silence, stalls,
};
use crate::event::GatherReason;
use crate::wire::{Extension, HoldCancel, Join, Observations};
use crate::{Instant, NodeId};

impl Peers {
    /// Recomputes the failed list from all that is known now, and asks to be woken at the next
    /// deadline. A node is in the list only as long as a rule wants it there, so it is readmitted
    /// as soon as the reason has gone.
    fn review(&mut self, view: &mut View<'_>, reason: GatherReason) {
        let mut next = None;
        if self.stage == Stage::Gather {
            // The wait for a node starts when the node first appears in the join list.
            for &node in view
                .lists
                .join_list()
                .iter()
                .filter(|node| **node != view.me)
            {
                if let since @ None = &mut self.candidate(node).since {
                    *since = Some(view.now);
                    self.join_list_grew = view.now;
                }
            }
            let deadlines = [silence::review(self, view), isolation::review(self, view)];
            next = deadlines.into_iter().flatten().min();
            let losers = clique::losers(self, view);
            for (&node, candidate) in self
                .candidates
                .iter_mut()
                .filter(|(_, candidate)| candidate.since.is_some())
            {
                let was_excluded = candidate.is_excluded;
                candidate.is_excluded = candidate.is_overdue || losers.contains(&node);
                if candidate.is_excluded && !view.lists.is_failed(node) {
                    // A suspect is excluded before the consensus timeout, so the log shouldn't give
                    // that timeout as the reason.
                    let reason = match (reason, candidate.suspicion) {
                        (GatherReason::ConsensusTimeout, Some(_)) => GatherReason::Unanswered(node),
                        _ => reason,
                    };
                    view.verdicts
                        .extend([Verdict::Exclude(node), Verdict::Gather(reason)]);
                } else if was_excluded && !candidate.is_excluded {
                    view.verdicts.extend([
                        Verdict::Readmit(node),
                        Verdict::Gather(GatherReason::SuspicionRefuted),
                    ]);
                }
            }
        }
        if let Some(at) = next.into_iter().chain(self.next_pings).min() {
            view.decide(Verdict::WakeAt(at));
        }
    }

    /// Handles the start of a gather phase, and also its restart after a change of the lists.
    fn on_gather(&mut self, view: &mut View<'_>) {
        let before = core::mem::replace(&mut self.stage, Stage::Gather);
        if before != Stage::Gather {
            (self.gather_began, self.token_due) = (view.now, view.token_due.unwrap_or(view.now));
            self.candidates
                .values_mut()
                .for_each(|candidate| candidate.since = None);
            // Only the first member notices that the token is lost, and its JOIN reaches the others
            // a little before their own timeouts.
            let is_token_lost = view.now + view.deadlines().token_timeout() / 2 >= self.token_due;
            // A token that is lost while a ring forms doubles the next timeouts. On an installed
            // ring, the time of the last visit is kept instead, so that the length of a stall can
            // be measured if the silent node returns.
            match before {
                Stage::Forming => view.latency.failed_attempts += u32::from(is_token_lost),
                _ => self.token_lost_since = view.last_visit.filter(|_| is_token_lost),
            }
        }
        self.review(view, GatherReason::Join);
    }

    /// Passes another node's JOIN to the rules.
    fn on_join(&mut self, view: &mut View<'_>, join: &Join) {
        let from = join.system_from;
        // A node that lists itself as failed is leaving, or has given up on a missing message.
        if join.failed_list.contains(&from) {
            quarantine::lift(self, from);
            return signs::on_departure(self, from);
        }
        stalls::on_join(self, view, join);
        // Only a JOIN whose sender hears this node counts as an answer and clears suspicions.
        if hearing::on_join(self, view, join) {
            dissent::on_answer(self, view, join);
            signs::on_answer(self, view, from);
            pings::on_alive(self, view.now, from);
            adoption::on_answer(self, view, join);
        } else if join.failed_list.contains(&view.me) {
            signs::on_exclusion(self, view, from);
        }
        if join.failed_list.contains(&view.me) {
            for node in hearing::nodes_siding_with_better_rank(self, view) {
                signs::on_exclusion(self, view, node);
            }
        }
    }

    /// Passes a hint from the transport to the rule that it concerns.
    fn on_hint(&mut self, view: &mut View<'_>, hint: LinkHint) {
        let now = view.now;
        match hint {
            LinkHint::PortUnreachable(node) => signs::on_refusal(self, view, node, Duration::ZERO),
            LinkHint::ProcessGone(node) => {
                signs::on_refusal(self, view, node, LinkHint::CHECK_TIME);
            }
            LinkHint::PortReported(node) => {
                return self
                    .monitored
                    .get_mut(&node)
                    .into_iter()
                    .for_each(|host| host.is_refusing = true);
            }
            LinkHint::LinkDown => signs::on_unplugged(self, view),
            LinkHint::Restarted(node) if node != view.me && view.lists.is_candidate(node) => {
                signs::on_departure(self, node);
                view.decide(Verdict::Gather(GatherReason::Restarted(node)));
            }
            LinkHint::HostUp(node) => return pings::on_host_up(self, now, node),
            LinkHint::Relayed(node) => return pings::on_relayed(self, now, node),
            LinkHint::SlowReassembly(node) if view.nodes.contains(&node) => {
                (self.last_slow_reassembly, self.peer(node).last_heard) = (Some(now), Some(now));
                return;
            }
            LinkHint::ProcessUp(node) if view.nodes.contains(&node) => {
                return hearing::on_link_up(self, view, node);
            }
            LinkHint::Restarted(_) | LinkHint::ProcessUp(_) | LinkHint::SlowReassembly(_) => return,
        }
        self.review(view, GatherReason::ConsensusTimeout);
    }

    /// Handles the two meanings of a hold cancel that matter here: the sender is isolated, or it is
    /// at least alive.
    fn on_hold_cancel(&mut self, view: &mut View<'_>, cancel: &HoldCancel) {
        let from = cancel.header.node;
        if cancel.extension == Extension::Isolated && view.nodes.contains(&from) {
            isolation::on_isolated(self, view, from);
        } else if let Some(host) = self.monitored.get_mut(&from) {
            host.spoke = Some(view.now);
        }
    }

    /// Forgets the state of the gather phase when a ring is installed.
    fn on_install(&mut self, view: &mut View<'_>) {
        quarantine::on_install(self, view);
        pings::on_install(self, view);
        self.all.retain(|node, _| view.nodes.contains(node));
        self.candidates.clear();
        self.is_in_minority = false;
        (self.stage, view.latency.failed_attempts) = (Stage::Operational, 0);
    }
}

impl Rules for Peers {
    fn on_frame(&mut self, now: Instant) {
        (self.last_received, self.is_deaf) = (now, false);
    }

    fn observe(&mut self, view: &mut View<'_>, observation: Observation<'_>) {
        match observation {
            Observation::Hint(hint) => self.on_hint(view, hint),
            Observation::TokenForwarded(rest) => {
                pings::on_token(self, view, rest);
                // The token of a ring that is being formed says nothing about the old members.
                if self.stage == Stage::Operational {
                    isolation::on_token(self, view);
                }
            }
            Observation::Message => pings::on_message(self, view.now),
            Observation::HoldCancel(cancel) => self.on_hold_cancel(view, cancel),
            Observation::Join(join) if join.system_from == view.me => {}
            // A JOIN that doesn't end the installed ring is outdated, or comes from a node that has
            // excluded this node.
            Observation::Join(join)
                if self.stage == Stage::Operational && !self.is_interrupted_by(view, join) => {}
            Observation::Join(join) => self.on_join(view, join),
            Observation::JoinMerged(_) => self.review(view, GatherReason::Join),
            Observation::Gather => self.on_gather(view),
            Observation::Commit => {
                stalls::on_commit(self, view);
                self.stage = Stage::Forming;
            }
            Observation::Install => self.on_install(view),
            // A patient ring doesn't act on early suspicions, so those that are pending are
            // dropped.
            Observation::BecamePatient => {
                self.next_pings = None;
                self.candidates
                    .values_mut()
                    .for_each(|candidate| candidate.suspicion = None);
            }
            // The operator may have fixed whatever kept a node out.
            Observation::Nodelist => view
                .nodes
                .iter()
                .for_each(|node| quarantine::lift(self, *node)),
            Observation::Timeout => {
                pings::on_timeout(self, view);
                self.review(view, GatherReason::ConsensusTimeout);
            }
        }
    }

    fn accepts_frame(&mut self, view: &mut View<'_>, from: NodeId, join: Option<&Join>) -> bool {
        let is_leave = join.is_some_and(Join::is_leave);
        let (is_operational, peer) = (self.stage == Stage::Operational, self.peer(from));
        peer.last_heard = (!is_leave).then_some(view.now);
        // A quarantine only protects a working ring. It never hides a LEAVE.
        is_leave || !is_operational || view.now >= peer.quarantined_until
    }

    fn is_interrupted_by(&self, view: &View<'_>, join: &Join) -> bool {
        let from = join.system_from;
        if self.stage == Stage::Forming {
            // A candidate with other lists will drop the commit token, and a candidate that doesn't
            // hear its predecessor won't get the token. corosync waits for the token timeout in
            // both cases.
            let is_blocking = !view.lists.equal(&join.proc_list, &join.failed_list)
                || hearing::misses_predecessor(self, view, from);
            return from != view.me && view.lists.is_candidate(from) && is_blocking;
        }
        view.ends_ring(join)
    }

    fn has_consensus(&self, view: &View<'_>) -> bool {
        let agrees = |node| {
            self.candidates
                .get(&node)
                .is_some_and(|candidate| hearing::agrees(self, view, candidate))
        };
        // A commit token must not be sent along a path that is known to be broken.
        view.lists.candidates().all(|node| {
            node == view.me || agrees(node) && !hearing::misses_predecessor(self, view, node)
        })
    }

    fn observations(&self, view: &View<'_>) -> Option<Observations> {
        Some(hearing::observations(self, view))
    }

    fn may_announce(&self, view: &View<'_>) -> bool {
        !isolation::is_isolated(self, view)
    }

    /// corosync only counts token visits. That takes less than a second on a busy ring, when the
    /// message may just be late, and half an hour on an idle ring. This detector always waits
    /// `token` + `consensus`. After that, an idle fast ring gives up without counting visits,
    /// unless fragments of a long message are still arriving.
    fn has_failed_to_receive(
        &self,
        view: &View<'_>,
        since: Instant,
        is_counted: bool,
        is_quiet: bool,
    ) -> bool {
        let is_late = |since| view.now.since(since) > view.timing.token + view.timing.consensus;
        let is_hopeless = is_quiet
            && !view.modes.mode.is_patient()
            && self.last_slow_reassembly.is_none_or(is_late);
        is_late(since) && (is_counted || is_hopeless)
    }
}

//! Operational phase: messages are ordered and delivered.

mod floor;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::circulation::{Circulation, FailedToReceive};
use super::context::{Context, Installed};
use super::gather::{self, Gather};
use super::recovery::Recovery;
use super::seq::Seq;
use super::timers::Timer;
use super::window::{Stored, Window};
use super::{Configuration, Output, Phase, Source};
use crate::NodeId;
use crate::detector::Observation;
use crate::event::{Event, GatherReason};
use crate::wire::{
    Extension, Header, HoldCancel, Join, MCAST_HEADER_LEN, MergeDetect, NORMAL, Token, Writer,
};
use floor::Floor;

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Operational {
    pub(super) circulation: Circulation,
    /// `None` unless all members have agreed to it.
    floor: Option<Floor>,
    /// Token visits until all members have installed this ring, and the outsiders that have called meanwhile.
    visits_left: u32,
    callers: BTreeSet<NodeId>,
}

impl Operational {
    /// Installs the ring: old messages, transitional configuration, the rest of the old messages, regular configuration.
    pub(super) fn install(cx: &mut Context, recovery: &mut Recovery, has_floor: bool) -> Self {
        cx.stats.operational_entered += 1;
        cx.stats.continuous_gather = 0;
        deliver(cx);

        let transitional = core::mem::take(&mut recovery.transitional);
        let members = core::mem::take(&mut recovery.members);
        let without = |of: &[NodeId]| {
            of.iter()
                .copied()
                .filter(|n| !transitional.contains(n))
                .collect::<Vec<_>>()
        };
        let (left, joined) = (without(&cx.installed.members), without(&members));
        let ring_id = cx.ring_id;
        cx.output(Output::Transitional(Configuration {
            ring_id,
            members: transitional.clone(),
            joined: Vec::new(),
            left,
        }));
        deliver_past_gaps(cx, &transitional);
        cx.output(Output::Regular(Configuration {
            ring_id,
            members: members.clone(),
            joined,
            left: Vec::new(),
        }));
        cx.installation_pending = true;
        cx.event(Event::Operational(ring_id));

        cx.observe(Observation::Install);
        cx.lists.reset(&members);
        cx.detector.modes.stances.on_ring(&members);
        let window = core::mem::take(&mut recovery.window);
        cx.installed = Installed {
            ring_id,
            members,
            window,
            delivered: Seq(0),
            is_native: has_floor,
        };
        cx.review_mode();
        let waits = cx.installed.members.len() > 1;
        let mut circulation = core::mem::take(&mut recovery.circulation);
        if has_floor {
            circulation.rest_early();
        }
        Self {
            circulation,
            floor: has_floor.then(Floor::default),
            visits_left: if waits {
                cx.timing.visits_to_install
            } else {
                0
            },
            callers: BTreeSet::new(),
        }
    }

    pub(super) fn on_token(
        &mut self,
        cx: &mut Context,
        token: Token,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        if !self.circulation.is_next(cx, &token) {
            return None;
        }
        let token = match (&mut self.floor, token.floor) {
            (None, None) => token,
            (Some(floor), Some(said)) if said.holder == NodeId(0) || cx.is_member(said.holder) => {
                let may_send = self.circulation.has_spare() && source.backlog() == 0;
                floor.on_arrival(cx, token, may_send)?
            }
            _ => {
                cx.drop_implausible("floor of a token");
                return None;
            }
        };
        self.take_token(cx, token, source)
    }

    /// This node has something to send.
    pub(super) fn wake(&mut self, cx: &mut Context) {
        match &mut self.floor {
            Some(floor) => floor.wake(cx, &mut self.circulation),
            None => self.circulation.wake(cx),
        }
    }

    pub(super) fn on_hold_cancel(&mut self, cx: &mut Context, cancel: &HoldCancel) {
        if !matches!(cancel.extension, Extension::FloorGrant(..)) {
            self.circulation.on_hold_cancel(cx);
        }
        if let Some(floor) = &mut self.floor {
            floor.on_extension(cx, cancel.header.node, &cancel.extension);
        }
    }

    pub(super) fn on_message(&mut self, from: NodeId) {
        if let Some(floor) = &mut self.floor {
            floor.on_message(from);
        }
    }

    pub(super) fn on_timer(
        &mut self,
        cx: &mut Context,
        timer: Timer,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        match timer {
            Timer::Floor => return self.speak(cx, source),
            Timer::Linger => return self.end_lingering(cx, source),
            Timer::Merge => self.announce(cx),
            _ => {}
        }
        None
    }

    /// Sends between two visits, if this node has the floor.
    fn speak(&mut self, cx: &mut Context, source: &mut dyn Source) -> Option<Phase> {
        self.floor
            .as_mut()?
            .speak(cx, &mut self.circulation, source);
        deliver(cx);
        source.room_for_next()?;
        self.end_lingering(cx, source)
    }

    /// Accepts the token if it waits here.
    fn end_lingering(&mut self, cx: &mut Context, source: &mut dyn Source) -> Option<Phase> {
        let token = self.floor.as_mut()?.take_lingering(cx)?;
        self.take_token(cx, token, source)
    }

    /// Announces this ring to other rings, if this node is the representative. Among our own nodes, it doesn't if there can be none.
    fn announce(&self, cx: &mut Context) {
        let is_complete = self.floor.is_some() && cx.installed.members == cx.nodes;
        if cx.ring_id.rep == cx.me && !is_complete {
            cx.stats.memb_merge_detect_tx += 1;
            let frame = MergeDetect {
                header: Header::new(cx.me),
                system_from: cx.me,
                ring_id: cx.ring_id,
            };
            let datagram = frame.encode();
            cx.loopback.push_back(datagram.clone());
            cx.publish(datagram);
        }
    }

    fn take_token(
        &mut self,
        cx: &mut Context,
        mut token: Token,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        let mut window = core::mem::take(&mut cx.installed.window);
        let visit = self.visit(cx, &mut token, &mut window, source);
        cx.installed.window = window;
        match visit? {
            Ok(behind) => {
                self.circulation.forward(cx, token);
                cx.advance_token(behind);
                deliver(cx);
                self.visits_left = self.visits_left.saturating_sub(1);
                self.admit_callers(cx)
            }
            Err(FailedToReceive) => Some(fail_to_receive(cx)),
        }
    }

    /// Returns true if an outsider has to wait until all members have installed this ring. Those that haven't would enter the
    /// next one from another ring than the rest, and each side would report the other as lost.
    pub(super) fn puts_off(&mut self, cx: &Context, node: NodeId) -> bool {
        let waits = self.visits_left > 0 && !cx.is_member(node);
        if waits {
            self.callers.insert(node);
        }
        waits
    }

    fn admit_callers(&mut self, cx: &mut Context) -> Option<Phase> {
        if self.visits_left > 0 || self.callers.is_empty() {
            return None;
        }
        for node in core::mem::take(&mut self.callers) {
            cx.lists.add_proc(node);
        }
        Some(Phase::Gather(Gather::enter(cx, GatherReason::Join)))
    }

    pub(super) fn on_join(&mut self, cx: &mut Context, join: &Join) -> Option<Phase> {
        let from = join.system_from;
        if !cx.ask(|rules, view| rules.is_interrupted_by(view, join)) {
            return None;
        }
        if join.is_leave() {
            self.callers.remove(&from);
        } else if self.puts_off(cx, from) {
            return None;
        }
        let reason = gather::learn(cx, join).unwrap_or(GatherReason::JoinWhileOperational);
        Some(Phase::Gather(Gather::enter(cx, reason)))
    }

    fn visit(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &mut Window,
        source: &mut dyn Source,
    ) -> Option<Result<u32, FailedToReceive>> {
        if let Some(floor) = &self.floor {
            floor.update(token, window);
        }
        let aru_before = self.circulation.accept(cx, token, window)?;
        let safe = self.circulation.safe;
        window.free(safe.earlier(cx.installed.delivered));
        cx.evidence
            .note_spread(cx.now, safe, cx.installed.delivered);
        let behind = self.exchange(cx, token, window, source);
        let lowered = self.circulation.lower_aru(cx, token, window, aru_before);
        Some(lowered.map(|()| behind))
    }

    fn exchange(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &mut Window,
        source: &mut dyn Source,
    ) -> u32 {
        let circulation = &mut self.circulation;
        let Some(floor) = &mut self.floor else {
            return circulation.exchange(cx, token, window, source, NORMAL);
        };
        floor.learn(token);
        let before = token.seq;
        let behind = if floor.is_open(cx) {
            circulation.exchange(cx, token, window, source, NORMAL)
        } else {
            circulation.exchange(cx, token, window, &mut Muted(source), NORMAL)
        };
        // The floor must not rest with the token, where nobody could ask for it.
        let rests = cx.ring_id.rep == cx.me && circulation.is_held();
        let wants = self.visits_left == 0 && (token.seq != before || rests);
        let has_more = source.room_for_next().is_some();
        floor.end_visit(cx, token, circulation, wants, has_more);
        behind
    }
}

/// Delivers messages in order, up to the first gap.
pub(super) fn deliver(cx: &mut Context) {
    while let Some(stored) = cx.installed.window.get(cx.installed.delivered.next()) {
        let stored = stored.clone();
        cx.installed.delivered = cx.installed.delivered.next();
        deliver_stored(cx, &stored);
    }
}

fn deliver_stored(cx: &mut Context, stored: &Stored) {
    if !stored.encapsulated {
        let packet = stored.datagram.slice(MCAST_HEADER_LEN..);
        cx.output(Output::Deliver {
            from: stored.from,
            packet,
        });
    }
}

/// Delivers the remaining old messages from members of the transitional configuration. Gaps can no longer be filled.
fn deliver_past_gaps(cx: &mut Context, transitional: &[NodeId]) {
    let rest: Vec<(Seq, Stored)> = cx
        .installed
        .window
        .after(cx.installed.delivered)
        .map(|(seq, stored)| (seq, stored.clone()))
        .collect();
    for (seq, stored) in rest {
        cx.installed.delivered = seq;
        if transitional.contains(&stored.from) {
            deliver_stored(cx, &stored);
        }
    }
}

/// Declares this node failed, since it permanently lacks messages, so that the other members continue without it.
pub(super) fn fail_to_receive(cx: &mut Context) -> Phase {
    cx.event(Event::FailedToReceive);
    cx.failed_to_receive = true;
    cx.lists.add_failed(cx.me);
    Phase::Gather(Gather::enter(cx, GatherReason::FailedToReceive))
}

/// The queue of a node that has the token without the floor: the token only learns how long it is.
struct Muted<'a>(&'a dyn Source);

impl Source for Muted<'_> {
    fn backlog(&self) -> u32 {
        self.0.backlog()
    }

    fn room_for_next(&self) -> Option<usize> {
        None
    }

    fn write_next(&mut self, _: &mut Writer, _: usize) {}
}

//! Pings a node through another member when its host doesn't answer the ring's own pings.
//!
//! Without the answer, the ring would take a broken path for a dead host, before an idle link is found to be silent.

use core::time::Duration;

use ringwright_totem::{Instant, NodeId};

use super::Knet;
use crate::packet::{Body, RelayedPing};
use crate::{DropReason, Output, Rejected};

/// The ring pings a host again within this time only if it hasn't answered.
const REPEAT_MAX: Duration = Duration::from_millis(20);
/// Silence after which a path counts as broken: the ring would have excluded a dead host by then.
const BROKEN_SILENCE: Duration = Duration::from_secs(1);
/// Answers to older pings are ignored, since they may be replayed.
const ANSWER_AGE_MAX: Duration = Duration::from_secs(1);

impl Knet {
    pub(super) fn check(&mut self, now: Instant, node: NodeId) -> Result<(), Rejected> {
        let index = self.find(node).ok_or(Rejected::Node(node))?;
        let host = &mut self.hosts[index];
        let before = host.checked.replace(now);
        let Some((through, _)) = host.detour else {
            return Ok(());
        };
        if host.all_up_links(|link| link.is_silent_for(now, BROKEN_SILENCE)) {
            // The relay may be paused, so don't wait for an answer.
            self.outbox.outputs.push_back(Output::Relayed(node));
        }
        if before.is_some_and(|before| now - before <= REPEAT_MAX) {
            self.relay_ping(now, index, through, false, now.as_nanos());
        }
        Ok(())
    }

    /// Sends a ping or an answer through the member `through`, and tests the links to the node at once.
    fn relay_ping(
        &mut self,
        now: Instant,
        index: usize,
        through: NodeId,
        is_answer: bool,
        time: u64,
    ) {
        let host = &mut self.hosts[index];
        host.links.iter_mut().for_each(|link| link.check_soon(now));
        self.wake = self.wake.min(now);
        let ping = RelayedPing {
            relaying: self.relaying_to(index),
            is_answer,
            time,
        };
        self.forward(now, through, Body::RelayedPing(ping), |_| ());
    }

    /// Answers, reports or forwards a ping that the neighbour `from` has sent here.
    pub(super) fn on_relayed_ping(
        &mut self,
        now: Instant,
        from: NodeId,
        mut ping: RelayedPing,
    ) -> Result<(), DropReason> {
        let relaying = &mut ping.relaying;
        let (to, origin) = (NodeId(relaying.to.into()), NodeId(relaying.origin.into()));
        if to != self.config.me {
            relaying.hops = relaying
                .hops
                .checked_sub(1)
                .ok_or(DropReason::Misdirected)?;
            if let Some((next, true)) = self.next_hop(from, to)? {
                self.forward(now, next, Body::RelayedPing(ping), |_| ());
            }
            return Ok(());
        }
        let index = self.find(origin).ok_or(DropReason::Node)?;
        if !ping.is_answer {
            self.relay_ping(now, index, from, true, ping.time);
            return Ok(());
        }
        let asked = Instant::from_nanos(ping.time);
        if asked > now || now - asked > ANSWER_AGE_MAX {
            return Err(DropReason::Replayed);
        }
        self.outbox.outputs.push_back(Output::Relayed(origin));
        Ok(())
    }
}

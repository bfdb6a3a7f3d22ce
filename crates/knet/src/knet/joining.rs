//! A starting node keeps its links down until all peers that answer would accept its messages.
//!
//! libknet needs seconds to bring up its end of a link. If other members let this node in meanwhile, the commit token would be lost on
//! that link, and the whole ring would stall.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::Instant;

use super::Knet;
use crate::host::Host;
use crate::link::Link;

/// After a quick restart, libknet may still send for a moment before it takes the link down because the port was closed.
const REFUSAL_DELAY: Duration = Duration::from_millis(500);

/// Returns true if the node answers pings, but its end of every link is probably still down.
fn is_awaited(host: &Host, now: Instant, started: Instant) -> bool {
    let may_come_up = |link: &Link| {
        let longest = link
            .timing
            .ping_interval
            .saturating_mul(link.timing.pong_count.saturating_add(2));
        link.is_answering(now) && now - started < longest
    };
    // A node advertises its routes as soon as its link is up.
    let accepts =
        host.has_sent || !host.routes.is_empty() || host.links.iter().any(Link::is_up_at_peer);
    host.links.iter().any(may_come_up) && !accepts
}

impl Knet {
    /// The host at `index` has sent a message, so its link is up.
    pub(super) fn note_data(&mut self, now: Instant, index: usize, is_broadcast: bool) {
        let Some(started) = self.joining else { return };
        if is_broadcast {
            self.hosts[index].has_sent |= now - started >= REFUSAL_DELAY;
            self.join_if_accepted(now);
        } else {
            // A token: the ring hasn't noticed the restart, and stalls until this node joins.
            self.join(now);
        }
    }

    /// Ends the wait once a link could come up and no peer is awaited.
    pub(super) fn join_if_accepted(&mut self, now: Instant) {
        let Some(started) = self.joining else { return };
        let mut links = self.hosts.iter().flat_map(|host| &host.links);
        if links
            .any(|link| link.is_ready() || link.pongs() > 0 && link.stats.received.data.packets > 0)
            && !self.hosts.iter().any(|host| is_awaited(host, now, started))
        {
            self.join(now);
        }
    }

    /// Ends the wait, and brings up the links that are ready.
    fn join(&mut self, now: Instant) {
        if self.joining.take().is_none() {
            return;
        }
        for index in 0..self.hosts.len() {
            let ready = self.hosts[index]
                .links
                .iter()
                .filter(|link| link.is_ready());
            for number in ready.map(|link| link.number).collect::<Vec<_>>() {
                self.bring_up(now, index, number);
            }
        }
    }
}

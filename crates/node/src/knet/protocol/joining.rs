//! A starting node keeps its links down until all peers that answer would accept its messages.
//!
//! libknet needs seconds to bring up its end of a link. If other members let this node in
//! meanwhile, the commit token would be lost on that link, and the whole ring would stall.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::Instant;

use super::Knet;
use crate::knet::host::PeerHost;
use crate::knet::link::Link;

/// After a quick restart, libknet may still send for a moment before it takes the link down because
/// the port was closed.
const REFUSAL_DELAY: Duration = Duration::from_millis(500);
/// libknet answers no pings for up to 200 ms after a restart of ours. So silent peers are pinged
/// again after the first of these times, and are no longer awaited after the second.
const MUTE_TIMES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_millis(300));

/// The wait of a starting node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Joining {
    /// When this node started.
    started: Instant,
    /// True if a token has arrived: the ring hasn't noticed the restart, and stalls until this node
    /// joins.
    has_token: bool,
    /// True once silent peers have been pinged again.
    has_repeated: bool,
    /// The index of the host that was last found to be awaited.
    awaited: usize,
}

impl Joining {
    pub(super) fn new(started: Instant) -> Self {
        Self {
            started,
            has_token: false,
            has_repeated: false,
            awaited: 0,
        }
    }

    /// Returns when silent peers are pinged again, or no longer awaited.
    pub(super) fn deadline(self, now: Instant) -> Option<Instant> {
        if self.has_repeated {
            Some(self.started + MUTE_TIMES.1).filter(|&end| end > now)
        } else {
            Some(self.started + MUTE_TIMES.0)
        }
    }

    /// Returns true if the node may be running, but its end of every link is probably still down.
    fn awaits(self, host: &PeerHost, now: Instant) -> bool {
        let (links, waited) = (|| host.links.iter(), now - self.started);
        // No answer yet. The node may be running libknet that is briefly mute, unless its port is
        // reported closed.
        if links().all(|link| link.pongs() == 0) {
            return waited < MUTE_TIMES.1 && !links().any(Link::was_refused);
        }
        let may_come_up = |link: &Link| {
            let longest = link
                .timing
                .ping_interval
                .saturating_mul(link.timing.pong_count.saturating_add(2));
            link.is_answering(now) && waited < longest
        };
        // If the node answered the very first ping and the ring still sends us tokens, its end of
        // the link never went down.
        let missed_restart = self.has_token && links().any(Link::answered_first);
        // A node advertises its routes as soon as its link is up.
        let accepts = host.has_sent || !host.routes.is_empty() || links().any(Link::is_up_at_peer);
        links().any(may_come_up) && !accepts && !missed_restart
    }
}

impl Knet {
    /// Records that the peer at `index` has sent a message, so its end of a link is up.
    pub(super) fn note_data(&mut self, now: Instant, index: usize, is_broadcast: bool) {
        let Some(joining) = &mut self.joining else {
            return;
        };
        joining.has_token |= !is_broadcast;
        self.hosts[index].has_sent |= now - joining.started >= REFUSAL_DELAY;
        self.join_if_accepted(now);
    }

    /// Pings the peers that haven't answered once more, at the time when libknet answers again.
    pub(super) fn ping_mute_peers(&mut self, now: Instant) {
        let seq = self.seq();
        let Some(joining) = &mut self.joining else {
            return;
        };
        if now < joining.started + MUTE_TIMES.0
            || core::mem::replace(&mut joining.has_repeated, true)
        {
            return;
        }
        let links = self.hosts.iter_mut().flat_map(|host| &mut host.links);
        for link in links.filter(|link| link.pongs() == 0 && !link.was_refused()) {
            self.outbox.ping(now, link, seq, true);
        }
    }

    /// Ends the wait once a link could come up and no peer is awaited.
    pub(super) fn join_if_accepted(&mut self, now: Instant) {
        let Some(joining) = &mut self.joining else {
            return;
        };
        let count = self.hosts.len();
        // This runs after every input. The search begins at the host that was awaited last time, so
        // it usually ends at once.
        let mut indices = (joining.awaited..count).chain(0..joining.awaited.min(count));
        if let Some(index) = indices.find(|&index| joining.awaits(&self.hosts[index], now)) {
            joining.awaited = index;
            return;
        }
        let mut links = self.hosts.iter().flat_map(|host| &host.links);
        if links
            .any(|link| link.is_ready() || link.pongs() > 0 && link.stats.received.data.packets > 0)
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

//! Handles [`Input::Timeout`](crate::knet::Input::Timeout): sends the pings, MTU probes and route
//! advertisements that are due, takes silent links down, and computes the next deadline.

use core::time::Duration;

use ringwright_totem::Instant;
use ringwright_totem::tuning::SCHEDULING_DELAY;

use super::Knet;
use crate::knet::hosts::TimerSummary;
use crate::knet::link::{Link, Redundancy};
use crate::knet::{Cause, Config};

/// Returns true if the path's MTU is discovered, and the node answers.
fn is_measured(config: &Config, link: &Link) -> bool {
    config.mtu.is_none() && link.pongs() > 0
}

impl Knet {
    pub(super) fn timeout(&mut self, now: Instant) {
        if now < self.wake {
            return;
        }
        let late = now - self.wake;
        // This process was paused, so the silence of its peers in that time doesn't count.
        if late >= SCHEDULING_DELAY {
            let links = self.hosts.iter_mut().flat_map(|host| &mut host.links);
            links.for_each(|link| link.on_pause(now, late));
        }
        self.ping_mute_peers(now);
        for index in 0..self.hosts.len() {
            if !self.hosts.may_be_due(index, now) {
                continue;
            }
            self.end_checks(now, index, now);
            for place in 0..self.hosts[index].links.len() {
                let link = &self.hosts[index].links[place];
                let number = link.number;
                if link.down_at().is_some_and(|at| at <= now) {
                    self.take_down(now, index, number, Cause::PingTimeout);
                }
                self.ping_if_due(now, index, place);
                self.probe_if_due(now, index, place);
            }
        }
        if self.timer_summaries().any(|summary| summary.is_failing) {
            self.replace_silent_relays(now);
        }
        self.advertise_routes(now);
        self.wake = self.next_deadline(now);
    }

    /// Recomputes the next deadline after a pong, so that this node doesn't wake up to repeat a
    /// ping that has been answered.
    pub(super) fn postpone_wakeup(&mut self, now: Instant) {
        if self.wake > now {
            self.wake = self.next_deadline(now);
        }
    }

    fn timer_summaries(&mut self) -> impl Iterator<Item = TimerSummary> {
        let config = &self.config;
        self.hosts.summaries(move |host| {
            let deadlines = host.links.iter().flat_map(|link| {
                let ping = Some(link.next_ping(host.redundancy(link.number)));
                let probe = is_measured(config, link).then(|| link.path.deadline());
                [ping, link.down_at(), link.refused_at(), probe]
            });
            TimerSummary {
                due: deadlines
                    .flatten()
                    .min()
                    .unwrap_or(Instant::from_nanos(u64::MAX)),
                is_failing: host
                    .links
                    .iter()
                    .any(|link| link.is_up && link.is_failing()),
            }
        })
    }

    fn next_deadline(&mut self, now: Instant) -> Instant {
        let links = self.timer_summaries().map(|summary| summary.due).min();
        let routes = (self.hosts.len() > 1 && self.config.relays).then(|| self.routes_deadline());
        let joining = self.joining.and_then(|joining| joining.deadline(now));
        let next = [links, routes, joining].into_iter().flatten();
        // A deadline in the past would look like a pause of this process.
        next.fold(now + Duration::from_hours(1), Instant::min)
            .max(now)
    }

    /// Pings a link if that is due. If the link is suspect, this also pings the other links, and
    /// resends the datagrams in flight on another path.
    fn ping_if_due(&mut self, now: Instant, index: usize, place: usize) {
        let seq = self.seq();
        let host = &mut self.hosts[index];
        let redundancy = host.redundancy(host.links[place].number);
        let link = &mut host.links[place];
        if link.next_ping(redundancy) > now {
            return;
        }
        self.outbox.ping(now, link, seq, true);
        if redundancy != Redundancy::Redundant || !link.is_up || !link.is_suspect(now) {
            return;
        }
        let number = link.number;
        let others = host
            .links
            .iter_mut()
            .filter(|link| link.is_up && link.number != number);
        let mut has_link = false;
        for other in others {
            // Their answers distinguish a dead link from a paused node.
            if !other.is_failing() {
                self.outbox.ping(now, other, seq, true);
            }
            has_link |= !other.is_suspect(now);
        }
        let has_path = has_link || self.uses_relay(now, index);
        // The datagrams in flight are resent only once for each silence, and not at every ping.
        if has_path && !core::mem::replace(&mut self.hosts[index].links[place].is_resent, true) {
            self.resend(now, index, number);
        }
    }

    fn probe_if_due(&mut self, now: Instant, index: usize, place: usize) {
        if !is_measured(&self.config, &self.hosts[index].links[place]) {
            return;
        }
        let seq = self.seq();
        let link = &mut self.hosts[index].links[place];
        let (number, before) = (link.number, link.path.size());
        let wait = link.answer_timeout() * 2;
        let intervals = (link.mtu_check_interval(), self.config.mtu_interval);
        if let Some(aim) = link
            .path
            .poll(now, link.last_answered_ping(), wait, intervals)
        {
            // If the ping is answered and the probe isn't, the probe was too long. If neither is
            // answered, the path is down.
            if link.path.is_repeating() {
                self.outbox.ping(now, link, seq, true);
            }
            self.outbox.probe(link, aim);
        }
        self.on_mtu_change(index, number, before);
    }
}

//! A process's lease: the promises that it has collected, and how long it asks them to be.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

/// The shortest lease. It bounds the time from a dead owner to the next one, and the pause that an owner survives.
pub const LEASE_MIN: Duration = Duration::from_millis(350);
/// A slow network or machine makes a lease no longer than this.
const GROWTH_MAX: Duration = Duration::from_secs(16);
/// The number of requests within a lease, and of round trips that fit into one.
const RENEWALS: u32 = 7;
const ROUND_TRIPS: u32 = 6;
/// A lease that has grown is halved after this long without a need for it.
const CALM: Duration = Duration::from_secs(30);

/// A request for a promise, or the promise, which repeats the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Datagram {
    /// In a promise, the identity of the voter's disk; `None` in a request.
    pub(crate) promised_by: Option<u64>,
    pub(crate) process: u64,
    pub(crate) epoch: u64,
    pub(crate) span: Span,
}

/// When a request has left, by its sender's clock, and how long the promise is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Span {
    pub(crate) asked: Duration,
    pub(crate) length: Duration,
}

impl Span {
    /// Returns when it ends for its holder, whose clock may be slower than the voter's.
    fn end(self) -> Duration {
        self.asked.saturating_add(self.length * 31 / 32)
    }
}

#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Lease {
    /// The length to ask for, its lower limit, and when it was last needed.
    pub(crate) length: Duration,
    least: Duration,
    needed: Duration,
    /// The latest promise of each voter in this epoch, and what a majority has promised.
    promises: VecMap<u32, Span>,
    held: Span,
    /// When to ask again.
    pub(crate) due: Duration,
}

impl Lease {
    pub(crate) fn new() -> Self {
        Self {
            length: LEASE_MIN,
            least: LEASE_MIN,
            needed: Duration::ZERO,
            promises: VecMap::new(),
            held: Span::default(),
            due: Duration::ZERO,
        }
    }

    pub(crate) fn end(&self) -> Duration {
        self.held.end()
    }

    /// Returns true if the lease is likely to last, so that work may begin.
    pub(crate) fn is_steady(&self, now: Duration) -> bool {
        self.held.length == self.length && now + self.length / 2 <= self.end()
    }

    pub(crate) fn set_least(&mut self, least: Duration) {
        let least = least.max(LEASE_MIN);
        if core::mem::replace(&mut self.least, least) != least {
            self.set_length(least);
        }
    }

    /// A voter that restarts only knows the present length, so a shorter one also cuts the promises so far.
    fn set_length(&mut self, length: Duration) {
        self.length = length;
        for span in self.promises.values_mut().chain([&mut self.held]) {
            span.length = span.length.min(length);
        }
    }

    pub(crate) fn grow(&mut self, now: Duration) {
        self.set_length((self.length * 2).min(GROWTH_MAX).max(self.least));
        self.needed = now;
    }

    /// The voters have changed, so promises of before and after don't add up.
    pub(crate) fn on_epoch(&mut self) {
        self.promises.clear();
        self.due = Duration::ZERO;
    }

    /// The process has another number.
    pub(crate) fn reset(&mut self) {
        self.on_epoch();
        self.held = Span::default();
    }

    /// Returns the next request if it is due. `granted` is the longest promise that the voters make.
    pub(crate) fn ask(&mut self, now: Duration, granted: Duration) -> Option<Span> {
        if now < self.due {
            return None;
        }
        let has_room = self.held.asked + self.length / 4 > now;
        if now > self.needed + CALM && has_room && self.length > self.least {
            self.set_length((self.length / 2).max(self.least));
            self.needed = now;
        }
        self.due = now + self.length.min(granted) / RENEWALS;
        Some(Span {
            asked: now,
            length: self.length,
        })
    }

    pub(crate) fn on_promise(
        &mut self,
        now: Duration,
        from: u32,
        mut span: Span,
        voters: &BTreeSet<u32>,
    ) {
        if span.asked > now || !voters.contains(&from) {
            return;
        }
        span.length = span.length.min(self.length);
        let known = self.promises.entry(from).or_insert(span);
        if span.asked > known.asked {
            *known = span;
        }
        let mut spans: Vec<Span> = self.promises.values().copied().collect();
        spans.sort_by_key(|it| Reverse(it.end()));
        let Some(majority) = spans.get(..=voters.len() / 2) else {
            return;
        };
        let common = majority.iter().fold(majority[0], |all, it| Span {
            asked: all.asked.min(it.asked),
            length: all.length.min(it.length),
        });
        if common.end() <= self.end() {
            return;
        }
        assert!(common.length <= self.length, "a lease is longer than asked");
        self.held = common;
        let needed = now.saturating_sub(span.asked) * ROUND_TRIPS;
        // The requests that have waited out one pause count once.
        if span.asked < self.needed {
            return;
        }
        if needed > self.length {
            self.grow(now);
        } else if needed > self.length / 2 {
            self.needed = now;
        }
    }
}

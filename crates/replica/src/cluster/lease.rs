//! The holder's side of a lease: a process asks all voters for grants, and holds a lease until the
//! time that a majority has granted. The length that it asks for adapts to the speed of the
//! network. The voter's side is in `grants`.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::cluster::format::Span;

/// The shortest lease. It bounds the time from a dead owner to the next one, and the pause that an
/// owner survives.
pub const LEASE_MIN: Duration = Duration::from_millis(350);
/// A slow network or machine makes a lease no longer than this.
const GROWTH_MAX: Duration = Duration::from_secs(16);
/// The number of renewal requests within one lease.
const RENEWALS: u32 = 7;
/// A lease is lengthened until this many round trips fit into it.
const ROUND_TRIPS: u32 = 6;
/// A lease that has grown is halved after this long without a slow round trip.
const SHRINK_AFTER: Duration = Duration::from_secs(30);

impl Span {
    /// Returns when the lease ends for its holder. That is 3 % early, because the holder's clock
    /// may be slower than a voter's.
    fn end(self) -> Duration {
        self.asked.saturating_add(self.length * 31 / 32)
    }
}
/// The lease of this process.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Lease {
    /// The length that this process asks for.
    pub(crate) length: Duration,
    /// The lower limit for `length`.
    least: Duration,
    /// When the present `length` was last needed to cover a slow round trip.
    needed: Duration,
    /// The latest grant of each voter in this epoch.
    grants: VecMap<u32, Span>,
    /// The time that a majority of the voters has granted.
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
            grants: VecMap::new(),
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

    /// Sets the length to ask for. A shorter length also cuts the grants so far, because a voter
    /// that restarts only knows the present length.
    fn set_length(&mut self, length: Duration) {
        self.length = length;
        for span in self.grants.values_mut().chain([&mut self.held]) {
            span.length = span.length.min(length);
        }
    }

    /// Doubles the length, because the lease was too short.
    pub(crate) fn grow(&mut self, now: Duration) {
        self.set_length((self.length * 2).min(GROWTH_MAX).max(self.least));
        self.needed = now;
    }

    /// Forgets the grants so far, because the voters have changed. Grants from different epochs
    /// don't add up to a majority.
    pub(crate) fn on_epoch(&mut self) {
        self.grants.clear();
        self.due = Duration::ZERO;
    }

    /// Drops the lease, because the registry has given this process a new number.
    pub(crate) fn reset(&mut self) {
        self.on_epoch();
        self.held = Span::default();
    }

    /// Returns the next request if it is due. `granted` is the longest lease that the voters grant
    /// to this process.
    pub(crate) fn next_request(&mut self, now: Duration, granted: Duration) -> Option<Span> {
        if now < self.due {
            return None;
        }
        let is_fresh = self.held.asked + self.length / 4 > now;
        if now > self.needed + SHRINK_AFTER && is_fresh && self.length > self.least {
            self.set_length((self.length / 2).max(self.least));
            self.needed = now;
        }
        self.due = now + self.length.min(granted) / RENEWALS;
        Some(Span {
            asked: now,
            length: self.length,
        })
    }

    /// Records a voter's grant, and extends the lease if a majority has now granted more.
    pub(crate) fn on_grant(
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
        let known = self.grants.entry(from).or_insert(span);
        if span.asked > known.asked {
            *known = span;
        }
        let mut spans: Vec<Span> = self.grants.values().copied().collect();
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
        // All requests that were delayed by the same pause lengthen the lease only once.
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

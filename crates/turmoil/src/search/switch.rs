//! The power switch of a search. It takes the requests of [`power_cycle`](crate::power_cycle), and
//! decides when each is carried out, and whether it fails.

use std::ops::Range;
use std::time::Duration;

use ringwright_faults::Rng;

use crate::recorder::note;
use crate::system::{PowerRequest, System};
use crate::timeline::Event;

/// How long a healthy switch takes, in milliseconds.
const USUAL_MS: Range<u64> = 10..500;
/// How long a slow switch takes, in milliseconds. It is slower than most callers' timeouts, and
/// than the 5 s by which the second of two nodes delays its fencing.
const SLOW_MS: Range<u64> = 2000..15_000;
/// How long a host stays off, in milliseconds.
const OFF_MS: Range<u64> = 1000..10_000;
/// How many requests in a thousand an unreliable switch delays.
const SLOW_PERMILLE: u32 = 300;
/// How many requests in a thousand an unreliable switch fails.
const FAILING_PERMILLE: u32 = 300;
/// How many failed requests in a thousand switch their host off all the same.
const LOST_ANSWER_PERMILLE: u32 = 300;

/// A request that the switch works on.
#[derive(Debug)]
pub(super) struct Order {
    /// The host's index among the switch's machines.
    pub(super) place: usize,
    /// When the switch acts and answers.
    due: Duration,
    /// For how long the host loses power; `None` if it doesn't.
    pub(super) off_time: Option<Duration>,
    /// True if the caller gets an error.
    fails: bool,
    request: PowerRequest,
}

/// The switch, with an outlet for each host of [`Trial::host`](super::Trial::host).
#[derive(Debug)]
pub(super) struct Switch {
    systems: Vec<System>,
    /// The requests that are under way.
    orders: Vec<Order>,
    /// True once a request was slow or has failed.
    pub(super) has_misbehaved: bool,
    /// The source of all choices.
    rng: Rng,
}

impl Switch {
    pub(super) fn new(systems: Vec<System>, seed: u64) -> Self {
        Self {
            systems,
            orders: Vec::new(),
            has_misbehaved: false,
            rng: Rng::new(seed),
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.orders.is_empty()
    }

    /// Takes the new requests, and returns the orders that are due.
    pub(super) fn take_due(&mut self, now: Duration, is_reliable: bool) -> Vec<Order> {
        for (place, system) in self.systems.iter().enumerate() {
            for request in system.take_power_requests() {
                // Each request has its own source, so that a reliable switch keeps the other times.
                let mut rng = Rng::new(self.rng.bits());
                let [usual, slow, off] = [USUAL_MS, SLOW_MS, OFF_MS]
                    .map(|range| Duration::from_millis(rng.range(range.start, range.end)));
                let [is_slow, fails, loses_answer] =
                    [SLOW_PERMILLE, FAILING_PERMILLE, LOST_ANSWER_PERMILLE]
                        .map(|permille| !is_reliable && rng.chance(permille));
                self.has_misbehaved |= is_slow || fails;
                if is_slow {
                    let (name, seconds) = (&system.name, slow.as_secs_f32());
                    let text = format!("the power switch takes {seconds:.1} s for {name}");
                    note("", Event::Fencing(text));
                }
                self.orders.push(Order {
                    place,
                    due: now + if is_slow { slow } else { usual },
                    off_time: (!fails || loses_answer).then_some(off),
                    fails,
                    request,
                });
            }
        }
        self.orders
            .extract_if(.., |order| order.due <= now)
            .collect()
    }
}

impl Order {
    /// Answers the caller. The host has to be off by now.
    pub(super) fn answer(self, host: &str) {
        let text = match (self.off_time, self.fails) {
            (None, _) => "the power switch fails, and leaves this host on",
            (Some(_), true) => "FENCED, but the power switch reports a failure",
            (Some(_), false) => "FENCED by the power switch",
        };
        note(host, Event::Fencing(text.into()));
        // Dropping the request unconfirmed fails the call.
        if !self.fails {
            self.request.confirm();
        }
    }
}

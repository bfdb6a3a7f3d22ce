//! Pings the hosts of the other members when the token is overdue.
//!
//! A host that answers is up, so at most its process is paused, and the ring waits for it as long as without pings. A host that
//! is silent while another one answers is cut off, switched off, or hangs, which can't be distinguished; its node
//! is suspected. Hosts that never answer, because of a packet filter, are ignored.

use alloc::vec::Vec;
use core::time::Duration;

use super::Output;
use super::context::Context;
use super::pings::Pings;
use super::timers::Timer;
use crate::NodeId;

/// Time between two pings to a silent host while the token is overdue. At 20 % loss in each direction, twenty unanswered pings to a host that is up
/// happen once in 10⁸ times.
const INTERVAL: Duration = Duration::from_millis(5);

/// Time between two pings after which the silence of hosts is measured anew.
const STALL: Duration = Duration::from_millis(50);

/// Maximum number of members that ping each other.
const MEMBERS_MAX: usize = 32;

/// Number of pings on a new ring, a second apart, to learn which hosts answer.
const TRIALS: u32 = 5;
const TRIAL_PAUSE: Duration = Duration::from_secs(1);

impl Context {
    fn pings_members(&self, count: usize) -> bool {
        !self.timing.detection.unreachable.is_zero() && (3..=MEMBERS_MAX).contains(&count)
    }

    /// Pings the hosts of those `nodes` that haven't just answered.
    fn ping(&mut self, nodes: &[NodeId]) {
        self.pings.sent = self.now;
        for &node in nodes {
            if node != self.me && self.pings.is_due(node, self.now) {
                self.output(Output::Ping(node));
            }
        }
    }

    /// Begins to learn which hosts of a new ring answer.
    pub(super) fn ping_new_ring(&mut self) {
        self.pings = Pings::default();
        if self.pings_members(self.installed.members.len()) {
            self.pings.trials = TRIALS;
            self.trial_ping();
        }
    }

    fn trial_ping(&mut self) {
        self.pings.trials -= 1;
        self.ping(&self.installed.members.clone());
    }

    /// The token was here: no pings are needed until it is overdue again, `rest` and some time from now.
    pub(super) fn expect_token(&mut self, rest: Duration) {
        self.pings.began = None;
        if self.pings.trials > 0 && self.now >= self.pings.sent + TRIAL_PAUSE {
            if self.pings.answers.len() + 1 < self.installed.members.len() {
                self.trial_ping();
            } else {
                self.pings.trials = 0;
            }
        }
        if self.pings.answers.is_empty() {
            self.timers.cancel(Timer::Ping);
        } else {
            let usual = rest.max(self.pace.longest());
            self.start(Timer::Ping, usual + self.timing.retransmit() * 2);
        }
    }

    /// Pings the hosts again, until the token returns or `token` has passed. Returns those of `others` that are silent.
    pub(super) fn ping_again(&mut self, others: &[NodeId]) -> Vec<NodeId> {
        if !self.pings_members(others.len() + 1) {
            return Vec::new();
        }
        if self.now.since(self.pings.sent) > STALL {
            // This process was late, so the hosts weren't asked meanwhile.
            self.pings.began = None;
        }
        let began = *self.pings.began.get_or_insert(self.now);
        if began == self.now {
            // If a process was killed, its host refuses this datagram.
            self.multicast_hold_cancel();
        }
        self.ping(others);
        if self.now < began + self.timing.token {
            self.start(Timer::Ping, INTERVAL);
        }
        let period = self.timing.detection.unreachable;
        self.pings.silent(self.now, others, period)
    }
}

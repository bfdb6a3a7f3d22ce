//! Reports of what a member has stored. They go straight to the other members, so that a writer keeps the right to send on the ring,
//! and has its answer after one round trip.
//!
//! A report is true whenever it arrives, unless the disk has failed since. A member only counts it up to the last entry that the ring
//! has delivered there, so it knows the voters and the leases of each entry that it commits.
//!
//! Direct reports may be lost. A member that waits in vain reminds the others, who then report through the ring as well, as they do at
//! the beginning of a term.

use core::time::Duration;

use super::{Phase, Replica};
use crate::following::Following;
use crate::message::{Message, TermMessage};
use crate::output::Output;

/// Time without a commit after which a member with uncommitted entries reminds the others.
const PATIENCE: Duration = Duration::from_millis(200);
/// Time after a reminder in which all reports also go through the ring.
const ORDERED_TIME: Duration = Duration::from_secs(1);

impl Replica {
    /// Handles the bytes of another member's [`Output::SendDirect`]. They may be late, repeated, or out of order.
    pub fn on_direct(&mut self, now: Duration, from: u32, message: &[u8]) {
        let Some(Message::During(term, disk, message)) = Message::from_bytes(message) else {
            return;
        };
        if from == self.config.me || !self.members.contains(&from) {
            return;
        }
        match (&mut self.phase, message) {
            // All members must find the term established at the same point of the order.
            (Phase::Following(it), message) if it.term == term && it.is_established() => {
                let is_report = matches!(message, TermMessage::Stored(_) | TermMessage::Digests(_));
                if is_report && it.note_disk(from, disk) {
                    self.on_term_message(now, (from, disk), message);
                    self.advance(now);
                }
            }
            (_, TermMessage::Stored(_)) => self.on_other_term(from, term),
            _ => {}
        }
    }

    /// Returns true if reports may go past the ring, and nobody has just asked for them in order.
    pub(super) fn may_bypass_ring(&self, now: Duration) -> bool {
        let is_open = |it: &Following| it.is_established() && now >= it.ordered_until;
        self.config.is_direct && matches!(&self.phase, Phase::Following(it) if is_open(it))
    }

    pub(super) fn send_direct(&mut self, message: TermMessage) {
        if let Phase::Following(following) = &self.phase {
            let message = Message::During(following.term, self.disk, message);
            self.outputs
                .push_back(Output::SendDirect(message.to_bytes()));
        }
    }

    /// Reports what is stored. The ring gets one message at a time: the next one covers everything stored meanwhile.
    pub(super) fn report_stored(&mut self, now: Duration) {
        let may_bypass = self.may_bypass_ring(now);
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        let saved = following.saved;
        if !following.is_matched || saved < following.first {
            return;
        }
        let is_direct =
            self.config.is_direct && following.is_established() && saved > following.reported;
        let is_owed = !may_bypass || following.ordered < following.reminded;
        let is_ordered =
            is_owed && saved > following.ordered && following.delivered == following.ordered;
        if is_direct {
            following.reported = saved;
            following.note_stored(self.config.me, saved);
        }
        if is_ordered {
            (following.reported, following.ordered) = (saved, saved);
            self.send_in_term(TermMessage::Stored(saved));
        }
        if is_direct {
            self.send_direct(TermMessage::Stored(saved));
        }
    }

    pub(super) fn on_stored(&mut self, from: u32, index: u64) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if from == self.config.me {
            following.delivered = index;
        } else if self
            .lent
            .get(&from)
            .is_some_and(|it| it.last.index <= index)
        {
            self.lent.remove(&from);
        }
        following.note_stored(from, index);
        following.count(&self.voters, self.tail.end().index);
        if following.is_established() {
            self.failed_attempts = 0;
        }
    }

    /// Forgets a member's reports. Otherwise members that are behind would wait for entries from that member.
    pub(super) fn on_log_lost(&mut self, from: u32) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        following.forget_stored(from);
        // No report is under way: this member's log is only back after a request that comes later in the ring's order.
        if from == self.config.me {
            (following.reported, following.ordered, following.delivered) = (0, 0, 0);
        }
    }

    /// All members report through the ring until they have stored the entries so far, and for a while anyway.
    pub(super) fn on_reminder(&mut self, now: Duration) {
        if let Phase::Following(following) = &mut self.phase {
            following.reminded = self.tail.end().index;
            following.ordered_until = now + ORDERED_TIME;
        }
    }

    /// Notes since when this member waits for reports that no reminder covers.
    pub(super) fn watch_reports(&mut self, now: Duration) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        let (end, committed) = (self.tail.end().index, following.committed);
        let waits = end
            > committed
                .max(following.reminded)
                .max(following.reminder_sent);
        let since = following.waiting.filter(|(_, at)| *at == committed);
        following.waiting = waits.then(|| since.unwrap_or((now, committed)));
    }

    pub(super) fn reminder_timeout(&self) -> Option<Duration> {
        let Phase::Following(following) = &self.phase else {
            return None;
        };
        following.waiting.map(|(since, _)| since + PATIENCE)
    }

    pub(super) fn remind_if_due(&mut self, now: Duration) {
        if self.reminder_timeout().is_some_and(|at| at <= now)
            && let Phase::Following(following) = &mut self.phase
        {
            following.reminder_sent = self.tail.end().index;
            self.send_in_term(TermMessage::Reminder);
        }
    }
}

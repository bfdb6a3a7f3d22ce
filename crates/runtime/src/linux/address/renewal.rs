//! Renews a lease in the packet filter without changing the filter's rules or waiting for another
//! program.
//!
//! A change by netlink is a transaction: it waits for all other transactions, and makes each
//! program that is reading its own rules start again. A packet needs none. So this process sends a
//! packet to the loopback interface, and a rule ([`super::rules`]) restarts the timeout of the
//! lease's entries. Only a process with `CAP_NET_RAW` can send such a packet.

use std::cell::Cell;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use socket2::Socket;

use super::packet::{checksum, loopback_sender};
use super::rules::{RENEWAL_OPERATION, RENEWAL_PROTOCOL};

/// The number of timeouts for which there are rules. For the shortest lease, they cover lease
/// acknowledgements that are between 0 and a third of a second old.
const COUNT: u32 = 20;

/// The least difference between two timeouts, in milliseconds. A renewal ends a lease early by up
/// to one difference.
const STEP_MIN: u32 = 20;

/// The timeouts for which the packet filter has rules: evenly spaced, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timeouts {
    /// The longest timeout, as a multiple of `step`.
    longest: u32,
    /// The difference between two timeouts.
    step: u32,
}

/// Converts a time to milliseconds, capped so that sums can't overflow.
fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis())
        .unwrap_or(u32::MAX)
        .min(u32::MAX / 2)
}

impl Timeouts {
    /// Returns the timeouts for a lease that has this much time left. Most are shorter than `left`,
    /// because later renewals may rest on older acknowledgements.
    pub(super) fn for_remaining_time(left: Duration) -> Self {
        let left = millis(left);
        // A step is at most a sixty-fourth of a long lease.
        let step = STEP_MIN << (left / 64 / STEP_MIN).max(1).ilog2();
        let longest = (left / step + 2).max(COUNT);
        Self { longest, step }
    }

    /// Returns all timeouts, as packets and rules have them.
    pub(super) fn all(self) -> Vec<[u8; 4]> {
        let multiples = self.longest + 1 - COUNT..=self.longest;
        multiples
            .map(|multiple| (multiple * self.step).to_be_bytes())
            .collect()
    }

    /// Returns the longest timeout that doesn't exceed `left`.
    pub(super) fn longest_within(self, left: Duration) -> Option<Duration> {
        let multiple = (millis(left) / self.step).min(self.longest);
        (multiple + COUNT > self.longest)
            .then(|| Duration::from_millis((multiple * self.step).into()))
    }

    /// Returns true if a timeout is less than a step shorter than `left`.
    pub(super) fn is_close_fit(self, left: Duration) -> bool {
        self.longest_within(left)
            .is_some_and(|timeout| millis(left) - millis(timeout) < self.step)
    }
}

/// Returns the frames that give a lease this timeout: a frame for each table that has the address.
fn frames(ip: IpAddr, timeout: Duration) -> Vec<Vec<u8>> {
    let timeout = millis(timeout).to_be_bytes();
    // The loopback interface's MAC is all zeros.
    let frame =
        |kind: u16, parts: &[&[u8]]| [&[0; 12][..], &kind.to_be_bytes(), &parts.concat()].concat();
    match ip {
        IpAddr::V4(ip) => {
            let (from, to) = (ip.octets(), Ipv4Addr::LOCALHOST.octets());
            let start = [0x45, 0, 0, 24, 0, 0, 0, 0, 1, RENEWAL_PROTOCOL];
            let sum = checksum(&[&start[..], &from, &to].concat()).to_be_bytes();
            let ethernet_and_ipv4 = [0, 1, 8, 0, 6, 4];
            vec![
                frame(0x0800, &[&start, &sum, &from, &to, &timeout]),
                frame(
                    0x0806,
                    &[
                        &ethernet_and_ipv4,
                        &RENEWAL_OPERATION,
                        &[0; 6],
                        &from,
                        &[0; 6],
                        &timeout,
                    ],
                ),
            ]
        }
        IpAddr::V6(ip) => {
            let start = [0x60, 0, 0, 0, 0, 4, RENEWAL_PROTOCOL, 1];
            vec![frame(
                0x86dd,
                &[
                    &start,
                    &ip.octets(),
                    &Ipv6Addr::LOCALHOST.octets(),
                    &timeout,
                ],
            )]
        }
    }
}

/// Sends the packets that give a lease this timeout. The kernel usually handles them before this
/// returns, but doesn't say so.
pub(super) fn send(ip: IpAddr, timeout: Duration) -> io::Result<()> {
    thread_local! {
        /// The socket is kept open, so that leases are renewed when the process can open no more
        /// files.
        static SOCKET: Cell<Option<Socket>> = const { Cell::new(None) };
    }
    let socket = SOCKET.take().map_or_else(loopback_sender, Ok)?;
    let sent = frames(ip, timeout)
        .iter()
        .try_for_each(|frame| socket.send(frame).map(drop));
    SOCKET.set(Some(socket));
    sent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_never_exceeds_the_lease_and_always_has_a_rule() {
        for around in [0, 15, 440, 2_600, 8_900, 600_000, u64::MAX].map(Duration::from_millis) {
            let timeouts = Timeouts::for_remaining_time(around);
            for left in (0..12_000)
                .step_by(7)
                .map(Duration::from_millis)
                .chain([around])
            {
                if let Some(timeout) = timeouts.longest_within(left) {
                    assert!(!timeout.is_zero() && timeout <= left, "{around:?} {left:?}");
                    assert!(timeouts.all().contains(&millis(timeout).to_be_bytes()));
                }
            }
        }
    }

    #[test]
    fn the_timeouts_of_a_brief_lease_fit_fresh_and_late_acknowledgements() {
        let timeouts = Timeouts::for_remaining_time(Duration::from_millis(440));
        let fit =
            [99, 100, 440, 499, 500].map(|left| timeouts.is_close_fit(Duration::from_millis(left)));
        assert_eq!(fit, [false, true, true, true, false]);
    }
}

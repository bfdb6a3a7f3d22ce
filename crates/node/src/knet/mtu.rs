//! Path MTU discovery. Each link sends probes of different lengths and waits for their replies, so
//! that knet knows how large its fragments may be. It doesn't rely on ICMP.

use core::time::Duration;

use ringwright_totem::Instant;
use ringwright_totem::tuning::{LOSSES_IN_A_ROW, SETUP_INTERVAL};

use crate::knet::crypto::Suite;
use crate::knet::packet::PING_LEN;

/// Length of IP packets that every path is assumed to carry, in bytes.
const SIZE_MIN: u16 = 576;
/// The length of the IPv4 and UDP headers together, in bytes.
const HEADERS_V4: usize = 28;
/// The length of the IPv6 and UDP headers together, in bytes.
const HEADERS_V6: usize = 48;
/// Length of datagrams that fit every path, with the longest headers that libknet allows for.
const DATAGRAM_MIN: usize = 508;
/// Common MTUs, tried first. Between them, the search bisects.
const COMMON: [u16; 7] = [9000, 1500, 1492, 1450, 1420, 1400, 1280];
/// The search ends when it could gain at most this many bytes: a block of AES, by which encrypted
/// probes differ.
const PRECISION: u16 = 16;

/// Returns how many bytes of a message fit into a packet on a path that carries IP packets of
/// `size` bytes: what `corosync-cfgtool -n` calls the MTU.
pub(crate) fn payload_max(suite: Suite, is_v6: bool, size: u16) -> u16 {
    let headers = if is_v6 { HEADERS_V6 } else { HEADERS_V4 };
    payload_of(suite, usize::from(size) - headers)
}

/// Returns how many bytes of a message always fit.
pub(crate) fn payload_min(suite: Suite) -> u16 {
    payload_of(suite, DATAGRAM_MIN)
}

/// Returns how many bytes of a message fit into a datagram of this length. Like libknet, this
/// allows for the longest header and not only for the header of data. Relayed packets need the
/// difference.
fn payload_of(suite: Suite, datagram: usize) -> u16 {
    let payload = suite.packet_max(datagram).saturating_sub(PING_LEN);
    u16::try_from(payload).expect("less than a datagram")
}

/// Returns the length of the longest packet, before encryption, whose IP packet has at most `size`
/// bytes, and the length that the IP packet then has.
pub(crate) fn probe_len(suite: Suite, is_v6: bool, size: u16) -> (usize, u16) {
    let headers = if is_v6 { HEADERS_V6 } else { HEADERS_V4 };
    let packet = suite.packet_max(usize::from(size) - headers);
    let size = u16::try_from(suite.datagram_len(packet) + headers);
    (packet, size.expect("at most the size tried"))
}

/// The search for one path's MTU.
#[derive(Clone, Debug)]
pub(crate) struct Discovery {
    /// The length of the longest IP packet that has arrived, in bytes.
    good: u16,
    /// The length of the shortest IP packet that has not arrived in the present search.
    bad: Option<u16>,
    /// The length of the longest IP packet that our own kernel sends on the path.
    limit: u16,
    /// True while longer packets are tried, false while the known size is only checked from time to
    /// time.
    searching: bool,
    /// The probe that waits for its reply.
    trial: Option<PendingProbe>,
    /// When the next search for a larger MTU starts.
    next_search: Instant,
    /// When the next probe is due.
    next_trial: Instant,
}

/// A probe size that is being tried.
#[derive(Clone, Copy, Debug)]
struct PendingProbe {
    /// The length of IP packet that is being tested, in bytes.
    aim: u16,
    /// The probe's actual size, since encryption works on blocks.
    size: u16,
    /// How many probes of this size have been sent.
    attempts: u8,
    /// When the first probe of this size left.
    since: Instant,
}

impl Discovery {
    /// Starts a search at `now`.
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            good: SIZE_MIN,
            bad: None,
            limit: u16::MAX,
            searching: true,
            trial: None,
            next_search: now,
            next_trial: now,
        }
    }

    /// Returns the length of IP packets that the path carries.
    pub(crate) fn size(&self) -> u16 {
        self.good
    }

    /// Returns when to call [`Self::poll`] next.
    pub(crate) fn deadline(&self) -> Instant {
        self.next_trial
    }

    /// Returns the size to try, if a probe is due.
    ///
    /// `wait` is the time that a reply may take. `check` is the time between checks of the known
    /// size, and `interval` the time between searches. `answered` is when the newest answered ping
    /// was sent.
    pub(crate) fn poll(
        &mut self,
        now: Instant,
        answered: Instant,
        wait: Duration,
        (check, interval): (Duration, Duration),
    ) -> Option<u16> {
        if now < self.next_trial {
            return None;
        }
        if let Some(trial) = &mut self.trial {
            if trial.attempts < LOSSES_IN_A_ROW {
                trial.attempts += 1;
                // A size that got through before is more likely late than lost.
                let doublings = if trial.aim <= self.good {
                    trial.attempts - 1
                } else {
                    0
                };
                self.next_trial = now + wait.max(SETUP_INTERVAL) * (1 << doublings);
                return Some(trial.aim);
            }
            // No ping has been answered either, so the loss says nothing about the size.
            if answered <= trial.since {
                self.next_trial = now + wait.max(SETUP_INTERVAL) * 4;
                return Some(trial.aim);
            }
            let aim = trial.aim;
            self.on_probe_lost(aim);
        } else if !self.searching && now >= self.next_search {
            self.searching = true;
            self.bad = None;
        }
        let aim = if self.searching {
            self.next_size()
        } else {
            Some(self.good)
        };
        let Some(aim) = aim else {
            self.searching = false;
            self.next_search = now + interval;
            self.next_trial = now + check.min(interval);
            return None;
        };
        self.trial = Some(PendingProbe {
            aim,
            size: 0,
            attempts: 1,
            since: now,
        });
        self.next_trial = now + wait.max(SETUP_INTERVAL);
        Some(aim)
    }

    /// Returns true if a size goes unanswered, so that a ping should tell whether the node answers
    /// at all.
    pub(crate) fn is_repeating(&self) -> bool {
        self.trial.is_some_and(|trial| trial.attempts > 1)
    }

    /// Records the size of the probe that was sent.
    pub(crate) fn on_probe_sent(&mut self, size: u16) {
        if let Some(trial) = &mut self.trial {
            trial.size = size;
        }
    }

    /// Records that a size got no reply, and so is too long.
    fn on_probe_lost(&mut self, size: u16) {
        self.trial = None;
        self.bad = Some(size);
        self.searching = true;
        // This size got through before, so the path has changed. The search starts again from the
        // minimum.
        if size <= self.good {
            self.good = SIZE_MIN;
        }
    }

    /// Returns the next size to try.
    fn next_size(&self) -> Option<u16> {
        // The first probe is as long as the kernel allows. On most paths it arrives, and the search
        // ends with that one probe.
        let Some(bad) = self.bad else {
            return (self.limit > self.good).then_some(self.limit);
        };
        if bad.saturating_sub(self.good) <= PRECISION {
            return None;
        }
        let common = COMMON
            .into_iter()
            .find(|&size| size < bad && size > self.good);
        Some(common.unwrap_or_else(|| self.good.midpoint(bad)))
    }

    /// Handles the reply to a probe. Returns false if it matches no pending probe.
    pub(crate) fn on_reply(&mut self, now: Instant, size: u16, check: Duration) -> bool {
        let Some(trial) = self.trial.take_if(|trial| trial.size == size) else {
            return false;
        };
        self.good = self.good.max(trial.aim);
        self.next_trial = if self.searching {
            now
        } else {
            self.next_search.min(now + check)
        };
        true
    }

    /// Records that our own kernel sends no packets longer than `size` on the path, and searches
    /// again.
    pub(crate) fn on_local_limit(&mut self, now: Instant, size: u16) {
        self.limit = size.max(SIZE_MIN);
        self.good = self.good.min(self.limit);
        self.trial = None;
        self.bad = None;
        self.searching = true;
        self.next_trial = now;
    }
}

#[cfg(test)]
mod tests {
    use ringwright_totem::tuning::MTU_CHECK_INTERVAL;

    use super::*;
    use crate::knet::crypto::{Cipher, Hash};

    #[test]
    fn payload_sizes_match_corosync() {
        let suite = |cipher, hash| Suite::new(cipher, hash).unwrap();
        let rows = [
            (Suite::CLEAR, 1446, 1426, 482),
            (suite(Cipher::None, Hash::Sha256), 1414, 1394, 450),
            (suite(Cipher::None, Hash::Sha512), 1382, 1362, 418),
            (suite(Cipher::Aes128, Hash::Md5), 1413, 1381, 437),
            (suite(Cipher::Aes192, Hash::Sha1), 1397, 1381, 437),
            (Suite::SECAUTH, 1397, 1365, 421),
            (suite(Cipher::Aes256, Hash::Sha384), 1381, 1349, 405),
            (suite(Cipher::Aes256, Hash::Sha512), 1365, 1333, 389),
        ];
        for (suite, v4, v6, least) in rows {
            let sizes = [
                payload_max(suite, false, 1500),
                payload_max(suite, true, 1500),
                payload_min(suite),
            ];
            assert_eq!(sizes, [v4, v6, least], "{suite:?}");
        }
    }

    /// Runs path MTU discovery to its end, and returns the time. The path drops packets longer than
    /// `carries` bytes, and the local host refuses to send packets longer than `host_mtu` bytes.
    fn search(
        path: &mut Discovery,
        start: Instant,
        carries: u16,
        host_mtu: Option<u16>,
    ) -> Duration {
        let (mut now, wait) = (start, Duration::from_millis(1));
        loop {
            let aim = path.poll(
                now,
                now,
                wait,
                (MTU_CHECK_INTERVAL, Duration::from_secs(30)),
            );
            match (aim, host_mtu) {
                (Some(aim), Some(mtu)) if aim > mtu => path.on_local_limit(now, mtu),
                (Some(aim), _) => {
                    path.on_probe_sent(aim);
                    assert!(aim > carries || path.on_reply(now, aim, MTU_CHECK_INTERVAL));
                }
                (None, _) if !path.searching && path.trial.is_none() => return now - start,
                (None, _) => {}
            }
            now = now.max(path.deadline());
        }
    }

    #[test]
    fn any_mtu_is_found_within_three_seconds() {
        for carries in [576, 700, 1280, 1399, 1400, 1431, 1492, 1500, 9000, 65_535] {
            let mut path = Discovery::new(Instant::ZERO);
            let took = search(&mut path, Instant::ZERO, carries, Some(carries.max(1500)));
            let found = path.size();
            assert!(
                found <= carries && carries - found <= PRECISION,
                "{found} of {carries}"
            );
            assert!(took <= Duration::from_secs(3), "{took:?} for {carries}");
        }
    }

    #[test]
    fn the_next_check_notices_a_smaller_mtu() {
        let mut path = Discovery::new(Instant::ZERO);
        search(&mut path, Instant::ZERO, 1500, Some(1500));
        assert_eq!(path.size(), 1500);
        let next = path.deadline();
        assert!(next <= Instant::ZERO + Duration::from_secs(3));
        let aim = path.poll(
            next,
            next,
            Duration::ZERO,
            (MTU_CHECK_INTERVAL, Duration::from_secs(30)),
        );
        assert_eq!(aim, Some(1500));
        search(&mut path, next, 1400, Some(1500));
        assert_eq!(path.size(), 1400);
    }
}

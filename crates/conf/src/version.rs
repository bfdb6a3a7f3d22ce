//! Version numbers of corosync, and the versions at which its behaviour changed.
//!
//! Diagnostics and lint rules use them to report only what applies to the version that a cluster
//! runs.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// A version of corosync, such as 2.4.3; omitted parts are 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CorosyncVersion(pub [u16; 3]);

impl CorosyncVersion {
    /// The oldest supported version.
    pub(crate) const FIRST: Self = Self([2, 0, 0]);
    /// The first version that uses a local loop when its interface is gone, instead of binding to
    /// 127.0.0.1.
    pub(crate) const LOCAL_LOOP: Self = Self([2, 4, 5]);
    /// The first version with knet and a mandatory nodelist, and without redundant rings and
    /// encryption for udpu and udp.
    pub(crate) const KNET: Self = Self([3, 0, 0]);

    /// The first version whose libknet refuses ping timeouts below
    /// [`PING_TIMEOUT_MIN`](Self::PING_TIMEOUT_MIN).
    pub(crate) const PING_TIMEOUT_LIMITED: Self = Self([3, 1, 8]);
    /// The shortest ping timeout that libknet accepts since
    /// [`PING_TIMEOUT_LIMITED`](Self::PING_TIMEOUT_LIMITED).
    pub(crate) const PING_TIMEOUT_MIN: Duration = Duration::from_millis(200);
    /// The first version after 3.1.10. Unless it is built with special options, it supports only
    /// knet with encryption.
    pub(crate) const ENCRYPTION_REQUIRED: Self = Self([3, 1, 11]);

    /// Returns the default token timeout for this number of nodes, in milliseconds.
    ///
    /// Source: measured with three nodes: 1000 in 2.3.3, 1650 in 2.4.3, 3650 in 3.1.7. The
    /// default of `token` rose with 3.1.
    #[must_use]
    pub fn token_default_ms(self, nodes: usize) -> u64 {
        let base = if self < Self([3, 1, 0]) { 1000 } else { 3000 };
        let each = if self < Self([2, 4, 0]) { 0 } else { 650 };
        base + each * nodes.saturating_sub(2) as u64
    }
}

impl FromStr for CorosyncVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = [0; 3];
        let mut places = parts.iter_mut();
        for part in text.split('.') {
            let number = part
                .parse()
                .ok()
                .filter(|_| part.bytes().all(|b| b.is_ascii_digit()));
            let place = places.next();
            let (Some(place), Some(number)) = (place, number) else {
                return Err("a corosync version has two or three numbers, such as 2.4.3".into());
            };
            *place = number;
        }
        if parts[0] < 2 {
            return Err("only corosync 2 and later are supported".into());
        }
        Ok(Self(parts))
    }
}

impl fmt::Display for CorosyncVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

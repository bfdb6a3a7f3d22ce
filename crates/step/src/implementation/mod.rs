//! The cluster software that a simulated machine runs: ringwright, or a model of one version of
//! corosync.
//!
//! All of them use ringwright's protocol code. The models add corosync's defaults and those of its
//! behaviours that can split a cluster, as measured with corosync 2.3.3, 2.4.3 and 3.1.7 on hosts
//! in network namespaces. They exist for comparison only, and aren't part of the daemon.

mod interface_poll;
mod libknet;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use ringwright_conf::CorosyncVersion;
use ringwright_totem::quorum::TwoNode;
use ringwright_totem::ring::timing::TimingKeys;
use serde::{Deserialize, Serialize};

use crate::Rng;

pub use interface_poll::{InterfacePoll, PollOutcome};
pub(crate) use libknet::Libknet;

/// The cluster software of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Implementation {
    /// corosync 2.3.3.
    Corosync2_3_3,
    /// corosync 2.4.3.
    Corosync2_4_3,
    /// corosync 3.1.7.
    Corosync3_1_7,
    /// This project.
    Ringwright,
}

impl Implementation {
    /// All implementations, oldest first.
    pub const ALL: [Self; 4] = [
        Self::Corosync2_3_3,
        Self::Corosync2_4_3,
        Self::Corosync3_1_7,
        Self::Ringwright,
    ];
    /// The versions of corosync.
    pub const COROSYNC: [Self; 3] = [
        Self::Corosync2_3_3,
        Self::Corosync2_4_3,
        Self::Corosync3_1_7,
    ];
    /// The versions of corosync that fall back to 127.0.0.1.
    pub const COROSYNC_2: [Self; 2] = [Self::Corosync2_3_3, Self::Corosync2_4_3];

    /// Returns the name used in `--as`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Corosync2_3_3 => "2.3.3",
            Self::Corosync2_4_3 => "2.4.3",
            Self::Corosync3_1_7 => "3.1.7",
            Self::Ringwright => "ringwright",
        }
    }

    /// Returns the version of corosync; `None` for ringwright.
    #[must_use]
    pub fn version(self) -> Option<CorosyncVersion> {
        self.as_str().parse().ok()
    }

    /// Returns true if a daemon whose interface is gone closes its socket and listens on 127.0.0.1.
    #[must_use]
    pub fn falls_back_to_loopback(self) -> bool {
        Self::COROSYNC_2.contains(&self)
    }

    /// Returns true if it supports the transport knet.
    pub(crate) fn has_knet(self) -> bool {
        matches!(self, Self::Ringwright | Self::Corosync3_1_7)
    }

    /// Returns true if datagrams from addresses outside the nodelist are dropped.
    #[must_use]
    pub fn blocks_unlisted(self) -> bool {
        !Self::COROSYNC_2.contains(&self)
    }

    /// Returns the full name: `corosync-2.4.3`.
    #[must_use]
    pub fn name(self) -> String {
        match self {
            Self::Ringwright => "ringwright".to_owned(),
            version => format!("corosync-{version}"),
        }
    }

    /// Returns true if a daemon asks its kernel to report refused datagrams.
    #[must_use]
    pub fn hears_refusals(self) -> bool {
        self == Self::Ringwright
    }

    /// Returns the meaning that this implementation gives to `two_node: 1`. Only ringwright honours
    /// the variant `written` in the file.
    #[must_use]
    pub fn two_node(self, written: TwoNode) -> TwoNode {
        match self {
            Self::Ringwright => written,
            _ => TwoNode::Corosync,
        }
    }

    /// Returns the timing keys with this implementation's defaults: a token of 1000 ms in 2.3.3,
    /// plus 650 ms for each node beyond two in 2.4.3, and 3000 ms plus the same since 3.1.
    #[must_use]
    pub fn timing_keys(self, written: &TimingKeys) -> TimingKeys {
        let mut keys = written.clone();
        if Self::COROSYNC_2.contains(&self) {
            keys.token = keys.token.filter(|&token| token != 0).or(Some(1000));
        }
        if self == Self::Corosync2_3_3 {
            keys.token_coefficient = Some(0);
        }
        keys
    }

    /// Returns the delay between the start of a daemon and its search for its own address. corosync
    /// loads its services first: in measurements, it found an address that appeared 0.1 s late in
    /// 12 of 12 trials, and one that appeared 0.3 s late in none of 8.
    #[must_use]
    pub fn startup_delay(self, rng: &mut Rng) -> Duration {
        match self {
            Self::Ringwright => Duration::ZERO,
            _ => Duration::from_millis(100) + rng.duration(Duration::from_millis(200)),
        }
    }
}

impl fmt::Display for Implementation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The name is not one of [`Implementation::ALL`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown implementation `{0}`: must be one of {known}", known = Implementation::ALL.map(Implementation::name).join(", "))]
pub struct UnknownImplementation(pub String);

impl FromStr for Implementation {
    type Err = UnknownImplementation;

    fn from_str(text: &str) -> Result<Self, UnknownImplementation> {
        let found = Self::ALL
            .into_iter()
            .find(|it| it.name() == text || it.as_str() == text);
        found.ok_or_else(|| UnknownImplementation(text.into()))
    }
}

impl From<Implementation> for String {
    fn from(implementation: Implementation) -> Self {
        implementation.as_str().into()
    }
}

impl TryFrom<String> for Implementation {
    type Error = UnknownImplementation;

    fn try_from(text: String) -> Result<Self, UnknownImplementation> {
        text.parse()
    }
}

//! Decides which version of corosync a corosync.conf is for. The default of `token` depends on it,
//! and so does every time that `ringwright bench` predicts.

use std::fmt;
use std::time::Duration;

use ringwright_conf::{Config, CorosyncVersion, Transport};
use ringwright_step::Implementation;
use ringwright_step::convergence::{TotemCluster, TotemError};

/// One version for each set of defaults, the most common first.
const USUAL: [[u16; 3]; 4] = [[3, 1, 7], [3, 0, 0], [2, 4, 3], [2, 3, 3]];
/// Token timeouts that differ by less than this are the same, because logs round their threshold.
const ROUNDING: Duration = Duration::from_millis(3);

/// What is known about the version, apart from the file.
#[derive(Clone, Copy, Debug, Default)]
pub struct VersionHints {
    /// The value of `--corosync`.
    pub option: Option<CorosyncVersion>,
    /// The version that corosync has logged at its start.
    pub logged: Option<CorosyncVersion>,
    /// The token timeout with which the logs were written.
    pub token_timeout: Option<Duration>,
}

/// A version of corosync, and the reason for choosing it.
#[derive(Clone, Copy, Debug)]
pub struct Release {
    /// The version.
    pub version: CorosyncVersion,
    /// The reason, as words that follow the version.
    reason: &'static str,
}

impl Release {
    /// Chooses the version for a file: by the option, else by the logs, else the newest version
    /// that starts with the file.
    pub(super) fn choose(text: &str, config: &Config, hints: VersionHints) -> Self {
        let release = |version, reason| Self { version, reason };
        if let Some(version) = hints.option {
            return release(version, "as --corosync says");
        }
        let is_knet = config.totem.transport == Transport::Knet;
        // The file of a corosync 3.0 with udpu looks like the far more common file of corosync 2.
        let usual = USUAL.map(CorosyncVersion).into_iter();
        let usual = usual.filter(|version| is_knet || version.0[..2] != [3, 0]);
        let is_possible = |version: &CorosyncVersion| {
            hints
                .logged
                .is_none_or(|logged| logged.0[0] == version.0[0])
        };
        let logged = hints.logged.map(|it| release(it, "as the logs say"));
        let fitting = usual
            .filter(is_possible)
            .map(|version| release(version, "whose default `token` fits the logs"));
        let fits = |release: &Self| {
            hints.token_timeout.is_some_and(|logged| {
                let cluster = release.cluster(text, config);
                cluster.is_ok_and(|it| it.settings().timing.token().abs_diff(logged) < ROUNDING)
            })
        };
        let found = logged.into_iter().chain(fitting).find(fits).or(logged);
        found.unwrap_or_else(|| {
            let starts = |model| TotemCluster::new(text, model).is_ok();
            if !starts(Implementation::Corosync3_1_7) && starts(Implementation::Corosync2_4_3) {
                release(CorosyncVersion(USUAL[2]), "because 3.1.7 refuses the file")
            } else {
                release(CorosyncVersion(USUAL[0]), "unless you pass --corosync")
            }
        })
    }

    /// Returns the model that is closest to this version.
    pub fn model(self) -> Implementation {
        match self.version.0 {
            [2, ..4, _] => Implementation::Corosync2_3_3,
            [2, ..] => Implementation::Corosync2_4_3,
            _ => Implementation::Corosync3_1_7,
        }
    }

    /// Returns the default of `token` in ms.
    pub(super) fn token_default(self) -> u32 {
        u32::try_from(self.version.token_default_ms(0)).expect("a few seconds")
    }

    /// Returns the default of `token_coefficient` in ms, which is what a third node adds.
    pub(super) fn coefficient_default(self) -> u32 {
        let of_three = u32::try_from(self.version.token_default_ms(3)).expect("a few seconds");
        of_three - self.token_default()
    }

    /// Returns the cluster of this version, for a file with this `text` and the settings `config`.
    pub(super) fn cluster(self, text: &str, config: &Config) -> Result<TotemCluster, TotemError> {
        // The parser has the defaults of 3.1.7. Any key in `text` overrides these lines.
        let mut defaults = TotemCluster::with_key("", "token", self.token_default());
        if self.version.0[0] == 2 && config.cmap.get("totem.transport").is_none() {
            defaults = TotemCluster::with_key(&defaults, "transport", Transport::Udp);
        }
        TotemCluster::new(&(defaults + text), self.model())
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "corosync {} is assumed, {}", self.version, self.reason)
    }
}

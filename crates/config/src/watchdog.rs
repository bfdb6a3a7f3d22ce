//! The host's watchdog: `resources.watchdog_device` and `resources.watchdog_timeout`.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::Config;

/// The timeouts that corosync accepts, and the one that it uses instead of others, in seconds.
pub(crate) const TIMEOUTS: RangeInclusive<u32> = 2..=120;
const DEFAULT: u32 = 6;

impl Config {
    /// Returns the path of the watchdog device, and the time from its last feeding to the reset: 2 to 120 s, by default 6 s. `None` if
    /// the path is missing, empty or `off`. Source: corosync.conf(5).
    #[must_use]
    pub fn watchdog(&self) -> Option<(&str, Duration)> {
        let device = self
            .cmap
            .text("resources.watchdog_device")
            .filter(|it| !matches!(*it, "" | "off"))?;
        let seconds = self
            .cmap
            .u32("resources.watchdog_timeout")
            .filter(|it| TIMEOUTS.contains(it));
        Some((
            device,
            Duration::from_secs(seconds.unwrap_or(DEFAULT).into()),
        ))
    }
}

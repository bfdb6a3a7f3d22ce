//! The settings of the hardware watchdog: `resources.watchdog_device` and
//! `resources.watchdog_timeout`.
//!
//! The daemon feeds this device regularly, so that the host is reset if the daemon hangs.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::Config;

/// The watchdog timeouts that corosync accepts, in seconds.
pub(crate) const TIMEOUT_RANGE_S: RangeInclusive<u32> = 2..=120;
/// The timeout that is used if the key is missing or out of range, in seconds.
const TIMEOUT_DEFAULT_S: u32 = 6;

impl Config {
    /// Returns the path of the watchdog device, and the time from its last feeding to the reset: 2
    /// to 120 s, by default 6 s. `None` if the path is missing, empty or `off`. Source:
    /// corosync.conf(5).
    #[must_use]
    pub fn watchdog(&self) -> Option<(&str, Duration)> {
        let device = self
            .cmap
            .text("resources.watchdog_device")
            .filter(|it| !matches!(*it, "" | "off"))?;
        let seconds = self
            .cmap
            .u32("resources.watchdog_timeout")
            .filter(|it| TIMEOUT_RANGE_S.contains(it));
        Some((
            device,
            Duration::from_secs(seconds.unwrap_or(TIMEOUT_DEFAULT_S).into()),
        ))
    }
}

//! The CPU scheduling that the daemon requests from the kernel: `system.sched_rr` and
//! `system.priority`.
//!
//! A node that waits too long for the CPU holds up the token and is taken for failed, so the
//! default is real-time scheduling.

use crate::Cmap;

/// The highest and lowest priority as nice values.
const NICE: (i64, i64) = (-20, 19);

/// Scheduling policy of the daemon. Source: corosync.conf(5), and corosync 3.1.7 for rejected
/// values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduling {
    /// `sched_rr: yes`, the default: real-time scheduling, ahead of all ordinary processes, or nice
    /// value -20 if that is not permitted.
    RealTime,
    /// `sched_rr: no`: the nice value from `priority`, -20 (`max`) to 19 (`min`). Without
    /// `priority`, the nice value is not changed.
    Nice(Option<i8>),
}

impl Scheduling {
    pub(crate) fn read(cmap: &Cmap) -> Self {
        if cmap.text("system.sched_rr") == Some("no") {
            Self::Nice(cmap.text("system.priority").and_then(nice))
        } else {
            Self::RealTime
        }
    }
}

/// Returns the nice value for `system.priority`, clamped to the kernel's limits.
pub(crate) fn nice(priority: &str) -> Option<i8> {
    let value = match priority {
        "max" => NICE.0,
        "min" => NICE.1,
        number => number.parse::<i32>().ok()?.into(),
    };
    i8::try_from(value.clamp(NICE.0, NICE.1)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn priorities_are_words_or_numbers() {
        let table = [
            ("max", Some(-20)),
            ("min", Some(19)),
            ("-7", Some(-7)),
            ("+5", Some(5)),
            ("99", Some(19)),
            ("MAX", None),
            ("5x", None),
            ("0x5", None),
            ("99999999999", None),
        ];
        for (priority, expected) in table {
            assert_eq!(nice(priority), expected, "{priority}");
        }
    }
}

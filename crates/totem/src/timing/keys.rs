//! The table of the corosync.conf keys for the ring's timing, with each key's name, default and
//! field.
//!
//! To change a default timeout, change it here. The parser of corosync.conf and cmap's
//! `runtime.config.totem` keys both read this table.

use core::fmt;
use core::time::Duration;

use super::{Timing, TimingKeys};

/// The default of a key that is not configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyDefault {
    /// This number, in milliseconds for a time.
    Number(u32),
    /// `yes` or `no`.
    Flag(bool),
    /// Derived from the token timeout.
    Derived,
}

impl fmt::Display for KeyDefault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Flag(true) => f.write_str("yes"),
            Self::Flag(false) => f.write_str("no"),
            Self::Derived => f.write_str("derived from the token timeout"),
        }
    }
}

/// The field of a key in [`TimingKeys`].
#[derive(Clone, Copy, Debug)]
pub enum Field {
    /// A number.
    Number(fn(&mut TimingKeys) -> &mut Option<u32>),
    /// `yes` or `no`.
    Flag(fn(&mut TimingKeys) -> &mut Option<bool>),
}

/// A key of the section `totem`.
#[derive(Clone, Copy, Debug)]
pub struct TimingKey {
    /// The name, such as `token_retransmit`.
    pub name: &'static str,
    /// The default.
    pub default: KeyDefault,
    /// True if 0 is a valid value, which disables something; otherwise 0 means the default.
    pub zero_is_valid: bool,
    /// The field of [`TimingKeys`] that holds it.
    pub field: Field,
    /// Returns the effective value, as cmap shows it in `runtime.config.totem`. `None` for keys
    /// that only affect other keys.
    pub in_force: Option<fn(&Timing) -> u32>,
}

const fn number(
    name: &'static str,
    default: KeyDefault,
    field: fn(&mut TimingKeys) -> &mut Option<u32>,
    in_force: Option<fn(&Timing) -> u32>,
) -> TimingKey {
    TimingKey {
        name,
        default,
        zero_is_valid: false,
        field: Field::Number(field),
        in_force,
    }
}

const fn flag(
    name: &'static str,
    default: KeyDefault,
    field: fn(&mut TimingKeys) -> &mut Option<bool>,
    in_force: Option<fn(&Timing) -> u32>,
) -> TimingKey {
    TimingKey {
        name,
        default,
        zero_is_valid: false,
        field: Field::Flag(field),
        in_force,
    }
}

impl TimingKey {
    const fn zero_is_valid(self) -> Self {
        Self {
            zero_is_valid: true,
            ..self
        }
    }
}

fn ms(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

/// All timers and constants of the ring. Source: corosync.conf(5).
pub const TIMING_KEYS: &[TimingKey] = &[
    number(
        "token",
        KeyDefault::Number(3000),
        |k| &mut k.token,
        Some(|t| ms(t.token)),
    ),
    number(
        "token_coefficient",
        KeyDefault::Number(650),
        |k| &mut k.token_coefficient,
        None,
    )
    .zero_is_valid(),
    number(
        "token_warning",
        KeyDefault::Number(75),
        |k| &mut k.token_warning,
        Some(|t| t.token_warning),
    )
    .zero_is_valid(),
    number(
        "token_retransmits_before_loss_const",
        KeyDefault::Number(4),
        |k| &mut k.token_retransmits_before_loss_const,
        None,
    ),
    number(
        "token_retransmit",
        KeyDefault::Derived,
        |k| &mut k.token_retransmit,
        Some(|t| ms(t.token_retransmit)),
    ),
    number(
        "hold",
        KeyDefault::Derived,
        |k| &mut k.hold,
        Some(|t| ms(t.hold)),
    ),
    number(
        "join",
        KeyDefault::Number(50),
        |k| &mut k.join,
        Some(|t| ms(t.join)),
    ),
    number(
        "send_join",
        KeyDefault::Number(0),
        |k| &mut k.send_join,
        Some(|t| ms(t.send_join)),
    ),
    number(
        "consensus",
        KeyDefault::Derived,
        |k| &mut k.consensus,
        Some(|t| ms(t.consensus)),
    ),
    number(
        "merge",
        KeyDefault::Number(200),
        |k| &mut k.merge,
        Some(|t| ms(t.merge)),
    ),
    number(
        "downcheck",
        KeyDefault::Number(1000),
        |k| &mut k.downcheck,
        Some(|t| ms(t.downcheck)),
    ),
    number(
        "fail_recv_const",
        KeyDefault::Number(2500),
        |k| &mut k.fail_recv_const,
        Some(|t| t.fail_recv_const),
    ),
    number(
        "seqno_unchanged_const",
        KeyDefault::Number(30),
        |k| &mut k.seqno_unchanged_const,
        Some(|t| t.seqno_unchanged_const),
    ),
    number(
        "window_size",
        KeyDefault::Number(50),
        |k| &mut k.window_size,
        Some(|t| t.window_size),
    ),
    number(
        "max_messages",
        KeyDefault::Number(17),
        |k| &mut k.max_messages,
        Some(|t| t.max_messages),
    ),
    number(
        "miss_count_const",
        KeyDefault::Number(5),
        |k| &mut k.miss_count_const,
        Some(|t| t.miss_count_const),
    ),
    number(
        "heartbeat_failures_allowed",
        KeyDefault::Number(0),
        |k| &mut k.heartbeat_failures_allowed,
        Some(|t| t.heartbeat_failures_allowed),
    ),
    number(
        "max_network_delay",
        KeyDefault::Number(50),
        |k| &mut k.max_network_delay,
        Some(|t| ms(t.max_network_delay)),
    ),
    flag(
        "cancel_token_hold_on_retransmit",
        KeyDefault::Flag(false),
        |k| &mut k.cancel_token_hold_on_retransmit,
        Some(|t| t.cancel_token_hold_on_retransmit.into()),
    ),
    flag(
        "detect_refused",
        KeyDefault::Flag(true),
        |k| &mut k.detect_refused,
        Some(|t| t.detection.refused.into()),
    ),
    flag(
        "detect_unplugged",
        KeyDefault::Flag(true),
        |k| &mut k.detect_unplugged,
        Some(|t| t.detection.unplugged.into()),
    ),
    number(
        "detect_unreachable",
        KeyDefault::Number(100),
        |k| &mut k.detect_unreachable,
        Some(|t| ms(t.detection.unreachable)),
    )
    .zero_is_valid(),
    number(
        "detect_silence",
        KeyDefault::Derived,
        |k| &mut k.detect_silence,
        Some(|t| ms(t.detection.silence)),
    )
    .zero_is_valid(),
    number(
        "detect_suspect_timeout",
        KeyDefault::Number(200),
        |k| &mut k.detect_suspect_timeout,
        Some(|t| ms(t.detection.suspect_timeout)),
    )
    .zero_is_valid(),
    number(
        "detect_pulse",
        KeyDefault::Number(100),
        |k| &mut k.detect_pulse,
        Some(|t| ms(t.detection.hold_limit)),
    )
    .zero_is_valid(),
];

impl TimingKeys {
    /// Returns the keys with defaults filled in. `None` remains where the default is derived from
    /// the token timeout.
    pub(crate) fn with_defaults(&self) -> Self {
        let mut keys = self.clone();
        for key in TIMING_KEYS {
            match (key.field, key.default) {
                (Field::Number(field), default) => {
                    let value = field(&mut keys);
                    let default = match default {
                        KeyDefault::Number(default) => Some(default),
                        KeyDefault::Flag(_) | KeyDefault::Derived => None,
                    };
                    *value = value
                        .filter(|&value| value != 0 || key.zero_is_valid)
                        .or(default);
                }
                (Field::Flag(field), KeyDefault::Flag(default)) => {
                    field(&mut keys).get_or_insert(default);
                }
                (Field::Flag(_), KeyDefault::Number(_) | KeyDefault::Derived) => {}
            }
        }
        keys
    }
}

//! Cluster options: their names, the values they accept, and the treatment of invalid values.

use alloc::format;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

pub(super) use ringwright_placement::cib::parse_bool;

use super::lengths::{LEASE, LEASE_MIN};
use super::stored_cib::StoredCib;
use crate::resource::Action;

/// Maximum configurable lease. A node that is cut off blocks its address for this long.
const LEASE_MAX: Duration = Duration::from_mins(10);

/// Interval after which placement runs again if nothing happens: Pacemaker's `cluster-recheck-interval`.
pub(super) const RECHECK: Duration = Duration::from_mins(15);

/// Values that an option accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Bool,
    Number,
    Percentage,
    Time,
    /// A time in any notation that Pacemaker reads, as in agents' operations.
    Interval,
    OneOf(&'static [&'static str]),
    Text,
    Lease,
    /// Only written by the cluster.
    ReadOnly,
}

impl Kind {
    /// Checks that an option of this kind accepts the value.
    fn check(self, value: &str) -> Result<(), OptionError> {
        let number = |text: &str| {
            let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
            digits == "INFINITY" || is_digits(digits)
        };
        let (fits, takes): (bool, &[&str]) = match self {
            Kind::Bool => (parse_bool(value).is_some(), &["true", "false"]),
            Kind::Number => (number(value), &["a whole number", "INFINITY", "-INFINITY"]),
            Kind::Percentage => (
                value.strip_suffix('%').is_some_and(is_digits),
                &["a percentage such as 80%"],
            ),
            Kind::Time => (is_time(value), &["a time such as 30s or 5min"]),
            Kind::Interval => (is_interval(value), &["a time such as 30s or 5min"]),
            Kind::OneOf(values) => (values.contains(&value), values),
            Kind::Text => (true, &[]),
            Kind::Lease => (
                parse_bool(value).is_some()
                    || duration(value).is_some_and(|lease| lease <= LEASE_MAX),
                &["a time such as 5s, 10min at most", "true", "false"],
            ),
            Kind::ReadOnly => return Err(OptionError::ReadOnly),
        };
        if fits {
            Ok(())
        } else {
            Err(OptionError::Value(takes))
        }
    }
}

/// Pacemaker 2.1's options as described by its programs (`pacemaker-controld metadata` and the like), and ringwright's own.
const OPTIONS: &[(&str, Kind)] = &[
    ("batch-limit", Kind::Number),
    ("cluster-delay", Kind::Time),
    ("cluster-infrastructure", Kind::ReadOnly),
    ("cluster-ipc-limit", Kind::Number),
    ("cluster-name", Kind::ReadOnly),
    ("cluster-recheck-interval", Kind::Time),
    ("concurrent-fencing", Kind::Bool),
    ("dc-deadtime", Kind::Time),
    ("dc-version", Kind::ReadOnly),
    ("election-timeout", Kind::Time),
    ("enable-acl", Kind::Bool),
    ("enable-startup-probes", Kind::Bool),
    ("fence-reaction", Kind::Text),
    ("have-watchdog", Kind::ReadOnly),
    ("join-finalization-timeout", Kind::Time),
    ("join-integration-timeout", Kind::Time),
    ("last-lrm-refresh", Kind::ReadOnly),
    ("load-threshold", Kind::Percentage),
    ("maintenance-mode", Kind::Bool),
    ("migration-limit", Kind::Number),
    (
        "no-quorum-policy",
        Kind::OneOf(&["demote", "freeze", "ignore", "stop", "suicide"]),
    ),
    ("node-action-limit", Kind::Number),
    ("node-health-base", Kind::Number),
    ("node-health-green", Kind::Number),
    ("node-health-red", Kind::Number),
    (
        "node-health-strategy",
        Kind::OneOf(&[
            "custom",
            "migrate-on-red",
            "none",
            "only-green",
            "progressive",
        ]),
    ),
    ("node-health-yellow", Kind::Number),
    ("pe-error-series-max", Kind::Number),
    ("pe-input-series-max", Kind::Number),
    ("pe-warn-series-max", Kind::Number),
    (
        "placement-strategy",
        Kind::OneOf(&["balanced", "default", "minimal", "utilization"]),
    ),
    ("priority-fencing-delay", Kind::Time),
    ("remove-after-stop", Kind::Bool),
    (LEASE, Kind::Lease),
    ("shutdown-escalation", Kind::Time),
    ("shutdown-lock", Kind::Bool),
    ("shutdown-lock-limit", Kind::Time),
    ("start-failure-is-fatal", Kind::Bool),
    ("startup-fencing", Kind::Bool),
    (
        "stonith-action",
        Kind::OneOf(&["off", "poweroff", "reboot"]),
    ),
    ("stonith-enabled", Kind::Bool),
    ("stonith-max-attempts", Kind::Number),
    ("stonith-timeout", Kind::Time),
    ("stonith-watchdog-timeout", Kind::Time),
    ("stop-all-resources", Kind::Bool),
    ("stop-orphan-actions", Kind::Bool),
    ("stop-orphan-resources", Kind::Bool),
    ("symmetric-cluster", Kind::Bool),
    ("transition-delay", Kind::Time),
];

/// Reason why an option can't be set to a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OptionError {
    /// No option has this name.
    Unknown,
    /// The option only accepts these values.
    Value(&'static [&'static str]),
    /// Only the cluster writes this option.
    ReadOnly,
    /// Pacemaker supports this value, but ringwright doesn't, for the given reason.
    Unsupported(&'static str),
}

impl fmt::Display for OptionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("unknown option"),
            Self::Value(takes) => write!(f, "it takes {}", takes.join(", ")),
            Self::ReadOnly => f.write_str("only the cluster writes this option"),
            Self::Unsupported(why) => f.write_str(why),
        }
    }
}

impl core::error::Error for OptionError {}

/// Names of all cluster options that an operator may set.
pub fn option_names() -> impl Iterator<Item = &'static str> {
    let own = OPTIONS.iter().filter(|(_, kind)| *kind != Kind::ReadOnly);
    own.map(|(name, _)| *name)
}

/// Checks a cluster option like `pcs property set` does.
///
/// # Errors
/// The option is unknown, or doesn't accept the value.
pub fn check_option(name: &str, value: &str) -> Result<(), OptionError> {
    let known = OPTIONS.iter().find(|(known, _)| *known == name);
    let (_, kind) = known.ok_or(OptionError::Unknown)?;
    if let Some(why) = unsupported(name, value) {
        return Err(OptionError::Unsupported(why));
    }
    kind.check(value)
}

/// The roles that a configuration can name.
const ROLES: &[&str] = &[
    "Started",
    "Stopped",
    "Promoted",
    "Unpromoted",
    "Master",
    "Slave",
];

/// Meta-attributes of resources: Pacemaker's, and ringwright's own.
const META: &[(&str, Kind)] = &[
    ("allow-migrate", Kind::Bool),
    ("allow-unhealthy-nodes", Kind::Bool),
    ("clone-max", Kind::Number),
    ("clone-min", Kind::Number),
    ("clone-node-max", Kind::Number),
    ("container-attribute-target", Kind::Text),
    ("critical", Kind::Bool),
    ("failure-timeout", Kind::Interval),
    ("globally-unique", Kind::Bool),
    ("interleave", Kind::Bool),
    ("is-managed", Kind::Bool),
    ("maintenance", Kind::Bool),
    ("master-max", Kind::Number),
    ("master-node-max", Kind::Number),
    ("migration-threshold", Kind::Number),
    (
        "multiple-active",
        Kind::OneOf(&["block", "stop_only", "stop_start", "stop_unexpected"]),
    ),
    ("notify", Kind::Bool),
    ("ordered", Kind::Bool),
    ("priority", Kind::Number),
    ("promotable", Kind::Bool),
    ("promoted-max", Kind::Number),
    ("promoted-node-max", Kind::Number),
    ("provides", Kind::Text),
    ("remote-addr", Kind::Text),
    ("remote-allow-migrate", Kind::Bool),
    ("remote-connect-timeout", Kind::Interval),
    ("remote-node", Kind::Text),
    ("remote-port", Kind::Number),
    (
        "requires",
        Kind::OneOf(&["fencing", "nothing", "quorum", "unfencing"]),
    ),
    ("resource-stickiness", Kind::Number),
    (LEASE, Kind::Bool),
    ("target-role", Kind::OneOf(ROLES)),
];

/// Options of operations.
const OPERATION: &[(&str, Kind)] = &[
    ("enabled", Kind::Bool),
    ("interval", Kind::Interval),
    (
        "on-fail",
        Kind::OneOf(&[
            "block",
            "demote",
            "fence",
            "ignore",
            "restart",
            "restart-container",
            "standby",
            "stop",
        ]),
    ),
    ("record-pending", Kind::Bool),
    ("role", Kind::OneOf(ROLES)),
    ("start-delay", Kind::Interval),
    ("timeout", Kind::Interval),
];

/// Names of all meta-attributes that have an effect.
pub fn meta_names() -> impl Iterator<Item = &'static str> {
    META.iter().map(|(name, _)| *name)
}

/// Checks a meta-attribute of a resource. Pacemaker accepts any value, and uses the default if it is invalid.
///
/// # Errors
/// No meta-attribute has this name, or it doesn't accept the value.
pub fn check_meta(name: &str, value: &str) -> Result<(), OptionError> {
    check(META, name, value)
}

/// Describes invalid options of an operation, where `value` returns each option's value.
pub(super) fn operation_errors<'a>(
    value: impl Fn(&str) -> Option<&'a str>,
) -> impl Iterator<Item = String> {
    OPERATION.iter().filter_map(move |(name, _)| {
        let value = value(name)?;
        let error = check(OPERATION, name, value).err()?;
        Some(format!("{name}={value}: {error}"))
    })
}

fn check(known: &[(&str, Kind)], name: &str, value: &str) -> Result<(), OptionError> {
    let found = known.iter().find(|(known, _)| *known == name);
    match found.ok_or(OptionError::Unknown)? {
        // An empty value means the default.
        _ if value.is_empty() => Ok(()),
        (_, Kind::OneOf(values)) if values.iter().any(|v| v.eq_ignore_ascii_case(value)) => Ok(()),
        (_, kind) => kind.check(value),
    }
}

/// Returns the reason why a value that Pacemaker supports isn't supported here.
pub(super) fn unsupported(name: &str, value: &str) -> Option<&'static str> {
    match name {
        "no-quorum-policy" if value.eq_ignore_ascii_case("suicide") => Some(
            "a partition without quorum never fences itself: its leases expire, and it stops its other resources",
        ),
        "stonith-watchdog-timeout" if duration(value).is_none_or(|time| !time.is_zero()) => {
            Some("watchdogs are not supported: only fence devices fence a node")
        }
        "shutdown-lock" if parse_bool(value) == Some(true) => {
            Some("resources are never locked to a node that was shut down")
        }
        _ => None,
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit())
}

/// Returns true for a time that Pacemaker parses: a number with a unit, or an ISO 8601 duration.
fn is_interval(text: &str) -> bool {
    let text = text.trim();
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let units = [
        "", "us", "usec", "ms", "msec", "s", "sec", "m", "min", "h", "hr",
    ];
    text.starts_with('P') || unit.len() < text.len() && units.contains(&unit.trim())
}

/// Returns true for a time in pcs syntax.
fn is_time(text: &str) -> bool {
    let units = ["s", "sec", "m", "min", "h", "hr"];
    let number = units.iter().find_map(|unit| {
        let number = text.strip_suffix(unit)?;
        is_digits(number).then_some(())
    });
    is_digits(text) || number.is_some()
}

/// The longest time that a configuration or a member can set; longer ones are capped. Times are added and multiplied.
pub(super) const TIME_MAX: Duration = Duration::from_hours(366 * 24);

/// Parses a duration. The default unit is seconds.
pub(super) fn duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().ok()?;
    let seconds = match unit.trim() {
        "ms" | "msec" => return Some(Duration::from_millis(number).min(TIME_MAX)),
        "" | "s" | "sec" => 1,
        "m" | "min" => 60,
        "h" | "hr" => 3600,
        _ => return None,
    };
    Some(Duration::from_secs(number.checked_mul(seconds)?).min(TIME_MAX))
}

/// Returns the longest lease for addresses; `None` if they are held until they are stopped. `default` and `min` are the members' `lease` and
/// `lease_min`.
pub(super) fn lease(base: &StoredCib, default: Duration, min: Duration) -> Option<Duration> {
    let configured = configured_lease(base);
    let configured = configured.map(|lease| lease.max(LEASE_MIN.min(min)));
    has_leases(base).then(|| configured.unwrap_or(default))
}

/// Returns the length that the option sets; `None` if leases are off, or the members choose it.
pub(super) fn configured_lease(base: &StoredCib) -> Option<Duration> {
    let text = base.option(LEASE)?;
    duration(text).filter(|_| parse_bool(text).is_none())
}

/// Describes a configured lease that is too short: for the members' kernels, or for a patient ring that sits out `pause`. `lease` is in force.
pub(super) fn short_lease(
    base: &StoredCib,
    lease: Option<Duration>,
    pause: Option<Duration>,
) -> Option<String> {
    let (configured, lease) = (configured_lease(base)?, lease?);
    let (text, seconds) = (base.option(LEASE)?, lease.as_secs_f32());
    if configured < lease {
        return Some(format!(
            "{LEASE}={text}: leases last {seconds} s, the safe minimum here"
        ));
    }
    let pause = pause.filter(|pause| lease < *pause)?.as_secs_f32();
    Some(format!(
        "{LEASE}={text}: the ring waits {pause:.1} s for a silent node, so addresses may disappear meanwhile. Without the option, leases last long enough"
    ))
}

/// Returns true if leases are enabled.
pub(super) fn has_leases(base: &StoredCib) -> bool {
    base.option(LEASE).and_then(parse_bool) != Some(false)
}

/// Returns true if the action's resource is held on a lease, given that leases are enabled: it is an address, or its
/// meta-attribute `ringwright-lease` says that its agent maintains a lease.
pub(super) fn is_leased(base: &StoredCib, action: &Action) -> bool {
    let configured = action.meta.get(LEASE).and_then(|text| parse_bool(text));
    let ip = action.parameters.get("ip");
    let is_source = || ip.is_some_and(|ip| base.dependents().is_source(ip));
    configured.unwrap_or_else(|| action.agent.is_address() && !is_source())
}

/// Returns true if fencing is enabled.
pub(super) fn fences(base: &StoredCib) -> bool {
    base.option("stonith-enabled")
        .and_then(parse_bool)
        .unwrap_or(true)
}

/// Returns an option's time, or the default.
pub(super) fn time(base: &StoredCib, name: &str, default: Duration) -> Duration {
    base.option(name).and_then(duration).unwrap_or(default)
}

/// Returns an option's number, if it is greater than zero.
pub(super) fn count(base: &StoredCib, name: &str) -> Option<usize> {
    let number = base.option(name)?.parse().ok()?;
    Some(number).filter(|number| *number > 0)
}

/// Describes invalid options in a configuration, and what applies instead.
pub(super) fn value_errors(base: &StoredCib) -> impl Iterator<Item = String> {
    let sets = base.document().crm_config.iter();
    let pairs = sets.flat_map(|set| &set.pairs);
    pairs.filter_map(|pair| {
        let (name, value) = (pair.get("name")?, pair.get("value")?);
        let error = check_option(name, value).err()?;
        match error {
            // Unknown options are harmless, and other programs store notes there.
            OptionError::Unknown | OptionError::ReadOnly => None,
            error => Some(format!("{name}={value}: {error}; using the default")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::super::refusals::refusals;
    use super::super::refusals::tests::{ADDRESS, base};
    use super::*;

    #[test]
    fn options_accept_what_pcs_accepts() {
        // pcs 0.11.5 -f FILE property set NAME=VALUE.
        for (name, value) in [
            ("stonith-enabled", "true"),
            ("stonith-enabled", "YES"),
            ("batch-limit", "-1"),
            ("batch-limit", "INFINITY"),
            ("node-health-red", "-INFINITY"),
            ("load-threshold", "120%"),
            ("cluster-delay", "1m"),
            ("stonith-action", "poweroff"),
            ("stonith-watchdog-timeout", "0"),
            ("fence-reaction", "anything"),
        ] {
            assert_eq!(check_option(name, value), Ok(()), "{name}={value}");
        }
        for (name, value) in [
            ("stonith-enabled", "fasle"),
            ("stonith-enabled", "2"),
            ("no-quorum-policy", "stopp"),
            ("no-quorum-policy", "Stop"),
            ("batch-limit", "x"),
            ("batch-limit", "1.5"),
            ("load-threshold", "80"),
            ("cluster-delay", "1x"),
            ("cluster-delay", "PT1M"),
            ("cluster-delay", "-5"),
            ("stonith-action", "explode"),
            ("placement-strategy", "x"),
        ] {
            let refused = check_option(name, value);
            assert!(
                matches!(refused, Err(OptionError::Value(_))),
                "{name}={value}"
            );
        }
        assert_eq!(check_option("foo", "bar"), Err(OptionError::Unknown));
        assert_eq!(
            check_option("cluster-name", "x"),
            Err(OptionError::ReadOnly)
        );
        let watchdog = check_option("stonith-watchdog-timeout", "10");
        assert!(matches!(watchdog, Err(OptionError::Unsupported(_))));
    }

    #[test]
    fn invalid_options_are_reported() {
        let told: alloc::vec::Vec<_> =
            value_errors(&base(&[("stonith-enabled", "fasle"), ("note", "x")], "")).collect();
        assert_eq!(
            told,
            ["stonith-enabled=fasle: it takes true, false; using the default"]
        );
    }

    #[test]
    fn lease_is_a_duration_or_a_bool() {
        let with = |value: &str| base(&[("ringwright-lease", value)], ADDRESS);
        let in_force =
            |value: &str| lease(&with(value), Duration::from_secs(8), Duration::from_secs(4));
        let of = |value| in_force(value).map(|lease| lease.as_secs());
        assert_eq!(of("true"), Some(8));
        assert_eq!(of("false"), None);
        assert_eq!(of("12s"), Some(12));
        assert_eq!(of("1s"), Some(3));
        let warned =
            |value| short_lease(&with(value), in_force(value), Some(Duration::from_secs(7)));
        assert!(warned("5s").unwrap().contains("the ring waits 7.0 s"));
        assert_eq!(
            warned("1s").unwrap(),
            "ringwright-lease=1s: leases last 3 s, the safe minimum here"
        );
        assert_eq!(warned("12s"), None);
        // Calculations with the longest time don't overflow.
        assert_eq!(of("18446744073709551615s"), Some(TIME_MAX.as_secs()));
        assert!(super::super::wait_of(TIME_MAX) > TIME_MAX);
        assert_eq!(
            refusals(&base(&[("ringwright-lease", "soon")], "")),
            ["ringwright-lease=soon: it takes a time such as 5s, 10min at most, true, false"]
        );
    }
}

//! Tables of the cluster options, the meta-attributes of resources, and the options of operations,
//! with their allowed values.
//!
//! The scheduler and the resource manager read cluster options through [`Cib::setting`], which
//! applies the defaults. The command line validates new values with [`check_option`] and
//! [`check_meta`].

use alloc::format;
use alloc::string::String;
use core::time::Duration;

use self::Kind::{Bool, Interval, Lease, Number, OneOf, Percentage, ReadOnly, Text, Time};
use crate::cib::value::{Strictness, is_score, parse_bool, parse_duration, parse_score};
use crate::cib::{Cib, NvSet, Score};

/// The name of the cluster option that configures ringwright's leases. Resources have a
/// meta-attribute with the same name.
pub const LEASE: &str = "ringwright-lease";
/// The name of the cluster option that lets every quorate partition hold and take over leased
/// resources, even if another partition may be quorate too.
pub const ACCEPT_TWO_HOLDERS: &str = "ringwright-accept-two-holders";
/// The longest lease that can be configured. After a node is cut off, no other node may take its
/// address until the lease has expired.
const LEASE_MAX: Duration = Duration::from_mins(10);

const NO_TIMERS: &str = "the ring's own timers decide when a member or its answer is missing";
const NO_REMOTES: &str = "remote nodes and bundles are not supported";
const NO_INPUTS: &str =
    "the scheduler's inputs are not saved; `ringwrightd --journal` records a node";
const NO_LOCKS: &str = "resources are never locked to a node that was shut down";

/// All cluster options with their defaults, sorted by name: those of Pacemaker 2.1.5 and 3.0.3
/// (`crm_attribute --list-options=cluster`), and ringwright's own.
#[rustfmt::skip]
const OPTIONS: &[Row] = &[
    option("batch-limit", Number, "0"),
    option("cluster-delay", Time, "60s").unused(NO_TIMERS),
    option("cluster-infrastructure", ReadOnly, ""),
    option("cluster-ipc-limit", Number, "500").unused("the resource manager is part of the daemon"),
    option("cluster-name", ReadOnly, ""),
    option("cluster-recheck-interval", Time, "15min"),
    option("concurrent-fencing", Bool, "false"),
    option("dc-deadtime", Time, "20s"),
    option("dc-version", ReadOnly, ""),
    option("election-timeout", Time, "2min").unused(NO_TIMERS),
    option("enable-acl", Bool, "false"),
    option("enable-startup-probes", Bool, "true"),
    option("fence-reaction", Text, "stop").unused("a node that learns of its own fencing rejoins, and `status` warns of its device").renamed("fencing-reaction"),
    option("fence-remote-without-quorum", Bool, "false").unused(NO_REMOTES),
    option("have-watchdog", ReadOnly, "false"),
    option("join-finalization-timeout", Time, "30min").unused(NO_TIMERS),
    option("join-integration-timeout", Time, "3min").unused(NO_TIMERS),
    option("last-lrm-refresh", ReadOnly, ""),
    option("load-threshold", Percentage, "80%").unused("only node-action-limit and the number of processors limit the agents"),
    option("maintenance-mode", Bool, "false"),
    option("migration-limit", Number, "-1"),
    option("no-quorum-policy", OneOf(&["demote", "freeze", "ignore", "stop"]), "stop"),
    option("node-action-limit", Number, "0"),
    option("node-health-base", Number, "0"),
    option("node-health-green", Number, "0"),
    option("node-health-red", Number, "-INFINITY"),
    option("node-health-strategy", OneOf(&["custom", "migrate-on-red", "none", "only-green", "progressive"]), "none"),
    option("node-health-yellow", Number, "0"),
    option("node-pending-timeout", Time, "0").unused("a node on the ring without a resource manager only votes, and is never fenced for it"),
    option("pe-error-series-max", Number, "-1").unused(NO_INPUTS),
    option("pe-input-series-max", Number, "4000").unused(NO_INPUTS),
    option("pe-warn-series-max", Number, "5000").unused(NO_INPUTS),
    option("placement-strategy", OneOf(&["balanced", "default", "minimal", "utilization"]), "default"),
    option("priority-fencing-delay", Time, "0"),
    option("remove-after-stop", Bool, "false").unused("histories are kept"),
    option(ACCEPT_TWO_HOLDERS, Bool, "false"),
    option(LEASE, Lease, "true"),
    option("shutdown-escalation", Time, "20min"),
    option("shutdown-lock", Bool, "false"),
    option("shutdown-lock-limit", Time, "0").unused(NO_LOCKS),
    option("start-failure-is-fatal", Bool, "true"),
    option("startup-fencing", Bool, "true"),
    option("stonith-action", OneOf(&["off", "poweroff", "reboot"]), "reboot").renamed("fencing-action"),
    option("stonith-enabled", Bool, "true").renamed("fencing-enabled"),
    option("stonith-max-attempts", Number, "10").renamed("fencing-max-attempts"),
    option("stonith-timeout", Time, "60s").renamed("fencing-timeout"),
    option("stonith-watchdog-timeout", Time, "0").renamed("fencing-watchdog-timeout"),
    option("stop-all-resources", Bool, "false"),
    option("stop-orphan-actions", Bool, "true").renamed("cancel-removed-actions"),
    option("stop-orphan-resources", Bool, "true").renamed("stop-removed-resources"),
    option("symmetric-cluster", Bool, "true"),
    option("transition-delay", Time, "0s").unused("a plan is made at once"),
];

/// The description of one cluster option in [`OPTIONS`].
#[derive(Debug)]
struct Row {
    /// The option's name in Pacemaker 2.1.
    name: &'static str,
    /// The values that the option accepts.
    kind: Kind,
    /// The default value, as it would be written in a configuration.
    default: &'static str,
    /// The option's name since Pacemaker 3.0.2, if it was renamed.
    new_name: Option<&'static str>,
    /// If ringwright's daemon ignores the option, the reason to show to the operator.
    unused: Option<&'static str>,
}

const fn option(name: &'static str, kind: Kind, default: &'static str) -> Row {
    Row {
        name,
        kind,
        default,
        new_name: None,
        unused: None,
    }
}

impl Row {
    const fn renamed(self, name: &'static str) -> Self {
        Self {
            new_name: Some(name),
            ..self
        }
    }

    const fn unused(self, why: &'static str) -> Self {
        Self {
            unused: Some(why),
            ..self
        }
    }

    fn find(name: &str) -> Option<&'static Self> {
        OPTIONS
            .binary_search_by_key(&name, |row| row.name)
            .ok()
            .map(|at| &OPTIONS[at])
    }

    fn of(name: &str) -> &'static Self {
        Self::find(name).unwrap_or_else(|| panic!("the table of options lacks {name}"))
    }
}

/// The effective value of a cluster option: the configured value, or the default if that is missing
/// or can't be parsed.
#[derive(Clone, Copy, Debug)]
pub struct Setting<'a> {
    /// The value in the configuration, if the option is set.
    configured: Option<&'a str>,
    /// The option's default value.
    default: &'static str,
}

impl<'a> Setting<'a> {
    /// Returns the option with this name, given its configured value.
    ///
    /// # Panics
    /// If Pacemaker has no such option.
    #[must_use]
    pub fn new(name: &str, configured: Option<&'a str>) -> Self {
        Self {
            configured,
            default: Row::of(name).default,
        }
    }

    /// Returns the configured text, or the default if the option isn't set.
    #[must_use]
    pub fn text(self) -> &'a str {
        self.configured.unwrap_or(self.default)
    }

    /// Returns the value as a boolean.
    #[must_use]
    pub fn is_on(self) -> bool {
        self.parsed(parse_bool).unwrap_or(false)
    }

    /// Returns the value as a duration.
    #[must_use]
    pub fn time(self) -> Duration {
        self.parsed(|text| parse_duration(text, Strictness::Lenient))
            .unwrap_or_default()
    }

    /// Returns the value as a duration that must not be zero. A configured zero is replaced by the
    /// default.
    #[must_use]
    pub fn period(self) -> Duration {
        let parse = |text: &str| {
            parse_duration(text, Strictness::Lenient).filter(|duration| !duration.is_zero())
        };
        self.parsed(parse).unwrap_or_default()
    }

    /// Returns the value as a score.
    #[must_use]
    pub fn score(self) -> Score {
        parse_score(self.text())
    }

    /// Returns the value as a positive limit. Returns `None`, meaning no limit, if neither the
    /// value nor the default is above zero.
    #[must_use]
    pub fn limit(self) -> Option<usize> {
        self.parsed(|text| {
            parse_score(text)
                .try_into()
                .ok()
                .filter(|number| *number > 0)
        })
    }

    fn parsed<T>(self, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        self.configured
            .and_then(&parse)
            .or_else(|| parse(self.default))
    }
}

impl Cib {
    /// Returns the configured value of a cluster option. If the option was renamed in Pacemaker
    /// 3.0.2, a value under the new name wins.
    ///
    /// Sets with a rule are ignored. If several sets have the option, the order of precedence is
    /// Pacemaker's: the set `cib-bootstrap-options`, then the set with the highest score, and among
    /// equal scores the last set.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        new_name(name)
            .and_then(|name| self.option_named(name))
            .or_else(|| self.option_named(name))
    }

    pub(crate) fn option_named(&self, name: &str) -> Option<&str> {
        let sets = self.crm_config.iter().rev();
        let with = sets.filter(|set| set.rule.is_none() && set.get(name).is_some());
        let rank = |set: &&NvSet| {
            let is_first = set.attrs.id() == "cib-bootstrap-options";
            (!is_first, -set.attrs.get("score").map_or(0, parse_score))
        };
        with.min_by_key(rank).and_then(|set| set.get(name))
    }

    /// Returns the effective value of a cluster option, which is its default unless it is
    /// configured.
    ///
    /// # Panics
    ///
    /// If Pacemaker has no such option.
    #[must_use]
    pub fn setting(&self, name: &str) -> Setting<'_> {
        Setting::new(name, self.option(name))
    }
}

/// Returns the new name of an option that was renamed in Pacemaker 3.0.2, or `None` for any other
/// option.
#[must_use]
pub fn new_name(name: &str) -> Option<&'static str> {
    Row::find(name)?.new_name
}

/// Given the new name of an option that was renamed in Pacemaker 3.0.2, returns its old name.
#[must_use]
pub fn old_name(name: &str) -> Option<&'static str> {
    OPTIONS
        .iter()
        .find(|row| row.new_name == Some(name))
        .map(|row| row.name)
}

/// Returns the reason why ringwright's daemon ignores a cluster option, meta-attribute or option of
/// an operation. Returns `None` if it isn't ignored.
pub(crate) fn unused(name: &str) -> Option<&'static str> {
    match name {
        "container-attribute-target"
        | "remote-addr"
        | "remote-allow-migrate"
        | "remote-connect-timeout"
        | "remote-port" => Some(NO_REMOTES),
        "record-pending" => Some("`status` always shows the actions in progress"),
        _ => Row::find(old_name(name).unwrap_or(name))?.unused,
    }
}

/// Values that an option accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A boolean.
    Bool,
    /// A whole number, `INFINITY` or `-INFINITY`.
    Number,
    /// A whole number followed by `%`.
    Percentage,
    /// A duration in whole seconds, minutes or hours, which is what pcs accepts for a cluster
    /// option.
    Time,
    /// A duration with any documented unit or in ISO 8601 format, as used for operations.
    Interval,
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// Any text.
    Text,
    /// A boolean, or a duration of at most [`LEASE_MAX`].
    Lease,
    /// No value at all, because only the cluster itself writes the option.
    ReadOnly,
}

impl Kind {
    /// Checks that an option of this kind accepts the value.
    fn check(self, value: &str) -> Result<(), OptionError> {
        let is_time = |strictness| parse_duration(value, strictness).is_some();
        let (fits, takes): (bool, &[&str]) = match self {
            Bool => (parse_bool(value).is_some(), &["true", "false"]),
            Number => (
                is_score(value),
                &["a whole number", "INFINITY", "-INFINITY"],
            ),
            Percentage => (
                value
                    .strip_suffix('%')
                    .is_some_and(|percent| percent.parse::<u32>().is_ok()),
                &["a percentage such as 80%"],
            ),
            Time => (is_time(Strictness::Pcs), &["a time such as 30s or 5min"]),
            Interval => (
                is_time(Strictness::Documented),
                &["a time such as 30s or 5min"],
            ),
            OneOf(values) => (values.contains(&value), values),
            Text => (true, &[]),
            Lease => (
                parse_bool(value).is_some()
                    || parse_duration(value, Strictness::Documented)
                        .is_some_and(|lease| lease <= LEASE_MAX),
                &["a time such as 5s, 10min at most", "true", "false"],
            ),
            ReadOnly => return Err(OptionError::ReadOnly),
        };
        if fits {
            Ok(())
        } else {
            Err(OptionError::Value(takes))
        }
    }
}

/// Reason why an option can't be set to a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OptionError {
    /// No option has this name.
    #[error("unknown option")]
    Unknown,
    /// The option only accepts these values.
    #[error("it takes {}", .0.join(", "))]
    Value(&'static [&'static str]),
    /// Only the cluster writes this option.
    #[error("only the cluster writes this option")]
    ReadOnly,
    /// Pacemaker supports this value, but ringwright doesn't, for the given reason.
    #[error("{0}")]
    Unsupported(&'static str),
}

/// Returns the cluster options that an operator may set, each with its default.
pub fn defaults() -> impl Iterator<Item = (&'static str, &'static str)> {
    let own = OPTIONS.iter().filter(|row| row.kind != ReadOnly);
    own.map(|row| (row.name, row.default))
}

/// Checks a cluster option like `pcs property set` does.
///
/// # Errors
/// The option is unknown, or doesn't accept the value.
pub fn check_option(name: &str, value: &str) -> Result<(), OptionError> {
    let row = Row::find(old_name(name).unwrap_or(name)).ok_or(OptionError::Unknown)?;
    if let Some(why) = unsupported(name, value) {
        return Err(OptionError::Unsupported(why));
    }
    row.kind.check(value)
}

/// The roles that a configuration can name.
pub(crate) const ROLES: &[&str] = &[
    "Started",
    "Stopped",
    "Promoted",
    "Unpromoted",
    "Master",
    "Slave",
];

/// Meta-attributes of resources: Pacemaker's, and ringwright's own.
const META: &[(&str, Kind)] = &[
    ("allow-migrate", Bool),
    ("allow-unhealthy-nodes", Bool),
    ("clone-max", Number),
    ("clone-min", Number),
    ("clone-node-max", Number),
    ("container-attribute-target", Text),
    ("critical", Bool),
    ("failure-timeout", Interval),
    ("globally-unique", Bool),
    ("interleave", Bool),
    ("is-managed", Bool),
    ("maintenance", Bool),
    ("master-max", Number),
    ("master-node-max", Number),
    ("migration-threshold", Number),
    (
        "multiple-active",
        OneOf(&["block", "stop_only", "stop_start", "stop_unexpected"]),
    ),
    ("notify", Bool),
    ("ordered", Bool),
    ("priority", Number),
    ("promotable", Bool),
    ("promoted-max", Number),
    ("promoted-node-max", Number),
    ("provides", Text),
    ("remote-addr", Text),
    ("remote-allow-migrate", Bool),
    ("remote-connect-timeout", Interval),
    ("remote-node", Text),
    ("remote-port", Number),
    (
        "requires",
        OneOf(&["fencing", "nothing", "quorum", "unfencing"]),
    ),
    ("resource-stickiness", Number),
    (LEASE, Bool),
    ("target-role", OneOf(ROLES)),
];

/// Options of operations.
const OPERATION: &[(&str, Kind)] = &[
    ("enabled", Bool),
    ("interval", Interval),
    (
        "on-fail",
        OneOf(&[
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
    ("record-pending", Bool),
    ("role", OneOf(ROLES)),
    ("start-delay", Interval),
    ("timeout", Interval),
];

/// Names of all meta-attributes that have an effect.
pub fn meta_names() -> impl Iterator<Item = &'static str> {
    META.iter().map(|(name, _)| *name)
}

/// Checks a meta-attribute of a resource. Pacemaker accepts any value, and uses the default if it
/// is invalid.
///
/// # Errors
/// No meta-attribute has this name, or it doesn't accept the value.
pub fn check_meta(name: &str, value: &str) -> Result<(), OptionError> {
    check(META, name, value)
}

/// Describes invalid options of an operation, where `value` returns each option's value.
pub(crate) fn operation_errors<'a>(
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
        (_, OneOf(values)) if values.iter().any(|v| v.eq_ignore_ascii_case(value)) => Ok(()),
        (_, kind) => kind.check(value),
    }
}

/// Returns the reason why a value that Pacemaker supports isn't supported here.
#[must_use]
pub fn unsupported(name: &str, value: &str) -> Option<&'static str> {
    match name {
        "no-quorum-policy"
            if ["fence", "suicide"]
                .iter()
                .any(|word| word.eq_ignore_ascii_case(value)) =>
        {
            Some(
                "a partition without quorum stops its resources; with stonith-watchdog-timeout, a host that can't is reset",
            )
        }
        "enable-acl" if parse_bool(value) == Some(true) => {
            Some("only root and the daemon's own user can connect, and both may change everything")
        }
        "shutdown-lock" if parse_bool(value) == Some(true) => Some(NO_LOCKS),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_sorted_and_its_defaults_are_valid() {
        assert!(OPTIONS.is_sorted_by(|one, next| one.name < next.name));
        for (name, value) in defaults() {
            assert_eq!(check_option(name, value), Ok(()), "{name}={value}");
        }
    }

    #[test]
    fn unreadable_values_give_way_to_the_default() {
        assert!(Setting::new("stonith-enabled", Some("fasle")).is_on());
        assert_eq!(
            Setting::new("stonith-timeout", Some("soon"))
                .time()
                .as_secs(),
            60
        );
        assert_eq!(
            Setting::new("cluster-recheck-interval", Some("0"))
                .period()
                .as_secs(),
            900
        );
        let limit = |name, value| Setting::new(name, Some(value)).limit();
        assert_eq!(
            (
                limit("stonith-max-attempts", "0"),
                limit("batch-limit", "0")
            ),
            (Some(10), None)
        );
        assert_eq!(limit("stonith-max-attempts", "INFINITY"), Some(1_000_000));
    }

    #[test]
    fn options_accept_what_pcs_accepts() {
        // These values were accepted by `pcs -f FILE property set NAME=VALUE`, with pcs 0.11.5.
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
        assert_eq!(check_option("fencing-watchdog-timeout", "30"), Ok(()));
        assert!(matches!(
            check_option("enable-acl", "true"),
            Err(OptionError::Unsupported(_))
        ));
    }
}

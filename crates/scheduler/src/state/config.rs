//! The cluster options that the scheduler uses, parsed once at the beginning of a run. Their
//! defaults come from `crate::cib::options`.

use alloc::string::{String, ToString};

use crate::cib::options::{Setting, new_name};
use crate::cib::value::{is_true, parse_bool, parse_score, version};
use crate::cib::{Cib, INFINITY, Score, Text};
use crate::release::Release;
use crate::rule::{RuleContext, Values};

/// What a partition without quorum does: the option `no-quorum-policy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NoQuorumPolicy {
    /// Carry on as usual.
    Ignore,
    /// Stop all resources.
    #[default]
    Stop,
    /// Keep running resources, but start no others.
    Freeze,
    /// Demote promoted instances, and stop the resources that can't be promoted.
    Demote,
    /// Fence all nodes of the partition.
    Fence,
}

/// How capacities affect the choice of a node: the option `placement-strategy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum PlacementStrategy {
    /// Ignore capacities, and spread the resources by their number.
    #[default]
    Default,
    /// Only use nodes with enough capacity, and spread the resources by their number.
    Utilization,
    /// Only use nodes with enough capacity, and fill as few of them as possible.
    Minimal,
    /// Prefer the node with the most free capacity.
    Balanced,
}

/// The scores of health attributes, according to `node-health-strategy`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Health {
    /// False with the strategy `none`. A rule can still read a colour then, and gets 0.
    pub(crate) enabled: bool,
    /// The score of a node before its health attributes are added.
    pub(crate) base: Score,
    red: Score,
    yellow: Score,
    green: Score,
}

impl Health {
    /// Returns the score of `red`, `yellow` or `green`, in upper or lower case.
    pub(crate) fn colour(&self, word: &str) -> Option<Score> {
        let colours = [
            ("red", self.red),
            ("yellow", self.yellow),
            ("green", self.green),
        ];
        let found = colours
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(word));
        found.map(|&(_, score)| score)
    }

    /// Parses a score, which may be a colour.
    pub(crate) fn score(&self, word: &str) -> Score {
        self.colour(word).unwrap_or_else(|| parse_score(word))
    }

    fn new(strategy: &str, option: impl Fn(&'static str) -> Score) -> Self {
        let fixed = |red, yellow| Self {
            enabled: true,
            red,
            yellow,
            ..Self::default()
        };
        let configured = |base| Self {
            enabled: true,
            base,
            red: option("node-health-red"),
            yellow: option("node-health-yellow"),
            green: option("node-health-green"),
        };
        match strategy.to_ascii_lowercase().as_str() {
            "migrate-on-red" => fixed(-INFINITY, 0),
            "only-green" => fixed(-INFINITY, -INFINITY),
            "progressive" => configured(option("node-health-base")),
            "custom" => configured(0),
            _ => Self::default(),
        }
    }
}

/// The options used by the scheduler.
#[expect(
    clippy::struct_excessive_bools,
    reason = "options are independent switches"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    pub(crate) cluster_name: Option<Text>,
    pub(crate) quorum_policy: NoQuorumPolicy,
    /// True if this partition has quorum.
    pub(crate) have_quorum: bool,
    /// `symmetric-cluster`: true if resources may run on any node by default.
    pub(crate) symmetric: bool,
    /// `maintenance-mode`: true if no resource is managed.
    pub(crate) maintenance: bool,
    /// `enable-startup-probes`: true if resources are probed before they start.
    pub(crate) startup_probes: bool,
    /// `stonith-enabled`: true if fencing is enabled.
    pub(crate) fencing: bool,
    /// `stonith-action`: how nodes are fenced, normally `reboot` or `off`.
    pub(crate) fence_method: String,
    /// `startup-fencing`: true if nodes that have never been seen are fenced.
    pub(crate) startup_fencing: bool,
    /// `concurrent-fencing`: true if several nodes may be fenced at once.
    pub(crate) concurrent_fencing: bool,
    /// `fence-remote-without-quorum`: true if a partition without quorum may fence any remote node.
    pub(crate) fence_remote_without_quorum: bool,
    /// `node-pending-timeout`: how long a member may take to start its controller before it is
    /// fenced, in seconds; 0 means forever.
    pub(crate) node_pending_timeout: i64,
    /// `stop-all-resources`: true if no managed resource may run.
    pub(crate) stop_all: bool,
    /// `stop-orphan-resources`: true if resources that are no longer configured are stopped.
    pub(crate) stop_orphans: bool,
    /// `stop-orphan-actions`: true if monitors that are no longer configured are cancelled.
    pub(crate) stop_orphan_actions: bool,
    /// `shutdown-lock`: true if resources wait for a node that was shut down cleanly.
    pub(crate) shutdown_lock: bool,
    /// `shutdown-lock-limit`: how long they wait, in seconds; 0 means forever.
    shutdown_lock_limit: i64,
    /// `have-watchdog`: true if nodes can fence themselves with a watchdog.
    pub(crate) have_watchdog: bool,
    /// True if the names of fail counts don't include the operation, as before Pacemaker 1.1.17. A
    /// document without a feature set counts as that old.
    pub(crate) counts_by_resource: bool,
    pub(crate) strategy: PlacementStrategy,
    pub(crate) health: Health,
    /// The scores of the colours as they are configured, whatever the strategy is.
    pub(crate) configured_health: Health,
}

impl Config {
    pub(crate) fn read(cib: &Cib, release: Release, now: i64) -> Self {
        let context = RuleContext {
            release,
            now,
            ..RuleContext::default()
        };
        let mut values = Values::new();
        context.merge(&mut values, &cib.crm_config, Some("cib-bootstrap-options"));
        let get = |name: &str| {
            // Old configurations spell the names with underscores.
            let value = |name: &str| {
                values
                    .get(name)
                    .or_else(|| values.get(&*name.replace('-', "_")))
            };
            let new_name = new_name(name).filter(|_| release.renames_options());
            new_name
                .and_then(value)
                .or_else(|| value(name))
                .map(|value| &**value)
        };
        let setting = |name| Setting::new(name, get(name));
        let flag = |name| setting(name).is_on();
        let seconds = |name| setting(name).time().as_secs().cast_signed();
        let fencing = flag("stonith-enabled");
        Self {
            quorum_policy: quorum_policy(get("no-quorum-policy"), release, fencing, cib),
            have_quorum: is_true(cib.attrs.get("have-quorum")),
            symmetric: flag("symmetric-cluster"),
            maintenance: flag("maintenance-mode"),
            startup_probes: flag("enable-startup-probes"),
            fencing,
            fence_method: match setting("stonith-action").text() {
                "poweroff" => "off".to_string(),
                action => action.to_string(),
            },
            startup_fencing: flag("startup-fencing"),
            concurrent_fencing: get("concurrent-fencing")
                .and_then(parse_bool)
                .unwrap_or(release.fences_concurrently()),
            fence_remote_without_quorum: flag("fence-remote-without-quorum"),
            node_pending_timeout: seconds("node-pending-timeout"),
            stop_all: flag("stop-all-resources"),
            stop_orphans: flag("stop-orphan-resources"),
            stop_orphan_actions: flag("stop-orphan-actions"),
            shutdown_lock: flag("shutdown-lock"),
            shutdown_lock_limit: seconds("shutdown-lock-limit"),
            have_watchdog: flag("have-watchdog"),
            counts_by_resource: version(cib.attrs.get("crm_feature_set").unwrap_or_default())
                < [3, 0, 13],
            strategy: match get("placement-strategy") {
                Some("utilization") => PlacementStrategy::Utilization,
                Some("minimal") => PlacementStrategy::Minimal,
                Some("balanced") => PlacementStrategy::Balanced,
                _ => PlacementStrategy::Default,
            },
            health: Health::new(setting("node-health-strategy").text(), |name| {
                setting(name).score()
            }),
            configured_health: Health::new("custom", |name| setting(name).score()),
            cluster_name: values.get("cluster-name").cloned(),
        }
    }

    /// Returns true if a shutdown lock that began at `since` has passed `shutdown-lock-limit`. Both
    /// times are in seconds since the Unix epoch.
    pub(crate) fn has_lock_expired(&self, since: i64, now: i64) -> bool {
        self.shutdown_lock_limit > 0 && now > since.saturating_add(self.shutdown_lock_limit)
    }

    /// Returns true if resources keep their roles, but take no higher role, for lack of quorum.
    pub(crate) fn is_frozen(&self) -> bool {
        !self.have_quorum && self.quorum_policy == NoQuorumPolicy::Freeze
    }
}

fn quorum_policy(
    value: Option<&str>,
    release: Release,
    fencing: bool,
    cib: &Cib,
) -> NoQuorumPolicy {
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("ignore") => NoQuorumPolicy::Ignore,
        Some("freeze") => NoQuorumPolicy::Freeze,
        Some("demote") => NoQuorumPolicy::Demote,
        Some(fence)
            if fencing && (fence == "suicide" || fence == "fence" && release.renames_options()) =>
        {
            // A partition that has never had quorum is only starting up, so it doesn't fence
            // itself.
            let had_quorum =
                is_true(cib.attrs.get("have-quorum")) || is_true(cib.attrs.get("no-quorum-panic"));
            if had_quorum {
                NoQuorumPolicy::Fence
            } else {
                NoQuorumPolicy::Stop
            }
        }
        _ => NoQuorumPolicy::Stop,
    }
}

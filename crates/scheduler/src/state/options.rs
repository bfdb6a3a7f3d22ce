//! The cluster options that the scheduler uses, parsed once at the beginning of a run. Their
//! defaults come from `crate::cib::options`.

use alloc::string::{String, ToString};

use crate::cib::options::{Setting, new_name};
use crate::cib::value::{is_true, parse_bool, version};
use crate::cib::{Cib, Score};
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
    Suicide,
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

/// The options used by the scheduler.
#[expect(
    clippy::struct_excessive_bools,
    reason = "options are independent switches"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    /// All options that are set, by name.
    pub(crate) values: Values,
    /// `no-quorum-policy`.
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
    pub(crate) stonith: bool,
    /// `stonith-action`: how nodes are fenced, normally `reboot` or `off`.
    pub(crate) stonith_action: String,
    /// `startup-fencing`: true if nodes that have never been seen are fenced.
    pub(crate) startup_fencing: bool,
    /// `concurrent-fencing`: true if several nodes may be fenced at once.
    pub(crate) concurrent_fencing: bool,
    /// `fence-remote-without-quorum`: true if a partition without quorum may fence any remote node.
    pub(crate) fence_remote_without_quorum: bool,
    /// `node-pending-timeout`: how long a member may take to start its controller before it is
    /// fenced, in seconds; 0 means forever.
    pub(crate) node_pending_timeout: i64,
    /// `stop-all-resources`.
    pub(crate) stop_all: bool,
    /// `stop-orphan-resources`: true if resources that are no longer configured are stopped.
    pub(crate) stop_orphans: bool,
    /// `stop-orphan-actions`: true if monitors that are no longer configured are cancelled.
    pub(crate) stop_orphan_actions: bool,
    /// `shutdown-lock`: true if resources wait for a node that was shut down cleanly.
    pub(crate) shutdown_lock: bool,
    /// `shutdown-lock-limit`: how long they wait, in seconds; 0 means forever.
    pub(crate) shutdown_lock_limit: i64,
    /// `have-watchdog`: true if nodes can fence themselves with a watchdog.
    pub(crate) have_watchdog: bool,
    /// True if the names of fail counts don't include the operation, as before Pacemaker 1.1.17. A
    /// document without a feature set counts as that old.
    pub(crate) counts_by_resource: bool,
    /// `placement-strategy`.
    pub(crate) strategy: PlacementStrategy,
    /// `node-health-strategy`.
    pub(crate) health: String,
    /// `node-health-base`: the initial health score with the strategy `progressive`.
    pub(crate) health_base: Score,
    /// The score of a health attribute with the value `red`.
    pub(crate) health_red: Score,
    /// The score of a health attribute with the value `yellow`.
    pub(crate) health_yellow: Score,
    /// The score of a health attribute with the value `green`.
    pub(crate) health_green: Score,
}

impl Config {
    pub(crate) fn read(cib: &Cib, rules: Release, now: i64) -> Self {
        let context = RuleContext {
            rules,
            now,
            ..RuleContext::default()
        };
        let mut values = Values::new();
        context.merge(&mut values, &cib.crm_config, Some("cib-bootstrap-options"));
        let get = |name: &str| {
            let value = |name: &str| {
                values
                    .get(name)
                    .or_else(|| values.get(&*name.replace('-', "_")))
            };
            let new_name = new_name(name).filter(|_| rules.renames_options());
            new_name
                .and_then(value)
                .or_else(|| value(name))
                .map(|v| &**v)
        };
        let setting = |name| Setting::new(name, get(name));
        let flag = |name| setting(name).is_on();
        let seconds = |name| setting(name).time().as_secs().cast_signed();
        let stonith = flag("stonith-enabled");
        let mut config = Self {
            quorum_policy: quorum_policy(get("no-quorum-policy"), rules, stonith, cib),
            have_quorum: is_true(cib.attrs.get("have-quorum")),
            symmetric: flag("symmetric-cluster"),
            maintenance: flag("maintenance-mode"),
            startup_probes: flag("enable-startup-probes"),
            stonith,
            stonith_action: match setting("stonith-action").text() {
                "poweroff" => "off".to_string(),
                action => action.to_string(),
            },
            startup_fencing: flag("startup-fencing"),
            concurrent_fencing: get("concurrent-fencing")
                .and_then(parse_bool)
                .unwrap_or(rules.fences_concurrently()),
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
            health: setting("node-health-strategy").text().to_string(),
            health_base: setting("node-health-base").score(),
            health_red: setting("node-health-red").score(),
            health_yellow: setting("node-health-yellow").score(),
            health_green: setting("node-health-green").score(),
            values: Values::new(),
        };
        config.values = values;
        config
    }
}

fn quorum_policy(value: Option<&str>, rules: Release, stonith: bool, cib: &Cib) -> NoQuorumPolicy {
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("ignore") => NoQuorumPolicy::Ignore,
        Some("freeze") => NoQuorumPolicy::Freeze,
        Some("demote") => NoQuorumPolicy::Demote,
        Some(fence)
            if stonith && (fence == "suicide" || fence == "fence" && rules.renames_options()) =>
        {
            // A partition that has never had quorum is only starting up, so it doesn't fence
            // itself.
            let had =
                is_true(cib.attrs.get("have-quorum")) || is_true(cib.attrs.get("no-quorum-panic"));
            if had {
                NoQuorumPolicy::Suicide
            } else {
                NoQuorumPolicy::Stop
            }
        }
        _ => NoQuorumPolicy::Stop,
    }
}

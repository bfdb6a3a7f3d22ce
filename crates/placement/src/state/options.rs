//! Cluster options.

use alloc::string::{String, ToString};

use crate::cib::options::{Setting, new_name};
use crate::cib::value::{is_true, parse_bool, version};
use crate::cib::{Cib, Score};
use crate::release::Release;
use crate::rule::{RuleContext, Values};

/// Policy for a cluster without quorum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Quorum {
    Ignore,
    #[default]
    Stop,
    Freeze,
    Demote,
    Suicide,
}

/// The role of node capacity in placement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Strategy {
    #[default]
    Default,
    Utilization,
    Minimal,
    Balanced,
}

/// The options used by the scheduler.
#[expect(
    clippy::struct_excessive_bools,
    reason = "options are independent switches"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    pub(crate) values: Values,
    pub(crate) quorum_policy: Quorum,
    pub(crate) have_quorum: bool,
    pub(crate) symmetric: bool,
    pub(crate) maintenance: bool,
    pub(crate) startup_probes: bool,
    pub(crate) stonith: bool,
    pub(crate) stonith_action: String,
    pub(crate) startup_fencing: bool,
    pub(crate) concurrent_fencing: bool,
    pub(crate) fence_remote_without_quorum: bool,
    /// In seconds; 0 means forever.
    pub(crate) node_pending_timeout: i64,
    pub(crate) stop_all: bool,
    pub(crate) stop_orphans: bool,
    pub(crate) stop_orphan_actions: bool,
    pub(crate) shutdown_lock: bool,
    /// In seconds; 0 means forever.
    pub(crate) shutdown_lock_limit: i64,
    pub(crate) have_watchdog: bool,
    /// Fail counts lack the operation that failed, as before Pacemaker 1.1.17. A document without a feature set counts as that old.
    pub(crate) counts_by_resource: bool,
    pub(crate) strategy: Strategy,
    pub(crate) health: String,
    pub(crate) health_base: Score,
    pub(crate) health_red: Score,
    pub(crate) health_yellow: Score,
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
                Some("utilization") => Strategy::Utilization,
                Some("minimal") => Strategy::Minimal,
                Some("balanced") => Strategy::Balanced,
                _ => Strategy::Default,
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

fn quorum_policy(value: Option<&str>, rules: Release, stonith: bool, cib: &Cib) -> Quorum {
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("ignore") => Quorum::Ignore,
        Some("freeze") => Quorum::Freeze,
        Some("demote") => Quorum::Demote,
        Some(fence)
            if stonith && (fence == "suicide" || fence == "fence" && rules.renames_options()) =>
        {
            // If the cluster has never had quorum, there is no reason to commit suicide.
            let had =
                is_true(cib.attrs.get("have-quorum")) || is_true(cib.attrs.get("no-quorum-panic"));
            if had { Quorum::Suicide } else { Quorum::Stop }
        }
        _ => Quorum::Stop,
    }
}

//! Finds the settings that this manager doesn't support.
//!
//! A new configuration with such a setting is refused. If such a configuration is already in force,
//! only the affected resource is left unmanaged, and the rest of the cluster keeps working.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_scheduler::cib::check::{self, loops};
use ringwright_scheduler::cib::options::{LEASE, OptionError, check_option};
use ringwright_scheduler::cib::primitive::{agent, primitives, value};
use ringwright_scheduler::cib::value::parse_score;
use ringwright_scheduler::cib::{Cib, Constraint, Primitive, Resource};
use ringwright_scheduler::{Dates, MetaAttributes};

use super::constraints;
use crate::config::intent::{is_configured_with_lease, is_enabled};
use crate::config::options::{can_fence, is_fencing_enabled, stops_without_quorum};
use crate::config::primitives::PrimitiveInfo;
use crate::config::stored_cib::StoredCib;
use crate::resource::{Agent, Class};

/// Why software on top of the kernel's distributed lock manager doesn't work with ringwright's
/// resource manager.
const USES_DLM: &str = "it uses DLM, whose fencing needs Pacemaker";

/// What to do about software that needs Pacemaker.
const RUN_PACEMAKER: &str =
    "run Pacemaker on ringwright's ring instead: `systemctl start pacemaker` on every node";

/// Returns the resources that can't be run as configured, with the reason. They are left as they
/// are.
pub(crate) fn unrunnable(config: &StoredCib) -> BTreeMap<String, String> {
    let cib = config.document();
    let bundles = cib.resources.iter().filter_map(|resource| match resource {
        Resource::Bundle(bundle) => Some(bundle.attrs.id()),
        _ => None,
    });
    let mut unrunnable: BTreeMap<String, String> = bundles
        .map(|id| (id.to_string(), "bundles are not supported".to_string()))
        .collect();
    unrunnable.extend(cib.resources.iter().filter_map(cloned_address(cib)));
    let unfenced = is_fencing_enabled(config) && !can_fence(config);
    for (primitive, _) in primitives(cib) {
        let Some(info) = config.primitive(primitive.attrs.id()) else {
            continue;
        };
        let why = match agent(cib, primitive) {
            Err(error) => Some(error.to_string()),
            Ok(agent) => cannot_run(&agent, info).or_else(|| {
                let stays = unfenced && agent.starts_something() && info.needs_fencing;
                (stays && !is_configured_with_lease(config, primitive.attrs.id())).then(|| {
                    format!(
                        "{agent} needs fencing when its node fails, and there is no fence device: configure \
                         one, let watchdogs fence with stonith-watchdog-timeout, or set stonith-enabled=false to go without"
                    )
                })
            }),
        };
        if let Some(why) = why {
            unrunnable.insert(primitive.attrs.id().to_string(), why);
        }
    }
    unrunnable
}

/// Finds clones of addresses, with the reason why they can't run. Only one host may answer for an
/// address.
fn cloned_address(cib: &Cib) -> impl Fn(&Resource) -> Option<(String, String)> {
    move |resource| {
        let Resource::Clone(clone) = resource else {
            return None;
        };
        let members: Vec<_> = match &*clone.child {
            Resource::Primitive(primitive) => alloc::vec![primitive],
            Resource::Group(group) => group.members.iter().collect(),
            Resource::Clone(_) | Resource::Bundle(_) => Vec::new(),
        };
        let is_address =
            |primitive: &&&Primitive| agent(cib, primitive).is_ok_and(|agent| agent.is_address());
        let address = members.iter().find(is_address)?;
        let is_single = [false, true].into_iter().all(|result| {
            let meta = MetaAttributes::new(cib, Dates::All(result));
            meta.get(clone.attrs.id(), "clone-max").map(parse_score) == Some(1)
        });
        let why = "addresses on several nodes (clones) are not supported";
        (!is_single).then(|| (address.attrs.id().to_string(), why.to_string()))
    }
}

/// Returns the reason why no node can run a resource with this agent and these meta-attributes.
fn cannot_run(agent: &Agent, info: &PrimitiveInfo) -> Option<String> {
    if let Some(why) = fencing_by_pacemaker(agent) {
        return Some(format!("{agent} is not supported: {why}; {RUN_PACEMAKER}"));
    }
    let is_remote = agent.class == Class::Ocf && agent.provider == "pacemaker";
    let why = if is_remote && agent.kind == "remote" {
        "remote nodes are not supported"
    } else if info.is_guest {
        "guest nodes (remote-node) are not supported"
    } else if agent.is_device() && agent.kind == "fence_watchdog" {
        "fence_watchdog is not needed: stonith-watchdog-timeout lets every node with a watchdog fence itself"
    } else if info.uses_unfencing {
        "unfencing is not supported"
    } else {
        return None;
    };
    Some(why.to_string())
}

/// Returns how the software behind an agent depends on Pacemaker's daemons for its own fencing, if
/// it does.
fn fencing_by_pacemaker(agent: &Agent) -> Option<&'static str> {
    match (agent.class, agent.kind.as_str()) {
        (Class::Ocf, "drbd") => Some("DRBD's fencing handler needs Pacemaker"),
        (Class::Ocf, "controld")
        | (Class::Systemd | Class::Service | Class::Lsb, "dlm" | "dlm.service") => {
            Some("DLM's fencing needs Pacemaker")
        }
        (Class::Ocf, "clvm" | "clvmd" | "cmirrord" | "lvmlockd" | "o2cb") => Some(USES_DLM),
        _ => None,
    }
}

/// Warns of file systems and volume groups whose parameters ask for DLM's locks. They aren't
/// refused: their lock manager runs outside the cluster's resources, where it may have its own
/// fence devices.
fn dlm_users(cib: &Cib) -> impl Iterator<Item = String> {
    primitives(cib).into_iter().filter_map(|(primitive, _)| {
        let (name, shared) = match agent(cib, primitive).ok()?.kind.as_str() {
            "Filesystem" => ("fstype", ["gfs2", "ocfs2"]),
            "LVM-activate" => ("vg_access_mode", ["lvmlockd", "clvmd"]),
            _ => return None,
        };
        let mut templates = cib.templates.iter();
        let template =
            templates.find(|template| Some(template.attrs.id()) == primitive.attrs.get("template"));
        let set = value(&primitive.params, name).or_else(|| value(&template?.params, name))?;
        let id = primitive.attrs.id();
        shared.contains(&set).then(|| {
            format!("{id}: {name}={set} may hang once a node is lost: {USES_DLM}; {RUN_PACEMAKER}")
        })
    })
}

/// Describes all unsupported settings of a configuration.
pub(crate) fn refusals(config: &StoredCib) -> Vec<String> {
    let cib = config.document();
    let pairs = cib.crm_config.iter().flat_map(|set| &set.pairs);
    let options = pairs.filter_map(|pair| {
        let (name, value) = (pair.get("name")?, pair.get("value")?);
        match check_option(name, value) {
            // Other invalid values aren't refused, because an operator may have forced them. The
            // option's default applies instead.
            Err(error) if name == LEASE || matches!(error, OptionError::Unsupported(_)) => {
                Some(format!("{name}={value}: {error}"))
            }
            _ => None,
        }
    });
    let mut reasons: Vec<_> = options.collect();
    let unrunnable = unrunnable(config);
    reasons.extend(unrunnable.iter().map(|(id, why)| format!("{id}: {why}")));
    reasons.extend(check::value_errors(cib));
    reasons.extend(loops(cib));
    reasons.extend(constraints::unknown_attributes(cib));
    let tickets = cib
        .constraints
        .iter()
        .filter_map(|constraint| match constraint {
            Constraint::Ticket(ticket) => Some(ticket.attrs.id()),
            _ => None,
        });
    reasons.extend(tickets.map(|id| format!("{id}: tickets are not supported")));
    if !config.setting("stonith-watchdog-timeout").time().is_zero() && !stops_without_quorum(config)
    {
        let why = "watchdogs reset every host that keeps its services without quorum, so they need no-quorum-policy=stop";
        reasons.push(format!("stonith-watchdog-timeout: {why}"));
    }
    if !can_fence(config) {
        reasons.extend(primitives(cib).iter().flat_map(|(primitive, _)| {
            let ops = primitive.operations.iter().filter(|op| {
                op.attrs.get("on-fail") == Some("fence")
                    || value(&op.meta, "on-fail") == Some("fence")
            });
            ops.map(|op| {
                let (id, name) = (primitive.attrs.id(), op.attrs.get("name").unwrap_or(""));
                format!("{id}: on-fail=fence of {name} needs a fence device")
            })
        }));
    }
    reasons
}

/// Returns warnings about the current configuration.
pub(crate) fn warnings(config: &StoredCib) -> Vec<String> {
    let cib = config.document();
    let mut warnings: Vec<_> = check::option_errors(cib).collect();
    let unrunnable = unrunnable(config);
    let left = unrunnable.iter();
    warnings.extend(left.map(|(id, why)| format!("{id} is unmanaged: {why}")));
    let stays = primitives(cib).into_iter().filter(|(primitive, _)| {
        let agent = agent(cib, primitive);
        agent.is_ok_and(|agent| {
            agent.starts_something() && !is_configured_with_lease(config, primitive.attrs.id())
        })
    });
    let stays: Vec<_> = stays.map(|(primitive, _)| primitive.attrs.id()).collect();
    if !is_fencing_enabled(config) && !stays.is_empty() {
        warnings.push(format!(
            "fencing is disabled: if a node fails, these resources may run twice: {}",
            stays.join(", ")
        ));
    }
    let devices = primitives(cib).into_iter();
    let devices = devices.filter(|(p, _)| agent(cib, p).is_ok_and(|agent| agent.is_device()));
    let mut devices = devices
        .map(|(primitive, _)| primitive.attrs.id())
        .peekable();
    if is_fencing_enabled(config)
        && devices.peek().is_some()
        && !devices.any(|id| is_enabled(config, id))
    {
        warnings.push("all fence devices are disabled: no node can be fenced".to_string());
    }
    if config.frequent().ignores_quorum {
        warnings.push(
            "no-quorum-policy=ignore: two partitions may both run all resources, even those on leases"
                .to_string(),
        );
    }
    if cib
        .alerts
        .as_ref()
        .is_some_and(|alerts| !alerts.children.is_empty())
    {
        warnings.push("alerts are not supported and never run".to_string());
    }
    warnings.extend(deferred_fencing(cib));
    warnings.extend(dlm_users(cib));
    warnings.extend(loops(cib));
    warnings.extend(constraints::ineffective(cib));
    warnings.extend(check::unknown_meta(cib));
    warnings.extend(check::without_effect(cib));
    warnings.extend(check::missing_notifications(
        cib,
        Agent::needs_notifications,
    ));
    warnings
}

/// Describes operations with `on-fail=fence`. An online node gets the chance to stop the resource
/// first.
fn deferred_fencing(cib: &Cib) -> Vec<String> {
    let mut descriptions = Vec::new();
    for (primitive, _) in primitives(cib) {
        let ops = primitive.operations.iter().filter(|op| {
            let on_fail = op
                .attrs
                .get("on-fail")
                .or_else(|| value(&op.meta, "on-fail"));
            on_fail == Some("fence") && op.attrs.get("name") != Some("stop")
        });
        descriptions.extend(ops.map(|op| {
            let (id, name) = (primitive.attrs.id(), op.attrs.get("name").unwrap_or(""));
            format!(
                "{id}: a failed {name} stops it; its node is only fenced if the stop fails, too"
            )
        }));
    }
    descriptions
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn config(options: &[(&str, &str)], resources: &str) -> StoredCib {
        let pair = |(name, value): &(&str, &str)| {
            format!("<nvpair id=\"{name}\" name=\"{name}\" value=\"{value}\"/>")
        };
        let pairs: Vec<String> = options.iter().map(pair).collect();
        let pairs = pairs.concat();
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config>\
<cluster_property_set id=\"o\">{pairs}</cluster_property_set></crm_config><nodes/><resources>{resources}\
</resources><constraints/></configuration><status/></cib>"
        );
        StoredCib::parse("cib.xml", &text).unwrap()
    }

    pub(crate) const ADDRESS: &str =
        "<primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"/>";
    const DUMMY: &str = "<primitive id=\"d\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>";
    const FENCED: &str = "<primitive id=\"ip\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><operations>\
<op id=\"m\" name=\"monitor\" interval=\"5s\" on-fail=\"fence\"/></operations></primitive>";
    const DEVICE: &str = "<primitive id=\"f\" class=\"stonith\" type=\"fence_dummy\"/>";

    #[test]
    fn unleased_resources_need_fencing_unless_disabled() {
        assert_eq!(refusals(&config(&[], ADDRESS)), Vec::<String>::new());
        let refused = refusals(&config(&[], DUMMY));
        assert!(
            refused[0].starts_with("d: ocf:heartbeat:Dummy needs fencing when its node fails"),
            "{refused:?}"
        );
        assert!(refusals(&config(&[], &format!("{DUMMY}{DEVICE}"))).is_empty());
        let off = config(&[("stonith-enabled", "false")], DUMMY);
        assert!(refusals(&off).is_empty());
        assert!(warnings(&off)[0].ends_with("may run twice: d"));
        let without_leases = config(&[("ringwright-lease", "false")], ADDRESS);
        assert_eq!(refusals(&without_leases).len(), 1);
    }

    #[test]
    fn health_checks_need_no_fencing() {
        let check = "<primitive id=\"api\" class=\"ocf\" provider=\"ringwright\" type=\"http\"/>";
        assert!(refusals(&config(&[], check)).is_empty());
        assert!(warnings(&config(&[("stonith-enabled", "false")], check)).is_empty());
    }

    #[test]
    fn on_fail_fence_needs_a_device() {
        let options = [("stonith-enabled", "false")];
        assert_eq!(
            refusals(&config(&options, FENCED)),
            ["ip: on-fail=fence of monitor needs a fence device"]
        );
        assert!(refusals(&config(&[], &format!("{FENCED}{DEVICE}"))).is_empty());
    }

    #[test]
    fn unsupported_resources_are_refused() {
        let primitive = |attributes: &str, meta: &str| {
            format!(
                "<primitive id=\"u\" {attributes}><meta_attributes id=\"m\">{meta}</meta_attributes></primitive>"
            )
        };
        let pair = |name: &str, value: &str| {
            format!("<nvpair id=\"p\" name=\"{name}\" value=\"{value}\"/>")
        };
        let virtual_machine = "class=\"ocf\" provider=\"heartbeat\" type=\"VirtualDomain\"";
        let bundle = "<bundle id=\"u\"><docker image=\"x\"/></bundle>".to_string();
        for (resource, why) in [
            (
                primitive("class=\"nagios\" type=\"check_http\"", ""),
                "'nagios' is not an agent class",
            ),
            (
                primitive("class=\"upstart\" type=\"x\"", ""),
                "'upstart' is not an agent class",
            ),
            (
                primitive("class=\"systemd\" type=\"my app\"", ""),
                "'my app' is not a valid agent name",
            ),
            (
                primitive("class=\"ocf\" provider=\"pacemaker\" type=\"remote\"", ""),
                "remote nodes",
            ),
            (
                primitive(virtual_machine, &pair("remote-node", "g")),
                "guest nodes",
            ),
            (
                primitive(
                    "class=\"stonith\" type=\"fence_scsi\"",
                    &pair("provides", "unfencing"),
                ),
                "unfencing",
            ),
            (bundle, "bundles"),
        ] {
            let refused = refusals(&config(&[("stonith-enabled", "false")], &resource));
            assert!(refused[0].starts_with(&format!("u: {why}")), "{refused:?}");
        }
    }

    #[test]
    fn software_that_fences_through_pacemaker_is_refused() {
        let off = [("stonith-enabled", "false")];
        for (attributes, name) in [
            ("class='ocf' provider='pacemaker' type='controld'", "DLM"),
            ("class='systemd' type='dlm'", "DLM"),
            ("class='ocf' provider='heartbeat' type='lvmlockd'", "DLM"),
            ("class='ocf' provider='linbit' type='drbd'", "DRBD"),
        ] {
            for resources in [
                format!("<clone id='c'><primitive id='u' {attributes}/></clone>"),
                format!("<template id='t' {attributes}/><primitive id='u' template='t'/>"),
            ] {
                let refused = refusals(&config(&off, &resources)).concat();
                assert!(refused.starts_with("u: "), "{resources}: {refused}");
                assert!(refused.contains(name), "{refused}");
                assert!(refused.ends_with(RUN_PACEMAKER), "{refused}");
            }
        }
    }

    #[test]
    fn file_systems_that_use_dlm_are_reported() {
        for (fstype, count) in [("gfs2", 1), ("ext4", 0)] {
            let resources = format!(
                "<template id='t' class='ocf' provider='heartbeat' type='Filesystem'><instance_attributes id='i'>\
<nvpair id='n' name='fstype' value='{fstype}'/></instance_attributes></template><primitive id='fs' template='t'/>"
            );
            let all = warnings(&config(&[], &format!("{resources}{DEVICE}")));
            let found = all.iter().filter(|warning| warning.contains(USES_DLM));
            assert_eq!(found.count(), count, "{all:?}");
        }
    }

    /// Returns the reasons to refuse an address with this content.
    fn refused_with(content: &str) -> Vec<String> {
        refusals(&config(
            &[],
            &ADDRESS.replace("/>", &format!(">{content}</primitive>")),
        ))
    }

    fn with_meta(name: &str, value: &str) -> String {
        format!(
            "<meta_attributes id=\"m\"><nvpair id=\"n\" name=\"{name}\" value=\"{value}\"/></meta_attributes>"
        )
    }

    #[test]
    fn invalid_meta_attributes_are_refused() {
        let refused = |name, value| refused_with(&with_meta(name, value));
        assert_eq!(
            refused("target-role", "Stoped"),
            [
                "ip: target-role=Stoped: it takes Started, Stopped, Promoted, Unpromoted, Master, Slave"
            ]
        );
        assert_eq!(
            refused("is-managed", "maybe"),
            ["ip: is-managed=maybe: it takes true, false"]
        );
        assert_eq!(refused("failure-timeout", "abc").len(), 1);
        for (name, value) in [
            ("target-role", "stopped"),
            ("is-managed", "no"),
            ("note", "x"),
            ("priority", "-5"),
            ("failure-timeout", "PT5M"),
            ("failure-timeout", "120000ms"),
        ] {
            assert_eq!(refused(name, value), Vec::<String>::new(), "{name}={value}");
        }
    }

    #[test]
    fn invalid_operation_options_are_refused() {
        let refused = |options: &str| {
            refused_with(&format!(
                "<operations><op id=\"o\" name=\"monitor\" {options}/></operations>"
            ))
        };
        let whole = "interval=\"10s\" timeout=\"20\" on-fail=\"restart\" role=\"started\"";
        assert_eq!(refused(whole), Vec::<String>::new());
        assert_eq!(
            refused("interval=\"10 apples\""),
            ["ip: monitor: interval=10 apples: it takes a time such as 30s or 5min"]
        );
        assert_eq!(refused("on-fail=\"explode\" enabled=\"perhaps\"").len(), 2);
    }

    #[test]
    fn unknown_meta_attribute_is_reported() {
        let content = with_meta("migration-treshold", "3");
        let config = config(
            &[],
            &ADDRESS.replace("/>", &format!(">{content}</primitive>")),
        );
        assert_eq!(
            check::unknown_meta(config.document()),
            ["ip: unknown meta-attribute migration-treshold has no effect"]
        );
    }

    #[test]
    fn invalid_options_are_reported() {
        let config = config(&[("stonith-enabled", "fasle"), ("note", "x")], "");
        assert!(
            check::option_errors(config.document())
                .eq(["stonith-enabled=fasle: it takes true, false; using the default"])
        );
    }
}

//! Formats the cluster like `crm_mon --output-as=xml`: a summary, the nodes, the role of each
//! resource, attributes and failures.

use std::collections::BTreeMap;
use std::fmt::Write;

use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::value::is_true;
use ringwright_scheduler::cib::{Cib, escaped};
use ringwright_scheduler::{
    NodeOverview, Options as Planning, Overview, ResourceKind, ResourceOverview, overview,
};

use super::cluster::describe_exit_code;

/// Formats the state of a cluster with the elements and attributes of `crm_mon`.
pub(crate) fn status_xml(cib: &Cib) -> Result<String, Failure> {
    let shown = overview(cib, &Planning::default())
        .map_err(|refused| Failure::new(refused.features.join("\n")))?;
    let mut out = String::from(
        "<pacemaker-result api-version=\"2.25\" request=\"crm_mon --output-as=xml\">\n",
    );
    let all = primitives(&shown.resources);
    summary(&mut out, cib, &shown, &all);
    out += "  <nodes>\n";
    for it in &shown.nodes {
        let running = all.iter().filter(|one| one.nodes.contains(&it.name));
        node(&mut out, it, running.count());
    }
    out += "  </nodes>\n  <resources>\n";
    for it in &shown.resources {
        resource(&mut out, &shown, it, &it.id, "    ");
    }
    out += "  </resources>\n";
    attributes(&mut out, cib, &shown);
    failures(&mut out, cib);
    out += "  <status code=\"0\" message=\"OK\"/>\n</pacemaker-result>\n";
    Ok(out)
}

/// Returns the primitives among and inside these resources, with each instance of a clone.
fn primitives(resources: &[ResourceOverview]) -> Vec<&ResourceOverview> {
    let inside = resources.iter().flat_map(|it| match it.kind {
        ResourceKind::Primitive => vec![it],
        _ => primitives(&it.children),
    });
    inside.collect()
}

/// Writes the element `summary`: the coordinator, the last change, counts and the main options.
fn summary(out: &mut String, cib: &Cib, shown: &Overview, all: &[&ResourceOverview]) {
    let dc = match shown.nodes.iter().find(|node| node.is_dc) {
        Some(dc) => format!(
            "present=\"true\" name=\"{}\" id=\"{}\" with_quorum=\"{}\"",
            escaped(&dc.name),
            escaped(&dc.id),
            is_true(cib.attrs.get("have-quorum")),
        ),
        None => "present=\"false\"".to_owned(),
    };
    let root = |name| escaped(cib.attrs.get(name).unwrap_or_default());
    let is_on = |name| cib.setting(name).is_on();
    let configured = || all.iter().filter(|it| !it.orphan);
    let _ = writeln!(
        out,
        "  <summary>\n    <stack type=\"corosync\"/>\n    <current_dc {dc}/>\n    \
         <last_change time=\"{}\" user=\"{}\" client=\"{}\" origin=\"{}\"/>\n    <nodes_configured number=\"{}\"/>\n    \
         <resources_configured number=\"{}\" disabled=\"{}\" blocked=\"{}\"/>\n    \
         <cluster_options stonith-enabled=\"{}\" symmetric-cluster=\"{}\" no-quorum-policy=\"{}\" maintenance-mode=\"{}\" \
         stop-all-resources=\"{}\"/>\n  </summary>",
        root("cib-last-written"),
        root("update-user"),
        root("update-client"),
        root("update-origin"),
        shown.nodes.len(),
        configured().count(),
        configured().filter(|it| it.disabled).count(),
        configured().filter(|it| it.blocked).count(),
        is_on("stonith-enabled"),
        is_on("symmetric-cluster"),
        escaped(cib.setting("no-quorum-policy").text()),
        is_on("maintenance-mode"),
        is_on("stop-all-resources"),
    );
}

/// Writes the element of a node on which `running` resources run.
fn node(out: &mut String, node: &NodeOverview, running: usize) {
    let _ = writeln!(
        out,
        "    <node name=\"{}\" id=\"{}\" online=\"{}\" standby=\"{}\" standby_onfail=\"{}\" maintenance=\"{}\" pending=\"{}\" \
         unclean=\"{}\" shutdown=\"{}\" is_dc=\"{}\" resources_running=\"{running}\" type=\"member\"/>",
        escaped(&node.name),
        escaped(&node.id),
        node.online,
        node.standby,
        node.standby_by_failure,
        node.maintenance,
        node.pending,
        node.unclean,
        node.shutting_down,
        node.is_dc,
    );
}

/// Writes the attributes of the online nodes, except the attributes that `crm_mon` shows as
/// failures or as a node's state.
fn attributes(out: &mut String, cib: &Cib, shown: &Overview) {
    let hidden = [
        "fail-count-",
        "last-failure-",
        "shutdown",
        "standby",
        "terminate",
    ];
    *out += "  <node_attributes>\n";
    for node in shown.nodes.iter().filter(|node| node.online) {
        let configured = cib.nodes.iter().filter(|it| node.id == it.attrs.id());
        let states = cib.status.nodes.iter();
        let states = states.filter(|it| node.id == it.attrs.id());
        // Transient values come last, and so replace permanent ones.
        let sets = configured.flat_map(|it| &it.attributes);
        let sets = sets.chain(states.flat_map(|it| &it.transient));
        let pairs = sets.flat_map(|set| &set.pairs);
        let pairs = pairs.filter_map(|pair| Some((pair.get("name")?, pair.get("value")?)));
        let mut values: BTreeMap<_, _> = pairs.collect();
        values.retain(|name, _| !hidden.iter().any(|prefix| name.starts_with(prefix)));
        let _ = writeln!(out, "    <node name=\"{}\">", escaped(&node.name));
        for (name, value) in values {
            let (name, value) = (escaped(name), escaped(value));
            let _ = writeln!(out, "      <attribute name=\"{name}\" value=\"{value}\"/>");
        }
        *out += "    </node>\n";
    }
    *out += "  </node_attributes>\n";
}

/// Writes the last failure of each resource on each node; nothing if there is none.
fn failures(out: &mut String, cib: &Cib) {
    let mut lines = String::new();
    for state in &cib.status.nodes {
        for entry in state.history.iter().flat_map(|history| &history.ops) {
            let Some(id) = entry.id.strip_suffix("_last_failure_0") else {
                continue;
            };
            // Pacemaker also records a probe that finds the resource running, or promoted, under
            // this id.
            let is_probe = entry.operation == "monitor" && entry.interval_ms == 0;
            if is_probe && matches!(entry.rc, 0 | 8) {
                continue;
            }
            let (task, interval) = (escaped(&entry.operation), entry.interval_ms);
            let reason = entry.rare.as_ref().and_then(|it| it.exit_reason.as_deref());
            let _ = writeln!(
                lines,
                "    <failure op_key=\"{}_{task}_{interval}\" node=\"{}\" exitstatus=\"{}\" exitreason=\"{}\" exitcode=\"{}\" \
                 call=\"{}\" interval=\"{interval}\" task=\"{task}\"/>",
                escaped(id),
                escaped(state.attrs.get("uname").unwrap_or_default()),
                describe_exit_code(u8::try_from(entry.rc).unwrap_or(u8::MAX)),
                escaped(reason.unwrap_or("none")),
                entry.rc,
                entry.call_id,
            );
        }
    }
    if !lines.is_empty() {
        let _ = writeln!(out, "  <failures>\n{lines}  </failures>");
    }
}

/// Writes a resource with its children. Agents expect the attributes in this order.
fn resource(out: &mut String, shown: &Overview, it: &ResourceOverview, id: &str, indent: &str) {
    let id = escaped(id);
    let managed = !it.unmanaged;
    let name = match it.kind {
        ResourceKind::Primitive => {
            let _ = writeln!(
                out,
                "{indent}<resource id=\"{id}\" resource_agent=\"{}\" role=\"{}\" active=\"{}\" orphaned=\"{}\" blocked=\"{}\" \
                 managed=\"{managed}\" failed=\"{}\" failure_ignored=\"{}\" nodes_running_on=\"{}\">",
                escaped(it.agent.as_deref().unwrap_or_default()),
                it.role.name(),
                !it.nodes.is_empty(),
                it.orphan,
                it.blocked,
                it.failed,
                it.failure_ignored,
                it.nodes.len(),
            );
            for name in &it.nodes {
                let known = shown.nodes.iter().find(|node| node.name == *name);
                let id = escaped(known.map_or("", |node| &node.id));
                let name = escaped(name);
                let _ = writeln!(out, "{indent}  <node name=\"{name}\" id=\"{id}\"/>");
            }
            "resource"
        }
        ResourceKind::Group => {
            let _ = writeln!(
                out,
                "{indent}<group id=\"{id}\" number_resources=\"{}\" managed=\"{managed}\" disabled=\"{}\">",
                it.children.len(),
                it.disabled,
            );
            "group"
        }
        ResourceKind::Clone => {
            let _ = writeln!(
                out,
                "{indent}<clone id=\"{id}\" multi_state=\"{}\" unique=\"{}\" managed=\"{managed}\" disabled=\"{}\" failed=\"{}\" \
                 failure_ignored=\"{}\">",
                it.promotable, it.unique, it.disabled, it.failed, it.failure_ignored,
            );
            "clone"
        }
        ResourceKind::Bundle => {
            let _ = writeln!(out, "{indent}<bundle id=\"{id}\" managed=\"{managed}\">");
            "bundle"
        }
    };
    let deeper = format!("{indent}  ");
    for child in &it.children {
        // Anonymous instances have the resource's name.
        let id = if it.unique {
            &child.id
        } else {
            base_id(&child.id)
        };
        resource(out, shown, child, id, &deeper);
    }
    let _ = writeln!(out, "{indent}</{name}>");
}

//! `crm_mon` once, as XML: the nodes, and the role of each resource on them.

use std::fmt::Write;

use clap::Parser;
use ringwright_cib::escaped;
use ringwright_cib::primitive::base_id;
use ringwright_placement::{
    NodeOverview, Options as Planning, Overview, ResourceKind, ResourceOverview, overview,
};

use super::{CommandError, CommandResult, configuration, status};

/// Options of `crm_mon`.
#[derive(Debug, Parser)]
#[command(
    about = "Prints the state of the cluster as XML",
    infer_long_args = true
)]
pub(super) struct Options {
    /// Print it once
    #[arg(short = '1', long)]
    one_shot: bool,
    /// Accepted: resources that don't run are always included
    #[arg(short = 'r', long)]
    inactive: bool,
    /// Only `xml` is supported
    #[arg(long, value_name = "FORMAT")]
    output_as: Option<String>,
    /// As `--output-as=xml`
    #[arg(short = 'X', long)]
    as_xml: bool,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        if !self.as_xml && self.output_as.as_deref() != Some("xml") {
            let why = "only --output-as=xml is supported; `ringwright status` prints text";
            return Err(CommandError(status::USAGE, why.to_owned()));
        }
        let shown = overview(&configuration().read()?, &Planning::default())
            .map_err(|refused| CommandError(status::ERROR, refused.features.join("\n")))?;
        Ok(xml(&shown))
    }
}

fn xml(shown: &Overview) -> String {
    let mut out = String::from(
        "<pacemaker-result api-version=\"2.25\" request=\"crm_mon --output-as=xml\">\n  <nodes>\n",
    );
    shown.nodes.iter().for_each(|it| node(&mut out, it));
    out += "  </nodes>\n  <resources>\n";
    for it in &shown.resources {
        resource(&mut out, shown, it, &it.id, "    ");
    }
    out += "  </resources>\n  <status code=\"0\" message=\"OK\"/>\n</pacemaker-result>\n";
    out
}

fn node(out: &mut String, node: &NodeOverview) {
    let _ = writeln!(
        out,
        "    <node name=\"{}\" id=\"{}\" online=\"{}\" standby=\"{}\" standby_onfail=\"{}\" maintenance=\"{}\" pending=\"{}\" \
         unclean=\"{}\" shutdown=\"{}\" is_dc=\"{}\" type=\"member\"/>",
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

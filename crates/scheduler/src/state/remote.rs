//! Creates remote and guest nodes, which run resources without being cluster members.
//!
//! A remote node is defined by a resource with the agent `ocf:pacemaker:remote`. A guest node is
//! defined by the meta attribute `remote-node` of the virtual machine or container that provides
//! it.

use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::cluster::WorkingSet;
use super::resource::is_remote_agent;
use super::setup::{expand, nvset};
use super::{Definition, NodeKind};
use crate::arena::RscId;
use crate::cib::{self, Primitive, Resource, Text};
use crate::rule::{RuleContext, Values};

impl WorkingSet<'_> {
    /// Adds nodes for connection resources and guests.
    pub(super) fn read_remote_nodes(&mut self) {
        let cib = self.cib;
        let templates = &cib.templates;
        let mut names: Vec<String> = Vec::new();
        let mut visit = |p: &Primitive| {
            let p = &expand(p, templates);
            if is_remote_agent(p) {
                names.push(p.attrs.id().to_string());
            }
            names.extend(guest_of(p, self.now).map(|s| s.to_string()));
        };
        for r in &cib.resources {
            match r {
                Resource::Primitive(p) => visit(p),
                Resource::Group(g) => g.members.iter().for_each(&mut visit),
                _ => {}
            }
        }
        for name in names {
            self.have_remote_nodes = true;
            if self.node_by_id_or_name(Some(&name), Some(&name)).is_none() {
                self.add_node(&name, &name, NodeKind::Remote);
            }
        }
    }

    /// Creates the implicit connection of a guest, configured by the `remote-node` meta attribute
    /// of its host resource.
    pub(super) fn read_guest(&mut self, host: RscId) {
        let Some(name) = self.rscs[host].meta.get("remote-node").cloned() else {
            return;
        };
        let meta = |n: &str| self.rscs[host].meta(n).map(ToString::to_string);
        let mut pairs = alloc::vec![
            ("container", self.rscs[host].id.to_string()),
            ("resource-stickiness", "0".to_string()),
        ];
        // If a guest is unmanaged, so is its connection.
        for key in ["is-managed"] {
            if let Some(v) = meta(key) {
                pairs.push((key, v));
            }
        }
        if let Some(v) = meta("remote-allow-migrate") {
            pairs.push(("allow-migrate", v));
        }
        let mut params = Vec::new();
        if let Some(v) = meta("remote-addr") {
            params.push(("addr", v));
        }
        if let Some(v) = meta("remote-port") {
            params.push(("port", v));
        }
        let timeout = meta("remote-connect-timeout");
        let p = create_connection(&name, &pairs, &params, timeout.as_deref());
        let rsc = self.read_primitive(Definition::Generated(Rc::new(p)), &name, None, None);
        self.top.push(rsc);
    }

    /// Links a connection to its remote node.
    pub(super) fn link_remote(&mut self, rsc: RscId) {
        if !self.rscs[rsc].is_primitive()
            || !self.rscs[rsc].def.as_deref().is_some_and(is_remote_agent)
        {
            return;
        }
        let id = self.rscs[rsc].id.clone();
        let Some(node) = self.node_by_id_or_name(Some(&id), Some(&id)) else {
            return;
        };
        self.rscs[rsc].remote_node = Some(node);
        self.nodes[node].connection = Some(rsc);
        if self.rscs[rsc].meta("container").is_none() {
            self.startup_state(node);
        } else {
            self.nodes[node]
                .attrs
                .insert(Text::from("#kind"), Text::from("container"));
        }
    }
}

/// Returns the name of the guest node that a resource hosts.
pub(super) fn guest_of(p: &Primitive, now: i64) -> Option<Text> {
    let context = RuleContext {
        now,
        ..RuleContext::default()
    };
    let mut meta = Values::new();
    context.merge(&mut meta, &p.meta, None);
    meta.get("remote-node").cloned()
}

/// Creates an implicit connection resource.
pub(super) fn create_connection(
    id: &str,
    meta: &[(&str, String)],
    params: &[(&str, String)],
    timeout: Option<&str>,
) -> Primitive {
    let mut p = Primitive::default();
    for (k, v) in [
        ("id", id),
        ("class", "ocf"),
        ("provider", "pacemaker"),
        ("type", "remote"),
    ] {
        p.attrs.set(k, v);
    }
    p.meta.push(nvset(meta));
    p.params.push(nvset(params));
    let op = |name: &str, interval: &str, timeout: &str| {
        let mut op = cib::Operation::default();
        op.attrs.set("name", name);
        op.attrs.set("interval", interval);
        op.attrs.set("timeout", timeout);
        op
    };
    p.operations.push(op("monitor", "30s", "30s"));
    if let Some(t) = timeout {
        p.operations.push(op("start", "0", t));
    }
    p
}

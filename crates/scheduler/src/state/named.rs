//! Finds the resource to which a history belongs.
//!
//! The history of an anonymous clone has no instance number, so an instance has to be chosen for
//! each node. A history whose resource is no longer configured gets an orphan resource, so that it
//! can be stopped.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::cluster::WorkingSet;
use crate::arena::{NodeId, RscId};
use crate::cib::{HistoryResource, Primitive, Text};
use crate::reason::Cause;

impl<'a> WorkingSet<'a> {
    /// Finds the primitive for the history `id`, which is at position `index` among the node's
    /// histories. Returns `None` if it is not configured, and no orphan has been created for it
    /// yet.
    pub(super) fn find_in_history(
        &mut self,
        node: NodeId,
        id: &'a Text,
        index: usize,
    ) -> Option<RscId> {
        let rsc = self.resource_of(id, index).or_else(|| {
            let zero = self
                .rsc_ids
                .get(&*format!("{}:0", strip_instance_number(id)));
            zero.copied().filter(|zero| !self.rscs[*zero].unique)
        })?;
        if !self.rscs[rsc].is_primitive() {
            // A group, clone or bundle has taken the name of a deleted primitive. Orphans come last
            // among the top-level resources.
            let last = self.top.iter().rev().copied();
            let mut orphans = last.take_while(|it| self.rscs[*it].orphan);
            return orphans.find(|it| self.rscs[*it].id == *id);
        }
        let Some(clone) = self.clone_of(rsc).filter(|_| !self.rscs[rsc].unique) else {
            return Some(rsc);
        };
        let base = strip_instance_number(id).to_string();
        let bundle = self.rscs[clone].parent;
        let instance = match bundle {
            Some(b) => self
                .replica_on(b, node)
                .filter(|r| strip_instance_number(&self.rscs[*r].id) == base)?,
            None => self.anonymous_instance(node, clone, &base),
        };
        if self.rscs[instance].id != *id {
            self.rscs[instance].history_name = Some(id.clone());
        }
        Some(instance)
    }

    /// Returns the resource with this id, which is at position `index` of a history.
    fn resource_of(&mut self, id: &'a Text, index: usize) -> Option<RscId> {
        if let Some(&(last, rsc)) = self.previous_history.get(index)
            && last == id
        {
            return Some(rsc);
        }
        let rsc = *self.rsc_ids.get(id)?;
        if let Some(last) = self.previous_history.get_mut(index) {
            *last = (id, rsc);
        } else if index == self.previous_history.len() {
            self.previous_history.push((id, rsc));
        }
        Some(rsc)
    }

    /// Chooses the instance of an anonymous clone for a history on `node`: the one that is already
    /// on that node, else an inactive one, else a new orphan instance.
    pub(super) fn anonymous_instance(&mut self, node: NodeId, clone: RscId, base: &str) -> RscId {
        let mut found = None;
        let mut inactive = None;
        let mut skip_inactive = false;
        for child in self.children(clone) {
            let places = self.active_nodes(child);
            if places.contains(&node) {
                found = self.named_within(child, base);
                if found.is_some_and(|f| !self.rscs[f].running_on.is_empty()) {
                    skip_inactive = true;
                    found = None;
                }
                if found.is_some() {
                    break;
                }
            } else if places.is_empty()
                && !skip_inactive
                && inactive.is_none()
                && !self.rscs[child].blocked
            {
                inactive = self.named_within(child, base).filter(|i| {
                    let pending = self.rscs[*i].pending_node;
                    pending.is_none_or(|p| p == node)
                });
            }
        }
        if found.is_none() && !skip_inactive {
            found = inactive;
        }
        let n = &self.nodes[node];
        let lost = (!n.online || n.unclean) && !self.is_guest(node);
        let universal = {
            let max = self.rscs[clone].clone.as_ref().map_or(0, |c| c.max);
            usize::try_from(max).is_ok_and(|m| m == self.nodes.len())
        };
        match found {
            Some(f) if self.rscs[f].needs_fencing || !lost || universal => f,
            _ => self.extra_instance(clone, base),
        }
    }

    /// Returns the nodes on which an instance is active or pending.
    pub(super) fn active_nodes(&self, child: RscId) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        for p in self.primitives(child) {
            let r = &self.rscs[p];
            nodes.extend(r.running_on.iter().copied().chain(r.pending_node));
        }
        nodes
    }

    pub(super) fn named_within(&self, child: RscId, base: &str) -> Option<RscId> {
        self.primitives(child)
            .into_iter()
            .find(|p| strip_instance_number(&self.rscs[*p].id) == base)
    }

    /// Adds an orphan instance to a clone that is running more often than `clone-max` allows.
    pub(super) fn extra_instance(&mut self, clone: RscId, base: &str) -> RscId {
        let child = self.clone_child(clone);
        let instance = self.new_instance(clone, child);
        self.rscs[instance].orphan = true;
        for c in self.children(instance) {
            self.rscs[c].orphan = true;
        }
        self.named_within(instance, base).unwrap_or(instance)
    }

    pub(super) fn clone_child(&self, clone: RscId) -> &'a crate::cib::Resource {
        let id = &self.rscs[clone].id;
        self.cib
            .resources
            .iter()
            .find_map(|r| match r {
                crate::cib::Resource::Clone(c) if c.attrs.id() == &**id => Some(&*c.child),
                _ => None,
            })
            .expect("clones come from the configuration")
    }

    /// Creates a resource that exists only in a history.
    pub(super) fn create_orphan(&mut self, history: &HistoryResource) -> RscId {
        let mut p = Primitive::default();
        p.attrs.set("id", &history.id);
        p.attrs.set("class", &history.class);
        if let Some(provider) = &history.provider {
            p.attrs.set("provider", provider);
        }
        p.attrs.set("type", &history.kind);
        if let Some(container) = history.extra.get("container") {
            p.meta
                .push(super::setup::nvset(&[("container", container.to_string())]));
        }
        let remote = super::resource::is_remote_agent(&p);
        let rsc = self.read_primitive(
            super::Definition::Generated(alloc::rc::Rc::new(p)),
            &history.id,
            None,
            None,
        );
        self.rscs[rsc].orphan = true;
        self.top.push(rsc);
        if let Some(container) = history.extra.get("container")
            && let Some(&c) = self.rsc_ids.get(container)
        {
            self.rscs[rsc].container = Some(c);
            self.rscs[c].resources_inside.push(rsc);
        }
        if remote {
            self.orphan_connection(rsc, &history.id);
        }
        if self.config.stop_orphans {
            self.with_cause(rsc, |_| Cause::Orphan, |c| c.ban_everywhere(rsc));
        } else {
            self.rscs[rsc].managed = false;
        }
        rsc
    }

    pub(super) fn orphan_connection(&mut self, rsc: RscId, id: &str) {
        self.have_remote_nodes = true;
        let node = self.node_by_id_or_name(Some(id), Some(id));
        let Some(node) = node else {
            return;
        };
        self.rscs[rsc].remote_node = Some(node);
        self.nodes[node].connection = Some(rsc);
        if self.rscs[rsc].container.is_some() {
            self.nodes[node].shutdown = true;
        }
        self.nodes[node].unseen = true;
    }
}

/// Returns a name without the instance number.
pub(crate) fn strip_instance_number(id: &str) -> &str {
    match id.rsplit_once(':') {
        Some((base, number))
            if !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()) =>
        {
            base
        }
        _ => id,
    }
}

//! Computes the `notify_…` variables for the agents of a clone with `notify=true`. They list which
//! instances are active on which nodes, and which are about to start, stop, or change their role.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::cib::Text;
use crate::state::{Role, WorkingSet, natural_order};

/// The `notify_…` attributes of a clone, the same for all of its instances.
pub(super) type NotifyVars = BTreeMap<Text, Text>;

/// Instances with their nodes.
type Entries = Vec<(Text, Option<NodeId>)>;

/// The tasks that trigger notifications.
const CHANGES: [&str; 4] = ["start", "stop", "promote", "demote"];

impl WorkingSet<'_> {
    /// Returns the clone that contains a resource, if it has `notify`.
    fn notifying_clone(&self, rsc: RscId) -> Option<RscId> {
        let mut at = Some(rsc);
        while let Some(id) = at {
            let r = &self.rscs[id];
            if r.clone.is_some() {
                return r.notify.then_some(id);
            }
            at = r.parent;
        }
        None
    }

    /// Adds the notification variables of an action. `notify_vars` caches those of each clone.
    pub(super) fn add_notify_vars(
        &self,
        id: ActionId,
        notify_vars: &mut BTreeMap<RscId, NotifyVars>,
        meta: &mut BTreeMap<Text, Text>,
    ) {
        let a = &self.actions[id];
        let gets_notify_vars = CHANGES.contains(&&*a.task) || a.notify.is_some();
        let clone = a.rsc.and_then(|rsc| self.notifying_clone(rsc));
        if let Some(clone) = clone.filter(|_| gets_notify_vars) {
            let told = notify_vars
                .entry(clone)
                .or_insert_with(|| self.notify_vars(clone));
            meta.extend(
                told.iter()
                    .map(|(name, value)| (name.clone(), value.clone())),
            );
        }
        let Some(notify) = &a.notify else { return };
        let of = &*notify.of;
        let done = match of {
            "start" => "running",
            "stop" => "stopped",
            "promote" => "promoted",
            "demote" => "demoted",
            same => same,
        };
        let key = if notify.kind == "post" { done } else { of };
        for (name, value) in [
            ("notify_type", notify.kind),
            ("notify_operation", of),
            ("notify_key_type", notify.kind),
            ("notify_key_operation", key),
        ] {
            meta.insert(Text::from(name), Text::from(value));
        }
    }

    fn notify_vars(&self, clone: RscId) -> NotifyVars {
        let mut notify_vars = NotifyVars::new();
        for (name, mut entries) in self.entries(clone) {
            entries.sort();
            entries.dedup_by(|one, other| one.0 == other.0);
            let resources = entries.iter().map(|(id, _)| &**id);
            let nodes = entries.iter().filter_map(|(_, node)| *node);
            let nodes = nodes.map(|node| &*self.nodes[node].uname);
            let (resources, nodes) = (joined(resources), joined(nodes));
            // Agents written for older versions know the roles by these names.
            let older = match name {
                "promoted" => Some("master"),
                "unpromoted" => Some("slave"),
                _ => None,
            };
            for name in older.into_iter().chain([name]) {
                notify_vars.insert(
                    Text::from(format!("notify_{name}_resource")),
                    resources.clone(),
                );
                if name != "inactive" {
                    notify_vars.insert(Text::from(format!("notify_{name}_uname")), nodes.clone());
                }
            }
        }
        let nodes = self.nodes.ids().map(|id| &*self.nodes[id].uname);
        let mut all: Vec<&str> = nodes.collect();
        all.sort_by(|one, other| natural_order(one, other));
        let all = joined(all.into_iter());
        notify_vars.insert(Text::from("notify_all_uname"), all.clone());
        notify_vars.insert(Text::from("notify_available_uname"), all);
        notify_vars
    }

    /// Returns the instances by state and by pending action.
    fn entries(&self, clone: RscId) -> BTreeMap<&'static str, Entries> {
        let states = ["active", "inactive", "promoted", "unpromoted"];
        let names = states.into_iter().chain(CHANGES);
        let mut lists: BTreeMap<_, Entries> = names.map(|name| (name, Vec::new())).collect();
        let mut add = |name: &str, entry| {
            if let Some(list) = lists.get_mut(name) {
                list.push(entry);
            }
        };
        let mut members = Vec::new();
        self.primitives_of(clone, &mut members);
        for r in members.into_iter().map(|id| &self.rscs[id]) {
            let entry = (r.id.clone(), r.running_on.first().copied());
            match r.role {
                Role::Stopped | Role::Unknown => add("inactive", (r.id.clone(), None)),
                Role::Started => {}
                Role::Unpromoted => add("unpromoted", entry.clone()),
                Role::Promoted => add("promoted", entry.clone()),
            }
            if r.role >= Role::Started {
                add("active", entry);
            }
            for action in r.actions.iter().map(|id| &self.actions[*id]) {
                if !action.optional && action.node.is_some() {
                    add(&action.task, (r.id.clone(), action.node));
                }
            }
        }
        lists
    }
}

/// Joins words with spaces. An empty list becomes a single space.
fn joined<'a>(words: impl Iterator<Item = &'a str>) -> Text {
    let words: Vec<&str> = words.collect();
    let text = if words.is_empty() {
        String::from(" ")
    } else {
        words.join(" ")
    };
    Text::from(text)
}

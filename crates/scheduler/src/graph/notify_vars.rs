//! Computes the `notify_…` variables for the agents of a clone with `notify=true`. They list which
//! instances are active on which nodes, and which are about to start, stop, or change their role.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use crate::arena::{NodeId, ResourceId};
use crate::cib::Text;
use crate::rule::Values;
use crate::state::{Actions, Cluster, NotifyKey, NotifyPhase, Role, Status, Task};

/// The tasks that trigger notifications.
pub(super) const CHANGES: [Task; 4] = [Task::Start, Task::Stop, Task::Promote, Task::Demote];

/// The ids of instances, each with its node.
type Instances<'c> = Vec<(&'c str, Option<NodeId>)>;

/// Returns the variables that say which notification this is.
pub(super) fn of_notification(key: &NotifyKey) -> impl Iterator<Item = (Text, Text)> {
    // After the change, the key has its completion, such as `running`.
    let completion = key
        .of
        .completion()
        .filter(|_| key.phase == NotifyPhase::Post);
    [
        ("notify_type", key.phase.name()),
        ("notify_operation", key.of.name()),
        ("notify_key_type", key.phase.name()),
        (
            "notify_key_operation",
            completion.as_ref().unwrap_or(&key.of).name(),
        ),
    ]
    .map(|(name, value)| (name.into(), value.into()))
    .into_iter()
}

/// Returns the variables that are the same for all instances of a clone.
pub(super) fn of_clone(
    cluster: &Cluster<'_>,
    status: &Status,
    actions: &Actions,
    clone: ResourceId,
) -> Values {
    let mut variables = Values::new();
    let names_of =
        |nodes: &mut dyn Iterator<Item = NodeId>| joined(nodes.map(|node| &*cluster[node].name));
    for (list, mut instances) in lists(cluster, status, actions, clone) {
        instances.sort();
        instances.dedup_by_key(|(id, _)| *id);
        let ids = joined(instances.iter().map(|(id, _)| *id));
        let nodes = names_of(&mut instances.iter().filter_map(|(_, node)| *node));
        // Agents written for older versions know the roles by these names.
        let older = match list {
            "promoted" => Some("master"),
            "unpromoted" => Some("slave"),
            _ => None,
        };
        for list in older.into_iter().chain([list]) {
            variables.insert(format!("notify_{list}_resource").into(), ids.clone());
            if list != "inactive" {
                variables.insert(format!("notify_{list}_uname").into(), nodes.clone());
            }
        }
    }
    let all = names_of(&mut cluster.sorted_nodes.iter().copied());
    variables.insert("notify_all_uname".into(), all.clone());
    variables.insert("notify_available_uname".into(), all);
    variables
}

/// Returns the instances by their state and by what is about to happen to them.
fn lists<'c>(
    cluster: &'c Cluster<'_>,
    status: &Status,
    actions: &Actions,
    clone: ResourceId,
) -> BTreeMap<&'static str, Instances<'c>> {
    // An agent gets every list, even if it is empty.
    let names = [
        "active",
        "inactive",
        "promoted",
        "unpromoted",
        "start",
        "stop",
        "promote",
        "demote",
    ];
    let mut lists = BTreeMap::from(names.map(|name| (name, Instances::new())));
    for primitive in cluster.primitives(clone) {
        let mut add = |list: &str, node| {
            lists
                .get_mut(list)
                .expect("one of the lists")
                .push((&cluster[primitive].id, node));
        };
        let by_role: &[&str] = match status[primitive].role {
            Role::Stopped | Role::Unknown => &["inactive"],
            Role::Started => &["active"],
            Role::Unpromoted => &["active", "unpromoted"],
            Role::Promoted => &["active", "promoted"],
        };
        for list in by_role {
            add(list, status[primitive].running_on.first().copied());
        }
        for action in actions.of(primitive).iter().map(|id| &actions[*id]) {
            if CHANGES.contains(&action.task) && !action.optional && action.node.is_some() {
                add(action.task.name(), action.node);
            }
        }
    }
    lists
}

/// Joins words with spaces. As in Pacemaker, an empty list becomes a single space.
fn joined<'w>(words: impl Iterator<Item = &'w str>) -> Text {
    let words: Vec<&str> = words.collect();
    if words.is_empty() {
        " ".into()
    } else {
        words.join(" ").into()
    }
}

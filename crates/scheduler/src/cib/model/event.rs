//! Simulates events such as the loss of a node by changing the status section, like `crm_simulate`.
//!
//! Running the scheduler on the changed [`Cib`] then shows how the cluster would react.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::construct::add;
use super::{Cib, HistoryEntry, HistoryResource, NodeState, NvSet, Primitive, RareFields};
use crate::cib::value;
use crate::cib::xml::{Attrs, Text};

/// The reason why an event can't be simulated. The [`Cib`] is left unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EventError {
    /// There is no node with this name.
    #[error("there is no node `{0}`")]
    UnknownNode(String),
    /// There is no primitive with this name, either on its own or in a group or clone.
    #[error("there is no primitive `{0}`")]
    UnknownResource(String),
    /// The resource does not run anywhere, or not on the given node.
    #[error("`{0}` does not run there")]
    NotRunning(String),
    /// The resource runs on several nodes, and none was given.
    #[error("`{resource}` runs on {}: use `{resource}@NODE`", nodes.join(", "))]
    Ambiguous {
        /// The resource.
        resource: String,
        /// The nodes where it runs.
        nodes: Vec<String>,
    },
}

/// The attributes of the `node_state` of an online member.
const UP: [(&str, &str); 4] = [
    ("in_ccm", "true"),
    ("crmd", "online"),
    ("join", "member"),
    ("expected", "member"),
];

/// The attributes of the `node_state` of a node that has shut down cleanly.
const DOWN: [(&str, &str); 4] = [
    ("in_ccm", "false"),
    ("crmd", "offline"),
    ("join", "down"),
    ("expected", "down"),
];

/// The attributes of the `node_state` of a node that has vanished from the membership, but is still
/// expected to be a member.
const LOST: [(&str, &str); 4] = [
    ("in_ccm", "false"),
    ("crmd", "online"),
    ("join", "member"),
    ("expected", "member"),
];

impl Cib {
    /// Sets whether the cluster has quorum.
    pub fn set_quorum(&mut self, quorum: bool) {
        let value = if quorum { "1" } else { "0" };
        self.attrs.set("have-quorum", value);
    }

    /// Makes a node online and a member.
    ///
    /// # Errors
    /// Fails if there is no such node.
    pub fn node_up(&mut self, name: &str) -> Result<(), EventError> {
        set(&mut self.state_of(name)?.attrs, &UP);
        Ok(())
    }

    /// Makes a node leave cleanly, and clears its transient attributes and history.
    ///
    /// # Errors
    /// Fails if there is no such node.
    pub fn node_down(&mut self, name: &str) -> Result<(), EventError> {
        let state = self.state_of(name)?;
        set(&mut state.attrs, &DOWN);
        state.transient.clear();
        state.history.clear();
        let id = state.attrs.id().to_string();
        self.status.capacity.remove(&*id);
        self.unknown.retain(|u| *u.node != *id);
        Ok(())
    }

    /// Makes a node disappear: its resources may still be running, and if fencing is enabled, it
    /// must be fenced.
    ///
    /// # Errors
    /// Fails if there is no such node.
    pub fn node_lost(&mut self, name: &str) -> Result<(), EventError> {
        set(&mut self.state_of(name)?.attrs, &LOST);
        Ok(())
    }

    /// Puts a node on standby until it leaves.
    ///
    /// # Errors
    /// Fails if there is no such node.
    pub fn standby(&mut self, name: &str) -> Result<(), EventError> {
        set_transient(self.state_of(name)?, "standby", "on");
        Ok(())
    }

    /// Makes a recurring monitor of a primitive fail at `now` (seconds since the epoch), on the
    /// given node or the one where it runs, and increases the fail count.
    ///
    /// # Errors
    /// Fails if there is no such primitive or node, if the primitive does not run there, or if it
    /// runs on several nodes and none is given.
    pub fn fail(&mut self, resource: &str, node: Option<&str>, now: i64) -> Result<(), EventError> {
        let interval_ms = self.monitor_interval_ms(resource)?;
        let name = match node {
            Some(name) => name.to_string(),
            None => self.sole_node(resource)?,
        };
        if !self
            .nodes
            .iter()
            .any(|n| n.attrs.get("uname") == Some(&name))
        {
            return Err(EventError::UnknownNode(name));
        }
        let states = &mut self.status.nodes;
        let Some(state) = states
            .iter_mut()
            .find(|s| s.attrs.get("uname") == Some(&name))
        else {
            return Err(EventError::NotRunning(format!("{resource}@{name}")));
        };
        let call = state
            .history
            .iter()
            .flat_map(|r| &r.ops)
            .map(|op| op.call_id)
            .max();
        let call = call.unwrap_or(0).max(0).saturating_add(1);
        let history = state
            .history
            .iter_mut()
            .find(|r| belongs_to(&r.id, resource) && is_running(r));
        let Some(history) = history.map(Arc::make_mut) else {
            return Err(EventError::NotRunning(format!("{resource}@{name}")));
        };
        let recurring = history
            .ops
            .iter()
            .map(|op| op.interval_ms)
            .filter(|ms| *ms > 0)
            .min();
        let interval_ms = recurring.unwrap_or(interval_ms);
        history
            .ops
            .push(failed_monitor_entry(&history.id, interval_ms, call, now));
        let base = base_name(&history.id).to_string();
        let operation = format!("{base}#monitor_{interval_ms}");
        let count = format!("fail-count-{operation}");
        let pairs = state.transient.iter().find_map(|set| set.get(&count));
        let failures = pairs.map_or(0, value::leading_integer).saturating_add(1);
        let failures = match pairs {
            Some("INFINITY") => "INFINITY".to_string(),
            _ => failures.to_string(),
        };
        set_transient(state, &count, &failures);
        set_transient(
            state,
            &format!("last-failure-{operation}"),
            &now.to_string(),
        );
        Ok(())
    }

    /// Forgets the failures of a primitive on all nodes, as a cleanup would. Its history is only
    /// kept on nodes where it is still running. Returns false if there were no failures.
    pub fn clean_up(&mut self, resource: &str) -> bool {
        let mut failed = false;
        for state in &mut self.status.nodes {
            for set in &mut state.transient {
                let before = set.pairs.len();
                set.pairs.retain(|pair| !records_failure(pair, resource));
                failed |= set.pairs.len() < before;
            }
            state.history.retain_mut(|history| {
                if !belongs_to(&history.id, resource) || !history.ops.iter().any(has_failed) {
                    return true;
                }
                failed = true;
                let running = is_running(history);
                let history = Arc::make_mut(history);
                history.ops.retain(|op| !has_failed(op));
                running && !history.ops.is_empty()
            });
        }
        failed
    }

    /// Returns the shortest monitor interval of a primitive, in milliseconds; 10 s if it has no
    /// monitor.
    fn monitor_interval_ms(&self, resource: &str) -> Result<u32, EventError> {
        let mut found: Option<&Primitive> = None;
        for top in &self.resources {
            let mut show = |p| {
                if is_named(p, resource) {
                    found = Some(p);
                }
            };
            top.visit_primitives(&mut show);
        }
        let Some(primitive) = found else {
            return Err(EventError::UnknownResource(resource.to_string()));
        };
        let monitors = primitive
            .operations
            .iter()
            .filter(|op| op.attrs.get("name") == Some("monitor"));
        let intervals = monitors.map(|op| value::interval_ms(op.attrs.get("interval")));
        Ok(intervals.filter(|ms| *ms > 0).min().unwrap_or(10_000))
    }

    /// Returns the only node on which the resource runs.
    fn sole_node(&self, resource: &str) -> Result<String, EventError> {
        let here = |s: &&NodeState| {
            s.history
                .iter()
                .any(|r| belongs_to(&r.id, resource) && is_running(r))
        };
        let running_on = self.status.nodes.iter().filter(here);
        let running_on: Vec<String> = running_on
            .filter_map(|s| s.attrs.get("uname"))
            .map(String::from)
            .collect();
        match &running_on[..] {
            [] => Err(EventError::NotRunning(resource.to_string())),
            [node] => Ok(node.clone()),
            _ => Err(EventError::Ambiguous {
                resource: resource.to_string(),
                nodes: running_on,
            }),
        }
    }

    /// Returns the state of a node, creating one if it has never been seen.
    fn state_of(&mut self, name: &str) -> Result<&mut NodeState, EventError> {
        let states = &mut self.status.nodes;
        if let Some(index) = states
            .iter()
            .position(|s| s.attrs.get("uname") == Some(name))
        {
            return Ok(&mut states[index]);
        }
        let node = self
            .nodes
            .iter()
            .find(|n| n.attrs.get("uname") == Some(name));
        let Some(node) = node else {
            return Err(EventError::UnknownNode(name.to_string()));
        };
        let mut attrs = Attrs::default();
        attrs.set("id", node.attrs.id());
        attrs.set("uname", name);
        states.push(NodeState {
            attrs,
            ..NodeState::default()
        });
        let last = states.len() - 1;
        Ok(&mut states[last])
    }
}

fn set(attrs: &mut Attrs, values: &[(&str, &str)]) {
    for (name, value) in values {
        attrs.set(name, value);
    }
}

/// Sets a transient attribute, replacing any earlier value.
fn set_transient(state: &mut NodeState, name: &str, value: &str) {
    let pairs = state.transient.iter_mut().flat_map(|set| &mut set.pairs);
    if let Some(pair) = pairs.into_iter().find(|p| p.get("name") == Some(name)) {
        pair.set("value", value);
        return;
    }
    let id = format!("status-{}", state.attrs.id());
    if state.transient.is_empty() {
        let mut set = NvSet::default();
        set.attrs.set("id", &id);
        state.transient.push(set);
    }
    add(&mut state.transient, name, value);
    if let Some(pair) = state
        .transient
        .last_mut()
        .and_then(|set| set.pairs.last_mut())
    {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        pair.insert_first("id", &format!("{id}-{name}").replace(|c| !allowed(c), "."));
    }
}

/// Returns the name without the instance number.
fn base_name(id: &str) -> &str {
    match id.rsplit_once(':') {
        Some((base, number)) if number.bytes().all(|b| b.is_ascii_digit()) => base,
        _ => id,
    }
}

/// Returns true if a history belongs to a resource, given by its name or an instance's.
fn belongs_to(history: &str, resource: &str) -> bool {
    history == resource || base_name(history) == resource
}

fn is_named(primitive: &Primitive, resource: &str) -> bool {
    primitive.attrs.id() == resource || primitive.attrs.id() == base_name(resource)
}

/// Returns true if the resource is running after its newest operation; a failed monitor does not
/// mean that it has stopped.
fn is_running(history: &HistoryResource) -> bool {
    let newest = history.ops.iter().max_by_key(|op| op.call_id);
    newest.is_some_and(|op| match &*op.operation {
        "stop" => false,
        // The OCF exit codes are 0 for running, 7 for not running, and 8 for running promoted.
        "monitor" if op.interval_ms > 0 => op.rc != 7,
        _ => matches!(op.rc, 0 | 8),
    })
}

/// Returns true if a node attribute is the `fail-count` or `last-failure` of the resource.
fn records_failure(pair: &Attrs, resource: &str) -> bool {
    let name = pair.get("name").unwrap_or_default();
    let counted = name
        .strip_prefix("fail-count-")
        .or_else(|| name.strip_prefix("last-failure-"));
    counted.is_some_and(|rest| belongs_to(rest.split('#').next().unwrap_or(rest), resource))
}

fn has_failed(op: &HistoryEntry) -> bool {
    let stopped = op.interval_ms > 0 && op.rc == 7;
    op.id.ends_with("_last_failure_0") || stopped || !matches!(op.rc, 0 | 7 | 8)
}

/// Returns the history entry of a recurring monitor that has failed with a generic error.
fn failed_monitor_entry(id: &str, interval_ms: u32, call: i32, now: i64) -> HistoryEntry {
    let key = format!("{id}_monitor_{interval_ms}");
    HistoryEntry {
        id: Text::from(format!("{id}_last_failure_0")),
        key: Some(Text::from(key)),
        call_id: call,
        rare: Some(Box::new(RareFields {
            exit_reason: Some(Text::from("what if")),
            ..RareFields::default()
        })),
        feature_set: Some(Text::from("3.16.1")),
        ..HistoryEntry::completed("monitor", interval_ms, 1)
            .expecting(0)
            .at(now)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::cib::model::{Clone, Primitive};

    fn cib() -> Cib {
        let started = || {
            [
                HistoryEntry::completed("start", 0, 0),
                HistoryEntry::completed("monitor", 7000, 0),
            ]
        };
        Cib::builder()
            .node("n1")
            .node("n2")
            .unseen("n3")
            .resource(Primitive::new("a", "ocf:pacemaker:Dummy").monitor("7s"))
            .resource(Clone::new("c", Primitive::new("b", "ocf:pacemaker:Dummy")))
            .history("n1", "a", started())
            .history("n1", "b", started())
            .history("n2", "b", started())
            .build()
            .unwrap()
    }

    #[test]
    fn failures_are_recorded_and_counted() {
        let mut cib = cib();
        cib.fail("a", None, 5).unwrap();
        cib.fail("a", Some("n1"), 6).unwrap();
        let state = &cib.status.nodes[0];
        let last = state.history[0].ops.last().unwrap();
        assert_eq!(
            (last.interval_ms, last.rc, last.last_rc_change),
            (7000, 1, Some(6))
        );
        assert_eq!(
            state.transient[0].get("fail-count-a#monitor_7000"),
            Some("2")
        );
        assert_eq!(
            state.transient[0].get("last-failure-a#monitor_7000"),
            Some("6")
        );
        assert!(cib.clean_up("a"));
        let state = &cib.status.nodes[0];
        assert_eq!(state.history[0].ops.len(), 2, "it still runs");
        assert!(state.transient[0].pairs.is_empty());
        assert!(!cib.clean_up("a"));
    }

    #[test]
    fn impossible_events_change_nothing() {
        let mut cib = cib();
        let before = cib.clone();
        assert_eq!(cib.node_down("x"), Err(EventError::UnknownNode("x".into())));
        assert_eq!(
            cib.fail("x", None, 0),
            Err(EventError::UnknownResource("x".into()))
        );
        assert_eq!(
            cib.fail("a", Some("n2"), 0),
            Err(EventError::NotRunning("a@n2".into()))
        );
        let nodes = vec!["n1".into(), "n2".into()];
        let resource = "b".into();
        assert_eq!(
            cib.fail("b", None, 0),
            Err(EventError::Ambiguous { resource, nodes })
        );
        assert_eq!(cib, before);
    }

    #[test]
    fn an_unseen_node_can_come_up() {
        let mut cib = cib();
        cib.node_up("n3").unwrap();
        assert_eq!(cib.status.nodes[2].attrs.get("crmd"), Some("online"));
        cib.node_down("n1").unwrap();
        assert!(cib.status.nodes[0].history.is_empty());
        cib.standby("n2").unwrap();
        assert_eq!(cib.status.nodes[1].transient[0].get("standby"), Some("on"));
    }
}

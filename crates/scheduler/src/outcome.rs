//! Predicts the status after a transition graph has been executed, assuming that every step
//! succeeds.
//!
//! The result can be scheduled again, which is how `ringwright place` shows the final state, and
//! how tests check that a plan is complete.

use alloc::format;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::cib::{Attrs, Cib, HistoryEntry, HistoryResource, NodeState, Text};
use crate::graph::{Graph, Step};

impl Graph {
    /// Returns a copy of `cib` whose status shows all steps as successfully executed, except those
    /// that are [`stuck`](Self::stuck).
    pub fn simulate(&self, cib: &Cib) -> Cib {
        let mut after = cib.clone();
        let entries = || cib.status.nodes.iter().flat_map(|state| &state.history);
        // New entries must be newer than all existing ones.
        let latest = entries()
            .flat_map(|record| &record.ops)
            .filter_map(|entry| entry.last_rc_change)
            .max();
        let moment = latest.unwrap_or(0).saturating_add(1);
        let stuck = self.stuck();
        let mut sequence = self.sequence();
        sequence.retain(|place| stuck.binary_search(place).is_err());
        for place in sequence {
            let step = &self.steps[place];
            if step.fence.is_some() {
                fence(&mut after, step);
            } else if !step.pseudo && step.agent.is_some() {
                execute(&mut after, step, moment);
            }
        }
        after
    }
}

/// Records a fencing step: the node is down, and its history and transient attributes are gone.
fn fence(cib: &mut Cib, step: &Step) {
    let Some(node) = step.node.as_deref() else {
        return;
    };
    // Unfencing takes no node down, and the fencing of a guest node is only a pseudo action.
    if step.fence.as_deref() == Some("on") || step.pseudo {
        return;
    }
    let state = node_state(cib, node);
    for (name, value) in [
        ("in_ccm", "false"),
        ("crmd", "offline"),
        ("join", "down"),
        ("expected", "down"),
    ] {
        state.attrs.set(name, value);
    }
    state.history.clear();
    state.transient.clear();
    let id = Text::from(state.attrs.id());
    cib.status.capacity.remove(&id);
}

/// Returns the status entry of the node with this name, adding one if necessary.
fn node_state<'c>(cib: &'c mut Cib, node: &str) -> &'c mut NodeState {
    let id = cib
        .nodes
        .iter()
        .find(|element| element.attrs.get("uname") == Some(node))
        .map_or_else(
            || node.to_string(),
            |element| element.attrs.id().to_string(),
        );
    let nodes = &mut cib.status.nodes;
    let found = nodes
        .iter()
        .position(|state| state.attrs.get("uname") == Some(node) || state.attrs.id() == id);
    let place = found.unwrap_or_else(|| {
        let mut attrs = Attrs::default();
        attrs.set("id", &id);
        attrs.set("uname", node);
        nodes.push(NodeState {
            attrs,
            ..NodeState::default()
        });
        nodes.len() - 1
    });
    &mut nodes[place]
}

/// Records the successful execution of an agent's action in the node's history. `moment` is in
/// seconds since the Unix epoch.
fn execute(cib: &mut Cib, step: &Step, moment: i64) {
    let (Some(node), Some(recorded_id), Some(history)) =
        (&step.node, &step.recorded_id, &step.history)
    else {
        return;
    };
    if matches!(&*step.task, "delete" | "clear_failcount" | "notify") {
        return;
    }
    let state = node_state(cib, node);
    let found = state
        .history
        .iter()
        .position(|record| record.id == *recorded_id)
        .or_else(|| {
            state
                .history
                .iter()
                .position(|record| record.id == *history)
        });
    let place = found.unwrap_or_else(|| {
        let (class, provider, kind) = step.agent.clone().expect("of a primitive");
        state.history.push(Arc::new(HistoryResource {
            id: history.clone(),
            class,
            provider,
            kind,
            extra: Attrs::default(),
            ops: Vec::new(),
        }));
        state.history.len() - 1
    });
    // Call ids are counted within one history record. If the resource has several records on this
    // node, start again from 1.
    let named = |record: &&Arc<HistoryResource>| record.id == state.history[place].id;
    let is_only = state.history.iter().filter(named).nth(1).is_none();
    let ops = &mut Arc::make_mut(&mut state.history[place]).ops;
    let last = ops
        .iter()
        .filter(|_| is_only)
        .map(|entry| entry.call_id)
        .max();
    let recorded = entry(step, history, last.unwrap_or(0).max(0) + 1, moment);
    match ops.iter().position(|entry| entry.id == recorded.id) {
        Some(old) => ops[old] = recorded,
        None => ops.push(recorded),
    }
}

fn entry(step: &Step, history: &Text, call: i32, moment: i64) -> HistoryEntry {
    // Record a completed migration as its effect on the node.
    let task = match &*step.task {
        "migrate_to" => "stop",
        "migrate_from" | "reload-agent" => "start",
        other => other,
    };
    let id = if step.interval_ms > 0 {
        format!("{history}_{}_{}", step.task, step.interval_ms)
    } else {
        format!("{history}_last_0")
    };
    let text = |text: &str| Text::from(text);
    HistoryEntry {
        id: text(&id),
        operation: text(task),
        key: Some(text(&format!("{history}_{task}_{}", step.interval_ms))),
        interval_ms: step.interval_ms,
        call_id: call,
        rc: step.expects,
        transition_key: Some(text(&format!(
            "{call}:-1:{}:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx",
            step.expects
        ))),
        on_node: step.node.clone(),
        digest: step.digest.clone(),
        last_rc_change: Some(moment),
        ..HistoryEntry::default()
    }
}

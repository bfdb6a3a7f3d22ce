//! The output of `ringwright place --json`: one object for each input, with the placements, the
//! actions and the graph of steps.

use ringwright_scheduler::{Active, Change, Reason, UnsupportedFeatures, Verb, active};
use serde_json::{Value, json};

use super::graph::label;
use super::{PlacedCluster, input};

/// Returns placements, actions and graph, and optionally the scores and the constraints without
/// effect.
pub(super) fn object(
    placed: &PlacedCluster<'_>,
    scores: bool,
) -> Result<Value, UnsupportedFeatures> {
    let active = active(placed.after, placed.options)?;
    let case = input::case_name(std::path::Path::new(placed.name));
    let steps = &placed.placement.graph.steps;
    let labels: Vec<String> = steps.iter().map(label::step).collect();
    let edges = steps.iter().enumerate();
    let edges = edges.flat_map(|(then, s)| s.waits_for.iter().map(move |first| (*first, then)));
    let edges: Vec<Value> = edges
        .map(|(first, then)| json!([labels[first], labels[then]]))
        .collect();
    let mut object = json!({
        "case": case,
        "placements": active.iter().map(place).collect::<Vec<_>>(),
        "actions": placed.placement.changes.iter().map(change).collect::<Vec<_>>(),
    });
    if scores {
        let lines = placed.placement.scores.iter().map(label::score);
        object["scores"] = lines.map(Value::from).collect();
        let reasons = placed.placement.reasons.iter().map(reason);
        object["reasons"] = reasons.collect();
        let idle = placed.ineffective.iter();
        let idle = idle.map(|it| json!({"constraint": &*it.constraint, "reason": it.reason}));
        object["without_effect"] = idle.collect();
    }
    object["graph"] = json!({"actions": labels, "edges": edges});
    let stuck = placed.placement.graph.stuck();
    if !stuck.is_empty() {
        object["stuck"] = stuck.iter().map(|step| &*labels[*step]).collect();
    }
    Ok(object)
}

fn reason(reason: &Reason) -> Value {
    json!({
        "resource": &*reason.resource,
        "node": &*reason.node,
        "before": reason.before,
        "after": reason.after,
        "cause": reason.cause.to_string(),
    })
}

fn place(active: &Active) -> Value {
    json!({
        "resource": &*active.resource,
        "instance": active.instance,
        "role": active.role.name(),
        "node": &*active.node,
    })
}

fn change(change: &Change) -> Value {
    let node =
        |node: &Option<ringwright_scheduler::cib::Text>| node.as_ref().map(ToString::to_string);
    if change.verb == Verb::Fence {
        return json!({
            "action": "fence",
            "how": &*change.resource,
            "node": node(&change.source),
            "reason": change.reason,
        });
    }
    json!({
        "action": change.verb.name(),
        "resource": &*change.resource,
        "source": node(&change.source),
        "dest": node(&change.dest),
        "role": change.role.map(ringwright_scheduler::Role::name),
        "next_role": change.next_role.map(ringwright_scheduler::Role::name),
        "blocked": change.blocked,
        "reason": change.reason,
    })
}

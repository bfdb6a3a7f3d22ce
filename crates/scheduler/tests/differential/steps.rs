//! The steps of a transition and their order, as lines.

use std::collections::BTreeMap;

use ringwright_scheduler::Graph;

use super::outcome::Outcome;

/// Adds the steps of a transition graph as `crm_simulate` writes it.
pub(crate) fn read(graph: &str, anonymous: &[String], outcome: &mut Outcome) -> Option<()> {
    let document = roxmltree::Document::parse(graph).ok()?;
    let is_action = |node: &roxmltree::Node<'_, '_>| node.has_attribute("operation_key");
    let mut names = BTreeMap::new();
    let mut waits = Vec::new();
    for synapse in document.root_element().children() {
        let part = |name| synapse.children().find(move |n| n.has_tag_name(name));
        let Some(action) = part("action_set").and_then(|set| set.children().find(is_action)) else {
            continue;
        };
        let node = action.attribute("on_node").unwrap_or_default();
        let name = name(action.attribute("operation_key")?, node, anonymous);
        let id = action.attribute("id")?;
        names.insert(id, name);
        let inputs = part("inputs")
            .into_iter()
            .flat_map(|inputs| inputs.descendants());
        waits.extend(inputs.filter(is_action).map(|first| (id, first)));
    }
    for name in names.values() {
        outcome.step(name.clone());
    }
    for (then, first) in waits {
        let then = names.get(then)?;
        if let Some(first) = names.get(first.attribute("id")?) {
            outcome.step(format!("{then} after {first}"));
        } else {
            let first = name(first.attribute("operation_key")?, "", anonymous);
            outcome.step(format!("{then} in vain after {first}"));
        }
    }
    Some(())
}

/// Adds our steps.
pub(crate) fn add_ours(graph: &Graph, anonymous: &[String], outcome: &mut Outcome) {
    let names: Vec<String> = graph
        .steps
        .iter()
        .map(|step| {
            let node = step.node.as_deref().filter(|_| !step.pseudo);
            name(&step.key, node.unwrap_or_default(), anonymous)
        })
        .collect();
    for (step, then) in graph.steps.iter().zip(&names) {
        outcome.step(then.clone());
        for first in &step.waits_for {
            outcome.step(format!("{then} after {}", names[*first]));
        }
        for first in &step.waits_for_unrunnable {
            outcome.step(format!(
                "{then} in vain after {}",
                name(first, "", anonymous)
            ));
        }
    }
}

/// Returns an action with its node, without the number of an anonymous instance.
fn name(key: &str, node: &str, anonymous: &[String]) -> String {
    let key = match key.split_once(':') {
        Some((base, rest)) if anonymous.iter().any(|a| a == base) => {
            format!(
                "{base}{}",
                rest.trim_start_matches(|c: char| c.is_ascii_digit())
            )
        }
        _ => key.to_owned(),
    };
    format!("{key} {node}").trim_end().to_owned()
}

//! Asks the scheduler why the resources of a collected CIB can't run, as `ringwright place --why`
//! does.

use std::collections::BTreeMap;

use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::{NodeOverview, Options, Placement, overview, place};

use crate::logs::untrusted::safe_name;

/// The most scores and relations between instances that the scheduler may have to keep for a
/// foreign file.
const SCORES_MAX: usize = 500_000;

/// Returns an estimate of the number of scores and relations. A few bytes can ask for thousands of
/// instances.
fn scores(xml: &str) -> Option<usize> {
    let document = roxmltree::Document::parse(xml).ok()?;
    let count = |tag| {
        document
            .descendants()
            .filter(|it| it.has_tag_name(tag))
            .count()
    };
    let limits = document.descendants().filter_map(|it| {
        it.attribute("replicas")
            .or(it.attribute("promoted-max"))
            .or(it
                .attribute("value")
                .filter(|_| it.attribute("name") == Some("clone-max")))
    });
    let instances = limits
        .map(|it| it.parse().unwrap_or(usize::MAX))
        .fold(count("node").max(1), usize::max);
    // Each replica of a bundle is a node too, and has three resources of its own.
    let nodes = instances
        .checked_mul(count("bundle"))?
        .checked_add(count("node").max(count("node_state")).max(1))?;
    let scores = (count("primitive") + 3 * count("bundle"))
        .checked_mul(instances)?
        .checked_mul(nodes)?;
    // A constraint may relate each pair of its resources, and a tag or a template stands for many
    // resources.
    let referred = (count("obj_ref")
        + document
            .descendants()
            .filter(|it| it.has_attribute("template"))
            .count())
    .max(1);
    let mut constraints = document
        .descendants()
        .filter(|it| it.tag_name().name().starts_with("rsc_"));
    constraints.try_fold(scores, |sum, it| {
        let members = it
            .descendants()
            .filter(|it| it.has_tag_name("resource_ref"))
            .count()
            .max(1);
        sum.checked_add(
            (members * referred)
                .checked_mul(instances)?
                .checked_pow(2)?,
        )
    })
}

fn parsed(xml: &str) -> Option<Cib> {
    Some(Cib::parse("cib.xml", xml).ok()?.cib)
}

/// Returns true if fencing is on, and neither a device nor a watchdog can do it.
pub(super) fn lacks_fence_device(xml: &str) -> bool {
    !xml.contains(r#"class="stonith""#)
        && parsed(xml).is_some_and(|cib| {
            // Pacemaker 3.0.2 has a new name for the option, and prefers it.
            let value = ["fencing-enabled", "stonith-enabled"]
                .iter()
                .find_map(|name| cib.crm_config.iter().find_map(|set| set.get(name)));
            value.is_none_or(|it| it == "true") && !cib.setting("have-watchdog").is_on()
        })
}

/// Returns why a node can't take a resource; `None` if it can.
fn obstacle(placed: &Placement, resource: &str, node: &NodeOverview) -> Option<String> {
    let states = [
        (!node.online, "offline"),
        (node.standby, "on standby"),
        (node.maintenance, "in maintenance"),
    ];
    if let Some((_, state)) = states.iter().find(|(holds, _)| *holds) {
        return Some((*state).to_owned());
    }
    placed
        .reason_against(resource, &node.name)
        .map(|it| format!("excluded by {}", it.cause))
}

/// Returns the reason for each resource that no node can take, or whose start is blocked.
pub(super) fn obstacles(xml: &str) -> Option<BTreeMap<String, String>> {
    scores(xml).filter(|it| *it <= SCORES_MAX)?;
    let (cib, options) = (
        parsed(xml)?,
        Options {
            scores: true,
            ..Options::default()
        },
    );
    let (shown, placed) = (overview(&cib, &options).ok()?, place(&cib, &options).ok()?);
    let describe = |id: &str| {
        if cib.setting("stop-all-resources").is_on() {
            return Some("stop-all-resources is set".to_owned());
        }
        if let Some(change) = placed
            .changes
            .iter()
            .find(|it| base_id(&it.resource) == id && it.blocked)
        {
            return Some(format!("it waits for the {}", change.reason.as_ref()?));
        }
        let mut nodes = BTreeMap::<_, Vec<&str>>::new();
        for node in &shown.nodes {
            nodes
                .entry(obstacle(&placed, id, node)?)
                .or_default()
                .push(&node.name);
        }
        Some(
            nodes
                .iter()
                .map(|(why, names)| format!("{} {why}", names.join(" ")))
                .collect::<Vec<_>>()
                .join("; "),
        )
    };
    let (mut found, mut waiting) = (BTreeMap::new(), Vec::from_iter(&shown.resources));
    while let Some(resource) = waiting.pop() {
        let id = base_id(&resource.id);
        waiting.extend(&resource.children);
        if resource.nodes.is_empty() {
            found.extend(describe(id).map(|why| (safe_name(id), why)));
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_instance_of_a_clone_counts_against_the_limit() {
        let xml = r#"<cib><node/><node/><clone><nvpair name="clone-max" value="9"/><primitive/></clone></cib>"#;
        assert_eq!(super::scores(xml), Some(18));
        assert_eq!(
            super::scores("<rsc_order><resource_ref/><resource_ref/><resource_ref/></rsc_order>"),
            Some(9)
        );
    }
}

//! Changes the permanent settings of nodes, like `pcs node`: standby and maintenance mode,
//! attributes, and capacities.

use super::ids::Ids;
use super::pairs::{Pair, put, put_all};
use super::{EditResult, find, refuse};
use crate::cib::{Cib, NvSet};

/// A mode of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switch {
    /// The node runs no resources.
    Standby,
    /// The node's resources are not managed.
    Maintenance,
}

impl Switch {
    fn name(self) -> &'static str {
        match self {
            Self::Standby => "standby",
            Self::Maintenance => "maintenance",
        }
    }
}

/// Sets or clears a mode on the specified nodes, or on all if there are none.
pub fn switch(cib: &mut Cib, nodes: &[String], switch: Switch, on: bool) -> EditResult {
    if cib.nodes.is_empty() {
        return refuse("the configuration has no nodes");
    }
    nodes.iter().try_for_each(|name| find::node(cib, name))?;
    let mut ids = Ids::new(cib);
    let all = nodes.is_empty();
    for node in &mut cib.nodes {
        let name = node.attrs.get("uname").unwrap_or_default().to_owned();
        if all || nodes.contains(&name) {
            let set = format!("nodes-{}", node.attrs.id());
            let value = on.then_some("on");
            put(&mut node.attributes, &mut ids, &set, switch.name(), value);
        }
    }
    Ok(())
}

/// Kinds of values that a node can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// Attributes, which rules can test.
    Attributes,
    /// Capacities of the node.
    Utilization,
}

/// Sets attributes or capacities of a node. An empty value removes the attribute or capacity.
pub fn set(cib: &mut Cib, name: &str, values: Values, pairs: &[Pair]) -> EditResult {
    let mut ids = Ids::new(cib);
    let (sets, set) = sets_of(cib, name, values)?;
    let is_set = |wanted: &str| sets.iter().any(|set| set.get(wanted).is_some());
    let mut gone = pairs.iter().filter(|(_, value)| value.is_empty());
    if values == Values::Attributes
        && let Some((attribute, _)) = gone.find(|(wanted, _)| !is_set(wanted))
    {
        return refuse(format!("`{name}` has no attribute `{attribute}`"));
    }
    put_all(sets, &mut ids, &set, pairs);
    Ok(())
}

/// Returns the sets with the values of a node, and the id for a new one.
pub(super) fn sets_of<'a>(
    cib: &'a mut Cib,
    name: &str,
    values: Values,
) -> EditResult<(&'a mut Vec<NvSet>, String)> {
    find::node(cib, name)?;
    let mut nodes = cib.nodes.iter_mut();
    let Some(node) = nodes.find(|node| node.attrs.get("uname") == Some(name)) else {
        return refuse("the configuration has no nodes");
    };
    let id = node.attrs.id().to_owned();
    Ok(match values {
        Values::Attributes => (&mut node.attributes, format!("nodes-{id}")),
        Values::Utilization => (&mut node.utilization, format!("nodes-{id}-utilization")),
    })
}

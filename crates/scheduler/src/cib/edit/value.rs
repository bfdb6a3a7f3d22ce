//! Reads and writes a single cluster option or node attribute, as `crm_attribute` does. Agents use
//! that command to store their own values in the configuration.

use super::ids::Ids;
use super::node::{Values, sets_of};
use super::pairs::put;
use super::{EditResult, property};
use crate::cib::{Cib, NvSet};

/// The owner of a value.
#[derive(Clone, Copy, Debug)]
pub enum Owner<'a> {
    /// The value is a cluster option.
    Cluster,
    /// The value is an attribute or capacity of the node with this name.
    Node(&'a str, Values),
}

/// The location of a value.
#[derive(Clone, Copy, Debug)]
pub struct ValueLocation<'a> {
    /// Whether the value belongs to the cluster or to a node.
    pub owner: Owner<'a>,
    /// The id of the set that holds the value. If `None`, any set that has the value is used, and a
    /// new value goes into the first set.
    pub set: Option<&'a str>,
    /// The name of the value.
    pub name: &'a str,
}

/// A value that was found in the configuration.
#[derive(Clone, Debug)]
pub struct StoredValue {
    /// The id of the `nvpair` element.
    pub id: String,
    /// The id of the set that contains it.
    pub set: String,
    /// The value.
    pub value: String,
}

impl ValueLocation<'_> {
    fn sets<'a>(&self, cib: &'a mut Cib) -> EditResult<(&'a mut Vec<NvSet>, String)> {
        match self.owner {
            Owner::Cluster => Ok((&mut cib.crm_config, "cib-bootstrap-options".to_owned())),
            Owner::Node(name, values) => sets_of(cib, name, values),
        }
    }

    /// Returns the value, if there is one.
    pub fn find(&self, cib: &mut Cib) -> Option<StoredValue> {
        let (sets, _) = self.sets(cib).ok()?;
        let mut sets = sets
            .iter()
            .filter(|set| self.set.is_none_or(|id| set.attrs.id() == id));
        sets.find_map(|set| {
            let pair = set
                .pairs
                .iter()
                .find(|pair| pair.get("name") == Some(self.name))?;
            Some(StoredValue {
                id: pair.id().to_owned(),
                set: set.attrs.id().to_owned(),
                value: pair.get("value")?.to_owned(),
            })
        })
    }

    /// Sets the value; an empty one removes it. Options that the cluster knows are checked.
    pub fn put(&self, cib: &mut Cib, value: &str) -> EditResult {
        if matches!(self.owner, Owner::Cluster) && !value.is_empty() {
            // Agents store their own values among the cluster options, so unknown names are
            // accepted.
            property::check(self.name, value, true)?;
        }
        let mut ids = Ids::new(cib);
        let (sets, first) = self.sets(cib)?;
        let Some(id) = self.set else {
            put(sets, &mut ids, &first, self.name, Some(value));
            return Ok(());
        };
        let known = sets.iter().position(|set| set.attrs.id() == id);
        // The named set is taken out, so that `put` can't choose another set.
        let mut own: Vec<_> = known.map(|at| sets.remove(at)).into_iter().collect();
        put(&mut own, &mut ids, id, self.name, Some(value));
        let at = known.unwrap_or(sets.len());
        sets.splice(at..at, own);
        Ok(())
    }
}

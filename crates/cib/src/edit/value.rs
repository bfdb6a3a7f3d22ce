//! Values that agents store in the configuration with `crm_attribute`.

use super::ids::Ids;
use super::node::{Values, sets_of};
use super::pairs::put;
use super::{EditResult, property};
use crate::{Cib, NvSet};

/// The owner of a value.
#[derive(Clone, Copy, Debug)]
pub enum Owner<'a> {
    Cluster,
    Node(&'a str, Values),
}

/// The location of a value.
#[derive(Clone, Copy, Debug)]
pub struct ValueLocation<'a> {
    pub owner: Owner<'a>,
    /// The id of the set; without it, any set that has the value, or else the first.
    pub set: Option<&'a str>,
    pub name: &'a str,
}

/// A value, with the ids of itself and of its set.
#[derive(Clone, Debug)]
pub struct StoredValue {
    pub id: String,
    pub set: String,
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
                .find(|it| it.get("name") == Some(self.name))?;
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
            property::check(self.name, value, true)?;
        }
        let mut ids = Ids::new(cib);
        let (sets, first) = self.sets(cib)?;
        let Some(id) = self.set else {
            put(sets, &mut ids, &first, self.name, Some(value));
            return Ok(());
        };
        let known = sets.iter().position(|set| set.attrs.id() == id);
        let mut own: Vec<_> = known.map(|at| sets.remove(at)).into_iter().collect();
        put(&mut own, &mut ids, id, self.name, Some(value));
        let at = known.unwrap_or(sets.len());
        sets.splice(at..at, own);
        Ok(())
    }
}

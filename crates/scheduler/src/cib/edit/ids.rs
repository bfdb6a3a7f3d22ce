//! Allocates XML ids for the elements that an edit adds. Ids must be unique in the whole
//! configuration, and follow the pattern that pcs uses.

use std::collections::BTreeSet;

use super::{EditResult, refuse};
use crate::cib::{Cib, Status};

/// All ids that are in use in a configuration.
#[derive(Debug)]
pub(super) struct Ids(BTreeSet<String>);

impl Ids {
    /// Collects the ids of the configuration.
    pub(super) fn new(cib: &Cib) -> Self {
        // The status is left out, because it may still name a resource that was just deleted.
        let configuration = Cib {
            status: Status::default(),
            ..cib.clone()
        };
        // Quotes within values are escaped, so this finds only attributes.
        let text = configuration.to_xml();
        let ids = text.split(" id=\"").skip(1);
        Self(
            ids.filter_map(|rest| rest.split('"').next())
                .map(str::to_owned)
                .collect(),
        )
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.0.contains(id)
    }

    /// Returns a new id: `base_id` without invalid characters, with a number appended if it already
    /// exists.
    pub(super) fn unused_id(&mut self, base_id: &str) -> String {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let base_id = base_id.replace(|c| !allowed(c), "");
        let mut id = base_id.clone();
        let mut number = 1;
        while !self.0.insert(id.clone()) {
            id = format!("{base_id}-{number}");
            number += 1;
        }
        id
    }

    /// Adds an id chosen by the user; fails if it is invalid or already exists.
    pub(super) fn take(&mut self, id: &str) -> EditResult {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let starts = id.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        if !starts || !id.chars().all(allowed) {
            return refuse(format!(
                "`{id}` is not a valid id: expected a letter or `_`, then letters, digits and `-_.`"
            ));
        }
        if !self.0.insert(id.to_owned()) {
            return refuse(format!("`{id}` already exists"));
        }
        Ok(())
    }
}

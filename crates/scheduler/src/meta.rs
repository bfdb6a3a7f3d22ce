//! The meta-attributes of resources and the priorities of nodes as the scheduler sees them, for
//! callers that need no plan.

use alloc::collections::BTreeMap;

use crate::cib::primitive::base_id;
use crate::cib::{Cib, Text};
use crate::options::Options;
use crate::rule::Values;
use crate::state::{self, State};

/// How the date expressions in rules are decided.
#[derive(Clone, Copy, Debug)]
pub enum Dates {
    /// By this time, in seconds since 1970.
    At(i64),
    /// Every date expression has this result.
    All(bool),
}

/// The effective meta-attributes of all resources, with those from templates, groups, clones and
/// the resource defaults. The sets' scores and rules are applied.
#[derive(Debug)]
pub struct MetaAttributes(BTreeMap<Text, Values>);

impl MetaAttributes {
    /// Evaluates the configuration. The status isn't read.
    #[must_use]
    pub fn new(cib: &Cib, dates: Dates) -> Self {
        let (now, date_result) = match dates {
            Dates::At(now) => (now, None),
            Dates::All(result) => (0, Some(result)),
        };
        let State { cluster, .. } = state::read_configuration(cib, &at(now), date_result);
        let mut all = BTreeMap::new();
        // The instances of a clone have the same attributes, so the first stands for all.
        for resource in cluster.resources.values() {
            all.entry(Text::from(base_id(&resource.id)))
                .or_insert_with(|| resource.meta.clone());
        }
        Self(all)
    }

    /// Returns a meta-attribute of a resource, whose id may have an instance number. Returns `None`
    /// if the attribute isn't set, or if there is no such resource.
    #[must_use]
    pub fn get(&self, resource: &str, name: &str) -> Option<&str> {
        self.0
            .get(base_id(resource))?
            .get(name)
            .map(|value| &**value)
    }
}

/// Returns each cluster node's priority for `priority-fencing-delay`, by the node's name: the sum
/// of the priorities of the resources that run there and haven't failed. A promoted instance counts
/// one more, unless its priority is 0. `now` is in seconds since 1970. Source: Pacemaker 2.1.5.
#[must_use]
pub fn node_priorities(cib: &Cib, now: i64) -> BTreeMap<Text, i64> {
    let State {
        cluster, status, ..
    } = state::read_unchecked(cib, &at(now));
    let members = cluster
        .nodes
        .ids()
        .filter(|node| !cluster[*node].is_remote());
    members
        .map(|node| (cluster[node].name.clone(), status[node].priority))
        .collect()
}

fn at(now: i64) -> Options {
    Options {
        now: Some(now),
        ..Options::default()
    }
}

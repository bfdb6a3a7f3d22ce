//! Reads fail counts from the node attributes, and lets them expire after `failure-timeout`.

use alloc::vec::Vec;
use core::ops::Bound;

use super::action::Actions;
use super::cluster::Cluster;
use super::resource::{is_number, strip_instance_number};
use super::status::Status;
use super::task::Task;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::{leading_integer, parse_score};
use crate::cib::{HistoryEntry, Score, Text, score};

/// The failures on one node.
#[derive(Clone, Copy)]
pub(crate) struct Failures<'f> {
    cluster: &'f Cluster<'f>,
    status: &'f Status,
    node: NodeId,
}

impl<'f> Failures<'f> {
    pub(crate) fn on(cluster: &'f Cluster<'f>, status: &'f Status, node: NodeId) -> Self {
        Self {
            cluster,
            status,
            node,
        }
    }

    /// Returns true if the node has a fail count for any resource.
    pub(crate) fn exist(self) -> bool {
        self.attributes("fail-count-").next().is_some()
    }

    /// Returns the resource's fail count without the failures that have expired.
    pub(crate) fn count(self, resource: ResourceId) -> Score {
        self.sum(resource, |id| {
            let count = self.recorded(id);
            if count > 0 && self.have_expired(id) {
                0
            } else {
                count
            }
        })
    }

    pub(super) fn count_with_expired(self, resource: ResourceId) -> Score {
        self.sum(resource, |id| self.recorded(id))
    }

    /// Returns true if the resource has failed as often as its `migration-threshold` allows.
    pub(crate) fn reach_threshold(self, actions: &Actions, resource: ResourceId) -> bool {
        let threshold = self.cluster[resource].migration_threshold;
        if threshold == 0 || self.status[resource].failure_ignored {
            return false;
        }
        // A count that this transition clears no longer keeps the resource away.
        let clearing = || actions.newest(resource, &Task::ClearFailCount, Some(self.node));
        self.count(resource) >= threshold && clearing().is_none()
    }

    /// Returns true if an operation with `on-fail=block` has failed. Such a failure never expires.
    pub(super) fn never_expire(self, resource: ResourceId) -> bool {
        let cluster = self.cluster;
        let blocking = cluster.all_operations(resource).filter(|spec| {
            let meta = cluster.operation_meta(resource, Some(spec), &spec.task, spec.interval_ms);
            meta.get("on-fail")
                .is_some_and(|reaction| reaction.eq_ignore_ascii_case("block"))
        });
        let blocking: Vec<_> = blocking.collect();
        let blocks = |entry: &HistoryEntry| {
            let mut specs = blocking.iter();
            entry.is_last_failure() && specs.any(|spec| spec.is(&entry.task(), entry.interval_ms))
        };
        let names = [
            &cluster[resource].id,
            self.status.history_name(cluster, resource),
        ];
        let records = cluster.records_on(self.node);
        let records = records.filter(|record| names.contains(&&*record.id));
        !blocking.is_empty() && records.flat_map(|record| &record.ops).any(blocks)
    }

    /// Adds up `count_of` for the resource and, if it is a container, for the resources inside.
    fn sum(self, resource: ResourceId, count_of: impl Fn(ResourceId) -> Score) -> Score {
        let inside = |id: ResourceId| &self.cluster[id].nesting.resources_inside;
        let (mut total, mut left) = (0, Vec::new());
        let mut next = Some(resource);
        while let Some(container) = next {
            total = score::add(total, count_of(container));
            // Two resources that name each other as their container are both counted alone. In a
            // longer cycle, the count ends where it began.
            if !inside(container)
                .iter()
                .all(|id| inside(*id).contains(&container))
            {
                let counts = |id: &&ResourceId| {
                    **id != resource && self.cluster[**id].parent != Some(container)
                };
                left.extend(inside(container).iter().filter(counts));
            }
            next = left.pop();
        }
        total
    }

    fn recorded(self, resource: ResourceId) -> Score {
        let counts = self.values(resource, "fail-count-");
        counts.fold(0, |total, count| score::add(total, parse_score(count)))
    }

    fn have_expired(self, resource: ResourceId) -> bool {
        let timeout = self.cluster[resource].failure_timeout;
        let times = self.values(resource, "last-failure-");
        let last = times.map(|time| leading_integer(time)).max().unwrap_or(0);
        timeout > 0
            && last > 0
            && self.cluster.now > last.saturating_add(timeout)
            && !self.never_expire(resource)
    }

    /// Returns the node's attributes whose names begin with `prefix`, without that prefix.
    fn attributes(self, prefix: &'static str) -> impl Iterator<Item = (&'f str, &'f Text)> {
        let attributes = &self.cluster[self.node].attributes;
        let from_prefix = attributes.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        from_prefix.map_while(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
    }

    /// Returns the values of the attributes with this prefix that are about the resource.
    fn values(self, resource: ResourceId, prefix: &'static str) -> impl Iterator<Item = &'f Text> {
        self.attributes(prefix)
            .filter(move |(name, _)| self.is_about(resource, name))
            .map(|(_, value)| value)
    }

    /// Returns true if `name`, the name of an attribute without its prefix, is about the resource.
    ///
    /// It consists of the resource's name, an optional `:N`, and `#OPERATION_INTERVAL`. Before
    /// Pacemaker 1.1.17 it had no operation; the document's feature set decides which form counts.
    fn is_about(self, resource: ResourceId, name: &str) -> bool {
        let cluster = self.cluster;
        let own_name = self.status.history_name(cluster, resource);
        let rest = if cluster[resource].unique {
            name.strip_prefix(own_name)
        } else {
            // The failures of all anonymous instances count, whatever their numbers.
            let rest = name.strip_prefix(strip_instance_number(own_name));
            rest.map(|rest| match rest.strip_prefix(':') {
                Some(numbered) => numbered.trim_start_matches(|c: char| c.is_ascii_digit()),
                None => rest,
            })
        };
        let by_resource = cluster.config.counts_by_resource;
        match rest {
            None => false,
            Some("") => by_resource,
            Some(_) if by_resource && !cluster.release.always_counts_by_operation() => false,
            Some(rest) => rest
                .strip_prefix('#')
                .and_then(|operation| operation.rsplit_once('_'))
                .is_some_and(|(task, interval)| !task.is_empty() && is_number(interval)),
        }
    }
}

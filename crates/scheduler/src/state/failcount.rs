//! Reads fail counts from the node attributes, lets them expire after `failure-timeout`, and bans a
//! resource from a node on which it has reached its `migration-threshold`.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::cluster::WorkingSet;
use super::history::{HistoryScan, InterpretedEntry};
use super::named::strip_instance_number;
use super::result::rc;
use crate::arena::{NodeId, RscId};
use crate::cib::value::{leading_integer, parse_score};
use crate::cib::{HistoryEntry, INFINITY, Score, score};
use crate::reason::Cause;
use crate::rule::Values;

impl<'a> WorkingSet<'a> {
    /// Returns the resource's name in fail counts.
    fn fail_name(&self, rsc: RscId) -> String {
        let r = &self.rscs[rsc];
        let name = r.history_name();
        if r.unique {
            name.to_string()
        } else {
            strip_instance_number(name).to_string()
        }
    }

    /// Returns the resource's fail count on the node, and the time of its last failure in seconds
    /// since the Unix epoch. With `effective`, expired failures aren't counted.
    pub(crate) fn fail_count(&self, rsc: RscId, node: NodeId, effective: bool) -> (Score, i64) {
        let attrs = &self.nodes[node].attrs;
        let name = self.fail_name(rsc);
        let (mut count, mut last): (Score, i64) = (0, 0);
        // `.` follows `-` in ASCII, so this range has exactly the names with the prefix.
        for (key, value) in attrs.range::<str, _>((
            core::ops::Bound::Included("fail-count-"),
            core::ops::Bound::Excluded("fail-count."),
        )) {
            if self.names_resource(rsc, key, "fail-count-", &name) {
                count = score::add(count, parse_score(value));
            }
        }
        for (key, value) in attrs.range::<str, _>((
            core::ops::Bound::Included("last-failure-"),
            core::ops::Bound::Excluded("last-failure."),
        )) {
            if self.names_resource(rsc, key, "last-failure-", &name) {
                last = last.max(leading_integer(value));
            }
        }
        if effective && count > 0 {
            let timeout = self.rscs[rsc].failure_timeout;
            if timeout > 0
                && !self.blocks_expiry(rsc, node)
                && last > 0
                && self.now > last.saturating_add(timeout)
            {
                count = 0;
            }
        }
        if self.rscs[rsc]
            .resources_inside
            .iter()
            .any(|f| !self.rscs[*f].resources_inside.contains(&rsc))
        {
            for f in &self.rscs[rsc].resources_inside {
                let r = &self.rscs[*f];
                // A container's fail count includes those of the resources that run in it, but not
                // those of its children.
                if r.parent == Some(rsc) {
                    continue;
                }
                let (more, at) = self.fail_count(*f, node, effective);
                count = score::add(count, more);
                last = last.max(at);
            }
        }
        (count, last)
    }

    /// Returns true if the attribute name `key` is about this resource.
    ///
    /// The name consists of `prefix`, the resource's `name`, an optional `:N`, and
    /// `#OPERATION_INTERVAL`. Before Pacemaker 1.1.17 it had no operation; the document's feature
    /// set decides which form counts.
    fn names_resource(&self, rsc: RscId, key: &str, prefix: &str, name: &str) -> bool {
        let Some(rest) = key.strip_prefix(prefix).and_then(|k| k.strip_prefix(name)) else {
            return false;
        };
        let rest = if self.rscs[rsc].unique {
            rest
        } else {
            match rest.strip_prefix(':') {
                Some(r) => r.trim_start_matches(|c: char| c.is_ascii_digit()),
                None => rest,
            }
        };
        if rest.is_empty() {
            return self.config.counts_by_resource;
        }
        if self.config.counts_by_resource && !self.rules.always_counts_by_operation() {
            return false;
        }
        let operation = rest.strip_prefix('#').and_then(|r| r.rsplit_once('_'));
        operation.is_some_and(|(name, interval)| {
            !name.is_empty() && !interval.is_empty() && interval.bytes().all(|b| b.is_ascii_digit())
        })
    }

    /// Returns true if an operation with on-fail=block has failed: such a failure never expires.
    fn blocks_expiry(&self, rsc: RscId, node: NodeId) -> bool {
        let specs: Vec<_> = self.all_operations(rsc).collect();
        let blocking: Vec<_> = specs
            .iter()
            .filter(|o| {
                let meta = self.operation_meta(rsc, Some(o.index), &o.name, o.interval_ms);
                meta.get("on-fail")
                    .is_some_and(|v| v.eq_ignore_ascii_case("block"))
            })
            .collect();
        if blocking.is_empty() {
            return false;
        }
        self.failed_entries(rsc, node).any(|e| {
            blocking
                .iter()
                .any(|o| *o.name == *e.operation && o.interval_ms == e.interval_ms)
        })
    }

    fn failed_entries(&self, rsc: RscId, node: NodeId) -> impl Iterator<Item = &'a HistoryEntry> {
        let (id, name) = (
            self.rscs[rsc].id.clone(),
            self.rscs[rsc].history_name().to_string(),
        );
        let n = &self.nodes[node];
        let (node_id, uname) = (n.id.clone(), n.uname.clone());
        self.cib
            .status
            .nodes
            .iter()
            .filter(move |s| s.attrs.id() == &*node_id || s.attrs.get("uname") == Some(&*uname))
            .flat_map(|s| &s.history)
            .filter(move |h| *h.id == *id || *h.id == *name)
            .flat_map(|h| &h.ops)
            .filter(|e| e.id.ends_with("_last_failure_0"))
    }

    /// Returns true if an entry's failure has expired. Also schedules clearing the fail count.
    pub(super) fn expired(
        &mut self,
        scan: &HistoryScan<'a>,
        entry: &HistoryEntry,
        op: &InterpretedEntry<'_>,
    ) -> bool {
        let (rsc, node) = (scan.rsc, scan.node);
        let timeout = self.rscs[rsc].failure_timeout;
        let harmless_probe = op.is_probe()
            && matches!(
                entry.rc,
                rc::OK
                    | rc::NOT_RUNNING
                    | rc::RUNNING_PROMOTED
                    | rc::DEGRADED
                    | rc::DEGRADED_PROMOTED
            );
        let mut expired = false;
        let mut clear = false;
        let changed = entry.last_rc_change.unwrap_or(0);
        if timeout > 0 && changed > 0 && !self.blocks_expiry(rsc, node) {
            let (unexpired, _) = self.fail_count(rsc, node, true);
            let (any, _) = self.fail_count(rsc, node, false);
            if unexpired == 0 && self.now >= changed.saturating_add(timeout) {
                expired = true;
                clear = any != 0;
            }
        }
        if expired && harmless_probe {
            expired = false;
        }
        if entry.id.ends_with("_last_failure_0") && matches!(&*entry.operation, "start" | "monitor")
        {
            clear |= !expired && self.params_changed_since(rsc, node, entry);
        }
        if clear {
            self.clear_fail_count(rsc, node);
        }
        expired
    }

    /// If the resource has reached its migration threshold on the node, returns what must be banned
    /// there: the resource itself, or its clone if that is anonymous.
    pub(crate) fn over_threshold(&self, rsc: RscId, node: NodeId) -> Option<RscId> {
        let r = &self.rscs[rsc];
        if r.migration_threshold == 0 || r.failure_ignored {
            return None;
        }
        let attrs = &self.nodes[node].attrs;
        let any = attrs
            .range::<str, _>((
                core::ops::Bound::Included("fail-count-"),
                core::ops::Bound::Excluded("fail-count."),
            ))
            .next()
            .is_some();
        if !any {
            return None;
        }
        let (count, _) = self.fail_count(rsc, node, true);
        if count <= 0 || self.will_clear_fail_count(rsc, node) {
            return None;
        }
        let target = if r.unique {
            rsc
        } else {
            self.outermost_group_or_clone(rsc)
        };
        (count >= r.migration_threshold).then_some(target)
    }

    /// Bans nodes where a resource has failed too often.
    pub(crate) fn ban_over_threshold(&mut self) {
        for node in self.node_order.clone() {
            let has = self.nodes[node]
                .attrs
                .keys()
                .any(|k| k.starts_with("fail-count-"));
            if !has {
                continue;
            }
            for top in self.top.clone() {
                for rsc in self.primitives(top) {
                    if let Some(banned) = self.over_threshold(rsc, node) {
                        let cause = |c: &Self| Cause::MigrationThreshold {
                            failures: c.fail_count(rsc, node, true).0,
                            threshold: c.rscs[rsc].migration_threshold,
                        };
                        self.with_cause(banned, cause, |c| {
                            c.add_location_score(banned, node, -INFINITY);
                        });
                    }
                }
            }
        }
    }

    /// Returns an agent's parameters for a node, with rules evaluated.
    pub(crate) fn params(&self, rsc: RscId, node: Option<NodeId>) -> Values {
        let mut values = Values::new();
        let r = &self.rscs[rsc];
        let context = crate::rule::RuleContext {
            node: node.map(|n| &self.nodes[n].attrs),
            agent: Some((&r.class, r.provider.as_deref(), &r.agent)),
            ..self.rule_context()
        };
        if let Some(def) = r.def.as_deref() {
            context.merge(&mut values, &def.params, None);
        }
        let mut at = r.parent;
        while let Some(p) = at {
            context.merge(&mut values, self.parent_params(p), None);
            at = self.rscs[p].parent;
        }
        values
    }

    fn parent_params(&self, parent: RscId) -> &'a [crate::cib::NvSet] {
        let id = strip_instance_number(&self.rscs[parent].id);
        self.cib
            .resources
            .iter()
            .find_map(|r| match r {
                crate::cib::Resource::Group(g) if g.attrs.id() == id => Some(&*g.params),
                crate::cib::Resource::Clone(c) if c.attrs.id() == id => Some(&*c.params),
                crate::cib::Resource::Clone(c) => match &*c.child {
                    crate::cib::Resource::Group(g) if g.attrs.id() == id => Some(&*g.params),
                    _ => None,
                },
                _ => None,
            })
            .unwrap_or(&[])
    }
}

//! Records why scores change, if the caller has asked for reasons.
//!
//! Code that changes scores runs inside `with_cause`, which compares the tables before and after.
//! The scoring code itself thus needs no bookkeeping.

use alloc::vec::Vec;

use super::Table;
use super::cluster::{ReasonLine, WorkingSet};
use crate::arena::{NodeId, RscId};
use crate::cib::Score;
use crate::reason::{Cause, Reason};

impl WorkingSet<'_> {
    /// Runs `step`, and attributes its changes to the scores of `rsc` and its children to `cause`.
    pub(crate) fn with_cause<R>(
        &mut self,
        rsc: RscId,
        cause: impl FnOnce(&Self) -> Cause,
        step: impl FnOnce(&mut Self) -> R,
    ) -> R {
        if self.reasons.is_none() {
            return step(self);
        }
        let cause = cause(self);
        let mut before = Vec::new();
        self.tables(rsc, &mut before);
        let result = step(self);
        for (rsc, table) in before {
            let after = self.rscs[rsc].allowed.clone();
            self.record_reason(rsc, &table, &after, &cause);
        }
        result
    }

    fn tables(&self, rsc: RscId, out: &mut Vec<(RscId, Table)>) {
        let r = &self.rscs[rsc];
        out.push((rsc, r.allowed.clone()));
        for child in &r.children {
            self.tables(*child, out);
        }
    }

    /// Records the differences between two tables of a resource.
    pub(crate) fn record_reason(
        &mut self,
        rsc: RscId,
        before: &Table,
        after: &Table,
        cause: &Cause,
    ) {
        let nodes = self.nodes_all();
        let Some(lines) = &mut self.reasons else {
            return;
        };
        for node in nodes {
            let (before, after) = (before.get(node), after.get(node));
            if before != after {
                lines.push(ReasonLine {
                    rsc,
                    node,
                    before,
                    after,
                    cause: cause.clone(),
                });
            }
        }
    }

    /// Records nodes whose initial score is not 0.
    pub(crate) fn record_node_scores(&mut self) {
        if self.reasons.is_none() {
            return;
        }
        let scored = self.nodes.ids().filter(|n| self.nodes[*n].score != 0);
        let scored: Vec<(NodeId, Score)> = scored.map(|n| (n, self.nodes[n].score)).collect();
        for rsc in self.rscs.ids().collect::<Vec<_>>() {
            let mut zero = self.rscs[rsc].allowed.clone();
            for (node, _) in &scored {
                if zero.get(*node).is_some() {
                    zero.set(*node, 0);
                }
            }
            let is = self.rscs[rsc].allowed.clone();
            self.record_reason(rsc, &zero, &is, &Cause::Node);
        }
    }

    /// Returns the number of reasons recorded so far, as a mark for [`Self::discard_reasons`].
    pub(crate) fn reasons_mark(&self) -> usize {
        self.reasons.as_ref().map_or(0, Vec::len)
    }

    /// Removes the reasons recorded for a resource since a mark, after its scores have been
    /// restored.
    pub(crate) fn discard_reasons(&mut self, mark: usize, rsc: RscId) {
        let Some(lines) = &mut self.reasons else {
            return;
        };
        let since = lines.split_off(mark);
        lines.extend(since.into_iter().filter(|l| l.rsc != rsc));
    }

    pub(crate) fn named_reasons(&mut self) -> Vec<Reason> {
        let lines = self.reasons.take().unwrap_or_default();
        let named = lines.into_iter().map(|l| Reason {
            resource: self.rscs[l.rsc].id.clone(),
            node: self.nodes[l.node].uname.clone(),
            before: l.before,
            after: l.after,
            cause: l.cause,
        });
        named.collect()
    }
}

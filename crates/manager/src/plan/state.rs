//! The current transition, and what decides about the next one.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::unfinished::Unfinished;
use crate::graph::Transition;
use crate::shared::change::Change;
use crate::{Instant, Manager};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Planning {
    pub(crate) transition: Option<Transition>,
    pub(crate) unfinished: Unfinished,
    /// Something has changed since the last plan.
    pub(crate) dirty: bool,
    /// The moment at which time alone may change the plan, in seconds since 1970.
    pub(crate) recheck: Option<u64>,
    /// Plans in a row since the last input.
    pub(super) plans: u32,
    /// Reasons why the last plan failed, or parts of it did.
    pub(super) impossible: BTreeSet<String>,
    /// Cleanups that wait for the end of a transition with a start.
    pub(super) postponed: Vec<Change>,
    /// Resources that wait for a lease, and overdue steps, that were already reported.
    pub(crate) reported_waits: BTreeSet<String>,
    pub(super) reported_overdue: BTreeSet<(u32, u32)>,
}

impl Planning {
    /// Returns true if no action is running or about to be planned.
    pub(crate) fn is_idle(&self) -> bool {
        self.transition.is_none() && self.unfinished.is_empty() && !self.dirty
    }
}

impl Manager {
    /// Reasons why there is no plan, or why parts of it can't be carried out. Empty if all is well.
    pub fn impossible(&self) -> impl Iterator<Item = &str> {
        self.planning.impossible.iter().map(String::as_str)
    }

    /// Returns when the DC has to make its next announcement.
    pub(crate) fn driver_timeout(&self) -> Option<Instant> {
        if self.dc() != Some(self.me) || !self.is_settled() {
            return None;
        }
        let untold = self
            .running()
            .filter(|(number, ..)| !self.planning.reported_overdue.contains(number));
        let overdue = untold.map(|(_, step, since)| since + self.time_limit(step));
        let recheck = self.planning.recheck.map(|at| self.at_unix(at));
        let others = [recheck, self.fencing.retry_at, self.proceed_timeout()];
        overdue.chain(others.into_iter().flatten()).min()
    }
}

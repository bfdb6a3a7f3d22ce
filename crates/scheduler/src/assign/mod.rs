//! Chooses a node and a role for every resource.
//!
//! Each resource has a table of scores, one per allowed node. Locations, stickiness and failures
//! set the initial scores. Colocations then adjust them: a colocation's primary is placed first,
//! and its dependent follows. The node with the highest score wins, and a node with a negative
//! score is never used.

mod base;
mod bundle;
mod clone;
mod colocation;
mod distribution;
mod group;
mod hash_order;
mod health;
mod inherited;
mod instance;
mod pick;
mod preferences;
mod primitive;
mod promotable;
mod utilization;

pub(crate) use inherited::Side;

use alloc::vec::Vec;

use crate::arena::{NodeId, RscId};
use crate::state::{Kind, PlacementStrategy, WorkingSet};

impl WorkingSet<'_> {
    /// Assigns all resources: remote connections first, then by priority.
    pub(crate) fn assign_all(&mut self) {
        if self.config.strategy != PlacementStrategy::Default {
            self.sort_by_scores();
        }
        let top: Vec<RscId> = self.top.clone();
        if self.have_remote_nodes {
            for &rsc in &top {
                if self.is_connection(rsc) {
                    let target = self.rscs[rsc].migrating.map(|(_, target)| target);
                    self.assign(rsc, target);
                }
            }
        }
        for &rsc in &top {
            if !self.is_connection(rsc) {
                self.assign(rsc, None);
            }
        }
    }

    /// Assigns a resource of any kind, after those it depends on. Returns its node, if it has a
    /// single one.
    pub(crate) fn assign(&mut self, rsc: RscId, prefer: Option<NodeId>) -> Option<NodeId> {
        match self.rscs[rsc].kind {
            Kind::Primitive => self.assign_primitive(rsc, prefer),
            Kind::Group => self.assign_group(rsc, prefer),
            Kind::Clone => {
                self.assign_clone(rsc);
                None
            }
            Kind::Bundle => {
                self.assign_bundle(rsc);
                None
            }
        }
    }
}

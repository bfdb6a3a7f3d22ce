//! Ends the claim of a member to a leased resource that has moved on without it.
//!
//! The clock of a suspended machine stands still, so it returns with a lease that the others have waited out. Placement would find
//! the resource on two nodes, and stop it on both. Instead the member that was away stops it, and is probed again.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_cib::Resource;

use crate::resource::Operation;
use crate::sync::message::Hello;
use crate::{Manager, NodeId};

impl Manager {
    /// Lets each member give up what another has started, or is starting, on a later quorate ring. All members do this as they settle.
    pub(crate) fn drop_superseded(&mut self, hellos: &BTreeMap<NodeId, Hello>) {
        for (node, hello) in hellos {
            for resource in self.superseded(hello, hellos) {
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    status.resources.remove(&resource);
                }
                if *node == self.me {
                    self.own.resources.remove(&resource);
                    self.stop_unplanned(&resource);
                    self.begin_local();
                }
            }
        }
    }

    fn superseded(&self, hello: &Hello, hellos: &BTreeMap<NodeId, Hello>) -> Vec<String> {
        let base = &self.shared.base;
        let runs_elsewhere = |id: &&str| {
            let is_start = |(of, what): &(String, _)| of == id && *what == Operation::Start;
            let runs = |other: &Hello| {
                let history = other.own.resources.get(*id);
                history.is_some_and(|history| history.held().is_some())
                    || other.in_flight.values().flatten().any(is_start)
            };
            let mut others = hellos.values();
            others.any(|it| it.last_quorate_ring > hello.last_quorate_ring && runs(it))
        };
        let is_single = |id: &&str| {
            let is_plain =
                |it: &&Resource| matches!(it, Resource::Primitive(_) | Resource::Group(_));
            let mut plain = base.document().resources.iter().filter(is_plain);
            plain.any(|it| it.ids().contains(id))
        };
        let is_leased =
            |id: &&str| self.lease().is_some() && base.dependents().leased.contains(*id);
        let held = hello.own.holdings().filter(is_leased);
        let moved = held.filter(runs_elsewhere).filter(is_single);
        moved.map(String::from).collect()
    }
}

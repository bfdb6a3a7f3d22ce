//! Ends the claim of a member to a leased resource that has moved on without it.
//!
//! The clock of a suspended machine stands still, so it returns with a lease that the others have waited out. Placement would find
//! the resource on two nodes, and stop it on both. Instead the member that was away stops it, and is probed again.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_cib::Resource;

use crate::NodeId;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::sync::message::Hello;

/// Returns the leased resources that the sender of `hello` claims, although another member has started them on a later quorate ring.
pub(crate) fn superseded(
    shared: &SharedState,
    hello: &Hello,
    hellos: &BTreeMap<NodeId, Hello>,
) -> Vec<String> {
    let base = &shared.base;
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
        let is_plain = |it: &&Resource| matches!(it, Resource::Primitive(_) | Resource::Group(_));
        let mut plain = base.document().resources.iter().filter(is_plain);
        plain.any(|it| it.ids().contains(id))
    };
    let is_leased =
        |id: &&str| shared.members_lease().is_some() && base.dependents().leased.contains(*id);
    let held = hello.own.holdings().filter(is_leased);
    let moved = held.filter(runs_elsewhere).filter(is_single);
    moved.map(String::from).collect()
}

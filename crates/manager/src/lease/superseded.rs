//! Finds leased resources that a returning member still claims, although another member has taken
//! them over.
//!
//! The clock of a suspended machine stands still, so the machine returns with a lease that the
//! others have already waited out. The scheduler would find the resource on two nodes, and stop it
//! on both. Instead, only the member that was away stops it, and is then probed again.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_scheduler::cib::Resource;

use crate::NodeId;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::sync::message::Hello;

/// Returns the leased resources that the sender of `hello` claims, although another member has
/// started them on a later quorate ring.
pub(crate) fn superseded(
    shared: &SharedState,
    hello: &Hello,
    hellos: &BTreeMap<NodeId, Hello>,
) -> Vec<String> {
    let config = &shared.config;
    let runs_elsewhere = |id: &&str| {
        let is_start = |(of, what): &(String, _)| of == id && *what == Operation::Start;
        let runs = |other: &Hello| {
            let history = other.status.resources.get(*id);
            history.is_some_and(|history| history.digest_if_running().is_some())
                || other.in_flight.values().flatten().any(is_start)
        };
        let mut others = hellos.values();
        others.any(|other| other.last_quorate_ring > hello.last_quorate_ring && runs(other))
    };
    // Clones may run on several nodes at once.
    let is_single = |id: &&str| {
        let is_plain =
            |resource: &&Resource| matches!(resource, Resource::Primitive(_) | Resource::Group(_));
        let mut plain = config.document().resources.iter().filter(is_plain);
        plain.any(|resource| resource.ids().contains(id))
    };
    let is_leased = |id: &&str| {
        shared.members_lease().is_some() && config.resource_kinds().leased.contains(*id)
    };
    let histories = hello.status.resources.iter();
    let active = histories.filter(|(_, history)| history.counts_as_active());
    let held = active.map(|(id, _)| id.as_str()).filter(is_leased);
    let moved = held.filter(runs_elsewhere).filter(is_single);
    moved.map(String::from).collect()
}

//! Answers what the configuration intends for a resource: whether it should run, is managed, is
//! leased, or needs fencing.
//!
//! The answers combine the resource's meta-attributes with the cluster's options.

use ringwright_scheduler::cib::primitive::base_id;

use super::options::has_leases;
use super::stored_cib::StoredCib;

/// Returns true if the resource is configured to be held on a lease, so that it stops by itself
/// soon after its node has died. Maintenance is not considered here.
pub(crate) fn is_configured_with_lease(config: &StoredCib, resource: &str) -> bool {
    has_leases(config) && config.resource_kinds().leased.contains(base_id(resource))
}

/// Returns true if the resource is configured and not disabled. `resource` may be the id of a clone
/// instance.
pub(crate) fn is_enabled(config: &StoredCib, resource: &str) -> bool {
    let primitive = config.primitive(resource);
    primitive.is_some_and(|primitive| !primitive.is_stopped)
}

/// Returns true if the resource, after its node is lost, may only start elsewhere once that node
/// has been fenced.
pub(crate) fn needs_fencing(config: &StoredCib, resource: &str) -> bool {
    config
        .primitive(resource)
        .is_some_and(|primitive| primitive.needs_fencing)
}

/// Returns true if the cluster doesn't manage a resource: by its meta-attributes, or in maintenance
/// mode.
pub(crate) fn is_unmanaged(config: &StoredCib, resource: &str) -> bool {
    let primitive = config.primitive(resource);
    config.is_in_maintenance() || primitive.is_some_and(|primitive| primitive.is_unmanaged)
}

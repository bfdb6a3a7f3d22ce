//! The intended state of resources, by their meta-attributes and the cluster's options.

use ringwright_cib::primitive::base_id;

use super::options::has_leases;
use super::stored_cib::StoredCib;

/// Returns true if a resource stops by itself soon after its node has died: it is held on a lease, except in maintenance.
pub(crate) fn expires(base: &StoredCib, resource: &str) -> bool {
    has_leases(base) && base.dependents().leased.contains(base_id(resource))
}

/// Returns a resource's priority. A promoted instance counts slightly more, unless the priority is zero.
pub(crate) fn priority(base: &StoredCib, id: &str, promoted: bool) -> i64 {
    match base.primitive(id).map_or(0, |primitive| primitive.priority) {
        0 => 0,
        priority => i64::from(promoted) + priority,
    }
}

/// Returns true if a resource, or the one it is an instance of, should run somewhere.
pub(crate) fn is_wanted(base: &StoredCib, resource: &str) -> bool {
    let primitive = base.primitive(resource);
    primitive.is_some_and(|primitive| !primitive.is_stopped)
}

/// Returns true if a configured resource that ran on a lost node only starts elsewhere after fencing.
pub(crate) fn needs_fencing(base: &StoredCib, resource: &str) -> bool {
    base.primitive(resource)
        .is_some_and(|primitive| primitive.needs_fencing)
}

/// Returns true if the cluster doesn't manage a resource: by its meta-attributes, or in maintenance mode.
pub(crate) fn is_unmanaged(base: &StoredCib, resource: &str) -> bool {
    let primitive = base.primitive(resource);
    base.is_in_maintenance() || primitive.is_some_and(|primitive| primitive.is_unmanaged)
}

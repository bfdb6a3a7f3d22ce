//! The properties that a simulated run must satisfy, one per file. Each checker reads a [`History`]
//! and returns the first [`Violation`].
//!
//! [`safety`] checks the properties that hold at any time, whatever the faults. [`settled`] checks
//! that the cluster has recovered once the faults are over. [`healthy`] and [`failover`] check that
//! the unaffected nodes keep working while the faults last.

pub mod agreed_order;
pub mod at_most_once;
pub mod configuration;
pub mod failover;
pub mod groups;
pub mod healthy;
pub mod lives;
pub mod one_holder;
pub mod one_side;
pub mod prefix;
pub mod quorum;
pub mod ring_ids;
pub mod self_delivery;
pub mod sender_order;
pub mod settled;
pub mod virtual_synchrony;

use ringwright_totem::Instant;

use crate::history::History;
use crate::settings::Settings;
pub use crate::violation::{Checker, Violation};

/// All properties that hold at any time.
pub const SAFETY: [Checker; 12] = [
    at_most_once::check,
    configuration::check,
    ring_ids::check,
    agreed_order::check,
    virtual_synchrony::check,
    sender_order::check,
    prefix::check,
    groups::check,
    one_side::check,
    quorum::check,
    lives::check,
    one_holder::check,
];

/// Checks a history against all of [`SAFETY`].
pub fn safety(history: &History, settings: &Settings) -> Result<(), Violation> {
    SAFETY.iter().try_for_each(|check| check(history, settings))
}

/// Returns a violation of `property` at the time `at`, unless `holds` is true.
fn ensure(
    holds: bool,
    property: &'static str,
    at: Instant,
    details: impl FnOnce() -> String,
) -> Result<(), Violation> {
    if holds {
        return Ok(());
    }
    let details = details();
    Err(Violation {
        property,
        at,
        details,
    })
}

#[cfg(test)]
mod forge;

//! Marks in your program that guide a search of `ringwright-turmoil`. Outside a search they do
//! nothing, so they can stay in production.
//!
//! The ideas are `BUGGIFY` and the code probes of `FoundationDB`.

use ringwright_runtime::observer::{self, Event};

/// Marks a point at which a fault would be interesting. A search begins some of its faults on this
/// host while the task waits here.
///
/// A replica's reads and commands, and a guard's `is_valid`, mark such points by themselves.
///
/// The point also counts as [`reached`]. Cancel safe.
///
/// ```
/// # async fn charge_card() {}
/// # async fn mark_as_paid() {}
/// # async fn pay() {
/// charge_card().await;
/// ringwright::simulation::fault_point("charged, but not recorded").await;
/// mark_as_paid().await;
/// # }
/// ```
pub async fn fault_point(name: &'static str) {
    reached(name);
    if let Some(time) = observer::fault_point(name) {
        tokio::time::sleep(time).await;
    }
}

/// Notes that a condition was reached, on a host, in a client or in the test itself.
///
/// A search counts the seeds that reach each name, and `Search::must_reach` fails if there is no
/// such seed.
pub fn reached(name: &'static str) {
    observer::tell(Event::Reached(name));
}

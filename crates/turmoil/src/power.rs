//! [`power_cycle`], the power switch that a program's fencing calls.
//!
//! A host can't be switched off within a step of turmoil. So the call leaves a request with the
//! victim's [`System`], and whoever drives the simulation carries it out between two steps.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;

use crate::system::System;

thread_local! {
    /// The machines whose requests are being taken, by their names. The caller may be on a host
    /// without a [`System`], so the list belongs to the simulation's thread.
    static OUTLETS: RefCell<BTreeMap<String, System>> = const { RefCell::new(BTreeMap::new()) };
}

/// Takes the power from a host of [`Trial::host`](crate::Trial::host), as a fence device does. The
/// host boots again after 1 to 10 s. A host of a `Cluster` loses power at once, for 5 s.
///
/// Call this in the function of `Builder::fencing`, or on a host that plays the device. In the
/// first case, no fault of the network keeps the call from the switch.
///
/// `Ok` means that the host has lost power. That usually takes up to half a second. But while a
/// [`Search`](crate::Search) has faults to come or in force, the switch may take up to 15 s, or
/// fail. A request stays in force if its future is dropped, or if its caller dies.
///
/// ```
/// # use ringwright::Node;
/// let builder = Node::builder(1).fencing(|node| async move {
///     Ok(ringwright_turmoil::power_cycle(&format!("n{node}")).await?)
/// });
/// ```
///
/// # Errors
/// * `Other` if the switch has failed. The host may or may not have lost power.
/// * `NotFound` if there is no such host.
/// * `Unsupported` outside [`Trial::run`](crate::Trial::run) and a `Cluster`. With
///   [`SimHosts`](crate::SimHosts), pass the request to the test, and call `Sim::crash` there.
pub async fn power_cycle(host: &str) -> io::Result<()> {
    let answer = OUTLETS.with_borrow(|outlets| match outlets.get(host) {
        Some(system) => Ok(system.request_power_cycle()),
        None if outlets.is_empty() => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "`power_cycle` only works during `Trial::run`, or in a `Cluster`",
        )),
        None => Err(io::Error::new(
            io::ErrorKind::NotFound,
            format!(
                "the power switch has no host {host}, only {:?}",
                outlets.keys()
            ),
        )),
    })?;
    answer
        .await
        .map_err(|_| io::Error::other("the power switch has failed"))
}

impl System {
    /// Lets [`power_cycle`] find this machine by a name, on this thread. The caller then has to
    /// [take the requests](Self::take_power_requests) between the steps.
    pub(crate) fn connect_power_switch(&self, name: &str) {
        OUTLETS.with_borrow_mut(|outlets| outlets.insert(name.into(), self.clone()));
    }
}

/// Makes [`power_cycle`] refuse all calls on this thread, and fails the calls that wait.
pub(crate) fn disconnect_all() {
    for system in OUTLETS.take().into_values() {
        system.take_power_requests();
    }
}

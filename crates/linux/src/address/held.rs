//! The state of one floating address in this process and in the kernel, and the code that keeps the two in sync. All calls block
//! on the kernel.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright_node::resource::{Lease, Renewal};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tracing::info;

use super::error::AddressError;
use super::expiry::{Expiry, keep};
use super::kernel::{self, PROTOCOL, Place, Presence, SetOutcome, blocking};
use super::order::leads;
use super::owner::RevokedHosts;
use super::place::is_network_or_broadcast;
use super::spec::AddressSpec;
use crate::interfaces::{Address, Carrier};

/// One floating address.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) spec: AddressSpec,
    pub(super) expiry: Expiry,
    pub(super) revoked_hosts: RevokedHosts,
    state: Mutex<State>,
}

/// The mutable state of a floating address.
#[derive(Debug)]
pub(super) struct State {
    /// The lease, at whose end the address must be gone; `None` if it has no end.
    pub(super) lease: Option<Lease<Instant>>,
    /// The place of the address while it is added, else `None`.
    pub(super) place: Option<Place>,
    /// The address was released or lost, and never comes back.
    over: bool,
    pub(super) announcing: Option<AbortHandle>,
    pub(super) keeping: Option<AbortHandle>,
}

impl State {
    pub(super) fn until(&self) -> Option<Instant> {
        self.lease.map(|lease| lease.until)
    }

    fn extend(&mut self, until: Instant) {
        if let Some(lease) = &mut self.lease {
            lease.until = until;
        }
    }
}

/// Returns the kernel's entry for the address at its place.
pub(super) fn find<'a>(addresses: &'a [Address], ip: IpAddr, place: &Place) -> Option<&'a Address> {
    addresses.iter().find(|address| {
        (address.ip, address.link, address.prefix_len) == (ip, place.link, place.prefix_len)
    })
}

impl Shared {
    pub(super) fn new(
        revoked_hosts: RevokedHosts,
        spec: AddressSpec,
        lease: Option<Lease<Instant>>,
        expiry: Expiry,
    ) -> Self {
        let state = State {
            lease,
            place: None,
            over: false,
            announcing: None,
            keeping: None,
        };
        Self {
            spec,
            expiry,
            revoked_hosts,
            state: Mutex::new(state),
        }
    }

    /// Replaces the lease, or removes it. Returns false if the address is already released or lost.
    pub(super) fn reopen(&self, lease: Option<Lease<Instant>>) -> bool {
        let mut state = self.lock();
        if !state.over {
            state.lease = lease;
        }
        !state.over
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns true if this process still holds the address.
    pub(super) fn is_held(&self) -> bool {
        !self.is_over() && self.lock().place.is_some()
    }

    /// Asks the kernel whether the address may be announced. A process that was paused doesn't know what happened to the address,
    /// and its announcements bypass the packet filter.
    pub(super) async fn may_announce(shared: Arc<Self>) -> bool {
        let asked = blocking(move || {
            let ip = shared.spec.ip;
            let place = shared.lock().place.clone();
            let Some(place) = place.filter(|_| !shared.is_over()) else {
                return Ok(false);
            };
            let here = find(&kernel::entries(ip)?, ip, &place).is_some();
            Ok(here && !shared.expiry.is_over(ip)?)
        });
        asked.await.unwrap_or(false)
    }

    /// Returns true if the address was released or lost, or its lease has expired.
    pub(super) fn is_over(&self) -> bool {
        let state = self.lock();
        state.over || state.until().is_some_and(|until| until <= Instant::now())
    }

    /// Finds the place for the address, and whether it is already there. `Free` only holds once the network has been probed for
    /// an owner.
    pub(super) fn prepare(&self) -> Result<(Place, Presence), AddressError> {
        let ip = self.spec.ip;
        let table = kernel::interfaces()?;
        let place = Place::find(&self.spec, &table)?;
        if is_network_or_broadcast(self.spec.ip, place.prefix_len) {
            return Err(AddressError::WholeNetwork(self.spec.ip));
        }
        let here = table.addresses.iter().filter(|address| address.ip == ip);
        let added = self.lock().place.clone();
        let mut fresh = true;
        for address in here {
            let same = (address.link, address.prefix_len) == (place.link, place.prefix_len);
            // Older kernels don't report who added an address, but this process remembers.
            let remembered = address.protocol == 0 && same && added.as_ref() == Some(&place);
            let ours = address.protocol == PROTOCOL || remembered;
            if !ours {
                let link = table.links.get(&address.link);
                let link = link.map(|link| link.name.clone()).unwrap_or_default();
                return Err(AddressError::Foreign { ip, link });
            }
            if same && !address.duplicate {
                fresh = false;
            } else {
                // Left over from earlier parameters, or found to be in use elsewhere.
                kernel::remove(ip, address.link, address.prefix_len)?;
            }
        }
        if table.links.get(&place.link).is_some_and(|link| !link.up) {
            kernel::set_up(place.link)?;
        }
        if ip.is_ipv4() {
            kernel::keep_secondaries(&place.name);
        }
        // Without a carrier there is no host to probe; IPv6 does its own detection once there is one.
        let carrier = table
            .links
            .get(&place.link)
            .is_some_and(|link| link.carrier == Carrier::Up);
        let by_itself = self.spec.no_dad || self.spec.probes.count == 0 || !carrier;
        let known = match fresh {
            false => Presence::Present,
            true if ip.is_ipv6() && by_itself => Presence::Absent,
            true => Presence::Free,
        };
        Ok((place, known))
    }

    pub(super) fn add(&self, place: Place, known: Presence) -> Result<(), AddressError> {
        let mut state = self.lock();
        if state.over {
            return Err(AddressError::TooLate);
        }
        let added = self.expiry.add(&self.spec, &place, state.lease, known);
        match added {
            Ok(SetOutcome::Done) => {}
            Ok(SetOutcome::TooLate | SetOutcome::Gone) => return Err(AddressError::TooLate),
            Err(error) if error.raw_os_error() == Some(nix::libc::EEXIST) => {
                return Err(AddressError::Foreign {
                    ip: self.spec.ip,
                    link: place.name,
                });
            }
            Err(error) => return Err(error.into()),
        }
        if known != Presence::Present {
            info!("{} is on {}", self.spec.ip, place.name);
        }
        state.place = Some(place);
        Ok(())
    }

    pub(super) fn renew(&self, until: Instant) -> io::Result<Renewal> {
        let mut state = self.lock();
        let now = Instant::now();
        if state.over {
            return Ok(Renewal::Lost);
        }
        let Some(last) = state.until() else {
            return Ok(Renewal::Renewed);
        };
        if last <= now {
            self.remove(&mut state)?;
            return Ok(Renewal::Lost);
        }
        if until <= last {
            return Ok(if until > now {
                Renewal::Renewed
            } else {
                Renewal::TooLate
            });
        }
        let Some(place) = state.place.clone() else {
            state.extend(until);
            return Ok(Renewal::Renewed);
        };
        // `maintain` checks addresses with an exact lease.
        if self.expiry == Expiry::Seconds && !self.check_position(&mut state)? {
            return Ok(Renewal::Lost);
        }
        let set = self.expiry.renew(&self.spec, &place, last, until)?;
        // The process may have been stopped since the check, for longer than the last lease.
        if Instant::now() >= last {
            self.remove(&mut state)?;
            return Ok(Renewal::Lost);
        }
        match set {
            SetOutcome::Done => {
                state.extend(until);
                Ok(Renewal::Renewed)
            }
            SetOutcome::TooLate => Ok(Renewal::TooLate),
            SetOutcome::Gone => {
                self.remove(&mut state)?;
                Ok(Renewal::Revoked)
            }
        }
    }

    /// Keeps the address in the kernel. Returns when to call this again, or `None` if the address is no longer held or its lease
    /// has no end.
    pub(super) fn maintain(&self) -> io::Result<Option<Instant>> {
        let mut state = self.lock();
        let (Some(until), Some(place), false) = (state.until(), state.place.clone(), state.over)
        else {
            return Ok(None);
        };
        if until <= Instant::now() {
            return self.remove(&mut state).map(|()| None);
        }
        if !self.check_position(&mut state)? {
            return Ok(None);
        }
        Ok(Some(keep(&self.spec, &place, until)?.min(until)))
    }

    /// Checks that the address is still in its place, and moves it behind the host's own addresses. An address that was removed
    /// by another program never comes back.
    pub(super) fn check_position(&self, state: &mut State) -> io::Result<bool> {
        let Some(place) = state.place.clone().filter(|_| !state.over) else {
            return Ok(false);
        };
        let (ip, all) = (self.spec.ip, kernel::all_addresses()?);
        let ours = find(&all, ip, &place);
        state.over = ours.is_none();
        if ours.is_some_and(|ours| leads(ours, &all)) {
            kernel::remove(ip, place.link, place.prefix_len)?;
            let back = self.expiry.add_again(&self.spec, &place, state.until())?;
            state.over = back != SetOutcome::Done;
            info!(
                "{ip} moved behind the host's own addresses on {}",
                place.name
            );
        }
        Ok(!state.over)
    }

    fn remove(&self, state: &mut State) -> io::Result<()> {
        state.over = true;
        if let Some(task) = state.announcing.take() {
            task.abort();
        }
        if let Some(place) = state.place.take()
            && kernel::remove(self.spec.ip, place.link, place.prefix_len)?
        {
            info!("{} is no longer on {}", self.spec.ip, place.name);
        }
        self.expiry.forget(&self.spec)
    }

    pub(super) fn release(&self) -> io::Result<()> {
        self.remove(&mut self.lock())
    }
}

/// Removes every entry of `ip` that ringwright has added, whether or not a lease knows about it. Blocks.
pub(super) fn remove_ours(ip: IpAddr) -> io::Result<()> {
    for address in kernel::entries(ip)? {
        if address.protocol == PROTOCOL {
            kernel::remove(ip, address.link, address.prefix_len)?;
        }
    }
    Ok(())
}

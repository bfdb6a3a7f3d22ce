//! The state of one floating address in this process and in the kernel, and the code that keeps the
//! two in sync. [`super::AddressLease`] and its background tasks share this state. Most functions
//! here block on the kernel.
//!
//! All changes to an address run one after the other on one thread. Only [`HeldAddress::extend`]
//! runs concurrently with them. The ring's thread reads the state, so the state is never locked
//! during a call that may block.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{Lease, Renewal};
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tracing::{info, warn};

use super::announce::announce;
use super::error::AddressError;
use super::expiry::{Expiry, LIFETIME_MARGIN, fit_lifetime};
use super::kernel::{self, PROTOCOL, Place, Presence, SetOutcome, blocking};
use super::order::precedes_own_address;
use super::owner::RevokedHosts;
use super::place::is_network_or_broadcast;
use super::reclaim::Reclaim;
use super::spec::AddressSpec;
use super::{filter, guard};
use crate::linux::interfaces::{Address, Carrier};

/// How long to keep trying to put back an address that another program has removed, for example
/// while its interface is created anew.
const PUT_BACK_TIMEOUT: Duration = Duration::from_secs(2);

/// Longest time between two checks of an address; other programs may have changed the addresses
/// next to it.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// One floating address, as its [`super::AddressLease`] and its background tasks share it.
#[derive(Debug)]
pub(super) struct HeldAddress {
    pub(super) spec: AddressSpec,
    /// How the kernel ends the lease.
    pub(super) expiry: Expiry,
    /// The hosts whose leases this host has revoked, and whose claims to the address therefore
    /// don't count.
    pub(super) revoked_hosts: RevokedHosts,
    /// The schedule of repeated announcements, if any are due.
    pub(super) reclaim: watch::Sender<Option<Reclaim>>,
    /// Notified when the lifetime has to be renewed sooner than planned.
    pub(super) lifetime_due: Notify,
    state: Mutex<State>,
}

/// The mutable state of a floating address.
#[derive(Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the packet filter, the guard and the start each know of the address or not"
)]
pub(super) struct State {
    /// The lease, at whose end the address must be gone; `None` if it has no end.
    pub(super) lease: Option<Lease<Instant>>,
    /// The interface and prefix of the address while it is added, else `None`.
    pub(super) place: Option<Place>,
    /// The packet filter knows of `lease`.
    is_granted: bool,
    /// The guard knows of `lease`.
    is_guarded: bool,
    /// When the lifetime that the kernel has for the address ends. Known whenever that lifetime may
    /// far outlast the lease.
    lifetime_end: Option<Instant>,
    /// Whether this host may be cut off without knowing, while another host still holds the
    /// address.
    pub(super) doubt: AnnouncementHold,
    /// The start has succeeded. Before that, the kernel removes an IPv6 address if it finds a
    /// duplicate.
    pub(super) is_acquired: bool,
    /// When the address was first found missing.
    missing: Option<Instant>,
    /// The address was released or lost, and never comes back.
    over: bool,
    /// The tasks that keep, announce and defend the address.
    pub(super) tasks: Vec<AbortHandle>,
}

/// The reason to hold announcements back. A host that sends but doesn't receive would draw clients
/// away from a healthy holder, so it announces only once until it has received a frame. The healthy
/// holder then wins the clients back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AnnouncementHold {
    /// There is no reason.
    #[default]
    None,
    /// The first announcement is still to come.
    Unannounced,
    /// The interface had received this many frames at the first announcement.
    Since(Option<u64>),
}

impl State {
    pub(super) fn until(&self) -> Option<Instant> {
        self.lease.map(|lease| lease.until)
    }

    /// Moves the end of the lease of `ip`, also for the guard.
    fn set_until(&mut self, ip: IpAddr, until: Instant) {
        if let Some(lease) = self.lease.as_mut().filter(|_| !self.over) {
            lease.until = until;
            self.tell_guard(ip);
        }
    }

    /// Tells the guard process when the lease of `ip` now ends, or that there is none, and records
    /// whether the guard watches it.
    fn tell_guard(&mut self, ip: IpAddr) {
        let lease = self.place.as_ref().zip(self.until());
        self.is_guarded = self.is_guarded && guard::tell(ip, lease) && lease.is_some();
    }
}

/// Returns the kernel's entry for the address at its place.
pub(super) fn find<'a>(addresses: &'a [Address], ip: IpAddr, place: &Place) -> Option<&'a Address> {
    addresses.iter().find(|address| {
        (address.ip, address.link, address.prefix_len) == (ip, place.link, place.prefix_len)
    })
}

impl HeldAddress {
    pub(super) fn new(
        revoked_hosts: RevokedHosts,
        spec: AddressSpec,
        lease: Option<Lease<Instant>>,
        expiry: Expiry,
    ) -> Self {
        let state = State {
            lease,
            ..State::default()
        };
        Self {
            spec,
            expiry,
            revoked_hosts,
            reclaim: watch::Sender::new(None),
            lifetime_due: Notify::new(),
            state: Mutex::new(state),
        }
    }

    /// Replaces the lease, or removes it. Returns false if the address is already released or lost.
    pub(super) fn reopen(&self, lease: Option<Lease<Instant>>) -> bool {
        let mut state = self.lock();
        if !state.over {
            state.is_granted &= state.lease.is_some();
            state.lease = lease;
            state.tell_guard(self.spec.ip);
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

    /// Asks the kernel whether the address may be announced. A process that was paused doesn't know
    /// what happened to the address, and its announcements bypass the packet filter.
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

    /// Announces the address `count` times, for as long as it may.
    pub(super) async fn announce(shared: &Arc<Self>, count: u32) -> Result<(), AddressError> {
        let place = shared.lock().place.clone();
        let Some(place) = place.filter(|_| count > 0) else {
            return Ok(());
        };
        let (again, link) = (shared.clone(), place.link);
        if shared.lock().doubt != AnnouncementHold::None
            && blocking(move || Ok(again.is_in_doubt(link)?)).await?
        {
            return Ok(());
        }
        let (ip, interval) = (shared.spec.ip, shared.spec.announcements.interval);
        let wanted = || Self::may_announce(shared.clone());
        announce(ip, &place, count, interval, wanted).await
    }

    /// Returns true if an announcement has to be left out, because the interface has received
    /// nothing since the first one; see [`AnnouncementHold`].
    fn is_in_doubt(&self, link: u32) -> io::Result<bool> {
        let received = kernel::frames_received(link)?;
        let doubt = &mut self.lock().doubt;
        match *doubt {
            AnnouncementHold::Since(before) if before == received => return Ok(true),
            AnnouncementHold::Unannounced => *doubt = AnnouncementHold::Since(received),
            _ => *doubt = AnnouncementHold::None,
        }
        Ok(false)
    }

    /// Begins a series of announcements now. It lasts at least as long as the series that it
    /// replaces.
    pub(super) fn reclaim_at_once(&self) {
        let new = Reclaim::at_once(Instant::now());
        self.reclaim
            .send_modify(|series| *series = Some(new.extended_to_cover(*series)));
    }

    /// Returns true if the address was released or lost, or its lease has expired.
    pub(super) fn is_over(&self) -> bool {
        let state = self.lock();
        state.over || state.until().is_some_and(|until| until <= Instant::now())
    }

    /// Finds the interface for the address, brings it up, and returns it with whether the address
    /// is already there. If this returns [`Presence::Free`], the caller still has to probe the
    /// network for another owner.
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
        // Without a carrier there is no host to probe; IPv6 does its own detection once there is
        // one.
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

    /// Gives the address its lease, and adds it to its interface.
    pub(super) fn add(&self, place: Place, known: Presence) -> Result<(), AddressError> {
        let until = self.grant()?;
        let added = self.expiry.set(&self.spec, &place, until, known);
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
        // `Expiry::set` has replaced the lifetime, so its recorded end is outdated.
        let mut state = self.lock();
        (state.place, state.lifetime_end) = (Some(place), None);
        Ok(())
    }

    /// Tells the packet filter about the lease, and returns its end.
    fn grant(&self) -> Result<Option<Instant>, AddressError> {
        let (over, lease) = {
            let state = self.lock();
            (state.over, state.lease)
        };
        if over || self.expiry.grant(self.spec.ip, lease)? != SetOutcome::Done {
            return Err(AddressError::TooLate);
        }
        // If the lease was extended meanwhile, the packet filter hears of that with the next
        // renewal.
        let mut state = self.lock();
        state.is_granted = true;
        Ok(state.until())
    }

    /// Extends a valid exact lease, if that needs nothing but the packet filter. `renew` extends it
    /// in the filter, and returns true on success. Returns `None` if the caller has to try a slower
    /// way of renewing.
    pub(super) fn extend(
        &self,
        until: Instant,
        renew: impl FnOnce(IpAddr, Instant) -> io::Result<bool>,
    ) -> io::Result<Option<Renewal>> {
        let is_valid = |last: &Instant| Instant::now() < *last;
        let (last, is_granted) = {
            let state = self.lock();
            // Only a running lease can be extended here. Shortening it also concerns the address's
            // lifetime, and is left to `Self::renew`.
            let last = state
                .until()
                .filter(|last| is_valid(last) && !state.over && *last <= until);
            (last, state.is_granted)
        };
        let Some(last) = last.filter(|_| self.expiry == Expiry::Exact) else {
            return Ok(None);
        };
        // The process may have been stopped since the check, for longer than the last lease.
        if is_granted && !renew(self.spec.ip, until)? || !is_valid(&last) {
            return Ok(None);
        }
        let mut state = self.lock();
        let was_guarded = state.is_guarded;
        state.set_until(self.spec.ip, until);
        // The address's lifetime only outlasts the old lease by the margin, and has to be short
        // without a guard. So it can't wait for the next regular check.
        if until > last + LIFETIME_MARGIN || was_guarded != state.is_guarded {
            self.lifetime_due.notify_one();
        }
        Ok(Some(Renewal::Renewed))
    }

    /// Renews the lifetime of an address with an exact lease that ends at `until`, if it needs
    /// that. Returns the lifetime's end.
    fn fit_lifetime(&self, place: &Place, until: Instant) -> io::Result<Instant> {
        let (end, is_guarded) = {
            let state = self.lock();
            (state.lifetime_end, state.is_guarded)
        };
        let end = fit_lifetime(&self.spec, place, until, end, is_guarded)?;
        self.lock().lifetime_end = Some(end);
        Ok(end)
    }

    /// Moves the end of the lease to `until`, earlier or later.
    pub(super) fn renew(&self, until: Instant) -> io::Result<Renewal> {
        let (over, last) = {
            let state = self.lock();
            (state.over, state.until())
        };
        let last = match last {
            _ if over => return Ok(Renewal::Lost),
            // Only a start puts an address on a lease.
            None => return Ok(Renewal::Lost),
            Some(last) if last <= Instant::now() => return self.release().map(|()| Renewal::Lost),
            Some(_) if until <= Instant::now() => return Ok(Renewal::TooLate),
            Some(last) => last,
        };
        // `maintain` checks addresses with an exact lease.
        if self.expiry == Expiry::Seconds && !self.check_position()? {
            return Ok(Renewal::Lost);
        }
        let place = {
            let state = self.lock();
            state.place.clone().filter(|_| state.is_granted)
        };
        let set = match &place {
            Some(place) if self.expiry == Expiry::Seconds => {
                kernel::set_until(&self.spec, place, until, Presence::Present)
            }
            Some(place) => {
                if until < last {
                    // Shorten the lifetime first. If it outlasted the entry that silences the
                    // address, the address would answer again.
                    self.fit_lifetime(place, until)?;
                }
                filter::renew(self.spec.ip, until)
            }
            // The start is still in progress, and the kernel doesn't have the address yet. The
            // start will use the new end.
            None => Ok(SetOutcome::Done),
        };
        if until < last {
            self.lifetime_due.notify_one();
        }
        match set? {
            // The process may have been stopped since the check, for longer than the last lease.
            _ if Instant::now() >= last => self.release().map(|()| Renewal::Lost),
            SetOutcome::Done => {
                self.lock().set_until(self.spec.ip, until);
                Ok(Renewal::Renewed)
            }
            SetOutcome::TooLate => Ok(Renewal::TooLate),
            SetOutcome::Gone => self.release().map(|()| Renewal::Revoked),
        }
    }

    /// Keeps the address in the kernel. Returns when to call this again, or `None` if the address
    /// is no longer held or its lease has no end.
    pub(super) fn maintain(&self) -> io::Result<Option<Instant>> {
        let is_expired = self
            .lock()
            .until()
            .is_some_and(|until| until <= Instant::now());
        if is_expired {
            return self.release().map(|()| None);
        }
        if !self.check_position()? {
            return Ok(None);
        }
        let (until, place) = {
            let state = self.lock();
            (state.until(), state.place.clone())
        };
        let (Some(until), Some(place)) = (until, place) else {
            return Ok(None);
        };
        // Called for its side effect: it rebuilds the tables if the firewall was reloaded. With a
        // long lease, the next renewal would be too late for that.
        self.expiry.is_over(self.spec.ip)?;
        let started = guard::start(self.spec.ip, &place, until);
        let until = {
            let mut state = self.lock();
            state.is_guarded = matches!(started, Ok(true));
            // The lease may have been renewed or removed meanwhile.
            state.tell_guard(self.spec.ip);
            state.until()
        };
        let Some(until) = until else {
            return Ok(None);
        };
        let left = self
            .fit_lifetime(&place, until)?
            .saturating_duration_since(Instant::now());
        // A failure to start the guard is only reported now, after the address has got the short
        // lifetime that it needs without a guard.
        started.map_err(|error| io::Error::other(format!("its guard doesn't start: {error}")))?;
        // Checking after a third of the lifetime leaves time for retries before the kernel removes
        // the address.
        Ok(Some(
            until.min(Instant::now() + CHECK_INTERVAL.min(left / 3)),
        ))
    }

    /// Puts the address back if another program has removed it, and moves it behind the host's own
    /// addresses. Returns false if it is lost.
    pub(super) fn check_position(&self) -> io::Result<bool> {
        let place = {
            let state = self.lock();
            match state.place.clone() {
                Some(place) if !state.over => place,
                _ => return Ok(!state.over),
            }
        };
        let (ip, all) = (self.spec.ip, kernel::all_addresses()?);
        let is_here = match find(&all, ip, &place) {
            // The host's own address must come first. Adding ours again puts it at the end of the
            // interface's list.
            Some(ours) if precedes_own_address(ours, &all) => {
                kernel::remove(ip, place.link, place.prefix_len)?;
                info!(
                    "{ip} moves behind the host's own addresses on {}",
                    place.name
                );
                self.add_again(&place)?
            }
            Some(_) => true,
            // Another program has moved the address to another interface or prefix, so it is no
            // longer ours.
            None if all.iter().any(|address| address.ip == ip) => false,
            None => self.put_back(place)?,
        };
        let mut state = self.lock();
        (state.over, state.missing) = (!is_here, None);
        Ok(is_here)
    }

    /// Adds the address again under its current lease, without probing. Returns false if the lease
    /// is too short or over.
    fn add_again(&self, place: &Place) -> io::Result<bool> {
        self.lock().lifetime_end = None;
        let until = self.lock().until();
        Ok(self.expiry.set(&self.spec, place, until, Presence::Free)? == SetOutcome::Done)
    }

    /// Adds an address that is missing. Returns false if it is lost, and an error while another
    /// attempt may help.
    fn put_back(&self, place: Place) -> io::Result<bool> {
        let (ip, now) = (self.spec.ip, Instant::now());
        let (may, missing) = {
            let mut state = self.lock();
            let is_leased = state.until().is_some_and(|until| until > now);
            (
                state.is_acquired && is_leased,
                *state.missing.get_or_insert(now),
            )
        };
        // Only a valid lease shows that no other node has the address. And before the start has
        // succeeded, the kernel may have removed it as a duplicate.
        if !may || now > missing + PUT_BACK_TIMEOUT {
            return Ok(false);
        }
        if self.expiry.is_over(ip)? {
            return Err(io::Error::other("its lease was revoked"));
        }
        // The interface may have been created anew, with another index, so it is looked up by its
        // name.
        let links = kernel::interfaces()?.links;
        let link = links.iter().find(|(_, link)| link.name == place.name);
        let missing = || io::Error::other(AddressError::NoInterface(place.name.clone()));
        let link = *link.ok_or_else(missing)?.0;
        let place = Place { link, ..place };
        if ip.is_ipv4() {
            kernel::keep_secondaries(&place.name);
        }
        if !self.add_again(&place)? {
            return Ok(false);
        }
        warn!(
            "another program removed {ip} from {}: it is back",
            place.name
        );
        self.lock().place = Some(place);
        self.reclaim_at_once();
        Ok(true)
    }

    /// Removes the address permanently.
    pub(super) fn release(&self) -> io::Result<()> {
        let place = {
            let mut state = self.lock();
            state.over = true;
            state.tasks.drain(..).for_each(|task| task.abort());
            state.place.take()
        };
        if let Some(place) = &place
            && kernel::remove(self.spec.ip, place.link, place.prefix_len)?
        {
            info!("{} is no longer on {}", self.spec.ip, place.name);
        }
        // The guard is told only after the removal. If the removal has failed, the guard tries
        // again.
        self.lock().tell_guard(self.spec.ip);
        self.expiry.forget(self.spec.ip, place.as_ref())
    }
}

/// Removes every entry of `ip` that ringwright has added, whether or not a lease knows about it.
/// Blocks.
pub(super) fn remove_ours(ip: IpAddr) -> io::Result<()> {
    for address in kernel::entries(ip)? {
        if address.protocol == PROTOCOL {
            kernel::remove(ip, address.link, address.prefix_len)?;
        }
    }
    Ok(())
}

//! [`AddressLease`]: acquires, renews and releases one floating address.
//!
//! This is the async interface that `resource` uses. It passes the blocking work in `held` to the
//! worker threads, and starts the background tasks in `keep` and `defend`.

use std::future::ready;
use std::io;
use std::sync::Arc;

use ringwright_node::unstable::manager::resource::{Lease, Renewal};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

use super::defend::defend;
use super::error::AddressError;
use super::expiry::Expiry;
use super::filter;
use super::held::{AnnouncementHold, HeldAddress, find};
use super::keep::keep;
use super::kernel::{Place, Presence, SetOutcome, blocking};
use super::owner::{RevokedHosts, probe, probe_held};
use super::reclaim::Reclaim;
use super::spec::AddressSpec;
use crate::linux::follow;
use crate::linux::worker::{ADDRESSES, FILTER, LEASES};

/// A floating address that the kernel holds no longer than its lease allows.
///
/// The kernel removes the address when the lease expires, with the precision given by [`Expiry`],
/// whatever happens to this process. Addresses that ringwright has not added are never touched.
/// They are recognised by another `IFA_PROTO` or, on kernels before Linux 5.18, by not being known
/// to this lease.
#[derive(Clone, Debug)]
pub struct AddressLease {
    /// The address's state, which the background tasks also use.
    shared: Arc<HeldAddress>,
}

impl AddressLease {
    /// Creates a lease that is yet to be acquired, but can already be renewed. With `None`, the
    /// address stays until it is released, as with Pacemaker.
    #[must_use]
    pub fn new(spec: AddressSpec, lease: Option<Lease<Instant>>, expiry: Expiry) -> Self {
        AddressLease::with_revoked_hosts(RevokedHosts::default(), spec, lease, expiry)
    }

    /// Like [`Self::new`], with the hosts that are known to have lost their addresses.
    pub(super) fn with_revoked_hosts(
        revoked_hosts: RevokedHosts,
        spec: AddressSpec,
        lease: Option<Lease<Instant>>,
        expiry: Expiry,
    ) -> Self {
        let shared = HeldAddress::new(revoked_hosts, spec, lease, expiry);
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Replaces the lease, or removes it, before the address is acquired again. Returns false if
    /// the address is already released or lost.
    pub(super) fn reopen(&self, lease: Option<Lease<Instant>>) -> bool {
        self.shared.reopen(lease)
    }

    /// Notes that this host may be cut off without knowing; see [`AnnouncementHold`].
    pub(super) fn doubt_network(&self) {
        self.shared.lock().doubt = AnnouncementHold::Unannounced;
    }

    /// The address and its options.
    #[must_use]
    pub fn spec(&self) -> &AddressSpec {
        &self.shared.spec
    }

    /// Acquires the address: finds its interface, checks whether another host has it, adds it and
    /// announces it.
    ///
    /// An address that ringwright added earlier, for example one left by a killed process, is taken
    /// over with the new end. By `deadline` this has either succeeded, or failed and left nothing
    /// behind.
    pub async fn acquire(&self, deadline: Instant) -> Result<(), AddressError> {
        let taken = timeout_at(deadline, self.try_acquire(deadline)).await;
        let mut result = taken.unwrap_or(Err(AddressError::TimedOut(self.shared.spec.ip)));
        let paused = matches!(
            result,
            Err(AddressError::Duplicate { .. } | AddressError::TimedOut(_))
        );
        if paused && self.may_be_taken_over().await.unwrap_or(false) {
            // The lease ended while this process was paused; another node may have taken over.
            result = Err(AddressError::TooLate);
        }
        if result.is_err()
            && let Err(error) = self.release().await
        {
            warn!("cannot release {}: {error}", self.shared.spec.ip);
            return Err(error.into());
        }
        result
    }

    /// Returns true if the lease has expired or was revoked, so that another host may have the
    /// address now.
    pub(super) async fn may_be_taken_over(&self) -> Result<bool, AddressError> {
        let shared = self.shared.clone();
        let lease = shared.lock().lease;
        let may_be_taken_over = move || match lease {
            Some(lease) => Ok(shared.expiry.may_be_taken_over(lease)?),
            None => Ok(false),
        };
        blocking(may_be_taken_over).await
    }

    /// Does the work of [`Self::acquire`], but leaves the cleanup after an error to the caller.
    async fn try_acquire(&self, deadline: Instant) -> Result<(), AddressError> {
        let shared = self.shared.clone();
        let (place, found) = blocking(move || shared.prepare()).await?;
        let AddressSpec { ip, probes, .. } = self.shared.spec;
        let must_probe = found == Presence::Free;
        let lease = self.shared.lock().lease;
        let inherited = lease.is_some_and(|lease| lease.inherited);
        if must_probe && !inherited {
            let may = || ready(!self.shared.is_over());
            probe(ip, &place, probes, &self.shared.revoked_hosts, may).await?;
        }
        let shared = self.shared.clone();
        let there = place.clone();
        blocking(move || shared.add(there, found)).await?;
        // Background tasks are still running if the address was acquired before.
        self.shared
            .lock()
            .tasks
            .drain(..)
            .for_each(|task| task.abort());
        if self.shared.expiry == Expiry::Exact {
            self.spawn(keep(self.shared.clone()));
        }
        // This process hasn't probed, so the kernel's duplicate address detection decides. Until it
        // has finished, the address can't send its advertisement.
        if ip.is_ipv6() && !must_probe {
            self.wait_for_duplicate_detection(&place, deadline).await?;
        }
        self.announce().await?;
        // For an inherited address, probe only after announcing it, because clients are waiting. No
        // other host had it until now, or the last holder would have noticed the conflict too.
        if must_probe && inherited {
            let may = || HeldAddress::may_announce(self.shared.clone());
            probe(ip, &place, probes, &self.shared.revoked_hosts, may).await?;
        }
        self.shared.lock().is_acquired = true;
        self.spawn(defend(self.shared.clone()));
        Ok(())
    }

    /// Waits for the kernel's duplicate address detection.
    async fn wait_for_duplicate_detection(
        &self,
        place: &Place,
        deadline: Instant,
    ) -> Result<(), AddressError> {
        let (ip, link) = (self.shared.spec.ip, place.name.clone());
        let mut tables = follow().await?;
        let decided = |table: &crate::linux::Interfaces| {
            let entry = find(&table.addresses, ip, place);
            entry.is_none_or(|address| address.duplicate || !address.tentative)
        };
        let Ok(result) = timeout_at(deadline, tables.wait_for(decided)).await else {
            return Err(AddressError::Tentative { ip, link });
        };
        let table = result.map_err(io::Error::other)?;
        match find(&table.addresses, ip, place) {
            Some(address) if !address.duplicate => Ok(()),
            None if self.shared.is_over() => Err(AddressError::TooLate),
            // The kernel removes a duplicate address at once if it has a lifetime.
            _ => Err(AddressError::Duplicate {
                ip,
                link,
                mac: None,
            }),
        }
    }

    /// Runs a task until the address is released.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let task = tokio::spawn(task).abort_handle();
        self.shared.lock().tasks.push(task);
    }

    /// Announces the address once, and then sends the remaining announcements, in the background if
    /// `arp_bg` says so.
    async fn announce(&self) -> Result<(), AddressError> {
        HeldAddress::announce(&self.shared, 1).await?;
        let (spec, shared) = (&self.shared.spec, self.shared.clone());
        let count = spec.announcements.count.saturating_sub(1);
        let (ip, interval) = (spec.ip, spec.announcements.interval);
        let rest = async move {
            sleep(interval).await;
            HeldAddress::announce(&shared, count).await
        };
        if count == 0 {
            return Ok(());
        }
        if !spec.background {
            return rest.await;
        }
        self.spawn(async move {
            if let Err(error) = rest.await {
                warn!("cannot announce {ip}: {error}");
            }
        });
        Ok(())
    }

    /// Replaces the schedule of repeated announcements.
    pub(super) fn reclaim(&self, series: Reclaim) {
        self.shared.reclaim.send_replace(Some(series));
    }

    /// Announces the address at once, and goes on for at least as long as the current schedule.
    pub(super) fn reclaim_at_once(&self) {
        self.shared.reclaim_at_once();
    }

    /// Returns true if this process believes that it holds the address.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.shared.is_held()
    }

    /// Announces the address again, `count` times, if it is held.
    pub async fn announce_again(&self, count: u32) -> Result<(), AddressError> {
        HeldAddress::announce(&self.shared, count).await
    }

    /// Fails with [`AddressError::Duplicate`] if another host on the network also has the address.
    /// Both keep it: neither can tell which one owns it.
    pub(super) async fn check_rivals(&self) -> Result<(), AddressError> {
        let place = self.shared.lock().place.clone();
        let Some(place) = place.filter(|_| self.shared.spec.probes.count > 0) else {
            return Ok(());
        };
        let (ip, revoked_hosts) = (self.shared.spec.ip, &self.shared.revoked_hosts);
        let may = || HeldAddress::may_announce(self.shared.clone());
        probe_held(ip, &place, revoked_hosts, may).await
    }

    /// Moves the end of the lease to `until`, later or earlier, counted from the last evidence of a
    /// live quorate ring. Even if the call is delayed, the address is never held longer than that,
    /// and one whose lease has expired is never brought back. An address that was acquired without
    /// a lease is reported as [`Renewal::Lost`], and stays.
    ///
    /// With [`Expiry::Seconds`] there is one exception, as the kernel has no request that means
    /// "only if it exists". A process that is stopped between reading the clock and the system call
    /// until the lease has expired adds the address when it resumes, and removes it immediately
    /// afterwards.
    pub async fn renew(&self, until: Instant) -> Renewal {
        // There are three ways to renew: a packet to the packet filter, a transaction of the
        // filter, and rtnetlink. Each is slower than the one before, and can be held up by more
        // programs.
        let renewed = async {
            let [first, second, third] = [(); 3].map(|()| self.shared.clone());
            let by_packet = move || first.extend(until, filter::renew_by_packet);
            if let Ok(Some(renewal)) = LEASES.run(by_packet).await {
                return Ok(renewal);
            }
            let renew = |ip, until| Ok(filter::renew(ip, until)? == SetOutcome::Done);
            match FILTER.run(move || second.extend(until, renew)).await? {
                Some(renewal) => Ok(renewal),
                None => ADDRESSES.run(move || third.renew(until)).await,
            }
        };
        let renewed = renewed.await;
        renewed.unwrap_or_else(|error| {
            warn!("cannot renew {}: {error}", self.shared.spec.ip);
            Renewal::Failed
        })
    }

    /// Returns when the lease ends unless it is renewed.
    pub(super) fn until(&self) -> Option<Instant> {
        self.shared.lock().until()
    }

    /// Puts the address back or reorders it if necessary, and returns its interface and prefix if
    /// it is still held. Blocks.
    pub(super) fn check_position(&self) -> io::Result<Option<Place>> {
        let is_held = self.shared.check_position()? && self.is_held();
        Ok(self.shared.lock().place.clone().filter(|_| is_held))
    }

    /// Releases the address, even if it isn't held. It can't be renewed afterwards.
    pub async fn release(&self) -> io::Result<()> {
        let shared = self.shared.clone();
        ADDRESSES.run(move || shared.release()).await
    }
}

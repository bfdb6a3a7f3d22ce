//! The two ways in which the kernel can end the lease of an address, and the kernel requests for
//! each.
//!
//! With [`Expiry::Exact`], the packet filter (`filter`) silences the address when the lease ends.
//! The address also has a lifetime in the kernel, somewhat longer than the lease, after which it is
//! removed. With [`Expiry::Seconds`] there is only the lifetime, which must end before the lease
//! does (`lifetime`). `held` calls this module.

use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::time::Duration;

use ringwright_node::unstable::manager::resource::Lease;
use tokio::time::Instant;
use tracing::warn;

use super::kernel::{self, PROTOCOL, Place, Presence, SetOutcome};
use super::lifetime::FOREVER;
use super::spec::AddressSpec;
use super::{filter, redirected};
use crate::linux::interfaces::Lifetime;

/// The least time by which an address's lifetime outlasts its exact lease when it is set. A lease
/// that grows by more needs a new one.
pub(super) const LIFETIME_MARGIN: Duration = Duration::from_millis(500);

/// While the guard process runs, the time by which a new lifetime outlasts the lease.
const GUARDED_MARGIN: Duration = Duration::from_secs(45);
/// While the guard process runs, a lifetime is left alone if it outlasts the lease by a time in
/// this range. So it is renewed every 35 s.
const GUARDED_MARGINS: Range<Duration> = Duration::from_secs(10)..Duration::from_secs(57);

/// The precision with which the kernel ends address leases, even if the process that held them is
/// gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Expiry {
    /// To some hundredths of a second: the packet filter silences an address whose lease has
    /// expired, and the address is removed by the [guard](super::enable_guard), or without a guard
    /// within the next seconds. Needs `nf_tables` with ARP support, and Linux 5.3.
    Exact,
    /// By the lifetime of the address alone: whole seconds, rounded down, minus one second by which
    /// the kernel may be late.
    #[default]
    Seconds,
}

impl Expiry {
    /// Returns the best precision that this kernel supports and, if that isn't [`Self::Exact`], the
    /// reason. Blocks for a few system calls, and leaves the tables `ringwright` in `nf_tables`,
    /// which do nothing until an address is leased. Removes addresses that an earlier process has
    /// left here, and whose exact leases have ended.
    #[must_use]
    pub fn probe() -> (Self, Option<io::Error>) {
        let mut left = kernel::all_addresses().unwrap_or_default();
        // An address without a lease has to stay, whatever a saved copy of the tables says about
        // it.
        left.retain(|address| {
            address.protocol == PROTOCOL && address.lifetime == Lifetime::Limited
        });
        if let Err(error) =
            filter::set_up(&left.iter().map(|address| address.ip).collect::<Vec<_>>())
        {
            return (Self::Seconds, Some(error));
        }
        // If the tables were flushed while neither a holder nor a guard ran, nothing else silences
        // these addresses.
        left.retain(|address| filter::is_leased(address.ip).is_ok_and(|is_leased| !is_leased));
        for address in left {
            let removed = kernel::remove(address.ip, address.link, address.prefix_len);
            if let Err(error) = removed.and_then(|_| filter::forget(address.ip)) {
                warn!(
                    "the lease of {} has ended, but it can't be removed: {error}",
                    address.ip
                );
            }
        }
        (Self::Exact, None)
    }

    /// Tells the packet filter about a lease, before the address is added; `None` means forever.
    pub(super) fn grant(self, ip: IpAddr, lease: Option<Lease<Instant>>) -> io::Result<SetOutcome> {
        match (self, lease) {
            (Self::Seconds, _) => Ok(SetOutcome::Done),
            // An entry from an earlier lease would silence the address when that lease ends.
            (Self::Exact, None) => filter::forget(ip).map(|()| SetOutcome::Done),
            (Self::Exact, Some(lease)) => filter::lease(ip, lease),
        }
    }

    /// Adds an address, or sets its lifetime, for a lease that ends at `until`.
    pub(super) fn set(
        self,
        spec: &AddressSpec,
        place: &Place,
        until: Option<Instant>,
        known: Presence,
    ) -> io::Result<SetOutcome> {
        let valid = match (self, until) {
            (Self::Seconds, Some(until)) => return kernel::set_until(spec, place, until, known),
            (_, until) => until.map_or(FOREVER, lifetime),
        };
        kernel::set(spec, place, valid, known).map(|()| SetOutcome::Done)
    }

    /// Returns true if another host may have taken over since this lease was given, because it has
    /// expired or was revoked.
    pub(super) fn may_be_taken_over(self, lease: Lease<Instant>) -> io::Result<bool> {
        Ok(lease.until <= Instant::now() || self == Self::Exact && filter::is_revoked(lease)?)
    }

    /// Returns true if an address that is still present no longer has a lease and will be removed.
    pub(super) fn is_over(self, ip: IpAddr) -> io::Result<bool> {
        match self {
            Self::Exact => filter::is_silent(ip),
            Self::Seconds => Ok(false),
        }
    }

    /// Removes the packet filter's entries for an address that is gone. `place` is where it was, if
    /// it was added.
    pub(super) fn forget(self, ip: IpAddr, place: Option<&Place>) -> io::Result<()> {
        if self == Self::Seconds {
            return Ok(());
        }
        if let Some(Err(error)) = place.map(|place| redirected::on_address_removed(ip, &place.name))
        {
            warn!("ports that this host redirects for {ip} may still answer: nf_tables: {error}");
        }
        filter::forget(ip)
    }
}

/// Gives an address with an exact lease a new lifetime, unless the lifetime that ends at `end` will
/// do. Returns the lifetime's end.
pub(super) fn fit_lifetime(
    spec: &AddressSpec,
    place: &Place,
    until: Instant,
    end: Option<Instant>,
    is_guarded: bool,
) -> io::Result<Instant> {
    let fits = |end: &Instant| GUARDED_MARGINS.contains(&end.saturating_duration_since(until));
    if let Some(end) = end.filter(|end| is_guarded && fits(end)) {
        return Ok(end);
    }
    // The kernel reports each new lifetime to all listening programs, so it should be long. But
    // without the guard it has to be short, so that the address of a killed process doesn't linger.
    let valid = lifetime(if is_guarded {
        until + GUARDED_MARGIN
    } else {
        until
    });
    kernel::set(spec, place, valid, Presence::Present)?;
    Ok(Instant::now() + Duration::from_secs(valid.into()))
}

/// Returns the lifetime in seconds for an address whose exact lease ends at `until`.
fn lifetime(until: Instant) -> u32 {
    lifetime_after_lease(until.saturating_duration_since(Instant::now()))
}

/// Returns a lifetime in whole seconds that outlasts an exact lease by half a second to one and a
/// half. If it were shorter, a process that is paused for a moment would lose an address that it
/// may still hold. The kernel ends it up to 1/4 s early.
fn lifetime_after_lease(left: Duration) -> u32 {
    let whole = (left + LIFETIME_MARGIN).as_secs() + 1;
    u32::try_from(whole).unwrap_or(FOREVER - 1)
}

#[cfg(test)]
mod tests {
    use super::super::filter::LINGER;
    use super::super::lifetime::KERNEL_SLACK;
    use super::*;

    #[test]
    fn an_address_outlasts_its_lease_but_not_its_silence() {
        for left in (0..5_000).step_by(50).map(Duration::from_millis) {
            let valid = Duration::from_secs(lifetime_after_lease(left).into());
            assert!(valid > left + KERNEL_SLACK / 4, "{left:?}");
            assert!(
                GUARDED_MARGINS.contains(&(valid + GUARDED_MARGIN).saturating_sub(left)),
                "{left:?}"
            );
        }
        // A renewal may end the silence a little before its time.
        assert!(GUARDED_MARGINS.end + KERNEL_SLACK * 2 < LINGER);
    }
}

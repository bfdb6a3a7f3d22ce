//! Packet filter rules that silence an address once its lease expires, precise to a hundredth of a
//! second.
//!
//! The kernel counts address lifetimes in whole seconds and may be a second late. Its packet filter
//! is exact. A leased address is in two sets of the table `ringwright`: in `leased` until the lease
//! expires, and in `floating` for as long after that as the kernel may keep the address. An address
//! that is in `floating` but not in `leased` neither receives nor sends anything: no ARP, no
//! neighbour discovery, no packets, not even packets that the host translates and forwards. Both
//! entries expire on their own, whatever happens to this process. A packet renews the entries
//! ([`super::renewal`]); a transaction only renews them if the packet fails.
//!
//! Another host of the same cluster and network can also revoke a lease ([`mod@super::revoke`]).
//! Whatever happens to this process, the rules themselves answer two requests and add an entry to
//! the set `revoked`. While that entry exists, every address in `floating` is silent.
//!
//! Other programs may delete the tables, or load a saved copy, which switches them off
//! ([`super::rules`]). This process remembers what belongs in them, and builds them anew before it
//! next relies on them.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::Lease;
use tokio::time::Instant;

use super::kernel::SetOutcome;
use super::renewal::{self, Timeouts};
use super::revoke::RevocationSecrets;
use super::rules::{self, ALL, FAMILIES, FLOATING, LEASED, MEMORY, RESTORED, REVOKED, TABLE};
use crate::linux::nftables::{
    Attribute, Batch, Chain, Family, MessageType, exists, remaining_time,
};
use crate::linux::worker;

/// Initial time allowed for a request; the kernel answers once all CPUs have seen the change.
const REQUEST: Duration = Duration::from_millis(20);
/// Time allowed for a packet to reach the rules.
const PACKET: Duration = Duration::from_millis(5);
/// Length of a kernel clock tick.
const TICK: Duration = Duration::from_millis(10);
/// Time for which an address stays silent after its lease: longer than the kernel may keep the
/// address.
pub(super) const LINGER: Duration = Duration::from_mins(1);

/// The contents that the tables should have.
struct Filter {
    /// The secrets that revoke this host's leases, derived from its current revocation nonce;
    /// `None` if they can't be revoked.
    words: Option<RevocationSecrets>,
    /// The lease of each address that has entries in the tables.
    leases: BTreeMap<IpAddr, GrantedLease>,
    /// When this host's leases were last revoked.
    revoked: Option<Instant>,
}

/// The lease of one address, as the tables should have it.
#[derive(Clone, Copy)]
struct GrantedLease {
    until: Instant,
    /// True if the lease was revoked, or belongs to an earlier process. It can't be renewed then.
    is_revoked: bool,
}

/// Locked during each transaction, and so for as long as another program keeps the packet filter
/// busy.
static FILTER: Mutex<Filter> = Mutex::new(Filter {
    words: None,
    leases: BTreeMap::new(),
    revoked: None,
});

fn filter() -> MutexGuard<'static, Filter> {
    FILTER.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What renewals by packet share with transactions.
struct Renewals {
    /// The timeouts for which the tables have rules.
    timeouts: Option<Timeouts>,
    /// The ends of leases that packets have renewed since [`Filter`] last took note of them.
    ends: BTreeMap<IpAddr, Instant>,
}

/// Never locked during a transaction.
static RENEWALS: Mutex<Renewals> = Mutex::new(Renewals {
    timeouts: None,
    ends: BTreeMap::new(),
});

fn renewals() -> MutexGuard<'static, Renewals> {
    RENEWALS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Creates the tables in advance, so that the first lease doesn't have to wait, and to find out
/// whether the kernel supports them. `left` are the addresses that an earlier process left here,
/// which must fall silent whatever version has made the tables.
pub(super) fn set_up(left: &[IpAddr]) -> io::Result<()> {
    let mut filter = filter();
    for &ip in left {
        if let Some(silent) = remaining_time(Family::Inet, &element(FLOATING, ip, None))? {
            let now = Instant::now();
            // The earlier process's lease is unknown, but its entry in `floating` outlasts it by
            // `LINGER`, which gives its end.
            filter.leases.entry(ip).or_insert(GrantedLease {
                until: (now + silent).checked_sub(LINGER).unwrap_or(now),
                is_revoked: true,
            });
        }
    }
    filter.check()?;
    filter.write_rules()?;
    // Before Linux 5.3, an entry gets the timeout for listings in place of its own.
    let nobody = IpAddr::from([0; 4]);
    change(
        nobody,
        &[
            &remove_if_present(LEASED)[..],
            &[(MessageType::AddElement, LEASED, Some(LINGER))],
        ]
        .concat(),
    )?;
    let left = remaining_time(Family::Inet, &element(LEASED, nobody, None))?;
    change(nobody, &remove_if_present(LEASED))?;
    if left > Some(LINGER) {
        return Err(io::Error::other(
            "this kernel can't set when an entry expires",
        ));
    }
    Ok(())
}

/// Replaces the secrets with which other hosts can revoke this host's leases. A revocation by the
/// previous secrets stays in force.
pub fn allow_revocation(words: Option<RevocationSecrets>) -> io::Result<()> {
    let mut filter = filter();
    // The new secrets are recorded even if the check fails, so that the next rebuild of the tables
    // uses them.
    let checked = filter.check();
    filter.words = words;
    checked?;
    filter.write_rules()
}

/// Allows traffic for an address until its lease ends, unless all leases were revoked after this
/// one was given.
pub(super) fn lease(ip: IpAddr, lease: Lease<Instant>) -> io::Result<SetOutcome> {
    let mut filter = filter();
    if filter.check()? && !filter.has_revoked(lease) {
        // Addresses that were held before the revocation stay silent.
        filter.build()?;
    }
    if filter.has_revoked(lease) {
        return Ok(SetOutcome::TooLate);
    }
    filter.set(ip, lease.until, false)
}

/// Returns true if this host's leases were revoked after `lease` was given.
pub(super) fn is_revoked(lease: Lease<Instant>) -> io::Result<bool> {
    let mut filter = filter();
    filter.check()?;
    Ok(filter.has_revoked(lease))
}

/// Extends a valid lease towards `until` without a transaction. Returns false if that has failed;
/// [`renew`] then has to be called.
pub(super) fn renew_by_packet(ip: IpAddr, until: Instant) -> io::Result<bool> {
    if !is_in_force()? {
        return Ok(false);
    }
    // The lock keeps another thread's renewal, with an earlier end, from overtaking this renewal
    // and shortening the lease.
    let mut renewals = renewals();
    let until = renewals.ends.get(&ip).map_or(until, |end| until.max(*end));
    let sent = Instant::now();
    // The kernel counts the timeout from the packet's arrival, in ticks. Both delays are deducted,
    // so that the entry can't outlast `until`.
    let left = until.saturating_duration_since(sent + PACKET + TICK);
    let Some(timeout) = renewals
        .timeouts
        .and_then(|timeouts| timeouts.longest_within(left))
    else {
        return Ok(false);
    };
    // The loopback interface may be down.
    if renewal::send(ip, timeout).is_err() {
        return Ok(false);
    }
    // The kernel doesn't confirm the packet, so the entries are read back. An entry that ends too
    // early wasn't renewed, and one that ends too late got the packet late.
    for &family in families(ip) {
        let end =
            remaining_time(family, &element(LEASED, ip, None))?.map(|left| Instant::now() + left);
        if !end.is_some_and(|end| end + TICK * 2 >= sent + timeout && end + TICK <= until) {
            return Ok(false);
        }
    }
    renewals.ends.insert(ip, until);
    if !renewals
        .timeouts
        .is_some_and(|timeouts| timeouts.is_close_fit(left))
    {
        // The lease has become longer than any timeout. Further packets keep it alive until the
        // rules have been changed.
        fit_timeouts_later(left);
    }
    // Renewals come 16 times in a lease. After a much shorter timeout, the next one may be too
    // late.
    Ok(left <= timeout * 8)
}

/// Makes another thread write rules for leases with this much time left, and then give each lease
/// all of its time.
fn fit_timeouts_later(left: Duration) {
    static IS_QUEUED: AtomicBool = AtomicBool::new(false);
    if IS_QUEUED.swap(true, Ordering::Relaxed) {
        return;
    }
    worker::FILTER.post(move || {
        // After an error, the next renewal asks again.
        let _ = fit_timeouts(left);
        IS_QUEUED.store(false, Ordering::Relaxed);
    });
}

/// Writes rules for leases with this much time left, and renews each lease by them.
fn fit_timeouts(left: Duration) -> io::Result<()> {
    let _no_other_transaction = filter();
    let (mut batch, timeouts) = (Batch::new(), Timeouts::for_remaining_time(left));
    add_renewal_rules(&mut batch, Some(timeouts));
    batch.send()?;
    renewals().timeouts = Some(timeouts);
    let ends = renewals().ends.clone();
    ends.into_iter()
        .try_for_each(|(ip, end)| renew_by_packet(ip, end).map(drop))
}

/// Moves the end of a lease to `until` by a transaction, if the lease is still valid.
pub(super) fn renew(ip: IpAddr, until: Instant) -> io::Result<SetOutcome> {
    let mut filter = filter();
    let mut renew = || {
        filter.check()?;
        match filter.leases.get(&ip) {
            Some(granted) if !granted.is_revoked => filter.set(ip, until, true),
            _ => Ok(SetOutcome::Gone),
        }
    };
    match renew()? {
        // The tables may have been deleted just after the check.
        SetOutcome::Gone => renew(),
        done => Ok(done),
    }
}

/// Returns true if the address is present, but neither receives nor sends anything.
pub(super) fn is_silent(ip: IpAddr) -> io::Result<bool> {
    // While all is well, this doesn't wait for another thread's transaction.
    let is_blocked = !is_in_force()? && filter().check()?;
    let is_in = |sets| exists(Family::Inet, &element(sets, ip, None));
    Ok(is_in(FLOATING)? && (is_blocked || !is_in(LEASED)?))
}

/// Removes all entries of an address that is gone, or is held without a lease.
pub(super) fn forget(ip: IpAddr) -> io::Result<()> {
    let mut filter = filter();
    filter.leases.remove(&ip);
    renewals().ends.remove(&ip);
    let mut batch = Batch::new();
    add_changes(
        &mut batch,
        ip,
        &[remove_if_present(LEASED), remove_if_present(FLOATING)].concat(),
    );
    if filter.leases.is_empty() {
        // The tables are then as they were before the first lease.
        add_renewal_rules(&mut batch, None);
        renewals().timeouts = None;
    }
    match batch.send() {
        // If the tables were deleted, the entries are gone as well.
        Err(error) if is_missing(&error) => Ok(()),
        other => other,
    }
}

/// Returns true if the tables have a valid lease of the address, from whichever process.
pub(super) fn is_leased(ip: IpAddr) -> io::Result<bool> {
    Ok(is_in_force()? && exists(Family::Inet, &element(LEASED, ip, None))?)
}

/// Ends the silence of an address that another process has leased, and that is gone. Fails if the
/// address has a new lease.
pub(super) fn forget_expired(ip: IpAddr) -> io::Result<()> {
    let mut batch = Batch::new();
    // Adding the entry exclusively makes the whole transaction fail if the address has a lease. So
    // the check and the removal are atomic, even against a new process.
    for &family in families(ip) {
        batch.add_new_element(family, &element(LEASED, ip, None));
    }
    add_changes(
        &mut batch,
        ip,
        &[(MessageType::DeleteElement, LEASED, None)],
    );
    add_changes(&mut batch, ip, &remove_if_present(FLOATING));
    batch.send()
}

impl Filter {
    /// Returns true if this host's leases were revoked after `lease` was granted.
    fn has_revoked(&self, lease: Lease<Instant>) -> bool {
        // The kernel's time of the revocation is only exact to a tick. In case of doubt, the lease
        // counts as revoked.
        self.revoked.is_some_and(|at| lease.since <= at + TICK)
    }

    /// Takes note of a revocation, and repairs the tables. Returns true if a revocation silences
    /// every leased address.
    fn check(&mut self) -> io::Result<bool> {
        for (ip, end) in std::mem::take(&mut renewals().ends) {
            self.leases
                .entry(ip)
                .and_modify(|lease| lease.until = lease.until.max(end));
        }
        // `revoked` is read first and the tables are checked afterwards, so that an entry from a
        // restored firewall dump is never believed.
        let revoked = revoked_at(ALL)?;
        if !is_original()? {
            return self.build().map(|()| false);
        }
        self.on_revoked(revoked);
        Ok(revoked.is_some())
    }

    /// Records that the kernel revoked all leases at time `at`. Does nothing for `None`.
    fn on_revoked(&mut self, at: Option<Instant>) {
        self.revoked = self.revoked.max(at);
        for granted in self.leases.values_mut() {
            granted.is_revoked |= at.is_some();
        }
    }

    /// Replaces the tables. Leases that were revoked or have expired stay silent, and revocation
    /// secrets that were used are left out.
    fn build(&mut self) -> io::Result<()> {
        if let Some(used) = self
            .words
            .map_or(Ok(None), |words| revoked_at(words.label))?
        {
            self.words = None;
            self.on_revoked(Some(used));
        }
        let now = Instant::now();
        self.leases
            .retain(|_, lease| lease.until + LINGER > now + TICK);
        let is_valid =
            |lease: &GrantedLease| !lease.is_revoked && lease.until > now + REQUEST + TICK;
        let mut batch = Batch::new();
        renewals().timeouts = None;
        for family in FAMILIES {
            add_table(&mut batch, family);
            // The rules for revocation come last. A request must not be answered with a proof
            // before all addresses are in the sets.
            add_rules(&mut batch, family, None);
        }
        for (&ip, granted) in self.leases.iter().filter(|(_, lease)| !is_valid(lease)) {
            add_changes(
                &mut batch,
                ip,
                &[mark_floating(granted.until + LINGER - now)],
            );
        }
        batch.send()?;
        for (ip, granted) in self.leases.clone() {
            // The address is still on its interface. If its lease can't be entered again, it has to
            // be silenced.
            if is_valid(&granted) && self.set(ip, granted.until, false)? != SetOutcome::Done {
                change(ip, &[mark_floating(LINGER)])?;
            }
        }
        self.write_rules()
    }

    /// Writes the rules of both tables, for the current revocation secrets.
    fn write_rules(&self) -> io::Result<()> {
        let mut batch = Batch::new();
        for family in FAMILIES {
            add_rules(&mut batch, family, self.words.as_ref());
        }
        batch.send()
    }

    /// Gives an address a lease in the tables that ends no later than `until`. With `renew`, its
    /// last lease must still be valid.
    fn set(&mut self, ip: IpAddr, until: Instant, mut renew: bool) -> io::Result<SetOutcome> {
        let mut allowed = REQUEST;
        loop {
            let before = Instant::now();
            // The kernel counts the timeout from the moment it handles the request. The time
            // allowed for that is deducted, so that the entry can't outlast `until`.
            let left = until.saturating_duration_since(before + allowed + TICK);
            if left < TICK && allowed == REQUEST {
                return Ok(SetOutcome::TooLate);
            }
            // An earlier round has entered a lease that may be too long, and there is no time left
            // to correct it. So it has to go.
            if left < TICK {
                return change(ip, &remove_if_present(LEASED)).map(|()| SetOutcome::Gone);
            }
            match grant(ip, left, renew) {
                Err(error) if is_missing(&error) => return Ok(SetOutcome::Gone),
                other => other?,
            }
            if before.elapsed() <= allowed || ends_by(ip, until)? {
                let is_revoked = false;
                self.leases.insert(ip, GrantedLease { until, is_revoked });
                return Ok(SetOutcome::Done);
            }
            // This process was stopped or the kernel was busy before the time began to count, so
            // the lease is too long.
            (renew, allowed) = (true, allowed * 2);
        }
    }
}

/// Returns true if the kernel has a lease of the address that ends by `until`.
fn ends_by(ip: IpAddr, until: Instant) -> io::Result<bool> {
    let left = remaining_time(Family::Inet, &element(LEASED, ip, None))?;
    Ok(left.is_some_and(|left| Instant::now() + left + TICK <= until))
}

/// Returns true if the tables are as ringwright has made them, and no revocation silences their
/// addresses.
fn is_in_force() -> io::Result<bool> {
    Ok(revoked_at(ALL)?.is_none() && is_original()?)
}

/// Returns true if the tables are as ringwright has made them: neither deleted, nor restored from a
/// dump (`nft list ruleset`).
fn is_original() -> io::Result<bool> {
    for family in FAMILIES {
        let has = |key: &[u8]| exists(family, &Attribute::element(TABLE, RESTORED, key, None));
        for [ours, loaded] in rules::markers(family).take(1) {
            if !has(&ours)? || has(&loaded)? {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Returns when a rule last put this key into `revoked`, if it is there.
fn revoked_at(key: [u8; 4]) -> io::Result<Option<Instant>> {
    let element = Attribute::element(TABLE, REVOKED, &key, None);
    let left = remaining_time(Family::Inet, &element)?.max(remaining_time(Family::Arp, &element)?);
    let now = Instant::now();
    // The entry had the timeout `MEMORY` when the rule added it, so its remaining time tells its
    // age.
    Ok(left.map(|left| now.checked_sub(MEMORY.saturating_sub(left)).unwrap_or(now)))
}

/// Replaces a table with one without rules or leases.
fn add_table(batch: &mut Batch, family: Family) {
    // The kernel refuses to delete a missing table.
    for request in [
        MessageType::AddTable,
        MessageType::DeleteTable,
        MessageType::AddTable,
    ] {
        batch.add(family, request, &Attribute::table(TABLE));
    }
    for (set, key) in rules::sets(family) {
        batch.add(
            family,
            MessageType::AddSet,
            &Attribute::set(TABLE, set, key),
        );
    }
    for [ours, _] in rules::markers(family) {
        let marker = Attribute::element(TABLE, RESTORED, &ours, None);
        batch.add(family, MessageType::AddElement, &marker);
    }
    batch.set_rules(
        TABLE,
        family,
        Chain::Renewals,
        rules::renewal_rules(family, &[], LINGER),
    );
}

/// Replaces the rules of a table.
fn add_rules(batch: &mut Batch, family: Family, words: Option<&RevocationSecrets>) {
    let rules = rules::rules(family, words);
    for chain in [Chain::In, Chain::Out] {
        let own = rules.iter().filter(|(of, _)| *of == chain);
        batch.set_rules(TABLE, family, chain, own.map(|(_, rule)| rule.clone()));
    }
}

/// Replaces the rules for renewals by packet.
fn add_renewal_rules(batch: &mut Batch, timeouts: Option<Timeouts>) {
    let timeouts = timeouts.map(Timeouts::all).unwrap_or_default();
    for family in FAMILIES {
        batch.set_rules(
            TABLE,
            family,
            Chain::Renewals,
            rules::renewal_rules(family, &timeouts, LINGER),
        );
    }
}

/// A request for the address in one set (its IPv4 or IPv6 variant), and how long the entry stays
/// there.
type Change = (MessageType, [&'static str; 2], Option<Duration>);

/// Removes an entry that may not exist. The kernel refuses to delete a missing entry, so this adds
/// it first.
fn remove_if_present(sets: [&'static str; 2]) -> [Change; 2] {
    [
        (MessageType::AddElement, sets, None),
        (MessageType::DeleteElement, sets, None),
    ]
}

/// Returns the change that puts the address into the set `floating` for `time`.
fn mark_floating(time: Duration) -> Change {
    (MessageType::AddElement, FLOATING, Some(time))
}

/// Puts an address into `leased` for the time `left`, and into `floating` for [`LINGER`] longer, in
/// one transaction. With `renew`, the transaction fails if the address's entries have expired.
fn grant(ip: IpAddr, left: Duration, renew: bool) -> io::Result<()> {
    let before = if renew {
        // The kernel refuses to delete an expired entry. So plain deletions make sure that a late
        // renewal never brings a lease back.
        let delete = |sets| (MessageType::DeleteElement, sets, None);
        vec![delete(LEASED), delete(FLOATING)]
    } else {
        [remove_if_present(LEASED), remove_if_present(FLOATING)].concat()
    };
    let after = [
        (MessageType::AddElement, LEASED, Some(left)),
        mark_floating(left + LINGER),
    ];
    let mut batch = Batch::new();
    add_changes(&mut batch, ip, &[&before[..], &after].concat());
    // The rules for renewals take some milliseconds to write, so a start, for which clients wait,
    // leaves them to the first renewal.
    let fit = renewals()
        .timeouts
        .is_some_and(|timeouts| timeouts.is_close_fit(left));
    if fit || !renew {
        return batch.send();
    }
    let timeouts = Some(Timeouts::for_remaining_time(left));
    add_renewal_rules(&mut batch, timeouts);
    batch.send()?;
    renewals().timeouts = timeouts;
    Ok(())
}

/// Applies all changes atomically.
fn change(ip: IpAddr, changes: &[Change]) -> io::Result<()> {
    let mut batch = Batch::new();
    add_changes(&mut batch, ip, changes);
    batch.send()
}

/// Returns the families that see an address's packets, and ARP requests for it.
fn families(ip: IpAddr) -> &'static [Family] {
    match ip {
        IpAddr::V4(_) => &FAMILIES,
        IpAddr::V6(_) => &[Family::Inet],
    }
}

/// Adds the changes to a batch, for each table that has the address.
fn add_changes(batch: &mut Batch, ip: IpAddr, changes: &[Change]) {
    for &family in families(ip) {
        for &(request, sets, time) in changes {
            batch.add(family, request, &element(sets, ip, time));
        }
    }
}

/// Returns true if the kernel says that a table, a set or an entry doesn't exist.
fn is_missing(error: &io::Error) -> bool {
    error.raw_os_error() == Some(nix::libc::ENOENT)
}

/// Returns the entry for `ip` in the IPv4 or the IPv6 variant of a set.
fn element([four, six]: [&str; 2], ip: IpAddr, time: Option<Duration>) -> Vec<Attribute> {
    match ip {
        IpAddr::V4(ip) => Attribute::element(TABLE, four, &ip.octets(), time),
        IpAddr::V6(ip) => Attribute::element(TABLE, six, &ip.octets(), time),
    }
}

//! Packet filter rules that silence an address once its lease expires, precise to a hundredth of a second.
//!
//! The kernel counts address lifetimes in whole seconds and may be a second late. Its packet filter is exact. A leased address is
//! in two sets of the table `ringwright`: in `leased` until the lease expires, and in `floating` for as long after that as the
//! kernel may keep the address. An address that is in `floating` but not in `leased` neither receives nor sends anything: no ARP,
//! no neighbour discovery, no packets. Both entries expire on their own, whatever happens to this process.
//!
//! Another host of the same cluster and network can also revoke a lease ([`super::revoke`]). Whatever happens to this process,
//! the rules themselves answer two requests and add an entry to the set `revoked`. While that entry exists, every address in
//! `floating` is silent.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringwright_node::resource::Lease;
use tokio::time::Instant;

use super::kernel::SetOutcome;
use super::revoke::{ARP_DONE, ECHO_CODE, ECHO_DONE, Secret};
use crate::nftables::{
    Attribute, Batch, Expression, Family, Header, Hook, Key, MessageType, remaining_time,
};

const TABLE: &str = "ringwright";
const LEASED: [&str; 2] = ["leased", "leased6"];
const FLOATING: [&str; 2] = ["floating", "floating6"];
const REVOKED: &str = "revoked";
/// Remembers the last revocation after a new lease has been granted.
const LAST_REVOCATION: &str = "formerly";
/// The only entry that `revoked` and `formerly` ever have.
const ALL: [u8; 4] = [0; 4];
/// The hosts that may revoke leases.
const NODES: &str = "nodes";

/// The sets of each table.
const SETS: [(Family, &[(&str, Key)]); 2] = [
    (
        Family::Inet,
        &[
            (LEASED[0], Key::Ipv4),
            (FLOATING[0], Key::Ipv4),
            (LEASED[1], Key::Ipv6),
            (FLOATING[1], Key::Ipv6),
            (REVOKED, Key::Ipv4),
            (LAST_REVOCATION, Key::Ipv4),
            (NODES, Key::Ipv4),
        ],
    ),
    (
        Family::Arp,
        &[
            (LEASED[0], Key::Ipv4),
            (FLOATING[0], Key::Ipv4),
            (REVOKED, Key::Ipv4),
        ],
    ),
];

/// Initial time allowed for a request; the kernel answers once all CPUs have seen the change.
const REQUEST: Duration = Duration::from_millis(20);
/// Length of a kernel clock tick.
const TICK: Duration = Duration::from_millis(10);
/// Longest time for which the kernel may keep an address after its lease: one and a half seconds of lifetime, one second of
/// delay, and a margin.
pub(super) const LINGER: Duration = Duration::from_secs(4);
/// Time for which a revocation is remembered: longer than any lease that it ended.
const MEMORY: Duration = Duration::from_hours(24);

/// The secret that revokes this host's leases and the hosts that may use it; `None` if no host may.
static REVOKERS: Mutex<Option<(Secret, Vec<Ipv4Addr>)>> = Mutex::new(None);

/// Sets the secret and the hosts that may revoke this host's leases.
pub(crate) fn allow_revocation(secret: Option<Secret>, nodes: Vec<Ipv4Addr>) -> io::Result<()> {
    let revokers = secret.map(|secret| (secret, nodes));
    *REVOKERS.lock().unwrap_or_else(PoisonError::into_inner) = revokers;
    set_up()
}

/// Allows traffic for an address until its lease ends, unless all leases were revoked after this one was given.
pub(super) fn lease(ip: IpAddr, lease: Lease<Instant>) -> io::Result<SetOutcome> {
    if is_revoked(lease)? {
        return Ok(SetOutcome::TooLate);
    }
    if let Some(revoked) = revoked()? {
        clear_revocation(revoked)?;
    }
    set(ip, lease.until, false)
}

/// Returns true if this host's leases were revoked after `lease` was given.
pub(super) fn is_revoked(lease: Lease<Instant>) -> io::Result<bool> {
    let last = revoked()?.max(when(Family::Inet, LAST_REVOCATION)?);
    Ok(last.is_some_and(|last| lease.since <= last + TICK))
}

/// Allows new leases after a revocation. Addresses that were held before it stay silent.
fn clear_revocation(revoked: Instant) -> io::Result<()> {
    let mut batch = Batch::new();
    for (family, sets) in SETS {
        for (set, _) in sets.iter().filter(|(set, _)| LEASED.contains(set)) {
            let elements = Attribute::elements(TABLE, set);
            batch.add(family, MessageType::DeleteElement, &elements);
        }
        let all = Attribute::element(TABLE, REVOKED, &ALL, None);
        batch.add(family, MessageType::AddElement, &all);
        batch.add(family, MessageType::DeleteElement, &all);
    }
    let left = MEMORY.saturating_sub(revoked.elapsed());
    let elements = Attribute::elements(TABLE, LAST_REVOCATION);
    batch.add(Family::Inet, MessageType::DeleteElement, &elements);
    let formerly = Attribute::element(TABLE, LAST_REVOCATION, &ALL, Some(left));
    batch.add(Family::Inet, MessageType::AddElement, &formerly);
    batch.send()
}

/// Extends the lease from `last` to `until`, if it is still valid.
pub(super) fn renew(ip: IpAddr, last: Instant, until: Instant) -> io::Result<SetOutcome> {
    if revoked()?.is_some() {
        return Ok(SetOutcome::Gone);
    }
    match set(ip, until, true)? {
        SetOutcome::Gone if Instant::now() < last && !is_in(FLOATING, ip)? => {
            // The table is gone, perhaps because all of the host's rules were flushed.
            set(ip, until, false)
        }
        done => Ok(done),
    }
}

/// Returns true if the address is present, but neither receives nor sends anything.
pub(super) fn is_silent(ip: IpAddr) -> io::Result<bool> {
    Ok(is_in(FLOATING, ip)? && (revoked()?.is_some() || !is_in(LEASED, ip)?))
}

fn is_in(sets: [&str; 2], ip: IpAddr) -> io::Result<bool> {
    Ok(remaining_time(Family::Inet, &element(sets, ip, None))?.is_some())
}

/// Returns when this host's leases were last revoked, if none was granted since.
fn revoked() -> io::Result<Option<Instant>> {
    Ok(when(Family::Inet, REVOKED)?.max(when(Family::Arp, REVOKED)?))
}

/// Returns when the entry of a set was added, if there is one.
fn when(family: Family, set: &str) -> io::Result<Option<Instant>> {
    let left = remaining_time(family, &Attribute::element(TABLE, set, &ALL, None))?;
    Ok(left.and_then(|left| Instant::now().checked_sub(MEMORY.saturating_sub(left))))
}

fn set(ip: IpAddr, until: Instant, mut renew: bool) -> io::Result<SetOutcome> {
    let mut allowed = REQUEST;
    loop {
        let before = Instant::now();
        let left = until.saturating_duration_since(before + allowed + TICK);
        if left.is_zero() {
            return Ok(SetOutcome::TooLate);
        }
        match grant(ip, left, renew) {
            Err(error) if renew && is_missing(&error) => return Ok(SetOutcome::Gone),
            Err(error) if is_missing(&error) => {
                set_up()?;
                grant(ip, left, renew)?;
            }
            other => other?,
        }
        if before.elapsed() <= allowed {
            return Ok(SetOutcome::Done);
        }
        // This process was stopped or the kernel was busy in between, so the granted time may be too long.
        if until <= Instant::now() {
            change(ip, &clean(LEASED))?;
        }
        (renew, allowed) = (true, allowed * 2);
    }
}

/// Removes all entries of an address that is gone, or is held without a lease.
pub(super) fn forget(ip: IpAddr) -> io::Result<()> {
    match change(ip, &[clean(LEASED), clean(FLOATING)].concat()) {
        Err(error) if is_missing(&error) => Ok(()),
        other => other,
    }
}

/// A request for the address in one set (its IPv4 or IPv6 variant), and how long the entry stays there.
type Change = (MessageType, [&'static str; 2], Option<Duration>);

/// Removes an entry that may not exist. The kernel refuses to delete a missing entry, so this adds it first.
fn clean(sets: [&'static str; 2]) -> [Change; 2] {
    [
        (MessageType::AddElement, sets, None),
        (MessageType::DeleteElement, sets, None),
    ]
}

fn grant(ip: IpAddr, left: Duration, renew: bool) -> io::Result<()> {
    let before = if renew {
        let delete = |sets| (MessageType::DeleteElement, sets, None);
        vec![delete(LEASED), delete(FLOATING)]
    } else {
        [clean(LEASED), clean(FLOATING)].concat()
    };
    let after = [
        (MessageType::AddElement, LEASED, Some(left)),
        (MessageType::AddElement, FLOATING, Some(left + LINGER)),
    ];
    change(ip, &[&before[..], &after].concat())
}

/// Applies all changes atomically.
fn change(ip: IpAddr, changes: &[Change]) -> io::Result<()> {
    // The families that see the address's packets and ARP requests for it.
    let families: &[_] = match ip {
        IpAddr::V4(_) => &[Family::Inet, Family::Arp],
        IpAddr::V6(_) => &[Family::Inet],
    };
    let mut batch = Batch::new();
    for &family in families {
        for &(request, sets, time) in changes {
            batch.add(family, request, &element(sets, ip, time));
        }
    }
    batch.send()
}

fn is_missing(error: &io::Error) -> bool {
    error.raw_os_error() == Some(nix::libc::ENOENT)
}

fn element([four, six]: [&str; 2], ip: IpAddr, time: Option<Duration>) -> Vec<Attribute> {
    match ip {
        IpAddr::V4(ip) => Attribute::element(TABLE, four, &ip.octets(), time),
        IpAddr::V6(ip) => Attribute::element(TABLE, six, &ip.octets(), time),
    }
}

/// Creates the tables in advance, so that the first lease doesn't have to wait, and to find out whether the kernel supports them.
/// Existing tables keep their entries, but their rules are replaced, as an older version may have created them.
pub(super) fn set_up() -> io::Result<()> {
    let revokers = REVOKERS.lock().unwrap_or_else(PoisonError::into_inner);
    let revokers = revokers.as_ref();
    for (family, sets) in SETS {
        let mut batch = Batch::new();
        batch.add(family, MessageType::AddTable, &Attribute::table(TABLE));
        for (set, key) in sets {
            let set = Attribute::set(TABLE, set, *key);
            batch.add(family, MessageType::AddSet, &set);
        }
        for hook in [Hook::In, Hook::Out] {
            let chain = Attribute::chain(TABLE, family, hook);
            batch.add(family, MessageType::AddChain, &chain);
            batch.add(
                family,
                MessageType::DeleteRule,
                &Attribute::rules(TABLE, hook),
            );
        }
        let secret = revokers.map(|(secret, _)| secret);
        let rules = if family == Family::Arp {
            arp(secret)
        } else {
            allow(
                &mut batch,
                revokers.map_or(&[], |(_, nodes)| nodes.as_slice()),
            );
            inet(secret)
        };
        for (hook, rule) in rules {
            let rule = Attribute::rule(TABLE, hook, &rule);
            batch.add(family, MessageType::AddRule, &rule);
        }
        batch.send()?;
    }
    Ok(())
}

/// Allows exactly these hosts to revoke leases.
fn allow(batch: &mut Batch, nodes: &[Ipv4Addr]) {
    let all = Attribute::elements(TABLE, NODES);
    batch.add(Family::Inet, MessageType::DeleteElement, &all);
    for node in nodes {
        let node = Attribute::element(TABLE, NODES, &node.octets(), None);
        batch.add(Family::Inet, MessageType::AddElement, &node);
    }
}

type Rule<'a> = (Hook, Vec<Expression<'a>>);

const fn load(of: Header, offset: u32, len: u32) -> Expression<'static> {
    Expression::Take { of, offset, len }
}

/// Drops packets from, to or about a floating address without a valid lease. The address is the value that `found` loads last.
fn silence(hook: Hook, found: &[Expression<'static>], version: usize) -> [Rule<'static>; 2] {
    let floats = [found, &[Expression::In(FLOATING[version])]].concat();
    let lapsed = [Expression::NotIn(LEASED[version]), Expression::Drop];
    let revoked = [
        Expression::Constant(&ALL),
        Expression::In(REVOKED),
        Expression::Drop,
    ];
    [
        (hook, [&floats[..], &lapsed].concat()),
        (hook, [&floats[..], &revoked].concat()),
    ]
}

const IPV4: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[2])];
const IPV6: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[10])];

/// Matches an echo request with the secret from another node, and replaces its payload, which the kernel echoes, with a
/// confirmation. A TTL of 255 proves that no router has forwarded the request (RFC 5082).
fn revoke_by_echo(secret: &Secret) -> Rule<'_> {
    use Expression::{Constant, In, Is, Put, Write};
    use Header::{Network, Transport};
    let rule = [
        &IPV4[..],
        &[load(Network, 8, 2), Is(&[255, 1])],
        &[load(Network, 12, 4), In(NODES)],
        &[load(Transport, 0, 2), Is(&[8, ECHO_CODE])],
        &[load(Transport, 8, 16), Is(&secret.echo)],
        &[Constant(&ALL), Put(REVOKED, MEMORY), Constant(&ECHO_DONE)],
        &[Write {
            of: Transport,
            offset: 8,
            len: 16,
            checksum: Some(2),
        }],
    ];
    (Hook::In, rule.concat())
}

fn inet(secret: Option<&Secret>) -> Vec<Rule<'_>> {
    use Expression::Is;
    use Header::{Network, Transport};
    // ICMPv6 neighbour solicitation, and its target address.
    let solicited = [
        &IPV6[..],
        &[
            load(Network, 6, 1),
            Is(&[58]),
            load(Transport, 0, 1),
            Is(&[135]),
        ],
        &[load(Transport, 8, 16)],
    ];
    let address = |version: [Expression<'static>; 2], offset, len| {
        [&version[..], &[load(Network, offset, len)]].concat()
    };
    [
        silence(Hook::In, &address(IPV4, 16, 4), 0),
        silence(Hook::Out, &address(IPV4, 12, 4), 0),
        silence(Hook::In, &address(IPV6, 24, 16), 1),
        silence(Hook::Out, &address(IPV6, 8, 16), 1),
        silence(Hook::In, &solicited.concat(), 1),
    ]
    .into_iter()
    .flatten()
    .chain(secret.map(revoke_by_echo))
    .collect()
}

/// Matches a unicast ARP request without a sender address that carries the secret in the target MAC field, which has no meaning
/// there.
fn revoke_by_probe(secret: &Secret) -> Rule<'_> {
    use Expression::{Constant, Is, PacketType, Put};
    use Header::Network;
    let rule = vec![
        PacketType,
        Is(&[0]),
        load(Network, 6, 2),
        Is(&[0, 1]),
        load(Network, 14, 10),
        Is(&secret.probe),
        Constant(&ALL),
        Put(REVOKED, MEMORY),
    ];
    (Hook::In, rule)
}

fn arp(secret: Option<&Secret>) -> Vec<Rule<'_>> {
    use Expression::{Constant, In, Is, Write};
    use Header::Network;
    // A reply to an unspecified address.
    let answered = vec![
        load(Network, 6, 2),
        Is(&[0, 2]),
        load(Network, 24, 4),
        Is(&[0; 4]),
        Constant(&ALL),
        In(REVOKED),
        Constant(&ARP_DONE),
        Write {
            of: Network,
            offset: 24,
            len: 4,
            checksum: None,
        },
    ];
    [
        silence(Hook::In, &[load(Network, 24, 4)], 0),
        silence(Hook::Out, &[load(Network, 14, 4)], 0),
    ]
    .into_iter()
    .flatten()
    .chain(secret.map(revoke_by_probe))
    .chain([(Hook::Out, answered)])
    .collect()
}

//! Describes the sets and rules of the packet filter tables `ringwright`. [`super::filter`]
//! explains what they do, and writes them to the kernel.
//!
//! Administrators save their firewall with `nft list ruleset`; the result is called a listing here.
//! So every rule must be one that `nft` can print and read again, in JSON too. That means that each
//! field that is looked up in a set must have a name in `nft`, and that no number may be longer
//! than four bytes.

use std::time::Duration;

use super::revoke::{ECHO_CODE, RevocationSecrets};
use crate::linux::nftables::{Chain, Expression, Family, Header, Key};

/// The name of both tables.
pub(super) const TABLE: &str = "ringwright";
/// There is one table for IP packets and one for ARP.
pub(super) const FAMILIES: [Family; 2] = [Family::Inet, Family::Arp];

/// The sets (IPv4, IPv6) of the addresses whose lease is valid.
pub(super) const LEASED: [&str; 2] = ["leased", "leased6"];
/// The sets (IPv4, IPv6) of the addresses that are silenced unless they are also in [`LEASED`].
pub(super) const FLOATING: [&str; 2] = ["floating", "floating6"];
/// The set that records a revocation. It then contains [`ALL`], and the label of the revocation
/// nonce that was used.
pub(super) const REVOKED: &str = "revoked";
/// The key in [`REVOKED`] that silences all floating addresses.
pub(super) const ALL: [u8; 4] = [0; 4];
/// Matches every packet if the table was loaded from a listing, and none otherwise; see
/// [`markers`].
pub(super) const RESTORED: &str = "restored";

/// Time for which a revocation is remembered: longer than any lease that it ended.
pub(super) const MEMORY: Duration = Duration::from_hours(24);

/// Returns the sets of a table.
pub(super) fn sets(family: Family) -> Vec<(&'static str, Key)> {
    let mut sets = vec![
        (LEASED[0], Key::Ipv4),
        (FLOATING[0], Key::Ipv4),
        (REVOKED, Key::Mark),
        (RESTORED, Key::Protocols),
    ];
    if family == Family::Inet {
        sets.extend([(LEASED[1], Key::Ipv6), (FLOATING[1], Key::Ipv6)]);
    }
    sets
}

/// The padding of our [`markers`]. It changes with the sets and chains, so that the tables of
/// another version are built anew.
const LAYOUT: u8 = 2;

/// Returns the elements of [`RESTORED`]. There is a pair for each protocol that the table sees: the
/// element as this process writes it, and as `nft` writes it when it restores a listing.
///
/// The kernel pads the parts of a key to four bytes, with zeros when it looks a packet up. Our
/// elements have other padding, so they never match a packet. A listing omits the padding, so the
/// elements that `nft` makes from it have zeros, and always match.
pub(super) fn markers(family: Family) -> impl Iterator<Item = [[u8; 8]; 2]> {
    let protocols: &[u16] = match family {
        Family::Inet => &[0x0800, 0x86dd],
        Family::Arp => &[0x0806],
    };
    protocols.iter().map(|protocol| {
        let [high, low] = protocol.to_be_bytes();
        [LAYOUT, 0].map(|padding| [high, low, 0, padding, high, low, 0, 0])
    })
}

/// A rule, and the chain that it belongs in.
pub(super) type Rule<'a> = (Chain, Vec<Expression<'a>>);

/// Returns the rules of a table. With `words`, they include the rules that let another host revoke
/// this host's leases.
pub(super) fn rules(family: Family, words: Option<&RevocationSecrets>) -> Vec<Rule<'_>> {
    use Header::Network;
    let field = |version: &[Expression<'static>], offset, len| {
        [version, &[load(Network, offset, len)]].concat()
    };
    let (addresses, revoke) = match family {
        Family::Inet => (
            vec![
                (Chain::In, field(&IPV4, 16, 4), 0),
                (Chain::Out, field(&IPV4, 12, 4), 0),
                (Chain::In, field(&IPV6, 24, 16), 1),
                // This includes neighbour advertisements, which come from the address that they are
                // about.
                (Chain::Out, field(&IPV6, 8, 16), 1),
            ],
            words.map(revoke_by_echo),
        ),
        Family::Arp => (
            vec![
                (Chain::In, field(&[], 24, 4), 0),
                (Chain::Out, field(&[], 14, 4), 0),
            ],
            words.map(revoke_by_probe),
        ),
    };
    let silence =
        |(chain, found, version): (_, Vec<_>, _)| drop_unleased(chain, &found, version, words);
    let silence = addresses.into_iter().flat_map(silence);
    let renewals = renewal_kinds(family).map(|(kind, ..)| {
        let from_this_host = [Expression::InterfaceIndex, Expression::Is(&LOOPBACK)];
        (
            Chain::In,
            [&from_this_host[..], &kind, &[Expression::Renewals]].concat(),
        )
    });
    renewals
        .chain(silence)
        .chain(revoke.into_iter().flatten())
        .collect()
}

/// The index of the loopback interface in each network namespace.
const LOOPBACK: [u8; 4] = 1_u32.to_ne_bytes();

/// Marks packets that renew a lease: the numbers for experiments among IP protocols (RFC 3692) and
/// ARP operations (RFC 5494).
pub(super) const RENEWAL_PROTOCOL: u8 = 253;
pub(super) const RENEWAL_OPERATION: [u8; 2] = [0, 24];

/// Returns, for each kind of packet that renews a lease in a table: what matches it, what loads its
/// address, what loads its timeout, and the index of its sets.
fn renewal_kinds(
    family: Family,
) -> impl Iterator<
    Item = (
        Vec<Expression<'static>>,
        Expression<'static>,
        Expression<'static>,
        usize,
    ),
> {
    use Expression::Is;
    let field = |offset, len| load(Header::Network, offset, len);
    let is_renewal = |offset| [field(offset, 1), Is(&[RENEWAL_PROTOCOL])];
    let kinds = match family {
        Family::Inet => vec![
            (
                [IPV4, is_renewal(9)].concat(),
                field(12, 4),
                field(20, 4),
                0,
            ),
            (
                [IPV6, is_renewal(6)].concat(),
                field(8, 16),
                field(40, 4),
                1,
            ),
        ],
        Family::Arp => vec![(
            vec![field(6, 2), Is(&RENEWAL_OPERATION)],
            field(14, 4),
            field(24, 4),
            0,
        )],
    };
    kinds.into_iter()
}

/// Returns the rules that give a valid lease the timeout which a packet names, in milliseconds. A
/// rule's timeout is a constant, so there is a rule for each of the `timeouts`. The address stays
/// in `floating` for `linger` longer.
pub(super) fn renewal_rules(
    family: Family,
    timeouts: &[[u8; 4]],
    linger: Duration,
) -> Vec<Vec<Expression<'_>>> {
    use Expression::{Drop, In, Is, Put};
    let mut rules = Vec::new();
    for (kind, address, timeout, version) in renewal_kinds(family) {
        let (leased, floating) = (LEASED[version], FLOATING[version]);
        for named in timeouts {
            let time = Duration::from_millis(u32::from_be_bytes(*named).into());
            // An expired lease is never brought back.
            let is_meant = [timeout, Is(named), address, In(leased)];
            let renew = [
                address,
                Put(floating, time + linger),
                address,
                Put(leased, time),
                Drop,
            ];
            rules.push([&kind[..], &is_meant, &renew].concat());
        }
    }
    rules.push(vec![Drop]);
    rules
}

pub(super) const IPV4: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[2])];
pub(super) const IPV6: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[10])];
/// Matches unless a listing was loaded.
const ORIGINAL: [Expression<'static>; 2] = [Expression::Protocols, Expression::NotIn(RESTORED)];

pub(super) const fn load(of: Header, offset: u32, len: u32) -> Expression<'static> {
    Expression::Take { of, offset, len }
}

const fn is_revoked(key: &[u8; 4]) -> [Expression<'_>; 2] {
    [Expression::Mark(key), Expression::In(REVOKED)]
}

/// Drops packets from, to or about a floating address without a valid lease. The address is the
/// value that `found` loads last.
fn drop_unleased<'a>(
    chain: Chain,
    found: &[Expression<'static>],
    version: usize,
    words: Option<&'a RevocationSecrets>,
) -> Vec<Rule<'a>> {
    use Expression::{Drop, In, NotIn};
    let lapsed = [found, &[NotIn(LEASED[version])], &ORIGINAL].concat();
    let revoked = [is_revoked(&ALL), ORIGINAL].concat();
    // The next holder may already rely on this nonce's proof, so restoring a listing must not undo
    // the revocation.
    let proven = words.map(|words| is_revoked(&words.label).to_vec());
    let reasons = [lapsed, revoked].into_iter().chain(proven);
    let rule = |reason: Vec<_>| [found, &[In(FLOATING[version])], &reason, &[Drop]].concat();
    reasons.map(|reason| (chain, rule(reason))).collect()
}

/// Returns the expressions that revoke all leases, and record which nonce was used.
fn revoke(words: &RevocationSecrets) -> Vec<Expression<'_>> {
    use Expression::{Mark, Put};
    let put = |key| [Mark(key), Put(REVOKED, MEMORY)];
    [ORIGINAL, put(&ALL), put(&words.label)].concat()
}

/// Returns the rule that revokes the leases when an echo request carries the secret word. It
/// replaces the word with the proof, which the kernel then echoes. A TTL of 255 shows that no
/// router has forwarded the request (RFC 5082).
fn revoke_by_echo(words: &RevocationSecrets) -> Vec<Rule<'_>> {
    use Expression::{Constant, Is, Write};
    use Header::{Network, Transport};
    let mut rule = [
        &IPV4[..],
        &[load(Network, 8, 1), Is(&[255])],
        &[load(Network, 9, 1), Is(&[1])],
        &[load(Transport, 0, 1), Is(&[8])],
        &[load(Transport, 1, 1), Is(&[ECHO_CODE])],
    ]
    .concat();
    let offsets = || (8..).step_by(4);
    for (offset, part) in offsets().zip(words.echo.chunks(4)) {
        rule.extend([load(Transport, offset, 4), Is(part)]);
    }
    rule.extend(revoke(words));
    for (offset, part) in offsets().zip(words.echo_proof.chunks(4)) {
        let write = Write {
            of: Transport,
            offset,
            len: 4,
            checksum: Some(2),
        };
        rule.extend([Constant(part), write]);
    }
    vec![(Chain::In, rule)]
}

/// Returns the rules that revoke the leases when an ARP probe carries the secret word: a unicast
/// request without a sender address, with the word in its unused target MAC field. From then on,
/// replies to probes carry the proof.
fn revoke_by_probe(words: &RevocationSecrets) -> Vec<Rule<'_>> {
    use Expression::{Constant, Is, PacketType, Write};
    use Header::Network;
    let request = [
        &[PacketType, Is(&[0])][..],
        &[load(Network, 6, 2), Is(&[0, 1])],
        &[load(Network, 14, 4), Is(&[0; 4])],
        &[load(Network, 18, 6), Is(&words.probe)],
        &revoke(words),
    ];
    let write = Write {
        of: Network,
        offset: 24,
        len: 4,
        checksum: None,
    };
    let reply = [
        &[load(Network, 6, 2), Is(&[0, 2])][..],
        &[load(Network, 24, 4), Is(&[0; 4])],
        &is_revoked(&words.label),
        &ORIGINAL,
        &[Constant(&words.probe_proof), write],
    ];
    vec![(Chain::In, request.concat()), (Chain::Out, reply.concat())]
}

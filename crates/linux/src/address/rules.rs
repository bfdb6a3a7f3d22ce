//! The sets and rules of the tables `ringwright`. Pure; [`super::filter`] says what they do.
//!
//! Administrators save their firewall with `nft list ruleset`, so every rule must be one that `nft` can print and read again, in
//! JSON too: it has a name for each field that is looked up in a set, and no number of more than four bytes.

use std::time::Duration;

use super::revoke::{ECHO_CODE, Words};
use crate::nftables::{Expression, Family, Header, Hook, Key};

pub(super) const TABLE: &str = "ringwright";
pub(super) const FAMILIES: [Family; 2] = [Family::Inet, Family::Arp];

pub(super) const LEASED: [&str; 2] = ["leased", "leased6"];
pub(super) const FLOATING: [&str; 2] = ["floating", "floating6"];
/// Has [`ALL`] after a revocation, and the label of the ticket that was used.
pub(super) const REVOKED: &str = "revoked";
pub(super) const ALL: [u8; 4] = [0; 4];
/// Matches every packet if the table was loaded from a listing, and none otherwise; see [`markers`].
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

/// Returns the elements of [`RESTORED`]: for each protocol that the table sees, as this process writes it and as `nft` does.
///
/// The kernel pads the parts of a key to four bytes, with zeros when it looks a packet up. Our elements have other padding, so they
/// never match. A listing has no padding, so those that `nft` makes from it always do.
pub(super) fn markers(family: Family) -> impl Iterator<Item = [[u8; 8]; 2]> {
    let protocols: &[u16] = match family {
        Family::Inet => &[0x0800, 0x86dd],
        Family::Arp => &[0x0806],
    };
    protocols.iter().map(|protocol| {
        let [high, low] = protocol.to_be_bytes();
        [1, 0].map(|padding| [high, low, 0, padding, high, low, 0, 0])
    })
}

pub(super) type Rule<'a> = (Hook, Vec<Expression<'a>>);

/// Returns the rules of a table, which obey the ticket with these words.
pub(super) fn rules(family: Family, words: Option<&Words>) -> Vec<Rule<'_>> {
    use Header::Network;
    let field = |version: &[Expression<'static>], offset, len| {
        [version, &[load(Network, offset, len)]].concat()
    };
    let (addresses, revoke) = match family {
        Family::Inet => (
            vec![
                (Hook::In, field(&IPV4, 16, 4), 0),
                (Hook::Out, field(&IPV4, 12, 4), 0),
                (Hook::In, field(&IPV6, 24, 16), 1),
                // This includes neighbour advertisements, which come from the address that they are about.
                (Hook::Out, field(&IPV6, 8, 16), 1),
            ],
            words.map(revoke_by_echo),
        ),
        Family::Arp => (
            vec![
                (Hook::In, field(&[], 24, 4), 0),
                (Hook::Out, field(&[], 14, 4), 0),
            ],
            words.map(revoke_by_probe),
        ),
    };
    let silence = |(hook, found, version): (_, Vec<_>, _)| silence(hook, &found, version, words);
    let silence = addresses.into_iter().flat_map(silence);
    silence.chain(revoke.into_iter().flatten()).collect()
}

const IPV4: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[2])];
const IPV6: [Expression<'static>; 2] = [Expression::Version, Expression::Is(&[10])];
/// Matches unless a listing was loaded.
const ORIGINAL: [Expression<'static>; 2] = [Expression::Protocols, Expression::NotIn(RESTORED)];

const fn load(of: Header, offset: u32, len: u32) -> Expression<'static> {
    Expression::Take { of, offset, len }
}

const fn is_revoked(key: &[u8; 4]) -> [Expression<'_>; 2] {
    [Expression::Mark(key), Expression::In(REVOKED)]
}

/// Drops packets from, to or about a floating address without a valid lease. The address is the value that `found` loads last.
fn silence<'a>(
    hook: Hook,
    found: &[Expression<'static>],
    version: usize,
    words: Option<&'a Words>,
) -> Vec<Rule<'a>> {
    use Expression::{Drop, In, NotIn};
    let lapsed = [found, &[NotIn(LEASED[version])], &ORIGINAL].concat();
    let revoked = [is_revoked(&ALL), ORIGINAL].concat();
    // The next holder may rely on this ticket's proof already, so loading a listing must not undo it.
    let proven = words.map(|words| is_revoked(&words.label).to_vec());
    let reasons = [lapsed, revoked].into_iter().chain(proven);
    let rule = |reason: Vec<_>| [found, &[In(FLOATING[version])], &reason, &[Drop]].concat();
    reasons.map(|reason| (hook, rule(reason))).collect()
}

/// Revokes all leases, and notes which ticket did it.
fn revoke(words: &Words) -> Vec<Expression<'_>> {
    use Expression::{Mark, Put};
    let put = |key| [Mark(key), Put(REVOKED, MEMORY)];
    [ORIGINAL, put(&ALL), put(&words.label)].concat()
}

/// Matches an echo request with the ticket's word, and replaces that with the proof, which the kernel then echoes. A TTL of 255
/// shows that no router has forwarded the request (RFC 5082).
fn revoke_by_echo(words: &Words) -> Vec<Rule<'_>> {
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
    vec![(Hook::In, rule)]
}

/// Matches a unicast ARP request without a sender address that has the ticket's word in the target MAC field, which has no meaning
/// there. From then on, replies to such requests carry the proof.
fn revoke_by_probe(words: &Words) -> Vec<Rule<'_>> {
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
    vec![(Hook::In, request.concat()), (Hook::Out, reply.concat())]
}

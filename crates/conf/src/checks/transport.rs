//! Checks the section `totem`: that the configured transport supports the links, encryption and
//! multicast settings that are used, and that the timeouts are in range.

use std::net::IpAddr;

use ringwright_totem::ring::keys::{Field, TIMING_KEYS};
use ringwright_totem::ring::timing::{Timing, TimingKeys, TimingRule};

use crate::diagnostic::Report;
use crate::totem::LINK_MAX;
use crate::{Cipher, Config, CorosyncVersion, Hash, KeySource, Transport};

/// Returns true if `transport` is absent or valid.
pub(super) fn is_known(config: &Config) -> bool {
    let named = config.cmap.text("totem.transport");
    named.is_none_or(|text| text == config.totem.transport.as_str())
}

/// Checks that `totem.version` is 2.
pub(super) fn check_version(config: &Config, report: &mut Report) {
    let place = config.span_of("totem.version");
    match config.cmap.u32("totem.version") {
        Some(2) => {}
        None if config.cmap.may_be_unparsed("totem.version") => {}
        Some(other) => {
            report.error(
                "version",
                place,
                format!("`version` must be 2, found {other}"),
            );
        }
        None if config.cmap.section("totem").is_none() => {
            report.error(
                "version",
                place,
                "there is no section `totem`; it must contain `version: 2`",
            );
        }
        None => {
            report.error(
                "version",
                place,
                "section `totem` must contain `version: 2`",
            );
        }
    }
}

/// Rejects links that the transport doesn't have: udp and udpu only have link 0, and knet has links
/// 0 to 7.
pub(super) fn check_links(config: &Config, report: &mut Report) {
    let transport = config.totem.transport;
    let last = if transport == Transport::Knet {
        LINK_MAX
    } else {
        0
    };
    let links = match last {
        0 => "has one link only: `ring0_addr` and `linknumber: 0`".to_owned(),
        last => format!("has links 0 to {last} only"),
    };
    let say = |what: &str| format!("{what} is not possible: `transport: {transport}` {links}");
    // corosync 2 accepts a second ring with these transports, and its keys are those of link 1.
    let since = |link| {
        if link == 1 {
            CorosyncVersion::KNET
        } else {
            CorosyncVersion::FIRST
        }
    };
    for node in &config.nodes {
        for (&link, _) in node.ring_addrs.range(last + 1..) {
            let key = format!("ring{link}_addr");
            let place = config
                .cmap
                .get(&node.path(&key))
                .map_or_else(|| config.span_of(&node.path(&key)), |e| e.key_span);
            let found = report.error("too-many-links", place, say(&format!("`{key}`")));
            found.since(since(link));
        }
    }
    let mut reported = last;
    for (link, entry) in interfaces(config).map(|(link, _, entry)| (link, entry)) {
        if link > reported {
            reported = link;
            let message = say(&format!("an interface with `linknumber: {link}`"));
            let found = report.error("too-many-links", entry.key_span, message);
            found.since(since(link));
        }
    }
}

/// Rejects a knet `interface` section for a link on which no node has an address.
pub(super) fn unused_links(config: &Config, report: &mut Report) {
    if config.totem.transport != Transport::Knet {
        return;
    }
    if config.nodes.iter().all(|node| node.ring_addrs.is_empty()) {
        return;
    }
    let mut reported = None;
    for (link, entry) in interfaces(config).map(|(link, _, entry)| (link, entry)) {
        let used = config
            .nodes
            .iter()
            .any(|node| node.ring_addrs.contains_key(&link));
        if Some(link) > reported && link <= LINK_MAX && !used {
            reported = Some(link);
            let message =
                format!("link {link} has an interface, but no node has a `ring{link}_addr`");
            let found = report.error("unused-link", entry.key_span, message);
            found.since(CorosyncVersion::KNET);
        }
    }
}

/// Returns the link number, name and entry of every key in the `interface` sections.
fn interfaces(config: &Config) -> impl Iterator<Item = (u32, &str, &crate::Entry)> {
    config
        .cmap
        .under("totem.interface.")
        .filter_map(|(rest, entry)| {
            let (link, key) = rest.split_once('.')?;
            Some((link.parse().ok()?, key, entry))
        })
}

/// Rejects a `ttl` other than 1, unless the transport is udp.
pub(super) fn multicast_only(config: &Config, report: &mut Report) {
    let transport = config.totem.transport;
    for (_, _, entry) in interfaces(config).filter(|(_, key, _)| *key == "ttl") {
        if transport != Transport::Udp && entry.value != crate::Value::U8(1) {
            let message = format!(
                "`ttl` must be 1 with `transport: {transport}`, found {}: only udp sends multicast",
                entry.value
            );
            let found = report.error("ttl", entry.span, message);
            found.since(transport.since());
        }
    }
}

/// Rejects a `knet_link_priority` other than the default, unless the transport is knet.
pub(super) fn knet_only(config: &Config, report: &mut Report) {
    let transport = config.totem.transport;
    for (_, _, entry) in interfaces(config).filter(|(_, key, _)| *key == "knet_link_priority") {
        let fine = matches!(entry.value, crate::Value::U8(0 | 1));
        if transport != Transport::Knet && !fine {
            let message =
                format!("`knet_link_priority` needs `transport: knet`, found `{transport}`");
            let found = report.error("knet-link-priority", entry.span, message);
            found.since(CorosyncVersion::KNET);
        }
    }
}

/// Checks that a cipher comes with a hash, that an inline key is long enough, and that the
/// transport can encrypt.
pub(super) fn check_crypto(config: &Config, report: &mut Report) {
    let Some(crypto) = &config.totem.crypto else {
        return;
    };
    let written = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];
    let on = |path: &&&str| config.cmap.text(path).is_some_and(|text| text != "none");
    let place = config.span_of(written.iter().find(on).unwrap_or(&"totem.crypto_cipher"));
    if crypto.cipher != Cipher::None && crypto.hash == Hash::None {
        let message = format!(
            "`crypto_cipher: {}` needs a `crypto_hash` other than none",
            crypto.cipher
        );
        // corosync 2 authenticates by default.
        let says = |key: &str, text| config.cmap.text(key) == Some(text);
        let explicit = says("totem.crypto_hash", "none") || says("totem.secauth", "off");
        let since = if explicit {
            CorosyncVersion::FIRST
        } else {
            CorosyncVersion::KNET
        };
        report
            .error("cipher-without-hash", place, message)
            .since(since);
    }
    if let KeySource::Text(Err(short)) = &crypto.key {
        report.error("key-short", place, short.to_string());
    }
    if config.totem.transport != Transport::Knet {
        let message = format!(
            "encryption needs `transport: knet`, found `{}`",
            config.totem.transport
        );
        let found = report.error("crypto-needs-knet", place, message);
        found
            .since(CorosyncVersion::KNET)
            .help("`crypto_cipher: none` and `crypto_hash: none` disable it");
    }
}

/// The multicast group for udp must be valid and of the same family as the nodes' addresses.
pub(super) fn check_multicast_group(config: &Config, report: &mut Report) {
    let transport = config.totem.transport;
    let path = "totem.interface.0.mcastaddr";
    let place = config.span_of(path);
    let Some(text) = config.cmap.text(path) else {
        let interface = &config.totem.interface;
        if transport == Transport::Udp && interface.mcastaddr.is_none() && !interface.broadcast {
            let message =
                "udp needs a group to send to: `cluster_name`, `mcastaddr` or `broadcast: yes`";
            report.error("no-group", config.span_of("totem.transport"), message);
        }
        return;
    };
    let Ok(address) = text.parse::<IpAddr>() else {
        let message = format!("`mcastaddr` must be a multicast address, found \"{text}\"");
        report.error("mcastaddr", place, message);
        return;
    };
    let family = config
        .nodes
        .iter()
        .find_map(|node| node.address)
        .map(|node| node.is_ipv4());
    if config.totem.ip_version.choose(&[address]).is_none() {
        report.error(
            "mcastaddr",
            place,
            format!("`ip_version` does not allow the `mcastaddr` {address}"),
        );
    } else if transport == Transport::Udp
        && !config.totem.interface.broadcast
        && !address.is_multicast()
    {
        report.error(
            "mcastaddr",
            place,
            format!("`mcastaddr` must be a multicast address, found {address}"),
        );
    } else if transport == Transport::Udp && family.is_some_and(|v4| v4 != address.is_ipv4()) {
        let message =
            format!("`mcastaddr` {address} is of another family than the nodes' addresses");
        report.error("mcastaddr", place, message);
    }
}

/// Reports every timing key that is out of range. `Timing::resolve` only returns the first error,
/// so each offending key is removed and the rest is resolved again.
pub(super) fn check_timing(config: &Config, report: &mut Report) {
    let mut keys = config.totem.timing_keys.clone();
    while let Err(error) = Timing::resolve(&keys, config.nodes.len()) {
        let message = error.to_string();
        if let Some(entry) = config.cmap.get(&format!("totem.{}", error.key))
            && unset(&mut keys, error.key)
        {
            report.error("timing", entry.span, message);
            continue;
        }
        // The offending value isn't set in the file, but derived. Report it at the key from which
        // it follows.
        let source = match error.rule {
            TimingRule::AtLeastJoin(_) if config.cmap.get("totem.join").is_some() => "join",
            _ => "token",
        };
        let help = format!(
            "`{}` is not set and follows from `token`; change `{source}` or set it",
            error.key
        );
        report
            .error(
                "timing",
                config.span_of(&format!("totem.{source}")),
                message,
            )
            .help(help);
        return;
    }
}

/// Removes a key. Returns false if it was not set.
fn unset(keys: &mut TimingKeys, name: &str) -> bool {
    let field = TIMING_KEYS.iter().find(|key| key.name == name);
    match field.map(|key| key.field) {
        Some(Field::Number(field)) => field(keys).take().is_some(),
        Some(Field::Flag(_)) | None => false,
    }
}

//! Lint rule `newer-refuses`: the file has a setting that corosync 3.1.7 accepts, but the given
//! later version rejects.

use super::{Check, ClusterConfigs, CorosyncVersion, Findings, Rule, Severity};
use crate::{Cipher, Config, Document, LineKind, LinkProtocol, Span, Transport};

pub(super) const RULE: Rule = Rule {
    name: "newer-refuses",
    severity: Severity::Error,
    concerns: "corosync 3.1.8 and later, if --corosync names one",
    summary: "a setting that the version given with --corosync no longer accepts",
    explanation: "Since 3.1.8, a ping timeout must be at least 200 ms. The releases after 3.1.10 have neither udpu nor udp nor \
        unencrypted traffic, unless they were built with `--enable-udpu` and `--enable-unencrypted`; `corosync -v` shows how \
        yours was built. They have no SCTP.",
    remedy: "change it on all nodes before updating the first one",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let Some(version) = cluster.version() else {
        return;
    };
    for (file, config) in cluster.configs() {
        if version >= CorosyncVersion::PING_TIMEOUT_LIMITED {
            short_timeouts(file, config, found);
        }
        if version >= CorosyncVersion::ENCRYPTION_REQUIRED {
            check_transport(file, config, found);
            check_disabled_encryption(file, config, found);
            for span in sections(&cluster.files()[file].document) {
                found.add_at(file, span, "only keys are allowed here, not sections");
            }
        }
    }
}

/// Reports each link whose ping timeout is below libknet's minimum.
fn short_timeouts(file: usize, config: &Config, found: &mut Findings) {
    for link in config.links() {
        if link.ping_timeout < CorosyncVersion::PING_TIMEOUT_MIN {
            let timeout = format!("totem.interface.{}.knet_ping_timeout", link.number);
            let (place, help) = match config.cmap.get(&timeout) {
                Some(entry) => (entry.span, "write `knet_ping_timeout: 200` or more"),
                None => (
                    config.span_of("totem.token"),
                    "raise `token`, from which the timeout follows: 400 is enough with the default `knet_pong_count`",
                ),
            };
            let message = format!(
                "link {} is declared down after {} ms without an answer, and the minimum is 200",
                link.number,
                link.ping_timeout.as_millis()
            );
            found.add_at(file, place, message).help(help);
        }
    }
}

/// Reports the use of udp, udpu and SCTP, which have been removed.
fn check_transport(file: usize, config: &Config, found: &mut Findings) {
    if let Some(transport @ (Transport::Udpu | Transport::Udp)) = config.known_transport() {
        let message = format!("`transport: {transport}` is no longer supported");
        found
            .add_at(file, config.span_of("totem.transport"), message)
            .help("use `transport: knet` with `crypto_cipher: aes256` and `crypto_hash: sha256`");
    }
    for link in config.links() {
        if link.protocol == LinkProtocol::Sctp {
            let path = format!("totem.interface.{}.knet_transport", link.number);
            let found = found.add_at(file, config.span_of(&path), "SCTP is no longer supported");
            found.help("remove `knet_transport`");
        }
    }
}

/// Reports the first key that switches encryption off.
fn check_disabled_encryption(file: usize, config: &Config, found: &mut Findings) {
    if config.known_transport() != Some(Transport::Knet) {
        return;
    }
    let off = [
        ("totem.crypto_cipher", "none"),
        ("totem.crypto_hash", "none"),
        ("totem.secauth", "off"),
    ];
    let crypto = config.totem.crypto.as_ref();
    let ciphered = crypto.is_some_and(|crypto| crypto.cipher != Cipher::None);
    let written = |(key, word): &&(&str, &str)| config.cmap.text(key) == Some(*word);
    if let Some((path, word)) = off.iter().find(written).filter(|_| !ciphered) {
        let key = path.trim_start_matches("totem.");
        let message =
            format!("knet no longer sends unencrypted traffic: `{key}: {word}` is rejected");
        found
            .add_at(file, config.span_of(path), message)
            .help("use `crypto_cipher: aes256` and `crypto_hash: sha256`");
    }
}

/// Returns the names of sections inside `uidgid` and `member`, whose keys 3.1.7 reads as if they
/// were outside.
fn sections(document: &Document) -> Vec<Span> {
    let lines = document.lines();
    let name_of = |line: usize| match lines[line].kind {
        LineKind::Open { name, .. } => Some(name),
        _ => None,
    };
    let inside = |line: &crate::Line| {
        let outer = document.text(name_of(line.section?)?);
        ["uidgid", "member"].contains(&&*outer).then_some(())
    };
    let opened = lines.iter().enumerate().filter_map(|(index, line)| {
        let name = name_of(index)?;
        inside(line).map(|()| name)
    });
    opened.collect()
}

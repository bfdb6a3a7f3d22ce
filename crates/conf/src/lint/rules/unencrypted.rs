//! Lint rule `unencrypted`: the cluster's traffic is neither encrypted nor authenticated.

use super::{Check, ClusterConfigs, CorosyncVersion, Edit, Finding, Findings, Rule, Severity, fix};
use crate::{Config, Key, KeySource, LineKind, Parsed, Transport};

pub(super) const RULE: Rule = Rule {
    name: "unencrypted",
    severity: Severity::Warning,
    concerns: "corosync 3; corosync 2 encrypts by default, unless told otherwise",
    summary: "traffic that is neither encrypted nor authenticated",
    explanation: "Anyone who reaches the port can read every message, and a message does not prove who sent it. The releases \
        after 3.1.10 do not start without encryption unless they were built for it. knet needs the same key file on every node; \
        without knet, a firewall can protect the port.",
    remedy: "use knet with `crypto_cipher: aes256` and `crypto_hash: sha256`, or a separate network for the cluster",
    check: Check::Cluster(check),
    fix: Some(edits),
};

/// The remedy for knet without a key: with encryption, corosync would not start.
const WITHOUT_KEY: &str = "create a key with `ringwright keygen` and copy it to all nodes; then write `crypto_cipher: aes256` and \
    `crypto_hash: sha256` into all files and reload them together";
/// The remedy for knet if a usable key exists. [`edits`] only enables encryption for findings with
/// this help text.
const WITH_KEY: &str = "write `crypto_cipher: aes256` and `crypto_hash: sha256` into all files and reload them together; \
    `--fix` writes them";

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let by_default = cluster
        .version()
        .is_some_and(|version| version < CorosyncVersion::KNET);
    let always = cluster
        .version()
        .is_some_and(|version| version >= CorosyncVersion::ENCRYPTION_REQUIRED);
    let plain = |config: &Config| {
        let known = !config.cmap.may_be_unparsed("totem.crypto_cipher");
        known && config.totem.crypto.is_none() && (!by_default || is_encryption_disabled(config))
    };
    for (file, config) in cluster.configs().filter(|(_, config)| plain(config)) {
        let transport = cluster.transport(config);
        let message = match transport {
            // These versions encrypt by default, which other rules report.
            Some(Transport::Knet) if always => continue,
            Some(Transport::Knet) if config.nodes.len() > 1 => {
                "no `crypto_cipher` and `crypto_hash`: knet traffic is not encrypted".to_owned()
            }
            Some(transport @ (Transport::Udpu | Transport::Udp)) if config.nodes.len() > 1 => {
                format!("{transport} traffic is not encrypted")
            }
            _ => continue,
        };
        let finding = if by_default || !is_misread(config) {
            found.add_at(file, config.span_of("totem.transport"), message)
        } else {
            let place = config.span_of("totem.secauth");
            found
                .add_at(file, place, message)
                .label("not `on`, so it is off")
        };
        if transport == Some(Transport::Knet) {
            let usable = match config.key_source() {
                KeySource::File(_) => cluster
                    .key_file(file)
                    .is_some_and(|key| key.bytes >= u64::from(*Key::BYTES.start())),
                KeySource::Text(key) => key.is_ok(),
            };
            finding.help(if usable { WITH_KEY } else { WITHOUT_KEY });
        }
    }
}

/// Sets cipher and hash, replacing existing values.
fn edits(file: &Parsed, found: &Finding) -> Vec<Edit> {
    let (document, cmap) = (&file.document, &file.config.cmap);
    let totem = cmap.section("totem").map(|name| name.line - 1);
    let (Some(totem), Some(WITH_KEY)) = (totem, found.help.as_deref()) else {
        return Vec::new();
    };
    let LineKind::Open {
        close: Some(close), ..
    } = document.lines()[totem].kind
    else {
        return Vec::new();
    };
    let indent = fix::indent(document, totem);
    let (mut edits, mut missing) = (Vec::new(), Vec::new());
    for (key, word) in [("crypto_cipher", "aes256"), ("crypto_hash", "sha256")] {
        match cmap.get(&format!("totem.{key}")) {
            Some(entry) => edits.push(Edit {
                range: entry.span.range(),
                text: word.into(),
            }),
            None => missing.push(format!("{indent}  {key}: {word}")),
        }
    }
    if !missing.is_empty() {
        edits.push(fix::line_after(document, close - 1, &missing.join("\n")));
    }
    edits
}

/// Returns true if `secauth` has a value that looks like it enables encryption; only `on` does.
fn is_misread(config: &Config) -> bool {
    let word = config.cmap.text("totem.secauth");
    word.is_some_and(|word| word != "on" && word != "off")
}

/// Returns true if encryption, which corosync 2 enables by default, is disabled.
fn is_encryption_disabled(config: &Config) -> bool {
    let says = |key: &str, value: &str| config.cmap.text(key) == Some(value);
    let none = says("totem.crypto_cipher", "none") && says("totem.crypto_hash", "none");
    says("totem.secauth", "off") || none
}

//! Lint rule `knet-value`: a number that corosync accepts is out of range for libknet.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::knet::PMTUD_INTERVAL_MAX_S;
use crate::totem::LINK_MAX;
use crate::{Config, Transport};

pub(super) const RULE: Rule = Rule {
    name: "knet-value",
    severity: Severity::Warning,
    concerns: "corosync 3 with knet",
    summary: "a number that is out of range for knet",
    explanation: "corosync accepts any number and passes it to libknet, which rejects it or only uses its lowest bits. One line \
        in the log says so, and the node runs with another value than configured.",
    remedy: "write a number that is in range, or remove the key to use its default",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let knet = |(_, config): &(usize, &Config)| config.known_transport() == Some(Transport::Knet);
    for (file, config) in cluster.configs().filter(knet) {
        let counts = (0..=LINK_MAX).map(|link| {
            let path = format!("totem.interface.{link}.knet_pong_count");
            (path, u32::from(u8::MAX))
        });
        let limits = [
            ("totem.knet_mtu".to_owned(), u32::from(u16::MAX)),
            ("totem.knet_pmtud_interval".to_owned(), PMTUD_INTERVAL_MAX_S),
        ];
        for (path, most) in limits.into_iter().chain(counts) {
            if let Some(value) = config.cmap.u32(&path).filter(|&value| value > most) {
                let key = path.rsplit('.').next().unwrap_or(&path);
                let message = format!("knet accepts a `{key}` of at most {most}, found {value}");
                found.add_at(file, config.span_of(&path), message);
            }
        }
    }
}

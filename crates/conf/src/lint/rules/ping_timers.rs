//! Lint rule `ping-timers`: knet's ping timers make a healthy link flap, or detect a broken link
//! only after the token is lost.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Config, Link, Span};

pub(super) const RULE: Rule = Rule {
    name: "ping-timers",
    severity: Severity::Warning,
    concerns: "corosync 3 with knet",
    summary: "knet ping timers that do not match each other or `token`",
    explanation: "A link is down when no ping has been answered for `knet_ping_timeout`. knet checks its links every 200 ms, so \
        it pings every 200, 400, 600, … ms. If the next ping comes too late, a healthy link goes down again and again; with \
        `token: 390` and nothing else, rings were seen to break every few seconds. If the token is lost before a link is down, \
        another link does not help.",
    remedy: "remove `knet_ping_interval` and `knet_ping_timeout`: the defaults follow from `token`",
    check: Check::Cluster(check),
    fix: None,
};

/// The interval at which libknet checks its links, in milliseconds. A ping interval is effectively
/// rounded up to a multiple of it.
const TICK_MS: u128 = 200;

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let links = config.links();
        let token = config.totem.timing.token().as_millis();
        for link in &links {
            let number = link.number;
            let period = link.ping_interval.as_millis().next_multiple_of(TICK_MS);
            let timeout = link.ping_timeout.as_millis();
            let (place, is_set) = timer_key_span(config, link);
            if period >= timeout {
                let message = format!(
                    "link {number} goes down between two pings: they are sent every {period} ms, and the timeout is {timeout} ms"
                );
                let finding = found.add_at(file, place, message);
                if !is_set {
                    finding.help("raise `token` to 500 and restart: both timers follow from it");
                }
            } else if timeout >= token && links.len() > 1 {
                let message = format!(
                    "link {number} is declared down after {timeout} ms, and the token is lost after {token} ms: the ring breaks \
                    although another link works"
                );
                found.add_at(file, place, message);
            }
        }
    }
}

/// Returns the location of the key that determines a link's ping timers. The flag is true if that
/// key is in the link's own section, and false if the timers are derived from `token`.
fn timer_key_span(config: &Config, link: &Link) -> (Span, bool) {
    let keys = ["knet_ping_timeout", "knet_ping_interval", "knet_pong_count"];
    let paths = keys.map(|key| format!("totem.interface.{}.{key}", link.number));
    let own = paths.iter().find_map(|path| config.cmap.get(path));
    match own {
        Some(entry) => (entry.span, true),
        None => (config.span_of("totem.token"), false),
    }
}

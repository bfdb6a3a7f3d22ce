//! Prints the settings that result from a file: transport, ports and timers, how long a lost node
//! interrupts the cluster, and how many losses it survives.

use std::io::{self, Write};

use ringwright_conf::lint::{ClusterConfigs, device_starts};
use ringwright_conf::{Config, Link, LinkProtocol, Transport};
use ringwright_totem::quorum::Options;
use ringwright_totem::ring::FailureDetection;

use super::sanitized;

/// If a lost node stops the cluster for more seconds than this, the output warns: watchdogs reset a
/// host whose cluster stands still too long.
const LONG_STOP_SECONDS: f64 = 30.0;

/// Prints the settings of every file that corosync 3 accepts; files with equal settings are merged.
/// Without `verbose`, prints only the effect of a lost or paused node.
pub(super) fn print_all(
    out: &mut dyn Write,
    cluster: &ClusterConfigs,
    verbose: bool,
) -> io::Result<()> {
    let mut shown: Vec<(String, Vec<String>)> = Vec::new();
    for file in cluster.files() {
        if file
            .diagnostics
            .iter()
            .any(ringwright_conf::Diagnostic::is_error)
        {
            continue;
        }
        let config = &file.config;
        let settings = if verbose {
            format!(
                "{}\n  {}\n  {}\n",
                settings(config),
                describe_node_loss(config),
                describe_detection(config)
            )
        } else {
            format!(
                "{}\n  {}",
                describe_node_loss(config),
                describe_detection(config)
            )
        };
        let name = sanitized(file.document.name());
        match shown.iter_mut().find(|(other, _)| *other == settings) {
            Some((_, names)) => names.push(name),
            None => shown.push((settings, vec![name])),
        }
    }
    for (settings, names) in shown {
        writeln!(out, "{}: {settings}", names.join(", "))?;
    }
    Ok(())
}

/// Describes the transport, the encryption, the main timeouts and each link.
fn settings(config: &Config) -> String {
    let totem = &config.totem;
    let timing = &totem.timing;
    let crypto = totem.crypto.as_ref().map_or_else(
        || "without encryption".to_owned(),
        |crypto| format!("with {} and {}", crypto.cipher, crypto.hash),
    );
    let port = match totem.transport {
        Transport::Knet => String::new(),
        Transport::Udpu | Transport::Udp => format!(", port {}", totem.interface.mcastport),
    };
    let mut text = format!(
        "{} {crypto}{port}; the token is lost after {} ms, consensus takes at most {} ms",
        totem.transport,
        timing.token().as_millis(),
        timing.consensus().as_millis(),
    );
    for link in config.links() {
        text.push_str(&describe_link(&link));
    }
    text
}

/// Describes whether the file makes the ring fast or patient, and the longest pause of a host that
/// the ring survives.
fn describe_detection(config: &Config) -> String {
    let timing = &config.totem.timing;
    let [fast, patient] = [timing, &timing.patient()].map(|it| it.pause_survived().as_secs_f32());
    // ufw drops all packets for about half a second while it reloads.
    let firewall = "to keep addresses while a firewall reloads, as with `ufw reload`, set `failure_detection: patient`";
    match (config.patient_cause(), timing.failure_detection()) {
        (Some(cause), _) => format!(
            "ringwright is patient like corosync, as the file {cause}: a host may pause for {patient:.1} s"
        ),
        (None, FailureDetection::Fast) => {
            format!(
                "ringwright is fast, whatever runs on it: a host may pause for {fast:.1} s\n  {firewall}"
            )
        }
        (None, _) => format!(
            "ringwright is fast: a host may pause for {fast:.1} s; with services, Pacemaker or a corosync node it is patient: {patient:.1} s\n  {firewall}"
        ),
    }
}

/// Describes how long the cluster stops when a node is lost, and how many losses it survives.
fn describe_node_loss(config: &Config) -> String {
    let timing = &config.totem.timing;
    let stop = (timing.token() + timing.consensus()).as_secs_f64();
    let count = config.nodes.len();
    let mut stops = format!("{count} nodes; corosync stops for up to {stop:.1} s when one is lost");
    if stop > LONG_STOP_SECONDS {
        stops += " (longer than some watchdogs wait)";
    }
    if config.quorum.provider.is_none() {
        return format!(
            "{stops}; without a quorum provider, every part of a split cluster continues"
        );
    }
    let mut options = config.quorum_options();
    if let Some(device) = options.device {
        let wait = device.sync_timeout().as_secs_f64();
        stops = format!("{stops}, then up to {wait:.0} s for the quorum device");
        options.device = Some(device).filter(|_| device_starts(config));
    }
    if options.two_node != 0 && count > 2 {
        return format!("{stops}; with `two_node`, one or two isolated nodes also continue");
    }
    let mut text = match tolerated_losses(&options) {
        0 => format!("{stops}, and can't lose any"),
        1 => format!("{stops}, and survives the loss of any one"),
        several => format!("{stops}, and survives the loss of any {several} at once"),
    };
    if options.auto_tie_breaker != 0 && count.is_multiple_of(2) {
        text += ", or of half of them if the node with the lowest id remains";
    }
    if options.last_man_standing != 0 && count > 2 {
        text += "; with `last_man_standing`, of more if they fail one after another";
    }
    text
}

/// Returns how many nodes may be lost at once without losing quorum. It assumes the worst case,
/// that the nodes with the most votes are lost, and that a quorum device votes for the remaining
/// nodes.
fn tolerated_losses(options: &Options) -> usize {
    let mut votes: Vec<u32> = options.nodes.iter().map(|(_, votes)| *votes).collect();
    votes.sort_unstable();
    let others = u32::try_from(votes.len())
        .unwrap_or(u32::MAX)
        .saturating_sub(1);
    let device = options
        .device
        .map_or(0, |device| device.votes.unwrap_or(others));
    let all = votes.iter().sum::<u32>() + device;
    // Once all nodes have joined, corosync expects at least their total votes.
    let expected = if options.expected_votes > 0 && device == 0 {
        options.expected_votes.max(all)
    } else {
        all
    };
    let needed = if options.two_node != 0 {
        1
    } else {
        expected / 2 + 1
    };
    let left = votes.iter().rev().scan(all, |left, votes| {
        *left -= votes;
        Some(*left)
    });
    left.take_while(|left| *left >= needed && *left > device)
        .count()
}

/// Describes one knet link and its timers.
fn describe_link(link: &Link) -> String {
    let protocol = match link.protocol {
        LinkProtocol::Udp => "UDP",
        LinkProtocol::Sctp => "SCTP",
    };
    format!(
        "\n  link {}: {protocol} port {}, priority {}, a ping every {} ms, down after {} ms without an answer",
        link.number,
        link.port,
        link.priority,
        link.ping_interval.as_millis(),
        link.ping_timeout.as_millis(),
    )
}

#[cfg(test)]
mod tests {
    use ringwright_totem::quorum::DeviceOptions;

    use super::*;

    #[test]
    fn a_long_stop_is_compared_with_watchdogs() {
        let of = |nodes: u32| {
            let node = |id| format!("node {{\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
            let nodes: String = (1..=nodes).map(node).collect();
            let text = format!("totem {{\nversion: 2\n}}\nnodelist {{\n{nodes}}}\n");
            describe_node_loss(&ringwright_conf::parse("corosync.conf", text).config)
        };
        assert!(of(28).contains("43.8 s when one is lost (longer than some watchdogs wait)"));
        assert!(!of(3).contains("watchdog"));
    }

    #[test]
    fn a_quorum_device_adds_its_wait_and_votes_only_if_it_starts() {
        let of = |votes: &str| {
            let nodes = "node {\nnodeid: 1\nring0_addr: 10.0.0.1\n}\nnode {\nnodeid: 2\nring0_addr: 10.0.0.2\n}\n";
            let device = format!("device {{\nmodel: net\n{votes}net {{\nhost: q\n}}\n}}\n");
            let quorum = format!("quorum {{\nprovider: corosync_votequorum\n{device}}}\n");
            let text = format!(
                "totem {{\nversion: 2\ncluster_name: c\n}}\nnodelist {{\n{nodes}}}\n{quorum}"
            );
            describe_node_loss(&ringwright_conf::parse("corosync.conf", text).config)
        };
        assert!(
            of("votes: 1\n").ends_with(
                "then up to 30 s for the quorum device, and survives the loss of any one"
            )
        );
        assert!(of("").ends_with("can't lose any"));
    }

    #[test]
    fn a_cluster_survives_losses_that_leave_a_majority() {
        let of = |nodes: u32| Options::new(1..=nodes);
        for (nodes, lost) in [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2), (7, 3)] {
            assert_eq!(tolerated_losses(&of(nodes)), lost, "{nodes} nodes");
        }
        assert_eq!(
            tolerated_losses(&Options {
                two_node: 1,
                ..of(2)
            }),
            1
        );
        let device = Some(DeviceOptions {
            votes: Some(1),
            ..DeviceOptions::default()
        });
        assert_eq!(tolerated_losses(&Options { device, ..of(2) }), 1);
        assert_eq!(
            tolerated_losses(&Options {
                expected_votes: 5,
                ..of(3)
            }),
            0
        );
        let low = Options {
            expected_votes: 2,
            ..of(4)
        };
        assert_eq!(
            tolerated_losses(&low),
            1,
            "a lower value than the total has no effect"
        );
        let mut heavy = of(3);
        heavy.nodes[0].1 = 3;
        assert_eq!(
            tolerated_losses(&heavy),
            0,
            "one node has most of the votes"
        );
    }
}

//! Converts the daemon's answers to metrics in Prometheus's text format, for `ringwright metrics`.
//!
//! Metrics whose names begin with `ha_cluster_` have the same names and labels as in
//! `ha_cluster_exporter` 1.3, so that existing dashboards work.

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;
use ringwright_daemon::control::report::{CmapEntry, Links, Quorum};
use ringwright_daemon::control::resources::{ClusterNode, NodeState, Resources};

/// The labels of one sample: names and values.
type Labels = Vec<(&'static str, String)>;

/// The daemon's answers for one scrape.
pub(crate) struct Snapshot {
    /// The votes and the members.
    pub(crate) quorum: Quorum,
    /// The state of the links to the other nodes.
    pub(crate) links: Links,
    /// The ring's counters.
    pub(crate) stats: Vec<CmapEntry>,
    /// The number of log lines that the daemon has dropped because an output was blocked.
    pub(crate) log_lines_dropped: u64,
    /// The state of the resources; `None` if this node doesn't manage resources.
    pub(crate) resources: Option<Resources>,
}

/// Formats all metrics; `None` means that no daemon answers.
pub(crate) fn text(snapshot: Option<&Snapshot>) -> String {
    let mut registry = Registry::default();
    let up = [(Vec::new(), f64::from(snapshot.is_some()))];
    gauge(
        &mut registry,
        "ringwright_up",
        "Whether the daemon answers",
        up,
    );
    if let Some(snapshot) = snapshot {
        export_quorum(&mut registry, &snapshot.quorum);
        export_links(&mut registry, &snapshot.links);
        export_ring(&mut registry, &snapshot.stats);
        registry.register(
            "ringwright_log_lines_dropped",
            "Log lines that a blocked or failing output has lost",
            ConstCounter::new(snapshot.log_lines_dropped),
        );
        snapshot
            .resources
            .iter()
            .for_each(|status| export_resources(&mut registry, status));
    }
    let mut text = String::new();
    encode(&mut text, &registry).expect("writing to a string succeeds");
    with_counter_suffixes(&text)
}

/// Converts the encoder's output to Prometheus's own text format, which `promtool` checks: there,
/// comments name a counter with its `_total`.
fn with_counter_suffixes(text: &str) -> String {
    let lines = text.lines();
    let counters = lines.filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"));
    counters.fold(text.to_owned(), |text, name| {
        text.replace(&format!(" {name} "), &format!(" {name}_total "))
    })
}

/// Registers a gauge with one sample for each set of labels.
fn gauge(
    registry: &mut Registry,
    name: &str,
    help: &str,
    values: impl IntoIterator<Item = (Labels, f64)>,
) {
    let family = Family::<Labels, Gauge<f64, AtomicU64>>::default();
    for (labels, value) in values {
        family.get_or_create(&labels).set(value);
    }
    registry.register(name, help, family);
}

/// Exports whether the partition is quorate, and its votes.
fn export_quorum(registry: &mut Registry, quorum: &Quorum) {
    let quorate = [(Vec::new(), f64::from(quorum.quorate))];
    gauge(
        registry,
        "ha_cluster_corosync_quorate",
        "Whether this partition has quorum",
        quorate,
    );
    let votes = quorum.votes.iter().flat_map(|votes| {
        let all = [
            ("expected_votes", votes.expected),
            ("highest_expected", votes.highest),
            ("total_votes", votes.total),
            ("quorum", votes.quorum),
        ];
        all.map(|(kind, votes)| (vec![("type", kind.to_owned())], f64::from(votes)))
    });
    gauge(
        registry,
        "ha_cluster_corosync_quorum_votes",
        "Votes, by type",
        votes,
    );
    let members = quorum.members.iter().map(|member| {
        let labels = vec![
            ("node_id", member.node.to_string()),
            ("node", member.name.clone()),
            ("local", member.local.to_string()),
        ];
        (labels, f64::from(member.votes))
    });
    gauge(
        registry,
        "ha_cluster_corosync_member_votes",
        "Votes of each member",
        members,
    );
}

/// Exports the state and the latency of each link.
fn export_links(registry: &mut Registry, links: &Links) {
    let all = || {
        links
            .nodes
            .iter()
            .flat_map(|node| node.links.iter().map(move |link| (node, link)))
    };
    let labels = |(node, link): (
        &ringwright_daemon::control::report::Neighbour,
        &ringwright_daemon::control::report::Link,
    )| {
        vec![
            ("node", node.name.clone()),
            ("number", link.link.to_string()),
            ("address", link.address.clone()),
        ]
    };
    let down = all().filter(|(_, link)| !link.connected).count();
    #[expect(clippy::cast_precision_loss, reason = "few links")]
    let errors = [(Vec::new(), down as f64)];
    gauge(
        registry,
        "ha_cluster_corosync_ring_errors",
        "Links that are down",
        errors,
    );
    let up = all().map(|one| (labels(one), f64::from(one.1.connected)));
    gauge(
        registry,
        "ringwright_link_up",
        "Whether a link to a node is up",
        up,
    );
    #[expect(clippy::cast_precision_loss, reason = "microseconds of one ping")]
    let latency = all().map(|one| (labels(one), one.1.latency_us as f64 / 1e6));
    gauge(
        registry,
        "ringwright_link_latency_seconds",
        "Round-trip time of a ping",
        latency,
    );
}

/// Exports the ring's counters: rings formed, tokens and messages sent and received,
/// retransmissions, token rotation.
fn export_ring(registry: &mut Registry, stats: &[CmapEntry]) {
    for key in stats {
        let (Some(name), Ok(value)) = (
            key.path.strip_prefix("stats.srp."),
            key.value.parse::<u64>(),
        ) else {
            continue;
        };
        let help = format!("Key {} of `ringwright cmap -m stats`", key.path);
        let metric = format!("ringwright_ring_{}", name.replace('.', "_"));
        if name == "continuous_gather" {
            registry.register(metric, help, ConstGauge::new(value));
        } else {
            registry.register(metric, help, ConstCounter::new(value));
        }
    }
}

/// Exports the nodes, where each resource runs, and this node's leases.
fn export_resources(registry: &mut Registry, status: &Resources) {
    nodes(registry, &status.nodes);
    let all = status.resources.iter().flat_map(|resource| {
        let labels = |node: &str, status: &str| {
            vec![
                ("node", node.to_owned()),
                ("resource", resource.id.clone()),
                ("role", resource.role.to_lowercase()),
                ("agent", resource.agent.clone()),
                ("status", status.to_owned()),
            ]
        };
        let running = resource
            .nodes
            .iter()
            .map(|node| (labels(node, "active"), 1.0));
        let idle = if resource.disabled {
            "disabled"
        } else {
            "stopped"
        };
        let stopped = resource.nodes.is_empty().then(|| (labels("", idle), 1.0));
        running.chain(stopped).collect::<Vec<_>>()
    });
    gauge(
        registry,
        "ha_cluster_pacemaker_resources",
        "Resources by node and status",
        all,
    );
    let leases = status.leases.iter().filter_map(|lease| {
        #[expect(clippy::cast_precision_loss, reason = "milliseconds of a lease")]
        let left = lease.left_ms? as f64 / 1e3;
        Some((vec![("resource", lease.resource.clone())], left))
    });
    gauge(
        registry,
        "ringwright_lease_seconds",
        "Remaining time of the leases held by this node",
        leases,
    );
}

/// Exports each node's status, attributes and fail counts.
fn nodes(registry: &mut Registry, nodes: &[ClusterNode]) {
    let status = |node: &ClusterNode| match node.state {
        NodeState::Online if node.standby => "standby",
        NodeState::Online if node.maintenance => "maintenance",
        NodeState::Online | NodeState::Pacemaker => "online",
        NodeState::VotingOnly => "voting",
        NodeState::Lost => "unclean",
        NodeState::Offline | NodeState::Fenced => "offline",
    };
    let all = nodes.iter().map(|node| {
        let labels = vec![
            ("node", node.name.clone()),
            ("type", "member".into()),
            ("status", status(node).into()),
        ];
        (labels, 1.0)
    });
    gauge(
        registry,
        "ha_cluster_pacemaker_nodes",
        "Nodes of the cluster, by status",
        all,
    );
    let attributes = nodes.iter().flat_map(|node| {
        node.attributes_without_failures().map(|(name, value)| {
            let labels = [("node", &node.name), ("name", name), ("value", value)];
            (
                labels.map(|(label, text)| (label, text.clone())).into(),
                1.0,
            )
        })
    });
    gauge(
        registry,
        "ha_cluster_pacemaker_node_attributes",
        "Transient attributes of a node, such as the results of health checks",
        attributes,
    );
    let failures = nodes.iter().flat_map(|node| {
        node.attributes.iter().filter_map(|(name, count)| {
            let (resource, _) = name.strip_prefix("fail-count-")?.split_once('#')?;
            // A count that isn't a number is `INFINITY`, which Pacemaker defines as 1,000,000.
            let count = count.parse().unwrap_or(1_000_000.0);
            Some((
                vec![
                    ("node", node.name.clone()),
                    ("resource", resource.to_owned()),
                ],
                count,
            ))
        })
    });
    gauge(
        registry,
        "ha_cluster_pacemaker_fail_count",
        "Failures of a resource on a node",
        failures,
    );
}

#[cfg(test)]
mod tests {
    use ringwright_daemon::control::report::{Link, Neighbour, Votes};

    use super::*;

    #[test]
    fn metrics_contain_the_daemons_answers() {
        let link = |link, connected| Link {
            link,
            connected,
            address: "10.0.0.2".into(),
            ..Link::default()
        };
        let neighbour = Neighbour {
            name: "b\"\\\n".into(),
            links: vec![link(0, true), link(1, false)],
            ..Neighbour::default()
        };
        let key = CmapEntry {
            path: "stats.srp.operational_entered".into(),
            kind: "u64".into(),
            value: "4".into(),
        };
        let snapshot = Snapshot {
            quorum: Quorum {
                quorate: true,
                votes: Some(Votes {
                    expected: 3,
                    ..Votes::default()
                }),
                ..Quorum::default()
            },
            links: Links {
                nodes: vec![neighbour],
                ..Links::default()
            },
            stats: vec![key],
            log_lines_dropped: 7,
            resources: None,
        };
        let output = text(Some(&snapshot));
        for line in [
            "ringwright_up 1.0",
            "ha_cluster_corosync_quorate 1.0",
            "ha_cluster_corosync_quorum_votes{type=\"expected_votes\"} 3.0",
            "ha_cluster_corosync_ring_errors 1.0",
            r#"ringwright_link_up{node="b\"\\\n",number="1",address="10.0.0.2"} 0.0"#,
            "# TYPE ringwright_ring_operational_entered_total counter",
            "ringwright_ring_operational_entered_total 4",
            "ringwright_log_lines_dropped_total 7",
        ] {
            assert!(
                output.lines().any(|found| found == line),
                "{line} is not in\n{output}"
            );
        }
        assert!(text(None).contains("ringwright_up 0.0"));
    }
}

//! Tests votequorum against recordings and tables of corosync 3.1.7, and checks invariants for all
//! histories.

mod calls;
mod histories;
mod inputs;
mod options;
mod properties;
mod reloads;
mod scenarios;

use ringwright_totem::NodeId;
use ringwright_totem::quorum::scenario::{Op, Order, QuorumCluster};
use ringwright_totem::quorum::{Options, TwoNode};

fn n(id: u32) -> NodeId {
    NodeId(id)
}

fn ids(list: &[u32]) -> Vec<NodeId> {
    list.iter().copied().map(NodeId).collect()
}

/// Options for a nodelist with these votes, ids starting at 1, and corosync's `two_node` semantics.
fn votes(votes: &[u32]) -> Options {
    Options {
        nodes: (1..).map(NodeId).zip(votes.iter().copied()).collect(),
        two_node_semantics: TwoNode::Corosync,
        ..Options::default()
    }
}

/// A cluster with nodes 1 to `count` running in one partition.
fn up_together(options: Options, count: u32) -> QuorumCluster {
    let mut cluster = QuorumCluster::new(options, Order::Ascending);
    for node in 1..=count {
        cluster.apply(&up(node));
    }
    cluster
}

/// Returns the nodes' views, one line per partition: members, quorate, expected, total, quorum.
fn rows(cluster: &QuorumCluster) -> Vec<String> {
    let mut rows = Vec::new();
    for view in cluster.views().into_values() {
        let yes = if view.quorate { "yes" } else { "no" };
        let row = format!(
            "{:?} {yes} {} {} {}",
            view.members, view.expected, view.total, view.quorum
        );
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
    rows
}

fn up(node: u32) -> Op {
    Op::Up {
        node: n(node),
        partition: 0,
    }
}

fn cut(node: u32) -> Op {
    Op::Split {
        nodes: ids(&[node]),
        partition: node,
    }
}

fn heal(node: u32) -> Op {
    Op::Merge {
        into: 0,
        from: node,
    }
}

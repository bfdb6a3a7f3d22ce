//! Changes of the nodelist and of the section `quorum` by reload, as recorded from corosync 3.1.7.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_totem::NodeId;
use ringwright_totem::quorum::scenario::{Op, Order, QuorumCluster};
use ringwright_totem::quorum::{Options, TwoNode, Votequorum};

use super::options::{flags, options};
use super::{cut, heal, n, rows, up, up_together};

const TABLE: &str = include_str!("../data/reloads.txt");

/// When the members read their files.
#[derive(Clone, Copy, Debug)]
enum Reading {
    /// At the reload's place in the total order, as corosync does.
    Together,
    /// Each member reads after it has received the previous member's messages, because our daemons
    /// read the file while the ring keeps running.
    InTurn(Order),
}

struct Replay {
    cluster: QuorumCluster,
    semantics: TwoNode,
    reading: Reading,
}

impl Replay {
    fn step(&mut self, step: &str) {
        let (verb, rest) = step.split_once(' ').expect("a verb and more");
        let numbers = || rest.split(' ').map(|number| number.parse::<u32>().unwrap());
        let nodes = || numbers().map(n).collect();
        let file = || Options {
            two_node_semantics: self.semantics,
            ..options(rest)
        };
        let ops = match verb {
            "file" | "start" => {
                let file = file();
                self.cluster.reload(&file, &[]);
                let started = file.nodes.iter().filter(|_| verb == "start");
                started.map(|(id, _)| up(id.0)).collect()
            }
            "reload" => {
                self.reload(&file());
                Vec::new()
            }
            "up" => numbers().map(up).collect(),
            "down" | "leave" => numbers().map(n).map(Op::Down).collect(),
            "cut" => vec![Op::Split {
                nodes: nodes(),
                partition: 1,
            }],
            "heal" => vec![heal(1)],
            "device" => vec![Op::DeviceOn {
                nodes: nodes(),
                cast: true,
            }],
            "undevice" => vec![Op::DeviceOff(nodes())],
            "expect" => vec![Op::SetExpected {
                node: n(1),
                value: rest.parse().unwrap(),
            }],
            other => panic!("unknown step {other}"),
        };
        for op in ops {
            self.cluster.apply(&op);
        }
        // The window of `last_man_standing` passes.
        self.cluster.apply(&Op::Wait(Duration::from_secs(10)));
    }

    fn reload(&mut self, file: &Options) {
        let is_listed = |node: &NodeId| file.nodes.iter().any(|(id, _)| id == node);
        let running = self.cluster.views().into_keys();
        let (mut listed, removed): (Vec<_>, Vec<_>) = running.partition(is_listed);
        // The token stops at a removed member, so the new votes are announced on the ring without
        // it.
        for node in removed {
            self.cluster.apply(&Op::Down(node));
        }
        for node in &listed {
            self.cluster.call(*node, Votequorum::on_reload);
        }
        let at_once = match self.reading {
            Reading::Together => listed.len(),
            Reading::InTurn(Order::Ascending) => 1,
            Reading::InTurn(Order::Descending) => {
                listed.reverse();
                1
            }
        };
        for nodes in listed.chunks(at_once) {
            self.cluster.reload(file, nodes);
        }
    }

    /// Returns the nodes' views as the table writes them.
    fn views(&self) -> String {
        let mut alike = BTreeMap::<_, Vec<_>>::new();
        for (node, info) in self.cluster.views() {
            let numbers = [info.expected, info.highest, info.total, info.quorum];
            let numbers = numbers.map(|number| number.to_string()).join(" ");
            let view = format!("{numbers} {}{}", info.qdevice_votes, flags(info.flags));
            alike.entry(view).or_default().push(node.0.to_string());
        }
        let lines = alike.iter();
        let lines = lines.map(|(view, nodes)| format!("{}: {view}", nodes.join(" ")));
        let mut lines: Vec<_> = lines.collect();
        lines.sort();
        lines.join("; ")
    }
}

/// Replays every history of the table, and returns the steps that end differently.
fn differences(semantics: TwoNode, reading: Reading) -> Vec<String> {
    let mut found = Vec::new();
    for history in TABLE.split("\n\n").skip(1) {
        let (name, steps) = history.split_once('\n').expect("a name and steps");
        let mut replay = Replay {
            cluster: QuorumCluster::new(Options::default(), Order::Ascending),
            semantics,
            reading,
        };
        for line in steps.lines() {
            let columns: Vec<_> = line.split('|').map(str::trim).collect();
            let strict = columns.get(2).filter(|_| semantics == TwoNode::Strict);
            replay.step(columns[0]);
            let got = replay.views();
            if got != *strict.unwrap_or(&columns[1]) {
                found.push(format!("{name}, {semantics:?}, {reading:?}: {line}: {got}"));
            }
        }
    }
    found
}

#[test]
fn reloads_match_corosync() {
    let found = [
        differences(TwoNode::Corosync, Reading::Together),
        differences(TwoNode::Strict, Reading::Together),
        differences(TwoNode::Strict, Reading::InTurn(Order::Ascending)),
        differences(TwoNode::Strict, Reading::InTurn(Order::Descending)),
    ];
    let found = found.concat();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

fn two_node<const N: usize>(ids: [u32; N]) -> Options {
    Options {
        two_node: 1,
        ..Options::new(ids)
    }
}

/// Beside corosync, a node applies the file before the removed member has left.
#[test]
fn strict_two_node_begins_when_a_removed_member_has_left() {
    let mut cluster = up_together(Options::new([1, 2, 3]), 3);
    cluster.reload(&two_node([1, 2]), &[n(1), n(2)]);
    assert_eq!(rows(&cluster), ["[n1, n2, n3] yes 3 3 2"]);
    cluster.apply(&Op::Down(n(3)));
    cluster.apply(&Op::Down(n(2)));
    assert_eq!(rows(&cluster), ["[n1] yes 3 1 1"]);
}

#[test]
fn strict_two_node_ends_when_a_removed_node_joins_again() {
    let mut cluster = up_together(Options::new([1, 2, 3]), 3);
    cluster.apply(&cut(3));
    cluster.reload(&two_node([1, 2]), &[n(1), n(2)]);
    assert_eq!(rows(&cluster), ["[n1, n2] yes 2 2 1", "[n3] no 3 1 2"]);
    cluster.apply(&heal(3));
    cluster.apply(&cut(1));
    assert_eq!(rows(&cluster), ["[n1] no 3 1 2", "[n2, n3] yes 3 2 2"]);
}

#[test]
fn a_reload_without_a_nodelist_removes_no_node() {
    let file = Options {
        expected_votes: 2,
        wait_for_all: Some(0),
        ..two_node([])
    };
    let mut cluster = up_together(file.clone(), 3);
    cluster.apply(&cut(3));
    cluster.reload(&file, &[n(3)]);
    assert_eq!(rows(&cluster), ["[n1, n2] yes 3 2 2", "[n3] no 2 1 2"]);
}

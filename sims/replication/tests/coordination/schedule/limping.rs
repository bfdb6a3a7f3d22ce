//! The first part of each schedule: a minority of the nodes is slow or faulty, and the calls on the
//! healthy nodes must stay as fast as ever.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_faults::{FaultGenerator, minority};
use ringwright_node::unstable::coordination::replica::Replica;
use ringwright_totem::NodeId;

use super::{DELAY_MAX, Kind, LEDGER, Run};

/// A minority that has these faults must not slow the other nodes down.
const SICKNESSES: &[Kind] = &[
    Kind::Pause,
    Kind::Pause,
    Kind::Cut,
    Kind::SendOnly,
    Kind::Unreliable,
    Kind::Delay,
    Kind::SlowDisk,
    Kind::FullDisk,
    Kind::Hang,
];
/// The delay in each direction that makes a node count as sick.
const DISTANCE: Duration = Duration::from_millis(40);
/// The time for which the minority is sick.
const LENGTH: Duration = Duration::from_millis(2500);
/// The time between two calls of each program.
const PERIOD: Duration = Duration::from_millis(20);
/// The time in which a sick sequencer has to be replaced, besides the time for the messages and the
/// syncs.
const REACTION: Duration = Duration::from_millis(500);
/// A call may wait for a sick node's read lease, and a little longer.
const SLACK: Duration = Duration::from_millis(25);

/// A command and a read that a healthy node has issued together.
struct Call {
    /// The node.
    node: u32,
    /// When they were issued.
    at: Duration,
    /// The number of the command.
    command: u64,
    /// The number of the read.
    read: u64,
}

impl Run {
    fn ledger(&self, node: u32) -> &Replica {
        let core = self
            .world
            .node(NodeId(node))
            .and_then(|it| it.coordinator());
        core.and_then(|it| it.replica(LEDGER))
            .expect("the node runs")
    }

    /// Returns the longest time that a call may take in this world.
    fn call_time_max(&self) -> Duration {
        // A command travels to the sequencer, to the followers, and back. A read may wait for
        // another barrier, and for a node's fences. A disk sync may wait for the sync before it,
        // and for a snapshot.
        (self.link.delay + self.link.jitter) * 8 + self.sync_time * 4 + SLACK
    }

    /// Makes a minority sick, while all programs keep calling. Fails if a healthy node has to wait
    /// for that minority.
    pub(super) fn limp(&mut self) -> Result<(), String> {
        let all: Vec<u32> = self.peers.iter().copied().collect();
        let count = u32::try_from(all.len()).expect("few nodes");
        let sick: BTreeSet<u32> = minority(&mut self.rng, count).into_iter().collect();
        for &node in &sick {
            let generator = FaultGenerator {
                victims: vec![node],
                intermittent_permille: 500,
                ..FaultGenerator::new(count, SICKNESSES, PERIOD * 2..PERIOD * 3, &[LENGTH])
            };
            for mut fault in generator.overlapping(&mut self.rng, 1) {
                // A sequencer with a milder fault isn't replaced, and may slow the calls a little.
                let delay = if fault.kind == Kind::Delay {
                    DISTANCE
                } else {
                    DELAY_MAX
                };
                (fault.time.end, fault.delay, fault.permille) = (LENGTH, delay, 100);
                self.faults.push(fault);
            }
        }
        let (start, limit) = (self.now(), self.call_time_max());
        let (mut edges, mut calls) = (self.edges(), VecDeque::new());
        // Calls are exempt until a sick sequencer has had its time to be replaced. So are calls
        // that wait for the first term.
        let mut exempt_until = start + limit;
        // The exemption is granted at most once for each sick node.
        let mut replaced = BTreeSet::new();
        while self.now() < start + LENGTH {
            let next = self.now() + PERIOD;
            while let Some(&(time, at)) = edges.first().filter(|it| start + it.0 <= next) {
                self.pass_until(start + time)?;
                self.toggle(at);
                edges.pop_first();
            }
            self.pass_until(next)?;
            for &node in &sick {
                let is_sick = self.active.iter().any(|at| self.faults[*at].host == node);
                if is_sick
                    && self.ledger(node).status().sequencer == Some(NodeId(node))
                    && replaced.insert(node)
                {
                    exempt_until = next + REACTION + limit * 3;
                }
            }
            for &node in &all {
                if !self.has(node, Kind::Hang) && !self.world.is_paused(NodeId(node)) {
                    self.work(node);
                    self.turn(node);
                }
                if !sick.contains(&node) {
                    calls.push_back(Call {
                        node,
                        at: next,
                        command: self.ledger(node).last_command(),
                        read: self.hosts[&node].machine.last_read(),
                    });
                }
            }
            while let Some(call) = calls.pop_front_if(|it| it.at.max(exempt_until) + limit <= next)
            {
                self.check_answered(&call, start)?;
            }
        }
        self.faults.clear();
        let all = self.peers.clone();
        self.until_served(&all, LEDGER)
    }

    fn check_answered(&self, call: &Call, start: Duration) -> Result<(), String> {
        let Call {
            node,
            at,
            command,
            read,
        } = *call;
        let what = if self.ledger(node).first_pending() <= command {
            "command"
        } else if self.hosts[&node].machine.is_reading(LEDGER, read) {
            "read"
        } else {
            return Ok(());
        };
        Err(format!(
            "the majority waits: a {what} of the healthy node {node}, issued at {:?}, has no answer after {:?}\n{:?}",
            at.saturating_sub(start),
            self.now().saturating_sub(at),
            self.ledger(node).status()
        ))
    }
}

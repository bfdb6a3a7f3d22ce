//! A cluster of nodes with resource managers in memory, for the benchmark `manager`.
//!
//! Agents answer immediately and the network has no latency. All nodes run on one thread, whose CPU
//! time is what is measured.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::manager::resource::{Action, ExitCode, Operation, Outcome, Renewal};
use ringwright_node::unstable::manager::{self, Change, Manager, Settings};
use ringwright_node::unstable::{Effect, Request, Setup};
use ringwright_totem::{Config, Event, Input, Instant, NodeId, Output, Stable, Target};

/// Nodes 1 to n, and resources that they share.
pub struct ManagedCluster {
    /// The virtual time.
    now: Instant,
    /// The nodes, by index; `None` while a node is dead.
    nodes: Vec<Option<Node>>,
    /// The resources that run on each node.
    held: Vec<BTreeSet<String>>,
    /// The inputs that wait to be delivered, each with the index of its node.
    wire: VecDeque<(usize, Request)>,
    /// The number of resources.
    resources: usize,
    /// The number of changes requested so far, which gives each an id.
    changes: u64,
    /// The thread's CPU time when the last change was acknowledged.
    answered: Option<Duration>,
    /// The thread's CPU time when a node last installed a ring.
    ring: Option<Duration>,
    /// The thread's CPU time when a resource was last started.
    started: Option<Duration>,
    /// The number of resource starts since the last kill.
    starts: usize,
}

impl std::fmt::Debug for ManagedCluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} nodes, {} resources",
            self.nodes.len(),
            self.resources
        )
    }
}

impl ManagedCluster {
    /// Creates an idle cluster that runs this many addresses, without leases and fencing, which
    /// would add waiting times.
    ///
    /// # Panics
    /// If a resource does not start, which is a bug.
    #[must_use]
    pub fn new(nodes: u32, resources: usize) -> Self {
        let mut cluster = Self {
            now: Instant::ZERO,
            nodes: (0..nodes).map(|_| None).collect(),
            held: vec![BTreeSet::new(); nodes as usize],
            wire: VecDeque::new(),
            resources,
            changes: 0,
            answered: None,
            ring: None,
            started: None,
            starts: 0,
        };
        (0..cluster.nodes.len()).for_each(|node| cluster.start(node));
        cluster.wait_until_idle();
        cluster.change();
        cluster.wait_until_idle();
        let held: usize = cluster.held.iter().map(BTreeSet::len).sum();
        assert_eq!(held, resources, "all run");
        cluster
    }

    fn start(&mut self, node: usize) {
        let count = u32::try_from(self.nodes.len()).expect("few");
        let me = u32::try_from(node + 1).expect("few");
        let setup = Setup::new(Config::new(me, 1..=count), Stable::default(), 0);
        let started = setup
            .with_resources(Some(Settings::default()))
            .start(self.now);
        self.nodes[node] = Some(started.expect("a valid configuration"));
        self.handle_outputs(node);
        self.settle();
    }

    /// Changes the configuration at node 1. Returns the time until all nodes have stored it.
    ///
    /// # Panics
    /// If the change is not acknowledged, which is a bug.
    pub fn change(&mut self) -> Duration {
        self.changes += 1;
        let text = configuration(self.resources, self.changes).into();
        let change = Change::Replace {
            text,
            based_on: None,
        };
        let id = self.changes;
        self.answered = None;
        let begun = thread_cpu_time();
        self.input(0, Request::Resource(manager::Input::Change { id, change }));
        self.settle();
        while self.answered.is_none() {
            self.advance_to_next_timeout();
        }
        self.answered.expect("an answer").saturating_sub(begun)
    }

    /// Kills the node with the most resources. Returns the time from the survivors' new ring until
    /// the last start is requested. Restarts the node afterwards.
    ///
    /// # Panics
    /// If its resources are not taken over, which is a bug.
    pub fn fail_over(&mut self) -> Duration {
        let all = 0..self.nodes.len();
        let node = all.max_by_key(|node| self.held[*node].len()).unwrap_or(0);
        let lost = self.held[node].len();
        self.nodes[node] = None;
        self.held[node].clear();
        (self.ring, self.started, self.starts) = (None, None, 0);
        self.wait_until_idle();
        let ring = self.ring.expect("a new ring");
        let started = self.started.expect("a lost resource");
        // Without stickiness, resources of other nodes may move, too.
        assert!(self.starts >= lost, "{} starts for {lost}", self.starts);
        self.start(node);
        self.wait_until_idle();
        started.saturating_sub(ring)
    }

    /// Cleans up one resource, which is then probed and monitored again. Returns a node's share of
    /// the time until all are idle.
    ///
    /// # Panics
    /// If a resource stops, which is a bug.
    pub fn clean_up(&mut self) -> Duration {
        self.changes += 1;
        let (id, resource) = (self.changes, Some("ip0".to_string()));
        let change = Change::Cleanup {
            resource,
            node: None,
        };
        let begun = thread_cpu_time();
        self.input(0, Request::Resource(manager::Input::Change { id, change }));
        self.settle();
        self.wait_until_idle();
        let nodes = u32::try_from(self.nodes.len()).expect("few");
        let held: usize = self.held.iter().map(BTreeSet::len).sum();
        assert_eq!(held, self.resources, "all run");
        thread_cpu_time().saturating_sub(begun) / nodes
    }

    /// Waits until all running nodes are in one ring and idle.
    fn wait_until_idle(&mut self) {
        let living = self.nodes.iter().flatten().count();
        let is_idle = |node: &Node| {
            let is_whole =
                |m: &Manager| m.is_quorate() && m.is_idle() && m.members().len() == living;
            node.stack().manager().is_some_and(is_whole)
        };
        while !self.nodes.iter().flatten().all(is_idle) {
            self.advance_to_next_timeout();
        }
    }

    fn settle(&mut self) {
        while let Some((node, input)) = self.wire.pop_front() {
            self.input(node, input);
        }
    }

    fn advance_to_next_timeout(&mut self) {
        let due = self.nodes.iter().flatten().filter_map(Node::poll_timeout);
        self.now = due.min().unwrap_or(self.now).max(self.now);
        (0..self.nodes.len()).for_each(|node| self.input(node, Input::Timeout));
        self.settle();
    }

    fn input(&mut self, node: usize, input: impl Into<Request>) {
        if let Some(it) = &mut self.nodes[node] {
            it.handle_request(self.now, input).expect("valid input");
            self.handle_outputs(node);
        }
    }

    fn handle_outputs(&mut self, node: usize) {
        while let Some(output) = self.nodes[node].as_mut().and_then(Node::poll_output) {
            let ringwright_node::Output::Unstable(effect) = output else {
                continue;
            };
            match effect {
                Effect::Ring(Output::Transmit { to, bytes }) => self.transmit(node, to, &bytes),
                Effect::Ring(Output::Event(Event::Regular(_))) => {
                    self.ring = Some(thread_cpu_time());
                }
                Effect::Resource(request) => self.manage(node, *request),
                _ => {}
            }
        }
    }

    fn transmit(&mut self, from: usize, to: Target, bytes: &Bytes) {
        let others = (0..self.nodes.len()).filter(|&other| other != from);
        let heard = others.filter(|&other| match to {
            Target::All => true,
            Target::Node(NodeId(to)) => to as usize == other + 1,
        });
        let datagrams = heard.map(|other| (other, Input::Datagram(bytes.clone()).into()));
        self.wire.extend(datagrams);
    }

    fn manage(&mut self, node: usize, request: manager::Output) {
        let answer = match request {
            manager::Output::Store(base) => manager::Input::Stored(base.mark()),
            manager::Output::Act(action) => {
                if action.operation == Operation::Start {
                    self.started = Some(thread_cpu_time());
                    self.starts += 1;
                }
                let outcome = self.act(node, &action);
                let attempt = action.attempt;
                manager::Input::Done { attempt, outcome }
            }
            manager::Output::Renew { resource, until } => manager::Input::Renewed {
                resource,
                until,
                renewal: Renewal::Renewed,
            },
            manager::Output::Changed { result, .. } => {
                result.expect("an accepted change");
                self.answered = Some(thread_cpu_time());
                return;
            }
            _ => return,
        };
        self.wire.push_back((node, Request::Resource(answer)));
    }

    fn act(&mut self, node: usize, action: &Action) -> Outcome {
        let held = &mut self.held[node];
        let code = match action.operation {
            Operation::Start => {
                held.insert(action.resource.clone());
                ExitCode::Ok
            }
            Operation::Stop => {
                held.remove(&action.resource);
                ExitCode::Ok
            }
            _ if held.contains(&action.resource) => ExitCode::Ok,
            _ => ExitCode::NotRunning,
        };
        Outcome::done(code)
    }
}

/// Returns the CPU time of this thread, which hardly depends on the machine's load.
#[cfg(target_os = "linux")]
fn thread_cpu_time() -> Duration {
    let time = nix::time::ClockId::CLOCK_THREAD_CPUTIME_ID.now();
    time.expect("a clock that Linux provides").into()
}

/// Outside Linux, the time of day stands in for the CPU time, so the machine should be idle.
#[cfg(not(target_os = "linux"))]
fn thread_cpu_time() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Returns a configuration with this many monitored addresses; versions differ in a meaningless
/// option.
fn configuration(resources: usize, version: u64) -> String {
    let option = |name: &str, value: &str| {
        format!("<nvpair id=\"o-{name}\" name=\"{name}\" value=\"{value}\"/>")
    };
    let options = [
        option("ringwright-lease", "false"),
        option("stonith-enabled", "false"),
        option("bench", &version.to_string()),
    ];
    let address = |number| {
        format!(
            "<primitive id=\"ip{number}\" class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><instance_attributes \
             id=\"p{number}\"><nvpair id=\"n{number}\" name=\"ip\" value=\"10.{}.{}.1\"/></instance_attributes><operations>\
             <op id=\"m{number}\" name=\"monitor\" interval=\"30s\"/></operations></primitive>",
            number / 250,
            number % 250
        )
    };
    let addresses: Vec<_> = (0..resources).map(address).collect();
    format!(
        "<cib validate-with=\"pacemaker-3.7\" epoch=\"0\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config>\
         <cluster_property_set id=\"o\">{}</cluster_property_set></crm_config><nodes/><resources>{}</resources>\
         <constraints/></configuration><status/></cib>",
        options.concat(),
        addresses.concat()
    )
}

#[cfg(test)]
mod tests {
    use super::{BTreeSet, ManagedCluster};

    #[test]
    fn resources_of_lost_node_are_recovered() {
        let mut cluster = ManagedCluster::new(3, 6);
        for _ in 0..2 {
            cluster.fail_over();
            let held: usize = cluster.held.iter().map(BTreeSet::len).sum();
            assert_eq!(held, 6);
        }
    }
}

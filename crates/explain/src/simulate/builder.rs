//! Builds one schedule of a class of fault, for one configuration and one seed.
//!
//! A fault's `draw` function adds script commands at random times to a builder, which then yields a
//! `Case` for the simulator.

use std::fmt::Write;
use std::time::Duration;

use ringwright_step::scenario::Case;
use ringwright_step::script::text;
use ringwright_step::setup::{Machine, Setup};
use ringwright_step::{Rng, Settings};
use ringwright_totem::{Instant, NodeId};

use super::{Fault, Question};

/// The simulated time, in seconds, by which nodes that started at 0 are in one ring. Faults in a
/// running cluster begin then.
pub(crate) const RING_FORMED: f64 = 10.0;

/// A schedule under construction.
#[derive(Debug)]
pub(crate) struct ScheduleBuilder {
    /// The machines and their files; a fault may change them.
    pub(crate) setup: Setup,
    /// The source of all random choices in the schedule.
    pub(crate) rng: Rng,
    /// All machines, in the order of the nodelist's ids.
    pub(crate) nodes: Vec<u32>,
    /// The affected node.
    pub(crate) victim: u32,
    /// The token timeout, seconds.
    pub(crate) token: f64,
    /// The script so far, as text.
    script: String,
    /// The time at which the run ends, in seconds.
    until: f64,
}

impl ScheduleBuilder {
    pub(crate) fn new(question: &Question, seed: u64) -> Self {
        // Hash the seed, so that adjacent seeds give unrelated schedules.
        let mut rng = Rng::new(Rng::new(seed ^ 0x0E8_1A15).bits());
        let nodes: Vec<u32> = question.setup.machines.keys().map(|node| node.0).collect();
        let drawn = *rng.pick(&nodes);
        let focus = question.symptom.and_then(super::Symptom::node);
        Self {
            setup: question.setup.clone(),
            victim: focus.unwrap_or(drawn),
            token: question.token.as_secs_f64(),
            rng,
            nodes,
            script: String::new(),
            until: 0.0,
        }
    }

    /// Returns all nodes but the victim.
    pub(crate) fn others(&self) -> Vec<u32> {
        let others = self.nodes.iter().copied();
        others.filter(|&node| node != self.victim).collect()
    }

    /// Returns the victim's successor in ring order. It is deliberately not random, so that it
    /// can't make the outcome vary.
    pub(crate) fn next(&self) -> u32 {
        let mut later = self.nodes.iter().filter(|&&node| node > self.victim);
        *later.next().unwrap_or(&self.nodes[0])
    }

    /// Draws a time in seconds, to the millisecond.
    pub(crate) fn draw_time(&mut self, from: f64, to: f64) -> f64 {
        let range = Duration::from_secs_f64((to - from).max(0.0));
        let drawn = Duration::from_secs_f64(from) + self.rng.duration(range);
        (drawn.as_secs_f64() * 1000.0).round() / 1000.0
    }

    /// Adds a script command at `at` seconds.
    pub(crate) fn add_command(&mut self, at: f64, command: impl std::fmt::Display) {
        let _ = writeln!(self.script, "{at:.3}s {command}");
        self.until = self.until.max(at);
    }

    pub(crate) fn start(&mut self, at: f64, nodes: &[u32]) {
        for node in nodes {
            self.add_command(at, format_args!("start {node}"));
        }
    }

    pub(crate) fn start_all(&mut self) {
        self.start(0.0, &self.nodes.clone());
    }

    /// Ends the run no earlier than `at`.
    pub(crate) fn run_until(&mut self, at: f64) {
        self.until = self.until.max(at);
    }

    /// Ends the run once the protocol has had enough time after the last command: to lose the token
    /// twice, to reach consensus, and to merge.
    pub(crate) fn run_until_settled(&mut self) {
        self.until += 4.4 * self.token + 5.0;
    }

    pub(crate) fn machine(&mut self, node: u32) -> &mut Machine {
        self.setup.machine(NodeId(node))
    }

    /// Edits one machine's file, and keeps the original as [`original_file`].
    pub(crate) fn edit_file(&mut self, node: u32, edit: impl Fn(&str) -> String) {
        let machine = self.machine(node);
        let right = machine.conf.clone();
        machine.conf = edit(&right).into();
        self.setup.files.insert(original_file(node), right);
    }

    /// Returns the address that the victim's own file gives to a node.
    pub(crate) fn address(&self, node: u32) -> String {
        let machine = &self.setup.machines[&NodeId(node)];
        written_address(machine, node).unwrap_or_default()
    }

    /// Finishes the schedule.
    pub(crate) fn into_case(self) -> Case {
        let mut rng = self.rng;
        let script = text::parse(&self.script);
        let script = script.unwrap_or_else(|error| panic!("{error} in\n{}", self.script));
        let until = Instant::ZERO + Duration::from_secs_f64(self.until);
        Case::new(Settings::from_setup(self.setup, rng.bits()), script, until)
    }
}

/// Returns the name under which a machine's original file is kept.
pub(crate) fn original_file(node: u32) -> String {
    format!("right-{node}")
}

/// Returns a node's `ring0_addr` as written in a machine's own file.
pub(crate) fn written_address(machine: &Machine, node: u32) -> Option<String> {
    let config = machine.config();
    let nodes = config.nodes.iter();
    let mut own = nodes.filter(|entry| entry.id == Some(NodeId(node)));
    own.next()?.ring0_addr().map(str::to_owned)
}

/// Formats nodes as `2,3`.
pub(crate) fn list(nodes: &[u32]) -> String {
    let words: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    words.join(",")
}

/// Creates the case for a class of fault and a seed.
pub(crate) fn draw(question: &Question, fault: &Fault, seed: u64) -> Case {
    let mut builder = ScheduleBuilder::new(question, seed);
    (fault.draw)(&mut builder);
    builder.into_case()
}

//! Nodes in memory and virtual time, one of which is recorded.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::manager::resource::{ExitCode, Operation, Outcome, Renewal};
use ringwright_node::unstable::manager::{self, Change, Settings};
use ringwright_node::unstable::{Effect, Request, stack_effect};
use ringwright_runtime::Counters;
use ringwright_runtime::journal::{
    Checkpoint, Continuation, Digest, Head, HostEvent, PartWriter, Record, Start,
};
use ringwright_totem::{
    Config, GroupName, Input, Instant, NodeId, Output, QuorumCall, Stable, Target,
};

/// The host's clock when a cluster starts, in nanoseconds since 1970.
pub(crate) const WALL: u64 = 1_700_000_000_000_000_000;

/// A node's recorded inputs and outputs.
pub(crate) struct Recorded {
    pub(crate) start: Start,
    pub(crate) inputs: Vec<(Instant, Request)>,
    pub(crate) outputs: Vec<Effect>,
    /// Digest of all outputs after each input, beginning with the start.
    pub(crate) digests: Vec<Digest>,
}

/// Returns the start of node `me`, which runs resources.
fn start(me: u32, seed: u64) -> Start {
    Start {
        config: Config::new(me, 1..=3),
        resources: Some(Settings::default()),
        stable: Stable::default(),
        seed,
    }
}

/// Runs three nodes for `events` events, dropping every `loss`th datagram, and records the first
/// node.
pub(crate) fn recorded(seed: u64, events: usize, loss: usize) -> Recorded {
    let mut nodes: Vec<_> = (1..=3)
        .map(|me| start(me, seed).setup().start(Instant::ZERO).unwrap())
        .collect();
    let mut run = Recorded {
        start: start(1, seed),
        inputs: Vec::new(),
        outputs: Vec::new(),
        digests: Vec::new(),
    };
    let mut wire = VecDeque::new();
    let mut now = Instant::ZERO;
    let mut random = seed | 1;
    for index in 0..3 {
        handle_outputs(&mut nodes, index, &mut wire, &mut run);
    }
    run.digests.push(digest(Digest::default(), &run.outputs));
    let mut dropped = 0;
    for event in 0..events {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let (index, input) = if let Some(command) = command(event) {
            command
        } else if let Some((index, input)) = wire.pop_front() {
            dropped += usize::from(matches!(input, Request::Ring(Input::Datagram(_))));
            if loss != 0 && dropped % loss == 0 {
                continue;
            }
            (index, input)
        } else {
            let due = |node: &Node| node.poll_timeout().unwrap();
            let index = (0..3).min_by_key(|&i| due(&nodes[i])).unwrap();
            now = now.max(due(&nodes[index]));
            (index, Input::Timeout.into())
        };
        now = now + Duration::from_nanos(random >> 48);
        let accepted = nodes[index].handle_request(now, input.clone()).is_ok();
        let before = run.outputs.len();
        handle_outputs(&mut nodes, index, &mut wire, &mut run);
        if index == 0 && accepted {
            run.inputs.push((now, input));
            let last = *run.digests.last().unwrap();
            run.digests.push(digest(last, &run.outputs[before..]));
        }
    }
    run
}

/// Returns an occasional request from a process or operator, for each node in turn.
fn command(event: usize) -> Option<(usize, Request)> {
    let group = GroupName::new(b"test").unwrap();
    let index = (event / 50) % 3;
    let configuration = |id| {
        let interval = 1 + event / 100;
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\"><configuration><crm_config/><nodes/><resources><primitive id=\"ip\" \
             class=\"ocf\" provider=\"heartbeat\" type=\"IPaddr2\"><operations><op id=\"m\" name=\"monitor\" \
             interval=\"{interval}s\"/></operations></primitive></resources><constraints/></configuration></cib>"
        );
        let (text, base) = (text.into(), None);
        let change = Change::Replace {
            text,
            based_on: base,
        };
        Request::Resource(manager::Input::Change { id, change })
    };
    let payload = Bytes::from(vec![7; event % 4000]);
    let input = match event % 50 {
        10 => Input::JoinGroup { pid: 1, group },
        20 | 21 => Input::Multicast {
            pid: 1,
            group,
            payload,
        },
        30 if event > 500 => Input::Quorum(QuorumCall::SetVotes(NodeId(1), 1)),
        35 => return Some((index, configuration(event as u64))),
        // Add and remove a fourth node, which is never started.
        45 => reconfigure(index, event),
        46 if event % 200 == 46 => Input::Reload,
        40 if event % 150 == 90 => Input::LeaveGroup {
            pid: 1,
            group,
            died: true,
        },
        _ => return None,
    };
    Some((index, input.into()))
}

fn reconfigure(index: usize, event: usize) -> Input {
    let me = 1 + u32::try_from(index).unwrap();
    let nodes = 3 + u32::from(event / 150 % 2 == 1);
    let config = Config::new(me, 1..=nodes).with_config_version(event as u64);
    Input::Reconfigure(Box::new(config))
}

fn handle_outputs(
    nodes: &mut [Node],
    index: usize,
    wire: &mut VecDeque<(usize, Request)>,
    run: &mut Recorded,
) {
    while let Some(output) = nodes[index].poll_output() {
        let Some(output) = stack_effect(&output).map(std::borrow::Cow::into_owned) else {
            continue;
        };
        if let Effect::Ring(Output::Transmit { to, bytes }) = &output {
            let others = (0..3).filter(|&other| other != index);
            let to = others.filter(|&other| match to {
                Target::All => true,
                Target::Node(node) => node.0 == u32::try_from(other + 1).unwrap(),
            });
            wire.extend(to.map(|other| (other, Input::Datagram(bytes.clone()).into())));
        }
        if let Effect::Resource(output) = &output {
            wire.extend(answer(output).map(|answer| (index, Request::Resource(answer))));
        }
        if index == 0 {
            run.outputs.push(output);
        }
    }
}

/// Answers like an executor for which every action succeeds and probes find nothing running.
fn answer(output: &manager::Output) -> Option<manager::Input> {
    match output {
        manager::Output::Act(action) => {
            let probe = action.operation == Operation::Monitor && action.interval.is_zero();
            let outcome = Outcome::done(if probe {
                ExitCode::NotRunning
            } else {
                ExitCode::Ok
            });
            let attempt = action.attempt;
            Some(manager::Input::Done { attempt, outcome })
        }
        manager::Output::Store(base) => Some(manager::Input::Stored(base.mark())),
        manager::Output::Renew { resource, until } => Some(manager::Input::Renewed {
            resource: resource.clone(),
            until: *until,
            renewal: Renewal::Renewed,
        }),
        _ => None,
    }
}

pub(crate) fn digest(mut digest: Digest, outputs: &[Effect]) -> Digest {
    for output in outputs {
        digest.output(output);
    }
    digest
}

pub(crate) fn head() -> Head {
    Head {
        life: WALL,
        part: 1,
        wall: WALL,
        at: 0,
        before: Continuation::default(),
    }
}

impl Recorded {
    /// Returns the journal's records, with a checkpoint after every tenth input and at the end.
    pub(crate) fn records(&self) -> Vec<(Instant, Record)> {
        let bound = Record::Host(HostEvent::Bound);
        let start = Record::Start(Box::new(self.start.clone()));
        let mut records = vec![(Instant::ZERO, bound), (Instant::ZERO, start)];
        for (index, (at, input)) in self.inputs.iter().enumerate() {
            records.push((*at, Record::Input(input.clone())));
            if index % 10 == 9 || index + 1 == self.inputs.len() {
                records.push((*at, Record::Checkpoint(self.checkpoint(index + 1))));
            }
        }
        let (last, _) = self.inputs.last().unwrap();
        records.push((*last, Record::End("the test is over".into())));
        records
    }

    pub(crate) fn checkpoint(&self, inputs: usize) -> Checkpoint {
        Checkpoint {
            reached: Continuation {
                inputs: inputs as u64,
                missed: 0,
                digest: self.digests[inputs].0,
            },
            counters: Counters::default(),
        }
    }

    /// Returns a journal with a single part.
    pub(crate) fn part(&self) -> Vec<u8> {
        written(&head(), &self.records())
    }
}

/// Writes a part with these records.
pub(crate) fn written(head: &Head, records: &[(Instant, Record)]) -> Vec<u8> {
    let mut part = PartWriter::new(head);
    for (at, record) in records {
        part.record(*at, record);
    }
    part.take()
}

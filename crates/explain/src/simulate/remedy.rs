//! The remedies that `explain` can recommend, and how each is applied to a simulation.
//!
//! A remedy changes the files, the version or the schedule. It is only recommended if the same
//! schedules have a better outcome with it.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use ringwright_conf::Config;
use ringwright_step::Implementation;
use ringwright_step::scenario::Case;
use ringwright_step::script::{Script, ScriptCommand, Store};
use ringwright_step::setup::Machine;
use ringwright_step::timeline::{State, Timeline};
use ringwright_totem::{Instant, NodeId};
use serde::Serialize;

use super::builder::original_file;
use super::effect::last_command;
use super::{Counts, Question, conf};

/// The delay before a service manager restarts a daemon that exited by itself.
const RESTART_AFTER: Duration = Duration::from_secs(1);

/// A remedy for a split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Remedy {
    /// Remove `two_node` from every file.
    RemoveTwoNode,
    /// In a cluster with an even number of nodes: `auto_tie_breaker: 1`, and no `two_node`.
    TieBreaker,
    /// Remove `expected_votes`, which is less than the votes of the nodelist, from every file.
    RemoveExpectedVotes,
    /// Start the daemon only once its interface has its final address.
    WaitForAddress,
    /// Let the service manager restart a daemon that exited by itself: `Restart=on-failure`.
    RestartOnFailure,
    /// Run another version, or ringwright.
    Run(Implementation),
    /// Remove the address from its second owner, and flush the neighbour tables.
    RemoveOwner,
    /// Open the port between all machines, in both directions.
    OpenPath,
    /// Use the same file and key everywhere, and restart the daemons that used others.
    SameFiles,
    /// Give the nodes a second link of knet in a network of its own.
    SecondLink,
    /// Let links of knet stay up for longer without an answer.
    LongerLinkTimeout,
    /// Set `knet_mtu` to a size that every path carries.
    ShorterPackets,
}

/// A remedy and its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct TestedRemedy {
    /// The remedy.
    pub(crate) remedy: Remedy,
    /// The results without it.
    pub(crate) before: Counts,
    /// The results of the same schedules with it.
    pub(crate) after: Counts,
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemoveTwoNode => f.write_str("remove `two_node` from every file"),
            Self::TieBreaker => {
                f.write_str("`auto_tie_breaker: 1`, without `two_node`: one of two halves stays quorate")
            }
            Self::RemoveExpectedVotes => {
                f.write_str("remove `expected_votes` from every file: the nodelist has the votes")
            }
            Self::WaitForAddress => {
                f.write_str("start the daemon only once its interface has its final address")
            }
            Self::RestartOnFailure => {
                f.write_str("let the service manager restart the daemon (Restart=on-failure)")
            }
            Self::Run(Implementation::Ringwright) => f.write_str("run ringwright"),
            Self::Run(implementation) => write!(f, "run corosync {implementation}"),
            Self::RemoveOwner => f.write_str(
                "remove the address from its second owner, and flush the neighbour tables",
            ),
            Self::OpenPath => f.write_str("open corosync's port between all machines, in both directions"),
            Self::SameFiles => f.write_str(
                "the same file and key everywhere (`ringwright keygen` makes one), then restart the daemons that used others",
            ),
            Self::SecondLink => f.write_str(
                "a second link in a network of its own, over another switch: `ring1_addr` in each `node` of every file",
            ),
            Self::LongerLinkTimeout => f.write_str(
                "`knet_ping_timeout: 10000` in `interface` of every file, until the network is repaired",
            ),
            Self::ShorterPackets => f.write_str(
                "`knet_mtu: 1200` in `totem` of every file, or the longest IP packet that passes",
            ),
        }
    }
}

/// Returns newer versions that accept the files, so that all nodes get together if nothing happens.
pub(crate) fn newer_versions(question: &Question) -> Vec<Remedy> {
    let newer = [Implementation::Corosync3_1_7, Implementation::Ringwright].into_iter();
    newer
        .filter(|&implementation| implementation > question.implementation)
        .map(Remedy::Run)
        .filter(|&remedy| question.with(&[remedy]).without_fault().1)
        .collect()
}

/// Returns the remedies for an interface or an address that comes late.
pub(crate) fn for_late_network(question: &Question, newer: &[Remedy]) -> Vec<Remedy> {
    let own = [Remedy::WaitForAddress, Remedy::RestartOnFailure].into_iter();
    own.filter(|_| !question.is_knet)
        .chain(newer.iter().copied())
        .collect()
}

/// Returns the remedies that prevent two quorate sides, and keep one of two halves quorate.
pub(crate) fn quorum_remedies(question: &Question) -> Vec<Remedy> {
    let machines = question.setup.machines.len();
    let configs = || question.setup.machines.values().map(Machine::config);
    let has_two_node = question.has_two_node();
    let too_few = |config: Config| {
        let expected = config.quorum_options().expected_votes;
        let votes: u32 = config.nodes.iter().map(|node| node.votes).sum();
        expected != 0 && expected < votes
    };
    let breaks_ties = question.has_device()
        || configs().any(|config| config.quorum_options().auto_tie_breaker != 0);
    let wanted = [
        (has_two_node && machines != 2, Remedy::RemoveTwoNode),
        (
            machines.is_multiple_of(2) && !breaks_ties,
            Remedy::TieBreaker,
        ),
        (configs().any(too_few), Remedy::RemoveExpectedVotes),
    ];
    wanted
        .into_iter()
        .filter_map(|(is, remedy)| is.then_some(remedy))
        .collect()
}

impl TestedRemedy {
    /// Returns true if the remedy improves anything.
    pub(crate) fn helps(&self) -> bool {
        let of = |counts: &Counts| {
            [
                counts.lasting,
                counts.split_brain,
                counts.no_quorum,
                counts.two_addresses,
            ]
        };
        let (before, after) = (of(&self.before), of(&self.after));
        before
            .iter()
            .zip(after)
            .any(|(before, after)| after < *before)
    }
}

impl Remedy {
    /// Returns true if the remedy concerns quorum rather than connectivity.
    pub(crate) fn is_about_quorum(self) -> bool {
        matches!(
            self,
            Self::RemoveTwoNode | Self::TieBreaker | Self::RemoveExpectedVotes
        )
    }

    /// Applies the remedy's changes to files and versions.
    pub(crate) fn apply_to_question(self, question: &Question) -> Question {
        let mut setup = question.setup.clone();
        match self {
            Self::RemoveTwoNode | Self::TieBreaker | Self::RemoveExpectedVotes => {
                let without = |text: &str, key| conf::without_key(text, "quorum", key);
                let edit = |text: &str| match self {
                    Self::RemoveExpectedVotes => without(text, "expected_votes"),
                    Self::RemoveTwoNode => without(text, "two_node"),
                    _ => {
                        let text = without(text, "two_node");
                        conf::with_key(&text, "quorum", "auto_tie_breaker", "1")
                    }
                };
                for machine in setup.machines.values_mut() {
                    machine.conf = edit(&machine.conf).into();
                }
            }
            Self::Run(implementation) => {
                for machine in setup.machines.values_mut() {
                    machine.implementation = implementation;
                }
            }
            Self::SecondLink => {
                for (node, machine) in &mut setup.machines {
                    machine.conf = conf::with_second_link(&machine.conf).into();
                    let first = machine.addresses.first().copied();
                    let second = first.map(|first| conf::second_address(*node, first.is_ipv6()));
                    machine.addresses = first.into_iter().chain(second).collect();
                }
            }
            Self::LongerLinkTimeout => {
                for machine in setup.machines.values_mut() {
                    let text = &machine.conf;
                    let text = conf::with_key(text, "interface", "knet_ping_timeout", "10000");
                    machine.conf = text.into();
                }
            }
            Self::ShorterPackets => {
                for machine in setup.machines.values_mut() {
                    machine.conf =
                        conf::with_key(&machine.conf, "totem", "knet_mtu", "1200").into();
                }
            }
            _ => return question.clone(),
        }
        Question::new(
            question.classes.clone(),
            setup,
            question.symptom,
            question.seeds,
        )
    }

    /// Applies the remedy's changes to a schedule.
    pub(crate) fn apply_to_case(self, case: &mut Case, token: Duration) {
        let more = match self {
            Self::WaitForAddress => return wait_for_address(case),
            Self::RemoveOwner => without_owner(case),
            Self::OpenPath => vec![ScriptCommand::Heal],
            Self::SameFiles => same_files(case),
            _ => return,
        };
        if more.is_empty() {
            return;
        }
        let at = case.until;
        case.script
            .extend(more.into_iter().map(|command| (at, command)));
        // Give the protocol time to settle after the repair, as after any fault.
        case.until = at + token.mul_f64(4.4) + Duration::from_secs(5);
    }
}

/// Returns the script with a start for each daemon that failed in a run; `None` if there is nothing
/// to add.
pub(crate) fn script_with_restarts(case: &Case, timeline: &Timeline) -> Option<Script> {
    let mut starts = Vec::new();
    for lane in &timeline.lanes {
        let node = NodeId(lane.node);
        let ended = lane.spans.iter().rev().find_map(|span| match &span.state {
            // A kill by the script is not a failure of the daemon.
            State::Dead { how } if how != "signal 9" => Some(span.from),
            _ => None,
        });
        let Some(ended) = ended else {
            continue;
        };
        let at = Instant::ZERO + Duration::from_micros(ended) + RESTART_AFTER;
        let is_start = |(when, command): &(Instant, ScriptCommand)| {
            *when >= at
                && matches!(command, ScriptCommand::Start { node: started, .. } if *started == node)
        };
        if at < case.until && !case.script.iter().any(is_start) {
            let store = Store::Kept;
            starts.push((at, ScriptCommand::Start { node, store }));
        }
    }
    if starts.is_empty() {
        return None;
    }
    let mut script = case.script.clone();
    script.append(&mut starts);
    script.sort_by_key(|(at, _)| *at);
    Some(script)
}

/// Delays the start of each daemon until just after its interface comes up for the last time.
fn wait_for_address(case: &mut Case) {
    let mut ups: Vec<(NodeId, Instant)> = Vec::new();
    for (at, command) in &case.script {
        if let ScriptCommand::Up(node) = command {
            ups.push((*node, *at));
        }
    }
    for (at, command) in &mut case.script {
        if let ScriptCommand::Start { node, .. } = command {
            let up = ups.iter().rev().find(|(of, _)| of == node);
            if let Some((_, up)) = up {
                *at = (*at).max(*up + Duration::from_millis(200));
            }
        }
    }
    case.script.sort_by_key(|(at, _)| *at);
    case.until = case
        .until
        .max(last_command(&case.script) + Duration::from_secs(5));
}

/// Returns the commands that remove each second owner of an address, and flush all neighbour
/// tables.
fn without_owner(case: &Case) -> Vec<ScriptCommand> {
    let owners = case.script.iter().filter_map(|(_, command)| match command {
        ScriptCommand::Twin { of, on: true } => Some(*of),
        _ => None,
    });
    let mut commands: Vec<ScriptCommand> = owners
        .map(|of| ScriptCommand::Twin { of, on: false })
        .collect();
    if !commands.is_empty() {
        commands.push(ScriptCommand::Forget(case.settings.ids()));
    }
    commands
}

/// Returns the commands that restore each machine's original file and key, and restart all daemons.
fn same_files(case: &Case) -> Vec<ScriptCommand> {
    let setup = case.settings.setup.as_ref();
    let mut commands = Vec::new();
    for (&node, machine) in setup.into_iter().flat_map(|setup| &setup.machines) {
        let name = original_file(node.0);
        let other_file = setup.is_some_and(|setup| setup.files.contains_key(&name));
        let other_key = machine.key.is_some_and(|key| key != 0);
        if other_file {
            commands.push(ScriptCommand::File { node, name });
        }
        if other_key {
            commands.push(ScriptCommand::Key { node, key: 0 });
        }
    }
    // A daemon that has exited must be started too.
    let restarts: BTreeSet<NodeId> = case.settings.ids().into_iter().collect();
    if !commands.is_empty() {
        commands.extend(restarts.into_iter().map(ScriptCommand::Restart));
    }
    commands
}

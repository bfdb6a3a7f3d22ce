//! Turns a [`Subject`] and a seed into a simulation, and runs it.
//!
//! A scenario or a script becomes a `Case`, adapted to the user's corosync.conf if there is one. A
//! random schedule becomes a `Plan`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ringwright_conf::term::Failure;
use ringwright_step::scenario::master1::{MASTER1, remedies};
use ringwright_step::scenario::{Case, Options, REPORT, REPORT_NAMES, Run, Scenario};
use ringwright_step::schedule::Plan;
use ringwright_step::script::{Script, ScriptCommand, text};
use ringwright_step::{Implementation, Settings, Setup, Timeline, World, run};
use ringwright_totem::{Instant, NodeId};

use crate::UNUSABLE;
use crate::name::{self, SubjectKind};
use crate::pages::story;
use crate::roles::Roles;
use crate::subject::{SCRIPT, Subject};

/// Default virtual time after the last command of a script.
const RUN_ON_DEFAULT: Duration = Duration::from_secs(30);
/// The number of token timeouts in which links come up and a ring settles. A scenario runs longer
/// by as much if the user's token timeout is longer than the scenario's own.
const SETTLING_TOKENS: u32 = 10;
/// Hint for errors about commands.
const COMMANDS: &str = "`ringwright sim commands` shows all commands with an example of each";
/// The only key that scenarios can remove from their corosync.conf themselves; their expectations
/// then adapt.
const TWO_NODE: &str = "two_node";

impl Subject {
    /// Returns the case for a seed; `None` for a random schedule, which has a plan instead.
    pub fn case(&self, seed: u64) -> Result<Option<Case>, Failure> {
        match name::find(&self.name) {
            _ if self.name == SCRIPT => self.script_case(seed).map(Some),
            Ok(SubjectKind::Generated(_)) => Ok(None),
            Ok(SubjectKind::Scenario(scenario)) => self.scenario_case(scenario, seed).map(Some),
            Err(unknown) => Err(unknown),
        }
    }

    /// Runs a seed on the engine `W`.
    ///
    /// # Panics
    /// Panics if a simulated node does.
    pub fn run<W: World>(&self, seed: u64) -> Result<Run, Failure> {
        let Some(schedule) = self.schedule() else {
            return Ok(
                self.run_case::<W>(&self.case(seed)?.expect("all but schedules have a case"))
            );
        };
        Ok(run_plan::<W>(&schedule.draw(seed, self.nodes)))
    }

    fn run_case<W: World>(&self, case: &Case) -> Run {
        let mut run = case.run::<W>();
        // The scenarios' descriptions use the report's names, so the timeline must too.
        if self.has_report_machines() {
            for (lane, name) in run.timeline.lanes.iter_mut().zip(REPORT_NAMES) {
                lane.name = name.into();
            }
        }
        run
    }

    /// Runs a seed of the scenario `master1` with each remedy. Returns nothing for other subjects,
    /// other files, or ringwright.
    pub(crate) fn run_with_remedies<W: World>(&self, seed: u64) -> Vec<(&'static str, Run)> {
        let is_as_reported = self.name == MASTER1.name
            && self.implementation != Implementation::Ringwright
            && self.conf.is_none()
            && self.confs.is_empty()
            && self.without.is_empty();
        let options = Options::new(self.implementation);
        let remedies = is_as_reported.then(|| remedies(seed, &options));
        let remedies = remedies.into_iter().flatten();
        remedies
            .map(|(remedy, case)| (remedy, self.run_case::<W>(&case)))
            .collect()
    }

    /// Describes when a sweep over these seeds counts the results; the time of a repair may depend
    /// on the seed.
    pub fn counted_at(&self, seeds: &Range<u64>) -> Result<String, Failure> {
        let cases = seeds.clone().take(2).map(|seed| self.case(seed));
        let cases: Vec<Case> = cases
            .filter_map(Result::transpose)
            .collect::<Result<_, _>>()?;
        Ok(match cases.as_slice() {
            [first, ..] if first.repair.is_some() => {
                if cases.iter().all(|case| case.repair == first.repair) {
                    let at = story::seconds(first.observation_time().as_nanos() / 1000);
                    format!("at {at}, just before the repair")
                } else {
                    "just before the repair".into()
                }
            }
            _ => "at the end".into(),
        })
    }

    /// Returns a scenario's case. With the user's own files, only its script is kept, because its
    /// expectations no longer apply.
    fn scenario_case(&self, scenario: &Scenario, seed: u64) -> Result<Case, Failure> {
        let two_node = !self.without.iter().any(|key| key == TWO_NODE);
        let options = Options {
            implementation: self.implementation,
            two_node,
        };
        let case = scenario.case(seed, &options);
        let is_known = self.without.iter().all(|key| key == TWO_NODE);
        if self.conf.is_none() && self.confs.is_empty() && is_known {
            return Ok(case);
        }
        let (mut setup, listed) = self.setup()?;
        let roles = Roles::new(listed, scenario.name)?;
        let known = if two_node {
            REPORT.to_owned()
        } else {
            without_key(REPORT, TWO_NODE).unwrap_or_default()
        };
        let scenario_token = case.settings.timing.token();
        let scenario_setup = case.settings.setup.unwrap_or_default();
        for (node, machine) in &scenario_setup.machines {
            if *machine.conf != *known {
                return Err(Failure::new(format!(
                    "{} gives {} its own corosync.conf, so it doesn't run with other files",
                    scenario.name, machine.hostname
                )));
            }
            for node in roles.nodes(*node) {
                setup.machine(*node).key = machine.key;
            }
        }
        setup.files.extend(scenario_setup.files);
        let script = roles.script(&case.script);
        Self::validate(&setup, &script)?;
        let settings = Settings::from_setup(setup, case.settings.seed);
        let longer = settings.timing.token().saturating_sub(scenario_token);
        Ok(Case {
            parameters: case.parameters,
            repair: case.repair,
            ..Case::new(settings, script, case.until + longer * SETTLING_TOKENS)
        })
    }

    fn script_case(&self, seed: u64) -> Result<Case, Failure> {
        let written = self.script.as_deref().unwrap_or_default();
        let script = text::parse(written).map_err(|error| {
            let drawn = mark_error(written, &error);
            Failure::with_status(UNUSABLE, format!("script:{error}\n{drawn}\n{COMMANDS}"))
        })?;
        let (setup, _) = self.setup()?;
        Self::validate(&setup, &script)?;
        let last = script.last().map_or(Instant::ZERO, |(at, _)| *at);
        let until = self.until.map_or_else(
            || last + RUN_ON_DEFAULT,
            |until| Instant::ZERO + Duration::from_micros(until),
        );
        if until < last {
            return Err(Failure::new(
                "--until is before the last command of the script",
            ));
        }
        Ok(Case::new(Settings::from_setup(setup, seed), script, until))
    }

    /// Returns the machines, and their order in the common nodelist.
    fn setup(&self) -> Result<(Setup, Vec<NodeId>), Failure> {
        let unusable =
            |why: String| Failure::with_status(UNUSABLE, format!("corosync.conf: {why}"));
        let conf = self.strip_keys(self.conf.as_deref().unwrap_or(REPORT))?;
        let setup = Setup::from_conf(&conf, self.implementation, &BTreeMap::new());
        let mut setup = setup.map_err(|error| unusable(error.to_string()))?;
        let listed = setup.in_nodelist_order();
        for (node, conf) in &self.confs {
            if !setup.machines.contains_key(&NodeId(*node)) {
                return Err(unusable(format!("no node {node} to use this file")));
            }
            setup = setup.with_conf(NodeId(*node), &self.strip_keys(conf)?);
        }
        let files = self
            .files
            .iter()
            .map(|(name, text)| (name.clone(), text.as_str().into()));
        setup.files.extend(files);
        Ok((setup, listed))
    }

    /// Removes the keys in `--without`.
    fn strip_keys(&self, conf: &str) -> Result<String, Failure> {
        let mut conf = conf.to_owned();
        for key in &self.without {
            conf = without_key(&conf, key).ok_or_else(|| {
                Failure::new(format!(
                    "--without {key}: there is no such line in corosync.conf"
                ))
            })?;
        }
        Ok(conf)
    }

    /// Checks that all machines and files mentioned in the script exist.
    fn validate(setup: &Setup, script: &Script) -> Result<(), Failure> {
        let all: Vec<String> = setup.machines.keys().map(ToString::to_string).collect();
        for (_, command) in script {
            let (nodes, file) = mentions(command);
            if let Some(node) = nodes.iter().find(|node| !setup.machines.contains_key(node)) {
                return Err(Failure::new(format!(
                    "`{command}` mentions node {node}; the machines are {}",
                    story::list(&all)
                )));
            }
            if let Some(file) = file.filter(|file| !setup.files.contains_key(*file)) {
                return Err(Failure::new(format!(
                    "`{command}`: provide the file with --file {file}=FILE"
                )));
            }
        }
        Ok(())
    }
}

/// Runs a plan until its cluster has settled.
fn run_plan<W: World>(plan: &Plan) -> Run {
    let mut world = W::new(&plan.settings);
    let violation = run::run(&mut world, plan).err();
    let (history, losses) = (world.history(), world.losses());
    let timeline = Timeline::new(history, &losses, &plan.settings, world.now());
    Run {
        outcome: timeline.outcome(),
        seen: timeline.outcome(),
        unmet: Vec::new(),
        violation,
        digest: history.digest,
        timeline,
    }
}

/// Returns the nodes and the file mentioned by a command.
fn mentions(command: &ScriptCommand) -> (Vec<NodeId>, Option<&str>) {
    let nodes = match command {
        ScriptCommand::Forget(nodes) => nodes.clone(),
        ScriptCommand::Link { from, to, .. } => from.iter().chain(to).copied().collect(),
        ScriptCommand::File { node, name } => return (vec![*node], Some(name)),
        ScriptCommand::When { node, then, .. } => {
            let (mut nodes, file) = mentions(then);
            nodes.push(*node);
            return (nodes, file);
        }
        _ => command.node().into_iter().collect(),
    };
    (nodes, None)
}

/// Returns a line of the script with the error marked.
fn mark_error(script: &str, error: &text::Error) -> String {
    let line = script.lines().nth(error.line - 1).unwrap_or_default();
    let before: String = line.chars().take(error.column - 1).collect();
    let indent: String = before
        .chars()
        .map(|c| if c == '\t' { c } else { ' ' })
        .collect();
    format!("  {line}\n  {indent}^")
}

/// Removes all lines with a key; returns `None` if there are none.
fn without_key(conf: &str, key: &str) -> Option<String> {
    let stays = |line: &&str| {
        line.split_once(':')
            .is_none_or(|(found, _)| found.trim() != key)
    };
    let kept: String = conf.split_inclusive('\n').filter(stays).collect();
    (kept.len() < conf.len()).then_some(kept)
}

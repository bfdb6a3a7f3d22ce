//! The subject of `ringwright sim`: everything that defines a simulation except the seed.
//!
//! It is built and validated from the command line. It is also stored in the result of a sweep, so
//! that `merge` can compare the parts and run example seeds again.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::Read;
use std::path::Path;

use ringwright_conf::term::Failure;
use ringwright_step::scenario::Engine;
use ringwright_step::scenario::master1::{MASTER1, REPORTED, REPORTED_DAY};
use ringwright_step::schedule::Schedule;
use ringwright_step::script::text;
use ringwright_step::{Implementation, Setup};
use serde::{Deserialize, Serialize};

use crate::UNUSABLE;
use crate::name::{self, SubjectKind};
use crate::options::SubjectOptions;
use crate::pages::story;

/// Name of a subject defined by a script.
pub(crate) const SCRIPT: &str = "script";
/// Maximum file size; scripts and corosync.conf are far smaller.
const BYTES_MAX: u64 = 1 << 20;

/// Returns the content of the file with a given name.
type Reader<'a> = &'a dyn Fn(&str) -> Result<String, Failure>;

/// Everything needed to run a seed. Contains the content of all files, so that it can be moved to
/// other machines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    /// Name of a scenario or of a kind of schedule, or `script`.
    pub name: String,
    /// The implementation on the machines.
    pub implementation: Implementation,
    /// The simulation engine.
    pub engine: Engine,
    /// Keys to remove from corosync.conf.
    pub without: Vec<String>,
    /// The text of the common corosync.conf; `None` for the scenarios' own.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub(crate) conf: Option<String>,
    /// The text of the corosync.conf of individual machines, by node id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", default)]
    pub(crate) confs: BTreeMap<u32, String>,
    /// The text of the files for the script command `file`, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", default)]
    pub(crate) files: BTreeMap<String, String>,
    /// The script, unless it is a scenario.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub(crate) script: Option<String>,
    /// End time in µs.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub(crate) until: Option<u64>,
    /// Number of nodes for a drawn schedule, unless it is derived from the seed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub(crate) nodes: Option<u32>,
    /// Command that repeats the run, without the seed.
    pub command: String,
}

impl Subject {
    /// Reads the specified files, and rejects invalid combinations of options. `program` is how the
    /// user starts a run, such as [`SIM_RUN`](crate::SIM_RUN).
    pub fn from_args(given: &SubjectOptions, program: &str) -> Result<Self, Failure> {
        Self::with_reader(given, program, &read)
    }

    /// Like [`Subject::from_args`], but gets the configuration files from `read`.
    pub fn with_reader(
        given: &SubjectOptions,
        program: &str,
        read: Reader<'_>,
    ) -> Result<Self, Failure> {
        let kind = match (&given.name, &given.script) {
            (Some(name), None) => Some(name::find(name)?),
            (None, Some(_)) => None,
            _ => return Err(Failure::new("give either NAME or --script")),
        };
        let name = kind.map_or(SCRIPT, SubjectKind::name);
        let mut subject = Self {
            name: name.into(),
            implementation: implementation(kind, given.implementation, !given.confs.is_empty())?,
            engine: given.engine.unwrap_or(Engine::Step),
            without: given.without.clone(),
            conf: None,
            confs: BTreeMap::new(),
            files: BTreeMap::new(),
            script: given.script.as_deref().map(script).transpose()?,
            until: given
                .until
                .map(|until| u64::try_from(until.as_micros()).unwrap_or(u64::MAX)),
            nodes: given.nodes,
            command: String::new(),
        };
        let read = &|path: &str| {
            let text = read(path)?;
            let config = ringwright_conf::parse(path, text.as_str()).config;
            for notice in config.simulation_notices() {
                anstream::eprintln!("{notice}");
            }
            Ok::<_, Failure>(text)
        };
        subject.read_confs(&given.confs, read)?;
        for file in &given.files {
            let (name, path) = file
                .split_once('=')
                .ok_or_else(|| Failure::new(format!("--file {file}: not NAME=FILE")))?;
            subject.files.insert(name.into(), read(path)?);
        }
        subject.check(kind)?;
        subject.command = command(program, given, &subject);
        // Errors in files and scripts are the same for every seed.
        subject.case(0)?;
        Ok(subject)
    }

    fn read_confs(&mut self, confs: &[String], read: Reader<'_>) -> Result<(), Failure> {
        for conf in confs {
            let own = conf
                .split_once('=')
                .and_then(|(node, path)| Some((node.parse().ok()?, path)));
            if let Some((node, path)) = own {
                self.confs.insert(node, read(path)?);
            } else if self.conf.replace(read(conf)?).is_some() {
                return Err(Failure::new(
                    "--conf: one FILE for all machines, NODE=FILE for single ones",
                ));
            } else {
                self.check_conf(conf)?;
            }
        }
        Ok(())
    }

    /// Checks that the file for all machines defines them. If it doesn't, reports the first error
    /// in it, which may be the cause.
    fn check_conf(&self, path: &str) -> Result<(), Failure> {
        let text = self.conf.as_deref().unwrap_or_default();
        let parsed = ringwright_conf::parse(path, text);
        let cause = parsed.diagnostics.iter().find(|found| found.is_error());
        let Err(error) = Setup::from_conf(text, self.implementation, &BTreeMap::new()) else {
            // The run goes on, because it shows what each daemon does with such a file.
            if let Some(cause) = cause {
                anstream::eprintln!("{cause}");
            }
            return Ok(());
        };
        let why = cause.map_or_else(|| format!("{path}: {error}"), ToString::to_string);
        Err(Failure::with_status(UNUSABLE, why))
    }

    fn check(&self, kind: Option<SubjectKind>) -> Result<(), Failure> {
        let is_random = self.schedule().is_some();
        let has_files = self.conf.is_some() || !self.confs.is_empty() || !self.files.is_empty();
        if is_random && (has_files || !self.without.is_empty()) {
            return Err(Failure::new(format!(
                "{} generates its own cluster, without --conf, --file and --without",
                self.name
            )));
        }
        if !is_random && self.nodes.is_some() {
            return Err(Failure::new(
                "--nodes needs `random` or `swarm`; a scenario takes its nodes from corosync.conf",
            ));
        }
        if kind.is_some() && self.until.is_some() {
            return Err(Failure::new(
                "--until needs --script; a scenario has its own end",
            ));
        }
        Ok(())
    }

    /// Returns the description of the scenario or script.
    pub fn description(&self) -> &'static str {
        name::find(&self.name).map_or("a script", SubjectKind::sentence)
    }

    /// Returns the same subject with ringwright in corosync's place. Returns `None` if ringwright
    /// runs already, or if the scenario doesn't support ringwright.
    pub(crate) fn with_ringwright(&self) -> Option<Self> {
        let wanted = Some(Implementation::Ringwright).filter(|it| *it != self.implementation)?;
        let kind = name::find(&self.name).ok();
        Some(Self {
            implementation: implementation(kind, Some(wanted), false).ok()?,
            ..self.clone()
        })
    }

    /// Returns the kind of schedule, unless it is a scenario or a script.
    pub(crate) fn schedule(&self) -> Option<Schedule> {
        self.name.parse().ok()
    }

    /// Returns true if the machines are the three of the report.
    pub(crate) fn has_report_machines(&self) -> bool {
        self.conf.is_none() && self.schedule().is_none()
    }

    /// Returns the seed that runs if none is given: for `master1`, one that reproduces the reported
    /// split.
    pub fn default_seed(&self) -> u64 {
        if self.name == MASTER1.name {
            REPORTED_DAY
        } else {
            0
        }
    }

    /// Describes the implementation and the cluster in one line.
    pub fn conditions(&self) -> String {
        let software = story::implementation(self.implementation);
        let conf = match self.conf {
            _ if self.schedule().is_some() => "a random cluster",
            None => "the student's corosync.conf",
            Some(_) => "another corosync.conf",
        };
        let mut text = format!("{software}, {conf}");
        if !self.without.is_empty() {
            let _ = write!(text, " without {}", self.without.join(", "));
        }
        // The default needs no mention, and a newcomer doesn't know that there is a choice.
        if self.engine != Engine::Step {
            let _ = write!(text, ", engine {}", self.engine);
        }
        text
    }

    /// Returns the command that repeats a seed.
    pub fn replay_command(&self, seed: u64) -> String {
        format!("{} --seed {seed}", self.command)
    }
}

/// Returns the requested implementation; by default, the newest one that the scenario supports,
/// preferably corosync with custom files.
fn implementation(
    kind: Option<SubjectKind>,
    wanted: Option<Implementation>,
    has_confs: bool,
) -> Result<Implementation, Failure> {
    match (kind, wanted) {
        (Some(SubjectKind::Scenario(scenario)), Some(implementation))
            if !scenario.implementations.contains(&implementation) =>
        {
            let known: Vec<&str> = scenario
                .implementations
                .iter()
                .map(|implementation| implementation.as_str())
                .collect();
            Err(Failure::new(format!(
                "{} doesn't support {implementation}; its implementations are {}",
                scenario.name,
                known.join(", ")
            )))
        }
        (Some(SubjectKind::Generated(schedule)), Some(implementation))
            if implementation != Implementation::Ringwright =>
        {
            Err(Failure::new(format!(
                "{schedule} only supports --as ringwright"
            )))
        }
        (_, Some(implementation)) => Ok(implementation),
        (Some(kind), None) if kind.name() == MASTER1.name && !has_confs => Ok(REPORTED),
        (Some(SubjectKind::Scenario(scenario)), None) => {
            let known = scenario.implementations.iter().rev().copied();
            let mut fitting = known.clone().filter(|implementation| {
                !has_confs || *implementation != Implementation::Ringwright
            });
            let newest = fitting.next().or_else(|| known.clone().next());
            Ok(newest.unwrap_or(Implementation::Ringwright))
        }
        _ => Ok(Implementation::Ringwright),
    }
}

/// Returns the script from a file, `-`, or the argument itself.
fn script(given: &str) -> Result<String, Failure> {
    let is_inline = given.contains(char::is_whitespace) && !Path::new(given).exists();
    if is_inline {
        Ok(given.to_owned())
    } else {
        read(given)
    }
}

fn read(path: &str) -> Result<String, Failure> {
    let unusable =
        |why: &dyn std::fmt::Display| Failure::with_status(UNUSABLE, format!("{path}: {why}"));
    let mut text = String::new();
    let read = if path == "-" {
        std::io::stdin()
            .lock()
            .take(BYTES_MAX + 1)
            .read_to_string(&mut text)
    } else {
        let file = std::fs::File::open(path).map_err(|error| unusable(&error))?;
        file.take(BYTES_MAX + 1).read_to_string(&mut text)
    };
    let bytes = read.map_err(|error| unusable(&error))?;
    if bytes as u64 > BYTES_MAX {
        return Err(unusable(&"larger than 1 MiB"));
    }
    Ok(text)
}

/// Returns the command that repeats the run, with all relevant options, and only the name where
/// that is enough.
fn command(program: &str, given: &SubjectOptions, subject: &Subject) -> String {
    let mut line = program.to_owned();
    match &given.script {
        Some(given) => {
            // Standard input can't be read again.
            let script = match &subject.script {
                Some(read) if given == "-" => {
                    text::parse(read).map(|script| text::one_line(&script))
                }
                _ => Ok(given.clone()),
            };
            let _ = write!(
                line,
                " --script {}",
                quoted(script.as_ref().unwrap_or(given))
            );
        }
        None => {
            let _ = write!(line, " {}", subject.name);
        }
    }
    if subject.schedule().is_none() {
        let _ = write!(line, " --as {}", subject.implementation.name());
    }
    if subject.engine != Engine::Step {
        let _ = write!(line, " --engine {}", subject.engine);
    }
    for key in &subject.without {
        let _ = write!(line, " --without {}", quoted(key));
    }
    for (option, values) in [("--conf", &given.confs), ("--file", &given.files)] {
        for value in values {
            let _ = write!(line, " {option} {}", quoted(value));
        }
    }
    if let Some(until) = given.until {
        let _ = write!(line, " --until {}", until.as_secs_f64());
    }
    if let Some(nodes) = subject.nodes {
        let _ = write!(line, " --nodes {nodes}");
    }
    line
}

/// Quotes a word for a shell.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

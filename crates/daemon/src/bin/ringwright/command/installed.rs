//! `ringwright resource agents` and `describe`, and the same for `stonith`: list and describe the
//! agents that are installed on this host.
//!
//! `resource create` also uses this module, to complete an agent's short name.

use std::fmt::Write as _;
use std::fs;
use std::io::Write;
use std::path::Path;

use clap::Args;
use ringwright_conf::term::{Failure, width, wrapped};
use ringwright_daemon::linux::agent::Paths;
use ringwright_scheduler::cib::agent::{MetaData, Parameter};
use ringwright_scheduler::cib::edit::create;
use ringwright_scheduler::cib::near;

use crate::describe::describe;

/// Agents to list.
#[derive(Debug, Args)]
pub(super) struct Agents {
    /// Only those whose name contains this, such as `ocf:heartbeat`
    filter: Option<String>,
}

/// An agent to describe.
#[derive(Debug, Args)]
pub(super) struct Description {
    /// Name of the agent, such as ocf:heartbeat:IPaddr2 or IPaddr2
    agent: String,
    /// Accepted for compatibility with pcs: all parameters are always shown
    #[arg(long)]
    full: bool,
}

impl Agents {
    /// Lists the agents of resources, or of fence devices.
    pub(super) fn run(&self, devices: bool) -> Result<(), Failure> {
        let mut out = anstream::stdout().lock();
        let wanted = self.filter.as_deref().unwrap_or_default();
        for name in installed() {
            let device = name.strip_prefix("stonith:");
            if device.is_some() == devices && name.contains(wanted) {
                writeln!(out, "{}", device.unwrap_or(&name))?;
            }
        }
        Ok(())
    }
}

impl Description {
    /// Prints the description of a resource agent, or with `device` of a fence agent.
    pub(super) fn run(&self, device: bool) -> Result<(), Failure> {
        let name = if device && !self.agent.contains(':') {
            format!("stonith:{}", self.agent)
        } else {
            full_name(&self.agent)?
        };
        let agent = create::agent(&name)?;
        let Some(described) = describe(&agent, false)? else {
            return Err(Failure::new(format!("{agent} has no parameters")));
        };
        anstream::stdout()
            .lock()
            .write_all(text(&name, &described).as_bytes())?;
        Ok(())
    }
}

/// Formats an agent's description and its parameters.
fn text(name: &str, agent: &MetaData) -> String {
    let long = wrapped(
        &agent.long.split_whitespace().collect::<Vec<_>>().join(" "),
        width(100),
    );
    let mut text = format!("{name} - {}\n\n{long}\n\nParameters:\n", agent.short);
    for parameter in &agent.parameters {
        let Parameter {
            name,
            required,
            default,
            short,
            ..
        } = parameter;
        let more = match default.as_deref().filter(|value| !value.is_empty()) {
            _ if *required => " (required)".to_owned(),
            Some(default) => format!(" (default: {default})"),
            None => String::new(),
        };
        let _ = writeln!(text, "  {name}{more}: {short}");
    }
    text
}

/// Returns the full name of an agent that is given without class or provider, as in `IPaddr2`.
pub(super) fn full_name(word: &str) -> Result<String, Failure> {
    if word.contains(':') {
        return Ok(word.to_owned());
    }
    let all = installed();
    let is_selected = |name: &&String| {
        let last = name.rsplit(':').next().unwrap_or_default();
        name.starts_with("ocf:") && last.eq_ignore_ascii_case(word)
    };
    let found: Vec<&String> = all.iter().filter(is_selected).collect();
    match found[..] {
        [name] => Ok(name.clone()),
        [] => {
            let names = all.iter().filter_map(|name| name.rsplit(':').next());
            let near = near::suggest(word, names);
            Err(Failure::new(format!(
                "no agent `{word}` is installed here{near}"
            )))
        }
        _ => {
            let found: Vec<_> = found.into_iter().map(String::as_str).collect();
            let found = found.join(" or ");
            Err(Failure::new(format!("`{word}` is ambiguous: {found}")))
        }
    }
}

/// Refuses a fence agent that isn't installed, and suggests similar ones.
pub(super) fn check_device(word: &str) -> Result<(), Failure> {
    let all = installed();
    let mut devices = all.iter().filter_map(|name| name.strip_prefix("stonith:"));
    if devices.clone().any(|name| name == word) {
        return Ok(());
    }
    let near = near::suggest(word, &mut devices);
    Err(Failure::new(format!(
        "no fence agent `{word}` is installed here{near}; --force adds the device anyway"
    )))
}

/// Returns the full names of all OCF and fence agents.
fn installed() -> Vec<String> {
    let paths = Paths::default();
    let resources = paths.ocf.join("resource.d");
    let mut all = Vec::new();
    for provider in names(&resources) {
        let agents = names(&resources.join(&provider)).into_iter();
        all.extend(agents.map(|agent| format!("ocf:{provider}:{agent}")));
    }
    let devices = names(&paths.fence).into_iter();
    let devices = devices.filter(|name| name.starts_with("fence_"));
    all.extend(devices.map(|name| format!("stonith:{name}")));
    all.sort();
    all
}

/// Returns the names in a directory, without hidden ones; empty if it can't be read.
fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| !name.starts_with('.')).collect()
}

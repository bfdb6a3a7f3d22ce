//! `ringwright property`: sets and lists cluster options such as `stonith-enabled`, as
//! `pcs property` does.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::{pairs, property};

use super::Outcome;
use crate::configuration::Configuration;

/// Set and list cluster options
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright property set stonith-enabled=false
  ringwright property set ringwright-lease=10s
  ringwright property set no-quorum-policy=
  ringwright property list")]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Property {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    shown: ShowArgs,
}

/// Lists options.
#[derive(Debug, Args)]
struct ShowArgs {
    /// Show only these options, with their defaults if they are not set
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Also show the defaults of options that are not set
    #[arg(long, conflicts_with = "defaults")]
    all: bool,
    /// Show the defaults only
    #[arg(long)]
    defaults: bool,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Set options; NAME= without a value removes an option
    ///
    /// Names and values are checked like in pcs. In addition to Pacemaker's options there is
    /// `ringwright-lease`, the time for which a node may keep a floating address without quorum:
    /// `true` (derived from the ring's timeouts), a time such as 10s, or `false` for addresses that
    /// stay when their node dies, like Pacemaker's. `ringwright-accept-two-holders=true` lets every
    /// quorate side take addresses over without fencing, even if the other side may be quorate too.
    #[command(after_help = "Example:\n  ringwright property set stonith-enabled=false")]
    Set {
        /// Options to set
        #[arg(value_name = "NAME=VALUE", required = true)]
        pairs: Vec<String>,
        /// Allow unknown options and invalid values
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Remove options
    #[command(after_help = "Example:\n  ringwright property unset no-quorum-policy")]
    Unset {
        /// Their names
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
        /// Ignore options that are not set
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// List the options that are set, or all
    #[command(
        visible_aliases = ["config", "show"],
        after_help = "Example:\n  ringwright property list"
    )]
    List(ShowArgs),
}

impl Property {
    pub(crate) fn run(self) -> Outcome {
        match self.command {
            Some(Command::Set {
                pairs,
                force,
                configuration,
            }) => {
                let pairs = pairs::pairs(&pairs)?;
                configuration.change(|cib| property::set(cib, &pairs, force))?;
            }
            Some(Command::Unset {
                names,
                force,
                configuration,
            }) => {
                let pairs = names.into_iter().map(|name| (name, String::new()));
                let pairs: Vec<_> = pairs.collect();
                configuration.change(|cib| property::set(cib, &pairs, force))?;
            }
            Some(Command::List(shown)) => shown.run(true)?,
            None => self.shown.run(false)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl ShowArgs {
    /// Prints the options. `says_list` is true if the user typed the subcommand `list`, which as in
    /// pcs prints nothing for an unknown name. Without that subcommand an unknown name is an error,
    /// because it is more likely a mistyped command.
    fn run(&self, says_list: bool) -> Result<(), Failure> {
        let mut pairs = property::list(&self.configuration.read()?);
        if self.defaults {
            pairs.clear();
        }
        if self.all || self.defaults || !self.names.is_empty() {
            let defaults: Vec<_> = property::defaults(&pairs).collect();
            pairs.extend(defaults);
            pairs.sort();
        }
        let is_known = |name: &&String| pairs.iter().any(|(known, _)| known == *name);
        if let Some(name) = self.names.iter().find(|name| !says_list && !is_known(name)) {
            return Err(Failure::new(format!(
                "`{name}` is neither set nor has a default; a change is written `property set NAME=VALUE [-f FILE]`"
            )));
        }
        pairs.retain(|(name, _)| self.names.is_empty() || self.names.contains(name));
        let mut out = anstream::stdout().lock();
        if self.json {
            let object: serde_json::Map<_, _> = pairs
                .into_iter()
                .map(|(name, value)| (name, value.into()))
                .collect();
            writeln!(out, "{}", serde_json::Value::Object(object))?;
        } else {
            let width = pairs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
            for (name, value) in pairs {
                writeln!(out, "{name:width$}  {value}")?;
            }
        }
        Ok(())
    }
}

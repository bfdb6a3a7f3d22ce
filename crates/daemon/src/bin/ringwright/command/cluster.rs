//! `ringwright cluster cib` and `cib-push`: save the configuration to a file and load it back, as
//! `pcs cluster` does.
//!
//! Scripts use them to make several changes in a file with `-f`, and then apply all of them at
//! once.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::{EditError, section};

use super::Outcome;
use super::cib::{check, version};
use crate::configuration::{Configuration, Target};
use crate::place::input;

/// Get and change the whole configuration, with the syntax of `pcs cluster`
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright cluster cib original.xml
  cp original.xml new.xml
  ringwright constraint location web prefers n2 -f new.xml
  ringwright cluster cib-push new.xml diff-against=original.xml")]
pub(crate) struct ClusterCommand {
    // The subcommand.
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the configuration, or save it to a file
    #[command(after_help = "Example:\n  ringwright cluster cib scope=resources")]
    Cib {
        /// [FILE] [scope=SECTION]
        #[arg(value_name = "WORD")]
        words: Vec<String>,
        /// The same as scope=configuration
        #[arg(long)]
        config: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Replace the configuration with that of a file
    #[command(after_help = "\
Examples:
  ringwright cluster cib-push new.xml
  ringwright cluster cib-push new.xml scope=constraints
  ringwright cluster cib-push new.xml diff-against=original.xml     keeps concurrent changes")]
    CibPush {
        /// The XML file, and before or after it scope=SECTION or diff-against=FILE
        #[arg(value_name = "WORD", required = true)]
        words: Vec<String>,
        /// The same as scope=configuration
        #[arg(long)]
        config: bool,
        /// Push it even if it is older than the configuration, new resources don't match their
        /// agents' descriptions, or constraints name what doesn't exist
        #[arg(long)]
        force: bool,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
}

/// Removes `name=VALUE` from the words, and returns the value.
fn take(words: &mut Vec<String>, name: &str) -> Option<String> {
    let place = words.iter().position(|word| {
        let rest = word.strip_prefix(name);
        rest.is_some_and(|rest| rest.starts_with('='))
    })?;
    Some(words.remove(place)[name.len() + 1..].to_owned())
}

impl ClusterCommand {
    pub(crate) fn run(self) -> Outcome {
        match self.command {
            Command::Cib {
                mut words,
                config,
                configuration,
            } => {
                let scope =
                    take(&mut words, "scope").or(config.then(|| "configuration".to_owned()));
                let cib = configuration.read()?;
                let text = match scope {
                    None => cib.to_xml(),
                    Some(scope) => {
                        section::of_scope(&scope)?;
                        section::xml(&cib, &scope)
                    }
                };
                match &words[..] {
                    [] => anstream::stdout().lock().write_all(text.as_bytes())?,
                    [file] => std::fs::write(file, text)?,
                    _ => return Err(Failure::new("expected [FILE] [scope=SECTION]")),
                }
            }
            Command::CibPush {
                mut words,
                config,
                force,
                target,
            } => {
                let scope =
                    take(&mut words, "scope").or(config.then(|| "configuration".to_owned()));
                let original = take(&mut words, "diff-against");
                let ([document], false) = (&words[..], scope.is_some() && original.is_some())
                else {
                    return Err(Failure::new(
                        "expected a file, and either scope=SECTION or diff-against=FILE",
                    ));
                };
                push(
                    Path::new(document),
                    scope.as_deref(),
                    original.as_deref(),
                    force,
                    &target,
                )?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Applies the file `document` to the configuration. With `original`, only its differences from
/// that file are applied. Otherwise it replaces the section `scope`, or the whole configuration.
fn push(
    document: &Path,
    scope: Option<&str>,
    original: Option<&str>,
    force: bool,
    target: &Target,
) -> Result<(), Failure> {
    let (_, after) = input::cib(document)?;
    let before = original
        .map(|file| input::cib(Path::new(file)))
        .transpose()?;
    let sections = section::of_scope(scope.unwrap_or("configuration"))?;
    target.change(|cib| {
        if before.is_none() && scope.is_none() && !force && version(&after) < version(cib) {
            return Err(EditError::new(
                "the file is older than the configuration, and would undo later changes; `diff-against=ORIGINAL` keeps them, --force pushes it anyway",
            ));
        }
        let current = cib.clone();
        match &before {
            Some((_, before)) => section::merge(before, &after, cib)?,
            None => sections
                .iter()
                .for_each(|it| section::copy(it, &after, cib)),
        }
        if force { Ok(()) } else { check(&current, cib) }
    })
}

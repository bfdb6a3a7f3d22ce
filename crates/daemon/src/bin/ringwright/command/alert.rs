//! `ringwright alert`: edits Pacemaker's alerts in a configuration file.
//!
//! ringwright's own resource manager runs no alerts, so creating or changing one needs `-f FILE`.
//! The editing is done by `ringwright_scheduler::cib::edit::alert`.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::alert::{self, Kind};

use super::Outcome;
use crate::configuration::Configuration;
use crate::text;

/// Configure the programs that Pacemaker runs on cluster events, with the syntax of `pcs alert`
///
/// ringwright's own manager runs no alerts; a program can follow `ringwright events --json`. These
/// commands therefore need `-f FILE`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = "\
Examples:
  ringwright alert create path=/usr/local/bin/mail.sh id=mail options from=cluster@example.org -f cib.xml
  ringwright alert recipient add mail value=admin@example.org -f cib.xml")]
pub(crate) struct Alert {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    configuration: Configuration,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List alerts with their recipients
    #[command(
        visible_alias = "show",
        after_help = "Example:\n  ringwright alert config"
    )]
    Config {
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Create an alert
    #[command(
        after_help = "Example:\n  ringwright alert create path=/usr/local/bin/mail.sh -f cib.xml"
    )]
    Create(AlertArgs),
    /// Change an alert; NAME= without a value removes that setting
    #[command(after_help = "Example:\n  ringwright alert update mail meta timeout=10s -f cib.xml")]
    Update(AlertArgs),
    /// Delete alerts
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright alert delete mail -f cib.xml"
    )]
    Delete(AlertArgs),
    /// Add, change and delete recipients of alerts
    #[command(subcommand)]
    Recipient(Recipient),
}

#[derive(Debug, Subcommand)]
enum Recipient {
    /// Add a recipient to an alert
    #[command(
        after_help = "Example:\n  ringwright alert recipient add mail value=admin@example.org -f cib.xml"
    )]
    Add(AlertArgs),
    /// Change a recipient; NAME= without a value removes that setting
    #[command(
        after_help = "Example:\n  ringwright alert recipient update mail-recipient value=me@example.org -f cib.xml"
    )]
    Update(AlertArgs),
    /// Delete recipients
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright alert recipient delete mail-recipient -f cib.xml"
    )]
    Delete(AlertArgs),
}

#[derive(Debug, Args)]
struct AlertArgs {
    /// [ID] path|value=... [id=...] [description=...] [options NAME=VALUE...] [meta NAME=VALUE...]
    #[arg(value_name = "WORD", required = true)]
    words: Vec<String>,
    /// Allow duplicate recipients
    #[arg(long)]
    force: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl Alert {
    pub(crate) fn run(self) -> Outcome {
        let configuration = match self.command {
            None => self.configuration,
            Some(Command::Config { configuration }) => configuration,
            Some(Command::Create(words)) => return words.create(false),
            Some(Command::Update(words)) => return words.update(Kind::Alert),
            Some(Command::Delete(words)) => return words.delete(Kind::Alert),
            Some(Command::Recipient(Recipient::Add(words))) => return words.create(true),
            Some(Command::Recipient(Recipient::Update(words))) => {
                return words.update(Kind::Recipient);
            }
            Some(Command::Recipient(Recipient::Delete(words))) => {
                return words.delete(Kind::Recipient);
            }
        };
        let shown = text::alerts(&configuration.read()?);
        write!(anstream::stdout().lock(), "{shown}")?;
        Ok(ExitCode::SUCCESS)
    }
}

impl AlertArgs {
    /// Creates an alert, or with `has_alert` a recipient of the alert that the first word names.
    fn create(self, has_alert: bool) -> Outcome {
        self.check_file()?;
        let (alert, words) = self.words.split_at(usize::from(has_alert));
        let kind = if has_alert {
            Kind::Recipient
        } else {
            Kind::Alert
        };
        let given = alert::Words::read(kind, words)?;
        let alert = alert.first().map(String::as_str);
        self.configuration
            .change(|cib| alert::create(cib, alert, &given, self.force))?;
        Ok(ExitCode::SUCCESS)
    }

    fn update(self, kind: Kind) -> Outcome {
        self.check_file()?;
        let given = alert::Words::read(kind, &self.words[1..])?;
        let id = &self.words[0];
        self.configuration
            .change(|cib| alert::update(cib, kind, id, &given, self.force))?;
        Ok(ExitCode::SUCCESS)
    }

    fn delete(self, kind: Kind) -> Outcome {
        self.configuration
            .change(|cib| alert::delete(cib, kind, &self.words))?;
        Ok(ExitCode::SUCCESS)
    }

    /// Fails unless `-f FILE` was given: in a ringwright cluster, an alert would have no effect.
    fn check_file(&self) -> Result<(), Failure> {
        match self.configuration.require_cluster() {
            Err(_) => Ok(()),
            Ok(_) => Err(Failure::new(
                "only Pacemaker runs alerts: a program can follow `ringwright events --json`, and -f FILE edits a file for \
                 Pacemaker",
            )),
        }
    }
}

//! `ringwright constraint`: lists, adds and deletes the constraints that say where resources run
//! and in which order.
//!
//! clap only collects the words of a constraint. `ringwright_scheduler::cib::edit` parses them, by
//! the grammar of pcs.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_scheduler::cib::Cib;
use ringwright_scheduler::cib::edit::{
    EditResult, colocation, constraint, location, order, ticket,
};
use ringwright_scheduler::{Options, ineffective_constraints};

use super::Outcome;
use crate::configuration::Configuration;
use crate::text;

/// Set the location, colocation and order of resources, with the syntax of `pcs constraint`
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright constraint location ClusterIP prefers primary=50
  ringwright constraint order web then ClusterIP
  ringwright constraint colocation add ClusterIP with Promoted db-clone
  ringwright constraint list
  ringwright constraint delete location-ClusterIP-primary-50")]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Constraint {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    shown: ShowArgs,
}

/// Lists constraints.
#[derive(Debug, Args)]
struct ShowArgs {
    /// Accepted for compatibility with pcs: ids are always shown
    #[arg(long)]
    full: bool,
    /// Accepted for compatibility with pcs: expired constraints are always shown
    #[arg(long)]
    all: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

/// The words of a constraint. They may begin with a hyphen.
#[derive(Debug, Args)]
struct ConstraintArgs {
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
    /// The constraint, as shown above; lists all if there is none
    #[arg(value_name = "WORD", allow_hyphen_values = true)]
    words: Vec<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// RESOURCE prefers|avoids NODE[=SCORE]...; RESOURCE rule [NAME=VALUE]... EXPRESSION; add ID
    /// RESOURCE NODE SCORE; remove ID
    ///
    /// A score is an integer or INFINITY, which is the default. An expression is
    /// `ATTRIBUTE eq|ne|lt|gt|lte|gte VALUE`, `defined|not_defined ATTRIBUTE`, `date gt|lt DATE`,
    /// `date in_range DATE to DATE`, or `date-spec NAME=VALUE...`, joined by `and` and `or`, which
    /// apply from left to right.
    #[command(after_help = "\
Examples:
  ringwright constraint location ClusterIP prefers primary=50 secondary=20
  ringwright constraint location ClusterIP avoids terciary
  ringwright constraint location ClusterIP rule score=-INFINITY pingd lt 1 or not_defined pingd")]
    Location(ConstraintArgs),
    /// [ACTION] RESOURCE then [ACTION] RESOURCE [kind=KIND] [symmetrical=BOOL]; set RESOURCE...
    /// [set ...] [setoptions ...]; remove RESOURCE...
    ///
    /// Actions are start, stop, promote and demote; kinds are Mandatory, Optional and Serialize.
    #[command(after_help = "\
Examples:
  ringwright constraint order web then ClusterIP
  ringwright constraint order promote db-clone then start ClusterIP kind=Optional")]
    Order(ConstraintArgs),
    /// [add] [ROLE] RESOURCE with [ROLE] RESOURCE [SCORE]; set RESOURCE... [set ...] [setoptions
    /// ...]; remove RESOURCE RESOURCE
    ///
    /// Roles are Started, Promoted, Unpromoted and Stopped.
    #[command(after_help = "\
Examples:
  ringwright constraint colocation add ClusterIP with web
  ringwright constraint colocation web with mail -INFINITY")]
    Colocation(ConstraintArgs),
    /// add TICKET [ROLE] RESOURCE [loss-policy=POLICY]; set RESOURCE... [set ...] setoptions
    /// ticket=TICKET; remove TICKET RESOURCE
    ///
    /// Policies are fence, stop, freeze and demote. Only Pacemaker supports tickets, so `-f FILE`
    /// is needed.
    #[command(after_help = "\
Example:
  ringwright constraint ticket add site-a db-clone loss-policy=fence -f cib.xml")]
    Ticket(ConstraintArgs),
    /// add CONSTRAINT [NAME=VALUE]... EXPRESSION; remove RULE
    ///
    /// Expressions are those of `constraint location`.
    #[command(after_help = "\
Example:
  ringwright constraint rule add location-web score=100 site eq north")]
    Rule(ConstraintArgs),
    /// List the constraints that name a resource
    #[command(after_help = "Example:\n  ringwright constraint ref ClusterIP")]
    Ref {
        /// Ids of resources or tags
        #[arg(value_name = "RESOURCE", required = true)]
        resources: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// List all constraints with their ids
    #[command(
        visible_aliases = ["config", "show"],
        after_help = "Example:\n  ringwright constraint list"
    )]
    List(ShowArgs),
    /// Delete constraints and rules
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright constraint delete location-ClusterIP-primary-50"
    )]
    Delete {
        /// Their ids, as shown by `constraint list`
        #[arg(value_name = "ID", required = true)]
        ids: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
}

impl Constraint {
    pub(crate) fn run(self) -> Outcome {
        let shown = match self.command {
            None => self.shown,
            Some(Command::List(shown)) => shown,
            Some(Command::Location(words)) => return words.run(location::location, "rsc_location"),
            Some(Command::Order(words)) => return words.run(order::order, "rsc_order"),
            Some(Command::Colocation(words)) => {
                return words.run(colocation::colocation, "rsc_colocation");
            }
            Some(Command::Ticket(words)) => return words.run(ticket::ticket, "rsc_ticket"),
            Some(Command::Rule(words)) => return words.run(location::rule, "rsc_location"),
            Some(Command::Ref {
                resources,
                configuration,
            }) => {
                let cib = configuration.read()?;
                let mut out = anstream::stdout().lock();
                for id in resources {
                    writeln!(out, "Resource: {id}")?;
                    for constraint in constraint::naming(&cib, &id) {
                        writeln!(out, "  {constraint}")?;
                    }
                }
                return Ok(ExitCode::SUCCESS);
            }
            Some(Command::Delete { ids, configuration }) => {
                configuration.change(|cib| constraint::delete(cib, &ids))?;
                return Ok(ExitCode::SUCCESS);
            }
        };
        shown.run()
    }
}

impl ShowArgs {
    fn run(&self) -> Outcome {
        let cib = self.configuration.read()?;
        write!(
            anstream::stdout().lock(),
            "{}",
            text::constraints(&cib, true)
        )?;
        let options = Options {
            clock: jiff::Timestamp::now().as_second(),
            ..Options::default()
        };
        // Unsupported configurations are not checked.
        for idle in ineffective_constraints(&cib, &options).unwrap_or_default() {
            anstream::eprintln!("warning: {idle}");
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns true if a listing should include this constraint. `words` are `resources NAME...` or
/// `nodes NAME...`; without names, every constraint is included.
fn is_selected(constraint: &ringwright_scheduler::cib::Constraint, words: &[&str]) -> bool {
    let names: &[&str] = match words.first() {
        Some(&"nodes") => &["node"],
        _ => &["rsc", "rsc-pattern"],
    };
    let wanted = words.get(1..).unwrap_or_default();
    let mut values = names.iter().filter_map(|name| constraint.attrs().get(name));
    wanted.is_empty() || values.any(|value| wanted.contains(&value))
}

impl ConstraintArgs {
    /// Lists the constraints whose XML element is `kind`, or changes the configuration by passing
    /// the words to `edit`.
    fn run(mut self, edit: fn(&mut Cib, &[&str], bool) -> EditResult, kind: &str) -> Outcome {
        self.configuration.take_file(&mut self.words);
        let mut words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let mut takes = |flag: &str| words.extract_if(.., |word| *word == flag).count() > 0;
        let force = takes("--force");
        // These options of pcs are accepted and dropped: ids and expired constraints are always
        // shown.
        takes("--full");
        takes("--all");
        if let [] | ["config" | "show" | "list", ..] = words[..] {
            let words = words.get(1..).unwrap_or_default();
            let mut cib = self.configuration.read()?;
            cib.constraints
                .retain(|it| constraint::kind(it) == kind && is_selected(it, words));
            write!(
                anstream::stdout().lock(),
                "{}",
                text::constraints(&cib, false)
            )?;
            return Ok(ExitCode::SUCCESS);
        }
        self.configuration.change(|cib| edit(cib, &words, force))?;
        Ok(ExitCode::SUCCESS)
    }
}

//! `ringwright tag`: creates, changes and lists tags, as `pcs tag` does. A tag is one name for
//! several resources.

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_scheduler::cib::edit::tag::{self, Change};

use super::Outcome;
use crate::configuration::Configuration;

/// Name several resources at once, with the syntax of `pcs tag`
///
/// `resource enable`, `disable`, `manage` and `unmanage` take tags in the place of resources.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(after_help = "\
Examples:
  ringwright tag create web ClusterIP nginx
  ringwright resource disable web")]
pub(crate) struct Tag {
    // The subcommand, if one was given.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    configuration: Configuration,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List tags with their resources
    #[command(
        visible_alias = "list",
        after_help = "Example:\n  ringwright tag config"
    )]
    Config {
        /// Only these tags
        #[arg(value_name = "TAG")]
        tags: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Create a tag
    #[command(after_help = "Example:\n  ringwright tag create web ClusterIP nginx")]
    Create {
        /// Id of the new tag
        tag: String,
        /// Ids of its resources
        #[arg(value_name = "RESOURCE", required = true)]
        resources: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Add resources to a tag, or remove them from it
    #[command(after_help = "Example:\n  ringwright tag update web add php remove nginx")]
    Update {
        /// Id of the tag
        tag: String,
        /// add RESOURCE..., remove RESOURCE...
        #[arg(value_name = "WORD", required = true)]
        words: Vec<String>,
        /// Put the new ones before this one
        #[arg(long, value_name = "RESOURCE", conflicts_with = "after")]
        before: Option<String>,
        /// Put the new ones after this one
        #[arg(long, value_name = "RESOURCE")]
        after: Option<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
    /// Delete tags, not their resources
    #[command(
        visible_alias = "remove",
        after_help = "Example:\n  ringwright tag delete web"
    )]
    Delete {
        /// Ids of the tags
        #[arg(value_name = "TAG", required = true)]
        tags: Vec<String>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        configuration: Configuration,
    },
}

impl Tag {
    pub(crate) fn run(self) -> Outcome {
        let command = self.command.unwrap_or(Command::Config {
            tags: Vec::new(),
            configuration: self.configuration,
        });
        match command {
            Command::Config {
                tags,
                configuration,
            } => {
                let cib = configuration.read()?;
                tags.iter()
                    .try_for_each(|id| tag::named(&cib, id).map(drop))?;
                let mut out = anstream::stdout().lock();
                let is_selected = |id: &str| tags.is_empty() || tags.iter().any(|tag| tag == id);
                for tag in cib.tags.iter().filter(|tag| is_selected(tag.attrs.id())) {
                    writeln!(out, "{}", tag.attrs.id())?;
                    for member in &tag.members {
                        writeln!(out, "  {member}")?;
                    }
                }
            }
            Command::Create {
                tag,
                resources,
                configuration,
            } => configuration.change(|cib| tag::create(cib, &tag, &resources))?,
            Command::Update {
                tag,
                words,
                before,
                after,
                configuration,
            } => {
                let mut change = Change::read(&words)?;
                (change.before, change.after) = (before, after);
                configuration.change(|cib| tag::update(cib, &tag, &change))?;
            }
            Command::Delete {
                tags,
                configuration,
            } => configuration.change(|cib| tag::delete(cib, &tags))?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

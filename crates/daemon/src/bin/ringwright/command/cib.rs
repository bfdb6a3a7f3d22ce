//! `ringwright cib`: shows, replaces and compares the whole resource configuration (the CIB), as
//! XML or in the syntax of crmsh.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_scheduler::cib::edit::{EditError, EditResult};
use ringwright_scheduler::cib::{Cib as Document, crm};

use super::{Outcome, validate};
use crate::configuration::{Configuration, Target};
use crate::place::input;
use crate::text;

/// Show, replace and compare the whole resource configuration (the CIB) as XML
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright cib show --configuration > cib.xml
  ringwright cib diff cib.xml
  ringwright cib replace --if-unchanged cib.xml
  cibadmin --query | ringwright cib replace -      from Pacemaker")]
pub(crate) struct Cib {
    // The subcommand.
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the configuration
    #[command(after_help = "Example:\n  ringwright cib show --configuration > cib.xml")]
    Show {
        /// Leave out the current status of nodes and resources
        #[arg(long)]
        configuration: bool,
        /// Print it in crmsh syntax, like `crm configure show`
        #[arg(long)]
        crm: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        of: Configuration,
    },
    /// Load a configuration in crmsh syntax, like `crm configure load update`
    ///
    /// Elements with the same id are replaced.
    #[command(after_help = "\
Examples:
  ringwright cib load cluster.crm
  crm configure show | ringwright cib load -")]
    Load {
        /// Text file, or `-` for standard input
        text: PathBuf,
        /// Delete everything except the nodes first
        #[arg(long)]
        replace: bool,
        /// Load it even if new resources don't match their agents' descriptions, or constraints
        /// name what doesn't exist
        #[arg(long)]
        force: bool,
        // The configuration to change, and whether to wait for the result.
        #[command(flatten)]
        target: Target,
    },
    /// Replace the configuration on all nodes, and print its version
    ///
    /// A configuration from Pacemaker can be used unchanged; its status section is ignored. On an
    /// error, its position is shown and nothing changes.
    #[command(after_help = "\
Examples:
  ringwright cib replace cib.xml
  ringwright cib replace --if-unchanged cib.xml      refused if it changed since `cib show`")]
    Replace {
        /// XML file, or `-` for standard input
        document: PathBuf,
        /// Only if the cluster's configuration still has the version in the XML
        #[arg(long)]
        if_unchanged: bool,
        /// Replace it even if new resources don't match their agents' descriptions, or constraints
        /// name what doesn't exist
        #[arg(long)]
        force: bool,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        of: Configuration,
    },
    /// Show what `cib replace` would change, or compare two files
    ///
    /// Ignores the status section, versions and the order of attributes. The exit status is 0 if
    /// there is no difference, otherwise 1.
    #[command(after_help = "\
Examples:
  ringwright cib diff cib.xml
  ringwright cib diff old.xml new.xml")]
    Diff {
        /// XML file, or `-` for standard input
        document: PathBuf,
        /// Second file: compare the first with this one instead of the cluster's configuration
        other: Option<PathBuf>,
        // Where the configuration is: in the running cluster, or in a file.
        #[command(flatten)]
        of: Configuration,
    },
}

impl Cib {
    pub(crate) fn run(self) -> Outcome {
        let mut out = anstream::stdout().lock();
        match self.command {
            Command::Show { crm, of, .. } if crm => write!(out, "{}", crm::write(&of.read()?))?,
            Command::Load {
                text,
                replace,
                force,
                target,
            } => {
                let files = ringwright_conf::term::read(&[text])?;
                let text = files.first().map(|it| String::from_utf8_lossy(&it.bytes));
                let text = text.unwrap_or_default();
                target.change(|cib| load(&text, cib, replace, force))?;
            }
            Command::Show {
                configuration, of, ..
            } => {
                let mut cib = of.read()?;
                if configuration {
                    cib.status = ringwright_scheduler::cib::Status::default();
                }
                write!(out, "{}", cib.to_xml())?;
            }
            Command::Replace {
                document,
                if_unchanged,
                force,
                of,
            } => {
                // `replace` only works on a running cluster, so refuse `-f FILE` before reading
                // anything.
                of.require_cluster()?;
                let (_, cib) = input::cib(&document)?;
                if !force {
                    check(&of.read()?, &cib)?;
                }
                let base = if_unchanged.then(|| version(&cib));
                let version = of.replace(cib, base)?;
                writeln!(out, "{version}")?;
            }
            Command::Diff {
                document,
                other,
                of,
            } => {
                let (name, first) = input::cib(&document)?;
                let (from, before, to, after) = match other {
                    Some(other) => {
                        let (other, second) = input::cib(&other)?;
                        (name, first, other, second)
                    }
                    None => ("the cluster".into(), of.read()?, name, first),
                };
                let diff = text::difference((&from, &before), (&to, &after));
                write!(out, "{diff}")?;
                return Ok(ExitCode::from(u8::from(!diff.is_empty())));
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Loads text in crmsh's syntax into `cib`. With `replace`, everything but the nodes and the status
/// is deleted first.
fn load(text: &str, cib: &mut Document, replace: bool, force: bool) -> EditResult {
    let before = cib.clone();
    if replace {
        *cib = Document {
            attrs: before.attrs.clone(),
            nodes: before.nodes.clone(),
            status: before.status.clone(),
            ..Document::default()
        };
    }
    crm::load(text, cib)?;
    if force {
        return Ok(());
    }
    check(&before, cib)
}

/// Fails if `after` has errors that `before` doesn't have. Old errors are tolerated, so that they
/// don't block other changes.
pub(super) fn check(before: &Document, after: &Document) -> EditResult {
    let errors = validate::new_errors(before, after).map_err(EditError::new)?;
    if errors.is_empty() {
        return Ok(());
    }
    let all = errors.join("\n");
    Err(EditError::new(format!(
        "{all}\nnothing was changed; --force does it anyway"
    )))
}

/// Returns `admin_epoch` and `epoch`.
pub(super) fn version(cib: &Document) -> (u64, u64) {
    let number = |name| {
        cib.attrs
            .get(name)
            .and_then(|n| n.parse().ok())
            .unwrap_or(0)
    };
    (number("admin_epoch"), number("epoch"))
}

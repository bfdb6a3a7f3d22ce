//! Imitates Pacemaker's `crm_mon` for agents that read the cluster's state. It prints the state
//! once, and only as XML.

use clap::Parser;

use super::{CommandError, CommandResult, configuration, status};
use crate::text::status_xml;

/// Options of `crm_mon`.
#[derive(Debug, Parser)]
#[command(
    about = "Prints the state of the cluster as XML",
    infer_long_args = true
)]
pub(super) struct Options {
    /// Print it once
    #[arg(short = '1', long)]
    one_shot: bool,
    /// Accepted: resources that don't run are always included
    #[arg(short = 'r', long)]
    inactive: bool,
    /// Only `xml` is supported
    #[arg(long, value_name = "FORMAT")]
    output_as: Option<String>,
    /// As `--output-as=xml`
    #[arg(short = 'X', long)]
    as_xml: bool,
}

impl Options {
    pub(super) fn run(self) -> CommandResult {
        if !self.as_xml && self.output_as.as_deref() != Some("xml") {
            let why = "only --output-as=xml is supported; `ringwright status` prints text";
            return Err(CommandError(status::USAGE, why.to_owned()));
        }
        Ok(status_xml(&configuration().read()?)?)
    }
}

//! `ringwright resource defaults` and `ringwright resource op defaults`: show and change the
//! default values of resources' meta attributes, and of operations' attributes.

use std::io::Write;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::defaults::{DefaultsKind, change};

use super::validate::warn_of_unknown;
use crate::configuration::Configuration;
use crate::text;

#[derive(Debug, Args)]
pub(super) struct Defaults {
    /// NAME=VALUE... to set, where NAME= removes a default; `set create [id=ID] [score=SCORE] meta
    /// NAME=VALUE... [rule EXPRESSION]`, `set update ID meta NAME=VALUE...`, `set delete ID...`;
    /// without any words, the defaults are shown
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Accepted for compatibility with pcs: ids are always shown
    #[arg(long)]
    full: bool,
    /// Accepted for compatibility with pcs: expired sets are always shown
    #[arg(long)]
    all: bool,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl Defaults {
    pub(super) fn run(&self, of: DefaultsKind) -> Result<(), Failure> {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        if let [] | ["config" | "show"] = words[..] {
            let mut cib = self.configuration.read()?;
            let shown = text::defaults(of.sets(&mut cib));
            write!(anstream::stdout().lock(), "{shown}")?;
            return Ok(());
        }
        let given = self.configuration.change(|cib| change(cib, of, &words))?;
        if of == DefaultsKind::Resources {
            warn_of_unknown(&given);
        }
        Ok(())
    }
}

//! `ringwright config`: prints the whole resource configuration as text, in the sections that
//! `pcs config` has.

use std::io::Write;
use std::process::ExitCode;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::{fencing, property};

use super::Outcome;
use crate::configuration::Configuration;
use crate::text;

/// Show the whole configuration, like `pcs config`
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  ringwright config")]
pub(crate) struct Config {
    /// The word `show`, accepted for compatibility with pcs
    #[arg(hide = true)]
    show: Option<String>,
    // Where the configuration is: in the running cluster, or in a file.
    #[command(flatten)]
    configuration: Configuration,
}

impl Config {
    pub(crate) fn run(self) -> Outcome {
        if let Some(word) = self.show.filter(|word| word != "show") {
            return Err(Failure::new(format!(
                "`{word}`: expected nothing, or `show`"
            )));
        }
        let cib = self.configuration.read()?;
        let nodes = cib.nodes.iter().filter_map(|node| node.attrs.get("uname"));
        let nodes: Vec<&str> = nodes.collect();
        let definitions = |devices| text::definitions(&cib, &[], devices).map_err(Failure::new);
        let levels = fencing::levels(&cib).into_iter();
        let options = property::list(&cib).into_iter();
        let options = options.map(|(name, value)| format!("{name}: {value}"));
        let mut out = anstream::stdout().lock();
        for (title, body) in [
            ("Nodes", format!("{}\n", nodes.join(" "))),
            ("Resources", definitions(false)?),
            ("Stonith Devices", definitions(true)?),
            ("Fencing Levels", lines(levels)),
            ("Constraints", text::constraints(&cib, false)),
            ("Resource Defaults", text::defaults(&cib.rsc_defaults)),
            ("Operation Defaults", text::defaults(&cib.op_defaults)),
            ("Cluster Properties", lines(options)),
        ] {
            writeln!(out, "{title}:")?;
            for line in body.lines() {
                writeln!(out, "  {line}")?;
            }
            writeln!(out)?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn lines(lines: impl Iterator<Item = String>) -> String {
    lines.map(|line| line + "\n").collect()
}

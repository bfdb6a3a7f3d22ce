//! `ringwright check`: the options of the command that checks corosync.conf or the files of k3s.
//! The checks are in `crate::check`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use ringwright_conf::Severity;
use ringwright_conf::lint::{CorosyncVersion, RULES, Rule, rule};

use super::Outcome;
use crate::check;

/// Check corosync.conf for errors that prevent a cluster from starting or split it
///
/// Specify one file, or the files of all nodes to check that they agree. A directory stands for the
/// *.conf files in it and the corosync.conf files one level below. Each finding is printed on one
/// line with its place, the problem and the remedy; errors come first. With -v, the source lines
/// are drawn, with an explanation and the affected versions of corosync, and the ports and timers
/// that follow from the files are shown. If there is an `authkey` in the same directory as a file,
/// it is compared with the others'. The check doesn't resolve names or access any machine, except
/// this one with --local.
///
/// --fix corrects findings that have only one sensible remedy; `ringwright check --list` marks
/// their rules. It shows a diff first and asks before it writes; without a terminal, it needs
/// --yes. The rest of the file is unchanged, and files are replaced atomically.
#[derive(Debug, Args)]
#[command(after_help = "\
Exit statuses:
  0  no finding at or above the level of --deny
  1  there are such findings, or --fix --dry-run would change something, or the command line is invalid
  2  a file cannot be read or written, or a fix was not confirmed

Examples:
  ringwright check /etc/corosync/corosync.conf
  ringwright check -v /etc/corosync/corosync.conf            with the affected lines and explanations
  ringwright check --local /etc/corosync/corosync.conf       also checks this machine's entry
  ringwright check master1.conf master2.conf master3.conf    also checks that they agree
  ringwright check master1/ master2/ master3/                copies of /etc/corosync: also compares the keys
  ringwright check --corosync 2.4.3 corosync.conf            as that version reads it
  ringwright check --corosync 3.2 corosync.conf              options that releases after 3.1.10 refuse
  ringwright check --fix corosync.conf
  ringwright check --deny warnings --allow udpu,unencrypted conf/
  ringwright check --sarif corosync.conf > corosync.sarif
  ringwright check --explain two-node
  ringwright check --k3s --floating 192.168.56.56 master1.yaml master2.yaml master3.yaml")]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a command-line option"
)]
pub(crate) struct Check {
    /// Files or directories, or `-` for standard input
    #[arg(value_name = "FILE", required_unless_present_any = ["explain", "list"])]
    files: Vec<PathBuf>,
    /// The files belong to this machine: check its name, its addresses and the names in the
    /// nodelist
    #[arg(long)]
    local: bool,
    /// The corosync version that the files are for, such as 2.4.3: use its defaults and report its
    /// known problems
    #[arg(long, value_name = "VERSION")]
    corosync: Option<CorosyncVersion>,
    /// Draw the source lines and explain each finding
    #[arg(short, long, conflicts_with_all = ["json", "sarif"])]
    verbose: bool,
    /// Print one JSON object per finding and line; the last one is {"summary": …}
    #[arg(long, conflicts_with_all = ["sarif", "fix"])]
    json: bool,
    /// Print a SARIF 2.1.0 log for code scanning
    #[arg(long, conflicts_with = "fix")]
    sarif: bool,
    /// Correct what can be corrected safely, after showing a diff
    #[arg(long)]
    fix: bool,
    /// With --fix: show the diff, but write nothing
    #[arg(long, requires = "fix", conflicts_with = "yes")]
    dry_run: bool,
    /// With --fix: don't ask for confirmation
    #[arg(long, requires = "fix")]
    yes: bool,
    /// Exit with status 1 for findings of at least this severity
    #[arg(long, value_name = "LEVEL", default_value = "error")]
    deny: Level,
    /// Skip these rules
    #[arg(long, value_name = "RULE", value_delimiter = ',', value_parser = rule_name_parser(), hide_possible_values = true)]
    allow: Vec<String>,
    /// The files are the `config.yaml` or `k3s.service` of all k3s servers: find errors that
    /// prevent one from joining
    #[arg(long, conflicts_with_all = ["fix", "json", "sarif", "local", "corosync", "verbose"])]
    k3s: bool,
    /// With --k3s: the floating address in front of the servers
    #[arg(long, value_name = "ADDRESS", requires = "k3s")]
    floating: Option<String>,
    /// Describe a rule
    #[arg(long, value_name = "RULE", value_parser = rule_name_parser(), hide_possible_values = true, exclusive = true)]
    explain: Option<String>,
    /// List all rules
    #[arg(long, exclusive = true)]
    list: bool,
}

// The values of `--deny`. They have no doc comments, which would make `--help` list them one by
// one.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Level {
    #[value(alias = "errors")]
    Error,
    #[value(alias = "warnings")]
    Warning,
    #[value(alias = "infos")]
    Info,
}

/// Returns a parser that accepts the name of any rule.
fn rule_name_parser() -> PossibleValuesParser {
    let rules = RULES.iter().copied().flatten();
    PossibleValuesParser::new(rules.map(|rule: &Rule| rule.name))
}

impl Check {
    pub(crate) fn run(self) -> Outcome {
        if let Some(rule) = self.explain.as_deref().and_then(rule) {
            check::explain(rule)?;
            return Ok(ExitCode::SUCCESS);
        }
        if self.list {
            check::list()?;
            return Ok(ExitCode::SUCCESS);
        }
        if self.k3s {
            return check::k3s(&self.files, self.floating.as_deref());
        }
        let options = check::Options {
            local: self.local,
            allow: self.allow,
            version: self.corosync,
            verbose: self.verbose,
            deny: match self.deny {
                Level::Error => Severity::Error,
                Level::Warning => Severity::Warning,
                Level::Info => Severity::Info,
            },
        };
        let files = ringwright_conf::term::read(&self.files)?;
        match (self.json, self.sarif) {
            _ if self.fix => check::fix(&options, files, self.dry_run, self.yes),
            (true, _) => check::report(&options, &files, check::json),
            (_, true) => check::report(&options, &files, check::sarif),
            _ => check::report(&options, &files, check::text),
        }
    }
}

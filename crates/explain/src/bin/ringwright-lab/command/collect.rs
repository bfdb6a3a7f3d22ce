//! The options and help text of `ringwright collect`. The crate `ringwright-explain` does the work.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_explain::collect::{Options, archive_name, collect};

use super::Outcome;

/// Gather logs, configuration and network state from all nodes into one archive, for `explain` or a
/// bug report
///
/// Run it as root on any node of a corosync or ringwright cluster, best while the fault lasts. It
/// reaches the other nodes of the nodelist through your own `ssh`, which must log in without a
/// question, and needs nothing installed there. Nodes that it can't reach are reported.
///
/// It changes nothing on the nodes, and sends a few pings between them. The archive has no key
/// files and no parameters of resources. The configured passwords, and values that are named like
/// passwords, are removed from the rest. Other secrets in a log can't be recognised, so read the
/// files before you share them. They have host names and addresses.
#[derive(Debug, Args)]
#[command(after_help = "\
Exit statuses:
  0  the archive was written, even if some nodes weren't reached
  1  the command line is wrong
  2  corosync.conf can't be read, no node was reached, or the archive can't be written

Examples:
  ringwright collect
  ringwright collect --ssh 'ssh -l admin -p 2222' --sudo
  ringwright collect -o shop.tar.gz n1.example.org n2.example.org")]
pub(crate) struct Collect {
    /// Collect from these hosts through ssh [default: this node, and the others in its nodelist]
    #[arg(value_name = "[USER@]HOST")]
    hosts: Vec<String>,
    /// The archive to write, which must not exist [default: ringwright-DATE-TIME.tar.gz]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// The path of corosync.conf on all nodes
    #[arg(short, long, value_name = "FILE", default_value_os_t = Options::default().config)]
    config: PathBuf,
    /// The command that reaches another node, with its options separated by spaces
    #[arg(long, value_name = "COMMAND", default_value = "ssh")]
    ssh: String,
    /// Run the commands on all nodes under sudo, which must not ask for a password
    #[arg(long)]
    sudo: bool,
    /// The time limit for each command and each connection
    #[arg(long, value_name = "SECONDS", default_value_t = Options::default().limit.as_secs(), value_parser = clap::value_parser!(u64).range(1..=3600))]
    timeout: u64,
    /// How many days of the journal to read
    #[arg(long, value_name = "N", default_value_t = Options::default().days, value_parser = clap::value_parser!(u32).range(1..=3650))]
    days: u32,
}

impl Collect {
    pub(crate) fn run(self) -> Outcome {
        let options = Options {
            config: self.config,
            hosts: self.hosts,
            ssh: self.ssh.split_whitespace().map(str::to_owned).collect(),
            sudo: self.sudo,
            limit: Duration::from_secs(self.timeout),
            days: self.days,
        };
        if options.ssh.is_empty() {
            return Err(Failure::new(
                "--ssh needs a command, such as `ssh -l admin`",
            ));
        }
        let path = self.output.unwrap_or_else(|| archive_name().into());
        collect(&options, &path)?;
        anstream::eprintln!("To find the cause: ringwright explain {}", path.display());
        Ok(ExitCode::SUCCESS)
    }
}

//! The subcommands of `ringwright`, one in each file, and the top-level `--help`.
//!
//! Each file has the clap definition of its command, whose doc comments are the help text, and the
//! code that runs it.

mod admin;
mod alert;
mod check;
mod cib;
mod cluster;
mod cmap;
mod completions;
mod config;
mod constraint;
mod cpg;
mod defaults;
mod destination;
mod disable;
pub(crate) mod equivalents;
mod events;
mod installed;
mod keygen;
mod lab;
mod links;
mod manual;
mod members;
mod metrics;
mod node;
pub(crate) mod pcs_order;
mod place;
mod poller;
mod property;
mod quorum;
mod reload;
mod resource;
mod restart;
mod status;
pub(crate) mod stonith;
mod structure;
mod tag;
mod utilization;
mod validate;

use std::fmt::Write as _;

use clap::{Parser, Subcommand};
use ringwright_conf::term::Outcome;

/// The sections of `--help`: each heading, and the names of its commands.
const GROUPS: [(&str, &str); 6] = [
    (
        "Run and watch a cluster",
        "node status members links quorum cmap reload cpg events metrics keygen",
    ),
    (
        "Configure resources",
        "resource stonith constraint property tag alert cib cluster config",
    ),
    ("Operate a program that embeds ringwright", "admin"),
    ("Find out why", "explain collect check place decode replay"),
    ("Try and measure", "sim bench"),
    ("Install", "completions manual"),
];

/// Returns the layout of `--help`, as clap has only one list of commands.
fn help_template() -> String {
    let (all, bold) = (
        Command::augment_subcommands(clap::Command::default()),
        anstyle::Style::new().bold(),
    );
    let (heading, width) = (
        bold.underline(),
        ringwright_conf::term::width(140).saturating_sub(15),
    );
    let mut text = String::from("{about}\n\n{usage-heading} {usage}\n");
    for (title, names) in GROUPS {
        let _ = writeln!(text, "\n{heading}{title}:{heading:#}");
        for name in names.split(' ') {
            let about = all
                .find_subcommand(name)
                .and_then(clap::Command::get_about)
                .expect("a command with a description");
            let about = ringwright_conf::term::wrapped(&about.to_string(), width)
                .replace('\n', "\n               ");
            let _ = writeln!(text, "  {bold}{name:<13}{bold:#}{about}");
        }
    }
    format!("{text}\n{heading}Options:{heading:#}\n{{options}}{{after-help}}")
}

/// The command line.
#[derive(Debug, Parser)]
#[command(
    name = "ringwright",
    version,
    about = "A cluster node that is wire compatible with corosync 3.1, and runs resources like Pacemaker",
    arg_required_else_help = true,
    disable_help_subcommand = true,
    help_template = help_template(),
    after_help = "\
Examples:
  ringwright node -c /etc/corosync/corosync.conf
  ringwright resource create ClusterIP IPaddr2 ip=192.168.56.56 cidr_netmask=24
  ringwright status
  ringwright quorum
  ringwright cmap runtime.members
  ringwright decode boot3.pcap
  ringwright replay node.journal
  ringwright sim run master1
  ringwright bench convergence --conf corosync.conf
  ringwright explain n1.log n2.log corosync.conf
  ringwright place --node-down node1 cluster.xml"
)]
pub(crate) struct Cli {
    // The subcommand.
    #[command(subcommand)]
    pub(crate) command: Command,
}

// The variants without a doc comment take their help text from the doc comment of the type that
// they contain.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Admin(admin::Admin),
    Node(node::Node),
    Status(status::Status),
    Members(members::Members),
    Links(links::Links),
    Quorum(quorum::Quorum),
    Cmap(cmap::Cmap),
    Reload(reload::Reload),
    Cpg(cpg::Cpg),
    Resource(resource::Resource),
    Stonith(stonith::Stonith),
    Constraint(constraint::Constraint),
    Property(property::Property),
    Tag(tag::Tag),
    Alert(alert::Alert),
    Cib(cib::Cib),
    Cluster(cluster::ClusterCommand),
    Config(config::Config),
    Events(events::Events),
    Metrics(metrics::Metrics),
    /// Gather logs, configuration and network state from all nodes into one archive, for `explain`
    /// or a bug report
    #[command(disable_help_flag = true)]
    Collect(lab::LabArgs),
    Check(check::Check),
    Keygen(keygen::Keygen),
    Place(place::Place),
    /// Explain why a cluster splits or stops, from its logs, the output of its tools, or its
    /// corosync.conf
    #[command(disable_help_flag = true)]
    Explain(lab::LabArgs),
    /// Simulate clusters of corosync and ringwright under faults: scenarios, scripts, and sweeps
    /// over many seeds
    #[command(disable_help_flag = true)]
    Sim(lab::LabArgs),
    /// Decode a captured ring: print every Totem datagram of a capture, and a summary
    #[command(disable_help_flag = true)]
    Decode(lab::LabArgs),
    /// Replay a node's journal and show what happened
    #[command(disable_help_flag = true)]
    Replay(lab::LabArgs),
    /// Measure how fast rings form and change, compared with corosync
    #[command(disable_help_flag = true)]
    Bench(lab::LabArgs),
    Completions(completions::Completions),
    Manual(manual::Manual),
}

impl Command {
    pub(crate) fn run(self) -> Outcome {
        match self {
            Self::Admin(command) => command.run(),
            Self::Node(command) => command.run(),
            Self::Status(command) => command.run(),
            Self::Members(command) => command.run(),
            Self::Links(command) => command.run(),
            Self::Quorum(command) => command.run(),
            Self::Cmap(command) => command.run(),
            Self::Reload(command) => command.run(),
            Self::Cpg(command) => command.run(),
            Self::Resource(command) => command.run(),
            Self::Stonith(command) => command.run(),
            Self::Constraint(command) => command.run(),
            Self::Property(command) => command.run(),
            Self::Tag(command) => command.run(),
            Self::Alert(command) => command.run(),
            Self::Cib(command) => command.run(),
            Self::Cluster(command) => command.run(),
            Self::Config(command) => command.run(),
            Self::Events(command) => command.run(),
            Self::Metrics(command) => command.run(),
            Self::Collect(words) => words.run("collect"),
            Self::Check(command) => command.run(),
            Self::Keygen(command) => command.run(),
            Self::Place(command) => command.run(),
            Self::Explain(words) => words.run("explain"),
            Self::Sim(words) => words.run("sim"),
            Self::Decode(words) => words.run("decode"),
            Self::Replay(words) => words.run("replay"),
            Self::Bench(words) => words.run("bench"),
            Self::Completions(command) => command.run(),
            Self::Manual(command) => command.run(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_help_lists_every_command_once() {
        let (command, mut listed) = (
            Cli::command(),
            GROUPS
                .iter()
                .flat_map(|it| it.1.split(' '))
                .collect::<Vec<_>>(),
        );
        let mut all: Vec<_> = command
            .get_subcommands()
            .map(clap::Command::get_name)
            .collect();
        all.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, all);
    }
}

//! `measure scale`: measures the cost of a membership change, an idle ring and a single message as
//! a cluster grows.
//!
//! It runs real daemons of ringwright and corosync on the hosts of `site`, and counts time and
//! packets.

use std::process::ExitCode;

use clap::Args;
use ringwright_conf::term::{Failure, Outcome};

use super::figures::{Figures, Files, Unit};
use super::site::{Bench, Site, now};
use crate::daemons::Program;

/// The time limit for one change of the ring, in seconds.
const LIMIT: f64 = 120.0;
/// The seconds over which an idle ring is measured, and by default a ring with five messages a
/// second.
const SECONDS: u32 = 10;
/// The mean pause between two of these messages.
const PAUSE_MS: u32 = 200;

/// Measure what large rings of real daemons cost, with ringwright and, if installed, corosync in
/// turn
///
/// Requires root, a C compiler and the headers of libcpg and libquorum. Creates hosts in network
/// namespaces, whose daemons use encrypted knet, corosync's default timers, and no real-time
/// priority; ringwright detects failures fast. All nodes start, idle, and carry five messages a
/// second of one sender. Then one is killed, returns, and is cut off.
///
/// A time ends when the last member has synchronised its services on the new ring. Packets are
/// those of all hosts, of any protocol, until a second later.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  measure scale
  measure scale --nodes 128 --steady 600
  measure scale --nodes 32 --corosync-max 0 --rolling")]
pub(crate) struct Scale {
    /// Numbers of nodes, 3 to 250
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "4,8,16,32", value_parser = clap::value_parser!(u32).range(3..=250))]
    nodes: Vec<u32>,
    /// The most nodes for corosync, which needs a minute for each fault among 32
    #[arg(long, value_name = "N", default_value = "32")]
    corosync_max: u32,
    /// Seconds with five messages a second, in which new rings are counted; at least 1
    #[arg(long, value_name = "SECONDS", default_value_t = SECONDS, value_parser = clap::value_parser!(u32).range(1..))]
    steady: u32,
    /// Also restart all daemons in turn, while each node is in two groups that exchange state at
    /// every change, as in Proxmox VE
    #[arg(long)]
    rolling: bool,
    #[command(flatten)]
    files: Files,
}

impl Scale {
    pub(crate) fn run(self) -> Outcome {
        self.files.try_open()?;
        let has_corosync =
            |nodes: u32| nodes <= self.corosync_max && ringwright_testbed::is_installed("corosync");
        let steps = self
            .nodes
            .iter()
            .map(|&nodes| 1 + usize::from(has_corosync(nodes)));
        let bench = Bench::new(steps.sum())?;
        let mut figures = Figures::over("nodes");
        for &nodes in &self.nodes {
            let mut site = Site::new(&bench, nodes, 0)?;
            let programs = [Program::Ringwright, Program::Corosync];
            for &program in &programs[..=usize::from(has_corosync(nodes))] {
                let mut trial = Trial {
                    site: &mut site,
                    figures: &mut figures,
                    program,
                    nodes,
                };
                trial.run(&self)?;
                site.clear();
                bench.bar.inc(1);
            }
        }
        bench.bar.finish_and_clear();
        let subtitle =
            "encrypted knet, default timers, network namespaces of one machine; ringwright is fast";
        let titles = ("Large rings of real daemons", subtitle.into());
        figures.show(titles, &self.files)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The measurements of one program with one cluster size.
struct Trial<'a, 'b> {
    /// The hosts.
    site: &'a mut Site<'b>,
    /// Receives the results.
    figures: &'a mut Figures,
    /// The daemon that all hosts run.
    program: Program,
    /// The number of nodes.
    nodes: u32,
}

impl Trial<'_, '_> {
    fn add(&mut self, what: &str, unit: Unit, value: Option<f64>) {
        self.figures
            .add((what, unit), &self.program.to_string(), self.nodes, value);
    }

    fn announce(&self, step: &str) {
        let message = format!("{}, {} nodes: {step}", self.program, self.nodes);
        self.site.bench.announce(message);
    }

    fn run(&mut self, options: &Scale) -> Result<(), Failure> {
        let (all, victim, program) = (
            self.site.hosts.nodes(),
            self.site.middle_node(),
            self.program,
        );
        let others = self.site.without(victim);
        let start_all =
            |site: &mut Site<'_>| all.iter().try_for_each(|&node| site.start(node, program));
        if !self.change("cold start", &all, start_all)? {
            return Ok(());
        }
        self.idle()?;
        self.send_messages(options.steady)?;
        if options.rolling {
            self.restart_in_turn()?;
        }
        let kill = |site: &mut Site<'_>| {
            site.hosts.signal(victim, "KILL");
            site.hosts.wait(victim);
            Ok(())
        };
        if self.change("one killed", &others, kill)?
            && self.change("it returns", &all, |site| site.start(victim, program))?
        {
            self.settle()?;
            self.change("one cut off", &others, |site| {
                site.hosts.set_port(victim, false);
                Ok(())
            })?;
        }
        self.site.hosts.set_port(victim, true);
        Ok(())
    }

    /// Waits until the last change no longer affects the timeouts. Like any slow rotation of the
    /// token, it lengthens them for a while.
    fn settle(&self) -> Result<(), Failure> {
        self.site.bench.sleep(f64::from(self.nodes) / 4.0)
    }

    /// Measures a change after which `members` should form one ring. Returns true if they do.
    fn change(
        &mut self,
        name: &str,
        members: &[u32],
        cause: impl FnOnce(&mut Site<'_>) -> Result<(), Failure>,
    ) -> Result<bool, Failure> {
        self.announce(name);
        let (before, since) = (self.site.hosts.packets(), now());
        cause(self.site)?;
        let took = self.site.until_together("watch", members, since, LIMIT)?;
        self.site.bench.sleep(1.0)?;
        let packets = self.site.hosts.packets() - before;
        self.add(&format!("{name}: time"), Unit::Seconds, took);
        self.add(
            &format!("{name}: packets"),
            Unit::Packets,
            took.map(|_| packets),
        );
        if members.len() < self.nodes as usize {
            let rings = self.site.rings_since(members, since);
            self.add(&format!("{name}: new rings"), Unit::Count, Some(rings));
        }
        Ok(took.is_some())
    }

    fn idle(&mut self) -> Result<(), Failure> {
        self.announce("idle");
        self.settle()?;
        let (before, since) = (self.site.hosts.packets(), now());
        self.site.bench.sleep(SECONDS.into())?;
        let rate = (self.site.hosts.packets() - before) / (now() - since) / f64::from(self.nodes);
        self.add(
            "idle: packets a second of a node",
            Unit::Packets,
            Some(rate),
        );
        Ok(())
    }

    /// Sends five messages a second, and records the time and packets of each, and the new rings
    /// meanwhile.
    fn send_messages(&mut self, seconds: u32) -> Result<(), Failure> {
        self.announce("five messages a second");
        let since = now();
        let send_messages = self.site.send_messages(&[1], seconds, PAUSE_MS)?;
        self.add(
            "a lone message: packets",
            Unit::Packets,
            send_messages.as_ref().map(|it| it.packets),
        );
        self.add(
            "a lone message: time",
            Unit::Seconds,
            send_messages.map(|it| it.seconds),
        );
        let rings = self.site.rings_since(&self.site.hosts.nodes(), since);
        self.add(
            &format!("{seconds} s of those: new rings"),
            Unit::Count,
            Some(rings),
        );
        Ok(())
    }

    fn restart_in_turn(&mut self) -> Result<(), Failure> {
        self.announce("rolling restart");
        let (all, since) = (self.site.hosts.nodes(), now());
        for &node in &all {
            self.site.watch(node, "exchange")?;
        }
        let mut is_together = self
            .site
            .until_together("exchange", &all, since, LIMIT)?
            .is_some();
        let begun = now();
        for &node in &all {
            if !is_together {
                break;
            }
            let since = now();
            self.site.hosts.signal(node, "TERM");
            self.site.hosts.wait(node);
            self.site.start(node, self.program)?;
            self.site.watch(node, "exchange")?;
            is_together = self
                .site
                .until_together("exchange", &all, since, LIMIT)?
                .is_some();
        }
        let each = is_together.then(|| (now() - begun) / f64::from(self.nodes));
        self.add("a restart, until all have each state", Unit::Seconds, each);
        self.settle()
    }
}

//! [`Summary`], which says what a passing search has covered.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use ringwright_faults::FaultKind;

use super::run::Run;
use super::text::{counted, wrap};

/// What the seeds of a passing search have covered together. Its `Display` output has a few lines.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Summary {
    /// The number of seeds.
    pub seeds: usize,
    /// The number of seeds in which a cluster had quorum, and its replicas, if any, served.
    pub served: usize,
    /// The simulated time.
    pub time: Duration,
    /// The number of faults of each kind.
    pub faults: BTreeMap<FaultKind, usize>,
    /// How many of the faults were aimed at an event or at an owner.
    pub aimed: usize,
    /// How often a leadership, an item of an assignment or a resource moved to another host, after
    /// a seed's first fault. A resource only counts if its start has succeeded.
    pub failovers: usize,
    /// How often [`power_cycle`](crate::power_cycle) has switched a host off.
    pub power_cycles: usize,
    /// For each declared resource, the number of seeds in which it has started.
    pub resources: BTreeMap<String, usize>,
    /// The number of commands that the program's replicas have answered.
    pub commands: usize,
    /// For each name in `ringwright::simulation::reached` or `fault_point`, the number of seeds
    /// that have reached it.
    pub reached: BTreeMap<String, usize>,
    /// The number of seeds that were run twice.
    pub repeated: usize,
    /// The first difference between two runs of a seed, with its likely causes; `None` if all these
    /// seeds have repeated.
    pub difference: Option<String>,
}

impl Summary {
    pub(super) fn add(
        &mut self,
        Run {
            work, faults, time, ..
        }: &Run,
    ) {
        self.seeds += 1;
        self.served += usize::from(!work.nodes.is_empty() && work.lack().is_none());
        self.time += *time;
        self.failovers += work.failovers;
        self.power_cycles += work.power_cycles;
        self.commands += work.commands;
        for (name, resource) in &work.resources.declared {
            let has_started = resource.last_host.is_some();
            *self.resources.entry(name.clone()).or_default() += usize::from(has_started);
        }
        for fault in faults {
            *self.faults.entry(fault.kind).or_default() += 1;
            self.aimed += usize::from(fault.aim.is_some());
        }
        for name in &work.reached {
            *self.reached.entry(name.clone()).or_default() += 1;
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [seeds, faults, failovers, commands] = [
            (self.seeds, "seed"),
            (self.faults.values().sum(), "fault"),
            (self.failovers, "failover"),
            (self.commands, "command"),
        ]
        .map(|(count, noun)| counted(count, noun));
        let mut lines = vec![format!(
            "{seeds} passed: {} simulated s, {faults} ({} aimed), {failovers}, {commands}",
            self.time.as_secs(),
            self.aimed
        )];
        let kinds: Vec<_> = self
            .faults
            .iter()
            .map(|(kind, count)| format!("{kind:?}×{count}"))
            .collect();
        let [started, reached] = [&self.resources, &self.reached].map(|counts| {
            let show =
                |(name, count): (_, &usize)| format!("`{name}` in {}", counted(*count, "seed"));
            counts.iter().map(show).collect::<Vec<_>>()
        });
        for (title, list) in [
            ("faults", kinds),
            ("started", started),
            ("reached", reached),
        ]
        .iter()
        .filter(|(_, list)| !list.is_empty())
        {
            lines.push(format!("  {title}: {}", list.join(", ")));
        }
        if self.power_cycles > 0 {
            lines.push(format!("  fenced: {}", counted(self.power_cycles, "host")));
        }
        if self.served < self.seeds {
            lines.push(format!(
                "  no cluster served in {}",
                counted(self.seeds - self.served, "seed")
            ));
        }
        lines.push(match &self.difference {
            Some(text) => format!("warning: {text}"),
            None => format!(
                "  {} ran twice, with the same result",
                counted(self.repeated, "seed")
            ),
        });
        f.write_str(&wrap(&lines.join("\n")))
    }
}

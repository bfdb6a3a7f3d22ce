//! One round of `measure lab`: a cluster of one program boots, and then goes through each fault
//! once.
//!
//! The time of each step is taken from the traffic that the module `wire` observes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use ringwright_conf::term::Failure;
use ringwright_sims::Rng;
use ringwright_sims::convergence::Scenario;
use ringwright_totem::ring::timing::{Timing, TimingKeys};

use super::Program;
use super::wire::Wire;
use crate::daemons::{Daemons, Timers};

/// Minimum time without faults before the next one.
const QUIET: Duration = Duration::from_secs(1);
/// The time to wait for a ring, in addition to three times its token and consensus timeouts.
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// A cluster running one program, from its boot on.
pub(super) struct Round<'a> {
    /// The hosts and their daemons.
    hosts: &'a mut Daemons,
    /// Observes the rings on the bridge.
    wire: &'a mut Wire,
    /// The daemon that all hosts run.
    program: Program,
    /// The ring's timeouts.
    timing: Timing,
    /// Chooses the affected nodes and the delays.
    rng: Rng,
    /// Is set when the user presses Ctrl-C.
    stop: &'a AtomicBool,
}

impl<'a> Round<'a> {
    pub(super) fn new(
        hosts: &'a mut Daemons,
        wire: &'a mut Wire,
        program: Program,
        timers: Timers,
        rng: Rng,
        stop: &'a AtomicBool,
    ) -> Result<Self, Failure> {
        let keys = TimingKeys {
            token: Some(timers.token),
            token_coefficient: Some(timers.token_coefficient),
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, hosts.nodes().len()).map_err(Failure::new)?;
        Ok(Self {
            hosts,
            wire,
            program,
            timing,
            rng,
            stop,
        })
    }

    /// Runs every fault once. `report` gets the time that each took, or `None` if the ring did not
    /// form, which ends the round.
    pub(super) fn run(
        mut self,
        report: &mut dyn FnMut(Scenario, Option<Duration>),
    ) -> Result<(), Failure> {
        self.hosts.clear();
        self.wire.forget();
        // Clean up even after an error, so that nothing disturbs the next round.
        let ended = self.run_faults(report);
        self.hosts.clear();
        ended.map(|_| ())
    }

    /// Boots the cluster and applies the faults. Returns `None` if a ring did not form.
    fn run_faults(
        &mut self,
        report: &mut dyn FnMut(Scenario, Option<Duration>),
    ) -> Result<Option<()>, Failure> {
        let (all, program) = (self.hosts.nodes(), self.program);
        let mut step = |round: &mut Self, fault, members: &[u32], action: Action| {
            let took = round.measure(members, action)?;
            report(fault, took);
            Ok::<_, Failure>(took.map(|_| ()))
        };
        let boot = |hosts: &mut Daemons| all.iter().for_each(|&node| hosts.start(node, program));
        if step(self, Scenario::ColdStart, &all, &boot)?.is_none() {
            return Ok(None);
        }
        for (gone, back) in [
            (Scenario::Leave, Scenario::Join),
            (Scenario::Kill, Scenario::Join),
            (Scenario::Cut, Scenario::Heal),
        ] {
            let one = *self.rng.pick(&all);
            let rest: Vec<u32> = all.iter().copied().filter(|&node| node != one).collect();
            let go = |hosts: &mut Daemons| match gone {
                Scenario::Leave => hosts.signal(one, "TERM"),
                Scenario::Kill => hosts.signal(one, "KILL"),
                _ => hosts.set_port(one, false),
            };
            if step(self, gone, &rest, &go)?.is_none() {
                return Ok(None);
            }
            if gone == Scenario::Cut {
                // The isolated node needs time to form its own ring, too, which the bridge doesn't
                // see.
                self.wire.watch_for(self.timing.consensus() / 4);
            } else {
                self.hosts.wait(one);
            }
            let come = |hosts: &mut Daemons| match back {
                Scenario::Heal => hosts.set_port(one, true),
                _ => hosts.start(one, program),
            };
            if step(self, back, &all, &come)?.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(()))
    }

    /// Leaves the ring idle for a while, runs `action`, and waits for the ring of `members`.
    fn measure(&mut self, members: &[u32], action: Action) -> Result<Option<Duration>, Failure> {
        // The random delay makes the fault hit a different point in the token's rotation each time.
        let quiet = QUIET + self.rng.duration(2 * self.timing.hold());
        self.wire.watch_for(quiet);
        if let Some((node, words)) = self.hosts.first_exited() {
            let program = self.program;
            return Err(Failure::new(format!(
                "{program} exited on node {node}:\n{words}"
            )));
        }
        let from = SystemTime::now();
        action(self.hosts);
        let time_limit = 3 * (self.timing.token() + self.timing.consensus()) + TIME_LIMIT;
        let at = self
            .wire
            .wait_for_ring(members, from, from + time_limit, self.stop);
        if self.stop.load(Ordering::Relaxed) {
            return Err(Failure::with_status(
                130,
                "interrupted; nothing was written",
            ));
        }
        // The clock may have been set back in the meantime.
        Ok(at.map(|at| at.duration_since(from).unwrap_or_default()))
    }
}

/// An action on the hosts.
type Action<'a> = &'a dyn Fn(&mut Daemons);

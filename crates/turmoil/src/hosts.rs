//! [`SimHosts`], which adds hosts to a turmoil simulation on which a program can start ringwright
//! nodes unchanged.
//!
//! Each host gets a simulated operating system (the module `system`), a network stack (`tunnel`)
//! and its program (`process`).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ringwright_faults::Rng;
use tokio::task::spawn_local;
use turmoil::Sim;

use crate::disk::Disk;
use crate::pause::Pause;
use crate::process::{self, Program};
use crate::routes;
use crate::system::System;
use crate::{panics, power, recorder, tunnel};

/// The timing of [`SimHosts::pause`], which knows neither the pause's end nor the simulation's
/// steps.
pub(crate) const OPEN_PAUSE: Pause = Pause {
    length_max: Duration::from_secs(10),
    tick: Duration::from_millis(1),
};

/// The machines of a [`turmoil::Sim`](Sim) on which `Node::builder` works as in production.
///
/// ```
/// use ringwright_turmoil::SimHosts;
///
/// let mut sim = turmoil::Builder::new().rng_seed(7).build();
/// let hosts = SimHosts::new(7);
/// for me in 1..=3 {
///     hosts.add(&mut sim, &format!("n{me}"), move || async move {
///         let peers = (1..=3).map(|id| (id, format!("n{id}:7400")));
///         let node = ringwright::Node::builder(me).peers(peers).key([7; 32]).store("/var/lib/app").replication().start().await?;
///         node.campaign("indexer").await?.elected().await?;
///         std::future::pending().await
///     });
/// }
/// sim.partition("n1", "n2");
/// sim.crash("n3");
/// ```
///
/// The nodes' packets pass through turmoil's network on UDP port 4, so turmoil's partitions, holds,
/// latencies and losses apply to them. Their files are on each host's [`Disk`]. A crash is a power
/// failure: writes that aren't synced may be lost or torn.
#[derive(Clone, Debug)]
pub struct SimHosts(Rc<RefCell<Machines>>);

/// The state that clones of [`SimHosts`] share.
#[derive(Debug)]
struct Machines {
    /// The operating system of each host, by the host's name.
    systems: BTreeMap<String, System>,
    /// The largest clock error of hosts that are added from now on, in parts per million.
    clock_error: u32,
    /// True if the time of day jumps on the hosts that are added from now on.
    steps_clocks: bool,
    /// True if each boot prepares a second process of the program, for
    /// [`FaultKind::SecondProcess`](crate::FaultKind::SecondProcess).
    has_second_processes: bool,
    /// The source of each host's seed.
    rng: Rng,
}

/// Switches a machine off when its software ends, or turmoil drops it.
struct PowerGuard(System);

impl Drop for PowerGuard {
    fn drop(&mut self) {
        self.0.switch_off();
        recorder::with(|recorder| {
            let now = recorder.last_time();
            recorder.work.resources.end_process(now, &self.0.name);
        });
    }
}

impl SimHosts {
    /// Creates an empty set of machines. All their randomness comes from `seed`; turmoil's builder
    /// needs a seed too.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        panics::install_hook();
        routes::reset(seed);
        power::disconnect_all();
        Self(Rc::new(RefCell::new(Machines {
            systems: BTreeMap::new(),
            clock_error: 0,
            steps_clocks: false,
            has_second_processes: false,
            rng: Rng::new(seed),
        })))
    }

    /// Gives the machines that are added from now on clocks that are wrong by up to `most` parts
    /// per million. Default: 0. Leases tolerate up to 10,000.
    pub fn set_clock_error(&self, most: u32) {
        self.0.borrow_mut().clock_error = most;
    }

    /// Makes the time of day jump every 7 s, by up to a day in either direction, on the machines
    /// that are added from now on.
    pub(crate) fn step_clocks(&self) {
        self.0.borrow_mut().steps_clocks = true;
    }

    /// Adds a host; use this instead of [`Sim::host`]. If any of its tasks panics, [`Sim::step`]
    /// returns an error; with `--cfg tokio_unstable`, it panics too.
    pub fn add<'a, F: Future<Output = turmoil::Result> + 'static>(
        &self,
        sim: &mut Sim<'a>,
        name: &str,
        software: impl Fn() -> F + 'a,
    ) {
        self.add_boxed(sim, name, Rc::new(move || Box::pin(software())));
    }

    /// Does the work of [`Self::add`]. It isn't generic, so it is compiled with this crate's
    /// optimisation and not with the test's.
    pub(crate) fn add_boxed<'a>(
        &self,
        sim: &mut Sim<'a>,
        name: &str,
        software: Rc<dyn Fn() -> Program + 'a>,
    ) {
        let (mut machines, address) = (self.0.borrow_mut(), sim.lookup(name));
        let seed = machines.rng.bits();
        let mut system = System::new(Some(address), machines.clock_error, seed);
        (system.name, system.clock_steps) = (name.into(), machines.steps_clocks.then_some(seed));
        machines.systems.insert(name.to_owned(), system.clone());
        let has_second = machines.has_second_processes;
        drop(machines);
        sim.host(name, move || {
            let (power, installed, blocker) =
                (PowerGuard(system.clone()), system.install(), system.boot());
            let has_process = !system.conditions.borrow().is_idle;
            let [first, second] = [has_process, has_process && has_second]
                .map(|is_present| is_present.then(&*software));
            async move {
                let (power, _installed) = (power, installed);
                spawn_local(async move { blocker.run().await });
                tokio::select! {
                    biased;
                    failed = spawn_local(tunnel::serve(power.0.clone(), address)) => failed?,
                    ended = process::run(&power.0, first, second) => ended,
                }
            }
        });
    }

    pub(crate) fn prepare_second_processes(&self) {
        self.0.borrow_mut().has_second_processes = true;
    }

    pub(crate) fn system(&self, name: &str) -> System {
        let system = self.0.borrow().systems.get(name).cloned();
        system.unwrap_or_else(|| panic!("no host {name} was added"))
    }

    /// Stops a host's process, as SIGSTOP does. All its tasks stop, while its kernel still answers
    /// pings.
    ///
    /// In a pause of more than 10 s, the tasks from `tokio::spawn` run once every 10 s, and
    /// whenever another host wakes them. The pauses of a [`Search`](crate::Search) have no such
    /// limit.
    ///
    /// # Panics
    ///
    /// Panics if there is no such host.
    pub fn pause(&self, name: &str) {
        self.system(name).set_pause(Some(OPEN_PAUSE));
    }

    /// Ends a [pause](Self::pause).
    ///
    /// # Panics
    /// Panics if there is no such host.
    pub fn resume(&self, name: &str) {
        self.system(name).set_pause(None);
    }

    /// Kills a host's process, and starts it again at once. Unlike [`Sim::bounce`], this keeps the
    /// page cache: the new process reads what the old process hasn't synced, and a later power
    /// failure may still lose those writes.
    ///
    /// # Panics
    /// Panics if there is no such host.
    pub fn restart_process(&self, sim: &mut Sim<'_>, name: &str) {
        let system = self.system(name);
        system.set_keeps_power(true);
        sim.bounce(name);
        system.set_keeps_power(false);
    }

    /// Returns a host's disk.
    ///
    /// # Panics
    /// Panics if there is no such host.
    #[must_use]
    pub fn disk(&self, name: &str) -> Arc<Disk> {
        self.system(name).disk
    }
}

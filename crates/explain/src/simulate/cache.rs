//! A cache for the results of simulated schedules.
//!
//! Each class of fault is run again for every remedy, but a remedy leaves many schedules unchanged.
//! Their results come from here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use ringwright_step::script::Script;
use ringwright_step::setup::Setup;
use ringwright_totem::Instant;

use super::Fault;
use super::effect::RunEffect;

/// Only the results of seeds below this are cached, which bounds the memory.
const SEEDS_MAX: u64 = 1000;

/// The cache key among the schedules with the same configuration, class and seed: the parts that a
/// remedy may change.
#[derive(PartialEq, Eq)]
pub(crate) struct ScheduleKey {
    /// The commands.
    pub(crate) script: Script,
    /// The time at which the run ends.
    pub(crate) until: Instant,
    /// The nodes that should run at the end.
    pub(crate) expected_running: BTreeSet<u32>,
}

/// The result of a schedule.
#[derive(Clone)]
pub(crate) struct CachedResult {
    /// What the run did to the cluster.
    pub(crate) effect: RunEffect,
    /// The script in which a service manager restarts the daemons that failed, if any did.
    pub(crate) restarted: Option<Script>,
}

/// The results of one class of fault with one configuration, by seed.
#[derive(Default)]
pub(crate) struct ClassResults(Mutex<BTreeMap<u64, Vec<(ScheduleKey, CachedResult)>>>);

impl ClassResults {
    /// Returns the result of a schedule; calls `run` if it is new.
    pub(crate) fn get(
        &self,
        seed: u64,
        schedule: ScheduleKey,
        run: impl FnOnce() -> CachedResult,
    ) -> CachedResult {
        let lock = || self.0.lock().expect("no thread panics");
        let is_it = |(other, _): &&(ScheduleKey, CachedResult)| *other == schedule;
        if let Some((_, known)) = lock().get(&seed).and_then(|all| all.iter().find(is_it)) {
            return known.clone();
        }
        let known = run();
        if seed < SEEDS_MAX {
            lock()
                .entry(seed)
                .or_default()
                .push((schedule, known.clone()));
        }
        known
    }
}

/// The cached results for one question, by configuration and name of the class.
#[derive(Default)]
pub(crate) struct ResultCache(Vec<(Setup, &'static str, Arc<ClassResults>)>);

impl ResultCache {
    /// Returns the cache for a class of fault with one configuration, which is empty at first.
    pub(crate) fn results(&mut self, setup: &Setup, fault: &Fault) -> Arc<ClassResults> {
        let mut all = self.0.iter();
        if let Some((.., results)) =
            all.find(|(other, name, _)| *name == fault.name && other == setup)
        {
            return Arc::clone(results);
        }
        let results = Arc::default();
        self.0
            .push((setup.clone(), fault.name, Arc::clone(&results)));
        results
    }
}

#[cfg(test)]
mod tests {
    use ringwright_step::timeline::Outcome;

    use super::super::Counts;
    use super::*;

    #[test]
    fn only_an_equal_schedule_is_known() {
        let (results, mut runs) = (ClassResults::default(), 0);
        for (seed, until, wanted) in [(0, 1, 1), (0, 1, 1), (0, 2, 2), (1, 1, 3), (0, 2, 3)] {
            let schedule = ScheduleKey {
                script: Script::new(),
                until: Instant::from_nanos(until),
                expected_running: BTreeSet::new(),
            };
            results.get(seed, schedule, || {
                runs += 1;
                let (outcome, counts) = (Outcome::default(), Counts::default());
                CachedResult {
                    effect: RunEffect { outcome, counts },
                    restarted: None,
                }
            });
            assert_eq!(runs, wanted);
        }
    }
}

//! Reduces a failing run: fewer faults, a simpler environment, and shorter faults. A change only
//! stays if the failure stays the same.

use std::time::Duration;

use super::run::{Run, Runner};
use super::variant::{SIMPLIFICATIONS, Variant};

/// The simulated time that all attempts may take together.
const BUDGET: Duration = Duration::from_hours(1);
/// A fault that is this short isn't shortened further.
const SHORT: Duration = Duration::from_millis(20);

/// The state of the reduction.
struct Shrinker<'a> {
    runner: &'a Runner<'a>,
    /// The simplest run that has the failure.
    best: Run,
    /// The simulated time of the attempts so far.
    spent: Duration,
}

/// Returns the simplest run that was found with the failure of `run`.
pub(super) fn shrink(runner: &Runner<'_>, run: Run) -> Run {
    let mut shrinker = Shrinker {
        runner,
        best: run,
        spent: Duration::ZERO,
    };
    // Removing one fault may make another unnecessary that an earlier attempt still needed.
    while shrinker.remove_faults() {}
    for name in SIMPLIFICATIONS {
        let (mut variant, environment) = (shrinker.variant(), shrinker.best.environment);
        variant.simplifications.insert(name);
        if environment.simplified(&variant) != environment {
            shrinker.attempt(&variant);
        }
    }
    // A fault that was needed in the original environment may be unnecessary in the simpler one.
    if !shrinker.best.variant.simplifications.is_empty() {
        shrinker.remove_faults();
    }
    for fault in shrinker
        .best
        .faults
        .clone()
        .iter()
        .filter(|fault| fault.fixed_length(1).is_none())
    {
        shrinker.shorten(fault.number, fault.length());
    }
    shrinker.best
}

impl Shrinker<'_> {
    /// Returns the best run's variant, with a list of the faults that have begun.
    fn variant(&self) -> Variant {
        let Run {
            variant, faults, ..
        } = &self.best;
        let length = |number| *variant.faults.as_ref()?.get(&number)?;
        Variant {
            faults: Some(
                faults
                    .iter()
                    .map(|fault| (fault.number, length(fault.number)))
                    .collect(),
            ),
            ..variant.clone()
        }
    }

    /// Returns true if the variant has the same failure, and keeps it then.
    fn attempt(&mut self, variant: &Variant) -> bool {
        if self.spent >= BUDGET {
            return false;
        }
        let run = self.runner.run(self.best.seed, variant, false);
        self.spent += run.time;
        let is_same = run.fails_like(&self.best);
        if is_same {
            self.best = run;
        }
        is_same
    }

    /// Tries to do without each fault. Returns true if another round may remove more.
    fn remove_faults(&mut self) -> bool {
        let before = self.best.faults.clone();
        for fault in before.iter().rev() {
            let mut variant = self.variant();
            // An earlier removal may have kept this fault from beginning at all.
            if variant
                .faults
                .get_or_insert_default()
                .remove(&fault.number)
                .is_some()
            {
                self.attempt(&variant);
            }
        }
        self.best.faults.len() < before.len()
    }

    /// Finds a fault's shortest length to a factor of two, by bisecting on a logarithmic scale.
    fn shorten(&mut self, number: usize, mut enough: Duration) {
        let (mut next, mut too_short) = (SHORT, SHORT / 2);
        while enough > too_short * 2 {
            let mut variant = self.variant();
            // The fault no longer begins in the best run.
            let Some(length) = variant.faults.get_or_insert_default().get_mut(&number) else {
                return;
            };
            *length = Some(next);
            *(if self.attempt(&variant) {
                &mut enough
            } else {
                &mut too_short
            }) = next;
            let middle = (enough.as_millis() * too_short.as_millis()).isqrt();
            next = Duration::from_millis(middle.try_into().expect("faults are short"));
        }
    }
}

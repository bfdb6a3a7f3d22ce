//! Explains why a cluster split, by simulating its configuration under every class of fault.
//!
//! A [`Fault`] is a class of schedules with one cause, and a seed selects one schedule from it.
//! Each class is run with many seeds, and the classes are then ranked by how well they fit the
//! observed symptom. The criteria are, in order:
//!
//! 1. whether a capture or a journal supports the cause;
//! 2. whether the symptom occurs at all;
//! 3. whether it comes and goes with a fixed configuration, which is the usual reason to ask
//!    ([`Question::steady`] reverses this);
//! 4. with knet, how many public reports had this cause;
//! 5. whether the fault singles out the affected node;
//! 6. how ordinary the fault is;
//! 7. whether the node that is alone still runs;
//! 8. how often the symptom occurs.

pub(crate) mod builder;
mod cache;
pub(crate) mod conf;
mod effect;
pub(crate) mod fault;
mod pool;
pub(crate) mod remedy;
mod shrink;
mod summary;
mod symptom;
#[cfg(test)]
mod tests;

use std::time::Duration;

use ringwright_step::scenario::{Case, Run};
use ringwright_step::setup::Setup;
use ringwright_step::timeline::Outcome;
use ringwright_step::{Implementation, Settings};
use serde::Serialize;

use crate::cause::Cause;

pub(crate) use effect::Counts;
pub(crate) use fault::{Circumstance, Fault, Victim};
pub(crate) use remedy::{Remedy, TestedRemedy};
pub(crate) use ringwright_step::machines::File;
pub(crate) use summary::FaultSummary;
pub(crate) use symptom::Symptom;

use cache::ResultCache;
use pool::{Job, Progress};

/// A symptom counts as intermittent if it occurs in this many runs per thousand. With fewer it is
/// absent, with more it is permanent.
const VARIES: std::ops::RangeInclusive<u64> = 20..=980;

/// A permanent misconfiguration isn't simulated further once this many schedules have all had the
/// same effects.
const CERTAIN: u64 = 12;

/// What to simulate: a cluster, the symptom to explain, and how many schedules to run.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    /// All classes of fault, whether they can happen here or not.
    classes: Vec<&'static Fault>,
    /// The machines, all of one implementation.
    pub(crate) setup: Setup,
    /// The implementation that they run.
    pub(crate) implementation: Implementation,
    /// The daemons use knet.
    pub(crate) is_knet: bool,
    /// The token timeout that follows from the files.
    pub(crate) token: Duration,
    /// The observed symptom; `None` means that not all nodes are together.
    pub(crate) symptom: Option<Symptom>,
    /// The symptom always occurs, not just on some days.
    pub(crate) steady: bool,
    /// Causes that are supported by evidence.
    pub(crate) supported: Vec<&'static Cause>,
    /// Causes that are ruled out by evidence.
    pub(crate) ruled_out: Vec<&'static Cause>,
    /// The number of schedules for each class of fault, before it is divided by the cost of the
    /// class's cause.
    pub(crate) seeds: u64,
    /// Stop after twelve schedules of a permanent misconfiguration if they all have the same
    /// effects. Default false.
    pub(crate) stops_early: bool,
    /// The minimum number of schedules, over all classes, with which the combined remedies are
    /// proven.
    pub(crate) proof: u64,
}

/// The full result of the simulations, with examples and remedies.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The output of the tools without any fault.
    pub(crate) baseline: Outcome,
    /// The files alone cause the split: the nodes don't all get together even without a fault. In
    /// that case no fault is simulated, because its effects couldn't be distinguished from those of
    /// the files.
    pub(crate) by_itself: bool,
    /// Classes of fault that show the symptom, the best explanation first. This and the following
    /// fields are empty if `by_itself` is true.
    pub(crate) ranked: Vec<Ranked>,
    /// Classes that never show the symptom.
    pub(crate) unable: Vec<(&'static Fault, FaultSummary)>,
    /// All remedies for the configuration combined, over all classes that they don't eliminate.
    pub(crate) remedied: Remedied,
}

/// The classes of fault, by how well they explain the symptom.
#[derive(Debug)]
pub(crate) struct Ranking {
    /// The output of the tools without any fault.
    pub(crate) baseline: Outcome,
    /// The files alone cause the split; then both lists are empty.
    pub(crate) by_itself: bool,
    /// Classes that show the symptom, the best explanation first.
    pub(crate) able: Vec<(&'static Fault, FaultSummary)>,
    /// Classes that never show the symptom.
    pub(crate) unable: Vec<(&'static Fault, FaultSummary)>,
}

/// A class of fault that shows the symptom.
#[derive(Debug)]
pub(crate) struct Ranked {
    /// The class.
    pub(crate) fault: &'static Fault,
    /// The results of its schedules.
    pub(crate) summary: FaultSummary,
    /// True if the symptom comes and goes with one fixed configuration.
    pub(crate) varies: bool,
    /// True if the fault can only affect the node of the symptom.
    pub(crate) singles_out: bool,
    /// The shortest schedule that shows it.
    pub(crate) example: Case,
    /// The run of the example.
    pub(crate) run: Run,
    /// The remedies that helped, each with its measured effect.
    pub(crate) proofs: Vec<TestedRemedy>,
}

/// The effect of all remedies combined.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Remedied {
    /// The remedies.
    pub(crate) remedies: Vec<Remedy>,
    /// The results without the remedies.
    pub(crate) before: Counts,
    /// The results with the remedies.
    pub(crate) after: Counts,
}

impl Question {
    /// Creates a question about machines with the same implementation.
    ///
    /// # Panics
    /// Panics with fewer than two machines, which can't split.
    pub(crate) fn new(
        classes: Vec<&'static Fault>,
        setup: Setup,
        symptom: Option<Symptom>,
        seeds: u64,
    ) -> Self {
        assert!(setup.machines.len() >= 2, "one machine cannot split");
        let implementation = setup
            .machines
            .values()
            .next()
            .expect("a machine")
            .implementation;
        let token = Settings::from_setup(setup.clone(), 0).timing.token();
        Self {
            classes,
            is_knet: setup.is_knet(),
            setup,
            implementation,
            token,
            symptom,
            steady: false,
            supported: Vec::new(),
            ruled_out: Vec::new(),
            seeds,
            stops_early: false,
            proof: 0,
        }
    }

    /// Returns the symptom to look for in each run.
    pub(crate) fn target_symptom(&self) -> Symptom {
        self.symptom.unwrap_or(Symptom::Apart)
    }

    /// Returns true if any file sets `two_node`.
    pub(crate) fn has_two_node(&self) -> bool {
        let mut machines = self.setup.machines.values();
        machines.any(|machine| machine.config().quorum_options().two_node != 0)
    }

    /// Returns true if any file uses a quorum device.
    pub(crate) fn has_device(&self) -> bool {
        let mut machines = self.setup.machines.values();
        machines.any(|machine| machine.config().cmap.text("quorum.device.model").is_some())
    }

    /// Returns the output of the tools when all nodes start and nothing happens, and whether all
    /// are together then.
    pub(crate) fn without_fault(&self) -> (Outcome, bool) {
        let mut builder = builder::ScheduleBuilder::new(self, 0);
        builder.start_all();
        builder.run_until_settled();
        let (run, effect) = summary::evaluate(self, &builder.into_case());
        (run.outcome, effect.counts.apart == 0)
    }

    /// Returns the classes of fault that can happen to this cluster.
    pub(crate) fn faults(&self) -> impl Iterator<Item = &'static Fault> {
        self.classes
            .iter()
            .copied()
            .filter(|fault| (fault.applies)(self))
    }

    /// Returns the shortest schedule of a class with the same effect as this seed's, and its run.
    pub(crate) fn shortest(&self, fault: &Fault, seed: u64) -> (Case, Run) {
        let mut case = builder::draw(self, fault, seed);
        // Costly schedules are short already.
        if fault.cause.cost == 1 {
            case = shrink::shrink(self, case);
        }
        let (run, _) = summary::evaluate(self, &case);
        (case, run)
    }

    /// Returns the question for the same cluster with these remedies applied to its files and
    /// versions.
    fn with(&self, remedies: &[Remedy]) -> Self {
        let asked = remedies.iter().fold(self.clone(), |asked, remedy| {
            remedy.apply_to_question(&asked)
        });
        Self {
            steady: self.steady,
            proof: self.proof,
            ..asked
        }
    }
}

/// Ranks the causes, without details. `progress` is called from any thread with the number of
/// finished runs and the total known so far. Equal questions have equal answers.
pub(crate) fn rank(question: &Question, progress: &(dyn Fn(u64, u64) + Sync)) -> Ranking {
    ranking(
        question,
        &Progress::new(progress),
        &mut ResultCache::default(),
    )
}

fn ranking(question: &Question, progress: &Progress<'_>, cache: &mut ResultCache) -> Ranking {
    let (baseline, together) = question.without_fault();
    if !together {
        return Ranking {
            baseline,
            by_itself: true,
            able: Vec::new(),
            unable: Vec::new(),
        };
    }
    let faults: Vec<&'static Fault> = question.faults().collect();
    let summaries = summaries(question, &faults, progress, cache);
    let (mut able, unable): (Vec<_>, Vec<_>) = faults
        .into_iter()
        .zip(summaries)
        .partition(|(_, summary)| summary.counts.lasting + summary.counts.passing > 0);
    able.sort_by_key(|(fault, summary)| std::cmp::Reverse(fit(question, fault, summary)));
    Ranking {
        baseline,
        by_itself: false,
        able,
        unable,
    }
}

/// Runs the schedules of each class. With `stops_early`, a misconfiguration whose first schedules
/// all agree isn't run further.
fn summaries(
    question: &Question,
    faults: &[&'static Fault],
    progress: &Progress<'_>,
    cache: &mut ResultCache,
) -> Vec<FaultSummary> {
    let first = |&fault: &&'static Fault| {
        let job = Job::with(question, fault, &[]);
        let may_stop = question.stops_early && fault.circumstance == Circumstance::Standing;
        job.up_to(if may_stop { CERTAIN } else { u64::MAX })
    };
    let jobs: Vec<Job> = faults.iter().map(first).collect();
    let mut summaries = pool::run(&jobs, progress, cache);
    let rest = |(&fault, summary): (&&'static Fault, &FaultSummary)| {
        let job = Job::with(question, fault, &[]).skip_first(summary.counts.runs);
        job.up_to(if summary.counts.is_uniform() {
            0
        } else {
            u64::MAX
        })
    };
    let jobs: Vec<Job> = faults.iter().zip(&summaries).map(rest).collect();
    for (summary, more) in summaries.iter_mut().zip(pool::run(&jobs, progress, cache)) {
        summary.merge(more);
    }
    summaries
}

/// Answers a question in full: with the shortest schedule of each class, and all remedies, proven.
/// `progress` is called as by [`rank`].
pub(crate) fn explain(question: &Question, progress: &(dyn Fn(u64, u64) + Sync)) -> Answer {
    let (progress, mut cache) = (Progress::new(progress), ResultCache::default());
    let Ranking {
        baseline,
        by_itself,
        able,
        unable,
    } = ranking(question, &progress, &mut cache);
    if by_itself {
        return Answer {
            baseline,
            by_itself,
            ranked: Vec::new(),
            unable,
            remedied: Remedied::default(),
        };
    }
    let remedied = remedied(question, able.iter().chain(&unable), &progress, &mut cache);
    Answer {
        baseline,
        by_itself,
        ranked: detail(question, able, &progress, &mut cache),
        unable,
        remedied,
    }
}

/// Returns a rank that is higher the better the fault explains the symptom.
fn fit(question: &Question, fault: &Fault, summary: &FaultSummary) -> impl Ord + use<> {
    let share = permille(summary.counts.lasting, summary.counts.runs);
    let is_in_files = fault.cause.is_in_files && share > 0;
    let evidence = if is_in_files || question.supported.contains(&fault.cause) {
        2
    } else {
        u8::from(!question.ruled_out.contains(&fault.cause))
    };
    let is_ended =
        matches!(question.symptom, Some(Symptom::Alone(node)) if summary.ends_daemon(node));
    (
        evidence,
        share > 0,
        VARIES.contains(&share) != question.steady,
        if question.is_knet {
            fault.cause.reports
        } else {
            0
        },
        singles_out(question, fault),
        // A fault that ends the daemon explains a node that is alone less well, so it ranks as a
        // mishap even if it is ordinary.
        std::cmp::Reverse(match fault.circumstance {
            Circumstance::Ordinary if is_ended => Circumstance::Mishap,
            circumstance => circumstance,
        }),
        !is_ended,
        share,
        permille(summary.counts.passing, summary.counts.runs),
        std::cmp::Reverse(fault.cause.letter),
    )
}

fn permille(part: u64, whole: u64) -> u64 {
    part * 1000 / whole.max(1)
}

/// Returns true if the fault explains why the symptom always affects the same node.
fn singles_out(question: &Question, fault: &Fault) -> bool {
    match (fault.victim, question.symptom.and_then(Symptom::node)) {
        (Victim::Any, _) => false,
        (Victim::Fixed, _) | (Victim::First, None) => true,
        (Victim::First, Some(node)) => {
            let first = question.setup.machines.keys().next();
            first.is_some_and(|first| first.0 == node)
        }
    }
}

/// Adds to each ranked class its shortest schedule, and the remedies that prove to help against it.
fn detail(
    question: &Question,
    ranked: Vec<(&'static Fault, FaultSummary)>,
    progress: &Progress<'_>,
    cache: &mut ResultCache,
) -> Vec<Ranked> {
    let mut jobs = Vec::new();
    let mut remedies = Vec::new();
    let (newer, quorum_remedies) = (
        remedy::newer_versions(question),
        remedy::quorum_remedies(question),
    );
    for (place, (fault, summary)) in ranked.iter().enumerate() {
        let counts = &summary.counts;
        let quorum = quorum_remedies.iter().copied();
        let quorum = quorum.filter(|_| counts.split_brain + counts.no_quorum > 0);
        for remedy in (fault.remedies)(question, &newer).into_iter().chain(quorum) {
            jobs.push(Job::with(question, fault, &[remedy]).up_to(counts.runs));
            remedies.push((place, remedy));
        }
    }
    let summaries = pool::run(&jobs, progress, cache);
    let mut ranked: Vec<Ranked> = ranked
        .into_iter()
        .map(|(fault, summary)| ranked_of(question, fault, summary))
        .collect();
    for ((place, remedy), summary) in remedies.into_iter().zip(summaries) {
        let (before, after) = (ranked[place].summary.counts, summary.counts);
        let proof = TestedRemedy {
            remedy,
            before,
            after,
        };
        if proof.helps() {
            ranked[place].proofs.push(proof);
        }
    }
    ranked
}

fn ranked_of(question: &Question, fault: &'static Fault, summary: FaultSummary) -> Ranked {
    let seed = summary.lasting.or(summary.passing).unwrap_or(0);
    let (example, run) = question.shortest(fault, seed);
    let share = permille(summary.counts.lasting, summary.counts.runs);
    Ranked {
        fault,
        varies: VARIES.contains(&share),
        singles_out: singles_out(question, fault),
        summary,
        example,
        run,
        proofs: Vec::new(),
    }
}

/// Runs every class again with all preventive remedies. Faults with differing files are left out,
/// as the files are then the same.
fn remedied<'a>(
    question: &Question,
    summaries: impl Iterator<Item = &'a (&'static Fault, FaultSummary)>,
    progress: &Progress<'_>,
    cache: &mut ResultCache,
) -> Remedied {
    let beforehand = [Remedy::WaitForAddress, Remedy::RestartOnFailure];
    let remedies: Vec<Remedy> = remedy::quorum_remedies(question)
        .into_iter()
        .chain(beforehand)
        .collect();
    let summaries: Vec<_> = summaries
        .filter(|(fault, _)| !(fault.remedies)(question, &[]).contains(&Remedy::SameFiles))
        .collect();
    let mut before = Counts::default();
    for (_, summary) in &summaries {
        before.merge(&summary.counts);
    }
    // Each class has the same share of the schedules as before.
    let times = question.proof.div_ceil(before.runs.max(1)).max(1);
    let mut proven = question.clone();
    proven.seeds *= times;
    let job = |(fault, summary): &(&'static Fault, FaultSummary)| {
        Job::with(&proven, fault, &remedies).up_to(summary.counts.runs * times)
    };
    let jobs: Vec<Job> = summaries.into_iter().map(job).collect();
    let mut after = Counts::default();
    for summary in pool::run(&jobs, progress, cache) {
        after.merge(&summary.counts);
    }
    Remedied {
        remedies,
        before,
        after,
    }
}

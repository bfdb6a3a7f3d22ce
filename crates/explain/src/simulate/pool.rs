//! Runs schedules in parallel on all cores.
//!
//! The jobs are divided into chunks of seeds, whose results are merged in a fixed order. So the
//! results don't depend on the number of cores.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use rayon::prelude::*;

use super::cache::ResultCache;
use super::summary::{FaultSummary, count};
use super::{Fault, Question, Remedy};

/// The number of schedules that a thread takes at a time.
const CHUNK: u64 = 10;

/// A range of schedules of one class of fault, to be run with some remedies.
pub(crate) struct Job {
    /// The question, with the remedies' changes to files and versions already applied.
    question: Question,
    /// The class of fault.
    fault: &'static Fault,
    /// The remedies to apply to each schedule.
    remedies: Vec<Remedy>,
    /// The seeds to run.
    seeds: Range<u64>,
}

impl Job {
    pub(crate) fn with(question: &Question, fault: &'static Fault, remedies: &[Remedy]) -> Self {
        Self {
            question: question.with(remedies),
            fault,
            remedies: remedies.to_vec(),
            seeds: 0..question.seeds.div_ceil(fault.cause.cost),
        }
    }

    /// Leaves out the first `count` schedules.
    pub(crate) fn skip_first(mut self, count: u64) -> Self {
        self.seeds.start = count;
        self
    }

    /// Leaves out all but the first `count` schedules.
    pub(crate) fn up_to(mut self, count: u64) -> Self {
        self.seeds.end = self.seeds.end.min(count);
        self
    }
}

/// Reports the progress.
pub(crate) struct Progress<'a> {
    /// Is called with `done` and `total` after each chunk.
    callback: &'a (dyn Fn(u64, u64) + Sync),
    /// The number of schedules that have been run.
    done: AtomicU64,
    /// The number of schedules that have been queued so far.
    total: AtomicU64,
}

impl<'a> Progress<'a> {
    pub(crate) fn new(callback: &'a (dyn Fn(u64, u64) + Sync)) -> Self {
        let (done, total) = (AtomicU64::new(0), AtomicU64::new(0));
        Self {
            callback,
            done,
            total,
        }
    }
}

/// Runs jobs, and returns one account per job, in order.
pub(crate) fn run(
    jobs: &[Job],
    progress: &Progress<'_>,
    cache: &mut ResultCache,
) -> Vec<FaultSummary> {
    let results = jobs
        .iter()
        .map(|job| cache.results(&job.question.setup, job.fault));
    let results: Vec<_> = results.collect();
    let mut chunks = Vec::new();
    for (place, job) in jobs.iter().enumerate() {
        let mut from = job.seeds.start;
        while from < job.seeds.end {
            let to = (from + CHUNK).min(job.seeds.end);
            chunks.push((place, from..to));
            progress.total.fetch_add(to - from, Ordering::Relaxed);
            from = to;
        }
    }
    let parts = chunks
        .into_par_iter()
        .with_max_len(1)
        .map(|(place, seeds)| {
            let job = &jobs[place];
            let summary = count(
                &job.question,
                job.fault,
                &job.remedies,
                seeds,
                &results[place],
            );
            let ran = summary.counts.runs;
            let done = progress.done.fetch_add(ran, Ordering::Relaxed) + ran;
            (progress.callback)(done, progress.total.load(Ordering::Relaxed));
            (place, summary)
        });
    let mut summaries = vec![FaultSummary::default(); jobs.len()];
    for (place, summary) in parts.collect::<Vec<_>>() {
        summaries[place].merge(summary);
    }
    summaries
}

//! Runs schedules on all cores. The results don't depend on the number of cores.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

use super::account::{Account, count};
use super::memory::Memory;
use super::{Cause, Fault, Question, Remedy};

/// The number of schedules that a thread takes at a time.
const CHUNK: u64 = 10;

/// A lost message is requested thousands of times, so such a schedule takes as long as this many others.
const PACKET_SIZE_COST: u64 = 10;

/// All schedules of one class, with remedies.
pub(super) struct Job {
    question: Question,
    fault: &'static Fault,
    remedies: Vec<Remedy>,
    seeds: Range<u64>,
}

impl Job {
    pub(super) fn with(question: &Question, fault: &'static Fault, remedies: &[Remedy]) -> Self {
        let cost = if fault.cause == Cause::PacketSize {
            PACKET_SIZE_COST
        } else {
            1
        };
        Self {
            question: question.with(remedies),
            fault,
            remedies: remedies.to_vec(),
            seeds: 0..question.seeds.div_ceil(cost),
        }
    }

    /// Leaves out the first `count` schedules.
    pub(super) fn after(mut self, count: u64) -> Self {
        self.seeds.start = count;
        self
    }

    /// Leaves out all but the first `count` schedules.
    pub(super) fn up_to(mut self, count: u64) -> Self {
        self.seeds.end = self.seeds.end.min(count);
        self
    }
}

/// Reports the progress.
pub(super) struct Progress<'a> {
    callback: &'a (dyn Fn(u64, u64) + Sync),
    done: AtomicU64,
    total: AtomicU64,
}

impl<'a> Progress<'a> {
    pub(super) fn new(callback: &'a (dyn Fn(u64, u64) + Sync)) -> Self {
        let (done, total) = (AtomicU64::new(0), AtomicU64::new(0));
        Self {
            callback,
            done,
            total,
        }
    }
}

/// Runs jobs, and returns one account per job, in order.
pub(super) fn run(jobs: &[Job], progress: &Progress<'_>, memory: &mut Memory) -> Vec<Account> {
    let results = jobs
        .iter()
        .map(|job| memory.results(&job.question.setup, job.fault));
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
    let accounts: Vec<Mutex<Account>> = jobs.iter().map(|_| Mutex::default()).collect();
    let next = AtomicUsize::new(0);
    let work = || {
        while let Some((place, seeds)) = chunks.get(next.fetch_add(1, Ordering::Relaxed)) {
            let job = &jobs[*place];
            let account = count(
                &job.question,
                job.fault,
                &job.remedies,
                seeds.clone(),
                &results[*place],
            );
            let ran = account.counts.runs;
            accounts[*place]
                .lock()
                .expect("no thread panics")
                .merge(account);
            let done = progress.done.fetch_add(ran, Ordering::Relaxed) + ran;
            (progress.callback)(done, progress.total.load(Ordering::Relaxed));
        }
    };
    let threads = thread::available_parallelism().map_or(1, std::num::NonZero::get);
    thread::scope(|scope| {
        for _ in 1..threads {
            scope.spawn(work);
        }
        work();
    });
    accounts
        .iter()
        .map(|account| account.lock().expect("no thread panics").clone())
        .collect()
}

//! `ringwright sim sweep`: runs a range of seeds on all cores, and counts their outcomes.
//!
//! Threads take chunks of seeds from a shared counter, and their summaries are merged at the end.
//! The module `tally` shows the result.

use std::io::Write;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};

use indicatif::{ProgressBar, ProgressStyle};
use ringwright_conf::term::{Failure, Outcome};
use ringwright_run::bench::shard::Shard;
use ringwright_run::pages::{html, story};
use ringwright_sims::Timeline;
use ringwright_sims::sweep::{Summary, Tally};
use ringwright_sims::timeline::{Micros, Outcome as ClusterOutcome};
use tokio::sync::oneshot;

use super::tally::{FORMAT, OutputOptions, Part};
use super::{INTERRUPTED, Subject, run_seed};

/// Number of seeds that a thread takes at once.
const CHUNK: u64 = 16;

/// The sweep to run.
#[derive(Debug)]
pub(crate) struct Options {
    /// What to simulate.
    pub(crate) subject: Subject,
    /// The seeds of all parts together.
    pub(crate) seeds: Range<u64>,
    /// Time at which to count the results; determined by the subject if `None`.
    pub(crate) at: Option<Micros>,
    /// The part of these seeds to run.
    pub(crate) shard: Shard,
    /// Number of threads; one per core if `None`.
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Where the results go.
    pub(crate) output: OutputOptions,
}

/// State shared by the threads.
struct SharedProgress {
    /// What to simulate.
    subject: Subject,
    /// The virtual time at which outcomes are counted, in µs, if the user chose one.
    at: Option<Micros>,
    /// The first seed that no thread has taken yet.
    next: AtomicU64,
    /// The seed after the last.
    end: u64,
    /// Set to stop early.
    stop: AtomicBool,
    /// The progress bar.
    bar: ProgressBar,
}

/// Runs all seeds and shows the results.
pub(crate) fn sweep(options: &Options) -> Outcome {
    let shard = options.shard.resolve(|name| std::env::var(name).ok())?;
    let seeds = shard.seeds(&options.seeds);
    html::try_open(options.output.out.iter().chain(&options.output.html))?;
    let counted_at = match options.at {
        Some(at) => format!("at {}", story::seconds(at)),
        None => options.subject.counted_at(&options.seeds)?,
    };
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let jobs = options.jobs.map_or(cores, NonZeroUsize::get);
    let work = Arc::new(SharedProgress {
        subject: options.subject.clone(),
        at: options.at,
        next: AtomicU64::new(seeds.start),
        end: seeds.end,
        stop: AtomicBool::new(false),
        bar: bar(seeds.end - seeds.start),
    });
    let (summary, interrupted) = run(&work, jobs)?;
    work.bar.finish_and_clear();
    let part = Part {
        format: FORMAT,
        ringwright: env!("CARGO_PKG_VERSION").into(),
        subject: options.subject.clone(),
        seeds: options.seeds.clone(),
        counted_at,
        shard,
        summary,
    };
    if !interrupted {
        return part.show(&options.output);
    }
    part.print(&mut anstream::stdout().lock())?;
    let (done, all) = (part.summary.runs, seeds.end - seeds.start);
    let mut err = anstream::stderr().lock();
    writeln!(
        err,
        "ringwright: interrupted after {done} of {all} seeds; nothing was written"
    )?;
    Ok(ExitCode::from(INTERRUPTED))
}

fn bar(length: u64) -> ProgressBar {
    let style = ProgressStyle::with_template(
        "{bar:40} {human_pos}/{human_len} seeds  {per_sec}  {eta} left  {msg}",
    );
    let bar = ProgressBar::new(length);
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// Runs all threads until they finish or Ctrl-C is pressed; also returns true if it was pressed.
fn run(work: &Arc<SharedProgress>, jobs: usize) -> Result<(Summary, bool), Failure> {
    // A panic in a simulated node is counted as a result with its message, so it must not be
    // printed as well.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let (all_done, done) = oneshot::channel();
    let threads: Vec<JoinHandle<_>> = (0..jobs)
        .map(|_| {
            let work = Arc::clone(work);
            thread::spawn(move || run_worker(&work))
        })
        .collect();
    let collector = thread::spawn(move || {
        let mut summary = Summary::default();
        for thread in threads {
            match thread.join() {
                Ok(Ok(part)) => summary.merge(part),
                Ok(Err(failure)) => return Err(failure),
                Err(_) => return Err(Failure::new("a sweep thread panicked")),
            }
        }
        let _ = all_done.send(());
        Ok(summary)
    });
    let interrupted = until_done(done, &work.stop);
    let summary = collector.join();
    std::panic::set_hook(hook);
    let summary = summary.map_err(|_| Failure::new("a sweep thread panicked"))??;
    Ok((summary, interrupted?))
}

/// Waits until the sweep is done or Ctrl-C is pressed. In the second case it sets `stop` and
/// returns true.
fn until_done(done: oneshot::Receiver<()>, stop: &AtomicBool) -> Result<bool, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(Failure::new)?;
    runtime.block_on(async {
        tokio::select! {
            biased;
            _ = done => Ok(false),
            signal = tokio::signal::ctrl_c() => {
                stop.store(true, Ordering::Relaxed);
                signal.map(|()| true).map_err(Failure::new)
            }
        }
    })
}

/// The work of one thread.
fn run_worker(work: &SharedProgress) -> Result<Summary, Failure> {
    let mut summary = Summary::default();
    loop {
        let start = work.next.fetch_add(CHUNK, Ordering::Relaxed);
        if start >= work.end {
            return Ok(summary);
        }
        for seed in start..(start + CHUNK).min(work.end) {
            if work.stop.load(Ordering::Relaxed) {
                return Ok(summary);
            }
            let added = add(&mut summary, work, seed);
            added.inspect_err(|_| work.stop.store(true, Ordering::Relaxed))?;
            work.bar.inc(1);
        }
    }
}

/// Runs one seed, and adds its outcome or its panic to the summary.
fn add(summary: &mut Summary, work: &SharedProgress, seed: u64) -> Result<(), Failure> {
    match catch_unwind(AssertUnwindSafe(|| run_seed(&work.subject, seed))) {
        Ok(run) => {
            let mut run = run?;
            if let Some(at) = work.at {
                run.seen = outcome_at(&run.timeline, at)?;
            }
            summary.add(seed, run);
        }
        Err(panic) => {
            let text = ringwright_sims::panic_text(&*panic)
                .lines()
                .next()
                .unwrap_or_default();
            let mut failed = Summary {
                runs: 1,
                ..Summary::default()
            };
            failed
                .failures
                .insert(format!("panic: {text}"), Tally { count: 1, seed });
            summary.merge(failed);
        }
    }
    Ok(())
}

fn outcome_at(timeline: &Timeline, at: Micros) -> Result<ClusterOutcome, Failure> {
    if at > timeline.until {
        let (at, until) = (story::seconds(at), story::seconds(timeline.until));
        return Err(Failure::new(format!("--at {at}: runs end after {until}")));
    }
    Ok(timeline.outcome_at(at))
}

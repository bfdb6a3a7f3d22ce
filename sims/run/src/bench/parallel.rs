//! Runs independent simulations on all cores, and shows the progress on standard error.
//!
//! The benchmarks use it. The order of the results doesn't depend on the number of cores.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use indicatif::{ProgressBar, ProgressStyle};
use rayon::ThreadPoolBuilder;
use rayon::prelude::*;

/// If standard error isn't a terminal, a line of progress is printed at this interval, in seconds, instead of a bar.
const LINE_INTERVAL: u64 = 15;

/// The exit status after Ctrl-C.
pub const INTERRUPTED: u8 = 130;

/// Returns a flag that the first Ctrl-C sets, so that the program can report what it has measured. A second Ctrl-C ends the program.
pub fn stop_on_ctrl_c() -> &'static AtomicBool {
    static STOP: AtomicBool = AtomicBool::new(false);
    // After an error, Ctrl-C ends the program as usual.
    let _ = ctrlc::set_handler(|| {
        if STOP.swap(true, Ordering::Relaxed) {
            std::process::exit(INTERRUPTED.into());
        }
        eprintln!("finishing what has begun; another Ctrl-C ends at once");
    });
    &STOP
}

/// Applies `work` to each item and returns the results in the order of the items, which is also the order in which they are
/// started. `jobs` is the number of threads, by default one for each core.
///
/// # Panics
/// If `work` panics.
pub fn map<T: Sync, U: Send>(
    items: &[T],
    jobs: Option<NonZeroUsize>,
    work: impl Fn(&T) -> U + Sync,
) -> Vec<U> {
    let pool = ThreadPoolBuilder::new().num_threads(jobs.map_or(0, NonZeroUsize::get));
    let pool = pool.build().expect("threads can be started");
    let style = ProgressStyle::with_template("{bar:40} {human_pos}/{human_len} runs  {elapsed}");
    let bar = ProgressBar::new(items.len() as u64).with_style(style.expect("a valid template"));
    let lines = AtomicU64::new(0);
    let made = items.iter().enumerate().par_bridge().map(|(index, item)| {
        let made = work(item);
        bar.inc(1);
        let seconds = bar.elapsed().as_secs();
        let due = seconds / LINE_INTERVAL;
        if bar.is_hidden() && lines.fetch_max(due, Ordering::Relaxed) < due {
            eprintln!(
                "{} of {} runs after {seconds} s",
                bar.position(),
                items.len()
            );
        }
        (index, made)
    });
    let mut done: Vec<_> = pool.install(|| made.collect());
    bar.finish_and_clear();
    done.sort_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, made)| made).collect()
}

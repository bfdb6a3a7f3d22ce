//! Runs independent simulations on all cores, and shows the progress on standard error.
//!
//! The benchmarks use it. The order of the results doesn't depend on the number of cores.

use std::io::{IsTerminal, stderr};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

/// If standard error isn't a terminal, a line of progress is printed at this interval, in seconds.
const LINE_INTERVAL: u64 = 15;

/// The exit status after Ctrl-C.
pub const INTERRUPTED: u8 = 130;

/// Returns a flag that the first Ctrl-C sets, so that the program can report what it has measured.
/// A second Ctrl-C ends the program.
pub fn stop_on_ctrl_c() -> &'static AtomicBool {
    static STOP: AtomicBool = AtomicBool::new(false);
    // After an error, or without the feature, Ctrl-C ends the program as usual.
    #[cfg(feature = "convergence")]
    let _ = ctrlc::set_handler(|| {
        if STOP.swap(true, Ordering::Relaxed) {
            std::process::exit(INTERRUPTED.into());
        }
        eprintln!("finishing what has begun; another Ctrl-C ends at once");
    });
    &STOP
}

/// Applies `work` to each item and returns the results in the order of the items, which is also the
/// order in which they are started. `jobs` is the number of threads, by default one for each core.
///
/// # Panics
/// If `work` panics.
pub fn map<T: Sync, U: Send>(
    items: &[T],
    jobs: Option<NonZeroUsize>,
    work: impl Fn(&T) -> U + Sync,
) -> Vec<U> {
    #[expect(
        clippy::disallowed_methods,
        reason = "only the progress shows real time"
    )]
    let (start, is_terminal) = (Instant::now(), stderr().is_terminal());
    let (next, finished, shown) = (AtomicUsize::new(0), AtomicUsize::new(0), AtomicU64::new(0));
    let worker = || {
        let indices = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let made = indices.map_while(|index| {
            let made = work(items.get(index)?);
            let count = finished.fetch_add(1, Ordering::Relaxed) + 1;
            let seconds = start.elapsed().as_secs();
            let due = seconds / if is_terminal { 1 } else { LINE_INTERVAL };
            if shown.fetch_max(due, Ordering::Relaxed) < due && count < items.len() {
                let end = if is_terminal { '\r' } else { '\n' };
                eprint!("{count} of {} runs after {seconds} s{end}", items.len());
            }
            Some((index, made))
        });
        made.collect::<Vec<_>>()
    };
    let jobs = jobs.or(thread::available_parallelism().ok());
    let mut done: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs.map_or(1, NonZeroUsize::get))
            .map(|_| scope.spawn(worker))
            .collect();
        let joined = threads.into_iter().map(thread::ScopedJoinHandle::join);
        let made =
            joined.flat_map(|made| made.unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        made.collect()
    });
    if is_terminal && shown.into_inner() > 0 {
        eprint!("{:50}\r", "");
    }
    done.sort_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, made)| made).collect()
}

//! Runs independent work on all cores.

use std::num::NonZeroUsize;

use indicatif::{ProgressBar, ProgressStyle};
use rayon::ThreadPoolBuilder;
use rayon::prelude::*;

/// Applies `work` to each item and returns the results in the order of the items, which is also the order in which they are
/// started. Shows a progress bar.
///
/// # Panics
/// If `work` panics.
pub(super) fn map<T: Sync, U: Send>(
    items: &[T],
    jobs: Option<NonZeroUsize>,
    work: impl Fn(&T) -> U + Sync,
) -> Vec<U> {
    let pool = ThreadPoolBuilder::new().num_threads(jobs.map_or(0, NonZeroUsize::get));
    let (pool, bar) = (
        pool.build().expect("threads can be started"),
        bar(items.len()),
    );
    let made = items.iter().enumerate().par_bridge().map(|(index, item)| {
        let made = work(item);
        bar.inc(1);
        (index, made)
    });
    let mut done: Vec<_> = pool.install(|| made.collect());
    bar.finish_and_clear();
    done.sort_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, made)| made).collect()
}

fn bar(length: usize) -> ProgressBar {
    let style =
        ProgressStyle::with_template("{bar:40} {human_pos}/{human_len} runs  {eta} left  {msg}");
    let bar = ProgressBar::new(length as u64);
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

//! Passes a simulated time to criterion, which prints it and compares it with the baseline.
//!
//! Criterion compares two sets of samples as if they were independent. With one seed for each
//! sample, the spread of the seeds would hide a slowdown of 10 %. So each sample is the mean of all
//! seeds, and the paired test of `figure` sets the threshold below which a change is noise.

use std::path::Path;
use std::time::Duration;

use criterion::measurement::{Measurement, ValueFormatter};
use criterion::{Criterion, SamplingMode, Throughput};
use ringwright_run::bench::sample::float;

use crate::figure::{Figure, mean, noise};

/// The fewest samples that criterion accepts.
const SAMPLES: u8 = 10;
/// The relative distance between two samples. Criterion's statistics divide by their spread.
const SPREAD: f64 = 1e-7;
/// The fewest resamples about which criterion doesn't warn.
const RESAMPLES: usize = 1001;

/// A criterion measurement whose seconds come from a simulation instead of a clock.
struct Simulated;

impl Measurement for Simulated {
    type Intermediate = ();
    type Value = f64;

    fn start(&self) {}

    fn end(&self, (): ()) -> f64 {
        unreachable!("`iter_custom` supplies the values")
    }

    fn add(&self, one: &f64, other: &f64) -> f64 {
        one + other
    }

    fn zero(&self) -> f64 {
        0.0
    }

    /// Tools that read criterion's files expect nanoseconds.
    fn to_f64(&self, seconds: &f64) -> f64 {
        seconds * 1e9
    }

    fn formatter(&self) -> &dyn ValueFormatter {
        self
    }
}

impl ValueFormatter for Simulated {
    fn scale_values(&self, _: f64, nanoseconds: &mut [f64]) -> &'static str {
        for value in nanoseconds {
            *value /= 1e6;
        }
        "simulated ms"
    }

    fn scale_throughputs(&self, _: f64, _: &Throughput, _: &mut [f64]) -> &'static str {
        unreachable!("no benchmark has a throughput")
    }

    fn scale_for_machines(&self, _: &mut [f64]) -> &'static str {
        "ns"
    }
}

/// Lets criterion report a time against the baseline `name`. With `replaces`, it then saves the
/// time.
pub(crate) fn report(figure: &Figure<'_>, directory: &Path, name: &str, replaces: bool) {
    let seconds = mean(&figure.values);
    // Criterion refuses a time of zero, and can't show that the views never agreed.
    if !seconds.is_normal() {
        return;
    }
    // Without the baseline's seeds, no change can be told from chance.
    let saved = figure
        .saved
        .as_deref()
        .filter(|saved| mean(saved).is_normal());
    let threshold = saved.map_or(f64::MAX, |saved| noise(saved, &figure.values) / mean(saved));
    let criterion = Criterion::default()
        .with_measurement(Simulated)
        .output_directory(directory)
        .without_plots()
        .sample_size(SAMPLES.into())
        .nresamples(RESAMPLES)
        .noise_threshold(threshold)
        .warm_up_time(Duration::from_nanos(1))
        .measurement_time(Duration::from_secs(1));
    let mut criterion = if replaces {
        criterion.save_baseline(name.into())
    } else {
        criterion.retain_baseline(name.into(), false)
    };
    let name = figure.name();
    let (group, function) = name.rsplit_once('/').expect("a name has three parts");
    let mut offsets = (0..SAMPLES).cycle().map(|index| f64::from(index) * SPREAD);
    let mut group = criterion.benchmark_group(group);
    group.sampling_mode(SamplingMode::Flat);
    group.bench_function(function, |bencher| {
        let sample = seconds * (1.0 + offsets.next().expect("an endless cycle"));
        bencher.iter_custom(|iterations| sample * float(iterations));
    });
}

//! Criterion benchmarks of membership convergence in virtual time and in bytes, so that `--save-baseline` and `--baseline` show a
//! regression.
//!
//! Each sample is one seed of a simulation. Nothing here depends on the speed of the machine, so unchanged code gives unchanged figures.

use std::cell::LazyCell;
use std::time::Duration;

use criterion::measurement::{Measurement, ValueFormatter};
use criterion::{Criterion, SamplingMode, Throughput};
use ringwright_benches::compare::{Protocol, protocols};
use ringwright_run::bench::sample::float;
use ringwright_sims::convergence::{self, Profile, Scenario, Trial};

/// The number of seeds, and of criterion's samples.
const SEEDS: usize = 20;
const SCENARIOS: [Scenario; 6] = [
    Scenario::ColdStart,
    Scenario::Join,
    Scenario::Leave,
    Scenario::Kill,
    Scenario::Cut,
    Scenario::Heal,
];

/// A criterion measurement whose values come from a simulation instead of a clock.
#[derive(Clone, Copy)]
struct Simulated {
    /// The unit of the values.
    unit: &'static str,
}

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

    fn to_f64(&self, value: &f64) -> f64 {
        *value
    }

    fn formatter(&self) -> &dyn ValueFormatter {
        self
    }
}

impl ValueFormatter for Simulated {
    fn scale_values(&self, _: f64, _: &mut [f64]) -> &'static str {
        self.unit
    }

    fn scale_throughputs(&self, _: f64, _: &Throughput, _: &mut [f64]) -> &'static str {
        self.unit
    }

    fn scale_for_machines(&self, _: &mut [f64]) -> &'static str {
        self.unit
    }
}

/// Benchmarks one `figure` of the scenarios, for both of ringwright's modes.
fn measure(
    name: &str,
    unit: &'static str,
    idle_seconds: u32,
    scenarios: &[Scenario],
    figure: fn(&convergence::Measurement) -> f64,
) {
    let mut criterion = Criterion::default()
        .with_measurement(Simulated { unit })
        .configure_from_args();
    let mut group = criterion.benchmark_group(name);
    // The warm-up ends after one call. Every sample then has the same number of iterations, and the samples cover each seed once.
    group.sample_size(SEEDS).sampling_mode(SamplingMode::Flat);
    group
        .warm_up_time(Duration::from_nanos(1))
        .measurement_time(Duration::from_mins(10));
    let is_ours = |protocol: &Protocol| ["fast", "patient"].contains(&protocol.name());
    for protocol in protocols().into_iter().filter(is_ours) {
        for (nodes, &scenario) in [3, 16]
            .into_iter()
            .flat_map(|nodes| scenarios.iter().map(move |it| (nodes, it)))
        {
            let trial = |seed| Trial {
                scenario,
                profile: Profile::LAN,
                idle_seconds,
                seed,
            };
            let run = |seed: usize| figure(&protocol.simulate(nodes, &trial(seed as u64)));
            // Only the benchmarks that the command line selects are simulated.
            let values = LazyCell::new(|| std::array::from_fn::<_, SEEDS, _>(run));
            let mut seeds = (0..SEEDS).cycle();
            group.bench_function(
                format!("{}/{scenario}/nodes={nodes}", protocol.name()),
                |bencher| {
                    let seed = seeds.next().expect("an endless cycle");
                    bencher.iter_custom(|iterations| values[seed] * float(iterations));
                },
            );
        }
    }
    group.finish();
    criterion.final_summary();
}

fn main() {
    measure("time", "virtual ms", 0, &SCENARIOS, |it| {
        1e3 * it.seconds.expect("the views converge")
    });
    measure("bytes", "kB", 0, &SCENARIOS, |it| {
        float(it.fault.bytes) / 1e3
    });
    measure("idle", "kB/s", 30, &[Scenario::Leave], |it| {
        float(it.idle.bytes) / 1e3 / it.idle.seconds
    });
}

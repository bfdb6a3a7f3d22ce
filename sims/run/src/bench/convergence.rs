//! Trials and statistics for the benchmarks of membership convergence.
//!
//! These benchmarks measure how long the nodes take to agree on the members after a fault, and how
//! often they exclude a healthy node. The simulations are in `ringwright_step`; `ringwright bench`
//! and the comparison with other protocols in `benches/` both use this module.

use ringwright_step::convergence::{Measurement, Outage, Profile, Scenario, Trial};

use super::chart::{Measure, Setting, Spacing};
use super::sample::{Sample, float};
use super::table;

/// In each trial of a trade-off, an idle cluster is observed for at most this many seconds before a
/// node is cut off.
const IDLE_SECONDS: u32 = 600;

/// Returns the trials for one point of the trade-off between detection time and false exclusions.
/// Together they observe an idle cluster for at least `hours`. Each ends by cutting a node off, so
/// the detection time is that of a failure detector that has adapted to the network.
///
/// There are at least `runs_min` trials, so that a short observation still gives a median of the
/// detection time.
pub fn trade_off_trials(
    profile: Profile,
    hours: f64,
    runs_min: u64,
) -> impl Iterator<Item = Trial> {
    let is_enough =
        move |runs: u64, seconds: u32| float(runs) * f64::from(seconds) >= hours * 3600.0;
    let idle_seconds = (1..IDLE_SECONDS)
        .find(|it| is_enough(runs_min, *it))
        .unwrap_or(IDLE_SECONDS);
    let seeds = (0..).take_while(move |&seed| seed < runs_min || !is_enough(seed, idle_seconds));
    seeds.map(move |seed| Trial {
        scenario: Scenario::Cut,
        profile,
        idle_seconds,
        seed,
    })
}

fn time_cells(times: &Sample) -> [String; 3] {
    [times.median(), times.percentile(99), times.max()].map(table::seconds)
}

/// The measurements of one scenario with one protocol, which differ only in their seeds.
#[derive(Clone, Debug)]
pub struct Summary(Vec<Measurement>);

impl Summary {
    /// Returns `None` if there are no measurements.
    pub fn new(measurements: impl IntoIterator<Item = Measurement>) -> Option<Self> {
        let all: Vec<_> = measurements.into_iter().collect();
        (!all.is_empty()).then_some(Self(all))
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> usize {
        self.0.len()
    }

    fn sample(&self, value: impl Fn(&Measurement) -> f64) -> Sample {
        Sample::new(self.0.iter().map(value)).expect("a summary is not empty")
    }

    /// Returns the times until the views agreed. A run in which they never did counts as infinite.
    pub fn times(&self) -> Sample {
        self.sample(|it| it.seconds.unwrap_or(f64::INFINITY))
    }

    /// Returns the times until a node that was cut off gave up; infinite where it never did.
    pub fn cut_off_times(&self) -> Sample {
        self.sample(|it| it.cut_off_seconds.unwrap_or(f64::INFINITY))
    }

    /// Returns the median, the 99th percentile and the maximum of the times, as cells of a table.
    pub fn time_cells(&self) -> [String; 3] {
        time_cells(&self.times())
    }

    /// Returns the same cells as [`Summary::time_cells`], for [`Summary::cut_off_times`].
    pub fn cut_off_cells(&self) -> [String; 3] {
        time_cells(&self.cut_off_times())
    }

    /// Returns the numbers of different views after the fault.
    pub fn view_counts(&self) -> Sample {
        self.sample(|it| it.fault.views.into())
    }

    /// Returns the mean number of healthy nodes that were excluded after the fault.
    pub fn exclusions(&self) -> f64 {
        self.sample(|it| it.fault.exclusions.into()).mean()
    }

    /// Returns the median of the bytes that each of `nodes` nodes sent per second after the fault.
    pub fn fault_bytes(&self, nodes: u32) -> f64 {
        let rate = |it: &Measurement| float(it.fault.bytes) / it.fault.seconds.max(1e-9);
        self.sample(rate).median() / f64::from(nodes)
    }

    /// Returns the number of runs in which the fault was never applied, because not all nodes were
    /// in the cluster beforehand.
    pub fn runs_without_fault(&self) -> usize {
        self.0.iter().filter(|it| !it.was_applied()).count()
    }

    /// Returns one `figure` of each run's outage after the fault; `None` if no run measured an
    /// outage.
    pub fn outages(&self, figure: impl Fn(Outage) -> f64) -> Option<Sample> {
        Sample::new(self.0.iter().filter_map(|it| it.fault.outage).map(figure))
    }

    /// Returns the number of runs whose outage meets a condition.
    pub fn count_outages(&self, is_counted: impl Fn(&Outage) -> bool) -> usize {
        self.0
            .iter()
            .filter_map(|it| it.fault.outage)
            .filter(is_counted)
            .count()
    }

    /// Returns true if the idle cluster lacked quorum throughout every run.
    pub fn never_has_quorum(&self) -> bool {
        let lacks = |it: &Measurement| {
            it.idle
                .outage
                .is_some_and(|outage| outage.without_quorum > it.idle.seconds - 0.001)
        };
        self.0.iter().all(lacks)
    }

    /// Returns the hours for which idle clusters were observed in all runs together.
    pub fn idle_hours(&self) -> f64 {
        self.0.iter().map(|it| it.idle.seconds).sum::<f64>() / 3600.0
    }

    /// Returns the number of healthy nodes that idle clusters excluded in all runs together.
    pub fn idle_exclusions(&self) -> u32 {
        self.0.iter().map(|it| it.idle.exclusions).sum()
    }

    /// Returns the healthy nodes that an idle cluster excludes per hour; `None` if no cluster
    /// formed.
    pub fn exclusions_per_hour(&self) -> Option<f64> {
        let hours = self.idle_hours();
        (hours > 0.0).then(|| f64::from(self.idle_exclusions()) / hours)
    }

    /// Returns the bytes that each of `nodes` idle nodes sends per second; `None` if no cluster
    /// formed.
    pub fn idle_bytes(&self, nodes: u32) -> Option<f64> {
        let bytes = float(self.0.iter().map(|it| it.idle.bytes).sum());
        let seconds = self.idle_hours() * 3600.0;
        (seconds > 0.0).then(|| bytes / seconds / f64::from(nodes))
    }

    /// Returns the dot of a trade-off's chart; `None` if no cluster formed.
    pub fn setting(&self, is_default: bool) -> Option<Setting> {
        Some(Setting {
            seconds: self.times().median(),
            exclusions: self.exclusions_per_hour()?,
            is_default,
        })
    }
}

/// Returns an axis of seconds on a logarithmic scale.
pub fn time_axis() -> Measure {
    Measure {
        name: "time".into(),
        spacing: Spacing::Logarithmic,
        label: |value| table::axis_label(value, "s"),
        ticks: None,
    }
}

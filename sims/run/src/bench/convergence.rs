//! Command-line options and statistics for the benchmarks of membership convergence.
//!
//! These benchmarks measure how long the nodes take to agree on the members after a fault, and how often they exclude a healthy node. The
//! simulations are in `ringwright_step`; `ringwright bench` and the comparison with other protocols in `benches/` both use this module.

use clap::{Args, ValueEnum};
use ringwright_step::convergence::{Measurement, Outage, Profile, Scenario, Trial};
use ringwright_step::host::ProcessorCost;

use super::chart::{Chart, Measure, Panel, Point, Spacing};
use super::sample::{Sample, count_interval, float};
use super::table;

/// In each trial of a trade-off, an idle cluster is observed for at most this many seconds before a node is cut off.
const IDLE_SECONDS: u32 = 600;

/// The predefined network profiles.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum NamedProfile {
    /// A quiet local network
    Lan,
    /// Virtual machines, each of which stalls for 0.01 to 5 s four times an hour
    Vm,
    /// Processes that pause like the machines of `vm`, while their kernels go on
    Pauses,
    /// Three regions, with a round trip of 60 ms between them
    Regions,
    /// A network that loses 10 % of all packets
    Lossy,
}

/// The options that describe the network.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Network")]
pub struct NetworkOptions {
    /// The profile of the network; the other options change single values of it
    #[arg(long, value_name = "PROFILE", default_value = "lan")]
    network: NamedProfile,
    /// The least one-way latency in ms; up to as much again is added at random
    #[arg(long, value_name = "MS", value_parser = |text: &str| scaled(text, 1000, 10_000))]
    latency: Option<u32>,
    /// The share of packets that each link loses, in percent
    #[arg(long, value_name = "PERCENT", value_parser = |text: &str| scaled(text.trim_end_matches('%'), 10, 100))]
    loss: Option<u32>,
    /// The mean time between two stalls of the same host, in seconds; 0 means never
    #[arg(long, value_name = "SECONDS")]
    stall_every: Option<u32>,
    /// The longest stall in ms [default: 5000]
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u32).range(10..=600_000))]
    stall_max: Option<u32>,
    /// The processor time for sending or receiving one datagram, in µs
    #[arg(long, value_name = "US", default_value_t = ProcessorCost::USUAL.datagram_us, value_parser = clap::value_parser!(u32).range(..=10_000))]
    datagram_cost: u32,
    /// Let all nodes share this many cores, as on one test machine [default: a core for each node]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shared_cores: Option<u32>,
}

impl NetworkOptions {
    /// Returns the network that the options describe.
    pub fn profile(&self) -> Profile {
        let named = match self.network {
            NamedProfile::Lan => Profile::LAN,
            NamedProfile::Vm => Profile::VM,
            NamedProfile::Pauses => Profile::LAN.with_pauses(),
            NamedProfile::Regions => Profile::REGIONS,
            NamedProfile::Lossy => Profile::LOSSY,
        };
        // The length of stalls would mean nothing on hosts that never stall.
        let implied = self.stall_max.map(|_| Profile::VM.stall_interval_s);
        Profile {
            latency_us: self.latency.unwrap_or(named.latency_us),
            loss_permille: self.loss.unwrap_or(named.loss_permille),
            stall_interval_s: self
                .stall_every
                .or(implied)
                .unwrap_or(named.stall_interval_s),
            stall_max_ms: self.stall_max.unwrap_or(named.stall_max_ms),
            processor: ProcessorCost {
                datagram_us: self.datagram_cost,
                shared_cores: self.shared_cores.unwrap_or(0),
            },
            ..named
        }
    }
}

/// Parses a decimal number from 0 to `max`, and returns it multiplied by `factor` and rounded up.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the range is checked"
)]
fn scaled(text: &str, factor: u32, max: u32) -> Result<u32, String> {
    let number = text
        .parse()
        .ok()
        .filter(|it| (0.0..=f64::from(max)).contains(it));
    let number: f64 = number.ok_or_else(|| format!("must be a number from 0 to {max}"))?;
    // The subtraction keeps an inexact product such as 1.1 × 1000 from being rounded up.
    Ok((number * f64::from(factor) - 1e-6).ceil() as u32)
}

/// Parses the hours for which an idle cluster is observed.
pub fn parse_hours(text: &str) -> Result<f64, String> {
    let hours = text.parse().ok().filter(|it| *it > 0.0 && *it <= 10_000.0);
    hours.ok_or_else(|| "must be a number above 0 and up to 10000".into())
}

/// Returns the trials for one point of the trade-off between detection time and false exclusions. Together they observe an idle cluster for
/// at least `hours`. Each ends by cutting a node off, so the detection time is that of a failure detector that has adapted to the network.
///
/// There are at least `runs_min` trials, so that a short observation still gives a median of the detection time.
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

    /// Returns the number of runs in which the fault was never applied, because not all nodes were in the cluster beforehand.
    pub fn runs_without_fault(&self) -> usize {
        self.0.iter().filter(|it| !it.was_applied()).count()
    }

    /// Returns one `figure` of each run's outage after the fault; `None` if no run measured an outage.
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

    /// Returns the healthy nodes that an idle cluster excludes per hour; `None` if no cluster formed.
    pub fn exclusions_per_hour(&self) -> Option<f64> {
        let hours = self.idle_hours();
        (hours > 0.0).then(|| f64::from(self.idle_exclusions()) / hours)
    }

    /// Returns the 95 % confidence interval of [`Summary::exclusions_per_hour`].
    fn exclusion_interval(&self) -> Option<[f64; 2]> {
        let hours = self.idle_hours();
        (hours > 0.0).then(|| count_interval(self.idle_exclusions()).map(|count| count / hours))
    }

    /// Returns the bytes that each of `nodes` idle nodes sends per second; `None` if no cluster formed.
    pub fn idle_bytes(&self, nodes: u32) -> Option<f64> {
        let bytes = float(self.0.iter().map(|it| it.idle.bytes).sum());
        let seconds = self.idle_hours() * 3600.0;
        (seconds > 0.0).then(|| bytes / seconds / f64::from(nodes))
    }

    /// Returns the cells of a trade-off's table, under [`TRADE_OFF_HEAD`].
    pub fn trade_off_cells(&self, nodes: u32) -> [String; 7] {
        let (times, none) = (self.times(), || "-".to_owned());
        [
            table::seconds(times.median()),
            times
                .median_interval()
                .map_or_else(none, |it| it.map(table::seconds).join(" to ")),
            self.runs().to_string(),
            self.exclusions_per_hour()
                .map_or_else(none, table::format_rate),
            self.exclusion_interval()
                .map_or_else(none, |it| it.map(table::format_rate).join(" to ")),
            self.idle_exclusions().to_string(),
            self.idle_bytes(nodes)
                .map_or_else(none, table::format_count),
        ]
    }

    /// Returns the point of a trade-off's chart: the detection time over the rate of false exclusions, each with its confidence interval.
    pub fn trade_off_point(&self) -> Option<Point> {
        let point = self.times().point(self.exclusions_per_hour()?);
        let [min, max] = self
            .times()
            .median_interval()
            .unwrap_or([point.min, point.max]);
        Some(Point {
            x_range: self.exclusion_interval(),
            min,
            max,
            ..point
        })
    }
}

/// The headings of [`Summary::trade_off_cells`].
pub const TRADE_OFF_HEAD: [&str; 7] = [
    "cut",
    "95 % interval",
    "runs",
    "excl./h",
    "95 % interval",
    "count",
    "B/node/s",
];

/// Explains the columns of [`TRADE_OFF_HEAD`].
pub const TRADE_OFF_LEGEND: &str = "`cut` is the median time to agree on a cut-off node, and `count` the number of healthy nodes that \
    were excluded. The interval of their rate assumes independent exclusions, so it is too narrow where a cluster falls apart.";

/// Returns an axis of seconds on a logarithmic scale.
pub fn time_axis() -> Measure {
    Measure {
        name: "time".into(),
        spacing: Spacing::Logarithmic,
        label: |value| table::axis_label(value, "s"),
        ticks: None,
    }
}

/// Returns the chart of detection time over the rate of mistakes, after Chen, Toueg and Aguilera, "On the Quality of Service of Failure
/// Detectors" (2002). Each panel has a heading, and the points of each line.
pub fn trade_off_chart(
    subtitle: String,
    lines: Vec<String>,
    panels: Vec<(String, Vec<Vec<Point>>)>,
) -> Chart {
    let panel = |(heading, points)| Panel {
        heading,
        y: time_axis(),
        points,
    };
    Chart {
        title: "Time to agree on a lost node, over false exclusions".into(),
        subtitle,
        lines,
        rows: vec![panels.into_iter().map(panel).collect()],
        x: Measure {
            name: "healthy nodes excluded per hour".into(),
            spacing: Spacing::Counts,
            label: |value| table::axis_label(value, ""),
            ticks: None,
        },
    }
}

//! The sections of the comparison's report: the tables, charts and captions of each study.

use ringwright_conf::term::counted;
use ringwright_run::bench::chart::{self, Chart, Measure, Panel, Point, Setting, Spacing};
use ringwright_run::bench::convergence::{Summary, time_axis};
use ringwright_run::bench::intervals::{TRADE_OFF_HEAD, TRADE_OFF_LEGEND};
use ringwright_run::bench::sample::{Sample, float};
use ringwright_run::bench::table::{self, Table};
use ringwright_sims::convergence::{LASTING, Profile, Scenario};

use super::document::{Block, Document};
use super::runs::Runs;
use crate::compare::plan::{ProtocolInfo, Results};
use crate::compare::protocol::SWEPT_CUTS_MS;

/// The ratio between real processes and their simulation beyond which a figure is marked, in either
/// direction.
const RATIO_MAX: f64 = 1.5;

fn table<'a>(left: usize, head: impl IntoIterator<Item = &'a str>) -> Table {
    Table::new(left, head.into_iter().map(String::from).collect())
}

/// Returns `text` for the first row of a group, and nothing for the others.
fn only_in_first_row(index: usize, text: &impl ToString) -> String {
    if index == 0 {
        text.to_string()
    } else {
        String::new()
    }
}

/// Adds the table of all scenarios for one cluster. `explains` adds what the scenarios and columns
/// mean.
pub(super) fn add_scenarios(
    document: &mut Document,
    (nodes, profile): (u32, Profile),
    runs: &Runs<'_>,
    explains: bool,
) {
    document.heading(format!("Scenarios with {nodes} nodes"));
    let mut legend = table(2, ["scenario", "what happens"]);
    let mut times = table(
        2,
        [
            "scenario", "protocol", "median", "99 %", "max", "views", "excluded", "B/node/s",
            "runs",
        ],
    );
    for (scenario, runs) in runs.group_by(|job| job.trial.scenario) {
        let lasting = if scenario.is_lasting() {
            " (lasting)"
        } else {
            ""
        };
        legend.row(vec![
            scenario.to_string(),
            format!("{}{lasting}", scenario.description()),
        ]);
        for (index, (protocol, summary)) in runs.by_protocol().into_iter().enumerate() {
            let mut row = vec![only_in_first_row(index, &scenario), protocol.name.clone()];
            row.extend(summary.time_cells());
            row.extend([
                table::format_count(summary.view_counts().median()),
                table::format_rate(summary.exclusions()),
            ]);
            row.extend([
                table::format_count(summary.fault_bytes(nodes)),
                summary.runs().to_string(),
            ]);
            times.row(row);
        }
        if scenario == Scenario::Cut {
            for (index, (protocol, summary)) in runs.by_protocol().into_iter().enumerate() {
                let mut row = vec![
                    only_in_first_row(index, &"cut-off-side"),
                    protocol.name.clone(),
                ];
                row.extend(summary.cut_off_cells());
                row.extend([
                    String::new(),
                    String::new(),
                    String::new(),
                    summary.runs().to_string(),
                ]);
                times.row(row);
            }
            let text = "the same cut, until that node gives up quorum (gossip: sees no majority)";
            legend.row(vec!["cut-off-side".into(), text.into()]);
        }
    }
    document.text(format!("The network has {profile}."));
    if explains {
        document.0.push(Block::Table(legend));
        document.text(format!(
            "The time runs from the fault until all healthy nodes have the same view; for a rolling restart it is the mean for one \
             node. A fault marked `lasting` goes on for {} s, and its time is the total in which the healthy nodes had no common view \
             with all of them, or their ring stood still. `views` is the median number of different views on the way, `excluded` the \
             mean number of healthy nodes that were dropped, and `B/node/s` the traffic meanwhile. With fewer than 100 runs, the 99th \
             percentile is the maximum.",
            LASTING.as_secs()
        ));
    }
    document.0.push(Block::Table(times));
}

/// Adds the chart and the table of growing clusters. `index` tells the files of several networks
/// apart.
pub(super) fn add_sizes(document: &mut Document, profile: Profile, runs: &Runs<'_>, index: usize) {
    document.heading("Sizes");
    document.text(format!(
        "All protocols have their default timers. The network has {profile}."
    ));
    let mut rows = table(
        3,
        [
            "scenario",
            "nodes",
            "protocol",
            "median",
            "max",
            "views",
            "idle B/node/s",
            "runs",
        ],
    );
    for ((scenario, nodes), runs) in runs.group_by(|job| (job.trial.scenario, job.nodes)) {
        for (index, (protocol, summary)) in runs.by_protocol().into_iter().enumerate() {
            let [median, _, max] = summary.time_cells();
            let bytes = summary
                .idle_bytes(nodes)
                .map_or_else(String::new, table::format_count);
            let (views, count) = (
                table::format_count(summary.view_counts().median()),
                summary.runs().to_string(),
            );
            rows.row(vec![
                only_in_first_row(index, &scenario),
                only_in_first_row(index, &nodes),
                protocol.name.clone(),
                median,
                max,
                views,
                bytes,
                count,
            ]);
        }
    }
    let name = if index == 0 {
        "sizes".into()
    } else {
        format!("sizes-{}", index + 1)
    };
    document.0.extend([
        Block::Chart(name, chart::svg(&sizes_chart(profile, runs))),
        Block::Table(rows),
    ]);
}

fn sizes_chart(profile: Profile, runs: &Runs<'_>) -> Chart {
    let time = |nodes: u32, it: &Summary| Some(it.times().point(nodes.into()));
    let scenarios = runs.group_by(|job| job.trial.scenario).into_iter();
    let mut panels: Vec<_> = scenarios
        .map(|(scenario, runs)| panel(scenario.to_string(), time_axis(), &runs, time))
        .collect();
    let idle = runs.filter(|job| job.trial.idle_seconds > 0);
    if idle.summary().is_some() {
        let bytes = Measure {
            name: "bytes".into(),
            label: |value| table::axis_label(value, "B"),
            ..time_axis()
        };
        let point =
            |nodes, it: &Summary| Some(Sample::new(it.idle_bytes(nodes))?.point(nodes.into()));
        panels.push(panel(
            "idle: bytes per node and second".into(),
            bytes,
            &idle,
            point,
        ));
    }
    Chart {
        title: "Time until all healthy nodes agree, as clusters grow".into(),
        subtitle: format!(
            "Simulated at the default timers, with {profile}. Medians; bars reach from the least to the most. A time of zero, or views that never agree, are only in the table."
        ),
        lines: runs.names(),
        rows: chart::rows(panels, 2),
        x: nodes_axis(runs),
    }
}

fn nodes_axis(runs: &Runs<'_>) -> Measure {
    let sizes = runs.group_by(|job| job.nodes).into_iter();
    Measure {
        name: "nodes".into(),
        spacing: Spacing::Logarithmic,
        label: |value| format!("{value:.0}"),
        ticks: Some(sizes.map(|(nodes, _)| nodes.into()).collect()),
    }
}

/// Returns a panel with a line over the numbers of nodes for each protocol.
fn panel(
    heading: String,
    y: Measure,
    runs: &Runs<'_>,
    point: impl Fn(u32, &Summary) -> Option<Point>,
) -> Panel {
    let line = |protocol: &ProtocolInfo| {
        let sizes = runs
            .of_protocol(protocol)
            .group_by(|job| job.nodes)
            .into_iter();
        sizes
            .filter_map(|(nodes, runs)| point(nodes, &runs.summary()?))
            .collect()
    };
    let points = runs.protocols.iter().map(line).collect();
    Panel { heading, y, points }
}

/// Adds the chart and the tables of detection time against false exclusions.
pub(super) fn trade_off(document: &mut Document, nodes: u32, runs: &Runs<'_>) {
    document.heading(format!(
        "Detection time against false exclusions, with {nodes} nodes"
    ));
    document.text(format!(
        "Each protocol runs with all of its timers scaled by one factor; 100 % is its default. Only the fast mode's pulse is \
         never lengthened. The factors aim at the same detection times \
         for all protocols, but a daemon may refuse the shortest timers. A cluster first idles, and then a node is cut off. Compare \
         protocols at the same rate of exclusions (Chen, Toueg and Aguilera, 2002), and mind the bytes. {TRADE_OFF_LEGEND}"
    ));
    for (index, (profile, runs)) in runs
        .group_by(|job| job.trial.profile)
        .into_iter()
        .enumerate()
    {
        let mut rows = table(1, ["protocol", "timers"].into_iter().chain(TRADE_OFF_HEAD));
        let (mut lines, mut hours) = (Vec::new(), 0.0_f64);
        for protocol in runs.protocols {
            let scales = runs
                .of_protocol(protocol)
                .group_by(|job| job.scale)
                .into_iter();
            let mut points = Vec::new();
            for (index, (scale, summary)) in scales
                .filter_map(|(scale, it)| Some((scale, it.summary()?)))
                .enumerate()
            {
                let mut row = vec![
                    only_in_first_row(index, &protocol.name),
                    format!("{scale} %"),
                ];
                row.extend(summary.trade_off_cells(nodes));
                rows.row(row);
                points.extend(summary.setting(scale == 100));
                hours = hours.max(summary.idle_hours());
            }
            lines.extend((!points.is_empty()).then(|| (protocol.label(), points)));
        }
        if profile.stall_interval_s > 0 {
            lines.push(("best possible".into(), best_possible(nodes, &runs)));
        }
        let svg = chart::trade_off(&conditions(nodes, profile), "default", &lines);
        document.0.push(Block::Chart(
            format!("trade-off-{nodes}-{}", index + 1),
            svg,
        ));
        let caption = format!(
            "Each row covers up to {} hours, with {profile}.{}",
            table::three_digits(hours),
            if profile.pauses_process {
                " The fast mode pings the host of a silent process. The other protocols have no such input."
            } else {
                ""
            }
        );
        document
            .0
            .extend([Block::Text(caption), Block::Table(rows)]);
    }
}

/// Says what disturbs the cluster of a trade-off, in fewer words than the profile does.
fn conditions(nodes: u32, profile: Profile) -> String {
    let hosts = match (profile.stall_interval_s, profile.pauses_process) {
        (0, _) => None,
        (_, true) => Some("process pauses"),
        (_, false) => Some("host stalls"),
    };
    let stalls = hosts.map(|hosts| {
        let (every, longest) = (
            profile.stall_interval_s,
            f64::from(profile.stall_max_ms) / 1e3,
        );
        format!(" Each {hosts} for up to {longest} s, every {every} s on average.")
    });
    let loss = match f64::from(profile.loss_permille) / 10.0 {
        0.0 => String::new(),
        percent => format!(" The network loses {percent} % of all packets."),
    };
    format!(
        "{nodes} simulated nodes.{}{loss}",
        stalls.unwrap_or_default()
    )
}

/// Returns the settings of a detector that excludes only the hosts whose stalls outlast its
/// detection time. No detector that has only silence to go by can do better.
fn best_possible(nodes: u32, runs: &Runs<'_>) -> Vec<Setting> {
    // Of the trials with one seed, the longest has the stalls of the shorter trials too.
    let by_seed = runs.group_by(|job| job.trial.seed).into_iter();
    let trials: Vec<_> = by_seed
        .filter_map(|(_, runs)| Some(runs.group_by(|job| job.trial).pop()?.0))
        .collect();
    let hours: f64 = trials
        .iter()
        .map(|it| f64::from(it.idle_seconds) / 3600.0)
        .sum();
    let stalls: Vec<_> = trials.iter().flat_map(|it| it.idle_stalls(nodes)).collect();
    let setting = |ms: u32| {
        let seconds = f64::from(ms) / 1e3;
        let longer = stalls.iter().filter(|stall| stall.as_secs_f64() > seconds);
        Setting {
            seconds,
            exclusions: float(longer.count() as u64) / hours,
            is_default: false,
        }
    };
    SWEPT_CUTS_MS.map(setting).into()
}

/// A figure of real processes, and the same figure of their simulation.
struct RealAndSimulated {
    /// The scenario or measure, the number of nodes, and the protocol.
    labels: [String; 3],
    /// The real runs, and the simulated runs if the protocol can be simulated.
    samples: [Option<Sample>; 2],
    /// Formats a value.
    show: fn(f64) -> String,
}

impl RealAndSimulated {
    fn ratio(&self) -> f64 {
        let [real, simulated] = self
            .samples
            .each_ref()
            .map(|it| it.as_ref().map_or(f64::NAN, Sample::median));
        real / simulated
    }

    /// Returns true if the real and the simulated figure differ too much. If both are zero or both
    /// never converged, the ratio is NaN and this is false, as it should be.
    fn is_off(&self) -> bool {
        self.ratio().max(1.0 / self.ratio()) > RATIO_MAX
    }

    fn row(&self) -> Vec<String> {
        let mut row = self.labels.to_vec();
        row.extend(self.samples.iter().flat_map(|it| {
            it.as_ref().map_or(["-"; 3].map(String::from), |it| {
                [it.median(), it.min(), it.max()].map(self.show)
            })
        }));
        let ratio = Some(self.ratio()).filter(|it| it.is_finite());
        row.push(ratio.map_or("-".into(), |it| format!("{it:.2}")));
        row.push(if self.is_off() {
            "*".into()
        } else {
            String::new()
        });
        row
    }
}

/// Pairs each figure of real processes with its simulation.
fn pair_with_simulation(real: &Runs<'_>, simulated: &Runs<'_>) -> Vec<RealAndSimulated> {
    let (mut figures, mut idle) = (Vec::new(), Vec::new());
    for ((scenario, nodes), runs) in real.group_by(|job| (job.trial.scenario, job.nodes)) {
        let counterpart =
            simulated.filter(|job| (job.trial.scenario, job.nodes) == (scenario, nodes));
        let pair = |(protocol, real)| {
            (
                protocol,
                [Some(real), counterpart.of_protocol(protocol).summary()],
            )
        };
        for (index, (protocol, pair)) in runs.by_protocol().into_iter().map(pair).enumerate() {
            let labels = |what: &str| {
                [
                    only_in_first_row(index, &what),
                    only_in_first_row(index, &nodes),
                    protocol.name.clone(),
                ]
            };
            let (samples, show): (_, fn(f64) -> String) = if scenario.is_lasting() {
                (
                    pair.each_ref()
                        .map(|it| it.as_ref().map(Summary::view_counts)),
                    table::format_count,
                )
            } else {
                (
                    pair.each_ref().map(|it| it.as_ref().map(Summary::times)),
                    table::seconds,
                )
            };
            figures.push(RealAndSimulated {
                labels: labels(scenario.as_str()),
                samples,
                show,
            });
            // Other scenarios don't observe an idle cluster, although a little real time passes.
            if scenario == Scenario::Kill
                && let samples @ [Some(_), _] = pair
                    .each_ref()
                    .map(|it| Sample::new(it.as_ref()?.idle_bytes(nodes)))
            {
                idle.push(RealAndSimulated {
                    labels: labels("idle B/node/s"),
                    samples,
                    show: table::format_count,
                });
            }
        }
    }
    figures.extend(idle);
    figures
}

/// Adds the ratios between real processes and their simulation.
pub(super) fn add_real_comparison(
    document: &mut Document,
    profile: Profile,
    real: &Runs<'_>,
    simulated: &Runs<'_>,
) {
    let figures = pair_with_simulation(real, simulated);
    let mut rows = table(
        3,
        [
            "scenario",
            "nodes",
            "protocol",
            "real",
            "min",
            "max",
            "simulated",
            "min",
            "max",
            "ratio",
            "",
        ],
    );
    for figure in &figures {
        rows.row(figure.row());
    }
    document.heading("Real processes against their simulation");
    document.text(format!(
        "Of {}, {} differ by more than a factor of {RATIO_MAX}; they have a star. The ratio is the real median over the simulated \
         one. Real processes ran in network namespaces of one machine, with {} % loss, and both sides warmed up for only 10 s. \
         Logs don't show when a ring stands still, so lasting faults compare the number of views instead of a time.",
        counted(figures.iter().filter(|it| it.samples[1].is_some()).count(), "figure"),
        figures.iter().filter(|it| it.is_off()).count(),
        f64::from(profile.loss_permille) / 10.0
    ));
    document.0.push(Block::Table(rows));
}

/// Adds what was measured, and what the simulation leaves out.
pub(super) fn add_method(document: &mut Document, results: &Results) {
    document.heading("What was measured");
    for protocol in &results.protocols {
        document.text(format!("`{}`: {}.", protocol.name, protocol.about));
    }
    document.text(
        "Unless a figure is called real, the protocols' own code ran on a simulated network and clock. A datagram costs every protocol the \
         same processor time. Each process takes as long to start and stop as its real counterpart. Bytes include the headers \
         of Ethernet, IP and UDP. Equal seeds give all protocols the same faults, and give the same figures again, except for \
         chitchat, which draws its randomness from the system.",
    );
}

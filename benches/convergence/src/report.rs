//! Sums the benchmarks up: one table with the false exclusions beside the times, a verdict, and a
//! page with plots.

use std::io::Write;
use std::path::Path;

use ringwright_conf::term::{Failure, counted};
use ringwright_run::bench::chart::{self, Chart, Measure, Panel, Point, Spacing};
use ringwright_run::bench::convergence::time_axis;
use ringwright_run::bench::sample::Sample;
use ringwright_run::bench::table::{self, Table};
use ringwright_run::bench::text::paragraph;
use ringwright_run::pages::html::{self, Page};

use crate::CommandLine;
use crate::figure::{Figure, Quantity, STALL_INTERVAL, STALL_MAX, mean};

/// Returns the mean, and how it has changed.
fn cell(figure: &Figure<'_>) -> String {
    let show = |value: f64| match figure.quantity {
        Quantity::Exclusions if value.is_finite() => format!("{value:.0}/h"),
        _ => table::seconds(value),
    };
    let value = mean(&figure.values);
    match figure.changed_from() {
        None => show(value),
        Some(before) if (value / before).is_normal() => {
            format!("{} ({:+.1} %)", show(value), 100.0 * (value / before - 1.0))
        }
        Some(before) => format!("{} (was {})", show(value), show(before)),
    }
}

fn overview(figures: &[Figure<'_>]) -> Table {
    let head = ["protocol", "nodes"].into_iter();
    let head = head.chain(Quantity::ALL.map(Quantity::name));
    let mut table = Table::new(1, head.map(String::from).collect());
    let is_same_row =
        |a: &Figure<'_>, b: &Figure<'_>| (&a.subject.name, a.nodes) == (&b.subject.name, b.nodes);
    for row in figures.chunk_by(is_same_row) {
        let cells = Quantity::ALL.map(|quantity| {
            let figure = row.iter().find(|figure| figure.quantity == quantity);
            figure.map_or("-".into(), cell)
        });
        let labels = [row[0].subject.name.clone(), row[0].nodes.to_string()];
        table.row(labels.into_iter().chain(cells).collect());
    }
    table
}

/// Says what has changed since the baseline `name`.
fn verdict(figures: &[Figure<'_>], name: &str) -> String {
    let compared = figures.iter().filter(|it| it.saved.is_some()).count();
    if compared == 0 {
        return format!(
            "Nothing is compared, because the baseline `{name}` didn't have these figures."
        );
    }
    let changes = [
        (false, true, "time is longer", "times are longer"),
        (false, false, "time is shorter", "times are shorter"),
        (
            true,
            true,
            "cluster excludes more healthy nodes",
            "clusters exclude more healthy nodes",
        ),
        (
            true,
            false,
            "cluster excludes fewer healthy nodes",
            "clusters exclude fewer healthy nodes",
        ),
    ];
    let changes = changes
        .into_iter()
        .filter_map(|(is_rate, has_risen, one, many)| {
            let is_such = |figure: &&Figure<'_>| {
                let rises = figure
                    .changed_from()
                    .map(|before| mean(&figure.values) > before);
                (figure.quantity == Quantity::Exclusions) == is_rate && rises == Some(has_risen)
            };
            let count = figures.iter().filter(is_such).count();
            (count > 0).then(|| format!("{count} {}", if count == 1 { one } else { many }))
        });
    let (changes, compared) = (
        changes.collect::<Vec<_>>().join(", "),
        counted(compared, "figure"),
    );
    let is_identical = |it: &Figure<'_>| it.saved.as_ref().is_none_or(|saved| *saved == it.values);
    if !changes.is_empty() {
        format!("Changed since the baseline `{name}`, of {compared}: {changes}.")
    } else if figures.iter().all(is_identical) {
        format!("Unchanged since the baseline `{name}`: no difference in {compared}.")
    } else {
        format!("Unchanged since the baseline `{name}`: {compared} differ at most by chance.")
    }
}

fn chart(figures: &[Figure<'_>]) -> Chart {
    // Each line has a name, its figures, and whether it shows their baseline.
    let mut lines = Vec::new();
    for own in figures.chunk_by(|a, b| a.subject.name == b.subject.name) {
        lines.push((own[0].subject.label.clone(), own, false));
        if own.iter().any(|figure| figure.changed_from().is_some()) {
            lines.push((format!("{}: baseline", own[0].subject.label), own, true));
        }
    }
    let point = |figure: &Figure<'_>, is_baseline: bool| {
        let values = if is_baseline {
            figure.saved.as_ref()?
        } else {
            &figure.values
        };
        let range = Sample::new(values.iter().copied())?.point(figure.nodes.into());
        let median = mean(values);
        Some(Point { median, ..range })
    };
    // The times of one protocol are too close together for a logarithmic axis.
    let is_one = figures
        .iter()
        .all(|it| it.subject.name == figures[0].subject.name);
    let spacing = if is_one {
        Spacing::Linear
    } else {
        Spacing::Logarithmic
    };
    let panel = |quantity: Quantity| {
        let line = |(_, own, is_baseline): &(String, &[Figure<'_>], bool)| {
            let own = own.iter().filter(|figure| figure.quantity == quantity);
            own.filter_map(|figure| point(figure, *is_baseline))
                .collect()
        };
        let (heading, y) = match quantity {
            Quantity::Time(scenario) => (
                scenario.to_string(),
                Measure {
                    spacing,
                    ..time_axis()
                },
            ),
            Quantity::Exclusions => {
                let rate = Measure {
                    name: "per hour".into(),
                    spacing: Spacing::Linear,
                    label: |value| table::axis_label(value, ""),
                    ticks: None,
                };
                ("false exclusions per hour".into(), rate)
            }
        };
        let points = lines.iter().map(line).collect();
        Panel { heading, y, points }
    };
    let is_measured = |quantity: &Quantity| figures.iter().any(|it| it.quantity == *quantity);
    let mut sizes: Vec<f64> = figures.iter().map(|figure| figure.nodes.into()).collect();
    sizes.sort_by(f64::total_cmp);
    sizes.dedup();
    Chart {
        title: "Time until all healthy nodes agree".into(),
        subtitle: "Simulated at the default timers. Marks are means; bars reach from the lowest seed to the highest.".into(),
        lines: lines.iter().map(|(name, ..)| name.clone()).collect(),
        rows: chart::rows(Quantity::ALL.into_iter().filter(is_measured).map(panel), 2),
        x: Measure {
            name: "nodes".into(),
            spacing: Spacing::Logarithmic,
            label: |value| format!("{value:.0}"),
            ticks: Some(sizes),
        },
    }
}

/// Prints the summary, and writes it with its plots into `directory`.
pub(crate) fn publish(
    figures: &[Figure<'_>],
    line: &CommandLine,
    directory: &Path,
) -> Result<(), Failure> {
    let legend = format!(
        "Mean simulated time until all healthy nodes agree on the members: after all nodes start \
         (cold-start), a process is killed (kill), a node is cut off (cut), and it is reachable \
         again (heal). Shorter timers have a price: `exclusions` counts the healthy nodes that are \
         excluded if some host stalls every {STALL_INTERVAL} s, for 0.01 to {STALL_MAX} s. That is far \
         more often than in the README's plot, so that a short run shows differences."
    );
    let (table, mut verdict) = (overview(figures), verdict(figures, line.baseline_name()));
    if line.baseline.is_none() {
        verdict += " This run is now saved under that name.";
    }
    // A selection mustn't replace the plots of a whole run.
    let [index, plot] = match line.filter {
        None => ["index.html", "convergence.svg"],
        Some(_) => ["selection.html", "selection.svg"],
    }
    .map(|name| directory.join(name));
    let svg = chart::svg(&chart(figures));
    html::write(&plot, &svg)?;
    let mut page = Page::new("Membership convergence");
    table.add_to(page.chart(&svg).text(&verdict));
    page.text(&legend).write(&index)?;
    let out = &mut anstream::stdout().lock();
    writeln!(out)?;
    paragraph(out, &legend)?;
    writeln!(out)?;
    table.print(out)?;
    writeln!(out)?;
    paragraph(out, &verdict)?;
    writeln!(out, "Plots: {}", index.display())?;
    Ok(())
}

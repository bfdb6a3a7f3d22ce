//! Draws the measurements over the number of nodes.

use ringwright_sims::Implementation;
use ringwright_sims::convergence::Fault;
use ringwright_term::counted;

use super::formula::{self, Prediction};
use super::{Cell, Cells, Line, Options, Parameters};
use crate::bench::sample::Sample;
use crate::bench::table;
use crate::chart::{self, Chart, Measure, Panel, Spacing};

/// Maximum number of panels side by side.
const COLUMNS_MAX: usize = 4;

/// A measure: its name, axis labels, measured values and predicted values.
struct Shown {
    name: &'static str,
    label: fn(f64) -> String,
    of: fn(&Cell) -> Option<&Sample>,
    formula: fn(Prediction) -> Option<f64>,
}

const TIME: Shown = Shown {
    name: "time to the new ring",
    label: |value| table::short(value, "s"),
    of: |cell| cell.seconds.as_ref(),
    formula: |predicted| Some(predicted.seconds),
};
const DATAGRAMS: Shown = Shown {
    name: "datagrams sent",
    label: |value| table::short(value, ""),
    of: |cell| cell.datagrams.as_ref(),
    formula: |predicted| Some(predicted.datagrams),
};
const PROCESSOR: Shown = Shown {
    name: "processor time of a node",
    label: |value| table::short(value, "s"),
    of: |cell| cell.processor.as_ref(),
    formula: |_| None,
};

pub(super) fn chart(options: &Options, cells: &Cells) -> Chart {
    let lines = lines(options);
    // Each measure gets its own row if all faults fit into one.
    let measures = if options.faults.len() <= COLUMNS_MAX {
        vec![TIME, DATAGRAMS, PROCESSOR]
    } else {
        vec![TIME, DATAGRAMS]
    };
    let rows = measures.iter().flat_map(|shown| {
        let panel = |&fault: &Fault| panel(options, cells, shown, fault);
        chart::rows(options.faults.iter().map(panel), COLUMNS_MAX)
    });
    let rows: Vec<Vec<Panel>> = rows.collect();
    let mut formulas = rows.iter().flatten().flat_map(|panel| &panel.formula);
    let has_formula = formulas.any(|formula| !formula.is_empty());
    Chart {
        title: "From a fault to the new ring".into(),
        subtitle: subtitle(options),
        lines: lines.iter().map(|line| name(options, *line)).collect(),
        formula: has_formula.then(|| "predicted".to_owned()),
        rows,
        x: Measure {
            name: "nodes".into(),
            spacing: Spacing::Logarithmic,
            label: |value| format!("{value:.0}"),
            ticks: Some(options.sweep.nodes.iter().map(|&n| f64::from(n)).collect()),
        },
    }
}

fn subtitle(options: &Options) -> String {
    let list = |values: &[u32], unit: &str| {
        let values = values.iter().map(u32::to_string);
        format!("{} {unit}", values.collect::<Vec<_>>().join(", "))
    };
    let loss = options
        .sweep
        .loss
        .iter()
        .map(|&loss| f64::from(loss) / 10.0);
    let loss = loss.map(|loss| loss.to_string()).collect::<Vec<_>>();
    format!(
        "median, min and max of {} in virtual time over {}; token {} + {} per node beyond two, latency {}, loss {} %; ringwright is {}",
        counted(options.sweep.seeds, "run"),
        if options.sweep.knet { "knet" } else { "udpu" },
        list(&options.token, "ms"),
        list(&options.token_coefficient, "ms"),
        list(&options.latency, "µs"),
        loss.join(", "),
        crate::bench::detection(options.sweep.patient),
    )
}

fn lines(options: &Options) -> Vec<(Implementation, Parameters)> {
    let of_implementation = |&implementation: &Implementation| {
        let parameter_sets = options.parameter_sets().into_iter();
        parameter_sets.map(move |parameters| (implementation, parameters))
    };
    options
        .sweep
        .implementations
        .iter()
        .flat_map(of_implementation)
        .collect()
}

fn name(options: &Options, (implementation, parameters): (Implementation, Parameters)) -> String {
    let varied = options.varied(parameters).into_iter();
    let varied = varied.map(|(name, value)| format!(", {name} {value}"));
    let program = crate::bench::program(implementation);
    format!("{program}{}", varied.collect::<String>())
}

/// Returns enough numbers of nodes for a smooth curve.
fn smooth(nodes: &[u32]) -> impl Iterator<Item = u32> {
    let min = nodes.iter().copied().min();
    let max = nodes.iter().copied().max();
    let all = std::iter::successors(min, |n| Some(n + 1 + n / 8));
    all.take_while(move |&n| Some(n) < max).chain(max)
}

fn panel(options: &Options, cells: &Cells, shown: &Shown, fault: Fault) -> Panel {
    let points = |(implementation, parameters): (Implementation, Parameters)| {
        let point = |&nodes: &u32| {
            let cell = cells.get(&(
                Line {
                    fault,
                    nodes,
                    parameters,
                },
                implementation,
            ))?;
            let sample = (shown.of)(cell)?;
            Some(sample.point(f64::from(nodes)))
        };
        options.sweep.nodes.iter().filter_map(point).collect()
    };
    let curve = |(implementation, parameters): (Implementation, Parameters)| {
        let value = |nodes: u32| {
            let predicted = formula::predict(
                Line {
                    fault,
                    nodes,
                    parameters,
                },
                implementation,
            )?;
            Some((f64::from(nodes), (shown.formula)(predicted)?))
        };
        smooth(&options.sweep.nodes).filter_map(value).collect()
    };
    Panel {
        heading: format!("{fault}: {}", shown.name),
        y: Measure {
            name: shown.name.into(),
            spacing: Spacing::Logarithmic,
            label: shown.label,
            ticks: None,
        },
        points: lines(options).into_iter().map(points).collect(),
        formula: lines(options).into_iter().map(curve).collect(),
    }
}

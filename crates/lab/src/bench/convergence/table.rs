//! Prints the measurements as a table.

use std::io::Write;

use ringwright_term::Failure;

use super::formula::{self, Prediction};
use super::{Cell, Cells, Options, Parameters};
use crate::bench::table::{self, Table};

pub(super) fn print(options: &Options, cells: &Cells) -> Result<(), Failure> {
    let mut table = Table::new(1, head(options));
    for line in options.lines() {
        let mut row = vec![line.fault.to_string(), line.nodes.to_string()];
        row.extend(
            options
                .varied(line.parameters)
                .into_iter()
                .map(|(_, value)| value),
        );
        let mut of_implementations = options
            .sweep
            .implementations
            .iter()
            .map(|&implementation| cells.get(&(line, implementation)));
        let first = of_implementations.clone().next().flatten();
        for (index, (cell, &implementation)) in of_implementations
            .by_ref()
            .zip(&options.sweep.implementations)
            .enumerate()
        {
            row.extend(shown(cell, formula::predict(line, implementation)));
            if index > 0 {
                row.push(ratio(cell, first));
            }
        }
        table.row(row);
    }
    let mut out = anstream::stdout().lock();
    table.print(&mut out)?;
    out.flush()?;
    Ok(())
}

fn head(options: &Options) -> Vec<String> {
    let mut head = vec!["fault".to_owned(), "nodes".into()];
    let any = Parameters {
        token: 0,
        token_coefficient: 0,
        is_patient: false,
        latency: 0,
        loss: 0,
    };
    let varied = options.varied(any).into_iter();
    head.extend(varied.map(|(name, _)| name.to_owned()));
    for (index, implementation) in options.sweep.implementations.iter().enumerate() {
        head.push(implementation.to_string());
        let figures = [
            "formula",
            "min … max",
            "datagrams",
            "formula",
            "bytes",
            "CPU/node",
        ];
        head.extend(figures.map(String::from));
        if index > 0 {
            head.push("ratio".into());
        }
    }
    head
}

fn shown(cell: Option<&Cell>, predicted: Option<Prediction>) -> Vec<String> {
    let empty = || std::iter::repeat_n(String::new(), 6);
    let Some(cell) = cell else {
        return empty().chain([String::new()]).collect();
    };
    let samples = (&cell.seconds, &cell.datagrams, &cell.bytes, &cell.processor);
    let (Some(seconds), Some(datagrams), Some(bytes), Some(processor)) = samples else {
        let never = format!("never ({})", cell.missed);
        return [never].into_iter().chain(empty()).collect();
    };
    let mut spread = format!(
        "{} … {}",
        table::seconds(seconds.min()),
        table::seconds(seconds.max())
    );
    if cell.missed > 0 {
        spread = format!("{spread}, never {}", cell.missed);
    }
    vec![
        table::seconds(seconds.median()),
        predicted.map_or_else(String::new, |predicted| table::seconds(predicted.seconds)),
        spread,
        table::many(datagrams.median()),
        predicted.map_or_else(String::new, |predicted| table::many(predicted.datagrams)),
        table::many(bytes.median()),
        table::seconds(processor.median()),
    ]
}

/// Returns the median time relative to the first implementation's.
fn ratio(cell: Option<&Cell>, first: Option<&Cell>) -> String {
    let median = |cell: Option<&Cell>| Some(cell?.seconds.as_ref()?.median());
    match (median(cell), median(first)) {
        (Some(this), Some(first)) if first > 0.0 => table::digits(this / first),
        _ => String::new(),
    }
}

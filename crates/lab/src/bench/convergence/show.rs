//! Prints the results: the answer in words, the tables, and what was simulated.

use std::io::{self, Write};

use ringwright_sims::convergence::{LASTING, Scenario};
use ringwright_term::{counted, width};
use ringwright_trace::bench::chart::Chart;
use ringwright_trace::bench::convergence::{Summary, TRADE_OFF_HEAD, trade_off_chart};
use ringwright_trace::bench::table::{self, Table, wrapped};

use super::Results;
use super::file::{ConfFile, Program, Variant};

/// The most columns of any line.
const WIDTH: usize = 100;

pub(super) fn print(results: &Results<'_>) -> io::Result<()> {
    let out = &mut anstream::stdout().lock();
    paragraph(out, &introduction(results.file))?;
    writeln!(out)?;
    let scenarios = results.options.scenarios.iter();
    for sentence in scenarios
        .map(|&it| fault_sentence(results, it))
        .chain([exclusion_sentence(results)])
    {
        writeln!(
            out,
            "* {}",
            wrapped(&sentence, width(WIDTH) - 2).replace('\n', "\n  ")
        )?;
    }
    if let Some((caption, table)) = fault_table(results) {
        writeln!(out)?;
        paragraph(out, &caption)?;
        writeln!(out)?;
        table.print(out)?;
    }
    if !results.options.tokens.is_empty() {
        writeln!(out)?;
        paragraph(out, &trade_off_caption(results))?;
        writeln!(out)?;
        trade_off_table(results).print(out)?;
    }
    writeln!(out)?;
    paragraph(out, &method(results))?;
    out.flush()
}

fn paragraph(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(out, "{}", wrapped(text, width(WIDTH)))
}

/// Says which cluster was measured, and in which mode.
fn introduction(file: &ConfFile) -> String {
    let name = file.name.as_deref().unwrap_or("corosync's defaults");
    let programs: Vec<_> = file.as_written().map(|it| it.program).collect();
    let mode = match (&programs[..], file.config.patience()) {
        ([Program::Corosync], _) => "only a model of corosync 3.1.7 is measured.".to_owned(),
        ([Program::Fast, Program::Patient, ..], _) => "ringwright detects failures fast. Under Pacemaker, or with services, it is \
            patient and waits as long as corosync. In brackets are the patient mode and a model of corosync 3.1.7.".to_owned(),
        (_, Some(cause)) => format!("ringwright is patient and waits as long as corosync, because the file {cause}. In brackets is a model of corosync 3.1.7."),
        (_, None) => "ringwright detects failures fast, as the file demands. In brackets is a model of corosync 3.1.7.".to_owned(),
    };
    let mut sentences = vec![format!("With {name} and {} nodes, {mode}", file.nodes())];
    sentences.extend(file.refusals.iter().cloned());
    sentences.push("These are medians of a simulation:".into());
    sentences.join(" ")
}

/// Returns what `say` says about the first program, and in brackets about the others. Returns `None` if nothing was measured.
fn with_others(results: &Results<'_>, say: impl Fn(&Variant) -> Option<String>) -> Option<String> {
    let mut variants = results.file.as_written();
    let first = say(variants.next()?)?;
    let others = variants.filter_map(|it| Some((it.program, say(it)?)));
    let others: Vec<_> = others.collect();
    // Repeating the same words for each program would hide the differences elsewhere.
    if others.iter().all(|(_, said)| *said == first) {
        return Some(first);
    }
    let others = others
        .iter()
        .map(|(program, said)| format!("{program}: {said}"));
    Some(format!(
        "{first} ({})",
        others.collect::<Vec<_>>().join(", ")
    ))
}

fn fault_sentence(results: &Results<'_>, scenario: Scenario) -> String {
    let time = |of: fn(&Summary) -> f64, endless: &'static str| {
        with_others(results, |variant| {
            let seconds = of(&results.fault(variant, scenario)?);
            Some(if seconds.is_finite() {
                table::seconds(seconds)
            } else {
                endless.into()
            })
        })
    };
    let ring = time(Summary::without_ring, "ever");
    let quorum = time(Summary::without_quorum, "as long as the fault lasts");
    let (Some(ring), Some(quorum)) = (ring, quorum) else {
        return format!(
            "`{scenario}` is left out, because it needs {} nodes.",
            scenario.nodes_min()
        );
    };
    let ring = match ring.as_str() {
        "0" => "the ring keeps running".into(),
        _ => format!("there is no ring for {ring}"),
    };
    let quorum = match quorum.as_str() {
        _ if results.file.config.quorum.provider.is_none() => String::new(),
        "0" => "; quorum is kept".into(),
        _ => format!("; there is no quorum for {quorum}"),
    };
    let during = if scenario.is_lasting() {
        format!(", then in the next {} s", LASTING.as_secs())
    } else {
        ",".into()
    };
    format!("When {}{during} {ring}{quorum}.", scenario.description())
}

fn exclusion_sentence(results: &Results<'_>) -> String {
    let idle = |variant: &Variant| results.idle(variant, results.options.profile);
    let rate = with_others(results, |variant| {
        Some(
            idle(variant)?
                .exclusions_per_hour()
                .map_or("unknown".into(), table::rate),
        )
    });
    let hours = results
        .file
        .as_written()
        .filter_map(idle)
        .map(|it| it.idle_hours());
    let hours = table::digits(hours.fold(0.0, f64::max));
    match rate.as_deref() {
        Some("0") => format!(
            "Without these faults, no healthy node was excluded in {hours} simulated hours."
        ),
        None | Some("unknown") => {
            "No ring of all nodes formed, so exclusions could not be counted.".into()
        }
        Some(rate) => format!(
            "Without these faults, healthy nodes are excluded at a rate of {rate} per hour, over {hours} simulated hours."
        ),
    }
}

/// Returns the table of the faults with its caption; `None` if no fault was measured.
fn fault_table(results: &Results<'_>) -> Option<(String, Table)> {
    let head = [
        "fault",
        "program",
        "median",
        "99 %",
        "max",
        "no ring",
        "no quorum",
        "views",
        "excluded",
    ];
    let (mut table, mut runs) = (Table::new(2, head.map(String::from).into()), None);
    for &scenario in &results.options.scenarios {
        for (index, variant) in results.file.as_written().enumerate() {
            let Some(summary) = results.fault(variant, scenario) else {
                continue;
            };
            runs = Some(summary.runs());
            let fault = if index == 0 { scenario.as_str() } else { "" };
            let outage = |seconds: f64| {
                if seconds.is_finite() {
                    table::seconds(seconds)
                } else {
                    "lasting".into()
                }
            };
            let mut row = vec![fault.to_owned(), variant.program.to_string()];
            row.extend(summary.time_cells());
            row.push(outage(summary.without_ring()));
            row.push(match results.file.config.quorum.provider {
                Some(_) => outage(summary.without_quorum()),
                None => "-".into(),
            });
            row.extend([
                table::many(summary.view_counts().median()),
                table::rate(summary.exclusions()),
            ]);
            table.row(row);
        }
    }
    let runs = runs?;
    let mut caption = format!(
        "Time until all healthy nodes have the same view, over {}. `views` is the median number of different rings on the way, and \
         `excluded` the mean number of healthy nodes that lost their place.",
        counted(runs, "run")
    );
    if results
        .options
        .scenarios
        .contains(&Scenario::RollingRestart)
    {
        caption.push_str(" The time of a rolling restart is the mean for one node.");
    }
    if runs < 100 {
        caption.push_str(" With fewer than 100 runs, the 99th percentile is the maximum.");
    }
    if let Some(first) = results.options.scenarios.iter().find(|it| it.is_lasting()) {
        let seconds = LASTING.as_secs();
        caption = format!(
            "{caption} From `{first}` on, faults last {seconds} s, and the time is the total without a common view."
        );
    }
    Some((caption, table))
}

fn trade_off_caption(results: &Results<'_>) -> String {
    let profile = results.options.trade_off_profile();
    let hours = results
        .file
        .variants
        .iter()
        .filter_map(|it| results.idle(it, profile));
    let hours = table::digits(hours.map(|it| it.idle_hours()).fold(0.0, f64::max));
    let network = if profile == results.options.profile {
        String::new()
    } else {
        format!(" Nothing disturbs the chosen network, so this table assumes {profile}.")
    };
    format!(
        "A shorter `token` notices a cut-off node sooner, but excludes healthy nodes more often. Each row covers {hours} hours; \
         `count` is the number of exclusions in that time, and `views/h` the rate of new rings.{network}"
    )
}

fn trade_off_table(results: &Results<'_>) -> Table {
    let head = ["token", "program"].into_iter().chain(TRADE_OFF_HEAD);
    let (mut table, mut last) = (Table::new(2, head.map(String::from).collect()), None);
    for variant in &results.file.variants {
        let Some(summary) = results.idle(variant, results.options.trade_off_profile()) else {
            continue;
        };
        let token = match variant.token {
            _ if last.replace(variant.token) == Some(variant.token) => String::new(),
            Some(token) => token.to_string(),
            None => "unchanged".into(),
        };
        let mut row = vec![token, variant.program.to_string()];
        row.extend(summary.trade_off_cells(results.file.nodes()));
        table.row(row);
    }
    table
}

/// Says what was simulated, and what was not.
fn method(results: &Results<'_>) -> String {
    let config = &results.file.config;
    let timing = &results.file.variants[0].totem.settings().timing;
    let [token, consensus] =
        [timing.token(), timing.consensus()].map(|it| table::seconds(it.as_secs_f64()));
    let links = config.nodes.iter().map(|node| node.ring_addrs.len()).max();
    let transport = match config.totem.transport {
        ringwright_config::Transport::Knet => {
            format!("knet with {}", counted(links.unwrap_or(1), "link"))
        }
        other => other.to_string(),
    };
    format!(
        "Simulated: ringwright's real protocol code and a model of corosync, over {transport}, with a token timeout of {token} and a \
         consensus timeout of {consensus}. The network has {}. A cut affects all links of a node, and the ring carries no messages. Both \
         daemons take as long to start and stop as real ones. Processor time, disks and encryption cost nothing, so real hosts add \
         some milliseconds for each node.",
        results.options.profile
    )
}

/// Returns the chart of the trade-off, with a line for each program.
pub(super) fn chart(results: &Results<'_>) -> Chart {
    let profile = results.options.trade_off_profile();
    let line = |first: &Variant| {
        let mut variants: Vec<_> = results
            .file
            .variants
            .iter()
            .filter(|it| it.program == first.program)
            .collect();
        variants.sort_by_key(|it| it.totem.settings().timing.token());
        let points = variants
            .into_iter()
            .filter_map(|it| results.idle(it, profile)?.trade_off_point());
        points.collect()
    };
    let name = |variant: &Variant| match variant.program {
        Program::Corosync => "model of corosync".into(),
        ours => format!("ringwright, {ours}"),
    };
    let file = results.file;
    trade_off_chart(
        format!(
            "Simulated, with {profile}. Each point is a value of `token`; bars reach from the least to the most."
        ),
        file.as_written().map(name).collect(),
        vec![(
            format!("{} nodes", file.nodes()),
            file.as_written().map(line).collect(),
        )],
    )
}

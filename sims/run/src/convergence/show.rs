//! Prints the results of `bench convergence`: an answer that fits one screen, and with `--details`
//! the full tables and what was simulated.
//!
//! It also builds the chart for `--svg`.

use std::io::{self, Write};

use ringwright_conf::lint::device_starts;
use ringwright_conf::term::counted;
use ringwright_step::convergence::{LASTING, Profile, Scenario};
use ringwright_totem::ring::Cause;

use super::results::{Results, recovery};
use crate::bench::chart;
use crate::bench::convergence::Summary;
use crate::bench::file::{Program, Variant};
use crate::bench::intervals::{TRADE_OFF_HEAD, TRADE_OFF_LEGEND};
use crate::bench::table::{self, Table};
use crate::bench::text::{list_item, paragraph};

impl Results<'_> {
    /// Returns false if the cluster has no quorum provider, or no quorum even without faults.
    fn measures_quorum(&self) -> bool {
        let mut idle = self
            .file
            .as_written()
            .filter_map(|it| self.idle_runs(it, self.options.profile));
        self.file.config.quorum.provider.is_some() && !idle.all(|it| it.never_has_quorum())
    }

    /// Returns the runs that observed an idle cluster on this network, and then cut off a node.
    fn idle_runs(&self, variant: &Variant, profile: Profile) -> Option<Summary> {
        self.summary(variant, |it| it.profile == profile && it.idle_seconds > 0)
    }
}

pub(super) fn print(results: &Results<'_>, details: bool) -> io::Result<()> {
    let out = &mut anstream::stdout().lock();
    paragraph(
        out,
        &format!("{}{}", headline(results), introduction(results)),
    )?;
    writeln!(out)?;
    overview(results).print(out)?;
    writeln!(out)?;
    let file = results.file;
    let notes = quorum_sentences(results)
        .into_iter()
        .chain([exclusion_sentence(results)])
        .chain(token_sentence(results))
        .chain(warnings(results))
        .chain(file.watchdog_warning(&Vec::new()))
        .chain(file.notes());
    for note in notes {
        list_item(out, &note)?;
    }
    if !details {
        return out.flush();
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

/// Answers the usual question: how long the loss of a node stops the other nodes. Returns an empty
/// text if no such fault was measured.
fn headline(results: &Results<'_>) -> String {
    let sentence = |scenario: Scenario| {
        let times = with_others(results, |variant| {
            let times = recovery(
                results,
                &results.runs_of_fault(variant, scenario)?,
                scenario,
            );
            let [min, max] = [times.min(), times.max()].map(table::seconds);
            Some(format!("{min} to {max}"))
        })?;
        let fault = scenario.description();
        Some(format!(
            "When {fault}, the others' new ring is ready after {times}. "
        ))
    };
    let losses = [Scenario::PowerFailure, Scenario::Cut, Scenario::Kill];
    losses.into_iter().find_map(sentence).unwrap_or_default()
}

/// Says which cluster was measured, and in which mode.
fn introduction(results: &Results<'_>) -> String {
    let file = results.file;
    let name = file.name.as_deref().unwrap_or("corosync's defaults");
    let programs: Vec<_> = file.as_written().map(|it| it.program).collect();
    let mode = match (&programs[..], file.config.patient_cause()) {
        ([Program::Corosync], _) => "only corosync is simulated".into(),
        ([Program::Fast, Program::Patient, ..], _) => {
            "ringwright is fast, but patient under Pacemaker or with services".into()
        }
        (_, Some(Cause::Quorum)) if file.config.quorum_options().device.is_some() => {
            "ringwright is patient, because the file has a quorum device".into()
        }
        (_, Some(cause)) => format!("ringwright is patient, because the file {cause}"),
        (_, None) => "ringwright is fast, as the file demands".to_owned(),
    };
    format!(
        "With {name} and {} nodes, {mode}; {}. Simulated medians until the nodes agree and serve:",
        file.nodes(),
        file.corosync
    )
}

/// Returns the median time of each fault and program. Two faults share a row, so that the answer
/// fits one screen.
fn overview(results: &Results<'_>) -> Table {
    let file = results.file;
    let cells = |&scenario: &Scenario| {
        let median = |variant| {
            let summary = results.runs_of_fault(variant, scenario)?;
            Some(table::seconds(
                recovery(results, &summary, scenario).median(),
            ))
        };
        let medians = file.as_written().map(|it| median(it).unwrap_or("-".into()));
        (scenario.as_str(), medians.collect::<Vec<_>>())
    };
    let faults: Vec<_> = results.options.scenarios.iter().map(cells).collect();
    let (left, right) = faults.split_at(faults.len().div_ceil(2));
    let width = right.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let row = |left: &(&str, Vec<String>), right: Option<&(&str, Vec<String>)>| {
        let mut row = [vec![left.0.to_owned()], left.1.clone()].concat();
        if let Some((name, medians)) = right {
            row.push(format!("  {name:<0$}", width.max("fault".len())));
            row.extend(medians.clone());
        }
        row
    };
    let programs = file.as_written().map(|it| it.program.to_string());
    let head = ("fault", programs.collect());
    let mut table = Table::new(1, row(&head, right.first().map(|_| &head)));
    for (index, fault) in left.iter().enumerate() {
        table.row(row(fault, right.get(index)));
    }
    table
}

/// Returns a sentence for each circumstance without which the figures would mislead.
fn warnings(results: &Results<'_>) -> Vec<String> {
    let (config, mut warnings) = (&results.file.config, results.file.refusals.clone());
    for scenario in &results.options.scenarios {
        let obstacle = results.file.obstacle(*scenario);
        warnings.extend(obstacle.map(|why| format!("`{scenario}` is left out, because {why}.")));
    }
    if results.options.scenarios.iter().any(|it| it.is_lasting()) {
        warnings.push(format!(
            "For a fault that lasts {} s, the time is the total without a common view.",
            LASTING.as_secs()
        ));
    }
    if config.quorum_options().device.is_some() && device_starts(config) {
        warnings.push("Both sides of a cut still reach the device's server.".into());
    } else if config.quorum.provider.is_none() {
        warnings.push("The file has no quorum provider, so both sides of a cut go on.".into());
    } else if !results.measures_quorum() {
        warnings.push(
            "The cluster never had quorum, even with all nodes running; check its votes.".into(),
        );
    } else if !config.quorum_options().exclusivity().is_plain()
        && config.quorum_options().device.is_none()
    {
        warnings.push("With these quorum options, both sides of a cut may keep quorum.".into());
    }
    for variant in results.file.as_written() {
        let scenarios = results.options.scenarios.iter();
        let summaries: Vec<_> = scenarios
            .filter_map(|it| results.runs_of_fault(variant, *it))
            .collect();
        let [broken, all] = [Summary::runs_without_fault, Summary::runs]
            .map(|count| summaries.iter().map(count).sum::<usize>());
        if broken > 0 {
            warnings.push(format!(
                "With `{}`, this network broke the ring even before the fault in {broken} of {all} runs, which count as `never`.",
                variant.program
            ));
        }
    }
    warnings
}

/// Returns the text that `say` gives for the first program, followed in brackets by its texts for
/// the other programs. Returns `None` if nothing was measured.
fn with_others(results: &Results<'_>, say: impl Fn(&Variant) -> Option<String>) -> Option<String> {
    let mut variants = results.file.as_written();
    let first = say(variants.next()?)?;
    // Repeating the same words for each program would hide the differences.
    let others = variants.filter_map(|it| Some((it.program, say(it)?)));
    let others: Vec<_> = others.filter(|(_, said)| *said != first).collect();
    if others.is_empty() {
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

/// Returns the time without a ring after a fault.
fn without_ring(summary: &Summary) -> String {
    match summary.outages(|it| it.without_ring).map(|it| it.median()) {
        None => "unknown".into(),
        // The runs were given up, so the outage has no measured end.
        Some(seconds) if seconds > 0.0 && summary.times().median().is_infinite() => {
            format!("over {}", table::seconds(seconds))
        }
        Some(seconds) => table::seconds(seconds),
    }
}

/// Returns the time without quorum after a fault. A median would hide runs in which quorum never
/// returns, as when one node has most of the votes. If there are such runs, this returns
/// `lost(their number, all runs)` instead.
fn without_quorum(
    summary: &Summary,
    scenario: Scenario,
    lost: fn(usize, usize) -> String,
) -> String {
    match (
        summary
            .outages(|it| it.without_quorum)
            .map(|it| it.median()),
        summary.count_outages(|it| it.ends_without_quorum),
    ) {
        (None, _) => "unknown".into(),
        // Under a lasting fault quorum comes and goes, so the state at the end means nothing.
        (Some(_), runs @ 1..) if !scenario.is_lasting() => lost(runs, summary.runs()),
        (Some(seconds), _) => table::seconds(seconds),
    }
}

/// Says what becomes of quorum after a fault; `None` if that wasn't measured.
fn quorum_clause(results: &Results<'_>, scenario: Scenario) -> Option<String> {
    let say = |variant: &Variant| {
        let summary = results.runs_of_fault(variant, scenario)?;
        let count = |is_lost| {
            summary.count_outages(|it| it.victim_has_quorum && it.ends_without_quorum == is_lost)
        };
        let (all, lost) = (
            summary.runs(),
            summary.count_outages(|it| it.ends_without_quorum),
        );
        Some(match (count(false), count(true)) {
            (both @ 1.., _) => format!("both sides have quorum in {both} of {all} runs"),
            (_, moved @ 1..) if moved == lost => {
                format!("one side has quorum, which is the cut-off node in {moved} of {all} runs")
            }
            _ => {
                let lost = |runs, all| format!("an unlimited time in {runs} of {all} runs");
                match without_quorum(&summary, scenario, lost).as_str() {
                    "0" => "quorum is kept".into(),
                    time => format!("no quorum for {time}"),
                }
            }
        })
    };
    with_others(results, say).filter(|_| results.measures_quorum())
}

/// Says what becomes of quorum, with one sentence for all faults that end alike.
fn quorum_sentences(results: &Results<'_>) -> Vec<String> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    // A cluster that is starting has no quorum to lose.
    let scenarios = results.options.scenarios.iter();
    for &scenario in scenarios.filter(|it| **it != Scenario::ColdStart) {
        let Some(clause) = quorum_clause(results, scenario) else {
            continue;
        };
        match groups.iter_mut().find(|(known, _)| *known == clause) {
            Some((_, faults)) => faults.push(scenario.as_str()),
            None => groups.push((clause, vec![scenario.as_str()])),
        }
    }
    let sentences = groups.into_iter();
    sentences
        .map(|(clause, faults)| format!("After {}: {clause}.", faults.join(", ")))
        .chain(cut_off_sentence(results))
        .collect()
}

/// Says when the node that is cut off gives up quorum; `None` if that wasn't measured.
fn cut_off_sentence(results: &Results<'_>) -> Option<String> {
    let times = with_others(results, |variant| {
        let runs = results.runs_of_fault(variant, Scenario::Cut)?;
        let times = runs.cut_off_times();
        // A quorum device or a tie breaker may let that node keep quorum in some runs.
        Some(if times.min().is_finite() && times.max().is_infinite() {
            format!("{} or later, if at all", table::seconds(times.min()))
        } else {
            table::seconds(times.median())
        })
    });
    let times = times.filter(|_| results.measures_quorum())?;
    Some(format!("A node that is cut off gives up quorum: {times}."))
}

/// Says what other values of `token` would cost with corosync, or else with ringwright.
fn token_sentence(results: &Results<'_>) -> Option<String> {
    let (file, profile) = (results.file, results.options.trade_off_profile());
    let program = file.reference().program;
    let variants = file.variants.iter().filter(|it| it.program == program);
    let figures = variants.filter_map(|variant| {
        let (token, runs) = (variant.token?, results.idle_runs(variant, profile)?);
        let cut = table::seconds(runs.times().median());
        let rate = table::format_rate(runs.exclusions_per_hour()?);
        Some((token.to_string(), (cut, rate)))
    });
    let (tokens, (cuts, rates)): (Vec<_>, (Vec<_>, Vec<_>)) = figures.collect();
    let hosts = if profile == results.options.profile {
        "these hosts"
    } else {
        "hosts that stall"
    };
    (!tokens.is_empty()).then(|| {
        let [tokens, cuts, rates] = [tokens, cuts, rates].map(|words| words.join(" / "));
        format!(
            "With `token` {tokens}, {program} notices a cut after {cuts}, and on {hosts} excludes \
             {rates} healthy nodes an hour. A new `token` needs a restart."
        )
    })
}

fn exclusion_sentence(results: &Results<'_>) -> String {
    let idle = |variant: &Variant| results.idle_runs(variant, results.options.profile);
    let rate = with_others(results, |variant| {
        Some(
            idle(variant)?
                .exclusions_per_hour()
                .map_or("unknown".into(), table::format_rate),
        )
    });
    let hours = results
        .file
        .as_written()
        .filter_map(idle)
        .map(|it| it.idle_hours());
    let hours = table::three_digits(hours.fold(0.0, f64::max));
    let network = match results.options.profile {
        Profile::LAN => "on a quiet LAN".into(),
        profile => format!("with {profile}"),
    };
    match rate.as_deref() {
        Some("0") => format!(
            "Without these faults, {network}, no healthy node was excluded in {hours} simulated hours."
        ),
        None | Some("unknown") => {
            "No ring of all nodes formed, so exclusions could not be counted.".into()
        }
        Some(rate) => format!(
            "Without these faults, {network}, healthy nodes are excluded at a rate of {rate} per hour, over {hours} simulated hours."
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
            let Some(summary) = results.runs_of_fault(variant, scenario) else {
                continue;
            };
            runs = Some(summary.runs());
            let fault = if index == 0 { scenario.as_str() } else { "" };
            let mut row = vec![fault.to_owned(), variant.program.to_string()];
            row.extend(summary.time_cells());
            row.push(without_ring(&summary));
            row.push(if results.measures_quorum() {
                without_quorum(&summary, scenario, |runs, all| format!("lost {runs}/{all}"))
            } else {
                "-".into()
            });
            row.extend([
                table::format_count(summary.view_counts().median()),
                table::format_rate(summary.exclusions()),
            ]);
            table.row(row);
        }
    }
    let runs = runs?;
    let mut caption = format!(
        "Time until all healthy nodes have the same view, over {}. `views` is the median number of different rings on the way, and \
         `excluded` the mean number of healthy nodes that lost their place. `lost 1/2` means that they stayed without quorum in one of two runs.",
        counted(runs, "run")
    );
    if results
        .options
        .scenarios
        .contains(&Scenario::RollingRestart)
    {
        caption.push_str(" A rolling restart has 16 nodes at most; its time is the mean for one node, and its other figures are totals.");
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
        .filter_map(|it| results.idle_runs(it, profile));
    let hours = table::three_digits(hours.map(|it| it.idle_hours()).fold(0.0, f64::max));
    let network = if profile == results.options.profile {
        String::new()
    } else {
        format!(" Nothing disturbs the chosen network, so this table assumes {profile}.")
    };
    let consensus = match results.file.config.totem.timing_keys.consensus {
        Some(_) => " The file's `consensus` changes in proportion.",
        None => "",
    };
    format!(
        "A shorter `token` notices a cut-off node sooner, but excludes healthy nodes more often. Each row covers {hours} hours. \
         {TRADE_OFF_LEGEND}{consensus}{network} `ringwright bench timers` recommends a `token` for your hosts' real stalls."
    )
}

fn trade_off_table(results: &Results<'_>) -> Table {
    let head = ["token", "program"].into_iter().chain(TRADE_OFF_HEAD);
    let (mut table, mut last) = (Table::new(2, head.map(String::from).collect()), None);
    for variant in &results.file.variants {
        let Some(summary) = results.idle_runs(variant, results.options.trade_off_profile()) else {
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
    let timing = &results.file.reference().totem.settings().timing;
    let [token, consensus] =
        [timing.token(), timing.consensus()].map(|it| table::seconds(it.as_secs_f64()));
    let code = if results.file.variants[0].program == Program::Corosync {
        ""
    } else {
        "ringwright's real protocol code and "
    };
    let transport = match config.totem.transport {
        ringwright_conf::Transport::Knet => {
            format!("knet with {}", counted(results.file.links(), "link"))
        }
        other => other.to_string(),
    };
    format!(
        "Simulated: {code}a model of corosync, over {transport}, with a token timeout of {token} and a \
         consensus timeout of {consensus}. The network has {}. A cut affects all links of a node, and the ring carries no messages. Both \
         daemons take as long to start and stop as real ones. Sending or receiving a datagram takes {} µs of processor time, and \
         disks take no time.",
        results.options.profile, results.options.profile.processor.datagram_us
    )
}

/// Returns the chart of the trade-off as SVG, with a row for each program.
pub(super) fn chart(results: &Results<'_>) -> String {
    let (file, profile) = (results.file, results.options.trade_off_profile());
    let row = |first: &Variant| {
        let variants = file
            .variants
            .iter()
            .filter(|it| it.program == first.program);
        let settings = variants.filter_map(|variant| {
            results
                .idle_runs(variant, profile)?
                .setting(variant.token.is_none())
        });
        (first.program.label(), settings.collect())
    };
    let conditions = format!("{} simulated nodes, with {profile}.", file.nodes());
    let rows: Vec<_> = file.as_written().map(row).collect();
    chart::trade_off(&conditions, "now", &rows)
}

//! Prints what an operator wants to know about a corosync.conf, on one screen: whether it can split
//! the brain or block, how long a failover takes, why, and which key shortens it.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use ringwright_conf::CorosyncVersion;
use ringwright_conf::term::Outcome;
use ringwright_step::Step;
use ringwright_step::convergence::{Outage, Profile, Scenario};
use ringwright_step::scenario::Case;
use ringwright_step::script::{Link, Script, ScriptCommand, Store};
use ringwright_totem::quorum::Split;
use ringwright_totem::{Instant, NodeId};

use super::results::{Options, Results, Run, recovery};
use crate::bench::convergence::Summary;
use crate::bench::file::{ConfFile, Program, TOKEN_MIN, Timers, Variant};
use crate::bench::parallel;
use crate::bench::release::VersionHints;
use crate::bench::sample::Sample;
use crate::bench::table::{Table, seconds};
use crate::bench::text::{labelled, paragraph};
use crate::pages::html::Page;
use crate::pages::story;

/// The faults that the verdict rests on, each with its heading.
const FAULTS: [(Scenario, &str); 4] = [
    (Scenario::PowerFailure, "power fails"),
    (Scenario::Cut, "cut off"),
    (Scenario::Kill, "daemon dies"),
    (Scenario::Hang, "daemon hangs"),
];
/// The runs of each fault with five to eight nodes. They hit each node, and take a few seconds.
const SEEDS: u64 = 30;
/// The most names in a list.
const NAMES_MAX: usize = 5;
/// The lower `token_coefficient` that is tried, in ms. It is about a fifth of the default.
const COEFFICIENT_LOW: u32 = 125;
/// The quorum device's `timeout` that is tried, in ms.
const DEVICE_TIMEOUT_LOW: u128 = 3000;
/// A key is only named if the failover then takes at most this share of its time.
const WORTHWHILE: f64 = 0.85;

/// Simulates the cluster of a corosync.conf, prints the verdict, and draws a cut on a `page`.
/// Without a `version` of corosync, the newest that accepts the file is assumed.
pub fn examine(path: &Path, version: Option<CorosyncVersion>, page: &Path) -> Outcome {
    let hints = VersionHints {
        option: version,
        ..VersionHints::default()
    };
    let file = ConfFile::read(Some(path), 0, &[], hints)?;
    // A verdict on ringwright alone would hide that corosync doesn't start with the file.
    let is_refused = file.reference().program != Program::Corosync;
    if let Some(errors) = file.check_messages().filter(|_| is_refused) {
        return Err(errors);
    }
    let options = Options {
        profile: Profile::LAN,
        scenarios: FAULTS.map(|(fault, _)| fault).into(),
        tokens: Vec::new(),
        seeds: match file.nodes() {
            ..5 => None,
            5..=8 => Some(SEEDS),
            _ => Some(3),
        },
        hours: Some(0.0),
        jobs: None,
    };
    let results = Results::measure(&options, &file);
    let status = results.status()?;
    draw_cut(&results).write(page)?;
    print(&results, page)?;
    Ok(status)
}

/// Returns the page on which the first node is cut off, with corosync and with ringwright.
fn draw_cut(results: &Results<'_>) -> Page {
    let settings = results.file.reference().totem.settings();
    let (nodes, timing) = (settings.ids(), &settings.timing);
    let whole_seconds = |time: Duration| Duration::from_secs(time.as_secs() + 5);
    // The ring has to form before the cut, and to settle after it.
    let cut = Instant::ZERO + whole_seconds(timing.token() * 2);
    let device = Duration::from_secs_f64(device_wait(results).unwrap_or(0.0));
    let until = cut + whole_seconds(timing.token() + timing.consensus() + device);
    let start = |&node| {
        (
            Instant::ZERO,
            ScriptCommand::Start {
                node,
                store: Store::Kept,
            },
        )
    };
    let mut script: Script = nodes.iter().map(start).collect();
    let (first, others) = nodes.split_at(1);
    for (from, to) in [(first, others), (others, first)] {
        let (from, to, link) = (from.to_vec(), to.to_vec(), Link::cut());
        script.push((cut, ScriptCommand::Link { from, to, link }));
    }
    let mut variants = vec![results.file.reference(), &results.file.variants[0]];
    variants.dedup_by_key(|variant| variant.program);
    let run = |variant: &&Variant| {
        let case = Case::new(variant.totem.settings().clone(), script.clone(), until);
        case.run::<Step>().timeline
    };
    let timelines = parallel::map(&variants, None, run);
    let mut page = Page::new(&format!("{} is cut off", names(results, [first[0]])));
    page.text("A simulation of your corosync.conf, with one floating IP address and no fencing.");
    page.films(&timelines.iter().collect::<Vec<_>>());
    for timeline in &timelines {
        page.timeline(&story::software_of(timeline), "", timeline);
    }
    page
}

fn print(results: &Results<'_>, page: &Path) -> io::Result<()> {
    let (out, file) = (&mut anstream::stdout().lock(), results.file);
    let hosts = names(results, results.file.reference().totem.settings().ids());
    paragraph(out, &format!("For {hosts}; {}.", file.corosync))?;
    labelled(out, "Split brain", &split_brain(results))?;
    labelled(out, "Blocking", &blocking(results))?;
    if let Some(times) = failover_times(results) {
        labelled(out, "Failover", &failover(results, &times))?;
        labelled(out, "Consists of", &parts(results))?;
        labelled(out, "Shorter", &shorter(results, times.max()))?;
    }
    writeln!(out)?;
    medians(results).print(out)?;
    if let Some(warnings) = file.warnings() {
        labelled(out, "Warnings", &format!("{warnings}."))?;
    }
    let links = (file.links() > 1).then(|| "A cut hits all links of a node.".into());
    let patient = (file.variants[0].program == Program::Patient)
        .then(|| "With these timers or quorum options, ringwright has corosync's timeouts.".into());
    let notes = patient.into_iter().chain(links);
    let notes = notes.chain(file.refusals.iter().cloned());
    let notes = notes.chain(file.watchdog_warning(&Vec::new()));
    let notes: Vec<_> = notes.chain(file.ignored_keys()).collect();
    if !notes.is_empty() {
        labelled(out, "Notes", &notes.join(" "))?;
    }
    labelled(out, "Pictures", &page.display().to_string())
}

/// Returns the table of each daemon's times after the faults of one node.
fn medians(results: &Results<'_>) -> Table {
    let head = ["Simulated medians"]
        .into_iter()
        .chain(FAULTS.map(|(_, words)| words));
    let mut table = Table::new(1, head.map(String::from).collect());
    let mut variants: Vec<_> = results.file.as_written().collect();
    variants.sort_by_key(|variant| variant.program != Program::Corosync);
    let has_fast = variants.iter().any(|it| it.program == Program::Fast);
    for variant in variants {
        let name = match variant.program {
            Program::Corosync => "corosync",
            Program::Patient if has_fast => "ringwright under Pacemaker",
            _ => "ringwright",
        };
        let times = FAULTS.map(|(fault, _)| {
            let runs = results.runs_of_fault(variant, fault);
            runs.map_or("-".into(), |runs| {
                seconds(recovery(results, &runs, fault).median())
            })
        });
        table.row([name.into()].into_iter().chain(times).collect());
    }
    table
}

/// Returns the runs of a fault with the daemon that the verdict is about.
fn runs_of<'a>(results: &'a Results<'_>, scenario: Scenario) -> impl Iterator<Item = &'a Run> {
    let program = results.file.reference().program;
    let runs = results.runs.iter();
    runs.filter(move |run| run.program == program && run.trial.scenario == scenario)
}

fn names(results: &Results<'_>, nodes: impl IntoIterator<Item = NodeId>) -> String {
    let setup = results.file.reference().totem.settings().setup.as_ref();
    let machines = &setup.expect("a file has machines").machines;
    let name = |node| machines[&node].hostname.clone();
    let mut names: Vec<_> = nodes.into_iter().map(name).collect();
    if names.len() > NAMES_MAX {
        let more = names.split_off(NAMES_MAX - 2).len();
        names.push(format!("{more} more"));
    }
    story::list(&names)
}

/// Names the nodes whose fault had some outcome, as in "one of alpha and beta". Returns `None` if
/// no run had the outcome.
fn victims(
    results: &Results<'_>,
    scenario: Scenario,
    has_outcome: fn(Outage) -> bool,
) -> Option<String> {
    let runs = runs_of(results, scenario);
    let hit = runs.filter(|run| run.measurement.fault.outage.is_some_and(has_outcome));
    let hit: BTreeSet<_> = hit.map(|run| NodeId(run.measurement.victim)).collect();
    match hit.len() {
        0 => None,
        count if count == results.file.nodes() as usize => Some("any one node".into()),
        1 => Some(names(results, hit)),
        _ => Some(format!("one of {}", names(results, hit))),
    }
}

fn split_brain(results: &Results<'_>) -> String {
    let file = results.file;
    let split = match file.config.quorum.provider {
        Some(_) => file.reference().totem.settings().quorum.exclusivity().split,
        None => Some(Split::NoProvider),
    };
    let Some(cause) = split else {
        return "No. After any split, at most one side keeps quorum.".into();
    };
    let is_both = |outage: Outage| outage.victim_has_quorum && !outage.ends_without_quorum;
    let when = match victims(results, Scenario::Cut, is_both) {
        Some(names) => format!("That happens when {names} is cut off."),
        None if cause == Split::NoProvider => "That happens in every split.".into(),
        None => "Cutting off one node didn't cause it, but other faults can.".into(),
    };
    let remedy = match (cause, file.nodes()) {
        (Split::TwoNode, 2) => "Use fencing, or replace `two_node` by a quorum device.",
        (Split::TwoNode, _) => "Remove `two_node`, which is meant for two nodes.",
        (Split::MovingTieBreaker, _) => "Name one node in `auto_tie_breaker_node`.",
        _ => "Only fencing then keeps a service from running twice.",
    };
    format!("Yes: {cause}. {when} {remedy}")
}

fn blocking(results: &Results<'_>) -> String {
    let file = results.file;
    let options = &file.reference().totem.settings().quorum;
    if file.config.quorum.provider.is_none() {
        return "No. Without a quorum provider, every node always goes on.".into();
    }
    let mut sentences = Vec::new();
    let is_lost = |outage: Outage| outage.ends_without_quorum;
    if let Some(names) = victims(results, Scenario::PowerFailure, is_lost) {
        let remedy = match file.nodes() {
            2 if options.device.is_none() => " A third node or a quorum device prevents that.",
            _ => "",
        };
        sentences.push(format!(
            "Yes: if {names} fails, the rest has no quorum.{remedy}"
        ));
    } else {
        // The simulation only takes one node away, and in a large cluster not each node.
        let rules = ["no-votes", "heavy-node", "even-votes"];
        let findings = file.findings().into_iter();
        let found = findings.filter(|found| rules.contains(&found.rule.name));
        sentences.extend(found.map(|found| match found.rule.name {
            "even-votes" => format!(
                "Not when one node fails, but in an even split. There are {}.",
                found.message
            ),
            _ => format!("Yes: {}.", found.message),
        }));
    }
    if sentences.is_empty() {
        sentences.push("Not when one node fails.".into());
        sentences.extend(further_failures(results));
    }
    if options.wait_for_all.unwrap_or(options.two_node) != 0 {
        let key = match options.wait_for_all {
            Some(_) => "`wait_for_all`",
            None => "`two_node` implies `wait_for_all`",
        };
        sentences.push(format!(
            "At a start of the whole cluster, none has quorum until all are up ({key})."
        ));
    }
    sentences.join(" ")
}

/// Says how many failures cost the quorum. Returns `None` if the options allow a split brain,
/// because the count then depends on the order of the failures.
fn further_failures(results: &Results<'_>) -> Option<String> {
    let options = &results.file.reference().totem.settings().quorum;
    let exclusivity = Some(options.exclusivity()).filter(|found| found.split.is_none())?;
    let mut votes: Vec<u32> = exclusivity.votes.iter().map(|(_, votes)| *votes).collect();
    // A device that allows no split brain has one vote.
    let device_votes = u32::from(options.device.is_some());
    let total = votes.iter().sum::<u32>() + device_votes;
    let needed = total.max(options.expected_votes) / 2 + 1;
    if let Some(node) = exclusivity.tie_breaker {
        let name = names(results, [node]);
        return Some(format!(
            "Quorum takes {needed} of the {total} votes, or half of them with {name}."
        ));
    }
    // Quorum is lost soonest if the nodes with the most votes fail first, so they are sorted last.
    votes.sort_unstable();
    let keeps_quorum =
        |failed: &usize| votes[..votes.len() - failed].iter().sum::<u32>() + device_votes >= needed;
    let count = (0..votes.len()).take_while(keeps_quorum).count();
    let device = options
        .device
        .map_or("", |_| ", and the quorum device counts as a node");
    Some(format!(
        "Quorum takes {needed} of the {total} votes, so {count} failed nodes can stop the \
         cluster{device}."
    ))
}

fn power_failures(results: &Results<'_>) -> Option<Summary> {
    results.runs_of_fault(results.file.reference(), Scenario::PowerFailure)
}

/// Returns the seconds from a power failure until the others serve; `None` if they never agree.
fn failover_times(results: &Results<'_>) -> Option<Sample> {
    let runs = power_failures(results)?;
    Some(recovery(results, &runs, Scenario::PowerFailure)).filter(|times| times.max().is_finite())
}

fn failover(results: &Results<'_>, times: &Sample) -> String {
    let runs = power_failures(results);
    let is_futile = |runs: Summary| runs.count_outages(|it| it.ends_without_quorum) == runs.runs();
    let rest = if runs.is_some_and(is_futile) {
        "But without quorum, no service moves."
    } else {
        "Fencing and starting your services come on top."
    };
    format!(
        "After a node's power failure, the others have a new ring in {}, at most {}. {rest}",
        seconds(times.median()),
        seconds(times.max())
    )
}

/// Returns the most seconds for which a new ring waits for the vote of its quorum device.
fn device_wait(results: &Results<'_>) -> Option<f64> {
    let wait = failover_times(results)?.max() - power_failures(results)?.times().max();
    Some(wait).filter(|wait| *wait > 0.1)
}

fn parts(results: &Results<'_>) -> String {
    let (file, timing) = (
        results.file,
        &results.file.reference().totem.settings().timing,
    );
    let [token, consensus] =
        [timing.token(), timing.consensus()].map(|it| seconds(it.as_secs_f64()));
    let added = match (file.nodes() - 2, file.coefficient()) {
        (0, _) | (_, 0) => String::new(),
        (more, each) => format!(" + {more} × `token_coefficient` {each}"),
    };
    let default = match file.config.totem.timing_keys.consensus {
        Some(1..) => "",
        _ => ", by default 1.2 times as long",
    };
    let device = device_wait(results).map(seconds);
    let device = device.map(|wait| format!(", and up to {wait} for the vote of the quorum device"));
    format!(
        "up to {token} to notice the silence (`token` {}{added}), then up to {consensus} to wait \
         for the node's answer (`consensus`{default}){}.",
        file.token(),
        device.unwrap_or_default()
    )
}

/// Returns the changes that may shorten a failover, each as the paths of its keys and their values.
fn candidates(results: &Results<'_>) -> Vec<Vec<(String, u128)>> {
    let file = results.file;
    let (token, coefficient) = (file.token(), file.coefficient());
    let in_totem = |mut timers: Timers| {
        timers.retain(|timer| *timer != ("token", token.into()));
        timers
            .into_iter()
            .map(|(key, ms)| (format!("totem.{key}"), ms))
            .collect::<Vec<_>>()
    };
    let lower_token = (token / 3).next_multiple_of(500).max(TOKEN_MIN);
    let usual_consensus = (file.token_timeout().as_millis() * 6 / 5).next_multiple_of(100);
    let consensus = results.file.reference().totem.settings().timing.consensus();
    let changes = [
        (lower_token < token).then(|| file.timers(lower_token, coefficient)),
        (coefficient > COEFFICIENT_LOW).then(|| file.timers(token, COEFFICIENT_LOW)),
        (consensus.as_millis() > usual_consensus).then(|| vec![("consensus", usual_consensus)]),
    ];
    let changes = changes.into_iter().flatten().map(in_totem);
    let device = device_wait(results).map(|_| ("quorum.device.timeout".into(), DEVICE_TIMEOUT_LOW));
    changes.chain(device.map(|key| vec![key])).collect()
}

/// Simulates each candidate, and names the two that shorten the `longest` failover most.
fn shorter(results: &Results<'_>, longest: f64) -> String {
    let program = results.file.reference().program;
    let trials: Vec<_> = runs_of(results, Scenario::PowerFailure).collect();
    let measured = candidates(results).into_iter().filter_map(|keys| {
        let cluster = results.file.cluster_with(program, &keys).ok()?;
        let runs = Summary::new(parallel::map(&trials, results.options.jobs, |run| {
            cluster.measure(&run.trial)
        }))?;
        Some((recovery(results, &runs, Scenario::PowerFailure).max(), keys))
    });
    let mut measured: Vec<_> = measured
        .filter(|(time, _)| *time < longest * WORTHWHILE)
        .collect();
    measured.sort_by(|one, other| one.0.total_cmp(&other.0));
    let offers = measured.iter().take(2).map(|(time, keys)| {
        let keys = keys.iter().map(|(path, ms)| {
            // Operators know the keys of `totem` without their section.
            format!("`{}: {ms}`", path.trim_start_matches("totem."))
        });
        format!(
            "{} gives at most {}",
            story::list(&keys.collect::<Vec<_>>()),
            seconds(*time)
        )
    });
    match offers.collect::<Vec<_>>().join(", or ") {
        none if none.is_empty() => {
            format!("No key saves much, and a `token` below {TOKEN_MIN} excludes healthy nodes.")
        }
        offers => format!(
            "{offers}, after a restart of corosync. But a shorter stall then costs a node its \
             place or its vote, so keep to what your vendor prescribes."
        ),
    }
}

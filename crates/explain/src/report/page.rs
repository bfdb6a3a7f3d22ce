//! Writes the result of `explain` as an HTML page, for `--html`.
//!
//! It has the same content as the verbose text from `show`, and in addition a timeline for each
//! class of fault. The crate `ringwright-explain` renders the page.

use std::path::Path;

use ringwright_conf::Severity;
use ringwright_conf::term::Failure;
use ringwright_run::pages::html::{Page, Share};
use ringwright_run::pages::story::implementation;
use ringwright_step::script::text;

use super::show::{
    causes, changed_files, describe, format_percentage, notes, proof_row, question_text,
    replay_line,
};
use super::{Explanation, repairs};
use crate::answer::{Answer, next_command};
use crate::logs::Facts;
use crate::logs::story::Story;

/// Writes the page. What logs and captures show comes before what simulations suggest.
pub(super) fn write(
    path: &Path,
    observed: &[Answer],
    facts: &Facts,
    explained: &[Explanation],
) -> Result<(), Failure> {
    let question = explained.first().filter(|_| observed.is_empty());
    let title = question.map_or_else(|| "What is wrong with the cluster?".into(), question_text);
    let mut page = Page::new(&title);
    causes_in_short(&mut page, observed, &facts.story);
    if observed.is_empty() && explained.is_empty() {
        page.text(facts.story.without_cause());
    }
    for (heading, items) in facts.story.lists(!observed.is_empty(), false) {
        if items.is_empty() {
            continue;
        }
        page.heading(&heading);
        let rows: Vec<_> = items
            .iter()
            .map(|it| vec![it.lead.clone(), it.text.clone()])
            .collect();
        page.table(&["", ""], &rows);
    }
    list_facts(&mut page, facts);
    if !observed.is_empty() && !explained.is_empty() {
        page.heading("What else could happen with this corosync.conf");
        page.text("The rest of this page comes from simulations.");
    }
    for one in explained {
        answer(&mut page, one);
    }
    page.write(path)
}

fn list_facts(page: &mut Page, facts: &Facts) {
    if !facts.seen.is_empty() {
        let rows = facts.timeline().into_iter();
        let rows = rows.map(|(time, fact)| vec![time, fact.text.clone(), fact.place.clone()]);
        page.heading("What happened");
        page.table(&["Time", "Fact", "Line"], &rows.collect::<Vec<_>>());
    }
    if !facts.ruled_out.is_empty() {
        let rows = facts.ruled_out.iter();
        let rows = rows.map(|fact| vec![fact.text.clone(), fact.place.clone()]);
        page.table(&["Ruled out", "Line"], &rows.collect::<Vec<_>>());
    }
}

fn answer(page: &mut Page, explained: &Explanation) {
    let (question, answer) = (&explained.question, &explained.answer);
    add_opening(page, explained);
    let names: Vec<&str> = explained
        .nodes
        .0
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    page.heading(&format!(
        "{}: {}",
        implementation(question.implementation),
        names.join(", ")
    ));
    page.text(&format!(
        "Token timeout {} ms; up to {} schedules of each class of fault. Without any fault: {}.",
        question.token.as_millis(),
        question.seeds,
        explained
            .nodes
            .tool_output_lines(&answer.baseline)
            .join("; ")
    ));
    for rule in &explained.findings {
        if rule.severity == Severity::Error {
            page.warning(&format!("{}: {}", rule.name, rule.summary));
        }
    }
    for note in notes(question) {
        page.text(note);
    }
    if answer.by_itself {
        files_alone(page, explained);
    } else {
        faults(page, explained);
    }
}

/// Opens with the answer and the timeline of its shortest schedule.
fn add_opening(page: &mut Page, explained: &Explanation) {
    causes_in_short(page, &explained.answers(), &Story::default());
    if let Some(best) = explained.answer.ranked.first() {
        let text = describe(explained, best.fault);
        page.timeline("How it happens", &text, &best.run.timeline);
    }
}

/// Shows the first answer in full, and the causes of the others.
fn causes_in_short(page: &mut Page, answers: &[Answer], story: &Story) {
    let now = story.now(true).unwrap_or_default();
    let Some(first) = answers.first() else { return };
    page.heading(&first.cause);
    let check = match first.check.split_once("  # ") {
        Some((command, comment)) => format!("`{command}` {comment}"),
        None => format!("`{}`", first.check),
    };
    let rows = [
        ("Check", check.as_str()),
        ("Do", &first.remedy),
        ("Risk", first.warning.unwrap_or_default()),
        ("Sure", first.rating()),
        ("Why", &first.why),
        ("More", &first.more),
        ("Now", &now),
        ("Next", next_command(answers, story).unwrap_or_default()),
    ];
    let rows: Vec<Vec<String>> = rows
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(name, text)| vec![name.to_owned(), text.to_owned()])
        .collect();
    page.table(&["", ""], &rows);
    let others: Vec<Vec<String>> = answers[1..]
        .iter()
        .map(|answer| vec![answer.cause.clone()])
        .collect();
    if !others.is_empty() {
        page.table(&["Also possible"], &others);
    }
}

/// Describes files that split the cluster without any fault.
fn files_alone(page: &mut Page, explained: &Explanation) {
    page.heading("The files alone cause it");
    page.text(repairs::NO_FAULTS);
    let errors = explained.findings.iter();
    let errors = errors.filter(|rule| rule.severity == Severity::Error);
    let remedies: Vec<Vec<String>> = errors
        .map(|rule| vec![rule.name.to_owned(), rule.remedy.to_owned()])
        .collect();
    page.table(&["Rule", "Remedy"], &remedies);
    let repairs = explained.repairs.iter().map(|repair| {
        let shown = explained
            .nodes
            .tool_output_lines(&repair.outcome)
            .join("; ");
        vec![repair.what.clone(), shown]
    });
    page.table(
        &["Tried", "What the tools show then"],
        &repairs.collect::<Vec<_>>(),
    );
}

fn faults(page: &mut Page, explained: &Explanation) {
    let answer = &explained.answer;
    let rows: Vec<Vec<String>> = answer
        .ranked
        .iter()
        .map(|ranked| {
            let counts = &ranked.summary.counts;
            let yes = |is: bool| if is { "yes" } else { "-" }.to_owned();
            vec![
                describe(explained, ranked.fault),
                format_percentage(counts.lasting, counts.runs),
                format_percentage(counts.passing, counts.runs),
                yes(ranked.varies),
                yes(ranked.singles_out),
                ranked.fault.circumstance.to_string(),
                format_percentage(counts.split_brain, counts.runs),
                format_percentage(counts.two_addresses, counts.runs),
            ]
        })
        .collect();
    page.table(
        &[
            "Fault",
            "Seen at the end",
            "For a while",
            "Varies",
            "Its own",
            "Needs",
            "Two quorate sides",
            "Two holders",
        ],
        &rows,
    );
    page.text(
        "Seen: at the end of this share of schedules. Varies: it comes and goes with one configuration. Its own: it affects only \
         this node.",
    );
    let never: Vec<&str> = answer.unable.iter().map(|(fault, _)| fault.name).collect();
    if !never.is_empty() {
        page.text(&format!("Never: {}.", never.join(", ")));
    }
    let is_knet = explained.question.is_knet;
    for (place, cause) in causes(&answer.ranked).into_iter().enumerate() {
        page.heading(&format!("{}. {}", place + 1, cause.title));
        page.text((cause.mechanism)(is_knet));
        for ranked in answer
            .ranked
            .iter()
            .filter(|ranked| ranked.fault.cause == cause)
        {
            add_fault_class(page, explained, ranked);
        }
        page.text("External signs:");
        let signs = (cause.signs)(explained.question.implementation, is_knet);
        page.code(&signs.join("\n"));
    }
    remedied(page, explained);
}

/// Adds the section for one class of fault: its outcomes, its shortest schedule, and the effect of
/// remedies.
fn add_fault_class(page: &mut Page, explained: &Explanation, ranked: &crate::simulate::Ranked) {
    let counts = &ranked.summary.counts;
    page.text(&format!(
        "{}: {}",
        ranked.fault.name,
        describe(explained, ranked.fault)
    ));
    let shares: Vec<Share> = ranked
        .summary
        .outcomes_by_frequency()
        .into_iter()
        .take(6)
        .map(|(outcome, tally)| Share {
            what: explained.nodes.tool_output_lines(outcome).join("; "),
            count: tally.count,
            note: format!("seed {}", tally.seed),
            is_bad: outcome.quorate_groups() > 1,
        })
        .collect();
    page.shares(counts.runs, &shares);
    let script = text::one_line(&ranked.example.script);
    page.timeline(
        &format!("The shortest schedule of {}", ranked.fault.name),
        &script,
        &ranked.run.timeline,
    );
    let changed = changed_files(explained, ranked);
    page.code(&if changed.is_empty() {
        replay_line(explained, ranked)
    } else {
        changed.join("\n")
    });
    if !ranked.proofs.is_empty() {
        let rows: Vec<Vec<String>> = ranked.proofs.iter().map(proof_row).collect();
        let head = [
            "Remedy",
            "Seen before",
            "after",
            "Two quorate sides before",
            "after",
        ];
        page.table(&head, &rows);
    }
}

fn remedied(page: &mut Page, explained: &Explanation) {
    let remedied = &explained.answer.remedied;
    page.heading("With all preventive remedies");
    let list: Vec<String> = remedied.remedies.iter().map(ToString::to_string).collect();
    page.code(&list.join("\n"));
    let (before, after) = (&remedied.before, &remedied.after);
    let row = |what: &str, before_part: u64, after_part: u64| {
        vec![
            what.to_owned(),
            format!("{before_part} of {}", before.runs),
            format!("{after_part} of {}", after.runs),
        ]
    };
    page.table(
        &[
            "Schedules of every class except differing files",
            "without",
            "with",
        ],
        &[
            row(
                "two sides quorate at once",
                before.split_brain,
                after.split_brain,
            ),
            row("not all together at the end", before.apart, after.apart),
            row(
                "no side quorate at the end",
                before.no_quorum,
                after.no_quorum,
            ),
            row(
                "two holders of the address",
                before.two_addresses,
                after.two_addresses,
            ),
        ],
    );
}

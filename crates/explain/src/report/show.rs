//! Prints the full results of the simulations as text of 80 columns, for `explain -v`.
//!
//! The output has a ranking of the classes of fault, then details and remedies for each cause. The
//! modules `page` and `compare` reuse some of its wording.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use ringwright_conf::Severity;
use ringwright_conf::term::{width, wrapped};
use ringwright_run::pages::story::implementation;
use ringwright_step::Implementation;
use ringwright_step::script::text;
use ringwright_step::timeline::State;
use similar::TextDiff;

use super::{Explanation, repairs};
use crate::cause::Cause;
use crate::simulate::{Counts, Fault, FaultSummary, Question, Ranked, Remedy, TestedRemedy};

const WIDTH: usize = 80;
pub(super) const HEADING: Style = Style::new().bold();
const BAD: Style = AnsiColor::Red.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const DIM: Style = Style::new().dimmed();

/// Maximum number of results shown per class; the others are counted together.
const ENDS_MAX: usize = 4;
/// The note for a cluster with several links.
const LINKS: &str = "The nodes have several links. Here, a cut or a lost interface affects all of them; `one-cable`, `path-flaps` and \
                     `port-flaps` only affect the network of link 0.";
/// The note for a quorum device under corosync.
const DEVICE: &str = "Here, the server of the quorum device has its own network: only a node without a usable interface cannot reach it.";
/// The note for a quorum device under ringwright.
const DEVICE_SILENT: &str = "ringwright does not support quorum devices yet: the votes of the device are expected, but no node gets them.";
/// Maximum number of lines shown from a changed file.
const DIFF_MAX: usize = 8;

/// Prints the answer, then every detail.
pub(super) fn answer(out: &mut dyn Write, explained: &Explanation) -> io::Result<()> {
    if let Some(first) = explained.answers().first() {
        first.write(out, true)?;
        writeln!(out)?;
    }
    print_header(out, explained)?;
    if explained.answer.by_itself {
        return files_alone(out, explained);
    }
    print_ranking(out, explained)?;
    let mut place = 0;
    for cause in causes(&explained.answer.ranked) {
        place += 1;
        print_cause(out, explained, place, cause)?;
    }
    print_remedied_results(out, explained)
}

/// Returns the causes, ordered by their best class of fault.
pub(super) fn causes(ranked: &[Ranked]) -> Vec<&'static Cause> {
    let mut causes = Vec::new();
    for ranked in ranked {
        if !causes.contains(&ranked.fault.cause) {
            causes.push(ranked.fault.cause);
        }
    }
    causes
}

/// Prints the question, the nodes, the lint findings, and the outcome without any fault.
fn print_header(out: &mut dyn Write, explained: &Explanation) -> io::Result<()> {
    let (question, nodes) = (&explained.question, &explained.nodes);
    writeln!(out, "{HEADING}{}{HEADING:#}", question_text(explained))?;
    let token = question.token.as_millis();
    writeln!(
        out,
        "{} nodes, {}, token timeout {token} ms, up to {} schedules of each fault\n",
        nodes.0.len(),
        implementation(question.implementation),
        question.seeds
    )?;
    for node in &nodes.0 {
        writeln!(
            out,
            "  {:>3}  {:<20} {}",
            node.number,
            node.name,
            node.addresses.join(" ")
        )?;
    }
    for rule in &explained.findings {
        let (severity, name) = (rule.severity, rule.name);
        let style = if severity == Severity::Error {
            BAD
        } else {
            HEADING
        };
        let text = format!("{style}{severity}{style:#} {name}: {}", rule.summary);
        paragraph(out, "  ", &text)?;
    }
    if !explained.findings.is_empty() {
        let names: Vec<&str> = explained
            .files
            .iter()
            .map(|file| file.name.as_str())
            .collect();
        writeln!(
            out,
            "  {DIM}ringwright check {} shows more{DIM:#}",
            names.join(" ")
        )?;
    }
    for note in notes(question) {
        print_list_item(out, "  ", note)?;
    }
    writeln!(out, "\n{HEADING}Without any fault{HEADING:#}")?;
    for line in nodes.tool_output_lines(&explained.answer.baseline) {
        paragraph(out, "  ", &line)?;
    }
    Ok(())
}

/// Returns true if any machine has several links of knet.
fn has_links(question: &Question) -> bool {
    let mut machines = question.setup.machines.values();
    question.is_knet && machines.any(|machine| machine.addresses.len() > 1)
}

/// Returns the differences between the simulation and the configured cluster.
pub(super) fn notes(question: &Question) -> Vec<&'static str> {
    let is_ours = question.implementation == Implementation::Ringwright;
    let notes = [
        (has_links(question), LINKS),
        (question.has_device() && !is_ours, DEVICE),
        (question.has_device() && is_ours, DEVICE_SILENT),
    ];
    let notes = notes.into_iter().filter(|(is, _)| *is);
    notes.map(|(_, note)| note).collect()
}

/// Describes files that split the cluster without any fault.
fn files_alone(out: &mut dyn Write, explained: &Explanation) -> io::Result<()> {
    writeln!(out, "\n{BAD}The files alone cause it{BAD:#}")?;
    paragraph(out, "  ", repairs::NO_FAULTS)?;
    for rule in &explained.findings {
        if rule.severity == Severity::Error {
            print_list_item(out, "  > ", &format!("{}: {}", rule.name, rule.remedy))?;
        }
    }
    for repair in &explained.repairs {
        let style = if repair.helps { GOOD } else { BAD };
        let shown = explained
            .nodes
            .tool_output_lines(&repair.outcome)
            .join("; ");
        let text = format!("{}, tried: {style}{shown}{style:#}", repair.what);
        print_list_item(out, "  > ", &text)?;
    }
    Ok(())
}

/// Formats the question.
pub(super) fn question_text(explained: &Explanation) -> String {
    use crate::simulate::Symptom;
    let name = |node| explained.nodes.name(node).into_owned();
    let how = if explained.question.steady {
        "always"
    } else {
        "sometimes"
    };
    match explained.question.symptom {
        None => "Which single faults split this cluster?".into(),
        Some(Symptom::Apart) => format!("Why are the nodes {how} not all in one ring?"),
        Some(Symptom::Alone(node)) => format!(
            "Why is {} {how} missing from the ring of the others?",
            name(node)
        ),
        Some(Symptom::Dead(node)) => format!("Why does the daemon on {} {how} exit?", name(node)),
        Some(Symptom::SplitBrain) => format!("Why are two sides {how} quorate?"),
        Some(Symptom::NoQuorum) => format!("Why is {how} no side quorate?"),
    }
}

/// Prints the table of the classes of fault that show the symptom.
fn print_ranking(out: &mut dyn Write, explained: &Explanation) -> io::Result<()> {
    let answer = &explained.answer;
    let seen = if explained.question.symptom.is_some() {
        "seen"
    } else {
        "apart"
    };
    writeln!(
        out,
        "\n{HEADING}Faults that cause it, the best explanation first{HEADING:#}"
    )?;
    if answer.ranked.is_empty() {
        writeln!(out, "  none of the simulated ones")?;
    } else {
        writeln!(
            out,
            "  {HEADING}{:<20}{seen:>6}  {:<8}{:<8}{:<15}{:>9}{:>10}{HEADING:#}",
            "", "varies", "its own", "needs", "2 quorate", "2 holders"
        )?;
    }
    for ranked in &answer.ranked {
        row(out, explained, ranked)?;
    }
    let never: Vec<&str> = answer.unable.iter().map(|(fault, _)| fault.name).collect();
    if !never.is_empty() {
        paragraph(out, "  ", &format!("never: {}", never.join(", ")))?;
    }
    writeln!(
        out,
        "  {DIM}{seen}: at the end of this share of schedules; (…): for a while. varies: it\n  \
         comes and goes with one configuration. its own: it affects only this node.\n  \
         2 quorate: two sides were quorate at once. 2 holders: two machines held the\n  \
         floating address.{DIM:#}"
    )
}

fn row(out: &mut dyn Write, explained: &Explanation, ranked: &Ranked) -> io::Result<()> {
    let counts = &ranked.summary.counts;
    let (fault, yes) = (ranked.fault, |is: bool| if is { "yes" } else { "-" });
    let seen = if counts.lasting > 0 {
        format_percentage(counts.lasting, counts.runs)
    } else {
        format!("({})", format_percentage(counts.passing, counts.runs))
    };
    let evidence = verdict(explained, fault.cause);
    writeln!(
        out,
        "  {} {:<18}{seen:>6}  {:<8}{:<8}{:<15}{:>9}{:>10}{evidence}",
        fault.cause.letter,
        fault.name,
        yes(ranked.varies),
        yes(ranked.singles_out),
        fault.circumstance,
        format_percentage(counts.split_brain, counts.runs),
        format_percentage(counts.two_addresses, counts.runs),
    )
}

fn verdict(explained: &Explanation, cause: &'static Cause) -> &'static str {
    if explained.question.supported.contains(&cause) {
        "  evidence: yes"
    } else if explained.question.ruled_out.contains(&cause) {
        "  evidence: no"
    } else {
        ""
    }
}

/// Formats a percentage such as `49 %`; small values are shown as `<1 %`.
pub(super) fn format_percentage(part: u64, whole: u64) -> String {
    match part * 100 / whole.max(1) {
        0 if part == 0 => "-".into(),
        0 => "<1 %".into(),
        percent => format!("{percent} %"),
    }
}

/// Prints the section for one cause, which is number `place` in the ranking.
fn print_cause(
    out: &mut dyn Write,
    explained: &Explanation,
    place: usize,
    cause: &'static Cause,
) -> io::Result<()> {
    writeln!(
        out,
        "\n{HEADING}{place}. {}: {}{HEADING:#}",
        cause.letter, cause.title
    )?;
    let question = &explained.question;
    let is_knet = question.is_knet;
    paragraph(out, "   ", (cause.mechanism)(is_knet))?;
    let ranked = explained.answer.ranked.iter();
    for ranked in ranked.filter(|ranked| ranked.fault.cause == cause) {
        class(out, explained, ranked)?;
    }
    writeln!(out, "\n   {HEADING}External signs{HEADING:#}")?;
    for sign in (cause.signs)(question.implementation, is_knet) {
        print_list_item(out, "   - ", sign)?;
    }
    Ok(())
}

fn class(out: &mut dyn Write, explained: &Explanation, ranked: &Ranked) -> io::Result<()> {
    let summary = &ranked.summary;
    writeln!(out)?;
    let text = format!(
        "{HEADING}{}{HEADING:#}: {}",
        ranked.fault.name,
        describe(explained, ranked.fault)
    );
    paragraph(out, "   ", &text)?;
    outcomes(out, explained, summary)?;
    print_example(out, explained, ranked)?;
    for proof in &ranked.proofs {
        let counts = (&proof.before, &proof.after);
        print_remedy(out, explained, proof.remedy, counts)?;
    }
    Ok(())
}

/// Describes a fault and the affected node.
pub(super) fn describe(explained: &Explanation, fault: &Fault) -> String {
    let victim = explained
        .question
        .symptom
        .and_then(crate::simulate::Symptom::node);
    let victim = victim.map_or("one node".into(), |node| explained.nodes.name(node));
    fault.describe(&victim)
}

fn outcomes(
    out: &mut dyn Write,
    explained: &Explanation,
    summary: &FaultSummary,
) -> io::Result<()> {
    let ends = summary.outcomes_by_frequency();
    for (outcome, tally) in ends.iter().take(ENDS_MAX) {
        let percent = format_percentage(tally.count, summary.counts.runs);
        let shown = explained.nodes.tool_output_lines(outcome).join("; ");
        print_list_item(out, &format!("     {percent:>5}  "), &shown)?;
    }
    let rest: u64 = ends
        .iter()
        .skip(ENDS_MAX)
        .map(|(_, tally)| tally.count)
        .sum();
    if rest > 0 {
        let percent = format_percentage(rest, summary.counts.runs);
        let kinds = ends.len() - ENDS_MAX;
        let s = if kinds == 1 { "" } else { "s" };
        writeln!(out, "     {percent:>5}  {kinds} other outcome{s}")?;
    }
    Ok(())
}

/// Prints the shortest schedule of a class, how to replay it, and its outcome.
fn print_example(out: &mut dyn Write, explained: &Explanation, ranked: &Ranked) -> io::Result<()> {
    writeln!(out, "   the shortest schedule of this kind")?;
    print_list_item(out, "     ", &text::one_line(&ranked.example.script))?;
    let changed = changed_files(explained, ranked);
    for line in changed.iter().take(DIFF_MAX) {
        writeln!(out, "     {line}")?;
    }
    if changed.len() > DIFF_MAX {
        writeln!(out, "     … {} more lines", changed.len() - DIFF_MAX)?;
    }
    if changed.is_empty() {
        writeln!(
            out,
            "   {DIM}replay: {}{DIM:#}",
            replay_line(explained, ranked)
        )?;
    }
    writeln!(out, "   the tools then show")?;
    for (who, what) in explained.nodes.tool_output_groups(&ranked.run.outcome) {
        let how = how_it_ended(explained, ranked, &who);
        print_list_item(out, "     ", &format!("{who}: {what}{how}"))?;
    }
    let holders = ranked.run.timeline.lanes.iter();
    let holders: Vec<u32> = holders
        .filter(|lane| lane.spans.last().is_some_and(|span| span.floating))
        .map(|lane| lane.node)
        .collect();
    if holders.len() > 1 {
        let who = explained.nodes.list(&holders);
        writeln!(
            out,
            "     {BAD}the floating address is on {who} at once{BAD:#}"
        )?;
    }
    Ok(())
}

/// Returns the command that repeats a schedule.
pub(super) fn replay_line(explained: &Explanation, ranked: &Ranked) -> String {
    let script = text::one_line(&ranked.example.script);
    let seed = ranked.example.settings.seed;
    format!(
        "ringwright sim run {} --as {} --seed {seed:#x} --script '{script}'",
        conf_options(explained),
        explained.question.implementation.name()
    )
}

/// Returns `--conf FILE`, or one option for each node if the files differ.
fn conf_options(explained: &Explanation) -> String {
    let machines = &explained.question.setup.machines;
    let name = |text: &str| {
        let mut files = explained.files.iter();
        let file = files.find(|file| file.text == text);
        file.map_or("corosync.conf", |file| file.name.as_str())
    };
    let mut confs = machines.values().map(|machine| &*machine.conf);
    let first = confs.next().unwrap_or_default();
    if confs.all(|conf| conf == first) {
        return format!("--conf {}", name(first));
    }
    let own = machines.iter();
    let own = own.map(|(node, machine)| format!(" --conf {node}={}", name(&machine.conf)));
    format!("--conf {}{}", name(first), own.collect::<String>())
}

/// Returns how a dead node ended, such as ` (signal 6)`.
fn how_it_ended(explained: &Explanation, ranked: &Ranked, who: &str) -> String {
    let mut lanes = ranked.run.timeline.lanes.iter();
    let lane = lanes.rfind(|lane| explained.nodes.name(lane.node) == who);
    match lane
        .and_then(|lane| lane.spans.last())
        .map(|span| &span.state)
    {
        Some(State::Dead { how }) => format!(" ({how})"),
        _ => String::new(),
    }
}

/// Returns the differences from the specified files, for faults in files.
pub(super) fn changed_files(explained: &Explanation, ranked: &Ranked) -> Vec<String> {
    let mut lines = Vec::new();
    let setup = ranked.example.settings.setup.iter();
    for (node, machine) in setup.flat_map(|setup| &setup.machines) {
        let given = &explained.question.setup.machines[node];
        let name = explained.nodes.name(node.0);
        if machine.key != given.key {
            lines.push(format!("{name}: another key file"));
        }
        if machine.conf == given.conf {
            continue;
        }
        let diff = TextDiff::from_lines(&*given.conf, &*machine.conf);
        for change in diff.iter_all_changes() {
            let sign = match change.tag() {
                similar::ChangeTag::Equal => continue,
                similar::ChangeTag::Delete => '-',
                similar::ChangeTag::Insert => '+',
            };
            lines.push(format!("{name}: {sign} {}", change.value().trim()));
        }
    }
    lines
}

/// Returns true for remedies applied after the fault, which only change the final state; the others
/// are applied before it.
fn is_repair(remedy: Remedy) -> bool {
    matches!(
        remedy,
        Remedy::RemoveOwner | Remedy::OpenPath | Remedy::SameFiles
    )
}

/// Prints a remedy, with the number of affected schedules before and after it.
fn print_remedy(
    out: &mut dyn Write,
    explained: &Explanation,
    remedy: Remedy,
    (before, after): (&Counts, &Counts),
) -> io::Result<()> {
    let seen = if explained.question.symptom.is_some() {
        "seen"
    } else {
        "apart"
    };
    let about_quorum = remedy.is_about_quorum();
    let mut effects = Vec::new();
    if !about_quorum {
        effects.push(effect(seen, before.lasting, after.lasting, before.runs));
    }
    if !is_repair(remedy) && (before.split_brain > 0 || after.split_brain > 0) {
        effects.push(effect(
            "two quorate sides",
            before.split_brain,
            after.split_brain,
            before.runs,
        ));
    }
    if about_quorum && before.no_quorum != after.no_quorum {
        effects.push(effect(
            "no side quorate",
            before.no_quorum,
            after.no_quorum,
            before.runs,
        ));
    }
    print_list_item(out, "   > ", &format!("{remedy}: {}", effects.join("; ")))
}

fn effect(what: &str, before: u64, after: u64, runs: u64) -> String {
    let style = if after == 0 {
        GOOD
    } else if after >= before {
        BAD
    } else {
        HEADING
    };
    format!("{what} {before} → {style}{after}{style:#} of {runs}")
}

/// Prints the results of all classes with all remedies applied.
fn print_remedied_results(out: &mut dyn Write, explained: &Explanation) -> io::Result<()> {
    let remedied = &explained.answer.remedied;
    writeln!(out, "\n{HEADING}With all preventive remedies{HEADING:#}")?;
    for remedy in &remedied.remedies {
        print_list_item(out, "   > ", &remedy.to_string())?;
    }
    print_list_item(out, "   > ", "the same file and key on every node")?;
    let (before, after) = (&remedied.before, &remedied.after);
    writeln!(
        out,
        "   {} schedules of every class of fault except differing files:",
        after.runs
    )?;
    let per = |part: u64, counts: &Counts| format_percentage(part, counts.runs);
    for (what, before, after) in [
        (
            "two sides quorate at once",
            per(before.split_brain, before),
            per(after.split_brain, after),
        ),
        (
            "not all together at the end",
            per(before.apart, before),
            per(after.apart, after),
        ),
        (
            "no side quorate at the end",
            per(before.no_quorum, before),
            per(after.no_quorum, after),
        ),
        (
            "two holders of the address",
            per(before.two_addresses, before),
            per(after.two_addresses, after),
        ),
    ] {
        writeln!(out, "     {what:<28} {before:>6}  →  {after:>6}")?;
    }
    let verdict = if after.split_brain == 0 {
        format!(
            "{GOOD}None of {} schedules splits the quorum.{GOOD:#}",
            after.runs
        )
    } else {
        format!(
            "{BAD}{} of {} schedules still split the quorum.{BAD:#}",
            after.split_brain, after.runs
        )
    };
    writeln!(out, "   {verdict}")?;
    if after.two_addresses > 0 {
        print_list_item(
            out,
            "   ",
            "Two holders remain possible: a killed or paused daemon leaves the address on its machine. Preventing that \
             takes fencing, or addresses with leases, as ringwright's are.",
        )?;
    }
    Ok(())
}

fn paragraph(out: &mut dyn Write, indent: &str, text: &str) -> io::Result<()> {
    let lines = wrapped(text, width(WIDTH).saturating_sub(indent.len()));
    for line in lines.lines() {
        writeln!(out, "{indent}{line}")?;
    }
    Ok(())
}

/// Prints a list item, with its continuation lines indented.
fn print_list_item(out: &mut dyn Write, sign: &str, text: &str) -> io::Result<()> {
    let lines = wrapped(text, width(WIDTH).saturating_sub(sign.len()));
    for (index, line) in lines.lines().enumerate() {
        let lead = if index == 0 {
            sign.to_owned()
        } else {
            " ".repeat(sign.len())
        };
        writeln!(out, "{lead}{line}")?;
    }
    Ok(())
}

/// Formats a proof as a table row for pages.
pub(super) fn proof_row(proof: &TestedRemedy) -> Vec<String> {
    let of = |part: u64, counts: &Counts| format!("{part} of {}", counts.runs);
    vec![
        proof.remedy.to_string(),
        of(proof.before.lasting, &proof.before),
        of(proof.after.lasting, &proof.after),
        of(proof.before.split_brain, &proof.before),
        if is_repair(proof.remedy) {
            "-".into()
        } else {
            of(proof.after.split_brain, &proof.after)
        },
    ]
}

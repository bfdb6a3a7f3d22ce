//! The program behind a plain `cargo run`. It is `ringwright sim run` with defaults for a first look, and with only the step engine, so
//! that it builds quickly and on any system.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use ringwright_conf::term::{Failure, Outcome, unusable};
use ringwright_run::options::RunOptions;
use ringwright_run::{Subject, SubjectKind, run};
use ringwright_step::Step;
use ringwright_step::scenario::Engine;
use ringwright_step::scenario::master1::MASTER1;

/// How users start this program.
const PROGRAM: &str = "cargo run --";
/// The directory for the page, unless `--html` names a file.
const PAGE_DIRECTORY: &str = "target";

/// Simulate a cluster under a fault, show what becomes of its ring, its quorum and its floating address, and write the timeline as a page
#[derive(Debug, Parser)]
#[command(
    bin_name = PROGRAM,
    after_help = examples_and_scenarios(),
    mut_group("subject", |group| group.required(false).multiple(true)),
    mut_arg("name", |name| name.value_name("FILE|SCENARIO").help("Your corosync.conf, or a scenario [default: master1, with the corosync.conf of the original report]")),
    mut_arg("html", |html| html.help("Where to write the page [default: target/timeline.html]")),
    mut_arg("engine", |engine| engine.hide(true))
)]
struct CommandLine {
    #[command(flatten)]
    options: RunOptions,
}

/// Returns the end of the help text.
fn examples_and_scenarios() -> String {
    let mut text = format!(
        "Examples:\n  cargo run\n  {PROGRAM} corosync.conf\n  {PROGRAM} cut --conf corosync.conf --as ringwright\n\nScenarios:"
    );
    for kind in SubjectKind::all() {
        let _ = write!(text, "\n  {:<14}{}", kind.name(), kind.sentence());
    }
    text + "\n\nWhere a message names the program `ringwright`, use `cargo run -p ringwright-explain --`."
}

/// Returns true if an argument names a file and not a scenario. A mistyped path counts too, so that its error speaks of a file.
fn is_file(argument: &str) -> bool {
    let is_scenario = SubjectKind::all().any(|kind| kind.name() == argument);
    let is_path = argument == "-" || argument.contains(['.', '/', '\\']);
    !is_scenario && (is_path || Path::new(argument).is_file())
}

fn simulate(CommandLine { mut options }: CommandLine) -> Outcome {
    let given = &mut options.subject_options;
    given.confs.extend(given.name.take_if(|name| is_file(name)));
    if given.script.is_none() {
        given.name.get_or_insert_with(|| MASTER1.name.into());
    }
    if given.engine == Some(Engine::Turmoil) {
        return Err(Failure::new(
            "this program lacks the engine turmoil: use `cargo run -p ringwright-explain -- sim run`",
        ));
    }
    let subject = Subject::from_args(given, PROGRAM)?;
    if options.html.is_none() {
        std::fs::create_dir_all(PAGE_DIRECTORY).map_err(|error| unusable(PAGE_DIRECTORY, error))?;
        options.html = Some(Path::new(PAGE_DIRECTORY).join("timeline.html"));
    }
    let status = run::<Step>(&subject, &options)?;
    if let Some(page) = options.html.filter(|_| !options.json) {
        writeln!(io::stdout(), "Page    {}", page.display())?;
    }
    Ok(status)
}

fn main() -> ExitCode {
    ringwright_conf::term::run(simulate)
}

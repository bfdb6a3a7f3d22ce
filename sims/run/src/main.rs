//! The program behind a plain `cargo run`. It tells the story of master1, examines a corosync.conf,
//! or else is `ringwright sim run`. It only has the step engine, so that it builds quickly and on
//! any system.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use ringwright_conf::CorosyncVersion;
use ringwright_conf::term::{Failure, Outcome, unusable};
use ringwright_run::bench::text::hanging;
use ringwright_run::options::RunOptions;
use ringwright_run::pages::html;
use ringwright_run::{Subject, SubjectKind, convergence, master1, run};
use ringwright_step::Step;
use ringwright_step::scenario::Engine;
use ringwright_step::scenario::master1::MASTER1;

/// How users start this program.
const PROGRAM: &str = "cargo run --";
/// The directory for the page, unless `--html` names a file.
const PAGE_DIRECTORY: &str = "target";

/// Show why master1 started alone, examine your corosync.conf, or simulate a fault
#[derive(Debug, Parser)]
#[command(
    bin_name = PROGRAM,
    after_help = examples_and_scenarios(),
    mut_group("subject", |group| group.required(false).multiple(true)),
    mut_arg("name", |name| name.value_name("FILE|SCENARIO").help("Your corosync.conf, or a scenario")),
    mut_arg("html", |html| html.help("Where to write the page [default: target/timeline.html]")),
    mut_arg("engine", |engine| engine.hide(true))
)]
struct CommandLine {
    /// List every event of master1's start, instead of telling its story
    #[arg(long)]
    timeline: bool,
    /// The version of corosync that FILE is for, such as 2.4.3 [default: the newest that accepts
    /// it]
    #[arg(long, value_name = "VERSION")]
    corosync: Option<CorosyncVersion>,
    #[command(flatten)]
    options: RunOptions,
}

/// Returns the end of the help text.
fn examples_and_scenarios() -> String {
    let mut text = format!(
        "Examples:\n  cargo run\n  {PROGRAM} corosync.conf\n  {PROGRAM} cut --conf corosync.conf --as ringwright\n\nScenarios:"
    );
    for kind in SubjectKind::all() {
        let sentence = hanging(kind.sentence(), 16, 100);
        let _ = write!(text, "\n  {:<14}{sentence}", kind.name());
    }
    text + "\n\nWhere a message names the program `ringwright`, use `cargo run -p ringwright-explain --`,\nor for `check`, `cargo run -p ringwright-daemon --bin ringwright --`."
}

/// Returns true if an argument names a file and not a scenario. A mistyped path counts too, so that
/// its error speaks of a file.
fn is_file(argument: &str) -> bool {
    let is_scenario = SubjectKind::all().any(|kind| kind.name() == argument);
    let is_path = argument == "-" || argument.contains(['.', '/', '\\']);
    !is_scenario && (is_path || Path::new(argument).is_file())
}

fn simulate(mut line: CommandLine) -> Outcome {
    let options = &mut line.options;
    let given = &mut options.subject_options;
    given.confs.extend(given.name.take_if(|name| is_file(name)));
    if given.engine == Some(Engine::Turmoil) {
        return Err(Failure::new(
            "this program lacks the engine turmoil: use `cargo run -p ringwright-explain -- sim run`",
        ));
    }
    let has_subject = given.name.is_some() || given.script.is_some();
    let is_plain = !has_subject && !line.timeline && !options.changes_run_or_output();
    if options.html.is_none() {
        std::fs::create_dir_all(PAGE_DIRECTORY).map_err(|error| unusable(PAGE_DIRECTORY, error))?;
    }
    let default = Path::new(PAGE_DIRECTORY).join("timeline.html");
    let page = options.html.get_or_insert(default).clone();
    html::try_open([&page])?;
    let given = &mut options.subject_options;
    match &given.confs[..] {
        [file] if is_plain => return convergence::examine(Path::new(file), line.corosync, &page),
        [file, ..] if !has_subject => {
            return Err(Failure::new(format!(
                "a FILE alone only takes --corosync and --html; for other options, name a scenario, \
                 as in `{PROGRAM} cut --conf {file}`"
            )));
        }
        _ if line.corosync.is_some() => {
            return Err(Failure::new(
                "--corosync needs a FILE; choose the version for a scenario with --as",
            ));
        }
        _ if !has_subject => given.name = Some(MASTER1.name.into()),
        _ => {}
    }
    let subject = Subject::from_args(given, PROGRAM)?;
    if is_plain {
        return master1::tell(&subject, &page);
    }
    let status = run::<Step>(&subject, options)?;
    if !options.json {
        writeln!(io::stdout(), "Page    {}", page.display())?;
    }
    Ok(status)
}

fn main() -> ExitCode {
    ringwright_conf::term::run(simulate)
}

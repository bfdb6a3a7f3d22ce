//! Answers the page's requests with the code of `ringwright check` and `ringwright sim run`, so
//! that those commands give the same results.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_conf::lint::{ClusterConfigs, Finding, lint};
use ringwright_conf::term::Failure;
use ringwright_run::options::{SubjectOptions, number};
use ringwright_run::pages::html::{self, Page};
use ringwright_run::pages::{figure, story};
use ringwright_run::{SIM_RUN, Subject};
use ringwright_step::convergence::TotemCluster;
use ringwright_step::scenario::master1::{MASTER1, REPORTED, REPORTED_DAY};
use ringwright_step::scenario::{Options, REPORT, REPORT_NAMES};
use ringwright_step::script::text;
use ringwright_step::{Implementation, Settings, Setup, Step};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the visitor's file in messages and commands.
const CONF: &str = "corosync.conf";

/// What the page asks for. A `conf` of `None` stands for the file of the report.
#[derive(Deserialize)]
#[serde(tag = "ask", rename_all = "kebab-case")]
enum Request {
    /// The style sheet, and the run with which the page opens.
    Start,
    /// The nodes of a file, and what is wrong with that file.
    Check {
        /// The text of corosync.conf.
        conf: Option<String>,
        /// The version of corosync that it is for.
        program: Implementation,
    },
    /// The same run with corosync and with ringwright.
    Run(Run),
}

/// The options of `ringwright sim run` that the page uses.
#[derive(Deserialize)]
struct Run {
    /// The text of corosync.conf.
    conf: Option<String>,
    /// The version of corosync, which ringwright is compared with.
    program: Implementation,
    /// The commands and their times.
    script: String,
    /// The seed, as text, because JavaScript's numbers have only 53 bits.
    seed: String,
    /// The end of the run, in seconds.
    until: u32,
}

pub(crate) fn answer(request: &[u8]) -> Result<Value, Failure> {
    match serde_json::from_slice(request)? {
        Request::Start => Ok(start()),
        Request::Check { conf, program } => Ok(check(conf.as_deref(), program)),
        Request::Run(request) => run(&request),
    }
}

fn start() -> Value {
    let case = MASTER1.case(REPORTED_DAY, &Options::new(REPORTED));
    json!({
        "style": html::style(),
        "patterns": figure::PATTERNS,
        "conf": REPORT,
        "program": REPORTED,
        "script": text::one_line(&case.script),
        "seed": case.settings.seed.to_string(),
    })
}

fn check(conf: Option<&str>, program: Implementation) -> Value {
    let text = conf.unwrap_or(REPORT);
    let parsed = ringwright_conf::parse(CONF, text);
    let unsupported: Vec<_> = ringwright_conf::settings::unsupported(&parsed.config)
        .iter()
        .map(ToString::to_string)
        .collect();
    let cluster = program
        .version()
        .into_iter()
        .fold(ClusterConfigs::new([parsed]), ClusterConfigs::for_version);
    let describe = |it: &Finding| {
        let (span, remedy) = (
            it.place().span,
            it.help.as_deref().unwrap_or(it.rule.remedy),
        );
        let message = format!(
            "{CONF}:{}:{}: {}: {}",
            span.line, span.column, it.rule.severity, it.message
        );
        json!({ "message": message, "remedy": format!("{remedy} [{}]", it.rule.name) })
    };
    let findings: Vec<_> = lint(&cluster).iter().map(describe).collect();
    let setup = match Setup::from_conf(text, program, &BTreeMap::new()) {
        Ok(setup) => setup,
        Err(error) => return json!({ "findings": findings, "error": error.to_string() }),
    };
    let nodes: Vec<_> = setup.machines.iter().enumerate().map(|(index, (id, machine))| {
        json!({ "id": id.0, "name": if conf.is_some() { &machine.hostname } else { REPORT_NAMES[index] } })
    }).collect();
    let versions: Vec<_> = Implementation::COROSYNC
        .into_iter()
        .rev()
        .filter(|it| TotemCluster::new(text, *it).is_ok())
        .collect();
    let timing = Settings::from_setup(setup, 0).timing;
    json!({ "findings": findings, "unsupported": unsupported, "versions": versions, "nodes": nodes, "timeout": (timing.token() + timing.consensus()).as_secs_f64() })
}

/// Returns the HTML of the pictures, and of each daemon's lanes.
fn run(request: &Run) -> Result<Value, Failure> {
    let seed = number(&request.seed).map_err(|error| Failure::new(format!("seed: {error}")))?;
    let (mut timelines, mut lanes) = (Vec::new(), Vec::new());
    for program in [request.program, Implementation::Ringwright] {
        let subject = subject(request, program)?;
        let (run, title) = (subject.run::<Step>(seed)?, story::implementation(program));
        let result = ringwright_run::result(&run.timeline, true).join("; ");
        let mut page = Page::new(&title);
        page.timeline(&title, &format!("At the end: {result}."), &run.timeline);
        if let Some(violation) = &run.violation {
            page.warning(&format!("property broken: {violation}"));
        }
        page.text(&format!(
            "This command replays the run, and prints the digest {}:",
            run.digest
        ));
        page.code(&subject.replay_command(seed));
        lanes.push(page.into_body());
        timelines.push(run.timeline);
    }
    let mut pictures = Page::new("");
    pictures.films(&timelines.iter().collect::<Vec<_>>());
    Ok(json!({ "pictures": pictures.into_body(), "lanes": lanes }))
}

fn subject(request: &Run, program: Implementation) -> Result<Subject, Failure> {
    let options = SubjectOptions {
        name: None,
        script: Some(request.script.clone()),
        confs: request.conf.iter().map(|_| CONF.into()).collect(),
        files: Vec::new(),
        implementation: Some(program),
        engine: None,
        without: Vec::new(),
        until: Some(Duration::from_secs(request.until.into())),
        nodes: None,
    };
    Subject::with_reader(&options, SIM_RUN, &|_| {
        Ok(request.conf.clone().unwrap_or_default())
    })
}

//! `measure lab`: measures how long rings of real daemons take to form again after a fault.
//!
//! It alternates between ringwright and corosync on the same temporary hosts. The module `round`
//! applies the faults, `wire` detects each new ring from the traffic, and `show` presents the
//! times.

mod round;
mod show;
mod wire;

use std::path::PathBuf;
use std::process::ExitCode;

use indicatif::{ProgressBar, ProgressStyle};
use ringwright_conf::term::{Failure, Outcome};
use ringwright_node::unstable::knet::Key;
use ringwright_run::bench::chart;
use ringwright_run::pages::html;
use ringwright_sims::Rng;
use ringwright_sims::convergence::Scenario;
use serde::Serialize;

use super::daemons::{Daemons, KEY, Program, Timers, Transport};
use round::Round;
use wire::Wire;

/// The measured faults, in order.
const FAULTS: [Scenario; 6] = [
    Scenario::ColdStart,
    Scenario::Leave,
    Scenario::Join,
    Scenario::Kill,
    Scenario::Cut,
    Scenario::Heal,
];

/// Maximum number of nodes with knet.
const KNET_NODES_MAX: u32 = 32;

/// Settings for `measure lab`.
#[derive(Debug)]
pub(crate) struct Options {
    /// The cluster sizes to measure.
    pub(crate) nodes: Vec<u32>,
    /// The transport of all nodes.
    pub(crate) transport: Transport,
    /// `totem.token`, in ms.
    pub(crate) token: u32,
    /// `totem.token_coefficient`, in ms.
    pub(crate) token_coefficient: u32,
    /// True if ringwright waits as long as corosync.
    pub(crate) patient: bool,
    /// Repeats for each program and number of nodes.
    pub(crate) repeats: u32,
    /// The seed for the choice of nodes and delays.
    pub(crate) seed: u64,
    /// The file to which all measurements are written.
    pub(crate) json: Option<PathBuf>,
    /// The file to which the chart is written.
    pub(crate) svg: Option<PathBuf>,
}

/// The measurement of one fault, as it appears in the JSON output.
#[derive(Debug, Serialize)]
struct Run {
    /// The daemon.
    program: Program,
    /// The number of nodes.
    nodes: u32,
    /// The fault.
    fault: Scenario,
    /// The number of the repeat, counting from 0.
    repeat: u32,
    /// Seconds until the new ring formed; absent if it did not.
    seconds: Option<f64>,
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(options: &Options) -> Outcome {
    html::try_open(options.json.iter().chain(&options.svg))?;
    let key = match options.transport {
        Transport::Udpu => None,
        Transport::Knet => Some(Key::new(&KEY).map_err(Failure::new)?),
    };
    if key.is_some() && options.nodes.iter().any(|nodes| *nodes > KNET_NODES_MAX) {
        return Err(Failure::new(format!(
            "with knet, at most {KNET_NODES_MAX} nodes: the tokens of larger rings take several packets, which this benchmark can't read"
        )));
    }
    let programs = programs();
    let mut runs = Vec::new();
    let bar = bar(options, programs.len());
    let stop = ringwright_testbed::stop_on_interrupt();
    let mut rng = Rng::new(options.seed);
    for &nodes in &options.nodes {
        let timers = Timers {
            token: options.token,
            token_coefficient: options.token_coefficient,
            is_patient: options.patient,
        };
        let mut hosts = Daemons::new(nodes, timers, options.transport)?;
        if key.is_some() {
            // Packets that the kernel merges can't be decrypted.
            hosts.disable_offload();
        }
        let mut wire = Wire::listen(
            &hosts.hosts.namespace(ringwright_testbed::HUB),
            key.as_ref(),
        )?;
        for repeat in 0..options.repeats {
            // Both programs get the same seed, and so the same nodes and delays.
            let seed = rng.bits();
            for &program in &programs {
                bar.set_message(format!("{program}, {nodes} nodes"));
                let rng = Rng::new(seed);
                let round = Round::new(&mut hosts, &mut wire, program, timers, rng, stop)?;
                round.run(&mut |fault, took| {
                    bar.inc(1);
                    runs.push(Run {
                        program,
                        nodes,
                        fault,
                        repeat,
                        seconds: took.map(|took| took.as_secs_f64()),
                    });
                })?;
            }
        }
    }
    bar.finish_and_clear();
    show::print(options, &programs, &runs)?;
    if let Some(path) = &options.json {
        let text = serde_json::to_string_pretty(&runs).map_err(Failure::new)?;
        html::write(path, &text)?;
    }
    if let Some(path) = &options.svg {
        html::write(path, &chart::svg(&show::picture(options, &programs, &runs)))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns ringwright, and corosync if it is installed.
fn programs() -> Vec<Program> {
    let mut programs = vec![Program::Ringwright];
    if ringwright_testbed::is_installed("corosync") {
        programs.push(Program::Corosync);
    } else {
        anstream::eprintln!("ringwright: corosync is not installed: only ringwright is measured");
    }
    programs
}

fn bar(options: &Options, programs: usize) -> ProgressBar {
    let rounds = options.nodes.len() * programs * options.repeats as usize;
    // A node joins after the leave and after the kill.
    let bar = ProgressBar::new((rounds * (FAULTS.len() + 1)) as u64);
    let style =
        ProgressStyle::with_template("{bar:40} {human_pos}/{human_len} faults  {eta} left  {msg}");
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

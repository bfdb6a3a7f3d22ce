//! `measure throughput`: measures the message rate and latency of rings of real daemons,
//! ringwright's and corosync's in turn.
//!
//! The load comes from a C client of libcpg, or from the module `load`, which embeds a node. The
//! module `plain` measures raw UDP between the same hosts as the upper limit.

pub(crate) mod load;
pub(crate) mod plain;
mod show;

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::atomic::Ordering;

use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressStyle};
use ringwright_conf::term::{Failure, Outcome};
use ringwright_run::bench::chart;
use ringwright_run::pages::html;
use serde::Serialize;
use tempfile::TempDir;

use super::daemons::{Daemons, Program, Timers, Transport};

/// The programs in a ring, and the process that loads its first node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ring {
    /// corosync on all nodes, loaded through libcpg.
    Corosync,
    /// ringwright on all nodes; the loading process embeds the first.
    #[value(name = "ringwright")]
    Embedded,
    /// ringwright on all nodes, loaded through libcpg.
    Client,
    /// The loading process embeds the first node; the others run corosync.
    Mixed,
}

/// Settings for `measure throughput`.
#[derive(Debug)]
pub(crate) struct Options {
    /// The number of nodes.
    pub(crate) nodes: u32,
    /// Nodes that send at the same time.
    pub(crate) senders: u32,
    /// The transport of all nodes.
    pub(crate) transport: Transport,
    /// Send each packet of 1,500 bytes by itself.
    pub(crate) no_offload: bool,
    /// Payload sizes in bytes.
    pub(crate) sizes: Vec<usize>,
    /// Seconds for each size.
    pub(crate) seconds: u32,
    /// Repeats for each ring.
    pub(crate) repeats: u32,
    /// The rings to measure; empty for all.
    pub(crate) rings: Vec<Ring>,
    /// The file to which all measurements are written.
    pub(crate) json: Option<PathBuf>,
    /// The file to which the chart is written.
    pub(crate) svg: Option<PathBuf>,
}

/// The measurement of one payload size on one ring, as it appears in the JSON output.
#[derive(Debug, Serialize)]
struct Run {
    /// The kind of ring.
    ring: Ring,
    /// The number of the repeat, counting from 0.
    repeat: u32,
    /// Payload size in bytes.
    size: usize,
    /// Messages delivered to the sending nodes themselves.
    messages: u64,
    /// The time in which these messages were delivered.
    seconds: f64,
    /// The median time from sending to delivery on the first sender, at half the full rate.
    median_us: Option<u32>,
    /// The 99th percentile of that time.
    p99_us: Option<u32>,
}

/// Bytes per second that plain UDP carries to each of the other hosts, once per repeat.
type Limits = Vec<f64>;

impl Run {
    /// Returns the messages per second.
    fn rate(&self) -> f64 {
        ringwright_run::bench::sample::float(self.messages) / self.seconds
    }
}

impl fmt::Display for Ring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Corosync => "corosync",
            Self::Embedded => "ringwright",
            Self::Client => "client",
            Self::Mixed => "mixed",
        })
    }
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(options: &Options) -> Outcome {
    html::try_open(options.json.iter().chain(&options.svg))?;
    let dir = tempfile::tempdir()?;
    let libcpg = libcpg_client(&dir);
    let mut rings = match libcpg {
        Some(_) => vec![Ring::Corosync, Ring::Embedded, Ring::Client, Ring::Mixed],
        None => vec![Ring::Embedded],
    };
    rings.retain(|ring| options.rings.is_empty() || options.rings.contains(ring));
    let rings = &rings[..];
    let bar = bar(options, rings);
    let stop = ringwright_testbed::stop_on_interrupt();
    let timers = Timers {
        token: 1000,
        token_coefficient: 650,
        is_patient: true,
    };
    let mut hosts = Daemons::new(options.nodes, timers, options.transport)?;
    if options.no_offload {
        hosts.disable_offload();
    }
    let (mut runs, mut limits) = (Vec::new(), Limits::new());
    for repeat in 0..options.repeats {
        bar.set_message("plain UDP");
        limits.push(measure_plain_udp(options, &hosts)?);
        for &ring in rings {
            bar.set_message(ring.to_string());
            let outputs = measure(options, &mut hosts, ring, libcpg.as_deref())?;
            runs.extend(sum_senders(&outputs, ring, repeat)?);
            hosts.clear();
            bar.inc(1);
            if stop.load(Ordering::Relaxed) {
                return Err(Failure::new("interrupted"));
            }
        }
    }
    bar.finish_and_clear();
    show::print(options, rings, &runs, &limits)?;
    if let Some(path) = &options.json {
        let text = serde_json::to_string_pretty(&runs).map_err(Failure::new)?;
        html::write(path, &text)?;
    }
    if let Some(path) = &options.svg {
        html::write(path, &chart::svg(&show::picture(options, rings, &runs)))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Starts a ring, loads its first nodes, and returns the outputs of the loading processes.
fn measure(
    options: &Options,
    hosts: &mut Daemons,
    ring: Ring,
    libcpg: Option<&Path>,
) -> Result<Vec<String>, Failure> {
    let (loaded, others) = match ring {
        Ring::Corosync => (Some(Program::Corosync), Program::Corosync),
        Ring::Embedded => (None, Program::Ringwright),
        Ring::Client => (Some(Program::Ringwright), Program::Ringwright),
        Ring::Mixed => (None, Program::Corosync),
    };
    for node in 1..=options.nodes {
        let is_loaded = node <= options.senders;
        if let Some(program) = if is_loaded { loaded } else { Some(others) } {
            hosts.start(node, program);
        }
    }
    let (nodes, seconds) = (options.nodes.to_string(), options.seconds.to_string());
    let own = own_path()?;
    let words = |node: u32| {
        let is_client = matches!(ring, Ring::Corosync | Ring::Client);
        let mut words = if let Some(client) = libcpg.filter(|_| is_client) {
            strings(&[&client.display().to_string(), &nodes, &seconds])
        } else {
            let node = format!("--node={node}");
            let load: [&str; 5] = [&own, "load", &node, &nodes, &seconds];
            strings(&[real_time(), &load].concat())
        };
        words.extend(options.sizes.iter().map(usize::to_string));
        words
    };
    let started: Vec<_> = (1..=options.senders)
        .map(|node| hosts.spawn(node, &mut piped(&words(node))))
        .collect();
    let ended = started.into_iter().map(|child| output(child, &ring));
    ended.collect()
}

/// Maximum duration of the measurement of plain UDP, in seconds.
const LIMIT_SECONDS_MAX: u32 = 10;

/// Measures plain UDP from the first host to all others.
fn measure_plain_udp(options: &Options, hosts: &Daemons) -> Result<f64, Failure> {
    let own = own_path()?;
    let counting = |node| {
        let words = strings(&[&own, "load", "--count", "1", "1"]);
        hosts.spawn(node, &mut piped(&words))
    };
    let receivers: Vec<_> = (2..=options.nodes).map(counting).collect();
    let seconds = options.seconds.min(LIMIT_SECONDS_MAX).to_string();
    let nodes = options.nodes.to_string();
    let words = strings(&[&own, "load", "--plain", &nodes, &seconds]);
    let sent = output(hosts.spawn(1, &mut piped(&words)), &"plain UDP");
    for mut receiver in receivers {
        receiver.kill()?;
        receiver.wait()?;
    }
    sent?.trim().parse().map_err(Failure::new)
}

/// Returns the words that run a program with real-time priority. Like the daemons, a node does
/// without it where it isn't permitted.
fn real_time() -> &'static [&'static str] {
    const WORDS: &[&str] = &["chrt", "--rr", "1"];
    let trial = Command::new(WORDS[0])
        .args(&WORDS[1..])
        .arg("true")
        .output();
    if trial.is_ok_and(|it| it.status.success()) {
        WORDS
    } else {
        &[]
    }
}

fn own_path() -> Result<String, Failure> {
    Ok(std::env::current_exe()?.display().to_string())
}

fn piped(words: &[String]) -> Command {
    let mut command = Command::new(&words[0]);
    command
        .args(&words[1..])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Waits for a process and returns its output.
fn output(child: Child, what: &dyn fmt::Display) -> Result<String, Failure> {
    let output = child.wait_with_output()?;
    if output.status.success() {
        return String::from_utf8(output.stdout).map_err(Failure::new);
    }
    let why = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(Failure::new(format!("{what}: {}", why.trim())))
}

fn strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// Adds up the messages of all senders of a ring.
fn sum_senders(outputs: &[String], ring: Ring, repeat: u32) -> Result<Vec<Run>, Failure> {
    let parsed = |output: &String| {
        let lines = output
            .lines()
            .map(|line| parse_result_line(line, ring, repeat));
        lines.collect::<Result<Vec<Run>, _>>()
    };
    let mut senders = outputs.iter().map(parsed);
    let mut runs = senders.next().transpose()?.unwrap_or_default();
    for other in senders {
        for (run, other) in runs.iter_mut().zip(other?) {
            run.messages += other.messages;
        }
    }
    Ok(runs)
}

/// Parses a line `size messages seconds median p99` from a loading process.
fn parse_result_line(line: &str, ring: Ring, repeat: u32) -> Result<Run, Failure> {
    let unexpected = || Failure::new(format!("{ring}: unexpected output: {line}"));
    let [size, messages, seconds, median, p99] = line.split(' ').collect::<Vec<_>>()[..] else {
        return Err(unexpected());
    };
    let micros = |text: &str| text.parse().map_err(|_| unexpected());
    let known = |micros: u32| (micros > 0).then_some(micros);
    Ok(Run {
        ring,
        repeat,
        size: size.parse().map_err(|_| unexpected())?,
        messages: messages.parse().map_err(|_| unexpected())?,
        seconds: seconds.parse().map_err(|_| unexpected())?,
        median_us: known(micros(median)?),
        p99_us: known(micros(p99)?),
    })
}

/// Compiles the libcpg client. Returns `None`, with a message, if corosync or the compiler is not
/// installed.
fn libcpg_client(dir: &TempDir) -> Option<PathBuf> {
    let (source, program) = (dir.path().join("client.c"), dir.path().join("client"));
    let compiled = std::fs::write(&source, include_str!("client.c")).is_ok()
        && Command::new("cc")
            .args(["-O2", "-o"])
            .args([&program, &source])
            .args(["-lcpg", "-lpthread"])
            .stderr(Stdio::null())
            .status()
            .is_ok_and(|status| status.success());
    if compiled && ringwright_testbed::is_installed("corosync") {
        return Some(program);
    }
    anstream::eprintln!(
        "ringwright: corosync, libcpg's headers or a C compiler is not installed: only ringwright is measured"
    );
    None
}

fn bar(options: &Options, rings: &[Ring]) -> ProgressBar {
    let bar = ProgressBar::new(u64::from(options.repeats) * rings.len() as u64);
    let style =
        ProgressStyle::with_template("{bar:40} {human_pos}/{human_len} rings  {eta} left  {msg}");
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

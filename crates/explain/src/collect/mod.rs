//! This crate implements `ringwright collect`, which gathers the evidence for a diagnosis from all
//! nodes of a cluster into one archive.
//!
//! The module `nodes` finds the nodes in corosync.conf. `script` writes one shell script with all
//! commands, and `shell` runs it on each node, through `ssh` except on this node. `secrets` removes
//! keys and passwords from the output, and `archive` writes the files that the crate
//! `ringwright-explain` reads.

mod archive;
mod cib;
mod nodes;
mod script;
mod secrets;
mod shell;

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use indicatif::{ProgressBar, ProgressStyle};
use ringwright_conf::term::{Failure, UNUSABLE, unusable, width, wrapped};

use crate::collect::archive::Archive;
use crate::collect::nodes::Target;
use crate::collect::script::Script;
use crate::collect::shell::Transcript;

/// The maximum number of nodes that are contacted. It bounds the threads and `ssh` processes,
/// whatever the nodes' files list.
const NODES_MAX: usize = 256;

/// What to collect, and how to reach the nodes.
#[derive(Clone, Debug)]
pub struct Options {
    /// The path of corosync.conf, which is the same on all nodes. The default is
    /// `/etc/corosync/corosync.conf`.
    pub config: PathBuf,
    /// The hosts to collect from, as `ssh` knows them. If it is empty, as by default, these are all
    /// nodes of the nodelist.
    pub hosts: Vec<String>,
    /// The program that reaches another host, followed by its options. The default is `ssh`.
    pub ssh: Vec<String>,
    /// True if the commands run under `sudo`, which must not ask for a password. The default is
    /// false.
    pub sudo: bool,
    /// The time limit for each command, and for each attempt to connect. The default is 10 s.
    pub limit: Duration,
    /// How many days of the journal are read. The default is 7.
    pub days: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            config: "/etc/corosync/corosync.conf".into(),
            hosts: Vec::new(),
            ssh: vec!["ssh".into()],
            sudo: false,
            limit: Duration::from_secs(10),
            days: 7,
        }
    }
}

/// Returns a name for an archive with the current time in UTC, such as
/// `ringwright-20261231-230509.tar.gz`.
#[must_use]
pub fn archive_name() -> String {
    format!(
        "ringwright-{}.tar.gz",
        jiff::Timestamp::now().strftime("%Y%m%d-%H%M%S")
    )
}

/// Collects from all nodes at once, and writes a new archive at `path` that only its owner can
/// read.
///
/// Nodes that can't be reached, and commands that exceed the time limit, are reported on standard
/// error and in the archive.
///
/// # Errors
///
/// Fails with status 2 if no hosts are given and corosync.conf can't be read, if a host's name has
/// characters that no name has, if no node is reached, or if the archive exists already or can't be
/// written.
pub fn collect(options: &Options, path: &Path) -> Result<(), Failure> {
    let config = match fs::read(&options.config) {
        Ok(bytes) => ringwright_conf::parse("corosync.conf", bytes).config,
        // The user has named the hosts, so this machine needn't be a node.
        Err(_) if !options.hosts.is_empty() => ringwright_conf::parse("", "").config,
        Err(error) => {
            let advice = "run this on a node of the cluster, or name the nodes: `ringwright collect HOST...`";
            return Err(unusable(
                &options.config.display().to_string(),
                format!("{error}; {advice}"),
            ));
        }
    };
    let mut waiting = nodes::targets(&config, &options.hosts)?;
    let script = Script::new(options, &config, random_token()?, &random_token()?);
    let not_written = |error| unusable(&path.display().to_string(), error);
    let mut archive = Archive::create(path).map_err(not_written)?;
    let (mut done, mut answers, mut reached) = (Vec::<Target>::new(), Vec::new(), 0);
    while !waiting.is_empty() {
        waiting.truncate(NODES_MAX.saturating_sub(done.len()));
        let transcripts = run_on_all(&waiting, options, &script);
        let round = std::mem::take(&mut waiting);
        done.extend_from_slice(&round);
        for (target, transcript) in round.iter().zip(transcripts) {
            report(target, &transcript, &script);
            archive.learn_secrets(&transcript, &script);
            reached += usize::from(transcript.is_reached());
            // This node's file may be the outdated one, and lack a node that the others list.
            if let Some(text) = transcript
                .config(&script)
                .filter(|_| options.hosts.is_empty())
            {
                nodes::add_new(
                    &ringwright_conf::parse("corosync.conf", text).config,
                    &done,
                    &mut waiting,
                );
            }
            answers.push(transcript);
        }
    }
    if reached == 0 {
        return Err(Failure::with_status(
            UNUSABLE,
            "no node was reached, so no archive was written",
        ));
    }
    for (target, transcript) in done.iter().zip(answers) {
        archive
            .add(&target.name, &transcript, &script)
            .map_err(not_written)?;
    }
    archive.finish().map_err(not_written)?;
    anstream::eprintln!(
        "Collected from {reached} of {} nodes into {}",
        done.len(),
        path.display()
    );
    Ok(())
}

/// Runs the script on all targets at the same time, so that their outputs show the same moment.
fn run_on_all(targets: &[Target], options: &Options, script: &Script) -> Vec<Transcript> {
    let bar = ProgressBar::new((targets.len() * script.commands.len()) as u64);
    let style =
        ProgressStyle::with_template("Collecting {wide_bar} {pos}/{len} commands, {elapsed}");
    bar.set_style(style.expect("a valid template"));
    bar.enable_steady_tick(Duration::from_millis(200));
    let transcripts = thread::scope(|scope| {
        let start = |target| {
            let bar = &bar;
            scope.spawn(move || shell::run(target, options, script, bar))
        };
        let threads: Vec<_> = targets.iter().map(start).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("no panic"))
            .collect()
    });
    bar.finish_and_clear();
    transcripts
}

/// Tells the user what is missing from a node's evidence.
fn report(target: &Target, transcript: &Transcript, script: &Script) {
    for gap in transcript.gaps(script) {
        let text = wrapped(
            &format!("{}: {}", target.name, secrets::removed(&gap).trim_end()),
            width(100) - 2,
        );
        anstream::eprintln!("{}", text.replace('\n', "\n  "));
    }
}

/// Returns 32 random hexadecimal digits.
fn random_token() -> Result<String, Failure> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(Failure::new)?;
    Ok(format!("{:032x}", u128::from_ne_bytes(bytes)))
}

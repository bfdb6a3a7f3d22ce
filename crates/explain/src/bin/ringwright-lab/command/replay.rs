//! The command `ringwright replay`, which replays a node's journal and prints what happened.
//!
//! The replay is in `ringwright_explain::trace::journal`; this module selects the level of detail,
//! and writes the page or picture.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use ringwright_conf::term::Failure;
use ringwright_explain::trace::journal::{
    Detail, Lines, description, json, local, outcome_json, print_outcome, story, timeline,
};
use ringwright_run::pages::figure;
use ringwright_run::pages::html::{self, Page};
use ringwright_runtime::journal;

use super::Outcome;

/// Replay a node's journal and show what happened
///
/// Feeds the recorded inputs to the same protocol core, at the same times, and compares the result
/// with the recording: a digest of the outputs at intervals, and the full state at the start of
/// each part of the journal. Shows rings, quorum, protocol phases, dropped datagrams and events
/// around the node, by its host's clock and by the node's own time in seconds.
///
/// FILE stands for all parts of the journal, including FILE.N; FILE.N stands for that part alone.
/// If older parts were deleted, the replay starts from the snapshot in the oldest remaining part.
#[derive(Debug, Args)]
#[command(after_help = "\
Exit statuses:
  0  the replay matches the recording; a last record that a crash cut off is reported and ignored
  1  the replay differs, or the command line is wrong
  2  a file cannot be read, or is damaged

Examples:
  ringwright replay /var/lib/corosync/ringwright.journal
  ringwright replay -v node.journal.7                          one part, with groups and calls
  ringwright replay --json node.journal | jq -c 'select(.kind == \"ring\")'
  TZ=UTC ringwright replay node.journal
  ringwright replay --html split.html n1.journal n2.journal    both nodes, a lane each, in one picture")]
pub(crate) struct Replay {
    /// Journals, or single parts of them
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Also show groups, operator calls and marks; if repeated, every datagram, deadline and
    /// message
    #[arg(short, long, action = clap::ArgAction::Count)]
    verbose: u8,
    /// Print one JSON object per line; the last one is {"summary": …}
    #[arg(long)]
    json: bool,
    /// Also write a self-contained HTML page with a lane per node, by their hosts' clocks
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Also draw an SVG picture
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

impl Replay {
    pub(crate) fn run(self) -> Outcome {
        let mut files = Vec::new();
        for file in &self.files {
            let parts = journal::parts(file);
            files.extend(parts.map_err(|error| {
                Failure::with_status(2, format!("{}: {error}", file.display()))
            })?);
        }
        // Check this before printing anything: unreadable files can't be part of a replay or a
        // picture.
        for file in &files {
            File::open(file)
                .map_err(|error| Failure::with_status(2, format!("{}: {error}", file.display())))?;
        }
        let detail = match self.verbose {
            0 => Detail::Rings,
            1 => Detail::Groups,
            _ => Detail::Inputs,
        };
        let mut out = std::io::BufWriter::new(anstream::stdout().lock());
        let (mut lines, mut failed) = (Lines::default(), None);
        let played = story(&files, |entry| {
            if entry.detail > detail || failed.is_some() {
                return;
            }
            let written = if self.json {
                writeln!(out, "{}", json(&entry))
            } else {
                lines.write(&mut out, &entry)
            };
            failed = written.err();
        });
        if let Some(error) = failed {
            return Err(error.into());
        }
        if self.json {
            writeln!(out, "{}", outcome_json(&played))?;
        } else {
            print_outcome(&mut out, &played)?;
        }
        out.flush()?;
        self.draw(&files)?;
        Ok(ExitCode::from(match () {
            () if !played.damaged.is_empty() => 2,
            () if !played.differences.is_empty() => 1,
            () => 0,
        }))
    }

    /// Writes the HTML page and the SVG picture, if they were asked for.
    fn draw(&self, files: &[PathBuf]) -> Result<(), Failure> {
        if self.html.is_none() && self.svg.is_none() {
            return Ok(());
        }
        let Some(recorded) = timeline(files) else {
            return Err(Failure::with_status(
                2,
                "the journal contains nothing to draw",
            ));
        };
        let title = description(&recorded);
        if let Some(path) = &self.html {
            let names: Vec<String> = files
                .iter()
                .map(|file| file.display().to_string())
                .collect();
            let zero = local(recorded.from);
            let mut page = Page::new(&title);
            page.text(&format!(
                "0 s is {}. Journals don't show which datagrams the network lost, or which node held a floating address.",
                zero.strftime("%a %Y-%m-%d %H:%M:%S%.6f %Z")
            ));
            page.timeline("", "", &recorded.timeline);
            page.heading("Files");
            page.code(&names.join("\n"));
            page.write(path)?;
        }
        if let Some(path) = &self.svg {
            html::write(path, &figure::standalone(&title, &recorded.timeline))?;
        }
        Ok(())
    }
}

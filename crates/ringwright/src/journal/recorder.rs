//! Records a running node.

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ringwright_node::{Config, Event, Input, Instant, Node, Output, Stable};
use tracing::warn;

use super::digest::Digest;
use super::files::{Command, Files};
use super::head::{Checkpoint, Continuation, Head, Start};
use super::part::{PartWriter, cbor};
use crate::Counters;
use crate::optional::{HostEvent, Recorder};

/// Maximum number of inputs between two checkpoints.
const CHECKPOINT_INPUTS: u64 = 256;

/// Number of parts in a full journal: each grows to this fraction of its size.
const PARTS: u64 = 8;

/// Maximum time to wait for the disk when the node ends.
const TIME_LIMIT: Duration = Duration::from_secs(2);

/// Records one run of a node: pass it to [`Driver::start_recorded`](crate::Driver::start_recorded).
///
/// A thread writes the files; the node's loop only queues bytes, at most 16 MiB. If the disk is too slow, inputs are skipped,
/// which is logged, and a new part continues from a snapshot once there is room. If the disk is full or fails, that is logged
/// once, the journal ends there, and the node keeps running.
#[derive(Debug)]
pub struct Journal {
    files: Files,
    size: u64,
    life: u64,
    number: u64,
    /// `None` while inputs are being skipped.
    part: Option<PartWriter>,
    /// Length of the part's head and start or snapshot, in bytes.
    base: u64,
    /// The input being processed.
    pending: Option<(Instant, Input)>,
    now: Instant,
    reached: Continuation,
    digest: Digest,
    counters: Counters,
    /// Number of inputs at the last checkpoint, and whether an event since then requires a new one.
    checkpointed: u64,
    checkpoint_due: bool,
    started: bool,
}

impl Journal {
    /// Creates a journal at `path`, limited to about `size` bytes: at least [`JOURNAL_SIZE_MIN`](super::JOURNAL_SIZE_MIN).
    ///
    /// A journal left there by an earlier process is renamed and kept as a part while there is room for it. Fails if the file is not
    /// a journal, or if another process is writing it.
    pub fn create(path: impl Into<PathBuf>, size: u64) -> std::io::Result<Self> {
        let size = size.max(super::JOURNAL_SIZE_MIN);
        let (files, number) = Files::open(path.into(), size)?;
        let mut journal = Self {
            files,
            size,
            life: wall(),
            number,
            part: None,
            base: 0,
            pending: None,
            now: Instant::ZERO,
            reached: Continuation::default(),
            digest: Digest::default(),
            counters: Counters::default(),
            checkpointed: 0,
            checkpoint_due: false,
            started: false,
        };
        journal.begin_part(None);
        Ok(journal)
    }

    fn begin_part(&mut self, node: Option<&Node>) {
        let head = Head {
            life: self.life,
            part: self.number,
            wall: wall(),
            at: self.now.as_nanos(),
            before: self.reached(),
        };
        let mut part = PartWriter::new(&head);
        if let Some(node) = node {
            let mut snapshot = Vec::new();
            cbor(node, &mut snapshot);
            part.record(self.now, &super::Record::Snapshot(snapshot));
        }
        self.base = part.written();
        let command = Command::Part(self.number, part.take());
        self.number += 1;
        self.part = self.files.send(command).then_some(part);
        self.checkpointed = self.reached.inputs;
    }

    fn reached(&self) -> Continuation {
        Continuation {
            digest: self.digest.0,
            ..self.reached
        }
    }

    fn checkpoint(&mut self) {
        let (reached, counters) = (self.reached(), self.counters);
        self.checkpointed = self.reached.inputs;
        self.checkpoint_due = false;
        if let Some(part) = &mut self.part {
            part.checkpoint(self.now, &Checkpoint { reached, counters });
        }
    }

    fn flush(&mut self) {
        let Some(part) = self.part.as_mut().filter(|part| part.waiting() > 0) else {
            return;
        };
        let bytes = part.take();
        if !self.files.send(Command::Append(bytes)) {
            self.part = None;
            if !self.files.is_dead() {
                warn!("the journal's disk is too slow: skipping inputs until it catches up");
            }
        }
    }
}

impl Recorder for Journal {
    fn start(&mut self, now: Instant, config: &Config, stable: Stable, seed: u64) {
        self.now = now;
        self.started = true;
        if let Some(part) = &mut self.part {
            let config = config.clone();
            part.start(
                now,
                &Start {
                    config,
                    stable,
                    seed,
                },
            );
            self.base = part.written();
        }
    }

    fn host(&mut self, now: Instant, event: &HostEvent) {
        self.now = now;
        if let Some(part) = &mut self.part {
            part.host(now, event);
        }
    }

    fn begin_input(&mut self, now: Instant, input: &Input) {
        self.now = now;
        self.pending = Some((now, input.clone()));
    }

    fn end_input(&mut self, accepted: bool) {
        if let Some((now, input)) = self.pending.take().filter(|_| accepted) {
            self.reached.inputs += 1;
            match &mut self.part {
                Some(part) => part.input(now, &input),
                None => self.reached.missed += 1,
            }
        }
    }

    fn output(&mut self, output: &Output) {
        self.digest.output(output);
        self.checkpoint_due |= matches!(
            output,
            Output::Event(Event::Regular(_) | Event::Quorum { .. })
        );
    }

    fn settle(&mut self, node: Option<&Node>, counters: Counters) {
        self.counters = counters;
        if self.part.is_none() {
            if self.started && self.files.has_room() {
                self.begin_part(node);
            }
            return;
        }
        if self.checkpoint_due || self.reached.inputs - self.checkpointed >= CHECKPOINT_INPUTS {
            self.checkpoint();
        }
        self.flush();
        let written = self.part.as_ref().map_or(0, PartWriter::written);
        if written.saturating_sub(self.base) >= self.size / PARTS && node.is_some() {
            self.checkpoint();
            self.flush();
            self.begin_part(node);
        }
    }

    fn is_dead(&self) -> bool {
        self.files.is_dead()
    }

    fn end(&mut self, now: Instant, why: &str, settled: bool) {
        self.now = now;
        if settled {
            self.checkpoint();
        }
        if let Some(part) = &mut self.part {
            part.record(now, &super::Record::End(why.to_owned()));
        }
        self.flush();
    }
}

/// If the node panics, the current input is still written.
impl Drop for Journal {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.end_input(true);
        }
        self.flush();
        self.files.close(TIME_LIMIT);
    }
}

/// Returns the host's clock, in nanoseconds since 1970.
fn wall() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_nanos()).unwrap_or(0))
}

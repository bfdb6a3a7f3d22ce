//! [`Journal`], which records a running node. The event loop passes it every input and output
//! through the `Recorder` trait.

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ringwright_node::unstable::{Effect, Request, Setup, Stack};
use ringwright_totem::{Event, Instant, Output};
use tracing::warn;

use super::digest::Digest;
use super::files::{Command, Files};
use super::head::{Checkpoint, Continuation, Head, Start};
use super::part::{PartWriter, cbor};
use crate::Counters;
use crate::optional::{HostEvent, Recorder};

/// Maximum number of inputs between two checkpoints.
const CHECKPOINT_INPUTS: u64 = 256;

/// The number of parts in a full journal. A part is completed when it has reached this fraction of
/// the journal's size.
const PARTS: u64 = 8;

/// Maximum time to wait for the disk when the node ends.
const TIME_LIMIT: Duration = Duration::from_secs(2);

/// Records one run of a node: pass it to [`Launch::with_journal`](crate::Launch::with_journal).
///
/// A thread writes the files; the node's loop only queues bytes, at most 16 MiB. If the disk is too
/// slow, inputs are skipped, which is logged, and a new part continues from a snapshot once there
/// is room. If the disk is full or fails, that is logged once, the journal ends there, and the node
/// keeps running.
#[derive(Debug)]
pub struct Journal {
    files: Files,
    /// The limit for all parts together, in bytes.
    size: u64,
    /// When this journal was created, in nanoseconds since 1970. It identifies this run in the head
    /// of each part.
    life: u64,
    number: u64,
    /// The part that is being written; `None` while inputs are being skipped because the disk is
    /// too slow.
    part: Option<PartWriter>,
    /// Length of the part's head and start or snapshot, in bytes.
    opening_len: u64,
    /// The node's time at the last call.
    now: Instant,
    /// How many inputs were recorded and missed so far.
    reached: Continuation,
    /// The digest of all outputs so far.
    digest: Digest,
    /// The sockets' latest counters, for the next checkpoint.
    counters: Counters,
    /// The number of inputs at the last checkpoint.
    checkpointed: u64,
    /// True if the membership or the quorum has changed since the last checkpoint, so that a new
    /// checkpoint is due.
    checkpoint_due: bool,
    /// True once the node has started.
    started: bool,
}

impl Journal {
    /// Creates a journal at `path`, limited to about `size` bytes, but at least
    /// [`JOURNAL_SIZE_MIN`](super::JOURNAL_SIZE_MIN).
    ///
    /// A journal that an earlier process has left at `path` is renamed, and kept as a part while it
    /// fits into the limit.
    ///
    /// # Errors
    ///
    /// Fails if the existing file is not a journal, or if another process is writing it.
    pub fn create(path: impl Into<PathBuf>, size: u64) -> std::io::Result<Self> {
        let size = size.max(super::JOURNAL_SIZE_MIN);
        let (files, number) = Files::open(path.into(), size)?;
        let mut journal = Self {
            files,
            size,
            life: wall_clock(),
            number,
            part: None,
            opening_len: 0,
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

    /// Begins a new part, with a snapshot of `node` if the node is already running.
    fn begin_part(&mut self, node: Option<&Stack>) {
        let head = Head {
            life: self.life,
            part: self.number,
            wall: wall_clock(),
            at: self.now.as_nanos(),
            before: self.reached(),
        };
        let mut part = PartWriter::new(&head);
        if let Some(node) = node {
            let mut snapshot = Vec::new();
            cbor(node, &mut snapshot);
            part.record(self.now, &super::Record::Snapshot(snapshot));
        }
        self.opening_len = part.written();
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

    /// Passes the new bytes to the thread. If its queue is full, the part ends, and inputs are
    /// skipped until the disk has caught up.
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
    fn start(&mut self, now: Instant, setup: &Setup) {
        self.now = now;
        self.started = true;
        if let Some(part) = &mut self.part {
            let start = Start {
                config: setup.config.clone(),
                resources: setup.resources.clone(),
                stable: setup.stable,
                seed: setup.seed,
            };
            part.start(now, &start);
            self.opening_len = part.written();
        }
    }

    fn host(&mut self, now: Instant, event: &HostEvent) {
        self.now = now;
        if let Some(part) = &mut self.part {
            part.host(now, event);
        }
    }

    fn input(&mut self, now: Instant, request: &Request) {
        self.now = now;
        self.reached.inputs += 1;
        match &mut self.part {
            Some(part) => part.input(now, request),
            None => self.reached.missed += 1,
        }
    }

    fn output(&mut self, effect: &Effect) {
        self.digest.output(effect);
        self.checkpoint_due |= matches!(
            effect,
            Effect::Ring(Output::Event(Event::Regular(_) | Event::Quorum { .. }))
        );
    }

    fn end_turn(&mut self, node: Option<&Stack>, counters: Counters) {
        self.counters = counters;
        // Inputs are being skipped. A new part begins with a snapshot, which may be large, so it
        // waits until the queue has room to spare.
        if self.part.is_none() {
            if self.started && self.files.is_half_empty() {
                self.begin_part(node);
            }
            return;
        }
        if self.checkpoint_due || self.reached.inputs - self.checkpointed >= CHECKPOINT_INPUTS {
            self.checkpoint();
        }
        self.flush();
        let written = self.part.as_ref().map_or(0, PartWriter::written);
        // The opening doesn't count. Otherwise a snapshot of that size would begin a new part in
        // each turn.
        if written.saturating_sub(self.opening_len) >= self.size / PARTS && node.is_some() {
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

/// Writes the remaining records.
impl Drop for Journal {
    fn drop(&mut self) {
        self.flush();
        self.files.close(TIME_LIMIT);
    }
}

/// Returns the host's clock, in nanoseconds since 1970.
fn wall_clock() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_nanos()).unwrap_or(0))
}

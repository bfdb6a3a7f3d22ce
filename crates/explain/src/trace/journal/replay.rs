//! Replays a journal: it feeds the recorded inputs to a new `Node`, which is deterministic, and so
//! reproduces the outputs.
//!
//! At each checkpoint and snapshot the replayed node is compared with the recording, and
//! differences are reported. The modules `story` and `timeline`, and `ringwright explain`, observe
//! the replay through a callback.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::{Effect, Request, Stack, stack_effect};
use ringwright_runtime::journal::opening::decoded;
use ringwright_runtime::journal::{
    Checkpoint, Continuation, Damage, Digest, Head, HostEvent, JournalError, Record, Start, cbor,
};
use ringwright_totem::Instant;

use super::reader::{PartReader, TornEnd};

/// An event of a replay with its time and the node's state.
#[derive(Debug)]
pub struct ReplayStep<'a> {
    /// The node's time, in nanoseconds since its start.
    pub at: Instant,
    /// The host's clock, in nanoseconds since 1970.
    pub wall: u64,
    /// The event.
    pub event: ReplayEvent<'a>,
    /// The node after the event; `None` while none is running.
    pub node: Option<&'a Stack>,
}

/// An event in a replay.
#[derive(Debug)]
#[non_exhaustive]
pub enum ReplayEvent<'a> {
    /// A file begins.
    Part {
        /// The file.
        file: &'a Path,
        /// The file's head.
        head: &'a Head,
        /// The version that wrote it.
        version: &'a str,
        /// True if the file continues exactly where the last one ended.
        continues: bool,
    },
    /// The node started.
    Start(&'a Start),
    /// The node was restored from a snapshot: its earlier history is unknown.
    Resumed,
    /// The node received an input.
    Input(&'a Request),
    /// The node produced an output.
    Output(&'a Effect),
    /// An event on the node's host.
    Host(&'a HostEvent),
    /// A checkpoint of the recorded node.
    Checkpoint(&'a Checkpoint),
    /// The replayed node diverged from the recorded one.
    Different(&'a Difference),
    /// The node ended, for this reason.
    End(&'a str),
    /// The file's last record is cut off.
    Torn(TornEnd),
    /// The rest of the file cannot be read.
    Damaged(&'a JournalError),
}

/// A position in a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// Number of inputs before it.
    pub input: u64,
    /// The host's clock, in nanoseconds since 1970.
    pub wall: u64,
}

/// A point where a replayed node diverged from the recorded one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The file.
    pub file: PathBuf,
    /// The version that wrote it.
    pub version: String,
    /// The last position at which both agreed.
    pub from: Position,
    /// The first position at which they differ.
    pub to: Position,
    /// The kind of difference.
    pub kind: DifferenceKind,
}

/// How a replayed node differs from the recorded one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// The digests of the outputs differ.
    Digest {
        /// The recorded digest.
        recorded: Digest,
        /// The replayed digest.
        replayed: Digest,
    },
    /// The replayed node refused an input that the recorded node accepted.
    Refused(String),
    /// The node's state differs from the recorded snapshot.
    State,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, .. } = self;
        write!(
            f,
            "{}: between inputs {} and {}, the replay diverges from ringwright {}, which recorded it: ",
            self.file.display(),
            from.input,
            to.input,
            self.version
        )?;
        match &self.kind {
            DifferenceKind::Digest { recorded, replayed } => {
                write!(
                    f,
                    "the digest of the outputs was {recorded} and is {replayed}"
                )
            }
            DifferenceKind::Refused(why) => write!(f, "the input is now refused: {why}"),
            DifferenceKind::State => f.write_str("the node's state differs from the recorded one"),
        }
    }
}

/// Summary of a replay.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Number of files read.
    pub parts: u64,
    /// Number of runs of the node, complete or partial.
    pub lives: u64,
    /// Number of inputs replayed.
    pub inputs: u64,
    /// Number of inputs that were never recorded.
    pub missed: u64,
    /// Number of outputs produced.
    pub outputs: u64,
    /// Number of checkpoints and snapshots at which both nodes agreed.
    pub agreed: u64,
    /// Points where they differed.
    pub differences: Vec<Difference>,
    /// Files whose last record is cut off.
    pub torn: Vec<(PathBuf, TornEnd)>,
    /// Files that could not be read to the end.
    pub damaged: Vec<JournalError>,
    /// The digest of the last run's outputs.
    pub digest: Digest,
}

impl Outcome {
    /// Returns true if every file could be read and the replay never diverged.
    #[must_use]
    pub fn is_exact(&self) -> bool {
        self.differences.is_empty() && self.damaged.is_empty()
    }
}

/// Replays a journal's files in order, and reports every event to `each`.
///
/// After a damaged file, which is reported, the replay continues from the next file's snapshot. See
/// [`parts`](ringwright_runtime::journal::parts) for the files of a journal.
pub fn replay(files: &[PathBuf], mut each: impl FnMut(ReplayStep<'_>)) -> Outcome {
    let mut replay = Replay {
        each: &mut each,
        outcome: Outcome::default(),
        life: None,
    };
    for file in files {
        replay.outcome.parts += 1;
        if let Err(damage) = replay.part(file) {
            let error = JournalError {
                file: file.clone(),
                damage,
            };
            replay.damaged(error);
        }
    }
    replay.outcome
}

/// Restores the node of a [`Record::Snapshot`], or returns why this version can't.
pub fn node_of(snapshot: &[u8]) -> Result<Stack, String> {
    decoded(snapshot)
}

/// The state of a replay in progress.
struct Replay<'e> {
    /// The callback that gets every step.
    each: &'e mut dyn FnMut(ReplayStep<'_>),
    /// The summary so far.
    outcome: Outcome,
    /// The run of the node that is being replayed; `None` before the first part.
    life: Option<Incarnation>,
}

/// The replay's state for one run of the node, from a start to its end.
struct Incarnation {
    /// The header of the current part.
    head: Head,
    /// The node's time at the current record.
    at: Instant,
    /// The replayed node; `None` until a start or a snapshot has been read, and after damage.
    node: Option<Node>,
    /// The number of inputs and the digest of the outputs so far.
    reached: Continuation,
    /// The last position at which it agreed with the recording.
    agreed: Position,
    /// True if the node has diverged from the recording.
    has_diverged: bool,
}

impl Incarnation {
    fn new(head: &Head) -> Self {
        Self {
            at: head.instant(),
            node: None,
            reached: head.before,
            agreed: Position {
                input: head.before.inputs,
                wall: head.wall,
            },
            has_diverged: false,
            head: head.clone(),
        }
    }

    fn position(&self) -> Position {
        Position {
            input: self.reached.inputs,
            wall: self.head.wall_at(self.at),
        }
    }
}

/// The file being read.
struct Source<'a> {
    /// Its path.
    file: &'a Path,
    /// The version of ringwright that wrote it.
    version: &'a str,
}

impl Replay<'_> {
    fn part(&mut self, file: &Path) -> Result<(), Damage> {
        let bytes = fs::read(file).map_err(Damage::Io)?;
        let mut reader = PartReader::new(Bytes::from(bytes))?;
        let (head, version) = (reader.head().clone(), reader.version().to_owned());
        self.begin(file, &head, &version);
        let source = Source {
            file,
            version: &version,
        };
        while let Some((at, record)) = reader.next_record()? {
            if let Some(life) = &mut self.life {
                life.at = at;
            }
            self.record(&source, &record)?;
        }
        if let Some(torn) = reader.torn() {
            self.outcome.torn.push((file.to_owned(), torn));
            self.report(ReplayEvent::Torn(torn));
        }
        Ok(())
    }

    /// Begins a part. If it doesn't continue the previous one exactly, the node is dropped until a
    /// start or a snapshot provides one.
    fn begin(&mut self, file: &Path, head: &Head, version: &str) {
        let continues = self.life.as_ref().is_some_and(|life| {
            life.head.life == head.life
                && life.head.part + 1 == head.part
                && life.reached.inputs == head.before.inputs
        });
        match &mut self.life {
            Some(life) if continues => life.head = head.clone(),
            life => {
                let known = life.as_ref().filter(|life| life.head.life == head.life);
                if known.is_none() {
                    self.outcome.lives += 1;
                }
                let missed = known.map_or(0, |life| life.reached.missed);
                self.outcome.missed += head.before.missed.saturating_sub(missed);
                *life = Some(Incarnation::new(head));
            }
        }
        self.report(ReplayEvent::Part {
            file,
            head,
            version,
            continues,
        });
    }

    fn record(&mut self, source: &Source<'_>, record: &Record) -> Result<(), Damage> {
        match record {
            Record::Start(start) => self.start(start),
            Record::Snapshot(snapshot) => self.snapshot(source, snapshot),
            Record::Input(input) => {
                self.input(source, input);
                Ok(())
            }
            Record::Checkpoint(checkpoint) => {
                self.checkpoint(source, checkpoint);
                Ok(())
            }
            Record::Host(event) => {
                self.report(ReplayEvent::Host(event));
                Ok(())
            }
            Record::End(why) => {
                self.report(ReplayEvent::End(why));
                Ok(())
            }
        }
    }

    fn start(&mut self, start: &Start) -> Result<(), Damage> {
        let Some(life) = &mut self.life else {
            return Ok(());
        };
        let node = start.setup().start(life.at).map_err(Damage::Config)?;
        life.node = Some(node);
        self.report(ReplayEvent::Start(start));
        self.outputs();
        Ok(())
    }

    /// Keeps the replayed node if it equals the recorded one; otherwise replaces it with the
    /// recorded one.
    fn snapshot(&mut self, source: &Source<'_>, snapshot: &[u8]) -> Result<(), Damage> {
        let Some(life) = &mut self.life else {
            return Ok(());
        };
        if let Some(node) = &life.node {
            let mut replayed = Vec::new();
            cbor(node.stack(), &mut replayed);
            if replayed == snapshot {
                self.outcome.agreed += 1;
                return Ok(());
            }
        }
        let continues = life.node.is_some();
        match node_of(snapshot) {
            Ok(node) => life.node = Some(node.into_node()),
            // A version with different node state wrote this snapshot: keep the replayed node.
            Err(_) if continues && source.version != env!("CARGO_PKG_VERSION") => return Ok(()),
            Err(why) => {
                return Err(Damage::Snapshot {
                    version: source.version.to_owned(),
                    why,
                });
            }
        }
        if continues {
            self.report_difference(source, DifferenceKind::State);
        }
        if let Some(life) = &mut self.life {
            life.reached = life.head.before;
            life.has_diverged = false;
            life.agreed = life.position();
        }
        self.report(ReplayEvent::Resumed);
        Ok(())
    }

    fn input(&mut self, source: &Source<'_>, input: &Request) {
        let Some(life) = &mut self.life else {
            return;
        };
        let Some(node) = &mut life.node else {
            return;
        };
        let answer = node.handle_request(life.at, input.clone());
        life.reached.inputs += 1;
        self.outcome.inputs += 1;
        self.report(ReplayEvent::Input(input));
        if let Err(rejected) = answer {
            self.report_difference(source, DifferenceKind::Refused(rejected.to_string()));
        }
        self.outputs();
    }

    fn outputs(&mut self) {
        let mut outputs = Vec::new();
        if let Some(life) = &mut self.life {
            let mut digest = Digest(life.reached.digest);
            while let Some(output) = life.node.as_mut().and_then(Node::poll_output) {
                if let Some(effect) = stack_effect(&output) {
                    digest.output(&effect);
                    outputs.push(effect.into_owned());
                }
            }
            life.reached.digest = digest.0;
            self.outcome.digest = digest;
        }
        self.outcome.outputs += outputs.len() as u64;
        for output in &outputs {
            self.report(ReplayEvent::Output(output));
        }
    }

    fn checkpoint(&mut self, source: &Source<'_>, checkpoint: &Checkpoint) {
        let Some(life) = &mut self.life else {
            return;
        };
        let (recorded, replayed) = (
            Digest(checkpoint.reached.digest),
            Digest(life.reached.digest),
        );
        if recorded == replayed {
            life.agreed = life.position();
            self.outcome.agreed += 1;
        } else {
            self.report_difference(source, DifferenceKind::Digest { recorded, replayed });
        }
        self.report(ReplayEvent::Checkpoint(checkpoint));
    }

    /// Reports a difference, but only the first one until both agree again.
    fn report_difference(&mut self, source: &Source<'_>, kind: DifferenceKind) {
        let Some(life) = self.life.as_mut().filter(|life| !life.has_diverged) else {
            return;
        };
        life.has_diverged = true;
        let difference = Difference {
            file: source.file.to_owned(),
            version: source.version.to_owned(),
            from: life.agreed,
            to: life.position(),
            kind,
        };
        self.report(ReplayEvent::Different(&difference));
        self.outcome.differences.push(difference);
    }

    fn damaged(&mut self, error: JournalError) {
        self.report(ReplayEvent::Damaged(&error));
        self.outcome.damaged.push(error);
        if let Some(life) = &mut self.life {
            life.node = None;
        }
    }

    fn report(&mut self, event: ReplayEvent<'_>) {
        let (at, wall, node) = match &self.life {
            Some(life) => (
                life.at,
                life.position().wall,
                life.node.as_ref().map(Node::stack),
            ),
            None => (Instant::ZERO, 0, None),
        };
        (self.each)(ReplayStep {
            at,
            wall,
            event,
            node,
        });
    }
}

//! A batch of committed commands on its way to the program's state, and the result on its way back.
//!
//! The program may take any time for a command, so the replica doesn't call it. The sessions travel
//! with the batch, because they must change together with the state.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64;

use crate::format::stored::{Answer, Entry, Sessions};
use crate::{CommandExcerpt, Context, Failure, State, Timer};

/// The number of bytes at the start of a command that are kept, to identify the command in a log
/// line.
const EXCERPT: usize = 32;

/// Committed commands that the state doesn't have yet; see [`Output::Apply`](crate::Output::Apply).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Apply {
    /// The client sessions as the earlier commands have left them.
    pub(crate) sessions: Sessions,
    /// The entries with the commands.
    pub(crate) entries: Vec<Entry>,
    /// The indices of the commands that all replicas skip.
    pub(crate) skips: BTreeSet<u64>,
    /// The index of a command that has panicked before, and mustn't reach the state again.
    pub(crate) panicked: Option<u64>,
    /// This process's commands, whose answers are wanted.
    pub(crate) own: OwnCommands,
}

/// The commands of this process that have no answer yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct OwnCommands {
    /// This node's id.
    pub(crate) node: u32,
    /// The random number that identifies this process's session.
    pub(crate) incarnation: u64,
    /// The session's number for the first of these commands.
    pub(crate) first: u64,
    /// The number of commands in earlier sessions. The caller's numbers are higher by this much
    /// than the session's.
    pub(crate) offset: u64,
}

/// The result of [`Apply::run`], for [`Replica::on_applied`](crate::Replica::on_applied).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Applied {
    /// The client sessions after these commands.
    pub(crate) sessions: Sessions,
    /// The number of entries that the state has taken completely.
    pub(crate) entries: u64,
    /// The size of those entries, in bytes.
    pub(crate) bytes: usize,
    /// The commands that the state has taken, to compare their replies with the other replicas'.
    pub(crate) effects: Vec<Effect>,
    /// The command that couldn't be applied, and why.
    pub(crate) failure: Option<(CommandExcerpt, Failure)>,
    /// The answers to this process's commands, by the caller's numbers.
    pub(crate) answers: Vec<(u64, Answer)>,
    /// The state's timer after these commands; `None` also after a failure.
    pub(crate) timer: Option<Timer>,
    /// The number of commands in the entries that the state has taken completely.
    pub(crate) count: usize,
    /// How long the batch has taken, if the caller measures that. Overload is only noticed if it
    /// does.
    pub duration: core::time::Duration,
}

/// A command that the state has applied, with a digest of its reply. Replicas compare these digests
/// to find an `apply` that isn't deterministic.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Effect {
    /// The command's place among all commands, from 1.
    pub(crate) index: u64,
    /// The node that has issued it.
    node: u32,
    /// The digest of its reply.
    pub(crate) reply: u16,
    /// The number of bytes of `start` that belong to the command.
    len: u8,
    /// The command's first bytes.
    start: [u8; EXCERPT],
}

impl Effect {
    fn new(index: u64, node: u32, command: &[u8], reply: &[u8]) -> Self {
        let [low, high, ..] = xxh3_64(reply).to_le_bytes();
        let (len, mut start) = (command.len().min(EXCERPT), [0; EXCERPT]);
        start[..len].copy_from_slice(&command[..len]);
        Self {
            index,
            node,
            reply: u16::from_le_bytes([low, high]),
            len: u8::try_from(len).expect("an excerpt is short"),
            start,
        }
    }

    /// Returns the description of the command for a log line.
    pub(crate) fn command(&self) -> CommandExcerpt {
        CommandExcerpt {
            index: self.index,
            node: self.node.into(),
            start: self.start[..self.len.into()].into(),
        }
    }
}

/// Wraps the state, and fails at the command with the given index without running it, because that
/// command has panicked before.
struct GuardedState<'a>(&'a mut dyn State, Option<u64>);

impl State for GuardedState<'_> {
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        if self.1 == Some(index) {
            return Err(Failure::Panicked);
        }
        self.0.apply(index, command)
    }

    fn set_context(&mut self, context: Context) {
        self.0.set_context(context);
    }
}

impl Apply {
    /// Applies the commands to the state, up to the first that fails.
    pub fn run(self, state: &mut dyn State) -> Applied {
        let mut applied = Applied {
            sessions: self.sessions,
            entries: 0,
            bytes: 0,
            effects: Vec::new(),
            failure: None,
            answers: Vec::new(),
            timer: None,
            count: 0,
            duration: core::time::Duration::ZERO,
        };
        let mut guarded = GuardedState(state, self.panicked);
        'entries: for entry in &self.entries {
            applied.sessions.begin_entry(entry);
            for command in entry.commands() {
                let index = applied.sessions.commands + 1;
                let payload = command.payload.unwrap_or_default();
                let effect = |reply| Effect::new(index, command.node, payload, reply);
                match applied.sessions.apply(&command, &self.skips, &mut guarded) {
                    Ok(reply) => applied.effects.extend(reply.map(effect)),
                    Err(failure) => {
                        applied.failure = Some((effect(&[]).command(), failure));
                        break 'entries;
                    }
                }
            }
            applied.entries += 1;
            applied.count += entry.commands().count();
            applied.bytes += entry.size();
        }
        applied.answers = self.own.answers(&applied.sessions).collect();
        // A panic may have left the state half changed.
        if applied.failure.is_none() {
            applied.timer = state.timer();
        }
        applied
    }
}

impl OwnCommands {
    /// Returns the answers that these sessions have, by the caller's numbers.
    pub(crate) fn answers(self, sessions: &Sessions) -> impl Iterator<Item = (u64, Answer)> {
        let answers = sessions.answers(self.node, self.incarnation, self.first);
        answers.map(move |(number, answer)| (number + self.offset, answer))
    }
}

impl Applied {
    /// Takes the answers to this process's commands, with their numbers. They are final, so the
    /// thread that has the state may pass them on at once. Answers that aren't taken come as
    /// [`Output::Answer`](crate::Output::Answer).
    pub fn take_answers(&mut self) -> Vec<(u64, Answer)> {
        core::mem::take(&mut self.answers)
    }

    /// Returns the index of the last command that the state has taken or skipped.
    pub fn commands(&self) -> u64 {
        self.sessions.commands
    }

    /// Returns the [epoch](crate::Status::epoch) after these commands.
    pub fn epoch(&self) -> u64 {
        self.sessions.epoch
    }

    /// Returns why the state has stopped in front of a command, if it has.
    pub fn failure(&self) -> Option<Failure> {
        self.failure.as_ref().map(|(_, failure)| *failure)
    }
}

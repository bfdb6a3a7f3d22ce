//! The traits that a program implements to have its state replicated: [`StateMachine`] for a value
//! in memory, and [`Storage`] for a database of its own.
//!
//! The rest of the module hides the difference between the two, and the state's type, from the code
//! that runs a replica.

use std::any::Any;
use std::cell::Cell;
use std::io::{self, Read, Write};
use std::ops::Deref;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use ringwright_replica::cluster::{Command, Refusal, Registry};
use ringwright_replica::{Compaction, Context, Failure, Timer};
use ringwright_runtime::observer;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{codec, digest};

/// State in memory that is the same on every replica: a counter, a map, a queue.
///
/// Values are encoded with postcard, which doesn't name fields. serde's `flatten`, `untagged`,
/// `tag` and `skip_serializing_if` don't work with it: such a command or initial state is refused,
/// and such a later state isn't compacted.
///
/// To change commands in a running cluster, only add variants at the end of an `enum`, and don't
/// use them before all nodes support them. A node that can't decode a command stops its replica,
/// and keeps its log. To change the state, see [`StateMachine::VERSION`].
pub trait StateMachine: Serialize + DeserializeOwned + Send + 'static {
    /// The type of the commands that change the state.
    type Command: Serialize + DeserializeOwned + Send;
    /// The type of the reply to a command.
    type Reply: Serialize + DeserializeOwned + Send;

    /// The version of this type. Raise it with every change of its fields, even one with
    /// `#[serde(default)]`, and read the earlier versions in [`StateMachine::migrate`]. Raise it
    /// too if a command gets another meaning: see [`StateMachine::set_version`].
    ///
    /// A new version comes into force at one index, once all voters and members run it. Until then,
    /// the files keep the earlier version, and each node can go back to the earlier release.
    const VERSION: u32 = 0;

    /// Applies a command. The result must depend only on the state, the command and the [agreed
    /// time](StateMachine::set_time), and not on a clock, on randomness or on the node. The method
    /// must change nothing but the state, because commands are applied again after a restart, and
    /// to a copy of the state for each snapshot.
    ///
    /// It runs on the tokio runtime that opened the replica. A slow command delays that runtime's
    /// thread and this node's copy, but neither the node nor the other replicas.
    ///
    /// **If it panics, the replica applies no further command** until the program is corrected, or
    /// an operator has the command [skipped](super::Recovery::skip). So return errors in the reply.
    fn apply(&mut self, command: Self::Command) -> Self::Reply;

    /// Receives the *agreed time* just before each call of [`StateMachine::apply`]. Keep it in a
    /// field if `apply` needs it. Default: ignores it.
    ///
    /// The agreed time of a command is the same on all replicas, and never goes back. It counts
    /// from about the replica's creation, and is not the time of day. It never runs fast:
    /// `now + ttl` is only reached once `ttl` has passed since the command was issued, whatever
    /// happens to the nodes and their clocks. For that, it runs 3 % slow, and stands still while
    /// all nodes are down.
    fn set_time(&mut self, _now: Duration) {}

    /// Receives the version that is in force just before each call of [`StateMachine::apply`].
    /// Default: ignores it.
    ///
    /// While that version is below [`StateMachine::VERSION`], other nodes apply the same command
    /// with the earlier release, and may already have answered it. So `apply` has to give the
    /// command its earlier meaning.
    fn set_version(&mut self, _version: u32) {}

    /// Receives the [epoch](super::Status::epoch) just before each call of [`StateMachine::apply`].
    /// Default: ignores it.
    ///
    /// A restore or a recovery may undo acknowledged commands, and then the epoch rises above the
    /// index of each of them. So a counter that each command raises at most once never repeats a
    /// number, if this method sets `self.counter = self.counter.max(epoch)`.
    fn set_epoch(&mut self, _epoch: u64) {}

    /// Returns the number that the nodes compare to find out whether their states are equal; `None`
    /// turns the comparison off.
    ///
    /// The default hashes all that is serialized. Order counts, except within a map, a `HashSet` or
    /// a `BinaryHeap`. Override it if equal states may be serialized differently for another
    /// reason.
    fn digest(&self) -> Option<u64> {
        digest::of_value(self)
    }

    /// Returns the agreed time at which the state wants to be woken next, and the command to apply
    /// then. Default: `None`.
    ///
    /// This is called after each batch of commands, so it must be quick. The command is never
    /// applied before its time, and usually a few milliseconds after it. It may be applied once for
    /// each node, or just after another command has moved the deadline, so `apply` must check what
    /// is due.
    ///
    /// If the command leaves the timer as it was, it is repeated after a second. If this method
    /// panics, an error is logged, and the state has no timer until a later command lets the method
    /// succeed.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Lamp { now: Duration, on_until: Option<Duration> }
    ///
    /// #[derive(Serialize, Deserialize)]
    /// enum Command { SwitchOn(Duration), Expire }
    ///
    /// impl ringwright::replication::StateMachine for Lamp {
    ///     type Command = Command;
    ///     type Reply = ();
    ///
    ///     fn set_time(&mut self, now: Duration) { self.now = now; }
    ///     fn timer(&self) -> Option<(Duration, Command)> { Some((self.on_until?, Command::Expire)) }
    ///
    ///     fn apply(&mut self, command: Command) {
    ///         match command {
    ///             Command::SwitchOn(ttl) => self.on_until = Some(self.now.saturating_add(ttl)),
    ///             Command::Expire => self.on_until = self.on_until.filter(|until| *until > self.now),
    ///         }
    ///     }
    /// }
    /// ```
    fn timer(&self) -> Option<(Duration, Self::Command)> {
        None
    }

    /// Converts a state that was stored with an earlier [`StateMachine::VERSION`]. Like `apply`,
    /// this must be deterministic. It may run several times.
    ///
    /// ```
    /// # use serde::{Deserialize, Serialize};
    /// # use ringwright::replication::{OldSnapshot, StateMachine};
    /// #[derive(Deserialize)]
    /// struct First { total: u64 }
    ///
    /// #[derive(Serialize, Deserialize)]
    /// struct Counter { total: u64, limit: Option<u64> }
    ///
    /// impl StateMachine for Counter {
    ///     const VERSION: u32 = 1;
    ///
    ///     fn migrate(earlier: OldSnapshot<'_>) -> std::io::Result<Self> {
    ///         match earlier.version() {
    ///             0 => earlier.read().map(|First { total }| Self { total, limit: None }),
    ///             _ => Err(earlier.unknown()),
    ///         }
    ///     }
    ///     // …
    /// #   type Command = ();
    /// #   type Reply = ();
    /// #   fn apply(&mut self, (): ()) {}
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the version is unknown or the state can't be decoded. The default fails for every
    /// version.
    fn migrate(earlier: OldSnapshot<'_>) -> io::Result<Self> {
        Err(earlier.unknown())
    }
}

/// The cluster's registry as a state, so that its snapshots are written and read like those of a
/// program.
#[derive(Serialize, Deserialize)]
pub(crate) struct RegistryState(pub(crate) Arc<Registry>);

impl StateMachine for RegistryState {
    type Command = Command;
    type Reply = Result<(), Refusal>;

    fn apply(&mut self, command: Command) -> Self::Reply {
        Arc::make_mut(&mut self.0).apply(command)
    }
}

/// A stored state of another version: see [`StateMachine::migrate`].
pub struct OldSnapshot<'a> {
    /// The [`StateMachine::VERSION`] that the state was stored with.
    version: u32,
    /// The encoded state.
    bytes: &'a mut dyn Read,
}

impl OldSnapshot<'_> {
    /// Returns the [`StateMachine::VERSION`] that the state was stored with.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Decodes the state as `T`, which should be the state's type in that version.
    ///
    /// # Errors
    ///
    /// Fails if the bytes aren't an encoded `T`.
    pub fn read<T: DeserializeOwned>(self) -> io::Result<T> {
        codec::read(self.bytes)
    }

    /// Returns the error for a version that this program doesn't know.
    #[must_use]
    pub fn unknown(&self) -> io::Error {
        let text = format!(
            "the stored state has version {}, which `StateMachine::migrate` doesn't convert",
            self.version
        );
        io::Error::new(io::ErrorKind::InvalidData, text)
    }
}

/// State that the program keeps in a store of its own, such as a database. Wrap it in
/// [`WithStorage`] to replicate it. `examples/database.rs` shows a complete implementation on redb.
///
/// The replica's log makes commands durable, so `apply` needn't wait for a disk. It shouldn't
/// either, because it runs on your tokio runtime. After a crash, the store may have gone back to
/// any command since the last [`Checkpoint::persist`].
pub trait Storage: Send + 'static {
    /// The type of the commands that change the store.
    type Command: Serialize + DeserializeOwned + Send;
    /// The type of the reply to a command.
    type Reply: Serialize + DeserializeOwned + Send;
    /// A consistent view of the store at one moment.
    type Checkpoint: Checkpoint;

    /// The version of the bytes that [`Checkpoint::write`] writes, and of the commands' meaning;
    /// see [`Storage::set_version`].
    const VERSION: u32 = 0;

    /// Applies a command and records its index, atomically. Indices rise, and may jump. The result
    /// must depend only on the store, the command, and the agreed time, version and epoch.
    ///
    /// # Errors
    ///
    /// Return an error only if the store itself fails; put a command's own errors into the reply.
    /// The command is then tried again every second, while the other replicas go on.
    fn apply(&mut self, index: u64, command: Self::Command) -> io::Result<Self::Reply>;

    /// Receives the agreed time just before each call of [`Storage::apply`]; see
    /// [`StateMachine::set_time`]. Default: ignores it.
    fn set_time(&mut self, _now: Duration) {}

    /// Receives the version that is in force just before each call of [`Storage::apply`]; see
    /// [`StateMachine::set_version`]. Change the store's schema in the first `apply` under a new
    /// version, and not at the start of the program. Default: ignores it.
    fn set_version(&mut self, _version: u32) {}

    /// Returns the version of the bytes that a checkpoint would write now. Default:
    /// [`Storage::VERSION`].
    ///
    /// Write and return the earlier version until the store has changed its schema. Otherwise a
    /// node with the earlier release can't take a snapshot or a backup from this node, and ends
    /// with [`Ended::Outdated`](crate::Ended::Outdated) if it has no other donor.
    fn snapshot_version(&self) -> u32 {
        Self::VERSION
    }

    /// Receives the epoch just before each call of [`Storage::apply`]; see
    /// [`StateMachine::set_epoch`]. Default: ignores it.
    fn set_epoch(&mut self, _epoch: u64) {}

    /// Returns when the store wants to be woken next, and the command to apply then; see
    /// [`StateMachine::timer`]. Default: `None`.
    fn timer(&self) -> Option<(Duration, Self::Command)> {
        None
    }

    /// Returns the reply that [`Storage::apply`] gave to the command with this index, if the store
    /// has kept it. Default: `None`.
    ///
    /// Only [`Apply::request_id`](super::Apply::request_id) needs this. After a restart, the
    /// replica asks for the replies to the commands that the store has, but the replica's last
    /// snapshot doesn't. Without them, a retry of such a command fails with
    /// [`ReplyForgotten`](super::ApplyError::ReplyForgotten) on this node. Store each reply
    /// atomically with its command. Keeping the replies since the third latest
    /// [persisted](Checkpoint::persist) checkpoint is enough unless snapshots fail.
    ///
    /// # Errors
    ///
    /// After an error, the call is tried again every second.
    fn reply(&self, _index: u64) -> io::Result<Option<Self::Reply>> {
        Ok(None)
    }

    /// Returns the index of the last command in the store; 0 if there is none.
    ///
    /// # Errors
    ///
    /// After an error, the replica doesn't start, or stops.
    fn applied(&self) -> io::Result<u64>;

    /// Returns a view of the store as it is now, which later commands don't change. This must be
    /// quick.
    ///
    /// # Errors
    ///
    /// After an error, no snapshot is made, so the log keeps growing until a later attempt
    /// succeeds.
    fn checkpoint(&mut self) -> io::Result<Self::Checkpoint>;

    /// Replaces the content of the store by a snapshot in the format `version`, and records `index`
    /// as the index of its last command. This runs on another thread. If it is interrupted, it is
    /// repeated at the next start.
    ///
    /// # Errors
    ///
    /// After an error, the replica stops, and keeps its log.
    fn restore(&mut self, index: u64, version: u32, snapshot: &mut dyn Read) -> io::Result<()>;
}

/// A consistent view of a [`Storage`]. Its methods run on another thread, while commands continue
/// to be applied.
pub trait Checkpoint: Send + 'static {
    /// Makes the store durable, at least up to this view.
    ///
    /// # Errors
    ///
    /// After an error, the log isn't compacted until a later attempt succeeds.
    fn persist(&mut self) -> io::Result<()>;

    /// Writes the whole content of the view, for [`Storage::restore`]. This is needed for a backup,
    /// for a node that is far behind, and for the default of [`Checkpoint::digest`].
    ///
    /// # Errors
    ///
    /// After an error, the snapshot is discarded.
    fn write(&mut self, snapshot: &mut dyn Write) -> io::Result<()>;

    /// Returns the number that the nodes compare to find out whether their stores are equal; `None`
    /// turns the comparison off.
    ///
    /// The default hashes the bytes of [`Checkpoint::write`]. **Override it unless equal stores
    /// write equal bytes**, which a copy of a database's file rarely does. A node whose digest
    /// differs gives no snapshot to other nodes.
    ///
    /// # Errors
    ///
    /// After an error, this node takes no part in this comparison.
    fn digest(&mut self) -> io::Result<Option<u64>> {
        digest::of_bytes(|to| self.write(to)).map(Some)
    }
}

/// Wraps a [`Storage`], so that it can be passed to
/// [`ReplicatedNode::replica`](crate::replication::ReplicatedNode::replica).
#[derive(Debug)]
pub struct WithStorage<S>(pub S);

impl<S> Deref for WithStorage<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.0
    }
}

/// The instructions for making a snapshot or a digest on another thread.
pub struct Job<'a> {
    /// True if the snapshot's bytes are needed. Otherwise a store only has to make itself durable.
    pub(super) needs_file: bool,
    /// The last snapshot, its version, and the commands since then; `None` if the state itself is
    /// saved.
    pub(super) last: Option<(&'a mut dyn Read, u32, Compaction)>,
}

/// Writes a snapshot.
pub(crate) type Save = Box<dyn FnOnce(Job<'_>, &mut dyn Write) -> io::Result<()> + Send>;

/// Computes a digest.
pub(crate) type Digest = Box<dyn FnOnce(Job<'_>) -> io::Result<Option<u64>> + Send>;

mod sealed {
    /// Keeps other crates from implementing [`Machine`](super::Machine).
    pub trait Sealed {}

    impl<S: super::StateMachine> Sealed for S {}
    impl<S: super::Storage> Sealed for super::WithStorage<S> {}
}

/// Anything that can be replicated. It is implemented for every [`StateMachine`], and for
/// [`WithStorage`], and is sealed.
pub trait Machine: sealed::Sealed + Send + Sized + 'static {
    /// The type of the commands.
    type Command: Serialize + DeserializeOwned + Send;
    /// The type of the reply to a command.
    type Reply: Serialize + DeserializeOwned + Send;

    #[doc(hidden)]
    const FORMAT: u32;
    #[doc(hidden)]
    const HAS_OWN_STORE: bool;

    /// Returns the version of a snapshot that is made now.
    #[doc(hidden)]
    fn written_format(&self) -> u32 {
        Self::FORMAT
    }

    #[doc(hidden)]
    fn execute(
        &mut self,
        index: u64,
        context: Context,
        command: Self::Command,
    ) -> io::Result<Self::Reply>;

    #[doc(hidden)]
    fn next_timer(&self) -> Option<(Duration, Self::Command)>;

    /// Returns the reply to a command that the state's own store already has.
    #[doc(hidden)]
    fn stored_reply(&self, index: u64) -> io::Result<Option<Self::Reply>>;

    /// Returns the index of the last command that the state's own store has.
    #[doc(hidden)]
    fn stored(&self) -> io::Result<u64>;

    /// Does the part of a snapshot that needs the state, and returns the rest as a job. If
    /// `has_last` is true, that job will be given the last snapshot.
    #[doc(hidden)]
    fn save(&mut self, has_last: bool) -> io::Result<Save>;

    /// Fails if a snapshot that was just written can't be loaded.
    #[doc(hidden)]
    fn check(snapshot: &mut dyn Read) -> io::Result<()>;

    #[doc(hidden)]
    fn load(&mut self, version: u32, commands: u64, snapshot: &mut dyn Read) -> io::Result<()>;

    /// Like `save`, for a digest.
    #[doc(hidden)]
    fn state_digest(&mut self, has_last: bool) -> io::Result<Digest>;
}

/// Fails if a stored state has a later version than the program.
pub(super) fn check_version(stored: u32, known: u32) -> io::Result<()> {
    if stored > known {
        let text = format!(
            "it has version {stored}, and this release of the program only knows versions up to {known}: start the newer release"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(())
}

/// Decodes a state, and migrates it if it has an earlier version.
fn decode<S: StateMachine>(version: u32, bytes: &mut dyn Read) -> io::Result<S> {
    if version == S::VERSION {
        codec::read(bytes)
    } else {
        S::migrate(OldSnapshot { version, bytes })
    }
}

impl<S: StateMachine> Machine for S {
    type Command = S::Command;
    type Reply = S::Reply;

    const FORMAT: u32 = S::VERSION;
    const HAS_OWN_STORE: bool = false;

    fn execute(&mut self, _: u64, context: Context, command: S::Command) -> io::Result<S::Reply> {
        self.set_time(context.time);
        self.set_version(context.version);
        self.set_epoch(context.epoch);
        Ok(self.apply(command))
    }

    fn next_timer(&self) -> Option<(Duration, S::Command)> {
        self.timer()
    }

    fn stored_reply(&self, _: u64) -> io::Result<Option<S::Reply>> {
        Ok(None)
    }

    fn stored(&self) -> io::Result<u64> {
        Ok(0)
    }

    fn save(&mut self, has_last: bool) -> io::Result<Save> {
        let mut bytes = Vec::new();
        if !has_last {
            codec::write(self, &mut bytes)?;
        }
        Ok(Box::new(move |job, to| {
            let Some((last, version, compaction)) = job.last else {
                return to.write_all(&bytes);
            };
            // A large state can't be blocked while it is encoded, and can't be cloned. So a copy is
            // rebuilt from the last snapshot and the log.
            let copy = replay(Box::new(decode::<S>(version, last)?), compaction)?;
            codec::write(copy.as_type::<S>(), to)
        }))
    }

    fn check(snapshot: &mut dyn Read) -> io::Result<()> {
        let decoded = codec::read::<S>(snapshot).map(drop);
        decoded.map_err(|error| {
            io::Error::new(error.kind(), "the state can't be encoded and decoded again")
        })
    }

    fn load(&mut self, version: u32, _: u64, snapshot: &mut dyn Read) -> io::Result<()> {
        decode(version, snapshot).map(|state| *self = state)
    }

    fn state_digest(&mut self, has_last: bool) -> io::Result<Digest> {
        let of_small_state = (!has_last).then(|| self.digest()).flatten();
        Ok(Box::new(move |job| {
            let Some((last, version, compaction)) = job.last else {
                return Ok(of_small_state);
            };
            Ok(replay(Box::new(decode::<S>(version, last)?), compaction)?
                .as_type::<S>()
                .digest())
        }))
    }
}

impl<S: Storage> Machine for WithStorage<S> {
    type Command = S::Command;
    type Reply = S::Reply;

    const FORMAT: u32 = S::VERSION;
    const HAS_OWN_STORE: bool = true;

    fn written_format(&self) -> u32 {
        self.0.snapshot_version()
    }

    fn execute(
        &mut self,
        index: u64,
        context: Context,
        command: S::Command,
    ) -> io::Result<S::Reply> {
        self.0.set_time(context.time);
        self.0.set_version(context.version);
        self.0.set_epoch(context.epoch);
        self.0.apply(index, command)
    }

    fn next_timer(&self) -> Option<(Duration, S::Command)> {
        self.0.timer()
    }

    fn stored_reply(&self, index: u64) -> io::Result<Option<S::Reply>> {
        self.0.reply(index)
    }

    fn stored(&self) -> io::Result<u64> {
        self.0.applied()
    }

    fn save(&mut self, _: bool) -> io::Result<Save> {
        let mut checkpoint = self.0.checkpoint()?;
        Ok(Box::new(move |job, to| {
            checkpoint.persist()?;
            if job.needs_file {
                let mut to = io::BufWriter::with_capacity(super::snapshots::BUFFER, to);
                checkpoint.write(&mut to)?;
                to.flush()?;
            }
            Ok(())
        }))
    }

    fn check(_: &mut dyn Read) -> io::Result<()> {
        Ok(())
    }

    fn load(&mut self, version: u32, commands: u64, snapshot: &mut dyn Read) -> io::Result<()> {
        let mut snapshot = io::BufReader::with_capacity(super::snapshots::BUFFER, snapshot);
        self.0.restore(commands, version, &mut snapshot)
    }

    fn state_digest(&mut self, _: bool) -> io::Result<Digest> {
        let mut checkpoint = self.0.checkpoint()?;
        Ok(Box::new(move |_| checkpoint.digest()))
    }
}

/// A [`Machine`] as a trait object, with commands and replies as bytes.
///
/// The code that runs a replica uses only this trait. So that code is compiled once, in this crate,
/// and not for each type of state in the program.
pub(crate) trait DynMachine: Any + Send {
    /// Returns the newest version of the state that the program knows.
    fn format(&self) -> u32;

    /// See [`Machine::written_format`].
    fn snapshot_format(&self) -> u32;

    /// Returns true for a [`Storage`], and false for a [`StateMachine`].
    fn has_own_store(&self) -> bool;

    /// Applies a command, and returns its reply, its store's error, or its panic; `None` if the
    /// command can't be decoded.
    fn execute_encoded(
        &mut self,
        index: u64,
        context: Context,
        command: &[u8],
    ) -> Option<std::thread::Result<io::Result<Vec<u8>>>>;

    /// See [`StateMachine::timer`].
    fn encoded_timer(&self) -> Option<Timer>;

    /// See [`Storage::reply`].
    fn encoded_reply(&self, index: u64) -> io::Result<Option<Vec<u8>>>;

    /// See [`Machine::stored`].
    fn stored_index(&self) -> io::Result<u64>;

    /// See [`Machine::save`].
    fn begin_snapshot(&mut self, has_last: bool) -> io::Result<Save>;

    /// Returns [`Machine::check`], which another thread calls without the state.
    fn snapshot_check(&self) -> fn(&mut dyn Read) -> io::Result<()>;

    /// Replaces the state by a snapshot of this version, which has this number of commands.
    fn load_snapshot(
        &mut self,
        version: u32,
        commands: u64,
        snapshot: &mut dyn Read,
    ) -> io::Result<()>;

    /// See [`Machine::state_digest`].
    fn begin_digest(&mut self, has_last: bool) -> io::Result<Digest>;
}

impl<S: Machine> DynMachine for S {
    fn format(&self) -> u32 {
        S::FORMAT
    }

    fn snapshot_format(&self) -> u32 {
        self.written_format()
    }

    fn has_own_store(&self) -> bool {
        S::HAS_OWN_STORE
    }

    fn execute_encoded(
        &mut self,
        index: u64,
        context: Context,
        command: &[u8],
    ) -> Option<std::thread::Result<io::Result<Vec<u8>>>> {
        let Ok((command, [])) = postcard::take_from_bytes(command) else {
            return None;
        };
        let encode = |reply| postcard::to_allocvec(&reply).unwrap_or_default();
        Some(observer::catch_panic(AssertUnwindSafe(|| {
            self.execute(index, context, command).map(encode)
        })))
    }

    fn encoded_timer(&self) -> Option<Timer> {
        let (deadline, command) = self.next_timer()?;
        // There is no caller who could be given an error, so this is reported like a panic of the
        // program's method.
        let command = codec::encode(&command)
            .expect("the timer's command can't be encoded and decoded again");
        assert!(
            command.len() <= ringwright_replica::COMMAND_BYTES_MAX,
            "the timer's command has more than 16 MiB"
        );
        Some(Timer { deadline, command })
    }

    fn encoded_reply(&self, index: u64) -> io::Result<Option<Vec<u8>>> {
        let reply = self.stored_reply(index)?;
        Ok(reply.and_then(|reply| postcard::to_allocvec(&reply).ok()))
    }

    fn stored_index(&self) -> io::Result<u64> {
        self.stored()
    }

    fn begin_snapshot(&mut self, has_last: bool) -> io::Result<Save> {
        self.save(has_last)
    }

    fn snapshot_check(&self) -> fn(&mut dyn Read) -> io::Result<()> {
        S::check
    }

    fn load_snapshot(
        &mut self,
        version: u32,
        commands: u64,
        snapshot: &mut dyn Read,
    ) -> io::Result<()> {
        check_version(version, S::FORMAT)?;
        self.load(version, commands, snapshot)
    }

    fn begin_digest(&mut self, has_last: bool) -> io::Result<Digest> {
        self.state_digest(has_last)
    }
}

impl dyn DynMachine {
    /// Returns the state as the type that it was created with.
    pub(super) fn as_type<S: Machine>(&self) -> &S {
        let state: &dyn Any = self;
        state
            .downcast_ref()
            .expect("a replica keeps the type of its state")
    }
}

/// Applies the commands since the last snapshot to a copy of that snapshot.
fn replay(copy: Box<dyn DynMachine>, compaction: Compaction) -> io::Result<Box<dyn DynMachine>> {
    let mut copy = Applier::new(copy, 0);
    compaction.replay(&mut copy).map_err(|_| {
        io::Error::other("a command has failed the second time: `apply` isn't deterministic")
    })?;
    Ok(copy.state.expect("the copy has its state"))
}

/// Applies the committed commands to a program's state, and remembers why a command has failed.
pub(super) struct Applier {
    /// The state; `None` while another thread loads a snapshot into it.
    pub(super) state: Option<Box<dyn DynMachine>>,
    /// The index of the last command that the state's own store had when it was opened.
    pub(super) stored: u64,
    /// The agreed time, version and epoch of the present command.
    pub(super) context: Context,
    /// True if the last call of the state's `timer` has panicked, which is only logged the first
    /// time.
    has_timer_panicked: Cell<bool>,
    /// True once a command could not be decoded.
    pub(super) is_unreadable: bool,
    /// Why the last command has failed, until that is reported.
    pub(super) failure: Option<String>,
}

impl Applier {
    pub(super) fn new(state: Box<dyn DynMachine>, stored: u64) -> Self {
        Self {
            state: Some(state),
            stored,
            context: Context::default(),
            has_timer_panicked: Cell::new(false),
            is_unreadable: false,
            failure: None,
        }
    }
}

impl ringwright_replica::State for Applier {
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        let state = self.state.as_mut().ok_or(Failure::Transient)?;
        // After a restart, the log repeats commands that the state's own store already has.
        if index <= self.stored {
            return state.encoded_reply(index).map_err(|error| {
                self.failure = Some(error.to_string());
                Failure::Transient
            });
        }
        let Some(outcome) = state.execute_encoded(index, self.context, command) else {
            self.is_unreadable = true;
            return Err(Failure::Transient);
        };
        let (text, failure) = match outcome {
            Ok(Ok(reply)) => return Ok(Some(reply)),
            Ok(Err(error)) => (error.to_string(), Failure::Transient),
            Err(panic) => {
                let text = panic.downcast_ref::<String>().map(String::as_str);
                let text = text.or(panic.downcast_ref::<&str>().copied());
                (text.unwrap_or("a panic").to_owned(), Failure::Panicked)
            }
        };
        self.failure = Some(text);
        Err(failure)
    }

    fn set_context(&mut self, context: Context) {
        self.context = context;
    }

    fn timer(&self) -> Option<Timer> {
        let state = self.state.as_ref()?;
        // The method can't have changed the state. Stopping would stop all replicas, and again
        // after each restart.
        let timer = observer::catch_panic(AssertUnwindSafe(|| state.encoded_timer()));
        if !self.has_timer_panicked.replace(timer.is_err()) && timer.is_err() {
            tracing::error!(
                "the state's method `timer` has panicked, so the state isn't woken until that method succeeds again"
            );
        }
        timer.ok()?
    }
}

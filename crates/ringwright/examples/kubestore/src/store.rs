//! The replicated state: a redb database that implements ringwright's [`Storage`].
//!
//! The replica's log makes commands durable, so the database only has to be synced for a
//! checkpoint. Many commands share one write transaction, which stays open until somebody needs a
//! view of the data. A failure within a command would leave half of that command in the
//! transaction, so it ends the process. After a restart, the replica repeats the commands that the
//! database has lost.

use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use etcd_client::proto::{PbKeyValue, PbResponseOp, PbTxnRequestOp};
use prost::Message;
use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    TableDefinition, WriteTransaction,
};
use ringwright::replication::{Checkpoint, Storage};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::error::{Error, Refusal, Result};
use crate::keys::{Keys, Position, RECORDS, VERSIONS, View};
use crate::leases::DEADLINES;
use crate::writer::{LEASED_KEYS, LEASES, Writer};

/// The fields of [`Counters`], in their order.
const COUNTERS: TableDefinition<(), (u64, i64, i64, Position, Option<i64>)> =
    TableDefinition::new("counters");
/// The size of redb's cache, in bytes. Other pages are read from the kernel's cache.
const CACHE_BYTES: usize = 32 << 20;

/// A change of the store. Each variant names the protobuf message in its reply. If it names no
/// message, the response is empty.
#[derive(Serialize, Deserialize)]
pub enum Command {
    /// A put, a deletion or a transaction, as an encoded `RequestOp`. Answered with a `ResponseOp`.
    Write(ByteBuf),
    /// Compacts the history before this revision.
    Compact(i64),
    /// Creates a lease with this id and time to live. Answered with a `LeaseGrantResponse`.
    Grant(i64, i64),
    /// Renews a lease. Answered with a `LeaseKeepAliveResponse`.
    Renew(i64),
    /// Revokes a lease.
    Revoke(i64),
    /// Describes a lease, with its keys if the flag is set. Only a command sees the present time.
    /// Answered with a `LeaseTimeToLiveResponse`.
    TimeToLive(i64, bool),
    /// Answered with a `LeaseLeasesResponse`.
    ListLeases,
    /// The timer's command: expires leases, and frees the space of compacted revisions.
    Wake,
}

/// The result of a command.
#[derive(Serialize, Deserialize)]
pub struct Reply {
    /// The store's revision after the command.
    pub revision: i64,
    /// The lowest and the highest key that the command has changed. Watches of other keys needn't
    /// read the database.
    pub changed: Option<(ByteBuf, ByteBuf)>,
    /// The encoded response.
    pub response: std::result::Result<ByteBuf, Refusal>,
}

/// The store's own numbers. They are written to the database with each commit.
#[derive(Clone, Copy)]
struct Counters {
    /// The index of the last command.
    index: u64,
    /// The latest revision.
    revision: i64,
    /// The revision of the last compaction.
    compacted: i64,
    /// The records before this position have been checked for compacted versions.
    cleaned: Position,
    /// When [`Command::Wake`] is due, in microseconds of agreed time.
    wakeup: Option<i64>,
}

self_cell::self_cell!(
    /// A write transaction and its writer. Opening the tables for each command would take a third
    /// of the time of a put.
    struct Open {
        owner: WriteTransaction,
        #[not_covariant]
        dependent: Writer,
    }
);

/// What the store shares with the thread that makes it durable.
struct Shared {
    /// The write transaction with the commands since the last commit. It is declared first, because
    /// it must end before the database.
    open: Option<Open>,
    /// The database.
    database: Database,
    /// The counters, including the commands in the open transaction.
    counters: Counters,
}

impl Shared {
    /// Takes the open transaction, or begins a new transaction.
    fn transaction(&mut self) -> Result<WriteTransaction> {
        Ok(self
            .open
            .take()
            .map(Open::into_owner)
            .map_or_else(|| self.database.begin_write(), Ok)?)
    }

    /// Makes a transaction the open transaction.
    fn keep(&mut self, transaction: WriteTransaction) -> Result<()> {
        let Counters {
            revision,
            compacted,
            ..
        } = self.counters;
        self.open = Some(Open::try_new(transaction, |transaction| {
            Writer::new(transaction, revision, compacted)
        })?);
        Ok(())
    }

    /// Commits all commands so far, or ends the process, because the commands of a transaction that
    /// fails are lost.
    fn commit(&mut self, durability: Durability) {
        let Counters {
            index,
            revision,
            compacted,
            cleaned,
            wakeup,
        } = self.counters;
        or_exit(self.transaction().and_then(|mut transaction| {
            transaction
                .open_table(COUNTERS)?
                .insert((), (index, revision, compacted, cleaned, wakeup))?;
            transaction.set_durability(durability)?;
            Ok(transaction.commit()?)
        }));
    }

    /// Returns a read transaction that sees all commands so far.
    fn read(&mut self) -> Result<ReadTransaction> {
        if self.open.is_some() {
            self.commit(Durability::None);
        }
        Ok(self.database.begin_read()?)
    }
}

/// Returns a result of the database, or ends the process.
fn or_exit<T>(result: Result<T>) -> T {
    result.unwrap_or_else(|error| {
        tracing::error!(
            "the database has failed, so this member stops: {}",
            io::Error::from(error)
        );
        std::process::exit(1)
    })
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().expect("a panic ends the process")
}

/// One member's copy of the data.
pub struct Store {
    /// The database and its open transaction.
    shared: Arc<Mutex<Shared>>,
    /// The database's file.
    path: PathBuf,
    /// The agreed time of the present command, in microseconds.
    now: i64,
}

impl Store {
    /// Opens or creates the database.
    pub fn open(path: &Path) -> Result<Self> {
        // Kubernetes keeps its secrets here, so only the owner may read the file.
        std::fs::File::options()
            .create(true)
            .append(true)
            .mode(0o600)
            .open(path)?;
        let database = Database::builder()
            .set_cache_size(CACHE_BYTES)
            .set_check_integrity_on_open(true)
            .create(path)?;
        let transaction = database.begin_write()?;
        // Opening a table creates it, which a read transaction can't do. The writer opens the other
        // tables that are read.
        drop(transaction.open_table(LEASES)?);
        let stored = transaction
            .open_table(COUNTERS)?
            .get(())?
            .map(|stored| stored.value());
        // An empty etcd is at revision 1.
        let (index, revision, compacted, cleaned, wakeup) =
            stored.unwrap_or((0, 1, -1, (0, 0), None));
        let counters = Counters {
            index,
            revision,
            compacted,
            cleaned,
            wakeup,
        };
        let mut shared = Shared {
            open: None,
            database,
            counters,
        };
        shared.keep(transaction)?;
        Ok(Self {
            shared: Arc::new(Mutex::new(shared)),
            path: path.into(),
            now: 0,
        })
    }

    /// Returns the latest revision.
    pub fn revision(&self) -> i64 {
        lock(&self.shared).counters.revision
    }

    /// Returns the size of the database's file, in bytes.
    pub fn size(&self) -> u64 {
        self.path.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Returns the history as it is now.
    pub fn view(&self) -> Result<View> {
        let mut shared = lock(&self.shared);
        let (
            transaction,
            Counters {
                revision,
                compacted,
                ..
            },
        ) = (shared.read()?, shared.counters);
        let (versions, records) = (
            transaction.open_table(VERSIONS)?,
            transaction.open_table(RECORDS)?,
        );
        Ok(Keys {
            versions,
            records,
            revision,
            compacted,
        })
    }

    /// Applies a command, and updates the counters.
    fn execute(
        &self,
        writer: &mut Writer,
        counters: &mut Counters,
        command: &Command,
    ) -> Result<Reply> {
        writer.changes = 0;
        let response = match self.respond(writer, counters, command) {
            Ok(response) => Ok(response.into()),
            Err(Error::Refused(refusal)) => Err(refusal),
            Err(error) => return Err(error),
        };
        (counters.revision, counters.compacted) = (writer.keys.revision, writer.keys.compacted);
        // Writes change no deadline, and are by far the most frequent commands.
        if !matches!(command, Command::Write(_)) {
            let cleanup = (counters.cleaned.0 < counters.compacted).then_some(self.now);
            // With work left over, the timer is set to the present. A timer that stayed the same
            // would only be repeated after a pause.
            let expiry = writer
                .next_expiry()?
                .map(|(deadline, _)| deadline.max(self.now));
            counters.wakeup = cleanup.or(expiry);
        }
        let changed = writer
            .changed
            .take()
            .map(|(lowest, highest)| (lowest.into(), highest.into()));
        Ok(Reply {
            revision: counters.revision,
            changed,
            response,
        })
    }

    /// Carries out a command, and returns its encoded response.
    fn respond(
        &self,
        writer: &mut Writer,
        counters: &mut Counters,
        command: &Command,
    ) -> Result<Vec<u8>> {
        Ok(match *command {
            Command::Write(ref bytes) => {
                let operation = PbTxnRequestOp::decode(&bytes[..])
                    .ok()
                    .and_then(|decoded| decoded.request);
                // Wrapping a transaction in a `RequestOp` may have exceeded prost's limit for
                // nesting.
                let response = writer.write(&operation.ok_or(Refusal::TooManyOperations)?)?;
                PbResponseOp {
                    response: Some(response),
                }
                .encode_to_vec()
            }
            Command::Compact(revision) => writer.compact(revision)?.encode_to_vec(),
            Command::Grant(id, ttl) => writer
                .grant(id, ttl, counters.index, self.now)?
                .encode_to_vec(),
            Command::Renew(id) => writer.renew(id, self.now)?.encode_to_vec(),
            Command::Revoke(id) => writer.revoke(id)?.encode_to_vec(),
            Command::TimeToLive(id, with_keys) => writer
                .time_to_live(id, with_keys, self.now)?
                .encode_to_vec(),
            Command::ListLeases => writer.list_leases()?.encode_to_vec(),
            Command::Wake => {
                counters.cleaned = writer.remove_compacted(counters.cleaned)?;
                writer.expire_leases(self.now)?.encode_to_vec()
            }
        })
    }
}

impl Storage for Store {
    type Command = Command;
    type Reply = Reply;
    type Checkpoint = Snapshot;

    fn set_time(&mut self, now: Duration) {
        self.now = now.as_micros() as i64;
    }

    fn timer(&self) -> Option<(Duration, Command)> {
        let wakeup = lock(&self.shared).counters.wakeup?;
        Some((Duration::from_micros(wakeup.unsigned_abs()), Command::Wake))
    }

    fn apply(&mut self, index: u64, command: Command) -> io::Result<Reply> {
        let shared = &mut *lock(&self.shared);
        if shared.open.is_none() {
            or_exit(
                shared
                    .transaction()
                    .and_then(|transaction| shared.keep(transaction)),
            );
        }
        shared.counters.index = index;
        let open = shared.open.as_mut().expect("it was just opened");
        let reply = open
            .with_dependent_mut(|_, writer| self.execute(writer, &mut shared.counters, &command));
        Ok(or_exit(reply))
    }

    fn applied(&self) -> io::Result<u64> {
        Ok(lock(&self.shared).counters.index)
    }

    fn checkpoint(&mut self) -> io::Result<Snapshot> {
        let mut shared = lock(&self.shared);
        Ok(Snapshot {
            data: shared.read()?,
            counters: shared.counters,
            shared: self.shared.clone(),
        })
    }

    fn restore(&mut self, index: u64, _: u32, snapshot: &mut dyn Read) -> io::Result<()> {
        let shared = &mut *lock(&self.shared);
        let transaction = shared.transaction()?;
        let (revision, compacted) = or_exit(read_snapshot(&transaction, snapshot));
        // The first wakeup finds out whether there is work.
        shared.counters = Counters {
            index,
            revision,
            compacted,
            cleaned: (0, 0),
            wakeup: Some(0),
        };
        or_exit(shared.keep(transaction));
        Ok(())
    }
}

/// The store at the moment of a checkpoint.
///
/// Its bytes are numbers of 8 bytes, and records: the revision, the compacted revision, the number
/// of leases and the number of records; each lease's id, time to live and deadline; each record's
/// length and bytes. The other tables are derived from these.
pub struct Snapshot {
    /// The tables at that moment.
    data: ReadTransaction,
    /// The counters at that moment.
    counters: Counters,
    /// The store as it is now.
    shared: Arc<Mutex<Shared>>,
}

impl Checkpoint for Snapshot {
    fn persist(&mut self) -> io::Result<()> {
        lock(&self.shared).commit(Durability::Immediate);
        Ok(())
    }

    fn write(&mut self, snapshot: &mut dyn Write) -> io::Result<()> {
        Ok(self.write_tables(snapshot)?)
    }

    fn digest(&mut self) -> io::Result<Option<u64>> {
        Ok(Some(self.hash_visible_data()?))
    }
}

impl Snapshot {
    /// Hashes all that a client can read. Compacted versions are left out, because a member that
    /// has fetched a snapshot frees them later.
    fn hash_visible_data(&self) -> Result<u64> {
        let Counters {
            revision,
            compacted,
            ..
        } = self.counters;
        let (versions, records) = (
            self.data.open_table(VERSIONS)?,
            self.data.open_table(RECORDS)?,
        );
        let keys = Keys {
            versions,
            records,
            revision,
            compacted,
        };
        let mut hash = xxhash_rust::xxh3::Xxh3::new();
        hash.update([revision, compacted].map(i64::to_le_bytes).as_flattened());
        for lease in self.data.open_table(LEASES)?.iter()? {
            let (id, (ttl, deadline)) = lease.map(|(id, times)| (id.value(), times.value()))?;
            hash.update([id, ttl, deadline].map(i64::to_le_bytes).as_flattened());
        }
        for record in keys.records.iter()? {
            let (position, bytes) = record.map(|(position, bytes)| (position.value(), bytes))?;
            let is_visible = position.0 >= compacted
                || keys
                    .find(&PbKeyValue::decode(bytes.value())?.key, compacted)?
                    .is_some_and(|found| found.0 == position);
            if is_visible {
                hash.update(bytes.value());
            }
        }
        Ok(hash.digest())
    }

    fn write_tables(&self, to: &mut dyn Write) -> Result<()> {
        let (leases, records) = (
            self.data.open_table(LEASES)?,
            self.data.open_table(RECORDS)?,
        );
        let head = [
            self.counters.revision,
            self.counters.compacted,
            leases.len()? as i64,
            records.len()? as i64,
        ];
        to.write_all(head.map(i64::to_le_bytes).as_flattened())?;
        for lease in leases.iter()? {
            let (id, (ttl, deadline)) = lease.map(|(id, times)| (id.value(), times.value()))?;
            to.write_all([id, ttl, deadline].map(i64::to_le_bytes).as_flattened())?;
        }
        for record in records.iter()? {
            let (_, record) = record?;
            to.write_all(&(record.value().len() as i64).to_le_bytes())?;
            to.write_all(record.value())?;
        }
        Ok(())
    }
}

fn read_numbers<const N: usize>(from: &mut dyn Read) -> io::Result<[i64; N]> {
    let mut numbers = [[0; 8]; N];
    from.read_exact(numbers.as_flattened_mut())?;
    Ok(numbers.map(i64::from_le_bytes))
}

/// Replaces all tables by the content of a [`Snapshot`]. Returns its revision and its compacted
/// revision.
fn read_snapshot(transaction: &WriteTransaction, from: &mut dyn Read) -> Result<(i64, i64)> {
    transaction.delete_table(RECORDS)?;
    transaction.delete_table(VERSIONS)?;
    transaction.delete_table(LEASED_KEYS)?;
    transaction.delete_table(DEADLINES)?;
    transaction.open_table(LEASES)?.retain(|_, _| false)?;
    let [revision, compacted, leases, records] = read_numbers(from)?;
    let mut writer = Writer::new(transaction, 0, compacted)?;
    for _ in 0..leases {
        let [id, ttl, deadline] = read_numbers(from)?;
        writer.set_lease(id, Some((ttl, deadline)))?;
    }
    for _ in 0..records {
        let [len] = read_numbers(from)?;
        let mut bytes = vec![0; usize::try_from(len)?];
        from.read_exact(&mut bytes)?;
        let kv = PbKeyValue::decode(&bytes[..])?;
        if kv.mod_revision != writer.keys.revision {
            writer.changes = 0;
        }
        let old = writer.keys.find(&kv.key, kv.mod_revision)?;
        writer.append(&kv, old.map_or(0, |(_, lease)| lease))?;
    }
    Ok((revision, compacted))
}

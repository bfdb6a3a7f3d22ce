//! The keys and their history, as in etcd's data model: each change of the store has a *revision*,
//! and reads may name an earlier revision until that revision is *compacted*.
//!
//! Two tables hold the history. [`RECORDS`] has every change in the order of the revisions, which
//! is what a watch reads. [`VERSIONS`] lists the changes of each key, which is what a range reads.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::RangeInclusive;

use etcd_client::proto::{PbEvent, PbKeyValue, PbRangeRequest, PbRangeResponse, PbResponseHeader};
use etcd_client::{EventType, SortOrder, SortTarget};
use prost::Message;
use redb::{ReadOnlyTable, ReadableTable, TableDefinition};

use crate::error::{Refusal, Result, ensure};

/// The place of a change in the history: its revision, and its number within that revision.
pub type Position = (i64, u32);
/// A key, and the position of one of its changes.
pub type VersionKey = (&'static [u8], i64, u32);

/// Each change as an encoded `KeyValue`. A deletion is a record with version 0.
pub const RECORDS: TableDefinition<Position, &[u8]> = TableDefinition::new("records");
/// The changes of each key, with the lease that each change gave the key: 0 for no lease, and
/// `None` for a deletion.
pub const VERSIONS: TableDefinition<VersionKey, Option<i64>> = TableDefinition::new("versions");

/// One call of [`Keys::events`] ends with the revision that exceeds this many bytes of records.
const EVENT_BYTES: usize = 512 << 10;

/// A range reads at most this many versions of a key one by one. Searching for the right version
/// and for the next key is then cheaper.
const SCANNED_MAX: usize = 8;

/// A range of keys in etcd's notation.
#[derive(Clone, Copy)]
pub struct KeyRange<'a> {
    /// The first key.
    pub key: &'a [u8],
    /// The key after the range. If it is empty, the range is the single key. If it is one zero
    /// byte, the range has no end.
    pub end: &'a [u8],
}

impl<'a> KeyRange<'a> {
    pub fn new(key: &'a [u8], end: &'a [u8]) -> Self {
        Self { key, end }
    }

    /// Returns true if the range has a key from `first` to `last`, inclusive.
    pub fn overlaps(self, first: &[u8], last: &[u8]) -> bool {
        self.key <= last
            && match self.end {
                [] => first <= self.key,
                [0] => true,
                end => first < end && self.key < end,
            }
    }

    pub fn contains(self, key: &[u8]) -> bool {
        self.overlaps(key, key)
    }
}

/// The history, as a read transaction or the write transaction sees it.
pub struct Keys<V, R> {
    /// The table [`VERSIONS`].
    pub versions: V,
    /// The table [`RECORDS`].
    pub records: R,
    /// The latest revision.
    pub revision: i64,
    /// Earlier revisions can't be read; -1 before the first compaction.
    pub compacted: i64,
}

/// The history at one moment. It can be read on any thread while commands go on.
pub type View =
    Keys<ReadOnlyTable<VersionKey, Option<i64>>, ReadOnlyTable<Position, &'static [u8]>>;

/// Returns the header of a response that belongs to a revision.
pub fn header(revision: i64) -> Option<PbResponseHeader> {
    Some(PbResponseHeader {
        revision,
        ..Default::default()
    })
}

impl<V: ReadableTable<VersionKey, Option<i64>>, R: ReadableTable<Position, &'static [u8]>>
    Keys<V, R>
{
    /// Returns the position and the lease of a key's value at a revision; `None` if the key doesn't
    /// exist then.
    pub fn find(&self, key: &[u8], revision: i64) -> Result<Option<(Position, i64)>> {
        let last = self
            .versions
            .range((key, 0, 0)..=(key, revision, u32::MAX))?
            .next_back()
            .transpose()?;
        Ok(last.and_then(|(version, lease)| {
            Some(((version.value().1, version.value().2), lease.value()?))
        }))
    }

    /// Returns the record of a change.
    pub fn record(&self, position: Position) -> Result<PbKeyValue> {
        let bytes = self
            .records
            .get(position)?
            .ok_or(std::io::Error::other("a version has no record"))?;
        Ok(PbKeyValue::decode(bytes.value())?)
    }

    /// Returns a key's value at a revision.
    pub fn get(&self, key: &[u8], revision: i64) -> Result<Option<PbKeyValue>> {
        self.find(key, revision)?
            .map(|(position, _)| self.record(position))
            .transpose()
    }

    /// Returns the positions of the values that a range has at a revision, in the order of their
    /// keys.
    pub fn positions(&self, range: KeyRange, revision: i64) -> Result<Vec<Position>> {
        let end = match range.end {
            [] => {
                return Ok(self
                    .find(range.key, revision)?
                    .map(|found| found.0)
                    .into_iter()
                    .collect());
            }
            [0] => Unbounded,
            end if end <= range.key => return Ok(Vec::new()),
            end => Excluded((end, 0, 0)),
        };
        // `latest` is the last version so far of the key `current`. No key is empty.
        let (mut found, mut current, mut latest) = (Vec::new(), Vec::new(), None);
        let (mut entries, mut scanned) =
            (self.versions.range((Included((range.key, 0, 0)), end))?, 0);
        while let Some(entry) = entries.next() {
            let (version, lease) = entry?;
            let (key, changed, number) = version.value();
            if key != current {
                found.extend(latest.take());
                key.clone_into(&mut current);
                scanned = 0;
            }
            scanned += 1;
            if scanned > SCANNED_MAX {
                latest = self.find(key, revision)?.map(|found| found.0);
                entries = self
                    .versions
                    .range((Excluded((key, i64::MAX, u32::MAX)), end))?;
            } else if changed <= revision {
                latest = lease.value().map(|_| (changed, number));
            }
        }
        found.extend(latest);
        Ok(found)
    }

    /// Returns the revision that a request names, if that revision can be read. Zero and less stand
    /// for the latest revision.
    pub fn resolve(&self, revision: i64) -> Result<i64> {
        ensure(revision <= self.revision, Refusal::FutureRevision)?;
        ensure(
            revision <= 0 || revision >= self.compacted,
            Refusal::Compacted,
        )?;
        Ok(if revision > 0 {
            revision
        } else {
            self.revision
        })
    }

    /// Answers a range request.
    pub fn range(&self, request: &PbRangeRequest) -> Result<PbRangeResponse> {
        let revision = self.resolve(request.revision)?;
        let positions =
            self.positions(KeyRange::new(&request.key, &request.range_end), revision)?;
        let limit = usize::try_from(request.limit)
            .ok()
            .filter(|limit| *limit > 0)
            .unwrap_or(usize::MAX);
        let (modified, created) = (
            (request.min_mod_revision, request.max_mod_revision),
            (request.min_create_revision, request.max_create_revision),
        );
        // Without an explicit order, etcd applies the limit before it sorts, even if the request
        // names something to sort by.
        let needs_all =
            request.sort_order() != SortOrder::None || modified != (0, 0) || created != (0, 0);
        let wanted = match (request.count_only, needs_all) {
            (true, _) => 0,
            (false, true) => usize::MAX,
            (false, false) => limit.saturating_add(1),
        };
        let is_within = |revision, (min, max)| revision >= min && (max == 0 || revision <= max);
        let mut kvs = Vec::new();
        for position in positions.iter().take(wanted) {
            let mut kv = self.record(*position)?;
            // Values that aren't needed are dropped at once, because a range may be as large as the
            // database.
            if request.keys_only && request.sort_target() != SortTarget::Value {
                kv.value = Vec::new();
            }
            if is_within(kv.mod_revision, modified) && is_within(kv.create_revision, created) {
                kvs.push(kv);
            }
        }
        sort(&mut kvs, request);
        let more = kvs.len() > limit;
        kvs.truncate(limit);
        if request.keys_only {
            kvs.iter_mut().for_each(|kv| kv.value.clear());
        }
        Ok(PbRangeResponse {
            header: header(self.revision),
            kvs,
            more,
            count: positions.len() as i64,
        })
    }

    /// Returns the events of a range in the first of these revisions, and the revision to continue
    /// with. A revision is never split.
    pub fn events(
        &self,
        range: KeyRange,
        revisions: RangeInclusive<i64>,
        with_previous: bool,
    ) -> Result<(Vec<PbEvent>, i64)> {
        let (mut events, mut bytes) = (Vec::new(), 0);
        let mut last = *revisions.start();
        for entry in self
            .records
            .range((last, 0)..=(*revisions.end(), u32::MAX))?
        {
            let (position, record) = entry?;
            let (revision, _) = position.value();
            if std::mem::replace(&mut last, revision) != revision && bytes > EVENT_BYTES {
                return Ok((events, revision));
            }
            bytes += record.value().len();
            let kv = PbKeyValue::decode(record.value())?;
            if range.contains(&kv.key) {
                // A compacted value may still be in the table, but all members must give the same
                // answer.
                let has_previous = with_previous && kv.version != 1 && revision > self.compacted;
                let prev_kv = if has_previous {
                    self.get(&kv.key, revision - 1)?
                } else {
                    None
                };
                bytes += prev_kv.as_ref().map_or(0, |previous| previous.value.len());
                let kind = if kv.version == 0 {
                    EventType::Delete
                } else {
                    EventType::Put
                };
                events.push(PbEvent {
                    r#type: kind.into(),
                    kv: Some(kv),
                    prev_kv,
                });
            }
        }
        Ok((events, revisions.end() + 1))
    }
}

/// Sorts values that are in the order of their keys, as a request asks.
fn sort(kvs: &mut [PbKeyValue], request: &PbRangeRequest) {
    kvs.sort_by(|one, other| {
        let order = match request.sort_target() {
            SortTarget::Key => one.key.cmp(&other.key),
            SortTarget::Version => one.version.cmp(&other.version),
            SortTarget::Create => one.create_revision.cmp(&other.create_revision),
            SortTarget::Mod => one.mod_revision.cmp(&other.mod_revision),
            SortTarget::Value => one.value.cmp(&other.value),
        };
        if request.sort_order() == SortOrder::Descend {
            order.reverse()
        } else {
            order
        }
    });
}

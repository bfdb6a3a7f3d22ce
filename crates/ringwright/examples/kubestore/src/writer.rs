//! Changes the history: puts, deletions, transactions and compaction. Each operation makes all its
//! checks before its first change.

use std::cmp::Ordering;

use etcd_client::CompareOp;
use etcd_client::proto::{
    PbCompare, PbCompareTarget, PbDeleteRequest, PbDeleteResponse, PbKeyValue, PbPutRequest,
    PbPutResponse, PbResponseOp, PbTargetUnion, PbTxnOpRequest as Operation,
    PbTxnOpResponse as Response, PbTxnResponse,
};
use prost::Message;
use redb::{ReadableTable, Table, TableDefinition, WriteTransaction};

use crate::error::{Refusal, Result, ensure};
use crate::keys::{KeyRange, Keys, Position, RECORDS, VERSIONS, VersionKey, header};

/// Each lease by its id, with its time to live in seconds and its deadline in microseconds of
/// agreed time.
pub const LEASES: TableDefinition<i64, (i64, i64)> = TableDefinition::new("leases");
/// The keys of each lease.
pub const LEASED_KEYS: TableDefinition<(i64, &[u8]), ()> = TableDefinition::new("leased keys");

/// One call of [`Writer::remove_compacted`] looks at this many records, so that other commands
/// don't wait long.
const RECORDS_PER_STEP: usize = 500;

/// A write may compare or return this many bytes of records. Every member builds its response in
/// memory, and does so again after a restart, so a request without this limit could keep the whole
/// cluster down.
const READ_BYTES_MAX: usize = 16 << 20;

/// Each record counts this many bytes more than its size, for its memory once it is decoded.
const RECORD_OVERHEAD: usize = 100;

/// An operation whose comparisons have been decided.
enum Plan<'a> {
    /// A range, a put or a deletion.
    Single(&'a Operation),
    /// A transaction: whether its comparisons hold, and the operations of the chosen branch.
    Txn(bool, Vec<Plan<'a>>),
}

impl Plan<'_> {
    /// Calls `check` for each single operation, in order.
    fn check(&self, check: &mut impl FnMut(&Operation) -> Result<()>) -> Result<()> {
        match self {
            Self::Single(operation) => check(operation),
            Self::Txn(_, branch) => branch.iter().try_for_each(|step| step.check(check)),
        }
    }
}

/// Applies commands within the database's write transaction.
pub struct Writer<'t> {
    /// The transaction, for the tables that few commands need.
    pub transaction: &'t WriteTransaction,
    /// The history.
    pub keys: Keys<Table<'t, VersionKey, Option<i64>>, Table<'t, Position, &'static [u8]>>,
    /// The number of changes in the revision that is being written; 0 if the next change begins a
    /// revision.
    pub changes: u32,
    /// The lowest and the highest key that the command has changed.
    pub changed: Option<(Vec<u8>, Vec<u8>)>,
}

impl<'t> Writer<'t> {
    pub fn new(transaction: &'t WriteTransaction, revision: i64, compacted: i64) -> Result<Self> {
        let (versions, records) = (
            transaction.open_table(VERSIONS)?,
            transaction.open_table(RECORDS)?,
        );
        let keys = Keys {
            versions,
            records,
            revision,
            compacted,
        };
        Ok(Self {
            transaction,
            keys,
            changes: 0,
            changed: None,
        })
    }

    /// Returns the revision of the next change.
    fn next_revision(&self) -> i64 {
        self.keys.revision + i64::from(self.changes == 0)
    }

    /// Appends a change to the history. The key has had the lease `old_lease` so far; 0 for none.
    pub fn append(&mut self, kv: &PbKeyValue, old_lease: i64) -> Result<()> {
        let (key, revision) = (&kv.key[..], kv.mod_revision);
        self.keys
            .records
            .insert((revision, self.changes), &kv.encode_to_vec()[..])?;
        self.keys.versions.insert(
            (key, revision, self.changes),
            (kv.version > 0).then_some(kv.lease),
        )?;
        (self.keys.revision, self.changes) = (revision, self.changes + 1);
        if kv.lease != old_lease {
            let mut leased = self.transaction.open_table(LEASED_KEYS)?;
            leased.remove((old_lease, key))?;
            if kv.lease != 0 {
                leased.insert((kv.lease, key), ())?;
            }
        }
        match &mut self.changed {
            None => self.changed = Some((key.into(), key.into())),
            Some((lowest, _)) if key < &lowest[..] => key.clone_into(lowest),
            Some((_, highest)) if key > &highest[..] => key.clone_into(highest),
            Some(_) => {}
        }
        Ok(())
    }

    /// Appends the deletion of a key that has this lease.
    pub fn append_deletion(&mut self, key: &[u8], lease: i64) -> Result<()> {
        self.append(
            &PbKeyValue {
                key: key.into(),
                mod_revision: self.next_revision(),
                ..Default::default()
            },
            lease,
        )
    }

    /// Runs a put, a deletion or a transaction, in one revision.
    pub fn write(&mut self, operation: &Operation) -> Result<Response> {
        let mut budget = READ_BYTES_MAX;
        let plan = self.plan(operation, &mut budget)?;
        // If several errors apply, this order of the checks gives the error that etcd gives.
        if let Operation::RequestPut(request) = operation {
            self.check_lease(request.lease)?;
        }
        plan.check(&mut |step| match step {
            Operation::RequestPut(request) => self.check_put(request),
            _ => Ok(()),
        })?;
        // An operation may also return what the earlier puts of its transaction have written.
        let mut written = 0;
        plan.check(&mut |step| {
            let earlier = written;
            written += if let Operation::RequestPut(put) = step {
                put.encoded_len()
            } else {
                0
            };
            let (range, revision) = match step {
                Operation::RequestRange(request) => (
                    KeyRange::new(&request.key, &request.range_end),
                    request.revision,
                ),
                Operation::RequestDeleteRange(request) if request.prev_kv => {
                    (KeyRange::new(&request.key, &request.range_end), 0)
                }
                Operation::RequestPut(request) if request.prev_kv => {
                    (KeyRange::new(&request.key, &[]), 0)
                }
                _ => return Ok(()),
            };
            budget = budget.checked_sub(earlier).ok_or(Refusal::ReadsTooMuch)?;
            self.charge(range, self.keys.resolve(revision)?, &mut budget)
                .map(drop)
        })?;
        self.run(&plan)
    }

    /// Returns the positions of a range's values, and subtracts the size of their records from a
    /// budget.
    fn charge(&self, range: KeyRange, revision: i64, budget: &mut usize) -> Result<Vec<Position>> {
        let positions = self.keys.positions(range, revision)?;
        for position in &positions {
            let bytes = self
                .keys
                .records
                .get(position)?
                .map_or(0, |stored| stored.value().len());
            *budget = budget
                .checked_sub(RECORD_OVERHEAD + bytes)
                .ok_or(Refusal::ReadsTooMuch)?;
        }
        Ok(positions)
    }

    /// Decides all comparisons. Nested comparisons too see the data as it was before the
    /// transaction.
    fn plan<'a>(&self, operation: &'a Operation, budget: &mut usize) -> Result<Plan<'a>> {
        let Operation::RequestTxn(txn) = operation else {
            return Ok(Plan::Single(operation));
        };
        let mut holds = true;
        for compare in &txn.compare {
            holds = holds && self.compare(compare, budget)?;
        }
        let branch = if holds { &txn.success } else { &txn.failure };
        let branch = branch
            .iter()
            .filter_map(|operation| operation.request.as_ref())
            .map(|request| self.plan(request, budget));
        Ok(Plan::Txn(holds, branch.collect::<Result<_>>()?))
    }

    /// Returns true if a comparison holds for all keys of its range.
    fn compare(&self, compare: &PbCompare, budget: &mut usize) -> Result<bool> {
        let positions = self.charge(
            KeyRange::new(&compare.key, &compare.range_end),
            self.keys.revision,
            budget,
        )?;
        for position in &positions {
            if !holds_for(compare, &self.keys.record(*position)?) {
                return Ok(false);
            }
        }
        // The numbers of a missing key are zero, but it has no value that could be compared.
        Ok(!positions.is_empty()
            || compare.target() != PbCompareTarget::Value
                && holds_for(compare, &PbKeyValue::default()))
    }

    fn check_lease(&self, id: i64) -> Result<()> {
        ensure(
            id == 0 || self.transaction.open_table(LEASES)?.get(id)?.is_some(),
            Refusal::LeaseNotFound,
        )
    }

    fn check_put(&self, request: &PbPutRequest) -> Result<()> {
        let needs_key = request.ignore_value || request.ignore_lease;
        ensure(
            !needs_key || self.keys.find(&request.key, self.keys.revision)?.is_some(),
            Refusal::KeyNotFound,
        )?;
        self.check_lease(request.lease)
    }

    fn run(&mut self, plan: &Plan) -> Result<Response> {
        Ok(match plan {
            Plan::Single(Operation::RequestRange(request)) => {
                Response::ResponseRange(self.keys.range(request)?)
            }
            Plan::Single(Operation::RequestPut(request)) => {
                Response::ResponsePut(self.put(request)?)
            }
            Plan::Single(Operation::RequestDeleteRange(request)) => {
                Response::ResponseDeleteRange(self.delete(request)?)
            }
            Plan::Single(Operation::RequestTxn(_)) => {
                unreachable!("a transaction has a plan of its own")
            }
            Plan::Txn(succeeded, branch) => {
                let responses = branch.iter().map(|step| {
                    Ok(PbResponseOp {
                        response: Some(self.run(step)?),
                    })
                });
                let responses = responses.collect::<Result<_>>()?;
                // Only the outermost transaction gets a revision in its header, when it is sent.
                Response::ResponseTxn(PbTxnResponse {
                    header: header(0),
                    succeeded: *succeeded,
                    responses,
                })
            }
        })
    }

    fn put(&mut self, request: &PbPutRequest) -> Result<PbPutResponse> {
        let (revision, previous) = (
            self.next_revision(),
            self.keys.get(&request.key, self.keys.revision)?,
        );
        let missing = PbKeyValue {
            create_revision: revision,
            ..Default::default()
        };
        let old = previous.as_ref().unwrap_or(&missing);
        let kv = PbKeyValue {
            key: request.key.clone(),
            create_revision: old.create_revision,
            mod_revision: revision,
            version: old.version + 1,
            value: if request.ignore_value {
                &old.value
            } else {
                &request.value
            }
            .clone(),
            lease: if request.ignore_lease {
                old.lease
            } else {
                request.lease
            },
        };
        self.append(&kv, old.lease)?;
        Ok(PbPutResponse {
            header: header(revision),
            prev_kv: previous.filter(|_| request.prev_kv),
        })
    }

    fn delete(&mut self, request: &PbDeleteRequest) -> Result<PbDeleteResponse> {
        let positions = self.keys.positions(
            KeyRange::new(&request.key, &request.range_end),
            self.keys.revision,
        )?;
        let mut prev_kvs = Vec::new();
        for position in &positions {
            let old = self.keys.record(*position)?;
            self.append_deletion(&old.key, old.lease)?;
            prev_kvs.extend(request.prev_kv.then_some(old));
        }
        Ok(PbDeleteResponse {
            header: header(self.keys.revision),
            deleted: positions.len() as i64,
            prev_kvs,
        })
    }

    /// Makes the revisions before `revision` unreadable. [`Writer::remove_compacted`] frees their
    /// space later.
    pub fn compact(&mut self, revision: i64) -> Result<()> {
        ensure(revision > self.keys.compacted, Refusal::Compacted)?;
        ensure(revision <= self.keys.revision, Refusal::FutureRevision)?;
        self.keys.compacted = revision;
        Ok(())
    }

    /// Removes some of the versions that no readable revision needs, beginning with the record at
    /// `from`. Returns where to continue.
    pub fn remove_compacted(&mut self, from: Position) -> Result<Position> {
        let (mut next, end) = (from, (self.keys.compacted, 0));
        for _ in 0..RECORDS_PER_STEP {
            let first = self
                .keys
                .records
                .range(next..)?
                .next()
                .transpose()?
                .map(|row| row.0.value());
            let Some((revision, number)) = first.filter(|position| *position < end) else {
                return Ok(next.max(end));
            };
            // A value makes the earlier versions of its key needless. A deletion is needless
            // itself, too.
            let kv = self.keys.record((revision, number))?;
            let needless =
                (&kv.key[..], 0, 0)..(&kv.key[..], revision, number + u32::from(kv.version == 0));
            for version in self.keys.versions.extract_if(needless, |_, _| true)? {
                let (version, _) = version?;
                self.keys
                    .records
                    .remove((version.value().1, version.value().2))?;
            }
            next = (revision, number + 1);
        }
        Ok(next)
    }
}

/// Returns true if a comparison holds for one key. An operand that doesn't belong to the target
/// counts as zero or as empty.
fn holds_for(compare: &PbCompare, kv: &PbKeyValue) -> bool {
    let order = match (compare.target(), &compare.target_union) {
        (PbCompareTarget::Version, Some(PbTargetUnion::Version(operand))) => {
            kv.version.cmp(operand)
        }
        (PbCompareTarget::Version, _) => kv.version.cmp(&0),
        (PbCompareTarget::Create, Some(PbTargetUnion::CreateRevision(operand))) => {
            kv.create_revision.cmp(operand)
        }
        (PbCompareTarget::Create, _) => kv.create_revision.cmp(&0),
        (PbCompareTarget::Mod, Some(PbTargetUnion::ModRevision(operand))) => {
            kv.mod_revision.cmp(operand)
        }
        (PbCompareTarget::Mod, _) => kv.mod_revision.cmp(&0),
        (PbCompareTarget::Lease, Some(PbTargetUnion::Lease(operand))) => kv.lease.cmp(operand),
        (PbCompareTarget::Lease, _) => kv.lease.cmp(&0),
        (PbCompareTarget::Value, Some(PbTargetUnion::Value(operand))) => kv.value.cmp(operand),
        (PbCompareTarget::Value, _) => kv.value.len().cmp(&0),
    };
    match compare.result() {
        CompareOp::Equal => order == Ordering::Equal,
        CompareOp::NotEqual => order != Ordering::Equal,
        CompareOp::Greater => order == Ordering::Greater,
        CompareOp::Less => order == Ordering::Less,
    }
}

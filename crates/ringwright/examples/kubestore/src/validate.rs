//! The checks of a request that need no data. They run before the request is replicated.

use std::collections::BTreeSet;

use etcd_client::proto::{PbRangeRequest, PbTxnOpRequest as Operation, PbTxnRequestOp};
use etcd_client::{SortOrder, SortTarget};

use crate::error::{Refusal, Result, ensure};
use crate::keys::KeyRange;

/// etcd's default limit for the comparisons of a transaction, and for the operations in each of its
/// branches.
const OPERATIONS_MAX: usize = 128;
/// etcd's default limit for the size of a write, in bytes.
pub const REQUEST_BYTES_MAX: usize = 1536 << 10;

/// Checks a put, a deletion or a transaction.
pub fn write(operation: &Operation) -> Result<()> {
    fields(operation, OPERATIONS_MAX)?;
    if let Operation::RequestTxn(txn) = operation {
        written_keys(&txn.success)?;
        written_keys(&txn.failure)?;
    }
    ensure(
        operation.encoded_len() <= REQUEST_BYTES_MAX,
        Refusal::TooLarge,
    )
}

/// Checks a range request.
pub fn range(request: &PbRangeRequest) -> Result<()> {
    ensure(!request.key.is_empty(), Refusal::EmptyKey)?;
    let is_known = SortOrder::try_from(request.sort_order).is_ok()
        && SortTarget::try_from(request.sort_target).is_ok();
    ensure(is_known, Refusal::InvalidSortOption)
}

/// Checks the fields of an operation. If it is a transaction, it may have `limit` operations,
/// together with any transaction inside it.
fn fields(operation: &Operation, limit: usize) -> Result<()> {
    match operation {
        Operation::RequestRange(request) => range(request),
        Operation::RequestDeleteRange(request) => {
            ensure(!request.key.is_empty(), Refusal::EmptyKey)
        }
        Operation::RequestPut(request) => {
            ensure(!request.key.is_empty(), Refusal::EmptyKey)?;
            ensure(
                !request.ignore_value || request.value.is_empty(),
                Refusal::ValueProvided,
            )?;
            ensure(
                !request.ignore_lease || request.lease == 0,
                Refusal::LeaseProvided,
            )
        }
        Operation::RequestTxn(txn) => {
            let count = txn
                .compare
                .len()
                .max(txn.success.len())
                .max(txn.failure.len());
            ensure(count <= limit, Refusal::TooManyOperations)?;
            ensure(
                txn.compare.iter().all(|compare| !compare.key.is_empty()),
                Refusal::EmptyKey,
            )?;
            let mut inner = txn.success.iter().chain(&txn.failure);
            inner.try_for_each(|nested| {
                fields(
                    nested.request.as_ref().ok_or(Refusal::KeyNotFound)?,
                    limit - count,
                )
            })
        }
    }
}

/// The keys that a branch of a transaction may write.
#[derive(Default)]
struct Written<'a> {
    /// The keys that it puts.
    puts: BTreeSet<&'a [u8]>,
    /// The ranges that it deletes.
    deletions: Vec<KeyRange<'a>>,
}

impl<'a> Written<'a> {
    fn put(&mut self, key: &'a [u8]) -> Result<()> {
        ensure(
            self.puts.insert(key) && !self.deletions.iter().any(|range| range.contains(key)),
            Refusal::DuplicateKey,
        )
    }
}

/// Returns what a branch writes, and fails if it writes a key twice.
///
/// Like etcd, this lets two cases pass: a deletion without an end, and a deletion in a nested
/// transaction after the nested transaction with the put. The key then has two changes in one
/// revision.
fn written_keys(branch: &[PbTxnRequestOp]) -> Result<Written<'_>> {
    let (mut written, operations) = (Written::default(), || {
        branch
            .iter()
            .filter_map(|operation| operation.request.as_ref())
    });
    for operation in operations() {
        if let Operation::RequestDeleteRange(request) = operation
            && request.range_end != [0]
        {
            written
                .deletions
                .push(KeyRange::new(&request.key, &request.range_end));
        }
    }
    for operation in operations() {
        if let Operation::RequestTxn(txn) = operation {
            let (success, failure) = (written_keys(&txn.success)?, written_keys(&txn.failure)?);
            // Only one of the two branches runs, so both may put the same key.
            success
                .puts
                .union(&failure.puts)
                .try_for_each(|key| written.put(key))?;
            written
                .deletions
                .extend(success.deletions.into_iter().chain(failure.deletions));
        }
    }
    for operation in operations() {
        if let Operation::RequestPut(request) = operation {
            written.put(&request.key)?;
        }
    }
    Ok(written)
}

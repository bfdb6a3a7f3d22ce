//! The code that the fuzzer of journals runs, as a plain function, so that its findings can become
//! tests.

use bytes::Bytes;
use ringwright_runtime::journal::{Continuation, Head, PartWriter, Record, part_with_records};
use ringwright_totem::Instant;

use super::reader::PartReader;
use super::replay::node_of;

/// Reads `data` as a part of a journal, or as the bodies of its records. Readable data must be
/// written back unchanged.
///
/// # Panics
/// Panics if it isn't.
pub fn journal(data: &[u8]) {
    let Some((first, data)) = data.split_first() else {
        return;
    };
    let head = Head {
        life: 1,
        part: 1,
        wall: 1,
        at: 0,
        before: Continuation::default(),
    };
    // Records with a wrong checksum are never parsed, so for half of the inputs give all records a
    // valid one.
    let part = if first.is_multiple_of(2) {
        data.to_vec()
    } else {
        part_with_records(&head, bodies(data))
    };
    let Some((head, records)) = read(part.into()) else {
        return;
    };
    let mut again = PartWriter::new(&head);
    for (at, record) in &records {
        again.record(*at, record);
        if let Record::Snapshot(snapshot) = record {
            // Any result is valid; it only must not panic.
            let _ = node_of(snapshot);
        }
    }
    let (head_again, records_again) =
        read(again.take().into()).expect("a part just written is valid");
    assert_eq!(head_again, head, "a head changed");
    assert_eq!(
        format!("{records_again:?}"),
        format!("{records:?}"),
        "records changed"
    );
}

/// Splits bytes into records: a kind, a length of two bytes, a body.
fn bodies(mut data: &[u8]) -> Vec<(u8, &[u8])> {
    let mut records = Vec::new();
    while let Some((&[kind, low, high], rest)) = data.split_first_chunk::<3>() {
        let len = usize::from(u16::from_le_bytes([low, high])).min(rest.len());
        let (body, rest) = rest.split_at(len);
        records.push((kind, body));
        data = rest;
    }
    records
}

/// Returns the readable records of a part.
fn read(part: Bytes) -> Option<(Head, Vec<(Instant, Record)>)> {
    let mut reader = PartReader::new(part).ok()?;
    let mut records = Vec::new();
    while let Ok(Some(record)) = reader.next_record() {
        records.push(record);
    }
    Some((reader.head().clone(), records))
}

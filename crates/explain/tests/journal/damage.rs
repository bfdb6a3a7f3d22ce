//! Torn ends are reported and ignored; other damage is an error with its position.

use bytes::Bytes;
use ringwright_explain::trace::journal::{PartReader, TornEnd};
use ringwright_runtime::journal::Damage;

use crate::cluster::recorded;

/// Returns the number of readable records, the torn end, and the damage.
fn read(bytes: Vec<u8>) -> (usize, Option<TornEnd>, Option<Damage>) {
    let mut reader = match PartReader::new(Bytes::from(bytes)) {
        Ok(reader) => reader,
        Err(damage) => return (0, None, Some(damage)),
    };
    let mut records = 0;
    loop {
        match reader.next_record() {
            Ok(Some(_)) => records += 1,
            Ok(None) => return (records, reader.torn(), None),
            Err(damage) => return (records, None, Some(damage)),
        }
    }
}

/// Returns the end of each record, beginning with the head.
fn ends(part: &[u8]) -> Vec<usize> {
    let mut ends: Vec<usize> = Vec::new();
    for len in 0..=part.len() {
        if let (records, None, None) = read(part[..len].to_vec()) {
            assert_eq!(records, ends.len());
            ends.push(len);
        }
    }
    ends
}

#[test]
fn a_truncated_part_is_readable_up_to_its_last_record() {
    let part = recorded(3, 40, 0).part();
    let ends = ends(&part);
    assert!(ends.len() > 15, "{} records", ends.len());
    for len in ends[0]..=part.len() {
        let whole = ends.iter().rposition(|&end| end <= len).unwrap();
        let torn = (len > ends[whole]).then(|| TornEnd {
            offset: ends[whole],
            len: len - ends[whole],
        });
        let (records, found, damage) = read(part[..len].to_vec());
        assert_eq!((records, found), (whole, torn), "cut to {len}");
        assert!(damage.is_none(), "cut to {len}: {damage:?}");
    }
    for len in 0..ends[0] {
        let (_, _, damage) = read(part[..len].to_vec());
        assert!(damage.is_some(), "cut to {len}");
    }
}

#[test]
fn trailing_zeros_are_a_torn_end() {
    let part = recorded(3, 40, 0).part();
    let ends = ends(&part);
    for cut in (ends[0]..part.len()).step_by(7) {
        let zeros = [&part[..cut], &[0; 5000]].concat();
        let whole = ends.iter().rposition(|&end| end <= cut).unwrap();
        let (records, torn, damage) = read(zeros);
        assert!(damage.is_none(), "zeros from {cut}: {damage:?}");
        // A record that ends in zeros may still be complete.
        assert!(records == whole || records == whole + 1, "zeros from {cut}");
        assert!(torn.is_some());
    }
}

#[test]
fn a_changed_byte_is_reported_with_its_position() {
    let part = recorded(3, 40, 0).part();
    let ends = ends(&part);
    for at in ends[0]..part.len() {
        let mut bytes = part.clone();
        bytes[at] ^= 0x10;
        let whole = ends.iter().rposition(|&end| end <= at).unwrap();
        let (records, torn, damage) = read(bytes);
        assert_eq!(records, whole, "byte {at}");
        match damage {
            Some(Damage::Record { offset, number, .. }) => {
                assert_eq!(
                    (offset, number),
                    (ends[whole], whole as u64 + 1),
                    "byte {at}"
                );
            }
            // Only a length that does not end before the file does is reported as torn.
            other => assert!(
                other.is_none() && torn.is_some() && at + 10 > part.len(),
                "byte {at}: {other:?}"
            ),
        }
    }
}

#[test]
fn other_formats_and_other_files_are_refused() {
    let error = |bytes: &[u8]| match PartReader::new(Bytes::copy_from_slice(bytes)) {
        Ok(_) => panic!("invalid journal was accepted"),
        Err(damage) => damage.to_string(),
    };
    let ours = env!("CARGO_PKG_VERSION");
    assert_eq!(
        error(b"ringwright journal 2 0.9.1\nwho knows"),
        format!(
            "a journal of format 2, written by ringwright 0.9.1; this version, {ours}, reads format 1"
        )
    );
    for other in [
        &b""[..],
        b"totem {\n",
        b"ringwright journal\n",
        b"ringwright journal one 0.1.0\n",
        b"\xff\xfe\n",
    ] {
        assert_eq!(error(other), "not a journal");
    }
    assert_eq!(
        error(b"ringwright journal 1 0.1.0\n"),
        "byte 27, record 0: the head is truncated"
    );
}

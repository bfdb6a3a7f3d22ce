//! Parses one file of a journal, called a part, into records.
//!
//! The writer and the format are in `ringwright_runtime::journal`. The module `replay` uses this
//! reader, which tells a file that was cut off by a crash from a damaged file.

use std::time::Duration;

use bytes::Bytes;
use ringwright_node::unstable::Request;
use ringwright_runtime::journal::chain::{Chain, Found, take_varint};
use ringwright_runtime::journal::delta::References;
use ringwright_runtime::journal::opening::{Opening, decoded};
use ringwright_runtime::journal::{Damage, Head, Record, kind};
use ringwright_totem::{Input, Instant};

/// Reads the records of a part one by one.
#[derive(Debug)]
pub struct PartReader {
    /// The whole file.
    bytes: Bytes,
    /// The version of ringwright that wrote it.
    version: String,
    /// The file's header.
    head: Head,
    /// Verifies each record's checksum, which depends on the records before it.
    chain: Chain,
    /// The earlier datagrams against which later ones are delta-encoded.
    references: References,
    /// Time of the last record.
    at: Instant,
    /// The offset of the next record, in bytes.
    offset: usize,
    /// The number of the next record, counting from 1, for error messages.
    number: u64,
    /// The incomplete record at the end, once it has been reached.
    torn: Option<TornEnd>,
}

/// The end of a part that was cut off by a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TornEnd {
    /// Offset in the file, in bytes.
    pub offset: usize,
    /// Length in bytes.
    pub len: usize,
}

impl PartReader {
    /// Reads a part's first line and head.
    pub fn new(bytes: Bytes) -> Result<Self, Damage> {
        let Opening {
            version,
            head,
            chain,
            offset,
        } = Opening::read(&bytes)?;
        Ok(Self {
            version,
            at: head.instant(),
            head,
            bytes,
            chain,
            references: References::default(),
            offset,
            number: 1,
            torn: None,
        })
    }

    /// Returns the part's head.
    #[must_use]
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the version that wrote the part.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Returns the torn end, known once [`PartReader::next_record`] has returned `None`.
    #[must_use]
    pub fn torn(&self) -> Option<TornEnd> {
        self.torn
    }

    /// Returns the next record and its time; `None` at the end, even if it is torn.
    pub fn next_record(&mut self) -> Result<Option<(Instant, Record)>, Damage> {
        let bytes = self.bytes.clone();
        let (offset, number) = (self.offset, self.number);
        let damaged = |why: String| Damage::Record {
            offset,
            number,
            why,
        };
        match self.chain.read(&bytes, offset) {
            Found::Record { kind, body, end } => {
                let record = self.decode(kind, body, &bytes).map_err(damaged)?;
                self.offset = end;
                self.number += 1;
                Ok(Some((self.at, record)))
            }
            Found::End => Ok(None),
            Found::Torn => {
                let len = bytes.len() - offset;
                self.torn = Some(TornEnd { offset, len });
                Ok(None)
            }
            Found::Damaged(why) => Err(damaged(why.to_owned())),
        }
    }

    fn decode(&mut self, kind: u8, mut body: &[u8], file: &Bytes) -> Result<Record, String> {
        let since = take_varint(&mut body).ok_or("the time is missing")?;
        self.at = self.at + Duration::from_nanos(since);
        Ok(match kind {
            kind::START => Record::Start(Box::new(decoded(body)?)),
            kind::SNAPSHOT => Record::Snapshot(body.to_vec()),
            kind::DATAGRAM => {
                let datagram = file.slice_ref(body);
                self.references.keep(&datagram);
                Record::Input(Input::Datagram(datagram).into())
            }
            kind::DELTA => {
                let datagram = self.references.decode(body);
                Record::Input(Input::Datagram(datagram.ok_or("invalid delta")?).into())
            }
            kind::TIMEOUT if body.is_empty() => Record::Input(Input::Timeout.into()),
            kind::INPUT => Record::Input(
                decoded(body)
                    .map(Request::Ring)
                    .or_else(|_| decoded(body))?,
            ),
            kind::CHECKPOINT => Record::Checkpoint(decoded(body)?),
            kind::HOST => Record::Host(decoded(body)?),
            kind::END => Record::End(String::from_utf8_lossy(body).into_owned()),
            other => return Err(format!("unknown record kind {other}")),
        })
    }
}

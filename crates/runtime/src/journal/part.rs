//! Encodes the records of one part of a journal as bytes. The recorder passes these bytes to the
//! thread that writes the files.

use ringwright_node::unstable::Request;
use ringwright_totem::{Input, Instant};
use serde::Serialize;

use super::chain::{Chain, put_varint};
use super::delta::References;
use super::head::{Checkpoint, FORMAT, Head, Record, Start};
use crate::optional::HostEvent;

/// The values of a record's first byte. The documentation of the module `journal` describes the
/// body of each kind.
#[expect(missing_docs, reason = "the module `journal` has a table of the kinds")]
pub mod kind {
    pub const HEAD: u8 = 0;
    pub const START: u8 = 1;
    pub const SNAPSHOT: u8 = 2;
    pub const DATAGRAM: u8 = 3;
    pub const DELTA: u8 = 4;
    pub const TIMEOUT: u8 = 5;
    pub const INPUT: u8 = 6;
    pub const CHECKPOINT: u8 = 7;
    pub const HOST: u8 = 8;
    pub const END: u8 = 9;
}

/// Beginning of a part's first line.
pub(super) const MAGIC: &str = "ringwright journal ";

/// Builds a part from arbitrary record kinds and bodies, with valid checksums, to test a reader.
#[must_use]
pub fn part_with_records<'a>(
    head: &Head,
    records: impl IntoIterator<Item = (u8, &'a [u8])>,
) -> Vec<u8> {
    let mut part = PartWriter::new(head);
    for (kind, body) in records {
        part.body.extend_from_slice(body);
        part.end(kind);
    }
    part.take()
}

/// Builds the bytes of a part, without a file or clock.
#[derive(Debug)]
pub struct PartWriter {
    /// The running checksum.
    chain: Chain,
    /// The last short datagram of each type, for delta encoding.
    references: References,
    /// Time of the last record.
    at: Instant,
    /// The encoded bytes that haven't been taken yet.
    out: Vec<u8>,
    /// Number of bytes already taken.
    taken: u64,
    /// The body of the record that is being built.
    body: Vec<u8>,
}

impl PartWriter {
    /// Begins a part. A [`Record::Start`] or [`Record::Snapshot`] must come before any input.
    #[must_use]
    pub fn new(head: &Head) -> Self {
        let line = format!("{MAGIC}{FORMAT} {}\n", env!("CARGO_PKG_VERSION"));
        let mut part = Self {
            chain: Chain::new(),
            references: References::default(),
            at: head.instant(),
            out: line.into_bytes(),
            taken: 0,
            body: Vec::new(),
        };
        cbor(head, &mut part.body);
        part.end(kind::HEAD);
        part
    }

    /// Adds a record. If it is earlier than the last one, it gets the same time, since a node's
    /// time never goes backwards.
    pub fn record(&mut self, at: Instant, record: &Record) {
        match record {
            Record::Input(input) => self.input(at, input),
            Record::Start(start) => self.start(at, start),
            Record::Snapshot(node) => {
                self.begin(at);
                self.body.extend_from_slice(node);
                self.end(kind::SNAPSHOT);
            }
            Record::Checkpoint(checkpoint) => self.checkpoint(at, checkpoint),
            Record::Host(event) => self.host(at, event),
            Record::End(why) => {
                self.begin(at);
                self.body.extend_from_slice(why.as_bytes());
                self.end(kind::END);
            }
        }
    }

    pub(super) fn start(&mut self, at: Instant, start: &Start) {
        self.begin(at);
        cbor(start, &mut self.body);
        self.end(kind::START);
    }

    pub(super) fn checkpoint(&mut self, at: Instant, checkpoint: &Checkpoint) {
        self.begin(at);
        cbor(checkpoint, &mut self.body);
        self.end(kind::CHECKPOINT);
    }

    pub(super) fn host(&mut self, at: Instant, event: &HostEvent) {
        self.begin(at);
        cbor(event, &mut self.body);
        self.end(kind::HOST);
    }

    pub(super) fn input(&mut self, at: Instant, request: &Request) {
        self.begin(at);
        match request {
            Request::Ring(Input::Datagram(datagram)) => {
                if let Some(delta) = self.references.encode(datagram) {
                    self.body.extend_from_slice(&delta);
                    self.end(kind::DELTA);
                } else {
                    self.body.extend_from_slice(datagram);
                    self.end(kind::DATAGRAM);
                }
            }
            Request::Ring(Input::Timeout) => self.end(kind::TIMEOUT),
            Request::Ring(input) => {
                cbor(input, &mut self.body);
                self.end(kind::INPUT);
            }
            other => {
                cbor(other, &mut self.body);
                self.end(kind::INPUT);
            }
        }
    }

    /// Begins a record's body with the time since the last record.
    fn begin(&mut self, at: Instant) {
        let since = at.since(self.at).as_nanos();
        put_varint(&mut self.body, u64::try_from(since).unwrap_or(u64::MAX));
        self.at = self.at.max(at);
    }

    /// Frames the body as a record of this kind, and appends it to the output.
    fn end(&mut self, kind: u8) {
        self.chain.write(kind, &self.body, &mut self.out);
        self.body.clear();
    }

    /// Takes the bytes added since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        self.taken += self.out.len() as u64;
        std::mem::take(&mut self.out)
    }

    /// Returns the number of bytes waiting to be taken.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.out.len()
    }

    /// Returns the part's length so far, in bytes.
    #[must_use]
    pub fn written(&self) -> u64 {
        self.taken + self.out.len() as u64
    }
}

/// Serializes to CBOR, with field names.
pub fn cbor(value: &impl Serialize, out: &mut Vec<u8>) {
    ciborium::into_writer(value, out).expect("serialization to memory never fails");
}

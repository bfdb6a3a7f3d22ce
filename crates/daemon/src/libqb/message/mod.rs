//! Decodes the requests of corosync's client libraries, and encodes the responses and events for
//! them. There is one module for each service. The daemon decides what to answer; this module only
//! knows the layouts.
//!
//! A request has a header of 16 bytes: i32 id, pad 4, u32 length, pad 4. The header of responses
//! and events has 24 bytes, because a [`Code`] and pad 4 follow. In the modules' tables, `@N` is an
//! offset in bytes from the start of the message, and gaps are padding. Clients rely on the exact
//! lengths.

pub mod cfg;
pub mod cmap;
pub mod cpg;
pub mod quorum;
pub mod votequorum;

use bytes::{Buf, Bytes};
pub use ringwright_totem::wire::Malformed;
use ringwright_totem::wire::{Reader, Writer};
use ringwright_totem::{NodeId, RingId};

/// The length of a request's header in bytes.
const REQUEST_HEADER: usize = 16;
/// The length of the header of a response or an event, in bytes.
const HEADER: usize = 24;

/// The result of a request, as corosync's libraries return it (`cs_error_t`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// `CS_OK`: the request has succeeded.
    Ok = 1,
    /// `CS_ERR_LIBRARY`: an unexpected problem in the library or the daemon.
    Library = 2,
    /// `CS_ERR_TRY_AGAIN`: the request can't be served now, and the client should repeat it.
    TryAgain = 6,
    /// `CS_ERR_INVALID_PARAM`: an argument is invalid.
    InvalidParam = 7,
    /// `CS_ERR_BAD_HANDLE`: the handle in the request is unknown.
    BadHandle = 9,
    /// `CS_ERR_BUSY`: a conflicting operation is in progress.
    Busy = 10,
    /// `CS_ERR_ACCESS`: the client may not do this.
    Access = 11,
    /// `CS_ERR_NOT_EXIST`: the key, node or group doesn't exist.
    NotExist = 12,
    /// `CS_ERR_NAME_TOO_LONG`: a name in the request is too long.
    NameTooLong = 13,
    /// `CS_ERR_EXIST`: the thing to create exists already.
    Exist = 14,
    /// `CS_ERR_INTERRUPT`: the group has changed between the parts of a message, which is lost.
    Interrupt = 16,
    /// `CS_ERR_NAME_NOT_FOUND`: nothing has this name.
    NameNotFound = 17,
    /// `CS_ERR_NO_RESOURCES`: a limit has been reached.
    NoResources = 18,
    /// `CS_ERR_NOT_SUPPORTED`: the daemon doesn't implement the request.
    NotSupported = 19,
    /// `CS_ERR_FAILED_OPERATION`: the operation has failed.
    FailedOperation = 21,
    /// `CS_ERR_MESSAGE_ERROR`: a communication error.
    MessageError = 22,
    /// `CS_ERR_NO_SECTIONS`: an iteration has no more items.
    NoSections = 27,
}

impl<T> From<&Result<T, Self>> for Code {
    fn from(result: &Result<T, Self>) -> Self {
        result.as_ref().err().copied().unwrap_or(Self::Ok)
    }
}

/// An encoded response or event. Clones share the bytes, so a payload for many clients isn't
/// copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The header and the fixed fields.
    head: Bytes,
    /// The payload that follows `head`; empty for most messages.
    body: Bytes,
}

impl Message {
    /// Builds a message of `len` bytes, header included; `fill` may leave out zeros at the end.
    fn new(id: u32, code: Code, len: usize, fill: impl FnOnce(&mut Writer)) -> Self {
        Self::with_body(id, code, len, Bytes::new(), fill)
    }

    /// Like [`Message::new`], with a payload after the first `len` bytes.
    fn with_body(
        id: u32,
        code: Code,
        len: usize,
        body: Bytes,
        fill: impl FnOnce(&mut Writer),
    ) -> Self {
        let mut w = Writer::with_capacity(len);
        w.padded_u32(id).count(len + body.len()).zeros(4);
        w.padded_u32(code as u32);
        fill(&mut w);
        let rest = len.checked_sub(w.len());
        w.zeros(rest.expect("the contents fit the length"));
        Self {
            head: w.finish(),
            body,
        }
    }

    /// A response that consists of a code.
    fn code(id: u32, code: Code) -> Self {
        Self::new(id, code, HEADER, |_| {})
    }

    /// Returns the response to a malformed request.
    #[must_use]
    pub fn invalid() -> Self {
        Self::code(0, Code::InvalidParam)
    }

    /// Returns the length in bytes.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "every message has a header")]
    pub fn len(&self) -> usize {
        self.head.len() + self.body.len()
    }

    pub(crate) fn head(&self) -> &[u8] {
        &self.head
    }

    pub(crate) fn body(&self) -> &[u8] {
        &self.body
    }
}

/// Splits a request into its id and its body.
fn open(request: &Bytes) -> Result<(u32, Reader<'_>), Malformed> {
    let mut r = Reader::new(request);
    let id = r.padded_u32()?;
    r.skip(REQUEST_HEADER - 8)?;
    Ok((id, r))
}

/// Returns the error for an unknown request id.
fn unknown_request(id: u32) -> Malformed {
    Malformed::OutOfRange {
        field: "request id",
        value: id.into(),
        max: 0,
    }
}

/// Returns `len` bytes of a request at offset `at` without copying them.
fn data(request: &Bytes, at: usize, len: u64) -> Result<Bytes, Malformed> {
    let mut rest = request.clone();
    rest.advance(at.min(rest.len()));
    let need = usize::try_from(len).unwrap_or(usize::MAX);
    if rest.len() < need {
        let have = rest.len();
        return Err(Malformed::Truncated { need, have });
    }
    Ok(rest.slice(..need))
}

/// Writes a ring id with its padding, 16 bytes.
fn write_ring_id(w: &mut Writer, ring: RingId) -> &mut Writer {
    w.padded_u32(ring.rep.0).u64(ring.seq)
}

/// Writes the length of a list and its padding.
fn count(w: &mut Writer, list: &[NodeId]) {
    w.count(list.len()).zeros(4);
}

#[cfg(test)]
mod tests;

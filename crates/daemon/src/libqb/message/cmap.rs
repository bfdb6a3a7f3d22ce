//! The `cmap` service: the configuration map.
//!
//! | id | request | layout | response | layout |
//! |---|---|---|---|---|
//! | 0 | set | key @16, u64 length @280, u8 type @288, value @296 | 0 | |
//! | 1 | delete | key @16 | 1 | |
//! | 2 | get | key @16, u64 buffer length @280 | 2 | 40 + buffer length bytes: u64 length @24, u8 type @32, value @40 |
//! | 3 | adjust | key @16, i32 step @280 | 3 | |
//! | 4 | iterate | prefix @16 | 4 | u64 handle @24 |
//! | 5 | next | u64 handle @16 | 5 | 304 bytes: key @24, u64 length @288, u8 type @296 |
//! | 6 | end of iteration | u64 handle @16 | 6 | |
//! | 7 | track | key @16, i32 changes @280, u64 cookie @288 | 7 | u64 handle @24 |
//! | 8 | stop tracking | u64 handle @16 | 8 | u64 cookie @24 |
//! | 9 | select map | i32 map @16 | 10 | |
//!
//! Event 9: u64 cookie @24, key @32, i32 change @296, u8 new type @304, u8 old type @312, u64 new
//! length @320, u64 old length @328, new value @336, followed by the old one. Key: u16 length, pad
//! 6, 256 bytes.

use bytes::Bytes;
use ringwright_totem::cmap::Value;
use ringwright_totem::wire::{Malformed, Reader, Writer};

use super::{Code, Message, data, open, unknown_request};

/// The space for a key in a message, in bytes.
const KEY_MAX: usize = 256;

/// Kinds of changes, as bits.
pub mod change {
    /// The key was deleted.
    pub const DELETE: u32 = 1;
    /// The value changed.
    pub const MODIFY: u32 = 2;
    /// The key is new.
    pub const ADD: u32 = 4;
    /// Track all keys with this prefix.
    pub const PREFIX: u32 = 8;
}

/// A request to the `cmap` service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Sets a key; a value of the wrong length for its type is an error.
    Set(String, Result<Value, Code>),
    /// Deletes a key.
    Delete(String),
    /// Returns a key's value. The number is the length of the client's buffer in bytes; with 0,
    /// only the value's length and type are returned.
    Get(String, u64),
    /// Adds a step, which may be negative, to a key whose value is a number.
    Adjust(String, i32),
    /// Starts an iteration over the keys with a prefix.
    Iterate(String),
    /// Returns the next key of the iteration with this handle.
    Next(u64),
    /// Ends the iteration with this handle.
    EndIteration(u64),
    /// Reports changes of a key.
    Track {
        /// The key, or a prefix.
        key: String,
        /// Bits of [`change`].
        changes: u32,
        /// A value of the client's choice, which the daemon returns with each event.
        cookie: u64,
    },
    /// Ends the tracking that has this handle.
    Untrack(u64),
    /// Chooses the map for later requests: 0 for the configuration, 1 for statistics.
    Select(u32),
}

impl Request {
    /// Decodes a request.
    pub fn decode(request: &Bytes) -> Result<Self, Malformed> {
        let (id, mut r) = open(request)?;
        Ok(match id {
            0 => {
                let (key, len, kind) = (read_key(&mut r)?, r.u64()?, r.u8()?);
                Self::Set(key, read(kind, &data(request, 296, len)?))
            }
            1 => Self::Delete(read_key(&mut r)?),
            2 => Self::Get(read_key(&mut r)?, r.u64()?),
            3 => Self::Adjust(read_key(&mut r)?, r.i32()?),
            4 => Self::Iterate(read_key(&mut r)?),
            5 => Self::Next(r.u64()?),
            6 => Self::EndIteration(r.u64()?),
            7 => Self::Track {
                key: read_key(&mut r)?,
                changes: r.padded_u32()?,
                cookie: r.u64()?,
            },
            8 => Self::Untrack(r.u64()?),
            9 => Self::Select(r.u32()?),
            _ => return Err(unknown_request(id)),
        })
    }
}

/// Reads a key: its length, padding, and a field of [`KEY_MAX`] bytes.
fn read_key(r: &mut Reader<'_>) -> Result<String, Malformed> {
    let len = usize::from(r.u16()?);
    r.skip(6)?;
    let field = r.take(KEY_MAX)?;
    let bytes = field.get(..len).ok_or(Malformed::Truncated {
        need: len,
        have: KEY_MAX,
    })?;
    Ok(String::from_utf8_lossy(bytes).into_owned())
}

/// Writes a key in the layout that [`read_key`] reads.
fn put_key<'a>(w: &'a mut Writer, key: &str) -> &'a mut Writer {
    let bytes = &key.as_bytes()[..key.len().min(KEY_MAX)];
    w.short_count(bytes.len()).zeros(6).bytes(bytes);
    w.zeros(KEY_MAX - bytes.len())
}

/// Returns the number of a value's type.
fn type_number(value: &Value) -> u8 {
    match value {
        Value::I8(_) => 1,
        Value::U8(_) => 2,
        Value::I16(_) => 3,
        Value::U16(_) => 4,
        Value::I32(_) => 5,
        Value::U32(_) => 6,
        Value::I64(_) => 7,
        Value::U64(_) => 8,
        Value::F32(_) => 9,
        Value::F64(_) => 10,
        Value::Str(_) => 11,
        Value::Binary(_) => 12,
    }
}

/// Returns a value's bytes. Text ends with a zero.
fn bytes(value: &Value) -> Vec<u8> {
    match value {
        Value::I8(n) => n.to_le_bytes().into(),
        Value::U8(n) => n.to_le_bytes().into(),
        Value::I16(n) => n.to_le_bytes().into(),
        Value::U16(n) => n.to_le_bytes().into(),
        Value::I32(n) => n.to_le_bytes().into(),
        Value::U32(n) | Value::F32(n) => n.to_le_bytes().into(),
        Value::I64(n) => n.to_le_bytes().into(),
        Value::U64(n) | Value::F64(n) => n.to_le_bytes().into(),
        Value::Str(text) => [text.as_bytes(), &[0]].concat(),
        Value::Binary(bytes) => bytes.clone(),
    }
}

/// Decodes a value. Text ends at its first zero.
fn read(kind: u8, bytes: &[u8]) -> Result<Value, Code> {
    /// Longest value in bytes.
    const VALUE_MAX: usize = 16384;
    fn number<const N: usize>(bytes: &[u8]) -> Result<[u8; N], Code> {
        bytes.try_into().map_err(|_| Code::InvalidParam)
    }
    if bytes.len() > VALUE_MAX {
        return Err(Code::InvalidParam);
    }
    Ok(match kind {
        1 => Value::I8(i8::from_le_bytes(number(bytes)?)),
        2 => Value::U8(u8::from_le_bytes(number(bytes)?)),
        3 => Value::I16(i16::from_le_bytes(number(bytes)?)),
        4 => Value::U16(u16::from_le_bytes(number(bytes)?)),
        5 => Value::I32(i32::from_le_bytes(number(bytes)?)),
        6 => Value::U32(u32::from_le_bytes(number(bytes)?)),
        7 => Value::I64(i64::from_le_bytes(number(bytes)?)),
        8 => Value::U64(u64::from_le_bytes(number(bytes)?)),
        9 => Value::F32(u32::from_le_bytes(number(bytes)?)),
        10 => Value::F64(u64::from_le_bytes(number(bytes)?)),
        11 => {
            let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
            let text = str::from_utf8(text).map_err(|_| Code::InvalidParam)?;
            Value::Str(text.into())
        }
        12 => Value::Binary(bytes.into()),
        _ => return Err(Code::InvalidParam),
    })
}

/// The responses that consist only of a [`Code`]. The numbers are their message ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// To [`Request::Set`].
    Set = 0,
    /// To [`Request::Delete`].
    Delete = 1,
    /// To [`Request::Adjust`].
    Adjust = 3,
    /// To [`Request::EndIteration`].
    EndIteration = 6,
    /// To [`Request::Select`].
    Select = 10,
}

/// Returns the response to one of the requests in [`Done`].
#[must_use]
pub fn done(what: Done, code: Code) -> Message {
    Message::code(what as u32, code)
}

/// Returns the response to [`Request::Get`], for a client whose buffer has `buffer_len` bytes.
#[must_use]
pub fn got(value: Option<&Value>, buffer_len: u64) -> Message {
    let Some(value) = value else {
        return Message::new(2, Code::NotExist, 40, |_| {});
    };
    let bytes = bytes(value);
    let buffer_len = usize::try_from(buffer_len).unwrap_or(usize::MAX);
    // A buffer length of 0 asks only for the value's length and type.
    if buffer_len == 0 {
        return Message::new(2, Code::Ok, 40, |w| {
            w.u64(bytes.len() as u64).u8(type_number(value));
        });
    }
    // The value must fit into the client's buffer. The response is as long as that buffer, so the
    // buffer must fit into a message.
    if buffer_len < bytes.len() || buffer_len > crate::libqb::MESSAGE_MAX - 40 {
        return Message::new(2, Code::InvalidParam, 40, |_| {});
    }
    Message::new(2, Code::Ok, 40 + buffer_len, |w| {
        w.u64(bytes.len() as u64).u8(type_number(value)).zeros(7);
        w.bytes(&bytes);
    })
}

/// Returns the response to [`Request::Iterate`].
#[must_use]
pub fn iterating(handle: u64) -> Message {
    Message::new(4, Code::Ok, 32, |w| {
        w.u64(handle);
    })
}

/// Returns the response to [`Request::Next`].
#[must_use]
pub fn next(found: Result<(&str, &Value), Code>) -> Message {
    Message::new(5, Code::from(&found), 304, |w| {
        if let Ok((key, value)) = found {
            put_key(w, key).u64(bytes(value).len() as u64);
            w.u8(type_number(value));
        }
    })
}

/// Returns the response to [`Request::Track`], with a handle.
#[must_use]
pub fn tracking(handle: Result<u64, Code>) -> Message {
    Message::new(7, Code::from(&handle), 32, |w| {
        w.u64(handle.unwrap_or(0));
    })
}

/// Returns the response to [`Request::Untrack`], with the cookie.
#[must_use]
pub fn untracked(cookie: Result<u64, Code>) -> Message {
    Message::new(8, Code::from(&cookie), 32, |w| {
        w.u64(cookie.unwrap_or(0));
    })
}

/// Returns the event for a changed key.
#[must_use]
pub fn changed(cookie: u64, key: &str, old: Option<&Value>, new: Option<&Value>) -> Message {
    let what = match (old, new) {
        (None, _) => change::ADD,
        (_, None) => change::DELETE,
        _ => change::MODIFY,
    };
    let parts = [new, old].map(|value| value.map(|value| (type_number(value), bytes(value))));
    let [new, old] = parts.map(Option::unwrap_or_default);
    Message::new(9, Code::Ok, 336 + new.1.len() + old.1.len(), |w| {
        put_key(w.u64(cookie), key).padded_u32(what);
        w.u8(new.0).zeros(7).u8(old.0).zeros(7);
        w.u64(new.1.len() as u64).u64(old.1.len() as u64);
        w.bytes(&new.1).bytes(&old.1);
    })
}

//! Encodes and decodes a program's commands and states with postcard.
//!
//! States are written and read as streams, so that a large state never has to be in memory a second
//! time as bytes.

use std::cell::OnceCell;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};

use postcard::{Error, de_flavors, ser_flavors};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::snapshots::BUFFER;

/// Encodes a value. Returns `None` unless the result can also be decoded, which some of serde's
/// attributes prevent.
pub(super) fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Option<Vec<u8>> {
    let bytes = postcard::to_extend(value, Vec::with_capacity(120)).ok()?;
    matches!(postcard::take_from_bytes::<T>(&bytes), Ok((_, []))).then_some(bytes)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// A postcard output that writes to `W`. It saves the I/O error in its second field, because
/// postcard's own error type can't carry one.
struct Sink<'a, W>(W, &'a mut Option<io::Error>);

impl<W: Write> ser_flavors::Flavor for Sink<'_, W> {
    type Output = W;

    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        self.0.write_all(bytes).map_err(|error| {
            *self.1 = Some(error);
            Error::SerializeBufferFull
        })
    }

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.try_extend(&[byte])
    }

    fn finalize(self) -> postcard::Result<W> {
        Ok(self.0)
    }
}

/// Encodes a value to a stream.
pub(super) fn write(value: &impl Serialize, to: &mut dyn Write) -> io::Result<()> {
    let mut failure = None;
    let sink = Sink(BufWriter::with_capacity(BUFFER, to), &mut failure);
    match postcard::serialize_with_flavor(value, sink) {
        Ok(mut writer) => writer.flush(),
        Err(error) => Err(failure.unwrap_or_else(|| invalid(error.to_string()))),
    }
}

/// A postcard input that reads from a stream.
struct Source<'de> {
    reader: BufReader<&'de mut dyn Read>,
    /// Holds the last string or byte array that was read.
    scratch: Vec<u8>,
    /// Holds the rest of the stream, once a type has asked to borrow from its input, which needs
    /// the input in memory.
    whole: &'de OnceCell<Vec<u8>>,
    /// The unread part of `whole`; `None` while the stream is read directly.
    rest: Option<&'de [u8]>,
}

impl<'de> de_flavors::Flavor<'de> for Source<'de> {
    type Remainder = bool;
    type Source = ();

    fn pop(&mut self) -> postcard::Result<u8> {
        let mut byte = [0];
        match &mut self.rest {
            Some(rest) => rest.read_exact(&mut byte),
            None => self.reader.read_exact(&mut byte),
        }
        .map_err(|_| Error::DeserializeUnexpectedEnd)?;
        Ok(byte[0])
    }

    fn try_take_n(&mut self, count: usize) -> postcard::Result<&'de [u8]> {
        if self.rest.is_none() {
            let mut whole = Vec::new();
            self.reader
                .read_to_end(&mut whole)
                .map_err(|_| Error::DeserializeUnexpectedEnd)?;
            self.rest = Some(self.whole.get_or_init(|| whole));
        }
        let taken = self.rest.as_mut().and_then(|rest| rest.split_off(..count));
        taken.ok_or(Error::DeserializeUnexpectedEnd)
    }

    fn try_take_n_temp<'a>(&'a mut self, count: usize) -> postcard::Result<&'a [u8]>
    where
        'de: 'a,
    {
        if self.rest.is_some() {
            return self.try_take_n(count);
        }
        self.scratch.clear();
        if let Some(buffered) = self.reader.buffer().get(..count) {
            self.scratch.extend_from_slice(buffered);
            self.reader.consume(count);
            return Ok(&self.scratch);
        }
        // If the data has another type than expected, `count` may be any number. So no memory is
        // reserved in advance.
        match (&mut self.reader)
            .take(count as u64)
            .read_to_end(&mut self.scratch)
        {
            Ok(len) if len == count => Ok(&self.scratch),
            _ => Err(Error::DeserializeUnexpectedEnd),
        }
    }

    /// Returns true if bytes are left.
    fn finalize(mut self) -> postcard::Result<bool> {
        Ok(self.pop().is_ok())
    }
}

/// Decodes a value from a stream, which must have no bytes left afterwards.
pub(super) fn read<T: DeserializeOwned>(from: &mut dyn Read) -> io::Result<T> {
    let whole = OnceCell::new();
    let mut decoder = postcard::Deserializer::from_flavor(Source {
        reader: BufReader::with_capacity(BUFFER, from as &mut dyn Read),
        scratch: Vec::new(),
        whole: &whole,
        rest: None,
    });
    match (T::deserialize(&mut decoder), decoder.finalize()) {
        (Ok(value), Ok(false)) => Ok(value),
        _ => Err(invalid(
            "the state has another type than the stored one: see `StateMachine::VERSION`",
        )),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    /// Reads its text by borrowing, as `Url` and `Uuid` do.
    #[derive(Debug, PartialEq, Serialize)]
    struct Borrowing(String);

    impl<'de> serde::Deserialize<'de> for Borrowing {
        fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            <&str>::deserialize(from).map(|text| Self(text.into()))
        }
    }

    #[test]
    fn a_stream_is_decoded_only_as_its_own_type() {
        let value = (
            "x".repeat(3 * BUFFER),
            Borrowing("y".into()),
            Bytes::from_static(b"z"),
            7_u64,
        );
        let mut bytes = Vec::new();
        write(&value, &mut bytes).unwrap();
        assert!(read::<(String, Borrowing, Bytes, u64)>(&mut &bytes[..]).unwrap() == value);
        assert!(read::<(String, String, Bytes)>(&mut &bytes[..]).is_err());
        assert!(read::<(String, String, Bytes, u64, Option<u8>)>(&mut &bytes[..]).is_err());
    }
}

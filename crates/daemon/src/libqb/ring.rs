//! A ring buffer of messages in shared memory, in libqb's format. One process writes it and another
//! reads it. It has nothing to do with the ring of cluster nodes. `client` uses three of them for
//! each connection.
//!
//! Each buffer consists of two files. In the layouts, `@N` is an offset in bytes.
//!
//! `NAME-header`, 8252 bytes: u32 write position, u32 read position, u32 size, all in words of 4
//! bytes; paths of both files @12 and @4108, 4096 bytes each; i32 number of users @8204; a
//! semaphore @8208 that counts messages; i32 flow control @8240.
//!
//! `NAME-data`: messages, each as u32 length, u32 magic, data, padded to whole words. They wrap at
//! the end.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt, fchown};
use std::path::Path;

use bytes::{Buf, Bytes, BytesMut};
use nix::fcntl::posix_fallocate;

use crate::libqb::atomic::{MappedHeader, NEW_SEMAPHORE};
use crate::libqb::{MESSAGE_MAX, Message};

/// The length of the header file in bytes. The constants that end in `_AT` are offsets in that
/// file.
const HEADER_LEN: usize = 8252;
const WRITE_AT: usize = 0;
const READ_AT: usize = 4;
const SIZE_AT: usize = 8;
const HEADER_PATH_AT: usize = 12;
const DATA_PATH_AT: usize = 4108;
const PATH_MAX: usize = 4096;
const USERS_AT: usize = 8204;
const SEMAPHORE_AT: usize = 8208;

/// The unit of positions in the ring buffer, in bytes.
const WORD: usize = 4;
/// Length of the header before each message: its length and the magic number.
const CHUNK_HEADER: usize = 8;
/// The magic number of a complete message.
const CHUNK_MAGIC: u32 = 0xA1A1_A1A1;

/// The assumed length of a request, in bytes. One read fetches this much for each announced
/// request.
const READ_EACH: usize = 512;
/// The most bytes that one such read fetches.
const READ_MAX: usize = 16 << 10;
/// Messages of up to this many bytes are collected in a buffer and written together. Longer
/// messages are written without that copy.
const COPY_MAX: usize = 4 << 10;

/// Size of the data file: the longest message and its header, rounded up to whole pages.
pub(crate) const SIZE: usize = (MESSAGE_MAX + 13).next_multiple_of(4096);
/// The size of the data file in words.
const WORDS: usize = SIZE / WORD;

/// The owner of the files: the client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner {
    /// The client's effective user id.
    pub(crate) uid: u32,
    /// The client's effective group id.
    pub(crate) gid: u32,
}

/// The files of a ring.
#[derive(Debug)]
struct Files {
    /// `NAME-header`, with the positions and the semaphore.
    header: MappedHeader,
    /// `NAME-data`, with the messages.
    data: File,
}

/// Creates a file of `len` zeros that the client owns. All pages are allocated now, because the
/// client would be killed by SIGBUS if it touched a page that can't be allocated.
pub(crate) fn create(path: &Path, len: usize, owner: Owner) -> io::Result<File> {
    let mut options = OpenOptions::new();
    let file = options
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    posix_fallocate(&file, 0, len.try_into().unwrap_or(i64::MAX))?;
    fchown(&file, Some(owner.uid), Some(owner.gid))?;
    Ok(file)
}

impl Files {
    /// Creates `PATH-header` and `PATH-data`.
    fn create(path: &Path, owner: Owner) -> io::Result<Self> {
        let paths = ["-header", "-data"].map(|suffix| {
            let mut path = path.as_os_str().to_owned();
            path.push(suffix);
            path
        });
        let header = create(Path::new(&paths[0]), HEADER_LEN, owner)?;
        let data = create(Path::new(&paths[1]), SIZE, owner)?;
        let mut bytes = vec![0; HEADER_LEN];
        let mut put = |at: usize, what: &[u8]| bytes[at..at + what.len()].copy_from_slice(what);
        put(SIZE_AT, &to_word(WORDS).to_le_bytes());
        for (at, path) in [HEADER_PATH_AT, DATA_PATH_AT].into_iter().zip(&paths) {
            let path = path.as_encoded_bytes();
            if path.len() >= PATH_MAX {
                return Err(io::ErrorKind::InvalidFilename.into());
            }
            put(at, path);
        }
        put(USERS_AT, &1_i32.to_le_bytes());
        put(SEMAPHORE_AT, &NEW_SEMAPHORE);
        header.write_all_at(&bytes, 0)?;
        let header = MappedHeader::new(header)?;
        Ok(Self { header, data })
    }

    /// Returns the client's read position, or `None` if the position changes too quickly to be
    /// read.
    fn read_position(&self) -> io::Result<Option<usize>> {
        let position = self.header.load(READ_AT)?.map(|it| it as usize);
        if position >= Some(WORDS) {
            return Err(corruption_error("position outside the ring"));
        }
        Ok(position)
    }

    /// Tells the client that the server has closed the connection.
    fn close(&self) {
        // The client may have truncated the file, or may be gone.
        let _ = self.header.file.write_all_at(&[0; 4], USERS_AT as u64);
    }
}

/// Converts a length or a position to the 32 bits that the files store.
fn to_word(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Returns the error for a client that has corrupted the ring buffer.
fn corruption_error(why: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// Number of words that a message takes, header included.
fn word_count(len: usize) -> usize {
    (CHUNK_HEADER + len).div_ceil(WORD)
}

/// The reading end of a ring.
#[derive(Debug)]
pub(crate) struct Reader {
    /// The ring buffer's two files.
    files: Files,
    /// The position of the next message to read, in words.
    next: usize,
}

impl Reader {
    pub(crate) fn create(path: &Path, owner: Owner) -> io::Result<Self> {
        let files = Files::create(path, owner)?;
        Ok(Self { files, next: 0 })
    }

    /// Appends the next `count` messages, which the client has announced, to `messages`.
    pub(crate) fn take(&mut self, count: usize, messages: &mut Vec<Bytes>) -> io::Result<()> {
        let (mut left, start) = (count, self.next);
        while left > 0 {
            let mut read = self.read((left * READ_EACH).min(READ_MAX))?;
            let left_before_read = left;
            while left > 0 && read.len() >= CHUNK_HEADER {
                let (len, magic) = (read.get_u32_le(), read.get_u32_le());
                let len = usize::try_from(len).unwrap_or(usize::MAX);
                if magic != CHUNK_MAGIC || len > MESSAGE_MAX {
                    return Err(corruption_error("an announced message is missing"));
                }
                if read.len() >= len {
                    messages.push(read.slice(..len));
                } else if left_before_read == left {
                    // The first message of this read is longer than the read, so fetch it whole.
                    messages.push(self.read(CHUNK_HEADER + len)?.slice(CHUNK_HEADER..));
                } else {
                    // The message is incomplete: read it again from its start.
                    break;
                }
                self.next = (self.next + word_count(len)) % WORDS;
                left -= 1;
                read.advance((word_count(len) * WORD - CHUNK_HEADER).min(read.len()));
            }
        }
        self.files.header.take(SEMAPHORE_AT, count)?;
        self.files.header.advance(READ_AT, start, self.next)
    }

    /// Reads `len` bytes, starting at the next message.
    fn read(&self, len: usize) -> io::Result<Bytes> {
        let start = self.next * WORD;
        let mut bytes = BytesMut::zeroed(len);
        let (first, rest) = bytes.split_at_mut(len.min(SIZE - start));
        self.files.data.read_exact_at(first, start as u64)?;
        self.files.data.read_exact_at(rest, 0)?;
        Ok(bytes.freeze())
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.files.close();
    }
}

/// The writing end of a ring.
#[derive(Debug)]
pub(crate) struct Writer {
    /// The ring buffer's two files.
    files: Files,
    /// The position at which the next message is written, in words.
    next: usize,
    /// The client's read position when it was last fetched, in words.
    read: usize,
    /// Bytes that are waiting to be written together: short messages, and the header of a long one.
    small: Vec<u8>,
}

impl Writer {
    pub(crate) fn create(path: &Path, owner: Owner) -> io::Result<Self> {
        Ok(Self {
            files: Files::create(path, owner)?,
            next: 0,
            read: 0,
            small: Vec::new(),
        })
    }

    /// Writes as many of the messages as fit, and returns their number.
    pub(crate) fn put<'a>(
        &mut self,
        messages: impl IntoIterator<Item = &'a Message>,
    ) -> io::Result<usize> {
        let (mut count, mut end) = (0, self.next);
        for message in messages {
            if !self.has_capacity(end, message.len())? {
                break;
            }
            end = self.write(end, message)?;
            count += 1;
        }
        self.write_small(end)?;
        // The position moves only after the data is written, so the client never sees half a
        // message.
        if count > 0 {
            self.files.header.advance(WRITE_AT, self.next, end)?;
            self.next = end;
            self.files.header.post(SEMAPHORE_AT, count)?;
        }
        Ok(count)
    }

    /// Returns true if a message fits after `end`. The ring is never completely full: equal
    /// positions mean that it is empty.
    fn has_capacity(&mut self, end: usize, len: usize) -> io::Result<bool> {
        let fits = |read: usize| {
            let used = (end + WORDS - read) % WORDS;
            (WORDS - 1 - used) * WORD >= len + CHUNK_HEADER + WORD
        };
        // Fetching the client's position takes system calls, so the old one is used for as long as
        // it leaves enough space.
        if !fits(self.read) {
            self.read = self.files.read_position()?.unwrap_or(self.read);
        }
        Ok(fits(self.read))
    }

    /// Writes a message at `end`, or buffers a small one for [`Writer::write_small`]; returns the
    /// position after it.
    fn write(&mut self, end: usize, message: &Message) -> io::Result<usize> {
        let len = message.len();
        let after = (end + word_count(len)) % WORDS;
        let head = [to_word(len), CHUNK_MAGIC];
        self.small
            .extend(head.into_iter().flat_map(u32::to_le_bytes));
        self.small.extend_from_slice(message.head());
        if len <= COPY_MAX {
            self.small.extend_from_slice(message.body());
            let padding = word_count(len) * WORD - CHUNK_HEADER - len;
            self.small.extend(std::iter::repeat_n(0, padding));
            return Ok(after);
        }
        let body = (end * WORD + CHUNK_HEADER + message.head().len()) % SIZE;
        self.write_until(body)?;
        self.write_at(body, message.body())?;
        Ok(after)
    }

    /// Writes the buffered messages so that they end at position `end`, in words.
    fn write_small(&mut self, end: usize) -> io::Result<()> {
        self.write_until(end * WORD)
    }

    /// Writes the buffered messages so that they end at offset `end`.
    fn write_until(&mut self, end: usize) -> io::Result<()> {
        let start = (end + SIZE - self.small.len()) % SIZE;
        let written = self.write_at(start, &self.small);
        self.small.clear();
        written
    }

    /// Writes `bytes` at byte offset `start` of the data file, wrapping around at its end.
    fn write_at(&self, start: usize, bytes: &[u8]) -> io::Result<()> {
        let (first, rest) = bytes.split_at(bytes.len().min(SIZE - start));
        self.files.data.write_all_at(first, start as u64)?;
        self.files.data.write_all_at(rest, 0)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.files.close();
    }
}

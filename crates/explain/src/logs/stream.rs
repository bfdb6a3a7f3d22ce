//! Reads a log of any length in constant memory.
//!
//! Parsing every line of a large journal would be slow, so the bytes are first searched for words
//! that concern a cluster. Only the lines with such a word go to the [`Reader`].

use std::io::{self, Read};
use std::sync::{LazyLock, mpsc};
use std::thread;

use memchr::{memchr, memchr_iter, memrchr};
use regex::bytes::Regex;

use super::input::Reader;
use super::line::Line;
use super::paste;

/// The number of bytes that are searched at a time, small enough for the processor's cache. A
/// longer line is split.
const CHUNK: usize = 256 << 10;

/// The maximum number of bytes of a line that are parsed.
const LINE_MAX: usize = 8 << 10;

/// The maximum number of batches that wait for the parser.
const BATCHES_MAX: usize = 16;

/// Lines, each with its number.
type Batch = Vec<(usize, String)>;

/// Matches every journal line that can be an event or an entry of the dictionary. A new pattern
/// there may need a new word here.
static WORDS: LazyLock<Regex> = LazyLock::new(|| {
    let words = "corosync|Corosync|ringwright|pacemaker|crmd|stonith|pengine|pmxcfs|pve-cluster|pve-ha|watchdog|sbd\\[|dlm_|kernel|Network|network|firewall|\
                 nftables|fsfreeze|ackup|UPID|chronyd|ifreload|TOTEM|KNET|QUORUM|VOTEQ|MAIN  ";
    Regex::new(words).expect("a valid expression")
});

/// Gives the reader the lines of `all` that may matter. `head` is a copy of its beginning, from
/// which the format is detected.
pub(super) fn read(mut reader: Reader<'_>, head: &[u8], all: impl Read) -> io::Result<()> {
    // Parsing the selected lines takes about as long as finding them, so it runs on a second
    // thread.
    thread::scope(|scope| {
        let (sender, receiver) = mpsc::sync_channel::<Batch>(BATCHES_MAX);
        scope.spawn(move || {
            for (number, line) in receiver.iter().flatten() {
                reader.read(number, &paste::unquoted(line.trim_end()));
            }
            reader.finish();
        });
        select_lines(head, all, &sender)
    })
}

/// Sends the lines of `all` that may matter, in a batch for each chunk.
fn select_lines(
    head: &[u8],
    mut all: impl Read,
    sender: &mpsc::SyncSender<Batch>,
) -> io::Result<()> {
    // In ringwright's own log file, the lines don't name the program and may have none of the
    // words, so all are read.
    let head = String::from_utf8_lossy(head);
    let is_own = head
        .lines()
        .take(50)
        .any(|line| line.contains(" of /") && Line::parse(line).program == "ringwrightd")
        || head
            .lines()
            .take(50)
            .all(|line| Line::parse(line).program == "ringwrightd");
    let (mut buffer, mut filled, mut number) = (vec![0; CHUNK], 0, 1);
    loop {
        let len = all.read(&mut buffer[filled..])?;
        filled += len;
        let whole = match memrchr(b'\n', &buffer[..filled]) {
            Some(last) if len > 0 => last + 1,
            None if len > 0 && filled < CHUNK => continue,
            _ => filled,
        };
        let (mut rest, mut batch) = (&buffer[..whole], Batch::new());
        while let Some(at) = if is_own {
            rest.first().map(|_| 0)
        } else {
            WORDS.find(rest).map(|it| it.start())
        } {
            let start = memrchr(b'\n', &rest[..at]).map_or(0, |it| it + 1);
            let end = memchr(b'\n', &rest[at..]).map_or(rest.len(), |it| at + it + 1);
            number += memchr_iter(b'\n', &rest[..start]).count();
            let line = String::from_utf8_lossy(&rest[start..end.min(start + LINE_MAX)]);
            batch.push((number, line.into_owned()));
            number += usize::from(rest[end - 1] == b'\n');
            rest = &rest[end..];
        }
        number += memchr_iter(b'\n', rest).count();
        buffer.copy_within(whole..filled, 0);
        filled -= whole;
        // Sending only fails if the parser has panicked, and the end of its scope passes that on.
        if sender.send(batch).is_err() || len == 0 {
            return Ok(());
        }
    }
}

/// Recognises UTF-16, as PowerShell writes it: by its mark, or by every other byte being zero.
pub(super) fn is_utf16(head: &[u8]) -> bool {
    let zeros = |from| {
        head.len() >= 16
            && head[..16]
                .iter()
                .enumerate()
                .all(|(at, byte)| (*byte == 0) == (at % 2 == from))
    };
    matches!(head, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) || zeros(0) || zeros(1)
}

/// A reader that converts UTF-16 to UTF-8. Surrogate pairs are replaced, because no known message
/// has them.
pub(super) struct Utf16<R> {
    /// The source of UTF-16.
    inner: R,
    /// The byte order of the source.
    is_big_endian: bool,
    /// The text that has been converted, and how much of it has been read.
    converted: io::Cursor<String>,
}

impl<R> Utf16<R> {
    pub(super) fn new(inner: R, is_big_endian: bool) -> Self {
        Self {
            inner,
            is_big_endian,
            converted: io::Cursor::default(),
        }
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.converted.position() == self.converted.get_ref().len() as u64 {
            let mut bytes = Vec::new();
            self.inner
                .by_ref()
                .take(CHUNK as u64)
                .read_to_end(&mut bytes)?;
            let order = if self.is_big_endian {
                u16::from_be_bytes
            } else {
                u16::from_le_bytes
            };
            let units = bytes.as_chunks().0.iter().map(|pair| order(*pair));
            let letters = units
                .map(|unit| char::from_u32(unit.into()).unwrap_or(char::REPLACEMENT_CHARACTER));
            self.converted = io::Cursor::new(letters.filter(|it| *it != '\u{feff}').collect());
        }
        self.converted.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_lines_pass_but_one_that_only_needs_explaining() {
        let examples = crate::logs::known::KnownMessage::all().map(|it| it.example);
        let lost = examples.filter(|line| !WORDS.is_match(line.as_bytes()));
        assert_eq!(
            lost.collect::<Vec<_>>(),
            ["pvestatd[1760]: ipcc_send_rec[1] failed: Connection refused"]
        );
    }
}

//! Atomic operations on the header of a shared-memory ring buffer: its read and write positions,
//! and its semaphore.
//!
//! The client maps the same file, and may change or truncate it at any time. An access to a
//! truncated mapping would kill this process, so the kernel performs each operation for us, through
//! `futex(2)`, and returns an error if the page is gone.
//!
//! `pread` and `pwrite` alone are not enough, because the kernel may copy a word byte by byte. A
//! position that is half old and half new can lie ahead of the true position, and the writer would
//! then overwrite messages that have not been read.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use memmap2::{MmapOptions, MmapRaw};

/// The bytes of a new, process-shared `sem_t` of glibc on a 64-bit machine: u32 value (0), u32
/// waiters, i32 0x80, and zeros.
pub(crate) const NEW_SEMAPHORE: [u8; 32] = {
    let mut bytes = [0; 32];
    bytes[8] = 0x80;
    bytes
};

/// The largest operand of `FUTEX_WAKE_OP`, which has twelve bits with a sign.
const OPERAND_MAX: usize = 2047;

/// How often [`MappedHeader::load`] reads a word that keeps changing, before it gives up.
const LOAD_ATTEMPTS: usize = 16;

/// A header file whose aligned 32-bit words can be read and changed atomically. All offsets are in
/// bytes.
#[derive(Debug)]
pub(crate) struct MappedHeader {
    /// The file, for access that need not be atomic.
    pub(crate) file: File,
    /// The file's mapping. Only the kernel accesses it.
    map: MmapRaw,
}

impl MappedHeader {
    /// Maps the whole file.
    pub(crate) fn new(file: File) -> io::Result<Self> {
        let map = MmapOptions::new().map_raw(&file)?;
        Ok(Self { file, map })
    }

    /// Returns a value that the word really had during this call, or `None` if the client changes
    /// the word too quickly to tell.
    pub(crate) fn load(&self, at: usize) -> io::Result<Option<u32>> {
        for _ in 0..LOAD_ATTEMPTS {
            let mut bytes = [0; 4];
            self.file.read_exact_at(&mut bytes, at as u64)?;
            // The kernel answers `WouldBlock` if the word differs from the value that was read,
            // which may then be torn. Read it again.
            match self.futex(at, libc::FUTEX_CMP_REQUEUE, 0, i32::from_le_bytes(bytes)) {
                Ok(()) => return Ok(Some(u32::from_le_bytes(bytes))),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Moves a position that only this process writes from `old` to `new`. The client may see
    /// values in between, in the order of the ring buffer. These are harmless: they understate how
    /// much has been read or written.
    pub(crate) fn advance(&self, at: usize, mut old: usize, new: usize) -> io::Result<()> {
        if new < old {
            // The position has wrapped around the end of the ring buffer.
            self.modify(at, libc::FUTEX_OP_SET, 0, 0)?;
            old = 0;
        }
        let mut distance = new - old;
        while distance > OPERAND_MAX {
            // A larger operand must be a power of two.
            let exponent = distance.ilog2();
            let add_power = libc::FUTEX_OP_ADD | libc::FUTEX_OP_OPARG_SHIFT;
            self.modify(at, add_power, exponent.cast_signed(), 0)?;
            distance -= 1 << exponent;
        }
        self.modify(at, libc::FUTEX_OP_ADD, operand(distance), 0)
    }

    /// Adds `count` to the semaphore at `at` and wakes as many waiters, like `count` calls of
    /// `sem_post`.
    pub(crate) fn post(&self, at: usize, mut count: usize) -> io::Result<()> {
        while count > 0 {
            let step = count.min(OPERAND_MAX);
            self.modify(at, libc::FUTEX_OP_ADD, operand(step), step)?;
            count -= step;
        }
        Ok(())
    }

    /// Subtracts `count` from the semaphore at `at`, like `count` successful calls of
    /// `sem_trywait`.
    pub(crate) fn take(&self, at: usize, mut count: usize) -> io::Result<()> {
        while count > 0 {
            let step = count.min(OPERAND_MAX);
            self.modify(at, libc::FUTEX_OP_ADD, -operand(step), 0)?;
            count -= step;
        }
        Ok(())
    }

    /// Applies a `FUTEX_OP_*` operation to a word, and wakes up to `wake` threads that wait on the
    /// word.
    fn modify(&self, at: usize, operation: i32, operand: i32, wake: usize) -> io::Result<()> {
        // The encoding also has room for a comparison. It doesn't matter here, since it would wake
        // 0 further waiters.
        let encoded = (operation << 28) | ((operand & 0xfff) << 12);
        self.futex(at, libc::FUTEX_WAKE_OP, wake, encoded)
    }

    /// Calls `futex(2)` with the word at `at` as both of its addresses.
    fn futex(&self, at: usize, command: i32, wake: usize, last_argument: i32) -> io::Result<()> {
        assert!(
            at + 4 <= self.map.len(),
            "offset {at} is outside the header"
        );
        let word = self.map.as_mut_ptr().wrapping_add(at);
        #[expect(unsafe_code, reason = "std has no futex operations")]
        // SAFETY: the kernel checks the address, which lies in the mapping, and returns an error
        // for a missing page. Nothing in this process refers to the memory.
        let result = unsafe {
            libc::syscall(
                libc::SYS_futex,
                word,
                command,
                wake,
                0_usize,
                word,
                last_argument,
            )
        };
        if result < 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(())
    }
}

/// Converts a number to the type of a futex operand.
fn operand(number: usize) -> i32 {
    i32::try_from(number).expect("at most OPERAND_MAX")
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    fn header() -> MappedHeader {
        let file = tempfile::tempfile().unwrap();
        file.set_len(8).unwrap();
        MappedHeader::new(file).unwrap()
    }

    #[test]
    fn a_position_advances_by_any_distance_and_wraps() {
        let (header, mut old) = (header(), 0);
        for new in [1, 2048, 4096, 262_143, 200_001, 200_001, 0, 7] {
            header.advance(4, old, new).unwrap();
            assert_eq!(header.load(4).unwrap(), u32::try_from(new).ok());
            old = new;
        }
    }

    /// On Linux 7.3 (x86-64), a plain `pread` returned 0x000 or 0x1ff in some of these reads.
    #[test]
    fn a_word_that_changes_is_never_read_as_a_mixture_of_two_values() {
        let (header, is_done) = (header(), AtomicBool::new(false));
        header.advance(0, 0, 0xff).unwrap();
        let mixture = std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    header.post(0, 1).unwrap();
                    header.take(0, 1).unwrap();
                }
            });
            let mut values = (0..200_000).filter_map(|_| header.load(0).ok().flatten());
            let mixture = values.find(|value| ![0xff, 0x100].contains(value));
            is_done.store(true, Ordering::Relaxed);
            mixture
        });
        assert_eq!(mixture, None);
    }
}

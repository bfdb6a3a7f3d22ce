//! Makes the system's random numbers follow from the seed, on the thread of a run.
//!
//! `std` takes each thread's hash keys from `getrandom`, and links to that function weakly so that
//! a program can replace it. The crates `rand` (from 0.9) and `uuid` use the same function. The
//! idea is from the crate mad-turmoil.

use std::cell::RefCell;

use ringwright_faults::Rng;

/// True if the function is replaced in this build.
pub(crate) const IS_SEEDED: bool = cfg!(all(target_os = "linux", feature = "seeded-getrandom"));

thread_local! {
    /// The source of this thread's random numbers; `None` for the kernel.
    static SOURCE: RefCell<Option<Rng>> = const { RefCell::new(None) };
}

/// Seeds the current thread, which must not have created a `HashMap` yet.
pub(crate) fn seed_thread(seed: u64) {
    SOURCE.set(Some(Rng::new(!seed)));
}

/// Replaces `getrandom(2)`. All threads but the threads of runs still get the kernel's numbers.
///
/// # Safety
/// `buffer` must be valid for writes of `len` bytes.
#[cfg(all(target_os = "linux", feature = "seeded-getrandom"))]
#[expect(unsafe_code, reason = "std has no other way to fix its hash keys")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, flags: libc::c_uint) -> isize {
    SOURCE.with_borrow_mut(|source| {
        let Some(rng) = source else {
            // SAFETY: The system call has the same contract as this function.
            let result = unsafe { libc::syscall(libc::SYS_getrandom, buffer, len, flags) };
            return isize::try_from(result).unwrap_or(-1);
        };
        for offset in 0..len {
            // SAFETY: The offset is within the caller's buffer, which is only written.
            unsafe { buffer.add(offset).write(rng.bits().to_le_bytes()[0]) };
        }
        len.cast_signed()
    })
}

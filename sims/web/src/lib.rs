//! The simulator as a WebAssembly module, for the page in `page/`. `cargo xtask browser` puts both
//! into one file.
//!
//! The page and the module exchange JSON through one buffer. Two functions are enough for that, so
//! the build needs no generator of bindings.
#![expect(
    unsafe_code,
    reason = "`no_mangle` exports the functions, whose names are unique"
)]

mod requests;

use std::cell::RefCell;

thread_local! {
    /// The request, and then its answer.
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Gives the buffer a length in bytes, and returns its address. Its content stays.
#[unsafe(no_mangle)]
pub extern "C" fn ringwright_buffer(len: usize) -> *mut u8 {
    BUFFER.with_borrow_mut(|buffer| {
        buffer.resize(len, 0);
        buffer.as_mut_ptr()
    })
}

/// Replaces the request in the buffer with its answer, and returns the answer's length in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn ringwright_answer() -> usize {
    BUFFER.with_borrow_mut(|buffer| {
        let answer = requests::answer(buffer)
            .unwrap_or_else(|error| serde_json::json!({ "error": error.to_string() }));
        *buffer = answer.to_string().into_bytes();
        buffer.len()
    })
}

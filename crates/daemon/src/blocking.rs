//! Runs blocking calls on other threads.
//!
//! The main thread runs the ring, so a call that waits for a disk or another process there would
//! delay the token and could get the node excluded.

use std::panic::resume_unwind;

use tokio::task::spawn_blocking;

/// Makes a call on another thread. The call is completed even if the future is dropped.
pub(crate) async fn run<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    let result = spawn_blocking(call).await;
    // A call is only cancelled when the runtime ends, and then this future isn't polled again.
    result.unwrap_or_else(|error| resume_unwind(error.into_panic()))
}

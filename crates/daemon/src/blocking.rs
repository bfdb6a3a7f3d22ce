//! Keeps calls that may wait for a disk or another process away from the main thread, which runs the ring.

use std::panic::resume_unwind;

use tokio::task::spawn_blocking;

/// Makes a call on another thread. The call is completed even if the future is dropped.
pub(crate) async fn run<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    let result = spawn_blocking(call).await;
    // A call is only cancelled when the runtime ends, and then this future isn't polled again.
    result.unwrap_or_else(|error| resume_unwind(error.into_panic()))
}

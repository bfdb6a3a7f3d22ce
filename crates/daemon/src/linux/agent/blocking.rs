//! Moves calls that may wait for a disk to tokio's blocking threads.
//!
//! The caller's thread may also run the node's ring, which must not stall when the disk with the
//! agents' files hangs.

use std::panic::resume_unwind;

use tokio::task::spawn_blocking;

/// Makes a call on another thread. If the future is dropped, the call is completed and its result
/// is dropped.
pub(super) async fn on_disk<T: Send + 'static>(call: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(call).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
        // The runtime is ending, and is about to drop this future.
        Err(_) => std::future::pending().await,
    }
}

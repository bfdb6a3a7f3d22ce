//! The thread that a node runs on. Each node has its own thread and tokio runtime, so that a
//! program that blocks its own runtime stalls neither this node nor the ring.

use std::convert::Infallible;
use std::io;
use std::sync::mpsc;

use tokio::runtime::{self, Handle, Runtime};
use tokio::sync::oneshot;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, dispatcher};

use crate::host;

/// The runtime on which a node's tasks run. If it has a thread of its own, dropping this value ends
/// the thread and drops the remaining tasks.
pub struct NodeThread {
    runtime: Handle,
    /// Keeps the thread running; `None` if the runtime is the caller's.
    _keeps_running: Option<oneshot::Sender<Infallible>>,
}

impl NodeThread {
    /// Returns the caller's runtime, and starts no thread.
    pub fn of_caller() -> Self {
        Self {
            runtime: Handle::current(),
            _keeps_running: None,
        }
    }

    /// Starts a thread with a runtime for node `me`. A simulated machine has only the caller's
    /// thread.
    pub fn start(me: u32) -> io::Result<Self> {
        if host::simulated().is_some() {
            return Ok(Self::of_caller());
        }
        let (keeps_running, dropped) = oneshot::channel();
        let (hand_over, handed_over) = mpsc::channel::<Runtime>();
        let logger = dispatcher::get_default(Dispatch::clone);
        let run = move || {
            // The caller's `tracing` subscriber may be set for its own thread only, so it is copied
            // to this thread. If there is none, nothing is set, because a global subscriber may
            // still be installed later.
            let _logger = (!logger.is::<NoSubscriber>()).then(|| dispatcher::set_default(&logger));
            if let Ok(runtime) = handed_over.recv() {
                let Err(_) = runtime.block_on(dropped);
            }
        };
        // The thread is started before the runtime is built. In the other order, a failure to start
        // the thread would drop the runtime inside the caller's task, and tokio panics if a runtime
        // is dropped inside a task.
        let thread = std::thread::Builder::new().name(format!("ringwright-{me}"));
        thread.spawn(run)?;
        let runtime = runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        hand_over
            .send(runtime)
            .expect("the thread waits for its runtime");
        Ok(Self {
            runtime: handle,
            _keeps_running: Some(keeps_running),
        })
    }

    /// Returns the runtime for the node's tasks.
    pub fn runtime(&self) -> Handle {
        self.runtime.clone()
    }
}

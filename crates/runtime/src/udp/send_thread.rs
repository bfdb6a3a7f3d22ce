//! A second thread for sending, which serves half of the nodes during a long burst.
//!
//! With `udpu` the kernel handles each packet once for every node, in the sender's thread. That
//! would limit a ring to one core.

use std::net::SocketAddr;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread;

use bytes::Bytes;
use ringwright_totem::{NodeId, Target};
use tokio::sync::oneshot;

use super::coalesce::{Coalescer, Run};
use crate::platform;
use crate::platform::socket::KernelSocket;

/// The datagrams that the thread sends to its share of the nodes.
#[derive(Debug)]
pub(super) struct Burst {
    pub(super) sender: Arc<KernelSocket>,
    /// The datagrams, in order.
    pub(super) datagrams: Vec<(Target, Bytes)>,
    /// The nodes that the thread serves, with their addresses.
    pub(super) nodes: Vec<(NodeId, SocketAddr)>,
}

/// A run that the kernel didn't accept at once. The event loop sends it again, and handles the
/// error.
#[derive(Debug)]
pub(super) struct UnsentRun {
    to: SocketAddr,
    contents: Vec<u8>,
    /// The length of each datagram, in bytes.
    segment: usize,
}

impl UnsentRun {
    pub(super) fn run(&self) -> Run<'_, SocketAddr> {
        Run {
            to: self.to,
            contents: &self.contents,
            segment: self.segment,
        }
    }
}

impl Burst {
    /// Sends without waiting, and returns the runs that weren't sent.
    fn send(self, coalescer: &mut Coalescer) -> Vec<UnsentRun> {
        let mut unsent: Vec<UnsentRun> = Vec::new();
        let mut rest = &self.datagrams[..];
        while let Some(run) = coalescer.next_run(&mut rest, self.sender.segments_max()) {
            for to in run.addresses(&self.nodes) {
                // After a failure, all later runs for that node are returned too, which keeps their
                // order.
                let has_failed = unsent.iter().any(|earlier| earlier.to == to);
                if has_failed || self.sender.send(to, run.contents, run.segment).is_err() {
                    let (contents, segment) = (run.contents.to_vec(), run.segment);
                    unsent.push(UnsentRun {
                        to,
                        contents,
                        segment,
                    });
                }
            }
        }
        unsent
    }
}

/// The thread that helps all nodes of this process to send long bursts with transport `udpu`.
///
/// It starts with the first such burst, and inherits its scheduling. A node waits for it, so a
/// program that raises the priority of the node's thread alone should [start it](Self::get) and
/// raise its priority too.
#[derive(Debug)]
pub struct SendThread {
    /// The thread's queue. Each burst comes with the channel for its unsent runs.
    bursts: SyncSender<(Burst, oneshot::Sender<Vec<UnsentRun>>)>,
    /// The kernel's id of the thread.
    id: Option<u32>,
}

impl SendThread {
    /// Returns the thread, and starts it if necessary. There is none if the process has only one
    /// core or can't start threads.
    pub fn get() -> Option<&'static Self> {
        static THREAD: OnceLock<Option<SendThread>> = OnceLock::new();
        THREAD.get_or_init(Self::start).as_ref()
    }

    /// Returns the kernel's id of the thread, as `chrt` and `renice` take it; `None` on systems
    /// other than Linux.
    #[must_use]
    pub fn id(&self) -> Option<u32> {
        self.id
    }

    fn start() -> Option<Self> {
        if thread::available_parallelism().ok()?.get() < 2 {
            return None;
        }
        let (bursts, queue) = sync_channel::<(Burst, oneshot::Sender<_>)>(1);
        let (started, id) = sync_channel(1);
        let serve = move || {
            let _ = started.send(platform::thread_id());
            let mut coalescer = Coalescer::default();
            for (burst, done) in queue {
                // The node may be gone.
                let _ = done.send(burst.send(&mut coalescer));
            }
        };
        thread::Builder::new()
            .name("send".into())
            .spawn(serve)
            .ok()?;
        let id = id.recv().ok()?;
        Some(Self { bursts, id })
    }

    /// Hands a burst to the thread. Returns `None` if the thread is busy with the bursts of other
    /// nodes in this process.
    pub(super) fn send(&self, burst: Burst) -> Option<oneshot::Receiver<Vec<UnsentRun>>> {
        let (done, unsent) = oneshot::channel();
        self.bursts.try_send((burst, done)).ok()?;
        Some(unsent)
    }
}

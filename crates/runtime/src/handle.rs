//! [`NodeHandle`], through which the daemon and the crate `ringwright` talk to a running node. Each
//! method sends a request to the node's event loop and waits for the answer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
#[cfg(feature = "resources")]
use ringwright_node::unstable::manager::ChangeError;
use ringwright_node::unstable::{Request, Stack};
use ringwright_totem::group::Process;
use ringwright_totem::{
    Config, Event, GroupName, Input, Instant, KillReason, NodeId, QuorumCall, Rejected,
};
use tokio::sync::{mpsc, oneshot};

use crate::clock::Clock;
use crate::feed::{NodeEvent, Reader, Source};
use crate::request::{Control, Outbox, SessionRequest};
use crate::session::GroupSession;
use crate::sessions::{self, Member};
use crate::{CoordinationRunner, Counters, Ended, KnetTransport, LinkStatus, News, Statistics};

/// Why a node refuses a request.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The node has not started yet: it is waiting for its address to be on this machine.
    #[error("the node has not started: its address is not on this machine yet")]
    NotStarted,
    /// The node rejected the request; nothing changed.
    #[error("{0}")]
    Rejected(Rejected),
    /// The process group's name is longer than 128 bytes.
    #[error("the group's name is longer than 128 bytes")]
    GroupName,
    /// The new configuration lists the node with this id without an address; nothing changed.
    #[error("the configuration has no address for node {0}")]
    NoAddress(NodeId),
    /// A change of the resource configuration failed.
    #[cfg(feature = "resources")]
    #[error("{0}")]
    Change(ChangeError),
    /// The node has ended.
    #[error("{0}")]
    Ended(Ended),
}

/// A handle to a running node. Clones refer to the same node. The node leaves the cluster cleanly
/// once all its handles have been dropped, including its sessions.
///
/// Each async method is cancel safe: dropping its future never leaves the node in a state that a
/// completed call couldn't have produced. A method that only reads has no effect at all. The other
/// methods document what a dropped future leaves behind.
#[derive(Clone, Debug)]
pub struct NodeHandle {
    pub(crate) me: NodeId,
    pub(crate) clock: Clock,
    pub(crate) outbox: Outbox,
    /// Creates readers of the node's events.
    pub(crate) feed: Source,
    pub(crate) news: News,
    /// The directory for stored state, which is also the default directory for replicas.
    pub(crate) directory: Option<Arc<std::path::Path>>,
    /// Becomes `Some` when the node has ended.
    pub(crate) ended: crate::watch::Receiver<Option<Ended>>,
}

impl NodeHandle {
    /// Gives the event loop its part for replicas, leaders and shards.
    ///
    /// # Panics
    /// Panics if many other requests are waiting. Call this first, right after the node's start.
    pub fn attach(&self, coordination: Box<dyn CoordinationRunner>) {
        let sent = self.outbox.control.try_send(Control::Attach(coordination));
        assert!(!matches!(sent, Err(mpsc::error::TrySendError::Full(_))));
    }

    /// Returns the channels with the node's members and placement.
    #[must_use]
    pub fn news(&self) -> &News {
        &self.news
    }

    /// Returns the node's clock.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// Returns the directory of the node's store, if the store has a directory.
    #[must_use]
    pub fn directory(&self) -> Option<&std::path::Path> {
        self.directory.as_deref()
    }

    /// Waits until the node has started, and returns the ids of its nodelist.
    pub async fn nodelist(&self) -> Result<BTreeSet<u32>, RequestError> {
        self.until(|_| true).await?;
        self.query(|node| node.config().nodes().iter().map(|peer| peer.id.0).collect())
            .await
    }

    /// Sends datagrams directly to other nodes, bypassing the ring. They may be lost.
    pub fn send_direct(&self, datagrams: Vec<(NodeId, Bytes)>) {
        if !datagrams.is_empty() {
            let _ = self.outbox.control.try_send(Control::Direct(datagrams));
        }
    }

    /// Returns the node's id.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Returns the current time on the node's clock, which is the clock of all instants in its
    /// events.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Returns the members of the current ring, ascending.
    ///
    /// # Errors
    /// [`RequestError::NotStarted`] before the node has started; [`RequestError::Ended`] if the
    /// node has ended.
    pub async fn members(&self) -> Result<Vec<NodeId>, RequestError> {
        self.query(|node| node.engine().ring().members().to_vec())
            .await
    }

    /// Joins a process group as a new process. Its pid is this program's process id, incremented
    /// for each session.
    ///
    /// Waits until the node has started. If the future is dropped, the process leaves the group
    /// again.
    ///
    /// # Errors
    /// If the name is longer than 128 bytes, the process is in the group already, or the node has
    /// ended.
    pub async fn join_group(
        &self,
        group: impl TryInto<GroupName>,
    ) -> Result<GroupSession, RequestError> {
        static SESSIONS: AtomicU32 = AtomicU32::new(0);
        let pid = match crate::host::simulated() {
            // A simulation must repeat exactly, so it can use neither the real process id nor a
            // counter that all tests of the process share.
            Some(host) => u32::try_from(host.random() >> 33).unwrap_or(1),
            None => std::process::id().wrapping_add(SESSIONS.fetch_add(1, Ordering::Relaxed)),
        };
        self.join_as(pid, group).await
    }

    /// Joins a process group as process `pid` of this node, which must not be in it.
    ///
    /// Waits until the node has started. If the future is dropped, the process leaves the group
    /// again.
    ///
    /// # Errors
    /// If the name is longer than 128 bytes, the process is in the group already, or the node has
    /// ended.
    pub async fn join_as(
        &self,
        pid: u32,
        group: impl TryInto<GroupName>,
    ) -> Result<GroupSession, RequestError> {
        let group = group.try_into().map_err(|_| RequestError::GroupName)?;
        let process = Process { node: self.me, pid };
        let member = Member { group, pid };
        let (mailbox, events, shared) = sessions::mailbox();
        let (reply, answer) = oneshot::channel();
        let request = SessionRequest::Join {
            member: member.clone(),
            mailbox,
            reply,
        };
        // Create the session first: dropping it, even with this future, undoes the join.
        let session = GroupSession::new(self.clone(), process, member, events, shared);
        if self.outbox.requests.send(request).await.is_err() {
            return Err(RequestError::Ended(self.ended().await));
        }
        match answer.await {
            Ok(Ok(())) => Ok(session),
            Ok(Err(rejected)) => Err(RequestError::Rejected(rejected)),
            Err(_) => Err(RequestError::Ended(self.ended().await)),
        }
    }

    /// Returns all events from now on, in one order: of the ring, its quorum, resources, and all
    /// process groups.
    ///
    /// Group messages only pass through the feed while it has readers.
    #[must_use]
    pub fn feed(&self) -> Reader<NodeEvent> {
        self.feed.all_events()
    }

    /// Returns the events of the ring, its quorum and its services from now on: a part of
    /// [`NodeHandle::feed`].
    #[must_use]
    pub fn events(&self) -> Reader<Event> {
        let pick = |event| match event {
            NodeEvent::Node(event) => Some(event),
            _ => None,
        };
        self.feed.selected_events(pick)
    }

    /// Runs a closure on the sans-IO node, between two of its inputs, and returns the closure's
    /// result.
    ///
    /// # Errors
    ///
    /// [`RequestError::NotStarted`] before the node has started; [`RequestError::Ended`] if the
    /// node has ended.
    pub async fn query<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Stack) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        let (reply, answer) = oneshot::channel();
        let query = move |node: Option<&Stack>| {
            // The caller may be gone.
            let _ = reply.send(node.map(ask));
        };
        self.request(Control::Query(Box::new(query)), answer)
            .await?
            .ok_or(RequestError::NotStarted)
    }

    /// Waits until the node has started, and runs a closure that may give it inputs at this time.
    ///
    /// # Errors
    /// [`RequestError::Ended`] if the node has ended.
    pub async fn act<T: Send + 'static>(
        &self,
        act: impl FnOnce(&mut ringwright_node::Node, Instant) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        self.until(|_| true).await?;
        let (reply, answer) = oneshot::channel();
        // The caller may be gone.
        let act = move |node: &mut _, now| drop(reply.send(act(node, now)));
        self.request(Control::Act(Box::new(act)), answer).await
    }

    /// Applies new addresses and keys to the links, and leaves the ring's configuration as it is.
    pub async fn reconfigure_links(&self, knet: KnetTransport) {
        // If the node has ended, it needs no links.
        let control = Control::ReconfigureLinks(Box::new(knet));
        let _ = self.outbox.control.send(control).await;
    }

    /// Waits until a condition on the node holds. It is checked after each input.
    ///
    /// # Errors
    /// [`RequestError::Ended`] if the node has ended.
    pub async fn until(
        &self,
        holds: impl Fn(&Stack) -> bool + Send + 'static,
    ) -> Result<(), RequestError> {
        let (reply, answer) = oneshot::channel();
        let mut reply = Some(reply);
        let done = move |node: &Stack| {
            let gone = reply.as_ref().is_none_or(oneshot::Sender::is_closed);
            if !gone && holds(node) {
                // The caller may have gone in the meantime.
                let _ = reply.take().map(|reply| reply.send(()));
            }
            gone || reply.is_none()
        };
        self.request(Control::Until(Box::new(done)), answer).await
    }

    /// Calls votequorum, as `corosync-quorumtool` does.
    ///
    /// If the future is dropped, the call takes effect completely or not at all.
    ///
    /// # Errors
    /// [`RequestError::Rejected`] if the node refuses the call. Otherwise as [`NodeHandle::query`].
    pub async fn quorum_call(&self, call: QuorumCall) -> Result<(), RequestError> {
        self.call(Input::Quorum(call)).await
    }

    /// Asks all members of the ring to reload corosync.conf, as `corosync-cfgtool -R` does. Returns
    /// when the node has accepted the request. [`Event::Reload`] then reports that it has reached
    /// the members; a program that is configured by a file responds with
    /// [`NodeHandle::reconfigure`].
    ///
    /// If the future is dropped, the call takes effect completely or not at all.
    ///
    /// # Errors
    /// [`RequestError::Rejected`] if the node refuses the call. Otherwise as [`NodeHandle::query`].
    pub async fn reload(&self) -> Result<(), RequestError> {
        self.call(Input::Reload).await
    }

    /// Pass `true` while a local client, such as Pacemaker, dlm or sbd, fences the nodes that leave
    /// the membership. The whole ring then uses corosync's timeouts (`token` + `consensus`) instead
    /// of fast failure detection, so that a short pause gets no node fenced. Default: `false`.
    ///
    /// The other members learn of the change before any message that this node sends afterwards. If
    /// the future is dropped, the call takes effect completely or not at all.
    ///
    /// # Errors
    ///
    /// [`RequestError::NotStarted`] before the node has started; [`RequestError::Ended`] if the
    /// node has ended.
    pub async fn set_conservative_timeouts(&self, is_needed: bool) -> Result<(), RequestError> {
        self.call(Input::ConservativeTimeouts(is_needed)).await
    }

    /// Makes a member of the ring exit at once, as `corosync-cfgtool -k` does. The reason goes to
    /// its log.
    ///
    /// If the future is dropped, the call takes effect completely or not at all.
    ///
    /// # Errors
    /// [`RequestError::Rejected`] if the node refuses the call. Otherwise as [`NodeHandle::query`].
    pub async fn kill(&self, node: NodeId, reason: KillReason) -> Result<(), RequestError> {
        self.call(Input::Kill { node, reason }).await
    }

    /// Applies a new configuration to the running node: nodes, timers, the version and votes, and
    /// with `knet` also the links and the key. The socket stays open. Settings that are fixed at
    /// startup must not change; see [`Input::Reconfigure`].
    ///
    /// If the future is dropped, the call takes effect completely or not at all.
    ///
    /// # Errors
    ///
    /// [`RequestError::Rejected`] if a fixed setting differs, and [`RequestError::NoAddress`] if a
    /// new node has no address. Nothing changes then.
    pub async fn reconfigure(
        &self,
        config: Config,
        knet: Option<Box<KnetTransport>>,
    ) -> Result<(), RequestError> {
        let (reply, answer) = oneshot::channel();
        let control = Control::Reconfigure(Box::new(config), knet, reply);
        self.request(control, answer).await?
    }

    /// Feeds an input to the node, and returns whether the node accepted it.
    async fn call(&self, call: impl Into<Request>) -> Result<(), RequestError> {
        let (reply, answer) = oneshot::channel();
        match self
            .request(Control::Call(call.into(), reply), answer)
            .await?
        {
            Some(result) => result.map_err(RequestError::Rejected),
            None => Err(RequestError::NotStarted),
        }
    }

    /// Returns the number of datagrams dropped or not sent since the start.
    ///
    /// # Errors
    /// [`RequestError::Ended`] if the node has ended.
    pub async fn counters(&self) -> Result<Counters, RequestError> {
        let (reply, answer) = oneshot::channel();
        self.request(Control::Counters(reply), answer).await
    }

    /// Returns the state of every link to every other node, ordered by node and link. The list is
    /// empty without knet, and while none of the node's addresses is on this machine.
    ///
    /// # Errors
    ///
    /// [`RequestError::Ended`] if the node has ended.
    pub async fn links(&self) -> Result<Vec<LinkStatus>, RequestError> {
        let knet = self.statistics().await?.knet;
        Ok(knet.map(|knet| knet.links).unwrap_or_default())
    }

    /// Returns what the loop and the sockets have measured.
    ///
    /// # Errors
    /// [`RequestError::Ended`] if the node has ended.
    pub async fn statistics(&self) -> Result<Statistics, RequestError> {
        let (reply, answer) = oneshot::channel();
        self.request(Control::Statistics(reply), answer).await
    }

    /// Stops this node's resources as [`NodeHandle::shutdown`] does, and waits until the node could
    /// leave. It stays in the ring for the programs that still need it, but runs no resources
    /// again.
    ///
    /// If the future is dropped, the resources are either all stopped, or stay as they were.
    ///
    /// # Errors
    /// [`RequestError::NotStarted`] before the node has started; [`RequestError::Ended`] if the
    /// node has ended.
    #[cfg(feature = "resources")]
    pub async fn stop_resources(&self) -> Result<(), RequestError> {
        self.call(Request::StopResources).await?;
        self.until(|node| {
            node.manager()
                .is_none_or(ringwright_node::unstable::manager::Manager::can_leave)
        })
        .await
    }

    /// Leaves the cluster cleanly, and waits until the node has ended. Pending messages are sent
    /// first, and the other nodes form their next ring at once.
    ///
    /// This node's leaderships and shards end at once, and other nodes take over without waiting
    /// for a lease. So stop the work that depends on them first.
    ///
    /// If the future is dropped, the node either leaves completely or stays as it was.
    pub async fn shutdown(&self) -> Ended {
        // If the loop is gone, the node has already ended.
        let _ = self.outbox.control.send(Control::Leave).await;
        self.ended().await
    }

    /// Waits until the node has ended. Cancel safe.
    pub async fn ended(&self) -> Ended {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(ended) => ended.clone().unwrap_or(Ended::Aborted),
            // The loop's task was dropped or has panicked before it could give a reason.
            Err(_) => Ended::Aborted,
        }
    }

    /// Sends a control request to the event loop, and waits for the answer.
    pub(crate) async fn request<T>(
        &self,
        control: Control,
        answer: oneshot::Receiver<T>,
    ) -> Result<T, RequestError> {
        // If the loop is gone, so is the sender of the answer.
        let _ = self.outbox.control.send(control).await;
        match answer.await {
            Ok(answer) => Ok(answer),
            Err(_) => Err(RequestError::Ended(self.ended().await)),
        }
    }
}

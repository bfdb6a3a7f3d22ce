//! The event loop that runs a sans-IO node on tokio.
//!
//! The [`Driver`] waits for datagrams, timers and requests from the program's handles, feeds them
//! to the node as inputs, and carries out the node's outputs. The submodules hold the parts of that
//! loop.

mod coordinating;
mod links;
mod outputs;
mod peer_file;
mod requests;
mod start;
mod storing;
mod thread;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::{Request, Setup, manager};
use ringwright_totem::{Input, Instant, LinkHint, Rejected, Target};
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time;
use tracing::{debug, error, info, warn};

use crate::clock::Clock;
use crate::feed::Feed;
use crate::log::Log;
use crate::news::Publisher;
use crate::optional::{CoordinationRunner, HostEvent, Recorder, ResourceRunner};
use crate::platform::Alarm;
use crate::request::{Condition, Control, Inbox, SessionRequest};
use crate::sessions::{SessionDropped, Sessions};
use crate::store::SharedStore;
use crate::{Batch, Counters, Ended, LinkSockets, Network, Program, Socket, Transport};
pub use peer_file::peer_file;
pub use start::{Launch, StartError};
use storing::StableSaver;
pub use thread::NodeThread;

/// First and last pause between attempts to bind; the pause doubles each time.
const BIND_PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(1));

/// Maximum number of consecutive batches of datagrams before requests and other tasks get a turn.
const CONSECUTIVE_BATCHES_MAX: u32 = 64;

/// The loop yields to the runtime after this much work. tokio only learns that a socket has
/// datagrams while the task isn't running. So a loop that always finds a deadline due, as between
/// the bursts of a snapshot, would receive nothing, and would lose its leases.
const WORK_TIME_MAX: Duration = Duration::from_millis(1);

/// The event loop around a node. See [`Launch`].
pub(crate) struct Driver<T: Transport> {
    clock: Clock,
    /// The parts of the node; `None` once the node has started.
    setup: Option<Setup>,
    /// The sans-IO node; `None` until the first socket is bound.
    node: Option<Box<Node>>,
    /// Has the node while the loop waits; `None` unless a simulation inspects the node.
    node_slot: Option<crate::host::NodeSlot>,
    /// The settings from which sockets are created.
    network: Network<T>,
    /// Wakes the loop at the node's next deadline.
    alarm: Alarm,
    /// The open socket of udp or udpu; `None` while the node's address is missing or binding fails.
    socket: Option<T::Socket>,
    /// The open sockets of knet; `None` likewise.
    link_sockets: Option<LinkSockets>,
    /// Sockets of knet that were opened before the loop began, until it takes them.
    first_sockets: Option<LinkSockets>,
    /// When to try to bind next; `None` if no attempt is planned.
    bind_at: Option<time::Instant>,
    /// The pause after the next failed attempt to bind.
    bind_pause: Duration,
    /// Received frames of udp or udpu that haven't been fed to the node yet.
    batch: Batch,
    /// Number of batches received since other work got a turn.
    consecutive_batches: u32,
    /// Number of deliveries since the loop last let the sessions read. It is counted across turns,
    /// because the loop doesn't pause between two turns if a datagram or a request is already
    /// waiting.
    unyielded_deliveries: usize,
    /// Frames of udp or udpu to send together.
    outgoing: Vec<(Target, Bytes)>,
    /// The part for replicas, leaders and shards; `None` in the daemon.
    coordination: Option<Box<dyn CoordinationRunner>>,
    /// Reports whether the node's address is on this machine.
    address: watch::Receiver<bool>,
    /// True while the sender of `address` exists.
    is_address_watched: bool,
    /// The counters of the sockets that have been closed.
    counters: Counters,
    /// Time of the last logged send failure.
    unsent_logged: Option<time::Instant>,
    /// Number of consecutive batches that couldn't all be sent.
    failed_sends: u32,
    /// The store. It is shared with the futures that save the ring's state and the resource
    /// configuration while the loop runs.
    store: Arc<SharedStore>,
    /// Saves the ring's state in the background.
    saver: StableSaver,
    /// Logs the node's events, and summarises repeated events.
    log: Log,
    /// Control requests received while the ring's state could not be stored.
    delayed: Vec<Control>,
    /// The channels on which the program's handles send requests.
    inbox: Inbox,
    /// True while the program still has a handle to the node.
    has_handles: bool,
    /// True once the node must leave: no more requests are accepted.
    leaving: bool,
    /// Requests that the node refused because its send queue was full, oldest first. No other
    /// requests are accepted until these are handled.
    blocked_requests: VecDeque<SessionRequest>,
    /// Reused buffer for pending requests.
    taken: Vec<SessionRequest>,
    /// The local processes in groups, and their queues of events.
    sessions: Sessions,
    /// Conditions that handles are waiting for.
    conditions: Vec<Condition>,
    /// Broadcasts the node's events to all readers.
    feed: Feed,
    /// Shows the members and the placement to the handles.
    news: Publisher,
    /// `None` for a node that runs no resources.
    resources: Option<Box<dyn ResourceRunner>>,
    /// Runs the program's own resources; `None` in the daemon.
    program: Option<Box<dyn Program>>,
    /// Stores the list of nodes of an embedded cluster.
    peer_file: peer_file::PeerFileWriter,
    /// Why the node is leaving, unless a handle requested it.
    reason: Option<Ended>,
    /// `None` if nothing is recorded, or the recording has failed.
    journal: Option<Box<dyn Recorder>>,
}

/// The reason why the loop woke up.
enum Wakeup {
    /// Datagrams were received, or the socket failed.
    Received(io::Result<()>),
    /// A control request arrived; `None` once all handles are dropped.
    Control(Option<Control>),
    /// A request of a group session arrived.
    Request(Option<SessionRequest>),
    /// The resource executor or the store has an answer for the resource manager.
    Resources(manager::Input),
    /// Ring sequence numbers up to this number have been saved.
    Preallocated(u64),
    /// The list of nodes has been saved.
    PeersStored,
    /// The program has dropped a group session.
    Dropped(Option<SessionDropped>),
    /// The node's address has appeared or disappeared. The value is false if the address is no
    /// longer monitored.
    Address(bool),
    /// A deadline has passed, or other work is waiting.
    Time,
}

impl<T: Transport> Driver<T> {
    /// Runs the loop until the node ends, cleans up, and returns the reason for the end.
    async fn run(mut self) -> Ended {
        let Err(ended) = self.run_loop().await;
        // This ends the guards of the program's resources, which must not wait for the disk below.
        (self.program, self.resources) = (None, None);
        self.sessions.flush();
        if let Some(coordination) = &mut self.coordination {
            coordination.finish(ended.clone()).await;
        }
        self.saver.finish().await;
        self.peer_file.finish().await;
        self.log.end();
        self.record_requests();
        if let Some(journal) = &mut self.journal {
            // A failed store ends the node in the middle of its outputs. A checkpoint there would
            // have a digest that no replay arrives at.
            let settled = !matches!(ended, Ended::Store(_));
            journal.end(self.clock.now(), &ended.to_string(), settled);
        }
        if let Ended::Left | Ended::Removed = ended {
            info!("{ended}");
        } else {
            error!("{ended}");
        }
        ended
    }

    /// Runs the loop. It only returns when the node ends.
    async fn run_loop(&mut self) -> Result<Infallible, Ended> {
        let usable = *self.address.borrow_and_update();
        self.on_address(usable);
        let mut work_time = Duration::ZERO;
        loop {
            let wakeup = self.wait().await;
            let woken_at = time::Instant::now();
            self.on_wakeup(wakeup)?;
            self.take_delayed()?;
            self.bind_if_due().await?;
            self.handle_batch().await?;
            self.handle_link_hints().await?;
            // Requests are taken before the timeout is handled: a node with the sender lease sends
            // at its timeout, so these messages can then share packets.
            self.take_requests();
            if let Some(coordination) = &mut self.coordination {
                coordination.take_requests();
            }
            self.coordinate().await?;
            self.handle_timeout().await?;
            self.handle_program_inputs().await?;
            self.coordinate().await?;
            self.settle_journal();
            self.check_conditions();
            self.sessions.flush();
            let now = time::Instant::now();
            if let Some(node) = &self.node {
                self.log
                    .ring_counters(now, node.stack().engine().ring().stats());
            }
            self.log.summarize(now);
            work_time += now - woken_at;
            if work_time >= WORK_TIME_MAX {
                work_time = Duration::ZERO;
                yield_now().await;
            }
        }
    }

    /// Waits for the next event. Datagrams come first, but after many batches in a row, other work
    /// gets a turn.
    async fn wait(&mut self) -> Wakeup {
        let deadline = self.deadline();
        let has_node = self.node.is_some();
        // While the send queue is full, new requests stay in their bounded channel, which makes the
        // senders wait. Control requests have their own channel and are still answered.
        let accepts_requests =
            self.has_handles && !self.leaving && has_node && self.blocked_requests.is_empty();
        let receives = self.consecutive_batches < CONSECUTIVE_BATCHES_MAX;
        self.consecutive_batches += 1;
        self.swap_with_slot();
        let wakeup = tokio::select! {
            biased;
            packets = receive(&mut self.socket, &mut self.link_sockets, &mut self.batch), if receives => Wakeup::Received(packets),
            changed = self.address.changed(), if self.is_address_watched => Wakeup::Address(changed.is_ok()),
            control = self.inbox.control.recv(), if self.has_handles => Wakeup::Control(control),
            dropped = self.inbox.dropped.recv(), if self.has_handles => Wakeup::Dropped(dropped),
            seq = self.saver.preallocated(&self.store) => Wakeup::Preallocated(seq),
            () = self.peer_file.stored() => Wakeup::PeersStored,
            answer = resource_input(&mut self.resources, &self.store) => Wakeup::Resources(answer),
            () = program_work(&mut self.program), if has_node => Wakeup::Time,
            request = self.inbox.requests.recv(), if accepts_requests => Wakeup::Request(request),
            () = coordination_work(&mut self.coordination), if has_node => Wakeup::Time,
            // A turn without receiving must not sleep, because datagrams may be waiting. It only
            // yields, so that the branches above and other tasks get their chance.
            () = self.alarm.sleep_until(deadline), if receives => Wakeup::Time,
            () = yield_now(), if !receives => Wakeup::Time,
        };
        self.swap_with_slot();
        if !matches!(wakeup, Wakeup::Received(_)) {
            self.consecutive_batches = 0;
        }
        wakeup
    }

    /// Lends the node to a simulation before a wait, or takes it back afterwards.
    fn swap_with_slot(&mut self) {
        if let Some(slot) = &self.node_slot {
            std::mem::swap(&mut self.node, &mut slot.lock().expect("swaps don't panic"));
        }
    }

    fn deadline(&self) -> Option<time::Instant> {
        let node = self.node.as_deref().and_then(Node::poll_timeout);
        let node = node.map(|at| self.clock.at(at));
        [node, self.bind_at].into_iter().flatten().min()
    }

    fn on_wakeup(&mut self, wakeup: Wakeup) -> Result<(), Ended> {
        match wakeup {
            // The socket works. If it fails later, it is bound again at once, before the peers
            // notice.
            Wakeup::Received(Ok(())) => {
                self.bind_pause = Duration::ZERO;
                self.read_links();
            }
            Wakeup::Time | Wakeup::Dropped(None) | Wakeup::Request(None) => {}
            Wakeup::Received(Err(error)) => {
                warn!("the socket failed: {error}; binding a new one");
                self.record_host_event(|| HostEvent::SocketFailed(error.to_string()));
                self.close();
                self.bind_after_pause();
            }
            Wakeup::Address(is_watched) => {
                self.is_address_watched = is_watched;
                let usable = *self.address.borrow_and_update();
                if is_watched {
                    self.on_address(usable);
                }
            }
            Wakeup::Resources(answer) => self.input(Request::Resource(answer)),
            Wakeup::Preallocated(seq) => self.input(Input::Preallocated(seq)),
            Wakeup::PeersStored => {
                let node = self
                    .node
                    .as_deref_mut()
                    .expect("the node has asked for the write");
                node.handle_input(self.clock.now(), ringwright_node::Input::Stored)
                    .expect("each write is answered once");
            }
            Wakeup::Control(control) => self.on_control(control)?,
            Wakeup::Dropped(Some(dropped)) => self.on_dropped(dropped),
            Wakeup::Request(Some(request)) => self.on_request(request),
        }
        Ok(())
    }

    /// Binds a new socket or closes the socket, as the node's address has appeared or disappeared.
    fn on_address(&mut self, usable: bool) {
        if usable {
            // Rebind even if the address was gone so briefly that we only see its return: the old
            // socket may receive nothing.
            self.record_host_event(|| HostEvent::AddressBack);
            self.close();
            self.bind_pause = Duration::ZERO;
            self.bind_at = Some(time::Instant::now());
            return;
        }
        self.bind_at = None;
        if self.socket.is_some() || self.link_sockets.is_some() {
            warn!(
                "the node's address is gone from this machine, or has no carrier: nothing can be sent or received until it returns"
            );
            self.record_host_event(|| HostEvent::AddressGone);
        } else {
            info!("the node's address is not on this machine: waiting for it");
            self.record_host_event(|| HostEvent::AddressAwaited);
        }
        self.close();
        self.input(Input::LinkHint(LinkHint::LinkDown));
    }

    fn close(&mut self) {
        if let Some(socket) = self.socket.take() {
            self.counters += socket.counters();
        }
        if let Some((sockets, node)) = self.link_sockets.take().zip(self.node.as_deref_mut()) {
            self.counters += sockets.counters();
            sockets.close(node, self.clock);
        }
    }

    fn bind_after_pause(&mut self) {
        self.bind_at = Some(time::Instant::now() + self.bind_pause);
        self.bind_pause = (self.bind_pause * 2).clamp(BIND_PAUSES.0, BIND_PAUSES.1);
    }

    async fn bind_if_due(&mut self) -> Result<(), Ended> {
        if self.bind_at.is_none_or(|at| at > time::Instant::now()) {
            return Ok(());
        }
        self.bind_at = None;
        let bound = match &mut self.network {
            Network::Udp(transport) => transport
                .bind()
                .await
                .map(|socket| self.socket = Some(socket)),
            Network::Knet(_) => self.bind_links(),
        };
        match bound {
            Ok(()) => {
                info!("the socket is bound");
                self.record_host_event(|| HostEvent::Bound);
                self.start_node()?;
            }
            Err(error) => {
                // The pause is only zero at the first attempt, so a lasting failure is reported
                // once.
                if self.bind_pause.is_zero() {
                    warn!("cannot bind the socket: {error}; retrying");
                    self.record_host_event(|| HostEvent::NotBound(error.to_string()));
                } else {
                    debug!("cannot bind the socket: {error}");
                }
                self.bind_after_pause();
            }
        }
        self.handle_outputs().await
    }

    /// Creates the sans-IO node, if this is the first time that a socket was bound.
    fn start_node(&mut self) -> Result<(), Ended> {
        if let Some(setup) = self.setup.take() {
            let now = self.clock.now();
            if let Some(journal) = &mut self.journal {
                journal.start(now, &setup);
            }
            self.node = Some(Box::new(setup.start(now).map_err(Ended::Config)?));
        }
        Ok(())
    }

    async fn handle_batch(&mut self) -> Result<(), Ended> {
        // The clock is read once for the whole batch, which takes less than a millisecond.
        let mut received_at = None;
        while let Some(datagram) = self.batch.pop_front() {
            let now = *received_at.get_or_insert_with(|| self.clock.now());
            self.feed_at(now, Input::Datagram(datagram));
            self.handle_outputs().await?;
        }
        // With knet, the node itself keeps the batch until its outputs are polled.
        if self.link_sockets.is_some() {
            self.handle_outputs().await?;
        }
        Ok(())
    }

    async fn handle_link_hints(&mut self) -> Result<(), Ended> {
        self.handle_pongs().await?;
        while let Some(hint) = self.socket.as_mut().and_then(Socket::link_hint) {
            self.input(Input::LinkHint(hint));
            self.handle_outputs().await?;
        }
        Ok(())
    }

    async fn handle_timeout(&mut self) -> Result<(), Ended> {
        let due = self.node.as_deref().and_then(Node::poll_timeout);
        if due.is_none_or(|at| at > self.clock.now()) {
            return Ok(());
        }
        self.read_after_pause().await?;
        let (now, node) = (
            self.clock.now(),
            self.node.as_deref_mut().expect("it has a timer"),
        );
        // While knet has unread datagrams, the pongs that its timers wait for may be among them.
        // Firing those timers now would take working links down.
        if !self
            .link_sockets
            .as_ref()
            .is_some_and(LinkSockets::is_behind)
        {
            node.handle_input(now, ringwright_node::Input::Timeout)
                .expect("the clock doesn't go back");
        } else if node.stack().poll_timeout().is_some_and(|at| at <= now) {
            // The ring's timers can't wait for a backlog, because they also send this node's
            // messages.
            self.input(Input::Timeout);
        }
        self.handle_outputs().await
    }

    async fn handle_program_inputs(&mut self) -> Result<(), Ended> {
        while let Some((program, node)) = self.program.as_mut().zip(self.node.as_deref_mut())
            && program.pass_input(self.clock, node)
        {
            self.handle_outputs().await?;
        }
        Ok(())
    }

    /// Feeds the node an input that can't be refused.
    fn input(&mut self, input: impl Into<Request>) {
        if let Some(answer) = self.feed(input) {
            answer.expect("only requests are refused");
        }
    }

    /// Feeds an input to the node and the journal; `None` before the node has started.
    fn feed(&mut self, input: impl Into<Request>) -> Option<Result<(), Rejected>> {
        self.feed_at(self.clock.now(), input)
    }

    fn feed_at(&mut self, now: Instant, input: impl Into<Request>) -> Option<Result<(), Rejected>> {
        Some(self.node.as_deref_mut()?.handle_request(now, input))
    }

    /// Passes the node's new requests to the journal. This precedes any other record, because the
    /// times in a journal never go back.
    fn record_requests(&mut self) {
        for (at, request) in self.node.iter_mut().flat_map(|node| node.take_recorded()) {
            if let Some(journal) = &mut self.journal {
                journal.input(at, &request);
            }
        }
    }

    /// Records a host event in the journal.
    fn record_host_event(&mut self, event: impl FnOnce() -> HostEvent) {
        self.record_requests();
        if let Some(journal) = &mut self.journal {
            journal.host(self.clock.now(), &event());
        }
    }

    /// Lets the journal begin its next part. That is only possible between two turns of the loop,
    /// when all of the node's outputs have been handled.
    fn settle_journal(&mut self) {
        self.record_requests();
        if self.journal.is_none() {
            return;
        }
        let counters = self.counters();
        if let Some(journal) = &mut self.journal {
            journal.end_turn(self.node.as_deref().map(Node::stack), counters);
            if journal.is_dead() {
                self.journal = None;
            }
        }
    }
}

/// If the node has panicked, the journal still gets the request that has caused the panic.
impl<T: Transport> Drop for Driver<T> {
    fn drop(&mut self) {
        self.record_requests();
    }
}

/// Receives from the socket of udp or udpu, or waits until the sockets of knet can be read. Without
/// any socket, it waits for ever.
async fn receive<S: Socket>(
    socket: &mut Option<S>,
    link_sockets: &mut Option<LinkSockets>,
    batch: &mut Batch,
) -> io::Result<()> {
    match (socket, link_sockets) {
        (Some(socket), _) => return socket.receive(batch).await,
        (_, Some(sockets)) => sockets.ready().await,
        (None, None) => pending().await,
    }
    Ok(())
}

/// Waits until the program's own resources have an input, or for ever if there are none.
async fn program_work(program: &mut Option<Box<dyn Program>>) {
    match program {
        Some(program) => poll_fn(|cx| program.poll_work(cx)).await,
        None => pending().await,
    }
}

/// Waits for the next input for the resource manager, or for ever if the node has no manager.
async fn resource_input(
    resources: &mut Option<Box<dyn ResourceRunner>>,
    store: &SharedStore,
) -> manager::Input {
    match resources {
        Some(resources) => resources.next(store).await,
        None => pending().await,
    }
}

/// Waits until there is work for replicas, leaders or shards, or for ever if the node has none of
/// them.
async fn coordination_work(coordination: &mut Option<Box<dyn CoordinationRunner>>) {
    match coordination {
        Some(coordination) => poll_fn(|cx| coordination.poll_work(cx)).await,
        None => pending().await,
    }
}

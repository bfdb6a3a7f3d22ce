//! chitchat, Quickwit's gossip with a phi accrual failure detector, as a [`Member`].
//!
//! chitchat is not sans-IO: it runs as a tokio task, and reads tokio's clock. So each simulated
//! node has a runtime of its own, whose paused clock follows the simulation. chitchat takes its
//! randomness from the system, so its runs don't repeat exactly.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use chitchat::transport::{
    ChannelTransport, RecvOutcome, SendOutcome, Socket, Transport, UdpTransport,
};
use chitchat::{
    ChitchatConfig, ChitchatEnvelope, ChitchatHandle, ChitchatId, FailureDetectorConfig, NodeState,
    ProtocolVersion, spawn_chitchat,
};
use ringwright_sims::convergence::Waits;
use ringwright_totem::NodeId;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::time::Instant;

use super::agent::print_view;
use super::member::{Input, Member, Outbox, StartParameters, address, node_at};
use super::protocol::Protocol;

/// The time between two rounds of gossip. The crate has no public default; this is the one in its
/// own tests.
const GOSSIP_INTERVAL: Duration = Duration::from_secs(1);

/// The live nodes, as chitchat publishes them.
type LiveNodes = watch::Receiver<BTreeMap<ChitchatId, NodeState>>;

pub(super) fn protocol() -> Protocol {
    // The detector starts by assuming a heartbeat every 5 s, and gets faster as real ones outweigh
    // that assumption.
    let waits = Waits {
        warm_up: Duration::from_mins(2),
        ..Waits::default()
    };
    let about = "chitchat 0.13 (Scuttlebutt with phi accrual): gossip each second, the default threshold of 8, all nodes as seeds, and two minutes to warm up";
    Protocol::library(
        "chitchat",
        about,
        |start| Box::new(Node::new(start)),
        waits,
        Some(run_natively),
    )
}

/// Starts chitchat on the current runtime.
async fn spawn(
    start: &StartParameters,
    transport: &dyn Transport,
) -> anyhow::Result<(ChitchatHandle, LiveNodes)> {
    let detector = FailureDetectorConfig::default();
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(
            format!("n{}", start.me),
            start.generation,
            address(start.me),
        ),
        cluster_id: "bench".into(),
        gossip_interval: start.scaled_timer(GOSSIP_INTERVAL),
        listen_addr: address(start.me),
        seed_nodes: start
            .peers()
            .map(|peer| address(peer).to_string())
            .collect(),
        failure_detector_config: FailureDetectorConfig {
            max_interval: start.scaled_timer(detector.max_interval),
            initial_interval: start.scaled_timer(detector.initial_interval),
            ..detector
        },
        marked_for_deletion_grace_period: Duration::from_mins(15),
        catchup_callback: None,
        extra_liveness_predicate: None,
        // The newer format compresses digests, so it sends fewer bytes.
        protocol_version: ProtocolVersion::V1,
    };
    let handle = spawn_chitchat(config, Vec::new(), transport).await?;
    let live = handle.with_chitchat(|it| it.live_nodes_watcher()).await;
    Ok((handle, live))
}

/// Returns the live nodes in ascending order. A node counts once, even while two of its generations
/// are considered alive.
fn view(live: &mut LiveNodes) -> Vec<NodeId> {
    let live = live.borrow_and_update();
    let mut view: Vec<_> = live
        .keys()
        .map(|id| node_at(id.gossip_advertise_addr))
        .collect();
    view.sort_unstable();
    view.dedup();
    view
}

/// Runs a node with chitchat's own UDP transport and a real clock, until a signal ends the process.
/// chitchat has no leave message.
fn run_natively(start: &StartParameters) -> io::Result<()> {
    Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(async {
            let (_handle, mut live) = spawn(start, &UdpTransport)
                .await
                .map_err(io::Error::other)?;
            let mut last = Vec::new();
            while live.changed().await.is_ok() {
                let view = view(&mut live);
                if view != last {
                    print_view(&view);
                    last = view;
                }
            }
            Ok(())
        })
}

thread_local! {
    /// The messages on the simulated network, by the memory address of their [`Placeholder`].
    static IN_FLIGHT: RefCell<BTreeMap<*const u8, RecvOutcome>> = RefCell::default();
}

/// A dummy datagram with the length of an encoded message, which crosses the simulated network in
/// its place. chitchat 0.13 keeps its encoding private, so the message itself waits in
/// [`IN_FLIGHT`].
struct Placeholder(Vec<u8>);

impl Placeholder {
    fn of(message: RecvOutcome) -> Bytes {
        let placeholder = Self(vec![0; message.num_bytes_received]);
        IN_FLIGHT.with_borrow_mut(|all| all.insert(placeholder.0.as_ptr(), message));
        Bytes::from_owner(placeholder)
    }

    /// Returns the message of a placeholder that has arrived. The network neither copies nor
    /// duplicates datagrams.
    fn take_message(bytes: &[u8]) -> RecvOutcome {
        let message = IN_FLIGHT.with_borrow_mut(|all| all.remove(&bytes.as_ptr()));
        message.expect("every datagram is a placeholder")
    }
}

impl AsRef<[u8]> for Placeholder {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Placeholder {
    /// Frees the message if the network has lost it.
    fn drop(&mut self) {
        IN_FLIGHT.with_borrow_mut(|all| all.remove(&self.0.as_ptr()));
    }
}

/// chitchat's end of the simulated network.
struct SimulatedSocket {
    /// The node's address.
    address: SocketAddr,
    /// A socket of chitchat's in-memory transport. A message that it sends to itself is encoded and
    /// decoded, which gives its length.
    codec: Box<dyn Socket>,
    /// The messages that have arrived.
    incoming: UnboundedReceiver<RecvOutcome>,
    /// The messages that chitchat sends, with their receivers.
    outgoing: UnboundedSender<(SocketAddr, RecvOutcome)>,
}

#[async_trait]
impl Socket for SimulatedSocket {
    fn local_addr(&self) -> anyhow::Result<SocketAddr> {
        Ok(self.address)
    }

    async fn send(
        &mut self,
        to: SocketAddr,
        envelope: ChitchatEnvelope,
    ) -> anyhow::Result<SendOutcome> {
        let sent = self.codec.send(self.address, envelope).await?;
        self.outgoing.send((to, self.codec.recv().await?))?;
        Ok(sent)
    }

    async fn recv(&mut self) -> anyhow::Result<RecvOutcome> {
        let received = self.incoming.recv().await;
        received.ok_or_else(|| anyhow::anyhow!("the node has ended"))
    }
}

/// Hands its only socket to chitchat.
struct SimulatedTransport(Mutex<Option<SimulatedSocket>>);

#[async_trait]
impl Transport for SimulatedTransport {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let socket = self.0.lock().expect("no other user").take();
        Ok(Box::new(socket.expect("chitchat opens one socket")))
    }
}

/// One simulated chitchat node.
struct Node {
    /// Runs chitchat's task. Its clock only moves when the node gets an input.
    runtime: Runtime,
    /// Keeps chitchat running.
    _handle: ChitchatHandle,
    /// The view.
    live: LiveNodes,
    /// Passes messages to chitchat.
    incoming: UnboundedSender<RecvOutcome>,
    /// Takes messages from chitchat.
    outgoing: UnboundedReceiver<(SocketAddr, RecvOutcome)>,
    /// The time between two rounds of gossip, which is chitchat's only timer.
    interval: Duration,
    /// The time of the node's first input, on the simulation's clock and on the runtime's.
    origin: Option<(Duration, Instant)>,
}

impl Node {
    fn new(start: &StartParameters) -> Self {
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build();
        let runtime = runtime.expect("a runtime without IO always starts");
        let ((incoming, to_read), (to_write, outgoing)) =
            (unbounded_channel(), unbounded_channel());
        let codec = runtime.block_on(ChannelTransport::default().open(address(start.me)));
        let transport = SimulatedTransport(Mutex::new(Some(SimulatedSocket {
            address: address(start.me),
            codec: codec.expect("the address is free"),
            incoming: to_read,
            outgoing: to_write,
        })));
        let (handle, live) = runtime
            .block_on(spawn(start, &transport))
            .expect("the socket opens");
        Self {
            runtime,
            _handle: handle,
            live,
            incoming,
            outgoing,
            interval: start.scaled_timer(GOSSIP_INTERVAL),
            origin: None,
        }
    }
}

impl Member for Node {
    fn handle(&mut self, now: Duration, input: Input<'_>, out: &mut Outbox) {
        match input {
            Input::Timeout => {}
            Input::Datagram { bytes, .. } => {
                self.incoming
                    .send(Placeholder::take_message(bytes))
                    .expect("chitchat runs");
            }
            // chitchat has no leave message, so the others find out as they do after a crash.
            Input::Leave => return,
        }
        let started = self.runtime.block_on(async {
            let (started, origin) = *self.origin.get_or_insert((now, Instant::now()));
            tokio::time::advance(origin + now.saturating_sub(started) - Instant::now()).await;
            // After a stall, the missed rounds take several turns of the task.
            loop {
                let sent = self.outgoing.len();
                tokio::task::yield_now().await;
                if self.outgoing.len() == sent {
                    return started;
                }
            }
        });
        while let Ok((to, message)) = self.outgoing.try_recv() {
            out.datagrams.push((node_at(to), Placeholder::of(message)));
        }
        if self.live.has_changed().unwrap_or_default() {
            out.set_view(view(&mut self.live));
        }
        let rounds = now.saturating_sub(started).as_nanos() / self.interval.as_nanos();
        out.wake_at(started + self.interval * u32::try_from(rounds + 1).unwrap_or(u32::MAX));
    }
}

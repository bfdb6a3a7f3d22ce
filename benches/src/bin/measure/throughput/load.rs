//! The load generator of `measure throughput`: it embeds a node, joins the ring, and sends messages
//! as fast as they are accepted.
//!
//! The benchmark starts it on a host through the hidden command `measure load`, and reads its
//! output.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_node::unstable::Stack;
use ringwright_run::bench::sample::float;
use ringwright_runtime::from_conf::settings;
use ringwright_runtime::{FileStore, Launch, NodeHandle};
use ringwright_totem::group::Event;
use ringwright_totem::{GroupName, NodeId};
use tokio::sync::watch;
use tokio::time;

const GROUP: &str = "bench";

/// The daemons' configuration file on each host.
const CONFIG: &str = "/etc/corosync/corosync.conf";
/// The daemons' state directory on each host.
const STATE: &str = "/var/lib/corosync";

/// At a given rate, messages are sent in bursts this far apart, as timers allow.
const TICK: Duration = Duration::from_millis(1);

/// The load to generate.
#[derive(Debug)]
pub(crate) struct Load {
    /// This process's node.
    pub(crate) node: NodeId,
    /// Number of members to wait for first.
    pub(crate) nodes: usize,
    /// The duration of each measurement.
    pub(crate) seconds: u32,
    /// Payload sizes in bytes.
    pub(crate) sizes: Vec<usize>,
    /// Also measure the latency at half the rate.
    pub(crate) latency: bool,
    /// The messages per second at which the latency is measured; `None` for half the full rate.
    pub(crate) rate: Option<f64>,
}

/// Sends messages, and prints `size messages seconds median p99` for each size: first as many as
/// are accepted, then half as many to measure the time from sending to delivery, in microseconds.
pub(crate) fn run(load: &Load) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let node = start(load.node)?;
        let result = embedded(load, &node).await;
        node.shutdown().await;
        result
    })?;
    Ok(ExitCode::SUCCESS)
}

fn print(size: usize, sent: &Sent) -> io::Result<()> {
    let mut out = io::stdout().lock();
    let (messages, took) = (sent.delivered, sent.took.as_secs_f64());
    let [median, p99] = [50, 99].map(|percent| sent.percentile(percent).as_micros());
    writeln!(out, "{size} {messages} {took:.6} {median} {p99}")?;
    out.flush()
}

/// Starts the node; must be called in a runtime.
fn start(me: NodeId) -> Result<NodeHandle, Failure> {
    let text = std::fs::read_to_string(CONFIG)?;
    let parsed = ringwright_conf::parse(CONFIG, text);
    let config = parsed
        .accepted()
        .map_err(|_| Failure::new("corosync.conf has errors"))?;
    let settings = settings(&config, me).map_err(Failure::new)?;
    let store = FileStore::open(STATE, me)?;
    let address = watch::channel(true).1;
    Launch::new(settings.node, 1, store)
        .and_then(|launch| launch.start(settings.transport, address))
        .map_err(Failure::new)
}

async fn embedded(load: &Load, node: &NodeHandle) -> Result<(), Failure> {
    let nodes = load.nodes;
    let formed = move |node: &Stack| {
        node.engine().is_synchronised() && node.engine().ring().members().len() == nodes
    };
    node.until(formed).await.map_err(Failure::new)?;
    for &size in &load.sizes {
        let mut sent = send(node, size, load.seconds, None).await?;
        if load.latency {
            let half = float(sent.delivered) / sent.took.as_secs_f64() / 2.0;
            let rate = load.rate.unwrap_or(half);
            sent.latencies = send(node, size, load.seconds, Some(rate)).await?.latencies;
            sent.latencies.sort_unstable();
        }
        print(size, &sent)?;
    }
    Ok(())
}

/// Result of sending for a while.
struct Sent {
    /// This process's messages that were delivered to it.
    delivered: u64,
    /// The time from the first send until the last delivery.
    took: Duration,
    /// Times from sending to delivery, ascending.
    latencies: Vec<Duration>,
}

impl Sent {
    fn percentile(&self, percent: usize) -> Duration {
        let index = self.latencies.len() * percent / 100;
        self.latencies.get(index).copied().unwrap_or_default()
    }
}

/// Sends messages and waits until all are delivered to this process: as many as the node accepts,
/// or `rate` per second. Latencies are only measured at a given rate.
async fn send(
    node: &NodeHandle,
    size: usize,
    seconds: u32,
    rate: Option<f64>,
) -> Result<Sent, Failure> {
    let group = GroupName::new(GROUP.as_bytes()).map_err(Failure::new)?;
    let mut session = node.join_group(group).await.map_err(Failure::new)?;
    // The first event is our own join: everything of the previous size has been delivered.
    session.recv().await.map_err(Failure::new)?;
    let (sender, me) = (session.sender().clone(), session.process());
    let payload = Bytes::from(vec![b'.'; size]);
    let (accepted, mut delivered) = (Cell::new(0_u64), 0);
    let in_flight = RefCell::new(VecDeque::new());
    let mut latencies = Vec::new();
    let start = time::Instant::now();
    let sending = async {
        let (mut ticks, mut burst) = (time::interval(TICK), start);
        loop {
            if let Some(rate) = rate {
                while float(accepted.get()) >= start.elapsed().as_secs_f64() * rate {
                    ticks.tick().await;
                    burst = time::Instant::now();
                }
                // Latency counts from when the message was due, so it includes waiting for space in
                // the node's queue.
                let due = start + Duration::from_secs_f64(float(accepted.get()) / rate);
                in_flight.borrow_mut().push_back(due.max(burst));
            }
            if let Err(error) = sender.send(payload.clone()).await {
                return Failure::new(error);
            }
            accepted.update(|count| count + 1);
        }
    };
    // Receives until `count` of our messages are delivered.
    let mut receive = async |count: u64| {
        while delivered < count {
            let event = session.recv().await.map_err(Failure::new)?;
            if matches!(event, Event::Message { from, .. } if from == me) {
                delivered += 1;
                let at = in_flight.borrow_mut().pop_front();
                latencies.extend(at.map(|at: time::Instant| at.elapsed()));
            }
        }
        Ok::<_, Failure>(())
    };
    tokio::select! {
        failure = sending => return Err(failure),
        Err(failure) = receive(u64::MAX) => return Err(failure),
        () = time::sleep(Duration::from_secs(seconds.into())) => {}
    }
    receive(accepted.get()).await?;
    Ok(Sent {
        delivered,
        took: start.elapsed(),
        latencies,
    })
}

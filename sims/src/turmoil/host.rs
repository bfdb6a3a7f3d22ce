//! The software of a simulated host: the production loop, and a client that carries out orders and reports events.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use ringwright::{Driver, GroupSender, GroupSession, MemoryStore, Node};
use ringwright_node::{Config, GroupName, Node as Core, NodeId};
use tokio::sync::{Notify, broadcast, mpsc as orders, watch};
use tokio::task::JoinSet;

use super::report::{HostReport, Reporter};
use super::socket::{SharedInFlight, SimulatedTransport, lock};
use crate::history::MessageId;
use crate::host::Exit;
use crate::implementation::Implementation;
use crate::settings::{self, Settings};
use crate::setup::Machine;
use crate::start::{Boot, Start};
use crate::world::Status;

/// Interval at which a client checks a quiet node. Every change of its status comes with an event, after which it is read at once.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The application that runs next to every node.
pub(super) type Application =
    Arc<dyn Fn(NodeId, Node) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send + Sync>;

pub(super) enum Order {
    Join(u32, GroupName),
    Quit(u32, GroupName),
    Send(u32, GroupName, MessageId, Bytes),
    /// All members reload their files.
    Reload,
    /// This node has reloaded its file.
    Reconfigure(Box<Config>),
    Leave,
}

/// The slot from which a host takes the next life to run.
pub(super) type Slot = Arc<Mutex<Option<Incarnation>>>;

/// One life of a node.
pub(super) struct Incarnation {
    pub(super) settings: Arc<Settings>,
    /// The machine, unless it is a default one.
    pub(super) machine: Option<Machine>,
    /// The time that it takes to load.
    pub(super) loads: Duration,
    pub(super) in_flight: SharedInFlight,
    /// True while its address is present.
    pub(super) address: watch::Receiver<bool>,
    pub(super) seed: u64,
    pub(super) store: MemoryStore,
    pub(super) orders: orders::UnboundedReceiver<Order>,
    pub(super) reporter: Reporter,
    pub(super) application: Option<Application>,
}

/// A process in a group: its sender, and the signal to leave.
type Member = (GroupSender, Arc<Notify>);

/// Runs the software of a host; nothing before the node's first start.
pub(super) async fn run(slot: Slot) -> ::turmoil::Result {
    let life = slot.lock().unwrap_or_else(PoisonError::into_inner).take();
    if let Some(life) = life {
        tokio::time::sleep(life.loads).await;
        match boot(&life).await {
            Ok(boot) => run_node(life, boot).await?,
            Err(end) => life.reporter.send(HostReport::Ended(end)),
        }
    }
    Ok(())
}

/// Returns the parameters of the start, once they are known.
async fn boot(life: &Incarnation) -> Result<Boot, Exit> {
    let node = life.reporter.node;
    let start = || {
        let in_flight = lock(&life.in_flight);
        settings::start(
            &life.settings,
            node,
            life.machine.as_ref(),
            in_flight.network.interface(node),
        )
    };
    let mut address = life.address.clone();
    address.mark_unchanged();
    loop {
        match start() {
            Start::Runs(boot) => return Ok(*boot),
            Start::Ends(end) => return Err(end),
            Start::Deaf(_) => unreachable!(
                "the engine doesn't support implementations that fall back to loopback"
            ),
            Start::Waits => life.reporter.send(HostReport::Waits),
        }
        if address.changed().await.is_err() {
            // The world was dropped.
            std::future::pending::<()>().await;
        }
    }
}

async fn run_node(life: Incarnation, mut boot: Boot) -> ::turmoil::Result {
    let Incarnation {
        address,
        seed,
        store,
        mut orders,
        reporter,
        in_flight,
        application,
        ..
    } = life;
    // corosync's socket stays bound when the address is removed.
    let address = match boot.implementation {
        Implementation::Ringwright => address,
        _ => watch::channel(true).1,
    };
    let transport = SimulatedTransport {
        machine: reporter.node,
        // Only knet has several sockets, which the engine doesn't support.
        socket: boot.sockets.swap_remove(0),
        hears_refusals: boot.implementation.hears_refusals(),
        in_flight,
        reporter: reporter.clone(),
    };
    let Ok(handle) = Driver::start(boot.config, seed, transport, store, address) else {
        reporter.send(HostReport::Ended(Exit::Status(8)));
        return Ok(());
    };
    let mut events = handle.events();
    let mut applications = JoinSet::new();
    if let Some(application) = application {
        applications.spawn(application(reporter.node, handle.clone()));
    }
    let mut members: BTreeMap<(u32, GroupName), Member> = BTreeMap::new();
    let mut last = None;
    loop {
        tokio::select! {
            biased;
            event = events.recv() => match event {
                Ok(event) => reporter.send(HostReport::Event(event)),
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                Err(broadcast::error::RecvError::Closed) => break,
            },
            order = orders.recv() => match order {
                Some(order) => execute(order, &handle, &mut members, &reporter).await,
                None => break,
            },
            // tokio catches a task's panic, which must fail the test.
            Some(ended) = applications.join_next() => ended?,
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
        if let Ok(status) = handle.query(status).await
            && last.as_ref() != Some(&status)
        {
            last = Some(status.clone());
            reporter.send(HostReport::Status(Box::new(status)));
        }
    }
    // The application may still see its node end.
    applications.detach_all();
    handle.ended().await;
    reporter.send(HostReport::Left);
    Ok(())
}

async fn execute(
    order: Order,
    handle: &Node,
    members: &mut BTreeMap<(u32, GroupName), Member>,
    reporter: &Reporter,
) {
    match order {
        Order::Join(pid, group) => {
            if let Ok(session) = handle.join_as(pid, group.clone()).await {
                let (sender, quits) = (session.sender().clone(), Arc::new(Notify::new()));
                members.insert((pid, group), (sender, Arc::clone(&quits)));
                tokio::spawn(forward_events(session, quits, reporter.clone()));
            }
        }
        Order::Quit(pid, group) => {
            if let Some((_, quits)) = members.remove(&(pid, group)) {
                quits.notify_one();
            }
        }
        Order::Send(pid, group, message, payload) => {
            if let Some((sender, _)) = members.get(&(pid, group)) {
                reporter.send(HostReport::Sent(message));
                // A refused message is treated as lost, which the checkers must notice.
                let _ = sender.send(payload).await;
            }
        }
        Order::Reload => {
            // Nodes that aren't synchronised yet get the reload later, and nodes that are ending never do.
            let _ = handle.reload().await;
        }
        Order::Reconfigure(config) => {
            // A refused configuration changes nothing.
            let _ = handle.reconfigure(*config).await;
        }
        Order::Leave => {
            let handle = handle.clone();
            tokio::spawn(async move { handle.leave().await });
        }
    }
}

/// Reports the events of a process until it has left.
async fn forward_events(mut session: GroupSession, quits: Arc<Notify>, reporter: Reporter) {
    loop {
        tokio::select! {
            biased;
            event = session.recv() => match event {
                Ok(event) => reporter.send(HostReport::Group(event)),
                Err(_) => break,
            },
            () = quits.notified() => {
                // The session ends with the membership that lacks this process, or with the node.
                let _ = session.leave().await;
            }
        }
    }
}

fn status(node: &Core) -> Status {
    let engine = node.engine();
    engine.check();
    Status {
        phase: engine.ring().phase(),
        ring_id: node.ring_id(),
        members: engine.ring().members().to_vec(),
        synchronised: engine.is_synchronised(),
        quorate: node.is_quorate(),
    }
}

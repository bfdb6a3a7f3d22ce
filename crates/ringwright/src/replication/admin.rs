//! The admin socket, through which the command `ringwright admin` inspects and changes a program's
//! cluster.
//!
//! Its tasks run on the node's thread, so it answers even while the program's own runtime hangs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ringwright_replica::cluster::Role;
use ringwright_runtime::control::admin::{Member, Overview, Peer, Replica, Request, Step};
use ringwright_runtime::control::{self, Answer, Client, Listener};
use ringwright_runtime::{files, host, private_files};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tracing::{Instrument, info};

use crate::ReadinessError;
use crate::replication::cluster::needed_disks;
use crate::replication::error::list;
use crate::replication::replica::{Remote, Status, log_path};
use crate::replication::{LogCondition, ReadError, ReplicatedNode};
use crate::{BuildError, NodeId};

/// The most clients that are served at the same time. Further clients wait.
const CLIENTS_MAX: usize = 16;
/// The longest request, in bytes.
const REQUEST_MAX: u64 = 64 << 10;
/// How long a client may take to send its request.
const REQUEST_TIME: Duration = Duration::from_secs(10);
/// How long a client waits for this node's own digest.
const WORK_TIME: Duration = Duration::from_mins(10);
/// How long the other nodes' digests may take, besides twice the time of this node's digest.
const DIGEST_TIME: Duration = Duration::from_secs(5);
/// The pause before a condition is checked again.
const PAUSE: Duration = Duration::from_millis(25);
/// How often a locked socket is tried. An earlier node that is just ending may still have it.
const LOCK_ATTEMPTS: u32 = 20;

/// Starts a node with an admin socket at this path, if any. The socket is bound first, so that a
/// wrong path starts no node.
pub(crate) async fn with_socket(
    path: Option<PathBuf>,
    launch: impl Future<Output = Result<ReplicatedNode, BuildError>>,
) -> Result<ReplicatedNode, BuildError> {
    let socket = match path {
        Some(path) => AdminSocket::bind(&path)
            .await
            .map_err(|error| BuildError::AdminSocket(path, error))?,
        None => None,
    };
    let mut node = launch.await?;
    if let Some(socket) = socket {
        // The socket's task only gets a weak reference. A handle of its own would keep the node
        // running after the program has dropped its last handle.
        let inner = Arc::new(node.clone());
        host::spawn(socket.serve(Arc::downgrade(&inner)));
        node.admin = Some(inner);
    }
    Ok(node)
}

/// A bound admin socket.
struct AdminSocket {
    listener: Listener,
    /// Keeps other nodes from replacing the socket.
    _lock: files::Lock,
}

impl AdminSocket {
    /// Binds the socket. Returns `None` on a simulated machine, where no client could connect.
    async fn bind(path: &Path) -> io::Result<Option<Self>> {
        if host::simulated().is_some() {
            return Ok(None);
        }
        for _ in 0..LOCK_ATTEMPTS {
            let path = path.to_owned();
            let bind = move || {
                let directory = path
                    .parent()
                    .filter(|parent| *parent != "")
                    .unwrap_or(".".as_ref());
                // A volume's directory may be writable by a group. The socket's mode and the check
                // of each client still keep that group out.
                if !files::exists(directory) {
                    private_files::open_directory(directory)?;
                }
                files::lock(&path.with_added_extension("lock"))?
                    .map(|lock| {
                        Ok(Self {
                            listener: control::listen(&path)?,
                            _lock: lock,
                        })
                    })
                    .transpose()
            };
            if let Some(socket) = host::on_disk(bind).await.flatten()? {
                return Ok(Some(socket));
            }
            sleep(PAUSE).await;
        }
        Err(io::Error::new(
            io::ErrorKind::AddrInUse,
            "another node listens there",
        ))
    }

    /// Serves clients until the node's thread ends.
    async fn serve(self, node: Weak<ReplicatedNode>) {
        let mut clients = JoinSet::new();
        loop {
            tokio::select! {
                Some(_) = clients.join_next() => {}
                accepted = control::accept_trusted(&self.listener), if clients.len() < CLIENTS_MAX => match accepted {
                    Ok(stream) => drop(clients.spawn(serve_client(Client::new(stream), node.clone()).in_current_span())),
                    // The process is probably out of file descriptors.
                    Err(_) => sleep(PAUSE).await,
                },
            }
        }
    }
}

async fn serve_client(mut client: Client, node: Weak<ReplicatedNode>) -> io::Result<()> {
    let (request, node) = match (
        timeout(REQUEST_TIME, client.line(REQUEST_MAX)).await??,
        node.upgrade(),
    ) {
        (Some(Ok(request)), Some(node)) => (request, node),
        (Some(Err(error)), _) => {
            return client
                .answer(&control::error::<()>(format!(
                    "this admin socket doesn't know the request: {error}"
                )))
                .await;
        }
        _ => return Ok(()),
    };
    // These two requests only show the state, so they leave no line in the log.
    if !matches!(request, Request::Overview | Request::Metrics) {
        info!("an operator asks for {request:?}");
    }
    let me = node.me().0;
    match request {
        Request::Overview => return client.answer(&Answer::Ok(overview(&node).await)).await,
        Request::Metrics => return client.answer(&Answer::Ok(node.metrics().await)).await,
        // Both would wait for the program's state.
        Request::Backup(_) | Request::Compare
            if node.view().await.is_ok_and(|view| view.is_hung) =>
        {
            report(&mut client, Err(text(ReadinessError::Hung))).await;
        }
        Request::Backup(directory) => {
            for_each_replica(&mut client, &node, |replica| back_up(replica, &directory)).await;
        }
        Request::Compare => for_each_replica(&mut client, &node, compare).await,
        Request::Drain => {
            // A drain only completes with a majority, so without a majority the operator would wait
            // for ever.
            let step = tokio::select! {
                step = drain(&node) => step,
                why = lost_majority(&node) => Err(format!("node {me} is drained, but can't hand its items over: {why}")),
                () = client.hung_up() => return Ok(()),
            };
            report(&mut client, step).await;
        }
        Request::Undrain => {
            node.undrain().await;
            report(
                &mut client,
                Ok(format!("node {me} may own leaderships and shards again")),
            )
            .await;
        }
        Request::AddPeer(id, address) => {
            let done = format!("node {id} is a peer, and votes once it runs and has caught up");
            let added = node.add_peer(id, address).await.map_err(text);
            report(&mut client, added.map(|()| done)).await;
        }
        Request::RemovePeer(id) => {
            let done = format!("node {id} isn't a peer, and may be stopped");
            let removed = node.remove_peer(id).await.map_err(text);
            report(&mut client, removed.map(|()| done)).await;
        }
        Request::Recover(nodes) => recover(&mut client, &node, nodes).await,
    }
    client.answer(&Answer::Ok(None::<Step>)).await
}

fn text(error: impl std::error::Error) -> String {
    error.to_string()
}

async fn report(client: &mut Client, step: Step) {
    // The work goes on if the client is gone, so that a backup never stops halfway.
    let _ = client.answer(&Answer::Ok(Some(step))).await;
}

/// Drains the node. Fails if the other healthy voters of some replica are no majority.
async fn drain(node: &ReplicatedNode) -> Step {
    node.drain().await.map_err(text)?;
    let me = node.me();
    let confirmed = node.confirm_majority_without(me, false).await;
    confirmed.map_err(|why| format!("node {me} is drained, but don't stop it: {why}"))?;
    Ok(format!(
        "node {me} is drained: it owns nothing, and may be stopped"
    ))
}

/// Waits until a majority fails to answer, and returns the reason.
async fn lost_majority(node: &ReplicatedNode) -> ReadError {
    let registry = node.all_replicas().swap_remove(0);
    loop {
        match registry.barrier().await {
            Ok(()) => sleep(PAUSE).await,
            Err(why) => return why,
        }
    }
}

/// Does some work on each of the program's replicas. A stored replica that isn't declared here
/// counts as a failure.
async fn for_each_replica<F: Future<Output = Step>>(
    client: &mut Client,
    node: &ReplicatedNode,
    work: impl Fn(Remote) -> F,
) {
    let (declared, undeclared) = (node.replicas.all(), undeclared_replicas(node).await);
    if declared.is_empty() && undeclared.is_empty() {
        report(client, Ok("the program has no replica".into())).await;
    }
    for replica in declared {
        let named = |line| format!("{}: {line}", replica.name);
        report(
            client,
            work(replica.clone()).await.map(named).map_err(named),
        )
        .await;
    }
    for name in undeclared {
        report(
            client,
            Err(format!(
                "{name}: this node's program doesn't declare it; its files are left as they are"
            )),
        )
        .await;
    }
}

async fn undeclared_replicas(node: &ReplicatedNode) -> Vec<String> {
    let view = node.view().await.unwrap_or_default();
    let stored = view.registry.replicas().stored().map(|(name, _)| name);
    stored
        .filter(|name| !view.declared.contains(*name))
        .map(Into::into)
        .collect()
}

async fn back_up(replica: Remote, directory: &Path) -> Step {
    let (path, directory) = (
        log_path(directory, &replica.name).with_extension("backup"),
        directory.to_owned(),
    );
    let target = path.clone();
    host::on_disk(move || {
        if files::exists(&target) {
            // The earlier backup may be the only copy of commands that the cluster has lost since.
            Err(io::Error::other(format!(
                "{} exists already: choose another directory",
                target.display()
            )))
        } else if files::exists(&directory) {
            Ok(())
        } else {
            private_files::open_directory(&directory)
        }
    })
    .await
    .flatten()
    .map_err(text)?;
    let index = replica
        .backup(path.clone())
        .await
        .map_err(|error| format!("{} isn't written: {error}", path.display()))?;
    Ok(format!("up to command {index} in {}", path.display()))
}

/// Has all members compute a digest of their states at one new entry, and compares these digests.
async fn compare(replica: Remote) -> Step {
    replica.barrier().await.map_err(text)?;
    let (before, began) = (
        replica.status().await.map_err(text)?.committed,
        Instant::now(),
    );
    let (mut ask_at, mut deadline) = (began, began + WORK_TIME);
    let (status, missing) = loop {
        let status = replica.status().await.map_err(text)?;
        let missing =
            &(&status.voters | &status.members) - &status.digests.keys().copied().collect();
        // This node has its own digest. The time that this took is the measure for how long the
        // other nodes may need.
        if status.compared > before {
            deadline = deadline.min(Instant::now() + 2 * began.elapsed() + DIGEST_TIME);
            // Absent voters can't answer, so only members are waited for.
            if missing.is_disjoint(&status.members) || Instant::now() >= deadline {
                break (status, missing);
            }
        } else if Instant::now() >= deadline || status.is_upgrading {
            return Err("this node computes no digest, as in the middle of an upgrade".into());
        } else if Instant::now() >= ask_at {
            // A change of the sequencer may have lost the request.
            status
                .not_ready
                .map_or(Ok(()), |why| Err(why.to_string()))?;
            replica.compare();
            ask_at = Instant::now() + began.elapsed() + DIGEST_TIME;
        }
        sleep(PAUSE).await;
    };
    let mut groups = BTreeMap::<_, BTreeSet<NodeId>>::new();
    for (node, digest) in status
        .digests
        .into_iter()
        .chain(missing.into_iter().map(|node| (node, None)))
    {
        groups.entry(digest).or_default().insert(node);
    }
    let describe = |(digest, nodes): (&Option<u64>, _)| {
        format!(
            "{} on node {}",
            digest.map_or("no digest".into(), |digest| format!("{digest:016x}")),
            list(nodes)
        )
    };
    let details = groups.iter().map(describe).collect::<Vec<_>>().join("; ");
    match (groups.keys().flatten().count(), groups.contains_key(&None)) {
        (1, false) => Ok(format!("equal: {details}")),
        (0 | 1, _) => Err(format!("incomplete: {details}")),
        _ => Err(format!("DIFFERENT: {details}")),
    }
}

/// Lets the cluster go on with these nodes, and reports what that has cost.
async fn recover(client: &mut Client, node: &ReplicatedNode, nodes: BTreeSet<u32>) {
    let recovered = match node.recover(nodes.clone()).await {
        Ok(recovered) => recovered,
        Err(error) => return report(client, Err(text(error))).await,
    };
    let mut lines = vec![format!("the cluster goes on with node {}", list(&nodes))];
    lines.extend(recovered.commands.iter().map(|(name, commands)| {
        format!("{name}: goes on from command {commands}; any later command is lost")
    }));
    if !recovered.given_up.is_empty() {
        let nodes = list(&recovered.given_up);
        lines.push(format!(
            "given up: the earlier disk of node {nodes}; keep it, but don't start it"
        ));
    }
    for line in lines {
        report(client, Ok(line)).await;
    }
}

async fn overview(node: &ReplicatedNode) -> Overview {
    let mut overview = Overview {
        node: node.me().0,
        not_ready: node.readiness().await.err().map(text),
        undeclared: undeclared_replicas(node).await,
        ..Overview::default()
    };
    let view = node.view().await.unwrap_or_default();
    overview.needed_disks = needed_disks(&view, node.me().0, &view.members);
    let recovery = node.replicas_to_recover(view.members.clone()).await;
    overview.not_recoverable = recovery.err().map(text);
    for id in view
        .registry
        .peers()
        .keys()
        .chain(&view.members)
        .chain(&view.identity.voters.nodes())
    {
        let peer = view.registry.peers().get(id);
        let mut role = match peer.map(|peer| peer.role) {
            Some(Role::Learner) => "learner",
            Some(Role::Leaving) => "leaving",
            None if view.identity.voters.get(*id).is_none() => "no peer",
            _ => "voter",
        }
        .to_owned();
        if let Some(name) = view
            .replicas_lacked_by(*id)
            .next()
            .filter(|_| peer.is_some())
        {
            role = format!("{role}, waits for replica {name}");
        }
        overview.peers.insert(
            *id,
            Peer {
                address: peer.map(|peer| peer.address.clone()).unwrap_or_default(),
                role,
                is_present: view.members.contains(id),
            },
        );
    }
    // Without a majority, the last known owners have lost their leases.
    for (group, _, owner) in view.registry.owned().filter(|_| view.is_quorate) {
        *overview
            .owners
            .entry(group.into())
            .or_default()
            .entry(owner.node)
            .or_default() += 1;
    }
    for replica in node.all_replicas() {
        let described = match replica.status().await {
            Ok(status) => describe(node.me(), &status),
            Err(why) => Replica {
                not_ready: Some(why.to_string()),
                ..Replica::default()
            },
        };
        overview.replicas.push(Replica {
            name: replica.name,
            ..described
        });
    }
    overview
}

fn describe(me: NodeId, status: &Status) -> Replica {
    let member = |node: &NodeId| Member {
        is_voter: status.voters.contains(node),
        is_present: status.members.contains(node) && !status.silent.contains(node)
            || status.healthy_voters.contains(node),
        is_healthy: status.healthy_voters.contains(node),
        differs: status.differences.contains_key(node),
        unstored: status.lag.get(node).copied().unwrap_or(0),
        commands: status.commands_by_node.get(node).copied(),
        transfer: if *node == me {
            status.fetching
        } else {
            status.sending.get(node).copied()
        },
    };
    Replica {
        name: String::new(),
        not_ready: status.not_ready.map(|reason| reason.to_string()),
        is_unavailable: status.unavailability.is_some(),
        is_log_unsound: status.log_condition != LogCondition::Sound,
        is_in_doubt: status.is_in_doubt,
        sequencer: status.sequencer.map(u32::from),
        commands: status.commands,
        failures_tolerated: status.failures_tolerated(),
        members: status
            .voters
            .union(&status.members)
            .map(|node| (node.0, member(node)))
            .collect(),
    }
}

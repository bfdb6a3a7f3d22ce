//! The task that connects this process's member with the registry, the network and the program.

use std::collections::BTreeSet;
use std::future::pending;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use ringwright_cluster::{Command, Loss, Member, Offer, Output, Profile, Registry};
use ringwright_node::{Event, Input, NodeId, ring};
use ringwright_replica::Fence;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{info, warn};

use super::Shared;
use super::error::ClusterError;
use super::term::{Holding, Holdings, Phase};
use super::view::Members;
use crate::directory::Agreed;
use crate::replica::{ApplyError, Pulse, Replica, Ties, list};
use crate::request::{Control, Topic};
use crate::{Node, host};

/// The most leaderships and assignments of one process.
const GROUPS_MAX: usize = 1024;
/// Datagrams that wait for the task. Their senders repeat them.
const DATAGRAMS_MAX: usize = 512;
/// A node that leaves waits this long for the others to take note. Otherwise they wait for its lease.
const LEAVE_TIME: Duration = Duration::from_secs(2);
/// The pause after a command has failed.
const RETRY: Duration = Duration::from_millis(100);

pub(super) enum Request {
    /// Makes an offer with its grace, or withdraws it.
    Offer(
        String,
        Option<(Offer, Duration)>,
        oneshot::Sender<Result<(), ClusterError>>,
    ),
    Data(Vec<u8>, oneshot::Sender<()>),
    /// The node accepts the key with this fingerprint.
    Key(u32, oneshot::Sender<()>),
    /// The sender is dropped when the task ends.
    Leave(oneshot::Sender<()>),
}

/// What the task tells the program.
#[derive(Clone, Debug)]
pub(super) struct Published {
    pub(super) agreed: watch::Receiver<Agreed>,
    /// The last registry, while the node is quorate.
    pub(super) registry: watch::Receiver<Option<Arc<Registry>>>,
    pub(super) members: watch::Receiver<Members>,
    pub(super) holdings: watch::Receiver<Holdings>,
    /// Why the task has ended.
    pub(super) end: Arc<OnceLock<String>>,
}

/// The replica's pulse; then, if it serves, its state and the shortest lease that the ring asks for.
type Look = Result<(Pulse, Option<(Arc<Registry>, Duration)>), ApplyError>;
type Job<T> = Option<Pin<Box<dyn Future<Output = T> + Send>>>;

pub(super) struct Task {
    node: Node,
    /// The ties of the program's replicas.
    ties: Arc<Ties>,
    replica: Replica<Shared>,
    member: Member,
    last: Arc<Registry>,
    /// What the ring was last told: the quorum, and its members.
    told: (bool, BTreeSet<u32>),
    /// The processes whose list of peers was compared with the agreed one, and whether they were peers then.
    compared: BTreeSet<(u64, bool)>,
    /// The tokens of recalled items, each once its last term is dropped.
    dropped: JoinSet<u64>,
    leaving: Option<(Instant, Vec<oneshot::Sender<()>>)>,
    until: watch::Sender<Instant>,
    agreed: watch::Sender<Agreed>,
    registry: watch::Sender<Option<Arc<Registry>>>,
    members: watch::Sender<Members>,
    holdings: watch::Sender<Holdings>,
    end: Arc<OnceLock<String>>,
}

async fn finish<T>(job: &mut Job<T>) -> T {
    let done = match job {
        Some(job) => job.await,
        None => pending().await,
    };
    *job = None;
    done
}

async fn look(node: Node, replica: Replica<Shared>) -> Look {
    // The state is at least as new as the pulse, because it is read afterwards.
    let pulse = replica.pulse().borrow().clone();
    if !pulse.serves {
        return Ok((pulse, None));
    }
    let least = node.query(|node| {
        let timing = node.config().timing();
        let is_patient = node.engine().ring().conditions().is_patient;
        is_patient.then(|| timing.token() + timing.consensus())
    });
    let least = least.await.ok().flatten().unwrap_or_default();
    Ok((pulse, Some((replica.peek(|it| it.0.clone()).await?, least))))
}

async fn apply(replica: Replica<Shared>, commands: Vec<Command>) {
    // They share a write. None depends on another: each is right for the registry from which all were derived.
    let mut calls = JoinSet::new();
    for command in commands {
        let replica = replica.clone();
        calls.spawn(async move { replica.apply(command).await });
    }
    let mut has_failed = false;
    while let Some(result) = calls.join_next().await {
        has_failed |= !matches!(result, Ok(Ok(_)));
    }
    if has_failed {
        sleep(RETRY).await;
    }
}

fn set<T: PartialEq>(sender: &watch::Sender<T>, value: T) -> bool {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known)
}

impl Task {
    pub(super) fn new(
        node: Node,
        ties: Arc<Ties>,
        replica: Replica<Shared>,
        profile: Profile,
    ) -> (Self, Published) {
        let task = Self {
            member: Member::new(node.clock.elapsed(), node.me.0, host::unique(), profile),
            node,
            ties,
            replica,
            last: Arc::default(),
            told: Default::default(),
            compared: BTreeSet::new(),
            dropped: JoinSet::new(),
            leaving: None,
            until: watch::Sender::new(Instant::now()),
            agreed: watch::Sender::default(),
            registry: watch::Sender::default(),
            members: watch::Sender::default(),
            holdings: watch::Sender::default(),
            end: Arc::default(),
        };
        let published = Published {
            agreed: task.agreed.subscribe(),
            registry: task.registry.subscribe(),
            members: task.members.subscribe(),
            holdings: task.holdings.subscribe(),
            end: task.end.clone(),
        };
        (task, published)
    }

    fn now(&self) -> Duration {
        self.node.clock.elapsed()
    }

    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        let why = self.serve(&mut requests).await;
        self.end.get_or_init(|| why);
        self.member.leave();
        self.handle_outputs();
        let has_left = self.leaving.is_some();
        self.on_look((Pulse::default(), None), has_left).await;
    }

    /// Returns why it has ended.
    async fn serve(&mut self, requests: &mut mpsc::Receiver<Request>) -> String {
        let mut events = self.node.events();
        let mut datagrams = self.node.listen(Topic::Leases, &[], DATAGRAMS_MAX).await;
        let (mut changes, mut pulse) = (self.replica.watch(), self.replica.pulse());
        let (mut looking, mut applying): (Job<Look>, Job<()>) = (None, None);
        // Commands are only derived from a look that began after the last ones had ended.
        let (mut is_stale, mut is_fresh, mut has_handle) = (true, false, true);
        loop {
            if looking.is_none() && std::mem::take(&mut is_stale) {
                looking = Some(Box::pin(look(self.node.clone(), self.replica.clone())));
                is_fresh = applying.is_none();
            }
            let due = self
                .member
                .poll_timeout(self.now())
                .map(|at| self.node.clock.after(at));
            let due = due
                .into_iter()
                .chain(self.leaving.as_ref().map(|it| it.0))
                .min();
            tokio::select! {
                biased;
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => self.member.on_timeout(self.now()),
                Some(datagram) = datagrams.recv() => self.on_datagram(&datagram),
                look = finish(&mut looking) => match look {
                    Ok(look) => self.on_look(look, false).await,
                    Err(ApplyError::Ended(why)) => return why,
                    Err(_) => is_stale = true,
                },
                () = finish(&mut applying) => (is_stale, is_fresh) = (true, false),
                Some(Ok(token)) = self.dropped.join_next() => self.member.let_go(token),
                request = requests.recv(), if has_handle => {
                    has_handle = request.is_some();
                    self.on_request(request.unwrap_or_else(|| Request::Leave(oneshot::channel().0)));
                }
                event = events.recv() => match event {
                    Err(RecvError::Closed) => return self.node.ended().await.to_string(),
                    Ok(Event::Ring(ring::Event::Mode(..))) | Err(_) => is_stale = true,
                    Ok(_) => {}
                },
                beat = pulse.changed() => match beat {
                    Ok(()) => is_stale = true,
                    Err(_) => return self.replica.why_ended(),
                },
                Ok(()) = changes.changed() => is_stale = true,
            }
            self.handle_outputs();
            if self
                .leaving
                .as_ref()
                .is_some_and(|it| self.member.has_left() || it.0 <= Instant::now())
            {
                return "it has left".into();
            }
            if is_fresh && looking.is_none() && applying.is_none() {
                let floor = u64::try_from(host::since_1970().as_micros()).unwrap_or(0);
                let commands = self.member.commands(self.now(), floor);
                if !commands.is_empty() {
                    applying = Some(Box::pin(apply(self.replica.clone(), commands)));
                }
            }
        }
    }

    fn on_request(&mut self, request: Request) {
        // A caller may be gone.
        match request {
            Request::Offer(group, Some((offer, grace)), reply) => {
                let result = if self.leaving.is_some() {
                    Err(ClusterError::Ended("it is leaving".into()))
                } else if self.member.groups().filter(|it| *it != group).count() == GROUPS_MAX {
                    Err(ClusterError::Refused(format!(
                        "a node has at most {GROUPS_MAX} leaderships and assignments"
                    )))
                } else {
                    self.member.offer(group, offer, grace);
                    Ok(())
                };
                let _ = reply.send(result);
            }
            Request::Offer(group, None, reply) => {
                self.member.resign(&group);
                self.handle_outputs();
                let _ = reply.send(Ok(()));
            }
            Request::Data(data, reply) => {
                self.member.profile_mut().data = data;
                let _ = reply.send(());
            }
            Request::Key(key, reply) => {
                self.member.profile_mut().key = key;
                self.publish_members();
                let _ = reply.send(());
            }
            Request::Leave(reply) => {
                self.member.leave();
                self.leaving
                    .get_or_insert_with(|| (Instant::now() + LEAVE_TIME, Vec::new()))
                    .1
                    .push(reply);
            }
        }
    }

    fn on_datagram(&mut self, bytes: &[u8]) {
        if let Ok((from, datagram)) = postcard::from_bytes(bytes) {
            self.member.on_datagram(self.now(), from, datagram);
        }
    }

    async fn on_look(
        &mut self,
        (pulse, state): (Pulse, Option<(Arc<Registry>, Duration)>),
        is_quiet: bool,
    ) {
        let agreed = state
            .as_ref()
            .map(|(registry, _)| (registry.clone(), pulse.members.clone()));
        let voters = state.as_ref().map(|(registry, _)| registry.voters());
        self.node.ties.set_voters(voters.as_ref());
        self.ties.set_voters(voters.as_ref());
        let is_quorate = state.is_some() || self.told.0 && pulse.may_serve;
        if let Some((registry, least)) = state {
            self.member.set_least_lease(least);
            self.member
                .on_registry(self.now(), registry.clone(), pulse.members.clone());
            self.last = registry;
            self.compare_lists();
        } else {
            self.member.on_break();
        }
        self.agreed.send_replace(agreed);
        self.registry
            .send_replace(is_quorate.then(|| self.last.clone()));
        let told = (is_quorate, pulse.members);
        let is_news = std::mem::replace(&mut self.told, told) != self.told;
        self.publish_members();
        if is_news && !is_quiet {
            let call = Control::Call(Input::Quorate(is_quorate), oneshot::channel().0);
            // The node may have ended.
            let _ = self.node.outbox.control.send(call).await;
        }
    }

    fn publish_members(&mut self) {
        let mut members = Members::new(
            self.told.0,
            &self.told.1,
            &self.last,
            self.member.profile_mut().key,
        );
        members.other_keys.remove(&self.node.me.0);
        if set(&self.members, members) {
            self.members.borrow().record(self.node.me.0);
        }
    }

    /// Logs each process that was started with other peers than the agreed ones, or is none of them.
    fn compare_lists(&mut self) {
        let peers: BTreeSet<u32> = self.last.peers().keys().copied().collect();
        let before = std::mem::take(&mut self.compared);
        for (process, node, profile) in self.last.running() {
            let is_peer = peers.contains(&node);
            self.compared.insert((process, is_peer));
            if before.contains(&(process, is_peer)) {
                continue;
            }
            let (agreed, listed) = (list(&peers), list(&profile.listed));
            if !is_peer && before.contains(&(process, true)) {
                info!("node {node} was removed, and may be stopped; the peers are {agreed}");
            } else if !is_peer {
                warn!(
                    "node {node} was started with the peers {listed}, but the cluster has agreed on {agreed}: it doesn't vote or lead until `add_peer` adds it"
                );
            } else if profile.listed != peers && !before.contains(&(process, false)) {
                warn!(
                    "node {node} was started with the peers {listed}, but the cluster has agreed on {agreed}, and that list holds"
                );
            }
        }
    }

    fn handle_outputs(&mut self) {
        let (me, until) = (
            self.node.me.0,
            self.node.clock.after(self.member.valid_until()),
        );
        let (mut datagrams, mut holdings) = (Vec::new(), None);
        while let Some(output) = self.member.poll_output() {
            if let Output::Send(to, datagram) = output {
                let bytes = postcard::to_extend(&(me, datagram), Topic::Leases.header());
                datagrams.push((
                    NodeId(to),
                    Bytes::from(bytes.expect("serialization to a vector never fails")),
                ));
            } else {
                let holdings = holdings.get_or_insert_with(|| self.holdings.borrow().clone());
                self.change_holdings(output, holdings);
            }
        }
        // Terms that are over mustn't get the new lease.
        self.until.send_replace(until);
        if let Some(holdings) = holdings {
            self.ties
                .set_fences(holdings.values().map(|it| it.fence.clone()).collect());
            let count = u32::try_from(holdings.len()).unwrap_or(u32::MAX);
            metrics::gauge!("ringwright_terms", "node" => me.to_string()).set(count);
            metrics::gauge!("ringwright_lease_seconds", "node" => me.to_string())
                .set(self.member.lease());
            self.holdings.send_replace(holdings);
        }
        self.node.send_direct(datagrams);
    }

    fn change_holdings(&mut self, output: Output, holdings: &mut Holdings) {
        match output {
            Output::Won { group, key, token } => {
                info!("{group}: this node has won token {token}");
                let name = [group.as_bytes(), &[0], &key].concat();
                let (phase, until) = (watch::Sender::new(Phase::Held), self.until.subscribe());
                holdings.insert(
                    token,
                    Arc::new(Holding {
                        group,
                        key,
                        fence: Fence { name, token },
                        phase,
                        until,
                    }),
                );
            }
            Output::Recalled(token) => {
                let holding = holdings[&token].clone();
                holding.phase.send_replace(Phase::Recalled);
                self.dropped.spawn(async move {
                    holding.phase.closed().await;
                    token
                });
            }
            Output::Lost(token, why) => {
                let holding = holdings.remove(&token).expect("it was won");
                holding.phase.send_replace(Phase::Lost);
                let group = &holding.group;
                if why == Loss::LetGo {
                    info!("{group}: this node has let go of token {token}");
                } else {
                    warn!("{group}: this node has lost token {token}: {why}");
                    metrics::counter!("ringwright_terms_lost_total", "node" => self.node.me.0.to_string()).increment(1);
                }
            }
            Output::Send(..) => {}
        }
    }
}

//! The task that connects a replica with its group, its disk and its callers.

mod callers;
mod cluster;
mod jobs;

use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Break, Continue};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ringwright_node::{Event, GroupName, group};
use ringwright_replica::{Config, Failure, Obstacle, Output, Replica, Stranger, Trust};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use super::direct::Direct;
use super::error::Waiting;
use super::open::{Claim, Opened, STRANGER};
use super::parts::{Incoming, Outgoing};
use super::state::Applier;
use super::ties::Pulse;
use crate::clock::Clock;
use crate::{GroupSession, Node, NodeEvent, Reader, Refused, files, host};
use callers::Callers;
pub(super) use callers::{Query, Request};
use cluster::Cluster;
use jobs::Jobs;

/// Process id of replicas, which limits a node to one replica of each name.
const PID: u32 = 0x7270;
/// Time between attempts to store after an error, and for which an obstacle lasts before it is logged.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The most events, and requests, that are handled before their outputs.
const BATCH_MAX: usize = 1024;

/// The replica ends, for this reason.
type Flow = ControlFlow<String>;

/// The task's ends of the channels to its handles.
pub(super) struct Channels {
    pub(super) requests: mpsc::UnboundedReceiver<Request>,
    pub(super) changes: watch::Sender<u64>,
    pub(super) pulse: watch::Sender<Pulse>,
    pub(super) end: Arc<OnceLock<String>>,
    pub(super) claim: Weak<Claim>,
}

struct Task {
    node: Node,
    name: String,
    group: GroupName,
    session: GroupSession,
    feed: Reader<NodeEvent>,
    replica: Replica<Applier>,
    outgoing: Outgoing,
    incoming: Incoming,
    direct: Direct,
    members: BTreeSet<u32>,
    clock: Clock,
    jobs: Jobs,
    callers: Callers,
    cluster: Cluster,
    /// True until a replica that was opened with a damaged log serves. Its state may be far too old to show.
    is_damaged: bool,
    /// Why the others have refused its log.
    stranger: Option<Stranger>,
    /// True if the replica served after the last outputs; a change is logged.
    serves: bool,
    /// The obstacle that was logged last, and when to look for another.
    obstacle: Option<Obstacle>,
    obstacle_at: Option<Duration>,
}

/// Joins the replica's group and starts its task.
pub(super) async fn start(
    node: Node,
    name: &str,
    (voters, timeout): (Option<BTreeSet<u32>>, Duration),
    opened: Opened,
    channels: Channels,
) -> Result<(), Refused> {
    let group = group_name(name)?;
    // Subscribe before joining, to miss no event.
    let feed = node.feed();
    let session = node.join_as(PID, group.clone()).await?;
    let direct = Direct::open(&node, name).await;
    let cluster = Cluster::new(&node.ties, voters.is_none(), channels.pulse);
    let voters = match voters.or_else(|| cluster.first_voters()) {
        Some(voters) => voters,
        None => nodelist(&node).await?,
    };
    let mark = opened
        .file
        .as_ref()
        .map(|it| it.path().with_extension(STRANGER));
    let config = Config::new(node.me().0, voters, host::unique())
        .with_version(opened.state.format())
        .with_direct(true)
        .with_own_store(opened.state.has_own_store())
        .with_volatile_log(opened.file.is_none())
        .with_commands(opened.commands);
    let whole = opened.needs_whole_log.then(|| opened.log.to_record());
    let state = Applier::new(opened.state, opened.stored);
    let replica = Replica::new(config, opened.log, state, Duration::ZERO);
    let mut task = Task {
        outgoing: Outgoing::new(session.sender().clone()),
        incoming: Incoming::default(),
        direct,
        node,
        name: format!("replica {name}"),
        group,
        session,
        feed,
        is_damaged: replica.status().trust == Trust::Damaged,
        replica,
        members: BTreeSet::new(),
        clock: Clock::start(),
        jobs: Jobs::new(opened.file, whole, opened.snapshots),
        callers: Callers::new(timeout),
        cluster,
        stranger: None,
        serves: false,
        obstacle: None,
        obstacle_at: None,
    };
    // Events arrive through the feed.
    task.session.detach();
    let (mut requests, changes, end, claim) = (
        channels.requests,
        channels.changes,
        channels.end,
        channels.claim,
    );
    host::spawn(async move {
        let Break(why) = task.run(&mut requests, &changes).await;
        if let Some((mark, why)) = mark.zip(task.stranger) {
            mark_stranger(mark, why).await;
        }
        if let Some(claim) = claim.upgrade() {
            claim.release();
        }
        // Callers learn of the end when the task and the channel are dropped.
        end.get_or_init(|| why);
    });
    Ok(())
}

async fn nodelist(node: &Node) -> Result<BTreeSet<u32>, Refused> {
    node.query(|node| {
        node.config()
            .nodes()
            .iter()
            .map(|entry| entry.id.0)
            .collect()
    })
    .await
}

/// Keeps a log that the others have refused from being opened again. If this fails, they refuse it again.
async fn mark_stranger(mark: PathBuf, why: Stranger) {
    let write = move || {
        files::replace(
            mark.parent().unwrap_or(&mark),
            &mark,
            why.to_string().as_bytes(),
        )
    };
    let _ = host::on_disk(write).await;
}

pub(super) fn group_name(name: &str) -> Result<GroupName, Refused> {
    GroupName::try_from(&*format!("ringwright.replica.{name}")).map_err(|_| Refused::GroupName)
}

impl Task {
    async fn run(
        &mut self,
        requests: &mut mpsc::UnboundedReceiver<Request>,
        changes: &watch::Sender<u64>,
    ) -> ControlFlow<String, std::convert::Infallible> {
        // Moving a timer costs more than waking early, so it is only moved forward in time once it has expired.
        let mut timer = std::pin::pin!(sleep(Duration::ZERO));
        loop {
            if let Some(deadline) = self
                .deadline()
                .filter(|at| timer.is_elapsed() || *at < timer.deadline())
            {
                timer.as_mut().reset(deadline);
            }
            let is_set = !timer.is_elapsed() || self.deadline().is_some();
            let mut is_due = false;
            tokio::select! {
                // Whatever comes first, events and requests are taken below.
                biased;
                done = self.jobs.next() => self.on_done(done)?,
                () = &mut timer, if is_set => is_due = true,
                () = self.cluster.changed() => self.follow_cluster(),
                request = requests.recv() => match request {
                    Some(request) => self.on_request(self.now(), request),
                    None => return Break("its handles were dropped".into()),
                },
                event = self.feed.recv() => self.on_feed(event).await?,
                Some((from, report)) = self.direct.recv() => self.replica.on_direct(self.now(), from, &report),
            }
            // Events and requests received meanwhile share the disk's next write.
            for _ in 0..BATCH_MAX {
                let Some(event) = self.feed.try_recv().transpose() else {
                    break;
                };
                self.on_feed(event).await?;
            }
            let now = self.now();
            for (from, report) in std::iter::from_fn(|| self.direct.try_recv()).take(BATCH_MAX) {
                self.replica.on_direct(now, from, &report);
            }
            for request in std::iter::from_fn(|| requests.try_recv().ok()).take(BATCH_MAX) {
                self.on_request(now, request);
            }
            if is_due {
                self.on_timeout(now);
            }
            self.handle_outputs()?;
            self.publish_pulse();
            let applied = self.replica.applied();
            changes.send_if_modified(|known| std::mem::replace(known, applied) != applied);
        }
    }

    fn now(&self) -> Duration {
        self.clock.elapsed()
    }

    fn deadline(&self) -> Option<Instant> {
        let times = [
            self.replica.poll_timeout(),
            self.callers.deadline(),
            self.jobs.retry_at,
            self.obstacle_at,
        ];
        times
            .into_iter()
            .flatten()
            .min()
            .map(|at| self.clock.after(at))
    }

    fn on_timeout(&mut self, now: Duration) {
        self.replica.on_timeout(now);
        self.jobs.retry_at.take_if(|at| *at <= now);
        self.expire_callers(now);
        if self.obstacle_at.take_if(|at| *at <= now).is_some() {
            let waiting = Waiting::from(self.replica.status());
            if std::mem::replace(&mut self.obstacle, waiting.obstacle) != waiting.obstacle
                && waiting.obstacle.is_some()
            {
                warn!("{} takes no commands{waiting}", self.name);
            }
        }
    }

    async fn on_feed(&mut self, event: Result<NodeEvent, RecvError>) -> Flow {
        let now = self.now();
        match event {
            Ok(NodeEvent::Node(Event::Transitional(_))) => self.on_break(),
            Ok(NodeEvent::Node(Event::Synchronised(_))) => {
                self.replica.on_members(now, &self.members);
            }
            Ok(NodeEvent::Group(group::Event::Message {
                group,
                from,
                payload,
            })) if group == self.group => {
                if let Some(message) = self.incoming.push(from.node.0, payload) {
                    self.replica.on_message(now, from.node.0, &message);
                }
            }
            Ok(NodeEvent::Group(group::Event::Membership { group, members, .. }))
                if group == self.group =>
            {
                self.on_break();
                self.members = members.iter().map(|process| process.node.0).collect();
                self.replica.on_members(now, &self.members);
            }
            Ok(_) => return Continue(()),
            Err(RecvError::Lagged(_)) => return Box::pin(self.rejoin()).await,
            Err(RecvError::Closed) => return Break("its node has ended".into()),
        }
        if !self.serves {
            self.obstacle_at.get_or_insert(now + RETRY_INTERVAL);
        }
        Continue(())
    }

    fn on_break(&mut self) {
        self.replica.on_break();
        self.incoming = Incoming::default();
        self.outgoing.cancel_long();
        self.obstacle_at = Some(self.now() + RETRY_INTERVAL);
    }

    /// Rejoins the group after missing events because this task was too slow.
    async fn rejoin(&mut self) -> Flow {
        warn!(
            "{} is too slow for the ring, and joins its group again",
            self.name
        );
        self.on_break();
        self.members.clear();
        loop {
            self.feed = self.node.feed();
            match self.node.join_as(PID, self.group.clone()).await {
                Ok(session) => {
                    self.outgoing = Outgoing::new(session.sender().clone());
                    self.session = session;
                    self.session.detach();
                    return Continue(());
                }
                Err(Refused::Ended(_)) => return Break("its node has ended".into()),
                // The old session has not left yet.
                Err(_) => {
                    // The node refuses this if the session has left meanwhile.
                    let _ = self.session.leave().await;
                    sleep(RETRY_INTERVAL / 10).await;
                }
            }
        }
    }

    fn stop(&self, why: String) -> Flow {
        error!("{} stops, and keeps its log: {why}", self.name);
        Break(why)
    }

    fn handle_outputs(&mut self) -> Flow {
        loop {
            while let Some(output) = self.replica.poll_output() {
                self.handle(output)?;
            }
            if !self.start_reads() {
                break;
            }
        }
        let serves = self.replica.serves();
        if std::mem::replace(&mut self.serves, serves) != serves {
            info!(
                "{} {}",
                self.name,
                if serves {
                    "is ready for commands"
                } else {
                    "pauses commands"
                }
            );
            if serves {
                (self.is_damaged, self.obstacle, self.obstacle_at) = (false, None, None);
            }
        }
        self.answer_callers();
        self.start_jobs();
        Continue(())
    }

    fn handle(&mut self, output: Output) -> Flow {
        let name = &self.name;
        match output {
            Output::Send(message) => self.outgoing.send(message),
            Output::SendDirect(message) => self.direct.send(&self.node, &self.members, &message),
            Output::Save { id, record } => self.save(id, record),
            Output::Compact(compaction) => self.compact(*compaction),
            Output::Load { file, commands } => self.load(file, commands),
            Output::ReadPart(part) => self.jobs.read_part(part),
            Output::WritePart {
                file,
                offset,
                bytes,
            } => self.jobs.write_part(file, offset, bytes),
            Output::Answer { number, reply } => self.callers.on_answer(number, reply),
            Output::Deposed(number) => self.callers.on_deposed(number),
            Output::Read(number) => self.on_read(number),
            Output::Voters(voters) => {
                self.on_voters(&voters);
                self.on_committed_voters(voters);
            }
            Output::Failed(culprit, _) if self.replica.state_mut().is_unreadable => {
                return self.stop(format!(
                    "{culprit} was written by another version of this program"
                ));
            }
            Output::Failed(culprit, failure) => {
                let then = match failure {
                    Failure::Panicked => {
                        "It is skipped once a majority has panicked too; until then, this replica waits in front of it"
                    }
                    Failure::Transient => "It is tried again every second",
                };
                error!(
                    "{name}: {culprit} has failed: {}. {then}",
                    self.replica.state_mut().failure
                );
            }
            Output::Differs {
                node,
                culprit,
                equal,
            } => {
                let range = if equal + 1 == culprit.index {
                    String::new()
                } else {
                    format!(", or one before it and after command {equal},")
                };
                error!(
                    "{name}: {culprit}{range} has had another effect on node {node}: `apply` isn't deterministic"
                );
            }
            Output::Diverged => {
                error!(
                    "{name} has commands that the other nodes have lost. It takes their state, and keeps its own files as *.diverged"
                );
                self.jobs.keep_files();
                self.callers.on_diverged();
                self.cluster.forget_fences();
            }
            Output::Stranger(why) => {
                self.stranger = Some(why);
                return self.stop(format!("{why}; to join them, move its files away, but keep them: if the others have lost their disks, these may be the last copy"));
            }
        }
        Continue(())
    }
}

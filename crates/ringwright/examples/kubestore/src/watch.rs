//! A stream of watches. Each watch gets every change of its keys from a revision on, in order.
//!
//! The stream follows the replica's changes to learn of new revisions, and which keys they touch.
//! The events themselves always come from the database, so a watch that starts in the past and a
//! watch whose client is slow need no special treatment, and nothing is queued.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use etcd_client::proto::{PbWatchRequest, PbWatchRequestUnion, PbWatchResponse};
use ringwright::replication::{Change, Changes, ChangesError, WithStorage};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tonic::{Status, Streaming};

use crate::error::{Refusal, unavailable};
use crate::keys::KeyRange;
use crate::member::{Answer, Member};
use crate::store::{Command, Reply, Store};

/// The interval of progress notifications, and of the checks for a leader. kubeadm gives etcd the
/// same interval for the notifications.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// The id in a response that concerns all watches of the stream, or none.
const NO_WATCH: i64 = -1;

/// One watch.
struct Watch {
    /// The first key of its range.
    key: Vec<u8>,
    /// The end of its range; see [`KeyRange::end`].
    end: Vec<u8>,
    /// The first revision whose events the client hasn't had.
    next: i64,
    /// The types of events to leave out. etcd numbers filters and types alike: 0 for a put, 1 for a
    /// deletion.
    filters: Vec<i32>,
    /// True if events carry the key's previous value.
    with_previous: bool,
    /// True if the client wants to be told the revision while there are no events.
    wants_progress: bool,
    /// True if events were sent in this interval.
    has_had_events: bool,
}

/// The state of one stream.
pub struct Stream {
    /// The member that serves the stream.
    member: Member,
    /// The responses to the client. A slow client only holds up its own stream.
    responses: mpsc::Sender<Answer<PbWatchResponse>>,
    /// The replica's changes after `revision`.
    changes: Changes<WithStorage<Store>>,
    /// The latest revision that the stream knows of. No later event has been sent.
    revision: i64,
    /// The watches by their ids.
    watches: BTreeMap<i64, Watch>,
    /// The watches that a compaction has ended. As in etcd, the client may still cancel them, and
    /// is answered.
    compacted: BTreeSet<i64>,
    /// The next id for a client that chooses none.
    next_id: i64,
    /// True from a progress request until all watches have reached `revision`.
    owes_progress: bool,
}

/// Returns the store's revision, and the changes after it.
async fn follow(member: &Member) -> Answer<(i64, Changes<WithStorage<Store>>)> {
    let (index, revision) = member
        .replica
        .read_indexed(|store| store.revision())
        .await
        .map_err(unavailable)?;
    Ok((revision, member.replica.changes(index)))
}

impl Stream {
    /// Serves a stream until its client is gone. If `needs_leader` is true, the stream also ends
    /// when this member has lost its majority, so that the client goes to another member instead of
    /// seeing no changes.
    pub async fn serve(
        member: Member,
        mut requests: Streaming<PbWatchRequest>,
        responses: mpsc::Sender<Answer<PbWatchResponse>>,
        needs_leader: bool,
    ) -> Answer<()> {
        let (revision, changes) = follow(&member).await?;
        let mut stream = Self {
            member,
            responses,
            changes,
            revision,
            watches: BTreeMap::new(),
            compacted: BTreeSet::new(),
            next_id: 0,
            owes_progress: false,
        };
        let mut ticks = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // A client may close its half of the stream, and still want events.
        let mut has_requests = true;
        loop {
            stream.take_changes().await?;
            let is_behind = stream.send_events().await?;
            if stream.owes_progress && !is_behind {
                stream.answer_progress_request().await?;
            }
            tokio::select! {
                biased;
                () = stream.responses.closed() => return Ok(()),
                _ = ticks.tick() => stream.on_tick(needs_leader).await?,
                request = requests.message(), if has_requests => match request? {
                    Some(request) => stream.on_request(request).await?,
                    None => has_requests = false,
                },
                () = std::future::ready(()), if is_behind => {}
                change = stream.changes.next() => stream.on_change(change).await?,
            }
        }
    }

    async fn send(&self, watch_id: i64, response: PbWatchResponse) -> Answer<()> {
        let response = PbWatchResponse {
            header: self.member.header(self.revision),
            watch_id,
            ..response
        };
        self.responses
            .send(Ok(response))
            .await
            .map_err(|_| Status::cancelled("the client is gone"))
    }

    /// Takes the changes that this member has applied so far.
    async fn take_changes(&mut self) -> Answer<()> {
        while let Some(change) = self.changes.try_next().transpose() {
            self.on_change(change).await?;
        }
        Ok(())
    }

    async fn on_change(
        &mut self,
        change: Result<Change<Command, Reply>, ChangesError>,
    ) -> Answer<()> {
        match change {
            Ok(Change {
                reply: Reply {
                    revision, changed, ..
                },
                ..
            }) => {
                for watch in self
                    .watches
                    .values_mut()
                    .filter(|watch| watch.next > self.revision)
                {
                    let range = KeyRange::new(&watch.key, &watch.end);
                    if !changed
                        .as_ref()
                        .is_some_and(|(lowest, highest)| range.overlaps(lowest, highest))
                    {
                        watch.next = watch.next.max(revision + 1);
                    }
                }
                self.revision = revision;
            }
            // The watches stay where they are, and find what they have missed in the database.
            Err(ChangesError::Behind { .. }) => {
                (self.revision, self.changes) = follow(&self.member).await?
            }
            Err(_) => return Err(Status::unavailable("etcdserver: server stopped")),
        }
        Ok(())
    }

    /// Sends the next events to each watch that is behind. Returns true if a watch is still behind.
    async fn send_events(&mut self) -> Answer<bool> {
        let behind: Vec<i64> = self
            .watches
            .iter()
            .filter(|entry| entry.1.next <= self.revision)
            .map(|entry| *entry.0)
            .collect();
        let mut view = None;
        for id in behind {
            let keys = match view.take() {
                Some(keys) => keys,
                None => self
                    .member
                    .replica
                    .read_local(|store| store.view())
                    .await
                    .map_err(unavailable)??,
            };
            let watch = self.watches.get_mut(&id).expect("it was just listed");
            let mut response = PbWatchResponse::default();
            if watch.next < keys.compacted {
                (response.canceled, response.compact_revision) = (true, keys.compacted);
                self.watches.remove(&id);
                self.compacted.insert(id);
            } else {
                let revisions = watch.next..=self.revision.min(keys.revision);
                (response.events, watch.next) = keys.events(
                    KeyRange::new(&watch.key, &watch.end),
                    revisions,
                    watch.with_previous,
                )?;
                response
                    .events
                    .retain(|event| !watch.filters.contains(&event.r#type));
                watch.has_had_events |= !response.events.is_empty();
            }
            // While a view exists, the database can't reuse its space. So no view is kept while the
            // stream waits for its client.
            view = Some(keys).filter(|_| self.responses.capacity() > 0);
            if response.canceled || !response.events.is_empty() {
                self.send(id, response).await?;
            }
        }
        Ok(self
            .watches
            .values()
            .any(|watch| watch.next <= self.revision))
    }

    async fn on_request(&mut self, request: PbWatchRequest) -> Answer<()> {
        // The request must see every write that this member has answered.
        self.take_changes().await?;
        match request.request_union {
            Some(PbWatchRequestUnion::CreateRequest(request)) => {
                let watch = Watch {
                    key: if request.key.is_empty() {
                        vec![0]
                    } else {
                        request.key
                    },
                    end: request.range_end,
                    next: if request.start_revision == 0 {
                        self.revision + 1
                    } else {
                        request.start_revision
                    },
                    filters: request.filters,
                    with_previous: request.prev_kv,
                    wants_progress: request.progress_notify,
                    has_had_events: false,
                };
                self.create(request.watch_id, watch).await?;
            }
            Some(PbWatchRequestUnion::CancelRequest(request))
                if self.watches.remove(&request.watch_id).is_some()
                    || self.compacted.remove(&request.watch_id) =>
            {
                self.send(
                    request.watch_id,
                    PbWatchResponse {
                        canceled: true,
                        ..Default::default()
                    },
                )
                .await?;
            }
            Some(PbWatchRequestUnion::ProgressRequest(_)) => self.owes_progress = true,
            Some(PbWatchRequestUnion::CancelRequest(_)) | None => {}
        }
        Ok(())
    }

    async fn create(&mut self, mut id: i64, watch: Watch) -> Answer<()> {
        let created = PbWatchResponse {
            created: true,
            ..Default::default()
        };
        let refusal = if !KeyRange::new(&watch.key, &watch.end).contains(&watch.key) {
            Some("mvcc: watcher range is empty")
        } else if watch.next < 0 {
            Some("etcdserver: mvcc: required revision has been compacted")
        } else {
            (id != 0 && self.watches.contains_key(&id))
                .then_some("mvcc: duplicate watch ID provided on the WatchStream")
        };
        if let Some(reason) = refusal {
            return self
                .send(
                    NO_WATCH,
                    PbWatchResponse {
                        canceled: true,
                        cancel_reason: reason.into(),
                        ..created
                    },
                )
                .await;
        }
        if id == 0 {
            id = (self.next_id..)
                .find(|candidate| !self.watches.contains_key(candidate))
                .expect("ids don't run out");
            self.next_id = id + 1;
        }
        self.watches.insert(id, watch);
        self.send(id, created).await
    }

    /// Tells the client that all its watches have had their events up to the stream's revision.
    async fn answer_progress_request(&mut self) -> Answer<()> {
        // A client resumes its watches after the reported revision. A watch that starts at a later
        // revision would then go back.
        if self
            .watches
            .values()
            .all(|watch| watch.next == self.revision + 1)
        {
            self.owes_progress = false;
            self.send(NO_WATCH, PbWatchResponse::default()).await?;
        }
        Ok(())
    }

    /// Checks for a majority, and reports the revision to the watches that have had no events since
    /// the last interval.
    async fn on_tick(&mut self, needs_leader: bool) -> Answer<()> {
        // Only a member without a sequencer has to wait for a read, which fails unless a majority
        // is back within the replica's timeout.
        if needs_leader
            && self
                .member
                .replica
                .status()
                .await
                .map_err(unavailable)?
                .sequencer
                .is_none()
        {
            self.member
                .replica
                .read(|_| ())
                .await
                .map_err(|_| Refusal::NoLeader)?;
        }
        let mut idle = Vec::new();
        for (id, watch) in &mut self.watches {
            if !std::mem::take(&mut watch.has_had_events)
                && watch.wants_progress
                && watch.next == self.revision + 1
            {
                idle.push(*id);
            }
        }
        for id in idle {
            self.send(id, PbWatchResponse::default()).await?;
        }
        Ok(())
    }
}

//! Dispatches the node's events to the sessions: messages of process groups, new rings, and changes
//! of quorum.
//!
//! A single task does this, so that all clients see the events in the same order.

use std::future::pending;
use std::mem::{replace, take};
use std::rc::Rc;

use ringwright_runtime::NodeEvent;
use ringwright_totem::{Event, NodeId};
use tokio::sync::broadcast::error::RecvError;
use tokio::task::yield_now;
use tracing::error;

use super::hub::Hub;
use super::view::{Update, View, Votes};

/// The most events that are dispatched before the sessions' tasks get a turn to send them.
const BATCH_MAX: usize = 256;

/// The most events that are buffered while this task waits for an answer from the node. A full send
/// queue holds about 20,000 messages.
const AHEAD_MAX: usize = 1 << 20;

/// What is known about a change of the ring while its services are being synchronised. Clients are
/// told the result at the end.
#[derive(Default)]
struct RingChange {
    /// The members of the transitional configuration, which move from the old ring to the new one
    /// together.
    together: Vec<NodeId>,
    /// Members of the new ring.
    members: Vec<NodeId>,
    /// Whether the new ring is quorate, if its votes have been counted yet.
    quorate: Option<bool>,
    /// True from the start of a new ring until its services are synchronised.
    is_running: bool,
}

/// Notifies the sessions of events until the node ends.
pub(super) async fn dispatch_events(hub: &Rc<Hub>) {
    let mut feed = hub.daemon.handle.feed();
    let mut progress = RingChange::default();
    let (mut events, mut end) = (Vec::new(), Ok(()));
    loop {
        if end.is_ok() && events.is_empty() {
            end = feed.recv_many(&mut events, BATCH_MAX).await;
        }
        let (batch, received) = (take(&mut events), replace(&mut end, Ok(())));
        // Keep reading while the batch is handled. Handling may query the node, which only answers
        // after it has delivered its backlog, and that backlog may not fit into the feed.
        let read_ahead = async {
            while end.is_ok() && events.len() < AHEAD_MAX {
                end = feed.recv_many(&mut events, AHEAD_MAX).await;
            }
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            () = handle_batch(hub, batch, &mut progress) => {}
            () = read_ahead => {}
        }
        match received {
            Ok(()) => yield_now().await,
            Err(RecvError::Closed) => return,
            Err(RecvError::Lagged(count)) => {
                // The clients would wait forever for the lost messages, so make them reconnect.
                error!("{count} events were lost: disconnecting all processes in groups");
                hub.groups.disconnect();
                // The end of a synchronisation may be among the lost events. It may also still
                // come, so `progress` keeps the members.
                hub.new_ring.send_replace(None);
            }
        }
    }
}

async fn handle_batch(hub: &Rc<Hub>, events: Vec<NodeEvent>, progress: &mut RingChange) {
    let mut is_map_stale = false;
    for event in events {
        match event {
            NodeEvent::Group(event) => hub.groups.deliver(&event, &hub.view),
            NodeEvent::Node(Event::Part { group, from, part }) => {
                hub.groups.deliver_part(&group, from, &part);
            }
            NodeEvent::Node(event) => {
                is_map_stale |= match event {
                    Event::Ring(_) | Event::Undeliverable { .. } => false,
                    // Every member sends its version during a synchronisation. One refresh at the
                    // end is enough.
                    Event::ConfigVersion { .. } => !progress.is_running,
                    _ => true,
                };
                hub.on_event(event, progress).await;
            }
            _ => {}
        }
    }
    if is_map_stale {
        hub.daemon.refresh_map().await;
    }
}

impl Hub {
    async fn on_event(&self, event: Event, progress: &mut RingChange) {
        match event {
            Event::Transitional(ring) => progress.together = ring.members,
            Event::Regular(ring) => {
                progress.is_running = true;
                progress.quorate = None;
                self.listeners
                    .notify(Update::Ring(ring.ring_id, &ring.members));
                self.new_ring
                    .send_replace(Some((ring.ring_id, ring.members.clone())));
                progress.members = ring.members;
            }
            Event::Quorum { quorate, .. } if progress.is_running => {
                progress.quorate = Some(quorate);
            }
            Event::Quorum { quorate, .. } => self.on_votes(quorate).await,
            Event::Synchronised(ring) => {
                progress.is_running = false;
                let members = take(&mut progress.members);
                self.synchronise(ring, members, &progress.together);
                if let Some(quorate) = progress.quorate.take() {
                    self.on_votes(quorate).await;
                }
                self.is_ready.set(true);
                self.new_ring.send_replace(None);
            }
            Event::ExpectedVotes(votes) => self.listeners.notify(Update::ExpectedVotes(votes)),
            _ => {}
        }
    }

    /// Tells the clients about the new ring. A node that is in both rings, but was in another
    /// partition in between, is reported as having left and joined.
    fn synchronise(
        &self,
        ring: ringwright_totem::RingId,
        members: Vec<NodeId>,
        together: &[NodeId],
    ) {
        let before = take(&mut self.view.borrow_mut().members);
        let stayed = |node: &NodeId| together.contains(node) && members.contains(node);
        let left = before.iter().filter(|node| !stayed(node));
        let left: Vec<_> = left.copied().collect();
        let joined = members
            .iter()
            .filter(|node| !before.contains(node) || left.contains(node));
        let joined: Vec<_> = joined.copied().collect();
        let mut view = self.view.borrow_mut();
        view.ring = ring;
        view.members = members;
        // Without a quorum provider, every ring is quorate.
        view.quorate |= !self.has_votes;
        drop(view);
        let view = self.view.borrow();
        let (joined, left) = (&joined[..], &left[..]);
        self.listeners.notify(Update::Synchronised {
            view: &view,
            joined,
            left,
        });
        self.groups.notify_ring(&view);
    }

    /// Tells the clients the result of counting the votes.
    async fn on_votes(&self, quorate: bool) {
        let votes = self.daemon.handle.query(Votes::new).await;
        let mut view = self.view.borrow_mut();
        view.quorate = quorate;
        view.votes = votes.unwrap_or_default();
        drop(view);
        let view: &View = &self.view.borrow();
        self.listeners.notify(Update::Quorum(view));
    }
}

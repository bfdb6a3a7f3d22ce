//! Follows the node's events and notifies the sessions in the same order.

use std::future::pending;
use std::mem::{replace, take};
use std::rc::Rc;

use ringwright::NodeEvent;
use ringwright_node::{Event, NodeId};
use tokio::sync::broadcast::error::RecvError;
use tokio::task::yield_now;
use tracing::error;

use super::hub::Hub;
use super::view::{Update, View, Votes};

/// Number of events after which the sessions' tasks get a turn to send.
const BATCH_MAX: usize = 256;

/// Number of events that are kept while the node is asked for its state. A full send queue holds some 20,000 messages.
const AHEAD_MAX: usize = 1 << 20;

/// A synchronisation in progress.
#[derive(Default)]
struct Progress {
    /// Members that move to the new ring together.
    together: Vec<NodeId>,
    /// Members of the new ring.
    members: Vec<NodeId>,
    /// The result of the new ring's vote count, reported at the end.
    quorate: Option<bool>,
    is_running: bool,
}

/// Notifies the sessions of events until the node ends.
pub(super) async fn follow(hub: &Rc<Hub>) {
    let mut feed = hub.daemon.handle.feed();
    let mut progress = Progress::default();
    let (mut events, mut end) = (Vec::new(), Ok(()));
    loop {
        if end.is_ok() && events.is_empty() {
            end = feed.recv_many(&mut events, BATCH_MAX).await;
        }
        let (batch, received) = (take(&mut events), replace(&mut end, Ok(())));
        // The node answers no question until it has delivered a backlog, which may be longer than the feed.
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
                // They would wait for messages that never arrive, so make them reconnect.
                error!("{count} events were lost: disconnecting all processes in groups");
                hub.groups.disconnect();
            }
        }
    }
}

async fn handle_batch(hub: &Rc<Hub>, events: Vec<NodeEvent>, progress: &mut Progress) {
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
                    // Each member sends one, and the end of the synchronisation follows.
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
    async fn on_event(&self, event: Event, progress: &mut Progress) {
        match event {
            Event::Transitional(ring) => progress.together = ring.members,
            Event::Regular(ring) => {
                progress.is_running = true;
                progress.quorate = None;
                self.listeners
                    .notify(Update::Ring(ring.ring_id, &ring.members));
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
            }
            Event::ExpectedVotes(votes) => self.listeners.notify(Update::ExpectedVotes(votes)),
            _ => {}
        }
    }

    /// Reports a new ring. A node in both rings that didn't move with this one is reported as left and joined.
    fn synchronise(
        &self,
        ring: ringwright_node::RingId,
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
        // Without votes, every ring is quorate.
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

    /// Reports a vote count.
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

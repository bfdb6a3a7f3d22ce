//! The `quorum` service, through which a client such as Pacemaker asks whether the partition is
//! quorate, and subscribes to changes of quorum and membership.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use ringwright_totem::NodeId;

use super::hub::Hub;
use super::outbox::Outbox;
use super::subscribers::Subscription;
use super::view::{Update, UpdateListener, View};
use crate::libqb::message::Malformed;
use crate::libqb::message::quorum::{self, Request, track};
use crate::libqb::{Code, Message};

/// One client's connection to the `quorum` service.
pub(super) struct Session {
    /// The state that all sessions share.
    hub: Rc<Hub>,
    /// Sends updates to the client. It is registered in the hub for as long as the session exists.
    tracker: Rc<Tracker>,
    /// Keeps the ring on corosync's timeouts while the client tracks changes.
    subscription: Option<Subscription>,
}

/// The part of a session that receives events.
struct Tracker {
    /// The queue of events for this client.
    outbox: Rc<Outbox>,
    /// The version of libquorum's callbacks that the client uses: 0, or 1 with separate events for
    /// the membership.
    model: Cell<u32>,
    /// True if the client has subscribed to changes.
    is_tracking: Cell<bool>,
}

impl Session {
    pub(super) fn new(hub: Rc<Hub>, outbox: Rc<Outbox>) -> Self {
        let tracker = Rc::new(Tracker {
            outbox,
            model: Cell::new(0),
            is_tracking: Cell::new(false),
        });
        hub.listeners.add(&tracker);
        Self {
            hub,
            tracker,
            subscription: None,
        }
    }

    pub(super) async fn answer(&mut self, request: &Bytes) -> Result<Message, Malformed> {
        let tracker = &self.tracker;
        let has_provider = self.hub.has_votes;
        Ok(match Request::decode(request)? {
            Request::Quorate => quorum::quorate(self.hub.view.borrow().quorate),
            Request::Track(flags) => {
                let changes = flags & (track::CHANGES | track::CHANGES_ONLY) != 0;
                if changes {
                    self.subscription = Some(self.hub.subscribe_to_membership().await);
                }
                if flags & (track::CURRENT | track::CHANGES) != 0 && has_provider {
                    let view = self.hub.view.borrow();
                    tracker.nodes(&view, &[], &[]);
                    tracker.queue_state_event(&view);
                }
                let was_tracking = tracker
                    .is_tracking
                    .replace(tracker.is_tracking.get() || changes);
                quorum::tracking(if was_tracking { Code::Exist } else { Code::Ok })
            }
            Request::Untrack => {
                tracker.is_tracking.set(false);
                self.subscription = None;
                quorum::untracked()
            }
            Request::Provider => quorum::provider(has_provider),
            Request::Model(model) if model > 1 => quorum::model(Err(Code::InvalidParam)),
            Request::Model(model) => {
                tracker.model.set(model);
                quorum::model(Ok(has_provider))
            }
        })
    }
}

impl Tracker {
    /// Queues an event with the quorum state.
    fn queue_state_event(&self, view: &View) {
        let model = self.model.get();
        let event = quorum::state(model, view.quorate, view.ring, &view.members);
        self.outbox.push(event);
    }

    /// Queues an event with the ring's members, if the client's model has such events.
    fn nodes(&self, view: &View, joined: &[NodeId], left: &[NodeId]) {
        if self.model.get() == 1 {
            let event = quorum::nodes(view.ring, &view.members, joined, left);
            self.outbox.push(event);
        }
    }
}

impl UpdateListener for Tracker {
    fn notify(&self, update: Update<'_>) {
        if !self.is_tracking.get() {
            return;
        }
        match update {
            Update::Synchronised { view, joined, left } => self.nodes(view, joined, left),
            Update::Quorum(view) => self.queue_state_event(view),
            Update::Ring(..) | Update::ExpectedVotes(_) => {}
        }
    }
}

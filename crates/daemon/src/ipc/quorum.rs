//! Sessions of the `quorum` service.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use ringwright_ipc::message::Malformed;
use ringwright_ipc::message::quorum::{self, Request, track};
use ringwright_ipc::{Code, Message};
use ringwright_node::NodeId;

use super::followers::Following;
use super::hub::Hub;
use super::outbox::Outbox;
use super::view::{Subscriber, Update, View};

pub(super) struct Session {
    hub: Rc<Hub>,
    tracker: Rc<Tracker>,
    following: Option<Following>,
}

/// The part of a session that receives events.
struct Tracker {
    outbox: Rc<Outbox>,
    /// The program's event model, 0 or 1.
    model: Cell<u32>,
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
            following: None,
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
                    self.following = Some(self.hub.add_follower().await);
                }
                if flags & (track::CURRENT | track::CHANGES) != 0 && has_provider {
                    let view = self.hub.view.borrow();
                    tracker.nodes(&view, &[], &[]);
                    tracker.state(&view);
                }
                let was_tracking = tracker
                    .is_tracking
                    .replace(tracker.is_tracking.get() || changes);
                quorum::tracking(if was_tracking { Code::Exist } else { Code::Ok })
            }
            Request::Untrack => {
                tracker.is_tracking.set(false);
                self.following = None;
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
    fn state(&self, view: &View) {
        let model = self.model.get();
        let event = quorum::state(model, view.quorate, view.ring, &view.members);
        self.outbox.push(event);
    }

    fn nodes(&self, view: &View, joined: &[NodeId], left: &[NodeId]) {
        if self.model.get() == 1 {
            let event = quorum::nodes(view.ring, &view.members, joined, left);
            self.outbox.push(event);
        }
    }
}

impl Subscriber for Tracker {
    fn notify(&self, update: Update<'_>) {
        if !self.is_tracking.get() {
            return;
        }
        match update {
            Update::Synchronised { view, joined, left } => self.nodes(view, joined, left),
            Update::Quorum(view) => self.state(view),
            Update::Ring(..) | Update::ExpectedVotes(_) => {}
        }
    }
}

//! The `votequorum` service, as used by `corosync-quorumtool` and `corosync-qdevice`. Through it, a
//! client reads and changes votes, and registers and operates this node's quorum device.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use ringwright_runtime::{NodeHandle, RequestError};
use ringwright_totem::quorum::CallError;
use ringwright_totem::{DeviceCall, Event, QuorumCall, Rejected};

use super::hub::Hub;
use super::outbox::Outbox;
use super::subscribers::Subscription;
use super::view::{Update, UpdateListener, View};
use crate::libqb::message::Malformed;
use crate::libqb::message::quorum::track;
use crate::libqb::message::votequorum::{self, Request};
use crate::libqb::{Code, Message};

/// One client's connection to the `votequorum` service.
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
    /// A value chosen by the client, which is sent back with each event; `None` if the client isn't
    /// tracking.
    context: Cell<Option<u64>>,
}

impl Session {
    pub(super) fn new(hub: Rc<Hub>, outbox: Rc<Outbox>) -> Self {
        let tracker = Rc::new(Tracker {
            outbox,
            context: Cell::new(None),
        });
        hub.listeners.add(&tracker);
        Self {
            hub,
            tracker,
            subscription: None,
        }
    }

    pub(super) async fn answer(&mut self, request: &Bytes) -> Result<Message, Malformed> {
        let handle = &self.hub.daemon.handle;
        Ok(match Request::decode(request)? {
            Request::Info(id) => {
                let info = handle.query(move |node| node.vote_info(id));
                votequorum::info(info.await.ok().flatten().as_ref())
            }
            Request::Call(call) => votequorum::done(code(&self.call(call).await)),
            Request::Track(context, flags) => {
                if flags & (track::CHANGES | track::CHANGES_ONLY) != 0 {
                    self.subscription = Some(self.hub.subscribe_to_membership().await);
                }
                votequorum::done(self.track(context, flags))
            }
            Request::Untrack => {
                self.subscription = None;
                let tracked = self.tracker.context.take();
                votequorum::done(tracked.map_or(Code::NotExist, |_| Code::Ok))
            }
        })
    }

    fn track(&self, context: u64, flags: u32) -> Code {
        if flags & (track::CURRENT | track::CHANGES) != 0 {
            let view = self.hub.view.borrow();
            // A ring is announced when its synchronisation begins, so this client would otherwise
            // never learn of it.
            let nodes = match &*self.hub.new_ring.borrow() {
                Some((ring, members)) => votequorum::nodes(context, *ring, members),
                None => votequorum::nodes(context, view.ring, &view.members),
            };
            self.tracker.outbox.push(nodes);
            self.tracker.state(context, &view);
        }
        if self.tracker.context.get().is_some() {
            return Code::Exist;
        }
        if flags & (track::CHANGES | track::CHANGES_ONLY) != 0 {
            self.tracker.context.set(Some(context));
        }
        Code::Ok
    }

    /// Passes a call to votequorum. A change of votes waits until the services are synchronised.
    async fn call(&self, call: QuorumCall) -> Result<(), RequestError> {
        let handle = &self.hub.daemon.handle;
        if let QuorumCall::Device(DeviceCall::Register(_)) = call {
            return register(handle, call).await;
        }
        loop {
            match handle.quorum_call(call.clone()).await {
                Err(RequestError::Rejected(Rejected::Synchronising)) => {
                    handle.until(|node| node.engine().is_synchronised()).await?;
                }
                done => return done,
            }
        }
    }
}

/// Registers the quorum device, and waits until all members know about it.
async fn register(handle: &NodeHandle, call: QuorumCall) -> Result<(), RequestError> {
    let mut events = handle.events();
    handle.quorum_call(call).await?;
    while let Ok(event) = events.recv().await {
        if let Event::DeviceRegistered(result) = event {
            return result.map_err(|error| RequestError::Rejected(Rejected::Quorum(error)));
        }
    }
    Err(RequestError::Ended(handle.ended().await))
}

fn code(result: &Result<(), RequestError>) -> Code {
    match result {
        Ok(()) => Code::Ok,
        Err(RequestError::Rejected(Rejected::Quorum(error))) => match error {
            CallError::TryAgain => Code::TryAgain,
            CallError::InvalidParam => Code::InvalidParam,
            CallError::Access => Code::Access,
            CallError::NotExist => Code::NotExist,
            CallError::Exist => Code::Exist,
            CallError::NameNotFound => Code::NameNotFound,
            CallError::MessageError => Code::MessageError,
        },
        Err(_) => Code::TryAgain,
    }
}

impl Tracker {
    fn state(&self, context: u64, view: &View) {
        let votes = &view.votes;
        let event = votequorum::state(context, view.quorate, &votes.nodes, votes.device);
        self.outbox.push(event);
    }
}

impl UpdateListener for Tracker {
    fn notify(&self, update: Update<'_>) {
        let Some(context) = self.context.get() else {
            return;
        };
        match update {
            Update::Ring(ring, members) => {
                self.outbox.push(votequorum::nodes(context, ring, members));
            }
            Update::Quorum(view) => self.state(context, view),
            Update::ExpectedVotes(votes) => self.outbox.push(votequorum::expected(context, votes)),
            Update::Synchronised { .. } => {}
        }
    }
}

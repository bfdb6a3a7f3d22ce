//! [`Hub`], the state that all sessions of corosync's services share. The module `dispatch` updates
//! it, and the sessions read it to answer requests.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ringwright_totem::{NodeId, RingId};
use tokio::sync::{Notify, watch};

use super::groups::Groups;
use super::shutdown::Shutdowns;
use super::subscribers::{MembershipSubscribers, Subscription};
use super::view::{Listeners, View};
use crate::server::Daemon;

/// The state that all sessions share.
pub(super) struct Hub {
    /// The running node and its configuration.
    pub(super) daemon: Rc<Daemon>,
    /// Notified to stop the daemon.
    pub(super) stop: Rc<Notify>,
    /// True if votequorum is configured; otherwise, every ring is quorate.
    pub(super) has_votes: bool,
    /// The ring and its quorum, as last reported to clients.
    pub(super) view: RefCell<View>,
    /// The new ring and its members, while its services are being synchronised.
    pub(super) new_ring: watch::Sender<Option<(RingId, Vec<NodeId>)>>,
    /// True once the services have been synchronised for the first time. Until then, clients are
    /// told to try again.
    pub(super) is_ready: Cell<bool>,
    /// The sessions that are told about new rings and changes of quorum.
    pub(super) listeners: Listeners,
    /// The clients for whose sake the ring uses conservative timeouts.
    pub(super) subscribers: Rc<MembershipSubscribers>,
    /// The local processes in process groups.
    pub(super) groups: Groups,
    /// The clients that must agree to a shutdown.
    pub(super) shutdowns: Shutdowns,
    /// Notified when a client starts to track the statistics.
    pub(super) stats_tracked: Notify,
}

impl Hub {
    /// Counts a client as a membership subscriber until the result is dropped.
    pub(super) async fn subscribe_to_membership(&self) -> Subscription {
        self.subscribers.add(&self.daemon.handle).await
    }

    /// Waits until no ring is being synchronised.
    pub(super) async fn synchronised(&self) {
        if self.new_ring.borrow().is_some() {
            // This can't fail, because the hub has the sender.
            let _ = self.new_ring.subscribe().wait_for(Option::is_none).await;
        }
    }

    pub(super) fn new(daemon: Rc<Daemon>, stop: Rc<Notify>) -> Self {
        Self {
            has_votes: daemon.file.keys().contains_key("quorum.provider"),
            daemon,
            stop,
            view: RefCell::default(),
            new_ring: watch::Sender::new(None),
            is_ready: Cell::new(false),
            listeners: Listeners::default(),
            subscribers: Rc::default(),
            groups: Groups::default(),
            shutdowns: Shutdowns::default(),
            stats_tracked: Notify::new(),
        }
    }
}

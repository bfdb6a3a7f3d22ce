//! State shared by all sessions.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tokio::sync::Notify;

use super::followers::{Followers, Following};
use super::groups::Groups;
use super::shutdown::Shutdowns;
use super::view::{Listeners, View};
use crate::server::Daemon;

/// The node as seen by the sessions.
pub(super) struct Hub {
    pub(super) daemon: Rc<Daemon>,
    /// Notified to stop the daemon.
    pub(super) stop: Rc<Notify>,
    /// True if votequorum is configured; otherwise, every ring is quorate.
    pub(super) has_votes: bool,
    pub(super) view: RefCell<View>,
    /// True once the services were synchronised for the first time.
    pub(super) is_ready: Cell<bool>,
    pub(super) listeners: Listeners,
    pub(super) followers: Rc<Followers>,
    pub(super) groups: Groups,
    pub(super) shutdowns: Shutdowns,
    /// Notified when a program starts to track the statistics.
    pub(super) stats_followed: Notify,
}

impl Hub {
    /// Counts a program as a follower of the membership while the result exists.
    pub(super) async fn add_follower(&self) -> Following {
        self.followers.add(&self.daemon.handle).await
    }

    pub(super) fn new(daemon: Rc<Daemon>, stop: Rc<Notify>) -> Self {
        Self {
            has_votes: daemon.file.keys().contains_key("quorum.provider"),
            daemon,
            stop,
            view: RefCell::default(),
            is_ready: Cell::new(false),
            listeners: Listeners::default(),
            followers: Rc::default(),
            groups: Groups::default(),
            shutdowns: Shutdowns::default(),
            stats_followed: Notify::new(),
        }
    }
}

//! The vote on a shutdown that a client has requested through the `cfg` service.
//!
//! As in corosync, every other client that tracks shutdowns is asked first and can veto it. This
//! keeps `corosync-cfgtool -H` from stopping the daemon under a running Pacemaker.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::outbox::Outbox;
use crate::libqb::Code;
use crate::libqb::message::cfg::{self, Shutdown};

/// A client of the `cfg` service.
pub(super) struct CfgClient {
    /// The queue through which the client is asked.
    outbox: Rc<Outbox>,
    /// True if the client wants to be asked before a shutdown.
    pub(super) tracks_shutdown: Cell<bool>,
}

/// A shutdown that is waiting for the clients' answers.
struct PendingShutdown {
    /// Whether an objection prevents the shutdown.
    kind: Shutdown,
    /// The clients that have not answered yet.
    unanswered: Vec<Rc<CfgClient>>,
    /// True if a client has objected.
    is_refused: bool,
    /// Tells the requesting session whether the daemon may stop.
    decided: oneshot::Sender<bool>,
}

/// The clients of the `cfg` service, and the vote that is in progress.
#[derive(Default)]
pub(super) struct Shutdowns {
    /// All connected clients.
    clients: RefCell<Vec<Rc<CfgClient>>>,
    /// The shutdown that is being voted on, if any.
    pending: RefCell<Option<PendingShutdown>>,
}

impl Shutdowns {
    /// Adds a client. It is only asked about shutdowns once it tracks them.
    pub(super) fn connect(&self, outbox: Rc<Outbox>) -> Rc<CfgClient> {
        let client = Rc::new(CfgClient {
            outbox,
            tracks_shutdown: Cell::new(false),
        });
        self.clients.borrow_mut().push(Rc::clone(&client));
        client
    }

    /// Removes a client that has disconnected. If it has been asked, this counts as its agreement.
    pub(super) fn disconnect(&self, client: &Rc<CfgClient>) {
        self.record_answer(client, true);
        let mut clients = self.clients.borrow_mut();
        clients.retain(|other| !Rc::ptr_eq(other, client));
    }

    /// Asks the other clients whether the daemon may stop. Not answering within `time` counts as an
    /// objection.
    pub(super) async fn ask(
        &self,
        kind: Shutdown,
        client: &Rc<CfgClient>,
        time: Duration,
    ) -> Result<(), Code> {
        if self.pending.borrow().is_some() {
            return Err(Code::Exist);
        }
        let unanswered = self.other_voters(client);
        if unanswered.is_empty() {
            return Ok(());
        }
        let (decided, decision) = oneshot::channel();
        for client in &unanswered {
            client.outbox.send(cfg::may_stop(kind));
        }
        self.pending.replace(Some(PendingShutdown {
            kind,
            unanswered,
            is_refused: false,
            decided,
        }));
        // If the caller disconnects meanwhile, the shutdown is cancelled.
        let _guard = PendingGuard(self);
        let may_stop = match timeout(time, decision).await {
            Ok(decision) => decision.unwrap_or(false),
            Err(_) => kind == Shutdown::Regardless,
        };
        if may_stop { Ok(()) } else { Err(Code::Busy) }
    }

    /// Returns the other clients that must agree to a shutdown.
    fn other_voters(&self, client: &Rc<CfgClient>) -> Vec<Rc<CfgClient>> {
        let clients = self.clients.borrow();
        let others = clients.iter();
        let others =
            others.filter(|other| other.tracks_shutdown.get() && !Rc::ptr_eq(other, client));
        others.cloned().collect()
    }

    /// Records an answer; returns false if no shutdown is pending.
    pub(super) fn record_answer(&self, client: &Rc<CfgClient>, yes: bool) -> bool {
        let mut pending = self.pending.borrow_mut();
        let Some(shutdown) = pending.as_mut() else {
            return false;
        };
        let before = shutdown.unanswered.len();
        shutdown
            .unanswered
            .retain(|other| !Rc::ptr_eq(other, client));
        shutdown.is_refused |= !yes && shutdown.unanswered.len() < before;
        if shutdown.unanswered.is_empty()
            && let Some(shutdown) = pending.take()
        {
            let may_stop = !shutdown.is_refused || shutdown.kind == Shutdown::Regardless;
            // The requesting client may have disconnected.
            let _ = shutdown.decided.send(may_stop);
        }
        true
    }
}

/// Cancels a pending shutdown when dropped.
struct PendingGuard<'a>(&'a Shutdowns);

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        let mut pending = self.0.pending.borrow_mut();
        // Another shutdown may be pending by now.
        if pending
            .as_ref()
            .is_some_and(|shutdown| shutdown.decided.is_closed())
        {
            pending.take();
        }
    }
}

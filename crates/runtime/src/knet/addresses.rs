//! Tracks whether this node's address on each knet link is present on the machine.
//!
//! The module `ports` binds and closes each link's socket as its address appears and disappears.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};

use ringwright_map::VecMap;
use ringwright_node::unstable::knet::LINKS_MAX;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::watch::{Receiver, Sender};

/// A function that returns a channel which reports whether an address is on this machine.
type Watch = dyn Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync;

/// The state of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AddressState {
    /// True if the address is on this machine.
    pub(super) is_present: bool,
    /// How often the state has changed. It is counted because even an address that was only gone
    /// for a moment needs a new socket.
    changes: u32,
}

/// The state of this node's address on each link.
pub(super) type AddressStates = [AddressState; LINKS_MAX];

/// The monitored address of each link, and the task that monitors it.
type Tasks = VecMap<u8, (IpAddr, AbortHandle)>;

/// Monitors addresses. Clones share their state.
#[derive(Clone)]
pub(super) struct Addresses {
    /// The function that monitors an address. If it is `None`, all addresses are assumed to be
    /// present.
    watch: Option<Arc<Watch>>,
    /// Publishes the state of each link's address. Two tasks wait for a change, and tokio's
    /// channel would wake them in a random order, so that a simulation wouldn't repeat.
    states: Arc<Sender<AddressStates>>,
    /// The monitoring tasks.
    tasks: Arc<Mutex<Tasks>>,
}

impl fmt::Debug for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let states = *self.states.borrow();
        f.debug_tuple("Addresses").field(&states).finish()
    }
}

impl Default for Addresses {
    fn default() -> Self {
        Self::with(None, true)
    }
}

impl Addresses {
    pub(super) fn new(
        watch: impl Fn(IpAddr) -> watch::Receiver<bool> + Send + Sync + 'static,
    ) -> Self {
        Self::with(Some(Arc::new(watch)), false)
    }

    fn with(watch: Option<Arc<Watch>>, is_present: bool) -> Self {
        let state = AddressState {
            is_present,
            changes: 0,
        };
        Self {
            watch,
            states: Arc::new(Sender::new([state; LINKS_MAX])),
            tasks: Arc::default(),
        }
    }

    /// Monitors these addresses instead of the previous ones.
    pub(super) fn monitor(&self, own: &BTreeMap<u8, SocketAddr>) {
        let Some(watch) = &self.watch else {
            return;
        };
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.retain(|link, (ip, task)| {
            let stays = own.get(link).is_some_and(|address| address.ip() == *ip);
            if !stays {
                task.abort();
                change(&self.states, *link, false);
            }
            stays
        });
        for (&link, address) in own {
            tasks.entry(link).or_insert_with(|| {
                let ip = address.ip();
                (ip, self.spawn(link, watch(ip)))
            });
        }
    }

    /// Starts a task that copies the changes of one address into `states`.
    fn spawn(&self, link: u8, mut address: watch::Receiver<bool>) -> AbortHandle {
        let states = self.states.clone();
        change(&states, link, *address.borrow_and_update());
        let task = tokio::spawn(async move {
            loop {
                tokio::select! {
                    biased;
                    () = states.closed() => return,
                    changed = address.changed() => if changed.is_err() { return },
                }
                change(&states, link, *address.borrow_and_update());
            }
        });
        task.abort_handle()
    }

    /// Returns a channel with the state of each address.
    pub(super) fn states(&self) -> Receiver<AddressStates> {
        self.states.subscribe()
    }

    /// Returns a channel that reports whether any address is present.
    pub(super) fn any(&self) -> watch::Receiver<bool> {
        let mut states = self.states();
        let is_any = |states: &AddressStates| states.iter().any(|state| state.is_present);
        let first = is_any(&states.borrow_and_update());
        let (any, receiver) = watch::channel(first);
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    biased;
                    () = any.closed() => return,
                    changed = states.changed() => if changed.is_err() { return },
                }
                let now = is_any(&states.borrow_and_update());
                any.send_if_modified(|before| std::mem::replace(before, now) != now);
            }
        });
        receiver
    }
}

fn change(states: &Sender<AddressStates>, link: u8, is_present: bool) {
    states.send_modify(|states| {
        let state = &mut states[usize::from(link)];
        state.is_present = is_present;
        state.changes = state.changes.wrapping_add(1);
    });
}

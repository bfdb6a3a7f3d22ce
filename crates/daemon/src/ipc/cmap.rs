//! The `cmap` service, as used by `corosync-cmapctl`. Through it, a client reads, changes and
//! tracks the keys of the configuration map or the statistics.

use std::cell::RefCell;
use std::rc::Rc;

use bytes::Bytes;
use ringwright_totem::QuorumCall;
use ringwright_totem::cmap::Value as CmapValue;
use tracing::info;

use super::handles::Handles;
use super::hub::Hub;
use super::outbox::Outbox;
use crate::libqb::message::Malformed;
use crate::libqb::message::cmap::{self, Done, Request, change};
use crate::libqb::{Code, Message};
use crate::map::{self, Map};

/// Maximum number of trackers of one client.
const TRACKERS_MAX: usize = 200;

/// The prefixes of the keys that clients can't change, as in corosync 3.1.7.
const READ_ONLY: [&str; 7] = [
    "internal_configuration.",
    "nodelist.",
    "runtime.config.",
    "runtime.services.",
    "runtime.totem.",
    "system.",
    "uidgid.config.",
];

/// The prefixes of the keys whose change corosync acts on, but this daemon wouldn't: it takes its
/// settings only from corosync.conf, and has no blackbox. Changing them is refused rather than
/// ignored.
const WITHOUT_EFFECT: [&str; 5] = [
    "logging.",
    "quorum.",
    "runtime.blackbox.",
    "runtime.force_gather",
    "totem.",
];

/// The key that a client sets to end `wait_for_all`.
const CANCEL_WAIT_FOR_ALL: &str = "quorum.cancel_wait_for_all";

/// One client's connection to the `cmap` service.
pub(super) struct Session {
    /// The state that all sessions share.
    hub: Rc<Hub>,
    /// The queue of events for this client.
    outbox: Rc<Outbox>,
    /// True if the client has selected the statistics instead of the configuration map.
    reads_stats: bool,
    /// The client's open iterations.
    iterations: Handles<Iteration>,
    /// The client's subscriptions to changes.
    trackers: Handles<Tracker>,
}

/// A client's iteration over the keys with a prefix.
struct Iteration {
    /// The prefix of the keys.
    prefix: String,
    /// The key that was returned last; `None` before the first.
    last: Option<String>,
}

/// A client's subscription to the changes of a key.
struct Tracker {
    /// The handle of the subscription in the [`Map`].
    number: u64,
    /// A value chosen by the client's library, which is sent back with each notification.
    cookie: u64,
}

impl Drop for Session {
    fn drop(&mut self) {
        for tracker in self.trackers.take() {
            self.map().borrow_mut().untrack(tracker.number);
        }
    }
}

impl Session {
    pub(super) fn new(hub: Rc<Hub>, outbox: Rc<Outbox>) -> Self {
        Self {
            hub,
            outbox,
            reads_stats: false,
            iterations: Handles::default(),
            trackers: Handles::default(),
        }
    }

    pub(super) async fn answer(&mut self, request: &Bytes) -> Result<Message, Malformed> {
        Ok(match Request::decode(request)? {
            Request::Set(key, value) => {
                let set = match value {
                    Ok(value) => self.set(&key, value).await,
                    Err(code) => Err(code),
                };
                cmap::done(Done::Set, Code::from(&set))
            }
            Request::Delete(key) => cmap::done(Done::Delete, Code::from(&self.delete(&key))),
            Request::Get(key, capacity) => {
                cmap::got(self.map().borrow().values().get(&key), capacity)
            }
            Request::Adjust(key, step) => {
                cmap::done(Done::Adjust, Code::from(&self.adjust(&key, step)))
            }
            Request::Iterate(prefix) => {
                if self.reads_stats {
                    self.hub.daemon.refresh_stats().await;
                }
                let iteration = Iteration { prefix, last: None };
                cmap::iterating(self.iterations.add(iteration))
            }
            Request::Next(handle) => self.next(handle),
            Request::EndIteration(handle) => {
                let ended = self.iterations.remove(handle);
                let code = ended.map_or(Code::BadHandle, |_| Code::Ok);
                cmap::done(Done::EndIteration, code)
            }
            Request::Track {
                key,
                changes,
                cookie,
            } => cmap::tracking(self.track(key, changes, cookie)),
            Request::Untrack(handle) => {
                let tracker = self.trackers.remove(handle).ok_or(Code::BadHandle);
                if let Ok(tracker) = &tracker {
                    self.map().borrow_mut().untrack(tracker.number);
                }
                cmap::untracked(tracker.map(|tracker| tracker.cookie))
            }
            Request::Select(map) => cmap::done(Done::Select, self.select(map).await),
        })
    }

    /// Returns the selected map.
    fn map(&self) -> &RefCell<Map> {
        if self.reads_stats {
            &self.hub.daemon.stats
        } else {
            &self.hub.daemon.map
        }
    }

    fn next(&mut self, handle: u64) -> Message {
        let Some(Iteration { prefix, last }) = self.iterations.get(handle) else {
            return cmap::next(Err(Code::BadHandle));
        };
        let (prefix, before) = (prefix.clone(), last.take());
        let map = self.map().borrow();
        let found = map::next(map.values(), &prefix, before.as_deref());
        let key = found.map(|(key, _)| key.to_owned());
        let message = cmap::next(found.ok_or(Code::NoSections));
        drop(map);
        if let Some(iteration) = self.iterations.get(handle) {
            iteration.last = key.or(before);
        }
        message
    }

    /// Switches the session to the configuration map (0) or the statistics (1).
    async fn select(&mut self, map: u32) -> Code {
        if !self.iterations.is_empty() || !self.trackers.is_empty() {
            return Code::Busy;
        }
        match map {
            0 => self.reads_stats = false,
            1 => {
                self.hub.daemon.refresh_stats().await;
                self.reads_stats = true;
            }
            _ => return Code::NotExist,
        }
        Code::Ok
    }

    /// Refuses changes of keys that are read-only or would have no effect here.
    fn check(&self, key: &str) -> Result<(), Code> {
        let starts_with = |prefixes: &[&str]| prefixes.iter().any(|start| key.starts_with(start));
        if self.reads_stats {
            let clears = key.starts_with("stats.clear.");
            return Err(if clears {
                Code::NotSupported
            } else {
                Code::Access
            });
        }
        if starts_with(&READ_ONLY) {
            return Err(Code::Access);
        }
        if starts_with(&WITHOUT_EFFECT) {
            info!("a client tried to change {key}: refused, since it would have no effect here");
            return Err(Code::NotSupported);
        }
        Ok(())
    }

    async fn set(&self, key: &str, value: CmapValue) -> Result<(), Code> {
        let daemon = &self.hub.daemon;
        if key == CANCEL_WAIT_FOR_ALL && !self.reads_stats {
            if value == CmapValue::U8(0) {
                return Ok(());
            }
            let cancelled = daemon
                .handle
                .quorum_call(QuorumCall::CancelWaitForAll)
                .await;
            return cancelled.map_err(|_| Code::TryAgain);
        }
        self.check(key)?;
        let mut map = daemon.map.borrow_mut();
        if !map.values().contains_key(key) && !is_name(key) {
            return Err(Code::NameTooLong);
        }
        if !map.put(key, Some(&value)) {
            return Err(Code::NoResources);
        }
        Ok(())
    }

    fn delete(&self, key: &str) -> Result<(), Code> {
        let mut map = self.hub.daemon.map.borrow_mut();
        let exists = map.values().contains_key(key);
        match self.check(key) {
            Err(Code::NotSupported) if !exists && !self.reads_stats => return Err(Code::NotExist),
            checked => checked?,
        }
        if !exists {
            return Err(Code::NotExist);
        }
        map.put(key, None);
        Ok(())
    }

    fn adjust(&self, key: &str, step: i32) -> Result<(), Code> {
        self.check(key)?;
        let mut map = self.hub.daemon.map.borrow_mut();
        let value = map.values().get(key).ok_or(Code::NotExist)?;
        let value = add_wrapping(value, step).ok_or(Code::InvalidParam)?;
        map.put(key, Some(&value));
        Ok(())
    }

    fn track(&mut self, key: String, changes: u32, cookie: u64) -> Result<u64, Code> {
        let all = change::ADD | change::MODIFY | change::DELETE | change::PREFIX;
        if changes & !all != 0 {
            return Err(Code::InvalidParam);
        }
        if self.trackers.len() >= TRACKERS_MAX {
            return Err(Code::NoResources);
        }
        if self.reads_stats {
            self.hub.stats_tracked.notify_one();
        }
        let outbox = Rc::clone(&self.outbox);
        let notify = move |key: &str, old: Option<&CmapValue>, new: Option<&CmapValue>| {
            outbox.send(cmap::changed(cookie, key, old, new));
        };
        let notify = Box::new(notify);
        let number = self.map().borrow_mut().track(key, changes, notify);
        Ok(self.trackers.add(Tracker { number, cookie }))
    }
}

/// Returns true if this is a valid name for a new key.
fn is_name(key: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
    (3..=255).contains(&key.len()) && key.bytes().all(is_allowed)
}

/// Adds to an integer, which wraps at the limits of its type.
fn add_wrapping(value: &CmapValue, step: i32) -> Option<CmapValue> {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "adding wraps in the width of the type"
    )]
    Some(match value {
        CmapValue::I8(n) => CmapValue::I8(n.wrapping_add(step as i8)),
        CmapValue::U8(n) => CmapValue::U8(n.wrapping_add(step as u8)),
        CmapValue::I16(n) => CmapValue::I16(n.wrapping_add(step as i16)),
        CmapValue::U16(n) => CmapValue::U16(n.wrapping_add(step as u16)),
        CmapValue::I32(n) => CmapValue::I32(n.wrapping_add(step)),
        CmapValue::U32(n) => CmapValue::U32(n.wrapping_add_signed(step)),
        CmapValue::I64(n) => CmapValue::I64(n.wrapping_add(step.into())),
        CmapValue::U64(n) => CmapValue::U64(n.wrapping_add_signed(step.into())),
        CmapValue::F32(_) | CmapValue::F64(_) | CmapValue::Str(_) | CmapValue::Binary(_) => {
            return None;
        }
    })
}

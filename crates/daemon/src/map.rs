//! The configuration map (cmap): corosync's key-value store, which clients read, change and track.
//!
//! Its keys come from corosync.conf, from the running node, and from clients. The statistics are a
//! second instance of the same [`Map`].

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

use ringwright_node::unstable::Cmap;
use ringwright_totem::cmap::Value as CmapValue;

use crate::libqb::message::cmap::change;

/// Maximum number of keys that clients may add.
const ADDED_MAX: usize = 4096;

/// Receives a key, its old and its new value.
type Callback = Box<dyn Fn(&str, Option<&CmapValue>, Option<&CmapValue>)>;

/// A client's subscription to the changes of a key.
struct Tracker {
    /// The key, or a prefix if `changes` has the bit `PREFIX`.
    key: String,
    /// The kinds of changes to report, as bits of [`change`].
    changes: u32,
    /// Sends the notification to the client.
    callback: Callback,
}

impl Tracker {
    fn matches(&self, key: &str, change: u32) -> bool {
        let is_tracked_key = if self.changes & change::PREFIX == 0 {
            key == self.key
        } else {
            key.starts_with(&self.key)
        };
        is_tracked_key && self.changes & change != 0
    }
}

/// The keys with their values, and their trackers.
#[derive(Default)]
pub(crate) struct Map {
    /// The current value of each key.
    values: Cmap,
    /// The values that the file and the node supplied at the last refresh. `values` differs from
    /// them where clients have made changes.
    own: Cmap,
    /// The subscriptions, by their handles.
    trackers: BTreeMap<u64, Tracker>,
    /// The last handle that was given out.
    last_tracker: u64,
}

impl fmt::Debug for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.values.fmt(f)
    }
}

impl Map {
    pub(crate) fn values(&self) -> &Cmap {
        &self.values
    }

    /// Updates the map with the current keys of the file and the node. Only keys that have changed
    /// since the last call are written, so that clients' changes to the others remain.
    pub(crate) fn refresh(&mut self, own: Cmap) {
        let before = std::mem::replace(&mut self.own, own.clone());
        for key in before.keys().filter(|key| !own.contains_key(*key)) {
            self.put(key, None);
        }
        for (key, value) in own {
            if before.get(&key) != Some(&value) {
                self.put(&key, Some(&value));
            }
        }
    }

    /// Sets or deletes a key, and notifies its trackers. Returns false if the key is new and
    /// clients have already added too many.
    pub(crate) fn put(&mut self, key: &str, value: Option<&CmapValue>) -> bool {
        let old = self.values.get(key).cloned();
        if old.as_ref() == value {
            return true;
        }
        let change = match (&old, &value) {
            (None, _) => change::ADD,
            (_, None) => change::DELETE,
            _ => change::MODIFY,
        };
        let is_own = self.own.contains_key(key);
        if change == change::ADD && !is_own && self.values.len() >= self.own.len() + ADDED_MAX {
            return false;
        }
        match value {
            Some(value) => self.values.insert(key.to_owned(), value.clone()),
            None => self.values.remove(key),
        };
        let trackers = self.trackers.values();
        let mut trackers: Vec<_> = trackers.filter(|it| it.matches(key, change)).collect();
        // As in corosync, trackers of the key itself come first, then those of its prefixes,
        // longest first.
        trackers.sort_by_key(|tracker| Reverse(tracker.key.len()));
        for tracker in trackers {
            (tracker.callback)(key, old.as_ref(), value);
        }
        true
    }

    /// Calls `callback` for these `changes` of a key; returns a handle for [`Map::untrack`].
    pub(crate) fn track(&mut self, key: String, changes: u32, callback: Callback) -> u64 {
        self.last_tracker += 1;
        let tracker = Tracker {
            key,
            changes,
            callback,
        };
        self.trackers.insert(self.last_tracker, tracker);
        self.last_tracker
    }

    pub(crate) fn is_tracked(&self) -> bool {
        !self.trackers.is_empty()
    }

    pub(crate) fn untrack(&mut self, tracker: u64) {
        self.trackers.remove(&tracker);
    }
}

/// Returns the first key after `last` that starts with `prefix`.
pub(crate) fn next<'a>(
    map: &'a Cmap,
    prefix: &str,
    last: Option<&str>,
) -> Option<(&'a str, &'a CmapValue)> {
    let from = last.map_or(Bound::Included(prefix), Bound::Excluded);
    let (key, value) = map.range::<str, _>((from, Bound::Unbounded)).next()?;
    key.starts_with(prefix).then_some((key, value))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;

    use super::*;

    fn number(n: u8) -> CmapValue {
        CmapValue::U8(n)
    }

    #[test]
    fn changes_are_reported_once() {
        let mut map = Map::default();
        let changes = Rc::<RefCell<Vec<String>>>::default();
        let callback = {
            let changes = Rc::clone(&changes);
            move |key: &str, old: Option<&CmapValue>, new: Option<&CmapValue>| {
                changes.borrow_mut().push(format!("{key} {old:?} {new:?}"));
            }
        };
        let all = change::ADD | change::MODIFY | change::DELETE | change::PREFIX;
        let tracker = map.track("a.".into(), all, Box::new(callback));
        let own = Cmap::from([("a.x".into(), number(1)), ("b".into(), number(1))]);
        map.refresh(own.clone());
        map.refresh(own.clone());
        assert!(map.put("a.x", Some(&number(2))) && map.put("a.y", Some(&number(3))));
        // The file still says 1: no change.
        map.refresh(own);
        map.refresh(Cmap::new());
        assert_eq!(
            changes.borrow()[..],
            [
                "a.x None Some(U8(1))",
                "a.x Some(U8(1)) Some(U8(2))",
                "a.y None Some(U8(3))",
                "a.x Some(U8(2)) None",
            ]
        );
        map.untrack(tracker);
        map.put("a.y", None);
        assert_eq!(changes.borrow().len(), 4);
    }

    #[test]
    fn iteration_survives_deleted_keys() {
        let keys = ["a", "b.1", "b.2", "b.3", "c"];
        let mut map: Cmap = keys.map(|key| (key.to_owned(), number(0))).into();
        assert_eq!(next(&map, "b.", None).unwrap().0, "b.1");
        map.remove("b.1");
        assert_eq!(next(&map, "b.", Some("b.1")).unwrap().0, "b.2");
        assert_eq!(next(&map, "b.", Some("b.3")), None);
        assert_eq!(next(&map, "", None).unwrap().0, "a");
    }
}

//! A table of the objects that a client refers to by number, such as its open iterations and
//! trackers.

use std::collections::BTreeMap;

/// Maximum number of open handles of one connection. corosync's tools often don't close theirs, so
/// the oldest is dropped beyond this.
const OPEN_MAX: usize = 256;

/// The open handles of one connection.
#[derive(Debug)]
pub(super) struct Handles<T> {
    /// The objects, by handle.
    open: BTreeMap<u64, T>,
    /// The last handle that was given out.
    last: u64,
}

impl<T> Default for Handles<T> {
    fn default() -> Self {
        Self {
            open: BTreeMap::new(),
            last: 0,
        }
    }
}

impl<T> Handles<T> {
    /// Adds an object and returns its handle. If there are too many, the oldest is closed.
    pub(super) fn add(&mut self, object: T) -> u64 {
        if self.open.len() >= OPEN_MAX {
            self.open.pop_first();
        }
        self.last += 1;
        self.open.insert(self.last, object);
        self.last
    }

    pub(super) fn get(&mut self, handle: u64) -> Option<&mut T> {
        self.open.get_mut(&handle)
    }

    pub(super) fn remove(&mut self, handle: u64) -> Option<T> {
        self.open.remove(&handle)
    }

    /// Closes all handles and returns their objects.
    pub(super) fn take(&mut self) -> impl Iterator<Item = T> + use<T> {
        std::mem::take(&mut self.open).into_values()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.open.len()
    }
}

//! All peers, and which of them need attention.
//!
//! Most timeouts concern one link. Looking at all of them each time would make the work of a cluster grow with the cube of its nodes.

use alloc::vec::Vec;
use core::ops::{Deref, Index, IndexMut};
use core::slice::IterMut;

use ringwright_totem::{Instant, NodeId};

use crate::host::Host;

/// The result of the last look at a host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outlook {
    /// When its next timer is due.
    pub(crate) due: Instant,
    /// True if several pings in a row are unanswered on a link that is up.
    pub(crate) is_failing: bool,
}

/// The hosts, ascending. Any access that could change one makes its outlook unknown.
#[derive(Debug, Default)]
pub(crate) struct Hosts {
    all: Vec<Host>,
    /// Apart from the hosts, so that a search touches little memory.
    ids: Vec<NodeId>,
    outlooks: Vec<Option<Outlook>>,
}

impl Hosts {
    pub(crate) fn new(all: Vec<Host>) -> Self {
        Self {
            ids: all.iter().map(|host| host.id).collect(),
            outlooks: alloc::vec![None; all.len()],
            all,
        }
    }

    pub(crate) fn into_vec(self) -> Vec<Host> {
        self.all
    }

    pub(crate) fn find(&self, node: NodeId) -> Option<usize> {
        self.ids.binary_search(&node).ok()
    }

    pub(crate) fn iter_mut(&mut self) -> IterMut<'_, Host> {
        self.outlooks.fill(None);
        self.all.iter_mut()
    }

    /// Returns true if a timer of the host at `index` may be due.
    pub(crate) fn may_be_due(&self, index: usize, now: Instant) -> bool {
        self.outlooks[index].is_none_or(|it| it.due <= now)
    }

    /// Returns the outlooks of all hosts; `look` finds those that are unknown.
    pub(crate) fn outlooks(
        &mut self,
        look: impl Fn(&Host) -> Outlook,
    ) -> impl Iterator<Item = Outlook> {
        let pairs = self.outlooks.iter_mut().zip(&self.all);
        pairs.map(move |(outlook, host)| *outlook.get_or_insert_with(|| look(host)))
    }
}

impl Deref for Hosts {
    type Target = [Host];

    fn deref(&self) -> &[Host] {
        &self.all
    }
}

impl Index<usize> for Hosts {
    type Output = Host;

    fn index(&self, index: usize) -> &Host {
        &self.all[index]
    }
}

impl IndexMut<usize> for Hosts {
    fn index_mut(&mut self, index: usize) -> &mut Host {
        self.outlooks[index] = None;
        &mut self.all[index]
    }
}

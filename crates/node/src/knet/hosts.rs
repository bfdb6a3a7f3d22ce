//! The table of all peers, with a cache of each peer's next deadline.
//!
//! Most timeouts concern a single link. Going through all links at each timeout would make the work
//! of a cluster grow with the cube of its nodes.

use alloc::vec::Vec;
use core::ops::{Deref, Index, IndexMut};
use core::slice::IterMut;

use ringwright_totem::{Instant, NodeId};

use crate::knet::host::PeerHost;

/// The cached summary of one peer's timers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimerSummary {
    /// When the peer's next timer is due.
    pub(crate) due: Instant,
    /// True if several pings in a row are unanswered on a link that is up.
    pub(crate) is_failing: bool,
}

/// All peers, in ascending order of their ids. Mutable access to a peer drops its cached summary.
#[derive(Debug, Default)]
pub(crate) struct PeerHosts {
    all: Vec<PeerHost>,
    /// The peers' ids. They are stored separately so that a search touches little memory.
    ids: Vec<NodeId>,
    /// The summary of each peer's timers; `None` if it has to be computed again.
    summaries: Vec<Option<TimerSummary>>,
}

impl PeerHosts {
    pub(crate) fn new(all: Vec<PeerHost>) -> Self {
        Self {
            ids: all.iter().map(|host| host.id).collect(),
            summaries: alloc::vec![None; all.len()],
            all,
        }
    }

    pub(crate) fn into_vec(self) -> Vec<PeerHost> {
        self.all
    }

    pub(crate) fn find(&self, node: NodeId) -> Option<usize> {
        self.ids.binary_search(&node).ok()
    }

    pub(crate) fn iter_mut(&mut self) -> IterMut<'_, PeerHost> {
        self.summaries.fill(None);
        self.all.iter_mut()
    }

    /// Returns true if a timer of the host at `index` may be due.
    pub(crate) fn may_be_due(&self, index: usize, now: Instant) -> bool {
        self.summaries[index].is_none_or(|summary| summary.due <= now)
    }

    /// Returns the timer summaries of all peers. `summarise` computes the summaries that aren't
    /// cached.
    pub(crate) fn summaries(
        &mut self,
        summarise: impl Fn(&PeerHost) -> TimerSummary,
    ) -> impl Iterator<Item = TimerSummary> {
        let pairs = self.summaries.iter_mut().zip(&self.all);
        pairs.map(move |(outlook, host)| *outlook.get_or_insert_with(|| summarise(host)))
    }
}

impl Deref for PeerHosts {
    type Target = [PeerHost];

    fn deref(&self) -> &[PeerHost] {
        &self.all
    }
}

impl Index<usize> for PeerHosts {
    type Output = PeerHost;

    fn index(&self, index: usize) -> &PeerHost {
        &self.all[index]
    }
}

impl IndexMut<usize> for PeerHosts {
    fn index_mut(&mut self, index: usize) -> &mut PeerHost {
        self.summaries[index] = None;
        &mut self.all[index]
    }
}

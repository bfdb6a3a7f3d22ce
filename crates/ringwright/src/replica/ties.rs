//! What ties a node's replicas to its cluster: the agreed voters, and the terms that the node holds.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use ringwright_replica::Fence;
use tokio::sync::watch;

/// The cluster's voters as far as they are known, and whether that knowledge is current.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Voters {
    pub(super) nodes: BTreeSet<u32>,
    pub(super) is_agreed: bool,
}

/// How a replica stands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pulse {
    pub(crate) serves: bool,
    /// False if it is known that these members can't serve.
    pub(crate) may_serve: bool,
    pub(crate) members: BTreeSet<u32>,
    /// The committed voters; empty until it has first served.
    pub(crate) voters: BTreeSet<u32>,
}

impl Pulse {
    /// Returns true if a node votes or doesn't, as it should, or if this replica can do nothing about that.
    pub(crate) fn has_followed(&self, node: u32, votes: bool) -> bool {
        self.voters.contains(&node) == votes
            || self.voters.is_empty()
            || votes && !self.members.contains(&node)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Ties {
    /// `None` if replicas have voters of their own.
    pub(super) voters: watch::Sender<Option<Voters>>,
    /// By ascending token.
    pub(super) fences: watch::Sender<Vec<Fence>>,
    followers: Mutex<Vec<watch::Receiver<Pulse>>>,
}

impl Ties {
    /// Lets replicas follow the cluster's voters, which are these at its first start.
    pub(crate) fn follow(&self, first: &BTreeSet<u32>) {
        self.voters.send_replace(Some(Voters {
            nodes: first.clone(),
            is_agreed: false,
        }));
    }

    /// Sets the agreed voters; `None` while this node may have missed a change.
    pub(crate) fn set_voters(&self, agreed: Option<&BTreeSet<u32>>) {
        self.voters.send_if_modified(|voters| {
            voters.as_mut().is_some_and(|known| {
                let new = Voters {
                    nodes: agreed.unwrap_or(&known.nodes).clone(),
                    is_agreed: agreed.is_some(),
                };
                std::mem::replace(known, new) != *known
            })
        });
    }

    pub(crate) fn set_fences(&self, fences: Vec<Fence>) {
        self.fences.send_replace(fences);
    }

    pub(super) fn add_follower(&self, pulse: watch::Receiver<Pulse>) {
        let mut followers = self
            .followers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        followers.retain(|it| it.has_changed().is_ok());
        followers.push(pulse);
    }

    pub(crate) fn followers(&self) -> Vec<watch::Receiver<Pulse>> {
        self.followers
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

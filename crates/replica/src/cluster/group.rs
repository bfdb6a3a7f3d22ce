//! A group of items in the registry: a leadership, or a set of shards. It records which processes
//! are candidates for each item, and which process owns it.

use alloc::vec::Vec;

use crate::cluster::balance::balance;
use crate::cluster::format::{Candidacy, Candidate, Group, Item, Owner};

/// The largest number of items in a [`Candidacy`].
pub const ITEMS_MAX: usize = 1024;

impl Group {
    /// Replaces a node's candidacy, which comes with its version. `None` withdraws it.
    pub(crate) fn set_candidacy(
        &mut self,
        node: u32,
        process: u64,
        candidacy: Option<(u64, Candidacy)>,
    ) {
        self.candidates.remove(&node);
        for item in self.items.values_mut() {
            item.nodes.remove(&node);
        }
        let Some((version, keys)) = candidacy else {
            return;
        };
        self.candidates.insert(node, Candidate { process, version });
        for key in keys.into_iter().take(ITEMS_MAX) {
            self.items.entry(key).or_default().nodes.insert(node);
        }
    }

    /// Frees the items whose owners `is_released` selects.
    pub(crate) fn release(&mut self, is_released: impl Fn(&Owner) -> bool) {
        for item in self.items.values_mut() {
            item.owner.take_if(|it| is_released(it));
        }
    }

    /// Recalls all items, so that they get new tokens.
    pub(crate) fn recall_all(&mut self) {
        for owner in self.items.values_mut().filter_map(|it| it.owner.as_mut()) {
            owner.is_recalled = true;
        }
    }

    /// Makes node `to` the target of the item with this fencing token. Returns false if there is no
    /// such item, or if the node is no candidate for it.
    pub(crate) fn hand_over(&mut self, token: u64, to: u32) -> bool {
        let is_meant =
            |it: &&mut Item| it.owner.is_some_and(|it| it.token == token) && it.nodes.contains(&to);
        self.items
            .values_mut()
            .find(is_meant)
            .map(|item| item.target = Some(to))
            .is_some()
    }

    /// Rebalances the group among the candidates for which `may_own` is true. Recalls the items
    /// that are on the wrong node, and gives each free item to its target. `token` is the counter
    /// of fencing tokens.
    pub(crate) fn rebalance(&mut self, may_own: impl Fn(u32) -> bool, token: &mut u64) {
        self.items
            .retain(|_, it| !it.nodes.is_empty() || it.owner.is_some());
        let able = self
            .candidates
            .keys()
            .copied()
            .filter(|node| may_own(*node));
        let mut items: Vec<_> = self.items.values_mut().collect();
        balance(&mut items, able);
        for item in items {
            let target = item
                .target
                .map(|node| (node, self.candidates[&node].process));
            if let Some(owner) = &mut item.owner {
                owner.is_recalled |= target != Some((owner.node, owner.process));
            } else if let Some((node, process)) = target {
                *token += 1;
                item.owner = Some(Owner {
                    node,
                    token: *token,
                    process,
                    is_recalled: false,
                });
            }
        }
    }
}

//! A group of items in the registry: a leadership, or a set of shards. It records which processes are candidates for each item, and which
//! process owns it.

use alloc::vec::Vec;

use ringwright_map::VecMap;

use crate::balance::{Bin, Load, balance};
use crate::format::{Candidacy, Candidate, Group, Item, Owner};

/// The largest number of items in a [`Candidacy`].
pub const ITEMS_MAX: usize = 1024;

impl Item {
    fn load(&self) -> Load<'_> {
        Load {
            weight: self.weight.max(1).into(),
            apart: self.apart,
            nodes: &self.nodes,
            target: self.target,
            owner: self.owner.filter(|it| !it.is_recalled).map(|it| it.node),
        }
    }
}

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
        let Some((version, Candidacy { shards, capacity })) = candidacy else {
            return;
        };
        self.candidates.insert(
            node,
            Candidate {
                process,
                version,
                capacity,
            },
        );
        for shard in shards.into_iter().take(ITEMS_MAX) {
            let item = self.items.entry(shard.key).or_default();
            (item.weight, item.apart) = (shard.weight, shard.apart);
            item.nodes.insert(node);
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

    /// Makes node `to` the target of the item with this fencing token. Returns false if there is no such item, or if the node is no
    /// candidate for it.
    pub(crate) fn hand_over(&mut self, token: u64, to: u32) -> bool {
        let is_meant =
            |it: &&mut Item| it.owner.is_some_and(|it| it.token == token) && it.nodes.contains(&to);
        self.items
            .values_mut()
            .find(is_meant)
            .map(|item| item.target = Some(to))
            .is_some()
    }

    /// Rebalances the group among the candidates for which `may_own` is true. Recalls the items that are on the wrong node, and gives each
    /// free item to its target. `token` is the counter of fencing tokens.
    pub(crate) fn rebalance(&mut self, may_own: impl Fn(u32) -> bool, token: &mut u64) {
        self.items
            .retain(|_, it| !it.nodes.is_empty() || it.owner.is_some());
        let able = self.candidates.iter().filter(|(node, _)| may_own(**node));
        let mut bins: VecMap<_, _> = able
            .map(|(node, it)| (*node, Bin::new(it.capacity)))
            .collect();
        let mut loads: Vec<_> = self.items.values().map(Item::load).collect();
        balance(&mut loads, bins.clone());
        let targets: Vec<_> = loads.iter().map(|it| it.target).collect();
        for (item, target) in self.items.values_mut().zip(targets) {
            item.target = target;
            // An item counts on its old node until it is released, so that capacities and anti-affinity also hold while items move.
            if let Some(bin) = item.owner.and_then(|it| bins.get_mut(&it.node)) {
                bin.add(&item.load());
            }
            if let Some(owner) = &mut item.owner {
                owner.is_recalled |=
                    target.map(|it| self.candidates[&it].process) != Some(owner.process);
            }
        }
        for item in self.items.values_mut().filter(|it| it.owner.is_none()) {
            if let Some(node) = item.target
                && let Some(bin) = bins.get_mut(&node).filter(|it| it.can_take(&item.load()))
            {
                bin.add(&item.load());
                *token += 1;
                let process = self.candidates[&node].process;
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

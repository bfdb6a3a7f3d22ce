//! A group of items, its candidates, and who owns each item.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use crate::balance::{Bin, Load, balance};

/// The most items in an [`Offer`].
pub const ITEMS_MAX: usize = 1024;

/// An item in an [`Offer`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Piece {
    /// Its name within the group.
    pub key: Vec<u8>,
    /// Its share of the work; 0 counts as 1.
    pub weight: u32,
    /// No node owns two items with the same number.
    pub apart: Option<u64>,
}

/// The items that a process is ready to own. Where offers differ in an item's weight or number, the latest holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Offer {
    /// The items.
    pub pieces: Vec<Piece>,
    /// The most weight that the process takes.
    pub capacity: u64,
}

/// The owner of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owner {
    /// Its node.
    pub node: u32,
    /// A number that is higher than that of every earlier owner of any item.
    pub token: u64,
    pub(crate) process: u64,
    /// True once it has to let go.
    pub(crate) is_recalled: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Item {
    weight: u32,
    apart: Option<u64>,
    /// The nodes that have offered to own it.
    nodes: BTreeSet<u32>,
    target: Option<u32>,
    pub(crate) owner: Option<Owner>,
}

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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Candidate {
    pub(crate) process: u64,
    /// The process's own number for its offer.
    pub(crate) version: u64,
    capacity: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Group {
    pub(crate) candidates: VecMap<u32, Candidate>,
    pub(crate) items: VecMap<Vec<u8>, Item>,
}

impl Group {
    /// Replaces a node's offer.
    pub(crate) fn offer(&mut self, node: u32, process: u64, offer: Option<(u64, Offer)>) {
        self.candidates.remove(&node);
        for item in self.items.values_mut() {
            item.nodes.remove(&node);
        }
        let Some((version, Offer { pieces, capacity })) = offer else {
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
        for piece in pieces.into_iter().take(ITEMS_MAX) {
            let item = self.items.entry(piece.key).or_default();
            (item.weight, item.apart) = (piece.weight, piece.apart);
            item.nodes.insert(node);
        }
    }

    /// Takes from their owners the items for which this returns true.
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

    /// Makes a node the target of the item with this token. Returns false if there is none, or the node hasn't offered to own it.
    pub(crate) fn hand_over(&mut self, token: u64, to: u32) -> bool {
        let is_meant =
            |it: &&mut Item| it.owner.is_some_and(|it| it.token == token) && it.nodes.contains(&to);
        self.items
            .values_mut()
            .find(is_meant)
            .map(|item| item.target = Some(to))
            .is_some()
    }

    /// Decides where the items belong among the candidates that `may_own`, recalls those that are elsewhere, and gives out the free ones.
    pub(crate) fn settle(&mut self, may_own: impl Fn(u32) -> bool, token: &mut u64) {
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
            // Capacities and anti-affinity also hold while items move.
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
                && let Some(bin) = bins.get_mut(&node).filter(|it| it.has_room(&item.load()))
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

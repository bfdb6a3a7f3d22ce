//! Decides which node should own each item of a group. It spreads the items by weight, with as few moves as possible. The registry calls it
//! after each command.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;

use ringwright_map::VecMap;

/// One call of [`balance`] makes at most this many moves for each item. The next call continues from there.
const MOVES_FACTOR: usize = 4;

/// The facts about one item that matter for balancing.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load<'a> {
    /// The item's share of the work; at least 1.
    pub(crate) weight: u64,
    /// The item's anti-affinity group: items with the same number belong on different nodes.
    pub(crate) apart: Option<u64>,
    /// The nodes that are candidates for the item.
    pub(crate) nodes: &'a BTreeSet<u32>,
    /// The node that should own the item.
    pub(crate) target: Option<u32>,
    /// The node that owns the item now.
    pub(crate) owner: Option<u32>,
}

/// The items that are assigned to one node, as a bin in bin packing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bin {
    /// The largest total weight that the node takes.
    capacity: u64,
    /// The total weight of the node's items.
    weight: u64,
    /// The anti-affinity groups of the node's items.
    apart: BTreeSet<u64>,
}

impl Bin {
    pub(crate) fn new(capacity: u64) -> Self {
        Self {
            capacity,
            ..Self::default()
        }
    }

    /// Returns true if the item fits the node's capacity and conflicts with none of its items.
    pub(crate) fn can_take(&self, load: &Load<'_>) -> bool {
        self.weight + load.weight <= self.capacity
            && load.apart.is_none_or(|it| !self.apart.contains(&it))
    }

    pub(crate) fn add(&mut self, load: &Load<'_>) {
        self.weight += load.weight;
        self.apart.extend(load.apart);
    }

    fn remove(&mut self, load: &Load<'_>) {
        self.weight -= load.weight;
        load.apart.map(|it| self.apart.remove(&it));
    }
}

/// Sets the target of each item. Items stay where they are if that is allowed. Items without a place go to the node with the least weight.
/// Then items move as long as that evens out two nodes. An item that fits nowhere gets no target.
pub(crate) fn balance(loads: &mut [Load<'_>], mut bins: VecMap<u32, Bin>) {
    let fits =
        |load: &Load<'_>, node: u32, bin: &Bin| load.nodes.contains(&node) && bin.can_take(load);
    let mut unplaced = Vec::new();
    for (index, load) in loads.iter_mut().enumerate() {
        match load
            .target
            .and_then(|node| bins.get_mut(&node).filter(|bin| fits(load, node, bin)))
        {
            Some(bin) => bin.add(load),
            None => unplaced.push(index),
        }
    }
    // The items that are hardest to place go first.
    unplaced.sort_by_key(|index| Reverse((loads[*index].apart.is_some(), loads[*index].weight)));
    for index in unplaced {
        let load = &mut loads[index];
        let possible = bins
            .iter_mut()
            .filter(|(node, bin)| fits(load, **node, bin));
        let chosen = possible.min_by_key(|(node, bin)| (load.owner != Some(**node), bin.weight));
        load.target = chosen.map(|(node, bin)| {
            bin.add(load);
            *node
        });
    }
    for _ in 0..loads.len() * MOVES_FACTOR {
        let Some((index, to)) = best_move(loads, &bins) else {
            return;
        };
        let load = &mut loads[index];
        let from = load.target.replace(to).and_then(|from| bins.get_mut(&from));
        from.expect("only placed items move").remove(load);
        bins.get_mut(&to)
            .expect("it was chosen from them")
            .add(load);
    }
}

/// Returns an item and the node to move it to: from the heaviest node that can give an item away, to the lightest node that can take it.
fn best_move(loads: &[Load<'_>], bins: &VecMap<u32, Bin>) -> Option<(usize, u32)> {
    let mut order: Vec<_> = bins.iter().map(|(node, bin)| (*node, bin)).collect();
    order.sort_by_key(|(_, bin)| bin.weight);
    order.iter().rev().find_map(|(from, heavy)| {
        let mut lighter = order
            .iter()
            .take_while(|(_, it)| it.weight + 1 < heavy.weight);
        lighter.find_map(|(to, light)| {
            let gap = heavy.weight - light.weight;
            let helps = |it: &Load<'_>| {
                it.target == Some(*from)
                    && it.weight < gap
                    && light.can_take(it)
                    && it.nodes.contains(to)
            };
            // Moving an item back to its present owner costs nothing, and neither does moving an item that hasn't arrived yet.
            let cost = |it: &Load<'_>| {
                (
                    it.owner != Some(*to),
                    it.owner == Some(*from),
                    gap.abs_diff(2 * it.weight),
                )
            };
            let useful = loads.iter().enumerate().filter(|(_, it)| helps(it));
            useful
                .min_by_key(|(_, it)| cost(it))
                .map(|(index, _)| (index, *to))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Balances `loads` over nodes 1, 2, ... with these capacities. Returns the total weight on each node, and the number of items that
    /// moved.
    fn spread(loads: &mut [Load<'_>], capacities: &[u64]) -> (Vec<u64>, usize) {
        balance(
            loads,
            (1..)
                .zip(capacities.iter().map(|it| Bin::new(*it)))
                .collect(),
        );
        let weight = |node| {
            loads
                .iter()
                .filter(|it| it.target == Some(node))
                .map(|it| it.weight)
                .sum()
        };
        let weights = (1..).take(capacities.len()).map(weight).collect();
        let moved = loads
            .iter()
            .filter(|it| it.owner.is_some() && it.owner != it.target)
            .count();
        for load in loads {
            load.owner = load.target;
        }
        (weights, moved)
    }

    fn load(nodes: &BTreeSet<u32>, weight: u64, apart: Option<u64>) -> Load<'_> {
        Load {
            weight,
            apart,
            nodes,
            target: None,
            owner: None,
        }
    }

    #[test]
    fn only_the_share_of_a_node_that_comes_or_goes_moves() {
        let nodes = (1..=4).collect();
        let mut loads = [load(&nodes, 1, None); 48];
        assert_eq!(spread(&mut loads, &[99; 3]), ([16; 3].into(), 0));
        assert_eq!(spread(&mut loads, &[99; 4]), ([12; 4].into(), 12));
        assert_eq!(spread(&mut loads, &[99; 4]), ([12; 4].into(), 0));
        assert_eq!(spread(&mut loads, &[99; 3]), ([16; 3].into(), 12));
    }

    #[test]
    fn weights_capacities_and_anti_affinity_hold() {
        let nodes = (1..=3).collect();
        let mut weighted = [6, 1, 1, 2, 2, 3, 3].map(|weight| load(&nodes, weight, None));
        assert_eq!(spread(&mut weighted, &[99; 3]).0, [6; 3]);
        let mut many = [load(&nodes, 1, None); 10];
        assert_eq!(spread(&mut many, &[2, 99, 99]).0, [2, 4, 4]);
        assert_eq!(spread(&mut many, &[2, 3]).0, [2, 3]);
        let mut copies = [0, 0, 0, 1, 1].map(|set| load(&nodes, 1, Some(set)));
        assert_eq!(
            spread(&mut copies, &[99; 2]).0,
            [2, 2],
            "the third copy has no place"
        );
    }
}

//! Decides which node should own each item of a group. It spreads the items evenly, with as few
//! moves as possible. The registry calls it after each command.

use alloc::vec::Vec;

use ringwright_map::VecMap;

use crate::cluster::format::Item;

/// One call of [`balance`] makes at most this many moves for each item. The next call continues
/// from there.
const MOVES_FACTOR: usize = 4;

/// The number of items whose target each node is.
type Counts = VecMap<u32, usize>;

/// Returns the node that owns an item, unless the item has been recalled.
fn keeper(item: &Item) -> Option<u32> {
    let owner = item.owner.filter(|owner| !owner.is_recalled)?;
    Some(owner.node)
}

/// Sets the target of each item to one of `nodes`. Items stay where they are if that is allowed.
/// Items without a place go to the node with the fewest items. Then items move as long as that
/// evens out two nodes. An item without a candidate among `nodes` gets no target.
pub(crate) fn balance(items: &mut [&mut Item], nodes: impl Iterator<Item = u32>) {
    let mut counts: Counts = nodes.map(|node| (node, 0)).collect();
    for item in items.iter_mut() {
        let target = item.target.filter(|node| item.nodes.contains(node));
        match target.and_then(|node| counts.get_mut(&node)) {
            Some(count) => *count += 1,
            None => item.target = None,
        }
    }
    for item in items.iter_mut().filter(|item| item.target.is_none()) {
        let possible = counts
            .iter_mut()
            .filter(|(node, _)| item.nodes.contains(node));
        let chosen = possible.min_by_key(|(node, count)| (keeper(item) != Some(**node), **count));
        if let Some((node, count)) = chosen {
            *count += 1;
            item.target = Some(*node);
        }
    }
    for _ in 0..items.len() * MOVES_FACTOR {
        let Some((index, from, to)) = best_move(items, &counts) else {
            return;
        };
        items[index].target = Some(to);
        *counts.entry(from).or_default() -= 1;
        *counts.entry(to).or_default() += 1;
    }
}

/// Returns the index of an item, the fullest node that can give an item away, and the emptiest node
/// that can take that item.
fn best_move(items: &[&mut Item], counts: &Counts) -> Option<(usize, u32, u32)> {
    let mut order: Vec<_> = counts.iter().map(|(node, count)| (*node, *count)).collect();
    order.sort_by_key(|(_, count)| *count);
    order.iter().rev().find_map(|&(from, most)| {
        let mut emptier = order.iter().take_while(|(_, count)| count + 1 < most);
        emptier.find_map(|&(to, _)| {
            let movable = items.iter().enumerate();
            let movable =
                movable.filter(|(_, item)| item.target == Some(from) && item.nodes.contains(&to));
            // Moving an item back to its present owner costs nothing, and neither does moving an
            // item that hasn't arrived yet.
            let cost = |item: &Item| (keeper(item) != Some(to), keeper(item) == Some(from));
            let (index, _) = movable.min_by_key(|(_, item)| cost(item))?;
            Some((index, from, to))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Balances the items over the nodes 1 to `last`. Returns the number of items on each node, and
    /// the number of items that have moved.
    fn spread(items: &mut [Item], last: u32) -> (Vec<usize>, usize) {
        let before: Vec<_> = items.iter().map(|item| item.target).collect();
        balance(&mut items.iter_mut().collect::<Vec<_>>(), 1..=last);
        let count = |node| {
            items
                .iter()
                .filter(|item| item.target == Some(node))
                .count()
        };
        let moved = items.iter().zip(before);
        let moved = moved.filter(|(item, target)| target.is_some() && item.target != *target);
        ((1..=last).map(count).collect(), moved.count())
    }

    #[test]
    fn only_the_share_of_a_node_that_comes_or_goes_moves() {
        let mut items: [Item; 48] = core::array::from_fn(|_| Item {
            nodes: (1..=4).collect(),
            ..Item::default()
        });
        assert_eq!(spread(&mut items, 3), ([16; 3].into(), 0));
        assert_eq!(spread(&mut items, 4), ([12; 4].into(), 12));
        assert_eq!(spread(&mut items, 4), ([12; 4].into(), 0));
        assert_eq!(spread(&mut items, 3), ([16; 3].into(), 12));
    }
}

//! Reproduces the iteration order of the `GLib` hash table in which Pacemaker keeps a resource's
//! nodes.
//!
//! When nodes are compared by capacity, this order breaks ties, so matching Pacemaker's decisions
//! requires it.

use alloc::vec::Vec;

/// Returns the indices of `ids` in the order in which a `GLib` hash table would iterate over them.
/// With more than seven ids, the result may differ from the real order if hashes collide.
pub(super) fn hash_order(ids: &[&str]) -> Vec<usize> {
    let count = ids.len();
    let (size, prime) = SIZES
        .into_iter()
        .find(|(size, _)| *size > count + count / 16)
        .unwrap_or(SIZES[SIZES.len() - 1]);
    let mut table = alloc::vec![None; size.max(count)];
    for (place, id) in ids.iter().enumerate() {
        let hash = id.bytes().fold(0_u32, |hash, byte| {
            hash.wrapping_mul(31).wrapping_add(byte.into())
        });
        let mut at = (hash.wrapping_mul(11) % prime) as usize;
        let mut step = 0;
        while table[at].is_some() {
            step += 1;
            at = (at + step) % table.len();
        }
        table[at] = Some(place);
    }
    table.into_iter().flatten().collect()
}

/// Sizes of the table, each with the prime that spreads the hashes.
const SIZES: [(usize, u32); 8] = [
    (8, 7),
    (16, 13),
    (32, 31),
    (64, 61),
    (128, 127),
    (256, 251),
    (512, 509),
    (1024, 1021),
];

#[cfg(test)]
mod tests {
    use super::hash_order;

    #[test]
    fn ids_are_ordered_as_by_crm_simulate() {
        let ids = ["1", "2", "3", "4", "5", "6", "7"];
        let order = hash_order(&ids).into_iter().map(|place| ids[place]);
        assert!(order.eq(["1", "3", "5", "7", "2", "4", "6"]));
    }
}

//! A merge sort that tolerates comparisons which aren't a total order.
//!
//! Several of Pacemaker's comparisons aren't transitive. The standard library's sort may panic on
//! them, and the result depends on which pairs are compared, so the algorithm is fixed here.

use alloc::vec::Vec;
use core::cmp::Ordering;

/// Sorts `list` with a stable, top-down merge sort.
pub(crate) fn merge_sort<T: Copy>(list: &mut Vec<T>, compare: &mut impl FnMut(T, T) -> Ordering) {
    if list.len() < 2 {
        return;
    }
    let mut second = list.split_off(list.len() / 2);
    merge_sort(list, compare);
    merge_sort(&mut second, compare);
    let first = core::mem::take(list);
    let (mut first, mut second) = (first.into_iter().peekable(), second.into_iter().peekable());
    while let (Some(&earlier), Some(&later)) = (first.peek(), second.peek()) {
        // Among equals the earlier item goes first, which makes the sort stable.
        let source = if compare(earlier, later).is_gt() {
            &mut second
        } else {
            &mut first
        };
        list.extend(source.next());
    }
    list.extend(first.chain(second));
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn sorting_is_stable() {
        let mut list = vec![(3, 'a'), (1, 'b'), (3, 'c'), (2, 'd'), (1, 'e')];
        merge_sort(&mut list, &mut |x, y| x.0.cmp(&y.0));
        assert_eq!(list, [(1, 'b'), (1, 'e'), (2, 'd'), (3, 'a'), (3, 'c')]);
    }
}

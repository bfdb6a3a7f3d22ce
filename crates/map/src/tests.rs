//! A `VecMap` behaves like a `BTreeMap`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use core::ops::Bound;

use proptest::collection::vec;
use proptest::prelude::*;

use crate::VecMap;

/// Returns entries whose keys often repeat.
fn entries() -> impl Strategy<Value = Vec<(u8, u8)>> {
    vec((0..16_u8, any::<u8>()), 0..24)
}

proptest! {
    #[test]
    fn changes_and_lookups_agree(first in entries(), steps in vec((0..6, 0..16_u8, any::<u8>()), 0..40)) {
        let mut ours: VecMap<_, _> = first.iter().copied().collect();
        let mut model: BTreeMap<_, _> = first.into_iter().collect();
        for (step, key, value) in steps {
            let keep = |other: &u8, it: &mut u8| {
                *it ^= value;
                *other != key && *it > 30
            };
            match step {
                0 | 1 => prop_assert_eq!(ours.insert(key, value), model.insert(key, value)),
                2 => prop_assert_eq!(ours.remove(&key), model.remove(&key)),
                3 => prop_assert_eq!(ours.entry(key).or_insert(value), model.entry(key).or_insert(value)),
                4 => prop_assert_eq!(ours.get_mut(&key), model.get_mut(&key)),
                _ => {
                    ours.retain(keep);
                    model.retain(keep);
                }
            }
            prop_assert!(ours.iter().eq(&model));
            prop_assert_eq!(ours.get(&key), model.get(&key));
            prop_assert_eq!(ours.contains_key(&key), model.contains_key(&key));
        }
        prop_assert_eq!(format!("{ours:?}"), format!("{model:?}"));
        prop_assert!(ours.into_values().eq(model.into_values()));
    }

    #[test]
    fn ranges_agree(entries in entries(), start in 0..16_u8, length in 1..8_u8) {
        let ours: VecMap<_, _> = entries.iter().copied().collect();
        let model: BTreeMap<_, _> = entries.into_iter().collect();
        let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
        for from in bounds(start) {
            for to in bounds(start + length) {
                prop_assert!(ours.range((from, to)).eq(model.range((from, to))));
            }
        }
    }

    #[test]
    #[cfg(feature = "serde")]
    fn encodings_agree(entries in entries()) {
        let model: BTreeMap<_, _> = entries.iter().copied().collect();
        // postcard writes a list of pairs like a map, so this is a map with repeated keys in any
        // order.
        let ours: VecMap<u8, u8> = postcard::from_bytes(&postcard::to_allocvec(&entries).unwrap()).unwrap();
        prop_assert_eq!(postcard::to_allocvec(&ours), postcard::to_allocvec(&model));
    }
}

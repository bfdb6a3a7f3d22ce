//! Computes the digest of a state or a command, which is the same for equal values on all nodes.
//!
//! A hash of the encoded bytes wouldn't do, because equal hash tables are encoded in different
//! orders. So order counts everywhere except among the entries of a map, a hash set or a heap.
//! Digests are stored and sent, so the algorithm is a part of the format.

use std::io::{self, Write};

use postcard::{Error, Result};
use serde::Serialize;
use serde::ser::{self, Serializer};
use xxhash_rust::xxh3::{Xxh3, xxh3_64_with_seed};

/// Returns the digest of a value; `None` if the value refuses to be serialized.
pub(super) fn of_value(value: &impl Serialize) -> Option<u64> {
    hash(value).ok()
}

/// Returns the digest of the bytes that a function writes.
pub(super) fn of_bytes(write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<u64> {
    /// Hashes what is written to it.
    struct Sink(Xxh3);

    impl Write for Sink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.update(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let mut sink = Sink(Xxh3::new());
    write(&mut sink).map(|()| sink.0.digest())
}

fn hash(value: &(impl Serialize + ?Sized)) -> Result<u64> {
    value.serialize(Hasher(0))
}

/// Returns true if equal collections of this type may yield their elements in different orders.
///
/// serde describes a `HashSet` exactly like a `Vec`, so only the type's name tells them apart.
fn is_unordered<T>() -> bool {
    let outer = std::any::type_name::<T>()
        .split('<')
        .next()
        .unwrap_or_default();
    outer.ends_with("HashSet") || outer.ends_with("BinaryHeap")
}

/// A serializer that continues the hash of everything before a value.
#[derive(Clone, Copy)]
struct Hasher(u64);

impl Hasher {
    fn then(self, bytes: &[u8]) -> Self {
        Self(xxh3_64_with_seed(bytes, self.0))
    }
}

/// Implements the methods that serialize numbers.
macro_rules! numbers {
    ($($method:ident($number:ty)),*) => {$(
        fn $method(self, value: $number) -> Result<u64> {
            self.serialize_bytes(&value.to_le_bytes())
        }
    )*};
}

impl Serializer for Hasher {
    type Ok = u64;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;
    type SerializeMap = MapHasher;

    numbers! { serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128), serialize_f32(f32) }
    numbers! { serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128), serialize_f64(f64) }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<u64> {
        Ok(self.then(bytes).0)
    }

    fn serialize_bool(self, value: bool) -> Result<u64> {
        self.serialize_u8(value.into())
    }

    fn serialize_char(self, value: char) -> Result<u64> {
        self.serialize_u32(value.into())
    }

    fn serialize_str(self, text: &str) -> Result<u64> {
        self.serialize_bytes(text.as_bytes())
    }

    fn serialize_none(self) -> Result<u64> {
        self.serialize_u8(0)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<u64> {
        value.serialize(self.then(&[1]))
    }

    fn serialize_unit(self) -> Result<u64> {
        Ok(self.0)
    }

    fn serialize_unit_struct(self, _: &str) -> Result<u64> {
        Ok(self.0)
    }

    fn serialize_unit_variant(self, _: &str, variant: u32, _: &str) -> Result<u64> {
        self.serialize_u32(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<u64> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        variant: u32,
        _: &str,
        value: &T,
    ) -> Result<u64> {
        (variant, value).serialize(self)
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self> {
        len.serialize(self).map(Self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_tuple_variant(self, _: &str, variant: u32, _: &str, _: usize) -> Result<Self> {
        self.serialize_u32(variant).map(Self)
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Self> {
        Ok(self)
    }

    fn serialize_struct_variant(self, _: &str, variant: u32, _: &str, _: usize) -> Result<Self> {
        self.serialize_u32(variant).map(Self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<MapHasher> {
        Ok(MapHasher {
            before: self,
            key: 0,
            sum: 0,
        })
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, elements: I) -> Result<u64> {
        let (is_unordered, mut all, mut len) = (is_unordered::<I>(), 0_u64, 0_u64);
        for element in elements {
            all = if is_unordered {
                all.wrapping_add(hash(&element)?)
            } else {
                element.serialize(Self(all))?
            };
            len += 1;
        }
        (len, all).serialize(self)
    }
}

/// Implements the traits that serialize one element or field after the other.
macro_rules! sequences {
    ($($kind:ident::$method:ident($($name:ty)?)),*) => {$(
        impl ser::$kind for Hasher {
            type Ok = u64;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<()> {
                value.serialize(*self).map(|hash| self.0 = hash)
            }

            fn end(self) -> Result<u64> {
                Ok(self.0)
            }
        }
    )*};
}

sequences! { SerializeSeq::serialize_element(), SerializeTuple::serialize_element() }
sequences! { SerializeTupleStruct::serialize_field(), SerializeTupleVariant::serialize_field() }
sequences! { SerializeStruct::serialize_field(&str), SerializeStructVariant::serialize_field(&str) }

/// Adds up the hashes of a map's entries, so that their order doesn't count.
struct MapHasher {
    /// The hash of everything before the map.
    before: Hasher,
    /// The hash of the last key.
    key: u64,
    /// The wrapping sum of the entries' hashes.
    sum: u64,
}

impl ser::SerializeMap for MapHasher {
    type Ok = u64;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        hash(key).map(|hash| self.key = hash)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        hash(&(self.key, value)).map(|entry| self.sum = self.sum.wrapping_add(entry))
    }

    fn end(self) -> Result<u64> {
        self.before.serialize_u64(self.sum)
    }
}

#[cfg(test)]
#[expect(
    clippy::disallowed_types,
    reason = "the order of hash tables is the subject"
)]
mod tests {
    use std::collections::{BTreeMap, BinaryHeap, HashMap, HashSet};

    use super::*;

    #[test]
    fn equal_tables_have_equal_digests() {
        let of = |numbers: Vec<u32>| {
            let sets: HashMap<_, HashSet<_>> = numbers
                .iter()
                .map(|number| (*number, (0..*number).collect()))
                .collect();
            of_value(&(sets, BinaryHeap::from(numbers)))
        };
        assert_eq!(of((0..50).collect()), of((0..50).rev().collect()));
    }

    #[test]
    fn order_and_position_count() {
        assert_ne!(of_value(&vec![1, 2]), of_value(&vec![2, 1]));
        assert_ne!(of_value(&(1, 2)), of_value(&(2, 1)));
        assert_ne!(
            of_value(&(vec![1], vec![2, 3])),
            of_value(&(vec![1, 2], vec![3]))
        );
        let accounts = |one, other| of_value(&HashMap::from([("a", one), ("b", other)]));
        assert_ne!(accounts(1, 2), accounts(2, 1));
        let sets = |one, other| of_value(&vec![HashSet::from([one]), HashSet::from([other])]);
        assert_ne!(sets(1, 2), sets(2, 1));
    }

    #[test]
    fn the_algorithm_is_that_of_format_1() {
        let value = (
            vec![Some(1_u8), None],
            BTreeMap::from([("a", Ok(1.5)), ("b", Err('c'))]),
            HashSet::from([1_i64, -2]),
        );
        assert_eq!(of_value(&value), Some(14_942_191_951_957_907_292));
    }
}

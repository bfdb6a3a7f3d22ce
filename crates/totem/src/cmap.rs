//! The typed values of corosync's configuration map (cmap), the key-value store that
//! `corosync-cmapctl` shows.
//!
//! The map itself is in the crate `ringwright-node`. The value type is here because the parser of
//! corosync.conf and the client protocol need it too.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// A value with its cmap type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Text; the default for keys of corosync.conf without a specific type.
    Str(String),
    /// An unsigned integer of 8 bits.
    U8(u8),
    /// An unsigned integer of 16 bits.
    U16(u16),
    /// An unsigned integer of 32 bits.
    U32(u32),
    /// A signed integer of 32 bits.
    I32(i32),
    /// An unsigned integer of 64 bits. A negative number in corosync.conf wraps around, as in
    /// corosync.
    U64(u64),
    /// A signed integer of 8 bits. Only clients set values of this type and the following types;
    /// corosync.conf has none.
    I8(i8),
    /// A signed integer of 16 bits.
    I16(i16),
    /// A signed integer of 64 bits.
    I64(i64),
    /// The bits of a floating-point number, 32 bits long.
    F32(u32),
    /// The bits of a floating-point number, 64 bits long.
    F64(u64),
    /// Arbitrary bytes.
    Binary(Vec<u8>),
}

impl Value {
    /// Returns the type name used by corosync-cmapctl: such as `str`, `u8` and `flt`.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Str(_) => "str",
            Self::U8(_) => "u8",
            Self::U16(_) => "u16",
            Self::U32(_) => "u32",
            Self::I32(_) => "i32",
            Self::U64(_) => "u64",
            Self::I8(_) => "i8",
            Self::I16(_) => "i16",
            Self::I64(_) => "i64",
            Self::F32(_) => "flt",
            Self::F64(_) => "dbl",
            Self::Binary(_) => "bin",
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Str(text) => f.write_str(text),
            Self::U8(n) => n.fmt(f),
            Self::U16(n) => n.fmt(f),
            Self::U32(n) => n.fmt(f),
            Self::I32(n) => n.fmt(f),
            Self::U64(n) => n.fmt(f),
            Self::I8(n) => n.fmt(f),
            Self::I16(n) => n.fmt(f),
            Self::I64(n) => n.fmt(f),
            Self::F32(bits) => write!(f, "{:.6}", f32::from_bits(*bits)),
            Self::F64(bits) => write!(f, "{:.6}", f64::from_bits(*bits)),
            // corosync-cmapctl doesn't print binary values either.
            Self::Binary(_) => Ok(()),
        }
    }
}

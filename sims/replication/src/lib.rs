//! This package only has tests; see `tests/all.rs`.

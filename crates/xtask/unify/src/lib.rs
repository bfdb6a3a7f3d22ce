//! This package has no code; see its manifest.

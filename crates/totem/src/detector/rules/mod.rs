//! The rules of the adaptive detector, one in each file. The book's chapter "Failure detection" has
//! a paragraph on each, and says where their scenarios and deliberate faults are.

pub(super) mod adoption;
pub(super) mod clique;
pub(super) mod dissent;
pub(super) mod hearing;
pub(super) mod isolation;
pub(super) mod pings;
pub(super) mod quarantine;
pub(super) mod signs;
pub(super) mod silence;
pub(super) mod stalls;

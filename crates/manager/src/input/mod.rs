//! The scheduler's input. It decides as Pacemaker does, so whatever would harm a healthy node is removed first.

pub(crate) mod cib;
pub(crate) mod unplugged;

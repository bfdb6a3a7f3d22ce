//! The cluster's list of nodes, and its change while the cluster runs.
//!
//! `roster` has the list and the safe steps between two lists, and `agreement` is the protocol by
//! which the members take these steps.
//! `docs/internals/peers.md` says why no step allows two quorums.

mod agreement;
#[cfg(test)]
mod exhaustive;
mod roster;
mod status;

use crate::peer_list::{Peer, PeerChange, PeerChangeError, PeerList};
pub use agreement::{Agreement, AgreementSettings};
pub(crate) use agreement::{Effect, Gate, check_addresses};
pub(crate) use roster::Roster;

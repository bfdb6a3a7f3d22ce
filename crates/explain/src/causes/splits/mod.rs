//! The causes that simulations and captures can show. Each file has a cause's texts, its classes of fault, and what in a capture or a journal
//! speaks for and against it.

pub(super) mod files;
pub(super) mod interface_gap;
pub(super) mod late_address;
pub(super) mod loss;
pub(super) mod one_network;
pub(super) mod packet_size;
pub(super) mod path;
pub(super) mod pause;
pub(super) mod second_owner;
pub(super) mod start_order;

use crate::cause::Cause;
use crate::evidence::judge::Judge;
use crate::simulate::Fault;

/// A cause, and how each source finds it.
pub(crate) struct Split {
    pub(super) cause: &'static Cause,
    /// `None` if a capture says nothing about it.
    pub(super) judge: Option<Judge>,
    pub(super) faults: &'static [Fault],
}

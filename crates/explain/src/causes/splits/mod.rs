//! The causes of splits that can be simulated, or recognised in a capture or a journal.
//!
//! Each submodule defines one cause: its texts, the classes of fault with which `simulate`
//! reproduces it, and a function that assesses the facts from `evidence` for and against it. The
//! catalogue in the parent module lists them.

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
pub(crate) struct SplitCause {
    /// The cause's description.
    pub(super) cause: &'static Cause,
    /// Assesses the facts from a capture or a journal; `None` if they can't say anything about this
    /// cause.
    pub(super) judge: Option<Judge>,
    /// The classes of fault that simulate the cause.
    pub(super) faults: &'static [Fault],
}

//! What ringwright's other crates need beyond the promised API. **Any release may change it.**

pub use crate::config::token_millis;
pub use crate::group::{events as group_events, process as group_process};
#[cfg(feature = "resources")]
pub use crate::resources::{Declaration, Supervisor, explain, floating_address};
pub use crate::stack::*;

/// Replicas, leaders and shards.
pub mod coordination {
    pub use crate::coordination::*;
}

/// kronosnet's protocol.
pub mod knet {
    pub use crate::knet::*;
}

/// The conversion of a [`Quorum`](crate::Quorum) to votequorum's options.
pub mod quorum {
    pub use crate::quorum::{Rule, resolve};
}

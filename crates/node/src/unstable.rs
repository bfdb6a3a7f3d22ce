//! What ringwright's other crates need beyond the promised API. **Any release may change it.**

use alloc::borrow::Cow;

use ringwright_totem as totem;

pub use crate::config::token_millis;
#[cfg(feature = "resources")]
pub use crate::declaration::{Declaration, floating_address};
pub use crate::direct::Topic;
pub use crate::group_conversion::{events as group_events, process as group_process};
use crate::io::Output;
pub use crate::links::{LinkSettings, Links};
pub use crate::node::{Setup, notable_diagnostic};
pub use crate::peers::{Agreement, AgreementSettings};
#[cfg(feature = "resources")]
pub use crate::resources::{Supervisor, explain};
pub use crate::secret::Secret;
pub use crate::stack::{Cmap, Contact, Effect, Member, MemberState, Request, Stack, manager};

/// Replicas, leaders and shards.
pub mod coordination {
    pub use crate::coordination::*;
}

/// kronosnet's protocol.
pub mod knet {
    pub use crate::knet::*;
}

/// Returns the type of knet's packet in a datagram.
#[must_use]
pub fn packet_type(datagram: &crate::Transmit) -> knet::PacketType {
    datagram.kind
}

/// Returns the output of the [`Stack`] that an output of the node passes on, if any. A journal
/// covers these outputs.
#[must_use]
pub fn stack_effect(output: &Output) -> Option<Cow<'_, Effect>> {
    let of_ring = |output| Some(Cow::Owned(Effect::Ring(output)));
    match output {
        Output::Unstable(
            effect @ (Effect::Ring(_) | Effect::Resource(_) | Effect::Coordination(_)),
        ) => Some(Cow::Borrowed(effect)),
        Output::Ping(node) => of_ring(totem::Output::Ping(*node)),
        Output::Drain => of_ring(totem::Output::Drain),
        Output::Left => of_ring(totem::Output::Left),
        _ => None,
    }
}

//! What a [`Stack`] does in the coordinator's place in a build without the feature `replication`.
#![expect(
    clippy::unused_self,
    reason = "the module `coordinating` has the same signatures"
)]

use core::ops::ControlFlow::{self, Break, Continue};

use ringwright_totem::{Input, Instant, Output, Rejected};

use super::Stack;
use crate::{coordination, direct};

impl Stack {
    pub(super) fn feed_coordinator(
        &mut self,
        _: Instant,
        input: coordination::Input,
    ) -> Result<(), Rejected> {
        match input {}
    }

    pub(super) fn coordinate(
        &mut self,
        _: Instant,
        input: Input,
    ) -> ControlFlow<Result<(), Rejected>, Input> {
        match input {
            // The ring would count a datagram of a peer's coordinator as damaged.
            Input::Datagram(datagram) if direct::is_direct(&datagram) => Break(Ok(())),
            input => Continue(input),
        }
    }

    pub(super) fn pass_least_lease(&mut self) {}

    pub(super) fn notify_coordinator(&mut self, _: Instant, _: &Output) -> bool {
        false
    }

    pub(super) fn drain_coordinator(&mut self, _: Instant) -> bool {
        false
    }
}

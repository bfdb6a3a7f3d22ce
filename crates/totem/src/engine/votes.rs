//! Connects votequorum to the engine: passes it the calls of operators and quorum devices, and
//! turns its outputs into messages and events.

use super::Engine;
use super::io::{DeviceCall, Event, QuorumCall, Rejected};
use crate::quorum::{self, CallError, Votequorum};
use crate::wire::service::Message;

impl Engine {
    pub(super) fn call_quorum(&mut self, call: &QuorumCall) -> Result<(), Rejected> {
        let quorum = self.quorum.as_mut().ok_or(Rejected::NoQuorum)?;
        // The synchronisation may be waiting for a device's poll, and a device that has just
        // started makes its other calls first.
        if self.queues.synchronising && !matches!(call, QuorumCall::Device(_)) {
            return Err(Rejected::Synchronising);
        }
        let done = match call {
            QuorumCall::SetExpected(votes) => quorum.set_expected(*votes),
            QuorumCall::SetVotes(node, votes) => quorum.set_votes(*node, *votes),
            QuorumCall::CancelWaitForAll => {
                quorum.cancel_wait_for_all();
                Ok(())
            }
            QuorumCall::Device(call) => self.call_device(call),
        };
        done.map_err(Rejected::Quorum)
    }

    fn call_device(&mut self, call: &DeviceCall) -> Result<(), CallError> {
        let Some(quorum) = &mut self.quorum else {
            return Ok(());
        };
        match call {
            DeviceCall::Register(name) => {
                if quorum.register_device(name)? {
                    self.event(Event::DeviceRegistered(Ok(())));
                }
                Ok(())
            }
            DeviceCall::Unregister(name) => quorum.unregister_device(name),
            DeviceCall::Rename { old, new } => quorum.update_device(old, new),
            DeviceCall::Poll {
                name,
                cast,
                ring_id,
            } => quorum.poll_device(self.now, name, *cast, *ring_id),
            DeviceCall::MasterWins { name, allow } => quorum.device_master_wins(name, *allow),
        }
    }

    /// Handles votequorum's outputs. Returns true if there were any.
    pub(super) fn take_quorum_outputs(&mut self) -> bool {
        let mut moved = false;
        while let Some(output) = self.quorum.as_mut().and_then(Votequorum::poll_output) {
            moved = true;
            match output {
                quorum::Output::Send(message) => self.send(&Message::Votequorum(message)),
                quorum::Output::Verdict {
                    quorate,
                    members,
                    ring,
                } => {
                    self.event(Event::Quorum {
                        quorate,
                        members,
                        ring_id: ring,
                    });
                }
                quorum::Output::Notice(notice) => self.event(Event::QuorumNotice(notice)),
                quorum::Output::ExpectedVotes(votes) => self.event(Event::ExpectedVotes(votes)),
                quorum::Output::DeviceRegistered(result) => {
                    self.event(Event::DeviceRegistered(result));
                }
            }
        }
        moved
    }
}

//! Connects a [`Stack`] with its coordinator of replicas, leaders and shards. The module
//! `no_coordinator` has the same methods for a build without the feature `replication`.

use alloc::boxed::Box;
use core::ops::ControlFlow::{self, Break, Continue};
use core::time::Duration;

use ringwright_totem::group::{self, JoinError};
use ringwright_totem::{Event, Input, Instant, NodeId, Output, Rejected, Target, ring};

use super::{Effect, Stack};
use crate::coordination::{self, Coordinator, RingRequest};
use crate::direct;

impl Stack {
    /// Passes an input to the coordinator, which the first such input creates.
    pub(super) fn feed_coordinator(
        &mut self,
        now: Instant,
        input: coordination::Input,
    ) -> Result<(), Rejected> {
        let me = self.config.me().0;
        let coordinator = self
            .coordinator
            .get_or_insert_with(|| Box::new(Coordinator::new(me)));
        let is_start = matches!(input, coordination::Input::Start(_));
        let result = coordinator.handle_input(now.since(Instant::ZERO), input);
        if is_start {
            self.pass_least_lease();
        }
        result
    }

    /// Passes an input to the coordinator if the input is meant for it. `Continue` returns an input
    /// that the rest of the node has to handle.
    pub(super) fn coordinate(
        &mut self,
        now: Instant,
        input: Input,
    ) -> ControlFlow<Result<(), Rejected>, Input> {
        let now = now.since(Instant::ZERO);
        match (input, &mut self.coordinator) {
            (Input::Datagram(datagram), coordinator) if direct::is_direct(&datagram) => {
                if let Some(coordinator) = coordinator {
                    coordinator.on_datagram(now, &datagram);
                }
                Break(Ok(()))
            }
            (Input::Timeout, Some(coordinator)) => {
                coordinator.on_timeout(now);
                Continue(Input::Timeout)
            }
            // The node stays in the ring until the others know that it owns nothing any more.
            (Input::Leave, Some(coordinator)) if !coordinator.has_left() => {
                coordinator.leave(now);
                Break(Ok(()))
            }
            // No local process may act in the name of a replica.
            (Input::JoinGroup { pid, group }, Some(coordinator))
                if coordinator.is_process(pid, &group) =>
            {
                Break(Err(Rejected::Join(JoinError::AlreadyIn)))
            }
            (
                Input::LeaveGroup { pid, group, .. } | Input::Multicast { pid, group, .. },
                Some(coordinator),
            ) if coordinator.is_process(pid, &group) => Break(Err(Rejected::NotInGroup)),
            (input, _) => Continue(input),
        }
    }

    /// In a patient ring, makes the leases of leaders and shards as long as the ring's own
    /// timeouts, so that a pause that keeps a node in the ring costs it nothing.
    pub(super) fn pass_least_lease(&mut self) {
        if let Some(coordinator) = &mut self.coordinator {
            let timing = self.config.timing();
            coordinator.set_least_lease(if self.engine.ring().conditions().is_patient {
                timing.token() + timing.consensus()
            } else {
                Duration::ZERO
            });
        }
    }

    /// Reports the quorum of the embedded cluster's voters, if that replaces votequorum.
    fn on_registry_quorum(&mut self, quorate: bool) {
        if self.config.uses_registry_quorum() {
            (self.quorate, self.has_votes) = (quorate, quorate);
            self.outputs
                .push_back(Effect::Ring(Output::Event(Event::Quorum {
                    quorate,
                    members: self.engine.ring().members().to_vec(),
                    ring_id: self.ring_id(),
                })));
        }
    }

    /// Shows an output of the protocol to the coordinator. Returns true if it was meant for the
    /// coordinator alone.
    pub(super) fn notify_coordinator(&mut self, now: Instant, output: &Output) -> bool {
        let (Some(coordinator), now) = (&mut self.coordinator, now.since(Instant::ZERO)) else {
            return false;
        };
        match output {
            Output::Event(Event::Synchronised(_)) => coordinator.on_ring(now),
            Output::Event(Event::Ring(ring::Event::Mode(..))) => self.pass_least_lease(),
            // Replicas send nothing through the ring. A message to one of their groups comes from a
            // foreign process, and is dropped.
            Output::Group(group::Event::Message { group, .. }) => {
                return coordinator.is_process(coordination::PID, group);
            }
            Output::Group(group::Event::Membership { group, members, .. }) => {
                let nodes = members.iter().map(|process| process.node.0);
                return coordinator.on_members(now, group, nodes.collect());
            }
            _ => {}
        }
        false
    }

    /// Takes the coordinator's outputs, and passes its requests to the ring as long as the send
    /// queue accepts them. Returns true if the ring took any.
    pub(super) fn drain_coordinator(&mut self, now: Instant) -> bool {
        let time = now.since(Instant::ZERO);
        while let Some(output) = self
            .coordinator
            .as_mut()
            .and_then(|coordinator| coordinator.poll_output(time))
        {
            match output {
                coordination::Output::Transmit { to, bytes } => {
                    let to = Target::Node(NodeId(to));
                    self.outputs
                        .push_back(Effect::Ring(Output::Transmit { to, bytes }));
                }
                coordination::Output::Quorum(quorate) => self.on_registry_quorum(quorate),
                output => self
                    .outputs
                    .push_back(Effect::Coordination(Box::new(output))),
            }
        }
        let Some(coordinator) = &mut self.coordinator else {
            return false;
        };
        let (pid, mut has_fed_ring) = (coordination::PID, false);
        while let Some(request) = coordinator.next_ring_request() {
            let input = match request.clone() {
                RingRequest::Join(group) => Input::JoinGroup { pid, group },
                RingRequest::Leave(group) => Input::LeaveGroup {
                    pid,
                    group,
                    died: false,
                },
            };
            match self.engine.handle_input(now, input) {
                // The request is repeated after the next delivery, which frees space in the queue.
                Err(Rejected::QueueFull { .. }) => break,
                // After another error the node is leaving, and the request is no longer needed.
                Ok(()) | Err(_) => coordinator.ring_request_taken(),
            }
            has_fed_ring = true;
        }
        has_fed_ring
    }

    /// The node's replicas, leaders and shards; `None` before the first input for them.
    #[must_use]
    pub fn coordinator(&self) -> Option<&Coordinator> {
        self.coordinator.as_deref()
    }
}

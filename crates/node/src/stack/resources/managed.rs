//! The implementation of [`ResourceManager`] for builds with the feature `resources`. It passes the
//! ring's memberships, messages and token visits to the manager, and the manager's messages back to
//! the ring.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use core::ops::ControlFlow::{self, Break, Continue};

use ringwright_totem::group::JoinError;
use ringwright_totem::quorum::Votequorum;
use ringwright_totem::ring::Cause;
use ringwright_totem::{Config, Engine, Event, Input, Instant, Output, Rejected, Target};

use super::ResourceManager;
use crate::stack::Effect;
use crate::stack::manager::{self, Manager};

/// A node's resource manager, and what the ring has been told about it.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct ManagerState {
    manager: Manager,
    /// The settings from the start, which a reload keeps.
    settings: manager::Settings,
    /// True if the ring knows that the manager has services.
    has_services: bool,
    /// True if the ring knows that both halves of a split would start the manager's addresses.
    may_split: bool,
    /// True if the node was told to leave the ring, and not only to stop its resources.
    leaves_ring: bool,
}

impl ManagerState {
    /// Returns the manager, for callers of the node.
    pub(crate) fn manager(&self) -> &Manager {
        &self.manager
    }

    /// Tells the ring whether the manager needs corosync's timeouts, and why. Returns true if a
    /// reason has changed.
    fn announce_needs(&mut self, now: Instant, engine: &mut Engine) -> bool {
        let mut has_changed = false;
        for (cause, applies, known) in [
            (
                Cause::Services,
                self.manager.has_services(),
                &mut self.has_services,
            ),
            (
                Cause::Addresses,
                self.manager.may_split_addresses(),
                &mut self.may_split,
            ),
        ] {
            if core::mem::replace(known, applies) != applies {
                engine.set_patience(now, cause, applies);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Sends the manager's messages as long as the send queue accepts them. Returns true if any
    /// were taken.
    fn send_messages(&mut self, now: Instant, engine: &mut Engine) -> bool {
        let mut sent = false;
        while let Some(payload) = self.manager.next_message() {
            let (pid, group) = self.manager.process();
            let multicast = Input::Multicast {
                pid,
                group,
                payload,
            };
            match engine.handle_input(now, multicast) {
                // The message is sent again after the next delivery, which frees space in the
                // queue.
                Err(Rejected::QueueFull { .. }) => break,
                // After another error the node is leaving, and the message is no longer needed.
                Ok(()) | Err(_) => self.manager.message_taken(),
            }
            sent = true;
        }
        sent
    }
}

impl ResourceManager for ManagerState {
    fn start(settings: manager::Settings, config: &Config, now: Instant) -> Self {
        Self {
            manager: Manager::new(settings.clone(), config.me(), config, config.timing(), now),
            settings,
            has_services: false,
            may_split: false,
            leaves_ring: false,
        }
    }

    fn handle_input(&mut self, now: Instant, input: manager::Input) {
        self.manager.handle_input(now, input);
    }

    fn stop_all(&mut self, now: Instant) {
        self.manager.leave(now);
    }

    fn refuse(input: manager::Input) -> Option<manager::Output> {
        input.answer_without_manager()
    }

    fn join_group(&self, now: Instant, engine: &mut Engine) {
        let (pid, group) = self.manager.process();
        engine.prioritise(pid, group.clone());
        engine
            .handle_input(now, Input::JoinGroup { pid, group })
            .expect("an empty queue has room for a join");
    }

    fn intercept(
        &mut self,
        now: Instant,
        input: Input,
        engine: &Engine,
        config: &Config,
    ) -> ControlFlow<Result<(), Rejected>, Input> {
        let manager = &mut self.manager;
        match input {
            // The node stays in the ring until its resources have stopped.
            Input::Leave => {
                self.leaves_ring = true;
                manager.leave(now);
            }
            // Lease renewals travel beside the ring.
            Input::Datagram(datagram) if manager.on_datagram(now, &datagram, engine.ring()) => {}
            Input::Timeout => {
                // Votes may change without an event.
                self.update_votes(engine, config);
                self.manager.handle_timeout(now);
                return Continue(Input::Timeout);
            }
            // No local process may act in the name of the manager's own process.
            Input::JoinGroup { pid, group } if manager.is_process(pid, &group) => {
                return Break(Err(Rejected::Join(JoinError::AlreadyIn)));
            }
            Input::LeaveGroup { pid, group, .. } | Input::Multicast { pid, group, .. }
                if manager.is_process(pid, &group) =>
            {
                return Break(Err(Rejected::NotInGroup));
            }
            other => return Continue(other),
        }
        Break(Ok(()))
    }

    fn reconfigure(&mut self, config: &Config) {
        self.manager
            .reconfigure(&self.settings, config, config.timing());
    }

    fn update_votes(&mut self, engine: &Engine, config: &Config) {
        if let Some((quorum, options)) = engine.quorum().zip(config.quorum()) {
            self.manager
                .on_votes(quorum.needs_majority_of(&options.nodes));
        }
    }

    fn after_input(&mut self, now: Instant, engine: &mut Engine) {
        let ring = engine.ring();
        self.manager.note_last_heard(|node| ring.last_heard(node));
        let vote = engine.quorum().and_then(Votequorum::device_vote);
        self.manager.on_visits(now, ring, vote);
        engine.limit_queueing(self.manager.queueing_max());
    }

    fn notify(&mut self, now: Instant, output: &Output, config: &Config) -> bool {
        let manager = &mut self.manager;
        match output {
            Output::Event(Event::Regular(configuration)) => {
                manager.on_ring(now, configuration);
                // Without a quorum provider, every ring is quorate, and no event says so.
                if config.quorum().is_none() {
                    manager.on_quorum(now, true);
                }
            }
            Output::Event(Event::Synchronised(_)) => manager.on_synchronised(now),
            Output::Event(Event::Quorum { quorate, .. }) => manager.on_quorum(now, *quorate),
            Output::Group(event) => return manager.on_group(now, event),
            _ => {}
        }
        false
    }

    fn take_outputs(&mut self, outputs: &mut VecDeque<Effect>) {
        while let Some(output) = self.manager.poll_output() {
            outputs.push_back(Effect::Resource(Box::new(output)));
        }
        while let Some((node, bytes)) = self.manager.poll_datagram() {
            let to = Target::Node(node);
            outputs.push_back(Effect::Ring(Output::Transmit { to, bytes }));
        }
    }

    fn feed_ring(&mut self, now: Instant, engine: &mut Engine) -> bool {
        // `|` doesn't short-circuit. The needs go first, so that all members are patient before a
        // message starts a service.
        self.announce_needs(now, engine) | self.send_messages(now, engine)
    }

    fn finish_leaving(&mut self) -> bool {
        let can_leave = self.leaves_ring && self.manager.can_leave();
        if can_leave {
            self.manager.finish_leaving();
        }
        can_leave
    }

    fn poll_timeout(&self) -> Option<Instant> {
        self.manager.poll_timeout()
    }
}

//! The part of [`Node`] that connects its [`Agreement`] on the list of nodes with the ring, the
//! links, the disk and the resources.

use alloc::boxed::Box;

use ringwright_totem::{Input as RingInput, NodeId, Target};

use super::Node;
use crate::config::link_config;
use crate::event::Event;
use crate::io::{InputError, Output};
use crate::knet;
use crate::peer_list::{PeerChange, PeerChangeError, PeerList};
use crate::peers::{Agreement, Effect, Gate, Roster};
use crate::stack::Request;
use crate::stored::StoredState;

impl Node {
    /// Returns the list of nodes, as in the last [`Event::Peers`]. Returns `None` if the list is
    /// fixed, because the node has a [key of corosync](crate::Config::corosync_key).
    #[must_use]
    pub fn peers(&self) -> Option<PeerList> {
        self.agreement.as_deref().map(Agreement::peer_list)
    }

    /// Calls `act` with the agreement and the resources' gate; `None` if the list is fixed.
    fn with_agreement<T>(&mut self, act: impl FnOnce(&mut Agreement, &dyn Gate) -> T) -> Option<T> {
        let agreement = self.agreement.as_deref_mut()?;
        #[cfg(feature = "resources")]
        if let Some((supervisor, manager)) = self.supervisor.as_ref().zip(self.stack.manager()) {
            return Some(act(agreement, &supervisor.gate(manager)));
        }
        Some(act(agreement, &()))
    }

    /// Checks a change without making it.
    pub(super) fn goal_of(&mut self, change: &PeerChange) -> Result<Roster, PeerChangeError> {
        let goal = self.with_agreement(|agreement, gate| agreement.goal_of(change, gate));
        let goal = goal.unwrap_or(Err(PeerChangeError::Fixed))?;
        #[cfg(feature = "resources")]
        if let Some(supervisor) = &self.supervisor {
            let fits = supervisor.check_rule(goal.rule);
            fits.map_err(PeerChangeError::Invalid)?;
        }
        Ok(goal)
    }

    pub(super) fn change_peers(&mut self, change: &PeerChange) -> Result<(), InputError> {
        let now = self.now;
        self.goal_of(change)?;
        let begun = self.with_agreement(|agreement, gate| agreement.request(now, change, gate));
        Ok(begun.unwrap_or(Err(PeerChangeError::Fixed))?)
    }

    pub(super) fn confirm_off(&mut self, node: NodeId) -> Result<(), InputError> {
        let config = self.stack.config();
        if config.nodes().iter().all(|listed| listed.id != node) {
            return Err(InputError::UnknownNode(node));
        } else if node == config.me() || self.departures.members.contains(&node) {
            return Err(InputError::IsPresent(node));
        }
        // A node that has quorum keeps its rule, and with it the length of its leases.
        let mut agreement = self.agreement.as_deref_mut();
        if !self.members.is_quorate
            && !agreement
                .as_mut()
                .is_some_and(|agreement| agreement.confirm_off(node))
        {
            return Err(InputError::NoQuorum);
        }
        #[cfg(feature = "resources")]
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.confirm_off(self.now.since(ringwright_totem::Instant::ZERO), node)?;
        }
        Ok(())
    }

    /// Stops the resources, and leaves the ring. One node of a pair first hands quorum over.
    pub(super) fn leave(&mut self) {
        match &mut self.agreement {
            Some(agreement) => {
                agreement.leave(self.now);
                self.feed(Request::StopResources);
            }
            None => self.feed(RingInput::Leave),
        }
    }

    /// Carries out the agreement's next effect. Returns false if there was none.
    pub(super) fn agree(&mut self) -> bool {
        let now = self.now;
        if let (Some(links), Some(agreement)) = (&mut self.links, &self.agreement) {
            links.set_list_term(agreement.term());
        }
        let effect = self.with_agreement(|agreement, gate| agreement.poll_effect(now, gate));
        match effect.flatten() {
            None => return false,
            Some(Effect::Send(node, message)) => self.feed_links(knet::Input::Send {
                to: Target::Node(node),
                message: &message,
            }),
            Some(Effect::Store(peers)) => {
                if let Some(storage) = &mut self.storage {
                    storage.state.peers = peers;
                    storage.next_write().has_peers = true;
                } else {
                    // The caller keeps corosync's files for the ring, and another file for the
                    // list.
                    let state = StoredState { ring_seq: 0, peers };
                    let bytes = state.encode(self.stack.config().me().0);
                    self.outputs.push_back(Output::Store(bytes));
                }
            }
            Some(Effect::Unlink(node)) => {
                if let Some(links) = &mut self.links {
                    links.drop_unlisted(now, node, &mut self.outputs);
                }
            }
            Some(Effect::Reconfigure) => self.apply_list(),
            Some(Effect::Event(event)) => self.outputs.push_back(Output::Event(event)),
            Some(Effect::Leave) => self.feed(RingInput::Leave),
        }
        true
    }

    /// Gives the ring, votequorum, the resource manager and the links the present list.
    fn apply_list(&mut self) {
        let agreement = self.agreement.as_deref().expect("it has asked for this");
        let (config, list) = (agreement.ring_config(), agreement.peer_list());
        if let Some(links) = self.links.as_mut().filter(|_| agreement.sets_paths()) {
            let paths = agreement.add_paths(link_config(config.me(), config.timing()));
            links.set_paths(self.now, paths, &mut self.outputs);
        }
        self.feed(RingInput::Reconfigure(Box::new(config)));
        self.outputs.push_back(Output::Event(Event::Peers(list)));
        // The same members may have gained or lost their failover.
        self.report_members(self.members.present.clone(), self.members.is_quorate);
    }
}

//! Handles votequorum's messages when the ring delivers them. Every member, including the sender,
//! processes the same messages in the same order, so all members count the same votes.

use super::conflict::Notice;
use super::node::{Node, NodeState, flag};
use super::{DEVICE, Output, Votequorum};
use crate::NodeId;
use crate::wire::NODES_MAX;
use crate::wire::service::votequorum::{
    Message, NodeInfo, PARAM_CANCEL_WAIT_FOR_ALL, PARAM_EXPECTED_VOTES, PARAM_VOTES,
};

impl Votequorum {
    /// Handles a message delivered from member `from`, including our own.
    pub fn on_message(&mut self, from: NodeId, message: &Message) {
        match message {
            // A device's votes are announced as node 0.
            Message::NodeInfo(info) if info.node == DEVICE => self.on_device_info(from, info.votes),
            Message::NodeInfo(info) if info.node == from => self.on_node_info(info),
            Message::NodeInfo(info) => {
                let node = info.node;
                self.notice(Notice::Impostor { from, node });
            }
            Message::Reconfigure { node, value, param } => {
                self.on_reconfigure(*node, *value, *param);
            }
            Message::QdeviceReg {
                register: true,
                name,
            } => {
                self.on_device_registered(from == self.me, name);
            }
            Message::QdeviceReg {
                register: false, ..
            } => self.on_device_unregistered(),
            Message::QdeviceReconfigure { old, new } => self.on_device_renamed(old, new),
        }
    }

    /// Handles a member's announcement of its votes and flags.
    fn on_node_info(&mut self, info: &NodeInfo) {
        let known = self.nodes.get(&info.node).copied();
        if known.is_none() && self.nodes.len() >= NODES_MAX {
            self.notice(Notice::TooManyNodes(info.node));
            return;
        }
        let sends = |flags| info.flags & flags != 0;
        // Only corosync with `allow_downscale` sends this flag, and every receiver lowers its
        // votes.
        let leaving = sends(flag::LEAVING);
        // An embedded node ignores its peers' expected votes, since a peer may have an older
        // nodelist.
        let is_credible = sends(flag::QUORATE) && !self.settings.counts_own_list;
        // An inquorate node adopts the expected votes of a quorate one.
        let believe = !self.quorate && is_credible;
        if believe {
            self.us_mut().expected = info.expected;
        }
        // Our own announcement may have waited in a broken ring, and arrive after the device has
        // voted on the next ring. corosync then counts the old vote until the device's next poll.
        let outdated = if info.node == self.me {
            (info.flags ^ self.own_record().flags) & flag::DEVICE
        } else {
            0
        };
        let node = Node {
            state: if leaving {
                NodeState::Leaving
            } else {
                NodeState::Member
            },
            votes: info.votes,
            // As in corosync, only a quorate node's expected votes are believed. For any other
            // node, this node's own value is recorded, so that the node can't raise the threshold.
            expected: if is_credible {
                info.expected
            } else {
                self.own_record().expected
            },
            flags: info.flags ^ outdated,
        };
        self.nodes.insert(info.node, node);
        // The other members have just stored the outdated flags.
        if outdated != 0 {
            self.send_node_info();
        }
        // `last_man_standing` sets the expected votes to the number of nodes, which is only right
        // if each node has one vote.
        if self.settings.last_man_standing && info.votes > 1 {
            self.settings.last_man_standing = false;
            self.last_man_standing_at = None;
            let (node, votes) = (info.node, info.votes);
            self.notice(Notice::LastManStandingOff { node, votes });
        }
        // The votes are only counted again if something may have changed.
        if info.node == self.me || sends(flag::FIRST) || known != Some(node) {
            self.recalculate(believe || leaving, leaving);
        }
        // Use the stored flags, not those received: the recount may have just cleared our own
        // quorum.
        let node = self.nodes.get(&info.node).unwrap_or(&node);
        let free = node.has(flag::QUORATE) && !node.has(flag::WAITING);
        // A quorate node has already seen all nodes, so this node need not wait for them any
        // longer.
        if self.settings.wait_for_all != 0 && free {
            // Takes effect at the next vote count.
            self.set_waiting(false);
        }
    }

    /// Handles a member's announcement of its device's votes, whether or not they are cast.
    fn on_device_info(&mut self, from: NodeId, votes: u32) {
        let Some(sender) = self.nodes.get(&from) else {
            self.notice(Notice::DeviceOfUnknownNode(from));
            return;
        };
        let before = self.device.votes;
        // An inquorate node adopts the value of a quorate node. Otherwise the highest value wins.
        self.device.votes = if !self.quorate && sender.has(flag::QUORATE) {
            votes
        } else {
            votes.max(before)
        };
        if self.device.votes != before {
            self.recalculate(false, false);
        }
    }

    /// Handles an operator's change of the votes, of the expected votes, or of `wait_for_all`.
    fn on_reconfigure(&mut self, node: NodeId, value: u32, param: u8) {
        match param {
            PARAM_EXPECTED_VOTES => {
                if value != 0 {
                    self.set_members_expected(value);
                    // This node is still reading its file for an earlier reload, and must not undo
                    // the newer value when it is done.
                    if let Some(reload) = &mut self.reload {
                        reload.newer = Some(value);
                    }
                }
                self.output(Output::ExpectedVotes(value));
                self.barrier = value;
                // An operator's change may lower the threshold, which a change of the membership
                // never does.
                self.recalculate(true, false);
            }
            PARAM_VOTES => {
                if let Some(votes) = self.votes_mut(node) {
                    *votes = value;
                    self.recalculate(true, false);
                }
            }
            PARAM_CANCEL_WAIT_FOR_ALL => {
                self.set_waiting(false);
                self.notice(Notice::WaitForAllCancelled);
                self.recalculate(false, false);
            }
            _ => {}
        }
    }
}

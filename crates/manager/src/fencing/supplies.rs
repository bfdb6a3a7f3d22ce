//! Power supplies that a fencing has switched off and not on again. If its fencer is lost and the node is back, another member
//! restores them: a machine on one supply is one failure from being off.

use alloc::string::String;
use alloc::vec::Vec;

use super::super::Manager;
use super::super::device::{self, Device};
use super::{Fence, FenceSequence, FenceState};
use crate::NodeId;
use crate::sync::message::Message;

impl Manager {
    /// Returns true if this node is asking fence devices.
    #[must_use]
    pub fn is_fencing(&self) -> bool {
        !self.fencing.own.is_empty()
    }

    /// Reports which supplies this node's fencings have switched off.
    pub(super) fn report_supplies(&mut self) {
        if !self.is_greeted() {
            return;
        }
        let mut messages = Vec::new();
        for (target, fence) in &mut self.fencing.own {
            let off = fence.sequence.switched_off();
            if off != fence.reported_off {
                fence.reported_off.clone_from(&off);
                let target = *target;
                messages.push(Message::Supplies { target, off });
            }
        }
        for message in &messages {
            self.send(message);
        }
    }

    /// Handles a member's report of supplies that it has switched off.
    pub(crate) fn on_supplies(&mut self, from: NodeId, target: NodeId, off: Vec<String>) {
        if off.is_empty() {
            self.shared.supplies.remove(&target);
        } else {
            self.shared.supplies.insert(target, (from, off));
        }
    }

    /// Restores supplies that a departed member left off, if the node is back. Otherwise the node is fenced again anyway.
    pub(super) fn restore_supplies(&mut self) {
        if self.shared.supplies.is_empty() || !self.is_settled() {
            return;
        }
        let members = self.members().to_vec();
        let left = self.shared.supplies.iter().filter(|(target, (by, _))| {
            let is_begun = self.fencing.own.contains_key(target);
            members.contains(target) && !is_begun && (*by == self.me || !members.contains(by))
        });
        let left: Vec<_> = left
            .map(|(target, (_, off))| (*target, off.clone()))
            .collect();
        for (target, off) in left {
            let devices = self.devices_for(&members, &off);
            let can = |node: &&NodeId| devices.iter().all(|device| device.users.contains(node));
            if !devices.is_empty() && members.iter().find(can) == Some(&self.me) {
                let name = self
                    .shared
                    .nodes
                    .get(&target)
                    .map(|status| status.name.clone());
                let timeout = self.shared.base.setting("stonith-timeout").period();
                let fence = Fence {
                    id: self.local.next_attempt(),
                    step: None,
                    heard: true,
                    begun: self.now,
                    restarted: false,
                    called: None,
                    reported_off: off,
                    sequence: FenceSequence::restoring(&name.unwrap_or_default(), devices, timeout),
                    state: FenceState::Waiting(self.now),
                };
                self.fencing.own.insert(target, fence);
                self.continue_fencing(target);
            }
        }
    }

    fn devices_for(&self, members: &[NodeId], ids: &[String]) -> Vec<Device> {
        let nodes = &self.shared.nodes;
        let named = members.iter();
        let named: Vec<_> = named
            .filter_map(|node| Some((*node, nodes.get(node)?.name.as_str())))
            .collect();
        let cib = self.shared.cib(true, None);
        let mut devices = device::devices(&cib, &named, i64::try_from(self.shared.now).ok());
        devices.retain(|device| ids.contains(&device.id));
        devices
    }
}

//! Tracks power supplies that a fencing has switched off and has not yet switched on again.
//!
//! A node with redundant power supplies is rebooted by switching all of them off and then on. If
//! the fencing member is lost halfway and the target is still running, another member restores the
//! supplies. Otherwise the target would be left without redundancy.

use alloc::string::String;
use alloc::vec::Vec;

use super::super::device::{self, Device};
use super::{ActiveFencing, FenceSequence, FenceState, Fencer};
use crate::NodeId;
use crate::sync::message::Message;

impl Fencer<'_> {
    /// Reports which supplies this node's fencings have switched off.
    pub(super) fn report_supplies(&mut self) {
        if !self.cx.has_sent_hello() {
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
            self.out.send(message);
        }
    }

    /// Switches on the supplies that a departed member has left off, if their node is a member. A
    /// node that isn't a member is fenced again anyway.
    pub(super) fn restore_supplies(&mut self) {
        if self.shared.supplies_off.is_empty() || !self.cx.is_settled() {
            return;
        }
        let members = self.cx.members().to_vec();
        let left = self.shared.supplies_off.iter().filter(|(target, (by, _))| {
            let is_begun = self.fencing.own.contains_key(target);
            members.contains(target) && !is_begun && (*by == self.cx.me || !members.contains(by))
        });
        let left: Vec<_> = left
            .map(|(target, (_, off))| (*target, off.clone()))
            .collect();
        for (target, off) in left {
            let devices = self.devices_for(&members, &off);
            let can = |node: &&NodeId| devices.iter().all(|device| device.users.contains(node));
            // The first member that can use all the devices does it.
            if !devices.is_empty() && members.iter().find(can) == Some(&self.cx.me) {
                let name = self
                    .shared
                    .nodes
                    .get(&target)
                    .map(|status| status.name.clone());
                let timeout = self.shared.config.setting("stonith-timeout").period();
                let fence = ActiveFencing {
                    id: self.local.next_attempt(),
                    step: None,
                    was_online: true,
                    begun: self.cx.now,
                    restarted: false,
                    last_heard: None,
                    reported_off: off,
                    sequence: FenceSequence::for_restoring_power(
                        &name.unwrap_or_default(),
                        devices,
                        timeout,
                    ),
                    state: FenceState::Waiting(self.cx.now),
                };
                self.fencing.own.insert(target, fence);
                self.continue_fencing(target);
            }
        }
    }

    /// Returns the devices with these ids, and which of `members` may use each.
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

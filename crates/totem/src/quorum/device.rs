//! Quorum device: a local program that adds its votes to this node's.
//!
//! The ring only sees its name, its votes and four node flags. A node counts the device's votes
//! only for itself, while the device casts them.

use core::time::Duration;

use super::call::CallError;
use super::node::flag;
use super::options::DeviceOptions;
use super::{Output, Votequorum};
use crate::wire::service::votequorum::{DeviceName, Message};
use crate::{Instant, RingId};

/// The state of the device on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Device {
    /// The device's votes, whether or not it casts them.
    pub(super) votes: u32,
    /// The cluster-wide name; empty before the first registration on any node.
    pub(super) name: DeviceName,
    /// True if the configuration allows a device. A reload with conflicting options sets this to
    /// false.
    pub(super) can_operate: bool,
    /// True if the device's vote alone makes a partition quorate; `None` until the device has set
    /// this.
    pub(super) master_wins: Option<bool>,
    /// True if corosync.conf has a device.
    pub(super) configured: bool,
    /// The longest time between two polls before the device loses its vote.
    timeout: Duration,
    /// How long the synchronisation of a new ring waits for the device's first poll.
    sync_timeout: Duration,
    /// The name whose registration a library call is waiting for.
    pub(super) registering: Option<DeviceName>,
    /// Deadline for the next poll, after which the device is declared dead.
    pub(super) deadline: Option<Instant>,
    /// The vote that the device casts, if any.
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub(super) vote: Option<DeviceVote>,
}

/// A time in which a quorum device has voted for this node without a break, on any number of rings.
///
/// A poll without the vote, a missed poll and a restart of the device are breaks: the server may
/// have voted for another side meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct DeviceVote {
    /// The first poll after the last break.
    pub since: Instant,
    /// The last poll.
    pub polled: Instant,
}

impl Device {
    pub(super) fn new() -> Self {
        // A device may register without being configured.
        let unset = DeviceOptions::default();
        Self {
            can_operate: true,
            timeout: unset.timeout(),
            sync_timeout: unset.sync_timeout(),
            ..Self::default()
        }
    }

    pub(super) fn is_named(&self) -> bool {
        !self.name.as_bytes().is_empty()
    }

    /// Ends the vote if a poll is overdue. After a pause of this node, other inputs may come before
    /// the timeout, among them a poll that the device sent before the pause.
    fn note_missed_poll(&mut self, now: Instant) {
        if self.deadline.is_some_and(|deadline| deadline <= now) {
            self.vote = None;
        }
    }

    pub(super) fn configure(&mut self, options: Option<&DeviceOptions>) {
        self.configured = options.is_some();
        if let Some(device) = options {
            self.timeout = device.timeout();
            self.sync_timeout = device.sync_timeout();
        }
    }
}

/// Calls from a local quorum device, as in libvotequorum.
impl Votequorum {
    /// Registers a device by name. Returns `Ok(true)` if it is already registered. After
    /// `Ok(false)`, [`Output::DeviceRegistered`] follows once the whole ring has seen the
    /// registration.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::Access`] if the configuration allows no device, [`CallError::Exist`] if
    /// a device with another name is registered, and [`CallError::TryAgain`] while another
    /// registration is in progress.
    pub fn register_device(&mut self, name: &DeviceName) -> Result<bool, CallError> {
        self.device_may_operate()?;
        if self.own_record().has(flag::DEVICE_REGISTERED) {
            return if self.device.name == *name {
                // The device was restarted, and its server has seen it disconnect.
                self.device.vote = None;
                Ok(true)
            } else {
                Err(CallError::Exist)
            };
        }
        if self.device.registering.is_some() {
            return Err(CallError::TryAgain);
        }
        self.device.registering = Some(name.clone());
        self.send(Message::QdeviceReg {
            register: true,
            name: name.clone(),
        });
        Ok(false)
    }

    /// Unregisters the device; its vote is removed immediately.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::NotExist`] if no device is registered, and [`CallError::InvalidParam`]
    /// if it has another name.
    pub fn unregister_device(&mut self, name: &DeviceName) -> Result<(), CallError> {
        self.named_device(name)?;
        (self.device.deadline, self.device.vote) = (None, None);
        self.us_mut().set(flag::DEVICE, false);
        self.send_node_info();
        self.send(Message::QdeviceReg {
            register: false,
            name: name.clone(),
        });
        self.release_sync();
        Ok(())
    }

    /// Renames the device on all members of the ring.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::NotExist`] if no device is registered, and [`CallError::InvalidParam`]
    /// if its name isn't `old`.
    pub fn update_device(&mut self, old: &DeviceName, new: &DeviceName) -> Result<(), CallError> {
        self.named_device(old)?;
        self.send(Message::QdeviceReconfigure {
            old: old.clone(),
            new: new.clone(),
        });
        Ok(())
    }

    /// Records that the device is alive, with its vote for the ring it has seen. The next poll is
    /// due within `timeout`.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::MessageError`] if `ring` isn't the current ring. Also fails if no
    /// device is allowed, or none of this name is registered.
    pub fn poll_device(
        &mut self,
        now: Instant,
        name: &DeviceName,
        cast: bool,
        ring: RingId,
    ) -> Result<(), CallError> {
        self.device_may_operate()?;
        self.registered_device()?;
        self.device.note_missed_poll(now);
        if !cast {
            // The server takes this poll as the return of its vote, even if the ring is outdated.
            self.device.vote = None;
        }
        // The device has decided for another membership, so its vote says nothing about this ring.
        if ring != self.ring {
            return Err(CallError::MessageError);
        }
        self.named_device(name)?;
        self.change_device_flags(|us| {
            us.set(flag::DEVICE_ALIVE, true);
            us.set(flag::DEVICE_CAST_VOTE, cast);
        });
        self.device.deadline = Some(now + self.device.timeout);
        let since = self.device.vote.map_or(now, |vote| vote.since);
        self.device.vote = cast.then_some(DeviceVote { since, polled: now });
        self.release_sync();
        Ok(())
    }

    /// Returns since when the device has voted for this node; `None` if it doesn't vote.
    #[must_use]
    pub fn device_vote(&self) -> Option<DeviceVote> {
        self.device.vote
    }

    /// Sets whether the device's vote alone can make a partition quorate.
    ///
    /// # Errors
    ///
    /// Fails if the configuration allows no device, or if no device of this name is registered.
    pub fn device_master_wins(&mut self, name: &DeviceName, allow: bool) -> Result<(), CallError> {
        self.device_may_operate()?;
        self.named_device(name)?;
        self.change_device_flags(|us| us.set(flag::DEVICE_MASTER_WINS, allow));
        self.device.master_wins = Some(allow);
        Ok(())
    }

    fn device_may_operate(&self) -> Result<(), CallError> {
        self.device
            .can_operate
            .then_some(())
            .ok_or(CallError::Access)
    }

    fn registered_device(&self) -> Result<(), CallError> {
        self.own_record()
            .has(flag::DEVICE_REGISTERED)
            .then_some(())
            .ok_or(CallError::NotExist)
    }

    fn named_device(&self, name: &DeviceName) -> Result<(), CallError> {
        self.registered_device()?;
        (self.device.name == *name)
            .then_some(())
            .ok_or(CallError::InvalidParam)
    }

    /// Changes this node's flags, and tells the members if that has made a difference.
    fn change_device_flags(&mut self, change: impl FnOnce(&mut super::node::Node)) {
        let before = self.own_record().flags;
        change(self.us_mut());
        if self.own_record().flags != before {
            self.send_node_info();
        }
    }
}

/// Device handling on ring changes, messages and timeouts.
impl Votequorum {
    /// Gives the device `sync_timeout` to poll for a new ring. Returns true if the synchronisation
    /// has to wait for that poll.
    pub(super) fn device_sync_starts(&mut self, now: Instant) -> bool {
        let working = self
            .own_record()
            .has(flag::DEVICE_REGISTERED | flag::DEVICE_ALIVE);
        if working {
            self.device.note_missed_poll(now);
            self.device.deadline = Some(now + self.device.sync_timeout);
        }
        working
    }

    /// Handles a missed poll: the device stays registered but loses its vote.
    pub(super) fn device_timed_out(&mut self) {
        self.device.vote = None;
        if self.own_record().has(flag::DEVICE_ALIVE) {
            self.us_mut()
                .set(flag::DEVICE_ALIVE | flag::DEVICE_CAST_VOTE, false);
            self.send_node_info();
            self.release_sync();
        }
    }

    /// Handles a delivered registration of a device. `own` is true if this node has sent it.
    pub(super) fn on_device_registered(&mut self, own: bool, name: &DeviceName) {
        // Each node registers its own device. Another node's registration only tells the name.
        if !own {
            self.adopt_device_name(name);
            return;
        }
        // Every synchronisation repeats the registration, to tell new members the name.
        if self.own_record().has(flag::DEVICE_REGISTERED) {
            return;
        }
        if self.device.registering.take().is_none() {
            self.notice(super::Notice::DeviceRegistrationUnasked);
            return;
        }
        self.adopt_device_name(name);
        // The first registration in the total order fixes the name for the whole cluster.
        let answer = if self.device.name == *name {
            self.us_mut().set(flag::DEVICE_REGISTERED, true);
            self.send_device_info();
            self.send_node_info();
            Ok(())
        } else {
            Err(CallError::Exist)
        };
        self.output(Output::DeviceRegistered(answer));
    }

    fn adopt_device_name(&mut self, name: &DeviceName) {
        if !self.device.is_named() {
            self.device.name = name.clone();
        }
    }

    /// Handles a member's device unregistering. The name is released with the last device.
    pub(super) fn on_device_unregistered(&mut self) {
        if !self
            .members()
            .any(|(_, node)| node.has(flag::DEVICE_REGISTERED))
        {
            self.device.name = DeviceName::default();
        }
    }

    pub(super) fn on_device_renamed(&mut self, old: &DeviceName, new: &DeviceName) {
        if self.device.name == *old {
            self.device.name = new.clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;
    use crate::quorum::{Options, info_flag};

    #[test]
    fn a_registration_outlasts_an_interrupted_synchronisation() {
        let (me, now) = (NodeId(1), Instant::ZERO);
        let (mut votes, _) = Votequorum::new(me, &Options::new(1..=3)).unwrap();
        votes.sync_init(now, &[me], RingId::new(me, 4));
        let name = DeviceName::new(b"device").unwrap();
        assert_eq!(votes.register_device(&name), Ok(false));
        while votes.poll_output().is_some() {}
        votes.sync_init(now, &[me], RingId::new(me, 8));
        votes.sync_process();
        while let Some(output) = votes.poll_output() {
            if let Output::Send(message) = output {
                votes.on_message(me, &message);
            }
        }
        assert_eq!(votes.register_device(&name), Ok(true));
    }

    /// Seen with corosync 3.1.7: a device may register on a node whose corosync.conf has none, with
    /// the default timeouts.
    #[test]
    fn unconfigured_device_uses_default_timeout() {
        let me = NodeId(1);
        let (mut votes, _) = Votequorum::new(me, &Options::new(1..=3)).unwrap();
        let name = DeviceName::new(b"device").unwrap();
        votes.register_device(&name).unwrap();
        let echo = |votes: &mut Votequorum| {
            while let Some(output) = votes.poll_output() {
                if let Output::Send(message) = output {
                    votes.on_message(me, &message);
                }
            }
        };
        echo(&mut votes);
        let ring = votes.ring;
        let polled = votes.poll_device(Instant::ZERO, &name, true, ring);
        polled.unwrap();
        echo(&mut votes);
        let casts = |votes: &Votequorum| {
            let info = votes.info(me).unwrap();
            info.flags & info_flag::DEVICE_CAST_VOTE != 0
        };
        votes.on_timeout(Instant::ZERO + Duration::from_millis(9999));
        assert!(casts(&votes));
        votes.on_timeout(Instant::ZERO + Duration::from_secs(10));
        assert!(!casts(&votes));
    }
}

//! Replaces the resource manager in builds without it, so that the other code needs no conditions. None of these types has a
//! value.

use core::fmt;

use bytes::Bytes;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::ring::{Configuration, Ring};
use ringwright_totem::{Instant, NodeId, group};

use crate::GroupName;

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Never {}

/// Placeholder for every type of the resource manager.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Absent(Never);

pub type StoredCib = Absent;
pub type Change = Absent;
pub type ChangeError = Absent;
pub type Input = Absent;
pub type Manager = Absent;
pub type Output = Absent;
pub type Settings = Absent;
pub type CibVersion = Absent;

impl fmt::Display for Absent {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {}
    }
}

impl Absent {
    pub(crate) fn new<N>(settings: Self, _: NodeId, _: N, _: &Timing, _: Instant) -> Self {
        settings
    }

    pub(crate) fn reconfigure<N>(&mut self, _: &Self, _: N, _: &Timing) {
        match self.0 {}
    }

    pub(crate) fn unmanaged(self) -> Option<Self> {
        match self.0 {}
    }

    pub(crate) fn process(&self) -> (u32, GroupName) {
        match self.0 {}
    }

    pub(crate) fn is_process(&self, _: u32, _: &GroupName) -> bool {
        match self.0 {}
    }

    pub(crate) fn note_last_heard(&mut self, _: impl Fn(NodeId) -> Option<Instant>) {
        match self.0 {}
    }

    pub(crate) fn handle_input(&mut self, _: Instant, _: Self) {
        match self.0 {}
    }

    pub(crate) fn handle_timeout(&mut self, _: Instant) {
        match self.0 {}
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        match self.0 {}
    }

    pub(crate) fn poll_output(&mut self) -> Option<Self> {
        match self.0 {}
    }

    pub(crate) fn on_datagram(&mut self, _: Instant, _: &Bytes, _: &Ring) -> bool {
        match self.0 {}
    }

    pub(crate) fn poll_datagram(&mut self) -> Option<(NodeId, Bytes)> {
        match self.0 {}
    }

    pub(crate) fn next_message(&self) -> Option<Bytes> {
        match self.0 {}
    }

    pub(crate) fn message_taken(&mut self) {
        match self.0 {}
    }

    pub(crate) fn on_visits(&mut self, _: Instant, _: &Ring) {
        match self.0 {}
    }

    pub(crate) fn queueing_max(&self) -> Option<core::time::Duration> {
        match self.0 {}
    }

    pub(crate) fn on_ring(&mut self, _: Instant, _: &Configuration) {
        match self.0 {}
    }

    pub(crate) fn on_synchronised(&mut self, _: Instant) {
        match self.0 {}
    }

    pub(crate) fn on_quorum(&mut self, _: Instant, _: bool) {
        match self.0 {}
    }

    pub(crate) fn on_group(&mut self, _: Instant, _: &group::Event) -> bool {
        match self.0 {}
    }

    pub(crate) fn leave(&mut self, _: Instant) {
        match self.0 {}
    }

    pub(crate) fn on_votes(&mut self, _: bool) {
        match self.0 {}
    }

    pub(crate) fn has_services(&self) -> bool {
        match self.0 {}
    }

    pub(crate) fn can_leave(&self) -> bool {
        match self.0 {}
    }

    pub(crate) fn finish_leaving(&mut self) {
        match self.0 {}
    }
}

//! The calls with which an operator changes votes while the cluster runs, as with
//! `corosync-quorumtool`. Each call is checked locally, and then sent to all members.

use super::{DEVICE, Votequorum};
use crate::NodeId;
use crate::wire::service::votequorum::{
    Message, PARAM_CANCEL_WAIT_FOR_ALL, PARAM_EXPECTED_VOTES, PARAM_VOTES,
};

/// Error for a rejected call, which changed nothing. [`CallError::code`] returns corosync's error
/// code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.name())]
pub enum CallError {
    /// Another registration is in progress. Error code 6.
    TryAgain,
    /// The value would put the cluster in an invalid state, or the device's name does not match.
    /// Error code 7.
    InvalidParam,
    /// The configuration does not allow a quorum device. Error code 11.
    Access,
    /// There is no such node, or no device is registered. Error code 12.
    NotExist,
    /// A device with another name is registered. Error code 14.
    Exist,
    /// The node whose votes should change does not exist. Error code 17.
    NameNotFound,
    /// The device's poll is for a ring other than the current ring. Error code 22.
    MessageError,
}

impl CallError {
    /// Returns corosync's `cs_error_t`.
    #[must_use]
    pub fn code(self) -> u32 {
        match self {
            Self::TryAgain => 6,
            Self::InvalidParam => 7,
            Self::Access => 11,
            Self::NotExist => 12,
            Self::Exist => 14,
            Self::NameNotFound => 17,
            Self::MessageError => 22,
        }
    }

    /// Returns the name that corosync's tools print.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::TryAgain => "CS_ERR_TRY_AGAIN",
            Self::InvalidParam => "CS_ERR_INVALID_PARAM",
            Self::Access => "CS_ERR_ACCESS",
            Self::NotExist => "CS_ERR_NOT_EXIST",
            Self::Exist => "CS_ERR_EXIST",
            Self::NameNotFound => "CS_ERR_NAME_NOT_FOUND",
            Self::MessageError => "CS_ERR_MESSAGE_ERROR",
        }
    }
}

impl Votequorum {
    /// Sets the expected votes of the whole partition until the next restart, as
    /// `corosync-quorumtool -e` does.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::InvalidParam`] if more than `votes` votes are already present, or if a
    /// quorate partition would lose quorum.
    pub fn set_expected(&mut self, votes: u32) -> Result<(), CallError> {
        let tally = self.tally();
        // The check may lower the threshold, since that is the purpose of the call. The limits are
        // corosync's.
        let quorum = self.threshold(&tally, true, votes);
        if votes < tally.votes || (self.quorate && quorum > tally.votes) {
            return Err(CallError::InvalidParam);
        }
        self.set_members_expected(votes);
        let node = self.me;
        self.send(Message::Reconfigure {
            node,
            value: votes,
            param: PARAM_EXPECTED_VOTES,
        });
        Ok(())
    }

    /// Changes a node's votes until the next restart; node 0 is the quorum device.
    ///
    /// # Errors
    ///
    /// Returns [`CallError::NameNotFound`] for an unknown node, and [`CallError::InvalidParam`] if
    /// this partition would have no quorum afterwards.
    pub fn set_votes(&mut self, node: NodeId, votes: u32) -> Result<(), CallError> {
        // The threshold is computed from the records, so the new votes are entered on trial. As in
        // corosync, a change that leaves the partition without quorum is refused even if it has
        // none now.
        let before =
            core::mem::replace(self.votes_mut(node).ok_or(CallError::NameNotFound)?, votes);
        let tally = self.tally();
        let quorum = self.threshold(&tally, true, 0);
        if quorum < tally.votes / 2 || quorum > tally.votes {
            if let Some(votes) = self.votes_mut(node) {
                *votes = before;
            }
            return Err(CallError::InvalidParam);
        }
        self.send(Message::Reconfigure {
            node,
            value: votes,
            param: PARAM_VOTES,
        });
        Ok(())
    }

    /// Cancels `wait_for_all` in the whole partition, as the cmap key `quorum.cancel_wait_for_all`
    /// does.
    pub fn cancel_wait_for_all(&mut self) {
        let node = self.me;
        self.send(Message::Reconfigure {
            node,
            value: 0,
            param: PARAM_CANCEL_WAIT_FOR_ALL,
        });
    }

    pub(super) fn votes_mut(&mut self, node: NodeId) -> Option<&mut u32> {
        if node == DEVICE {
            return Some(&mut self.device.votes);
        }
        self.nodes.get_mut(&node).map(|node| &mut node.votes)
    }
}

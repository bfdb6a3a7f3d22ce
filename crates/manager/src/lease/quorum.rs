//! The quorum that leases rest on.
//!
//! votequorum may find both sides of a split quorate, and a quorum device may move its vote without
//! any new ring. So a token on a quorate ring only counts as evidence for leases if the ring's
//! quorum is *exclusive*, or if something else protects the resource: fencing, or the operator's
//! consent to two holders. The argument is in `docs/internals/leases.md`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_scheduler::cib::options::ACCEPT_TWO_HOLDERS;
use ringwright_totem::quorum::{Basis, DeviceVote, Exclusivity};
use ringwright_totem::ring::Visits;

use super::Leases;
use super::acks::LeaseAcks;
use super::peers::PeerLeases;
use super::vote::{Vote, longest_lease};
use crate::config::stored_cib::StoredCib;
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};
use crate::{Instant, NodeId, RingId};

/// What keeps a leased resource from having two holders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Protection {
    /// Only a ring with an exclusive quorum holds leases.
    #[default]
    Quorum,
    /// Every quorate ring holds leases, but takes none over from a lost node until that node has
    /// been fenced, or an operator has confirmed that it is off.
    Fencing,
    /// Nothing, as the operator has accepted two holders.
    Waived,
}

/// Judges whether the installed ring may hold leases.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct LeaseQuorum {
    /// What the quorum options guarantee.
    options: Exclusivity,
    members: Vec<NodeId>,
    /// What makes the installed ring exclusive if it is quorate.
    basis: Option<Basis>,
    /// The vote of this node's quorum device.
    vote: Vote,
    /// The protection that was in force at the last input.
    last_protection: Protection,
    /// The nodes that this node has lost while fencing was the protection. They still rely on
    /// fencing, whatever has been configured on this side since.
    relying_on_fencing: BTreeSet<NodeId>,
    /// True if this node has been quorate on a ring that isn't exclusive since the members last
    /// settled, as after votes were set by hand. Its shared state may then outrank the state of the
    /// side that has the resources.
    pub(crate) may_miss_holders: bool,
}

impl LeaseQuorum {
    pub(crate) fn new(options: Exclusivity) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    pub(crate) fn reconfigure(&mut self, mut options: Exclusivity) {
        // corosync-qdevice keeps the timeout that it has read at its start.
        if let (Some(new), Some(old)) = (&mut options.device, self.options.device) {
            new.poll_interval = new.poll_interval.max(old.poll_interval);
            new.delay = new.delay.max(old.delay);
            new.overlap = new.overlap.map(|own| own.max(old.overlap.unwrap_or(own)));
        }
        self.basis = options.basis(&self.members);
        self.options = options;
    }

    pub(crate) fn options(&self) -> &Exclusivity {
        &self.options
    }

    /// Returns the protection under this configuration. It doesn't depend on the ring, because all
    /// sides of a split have to rely on the same protection.
    pub(crate) fn protection(&self, config: &StoredCib) -> Protection {
        let options = config.frequent();
        if options.accepts_two_holders || options.ignores_quorum {
            Protection::Waived
        } else if self.options.split.is_some()
            && (options.has_fence_device || self.is_undecided_pair())
        {
            Protection::Fencing
        } else {
            Protection::Quorum
        }
    }

    /// Returns true if there are two nodes, and neither is exclusive alone. Neither could take over
    /// by its quorum, so the holder may as well keep its leases when it loses the other node.
    fn is_undecided_pair(&self) -> bool {
        let Exclusivity { votes, .. } = &self.options;
        let is_undecided = |(node, _): &(NodeId, u32)| self.options.basis(&[*node]).is_none();
        votes.len() == 2 && votes.iter().all(is_undecided)
    }

    /// Returns true if no ring can take over this node's leases without having heard from a member
    /// of the installed ring. Otherwise the node must not lengthen or drop a lease.
    pub(crate) fn reaches_successors(&self, config: &StoredCib) -> bool {
        self.basis == Some(Basis::Members) || self.protection(config) != Protection::Quorum
    }

    /// Returns the lost nodes that have to be fenced before this node may start a leased resource.
    /// `holders` are the nodes that may hold the resource; `None` stands for all nodes.
    pub(crate) fn unfenced<'a>(
        &'a self,
        shared: &'a SharedState,
        holders: Option<&'a BTreeSet<NodeId>>,
    ) -> impl Iterator<Item = &'a NodeStatus> {
        // The lost nodes' leases expire by themselves if these nodes can't be quorate.
        let is_alone =
            self.options.majority_excludes_others() && self.options.has_majority(&self.members);
        let protection = self.protection(&shared.config);
        let is_excused = protection == Protection::Fencing && is_alone;
        let lost = shared.nodes.iter().filter(move |(node, status)| {
            let may_hold = if self.relying_on_fencing.contains(node) {
                protection != Protection::Waived && holders.is_none_or(|all| all.contains(node))
            } else {
                // The node may have taken anything over by its quorum, unknown to this side.
                protection == Protection::Fencing
            };
            may_hold
                && !is_excused
                && matches!(status.presence, Presence::Lost | Presence::Unseen)
                && !self.members.contains(node)
        });
        lost.map(|(_, status)| status)
    }

    /// Says why a quorate ring doesn't start this leased resource, unless waiting will help.
    pub(crate) fn refusal(&self, shared: &SharedState, resource: &str) -> Option<String> {
        let holders = shared.possible_holders.holders(resource);
        let unfenced = self.unfenced(shared, holders.as_ref()).next();
        let is_exclusive = match self.basis {
            Some(Basis::Members) => true,
            Some(Basis::Device) => self.options.split.is_none() || self.vote.is_undisputed(),
            None => false,
        };
        if unfenced.is_none() && (is_exclusive || self.reaches_successors(&shared.config)) {
            return None;
        }
        let cause = match self.options.split {
            Some(split) => split.to_string(),
            None if unfenced.is_some() => "the quorum options were changed during a split".into(),
            None => "this side is quorate without a majority of the listed votes".into(),
        };
        let remedy = match unfenced {
            Some(NodeStatus { name, .. }) => {
                format!("Make sure that {name} is off, and run `ringwright stonith confirm {name}`")
            }
            // Fencing is no remedy now, because the other side wouldn't learn to rely on it.
            None => "Bring more nodes back".into(),
        };
        Some(format!(
            "{cause}, so another node may hold it. {remedy}; or set {ACCEPT_TWO_HOLDERS}=true"
        ))
    }

    /// Handles the installation of a ring. `joined` are the other members that weren't on this
    /// node's last ring.
    pub(crate) fn on_ring(
        &mut self,
        now: Instant,
        (ring, members, joined): (RingId, &[NodeId], &[NodeId]),
        leases: &mut Leases,
        peers: &mut PeerLeases,
        acks: &LeaseAcks,
    ) {
        self.vote.on_ring(now, self.members != members);
        for node in core::mem::replace(&mut self.members, members.to_vec()) {
            if self.last_protection == Protection::Fencing {
                self.relying_on_fencing.insert(node);
            }
        }
        self.relying_on_fencing
            .retain(|node| !members.contains(node));
        self.basis = self.options.basis(members);
        leases.on_ring(ring);
        if self.options.has_majority(members) {
            leases.on_majority();
        }
        peers.on_ring(now, ring, (members, joined), |nodes| {
            acks.is_majority(nodes)
        });
        // The members go on with the state of the ring that has the highest number. Where quorate
        // rings needn't share a member, that may not be the state that knows the last holder.
        if !joined.is_empty() && !self.options.is_plain() {
            peers.suspect_absent(now);
        }
    }

    /// Handles the end of the members' settling. Returns true if their shared state may not know
    /// who has the resources, because every witness of the last quorate ring may have forgotten it.
    ///
    /// `restarted` are the members that haven't been quorate since their start, and `owner` is the
    /// member whose state all have taken.
    pub(crate) fn on_settled(
        &mut self,
        now: Instant,
        (owner, restarted): (NodeId, &[NodeId]),
        peers: &mut PeerLeases,
    ) -> bool {
        self.may_miss_holders = false;
        let mut witnesses = self.members.clone();
        witnesses.retain(|node| !restarted.contains(node));
        // The state of a restarted member claims no knowledge.
        let may_be_outdated = !restarted.is_empty()
            && !restarted.contains(&owner)
            && !self.options.has_majority(&witnesses);
        if may_be_outdated {
            peers.suspect_absent(now);
        }
        may_be_outdated
    }

    /// Passes the token's last visits to the leases, as evidence if the ring may hold leases.
    /// `vote` is the vote of this node's quorum device. Returns true if the leases have news.
    pub(crate) fn on_visits(
        &mut self,
        visits: Visits,
        vote: Option<DeviceVote>,
        protection: Protection,
        leases: &mut Leases,
    ) -> bool {
        self.last_protection = protection;
        self.vote.update(vote);
        leases.on_visits(visits, |visited| match self.basis {
            Some(Basis::Members) => {
                self.vote.on_exclusive_ring(visited);
                Some((visited, None))
            }
            _ if protection != Protection::Quorum => Some((visited, None)),
            Some(Basis::Device) => {
                let times = self.options.device?;
                let polled = self.vote.evidence(times, self.options.split.is_none())?;
                Some((polled.min(visited), Some(longest_lease(times))))
            }
            // The ring is quorate but not exclusive, so another side may have the resources. Its
            // token is no evidence for leases.
            None => {
                self.may_miss_holders = true;
                None
            }
        })
    }

    /// Returns when all other leases on a resource are over. `known_end` is the end of the leases
    /// of the nodes that the shared state names as possible holders, if there are any.
    pub(crate) fn leases_end(
        &self,
        protection: Protection,
        known_end: Option<Instant>,
    ) -> Option<Instant> {
        let needs_vote = self.basis == Some(Basis::Device) && protection == Protection::Quorum;
        let times = self.options.device.filter(|_| needs_vote);
        let by_vote = times.and_then(|times| self.vote.leases_end(times, known_end.is_some()));
        known_end.max(by_vote)
    }
}

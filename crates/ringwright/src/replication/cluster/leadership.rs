//! Leader election: [`ReplicatedNode::campaign`] makes this node a candidate, and
//! [`ReplicatedNode::watch_leader`] only watches who leads.
//!
//! In the registry, a leadership is an assignment with a single item.

use std::sync::Arc;
use std::time::Duration;

use ringwright_replica::cluster::{Command, Registry};
use ringwright_runtime::watch;
use ringwright_totem::NodeId;

use super::candidacy::CandidacyHandle;
use super::guard::{Owner, OwnerGuard, Ownership};
use crate::Ended;
use crate::replication::{
    CampaignError, ClusterError, HandOverRefusal, InvalidName, ReplicatedNode,
};

/// How long a leader may take to drop its lease guards when the leadership moves to another node.
const GRACE: Duration = Duration::from_secs(1);
/// The maximum length of a name, in bytes.
pub(crate) const NAME_MAX: usize = 255;

/// Checks the name of a leadership or an assignment, and returns its name in the registry, which
/// has `kind` as a prefix.
pub(super) fn registry_name(kind: &str, name: &str) -> Result<String, InvalidName> {
    if name.is_empty() || name.len() > NAME_MAX || name.contains(char::is_control) {
        return Err(InvalidName(name.into()));
    }
    Ok(format!("{kind} {name}"))
}

/// This node's candidacy for a leadership; see [`ReplicatedNode::campaign`], which has an example.
///
/// The candidacy ends when its last handle is dropped, also by a panic, and another candidate then
/// takes over at once. The handles are the clones of this value, the results of other calls of
/// `campaign` with the same name, and their [`OwnerGuard`]s.
#[derive(Clone, Debug)]
#[must_use = "the candidacy ends when this is dropped"]
pub struct Candidacy {
    /// Keeps the node a candidate.
    candidacy: Arc<CandidacyHandle>,
    /// All leaderships and items that this node owns.
    ownerships: watch::Receiver<super::guard::Ownerships>,
}

impl Candidacy {
    /// Returns this node's ownership of the leadership, if it has it.
    fn ownership(&self) -> Option<Arc<Ownership>> {
        let ownerships = self.ownerships.borrow();
        ownerships
            .values()
            .find(|ownership| ownership.group == self.candidacy.group)
            .cloned()
    }

    /// Returns true while this node is the leader. It compares the lease with the clock, so the
    /// answer is also right just after the process was paused.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.ownership()
            .is_some_and(|ownership| ownership.is_valid())
    }

    /// Returns a guard for the leadership, if this node leads and isn't about to hand over.
    #[must_use]
    pub fn guard(&self) -> Option<OwnerGuard> {
        self.ownership()?.guard(&self.candidacy)
    }

    /// Waits until this node leads. Cancel safe.
    ///
    /// # Errors
    /// If the node has ended.
    pub async fn elected(&self) -> Result<OwnerGuard, Ended> {
        let (cluster, mut ownerships) = (&self.candidacy.node.cluster, self.ownerships.clone());
        loop {
            if let Some(guard) = self.guard() {
                return Ok(guard);
            }
            cluster.changed(&mut ownerships).await?;
        }
    }

    /// Waits until this node no longer leads. Returns at once if it doesn't lead now. Cancel safe.
    pub async fn lost(&self) {
        let (Some(ownership), mut ownerships) = (self.ownership(), self.ownerships.clone()) else {
            return;
        };
        tokio::select! {
            biased;
            _ = ownerships.wait_for(|all| !all.contains_key(&ownership.fence.token)) => {}
            () = ownership.wait_for_expiry() => {}
        }
    }

    /// Hands the leadership to the candidate on node `to`. This node stays a candidate. The new
    /// leader starts when this node's lease guards have been dropped, or after a second.
    ///
    /// If the future is dropped, the leadership may still be handed over.
    ///
    /// # Errors
    ///
    /// [`HandOverRefusal::NotLeader`], [`HandOverRefusal::NoCandidate`];
    /// [`ClusterError::Unavailable`] or [`ClusterError::Unknown`] without a majority.
    pub async fn hand_over(
        &self,
        to: impl Into<NodeId>,
    ) -> Result<(), ClusterError<HandOverRefusal>> {
        let ownership = self.ownership().ok_or(HandOverRefusal::NotLeader)?;
        let (token, to) = (ownership.fence.token, to.into().0);
        let result = self
            .candidacy
            .node
            .cluster
            .apply(Command::HandOver { token, to })
            .await;
        // The registry has only one reason to refuse a hand-over.
        result
            .map_err(|error| error.map_refusal(|_| HandOverRefusal::NoCandidate(NodeId(to)).into()))
    }

    /// Ends the candidacy for all its handles, and gives up the leadership at once, so stop the
    /// leader's work first. Another candidate takes over.
    ///
    /// Once the future has been polled, the candidacy ends even if the future is dropped.
    ///
    /// # Errors
    ///
    /// If the node has ended.
    pub async fn resign(self) -> Result<(), Ended> {
        self.candidacy.node.cluster.resign(&self.candidacy).await
    }
}

/// Watches which node has a leadership; see [`ReplicatedNode::watch_leader`].
#[derive(Clone, Debug)]
pub struct Leader {
    /// The node, which keeps running while this handle exists.
    node: ReplicatedNode,
    /// The leadership's name in the registry.
    group: String,
    /// The latest registry, while this node is quorate.
    registry: watch::Receiver<Option<Arc<Registry>>>,
    /// The fencing token of the leader that [`Leader::changed`] returned last.
    seen: Option<u64>,
}

impl Leader {
    /// Returns the leader's node id and fencing token as this node last knew them; `None` if there
    /// is no leader, or this node isn't quorate. Use it to redirect clients to the leader. Only a
    /// [`OwnerGuard`] gives the right to act as the leader.
    #[must_use]
    pub fn now(&self) -> Option<Owner> {
        self.registry
            .borrow()
            .as_ref()?
            .owner(&self.group, &[])
            .map(Owner::of_registry)
    }

    /// Waits until [`Leader::now`] differs from what this method returned last time, and returns
    /// the new value. The first call waits until there is a leader. Cancel safe.
    ///
    /// # Errors
    ///
    /// If the node has ended.
    pub async fn changed(&mut self) -> Result<Option<Owner>, Ended> {
        loop {
            let now = self.now();
            if std::mem::replace(&mut self.seen, now.map(|owner| owner.token)) != self.seen {
                return Ok(now);
            }
            self.node.cluster.changed(&mut self.registry).await?;
        }
    }
}

impl ReplicatedNode {
    /// Makes this node a candidate for the leadership `name`. At most one candidate leads at any
    /// time, and only a voter can lead.
    ///
    /// A node stays the leader until it drops its last handle, resigns, hands over,
    /// [hangs](crate::Builder::hang_timeout), or loses its majority. If the leader dies, the next
    /// leader starts when the lease has expired, which takes 0.35 s on a fast ring, and longer if
    /// the network or the machine is slow.
    ///
    /// Cancel safe: if the future is dropped, this call hasn't made the node a candidate.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
    /// # let node = ringwright::Node::builder(1).replication().peers([(1, socket.local_addr()?)]).socket(socket).clear_text().start().await?;
    /// # async fn build_index(_fencing_token: u64) {}
    /// let indexer = node.campaign("indexer").await?;
    /// let guard = indexer.elected().await?; // Returns once this node is the leader.
    /// assert!(guard.is_valid());
    /// tokio::select! {
    ///     () = guard.ending() => {} // The leadership is moving, so the work has to stop.
    ///     () = build_index(guard.token()) => {}
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// If the name is invalid, the node has too many candidacies, or the node has ended.
    #[expect(
        clippy::unused_async,
        reason = "like the other calls that start something"
    )]
    pub async fn campaign(&self, name: &str) -> Result<Candidacy, CampaignError> {
        let (group, cluster) = (registry_name("leadership", name)?, &self.cluster);
        // A leadership is a group with a single item, which has an empty name.
        let items = vec![Vec::new()];
        Ok(Candidacy {
            candidacy: cluster.become_candidate(self, group, items, GRACE)?,
            ownerships: self.published.ownerships.clone(),
        })
    }

    /// Watches which node has the leadership `name`, without becoming a candidate. Cancel safe.
    ///
    /// # Errors
    ///
    /// As [`ReplicatedNode::campaign`].
    #[expect(
        clippy::unused_async,
        reason = "like the other calls that start something"
    )]
    pub async fn watch_leader(&self, name: &str) -> Result<Leader, InvalidName> {
        let (group, registry) = (
            registry_name("leadership", name)?,
            self.published.registry.clone(),
        );
        Ok(Leader {
            node: self.clone(),
            group,
            registry,
            seen: None,
        })
    }
}

//! Leader election.

use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{Command, Offer, Owner, Piece, Registry};
use tokio::sync::watch;

use super::candidacy::Candidacy;
use super::error::ClusterError;
use super::term::{Holding, Term};
use crate::Node;
use crate::error::Refusal;

/// The time that a leader has to drop its terms when the leadership goes to another node.
const GRACE: Duration = Duration::from_secs(1);
/// The longest name, in bytes.
const NAME_MAX: usize = 255;

/// Returns the name of a group of this kind in the registry.
pub(super) fn group(kind: &str, name: &str) -> Result<String, ClusterError> {
    if name.is_empty() || name.len() > NAME_MAX || name.contains(char::is_control) {
        return Err(Refusal::InvalidName(name.into()).into());
    }
    Ok(format!("{kind} {name}"))
}

/// This node's candidacy; see [`Node::lead`].
///
/// The candidacy ends when its last handle is dropped, also by a panic, and another candidate then takes over at once. The handles are the
/// clones of this value, the results of other calls of `lead` with the same name, and their [`Term`]s.
#[derive(Clone, Debug)]
#[must_use = "the candidacy ends when this is dropped"]
pub struct Leadership {
    /// Keeps the offer in place.
    candidacy: Arc<Candidacy>,
    /// The items that this node owns.
    holdings: watch::Receiver<super::term::Holdings>,
}

impl Leadership {
    fn holding(&self) -> Option<Arc<Holding>> {
        let holdings = self.holdings.borrow();
        holdings
            .values()
            .find(|it| it.group == self.candidacy.group)
            .cloned()
    }

    /// Returns true while this node leads. It asks the clock, so it is right after a pause of the process too.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.holding().is_some_and(|it| it.is_valid())
    }

    /// Returns the present term, if this node leads and isn't about to hand over.
    #[must_use]
    pub fn term(&self) -> Option<Term> {
        self.holding()?.term(&self.candidacy)
    }

    /// Waits until this node leads. Cancel safe.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if the node has ended.
    pub async fn won(&self) -> Result<Term, ClusterError> {
        let (cluster, mut holdings) = (self.candidacy.node.cluster().await?, self.holdings.clone());
        loop {
            if let Some(term) = self.term() {
                return Ok(term);
            }
            cluster.changed(&mut holdings).await?;
        }
    }

    /// Waits until the present term is over, if there is one. Cancel safe.
    pub async fn lost(&self) {
        let (Some(holding), mut holdings) = (self.holding(), self.holdings.clone()) else {
            return;
        };
        tokio::select! {
            biased;
            _ = holdings.wait_for(|all| !all.contains_key(&holding.fence.token)) => {}
            () = holding.expired() => {}
        }
    }

    /// Lets another candidate lead, and stays a candidate. That one starts when this node's terms are dropped, or after a second.
    ///
    /// If the future is dropped, the leadership may still be handed over.
    ///
    /// # Errors
    /// [`Refusal::NotLeader`], [`Refusal::NoCandidate`]; [`ClusterError::Unavailable`] or [`ClusterError::Unknown`] without a majority.
    pub async fn hand_over(&self, to: u32) -> Result<(), ClusterError> {
        let holding = self.holding().ok_or(Refusal::NotLeader)?;
        let token = holding.fence.token;
        self.candidacy
            .node
            .cluster()
            .await?
            .apply(Command::HandOver { token, to })
            .await
    }

    /// Ends the candidacy for all its handles, and the present term at once: stop the leader's work first. Another candidate takes over.
    ///
    /// Once the future was polled, the candidacy ends even if the future is dropped.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if the node has ended.
    pub async fn resign(self) -> Result<(), ClusterError> {
        self.candidacy
            .node
            .cluster()
            .await?
            .resign(&self.candidacy)
            .await
    }
}

/// Follows who leads; see [`Node::leader`].
#[derive(Clone, Debug)]
pub struct Leader {
    node: Node,
    group: String,
    registry: watch::Receiver<Option<Arc<Registry>>>,
    seen: Option<u64>,
}

impl Leader {
    /// Returns the leader's node and token as this node last knew them; `None` if nobody leads, or this node isn't quorate. Use it to send
    /// clients there. Only a [`Term`] gives the right to act.
    #[must_use]
    pub fn now(&self) -> Option<Owner> {
        self.registry.borrow().as_ref()?.owner(&self.group, &[])
    }

    /// Waits until [`Leader::now`] differs from what this call has last returned, at first from `None`. Cancel safe.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if the node has ended.
    pub async fn changed(&mut self) -> Result<Option<Owner>, ClusterError> {
        loop {
            let now = self.now();
            if std::mem::replace(&mut self.seen, now.map(|it| it.token)) != self.seen {
                return Ok(now);
            }
            self.node
                .cluster()
                .await?
                .changed(&mut self.registry)
                .await?;
        }
    }
}

impl Node {
    /// Becomes a candidate for the leadership `name`. At most one candidate leads at any time, and only a voter does. It stays the leader
    /// until it drops its last handle, resigns, hands over, [hangs](crate::Builder::hang_timeout), or loses its majority. If it dies, the next
    /// one starts after its lease: 0.35 s on a fast ring, and more if the network or the machine is slow.
    ///
    /// Cancel safe: if the future is dropped, this call has made the node no candidate.
    ///
    /// ```no_run
    /// # async fn index() {}
    /// # async fn run(node: ringwright::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let indexer = node.lead("indexer").await?;
    /// loop {
    ///     let term = indexer.won().await?;
    ///     tokio::select! {
    ///         () = term.ending() => {}
    ///         () = index() => {}
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Refusal::InvalidName`], [`Refusal::TooManyCandidacies`]; [`ClusterError::Ended`] if the node has ended.
    pub async fn lead(&self, name: &str) -> Result<Leadership, ClusterError> {
        let (group, cluster) = (group("leadership", name)?, self.cluster().await?);
        let pieces = vec![Piece {
            key: Vec::new(),
            weight: 1,
            apart: None,
        }];
        let offer = Offer {
            pieces,
            capacity: 1,
        };
        Ok(Leadership {
            candidacy: cluster.offer(self, group, offer, GRACE)?,
            holdings: cluster.published.holdings.clone(),
        })
    }

    /// Follows who has the leadership `name`, without becoming a candidate. Cancel safe.
    ///
    /// # Errors
    /// As [`Node::lead`].
    pub async fn leader(&self, name: &str) -> Result<Leader, ClusterError> {
        let (group, registry) = (
            group("leadership", name)?,
            self.cluster().await?.published.registry.clone(),
        );
        Ok(Leader {
            node: self.clone(),
            group,
            registry,
            seen: None,
        })
    }
}

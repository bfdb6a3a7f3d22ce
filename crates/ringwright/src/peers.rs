//! The methods of [`Node`] that show and change the cluster's list of nodes.

use ringwright_node::{Event, Input, InputError, NodeId, PeerChange, PeerChangeError, PeerList};

use crate::{Address, CallError, EventsError, Node};

impl Node {
    /// Returns the list of nodes by which this node counts its quorum; [`Event::Peers`] reports
    /// each change. Returns `None` on a node from a corosync.conf, and on a node with replication
    /// that has neither resources nor a rule for quorum.
    #[must_use]
    pub fn peers(&self) -> Option<PeerList> {
        self.runtime.news().peers.borrow().clone()
    }

    /// Adds, removes or replaces a node, or changes the rule for quorum. Call it on one node.
    /// It returns once all present members have stored the change. No node has to restart, and
    /// only the resources of a removed node move.
    ///
    /// ```no_run
    /// use ringwright::{PeerChange, Quorum};
    ///
    /// # async fn run(node: ringwright::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// node.change_peers(PeerChange::add(4, "app-4:7400")).await?;
    /// node.change_peers(PeerChange::remove(1)).await?;
    /// node.change_peers(PeerChange::remove(2).quorum(Quorum::tie_breaker(3))).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// Every node needs a [directory](crate::Builder::store). A change first waits until the leases
    /// of absent nodes have expired. If the future is dropped, the change may still be made. It
    /// does no harm to repeat a change.
    ///
    /// # Errors
    /// See [`PeerChangeError`]. With replication, use the method of `ReplicatedNode`.
    pub async fn change_peers(&self, change: PeerChange) -> Result<(), CallError<PeerChangeError>> {
        if self.is_replicated {
            let why = "with replication, call `change_peers` on the `ReplicatedNode`";
            return Err(CallError::Refused(PeerChangeError::Invalid(why.into())));
        }
        self.change_list(change).await
    }

    /// Changes the list of nodes, but not the voters of replicas.
    pub(crate) async fn change_list(
        &self,
        change: PeerChange,
    ) -> Result<(), CallError<PeerChangeError>> {
        if let Some((id, peer)) = change.added() {
            let address = Address::from(peer.address.as_deref().unwrap_or_default());
            let checked = address.of_peer(id.0).map_err(PeerChangeError::Invalid);
            checked.map_err(CallError::Refused)?;
        }
        let (mut events, history) = (self.events(), self.runtime.news().history.clone());
        let begun = self.call(move |node, now| {
            // The answers before this point belong to earlier changes.
            let seen = history.borrow().count();
            node.handle_input(now, Input::ChangePeers(change))
                .map(|()| seen)
        });
        match begun.await? {
            Ok(seen) => events.skip_to(seen),
            Err(InputError::PeerChange(why)) => return Err(CallError::Refused(why)),
            Err(_) => return Err(self.ended().await.into()),
        }
        loop {
            match events.recv().await {
                Ok(Event::PeersChanged(result)) => return result.map_err(CallError::Refused),
                Ok(_) => {}
                Err(EventsError::Ended) => return Err(self.ended().await.into()),
                // The answer may be among the missed events.
                Err(EventsError::Lagged(_)) => {
                    return Err(CallError::Refused(PeerChangeError::Unfinished));
                }
            }
        }
    }

    /// Gives an operator's word that the machine of an absent node is off. The members then wait
    /// neither for its fencing nor for its leases, and a majority can
    /// [remove](PeerChange::remove) the node. One node of a pair has quorum alone from now on,
    /// until it meets its peer or restarts. The call returns at once. Cancel safe.
    ///
    /// **If the machine runs, or boots while it can't reach this node, resources may run twice.**
    ///
    /// # Errors
    /// [`InputError::UnknownNode`], [`InputError::IsPresent`], or among more than two nodes,
    /// [`InputError::NoQuorum`].
    pub async fn confirm_off(&self, node: impl Into<NodeId>) -> Result<(), CallError<InputError>> {
        let absent = node.into();
        let result = self.call(move |node, now| node.handle_input(now, Input::ConfirmOff(absent)));
        result.await?.map_err(CallError::Refused)
    }
}

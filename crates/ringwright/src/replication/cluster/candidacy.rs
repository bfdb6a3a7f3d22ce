//! Ties this node's candidacy for a leadership or an assignment to the program's handles: the
//! candidacy is withdrawn when the last handle is dropped.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::ClusterInput;
use ringwright_replica::cluster::Candidacy;

use crate::replication::{CampaignError, ReplicatedNode};

/// The maximum number of leaderships and assignments of one process.
pub(crate) const CANDIDACIES_MAX: usize = 1024;

/// A node's candidacies, by their name in the registry. The lock also keeps new candidacies and
/// withdrawals in order on their way to the event loop.
#[derive(Clone, Debug, Default)]
pub(super) struct Candidacies(Arc<Mutex<VecMap<String, Weak<CandidacyHandle>>>>);

/// A candidacy of this node. Each `Candidacy`, `Shards` and `OwnerGuard` has a reference to it, and
/// it is withdrawn when the last reference is dropped.
#[derive(Debug)]
pub(super) struct CandidacyHandle {
    /// The node, which keeps running while the candidacy exists.
    pub(super) node: ReplicatedNode,
    /// The name of the leadership or the assignment in the registry.
    pub(super) group: String,
    /// All candidacies of the node.
    all: Candidacies,
}

impl Candidacies {
    /// Makes the node a candidate, replacing its earlier candidacy for the same name. This doesn't
    /// wait, so no future can be dropped halfway through it.
    pub(super) fn submit(
        &self,
        node: &ReplicatedNode,
        group: String,
        candidacy_request: Candidacy,
        grace: Duration,
    ) -> Result<Arc<CandidacyHandle>, CampaignError> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() == CANDIDACIES_MAX && !all.contains_key(&group) {
            return Err(CampaignError::TooManyCandidacies);
        }
        let candidacy = all.get(&group).and_then(Weak::upgrade).unwrap_or_else(|| {
            let (node, group, all) = (node.clone(), group.clone(), self.clone());
            Arc::new(CandidacyHandle { node, group, all })
        });
        all.insert(group.clone(), Arc::downgrade(&candidacy));
        node.coordinate(
            ClusterInput::Candidacy {
                group,
                candidacy: candidacy_request,
                grace,
            }
            .into(),
        );
        Ok(candidacy)
    }
}

impl CandidacyHandle {
    /// Withdraws the candidacy, and gives up what the node owns through it.
    pub(super) fn resign(&self) {
        let mut all = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        // This candidacy may have been withdrawn before, and a new candidacy for the same name may
        // have taken its place.
        if all
            .get(&self.group)
            .is_some_and(|registered| std::ptr::eq(registered.as_ptr(), self))
        {
            all.remove(&self.group);
            self.node
                .coordinate(ClusterInput::Resign(self.group.clone()).into());
        }
    }
}

impl Drop for CandidacyHandle {
    fn drop(&mut self) {
        self.resign();
    }
}

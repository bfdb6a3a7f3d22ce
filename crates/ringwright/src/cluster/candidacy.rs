//! This node's offer to lead, or to own items. It lasts as long as the program has a handle to it.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use ringwright_cluster::Offer;
use ringwright_map::VecMap;
use ringwright_node::coordination::ClusterInput;

use crate::Node;
use crate::error::Refusal;

/// The most leaderships and assignments of one process.
const CANDIDACIES_MAX: usize = 1024;

/// A node's candidacies, by group. The lock also keeps offers and withdrawals in order on their way to the node.
#[derive(Clone, Debug, Default)]
pub(super) struct Candidacies(Arc<Mutex<VecMap<String, Weak<Candidacy>>>>);

/// Each leadership, assignment and term has a reference to its candidacy. The offer is withdrawn when the last is dropped.
#[derive(Debug)]
pub(super) struct Candidacy {
    /// The node, which keeps running meanwhile.
    pub(super) node: Node,
    /// The name of the leadership or the assignment in the registry.
    pub(super) group: String,
    /// All candidacies of the node.
    all: Candidacies,
}

impl Candidacies {
    /// Makes an offer, in place of an earlier one in the same group. This doesn't wait, so no future can be dropped halfway.
    pub(super) fn offer(
        &self,
        node: &Node,
        group: String,
        offer: Offer,
        grace: Duration,
    ) -> Result<Arc<Candidacy>, Refusal> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() == CANDIDACIES_MAX && !all.contains_key(&group) {
            return Err(Refusal::TooManyCandidacies);
        }
        let candidacy = all.get(&group).and_then(Weak::upgrade).unwrap_or_else(|| {
            let (node, group, all) = (node.clone(), group.clone(), self.clone());
            Arc::new(Candidacy { node, group, all })
        });
        all.insert(group.clone(), Arc::downgrade(&candidacy));
        node.coordinate(
            ClusterInput::Offer {
                group,
                offer,
                grace,
            }
            .into(),
        );
        Ok(candidacy)
    }
}

impl Candidacy {
    /// Withdraws the offer, and ends its terms.
    pub(super) fn resign(&self) {
        let mut all = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        // This candidacy may have resigned before, and a new one may have taken its place.
        if all
            .get(&self.group)
            .is_some_and(|it| std::ptr::eq(it.as_ptr(), self))
        {
            all.remove(&self.group);
            self.node
                .coordinate(ClusterInput::Resign(self.group.clone()).into());
        }
    }
}

impl Drop for Candidacy {
    fn drop(&mut self) {
        self.resign();
    }
}

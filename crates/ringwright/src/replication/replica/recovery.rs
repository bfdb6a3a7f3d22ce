//! [`Recovery`], the calls of a replica that may lose data, and that only an operator should cause.

use ringwright_node::unstable::coordination::Refusal;
use ringwright_replica::node_ids;

use super::handle::Handle;
#[cfg(doc)]
use crate::replication::Status;
use crate::replication::{ClusterError, SkipRefusal};

/// The calls that repair a replica, from [`Replica::recovery`](super::Replica::recovery). Each may
/// give up acknowledged commands, so only make them when an operator asks for that.
#[derive(Debug)]
#[must_use]
pub struct Recovery<'a>(pub(super) &'a Handle);

impl Recovery<'_> {
    /// Gives up the command with this index, at which `apply` has panicked, so that all replicas go
    /// on with the next command. [`Status::stall`] has the index. Call this on one of the nodes
    /// that have panicked.
    ///
    /// **An earlier release of the program may have applied and acknowledged that command.** If so,
    /// go back to that release instead. A stopped node that has applied the command loses its state
    /// when it returns, and keeps its files under other names.
    ///
    /// If the future is dropped, the command may still be skipped.
    ///
    /// # Errors
    ///
    /// [`ClusterError::Refused`] if this node hasn't panicked at that command, or knows of a
    /// running node that has applied it. [`ClusterError::Unknown`] if no majority of the voters has
    /// panicked there in time. The request is then withdrawn, but may have arrived.
    pub async fn skip(&self, index: u64) -> Result<(), ClusterError<SkipRefusal>> {
        self.0.skip(index).await.map_err(|error| {
            error.map_refusal(|refusal| match refusal {
                Refusal::NotPanicked(index) => SkipRefusal::NotPanicked(index).into(),
                Refusal::AppliedBy(nodes) => SkipRefusal::AppliedBy(node_ids(&nodes)).into(),
                other => unreachable!("only forcing is refused with {other:?}"),
            })
        })
    }

    /// Declares that this node's state is right, although it is [in doubt](Status::is_in_doubt).
    /// The node then serves, gives snapshots and makes backups again, until it restarts or more
    /// nodes share another state. Afterwards, replace the files of the nodes that differ, one node
    /// at a time.
    pub fn trust_local_state(&self) {
        self.0.trust();
    }
}

//! The [`Executor`] trait, through which the resource manager acts on the host: it starts and stops
//! resources, renews their leases, and runs fence agents.
//!
//! The daemon implements it with the kernel and OCF agents, and the simulations implement it with a
//! model.

use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{
    Action, Execution, ExitCode, Fencing, Lease, Outcome, Renewal, WatchdogLease,
};
use ringwright_totem::{NodeEntry, NodeId};
use tokio::time::Instant;

/// Carries out the resource manager's actions on this host.
///
/// The event loop calls [`Executor::execute`] concurrently for different resources, a few per
/// processor unless a cluster option says otherwise, but never concurrently for the same resource.
/// It drops the future of a cancelled action. Anything that was already begun must then finish by
/// itself, within the action's timeout.
pub trait Executor: Send + Sync + 'static {
    /// Executes an action. Always returns, at the latest shortly after `action.timeout`. A fence
    /// device's resource only gets `start` and `monitor`, which check whether the device responds.
    ///
    /// `lease` is `action.lease` on tokio's clock: whatever is started must be gone when it expires
    /// unless it is renewed, even if this process is stopped or killed. An executor that cannot
    /// guarantee that for the agent returns [`Execution::NotSupported`] when there is a lease. An
    /// action that comes too late for its lease holds nothing and returns [`Execution::Cancelled`],
    /// which does not count as a failure. A lease may be renewed before the start has finished.
    fn execute(
        &self,
        action: &Action,
        lease: Option<Lease<Instant>>,
    ) -> impl Future<Output = Outcome> + Send;

    /// Moves the end of a started resource's lease to `until`, which may be earlier than the
    /// previous end. Returning [`Renewal::Renewed`] guarantees that the resource is gone by then. A
    /// call that takes effect after `until` must not extend anything.
    fn renew(&self, resource: &str, until: Instant) -> impl Future<Output = Renewal> + Send {
        let _ = (resource, until);
        std::future::ready(Renewal::Lost)
    }

    /// Returns once this host is connected to the network that a start needs, as far as the host
    /// can tell. This is only called while the absent nodes may be quorate too, as with `two_node`.
    ///
    /// It may wait indefinitely: the loop drops the future when the ring changes.
    fn await_network(&self, action: &Action) -> impl Future<Output = ()> + Send {
        let _ = action;
        std::future::ready(())
    }

    /// Called when the nodelist has changed.
    fn set_nodes(&self, nodes: &[NodeEntry]) -> impl Future<Output = ()> + Send {
        let _ = nodes;
        std::future::ready(())
    }

    /// Called when the members have changed. A node that was away may have claimed addresses that
    /// this node holds, so an executor may want to announce them again.
    fn set_members(&self, members: &[NodeId]) -> impl Future<Output = ()> + Send {
        let _ = members;
        std::future::ready(())
    }

    /// From now on, this host must release its leased resources when another host calls
    /// [`Executor::revoke`] with this nonce, and with no other. A call only begins when the
    /// previous call has returned.
    fn set_revocation_nonce(
        &self,
        nonce: Option<RevocationNonce>,
    ) -> impl Future<Output = ()> + Send {
        let _ = nonce;
        std::future::ready(())
    }

    /// From now on, the host's watchdog must only be fed until this lease ends. With `None`, it is
    /// fed for as long as the node runs. The event loop waits for this call, and the lease must be
    /// in force when it returns. It is only called if the settings declare a watchdog.
    fn set_watchdog(&self, lease: Option<WatchdogLease<Instant>>) {
        let _ = lease;
    }

    /// Makes another node's host release everything that it holds on leases, whatever the state of
    /// its process. Returns true if the host has confirmed that. Any start that the node was
    /// allowed before, but has delayed, must not hold anything afterwards either.
    ///
    /// It may keep trying indefinitely: the loop drops the future when the leases have expired.
    fn revoke(&self, node: NodeId, nonce: RevocationNonce) -> impl Future<Output = bool> + Send {
        let _ = (node, nonce);
        std::future::ready(false)
    }

    /// Runs a fence agent. Always returns, at the latest shortly after `request.timeout`.
    fn fence(&self, request: &Fencing) -> impl Future<Output = Outcome> + Send {
        let reason = format!("this executor has no fence agents: {}", request.agent);
        std::future::ready(Outcome::failed(
            Execution::NotSupported,
            ExitCode::NotInstalled,
            &reason,
        ))
    }
}

/// Executor of a node that runs no resources.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoExecutor;

impl Executor for NoExecutor {
    async fn execute(&self, _: &Action, _: Option<Lease<Instant>>) -> Outcome {
        Outcome::failed(
            Execution::NotInstalled,
            ExitCode::NotInstalled,
            "this node runs no resources",
        )
    }
}

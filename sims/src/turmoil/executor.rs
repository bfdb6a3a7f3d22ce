//! The [`Executor`] that the production resource manager uses on the `Turmoil` engine. Instead of running agents, it sends each action to
//! the engine, which applies it to the machine's simulated [`Kernel`].

use std::time::Duration;

use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_node::unstable::manager::resource::{Action, Lease, Outcome, Renewal};
use ringwright_runtime::Executor;
use ringwright_step::host::Kernel;
use ringwright_totem::{Instant, NodeId};
use tokio::sync::oneshot;
use tokio::time::{self, sleep};

use super::report::{HostReport, Reporter};

/// The time that an agent takes.
const AGENT_TIME: Duration = Duration::from_millis(10);
/// Interval between requests to a host that doesn't answer.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);

/// An executor that acts on the simulated kernel through this reporter.
pub(super) struct KernelExecutor(pub(super) Reporter);

fn now() -> Instant {
    Instant::ZERO + ::turmoil::sim_elapsed().expect("called within a simulation")
}

/// Converts a time of this host's tokio runtime to the engine's time.
fn in_world(at: time::Instant) -> Instant {
    let (here, there) = (
        time::Instant::now(),
        now() + at.duration_since(time::Instant::now()),
    );
    Instant::ZERO + there.since(Instant::ZERO + here.duration_since(at))
}

impl KernelExecutor {
    /// Has the engine run `call` on the machine's kernel after the current tick, and waits for the result.
    async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Kernel, Instant) -> T + Send + 'static,
    ) -> T {
        let (reply, answer) = oneshot::channel();
        self.0.send(HostReport::Call(Box::new(move |kernel, now| {
            // The action may have been cancelled.
            let _ = reply.send(call(kernel, now));
        })));
        answer.await.expect("the world answers a running host")
    }
}

impl Executor for KernelExecutor {
    async fn execute(&self, action: &Action, lease: Option<Lease<time::Instant>>) -> Outcome {
        let action = Action {
            lease: lease.map(|lease| lease.map(in_world)),
            ..action.clone()
        };
        let begun = action.clone();
        self.call(move |kernel, _| kernel.begin(&begun)).await;
        sleep(AGENT_TIME).await;
        self.call(move |kernel, now| kernel.act(now, &action)).await
    }

    async fn renew(&self, resource: &str, until: time::Instant) -> Renewal {
        let (resource, until) = (resource.to_owned(), in_world(until));
        self.call(move |kernel, now| kernel.renew(now, &resource, until))
            .await
    }

    async fn set_revocation_nonce(&self, ticket: Option<RevocationNonce>) {
        self.call(move |kernel, _| kernel.ticket = ticket).await;
    }

    async fn revoke(&self, node: NodeId, ticket: RevocationNonce) -> bool {
        loop {
            let (reply, answer) = oneshot::channel();
            self.0.send(HostReport::Revoke(node, ticket, reply));
            if let Ok(proven) = answer.await {
                sleep(proven.since(now())).await;
                return true;
            }
            sleep(REQUEST_INTERVAL).await;
        }
    }
}

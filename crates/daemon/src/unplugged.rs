//! Publishes this host's interfaces that are down or unplugged, so that floating addresses leave them.

use std::time::Duration;

use ringwright::Node;
use ringwright_linux::Interfaces;
use ringwright_node::manager::{Change, Manager, UNPLUGGED};
use ringwright_node::resource::Operation;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::{info, warn};

/// A shorter interruption has no effect. Also the time between attempts while the members can't agree.
const DEBOUNCE: Duration = Duration::from_secs(2);

async fn is_quorate(node: &Node) -> bool {
    let quorate = node.query(|node| node.manager().is_some_and(Manager::is_quorate));
    quorate.await.unwrap_or(false)
}

/// Cleans up addresses that couldn't start here, which would otherwise ban this node for good.
async fn forget_failed_starts(node: &Node, name: &str) {
    let me = node.me();
    let failed = node.query(move |node| {
        let status = node.manager().and_then(|it| it.shared().nodes.get(&me));
        let histories = status.into_iter().flat_map(|status| &status.resources);
        let failed = histories.filter(|(_, history)| {
            let failure = history.records().get("last_failure_0");
            history.agent.is_address() && failure.is_some_and(|it| it.operation == Operation::Start)
        });
        failed.map(|(id, _)| id.clone()).collect::<Vec<_>>()
    });
    for id in failed.await.unwrap_or_default() {
        let (resource, on) = (Some(id), Some(name.to_owned()));
        // If this is refused, the failure stays visible in `status`.
        let _ = node.change(Change::Cleanup { resource, node: on }).await;
    }
}

/// Keeps this node's attribute up to date. Returns when the kernel reports no more changes.
pub(crate) async fn publish(node: &Node, name: &str, mut interfaces: watch::Receiver<Interfaces>) {
    let mut published = String::new();
    let mut is_refused = false;
    loop {
        let found = interfaces.borrow_and_update().unplugged();
        let changed = if found == published {
            Some(interfaces.changed().await)
        } else if found.is_empty() && !is_refused && !is_quorate(node).await {
            // After an outage of the whole network, services would start on the first node that publishes this, and move again.
            None
        } else {
            timeout(DEBOUNCE, interfaces.changed()).await.ok()
        };
        match changed {
            Some(Ok(())) => {
                is_refused = false;
                continue;
            }
            Some(Err(_)) => return,
            None => {}
        }
        let change = Change::Attribute {
            node: name.to_owned(),
            name: UNPLUGGED.to_owned(),
            value: (!found.is_empty()).then(|| found.clone()),
        };
        is_refused = node.change(change).await.is_err();
        if !is_refused {
            if found.is_empty() {
                info!("all interfaces are plugged in again");
                forget_failed_starts(node, name).await;
            } else {
                warn!(
                    "down or unplugged: {found}; floating addresses leave if they can run elsewhere"
                );
            }
            published = found;
        }
    }
}

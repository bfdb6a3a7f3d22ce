//! Tells the cluster which of this host's network interfaces are down or unplugged.
//!
//! The list is published as a node attribute. The resource manager then moves floating addresses
//! away from these interfaces, even if the ring still works over another one.

use std::time::Duration;

use ringwright_node::unstable::manager::resource::Operation;
use ringwright_node::unstable::manager::{Change, Manager, UNPLUGGED};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::Interfaces;
use crate::NodeHandle;

/// The time for which a change must last before it is published. It is also the time between
/// attempts while the cluster can't accept changes.
const DEBOUNCE: Duration = Duration::from_secs(2);

async fn is_quorate(node: &NodeHandle) -> bool {
    let quorate = node.query(|node| node.manager().is_some_and(Manager::is_quorate));
    quorate.await.unwrap_or(false)
}

/// Waits until an interruption has lasted longer than the ring tolerates, and the token has made a
/// full rotation since.
///
/// Without that rotation, a report could be queued while the ring is down, and would move services
/// after the interface has come back.
async fn wait_until_lasting(node: &NodeHandle) {
    let pause = node.query(|node| node.engine().ring().timing().pause_survived());
    sleep(DEBOUNCE.max(pause.await.unwrap_or_default())).await;
    let last = node.query(|node| Some(node.engine().ring().visits()?.accepted));
    let last = last.await.ok().flatten();
    let rotated = node.until(move |node| {
        let visits = node.engine().ring().visits();
        visits.and_then(|visits| visits.previous) > last
    });
    // An error means that the node isn't running, and then it refuses the report too.
    let _ = rotated.await;
}

/// Clears the failed starts of floating addresses on this node. They may have failed because of the
/// interface, and would ban the node for good.
async fn forget_failed_starts(node: &NodeHandle, name: &str) {
    let me = node.me();
    let failed = node.query(move |node| {
        let status = node
            .manager()
            .and_then(|manager| manager.shared().nodes.get(&me));
        let histories = status.into_iter().flat_map(|status| &status.resources);
        let failed = histories.filter(|(_, history)| {
            let failure = history.records().get("last_failure_0");
            history.agent.is_address()
                && failure.is_some_and(|failure| failure.operation == Operation::Start)
        });
        failed.map(|(id, _)| id.clone()).collect::<Vec<_>>()
    });
    for id in failed.await.unwrap_or_default() {
        let (resource, on) = (Some(id), Some(name.to_owned()));
        // If this is refused, the failure stays visible in `status`.
        let _ = node.change(Change::Cleanup { resource, node: on }).await;
    }
}

/// Tells the cluster which interfaces of the node called `name` are down or unplugged, so that
/// floating addresses move away from them. Returns when the kernel reports no more changes.
pub async fn publish_unplugged(
    node: &NodeHandle,
    name: &str,
    mut interfaces: watch::Receiver<Interfaces>,
) {
    let mut published = String::new();
    let (mut is_refused, mut was_broken) = (false, false);
    loop {
        let found = interfaces.borrow_and_update().unplugged();
        // This also covers an interruption that was too short to be published, since a start may
        // have failed during it.
        if found.is_empty() && published.is_empty() && std::mem::take(&mut was_broken) {
            forget_failed_starts(node, name).await;
        }
        was_broken |= !found.is_empty();
        let changed = if found == published {
            Some(interfaces.changed().await)
        } else if found.is_empty() && !is_refused && !is_quorate(node).await {
            // Publish the recovery at once, while there is no quorum yet. After an outage of the
            // whole network, services would otherwise start on the first node that publishes it,
            // and then move again.
            None
        } else if found.is_empty() {
            timeout(DEBOUNCE, interfaces.changed()).await.ok()
        } else {
            tokio::select! {
                biased;
                changed = interfaces.changed() => Some(changed),
                () = wait_until_lasting(node) => None,
            }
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
            } else {
                warn!(
                    "down or unplugged: {found}; floating addresses leave if they can run elsewhere"
                );
            }
            published = found;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use crate::linux::{Carrier, Link};
    use crate::{Batch, Launch, MemoryStore, NoExecutor, Socket, Transport};
    use bytes::Bytes;
    use ringwright_node::unstable::manager::Settings;
    use ringwright_totem::{Config, LinkHint, NodeEntry, Target};

    use super::*;

    /// The network of a cluster of one.
    struct Nowhere;

    impl Transport for Nowhere {
        type Socket = Self;

        async fn bind(&mut self) -> io::Result<Self> {
            Ok(Self)
        }

        fn reconfigure(&mut self, _: &Config, _: Option<&mut Self>) {}
    }

    impl Socket for Nowhere {
        async fn send(&mut self, _: &[(Target, Bytes)]) -> io::Result<()> {
            Ok(())
        }

        async fn receive(&mut self, _: &mut Batch) -> io::Result<()> {
            std::future::pending().await
        }

        fn link_hint(&mut self) -> Option<LinkHint> {
            None
        }

        fn drain(&mut self) {}
    }

    /// Returns true if an interface that is unplugged for this many seconds is reported.
    async fn is_reported(is_patient: bool, seconds: u64) -> bool {
        let entry = NodeEntry {
            name: "n1".into(),
            ..1.into()
        };
        let config = Config::new(1, [entry]);
        let (store, address) = (MemoryStore::default(), watch::channel(true).1);
        let node = Launch::with_resources(config, 1, store, Settings::default(), NoExecutor)
            .and_then(|launch| {
                launch
                    .on(crate::NodeThread::of_caller())
                    .start(crate::Network::Udp(Nowhere), address)
            })
            .unwrap();
        node.until(ringwright_node::unstable::Stack::is_quorate)
            .await
            .unwrap();
        node.set_conservative_timeouts(is_patient).await.unwrap();
        let link = Link {
            name: "eth1".into(),
            carrier: Carrier::Lost,
            ..Link::default()
        };
        let (_tables, interfaces) = watch::channel(Interfaces {
            links: [(2, link)].into(),
            addresses: Vec::new(),
        });
        let _ = timeout(
            Duration::from_secs(seconds),
            publish_unplugged(&node, "n1", interfaces),
        )
        .await;
        let reported = node.query(|node| {
            let mut nodes = node.manager().unwrap().shared().nodes.values();
            nodes.any(|status| status.attributes.contains_key(UNPLUGGED))
        });
        reported.await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn an_interruption_that_the_ring_survives_moves_nothing() {
        assert!(!is_reported(false, 1).await);
        assert!(is_reported(false, 4).await);
        assert!(!is_reported(true, 4).await);
        assert!(is_reported(true, 9).await);
    }
}

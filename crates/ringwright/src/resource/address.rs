//! The executor for floating addresses. It only exists on Linux with the feature
//! `floating-address`; elsewhere, opening it fails.

use std::io;
use std::net::IpAddr;

use ringwright_node::unstable::manager::resource::{Action, Lease, Outcome};
use ringwright_runtime::{Executor, NodeHandle};
use tokio::time::Instant;

pub(super) use system::Addresses;

#[cfg(all(target_os = "linux", feature = "floating-address"))]
mod system {
    use ringwright_node::unstable::manager::resource::Renewal;
    use ringwright_runtime::linux::address::{AddressExecutor, Expiry};
    use ringwright_runtime::linux::{Privileges, follow, publish_unplugged};
    use ringwright_totem::NodeId;

    use super::{Action, Executor, Instant, IpAddr, Lease, NodeHandle, Outcome, io};

    /// Holds floating addresses. The default is for a node without any, and never calls the kernel.
    #[derive(Default)]
    pub(crate) struct Addresses {
        /// Adds, renews and removes the addresses.
        executor: AddressExecutor,
        /// How the kernel ends their leases; `None` on a node without addresses.
        expiry: Option<Expiry>,
        /// The nodes' own addresses.
        hosts: Vec<IpAddr>,
    }

    impl Addresses {
        /// Checks the privileges, and prepares the packet filter. Blocks.
        pub(crate) fn open(hosts: Vec<IpAddr>) -> io::Result<Self> {
            let privileges = Privileges::probe()?;
            if !privileges.suffice() {
                return Err(io::Error::other(privileges.to_string()));
            }
            let (expiry, error) = Expiry::probe();
            if let Some(error) = error {
                tracing::warn!(
                    "failovers take seconds, because nf_tables can't end the leases of addresses: {error}"
                );
            }
            Ok(Self {
                executor: AddressExecutor::new(expiry),
                expiry: Some(expiry),
                hosts,
            })
        }

        pub(crate) fn is_open(&self) -> bool {
            self.expiry.is_some()
        }

        /// Makes the addresses leave this node while their interfaces have no carrier.
        pub(crate) async fn watch_interfaces(node: NodeHandle) {
            match follow().await {
                Ok(tables) => publish_unplugged(&node, &node.me().to_string(), tables).await,
                Err(error) => tracing::error!("a pulled cable will move no address: {error}"),
            }
        }

        /// Returns false if the kernel counts leases in whole seconds.
        pub(crate) fn are_exact(&self) -> bool {
            self.expiry != Some(Expiry::Seconds)
        }
    }

    impl Executor for Addresses {
        async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
            self.executor.execute(action, lease).await
        }

        async fn renew(&self, resource: &str, until: Instant) -> Renewal {
            self.executor.renew(resource, until).await
        }

        async fn await_network(&self, action: &Action) {
            if self.expiry.is_some() {
                self.executor
                    .await_network(action, self.hosts.clone())
                    .await;
            }
        }

        async fn set_members(&self, members: &[NodeId]) {
            self.executor.set_members(members);
        }
    }
}

#[cfg(not(all(target_os = "linux", feature = "floating-address")))]
mod system {
    use super::{Action, Executor, Instant, IpAddr, Lease, NodeHandle, Outcome, io};

    /// Stands in for the executor on a system without floating addresses.
    #[derive(Default)]
    pub(crate) struct Addresses(ringwright_runtime::NoExecutor);

    impl Addresses {
        pub(crate) fn open(_: Vec<IpAddr>) -> io::Result<Self> {
            Err(io::Error::other("this system isn't Linux"))
        }

        #[expect(clippy::unused_self, reason = "the answer varies on Linux")]
        pub(crate) fn is_open(&self) -> bool {
            false
        }

        pub(crate) fn watch_interfaces(_: NodeHandle) -> std::future::Ready<()> {
            std::future::ready(())
        }

        #[expect(clippy::unused_self, reason = "the answer varies on Linux")]
        pub(crate) fn are_exact(&self) -> bool {
            true
        }
    }

    impl Executor for Addresses {
        async fn execute(&self, action: &Action, lease: Option<Lease<Instant>>) -> Outcome {
            self.0.execute(action, lease).await
        }
    }
}

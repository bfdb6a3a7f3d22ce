//! The [`Store`] trait, through which a node keeps the little state that must survive a restart:
//! its ring sequence number and the resource configuration.
//!
//! [`FileStore`] uses corosync's own files, and [`MemoryStore`] is for tests and for nodes without
//! a disk.

#[cfg(feature = "resources")]
mod config;
mod file;
mod memory;
mod number;

use std::io;
use std::path::Path;
use std::time::Duration;

#[cfg(feature = "resources")]
use ringwright_node::unstable::manager::StoredCib;
use ringwright_totem::Stable;
use tokio::sync::Mutex;

use crate::BoxFuture;
pub use file::FileStore;
pub use memory::MemoryStore;

/// First and last pause between attempts to store; the pause doubles each time.
pub(crate) const STORE_PAUSES: (Duration, Duration) =
    (Duration::from_millis(100), Duration::from_secs(10));

/// Keeps a node's [`Stable`] state.
pub trait Store: Send + 'static {
    /// Returns the last saved state, or the default on the first start.
    ///
    /// # Errors
    ///
    /// An error means that the state exists but can't be read. The node then doesn't start.
    fn load(&mut self) -> io::Result<Stable>;

    /// Makes `stable` durable: after a crash at any point, [`Store::load`] returns either it or the
    /// previous state.
    ///
    /// Ring sequences are saved ahead of their use while the node keeps running; only at its start
    /// does it wait for this. Saving is retried after an error. A node whose saved sequences are
    /// used up forms no ring until it succeeds.
    fn save(&mut self, stable: Stable) -> impl Future<Output = io::Result<()>> + Send;

    /// Returns the directory in which the node's replicas are stored too. Default: none.
    fn directory(&self) -> Option<&Path> {
        None
    }

    /// Returns the last saved resource configuration; `None` on the first start, or if no saved
    /// configuration is readable.
    ///
    /// # Errors
    ///
    /// After an error, the node doesn't start.
    #[cfg(feature = "resources")]
    fn load_config(&mut self) -> io::Result<Option<StoredCib>> {
        Ok(None)
    }

    /// Makes the resource configuration durable: after a crash at any point, [`Store::load_config`]
    /// returns either this configuration or the previous one.
    ///
    /// The node keeps running meanwhile. Configurations are saved one at a time, and saving is
    /// retried after an error. A change is only acknowledged once it is saved.
    #[cfg(feature = "resources")]
    fn save_config(
        &mut self,
        config: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        let _ = config;
        std::future::ready(Ok(()))
    }
}

/// A node's store, shared by the futures that save the ring's state and the resource configuration
/// while the event loop runs.
pub(crate) type SharedStore = Mutex<Box<dyn DynStore>>;

/// The part of [`Store`] that a running node needs, as a trait object.
pub(crate) trait DynStore: Send {
    /// See [`Store::save`].
    fn save_stable(&mut self, stable: Stable) -> BoxFuture<'_, io::Result<()>>;

    /// See [`Store::save_config`].
    #[cfg(feature = "resources")]
    fn save_cib(&mut self, config: StoredCib) -> BoxFuture<'static, io::Result<()>>;
}

impl<S: Store> DynStore for S {
    fn save_stable(&mut self, stable: Stable) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.save(stable))
    }

    #[cfg(feature = "resources")]
    fn save_cib(&mut self, config: StoredCib) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(self.save_config(config))
    }
}

//! [`MemoryStore`], a [`Store`] that keeps its state only as long as the process lives. It is for
//! tests, and for nodes without a directory.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[cfg(feature = "resources")]
use ringwright_node::unstable::manager::StoredCib;
use ringwright_totem::Stable;

use super::Store;

/// Keeps the state in memory; clones share it, so that a node can be restarted with it.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<Saved>>);

/// The state that clones of a [`MemoryStore`] share.
#[derive(Debug, Default)]
struct Saved {
    stable: Stable,
    /// The resource configuration, if one was saved.
    #[cfg(feature = "resources")]
    config: Option<StoredCib>,
}

impl MemoryStore {
    /// Returns the last saved state.
    #[must_use]
    pub fn stable(&self) -> Stable {
        self.saved().stable
    }

    /// Returns the last saved resource configuration.
    #[cfg(feature = "resources")]
    #[must_use]
    pub fn config(&self) -> Option<StoredCib> {
        self.saved().config.clone()
    }

    fn saved(&self) -> MutexGuard<'_, Saved> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store for MemoryStore {
    fn load(&mut self) -> io::Result<Stable> {
        Ok(self.stable())
    }

    async fn save(&mut self, stable: Stable) -> io::Result<()> {
        self.saved().stable = stable;
        Ok(())
    }

    #[cfg(feature = "resources")]
    fn load_config(&mut self) -> io::Result<Option<StoredCib>> {
        Ok(self.config())
    }

    #[cfg(feature = "resources")]
    fn save_config(
        &mut self,
        config: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        self.saved().config = Some(config);
        std::future::ready(Ok(()))
    }
}

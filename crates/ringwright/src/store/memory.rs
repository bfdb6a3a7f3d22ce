//! State that lives as long as the process, for tests and simulations.

use std::future::ready;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ringwright_node::Stable;
use ringwright_node::manager::StoredCib;

use super::Store;

/// Keeps the state in memory; clones share it, so that a node can be restarted with it.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<(Stable, Option<StoredCib>)>>);

impl MemoryStore {
    /// Returns the last saved state.
    #[must_use]
    pub fn stable(&self) -> Stable {
        self.saved().0
    }

    /// Returns the last saved resource configuration.
    #[must_use]
    pub fn base(&self) -> Option<StoredCib> {
        self.saved().1.clone()
    }

    fn saved(&self) -> MutexGuard<'_, (Stable, Option<StoredCib>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store for MemoryStore {
    fn load(&mut self) -> io::Result<Stable> {
        Ok(self.stable())
    }

    async fn save(&mut self, stable: Stable) -> io::Result<()> {
        self.saved().0 = stable;
        Ok(())
    }

    fn load_base(&mut self) -> io::Result<Option<StoredCib>> {
        Ok(self.base())
    }

    fn save_base(
        &mut self,
        base: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        self.saved().1 = Some(base);
        ready(Ok(()))
    }
}

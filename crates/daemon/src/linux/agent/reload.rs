//! Finds out which parameters an OCF agent can change while its resource runs.
//!
//! An agent of API 1.1 marks them as `reloadable`, and has the action `reload-agent`. For an older
//! one with the action `reload`, Pacemaker takes all parameters that aren't `unique`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use ringwright_node::unstable::manager::resource::Operation;
use ringwright_scheduler::cib::agent::MetaData;

use super::blocking::on_disk;

/// How an agent applies changed parameters to a running resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reload {
    /// The operation that does it: `reload-agent`, or `reload` for an older agent.
    pub(super) operation: Operation,
    /// The parameters that a reload can't change, so that changing them needs a restart.
    pub(super) restart_parameters: Vec<String>,
}

impl Reload {
    /// Returns `None` for an agent that can't reload.
    pub(super) fn of(agent: &MetaData) -> Option<Self> {
        let is_old = agent.api_version.is_empty() || agent.api_version.starts_with("1.0");
        let operation = if is_old {
            Operation::Reload
        } else {
            Operation::ReloadAgent
        };
        agent.action(operation.name())?;
        let parameters = agent.parameters.iter();
        let restart = parameters.filter(|it| if is_old { it.unique } else { !it.reloadable });
        Some(Self {
            operation,
            restart_parameters: restart.map(|it| it.name.clone()).collect(),
        })
    }
}

/// For each agent's script: its modification time, and how it reloads (`None` if it can't).
type KnownReloads = BTreeMap<PathBuf, (Option<SystemTime>, Option<Reload>)>;

/// A cache of how each agent reloads. An entry is valid until the agent's script is modified.
#[derive(Debug, Default)]
pub(crate) struct Reloads(Mutex<KnownReloads>);

impl Reloads {
    fn known(&self) -> MutexGuard<'_, KnownReloads> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how the agent with this script reloads, or `None` if it can't. `describe` only runs
    /// if the cache has no valid entry.
    pub(super) async fn get(
        &self,
        script: &Path,
        describe: impl Future<Output = Option<MetaData>>,
    ) -> Option<Reload> {
        let path = script.to_owned();
        let changed = on_disk(move || fs::metadata(path)?.modified()).await.ok();
        if let Some((_, reload)) = self.known().get(script).filter(|(at, _)| *at == changed) {
            return reload.clone();
        }
        let reload = Reload::of(&describe.await?);
        self.known()
            .insert(script.to_owned(), (changed, reload.clone()));
        reload
    }
}

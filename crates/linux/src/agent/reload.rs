//! Finds out which parameters an OCF agent can change while its resource runs.
//!
//! An agent of API 1.1 marks them as `reloadable`, and has the action `reload-agent`. For an older one with the action `reload`, Pacemaker
//! takes all parameters that aren't `unique`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use ringwright_cib::agent::MetaData;
use ringwright_node::resource::Operation;

use super::blocking::on_disk;

/// An agent's way to reload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reload {
    pub(super) operation: Operation,
    /// The parameters whose change needs a restart nevertheless.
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

type Known = BTreeMap<PathBuf, (Option<SystemTime>, Option<Reload>)>;

/// The ways of all agents that have described themselves, each valid until its script changes.
#[derive(Debug, Default)]
pub(crate) struct Reloads(Mutex<Known>);

impl Reloads {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the way of the agent with this script. `describe` only runs if that isn't known.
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

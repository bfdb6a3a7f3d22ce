//! Remembers the agent and the parameters that each running resource was started with, so that the
//! job queue can stop it with the same values.

use alloc::collections::BTreeMap;
use alloc::string::String;

use crate::resource::{Action, Agent, Operation, Outcome};

/// The agents and parameters of running resources. After a change of the configuration, a stop
/// needs the old values, such as the old pid file or the old address. Pacemaker does the same.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct StartedParameters {
    /// The agent and the parameters of each running resource, by its id.
    started: BTreeMap<String, (Agent, BTreeMap<String, String>)>,
}

impl StartedParameters {
    /// Records the parameters of a resource that an action has found running, or forgets them after
    /// a stop.
    pub(crate) fn on_done(&mut self, action: &Action, outcome: &Outcome) {
        match action.operation {
            Operation::Start
            | Operation::MigrateFrom
            | Operation::Monitor
            | Operation::Reload
            | Operation::ReloadAgent
                if outcome.runs() =>
            {
                let with = (action.agent.clone(), action.parameters.clone());
                self.started.insert(action.resource.clone(), with);
            }
            Operation::Stop if outcome.execution.op_status() == 0 => {
                self.started.remove(&action.resource);
            }
            _ => {}
        }
    }

    /// If the action is a stop, replaces its agent and parameters by those that the resource was
    /// started with.
    pub(crate) fn apply_to_stop(&self, action: &mut Action) {
        if action.operation == Operation::Stop
            && let Some((agent, parameters)) = self.started.get(&action.resource)
        {
            action.agent.clone_from(agent);
            action.parameters.clone_from(parameters);
        }
    }
}

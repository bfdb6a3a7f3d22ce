//! Agents and parameters with which running resources were started.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::resource::{Action, Agent, Operation, Outcome};

/// Agents and parameters of running resources. After a change of the configuration, a stop needs the old ones:
/// the old pid file, the old address. Pacemaker does the same.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Instances {
    started: BTreeMap<String, (Agent, BTreeMap<String, String>)>,
}

impl Instances {
    /// An action has ended.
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

    /// Gives a stop the agent and parameters of the start.
    pub(crate) fn find(&self, action: &mut Action) {
        if action.operation == Operation::Stop
            && let Some((agent, parameters)) = self.started.get(&action.resource)
        {
            action.agent.clone_from(agent);
            action.parameters.clone_from(parameters);
        }
    }
}

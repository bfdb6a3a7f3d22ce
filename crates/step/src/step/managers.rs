//! The methods of [`Step`] with which tests inspect the resource managers, send them requests, and
//! find out which machines hold a resource.

use ringwright_node::unstable::manager::{self, ChangeError, CibVersion, Manager};
use ringwright_node::unstable::{Request, Stack};
use ringwright_totem::NodeId;

use super::Step;
use super::environment::Environment;
use super::executor::Executor;
use crate::history::RecordKind;

impl Step {
    /// Returns the resource manager of a running node.
    ///
    /// # Panics
    /// Panics if the node isn't running or has no resource manager.
    #[must_use]
    pub fn manager(&self, node: u32) -> &Manager {
        let manager = self.node(NodeId(node)).and_then(Stack::manager);
        manager.unwrap_or_else(|| panic!("node {node} has no resource manager"))
    }

    /// Returns the nodes whose machines hold a resource now, whether or not their processes run.
    #[must_use]
    pub fn holders(&self, resource: &str) -> Vec<u32> {
        let machines = self.resources.executors.iter();
        let holders = machines.filter(|(node, executor)| {
            let now = self.hosts[node].clock.local(self.now);
            executor.kernel.holds(now, resource)
        });
        holders.map(|(node, _)| node.0).collect()
    }

    /// Returns true if the running nodes agree on one state, have nothing to do and have stored the
    /// configuration.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let awake = self.hosts.values().filter(|host| !host.paused);
        let mut managers = awake.filter_map(|host| host.node()?.manager());
        managers.all(|manager| manager.is_settled() && manager.is_idle())
    }

    /// Returns true if all nodes are members of one quorate group and have nothing to do.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        let all = self.hosts.len();
        self.hosts.values().all(|host| {
            let manager = host.node().and_then(Stack::manager);
            manager.is_some_and(|m| m.is_quorate() && m.is_idle() && m.members().len() == all)
        })
    }

    /// Returns a machine's executor.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    #[must_use]
    pub fn executor(&self, node: u32) -> &Executor {
        &self.resources.executors[&NodeId(node)]
    }

    /// Returns the executors of all machines, by node.
    pub fn executors(&self) -> impl Iterator<Item = &Executor> {
        self.resources.executors.values()
    }

    /// Like [`Self::executor`], but mutable.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    pub fn executor_mut(&mut self, node: u32) -> &mut Executor {
        self.resources.executor(NodeId(node))
    }

    /// Returns the environment of the machines.
    #[must_use]
    pub fn environment(&self) -> &Environment {
        &self.resources.environment
    }

    /// Like [`Self::environment`], but mutable.
    pub fn environment_mut(&mut self) -> &mut Environment {
        &mut self.resources.environment
    }

    /// Lets a node run without a resource manager from its next start on.
    pub(crate) fn remove_manager(&mut self, node: NodeId) {
        self.settings.managers.remove(&node);
    }

    /// Passes a request with a new id to a node's resource manager, and returns the id.
    pub(crate) fn request(
        &mut self,
        node: NodeId,
        request: impl FnOnce(u64) -> manager::Input,
    ) -> u64 {
        let id = self.resources.new_id();
        self.input(node, Request::Resource(request(id)));
        id
    }

    /// Returns the answer to a change that was requested at a node.
    #[must_use]
    pub fn answer(&self, node: u32, id: u64) -> Option<&Result<CibVersion, ChangeError>> {
        self.executor(node).answers.get(&id)
    }

    /// Returns the events of a node's resource manager, across all its restarts.
    pub fn resource_events(&self, node: u32) -> impl Iterator<Item = &manager::Event> {
        let records = self.history.records.iter();
        let own = records.filter(move |record| record.incarnation.node.0 == node);
        own.filter_map(|record| match &record.kind {
            RecordKind::Resource(event) => Some(event),
            _ => None,
        })
    }
}

//! The methods of [`ScriptedCluster`] for tests of the resource manager: configuring resources,
//! finding their holders, and tampering with them.

use std::time::Duration;

use ringwright_node::unstable::manager::{Change, ChangeError, CibVersion, Input, Manager};
use ringwright_totem::{Instant, NodeId};

use super::ScriptedCluster;
use crate::host::Kernel;
use crate::step::{Environment, Executor};

/// Maximum time to wait for the answer to a change.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(5);

/// The XML of an empty configuration, up to and including `<resources>`.
const CIB_START: &str = concat!(
    r#"<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="0" num_updates="0">"#,
    "<configuration><crm_config/><nodes/><resources>",
);
/// The rest of an empty configuration, from `</resources>` on.
const CIB_END: &str = "</resources><constraints/></configuration><status/></cib>";

impl ScriptedCluster {
    /// Configures the cluster, and waits until every member has stored the configuration. `xml` is
    /// a whole `cib`, or only the content of its `resources`.
    ///
    /// ```
    /// use ringwright_step::{ScriptedCluster, Settings};
    ///
    /// let mut cluster = ScriptedCluster::started(Settings::new(3, 7).with_resources());
    /// cluster.configure(r#"<primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2"/>"#);
    /// cluster.until("an address", |world| world.holders("ClusterIP") == [1]);
    /// cluster.crash(1);
    /// cluster.until("another holder", |world| world.holders("ClusterIP") == [2]);
    /// assert!(cluster.manager(2).is_quorate());
    /// ```
    ///
    /// # Panics
    /// Panics if no node runs a resource manager, or the change is refused.
    pub fn configure(&mut self, xml: &str) -> &mut Self {
        let text = if xml.contains("<cib ") {
            xml.to_owned()
        } else {
            format!("{CIB_START}{xml}{CIB_END}")
        };
        let mut nodes = self.settings.managers.iter();
        let at = nodes.find(|node| self.world.node(**node).is_some());
        let at = at.expect("a node with a resource manager is running").0;
        let (text, base) = (text.into(), None);
        if let Err(error) = self.change(
            at,
            Change::Replace {
                text,
                based_on: base,
            },
        ) {
            panic!("the configuration is refused: {error}");
        }
        self
    }

    /// Requests a change at a node, and waits for the answer.
    ///
    /// # Panics
    /// Panics if there is no answer because the node isn't running.
    pub fn change(&mut self, at: u32, change: Change) -> Result<CibVersion, ChangeError> {
        let id = self.request(at, change);
        self.within(ANSWER_TIMEOUT, |world| world.answer(at, id).is_some());
        let answer = self.world.answer(at, id).cloned();
        answer.unwrap_or_else(|| panic!("node {at} doesn't answer a change"))
    }

    /// Requests a change at a node. [`Step::answer`](crate::Step::answer) returns the answer to the
    /// request with the returned id.
    pub fn request(&mut self, at: u32, change: Change) -> u64 {
        self.world
            .request(NodeId(at), |id| Input::Change { id, change })
    }

    /// Returns the nodes whose machines hold a resource now, whether or not their processes run.
    #[must_use]
    pub fn holders(&self, resource: &str) -> Vec<u32> {
        self.world.holders(resource)
    }

    /// Returns the resource manager of a running node.
    ///
    /// # Panics
    /// Panics if the node isn't running or has no resource manager.
    #[must_use]
    pub fn manager(&self, node: u32) -> &Manager {
        self.world.manager(node)
    }

    /// Returns a machine's executor for modification.
    pub fn executor(&mut self, node: u32) -> &mut Executor {
        self.world.executor_mut(node)
    }

    /// Returns the environment of the machines for modification.
    pub fn environment(&mut self) -> &mut Environment {
        self.world.environment_mut()
    }

    /// Makes a node run without a resource manager from its next start on, so that it only votes.
    pub fn remove_manager(&mut self, node: u32) -> &mut Self {
        self.settings.managers.remove(&NodeId(node));
        self.world.remove_manager(NodeId(node));
        self
    }

    /// Removes everything that a machine holds, as an operator might by mistake. Its node isn't
    /// notified.
    pub fn remove_resources(&mut self, from: u32) -> &mut Self {
        self.world
            .on_kernel(NodeId(from), |kernel, _| kernel.lose_all());
        self
    }

    /// Simulates a replay attack: sends a machine every lease revocation request that any node has
    /// ever sent. Returns how many of them the machine obeyed.
    pub fn repeat_revocations(&mut self, to: u32) -> usize {
        self.world.repeat_revocations(NodeId(to))
    }

    /// Makes a machine release all its leased resources, as it would on another node's revocation
    /// request.
    pub fn revoke_leases(&mut self, of: u32) -> &mut Self {
        self.world.on_kernel(NodeId(of), Kernel::revoke);
        self
    }

    /// Makes a machine hold a resource until this time of its clock, as if an earlier process had
    /// left it running.
    pub fn leave_resource(&mut self, on: u32, resource: &str, until: Instant) -> &mut Self {
        self.world
            .on_kernel(NodeId(on), |kernel, _| kernel.inherit(resource, until));
        self
    }
}

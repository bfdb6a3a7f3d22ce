//! Schedules probes. A probe is a one-time `monitor` that finds out whether a resource is already
//! running on a node.
//!
//! A resource is probed on every node that has no history for it, and only starts after these
//! probes, so that it never runs twice.

use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Discovery, Endpoint, Kind, OrderFlags, Role, Wait, WorkingSet, natural_order};

impl WorkingSet<'_> {
    pub(crate) fn schedule_probes(&mut self) {
        if !self.config.startup_probes {
            return;
        }
        for node in self.node_order.clone() {
            let n = &self.nodes[node];
            if !n.online || n.unclean || n.no_discovery {
                continue;
            }
            for rsc in self.top.clone() {
                self.create_probe(rsc, node);
            }
        }
    }

    /// Creates a probe. Returns true if one was scheduled.
    pub(super) fn create_probe(&mut self, rsc: RscId, node: NodeId) -> bool {
        match self.rscs[rsc].kind {
            Kind::Primitive => self.probe_primitive(rsc, node),
            Kind::Group => {
                let mut any = false;
                for member in self.children(rsc) {
                    any |= self.create_probe(member, node);
                }
                any
            }
            Kind::Clone => self.probe_clone(rsc, node),
            Kind::Bundle => self.probe_bundle(rsc, node),
        }
    }

    fn probe_clone(&mut self, rsc: RscId, node: NodeId) -> bool {
        if self.rscs[rsc].discovery_exclusive {
            let mode = self.rscs[rsc].discovery.get(&node).copied();
            if self.rscs[rsc].allowed.get(node).is_some() && mode != Some(Discovery::Exclusive) {
                return false;
            }
        }
        let mut children = self.children(rsc);
        children.sort_by(|a, b| natural_order(&self.rscs[*a].id, &self.rscs[*b].id));
        // The instances of a unique clone are probed individually. For an anonymous clone, one
        // probe per node is enough.
        if self.rscs[rsc].unique {
            let mut any = false;
            for c in children {
                any |= self.create_probe(c, node);
            }
            return any;
        }
        // Prefer the instance already probed there, then the one that will run there, then the
        // first.
        let chosen = children
            .iter()
            .copied()
            .find(|c| self.rscs[*c].probed_nodes.contains(node))
            .or_else(|| {
                children
                    .iter()
                    .copied()
                    .find(|c| self.locations_of(*c, false).contains(&node))
            })
            .or(children.first().copied());
        chosen.is_some_and(|c| self.create_probe(c, node))
    }

    /// Returns true if the resource's state on the node is unknown, and `resource-discovery` allows
    /// a probe there.
    fn needs_probe(&self, rsc: RscId, node: NodeId) -> bool {
        let r = &self.rscs[rsc];
        if self.nodes[node].is_remote() {
            let guest = self.is_guest(node);
            if r.fence_device
                || r.remote_node.is_some()
                || guest && self.guest_connection(rsc).is_some()
            {
                return false;
            }
        }
        if r.container.is_some() && r.remote_node.is_none()
            || r.orphan
            || r.probed_nodes.contains(node)
        {
            return false;
        }
        let other = if self.nodes[node].of_bundle {
            Discovery::Never
        } else {
            Discovery::Always
        };
        let mode = r.discovery.get(&node).copied().unwrap_or(other);
        let top = self.outermost_group_or_clone(rsc);
        if (r.discovery_exclusive || self.rscs[top].discovery_exclusive)
            && (r.allowed.get(node).is_none() || mode != Discovery::Exclusive)
        {
            return false;
        }
        mode != Discovery::Never
    }

    /// Returns true if `node` is a guest node that is down or about to be stopped, so that no probe
    /// is needed on it. The resource's start then waits until the guest is known to be down.
    fn await_guest(&mut self, rsc: RscId, node: NodeId) -> bool {
        let n = &self.nodes[node];
        let Some(container) = n.connection.and_then(|r| self.rscs[r].container) else {
            return false;
        };
        let guest = &self.rscs[container];
        let moves = guest
            .assigned
            .is_some_and(|to| !guest.running_on.contains(&to));
        let awaited = if guest.role == Role::Stopped {
            if guest
                .assigned
                .is_none_or(|to| guest.probed_nodes.contains(to))
            {
                return true;
            }
            "monitor"
        } else if n.remote_requires_reset
            || guest.failed
            || guest.next_role == Role::Stopped
            || moves
        {
            "stop"
        } else {
            return false;
        };
        self.record_order(
            Endpoint::task(container, awaited.into()),
            Endpoint::task(self.outermost_group_or_clone(rsc), "start".into()),
            OrderFlags::OPTIONAL,
        );
        true
    }

    fn probe_primitive(&mut self, rsc: RscId, node: NodeId) -> bool {
        if !self.needs_probe(rsc, node) || self.await_guest(rsc, node) {
            return false;
        }
        let probe = self.rsc_action(rsc, "monitor", 0, Some(node), false);
        self.actions[probe].optional = false;
        self.order_vs_unfence(rsc, node, probe, OrderFlags::OPTIONAL);
        self.actions[probe].expects = if !self.rscs[rsc].running_on.contains(&node) {
            Some(7)
        } else if self.rscs[rsc].role == Role::Promoted {
            Some(8)
        } else {
            None
        };
        let mut flags = OrderFlags::OPTIONAL;
        let top = self.outermost_group_or_clone(rsc);
        let active = if self.rules.probes_block_inactive_instances() {
            top
        } else {
            rsc
        };
        // If the probe can't run, block the start only if the resource is inactive. Otherwise a
        // running resource would be stopped.
        if !self.actions[probe].runnable && self.rscs[active].running_on.is_empty() {
            flags |= OrderFlags::NEEDS_RUNNABLE_FIRST;
        }
        let started = self.clone_of(rsc).unwrap_or(rsc);
        self.record_order(
            Endpoint::Action(probe),
            Endpoint::task(started, "start".into()),
            flags,
        );
        self.record_order(
            Endpoint::Action(probe),
            Endpoint::task(rsc, "reload-agent".into()),
            OrderFlags::OPTIONAL,
        );
        true
    }

    /// Keeps inactive instances of a clone from starting while others may be active on a node that
    /// can't be probed.
    pub(super) fn order_instances_after_probes(&mut self) {
        if !self.rules.probes_block_inactive_instances() {
            return;
        }
        for probe in self.actions.ids().collect::<Vec<_>>() {
            let a = &self.actions[probe];
            let Some(top) = a.rsc.map(|r| self.outermost_group_or_clone(r)) else {
                continue;
            };
            if a.runnable
                || !a.is("monitor")
                || a.interval_ms != 0
                || !self.rscs[top].is_collective()
            {
                continue;
            }
            for whole in a.after.clone() {
                let blocks =
                    |w: &Wait| w.action == probe && w.flags.has(OrderFlags::NEEDS_RUNNABLE_FIRST);
                let start = &self.actions[whole];
                if start.rsc != Some(top) || !start.is("start") || start.before.iter().any(blocks) {
                    continue;
                }
                for then in start.after.clone() {
                    if self.starts_inactive_part(then, top) {
                        self.order_actions(
                            probe,
                            then,
                            OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST,
                        );
                    }
                }
            }
        }
    }

    fn starts_inactive_part(&self, action: ActionId, top: RscId) -> bool {
        let a = &self.actions[action];
        a.is("start")
            && a.rsc.is_some_and(|r| {
                r != top
                    && self.outermost_group_or_clone(r) == top
                    && self.rscs[r].running_on.is_empty()
            })
    }
}

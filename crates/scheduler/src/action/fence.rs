//! Schedules the fencing of unclean nodes, and orders the actions of resources relative to it.
//!
//! A fenced node runs nothing, so the stops on it become pseudo actions that are complete once the
//! fencing is. Starts that require fencing wait for it.

use alloc::format;
use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Action, Endpoint, Needs, OrderFlags, WorkingSet};

impl WorkingSet<'_> {
    /// Schedules fencing and shutdown of nodes.
    pub(crate) fn schedule_fencing_and_shutdowns(&mut self) {
        let managed = self.top.clone().into_iter().any(|r| self.any_managed(r));
        let mut fences: Vec<ActionId> = Vec::new();
        let mut shutdowns: Vec<ActionId> = Vec::new();
        let mut dc_down = None;
        for node in self.node_order.clone() {
            // A guest node is fenced by stopping its container, not by a fence device.
            if self.is_guest(node)
                || self.nodes[node]
                    .connection
                    .is_some_and(|r| self.rscs[r].container.is_some())
            {
                if self.nodes[node].remote_requires_reset && managed && self.can_fence(node) {
                    self.fence_guest_node(node);
                }
                continue;
            }
            let n = &self.nodes[node];
            let dc = n.is_dc;
            if managed && n.unclean && self.can_fence(node) {
                let fence = self.schedule_fence(node);
                if dc {
                    dc_down = Some(fence);
                } else {
                    if let Some(&last) = fences.last().filter(|_| !self.config.concurrent_fencing) {
                        self.order_actions(last, fence, OrderFlags::OPTIONAL);
                    }
                    fences.push(fence);
                }
            } else if n.online && n.shutdown && !n.is_remote() {
                let down = self.shutdown_action(node);
                if dc {
                    dc_down = Some(down);
                } else {
                    shutdowns.push(down);
                }
            }
        }
        if let Some(dc) = dc_down {
            // The coordinator goes last. Other shutdowns are only ordered before its shutdown,
            // because they may have to wait for its fencing.
            if self.actions[dc].is("do_shutdown") {
                for s in shutdowns {
                    self.order_actions(s, dc, OrderFlags::OPTIONAL);
                }
            }
            if self.config.concurrent_fencing {
                for f in fences {
                    self.order_actions(f, dc, OrderFlags::OPTIONAL);
                }
            } else if let Some(last) = fences.last() {
                self.order_actions(*last, dc, OrderFlags::OPTIONAL);
            }
        }
    }

    fn any_managed(&self, rsc: RscId) -> bool {
        self.rscs[rsc].managed || self.rscs[rsc].children.iter().any(|c| self.any_managed(*c))
    }

    fn schedule_fence(&mut self, node: NodeId) -> ActionId {
        let fence = self.fencing_action(node, false);
        let reason = self.nodes[node].fence_reason.clone();
        self.set_reason(fence, reason.as_deref().unwrap_or("node is unclean"));
        for rsc in self.top.clone() {
            self.order_around_fencing(rsc, fence, node);
        }
        fence
    }

    /// Returns the action that fences a node.
    pub(crate) fn fencing_action(&mut self, node: NodeId, pseudo: bool) -> ActionId {
        let how = self.config.stonith_action.clone();
        self.fence_op_as(node, &how, pseudo)
    }

    fn fence_op_as(&mut self, node: NodeId, how: &str, pseudo: bool) -> ActionId {
        let name = format!("stonith-{}-{how}", self.nodes[node].uname);
        if let Some(&id) = self.actions_by_name.get(&name) {
            return id;
        }
        let id = self.actions.push(Action {
            task: "stonith".into(),
            node: Some(node),
            name: Some(name.clone()),
            runnable: true,
            on_dc: true,
            pseudo,
            fence_how: Some(how.into()),
            ..Action::default()
        });
        self.actions_by_name.insert(name, id);
        self.fencing_actions.entry(node).or_default().push(id);
        id
    }

    /// Orders the actions of a resource and its children relative to the fencing of `target`.
    fn order_around_fencing(&mut self, rsc: RscId, fence: ActionId, target: NodeId) {
        let children = self.children(rsc);
        if !children.is_empty() {
            for c in children {
                self.order_around_fencing(c, fence, target);
            }
            return;
        }
        if !self.rscs[rsc].managed {
            return;
        }
        self.order_starts_vs_fence(rsc, fence, target);
        self.order_stops_vs_fence(rsc, fence, target);
    }

    /// Makes the actions that require fencing wait for it. So does a start that only requires
    /// quorum, if the resource was never probed on `target` and might be running there.
    fn order_starts_vs_fence(&mut self, rsc: RscId, fence: ActionId, target: NodeId) {
        let r = &self.rscs[rsc];
        let unknown = r.allowed.get(target).is_some() && !r.probed_nodes.contains(target);
        for a in r.actions.clone() {
            match self.actions[a].needs {
                Needs::Fencing | Needs::Unfencing => {
                    self.order_actions(fence, a, OrderFlags::OPTIONAL);
                }
                Needs::Quorum if unknown && self.actions[a].is("start") => {
                    self.order_actions(
                        fence,
                        a,
                        OrderFlags::OPTIONAL | OrderFlags::NEEDS_RUNNABLE_FIRST,
                    );
                }
                _ => {}
            }
        }
    }

    /// Turns the stops and demotions on `target` into pseudo actions, because fencing the node
    /// implies them.
    fn order_stops_vs_fence(&mut self, rsc: RscId, fence: ActionId, target: NodeId) {
        let implicit = self.rscs[rsc].needs_fencing || self.is_guest(target);
        let bundled = self.is_bundled(rsc);
        let on_target = |c: &Self, task: &str| -> Vec<ActionId> {
            c.actions_of(rsc, task, 0)
                .into_iter()
                .filter(|a| c.actions[*a].node == Some(target))
                .collect()
        };
        let stops = on_target(self, "stop");
        let top = self.outermost_group_or_clone(rsc);
        let parent_stop = if implicit && !stops.is_empty() {
            self.first_action(top, "stop", None)
        } else {
            None
        };
        for stop in stops {
            self.actions[stop].pseudo = true;
            self.actions[stop].runnable = true;
            if implicit {
                if !bundled {
                    self.order_actions(fence, stop, OrderFlags::EVEN_IF_CONTAINED);
                }
                if let Some(p) = parent_stop {
                    self.order_actions(fence, p, OrderFlags::EVEN_IF_CONTAINED);
                }
            }
        }
        for demote in on_target(self, "demote") {
            let n = &self.nodes[target];
            if n.online && !n.unclean && !self.rscs[rsc].failed {
                continue;
            }
            self.actions[demote].pseudo = true;
            self.actions[demote].runnable = true;
            if !bundled && implicit {
                self.order_actions(
                    fence,
                    demote,
                    OrderFlags::EVEN_IF_CONTAINED | OrderFlags::OPTIONAL,
                );
            }
        }
    }

    /// Fences a guest node by stopping its container.
    fn fence_guest_node(&mut self, node: NodeId) {
        let container = self.nodes[node]
            .connection
            .and_then(|r| self.rscs[r].container);
        let stop = container.and_then(|c| self.first_action(c, "stop", None));
        let start = container.and_then(|c| self.first_action(c, "start", None));
        // The action's name depends on what happens to the container.
        let how = if start.is_some() { "reboot" } else { "off" };
        let fence = self.fence_op_as(node, how, true);
        let a = &mut self.actions[fence];
        a.pseudo = true;
        a.runnable = true;
        a.optional = false;
        self.set_reason(fence, "guest is unclean");
        let flags = OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::REQUIRES_THEN;
        if let Some(stop) = stop {
            // The guest's host may have to be fenced first.
            let host = self.actions[stop].node;
            match host.filter(|_| self.actions[stop].pseudo) {
                Some(host) => {
                    let parent = self.fencing_action(host, false);
                    self.order_actions(parent, fence, flags)
                }
                None => self.order_actions(stop, fence, flags),
            };
        } else if let Some(stop) = self.nodes[node]
            .connection
            .and_then(|r| self.first_action(r, "stop", None))
        {
            self.order_actions(stop, fence, OrderFlags::OPTIONAL);
        }
        for rsc in self.top.clone() {
            self.order_around_fencing(rsc, fence, node);
        }
    }

    /// Returns the action that unfences a node, allowing it to use its shared devices.
    pub(crate) fn unfence_op(&mut self, node: NodeId) -> ActionId {
        let name = format!("stonith-{}-on", self.nodes[node].uname);
        if let Some(&id) = self.actions_by_name.get(&name) {
            return id;
        }
        let id = self.actions.push(Action {
            task: "stonith".into(),
            node: Some(node),
            name: Some(name.clone()),
            optional: true,
            runnable: true,
            on_dc: true,
            fence_how: Some("on".into()),
            ..Action::default()
        });
        self.actions_by_name.insert(name, id);
        id
    }

    /// Returns true if a node has been unfenced since it came up.
    fn is_unfenced(&self, node: NodeId) -> bool {
        self.nodes[node]
            .attr("#node-unfenced")
            .is_some_and(|v| v != "0")
    }

    /// Orders the unfencing of each allowed node after the resource's stop and before its start on
    /// that node.
    pub(super) fn unfencing_constraints(&mut self, rsc: RscId) {
        for node in self.rscs[rsc].allowed.nodes() {
            let unfence = self.unfence_op(node);
            let flags = OrderFlags::OPTIONAL | OrderFlags::SAME_NODE;
            self.record_order(
                Endpoint::task(rsc, "stop".into()),
                Endpoint::Action(unfence),
                flags,
            );
            let flags = OrderFlags::REQUIRES_THEN_ON_NODE | OrderFlags::SAME_NODE;
            self.record_order(
                Endpoint::Action(unfence),
                Endpoint::task(rsc, "start".into()),
                flags,
            );
        }
    }

    /// Orders actions that depend on unfencing after it.
    pub(super) fn order_vs_unfence(
        &mut self,
        rsc: RscId,
        node: NodeId,
        action: ActionId,
        flags: OrderFlags,
    ) {
        let r = &self.rscs[rsc];
        let needed = r.needs_unfencing || r.fence_device && self.have_unfencing;
        if !needed {
            return;
        }
        let unfence = self.unfence_op(node);
        self.order_actions(unfence, action, flags);
        let n = &self.nodes[node];
        if self.have_unfencing && !self.is_unfenced(node) && n.online && !n.unclean && !n.shutdown {
            self.actions[unfence].optional = false;
        }
    }
}

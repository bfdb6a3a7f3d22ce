//! Orders the actions on remote and guest nodes relative to the connections to these nodes.
//!
//! Such a node isn't a cluster member. It is reached through a connection resource, so that
//! resource must be running while anything is executed on the node.

use alloc::vec::Vec;

use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Endpoint, OrderFlags, Role, WorkingSet};

/// State of the connection to a remote node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Connection {
    /// The connection is running on a healthy host.
    Alive,
    /// The connection's host is lost, or the connection is migrating. It must first be established
    /// elsewhere.
    Relocating,
    /// It isn't known yet whether the connection can be established.
    Unknown,
    /// The connection is stopped, or will be stopped cleanly.
    Stopped,
    /// The connection has failed, and can't be recovered.
    Failed,
}

/// A class of actions that are ordered in the same way relative to the connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OrderingClass {
    /// A start or a promotion.
    Up,
    /// A stop, or either half of a live migration.
    Stop,
    /// A demotion.
    Demote,
    /// A monitor, or any other action.
    Other,
}

impl OrderingClass {
    fn from_task(task: &str) -> Self {
        match task {
            "start" | "promote" => Self::Up,
            "stop" | "migrate_to" | "migrate_from" => Self::Stop,
            "demote" => Self::Demote,
            _ => Self::Other,
        }
    }
}

impl WorkingSet<'_> {
    /// Orders all actions on remote and guest nodes relative to their connections. May mark nodes
    /// for fencing.
    pub(crate) fn order_remote_actions(&mut self) {
        if !self.have_remote_nodes {
            return;
        }
        for id in self.actions.ids().rev().collect::<Vec<_>>() {
            let a = &self.actions[id];
            let Some(rsc) = a.rsc else {
                continue;
            };
            if self.is_connection(rsc) && a.is("clear_failcount") {
                let start = Endpoint::task(rsc, "start".into());
                self.record_order(Endpoint::Action(id), start, OrderFlags::OPTIONAL);
                continue;
            }
            let Some(node) = a.node.filter(|n| self.nodes[*n].is_remote() && !a.pseudo) else {
                continue;
            };
            let Some(connection) = self.nodes[node].connection else {
                continue;
            };
            self.order_stop_after_connection(rsc, id, connection);
            match self.rscs[connection].container {
                Some(container) => self.order_in_guest(id, node, connection, container),
                None => self.order_on_remote(id, node, connection),
            }
        }
    }

    /// Delays stopping a resource that moves to a remote node until the connection is up.
    fn order_stop_after_connection(&mut self, rsc: RscId, action: ActionId, connection: RscId) {
        if !self.actions[action].is("start") {
            return;
        }
        let node = self.actions[action].node;
        for stop in self.rscs[rsc].actions.clone() {
            let a = &self.actions[stop];
            if a.is("stop") && a.node.is_some() && a.node != node {
                let start = Endpoint::task(connection, "start".into());
                self.record_order(start, Endpoint::Action(stop), OrderFlags::OPTIONAL);
            }
        }
    }

    /// Makes `action` wait for the start of `rsc`.
    fn start_first(&mut self, rsc: RscId, action: ActionId, more: OrderFlags) {
        let flags = OrderFlags::EVEN_IF_CONTAINED | OrderFlags::NEEDS_RUNNABLE_FIRST | more;
        self.record_order(
            Endpoint::task(rsc, "start".into()),
            Endpoint::Action(action),
            flags,
        );
    }

    /// Makes the stop of `rsc` wait for `action`.
    fn stop_after(&mut self, action: ActionId, rsc: RscId, more: OrderFlags) {
        let stop = Endpoint::task(rsc, "stop".into());
        self.record_order(
            Endpoint::Action(action),
            stop,
            OrderFlags::EVEN_IF_CONTAINED | more,
        );
    }

    fn order_in_guest(&mut self, id: ActionId, node: NodeId, connection: RscId, container: RscId) {
        let failed = self.rscs[container].failed;
        if failed {
            self.fence_node(node, "container failed");
        }
        match OrderingClass::from_task(&self.actions[id].task) {
            OrderingClass::Up => {
                self.start_first(container, id, OrderFlags::REQUIRES_THEN);
                self.start_first(connection, id, OrderFlags::NONE);
            }
            OrderingClass::Demote | OrderingClass::Stop
                if self.actions[id].task.starts_with("migrate") =>
            {
                self.start_first(connection, id, OrderFlags::NONE);
            }
            // If the container failed, the resources inside have stopped too.
            OrderingClass::Demote | OrderingClass::Stop if failed => {}
            OrderingClass::Demote | OrderingClass::Stop => {
                self.stop_after(id, connection, OrderFlags::NONE);
            }
            OrderingClass::Other if self.actions[id].interval_ms > 0 => {
                self.start_first(connection, id, OrderFlags::REQUIRES_THEN);
            }
            OrderingClass::Other => self.start_first(connection, id, OrderFlags::NONE),
        }
    }

    fn order_on_remote(&mut self, id: ActionId, node: NodeId, connection: RscId) {
        let state = self.connection_state(node, connection);
        match OrderingClass::from_task(&self.actions[id].task) {
            OrderingClass::Up if state == Connection::Failed => {
                self.start_first(connection, id, OrderFlags::REQUIRES_THEN);
            }
            OrderingClass::Up => self.start_first(connection, id, OrderFlags::NONE),
            OrderingClass::Stop if state == Connection::Failed => {
                self.fence_node(node, "resources are active but connection is unrecoverable");
            }
            OrderingClass::Stop => {
                let goes = self.rscs[connection].next_role == Role::Stopped;
                if state == Connection::Alive || goes {
                    self.stop_after(id, connection, OrderFlags::REQUIRES_FIRST);
                } else {
                    self.start_first(connection, id, OrderFlags::NONE);
                }
            }
            OrderingClass::Demote => {
                if matches!(state, Connection::Relocating | Connection::Unknown) {
                    self.start_first(connection, id, OrderFlags::NONE);
                }
            }
            OrderingClass::Other if self.actions[id].interval_ms > 0 => {
                self.start_first(connection, id, OrderFlags::REQUIRES_THEN);
            }
            OrderingClass::Other => self.order_check(id, node, connection, state),
        }
    }

    /// Orders a probe or another one-time action.
    fn order_check(&mut self, id: ActionId, node: NodeId, connection: RscId, state: Connection) {
        if self.actions[id].is("monitor") && state == Connection::Failed {
            let reason = "resources are in unknown state and connection is unrecoverable";
            self.fence_node(node, reason);
        }
        if state == Connection::Stopped && self.current_node(connection).is_some() {
            self.stop_after(id, connection, OrderFlags::NEEDS_RUNNABLE_FIRST);
        } else {
            self.start_first(connection, id, OrderFlags::NONE);
        }
    }

    fn connection_state(&self, node: NodeId, connection: RscId) -> Connection {
        let r = &self.rscs[connection];
        let host = self.current_node(connection).map(|n| &self.nodes[n]);
        if r.next_role == Role::Stopped || r.assigned.is_none() {
            let n = &self.nodes[node];
            let lost = host.is_some_and(|h| h.unclean);
            let again = r.next_role == Role::Stopped
                && self.reconnect_interval(connection) != 0
                && n.remote_was_fenced
                && n.attr("shutdown").is_none_or(|v| v == "0");
            return match (lost, r.failed) {
                (false, false) => Connection::Stopped,
                (false, true) if again => Connection::Unknown,
                _ => Connection::Failed,
            };
        }
        match host {
            None => Connection::Unknown,
            Some(h) => {
                let migrates = r.running_on.len() > 1 && r.migrating.is_some();
                if h.unclean || !h.online || migrates {
                    Connection::Relocating
                } else {
                    Connection::Alive
                }
            }
        }
    }
}

//! Creates the actions and implicit constraints of groups. By default, each member runs on the same
//! node as the previous member, starts after it, and stops before it.

use crate::arena::RscId;
use crate::cib::INFINITY;
use crate::state::{Colocation, OrderFlags, Role, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn create_group_actions(&mut self, rsc: RscId) {
        for member in self.children(rsc) {
            self.create_actions(member);
        }
        for task in ["start", "running", "stop", "stopped"] {
            self.collective_action(rsc, task, true, true);
        }
        if self.group_promotable(rsc) {
            for task in ["demote", "demoted", "promote", "promoted"] {
                self.collective_action(rsc, task, true, true);
            }
        }
    }

    fn group_promotable(&self, rsc: RscId) -> bool {
        self.clone_of(rsc).is_some_and(|c| self.rscs[c].promotable)
    }

    pub(super) fn group_constraints(&mut self, rsc: RscId) {
        self.order_known((rsc, "stopped"), (rsc, "start"), OrderFlags::OPTIONAL);
        self.order_known(
            (rsc, "start"),
            (rsc, "running"),
            OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
        self.order_known(
            (rsc, "stop"),
            (rsc, "stopped"),
            OrderFlags::NEEDS_RUNNABLE_FIRST,
        );
        let mut previous = None;
        let mut last_active = None;
        for member in self.children(rsc) {
            self.internal_constraints(member);
            self.member_constraints(rsc, member, previous);
            if !self.rscs[member].running_on.is_empty() {
                // The previous member isn't running, so the chain of stops has a gap. Order this
                // stop before that of the last active member.
                if let (Some(p), Some(l)) = (previous, last_active)
                    && self.rscs[rsc].group_ordered
                    && self.rscs[p].running_on.is_empty()
                {
                    self.order_known((member, "stop"), (l, "stop"), OrderFlags::OPTIONAL);
                }
                last_active = Some(member);
            }
            previous = Some(member);
        }
    }

    /// Adds the orderings and the colocation between a member, its group, and the `previous`
    /// member.
    fn member_constraints(&mut self, group: RscId, member: RscId, previous: Option<RscId>) {
        let ordered = self.rscs[group].group_ordered;
        let promotable = self.group_promotable(group);
        let mut down = OrderFlags::NONE;
        let mut downed = OrderFlags::KEEPS_THEN_IN_GRAPH;
        let up = OrderFlags::REQUIRES_THEN | OrderFlags::NEEDS_RUNNABLE_FIRST;
        match previous {
            None if ordered => {
                down = OrderFlags::OPTIONAL;
                downed = OrderFlags::REQUIRES_THEN;
            }
            Some(p) if self.rscs[group].group_colocated => {
                self.colocate_member(member, p);
            }
            _ => {}
        }
        if promotable {
            self.promoted_member_constraints(group, member, down, downed);
        }
        self.order_known(
            (group, "start"),
            (member, "start"),
            OrderFlags::KEEPS_FIRST_IN_GRAPH,
        );
        self.order_known(
            (group, "stop"),
            (member, "stop"),
            down | OrderFlags::KEEPS_FIRST_IN_GRAPH,
        );
        self.order_known((member, "stop"), (group, "stopped"), downed);
        self.order_known(
            (member, "start"),
            (group, "running"),
            up | OrderFlags::KEEPS_THEN_IN_GRAPH,
        );
        if !ordered {
            self.order_known(
                (group, "start"),
                (member, "start"),
                up | OrderFlags::KEEPS_FIRST_IN_GRAPH,
            );
            if promotable {
                self.order_known(
                    (group, "promote"),
                    (member, "promote"),
                    up | OrderFlags::KEEPS_FIRST_IN_GRAPH,
                );
            }
        } else if let Some(p) = previous {
            self.order_known((p, "start"), (member, "start"), up);
            let is_new = |r: RscId| self.rscs[r].running_on.is_empty();
            if self.rules.later_members_restart() && is_new(p) && !is_new(member) {
                let flags = OrderFlags::REQUIRES_FIRST | OrderFlags::NEEDS_RUNNABLE_FIRST;
                self.order_known((member, "stop"), (p, "start"), flags);
            }
            self.order_known(
                (member, "stop"),
                (p, "stop"),
                OrderFlags::OPTIONAL | OrderFlags::RESTART,
            );
            if promotable {
                self.order_known((p, "promote"), (member, "promote"), up);
                self.order_known((member, "demote"), (p, "demote"), OrderFlags::OPTIONAL);
            }
        }
    }

    fn colocate_member(&mut self, member: RscId, previous: RscId) {
        let influence = self.rscs[member].critical;
        self.register_colocation(Colocation {
            id: None,
            attribute: None,
            score: INFINITY,
            dependent: member,
            primary: previous,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            influence,
        });
    }

    fn promoted_member_constraints(
        &mut self,
        group: RscId,
        member: RscId,
        down: OrderFlags,
        downed: OrderFlags,
    ) {
        self.order_known(
            (group, "demote"),
            (member, "demote"),
            down | OrderFlags::KEEPS_FIRST_IN_GRAPH,
        );
        self.order_known((member, "demote"), (group, "demoted"), downed);
        self.order_known(
            (member, "promote"),
            (group, "promoted"),
            OrderFlags::REQUIRES_THEN
                | OrderFlags::NEEDS_RUNNABLE_FIRST
                | OrderFlags::KEEPS_THEN_IN_GRAPH,
        );
        self.order_known(
            (group, "promote"),
            (member, "promote"),
            OrderFlags::KEEPS_FIRST_IN_GRAPH,
        );
    }
}

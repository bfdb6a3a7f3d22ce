//! Applies ticket constraints. A resource that needs a ticket is banned from all nodes while the
//! ticket isn't granted, and `loss-policy` says what happens if it is already running.

use alloc::vec::Vec;

use crate::arena::RscId;
use crate::cib::{self, Text};
use crate::reason::Cause;
use crate::state::{LossPolicy, Role, TicketConstraint, TicketState, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn expand_ticket(&mut self, t: &cib::Ticket) {
        let Some(ticket) = t.attrs.text("ticket").cloned() else {
            return;
        };
        let policy = t.attrs.get("loss-policy");
        let mut wanted = Vec::new();
        if t.sets.is_empty() {
            let role = t.attrs.get("rsc-role");
            let name = t.attrs.get("rsc").unwrap_or("");
            let names = self
                .tagged(name)
                .unwrap_or_else(|| alloc::vec![Text::from(name)]);
            wanted.extend(
                names
                    .iter()
                    .filter_map(|n| self.constraint_rsc(n))
                    .map(|r| (r, role)),
            );
        }
        for set in &t.sets {
            let role = set.attrs.get("role");
            wanted.extend(self.set_members(set).into_iter().map(|r| (r, role)));
        }
        for (rsc, role) in wanted {
            let role = match role.and_then(Role::parse) {
                None | Some(Role::Started) => Role::Unknown,
                Some(r) => r,
            };
            self.need_ticket(rsc, ticket.clone(), role, policy);
        }
    }

    fn need_ticket(&mut self, rsc: RscId, ticket: Text, role: Role, policy: Option<&str>) {
        let policy = match policy.map(str::to_ascii_lowercase).as_deref() {
            Some("fence") if self.config.stonith => LossPolicy::Fence,
            Some("freeze") => LossPolicy::Freeze,
            Some("demote") => LossPolicy::Demote,
            None if role == Role::Promoted => LossPolicy::Demote,
            _ => LossPolicy::Stop,
        };
        let constraint = TicketConstraint {
            ticket,
            role,
            policy,
        };
        let state = self.ticket_state(&constraint);
        let index = self.ticket_constraints.len();
        self.rscs[rsc].tickets.push(index);
        if !state.granted || state.standby {
            self.with_cause(
                rsc,
                |_| Cause::Ticket(constraint.ticket.clone()),
                |c| c.apply_ticket(rsc, &constraint, state),
            );
        }
        self.ticket_constraints.push(constraint);
    }

    pub(crate) fn ticket_state(&self, t: &TicketConstraint) -> TicketState {
        self.tickets.get(&t.ticket).copied().unwrap_or_default()
    }

    fn apply_ticket(&mut self, rsc: RscId, t: &TicketConstraint, state: TicketState) {
        let children = self.children(rsc);
        if !children.is_empty() {
            for child in children {
                self.apply_ticket(child, t, state);
            }
            return;
        }
        let active = !self.rscs[rsc].running_on.is_empty();
        let fits = t.role == Role::Unknown || t.role == self.rscs[rsc].role;
        if !state.granted && active {
            self.ticket_lost(rsc, t, fits);
        } else if t.role != Role::Promoted || t.policy == LossPolicy::Stop {
            self.ban_everywhere(rsc);
        }
    }

    /// Applies the loss policy to a running resource. `fits` is true if the resource has the role
    /// that the constraint is about.
    fn ticket_lost(&mut self, rsc: RscId, t: &TicketConstraint, fits: bool) {
        match t.policy {
            LossPolicy::Stop => self.ban_everywhere(rsc),
            LossPolicy::Demote => {
                if t.role != Role::Promoted {
                    self.ban_everywhere(rsc);
                }
            }
            LossPolicy::Fence if fits => {
                self.ban_everywhere(rsc);
                for node in self.rscs[rsc].running_on.clone() {
                    self.fence_node(node, "deadman ticket was lost");
                }
            }
            LossPolicy::Freeze if fits => {
                self.rscs[rsc].managed = false;
                self.rscs[rsc].blocked = true;
            }
            LossPolicy::Fence | LossPolicy::Freeze => {}
        }
    }
}

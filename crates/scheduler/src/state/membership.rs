//! Determines from a node's status entry whether it is online, pending, or must be fenced. The
//! conditions and the texts of the reasons are Pacemaker's.

use super::NodeKind;
use super::cluster::WorkingSet;
use crate::arena::NodeId;
use crate::cib::NodeState;
use crate::cib::value::{is_true, parse_bool};

/// The times at which a node joined, in seconds since the epoch; 0 if it is absent.
struct MembershipTimes {
    /// When the node joined the membership; `None` if it has never been seen.
    member: Option<i64>,
    /// When the node's controller process joined.
    process: i64,
}

impl WorkingSet<'_> {
    pub(super) fn online(&mut self, node: NodeId, state: &NodeState) {
        let shutdown = self.nodes[node]
            .attr("shutdown")
            .is_some_and(|v| v != "0" && !v.is_empty());
        let expected = state.attrs.get("expected");
        let n = &mut self.nodes[node];
        n.shutdown = shutdown;
        n.expected_online = expected.is_some_and(|e| e.eq_ignore_ascii_case("member")) && !shutdown;
        if n.kind == NodeKind::Ping {
            return;
        }
        let times = self.membership_times(state);
        if self.config.stonith {
            self.online_with_fencing(node, state, &times);
        } else {
            self.online_without_fencing(node, state, &times);
        }
    }

    fn membership_times(&self, state: &NodeState) -> MembershipTimes {
        let (member, process) = (state.attrs.get("in_ccm"), state.attrs.get("crmd"));
        if !self.rules.membership_has_timestamps() {
            return MembershipTimes {
                member: member.map(|v| i64::from(is_true(Some(v)))),
                process: i64::from(process == Some("online")),
            };
        }
        let time = |v: &str| v.parse::<i64>().ok().filter(|since| *since >= 0);
        MembershipTimes {
            // A member without a time counts as having joined just now.
            member: member.and_then(|v| match parse_bool(v) {
                Some(here) => Some(if here { self.now.max(1) } else { 0 }),
                None => time(v),
            }),
            process: match process {
                Some("online") => 1,
                other => other.and_then(time).unwrap_or(0),
            },
        }
    }

    fn online_without_fencing(&mut self, node: NodeId, state: &NodeState, times: &MembershipTimes) {
        let member = times.member.unwrap_or(0) > 0;
        let joined = state.attrs.get("join") == Some("member");
        let n = &mut self.nodes[node];
        if member && times.process > 0 && joined {
            n.online = true;
        } else if member && n.expected_online {
            n.unclean = true;
        }
    }

    /// Determines a node's state when fencing is enabled. The first matching rule decides.
    fn online_with_fencing(&mut self, node: NodeId, state: &NodeState, times: &MembershipTimes) {
        let here = times.member.unwrap_or(0) > 0;
        let process = times.process > 0;
        let join = state.attrs.get("join").unwrap_or("down");
        let terminate = self.is_termination_requested(node);
        let expected = state.attrs.get("expected");
        let expected_down = expected.is_none_or(|e| !e.eq_ignore_ascii_case("member"));
        let mut online = here;
        let mut fence: Option<&str> = None;
        let mut pending = false;
        if self.nodes[node].shutdown {
            online = process;
        } else if times.member.is_none() {
            fence = Some("peer has not been seen by the cluster");
        } else if join == "banned" {
            fence = Some("peer failed Pacemaker membership criteria");
        } else if terminate && join == "down" && !here && !process {
            online = false;
        } else if terminate && self.rules.terminate_takes_precedence() {
            fence = Some("fencing was requested");
        } else if !terminate && expected_down {
            if self.pending_timed_out(times) {
                fence = Some("peer pending timed out on joining the process group");
            } else if here || process {
                pending = true;
            }
        } else if !here {
            fence = Some("peer is no longer part of the cluster");
        } else if !process {
            fence = Some("peer process is no longer available");
        } else if terminate {
            fence = Some("termination was requested");
        } else if join == "pending" || join == "down" {
            pending = true;
        } else if join != "member" {
            fence = Some("peer was in an unknown state");
        }
        let n = &mut self.nodes[node];
        n.online = online;
        if pending {
            n.standby = true;
            n.pending = true;
        }
        if let Some(reason) = fence {
            self.fence_node(node, reason);
        }
    }

    /// Returns true for a member of the ring whose controller hasn't joined within
    /// `node-pending-timeout`.
    fn pending_timed_out(&self, times: &MembershipTimes) -> bool {
        let timeout = self.config.node_pending_timeout;
        let since = times.member.unwrap_or(0);
        self.rules.membership_has_timestamps()
            && timeout > 0
            && since > 0
            && times.process == 0
            && self.now >= since.saturating_add(timeout)
    }

    /// Returns true if the node attribute `terminate` requests that the node be fenced.
    fn is_termination_requested(&self, node: NodeId) -> bool {
        let Some(v) = self.nodes[node].attr("terminate") else {
            return false;
        };
        parse_bool(v).unwrap_or_else(|| {
            if self.rules.terminate_takes_precedence() {
                return v.parse::<i64>().is_ok_and(|n| n > 0);
            }
            let first = v.as_bytes().first();
            first.is_some_and(|c| c.is_ascii_digit() && *c != b'0')
        })
    }
}

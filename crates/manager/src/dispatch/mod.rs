//! Passes each input to the parts of the manager, in the order in which they have to see it.
//!
//! A part either has methods of its own, whose arguments name the other state that they use, or it
//! has a *handler*: a struct of references to that state, which lives for one call. No part calls
//! back into [`Manager`]. This file creates the handlers, except the `Gatekeeper`, which `work`
//! creates because the job queue is borrowed at the same time.

mod membership;
mod messages;
mod queries;
mod work;

use crate::Manager;
use crate::fencing::Fencer;
use crate::fencing::report::FenceRecorder;
use crate::fencing::watchdog::WatchdogHandler;
use crate::lease::policy::LeasePolicyHandler;
use crate::plan::changes::ChangeHandler;
use crate::plan::gate::WaitHandler;
use crate::plan::leaving::{Departure, Leaving};
use crate::plan::resources::ResourceHandler;
use crate::plan::transition::TransitionHandler;

impl Manager {
    /// Returns the handler that sends and applies configuration changes.
    fn changes(&mut self) -> ChangeHandler<'_> {
        ChangeHandler {
            cx: &self.cx,
            has_left: self.leaving.as_ref().is_some_and(Leaving::has_left),
            shared: &mut self.shared,
            callers: &mut self.callers,
            out: &mut self.out,
        }
    }

    /// Returns the handler that makes plans, and begins and ends transitions.
    fn transitions(&mut self) -> TransitionHandler<'_> {
        TransitionHandler {
            cx: &self.cx,
            shared: &mut self.shared,
            own: &mut self.own,
            planning: &mut self.planning,
            local: &mut self.local,
            out: &mut self.out,
        }
    }

    /// Returns the handler that queues this node's actions and records their results.
    fn resources(&mut self) -> ResourceHandler<'_> {
        ResourceHandler {
            cx: &self.cx,
            shared: &self.shared,
            own: &mut self.own,
            local: &mut self.local,
            last_call_id: &mut self.last_call_id,
            retries: &mut self.retries,
            leases: &mut self.leases,
            lease_policy: &mut self.lease_policy,
            suspended: &mut self.suspended,
            watchdog: &mut self.watchdog,
            out: &mut self.out,
        }
    }

    /// Returns the handler that tries to shorten the wait of queued jobs.
    fn wait_handler(&mut self) -> WaitHandler<'_> {
        WaitHandler {
            revocation_nonces: &self.revocation_nonces,
            reported_waits: &mut self.planning.reported_waits,
            local: &mut self.local,
            lease_policy: &mut self.lease_policy,
            peer_leases: &mut self.peer_leases,
            network_checks: &mut self.network_checks,
            out: &mut self.out,
        }
    }

    /// Returns the handler that adapts and announces this node's lease policy.
    fn lease_policy_handler(&mut self) -> LeasePolicyHandler<'_> {
        LeasePolicyHandler {
            cx: &self.cx,
            shared: &self.shared,
            own: &self.own,
            local: &self.local,
            peer_leases: &self.peer_leases,
            lease_acks: &self.lease_acks,
            lease_quorum: &self.lease_quorum,
            suspended: &self.suspended,
            in_transition: self.planning.transition.is_some(),
            leases: &mut self.leases,
            lease_policy: &mut self.lease_policy,
            out: &mut self.out,
        }
    }

    /// Returns the handler that announces the watchdog's reset delay and renews its lease.
    fn watchdog_handler(&mut self) -> WatchdogHandler<'_> {
        WatchdogHandler {
            cx: &self.cx,
            shared: &self.shared,
            leases: &self.leases,
            lease_acks: &self.lease_acks,
            corosync_detection_time: self.fencing.corosync_detection_time,
            is_leaving: self.leaving.is_some(),
            own: &mut self.own,
            watchdog: &mut self.watchdog,
            out: &mut self.out,
        }
    }

    /// Returns the handler that carries out the fencings assigned to this node.
    fn fencer(&mut self) -> Fencer<'_> {
        Fencer {
            cx: &self.cx,
            shared: &self.shared,
            leases: &self.leases,
            lease_policy: &self.lease_policy,
            peer_leases: &self.peer_leases,
            lease_acks: &self.lease_acks,
            local: &mut self.local,
            fencing: &mut self.fencing,
            out: &mut self.out,
        }
    }

    /// Returns the handler that records the results of all members' fencings.
    fn fence_recorder(&mut self) -> FenceRecorder<'_> {
        FenceRecorder {
            cx: &self.cx,
            shared: &mut self.shared,
            own: &mut self.own,
            fencing: &mut self.fencing,
            out: &mut self.out,
        }
    }

    /// Returns the handler that decides whether this node can leave.
    fn departure(&self) -> Departure<'_> {
        Departure {
            cx: &self.cx,
            leaving: self.leaving.as_ref(),
            shared: &self.shared,
            own: &self.own,
            planning: &self.planning,
            local: &self.local,
            leases: &self.leases,
            watchdog: &self.watchdog,
        }
    }
}

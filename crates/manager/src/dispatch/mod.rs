//! Passes each input to the parts of the manager, in the order in which they have to see it.
//!
//! A part either has methods of its own, whose arguments name the other state that they use, or it has a handler: a struct of
//! references that lives for one call. No part calls back into [`Manager`]. This file creates the handlers, except the
//! `Gatekeeper`, which is in use while the jobs are borrowed too.

mod membership;
mod messages;
mod queries;
mod work;

use crate::Manager;
use crate::fencing::Fencer;
use crate::fencing::report::FenceRecorder;
use crate::fencing::watchdog::WatchdogHandler;
use crate::lease::terms::TermsHandler;
use crate::plan::changes::ChangeHandler;
use crate::plan::gate::WaitHandler;
use crate::plan::leaving::{Departure, Leaving};
use crate::plan::resources::ResourceHandler;
use crate::plan::transition::TransitionHandler;

impl Manager {
    /// Lends what requests for changes need.
    fn changes(&mut self) -> ChangeHandler<'_> {
        ChangeHandler {
            cx: &self.cx,
            has_left: self.leaving.as_ref().is_some_and(Leaving::has_left),
            shared: &mut self.shared,
            callers: &mut self.callers,
            out: &mut self.out,
        }
    }

    /// Lends what plans and transitions change.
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

    /// Lends what the actions on this node's resources change.
    fn resources(&mut self) -> ResourceHandler<'_> {
        ResourceHandler {
            cx: &self.cx,
            shared: &self.shared,
            own: &mut self.own,
            local: &mut self.local,
            calls: &mut self.calls,
            retries: &mut self.retries,
            leases: &mut self.leases,
            terms: &mut self.terms,
            suspended: &mut self.suspended,
            watchdog: &mut self.watchdog,
            out: &mut self.out,
        }
    }

    /// Lends what may shorten the wait of queued jobs.
    fn waits(&mut self) -> WaitHandler<'_> {
        WaitHandler {
            tickets: &self.tickets,
            reported_waits: &mut self.planning.reported_waits,
            local: &mut self.local,
            terms: &mut self.terms,
            others: &mut self.others,
            network_checks: &mut self.network_checks,
            out: &mut self.out,
        }
    }

    /// Lends what this node's lease terms depend on.
    fn terms_handler(&mut self) -> TermsHandler<'_> {
        TermsHandler {
            cx: &self.cx,
            shared: &self.shared,
            own: &self.own,
            local: &self.local,
            others: &self.others,
            vouching: &self.vouching,
            suspended: &self.suspended,
            in_transition: self.planning.transition.is_some(),
            leases: &mut self.leases,
            terms: &mut self.terms,
            out: &mut self.out,
        }
    }

    /// Lends what the watchdog's promise and lease depend on.
    fn watchdog_handler(&mut self) -> WatchdogHandler<'_> {
        WatchdogHandler {
            cx: &self.cx,
            shared: &self.shared,
            leases: &self.leases,
            vouching: &self.vouching,
            late: self.fencing.late,
            is_leaving: self.leaving.is_some(),
            own: &mut self.own,
            watchdog: &mut self.watchdog,
            out: &mut self.out,
        }
    }

    /// Lends what this node's own fencings need.
    fn fencer(&mut self) -> Fencer<'_> {
        Fencer {
            cx: &self.cx,
            shared: &self.shared,
            leases: &self.leases,
            terms: &self.terms,
            others: &self.others,
            vouching: &self.vouching,
            local: &mut self.local,
            fencing: &mut self.fencing,
            out: &mut self.out,
        }
    }

    /// Lends what the results of fencings change.
    fn fence_recorder(&mut self) -> FenceRecorder<'_> {
        FenceRecorder {
            cx: &self.cx,
            shared: &mut self.shared,
            own: &mut self.own,
            fencing: &mut self.fencing,
            out: &mut self.out,
        }
    }

    /// Lends what decides whether this node can leave.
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

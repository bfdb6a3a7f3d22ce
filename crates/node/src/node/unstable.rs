//! The methods of [`Node`] for ringwright's own event loop, daemon and simulators: several
//! processes and links, reloads, votes, and the journal.

use ringwright_totem::{Input as RingInput, Instant, Rejected};

use super::Node;
use crate::knet;
use crate::links::{LinkSettings, Links};
use crate::peer_list::{PeerChange, PeerChangeError};
use crate::stack::{Request, Stack};

#[doc(hidden)]
impl Node {
    /// Returns the ring, votequorum and the resource manager, for inspection.
    #[must_use]
    pub fn stack(&self) -> &Stack {
        &self.stack
    }

    /// Returns the links, for inspection.
    #[must_use]
    pub fn links(&self) -> Option<&Links> {
        self.links.as_ref()
    }

    /// Passes a request straight to the stack.
    ///
    /// # Errors
    /// If the request can't be carried out, such as a message when the send queue is full. The node
    /// is then unchanged. Datagrams and timeouts are never rejected.
    pub fn handle_request(
        &mut self,
        now: Instant,
        request: impl Into<Request>,
    ) -> Result<(), Rejected> {
        self.now = now;
        match request.into() {
            Request::Ring(RingInput::Leave) if self.agreement.is_some() => self.leave(),
            request => self.request(request)?,
        }
        Ok(())
    }

    /// Checks a change of the peers without making it.
    ///
    /// # Errors
    /// If [`Input::ChangePeers`](crate::Input::ChangePeers) would refuse the change.
    pub fn check_peer_change(&mut self, change: &PeerChange) -> Result<(), PeerChangeError> {
        self.goal_of(change).map(drop)
    }

    /// Passes a report of the kernel, or a message that bypasses the ring, to the links.
    pub fn handle_link_input(&mut self, now: Instant, input: knet::Input<'_>) {
        self.now = now;
        self.feed_links(input);
    }

    /// Applies new addresses, timers and keys to the links.
    pub fn reconfigure_links(&mut self, now: Instant, settings: LinkSettings) {
        self.now = now;
        if let Some(links) = &mut self.links {
            links.reconfigure(now, settings, &mut self.outputs);
        }
    }

    /// Tells the links that the caller has replaced all its sockets.
    pub fn resume_links(&mut self, now: Instant) {
        if let Some(links) = &mut self.links {
            links.resume(now);
        }
    }

    /// Discards the messages of the datagrams that were passed since the outputs were last polled.
    /// So a caller can carry out [`Output::Drain`](crate::Output::Drain) without losing the pings
    /// that keep the links up.
    pub fn discard_messages(&mut self) {
        if let Some(links) = &mut self.links {
            links.discard_messages();
        }
    }

    /// Returns the requests that the stack has accepted since the last call, with their times.
    pub fn take_recorded(&mut self) -> impl Iterator<Item = (Instant, Request)> {
        self.recorded
            .iter_mut()
            .flat_map(|recorded| recorded.drain(..))
    }

    /// Returns true if a resource is declared here, or was withdrawn and may still run.
    #[cfg(feature = "resources")]
    #[must_use]
    pub fn may_run(&self, resource: &str) -> bool {
        let supervisor = self.supervisor.as_ref();
        supervisor.is_some_and(|supervisor| supervisor.may_run(resource))
    }

    /// Ends the lease of one resource, or of all resources.
    #[cfg(feature = "resources")]
    pub fn end_leases(&mut self, resource: Option<&str>) {
        if let Some(supervisor) = &mut self.supervisor {
            let now = self.now.since(Instant::ZERO);
            supervisor.end_leases(now, |name| resource.is_none_or(|wanted| wanted == name));
            self.outputs
                .extend(core::iter::from_fn(|| supervisor.poll_output()));
        }
    }
}

//! [`Node`]: the one state machine that programs, the daemon and the simulators drive.
//!
//! ```text
//! Input::Datagram ─► Links ─ messages, hints ─► Stack ─ effects ─► Node::on_effect ─► Output
//!                      ▲                        ▲                    │ │ │
//!                      │                        └─ Supervisor ◄──────┘ │ └─► Storage
//!                      └──────────────── frames ───────────────────────┘
//! ```
//!
//! [`Node::handle_input`] decrypts a datagram. [`Node::poll_output`] then moves one message or
//! effect at a time through the layers. So the caller carries out what one message has caused
//! before the ring gets the next, and can send the first datagrams of a burst while the rest isn't
//! encrypted yet.

mod departures;
mod effects;
mod listing;
mod start;
#[cfg(feature = "resources")]
mod supervising;
mod unstable;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_totem::{GroupName, Input as RingInput, Instant, LinkHint, Rejected};

use crate::event::Members;
use crate::io::{Input, InputError, Output};
use crate::knet;
use crate::links::Links;
use crate::peers::Agreement;
use crate::stack::{Request, Stack};
use crate::stored::Storage;
pub use effects::notable_diagnostic;
pub use start::Setup;

/// The process id of a node's member of the process group.
const PID: u32 = 1;
/// The highest time that a node accepts, 500 years, so that no timer's end overflows.
const TIME_MAX: Instant = Instant::from_nanos(500 * 365 * 24 * 3600 * 1_000_000_000);

/// A cluster node without a clock, socket or thread. The [crate's documentation](crate) has a
/// complete program.
///
/// All times are [`Instant`]s of one monotonic clock. Leases assume that this clock is at most 1 %
/// too fast or too slow, and that it never stops. `std::time::Instant` may stop while a machine is
/// suspended.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Node {
    /// The encrypted links; `None` with corosync's transports udp and udpu, whose frames the caller
    /// sends as they are.
    links: Option<Links>,
    /// The ring, votequorum and the resource manager.
    stack: Stack,
    /// Turns the resource manager's actions into tasks; `None` unless a program declares resources.
    #[cfg(feature = "resources")]
    supervisor: Option<crate::resources::Supervisor>,
    /// Agrees on the list of nodes; `None` if the list is fixed, or the caller changes it.
    agreement: Option<Box<Agreement>>,
    /// Combines the writes of the stack; `None` if the caller keeps corosync's files instead.
    storage: Option<Storage>,
    /// The process group that the node has joined.
    group: Option<GroupName>,
    /// True if the caller carries out [`Output::Ping`].
    has_pings: bool,
    /// True if the caller takes [`Output::Unstable`].
    shows_effects: bool,
    /// The requests that the stack has got since the caller last took them, if there is a journal.
    recorded: Option<Vec<(Instant, Request)>>,
    /// The members of the last ring, and why they may be missing from the next.
    departures: departures::Departures,
    /// The members, as last reported.
    members: Members,
    /// The time of the last input.
    now: Instant,
    /// True if an [`Input::Timeout`] waits behind the messages that arrived before it.
    has_timeout: bool,
    /// True once [`Output::Left`] is queued.
    has_left: bool,
    /// The outputs that the caller hasn't polled yet.
    outputs: VecDeque<Output>,
}

impl Node {
    /// Handles an input at the time `now`. Read the clock after the input has occurred, and poll
    /// all outputs before the next wait.
    ///
    /// # Errors
    /// Only the program's own mistakes and a full queue are errors; nothing that a peer sends is.
    pub fn handle_input(&mut self, now: Instant, input: Input<'_>) -> Result<(), InputError> {
        if now < self.now {
            return Err(InputError::TimeWentBack);
        } else if now > TIME_MAX {
            return Err(InputError::TimeTooLarge);
        }
        self.now = now;
        match input {
            Input::Multicast(payload) => self.multicast(payload)?,
            Input::Datagram { .. }
            | Input::Timeout
            | Input::Pong(_)
            | Input::Stored
            | Input::Done { .. }
            | Input::Shutdown
                if self.has_left => {}
            _ if self.has_left => return Err(InputError::Leaving),
            Input::Datagram { link, from, bytes } => {
                if let Some(links) = &mut self.links
                    && let Some((node, term)) =
                        links.receive(now, link, from, bytes, &mut self.outputs)
                    && let Some(agreement) = &mut self.agreement
                    && agreement.on_ping(now, node, term)
                {
                    links.admit_unlisted(now, (node, link), from, &mut self.outputs);
                }
            }
            Input::Timeout => {
                if is_due(self.links.as_ref().and_then(Links::poll_timeout), now) {
                    self.feed_links(knet::Input::Timeout);
                }
                // The ring's timers wait behind the messages that have already arrived. Otherwise a
                // token timeout could expire although the token is in the queue.
                self.has_timeout = true;
            }
            Input::Pong(node) => self.feed(RingInput::LinkHint(LinkHint::HostUp(node))),
            Input::Stored => self.on_stored()?,
            Input::Shutdown => self.leave(),
            Input::ChangePeers(change) => self.change_peers(&change)?,
            Input::ConfirmOff(node) => self.confirm_off(node)?,
            #[cfg(feature = "resources")]
            input if self.supervisor.is_some() => self.feed_supervisor(input)?,
            Input::Done { .. } => return Err(InputError::NotAwaited),
            _ => return Err(InputError::NoResources),
        }
        Ok(())
    }

    fn on_stored(&mut self) -> Result<(), InputError> {
        if let Some(storage) = &mut self.storage {
            let write = storage.end_write().ok_or(InputError::NotAwaited)?;
            if let Some(answer) = write.for_ring {
                self.feed(answer);
            }
            if !write.has_peers {
                return Ok(());
            }
        }
        let agreement = self.agreement.as_mut();
        if !agreement.is_some_and(|agreement| agreement.on_stored(self.now)) {
            return Err(InputError::NotAwaited);
        }
        Ok(())
    }

    /// Returns the next output to carry out, oldest first. The program may pass inputs, such as
    /// answers, between two outputs.
    pub fn poll_output(&mut self) -> Option<Output> {
        loop {
            if let Some(output) = self.outputs.pop_front() {
                match output {
                    Output::Unstable(effect) if !self.shows_effects => self.log(&effect),
                    output => return Some(output),
                }
            } else if self.has_left {
                return None;
            } else if !self.is_ring_blocked()
                && let Some(effect) = self.stack.poll_effect()
            {
                self.on_effect(effect);
            } else if !self.advance() {
                return None;
            }
        }
    }

    /// Gives the stack its next input, or begins a write. Returns false if there is nothing to do.
    fn advance(&mut self) -> bool {
        let me = self.stack.config().me().0;
        if let Some(input) = self.links.as_mut().and_then(Links::next_arrival) {
            // The peers repeat what a blocked ring misses.
            if !self.is_ring_blocked() {
                self.feed(input);
            }
        } else if core::mem::take(&mut self.has_timeout) {
            if is_due(self.ring_timeout(), self.now) {
                self.feed(RingInput::Timeout);
            }
        } else if let Some((from, content)) =
            (self.links.as_mut()).and_then(|links| links.peer_lists.pop_front())
        {
            if let Some(agreement) = &mut self.agreement {
                agreement.on_datagram(self.now, from, &content);
            }
        } else if !self.is_ring_blocked() && self.agree() {
        } else if let Some(bytes) = self
            .storage
            .as_mut()
            .and_then(|storage| storage.begin_write(me))
        {
            self.outputs.push_back(Output::Store(bytes));
        } else {
            #[cfg(feature = "resources")]
            if self.supervise() {
                return true;
            }
            return self.announce_key_change();
        }
        true
    }

    /// Returns the time at which the node needs [`Input::Timeout`], even if datagrams keep
    /// arriving. Poll all outputs first. The time may have passed already, and each input may
    /// change it. Returns `None` if the node has no timer, as after [`Output::Left`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let times = [
            self.ring_timeout(),
            self.links.as_ref().and_then(Links::poll_timeout),
            (self.agreement.as_ref())
                .and_then(|agreement| agreement.poll_timeout())
                .filter(|_| !self.is_ring_blocked()),
            #[cfg(feature = "resources")]
            self.supervisor
                .as_ref()
                .and_then(|supervisor| Some(Instant::ZERO + supervisor.poll_timeout()?)),
        ];
        times.into_iter().flatten().min().filter(|_| !self.has_left)
    }

    /// Returns the members and the quorum, as in the last
    /// [`Event::Members`](crate::Event::Members). After [`Output::Left`], there are no members and
    /// no quorum.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    fn ring_timeout(&self) -> Option<Instant> {
        self.stack
            .poll_timeout()
            .filter(|_| !self.is_ring_blocked())
    }

    fn is_ring_blocked(&self) -> bool {
        self.storage.as_ref().is_some_and(Storage::blocks_ring)
    }

    fn multicast(&mut self, payload: &[u8]) -> Result<(), InputError> {
        let group = self.group.clone().ok_or(InputError::NoGroup)?;
        // A node that is alone would deliver the message at once, and such deliveries would pile up
        // behind the write.
        if self.is_ring_blocked() {
            return Err(InputError::Busy);
        }
        let (pid, payload) = (PID, Bytes::copy_from_slice(payload));
        self.request(
            RingInput::Multicast {
                pid,
                group,
                payload,
            }
            .into(),
        )
        .map_err(|why| match why {
            Rejected::TooLong { len } => InputError::TooLong(len),
            Rejected::Leaving => InputError::Leaving,
            _ => InputError::Busy,
        })
    }

    /// Announces the next step of a change of the key. Returns false if there is none, or if the
    /// ring's send queue is full.
    fn announce_key_change(&mut self) -> bool {
        let Some(phase) = self.links.as_ref().and_then(|links| links.unannounced_step) else {
            return false;
        };
        let is_accepted = self.request(RingInput::Rekey { phase }.into()).is_ok();
        if let Some(links) = self.links.as_mut().filter(|_| is_accepted) {
            links.unannounced_step = None;
        }
        is_accepted
    }

    /// Passes an input to the stack that the stack only refuses once the node has left.
    fn feed(&mut self, request: impl Into<Request>) {
        let result = self.request(request.into());
        assert!(
            matches!(result, Ok(()) | Err(Rejected::Leaving)),
            "{result:?}"
        );
    }

    /// Passes a request to the stack. This is the only way in, so the journal misses nothing.
    fn request(&mut self, request: Request) -> Result<(), Rejected> {
        if let Request::Ring(RingInput::LinkHint(hint)) = request {
            self.departures.on_hint(hint);
        }
        let Some(recorded) = &mut self.recorded else {
            return self.stack.handle(self.now, request);
        };
        // The request is recorded first, so that the journal has it if the stack panics.
        recorded.push((self.now, request.clone()));
        self.stack
            .handle(self.now, request)
            .inspect_err(|_| _ = recorded.pop())
    }

    fn feed_links(&mut self, input: knet::Input<'_>) {
        if let Some(links) = &mut self.links {
            links.handle(self.now, input, &mut self.outputs);
        }
    }
}

fn is_due(deadline: Option<Instant>, now: Instant) -> bool {
    deadline.is_some_and(|deadline| deadline <= now)
}

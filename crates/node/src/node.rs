//! [`Node`], which joins the links, the protocol stack and the supervisor of resources, and reduces their many inputs and outputs to a few.

#[cfg(feature = "resources")]
mod supervising;

use alloc::collections::VecDeque;
use alloc::string::ToString;
use core::time::Duration;

use bytes::Bytes;
use ringwright_totem::ring::timing::Timing;
use ringwright_totem::{GroupName, Instant, Rejected, Stable};
use xxhash_rust::xxh3::xxh3_64;

use crate::links::Links;
use crate::stored::StoredState;
use crate::{
    Config, Event, Input, InputError, Members, Output, StartError, group, knet, quorum, stack,
};

/// The process id of a node's member of the process group.
const PID: u32 = 1;
/// The highest time that a node accepts, 500 years, so that no timer's end overflows.
const TIME_MAX: Duration = Duration::from_hours(500 * 365 * 24);

/// A cluster node without a clock, socket or thread. The [crate's documentation](crate) has a complete program.
///
/// All times are durations since the call of [`Node::new`], on a monotonic clock. Leases assume that this clock is at most 1 % too fast or
/// too slow, and that it never stops. `std::time::Instant` may stop while a machine is suspended.
#[derive(Debug)]
pub struct Node {
    /// The ring, votequorum and the resource manager.
    stack: stack::Node,
    /// The encrypted links.
    links: Links,
    /// Turns the resource manager's actions into tasks; `None` for a node without resources.
    #[cfg(feature = "resources")]
    supervisor: Option<crate::resources::Supervisor>,
    /// The process group that the node has joined.
    group: Option<GroupName>,
    /// The members, as last reported.
    members: Members,
    /// The newest state to store.
    state: StoredState,
    /// The write that the caller is carrying out.
    writing: Option<Write>,
    /// The write that follows, if `state` has changed since.
    next_write: Option<Write>,
    /// The time of the last input.
    now: Duration,
    /// True once [`Output::Left`] is queued.
    has_left: bool,
    /// The outputs that the caller hasn't polled yet.
    outputs: VecDeque<Output>,
}

/// What waits for one write of the stored state.
#[derive(Debug, Default)]
struct Write {
    /// True if the ring must not go on before the write has ended.
    blocks_ring: bool,
    /// The answer for the ring, if the write preallocates ring sequence numbers.
    for_ring: Option<stack::Input>,
    /// The answer for the resource manager, if the write has a new configuration.
    for_manager: Option<stack::Input>,
}

impl Node {
    /// Creates a node. Its first outputs are ready at once.
    ///
    /// * `stored` has the bytes of the last completed [`Output::Store`], or is `None` if there are
    ///   none.
    /// * `seed` is the node's only randomness. The encryption needs it to be secret and new at each
    ///   start. A node without stored state also draws its ring ids from it.
    /// * `since_1970` is the time of day. It dates failures and pings; no guarantee depends on it.
    ///
    /// # Errors
    /// Fails if the configuration is invalid, or the stored state isn't usable.
    pub fn new(
        config: &Config,
        stored: Option<&[u8]>,
        seed: [u8; 32],
        since_1970: Duration,
    ) -> Result<Self, StartError> {
        if since_1970 > TIME_MAX {
            return Err(StartError::invalid(InputError::TimeTooLarge));
        }
        let ids = config.ids().map_err(StartError::Invalid)?;
        let state = stored
            .map(|bytes| StoredState::decode(config.me, bytes))
            .transpose()?
            .unwrap_or_default();
        let timing = Timing::resolve(&config.timing, ids.len()).map_err(StartError::invalid)?;
        let links = Links::new(config, timing.token(), &seed, since_1970)?;
        let (votes, _) = quorum::resolve(config.quorum, &ids).map_err(StartError::Invalid)?;
        let ring = stack::Config::new(config.me, ids)
            .with_timing(timing)
            .with_quorum(Some(votes))
            .with_preallocation(true);
        #[cfg(feature = "resources")]
        let (ring, supervisor) = supervising::prepare(config, ring, &state, since_1970)?;
        let stable = Stable {
            ring_seq: state.ring_seq,
        };
        let seed = xxh3_64(&seed);
        let mut stack =
            stack::Node::new(ring, stable.or_random_ring_seq(seed), seed, Instant::ZERO)
                .map_err(StartError::invalid)?;
        let group = config.group.as_deref().map(GroupName::try_from).transpose();
        let group =
            group.map_err(|_| StartError::invalid("the group's name is longer than 127 bytes"))?;
        if let Some(group) = group.clone() {
            stack
                .handle_input(Instant::ZERO, stack::Input::JoinGroup { pid: PID, group })
                .map_err(StartError::invalid)?;
        }
        let mut node = Self {
            stack,
            links,
            #[cfg(feature = "resources")]
            supervisor,
            group,
            members: Members::default(),
            state,
            writing: None,
            next_write: None,
            now: Duration::ZERO,
            has_left: false,
            outputs: VecDeque::new(),
        };
        node.settle();
        Ok(node)
    }

    /// Handles an input at the time `now`. Read the clock after the input has occurred, and poll all outputs before the next wait.
    ///
    /// # Errors
    /// Only the program's own mistakes and a full queue are errors; nothing that a peer sends is.
    pub fn handle_input(&mut self, now: Duration, input: Input<'_>) -> Result<(), InputError> {
        if now < self.now {
            return Err(InputError::TimeWentBack);
        } else if now > TIME_MAX {
            return Err(InputError::TimeTooLarge);
        }
        self.now = now;
        match input {
            Input::Multicast(payload) => self.multicast(payload)?,
            _ if self.has_left => return Ok(()),
            Input::Datagram { from, bytes } => {
                self.links.handle_input(
                    now,
                    knet::Input::Datagram {
                        link: 0,
                        from: from.ip().to_canonical(),
                        bytes,
                    },
                );
            }
            Input::Timeout => {
                self.links.handle_input(now, knet::Input::Timeout);
                if !self.is_ring_blocked() {
                    self.feed(stack::Input::Timeout);
                }
            }
            Input::Stored => {
                let write = self.writing.take().ok_or(InputError::NotAwaited)?;
                for answer in [write.for_ring, write.for_manager].into_iter().flatten() {
                    self.feed(answer);
                }
            }
            Input::Leave => self.feed(stack::Input::Leave),
            #[cfg(feature = "resources")]
            Input::Done { id, outcome } if let Some(supervisor) = &mut self.supervisor => {
                supervisor.on_done(now, id, &outcome)?;
            }
            #[cfg(feature = "resources")]
            Input::Standby(is_on) if let Some(supervisor) = &mut self.supervisor => {
                supervisor.set_standby(is_on);
            }
            Input::Done { .. } => return Err(InputError::NotAwaited),
            Input::Standby(_) => return Err(InputError::NoResources),
        }
        self.settle();
        Ok(())
    }

    /// Returns the next output to carry out, oldest first. The program may pass inputs, such as answers, between two outputs.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the time at which the node needs [`Input::Timeout`], even if datagrams keep arriving. The time may have passed already, and
    /// each input may change it. Returns `None` if the node has no timer, as after [`Output::Left`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let ring = self
            .stack
            .poll_timeout()
            .filter(|_| !self.is_ring_blocked());
        let times = [
            ring.map(|at| at.since(Instant::ZERO)),
            self.links.poll_timeout(),
            #[cfg(feature = "resources")]
            self.supervisor
                .as_ref()
                .and_then(crate::resources::Supervisor::poll_timeout),
        ];
        times.into_iter().flatten().min().filter(|_| !self.has_left)
    }

    /// Returns the members and the quorum, as in the last [`Event::Members`].
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    fn multicast(&mut self, payload: &[u8]) -> Result<(), InputError> {
        let group = self.group.clone().ok_or(InputError::NoGroup)?;
        // A node that is alone would deliver the message at once, and such deliveries would pile up behind the write.
        if self.is_ring_blocked() {
            return Err(InputError::Busy);
        }
        let input = stack::Input::Multicast {
            pid: PID,
            group,
            payload: Bytes::copy_from_slice(payload),
        };
        self.stack
            .handle_input(Instant::ZERO + self.now, input)
            .map_err(|why| match why {
                Rejected::TooLong { len } => InputError::TooLong(len),
                Rejected::Leaving => InputError::Leaving,
                _ => InputError::Busy,
            })
    }

    /// Passes an input to the protocol stack, which only refuses such an input once the node is leaving.
    fn feed(&mut self, input: stack::Input) {
        let result = self.stack.handle_input(Instant::ZERO + self.now, input);
        assert!(
            matches!(result, Ok(()) | Err(Rejected::Leaving)),
            "{result:?}"
        );
    }

    /// Returns true while the ring waits for the disk. It then behaves like a paused process: it gets no input, and its outputs wait.
    fn is_ring_blocked(&self) -> bool {
        self.writing
            .iter()
            .chain(&self.next_write)
            .any(|it| it.blocks_ring)
    }

    /// Passes outputs between the parts until all are idle.
    fn settle(&mut self) {
        while !self.has_left {
            if !self.is_ring_blocked()
                && let Some(output) = self.stack.poll_output()
            {
                self.on_output(output);
            } else if let Some(input) = self.links.poll(self.now, &mut self.outputs) {
                if !self.is_ring_blocked() {
                    self.feed(input);
                }
            } else if self.writing.is_none() && self.next_write.is_some() {
                self.writing = self.next_write.take();
                self.outputs
                    .push_back(Output::Store(self.state.encode(self.stack.config().me().0)));
            } else {
                #[cfg(feature = "resources")]
                if self.supervise() {
                    continue;
                }
                return;
            }
        }
    }

    fn on_output(&mut self, output: stack::Output) {
        match output {
            stack::Output::Transmit { to, bytes } => self.links.handle_input(
                self.now,
                knet::Input::Send {
                    to,
                    message: &bytes,
                },
            ),
            stack::Output::Store(stable) => {
                self.state.ring_seq = stable.ring_seq;
                self.next_write.get_or_insert_default().blocks_ring = true;
            }
            stack::Output::Preallocate(stable) => {
                self.state.ring_seq = stable.ring_seq;
                self.next_write.get_or_insert_default().for_ring =
                    Some(stack::Input::Preallocated(stable.ring_seq));
            }
            // corosync would log each of these pings as a damaged message.
            stack::Output::Ping(node) if !self.stack.engine().ring().conditions().has_corosync => {
                self.links.ping(self.now, node);
            }
            stack::Output::Group(event) => {
                let (ringwright_totem::group::Event::Message { group: name, .. }
                | ringwright_totem::group::Event::Membership { group: name, .. }) = &event;
                if self.group.as_ref() == Some(name) {
                    let (first, second) = group::events(event);
                    for event in [first].into_iter().chain(second) {
                        self.report(Event::Group(event));
                    }
                }
            }
            stack::Output::Event(event) => self.on_event(&event),
            #[cfg(feature = "resources")]
            stack::Output::Resource(output) => self.on_manager_output(*output),
            stack::Output::Left => {
                #[cfg(feature = "resources")]
                self.end_leases();
                // The links still have the datagrams that tell the peers of the departure.
                while self.links.poll(self.now, &mut self.outputs).is_some() {}
                self.has_left = true;
                self.outputs.push_back(Output::Left);
            }
            // `Drain` only saves the work on outdated datagrams, and this node has no coordinator.
            _ => {}
        }
    }

    fn on_event(&mut self, event: &ringwright_totem::Event) {
        match event {
            ringwright_totem::Event::Quorum {
                quorate, members, ..
            } => {
                let members = Members {
                    present: members.iter().map(|id| id.0).collect(),
                    is_quorate: *quorate,
                };
                if members != self.members {
                    self.members = members.clone();
                    self.report(Event::Members(members));
                }
            }
            // These events are routine steps towards a new ring.
            ringwright_totem::Event::Transitional(_)
            | ringwright_totem::Event::Synchronised(_)
            | ringwright_totem::Event::ConfigVersion { .. } => {}
            _ => self.report(Event::Log(event.to_string())),
        }
    }

    fn report(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }
}

//! The [`Links`] between a node's ring and its caller's sockets: knet, the hints that it gives to
//! the failure detector, and the change of its key.

use alloc::collections::VecDeque;
use core::net::SocketAddr;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_totem::{Input as RingInput, Instant, LinkHint, NodeId, Target};

use crate::direct::Topic;
use crate::io::{Output, Transmit};
use crate::knet::{self, Credentials, Event, Knet, Rekey, Slots};
use crate::stack::{Contact, Effect};

/// How many messages and hints may wait for the ring. Further ones are dropped, as in a full
/// socket. That only happens to a caller that passes datagrams without polling the outputs.
const ARRIVALS_MAX: usize = 1 << 14;

/// The peers' addresses, the timers and the keys of a node's links.
#[derive(Clone, Debug)]
pub struct LinkSettings {
    /// The addresses and the timers.
    pub config: knet::Config,
    /// The cipher, hash and key; `None` for clear text.
    pub credentials: Option<Credentials>,
    /// New credentials that are accepted too. They are used for sending once a peer uses them.
    pub next: Option<Credentials>,
}

impl LinkSettings {
    /// Returns the settings of links that aren't changing their key.
    #[must_use]
    pub fn new(config: knet::Config, credentials: Option<Credentials>) -> Self {
        Self {
            config,
            credentials,
            next: None,
        }
    }
}

/// The encrypted links to all peers.
#[derive(Debug)]
pub struct Links {
    knet: Knet,
    /// How far the protocol's clock is ahead of the node's. It keeps the timestamps in pings rising
    /// across restarts.
    offset: Duration,
    /// The messages and hints that wait for the ring, oldest first.
    arrivals: VecDeque<RingInput>,
    /// The datagrams about the list of nodes that wait for the node, each with its sender.
    pub(crate) peer_lists: VecDeque<(NodeId, Bytes)>,
    /// The paths to nodes that aren't configured, by node and link. See [`Links::admit_unlisted`].
    unlisted: VecMap<(NodeId, u8), SocketAddr>,
    /// [`LinkSettings::credentials`], as last configured.
    credentials: Option<Credentials>,
    /// [`LinkSettings::next`], as last configured.
    next: Option<Credentials>,
    /// True while the cluster changes to `credentials`.
    is_rekeying: bool,
    /// The next step of that change, until the ring has accepted its announcement.
    pub(crate) unannounced_step: Option<u32>,
}

impl Links {
    /// Creates links that are down. `seed` must be secret, and new at each start. `machine_time` is
    /// the reading at `now` of a clock that doesn't begin again when the process restarts.
    ///
    /// # Errors
    /// If the settings are invalid.
    pub fn new(
        settings: LinkSettings,
        seed: &[u8; 32],
        now: Instant,
        machine_time: Duration,
    ) -> Result<Self, knet::Rejected> {
        let LinkSettings {
            config,
            credentials,
            next,
        } = settings;
        let mut slots = Slots::new(credentials.as_ref(), seed);
        if let Some(next) = &next {
            slots.prepare(Some(next));
        }
        let offset = machine_time.saturating_sub(now.since(Instant::ZERO));
        Ok(Self {
            knet: Knet::new(now + offset, config, slots)?,
            offset,
            arrivals: VecDeque::new(),
            peer_lists: VecDeque::new(),
            unlisted: VecMap::new(),
            credentials,
            next,
            is_rekeying: false,
            unannounced_step: None,
        })
    }

    /// Returns the protocol, which has the links' states and counters.
    #[must_use]
    pub fn knet(&self) -> &Knet {
        &self.knet
    }

    /// Returns the number of messages and hints that the ring hasn't taken yet.
    #[must_use]
    pub fn backlog(&self) -> usize {
        self.arrivals.len()
    }

    /// Returns the protocol's next deadline, on the node's clock.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let origin = Instant::ZERO + self.offset;
        Some(Instant::ZERO + self.knet.poll_timeout()?.since(origin))
    }

    pub(crate) fn next_arrival(&mut self) -> Option<RingInput> {
        self.arrivals.pop_front()
    }

    /// Discards the messages that wait for the ring. The hints stay, because they aren't repeated.
    pub(crate) fn discard_messages(&mut self) {
        self.arrivals
            .retain(|input| !matches!(input, RingInput::Datagram(_)));
    }

    /// Decrypts a datagram in place. Its message, if it completes one, then waits for the ring.
    /// If the datagram is a ping from a node to which no link works, returns that node and the term
    /// of its list.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        link: u8,
        sender: SocketAddr,
        bytes: &mut [u8],
        outputs: &mut VecDeque<Output>,
    ) -> Option<(NodeId, u32)> {
        // A dual-stack socket reports an IPv4 sender as an IPv4-mapped IPv6 address.
        let from = sender.ip().to_canonical();
        self.feed(now, knet::Input::Datagram { link, from, bytes });
        self.take_outputs(now, Some(sender), outputs)
    }

    /// Opens or moves a path to a node that isn't configured, but has pinged this node from
    /// `address`. The ping may be a replay, so the link only comes up if the node answers there.
    pub(crate) fn admit_unlisted(
        &mut self,
        now: Instant,
        (node, link): (NodeId, u8),
        address: SocketAddr,
        outputs: &mut VecDeque<Output>,
    ) {
        if self.knet.config().address(node, link) == Some(address) {
            return;
        }
        let config = self.knet.config().clone().with_path(node, link, address);
        // This fails once the links have as many nodes as knet allows.
        if config.check().is_ok() {
            self.unlisted.insert((node, link), address);
            self.handle(now, knet::Input::Reconfigure(config), outputs);
        }
    }

    /// Closes a node's paths from [`Links::admit_unlisted`], unless the node is configured by now.
    pub(crate) fn drop_unlisted(
        &mut self,
        now: Instant,
        node: NodeId,
        outputs: &mut VecDeque<Output>,
    ) {
        if self.unlisted.keys().any(|(other, _)| *other == node) {
            self.unlisted.retain(|(other, _), _| *other != node);
            let mut config = self.knet.config().clone();
            config.nodes.remove(&node);
            self.handle(now, knet::Input::Reconfigure(config), outputs);
        }
    }

    pub(crate) fn set_list_term(&mut self, term: u32) {
        self.knet.set_list_term(term);
    }

    /// Applies new addresses and timers, and keeps the paths of [`Links::admit_unlisted`].
    pub(crate) fn set_paths(
        &mut self,
        now: Instant,
        config: knet::Config,
        outputs: &mut VecDeque<Output>,
    ) {
        (self.unlisted).retain(|(node, _), _| !config.nodes.contains_key(node));
        let unlisted = core::mem::take(&mut self.unlisted);
        let mut all = config.clone();
        for (&(node, link), &address) in &unlisted {
            all = all.with_path(node, link, address);
        }
        // The configured nodes come first, if there isn't room for all nodes.
        let config = if all.check().is_ok() {
            self.unlisted = unlisted;
            all
        } else {
            config
        };
        self.handle(now, knet::Input::Reconfigure(config), outputs);
    }

    /// Passes any other input to the protocol.
    pub(crate) fn handle(
        &mut self,
        now: Instant,
        input: knet::Input<'_>,
        outputs: &mut VecDeque<Output>,
    ) {
        self.feed(now, input);
        self.take_outputs(now, None, outputs);
    }

    /// Starts again with links that are down, after the caller has replaced all its sockets.
    pub(crate) fn resume(&mut self, now: Instant) {
        self.knet.resume(now + self.offset);
    }

    fn feed(&mut self, now: Instant, input: knet::Input<'_>) {
        // The protocol only refuses a message to an unlisted node. That node has just been removed,
        // or a peer with another list has brought it into the ring.
        let _ = self.knet.handle_input(now + self.offset, input);
    }

    /// Sorts the protocol's outputs: datagrams and events go to the caller, messages and hints to
    /// the ring. `sender` is the source of the datagram that has caused them. Returns the node and
    /// the term of an [`Event::Caller`].
    fn take_outputs(
        &mut self,
        now: Instant,
        sender: Option<SocketAddr>,
        outputs: &mut VecDeque<Output>,
    ) -> Option<(NodeId, u32)> {
        let mut pinging = None;
        while let Some(output) = self.knet.poll_output() {
            match output {
                knet::Output::Transmit {
                    link,
                    to,
                    kind,
                    bytes,
                } => {
                    outputs.push_back(Output::Transmit(Transmit {
                        to,
                        bytes,
                        link,
                        kind,
                    }));
                }
                knet::Output::Deliver { from, message } => {
                    self.on_message(now, from, message, outputs);
                }
                knet::Output::Relayed(node) => self.hint(LinkHint::Relayed(node)),
                knet::Output::SlowReassembly(node) => self.hint(LinkHint::SlowReassembly(node)),
                knet::Output::Gone(node) => self.hint(LinkHint::ProcessGone(node)),
                knet::Output::PortReported(node) => self.hint(LinkHint::PortReported(node)),
                knet::Output::Restarted(node) => self.hint(LinkHint::Restarted(node)),
                knet::Output::Event(event) => {
                    if let Event::Caller {
                        node, list_term, ..
                    } = event
                    {
                        pinging = Some((node, list_term));
                    }
                    outputs.extend(self.on_event(event, sender).map(Output::Unstable));
                }
            }
        }
        pinging
    }

    fn on_message(
        &mut self,
        now: Instant,
        from: NodeId,
        message: Bytes,
        outputs: &mut VecDeque<Output>,
    ) {
        if Topic::Ping.content(&message).is_some() {
            let (to, message) = (Target::Node(from), &Topic::Pong.header());
            self.feed(now, knet::Input::Send { to, message });
        } else if Topic::Pong.content(&message).is_some() {
            self.hint(LinkHint::HostUp(from));
        } else if let Some(content) = Topic::Peers.content(&message) {
            if self.peer_lists.len() < ARRIVALS_MAX {
                let content = message.slice_ref(content);
                self.peer_lists.push_back((from, content));
            }
        } else if let Some(content) = Topic::Addresses.content(&message) {
            let contact = Contact::Addresses(message.slice_ref(content));
            outputs.push_back(Output::Unstable(Effect::Contact(contact)));
        } else {
            self.arrive(RingInput::Datagram(message));
        }
    }

    fn on_event(&mut self, event: Event, sender: Option<SocketAddr>) -> Option<Effect> {
        Some(match event {
            Event::Caller { .. } if !self.knet.config().reports_callers => return None,
            Event::Caller {
                node, has_cluster, ..
            } => Effect::Contact(Contact::Ping {
                node,
                from: sender?,
                has_cluster,
            }),
            Event::AnswerFromOtherAddress(node) => Effect::Contact(Contact::Pong {
                node,
                from: sender?,
            }),
            Event::Retired => Effect::Contact(Contact::Retired),
            Event::RetiredCaller { node, disk } => {
                self.knet.dismiss(node, disk, sender?);
                return None;
            }
            Event::LinkUp { node, .. } => {
                self.hint(LinkHint::ProcessUp(node));
                Effect::Link(event)
            }
            _ => Effect::Link(event),
        })
    }

    fn hint(&mut self, hint: LinkHint) {
        self.arrive(RingInput::LinkHint(hint));
    }

    fn arrive(&mut self, input: RingInput) {
        if self.arrivals.len() < ARRIVALS_MAX {
            self.arrivals.push_back(input);
        }
    }

    /// Applies new settings. Unchanged links keep their state, and other credentials begin a change
    /// of the key.
    pub(crate) fn reconfigure(
        &mut self,
        now: Instant,
        settings: LinkSettings,
        outputs: &mut VecDeque<Output>,
    ) {
        let LinkSettings {
            config,
            credentials,
            next,
        } = settings;
        self.is_rekeying |= self.credentials != credentials;
        self.set_paths(now, config, outputs);
        if next != self.next {
            match &next {
                Some(_) => self.feed(now, knet::Input::Rekey(Rekey::Prepare(next.clone()))),
                // The next credentials have become the present ones, and the change ends by itself.
                None if self.is_rekeying => {}
                None => self.feed(now, knet::Input::Rekey(Rekey::Finish)),
            }
        }
        (self.credentials, self.next) = (credentials, next);
        self.rekey(now, 0, outputs);
    }

    /// Takes a step of the change to a new key, if there is such a change. Steps 1 and 2 are only
    /// safe once the ring has delivered their announcements, because all members then have them.
    pub(crate) fn rekey(&mut self, now: Instant, step: u32, outputs: &mut VecDeque<Output>) {
        if !self.is_rekeying {
            return;
        }
        let (input, next_step) = match step {
            0 => (Rekey::Prepare(self.credentials.clone()), Some(1)),
            1 => (Rekey::Switch, Some(2)),
            _ => (Rekey::Finish, None),
        };
        self.is_rekeying = next_step.is_some();
        self.unannounced_step = next_step.or(self.unannounced_step);
        outputs.push_back(Output::Unstable(Effect::KeyChange(step)));
        self.handle(now, knet::Input::Rekey(input), outputs);
    }
}

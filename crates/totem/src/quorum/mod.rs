//! votequorum: counts votes and decides which partition is quorate. Its options and results match
//! corosync 3.1.7, but it has neither `allow_downscale` nor `expected_votes_tracking`.
//!
//! [`Votequorum`] is one node's service and does no I/O. The sync engine drives it through
//! [`Votequorum::sync_init`], [`Votequorum::sync_process`] and [`Votequorum::sync_activate`].
//! Messages go to [`Votequorum::on_message`] and timeouts to [`Votequorum::on_timeout`]; outputs
//! come from [`Votequorum::poll_output`]. "Member" always means a node in the current ring that has
//! announced its votes, not one that is only in the nodelist.
//!
//! | file | contents |
//! |---|---|
//! | `options`, `rules`, `conflict` | corosync.conf options, their rules and conflicts |
//! | `node`, `tally`, `tie_breaker` | voters, threshold and decision |
//! | `sync`, `handlers`, `device`, `call` | ring changes, messages, the quorum device, operator calls |
//! | `exclusive` | which quorate rings a lease may rest on |
//! | `info`, `explain` | state and explanations for tools |
//! | `scenario` | replays recorded histories of whole clusters |

mod call;
mod conflict;
mod device;
mod exclusive;
mod explain;
mod handlers;
mod info;
mod node;
mod options;
mod rules;
#[doc(hidden)]
pub mod scenario;
mod sync;
mod tally;
mod tie_breaker;

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

pub use call::CallError;
pub use conflict::{Notice, Refusal};
pub use device::DeviceVote;
pub use exclusive::{Basis, DeviceTimes, Exclusivity, Split};
pub use explain::{Change, Explanation, Reason};
pub use info::{Info, Runtime, info_flag};
pub use node::{NodeState, flag};
pub use options::{Algorithm, DeviceOptions, Options, TwoNode};
pub use tie_breaker::TieBreaker;

use ringwright_map::VecMap;

use crate::wire::service::votequorum::{Message, NodeInfo, PARAM_EXPECTED_VOTES, PARAM_VOTES};
use crate::{Instant, NodeId, RingId};
use device::Device;
use node::Node;
use rules::{Evaluation, OwnVotes, Settings};
use sync::Sync;

/// Node id that stands for the quorum device in messages and calls.
pub const DEVICE: NodeId = NodeId(0);

/// An action requested by [`Votequorum`], to be carried out in order.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Multicast this message to the whole ring, including this node.
    Send(Message),
    /// The quorum state, published after every synchronisation and whenever it changes in between.
    Verdict {
        /// True if this partition is quorate.
        quorate: bool,
        /// The ring's members, ascending.
        members: Vec<NodeId>,
        /// The ring.
        ring: RingId,
    },
    /// The expected votes changed: notify programs that track votequorum.
    ExpectedVotes(u32),
    /// The answer to [`Votequorum::register_device`].
    DeviceRegistered(Result<(), CallError>),
    /// Show a notice to the operator.
    Notice(Notice),
}

/// The votequorum service of one node.
///
/// Drain [`Votequorum::poll_output`] after each call: every call adds a few entries, and the queue
/// is unbounded.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Votequorum {
    me: NodeId,
    /// The options that are in force.
    settings: Settings,
    /// Votes needed for quorum; eight bits, as in corosync.
    quorum: u8,
    /// True if this partition was quorate at the last count.
    quorate: bool,
    /// The rule that decided `quorate`.
    reason: Reason,
    /// The state of `wait_for_all`: true while this node waits for all nodes; `None` if it never
    /// has waited.
    waiting: Option<bool>,
    /// The lowest and highest id of the last membership with enough votes. `auto_tie_breaker` uses
    /// them.
    extremes: Option<(NodeId, NodeId)>,
    /// The expected votes that were last configured or set. Only shown in cmap, as `ev_barrier`.
    barrier: u32,
    /// All known nodes, always including `me`.
    nodes: VecMap<NodeId, Node>,
    /// Known nodes that the last reload's nodelist lacks, and that haven't joined since. Their
    /// records stay, as in corosync.
    removed: BTreeSet<NodeId>,
    device: Device,
    ring: RingId,
    /// The members of the current ring, ascending.
    ring_members: Vec<NodeId>,
    /// Members of the previous ring.
    previous: Vec<NodeId>,
    /// The synchronisation in progress, if any.
    sync: Option<Sync>,
    /// When `last_man_standing` reduces the expected votes.
    last_man_standing_at: Option<Instant>,
    /// The reload whose configuration hasn't been applied yet.
    reload: Option<Reload>,
    /// Notices from the last time the options were read.
    notices: Vec<Notice>,
    /// The outputs that the engine hasn't polled yet.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    outputs: VecDeque<Output>,
}

/// A reload that was requested on all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Reload {
    /// This node's expected votes at the time of the request.
    expected: u32,
    /// Expected votes that a node has set for all members since then.
    newer: Option<u32>,
}

impl Votequorum {
    /// Starts the service of node `me`. Its first output announces the node to the ring.
    ///
    /// The notices list the options that other options have overridden.
    ///
    /// # Errors
    ///
    /// Returns a [`Refusal`] for options that conflict, with which corosync doesn't start either.
    pub fn new(me: NodeId, options: &Options) -> Result<(Self, Vec<Notice>), Refusal> {
        let mut notices = Vec::new();
        let mut settings = Settings::at_start(options, &mut notices);
        let mut device = Device::new();
        let own = Evaluation {
            me,
            options,
            settings: &mut settings,
            device: &mut device,
            registered: false,
            notices: &mut notices,
        }
        .at_start()?;
        let us = Node {
            state: NodeState::Member,
            flags: flag::FIRST,
            ..Node::UNKNOWN
        };
        let mut service = Self {
            me,
            settings,
            quorum: 0,
            quorate: false,
            reason: Reason::Undecided,
            waiting: None,
            extremes: None,
            barrier: 0,
            nodes: VecMap::from_iter([(me, us)]),
            removed: BTreeSet::new(),
            device,
            ring: RingId::default(),
            ring_members: Vec::new(),
            previous: Vec::new(),
            sync: None,
            last_man_standing_at: None,
            reload: None,
            notices: notices.clone(),
            outputs: VecDeque::new(),
        };
        service.apply_votes(own);
        if service.settings.wait_for_all != 0 {
            service.set_waiting(true);
        }
        service.send_node_info();
        Ok((service, notices))
    }

    /// Applies a changed configuration; options that are fixed at startup keep their value.
    ///
    /// Returns notices about problems found. On contradictory options, votes and expected votes
    /// stay unchanged where they do in corosync.
    pub fn reconfigure(&mut self, options: &Options) -> &[Notice] {
        let reload = self.reload.take();
        let before = *self.own_record();
        self.notices.clear();
        let is_listed = |id: &NodeId| options.nodes.iter().any(|(listed, _)| listed == id);
        if is_listed(&self.me) {
            let known = self.nodes.keys().copied();
            self.removed = known.filter(|id| !is_listed(id)).collect();
        }
        if options.counts_own_list {
            self.replace_options(options);
            return &self.notices;
        }
        let own = Evaluation {
            me: self.me,
            options,
            registered: before.has(flag::DEVICE_REGISTERED),
            settings: &mut self.settings,
            device: &mut self.device,
            notices: &mut self.notices,
        }
        .at_runtime();
        if let Some(own) = own {
            self.apply_votes(own);
            // corosync applies its file at the moment of the reload, so a value set for all members
            // since then is newer.
            if let Some(Reload {
                expected,
                newer: Some(newer),
            }) = reload
                && self.own_record().expected == expected
            {
                self.us_mut().expected = newer;
                self.barrier = newer;
            }
            // The reload has removed `two_node`, so the wait that `two_node` implied ends too.
            if self.settings.wait_for_all == 0
                && self.settings.wait_for_all_auto
                && self.waiting == Some(true)
            {
                self.set_waiting(false);
            }
        }
        self.send_node_info();
        self.send_device_info();
        let (node, us) = (self.me, *self.own_record());
        for (changed, value, param) in [
            (us.votes != before.votes, us.votes, PARAM_VOTES),
            (
                us.expected != before.expected,
                us.expected,
                PARAM_EXPECTED_VOTES,
            ),
        ] {
            if changed {
                self.send(Message::Reconfigure { node, value, param });
            }
        }
        &self.notices
    }

    /// A reload was requested on all members. [`Votequorum::reconfigure`] follows once this node
    /// has read its file.
    pub fn on_reload(&mut self) {
        self.reload = Some(Reload {
            expected: self.own_record().expected,
            newer: None,
        });
    }

    /// Returns the next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns when [`Votequorum::on_timeout`] is due.
    pub fn poll_timeout(&self) -> Option<Instant> {
        [self.last_man_standing_at, self.device.deadline]
            .into_iter()
            .flatten()
            .min()
    }

    /// Handles expired timeouts. Early calls have no effect.
    pub fn on_timeout(&mut self, now: Instant) {
        let expired = |at: &mut Option<Instant>| at.take_if(|at| *at <= now).is_some();
        // Only a quorate partition may lower its expected votes. Otherwise any minority would
        // become quorate by waiting.
        if expired(&mut self.last_man_standing_at) && self.quorate {
            self.recalculate(true, true);
        }
        if expired(&mut self.device.deadline) {
            self.device_timed_out();
        }
    }

    /// Returns true if this partition was quorate at the last count. During synchronisation this
    /// may differ from the published state.
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Returns the notices from the last time the options were read, such as overridden options.
    pub fn notices(&self) -> &[Notice] {
        &self.notices
    }

    /// Counts by these options from now on, whatever the other members expect. Unlike in a reload,
    /// the tie breaker may change too.
    fn replace_options(&mut self, options: &Options) {
        self.settings = Settings::in_force(options);
        let expected = options.nodes.iter().map(|(_, votes)| votes).sum();
        for node in self.nodes.values_mut() {
            node.expected = expected;
        }
        self.barrier = expected;
        if self.settings.wait_for_all == 0 {
            self.set_waiting(false);
        }
        self.recalculate(true, false);
    }

    /// Applies this node's configured votes and expected votes, which is the last step of reading
    /// the options.
    fn apply_votes(&mut self, own: OwnVotes) {
        let us = self.us_mut();
        us.votes = own.votes;
        us.expected = own.expected.unwrap_or(us.expected);
        self.barrier = us.expected;
    }

    fn own_record(&self) -> &Node {
        &self.nodes[&self.me]
    }

    fn us_mut(&mut self) -> &mut Node {
        self.nodes.entry(self.me).or_insert(Node::UNKNOWN)
    }

    fn members(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        // corosync counts the vote of a removed node until that node has left the ring.
        let has_no_vote = |id| self.settings.counts_own_list && self.removed.contains(id);
        self.nodes
            .iter()
            .filter(move |(id, node)| node.is_member() && !has_no_vote(*id))
            .map(|(id, node)| (*id, node))
    }

    fn node_info(&self) -> NodeInfo {
        let us = self.own_record();
        NodeInfo {
            node: self.me,
            votes: us.votes,
            expected: us.expected,
            flags: us.flags,
        }
    }

    fn send_node_info(&mut self) {
        let info = self.node_info();
        self.send(Message::NodeInfo(info));
    }

    fn send_device_info(&mut self) {
        let votes = self.device.votes;
        self.send(Message::NodeInfo(NodeInfo {
            node: DEVICE,
            votes,
            expected: 0,
            flags: 0,
        }));
    }

    fn send(&mut self, message: Message) {
        self.output(Output::Send(message));
    }

    fn notice(&mut self, notice: Notice) {
        self.output(Output::Notice(notice));
    }

    fn output(&mut self, output: Output) {
        self.outputs.push_back(output);
    }
}

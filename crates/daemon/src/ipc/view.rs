//! The ring and its quorum as clients see them, and the updates that are sent to sessions when they
//! change.

use std::rc::Rc;

use ringwright_node::unstable::Stack;
use ringwright_totem::quorum::{NodeState, info_flag};
use ringwright_totem::{NodeId, RingId};

/// The state that clients see. It only changes at the end of a synchronisation and when votes are
/// counted, so clients never see a ring that is still forming.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    /// The id of the ring.
    pub(super) ring: RingId,
    /// The members of the ring.
    pub(super) members: Vec<NodeId>,
    /// True if the partition has quorum.
    pub(super) quorate: bool,
    /// The details for the `votequorum` service.
    pub(super) votes: Votes,
}

/// The state of votequorum.
#[derive(Clone, Debug, Default)]
pub(super) struct Votes {
    /// All nodes known since the start.
    pub(super) nodes: Vec<(NodeId, NodeState)>,
    /// True if this node has a quorum device.
    pub(super) device: bool,
}

impl Votes {
    pub(super) fn new(node: &Stack) -> Self {
        let Some(quorum) = node.engine().quorum() else {
            return Self::default();
        };
        let own = quorum.info(node.config().me());
        Self {
            nodes: quorum.nodes().collect(),
            device: own.is_some_and(|info| info.flags & info_flag::DEVICE_REGISTERED != 0),
        }
    }
}

/// A change that clients can subscribe to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Update<'a> {
    /// A new ring has been formed; its services are being synchronised.
    Ring(RingId, &'a [NodeId]),
    /// The services are synchronised.
    Synchronised {
        /// The state with the new ring.
        view: &'a View,
        /// The nodes that have joined since the previous ring.
        joined: &'a [NodeId],
        /// The nodes that have left since the previous ring.
        left: &'a [NodeId],
    },
    /// Votes were counted.
    Quorum(&'a View),
    /// The expected votes have changed.
    ExpectedVotes(u32),
}

/// A session that receives updates.
pub(super) trait UpdateListener {
    fn notify(&self, update: Update<'_>);
}

/// The sessions that receive updates.
#[derive(Default)]
pub(super) struct Listeners(std::cell::RefCell<Vec<std::rc::Weak<dyn UpdateListener>>>);

impl Listeners {
    pub(super) fn add(&self, listener: &Rc<impl UpdateListener + 'static>) {
        let listener = Rc::downgrade(listener);
        self.0.borrow_mut().push(listener);
    }

    pub(super) fn notify(&self, update: Update<'_>) {
        self.0.borrow_mut().retain(|listener| {
            let listener = listener.upgrade();
            if let Some(listener) = &listener {
                listener.notify(update);
            }
            listener.is_some()
        });
    }
}

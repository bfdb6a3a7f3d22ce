//! The ring and its quorum, as last reported to programs.

use std::rc::Rc;

use ringwright_node::quorum::{NodeState, info_flag};
use ringwright_node::{Node, NodeId, RingId};

/// The state visible to programs. It changes at the end of a synchronisation, and when votes are counted.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    pub(super) ring: RingId,
    pub(super) members: Vec<NodeId>,
    pub(super) quorate: bool,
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
    pub(super) fn new(node: &Node) -> Self {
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

/// A change that programs can track.
#[derive(Clone, Copy, Debug)]
pub(super) enum Update<'a> {
    /// A new ring has been formed; its services are being synchronised.
    Ring(RingId, &'a [NodeId]),
    /// The services are synchronised.
    Synchronised {
        view: &'a View,
        joined: &'a [NodeId],
        left: &'a [NodeId],
    },
    /// Votes were counted.
    Quorum(&'a View),
    /// The expected votes have changed.
    ExpectedVotes(u32),
}

/// A session that receives updates.
pub(super) trait Subscriber {
    fn notify(&self, update: Update<'_>);
}

/// The sessions that receive updates.
#[derive(Default)]
pub(super) struct Listeners(std::cell::RefCell<Vec<std::rc::Weak<dyn Subscriber>>>);

impl Listeners {
    pub(super) fn add(&self, listener: &Rc<impl Subscriber + 'static>) {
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

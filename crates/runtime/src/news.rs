//! Shows the node's promised events to its handles: the present members and placement, and the
//! latest events.

use std::collections::VecDeque;

#[cfg(feature = "resources")]
use ringwright_node::Placement;
use ringwright_node::unstable::Setup;
use ringwright_node::{Event, Members, NodeId, PeerList};

use crate::{observer, watch};

/// How many events are kept for their readers.
const HISTORY_MAX: usize = 256;

/// The latest events about rings, members and placement, and diagnostics.
#[derive(Debug, Default)]
pub struct History {
    /// The number of older events, which are forgotten.
    pub forgotten: u64,
    /// The events, oldest first.
    pub events: VecDeque<Event>,
}

impl History {
    /// Returns the number of events since the node's start.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.forgotten + self.events.len() as u64
    }
}

/// The current value of a metric.
#[derive(Clone, Debug)]
pub struct Gauge {
    /// The metric's name.
    pub name: &'static str,
    /// The metric's description.
    pub help: &'static str,
    /// The resource that the value is about, if any.
    pub resource: Option<String>,
    /// A count, or 1 for true and 0 for false.
    pub value: u32,
}

fn gauges_of_members(members: &Members) -> [Gauge; 3] {
    let count = u32::try_from(members.present.len()).unwrap_or(u32::MAX);
    let failover = "1 if the members would keep quorum after the loss of any one of them.";
    [
        ("ringwright_members", "The number of present nodes.", count),
        (
            "ringwright_quorate",
            "1 if the members have quorum.",
            members.is_quorate.into(),
        ),
        (
            "ringwright_has_failover",
            failover,
            members.has_failover.into(),
        ),
    ]
    .map(|(name, help, value)| Gauge {
        name,
        help,
        resource: None,
        value,
    })
}

#[cfg(feature = "resources")]
fn gauges_of_placement(me: NodeId, placement: &Placement) -> impl Iterator<Item = Gauge> {
    const RUNNING: (&str, &str) = ("ringwright_resource_running", "1 if it runs on this node.");
    const FAILED: (&str, &str) = (
        "ringwright_resource_failed",
        "1 if it has just failed here.",
    );
    let running = placement.resources.iter();
    let running = running.map(move |(name, node)| (RUNNING, name, *node == Some(me)));
    let failed = placement.resources.keys().map(move |name| {
        let mut failures = placement.failures.iter();
        (
            FAILED,
            name,
            failures.any(|failure| failure.node == me && failure.resource == *name),
        )
    });
    let all = running.chain(failed);
    all.map(|((name, help), resource, is_set)| Gauge {
        name,
        help,
        resource: Some(resource.clone()),
        value: is_set.into(),
    })
}

/// Passes gauges of node `me` to the `metrics` facade.
fn record(me: u32, gauges: impl IntoIterator<Item = Gauge>) {
    for gauge in gauges {
        let resource = gauge.resource.map(|name| ("resource", name));
        let labels: Vec<_> = [("node", me.to_string())]
            .into_iter()
            .chain(resource)
            .collect();
        metrics::gauge!(gauge.name, &labels).set(gauge.value);
    }
}

/// The handles' ends of the channels. They close when the node ends.
#[derive(Clone, Debug)]
pub struct News {
    /// The latest events.
    pub history: watch::Receiver<History>,
    /// The last [`Event::Members`].
    pub members: watch::Receiver<Members>,
    /// The list of nodes; `None` unless the node agrees on it with its peers.
    pub peers: watch::Receiver<Option<PeerList>>,
    /// The last [`Event::Placement`].
    #[cfg(feature = "resources")]
    pub placement: watch::Receiver<Placement>,
}

impl News {
    /// Returns the gauges of node `me`. Gauges of the same name follow each other.
    #[cfg_attr(
        not(feature = "resources"),
        expect(unused_variables, unused_mut, reason = "no placement")
    )]
    #[must_use]
    pub fn gauges(&self, me: NodeId) -> Vec<Gauge> {
        let mut gauges = gauges_of_members(&self.members.borrow()).to_vec();
        #[cfg(feature = "resources")]
        gauges.extend(gauges_of_placement(me, &self.placement.borrow()));
        gauges
    }
}

/// The loop's ends of the channels.
#[derive(Debug, Default)]
pub(crate) struct Publisher {
    history: watch::Sender<History>,
    members: watch::Sender<Members>,
    peers: watch::Sender<Option<PeerList>>,
    #[cfg(feature = "resources")]
    placement: watch::Sender<Placement>,
}

impl Publisher {
    pub(crate) fn new(setup: &Setup) -> Self {
        let publisher = Self::default();
        let list = setup
            .agreement
            .as_ref()
            .map(|agreement| agreement.peer_list());
        publisher.peers.send_replace(list);
        // The placement names the declared resources before any of them runs.
        #[cfg(feature = "resources")]
        if let Some(supervisor) = &setup.supervisor {
            publisher
                .placement
                .send_replace(supervisor.placement().clone());
        }
        publisher
    }

    pub(crate) fn subscribe(&self) -> News {
        News {
            history: self.history.subscribe(),
            members: self.members.subscribe(),
            peers: self.peers.subscribe(),
            #[cfg(feature = "resources")]
            placement: self.placement.subscribe(),
        }
    }

    /// Publishes an event of node `me`.
    pub(crate) fn publish(&self, me: u32, event: &Event) {
        match event {
            Event::Members(members) => {
                record(me, gauges_of_members(members));
                observer::tell(observer::Event::Members(members));
                self.members.send_replace(members.clone());
            }
            #[cfg(feature = "resources")]
            Event::Placement(placement) => {
                let before = self.placement.send_replace(placement.clone());
                // The facade can't drop the gauges of a withdrawn resource, so they become zero.
                // The id 0 is no node's, so both gauges of each resource come out as 0.
                let gone = gauges_of_placement(NodeId(0), &before).filter(|gauge| {
                    gauge
                        .resource
                        .as_ref()
                        .is_some_and(|resource| !placement.resources.contains_key(resource))
                });
                record(me, gone.chain(gauges_of_placement(NodeId(me), placement)));
            }
            Event::Peers(list) => _ = self.peers.send_replace(Some(list.clone())),
            Event::Ring(_) | Event::PeersChanged(_) | Event::Diagnostic(_) => {}
            // Sessions get the events of their groups.
            _ => return,
        }
        self.history.send_modify(|history| {
            if history.events.len() == HISTORY_MAX {
                history.events.pop_front();
                history.forgotten += 1;
            }
            history.events.push_back(event.clone());
        });
    }
}

/// The node has ended, or its thread has panicked, so it is in no ring and sees no resource run.
impl Drop for Publisher {
    fn drop(&mut self) {
        self.members.send_replace(Members::default());
        #[cfg(feature = "resources")]
        self.placement.send_modify(|placement| {
            placement
                .resources
                .values_mut()
                .for_each(|node| *node = None);
            placement.standby.clear();
            placement.failures.clear();
        });
    }
}

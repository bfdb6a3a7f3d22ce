//! Shows the node's promised events to its handles: the present members and placement, and the
//! latest events.

use std::collections::VecDeque;

#[cfg(feature = "resources")]
use ringwright_node::Placement;
use ringwright_node::unstable::Setup;
use ringwright_node::{Event, Members};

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

/// The handles' ends of the channels. They close when the node ends.
#[derive(Clone, Debug)]
pub struct News {
    /// The latest events.
    pub history: watch::Receiver<History>,
    /// The last [`Event::Members`].
    pub members: watch::Receiver<Members>,
    /// The last [`Event::Placement`].
    #[cfg(feature = "resources")]
    pub placement: watch::Receiver<Placement>,
}

/// The loop's ends of the channels.
#[derive(Debug, Default)]
pub(crate) struct Publisher {
    /// See [`News::history`].
    history: watch::Sender<History>,
    /// See [`News::members`].
    members: watch::Sender<Members>,
    /// See [`News::placement`].
    #[cfg(feature = "resources")]
    placement: watch::Sender<Placement>,
}

impl Publisher {
    #[cfg_attr(
        not(feature = "resources"),
        expect(unused_variables, reason = "no placement")
    )]
    pub(crate) fn new(setup: &Setup) -> Self {
        let publisher = Self::default();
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
            #[cfg(feature = "resources")]
            placement: self.placement.subscribe(),
        }
    }

    /// Publishes an event of node `me`.
    pub(crate) fn publish(&self, me: u32, event: &Event) {
        match event {
            Event::Members(members) => {
                let count = u32::try_from(members.present.len()).unwrap_or(u32::MAX);
                metrics::gauge!("ringwright_members", "node" => me.to_string()).set(count);
                metrics::gauge!("ringwright_quorate", "node" => me.to_string())
                    .set(u8::from(members.is_quorate));
                observer::tell(observer::Event::Members(members));
                self.members.send_replace(members.clone());
            }
            #[cfg(feature = "resources")]
            Event::Placement(placement) => _ = self.placement.send_replace(placement.clone()),
            Event::Ring(_) | Event::Diagnostic(_) => {}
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
        });
    }
}

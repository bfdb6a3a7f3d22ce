//! What becomes of each effect of the stack: frames go to the links, writes to the storage, actions
//! to the supervisor, and the rest to the caller.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use ringwright_totem::group::Event as GroupEvent;
use ringwright_totem::{self as totem, NodeId, Target, ring};

use super::Node;
use crate::direct::Topic;
use crate::event::{DiagnosticKind, Event, Members};
use crate::group_conversion;
use crate::io::Output;
use crate::knet::{self, DropReason};
use crate::stack::Effect;

impl Node {
    pub(super) fn on_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Ring(output) => self.on_ring_output(output),
            #[cfg(feature = "resources")]
            Effect::Resource(output) if self.supervisor.is_some() => {
                self.on_manager_output(*output);
            }
            effect => self.outputs.push_back(Output::Unstable(effect)),
        }
    }

    fn on_ring_output(&mut self, output: totem::Output) {
        match (&output, &mut self.storage) {
            (totem::Output::Transmit { to, bytes }, _) => {
                self.feed_links(knet::Input::Send {
                    to: *to,
                    message: bytes,
                });
            }
            (totem::Output::Event(event), _) => self.on_event(event),
            (totem::Output::Group(event), _) => self.on_group_event(event),
            // No ring id may be used twice, so the ring's later outputs wait until this write has
            // completed.
            (totem::Output::Store(stable), Some(storage)) => {
                storage.state.ring_seq = stable.ring_seq;
                storage.next_write().blocks_ring = true;
                return;
            }
            (totem::Output::Preallocate(stable), Some(storage)) => {
                storage.state.ring_seq = stable.ring_seq;
                let answer = totem::Input::Preallocated(stable.ring_seq);
                storage.next_write().for_ring = Some(answer.into());
                return;
            }
            // Without a storage, the caller keeps corosync's files, and gets the output as it is.
            (totem::Output::Store(_) | totem::Output::Preallocate(_), None) => {}
            (totem::Output::Ping(node), _) => return self.ping(*node),
            (totem::Output::Drain, _) => {
                self.discard_messages();
                return self.outputs.push_back(Output::Drain);
            }
            (totem::Output::Left, _) => {
                #[cfg(feature = "resources")]
                self.end_leases(None);
                (self.has_left, self.members) = (true, Members::default());
                return self.outputs.push_back(Output::Left);
            }
        }
        self.outputs
            .push_back(Output::Unstable(Effect::Ring(output)));
    }

    /// Asks whether a silent node's host is alive, directly and through the other members.
    fn ping(&mut self, node: NodeId) {
        if self.has_pings {
            self.outputs.push_back(Output::Ping(node));
        }
        self.feed_links(knet::Input::Check(node));
        // Without ICMP, the peer's process answers instead of its kernel, so the ring treats a
        // paused process like a dead host. corosync would log such a ping as a damaged message.
        if !self.has_pings && !self.stack.engine().ring().conditions().has_corosync {
            let (to, message) = (Target::Node(node), &Topic::Ping.header());
            self.feed_links(knet::Input::Send { to, message });
        }
    }

    fn on_group_event(&mut self, event: &GroupEvent) {
        let (GroupEvent::Message { group: name, .. } | GroupEvent::Membership { group: name, .. }) =
            event;
        if self.group.as_ref() == Some(name) {
            let (first, second) = group_conversion::events(event.clone());
            for event in [first].into_iter().chain(second) {
                self.report(Event::Group(event));
            }
        }
    }

    fn on_event(&mut self, event: &totem::Event) {
        match event {
            totem::Event::Ring(event) => self.departures.on_ring_event(event),
            totem::Event::Transitional(ring) => self.departures.on_transitional(ring),
            totem::Event::Regular(ring) => {
                if let Some(agreement) = &mut self.agreement {
                    agreement.on_ring(self.now, ring.ring_id, &ring.members);
                }
                let ring = self.departures.on_regular(ring);
                self.report(Event::Ring(ring));
            }
            totem::Event::Quorum {
                quorate, members, ..
            } => self.report_members(members.iter().copied().collect(), *quorate),
            // Without votequorum, no event about quorum follows a new ring.
            totem::Event::Synchronised(_) if self.stack.config().quorum().is_none() => {
                let has_no_provider = !self.stack.config().uses_registry_quorum();
                self.report_members(
                    self.departures.members.clone(),
                    has_no_provider || self.members.is_quorate,
                );
            }
            // Each node takes a step of a key change when its own announcement is delivered, as
            // corosync does.
            totem::Event::Rekey { by, phase } if *by == self.stack.config().me() => {
                if let Some(links) = &mut self.links {
                    links.rekey(self.now, *phase, &mut self.outputs);
                }
            }
            _ => {}
        }
    }

    pub(super) fn report_members(&mut self, present: BTreeSet<NodeId>, is_quorate: bool) {
        let survives_any_loss = |options: &totem::quorum::Options| {
            let exclusivity = options.exclusivity();
            present.iter().all(|lost| {
                let rest: Vec<_> = present
                    .iter()
                    .copied()
                    .filter(|node| node != lost)
                    .collect();
                let is_half_of_pair = options.two_node != 0 && rest.len() == 1;
                is_half_of_pair || exclusivity.basis(&rest).is_some()
            })
        };
        let members = Members {
            has_failover: is_quorate && self.stack.config().quorum().is_some_and(survives_any_loss),
            present,
            is_quorate,
        };
        if members != self.members {
            self.members = members.clone();
            self.report(Event::Members(members));
        }
    }

    /// Reports an effect that the caller doesn't take, if it is worth a line in a log.
    pub(super) fn log(&mut self, effect: &Effect) {
        let (kind, text) = match effect {
            // These events are routine steps towards a new ring, or have an event of their own.
            Effect::Ring(totem::Output::Event(
                totem::Event::Transitional(_)
                | totem::Event::Regular(_)
                | totem::Event::Synchronised(_)
                | totem::Event::Quorum { .. }
                | totem::Event::ConfigVersion { .. },
            )) => return,
            Effect::Ring(totem::Output::Event(event)) => (kind_of(event), event.to_string()),
            // The two omitted reasons occur in healthy clusters, for example while a node starts.
            Effect::Link(knet::Event::Dropped {
                reason,
                from,
                count,
                ..
            }) if !matches!(reason, DropReason::Early | DropReason::Misdirected) => {
                let text = format!(
                    "{count} packets dropped, the last from {from}: {}",
                    reason.describe()
                );
                (DiagnosticKind::Dropped, text)
            }
            #[cfg(feature = "resources")]
            Effect::Resource(output)
                if let crate::stack::manager::Output::Event(event) = &**output =>
            {
                (DiagnosticKind::Progress, format!("resources: {event}"))
            }
            _ => return,
        };
        // The line takes the place of the effect, which was at the front of the queue.
        self.outputs
            .push_front(Output::Event(Event::diagnostic(kind, text)));
    }

    fn report(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }
}

/// Returns the diagnostic for a ring's event, unless the event is routine or can come in floods.
#[must_use]
pub fn notable_diagnostic(event: &totem::Event) -> Option<Event> {
    match kind_of(event) {
        DiagnosticKind::Progress | DiagnosticKind::Dropped => None,
        kind => Some(Event::diagnostic(kind, event.to_string())),
    }
}

fn kind_of(event: &totem::Event) -> DiagnosticKind {
    match event {
        totem::Event::Ring(ring::Event::Gather(_)) => DiagnosticKind::Gathering,
        totem::Event::Ring(ring::Event::CannotJoin(node)) => DiagnosticKind::CannotJoin(*node),
        totem::Event::Ring(ring::Event::Paused) => DiagnosticKind::Paused,
        totem::Event::Ring(
            ring::Event::Malformed(_) | ring::Event::Unlisted(_) | ring::Event::Implausible(_),
        )
        | totem::Event::Undeliverable { .. } => DiagnosticKind::Dropped,
        _ => DiagnosticKind::Progress,
    }
}

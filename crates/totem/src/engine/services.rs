//! What each service does while the services synchronise on a new ring. The barrier engine in
//! [`crate::sync`] decides when each step is due.

use super::Engine;
use super::io::Event;
use super::queues::SendQueues;
use crate::sync::Verdict;
use crate::wire::service::{CMAP, CPG, Message, VOTEQUORUM, cmap, cpg};

impl Engine {
    /// Sends a service's synchronisation messages. Returns true if the service is done.
    pub(super) fn process(&mut self, service: u32) -> bool {
        match service {
            CMAP => {
                let version = Some(self.version.own()).filter(|&version| version != 0);
                self.send(&Message::Cmap(cmap::Message::of_config_version(
                    cmap::Reason::Sync,
                    version,
                )));
                self.advertise_mode();
            }
            CPG => {
                // ringwright ignores downlists. Each fills a packet, so they would be a third of
                // all packets of the synchronisation.
                let omits_downlist = self.ring.uses_extensions();
                for message in self.groups.sync_process() {
                    if !(omits_downlist && matches!(message, cpg::Message::Downlist { .. })) {
                        self.send(&Message::Cpg(message));
                    }
                }
            }
            VOTEQUORUM => {
                let done = self
                    .quorum
                    .as_mut()
                    .is_none_or(super::super::quorum::Votequorum::sync_process);
                self.take_quorum_outputs();
                // votequorum may still be waiting for its quorum device.
                if !done {
                    return false;
                }
            }
            // Another member has a service that this node lacks, or the service has no state to
            // send. The barrier is due all the same.
            _ => {}
        }
        self.sync.processed();
        true
    }

    /// Lets a service apply what it has received, now that all members have sent their part.
    pub(super) fn activate(&mut self, service: u32) {
        match service {
            CMAP => {
                if let Verdict::Leave { own, highest } =
                    self.version.activate(!self.transitional.is_empty())
                {
                    self.event(Event::ConfigTooOld { own, highest });
                    self.leave();
                }
            }
            CPG => {
                self.resend_unfinished();
                self.groups.sync_activate();
                self.take_group_events();
            }
            VOTEQUORUM => {
                if let Some(quorum) = &mut self.quorum {
                    quorum.sync_activate();
                }
                self.take_quorum_outputs();
            }
            _ => {}
        }
    }

    /// Ends the synchronisation, so that the messages of local clients are sent again.
    pub(super) fn complete(&mut self) {
        self.queues.synchronising = false;
        let SendQueues { sync, normal, .. } = &mut self.queues;
        // Nothing is sent from the synchronisation queue until the next ring, so its remaining
        // messages move to the normal queue.
        sync.drain_into(normal);
        if !self.queues.normal.is_empty() {
            self.ring.wake(self.now, &mut self.queues);
        }
        let ring_id = self.ring.ring_id();
        self.event(Event::Synchronised(ring_id));
        self.announce_config();
    }
}

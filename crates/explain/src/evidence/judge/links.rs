//! Queries for the judges that are based on knet's pings.
//!
//! Pings show a broken path or a paused daemon even if the capture contains no readable Totem
//! traffic.

use super::{Assessment, Case};
use crate::evidence::fact::{CapturePoint, FactKind};
use crate::evidence::verdict::Reason;
use crate::trace::decode::PeerState;

impl Case<'_> {
    /// Adds reasons for a broken path: nodes that do send, but don't answer each other's pings.
    pub(crate) fn add_link_reasons(&self, assessment: &mut Assessment) {
        for fact in self.facts_matching(|kind| matches!(kind, FactKind::NoPong { .. })) {
            let FactKind::NoPong { by, peer, gap, .. } = &fact.kind else {
                continue;
            };
            let mut ends = by.iter().chain([peer]);
            match gap.peer_state {
                PeerState::Silent => {}
                PeerState::OtherLink => {
                    let conclusion = "one link is enough for a ring";
                    assessment.silent.push(self.to_reason(fact, conclusion));
                }
                _ if ends.any(|node| self.is_explained(*node)) => {
                    let conclusion = "which the address or the port explains: see B and E";
                    assessment.silent.push(self.to_reason(fact, conclusion));
                }
                _ => {
                    let conclusion =
                        "the path between them is lost, or one isn't in the other's nodelist";
                    assessment.supported.push(self.to_reason(fact, conclusion));
                }
            }
        }
    }

    /// Returns a reason for a pause if the capture was taken on the paused host: pings arrived
    /// there, but got no answer for a while.
    pub(crate) fn pause_on_capturing_host(&self) -> Option<Reason> {
        let CapturePoint::OnHost(host) = self.facts.capture_point else {
            return None;
        };
        let home = self.node_of(host)?;
        let started = self.speaks(home)?.at;
        let ignores = |kind: &FactKind| match kind {
            FactKind::NoPong { peer, gap, .. } => {
                *peer == home && gap.peer_state == PeerState::Silent && gap.until.is_some()
            }
            _ => false,
        };
        let is_refused =
            |kind: &FactKind| matches!(kind, FactKind::Refused { host: by, .. } if *by == host);
        let fact = self
            .facts_matching(ignores)
            .find(|fact| fact.at > started)?;
        let has_ended = self
            .facts_matching(is_refused)
            .any(|refusal| refusal.at > fact.at);
        let conclusion = "they reached its host, but its daemon did not react";
        (!has_ended).then(|| self.to_reason(fact, conclusion))
    }
}

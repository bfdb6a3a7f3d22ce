//! Which symptoms a cause can produce. A claim only counts for a symptom in its scope, however well
//! it is proven.

use crate::answer::{self, Answer, Coverage};
use crate::claim::{Claim, Kind, Support};
use crate::logs::case::Case;
use crate::logs::symptom::Layer::{self, Fencing, Links, Members, Quorum, Resources};
use crate::logs::symptom::Symptom;

/// The symptoms that a cause can produce.
#[derive(Clone, Copy)]
pub(super) struct Scope {
    /// The layers of these symptoms.
    layers: &'static [Layer],
    /// True if the cause can only take the node that it names out of the ring.
    is_local: bool,
}

const fn of(layers: &'static [Layer]) -> Scope {
    Scope {
        layers,
        is_local: false,
    }
}

/// The cause keeps nodes apart.
pub(super) const RING: Scope = of(&[Members]);
/// The cause takes its own host out of the ring.
pub(super) const HOST: Scope = Scope {
    is_local: true,
    ..RING
};
/// The cause disturbs one link or all links.
pub(super) const NETWORK: Scope = of(&[Members, Links]);
/// The cause leaves another link intact.
pub(super) const LINKS: Scope = of(&[Links]);
/// The cause only changes the votes.
pub(super) const VOTES: Scope = of(&[Quorum]);
/// The claim describes the sides of a split, and their votes.
pub(super) const SIDES: Scope = of(&[Members, Quorum]);
/// The quorum's configuration is unusable, which also stops Pacemaker.
pub(super) const PROVIDER: Scope = of(&[Quorum, Resources]);
/// The claim describes a lost node that isn't fenced.
pub(super) const LOSS: Scope = of(&[Members, Fencing]);
/// The cause lies in the resources, their manager or their fence devices.
pub(super) const RESOURCES: Scope = of(&[Fencing, Resources]);
/// The cause only keeps a resource from running.
pub(super) const SERVICE: Scope = of(&[Resources]);
/// The cause may disturb its own host's part in the ring, or have that host fenced.
pub(super) const MACHINE: Scope = Scope {
    layers: &[Members, Quorum, Fencing, Links],
    is_local: true,
};
/// The cause may disturb anything on its own host.
pub(super) const ANYTHING: Scope = Scope {
    layers: &[Members, Quorum, Fencing, Resources, Links],
    is_local: true,
};

impl Scope {
    fn explains(self, case: &Case, claim: &Claim, symptom: &Symptom) -> bool {
        let is_elsewhere = || {
            let named = case.nodes_named_in(&claim.cause);
            !named.is_empty() && !symptom.outside.is_empty() && named.is_disjoint(&symptom.outside)
        };
        self.layers.contains(&symptom.layer) && !(self.is_local && is_elsewhere())
    }
}

/// Ranks the causes of the first symptom that has any. Without a symptom, all claims about the
/// incident count.
pub(super) fn rank(
    case: &Case,
    symptoms: &[Symptom],
    mut claims: Vec<(Scope, Kind, Claim)>,
    coverage: Coverage,
) -> Vec<Answer> {
    let are_all_minor = symptoms.iter().all(|symptom| symptom.is_minor);
    let symptoms: Vec<_> = symptoms
        .iter()
        .filter(|symptom| are_all_minor || !symptom.is_minor)
        .collect();
    // A missing node and a missing vote cost the quorum together, so either may be the answer.
    for group in symptoms.chunk_by(|one, next| (one.layer, next.layer) == (Members, Quorum)) {
        let fitting = claims
            .iter()
            .filter(|(scope, _, claim)| group.iter().any(|it| scope.explains(case, claim, it)));
        let answers = answer::rank(
            fitting
                .map(|(_, kind, claim)| (*kind, claim.clone()))
                .collect(),
            coverage,
        );
        if !answers.is_empty() {
            return answers;
        }
    }
    // The ring works, so its earlier faults have ended, and aren't the cause of the symptom. Logs
    // alone don't show that: they may end in a ring that is about to break again.
    let is_ring_whole = |first: &&Symptom| {
        let is_measured = case.is_collected && case.is_healed() && first.layer != Members;
        first.layer == Resources || first.is_minor || is_measured
    };
    if symptoms.first().is_some_and(is_ring_whole) {
        return Vec::new();
    }
    // The remaining claims may be true, but nothing shows that they are what is wrong now.
    if !symptoms.is_empty() {
        for (.., claim) in &mut claims {
            claim.support = claim.support.max(Support::Named);
        }
    }
    answer::rank(
        claims
            .into_iter()
            .map(|(_, kind, claim)| (kind, claim))
            .collect(),
        coverage,
    )
}

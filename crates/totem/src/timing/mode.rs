//! The two ways to judge silence, and how the members agree on one.
//!
//! *Patient* nodes wait exactly as long as corosync does. *Fast* ones suspect a member early; see [`Detection`](super::Detection).
//! Speed must not cost another program its safety, so one member that needs patience makes the whole ring patient. Each node states
//! its [`Stance`] in its JOINs, and in an ordered message on each new ring and after each change.

use core::fmt;

use ringwright_map::VecMap;

use crate::NodeId;

/// The operator's choice: `totem.failure_detection`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum FailureDetection {
    /// Fast, unless any member has a [`Cause`] for patience.
    #[default]
    Auto,
    /// corosync's times.
    Patient,
    /// Fast whatever runs on the members, unless another member's configuration asks for patience.
    Fast,
}

impl FailureDetection {
    /// The values in corosync.conf, in the order of the variants.
    pub const WORDS: &[&str] = &["auto", "patient", "fast"];

    /// Returns the choice with this value in corosync.conf.
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        let all = [Self::Auto, Self::Patient, Self::Fast];
        all.into_iter().find(|choice| choice.word() == word)
    }

    /// Returns the value in corosync.conf.
    #[must_use]
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize]
    }
}

/// The reason why a node needs patience.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Cause {
    /// Its configuration says `failure_detection: patient`.
    Chosen,
    /// Its configuration sets `token`, `token_coefficient` or `consensus`.
    Timers,
    /// It runs corosync, which learns of its own exclusion only after these times.
    Corosync,
    /// A program there follows the membership, and may fence a node or give it up: Pacemaker, dlm, sbd, pmxcfs.
    Program,
    /// Its resource manager has services, which a new ring would stop or restart.
    Services,
    /// Its quorum options let both halves of a split be quorate, as `two_node` does, or leave the choice to a quorum device.
    Quorum,
    /// Its resource manager has addresses, and would start them in both halves of a split.
    Addresses,
}

impl fmt::Display for Cause {
    /// Completes "node 2 …".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Chosen => "has `failure_detection: patient`",
            Self::Timers => "sets `token`, `token_coefficient` or `consensus`",
            Self::Corosync => "runs corosync",
            Self::Program => "has a program that follows the membership, such as Pacemaker",
            Self::Services => "manages services that a new ring would restart",
            Self::Quorum => "has quorum options that need no majority, such as `two_node`",
            Self::Addresses => "manages addresses that both halves of a split would start",
        })
    }
}

/// How a ring judges silence, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Mode {
    /// Members are suspected early, and none needs patience.
    Fast,
    /// Members are suspected early, as the operator has chosen, although this node needs patience.
    FastDespite(NodeId, Cause),
    /// corosync's times apply, because of this node.
    Patient(NodeId, Cause),
}

impl Mode {
    /// Returns true if corosync's times apply.
    #[must_use]
    pub fn is_patient(self) -> bool {
        matches!(self, Self::Patient(..))
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fast => f.write_str("fast"),
            Self::FastDespite(node, cause) => write!(
                f,
                "fast by `failure_detection: fast`, which is unsafe, as node {node} {cause}"
            ),
            Self::Patient(node, cause) => write!(f, "patient, as node {node} {cause}"),
        }
    }
}

/// What one node says about the mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Stance {
    /// Its configuration says `failure_detection: fast`.
    pub(crate) insists: bool,
    pub(crate) cause: Option<Cause>,
}

/// Bits of a stance on the wire. The lowest ones number its cause.
const RINGWRIGHT: u8 = 0x80;
const INSISTS: u8 = 0x40;
const CAUSES: [Option<Cause>; 7] = [
    None,
    Some(Cause::Chosen),
    Some(Cause::Timers),
    Some(Cause::Program),
    Some(Cause::Services),
    Some(Cause::Quorum),
    Some(Cause::Addresses),
];

impl Stance {
    /// corosync says nothing: it sends 0 in place of a stance.
    pub(crate) const COROSYNC: Self = Self {
        insists: false,
        cause: Some(Cause::Corosync),
    };

    pub(crate) fn encode(self) -> u8 {
        let number = (0..).zip(CAUSES).find(|(_, cause)| *cause == self.cause);
        let insists = if self.insists { INSISTS } else { 0 };
        number.map_or(0, |(number, _)| RINGWRIGHT | insists | number)
    }

    /// A cause of a later version is still a cause.
    pub(crate) fn decode(byte: u8) -> Self {
        if byte & RINGWRIGHT == 0 {
            return Self::COROSYNC;
        }
        let cause = CAUSES.get(usize::from(byte & !(RINGWRIGHT | INSISTS)));
        Self {
            insists: byte & INSISTS != 0,
            cause: cause.copied().unwrap_or(Some(Cause::Chosen)),
        }
    }
}

/// The last stance of each node of the nodelist that has been heard.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Stances(VecMap<NodeId, Stance>);

impl Stances {
    /// Records a stance. Returns true if it is new.
    pub(crate) fn set(&mut self, node: NodeId, stance: Stance) -> bool {
        self.0.insert(node, stance) != Some(stance)
    }

    /// Forgets nodes outside a new ring, which may return with another program. A member counts as corosync until it says otherwise.
    pub(crate) fn on_ring(&mut self, members: &[NodeId]) {
        self.0.retain(|node, _| members.contains(node));
        for &member in members {
            self.0.entry(member).or_insert(Stance::COROSYNC);
        }
    }

    pub(crate) fn is_corosync(&self, node: NodeId) -> bool {
        self.0.get(&node) == Some(&Stance::COROSYNC)
    }

    /// Returns the mode of a ring of these nodes. It is the same on each node that knows their stances.
    pub(crate) fn mode(&self, nodes: &[NodeId]) -> Mode {
        let all = || {
            nodes
                .iter()
                .filter_map(|node| Some((*node, *self.0.get(node)?)))
        };
        let mut ours = all().filter(|(_, it)| *it != Stance::COROSYNC).peekable();
        let all_insist = ours.peek().is_some() && ours.all(|(_, it)| it.insists);
        let first = |counts: &dyn Fn(Stance) -> bool| {
            let counted = all().filter(|(_, it)| counts(*it));
            let causes = counted.filter_map(|(node, it)| Some((it.cause?, node)));
            causes.min()
        };
        if let Some((cause, node)) = first(&|it| !it.insists && !all_insist) {
            return Mode::Patient(node, cause);
        }
        first(&|_| true).map_or(Mode::Fast, |(cause, node)| Mode::FastDespite(node, cause))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const fn stance(insists: bool, cause: Option<Cause>) -> Stance {
        Stance { insists, cause }
    }

    #[test]
    fn stances_round_trip_and_unknown_causes_ask_for_patience() {
        for cause in CAUSES {
            for insists in [false, true] {
                let stance = stance(insists, cause);
                assert_eq!(Stance::decode(stance.encode()), stance);
            }
        }
        assert_eq!(Stance::COROSYNC.encode(), 0);
        assert_eq!(Stance::decode(0), Stance::COROSYNC);
        assert!(Stance::decode(RINGWRIGHT | 0x3f).cause.is_some());
    }

    #[test]
    fn one_member_makes_the_ring_patient_unless_the_operator_overrules_it() {
        let (auto, fast) = (stance(false, None), stance(true, None));
        let program = |insists| stance(insists, Some(Cause::Program));
        let (corosync, chosen) = (Stance::COROSYNC, stance(false, Some(Cause::Chosen)));
        let patient = |node, cause| Mode::Patient(NodeId(node), cause);
        let despite = |node, cause| Mode::FastDespite(NodeId(node), cause);
        for (members, expected) in [
            ([auto, auto, fast], Mode::Fast),
            ([auto, program(false), fast], patient(2, Cause::Program)),
            ([auto, program(true), fast], despite(2, Cause::Program)),
            ([fast, fast, chosen], patient(3, Cause::Chosen)),
            ([fast, auto, corosync], patient(3, Cause::Corosync)),
            ([fast, fast, corosync], despite(3, Cause::Corosync)),
            ([corosync; 3], patient(1, Cause::Corosync)),
        ] {
            let stances = Stances((1..).map(NodeId).zip(members).collect());
            let nodes: Vec<_> = (1..=4).map(NodeId).collect();
            assert_eq!(stances.mode(&nodes), expected, "{members:?}");
        }
    }
}

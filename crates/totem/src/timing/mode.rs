//! The two modes of failure detection, and how the members agree on one of them.
//!
//! *Patient* nodes wait exactly as long as corosync does. *Fast* nodes suspect a member early; see
//! [`Detection`](super::Detection). A false alarm can make Pacemaker fence a healthy node, so one
//! member that needs corosync's timeouts makes the whole ring patient. Each node sends its
//! [`AdvertisedMode`] in its JOINs, and in an ordered message on each new ring and after each
//! change.

use core::fmt;

use ringwright_map::VecMap;

use crate::NodeId;

/// How quickly a silent node is excluded; `totem.failure_detection` in corosync.conf.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum FailureDetection {
    /// Fast, unless a member needs corosync's timeouts: for example, it runs corosync, has a token
    /// timeout or a `two_node` rule, or has a resource that isn't leased.
    #[default]
    Auto,
    /// Always corosync's timeouts.
    Patient,
    /// Fast whatever runs on the members, unless another member's configuration asks for corosync's
    /// timeouts.
    Fast,
}

impl FailureDetection {
    /// The values in corosync.conf, in the order of the variants.
    #[doc(hidden)]
    pub const WORDS: &[&str] = &["auto", "patient", "fast"];

    /// Returns the choice with this value in corosync.conf.
    #[doc(hidden)]
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        let all = [Self::Auto, Self::Patient, Self::Fast];
        all.into_iter().find(|choice| choice.word() == word)
    }

    /// Returns the value in corosync.conf.
    #[doc(hidden)]
    #[must_use]
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize]
    }
}

/// The reason why a node needs corosync's timeouts, which makes its ring patient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Cause {
    /// The node's configuration says `failure_detection: patient`.
    Chosen,
    /// The node's configuration sets `token`, `token_coefficient` or `consensus`.
    Timers,
    /// The node runs corosync, which only learns of its own exclusion after corosync's timeouts.
    Corosync,
    /// A client on the node subscribes to the membership, and may fence a lost node or give it up:
    /// Pacemaker, dlm, sbd, pmxcfs.
    Program,
    /// The node's resource manager has services, which a new ring would stop or restart.
    Services,
    /// The node's quorum options let both halves of a split be quorate, as `two_node` does, or
    /// leave the choice to a quorum device.
    Quorum,
    /// The node's resource manager has addresses, and would start them in both halves of a split.
    Addresses,
}

impl fmt::Display for Cause {
    /// Prints the rest of a sentence that begins with the node, such as "node 2 …".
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

/// The mode of a ring's failure detection, and the node that has caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Mode {
    /// Members are suspected early, and no member needs corosync's timeouts.
    Fast,
    /// Members are suspected early because the operator has chosen that, although the given node
    /// needs corosync's timeouts.
    FastDespite(NodeId, Cause),
    /// corosync's timeouts apply, because the given node needs them.
    Patient(NodeId, Cause),
}

impl Mode {
    /// Returns true if corosync's timeouts apply.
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

/// What one node tells the other nodes about the mode of failure detection that it needs. On the
/// wire, it is one byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct AdvertisedMode {
    /// True if the node's configuration says `failure_detection: fast`.
    pub(crate) is_forced_fast: bool,
    /// The reason why the node needs corosync's timeouts; `None` if it doesn't.
    pub(crate) cause: Option<Cause>,
}

/// The bit that every ringwright node sets in its advertised mode.
const RINGWRIGHT: u8 = 0x80;
/// The bit for `failure_detection: fast`.
const FORCED_FAST: u8 = 0x40;
/// The causes by their number, which is in the low bits of an advertised mode.
const CAUSES: [Option<Cause>; 7] = [
    None,
    Some(Cause::Chosen),
    Some(Cause::Timers),
    Some(Cause::Program),
    Some(Cause::Services),
    Some(Cause::Quorum),
    Some(Cause::Addresses),
];

impl AdvertisedMode {
    /// The mode of a corosync node, which advertises nothing and sends 0 in that byte.
    pub(crate) const COROSYNC: Self = Self {
        is_forced_fast: false,
        cause: Some(Cause::Corosync),
    };

    pub(crate) fn encode(self) -> u8 {
        let number = (0..).zip(CAUSES).find(|(_, cause)| *cause == self.cause);
        let insists = if self.is_forced_fast { FORCED_FAST } else { 0 };
        number.map_or(0, |(number, _)| RINGWRIGHT | insists | number)
    }

    /// Decodes an advertised mode. An unknown cause from a later version still makes the ring
    /// patient.
    pub(crate) fn decode(byte: u8) -> Self {
        if byte & RINGWRIGHT == 0 {
            return Self::COROSYNC;
        }
        let cause = CAUSES.get(usize::from(byte & !(RINGWRIGHT | FORCED_FAST)));
        Self {
            is_forced_fast: byte & FORCED_FAST != 0,
            cause: cause.copied().unwrap_or(Some(Cause::Chosen)),
        }
    }
}

/// The last mode that each node has advertised.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct AdvertisedModes(VecMap<NodeId, AdvertisedMode>);

impl AdvertisedModes {
    /// Records a node's advertised mode. Returns true if it has changed.
    pub(crate) fn set(&mut self, node: NodeId, advertised: AdvertisedMode) -> bool {
        self.0.insert(node, advertised) != Some(advertised)
    }

    /// Forgets nodes outside a new ring, which may return with another program. A member counts as
    /// corosync until it says otherwise.
    pub(crate) fn on_ring(&mut self, members: &[NodeId]) {
        self.0.retain(|node, _| members.contains(node));
        for &member in members {
            self.0.entry(member).or_insert(AdvertisedMode::COROSYNC);
        }
    }

    pub(crate) fn is_corosync(&self, node: NodeId) -> bool {
        self.0.get(&node) == Some(&AdvertisedMode::COROSYNC)
    }

    /// Returns the mode of a ring of these nodes. All nodes that have received the same
    /// advertisements compute the same mode.
    pub(crate) fn mode(&self, nodes: &[NodeId]) -> Mode {
        let all = || {
            nodes
                .iter()
                .filter_map(|node| Some((*node, *self.0.get(node)?)))
        };
        let mut ours = all()
            .filter(|(_, advertised)| *advertised != AdvertisedMode::COROSYNC)
            .peekable();
        // If all ringwright nodes are configured as fast, that overrides even a corosync member.
        let all_insist =
            ours.peek().is_some() && ours.all(|(_, advertised)| advertised.is_forced_fast);
        let first = |counts: &dyn Fn(AdvertisedMode) -> bool| {
            let counted = all().filter(|(_, advertised)| counts(*advertised));
            let causes = counted.filter_map(|(node, advertised)| Some((advertised.cause?, node)));
            causes.min()
        };
        if let Some((cause, node)) = first(&|advertised| !advertised.is_forced_fast && !all_insist)
        {
            return Mode::Patient(node, cause);
        }
        first(&|_| true).map_or(Mode::Fast, |(cause, node)| Mode::FastDespite(node, cause))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const fn advertised(insists: bool, cause: Option<Cause>) -> AdvertisedMode {
        AdvertisedMode {
            is_forced_fast: insists,
            cause,
        }
    }

    #[test]
    fn advertised_modes_round_trip_and_unknown_causes_ask_for_patience() {
        for cause in CAUSES {
            for insists in [false, true] {
                let advertised = advertised(insists, cause);
                assert_eq!(AdvertisedMode::decode(advertised.encode()), advertised);
            }
        }
        assert_eq!(AdvertisedMode::COROSYNC.encode(), 0);
        assert_eq!(AdvertisedMode::decode(0), AdvertisedMode::COROSYNC);
        assert!(AdvertisedMode::decode(RINGWRIGHT | 0x3f).cause.is_some());
    }

    #[test]
    fn one_member_makes_the_ring_patient_unless_the_operator_overrules_it() {
        let (auto, fast) = (advertised(false, None), advertised(true, None));
        let program = |insists| advertised(insists, Some(Cause::Program));
        let (corosync, chosen) = (
            AdvertisedMode::COROSYNC,
            advertised(false, Some(Cause::Chosen)),
        );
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
            let modes = AdvertisedModes((1..).map(NodeId).zip(members).collect());
            let nodes: Vec<_> = (1..=4).map(NodeId).collect();
            assert_eq!(modes.mode(&nodes), expected, "{members:?}");
        }
    }
}

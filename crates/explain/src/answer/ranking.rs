//! The only place that decides how sure an answer is, in which order the answers come, and whether
//! a dangerous remedy is offered.

use std::collections::BTreeSet;

use super::{Answer, Confidence};
use crate::claim::{Claim, Kind, Support};
use crate::logs::untrusted::printable;

/// The remedies that a test in `crates/testbed/tests/lab/collect.rs` carries out on real hosts. No
/// other remedy is called certain. `HOST` stands for the names of nodes.
const TESTED: [&str; 4] = [
    "Let 5405/udp pass on HOST, in its permanent rules too.",
    "Copy another node's authkey to HOST, and start corosync there.",
    "Copy another node's authkey to HOST, and start the daemon there.",
    "If the change is intended, restart corosync on one node after another.",
];

/// Remedies that can destroy data or have nodes fenced, each with the warning that goes with it.
const DANGEROUS: [(&str, &str); 5] = [
    (
        "one node after another",
        "Unless another link works, nodes lose each other and may be fenced.",
    ),
    (
        "stonith confirm",
        "If that node still runs, two nodes write to the same data.",
    ),
    (
        "cancel_wait_for_all",
        "Keep the others off until they can join, or both sides may write.",
    ),
    (
        "pvecm expected",
        "If the other nodes run, both sides may write to the same data.",
    ),
    (
        "stonith-enabled=false",
        "Without fencing, a split lets two nodes write to the same data.",
    ),
];

/// Replaces a dangerous remedy that lacks proof.
const WITHHELD: &str = "Change nothing yet: run the check, and look at every node.";

/// How much of the cluster the evidence covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// There is evidence from every node.
    AllNodes,
    /// Some node's own view is missing. Each side of a split reports the other as lost, so an
    /// inference may then blame the wrong side.
    Partial,
}

impl Coverage {
    /// Returns the support that a claim has with this much evidence.
    fn qualify(self, support: Support) -> Support {
        match (support, self) {
            (Support::Comparison, Self::AllNodes) => Support::Proof,
            _ => support,
        }
    }
}

/// Rates one claim.
pub(crate) fn rate(kind: Kind, mut claim: Claim, coverage: Coverage) -> Answer {
    for text in [
        &mut claim.cause,
        &mut claim.check,
        &mut claim.remedy,
        &mut claim.why,
        &mut claim.more,
    ] {
        *text = printable(text).into_owned();
    }
    let support = coverage.qualify(claim.support);
    let confidence = match (support, kind, coverage) {
        // A symptom may be proven, but it has several possible causes.
        (Support::Proof, Kind::Symptom, _)
        | (Support::Comparison | Support::Named, ..)
        | (Support::Inference, _, Coverage::AllNodes) => Confidence::Likely,
        (Support::Proof, ..) => Confidence::Certain,
        (Support::Inference | Support::Hint, ..) => Confidence::Possible,
        (Support::Rival, ..) => Confidence::Rival,
    };
    let warning = DANGEROUS
        .iter()
        .find(|(command, _)| claim.remedy.contains(command))
        .map(|(_, warning)| *warning);
    let is_withheld = warning.is_some() && support != Support::Proof;
    let is_remedy_tested = TESTED.iter().any(|tested| {
        let (start, end) = tested.split_once("HOST").unwrap_or((tested, ""));
        claim.remedy.starts_with(start) && claim.remedy.ends_with(end)
    });
    Answer {
        confidence,
        is_remedy_tested,
        cause: claim.cause,
        check: claim.check,
        remedy: if is_withheld {
            WITHHELD.to_owned()
        } else {
            claim.remedy
        },
        warning: warning.filter(|_| !is_withheld),
        why: claim.why,
        more: claim.more,
    }
}

/// Rates claims, and sorts them by their evidence. Claims with equal evidence keep their order, and
/// a rival stays behind its claim.
pub(crate) fn rank(mut claims: Vec<(Kind, Claim)>, coverage: Coverage) -> Vec<Answer> {
    for (_, claim) in &mut claims {
        claim.support = coverage.qualify(claim.support);
    }
    if claims
        .iter()
        .any(|(kind, claim)| (*kind, claim.support) == (Kind::Reason, Support::Proof))
    {
        claims.retain(|(kind, _)| matches!(kind, Kind::Reason | Kind::Fault));
    }
    // Two rules may read the same line.
    let mut told = BTreeSet::new();
    claims.retain(|(_, claim)| told.insert(claim.cause.clone()));
    let mut groups: Vec<_> = claims
        .chunk_by(|_, (_, next)| next.support == Support::Rival)
        .collect();
    groups.sort_by_key(|group| match group {
        // One of a claim and its rival is probably right, even if neither is ahead.
        [_, _, ..] => (Support::Inference, false),
        // A proven symptom comes after every cause that the evidence names, and before the causes
        // that are only inferred.
        [(Kind::Symptom, claim)] if claim.support == Support::Proof => (Support::Named, true),
        [(_, claim)] => (claim.support, false),
        [] => unreachable!("no chunk is empty"),
    });
    groups
        .concat()
        .into_iter()
        .map(|(kind, claim)| rate(kind, claim, coverage))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(support: Support, text: &str) -> Claim {
        let (cause, remedy) = (text.to_owned(), text.to_owned());
        Claim {
            support,
            cause,
            check: String::new(),
            remedy,
            why: String::new(),
            more: String::new(),
        }
    }

    #[test]
    fn a_named_cause_comes_before_a_proven_symptom_and_an_inference() {
        let claims = vec![
            (Kind::Symptom, claim(Support::Proof, "symptom")),
            (Kind::Reason, claim(Support::Inference, "inference")),
            (Kind::Reason, claim(Support::Named, "named")),
        ];
        let answers = rank(claims, Coverage::Partial);
        let answers: Vec<_> = answers
            .iter()
            .map(|it| (it.cause.as_str(), it.confidence.text()))
            .collect();
        assert_eq!(
            answers,
            [
                ("named", "likely"),
                ("symptom", "likely"),
                ("inference", "possible")
            ]
        );
    }

    #[test]
    fn only_a_remedy_that_a_test_carries_out_is_certain() {
        let tests = include_str!("../../../testbed/tests/lab/collect.rs");
        let rating = |remedy: &str| {
            let claim = claim(Support::Proof, remedy);
            rate(Kind::Fault, claim, Coverage::AllNodes).rating()
        };
        for remedy in TESTED.map(|remedy| remedy.replace("HOST", "n3")) {
            assert!(tests.contains(&remedy), "no test carries out: {remedy}");
            assert_eq!(rating(&remedy), "certain");
        }
        assert!(rating("Copy another node's authkey to n3, reload.").ends_with("untested"));
    }

    #[test]
    fn a_dangerous_remedy_needs_proof_and_has_a_warning() {
        let rated = |support| {
            rate(
                Kind::Fault,
                claim(support, "`pcs stonith confirm n3`"),
                Coverage::AllNodes,
            )
        };
        assert!(rated(Support::Proof).warning.is_some());
        assert_eq!(rated(Support::Named).remedy, WITHHELD);
    }
}

//! Lint rule `two-sides`: a tie breaker, `last_man_standing` or a quorum device can make both sides
//! of a split quorate, and no comment says that fencing is set up.

use ringwright_totem::quorum::Split;

use super::device_votes::ffsplit_error;
use super::no_fencing::mentions_fencing;
use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "two-sides",
    severity: Severity::Warning,
    concerns: "corosync 3 and ringwright",
    summary: "quorum options that can make both sides of a split quorate",
    explanation: "After several splits in a row, each side decides by the rings that it remembers. So `last_man_standing` and a \
        tie breaker other than one fixed node can make two sides quorate, and so can a tie breaker with an odd sum of votes. \
        corosync-qnetd's algorithm `lms` can give its vote to a second side without taking it from the first. Pacemaker then \
        needs fencing. ringwright holds leases only on a side that is certainly the only one, unless there is a fence device, \
        or the cluster option `ringwright-accept-two-holders` is set.",
    remedy: "set up fencing, and say so in a comment: `# fencing: …`",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let split = config.quorum_options().exclusivity().split;
        let Some(split) = split.filter(|_| config.uses_votequorum()) else {
            continue;
        };
        let remedy = match split {
            Split::MovingTieBreaker => "write one node's id as `auto_tie_breaker_node`",
            Split::OddTieBreaker => "remove `auto_tie_breaker`",
            Split::LastManStanding => "remove `last_man_standing`",
            Split::Device if ffsplit_error(config).is_none() => "use `ffsplit` with `votes: 1`",
            Split::ExpectedVotes if !config.allows_two_quorate_parts() => "remove `expected_votes`",
            // Other rules report these causes.
            _ => continue,
        };
        if !mentions_fencing(&cluster.files()[file].document) {
            let message =
                format!("{split}: leases then need a majority, fencing, or consent to two holders");
            found
                .add_at(file, config.span_of(split.key()), message)
                .help(format!("{remedy}; or {}", RULE.remedy));
        }
    }
}

//! Packets lost at random.

use ringwright_sims::Implementation;

use super::Split;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::FactKind;
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::draft::{Draft, TOGETHER, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};
use crate::simulate::remedy::Remedy;

pub(crate) const SPLIT: Split = Split {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'G',
    title: "packets lost at random",
    mechanism,
    signs,
    advice: Advice {
        cause: "The network of {} loses packets randomly.",
        check: "ping -c 200 -i 0.05 {}  # from another node",
        remedy: "Repair the cable, port or overloaded network.",
    },
    ..Cause::USUAL
};

fn mechanism(is_knet: bool) -> &'static str {
    if is_knet {
        "A network that loses datagrams at random. libknet does not repeat an unanswered ping, so links go down although \
         most packets pass, and nothing is sent over them."
    } else {
        "A network that loses datagrams at random."
    }
}

fn signs(_: Implementation, is_knet: bool) -> &'static [&'static str] {
    if is_knet {
        &[
            "log (info): links of different hosts `is down` and `is up` again every few seconds",
            "ping -c 100 NODE: some percent lost",
        ]
    } else {
        &["retransmissions go up; up to 30 % loss, no node is excluded"]
    }
}

/// G: loss of up to 30 % doesn't cause a split; a ring without loss rules it out in any case.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment::default();
    let lost = case.because_all(
        |kind| matches!(kind, FactKind::Retransmissions { .. }),
        "but a loss of up to 30 % has never split a ring of three",
    );
    if !case.has_rings() {
        assessment.silent.push(case.no_split());
    } else if lost.is_empty() {
        assessment.ruled_out.push(Reason {
            at: None,
            text: "no retransmission was requested".into(),
        });
    }
    assessment.silent.extend(lost);
    assessment
}

const FAULTS: &[Fault] = &[Fault {
    name: "loss",
    cause: &CAUSE,
    sentence: "every machine loses 5 to 30 % of all datagrams",
    circumstance: Circumstance::Mishap,
    victim: Victim::Any,
    applies: always,
    remedies: |question, _| Vec::from_iter(question.is_knet.then_some(Remedy::LongerLinkTimeout)),
    draw: loss,
}];

fn loss(draft: &mut Draft) {
    let loss = draft.rng.range(50, 300);
    let all = list(&draft.nodes);
    draft.start_all();
    draft.put(TOGETHER, format_args!("link {all} > {all} loss={loss}"));
    draft.run_until(TOGETHER + 40.0);
}

//! Cause G: the network loses packets at random.
//!
//! The simulated fault drops 5 to 30 % of all datagrams. Totem retransmits them, but knet takes
//! links down when its pings are lost.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::FactKind;
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};
use crate::simulate::remedy::Remedy;

pub(crate) const SPLIT: SplitCause = SplitCause {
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
    ..Cause::DEFAULTS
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

/// Never supports cause G, because a loss of up to 30 % doesn't split a ring. Rules it out if no
/// retransmission was requested.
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

fn loss(builder: &mut ScheduleBuilder) {
    let loss = builder.rng.range(50, 300);
    let all = list(&builder.nodes);
    builder.start_all();
    builder.add_command(RING_FORMED, format_args!("link {all} > {all} loss={loss}"));
    builder.run_until(RING_FORMED + 40.0);
}

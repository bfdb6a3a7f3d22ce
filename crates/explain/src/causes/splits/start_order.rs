//! The order in which the nodes start.

use ringwright_sims::Implementation;

use super::Split;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{CapturePoint, FactKind};
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::draft::{Draft, TOGETHER};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};

pub(crate) const SPLIT: Split = Split {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'H',
    title: "the order in which the nodes start",
    mechanism,
    signs,
    advice: Advice {
        cause: "The nodes start one after the other.",
        check: "journalctl -u corosync  # on each node",
        remedy: "Nothing: they find each other.",
    },
    ..Cause::USUAL
};

fn mechanism(_: bool) -> &'static str {
    "Nodes that start one after the other, in any order."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &["all nodes together within a second of the last start"]
}

/// H: several nodes send from one address.
fn judge(case: &Case<'_>) -> Assessment {
    let shared = case.because_all(|kind| matches!(kind, FactKind::SharedAddress { .. }), "");
    let speakers = case
        .seen(|kind| matches!(kind, FactKind::Speaks { .. }))
        .count();
    let mut assessment = Assessment::default();
    match case.facts.capture_point {
        CapturePoint::InNode(_) => assessment.silent.push(Reason {
            at: None,
            text: "a journal has no addresses; start order alone never causes a split".into(),
        }),
        _ if speakers > 1 => assessment.ruled_out.push(Reason {
            at: None,
            text: format!("{speakers} nodes send, each from its own address; start order alone never causes a split"),
        }),
        _ => assessment.silent.push(Reason {
            at: None,
            text: "fewer than two nodes send".into(),
        }),
    }
    assessment.supported = shared;
    assessment
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "start-order",
        cause: &CAUSE,
        sentence: "the nodes start in any order, up to 15 s apart",
        circumstance: Circumstance::Ordinary,
        victim: Victim::Any,
        applies: always,
        remedies: |_, _| Vec::new(),
        draw: start_order,
    },
    Fault {
        name: "crash-and-restart",
        cause: &CAUSE,
        sentence: "{} crashes and is started again",
        circumstance: Circumstance::Mishap,
        victim: Victim::Fixed,
        applies: always,
        remedies: |_, _| Vec::new(),
        draw: crash,
    },
];

fn start_order(draft: &mut Draft) {
    for node in draft.nodes.clone() {
        let at = draft.time(0.0, 15.0);
        draft.start(at, &[node]);
    }
    draft.run_until_settled();
}

fn crash(draft: &mut Draft) {
    let (victim, at) = (draft.victim, draft.time(TOGETHER, TOGETHER + 1.0));
    let later = draft.time(0.5, 3.0 * draft.token);
    draft.start_all();
    draft.put(at, format_args!("crash {victim}"));
    draft.start(at + later, &[victim]);
    draft.run_until_settled();
}

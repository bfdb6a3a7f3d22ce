//! Cause H: the order in which the nodes start.
//!
//! Users often suspect it, but by itself it never splits a cluster. It is simulated so that the
//! report can say so.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{CapturePoint, FactKind};
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};

pub(crate) const SPLIT: SplitCause = SplitCause {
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
    ..Cause::DEFAULTS
};

fn mechanism(_: bool) -> &'static str {
    "Nodes that start one after the other, in any order."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &["all nodes together within a second of the last start"]
}

/// Supports cause H only if several nodes send from one address, and rules it out if each sends
/// from its own.
fn judge(case: &Case<'_>) -> Assessment {
    let shared = case.because_all(|kind| matches!(kind, FactKind::SharedAddress { .. }), "");
    let speakers = case
        .facts_matching(|kind| matches!(kind, FactKind::Speaks { .. }))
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

fn start_order(builder: &mut ScheduleBuilder) {
    for node in builder.nodes.clone() {
        let at = builder.draw_time(0.0, 15.0);
        builder.start(at, &[node]);
    }
    builder.run_until_settled();
}

fn crash(builder: &mut ScheduleBuilder) {
    let (victim, at) = (
        builder.victim,
        builder.draw_time(RING_FORMED, RING_FORMED + 1.0),
    );
    let later = builder.draw_time(0.5, 3.0 * builder.token);
    builder.start_all();
    builder.add_command(at, format_args!("crash {victim}"));
    builder.start(at + later, &[victim]);
    builder.run_until_settled();
}

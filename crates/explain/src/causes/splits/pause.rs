//! Cause F: a machine or its daemon is paused for longer than the token timeout.
//!
//! In a capture, a paused node differs from one that was cut off by how it returns: it is still on
//! its old ring.

use ringwright_step::Implementation;
use ringwright_totem::NodeId;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{Fact, FactKind, ReturnState};
use crate::evidence::judge::{Assessment, Case};
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'F',
    title: "a machine is paused",
    mechanism,
    signs,
    advice: Advice {
        cause: "{} pauses at times: a snapshot, a migration, overload.",
        check: "vmstat 1 5  # on {}: `st` is time that its own host took",
        remedy: "Find the cause of the pauses, or raise `token` and restart.",
    },
    ..Cause::DEFAULTS
};

fn mechanism(_: bool) -> &'static str {
    "A machine or its process is paused, by overload or because its host sleeps, for longer than the token \
         timeout: the others continue without it until it runs again."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &[
        "ring ids go up by one or two changes; all nodes are together within a second after it resumes",
    ]
}

/// Supports cause F if the node was silent for a while and then continued on its old ring. A node
/// that kept running would have formed a ring of its own.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment {
        supported: case.because_all(|kind| *kind == FactKind::Paused, ""),
        ..Assessment::default()
    };
    assessment.supported.extend(case.pause_on_capturing_host());
    for &(node, _) in &case.outside {
        if let Some(silence) = case.silence(node) {
            judge_silence(case, node, silence, &mut assessment);
        } else if let Some(fact) = case.speaks_outside(node) {
            let conclusion = "so it is not paused";
            assessment.ruled_out.push(case.to_reason(fact, conclusion));
        }
    }
    case.if_all_inside(&mut assessment, "so it is not paused");
    case.or_silent(
        assessment,
        "the outside node sends nothing, and does not return",
    )
}

/// Determines whether a node that returned after this silence was paused.
fn judge_silence(case: &Case<'_>, node: NodeId, silence: &Fact, assessment: &mut Assessment) {
    let asks = case
        .facts_matching(|kind| *kind == FactKind::RepeatsArp { node })
        .next();
    match (case.return_after_silence(node), asks) {
        (Some((ReturnState::OwnRing, fact)), _) => {
            let conclusion = "so it was running, and heard no other node";
            assessment.ruled_out.push(case.to_reason(fact, conclusion));
        }
        (Some((ReturnState::Restarted, fact)), _) => {
            let conclusion = "a paused daemon is not restarted";
            assessment.ruled_out.push(case.to_reason(fact, conclusion));
        }
        (_, Some(asks)) => {
            let conclusion = "a paused process still knows them";
            assessment.silent.push(case.to_reason(asks, conclusion));
        }
        (Some((ReturnState::SameRing, fact)), None) if !case.is_absent(node) => {
            assessment.supported.push(case.to_reason(silence, ""));
            let conclusion = "a running node that hears no other forms its own ring";
            assessment.supported.push(case.to_reason(fact, conclusion));
            let answers = case.because_all(|kind| *kind == FactKind::Answers { node }, "");
            assessment.supported.extend(answers);
        }
        _ => {
            let conclusion = "and nothing shows whether it was running meanwhile";
            assessment.silent.push(case.to_reason(silence, conclusion));
        }
    }
}

const FAULTS: &[Fault] = &[Fault {
    name: "pause",
    cause: &CAUSE,
    sentence: "{} is paused for up to four token timeouts",
    circumstance: Circumstance::Mishap,
    victim: Victim::Fixed,
    applies: always,
    remedies: |_, _| Vec::new(),
    draw: pause,
}];

fn pause(builder: &mut ScheduleBuilder) {
    let (victim, at) = (
        builder.victim,
        builder.draw_time(RING_FORMED, RING_FORMED + 1.0),
    );
    let length = builder.draw_time(0.2, 4.0 * builder.token);
    builder.start_all();
    builder.add_command(at, format_args!("pause {victim}"));
    builder.add_command(at + length, format_args!("resume {victim}"));
    builder.run_until_settled();
}

//! Cause C: packets are lost in one direction or on one path, as with a firewall or a cut cable.
//!
//! The simulated faults cut various sets of paths, permanently or for a while. In a capture, it
//! shows as a node that never answers another.

use ringwright_step::Implementation;
use ringwright_totem::NodeId;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{FactKind, ReturnState};
use crate::evidence::judge::{Assessment, Case};
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, always, on_knet};
use crate::simulate::remedy::Remedy;
use crate::simulate::{Question, Symptom};

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'C',
    title: "packets lost in one direction or on one path",
    mechanism,
    signs,
    advice: Advice {
        cause: "Packets between {} and others get lost: a firewall or a switch.",
        check: "corosync-cfgtool -n  # on each node: which is not `connected`?",
        remedy: "Open 5405/udp in both directions between all nodes.",
    },
    // corosync's issues 659, 750 and 760.
    reports: 3,
    ..Cause::DEFAULTS
};

fn mechanism(is_knet: bool) -> &'static str {
    if is_knet {
        "A cable, a switch, a firewall or a busy network loses packets between two nodes. knet declares a link down when \
         pings go unanswered, so a path that fails in one direction fails in both. corosync doesn't forward packets: as long \
         as two members have no path, while others reach both, it forms one ring after another."
    } else {
        "A firewall on a machine, or a switch between two, lets datagrams through in one direction or between some \
         machines only (corosync's port, 5405/udp by default)."
    }
}

fn signs(_: Implementation, is_knet: bool) -> &'static [&'static str] {
    if is_knet {
        &[
            "log (info): `link: host: N link: L is down`, then `host: host: N has no active links`",
            "one pair: `A new membership` every 4 to 5 s with no node joined or left, on healthy nodes",
            "`corosync-cfgtool -n` on each node: the links without the word `connected`",
        ]
    } else {
        &[
            "capture on both ends: datagrams leave one machine and do not arrive at the other",
            "logs: `A new membership was formed` again and again with no node joined or left, on a node that \
                receives packets from a node it cannot reach",
            "neighbour entries and files are right",
        ]
    }
}

/// Supports cause C if a node sends to the right address of another node that never reacts.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment::default();
    let hears = |by, peer| {
        case.facts_matching(move |kind| *kind == FactKind::Hears { by, peer })
            .next()
    };
    let does_not_hear = |by: NodeId, peer: NodeId| {
        case.facts_matching(move |kind| matches!(kind, FactKind::DoesNotHear { by: b, peer: w, .. } if *b == by && *w == peer)).next()
    };
    for &(node, members) in &case.outside {
        for &member in members {
            for (receiver, sender) in [(node, member), (member, node)] {
                let Some(fact) = does_not_hear(receiver, sender) else {
                    continue;
                };
                let back = hears(sender, receiver);
                let conclusion = match back {
                    Some(back) => format!(
                        "in the other direction, {} is heard (no. {}): lost in one direction, or the sender is not in its nodelist",
                        case.facts.name(receiver),
                        back.at.number
                    ),
                    None => {
                        "lost on that path, or the sender is not in its nodelist or has another key"
                            .into()
                    }
                };
                if case.is_explained(receiver) || case.is_explained(sender) {
                    let conclusion = "which the address or the port explains: see B and E";
                    assessment.silent.push(case.to_reason(fact, conclusion));
                } else {
                    assessment.supported.push(case.to_reason(fact, &conclusion));
                }
            }
        }
    }
    case.add_link_reasons(&mut assessment);
    judge_cut(case, &mut assessment);
    let refused = case.because_all(
        |kind| matches!(kind, FactKind::Refused { host, last: true, .. } if case.is_outside(*host)),
        "so packets pass in both directions, and the port is closed",
    );
    assessment.ruled_out = refused;
    case.or_silent(
        assessment,
        "no node left datagrams unanswered for long enough; a cut cable looks like a machine that is off",
    )
}

/// Checks for a cut cable: a node that was silent but kept running sent datagrams that nobody
/// received, unless its interface was gone.
fn judge_cut(case: &Case<'_>, assessment: &mut Assessment) {
    for &(node, _) in &case.outside {
        let Some((ReturnState::OwnRing, fact)) = case.return_after_silence(node) else {
            continue;
        };
        let away = |kind: &FactKind| match kind {
            FactKind::RepeatsArp { node: asks } => *asks == node,
            FactKind::Loopback { .. } => true,
            _ => false,
        };
        let away = case.facts_matching(away).next().is_some() || case.is_absent(node);
        if away || case.is_explained(node) {
            let conclusion = "which its interface, address or port explains: see A, B and E";
            assessment.silent.push(case.to_reason(fact, conclusion));
        } else {
            let conclusion =
                "no datagram passed between it and the other nodes, as with a cut cable";
            assessment.supported.push(case.to_reason(fact, conclusion));
        }
    }
}

const FAULTS: &[Fault] = &[
    fault(
        "cut",
        "{} is cut off from all others",
        Victim::Fixed,
        always,
        cut,
    ),
    fault(
        "cut-at-start",
        "{} is cut off from all others before the cluster starts",
        Victim::Fixed,
        always,
        cut_at_start,
    ),
    fault(
        "send-only",
        "{} receives nothing, but can still send",
        Victim::Fixed,
        always,
        send_only,
    ),
    fault(
        "receive-only",
        "{} still receives, but nothing it sends arrives",
        Victim::Fixed,
        always,
        receive_only,
    ),
    fault(
        "one-path",
        "packets from {} to the next node of the ring are lost; all others arrive",
        Victim::Any,
        several,
        one_path,
    ),
    fault(
        "one-pair",
        "{} and the next node of the ring cannot reach each other; the other nodes reach both",
        Victim::Any,
        several,
        one_pair,
    ),
    fault(
        "halves",
        "the network is cut in two at a random place",
        Victim::Any,
        more_than_three,
        halves,
    ),
    Fault {
        name: "path-flaps",
        cause: &CAUSE,
        sentence: "{} and the next node of the ring lose contact from time to time, for up to half a minute; the other nodes reach both",
        circumstance: Circumstance::Mishap,
        victim: Victim::Any,
        applies: several_on_knet,
        remedies: |_, _| vec![Remedy::SecondLink],
        draw: path_flaps,
    },
    Fault {
        name: "port-flaps",
        cause: &CAUSE,
        sentence: "{} is cut off from time to time, for up to half a minute",
        circumstance: Circumstance::Mishap,
        victim: Victim::Fixed,
        applies: one_node_on_knet,
        remedies: |_, _| vec![Remedy::SecondLink],
        draw: port_flaps,
    },
];

const fn fault(
    name: &'static str,
    sentence: &'static str,
    victim: Victim,
    applies: fn(&Question) -> bool,
    draw: fn(&mut ScheduleBuilder),
) -> Fault {
    Fault {
        name,
        cause: &CAUSE,
        sentence,
        circumstance: Circumstance::Standing,
        victim,
        applies,
        remedies: |_, _| vec![Remedy::OpenPath],
        draw,
    }
}

fn several(question: &Question) -> bool {
    question.setup.machines.len() > 2
}

fn more_than_three(question: &Question) -> bool {
    question.setup.machines.len() > 3 && question.symptom.and_then(Symptom::node).is_none()
}

/// Starts all nodes, and permanently cuts the given directions once they are in one ring.
fn cut_later(builder: &mut ScheduleBuilder, directions: &str) {
    let at = builder.draw_time(RING_FORMED, RING_FORMED + 1.0);
    builder.start_all();
    builder.add_command(at, format_args!("cut {directions}"));
    builder.run_until_settled();
}

fn cut(builder: &mut ScheduleBuilder) {
    let directions = format!("{} <> {}", builder.victim, list(&builder.others()));
    cut_later(builder, &directions);
}

fn cut_at_start(builder: &mut ScheduleBuilder) {
    let directions = format!("{} <> {}", builder.victim, list(&builder.others()));
    builder.add_command(0.0, format_args!("cut {directions}"));
    builder.start_all();
    builder.run_until_settled();
}

fn send_only(builder: &mut ScheduleBuilder) {
    let directions = format!("{} > {}", list(&builder.others()), builder.victim);
    cut_later(builder, &directions);
}

fn receive_only(builder: &mut ScheduleBuilder) {
    let directions = format!("{} > {}", builder.victim, list(&builder.others()));
    cut_later(builder, &directions);
    builder.run_until_settled();
}

fn one_path(builder: &mut ScheduleBuilder) {
    let directions = format!("{} > {}", builder.victim, builder.next());
    cut_later(builder, &directions);
}

fn one_pair(builder: &mut ScheduleBuilder) {
    let directions = format!("{} <> {}", builder.victim, builder.next());
    cut_later(builder, &directions);
}

fn halves(builder: &mut ScheduleBuilder) {
    let (mut one, mut other) = (vec![builder.victim], Vec::new());
    for node in builder.others() {
        let side = if builder.rng.chance(500) {
            &mut one
        } else {
            &mut other
        };
        side.push(node);
    }
    if other.is_empty() {
        other.extend(one.pop());
    }
    let directions = format!("{} <> {}", list(&one), list(&other));
    cut_later(builder, &directions);
}

/// Returns true if `port-flaps` applies. It is left out where `path-flaps` covers it, that is, if
/// the symptom names no node.
fn one_node_on_knet(question: &Question) -> bool {
    let symptom = question.symptom;
    on_knet(question) && (symptom.and_then(Symptom::node).is_some() || !several_on_knet(question))
}

fn several_on_knet(question: &Question) -> bool {
    on_knet(question) && question.setup.machines.len() > 2
}

/// Cuts the network of the first link for a while. Some runs end during the failure, others after
/// it.
fn flap(builder: &mut ScheduleBuilder, directions: &str) {
    let at = builder.draw_time(RING_FORMED, RING_FORMED + 1.0);
    let observed_for = 4.4 * builder.token + 5.0;
    let length = builder.draw_time(1.0, 2.0 * observed_for);
    builder.start_all();
    builder.add_command(at, format_args!("link {directions} cut only=0"));
    if length < observed_for {
        builder.add_command(at + length, format_args!("link {directions} only=0"));
    }
    builder.run_until(at + observed_for);
}

fn path_flaps(builder: &mut ScheduleBuilder) {
    let directions = format!("{} <> {}", builder.victim, builder.next());
    flap(builder, &directions);
}

fn port_flaps(builder: &mut ScheduleBuilder) {
    let directions = format!("{} <> {}", builder.victim, list(&builder.others()));
    flap(builder, &directions);
}

//! Cause A: a node's interface is reconfigured while corosync runs, and is missing for a moment.
//!
//! Old versions of corosync then fall back to 127.0.0.1, and may abort. The simulated faults take
//! the interface down and up, either while the node is still alone or while it is a member.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::FactKind;
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder};
use crate::simulate::fault::{Circumstance, Fault, Victim, always};
use crate::simulate::remedy::for_late_network;

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'A',
    title: "interface reconfigured under a running corosync",
    mechanism,
    signs,
    advice: Advice {
        cause: "The interface of {} is taken down under the running corosync.",
        check: "journalctl -u NetworkManager -u networking  # on {}",
        remedy: "Give the interface a static address; restart corosync after changes.",
    },
    ..Cause::DEFAULTS
};

fn mechanism(is_knet: bool) -> &'static str {
    if is_knet {
        "Something takes the interface down, removes its addresses and puts both back, as a network manager does when it \
         reloads. The daemon continues alone; its links are up again two or three pings after the address is back."
    } else {
        "Something takes the interface down, removes its addresses and puts both back: Vagrant does so at every start, \
         a network manager when it reloads. A node that is alone, or has lost its token, checks its interface once a \
         second. If it is gone, corosync before 2.4.5 listens on 127.0.0.1 instead and does not even receive its own \
         messages; if two checks find it gone, corosync aborts one consensus timeout after the address is back. A gap of \
         one to two seconds meets one check or two, by chance. Only the machine that is up first is alone, and checks."
    }
}

fn signs(implementation: Implementation, _: bool) -> &'static [&'static str] {
    if implementation.falls_back_to_loopback() {
        &[
            "log of the node: `The network interface is down.`, then `... is now up.`; more than 1.5 s apart, then \
                 `Assertion 'token_memb_entries >= 1' failed` and an end by signal 6",
            "ss -lun on it during the gap: corosync bound to 127.0.0.1",
            "its tools: the last view, frozen, until the daemon exits",
        ]
    } else {
        &[
            "ip monitor, or the network manager's log: the address disappears and returns",
            "its tools: only itself, until a second or two after the address is back; the daemon keeps running",
            "capture: the node is silent, and its machine answers no ARP request for the address",
        ]
    }
}

/// Supports cause A if the node's address disappeared or it used 127.0.0.1. Rules it out if the
/// node or its machine kept sending.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment::default();
    let silent = |node| {
        let matching =
            |kind: &FactKind| matches!(kind, FactKind::Silent { node: n, .. } if *n == node);
        case.facts_matching(matching).next()
    };
    let gone = |kind: &FactKind| match kind {
        FactKind::Loopback { .. } | FactKind::AddressGone => true,
        FactKind::RepeatsArp { node } => case.is_out(*node),
        // The node must have been seen before; otherwise, its address was late.
        FactKind::NoArpReply { address, .. } => case
            .node_of(*address)
            .is_some_and(|node| case.speaks(node).is_some()),
        _ => false,
    };
    assessment.supported = case.because_all(gone, "");
    for fact in case.facts_matching(|kind| matches!(kind, FactKind::SendFailed { .. })) {
        let conclusion = "as when its interface or its route is gone";
        assessment.supported.push(case.to_reason(fact, conclusion));
    }
    for &(node, _) in &case.outside {
        let answers = case
            .facts_matching(|kind| *kind == FactKind::Answers { node })
            .next();
        if let Some(fact) = answers {
            let conclusion = "so its interface is up";
            assessment.ruled_out.push(case.to_reason(fact, conclusion));
        } else if let (Some(fact), None) = (case.speaks_outside(node), silent(node)) {
            let conclusion = "a daemon without its interface sends nothing until it is back";
            assessment.ruled_out.push(case.to_reason(fact, conclusion));
        } else {
            let name = case.facts.name(node);
            let text = format!(
                "{name} sends nothing while it is outside: its interface, daemon or cable may have failed"
            );
            assessment.silent.push(Reason { at: None, text });
        }
    }
    case.if_all_inside(
        &mut assessment,
        "a daemon without its interface sends nothing until it is back",
    );
    assessment
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "gap-alone",
        cause: &CAUSE,
        sentence: "{} is up first and alone when its interface goes down, loses its addresses and comes back, 0.1 to 3 s later",
        circumstance: Circumstance::Ordinary,
        victim: Victim::First,
        applies: always,
        remedies: for_late_network,
        draw: alone,
    },
    Fault {
        name: "gap-member",
        cause: &CAUSE,
        sentence: "{} is in the ring when its interface goes down, loses its addresses and comes back",
        circumstance: Circumstance::Mishap,
        victim: Victim::Fixed,
        applies: always,
        remedies: for_late_network,
        draw: member,
    },
];

/// Takes the victim's interface down and removes its addresses at `from` seconds, and restores them
/// `length` seconds later.
fn gap(builder: &mut ScheduleBuilder, from: f64, length: f64) {
    let victim = builder.victim;
    builder.add_command(from, format_args!("down {victim}"));
    builder.add_command(from, format_args!("flush {victim}"));
    builder.add_command(from + length, format_args!("up {victim}"));
}

fn alone(builder: &mut ScheduleBuilder) {
    let (gone, length) = (builder.draw_time(3.0, 4.0), builder.draw_time(0.1, 3.0));
    builder.start(0.0, &[builder.victim]);
    gap(builder, gone, length);
    let mut at = gone + length + 2.0;
    for node in builder.others() {
        builder.start(at, &[node]);
        at += builder.draw_time(0.0, 2.0);
    }
    builder.run_until_settled();
}

fn member(builder: &mut ScheduleBuilder) {
    let longest = (3.0 * builder.token).max(4.0);
    let (gone, length) = (
        builder.draw_time(RING_FORMED, RING_FORMED + 1.0),
        builder.draw_time(0.1, longest),
    );
    builder.start_all();
    gap(builder, gone, length);
    builder.run_until_settled();
}

//! Cause B: a second machine has a node's IP address.
//!
//! The other nodes then send to whichever machine answers ARP first. A capture shows it by the
//! Ethernet addresses.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::{CapturePoint, FactKind};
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
    letter: 'B',
    title: "a second owner of the node's address",
    mechanism,
    signs,
    advice: Advice {
        cause: "Another machine has the address of {}, too.",
        check: "ip neigh  # elsewhere: is the hardware address that of {}?",
        remedy: "Take the address from that machine, then `ip neigh flush all`.",
    },
    ..Cause::DEFAULTS
};

fn mechanism(_: bool) -> &'static str {
    "Another machine, such as a forgotten guest or a DHCP server of the virtual network, has the node's address \
         too. Each other node sends to the machine that answers its ARP request first; if that is the wrong one, the \
         node receives nothing from them, while they receive its packets."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &[
        "ip neigh on the others: a hardware address that is not the node's, or not the same on both",
        "capture: two hardware addresses answer for one address; joins of the node arrive, answers to it go elsewhere",
        "rings of the others re-formed again and again with no node joined or left",
    ]
}

/// Supports cause B if two machines claim an address, or if frames for an address go to another
/// machine than the one that sends from it.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment {
        supported: case.because_all(
            |kind| {
                matches!(
                    kind,
                    FactKind::TwoOwners { .. } | FactKind::Misdirected { .. }
                )
            },
            "",
        ),
        ..Assessment::default()
    };
    for fact in case.facts_matching(|kind| matches!(kind, FactKind::OneOwnerEach { .. })) {
        match case.facts.capture_point {
            CapturePoint::OnPath => assessment
                .ruled_out
                .push(case.to_reason(fact, "as seen where all traffic passes")),
            _ => assessment.silent.push(case.to_reason(
                fact,
                "but only from this host's view: check the neighbour tables of the other hosts, too",
            )),
        }
    }
    if assessment.supported.is_empty()
        && assessment.ruled_out.is_empty()
        && assessment.silent.is_empty()
    {
        let text = match case.facts.capture_point {
            CapturePoint::InNode(_) => {
                "a journal has no Ethernet addresses: check the neighbour tables"
            }
            _ => "no Ethernet addresses were captured: check the neighbour tables",
        };
        assessment.silent.push(Reason {
            at: None,
            text: text.into(),
        });
    }
    assessment
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "twin-at-start",
        cause: &CAUSE,
        sentence: "another machine also has the address of {} before the cluster starts",
        circumstance: Circumstance::Mishap,
        victim: Victim::Fixed,
        applies: always,
        remedies: |_, _| vec![Remedy::RemoveOwner],
        draw: at_start,
    },
    Fault {
        name: "twin-later",
        cause: &CAUSE,
        sentence: "another machine takes the address of {} while all nodes are together, and neighbour tables are refreshed",
        circumstance: Circumstance::Mishap,
        victim: Victim::Fixed,
        applies: always,
        remedies: |_, _| vec![Remedy::RemoveOwner],
        draw: later,
    },
];

fn at_start(builder: &mut ScheduleBuilder) {
    let victim = builder.victim;
    builder.add_command(0.0, format_args!("twin {victim} on"));
    for node in builder.nodes.clone() {
        let at = builder.draw_time(0.0, 1.0);
        builder.start(at, &[node]);
    }
    builder.run_until_settled();
}

fn later(builder: &mut ScheduleBuilder) {
    let (victim, at) = (
        builder.victim,
        builder.draw_time(RING_FORMED, RING_FORMED + 1.0),
    );
    builder.start_all();
    builder.add_command(at, format_args!("twin {victim} on"));
    builder.add_command(at, format_args!("forget {}", list(&builder.nodes)));
    builder.run_until_settled();
}

//! Cause D: a node's address is still missing when corosync starts, typically at boot.
//!
//! Without knet the daemon exits, and nothing restarts it. The simulated faults delay either the
//! address or the link.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::evidence::fact::FactKind;
use crate::evidence::judge::{Assessment, Case};
use crate::evidence::verdict::Reason;
use crate::simulate::builder::ScheduleBuilder;
use crate::simulate::fault::{Circumstance, Fault, Victim, always};
use crate::simulate::remedy::for_late_network;

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: Some(judge),
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'D',
    title: "address missing when corosync starts",
    mechanism,
    signs,
    advice: Advice {
        cause: "corosync starts on {} before it has its address.",
        check: "systemctl status corosync; ip -br addr  # on {}",
        remedy: "`Restart=on-failure` and `After=network-online.target` in its unit.",
    },
    ..Cause::DEFAULTS
};

fn mechanism(is_knet: bool) -> &'static str {
    if is_knet {
        "corosync is started at boot while the network is still being set up. On knet it runs alone and joins once its \
         address and link are up, if the nodelist has the machine's name."
    } else {
        "corosync is started at boot while the network is still being set up. A daemon that finds none of the listed \
         addresses on its machine exits at once, and is not restarted."
    }
}

fn signs(_: Implementation, is_knet: bool) -> &'static [&'static str] {
    if is_knet {
        &[
            "log: alone from the start, no link ever up; `Configured link number 0: local addr: ...` only repeats the file",
            "ip -br addr on it: the address of `ring0_addr` is missing",
        ]
    } else {
        &[
            "the daemon has exited with status 20 (2.x), 8 (3.x: no such address) or 15 (3.x: address there, link down)",
            "capture: the others' joins to it are answered by ICMP port unreachable",
        ]
    }
}

/// Supports cause D if a node never sent anything and its port or address was unreachable. Rules it
/// out if the node sent something.
fn judge(case: &Case<'_>) -> Assessment {
    let mut assessment = Assessment {
        supported: case.because_all(|kind| *kind == FactKind::AddressMissing, ""),
        ..Assessment::default()
    };
    for &(node, _) in &case.outside {
        if let Some(fact) = case.speaks(node) {
            assessment
                .ruled_out
                .push(case.to_reason(fact, "so its daemon is running"));
            continue;
        }
        let absent = |kind: &FactKind| match kind {
            FactKind::Refused { host, last, .. } => *last && case.node_of(*host) == Some(node),
            FactKind::NoArpReply { address, .. } => case.node_of(*address) == Some(node),
            _ => false,
        };
        let absent = case.because_all(
            absent,
            "and it never sent anything: its daemon is not running",
        );
        if absent.is_empty() {
            assessment.silent.push(Reason {
                at: None,
                text: format!(
                    "{} never sent anything, but nothing shows that its port is closed",
                    case.facts.name(node)
                ),
            });
        }
        assessment.supported.extend(absent);
    }
    case.if_all_inside(&mut assessment, "so its daemon is running");
    assessment
}

const FAULTS: &[Fault] = &[
    Fault {
        name: "late-address",
        cause: &CAUSE,
        sentence: "corosync on {} starts up to a second before its address is assigned",
        circumstance: Circumstance::Ordinary,
        victim: Victim::Any,
        applies: always,
        remedies: for_late_network,
        draw: late_address,
    },
    Fault {
        name: "late-link",
        cause: &CAUSE,
        sentence: "corosync on {} starts up to five seconds before its interface is up; the address is already assigned",
        circumstance: Circumstance::Ordinary,
        victim: Victim::Any,
        applies: always,
        remedies: for_late_network,
        draw: late_link,
    },
];

fn late_address(builder: &mut ScheduleBuilder) {
    let victim = builder.victim;
    let late = builder.draw_time(0.0, 1.0);
    builder.add_command(0.0, format_args!("flush {victim}"));
    builder.start(0.0, &builder.others());
    builder.start(0.5, &[victim]);
    builder.add_command(0.5 + late, format_args!("up {victim}"));
    builder.run_until_settled();
}

fn late_link(builder: &mut ScheduleBuilder) {
    let victim = builder.victim;
    let late = builder.draw_time(1.0, 5.0);
    builder.add_command(0.0, format_args!("down {victim}"));
    builder.start(0.0, &builder.others());
    builder.start(0.5, &[victim]);
    builder.add_command(0.5 + late, format_args!("up {victim}"));
    builder.run_until_settled();
}

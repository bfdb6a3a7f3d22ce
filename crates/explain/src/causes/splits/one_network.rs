//! Cause I: all links of a node are in the same network, so they give no redundancy.
//!
//! The simulated fault cuts the network of link 0, which only splits the cluster if the files have
//! this flaw. Captures don't show it.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::simulate::Question;
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, on_knet};
use crate::simulate::remedy::Remedy;

pub(crate) const SPLIT: SplitCause = SplitCause {
    cause: &CAUSE,
    judge: None,
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'I',
    title: "all links of a node in one network",
    mechanism,
    signs,
    advice: Advice {
        cause: "All links run through one network, and fail together.",
        check: "ip route get ADDRESS  # for each link: is the interface the same?",
        remedy: "Give the second link a network, card and switch of its own.",
    },
    is_in_files: true,
    ..Cause::DEFAULTS
};

fn mechanism(_: bool) -> &'static str {
    "The addresses of several links are in one network: the kernel sends the traffic of all of them through the same \
         interface, so one cable, network card or switch takes them all down, and the node is alone."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &[
        "log (info): every link to every other node `is down` at the same moment",
        "ip route get ADDRESS, for a node's address on each link: the same interface",
    ]
}

const FAULTS: &[Fault] = &[Fault {
    name: "one-cable",
    cause: &CAUSE,
    sentence: "the cable or switch port of link 0 of {} fails, and with it every link in the same network",
    circumstance: Circumstance::Mishap,
    victim: Victim::Fixed,
    applies: several_links,
    remedies: |_, _| vec![Remedy::SecondLink],
    draw: one_cable,
}];

fn several_links(question: &Question) -> bool {
    let mut machines = question.setup.machines.values();
    on_knet(question) && machines.any(|machine| machine.addresses.len() > 1)
}

fn one_cable(builder: &mut ScheduleBuilder) {
    let at = builder.draw_time(RING_FORMED, RING_FORMED + 1.0);
    let directions = format!("{} <> {}", builder.victim, list(&builder.others()));
    builder.start_all();
    builder.add_command(at, format_args!("link {directions} cut only=0"));
    builder.run_until_settled();
}

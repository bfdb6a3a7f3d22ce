//! Packets above a certain size lost.

use ringwright_sims::Implementation;

use super::Split;
use crate::cause::{Advice, Cause};
use crate::simulate::draft::{Draft, TOGETHER, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, on_knet};
use crate::simulate::remedy::Remedy;

pub(crate) const SPLIT: Split = Split {
    cause: &CAUSE,
    judge: None,
    faults: FAULTS,
};

const CAUSE: Cause = Cause {
    letter: 'J',
    title: "packets above a certain size lost",
    mechanism,
    signs,
    advice: Advice {
        cause: "Long packets to {} get lost, and short ones pass.",
        check: "ping -M do -s 1472 {}  # no answer; with -s 1000 there is",
        remedy: "Repair the MTU of the VPN or tunnel, or set `knet_mtu: 1200`.",
    },
    // A lost message is requested thousands of times.
    cost: 10,
    ..Cause::USUAL
};

fn mechanism(_: bool) -> &'static str {
    "A tunnel, a VPN or a cloud network carries shorter packets than the interfaces, and silently drops longer ones. \
         Pings and the token pass, messages do not, and every node keeps requesting them. corosync measures \
         each path when a link comes up, then every 30 s (`knet_pmtud_interval`), but not with `knet_mtu`."
}

fn signs(_: Implementation, _: bool) -> &'static [&'static str] {
    &[
        "log: `Retransmit List` many times a second with the same numbers, then `FAILED TO RECEIVE`",
        "log: `pmtud: possible MTU misconfiguration detected`",
        "ping -M do -s 1472 NODE gets no answer, -s 1000 does",
    ]
}

const FAULTS: &[Fault] = &[Fault {
    name: "long-packets",
    cause: &CAUSE,
    sentence: "long packets between {} and the others start getting lost, and a program sends a message that needs them",
    circumstance: Circumstance::Mishap,
    victim: Victim::Fixed,
    applies: on_knet,
    remedies: |_, _| vec![Remedy::ShorterPackets],
    draw: long_packets,
}];

/// Tunnels use 20 to 300 bytes of a packet, and are slow. A single message that never arrives is enough, and keeps the token busy.
fn long_packets(draft: &mut Draft) {
    let at = draft.time(TOGETHER, TOGETHER + 1.0);
    let longest = draft.rng.range(1172, 1452);
    let (victim, next) = (draft.victim, draft.next());
    let directions = format!("{victim} <> {}", list(&draft.others()));
    draft.start_all();
    draft.put(TOGETHER - 1.0, format_args!("join {next}:1 programs"));
    draft.put(
        at,
        format_args!("link {directions} delay=2ms len={longest}"),
    );
    let later = draft.time(0.1, 1.0);
    draft.put(at + later, format_args!("send {next}:1 programs 1400"));
    draft.run_until_settled();
}

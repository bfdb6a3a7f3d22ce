//! Cause J: packets above a certain size are lost, as in a tunnel with a smaller MTU.
//!
//! The simulated fault limits the packet length on one node's paths, and then has a client send a
//! long message. Captures aren't evaluated for it.

use ringwright_step::Implementation;

use super::SplitCause;
use crate::cause::{Advice, Cause};
use crate::simulate::builder::{RING_FORMED, ScheduleBuilder, list};
use crate::simulate::fault::{Circumstance, Fault, Victim, on_knet};
use crate::simulate::remedy::Remedy;

pub(crate) const SPLIT: SplitCause = SplitCause {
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
    // A lost message is requested thousands of times, which makes these schedules slow.
    cost: 10,
    ..Cause::DEFAULTS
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

/// Limits the packet length as a tunnel would, which takes 20 to 300 bytes of each packet and adds
/// delay. One long message is enough: it never arrives, and the requests for it keep the token
/// busy.
fn long_packets(builder: &mut ScheduleBuilder) {
    let at = builder.draw_time(RING_FORMED, RING_FORMED + 1.0);
    let longest = builder.rng.range(1172, 1452);
    let (victim, next) = (builder.victim, builder.next());
    let directions = format!("{victim} <> {}", list(&builder.others()));
    builder.start_all();
    builder.add_command(RING_FORMED - 1.0, format_args!("join {next}:1 programs"));
    builder.add_command(
        at,
        format_args!("link {directions} delay=2ms len={longest}"),
    );
    let later = builder.draw_time(0.1, 1.0);
    builder.add_command(at + later, format_args!("send {next}:1 programs 1400"));
    builder.run_until_settled();
}

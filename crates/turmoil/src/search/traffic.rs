//! Looks at the packets that are under way after each step, to aim faults at writes and to compare
//! runs.

use ringwright_faults::Rng;
use turmoil::{Protocol, Segment, SentRef, Sim};

use crate::recorder::{Recorder, Trigger};
use crate::timeline::{Event, Packet, PacketKind};
use crate::tunnel;

/// Describes one of turmoil's messages.
pub(super) fn identify(sent: &SentRef<'_>) -> Packet {
    let (from, to) = sent.pair();
    let (kind, number, len) = match sent.protocol() {
        Protocol::Udp(datagram) => {
            let end = datagram
                .0
                .last_chunk()
                .filter(|_| to.port() == tunnel::PORT);
            (
                PacketKind::Datagram,
                end.map_or(0, |bytes| u64::from_le_bytes(*bytes)),
                datagram.0.len(),
            )
        }
        Protocol::Tcp(Segment::Syn(_)) => (PacketKind::Syn, 0, 0),
        Protocol::Tcp(Segment::Data(number, bytes)) => (PacketKind::Data, *number, bytes.len()),
        Protocol::Tcp(Segment::Fin(number)) => (PacketKind::Fin, *number, 0),
        Protocol::Tcp(Segment::Rst) => (PacketKind::Reset, 0, 0),
    };
    Packet {
        from,
        to,
        kind,
        number,
        len,
    }
}

pub(super) fn digest(packet: &Packet) -> u64 {
    let ports = u64::from(packet.from.port()) << 48 | u64::from(packet.to.port()) << 32;
    Rng::new(packet.number ^ Rng::new(ports ^ packet.len as u64).bits()).bits()
}

/// The packets that were under way after the last step.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// The TCP segments, in turmoil's order.
    segments: Vec<Packet>,
    /// The sum of the datagrams' digests.
    datagrams: u64,
}

impl Traffic {
    /// Records what has changed since the last call.
    pub(super) fn record(&mut self, sim: &Sim<'_>, recorder: &mut Recorder) {
        let mut now = Self::default();
        sim.links(|links| {
            for packet in links.flatten().map(|sent| identify(&sent)) {
                if packet.kind == PacketKind::Datagram {
                    // A sum doesn't depend on the order in which turmoil lists the datagrams.
                    now.datagrams = now.datagrams.wrapping_add(digest(&packet));
                } else {
                    now.segments.push(packet);
                }
            }
        });
        if now.segments != self.segments {
            self.segments.sort_unstable();
            let mut new: Vec<_> = now
                .segments
                .iter()
                .filter(|segment| self.segments.binary_search(segment).is_err())
                .collect();
            new.sort_unstable();
            for &segment in new {
                let host = sim.reverse_lookup(segment.from.ip()).unwrap_or_default();
                if segment.kind == PacketKind::Data {
                    recorder
                        .triggers
                        .insert((Trigger::Write, host.as_str().into()));
                    let is_owner = || {
                        recorder
                            .owners
                            .iter()
                            .any(|(item, owner)| item.key.is_empty() && **owner == *host)
                    };
                    // turmoil gives the opening side a port from 49152 upwards, which is above a
                    // server's port.
                    if segment.from.port() > segment.to.port() && is_owner() {
                        recorder
                            .triggers
                            .insert((Trigger::OwnersRequest, host.as_str().into()));
                    }
                }
                recorder.push(host.into(), Event::Segment(segment));
            }
        }
        if now.datagrams != self.datagrams {
            recorder.push(std::sync::Arc::default(), Event::Datagrams(now.datagrams));
        }
        *self = now;
    }
}

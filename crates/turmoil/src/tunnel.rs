//! Plays a host's network stack: it carries the nodes' datagrams, pings and ICMP errors through one
//! turmoil UDP socket.

use std::future::poll_fn;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use bytes::{Buf, BufMut};
use ringwright_runtime::DATAGRAM_MAX;
use ringwright_runtime::host::QUOTED_LEN;
use turmoil::net::UdpSocket;

use crate::system::{Delivery, Outgoing, System};

/// The turmoil UDP port through which each host tunnels its nodes' datagrams, pings and ICMP
/// errors. No service uses port 4.
pub(crate) const PORT: u16 = 4;

/// The first byte of a frame that carries a datagram, or a ping if the destination port is 0. In
/// every frame, the two ports and the length follow, and then the bytes.
const PACKET: u8 = 0;
/// The first byte of a frame that says that a port is closed.
const REFUSAL: u8 = 1;
/// The first byte of a frame that answers a ping.
const PONG: u8 = 2;
/// The length of a frame's header, in bytes.
const HEADER_LEN: usize = 9;

/// The frames that wait to be sent, as one datagram for each host. Frames are combined because
/// turmoil's sockets only hold a few datagrams.
#[derive(Default)]
struct Frames(Vec<(IpAddr, Vec<u8>)>);

impl Frames {
    fn push(&mut self, kind: u8, from: u16, to: SocketAddr, bytes: &[u8]) {
        let last = self.0.iter().rposition(|(host, _)| *host == to.ip());
        let open = last.filter(|&at| self.0[at].1.len() < DATAGRAM_MAX);
        let at = open.unwrap_or_else(|| {
            self.0.push((to.ip(), Vec::new()));
            self.0.len() - 1
        });
        let datagram = &mut self.0[at].1;
        datagram.reserve(HEADER_LEN + bytes.len());
        datagram.put_u8(kind);
        datagram.put_u16(from);
        datagram.put_u16(to.port());
        datagram.put_u32(u32::try_from(bytes.len()).expect("a datagram is short"));
        datagram.put_slice(bytes);
    }
}

/// Plays the kernel's network stack for one host. It only returns with an error, such as the panic
/// of a task.
pub(crate) async fn serve(system: System, own: IpAddr) -> turmoil::Result {
    let system = &system;
    let any = match own {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, PORT)).await?;
    let mut buffer = vec![0; 2 * (DATAGRAM_MAX + HEADER_LEN)];
    while !system.has_panicked() {
        let mut frames = Frames::default();
        tokio::select! {
            biased;
            received = socket.recv_from(&mut buffer) => {
                let (len, peer) = received?;
                cross_link(system, len).await;
                receive(system, (peer.ip(), own), &buffer[..len], &mut frames);
            }
            () = poll_fn(|cx| system.poll_outgoing(cx)) => {}
        }
        // This keeps the time of a report right if the test steps the simulation itself.
        crate::recorder::with(|recorder| recorder.now());
        for outgoing in system.take_outgoing() {
            if let Outgoing::Packet { from, to, bytes } = outgoing {
                frames.push(PACKET, from.port(), to, &bytes);
            }
        }
        // A search would drop these datagrams on the link anyway, but there they would cost time in
        // each step.
        frames
            .0
            .retain(|(host, _)| !system.conditions.borrow().unreachable.contains(host));
        for (host, datagram) in frames.0 {
            cross_link(system, datagram.len()).await;
            // A datagram to an address without a host is lost.
            let _ = socket.send_to(&datagram, (host, PORT)).await;
        }
    }
    Err(system.panic_message().into())
}

/// Waits for the time that a datagram of this length needs on a narrow link.
async fn cross_link(system: &System, len: usize) {
    let rate = system.conditions.borrow().rate;
    if let Some(rate) = rate {
        tokio::time::sleep(Duration::from_secs(len as u64) / rate).await;
    }
}

/// Hands the frames of a datagram to the machine's sockets, and answers pings and packets for
/// closed ports.
fn receive(system: &System, (peer, own): (IpAddr, IpAddr), mut rest: &[u8], answers: &mut Frames) {
    while rest.len() >= HEADER_LEN {
        let kind = rest.get_u8();
        let [from, to] = [peer, own].map(|ip| SocketAddr::new(ip, rest.get_u16()));
        let len = rest.get_u32() as usize;
        let Some((bytes, after)) = rest.split_at_checked(len) else {
            return;
        };
        rest = after;
        match kind {
            REFUSAL => system.refuse(from, to, bytes),
            PACKET if to.port() == 0 && system.conditions.borrow().filters_pings => {}
            PACKET if to.port() == 0 => answers.push(PONG, 0, from, &[]),
            _ => {
                if system.deliver(from, to, bytes) == Delivery::Closed && kind == PACKET {
                    answers.push(REFUSAL, to.port(), from, &bytes[..len.min(QUOTED_LEN)]);
                }
            }
        }
    }
}

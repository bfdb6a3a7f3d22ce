//! Interprets the fuzzer's bytes as a packet, and as inputs of a node with two neighbours and two
//! links.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use ringwright_node::unstable::knet::packet::Packet;
use ringwright_node::unstable::knet::{Config, Input, Knet, MESSAGE_LEN_MAX, Output, Slots};
use ringwright_totem::{Instant, NodeId, Target};

/// Maximum number of outputs of one input: the longest message in the shortest packets to two nodes
/// over two links, and resent datagrams.
const OUTPUTS_MAX: usize = 2000;

pub(crate) fn run(data: &[u8]) {
    packet(data);
    inputs(data);
}

/// A decoded packet must survive encoding.
fn packet(data: &[u8]) {
    if let Ok(packet) = Packet::decode(data) {
        let mut bytes = Vec::new();
        packet.encode(&mut bytes);
        assert!(bytes.len() <= data.len());
        assert_eq!(Packet::decode(&bytes), Ok(packet));
    }
}

fn address(node: u8, link: u8) -> IpAddr {
    Ipv4Addr::new(10, 0, link % 2, 2 + node % 2).into()
}

fn config(nodes: u8, links: u8) -> Config {
    let paths = (0..nodes).flat_map(|node| (0..links).map(move |link| (node, link)));
    paths.fold(
        Config::new(NodeId(1), Duration::from_secs(1)),
        |config, (node, link)| {
            let address = SocketAddr::new(address(node, link), 5405);
            config.with_path(NodeId(u32::from(node) + 2), link, address)
        },
    )
}

/// Each input begins with its kind, a length and a node or link.
fn inputs(mut data: &[u8]) {
    let mut now = Instant::ZERO;
    let mut knet =
        Knet::new(now, config(2, 2), Slots::new(None, &[0; 32])).expect("a configuration");
    while let Some((&[kind, len, which], rest)) = data.split_first_chunk() {
        let (content, rest) = rest.split_at(rest.len().min(len.into()));
        data = rest;
        let link = which / 2;
        let to = address(which, link);
        let mut bytes = content.to_vec();
        let mtu = u16::from(len) * 40;
        let input = match kind % 9 {
            0..=2 => Input::Datagram {
                link: link % 2,
                from: to,
                bytes: &mut bytes,
            },
            3 => {
                bytes.resize(bytes.len() * 300, 0);
                let to = if which == 0 {
                    Target::All
                } else {
                    Target::Node(NodeId(which.into()))
                };
                Input::Send {
                    to,
                    message: &bytes,
                }
            }
            4 if link >= 0x80 => Input::Check(NodeId(which.into())),
            4 if link >= 0x40 => Input::Refused {
                link: link % 2,
                to: (
                    to,
                    ringwright_node::unstable::knet::PORT + u16::from(link % 2),
                )
                    .into(),
                quoted: content,
            },
            4 => Input::Unreachable { link: link % 2, to },
            5 if link >= 0x80 => Input::SendFailed {
                link: link % 2,
                to,
                kind: ringwright_node::unstable::knet::PacketType::Data,
                errors: u64::MAX,
                retries: mtu.into(),
            },
            5 => Input::TooLong {
                link: link % 2,
                to,
                mtu,
            },
            6 => Input::Reconfigure(config(which % 3, 1 + len % 2)),
            7 => {
                now = now + Duration::from_millis(len.into());
                Input::Timeout
            }
            _ => {
                now = knet.poll_timeout().unwrap_or(now).max(now);
                Input::Timeout
            }
        };
        // Invalid inputs are refused.
        let _ = knet.handle_input(now, input);
        answer(&mut knet, now, which);
    }
}

/// Handles the outputs. The neighbours answer pings and probes if `answers` is even, so that links
/// come up.
fn answer(knet: &mut Knet, now: Instant, answers: u8) {
    for count in 0.. {
        assert!(count < OUTPUTS_MAX, "endless outputs");
        match knet.poll_output() {
            None => return,
            Some(Output::Transmit {
                link, to, bytes, ..
            }) => {
                let mut reply = bytes.to_vec();
                let is_question = reply[1] == 0x81 || reply[1] == 0x83 && reply.len() < 1472;
                if is_question && answers.is_multiple_of(2) {
                    reply[1] += 1;
                    let IpAddr::V4(address) = to.ip() else {
                        unreachable!("only IPv4")
                    };
                    reply[3] = address.octets()[3];
                    let input = Input::Datagram {
                        link,
                        from: to.ip(),
                        bytes: &mut reply,
                    };
                    knet.handle_input(now, input).expect("a datagram");
                }
            }
            Some(Output::Deliver { message, .. }) => assert!(message.len() <= MESSAGE_LEN_MAX),
            Some(
                Output::Event(_)
                | Output::Relayed(_)
                | Output::SlowReassembly(_)
                | Output::Gone(_)
                | Output::PortReported(_)
                | Output::Restarted(_),
            ) => {}
        }
    }
}

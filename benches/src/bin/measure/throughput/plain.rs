//! Measures plain UDP from one host to all others, as the upper limit for `measure throughput`.
//!
//! The sender uses no protocol, and the receivers only count bytes and report their sum in a
//! receipt. The bytes in flight to each receiver are limited, so that its buffers don't overflow.

use std::io::{self, ErrorKind, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use quinn_udp::{BATCH_SIZE, RecvMeta, Transmit, UdpSocketState};
use ringwright_run::bench::sample::float;
use tokio::time::Instant;

use crate::daemons::address;

/// Fills a packet of 1,500 bytes.
const PAYLOAD: usize = 1472;
const PORT: u16 = 5499;
/// Maximum number of bytes in flight to one receiver.
const WINDOW: u64 = 1 << 20;
/// Time without a receipt after which everything in flight is considered lost.
const LOST: Duration = Duration::from_millis(20);

/// A socket, and its support for batched system calls.
struct Socket {
    /// The socket.
    socket: UdpSocket,
    /// The state that `quinn-udp` needs for batches and segmentation offload.
    state: UdpSocketState,
}

impl Socket {
    fn bind() -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT))?;
        let state = UdpSocketState::new((&socket).into())?;
        // As much as the system allows.
        let _ = state.set_recv_buffer_size((&socket).into(), 8 << 20);
        let _ = state.set_send_buffer_size((&socket).into(), 8 << 20);
        Ok(Self { socket, state })
    }

    /// Waits until something can be received, for a millisecond at most.
    fn wait(&self) -> io::Result<()> {
        let mut sockets = [PollFd::new(self.socket.as_fd(), PollFlags::POLLIN)];
        poll(&mut sockets, PollTimeout::from(1_u8))?;
        Ok(())
    }
}

/// Counts the bytes received, and reports the sum to the sender after each system call. Runs until
/// it is killed.
pub(crate) fn count() -> io::Result<()> {
    let Socket { socket, state } = &Socket::bind()?;
    let mut buffers = vec![0; BATCH_SIZE << 16];
    let (mut from, mut sum) = (None, 0_u64);
    loop {
        let mut metas = [RecvMeta::default(); BATCH_SIZE];
        let mut slots: Vec<_> = buffers
            .chunks_exact_mut(1 << 16)
            .map(IoSliceMut::new)
            .collect();
        match state.recv(socket.into(), &mut slots, &mut metas) {
            Ok(filled) => {
                for meta in &metas[..filled] {
                    // An empty datagram announces a new measurement.
                    let is_new = from.replace(meta.addr) != Some(meta.addr) || meta.len == 0;
                    sum = if is_new { 0 } else { sum };
                    sum += meta.len as u64;
                }
                if let Some(sender) = from {
                    // The next receipt replaces a lost one.
                    let _ = socket.send_to(&sum.to_le_bytes(), sender);
                }
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                let mut sockets = [PollFd::new(socket.as_fd(), PollFlags::POLLIN)];
                poll(&mut sockets, PollTimeout::NONE)?;
            }
            Err(error) => return Err(error),
        }
    }
}

/// A receiver as the sender sees it.
struct Receiver {
    /// Its address and port.
    address: SocketAddr,
    /// The bytes sent to it, less those given up as lost.
    sent: u64,
    /// The bytes that it has received, according to its last receipt.
    received: u64,
    /// When that receipt arrived.
    last_receipt: Instant,
}

/// Sends to hosts 2 to `nodes` for some seconds. Returns the lowest rate at which one of them
/// received, in bytes per second.
pub(crate) fn send(nodes: u32, seconds: u32) -> io::Result<f64> {
    let own = Socket::bind()?;
    let start = Instant::now();
    let receiver = |node| Receiver {
        address: (address(node), PORT).into(),
        sent: 0,
        received: 0,
        last_receipt: start,
    };
    let mut receivers: Vec<_> = (2..=nodes).map(receiver).collect();
    for receiver in &receivers {
        own.socket.send_to(&[], receiver.address)?;
    }
    let segments = own
        .state
        .max_gso_segments()
        .min((u16::MAX as usize) / PAYLOAD);
    let packets = vec![b'.'; segments * PAYLOAD];
    while start.elapsed() < Duration::from_secs(seconds.into()) {
        let mut is_idle = true;
        for receiver in &mut receivers {
            if receiver.sent.saturating_sub(receiver.received) < WINDOW {
                let transmit = Transmit {
                    destination: receiver.address,
                    ecn: None,
                    contents: &packets,
                    segment_size: (segments > 1).then_some(PAYLOAD),
                    src_ip: None,
                };
                match own.state.try_send((&own.socket).into(), &transmit) {
                    Ok(()) => receiver.sent += packets.len() as u64,
                    Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                    Err(error) => return Err(error),
                }
                is_idle = false;
            }
        }
        if is_idle {
            own.wait()?;
        }
        read_receipts(&own.socket, &mut receivers)?;
    }
    let min = receivers.iter().map(|receiver| receiver.received).min();
    Ok(float(min.unwrap_or(0)) / start.elapsed().as_secs_f64())
}

fn read_receipts(socket: &UdpSocket, receivers: &mut [Receiver]) -> io::Result<()> {
    let now = Instant::now();
    let mut receipt = [0; 8];
    loop {
        match socket.recv_from(&mut receipt) {
            Ok((_, from)) => {
                let mut all = receivers.iter_mut();
                if let Some(receiver) = all.find(|receiver| receiver.address == from) {
                    receiver.received = u64::from_le_bytes(receipt);
                    receiver.last_receipt = now;
                }
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(error),
        }
    }
    for receiver in receivers {
        if now - receiver.last_receipt > LOST {
            receiver.sent = receiver.received;
            receiver.last_receipt = now;
        }
    }
    Ok(())
}

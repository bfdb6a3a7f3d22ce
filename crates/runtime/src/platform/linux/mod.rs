//! The parts of sockets and timers that only Linux has.

mod error_queue;
mod timer;

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd};

use nix::sys::socket::{setsockopt, sockopt};
use quinn_udp::{Transmit, UdpSocketState};
use socket2::{Domain, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::Receiver;
use crate::host::Report;
pub(super) use timer::Timer;

/// Kernel buffer size for each direction that a privileged process gets beyond `net.core.rmem_max`
/// and `net.core.wmem_max`, the same as libknet's: a token visit may cause a megabyte of traffic.
const KERNEL_BUFFER_FORCED: usize = 8 << 20;

/// The readiness that means a datagram or an error report.
const INPUT: Interest = Interest::READABLE.add(Interest::ERROR);

/// A socket with an error queue and receive offload. It is only watched for input. Otherwise each
/// sent datagram would wake the runtime again when the kernel frees its buffer.
#[derive(Debug)]
pub(super) struct Socket {
    watched: AsyncFd<UdpSocket>,
    /// The kernel's support for several datagrams per call.
    offload: UdpSocketState,
}

/// Sets whether the kernel may coalesce received datagrams. An error is ignored, because a kernel
/// without this option never coalesces.
pub(super) fn set_receive_offload(socket: &impl AsFd, is_on: bool) {
    let _ = setsockopt(socket, sockopt::UdpGroSegment, &is_on);
}

impl Socket {
    /// Registers a bound socket. If `is_unfragmented` is true, it is for knet, and gets libknet's
    /// buffers if this process may have them.
    pub(super) fn new(socket: UdpSocket, is_unfragmented: bool) -> io::Result<Self> {
        let own = socket.local_addr()?;
        let offload = if is_unfragmented {
            // Without the privilege, the normal buffers remain.
            let _ = setsockopt(&socket, sockopt::RcvBufForce, &KERNEL_BUFFER_FORCED);
            let _ = setsockopt(&socket, sockopt::SndBufForce, &KERNEL_BUFFER_FORCED);
            UdpSocketState::new((&socket).into())?
        } else {
            // quinn-udp disables fragmentation on the socket that it is given, but the tokens of
            // large rings need fragmentation. So it gets a temporary socket.
            let temporary = socket2::Socket::new(Domain::for_address(own), Type::DGRAM, None)?;
            UdpSocketState::new((&temporary).into())?
        };
        set_receive_offload(&socket, true);
        // A sandbox may lack the error queue. A dead process is then noticed by its silence, as
        // with the portable variant.
        let _ = error_queue::enable(&socket, own.ip());
        Ok(Self {
            watched: watch(socket, INPUT)?,
            offload,
        })
    }

    pub(super) fn segments_max(&self) -> usize {
        self.offload.max_gso_segments()
    }

    pub(super) fn send(&self, to: SocketAddr, contents: &[u8], segment: usize) -> io::Result<()> {
        let transmit = Transmit {
            destination: to,
            ecn: None,
            contents,
            segment_size: Some(segment),
            src_ip: None,
        };
        self.offload
            .try_send(self.watched.get_ref().into(), &transmit)
    }

    /// Receives one batch. Returns `WouldBlock` if no more datagrams are pending afterwards, which
    /// makes tokio wait for the next datagram without another system call.
    pub(super) fn receive(
        &self,
        receiver: &mut Receiver,
        take: impl FnMut(Option<&mut [u8]>, SocketAddr),
    ) -> io::Result<()> {
        self.watched.try_io(Interest::READABLE, |socket| {
            if receiver.receive_batch(&self.offload, socket.into(), take)? {
                Err(io::ErrorKind::WouldBlock.into())
            } else {
                Ok(())
            }
        })
    }

    pub(super) async fn when_writable(&self, send: impl Fn() -> io::Result<()>) -> io::Result<()> {
        // The socket itself is only registered for input, so a duplicate of its descriptor is
        // registered for the length of this wait.
        let socket = watch(self.watched.get_ref().try_clone()?, Interest::WRITABLE)?;
        socket.async_io(Interest::WRITABLE, move |_| send()).await
    }

    pub(super) async fn ready(&self) -> io::Result<()> {
        self.watched.ready(INPUT).await.map(drop)
    }

    pub(super) fn report(&self) -> Option<Report> {
        // An error is reported again by the next receive.
        self.watched.try_io(Interest::ERROR, error_queue::next).ok()
    }
}

/// Registers a descriptor with tokio.
#[expect(
    deprecated,
    reason = "the other constructor is unsafe, for types that change their descriptor; sockets and timers keep theirs"
)]
fn watch<T: AsRawFd>(descriptor: T, interest: Interest) -> io::Result<AsyncFd<T>> {
    AsyncFd::with_interest(descriptor, interest)
}

//! The receive buffers of a real socket. On Linux, one system call fills several of them, each with
//! datagrams that the kernel may have coalesced (GRO).

use std::io;
use std::net::SocketAddr;

#[cfg(target_os = "linux")]
use quinn_udp::{RecvMeta, UdpSockRef, UdpSocketState};

use crate::DATAGRAM_MAX;

/// Buffer size: one byte more than the longest datagram, to detect longer ones.
const SLOT: usize = DATAGRAM_MAX + 1;

/// Receive buffers.
///
/// Every slot must have space for the longest datagram. The same slots are therefore reused for
/// each call, and the received datagrams, which are usually short, must be copied out of them.
#[derive(Debug)]
pub(crate) struct Receiver {
    slots: Vec<u8>,
    /// True once a system call has filled several slots.
    #[cfg(target_os = "linux")]
    has_seen_batch: bool,
}

impl Receiver {
    /// Maximum number of slots filled by one system call. Each holds one datagram, or several from
    /// one sender that the kernel has coalesced.
    pub(super) const SLOTS_MAX: usize = 16;

    pub(super) fn new(slots: usize) -> Self {
        Self {
            slots: vec![0; slots * SLOT],
            #[cfg(target_os = "linux")]
            has_seen_batch: false,
        }
    }

    /// Passes one pending datagram to `take`; `None` stands for a datagram that is too long.
    pub(super) fn receive_one(
        &mut self,
        socket: &tokio::net::UdpSocket,
        take: impl FnOnce(Option<&mut [u8]>, SocketAddr),
    ) -> io::Result<()> {
        let (len, from) = socket.try_recv_from(&mut self.slots)?;
        take((len <= DATAGRAM_MAX).then(|| &mut self.slots[..len]), from);
        Ok(())
    }

    /// Passes pending datagrams to `take`, up to one system call's worth; `None` stands for a
    /// datagram that is too long. Returns true if no more are pending.
    #[cfg(target_os = "linux")]
    pub(super) fn receive_batch(
        &mut self,
        state: &UdpSocketState,
        socket: UdpSockRef<'_>,
        mut take: impl FnMut(Option<&mut [u8]>, SocketAddr),
    ) -> io::Result<bool> {
        let mut metas = [RecvMeta::default(); Self::SLOTS_MAX];
        let mut slots = self.slots.chunks_exact_mut(SLOT);
        let count = slots.len();
        let mut slots: [_; Self::SLOTS_MAX] =
            std::array::from_fn(|_| io::IoSliceMut::new(slots.next().unwrap_or_default()));
        let filled = state.recv(socket, &mut slots[..count], &mut metas[..count])?;
        for (slot, meta) in slots.iter_mut().zip(&metas).take(filled) {
            // With receive offload, a slot holds several datagrams of `stride` bytes each, of which
            // the last may be shorter.
            let mut rest = &mut slot[..meta.len];
            loop {
                let (datagram, after) = rest.split_at_mut(rest.len().min(meta.stride));
                let fits = datagram.len() <= DATAGRAM_MAX;
                take(fits.then_some(datagram), meta.addr);
                rest = after;
                if rest.is_empty() {
                    break;
                }
            }
        }
        // An unused slot only shows that the socket is empty if the system fills as many slots as
        // it can. An emulation of Linux may return one datagram for each call, and there only
        // `WouldBlock` shows it.
        self.has_seen_batch |= filled > 1;
        Ok(self.has_seen_batch && filled < count)
    }
}

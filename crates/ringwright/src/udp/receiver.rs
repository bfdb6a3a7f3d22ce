//! Receives several datagrams with one system call, and splits the datagrams that the kernel has coalesced (GRO). Each real `Port` has one
//! [`Receiver`].

use std::io::{self, IoSliceMut};
use std::net::SocketAddr;

use quinn_udp::{RecvMeta, UdpSockRef, UdpSocketState};

use crate::DATAGRAM_MAX;

/// Maximum number of buffers filled by one system call. Each holds one datagram, or several from one sender that the kernel has
/// coalesced.
const SLOTS: usize = 16;

/// Buffer size: one byte more than the longest datagram, to detect longer ones.
const SLOT: usize = DATAGRAM_MAX + 1;

/// Receive buffers.
///
/// Every slot must have space for the longest datagram. The same slots are therefore reused for each call, and the received datagrams,
/// which are usually short, must be copied out of them.
#[derive(Debug)]
pub(crate) struct Receiver {
    /// The memory of all slots.
    slots: Vec<u8>,
}

impl Receiver {
    pub(crate) fn new() -> Self {
        Self {
            slots: vec![0; SLOTS * SLOT],
        }
    }

    /// Passes pending datagrams to `take`, up to one system call's worth; `None` stands for one that is too long. Returns true if no
    /// more are pending.
    pub(crate) fn receive(
        &mut self,
        state: &UdpSocketState,
        socket: UdpSockRef<'_>,
        mut take: impl FnMut(Option<&mut [u8]>, SocketAddr),
    ) -> io::Result<bool> {
        let mut metas = [RecvMeta::default(); SLOTS];
        let mut slots = self.slots.chunks_exact_mut(SLOT).map(IoSliceMut::new);
        let mut slots: [_; SLOTS] =
            std::array::from_fn(|_| slots.next().expect("there are SLOTS slots"));
        let filled = state.recv(socket, &mut slots, &mut metas)?;
        for (slot, meta) in slots.iter_mut().zip(&metas).take(filled) {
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
        Ok(filled < SLOTS)
    }
}

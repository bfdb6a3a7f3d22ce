//! The socket of the transport `udpu`, which sends a datagram for all nodes to each node
//! separately.
//!
//! During a long burst, a second thread sends to half of the nodes.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::{NodeId, Target};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Udp;
use super::coalesce::Coalescer;
use super::port::Port;
use super::send_thread::{Burst, SendThread, UnsentRun};
use crate::{BATCH_MAX, Batch, Counters};

/// The number of datagrams from which a call counts as a burst. A token visit only sends this many
/// when the ring is busy.
const BURST_MIN: usize = 32;

/// A second thread only helps if a burst would take at least this long to send.
const SHARED_MIN: Duration = Duration::from_micros(300);

/// The socket of the transport `udpu`.
#[derive(Debug)]
pub(super) struct Unicast {
    port: Port,
    coalescer: Coalescer,
    /// The nodes that this thread sends to in the current call.
    nodes: Vec<(NodeId, SocketAddr)>,
    /// The time that sending one datagram to one node took in the last burst. With a network card
    /// that splits runs, it is a tenth as long.
    cost: Duration,
}

impl Unicast {
    pub(super) fn bind(udp: &Udp) -> io::Result<Self> {
        let own = udp.own()?;
        Ok(Self {
            port: Port::open(own)?,
            coalescer: Coalescer::default(),
            nodes: Vec::new(),
            cost: Duration::ZERO,
        })
    }

    pub(super) async fn send(
        &mut self,
        udp: &Udp,
        datagrams: &[(Target, Bytes)],
    ) -> io::Result<()> {
        let others = udp.nodes.iter().filter(|(node, _)| *node != udp.me);
        self.nodes.clear();
        self.nodes
            .extend(others.map(|&(node, address)| (node, SocketAddr::new(address, udp.port))));
        let start = (datagrams.len() >= BURST_MIN).then(Instant::now);
        let shared = start.and_then(|_| self.share_with_send_thread(datagrams));
        let mut result = Ok(());
        let mut rest = datagrams;
        while let Some(run) = self.coalescer.next_run(&mut rest, self.port.segments_max()) {
            for address in run.addresses(&self.nodes) {
                // A failure for one node must not keep the datagrams from the other nodes, so it is
                // only remembered.
                result = result.and(self.port.send(address, &run).await);
            }
        }
        if let Some(start) = start {
            self.cost = start.elapsed() / self.packets(datagrams).max(1);
        }
        if let Some(shared) = shared {
            for unsent in shared.await.unwrap_or_default() {
                let run = unsent.run();
                result = result.and(self.port.send(run.to, &run).await);
            }
        }
        result
    }

    /// Returns the number of packets that this thread sends for these datagrams.
    fn packets(&self, datagrams: &[(Target, Bytes)]) -> u32 {
        u32::try_from(datagrams.len() * self.nodes.len()).unwrap_or(u32::MAX)
    }

    /// Hands half of the nodes to the [`SendThread`] if the burst would take long.
    fn share_with_send_thread(
        &mut self,
        datagrams: &[(Target, Bytes)],
    ) -> Option<oneshot::Receiver<Vec<UnsentRun>>> {
        // Sharing costs a copy of the list and a wake-up. With segmentation offload, sending is so
        // fast that the second thread would slow it down.
        if self.cost * self.packets(datagrams) < SHARED_MIN || self.nodes.len() < 2 {
            return None;
        }
        let sender = self.port.sender()?.clone();
        let thread = SendThread::get()?;
        // The node that gets the token sorts first, and so stays with this thread.
        if let Some((next, _)) = datagrams.iter().find(|(to, _)| *to != Target::All) {
            self.nodes
                .sort_by_key(|(node, _)| Target::Node(*node) != *next);
        }
        let half = self.nodes.len().div_ceil(2);
        let unsent = thread.send(Burst {
            sender,
            datagrams: datagrams.to_vec(),
            nodes: self.nodes[half..].to_vec(),
        })?;
        self.nodes.truncate(half);
        Some(unsent)
    }

    pub(super) async fn receive(&mut self, udp: &Udp, batch: &mut Batch) -> io::Result<()> {
        self.port.ready().await?;
        let mut drained = false;
        while !drained && batch.len() < BATCH_MAX {
            drained = self.port.receive(|datagram, from| {
                let is_listed = || udp.nodes.iter().any(|&(_, address)| address == from.ip());
                let taken = !udp.block_unlisted || is_listed();
                if taken {
                    batch.push_back(datagram);
                }
                taken
            })?;
        }
        Ok(())
    }

    pub(super) fn refused(&self) -> Option<IpAddr> {
        self.port.refused()
    }

    pub(super) fn drain(&mut self) {
        self.port.drain();
    }

    pub(super) fn counters(&self) -> Counters {
        self.port.counters
    }
}

// These tests rely on how Linux treats the broadcast address of its loopback network.
#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// Held by each test that needs the [`SendThread`]. The process has only one such thread, which
    /// declines a burst while the burst of another test is waiting.
    static SEND_THREAD: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

    /// Binds nodes 1 to 3 on the loopback network. Node 1 takes sending for slow. Returns `None` if
    /// the machine only has 127.0.0.1.
    fn nodes(port: u16) -> Option<Vec<(Udp, Unicast)>> {
        std::net::UdpSocket::bind("127.0.0.2:0").ok()?;
        let all: Vec<_> = (1..=3)
            .map(|id| (NodeId(id.into()), IpAddr::from([127, 54, 5, id])))
            .collect();
        let bind = |&(me, _): &(NodeId, IpAddr)| {
            let udp = Udp {
                port,
                ..Udp::unicast(me, all.clone())
            };
            let socket = Unicast {
                cost: SHARED_MIN,
                ..Unicast::bind(&udp).unwrap()
            };
            (udp, socket)
        };
        Some(all.iter().map(bind).collect())
    }

    /// Returns a burst with a token for node 3 in its middle.
    fn burst() -> Vec<(Target, Bytes)> {
        let to = |index| {
            if index == 20 {
                Target::Node(NodeId(3))
            } else {
                Target::All
            }
        };
        (0..40)
            .map(|index| (to(index), vec![index; 100].into()))
            .collect()
    }

    async fn received((udp, socket): &mut (Udp, Unicast), count: usize) -> Vec<u8> {
        let mut batch = Batch::new();
        while batch.len() < count {
            socket.receive(udp, &mut batch).await.unwrap();
        }
        batch.iter().map(|datagram| datagram[0]).collect()
    }

    #[tokio::test]
    async fn a_shared_burst_arrives_in_order() {
        let _turn = SEND_THREAD.lock().await;
        let Some(mut nodes) = nodes(5405) else { return };
        let (udp, socket) = &mut nodes[0];
        socket.send(udp, &burst()).await.unwrap();
        if SendThread::get().is_some() {
            assert!(
                matches!(socket.nodes[..], [(NodeId(3), _)]),
                "the thread served node 2"
            );
        }
        assert!(
            received(&mut nodes[1], 39)
                .await
                .into_iter()
                .eq((0..20).chain(21..40))
        );
        assert!(received(&mut nodes[2], 40).await.into_iter().eq(0..40));
    }

    #[tokio::test]
    async fn failures_of_the_thread_are_counted_and_returned() {
        let _turn = SEND_THREAD.lock().await;
        let Some(mut nodes) = nodes(5406) else { return };
        let (udp, socket) = &mut nodes[0];
        // The socket may not broadcast.
        udp.nodes[1].1 = IpAddr::from([127, 255, 255, 255]);
        let error = socket.send(udp, &burst()).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
        assert_eq!(socket.counters().unsent, 39);
        assert!(received(&mut nodes[2], 40).await.into_iter().eq(0..40));
    }
}

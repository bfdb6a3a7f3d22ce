//! Carries a replica's reports straight to the other members, past the ring.

use std::collections::BTreeSet;

use bytes::Bytes;
use ringwright_node::NodeId;
use tokio::sync::mpsc;

use crate::Node;
use crate::request::Topic;

/// The most reports that wait for the replica's task. Later ones replace those that are lost.
const WAITING_MAX: usize = 1024;

pub(super) struct Direct {
    /// The beginning of each datagram: its topic, the replica's name, and this node.
    head: Vec<u8>,
    arrived: mpsc::Receiver<Bytes>,
}

impl Direct {
    pub(super) async fn open(node: &Node, name: &str) -> Self {
        // No name's key begins with that of another.
        let key = [&name.len().to_le_bytes()[..1], name.as_bytes()].concat();
        Self {
            arrived: node.listen(Topic::Replicas, &key, WAITING_MAX).await,
            head: [
                Topic::Replicas.header(),
                key,
                node.me().0.to_le_bytes().into(),
            ]
            .concat(),
        }
    }

    pub(super) fn send(&self, node: &Node, members: &BTreeSet<u32>, message: &[u8]) {
        let datagram = Bytes::from([&self.head, message].concat());
        let others = members
            .iter()
            .map(|id| NodeId(*id))
            .filter(|id| *id != node.me());
        node.send_direct(others.map(|id| (id, datagram.clone())).collect());
    }

    /// Waits for a report and its sender; `None` once the node has ended. Cancel safe.
    pub(super) async fn recv(&mut self) -> Option<(u32, Bytes)> {
        loop {
            if let Some(report) = split(&self.arrived.recv().await?) {
                return Some(report);
            }
        }
    }

    pub(super) fn try_recv(&mut self) -> Option<(u32, Bytes)> {
        split(&self.arrived.try_recv().ok()?)
    }
}

fn split(content: &Bytes) -> Option<(u32, Bytes)> {
    let (from, message) = content.split_first_chunk()?;
    Some((u32::from_le_bytes(*from), content.slice_ref(message)))
}

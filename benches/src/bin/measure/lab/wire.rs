//! Watches the frames on the bridge: which rings are proposed, and which nodes have installed them.
//!
//! This works for any program that speaks Totem. A commit token names the members of a proposed
//! ring. Once a node has installed that ring, its services synchronise their state, so it sends a
//! regular message on the new ring. (Messages of an old ring are retransmitted before that, but
//! marked.)

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::IoSliceMut;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use etherparse::{SlicedPacket, TransportSlice};
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{
    AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockProtocol, SockType, recvmsg,
    setsockopt, socket, sockopt,
};
use nix::sys::time::TimeSpec;
use ringwright_conf::term::Failure;
use ringwright_node::unstable::knet::packet::{Body, Packet};
use ringwright_node::unstable::knet::{Key, Opener};
use ringwright_totem::RingId;
use ringwright_totem::wire::{ENCAPSULATED, Frame};

/// Totem's port on the hosts: corosync's default.
const PORT: u16 = 5405;
/// The size of the receive buffer for one frame, in bytes; more than the hosts' MTU.
const FRAME_MAX: usize = 2048;
/// Socket buffer size in bytes: a storm of JOINs must not hide a commit token.
const BUFFER: usize = 32 << 20;

/// Maximum interval between checks of the stop flag.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A captured frame that shows the progress of a ring.
#[derive(Debug)]
struct Sighting {
    /// The kernel's timestamp of the frame.
    at: SystemTime,
    /// The ring.
    ring_id: RingId,
    /// What the frame shows.
    progress: Progress,
}

/// A step in the formation of a ring.
#[derive(Debug)]
enum Progress {
    /// The proposed members.
    Members(BTreeSet<u32>),
    /// This node has installed the ring.
    Installed(u32),
}

/// Rings and their members as seen on the bridge.
#[derive(Debug)]
pub(super) struct Wire {
    /// Receives the relevant frames from the listening thread.
    sightings: Receiver<Sighting>,
    /// The members of each proposed ring.
    members: BTreeMap<RingId, BTreeSet<u32>>,
    /// For each ring, the nodes that have installed it, with the time of their first message.
    installed: BTreeMap<RingId, BTreeMap<u32, SystemTime>>,
}

impl Wire {
    /// Listens to all ports in a network namespace until dropped. With a key, reads what knet
    /// carries.
    pub(super) fn listen(namespace: &str, key: Option<&Key>) -> Result<Self, Failure> {
        let knet = key.map(Opener::new);
        let file = File::open(format!("/run/netns/{namespace}"))?;
        let (sender, sightings) = channel();
        let (opened, result) = channel();
        // A network namespace is entered per thread.
        thread::spawn(move || match open(&file) {
            Ok(socket) => {
                let _ = opened.send(Ok(()));
                listen(&socket, knet, &sender);
            }
            Err(error) => {
                let _ = opened.send(Err(error));
            }
        });
        let opened = result.recv().map_err(Failure::new)?;
        opened.map_err(|error| Failure::new(format!("listening to the bridge: {error}")))?;
        Ok(Self {
            sightings,
            members: BTreeMap::new(),
            installed: BTreeMap::new(),
        })
    }

    /// Waits for `time` and records what happens.
    pub(super) fn watch_for(&mut self, time: Duration) {
        let until = SystemTime::now() + time;
        while self.take(until) {}
    }

    /// Waits until all of `members` have installed the same ring, with no other members, after
    /// `since`. Returns when the last did, or `None` if that hasn't happened by `limit` or `stop`
    /// is set.
    pub(super) fn wait_for_ring(
        &mut self,
        members: &[u32],
        since: SystemTime,
        limit: SystemTime,
        stop: &AtomicBool,
    ) -> Option<SystemTime> {
        while !stop.load(Ordering::Relaxed) && SystemTime::now() < limit {
            if let Some(at) = self.formed_at(members, since) {
                return Some(at);
            }
            self.take(limit.min(SystemTime::now() + POLL_INTERVAL));
        }
        None
    }

    fn formed_at(&self, members: &[u32], since: SystemTime) -> Option<SystemTime> {
        let wanted: BTreeSet<u32> = members.iter().copied().collect();
        let rings = self.installed.iter().filter(|(ring_id, by)| {
            by.len() == wanted.len() && self.members.get(ring_id) == Some(&wanted)
        });
        let lasts = rings.filter_map(|(_, by)| by.values().max().copied());
        lasts.filter(|&last| last >= since).min()
    }

    /// Forgets all rings, because new daemons count from 0 again.
    pub(super) fn forget(&mut self) {
        while self.sightings.try_recv().is_ok() {}
        self.members.clear();
        self.installed.clear();
    }

    /// Records the next sighting; returns false at `limit`.
    fn take(&mut self, limit: SystemTime) -> bool {
        let left = limit.duration_since(SystemTime::now()).unwrap_or_default();
        let sighting = match self.sightings.recv_timeout(left) {
            Ok(sighting) => sighting,
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => return false,
        };
        match sighting.progress {
            Progress::Members(members) => {
                self.members.insert(sighting.ring_id, members);
            }
            Progress::Installed(node) => {
                let by = self.installed.entry(sighting.ring_id).or_default();
                by.entry(node).or_insert(sighting.at);
            }
        }
        true
    }
}

fn open(namespace: &File) -> nix::Result<OwnedFd> {
    setns(namespace, CloneFlags::CLONE_NEWNET)?;
    let socket = socket(
        AddressFamily::Packet,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::EthAll,
    )?;
    setsockopt(&socket, sockopt::RcvBufForce, &BUFFER)?;
    setsockopt(&socket, sockopt::ReceiveTimestampns, &true)?;
    Ok(socket)
}

/// Runs until the receiver is dropped.
fn listen(socket: &OwnedFd, mut opener: Option<Opener>, sender: &Sender<Sighting>) {
    let mut buffer = [0; FRAME_MAX];
    while let Some((length, at)) = receive(socket, &mut buffer) {
        let Some((ring_id, progress)) = read(&buffer[..length.min(FRAME_MAX)], opener.as_mut())
        else {
            continue;
        };
        let sighting = Sighting {
            at,
            ring_id,
            progress,
        };
        if sender.send(sighting).is_err() {
            return;
        }
    }
}

/// Returns the next frame's length and the kernel's timestamp.
fn receive(socket: &OwnedFd, buffer: &mut [u8]) -> Option<(usize, SystemTime)> {
    let mut control = nix::cmsg_space!(TimeSpec);
    let mut slices = [IoSliceMut::new(buffer)];
    let received = recvmsg::<()>(
        socket.as_raw_fd(),
        &mut slices,
        Some(&mut control),
        MsgFlags::empty(),
    );
    let received = received.ok()?;
    let stamped = received.cmsgs().ok()?.find_map(|message| match message {
        ControlMessageOwned::ScmTimestampns(time) => {
            Some(SystemTime::UNIX_EPOCH + Duration::from(time))
        }
        _ => None,
    });
    Some((received.bytes, stamped.unwrap_or_else(SystemTime::now)))
}

/// Decodes a frame if it shows the progress of a ring. A frame is seen at each port that it passes;
/// one is enough.
fn read(frame: &[u8], opener: Option<&mut Opener>) -> Option<(RingId, Progress)> {
    let packet = SlicedPacket::from_ethernet(frame).ok()?;
    let Some(TransportSlice::Udp(udp)) = packet.transport else {
        return None;
    };
    if udp.destination_port() != PORT {
        return None;
    }
    let message = match opener {
        Some(opener) => decrypt_message(udp.payload(), opener)?,
        None => Bytes::copy_from_slice(udp.payload()),
    };
    match Frame::decode(&message).ok()? {
        Frame::Commit(commit) => {
            let members = commit.members.iter().map(|(node, _)| node.0);
            Some((commit.ring_id, Progress::Members(members.collect())))
        }
        Frame::Mcast(mcast) if mcast.header.encapsulated != ENCAPSULATED => {
            Some((mcast.ring_id, Progress::Installed(mcast.system_from.0)))
        }
        _ => None,
    }
}

/// Decrypts a knet packet, and returns its message. Fragments are ignored, because the frames of
/// interest fit into one packet.
fn decrypt_message(datagram: &[u8], opener: &mut Opener) -> Option<Bytes> {
    let mut bytes = datagram.to_vec();
    let packet = opener.open(&mut bytes)?;
    match Packet::decode(&bytes[packet]).ok()?.body {
        Body::Data(data) if data.fragments == 1 => Some(Bytes::copy_from_slice(data.payload)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use etherparse::PacketBuilder;
    use ringwright_totem::NodeId;
    use ringwright_totem::wire::{Commit, CommitEntry, Header, Mcast, NORMAL};

    use super::*;

    fn on_the_link(datagram: &Bytes) -> Vec<u8> {
        let mut frame = Vec::new();
        PacketBuilder::ethernet2([2; 6], [3; 6])
            .ipv4([192, 168, 57, 1], [192, 168, 57, 2], 64)
            .udp(40000, PORT)
            .write(&mut frame, datagram)
            .expect("writing to a vector never fails");
        frame
    }

    fn mcast(node: u32, encapsulated: u8, ring_id: RingId) -> Bytes {
        Mcast::new(NodeId(node), encapsulated, 1, 1, ring_id, Bytes::new()).encode()
    }

    fn wire() -> (Wire, Sender<Sighting>) {
        let (sender, sightings) = channel();
        let wire = Wire {
            sightings,
            members: BTreeMap::new(),
            installed: BTreeMap::new(),
        };
        (wire, sender)
    }

    #[test]
    fn ring_has_formed_once_all_members_sent() {
        let (mut wire, sender) = wire();
        let ring_id = RingId::new(NodeId(1), 8);
        let commit = Commit {
            header: Header::new(NodeId(1)),
            token_seq: 1,
            ring_id,
            retrans_flg: 0,
            memb_index: 0,
            members: [1, 2]
                .map(|node| (NodeId(node), CommitEntry::default()))
                .into(),
        };
        let start = SystemTime::UNIX_EPOCH;
        let frames = [
            commit.encode(),
            mcast(2, ENCAPSULATED, ring_id),
            mcast(1, NORMAL, ring_id),
            mcast(2, NORMAL, ring_id),
            mcast(1, NORMAL, ring_id),
        ];
        let mut formed = Vec::new();
        for (second, frame) in (1..).zip(&frames) {
            let at = start + Duration::from_secs(second);
            if let Some((ring_id, progress)) = read(&on_the_link(frame), None) {
                sender
                    .send(Sighting {
                        at,
                        ring_id,
                        progress,
                    })
                    .expect("the receiver is alive");
                wire.take(SystemTime::now());
            }
            formed.push(wire.formed_at(&[1, 2], start).is_some());
        }
        assert_eq!(formed, [false, false, false, true, true]);
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(wire.formed_at(&[1, 2], start), Some(at(4)));
        assert_eq!(wire.formed_at(&[1, 2], at(5)), None, "it is an old one");
        assert_eq!(wire.formed_at(&[1, 2, 3], start), None, "it has no node 3");
        assert_eq!(wire.formed_at(&[1], start), None, "it has node 2, too");
    }

    #[test]
    fn other_traffic_is_ignored() {
        assert!(read(&on_the_link(&Bytes::from_static(b"hello")), None).is_none());
        assert!(read(&[0; 10], None).is_none());
    }
}

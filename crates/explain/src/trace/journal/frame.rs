//! Names the type and the sender of a datagram, for the entries about datagrams that a replayed
//! node sends or receives.

use ringwright_node::unstable::manager::datagram_name;
use ringwright_totem::NodeId;
use ringwright_totem::wire::Frame;

/// Returns the type of a datagram that isn't a frame.
pub(super) fn other_name(datagram: &[u8]) -> &'static str {
    datagram_name(datagram).unwrap_or("unreadable")
}

pub(super) fn frame_name(frame: &Frame) -> &'static str {
    match frame {
        Frame::Token(_) => "token",
        Frame::Mcast(_) => "message",
        Frame::MergeDetect(_) => "merge detection",
        Frame::Join(join) if join.is_leave() => "leave",
        Frame::Join(_) => "join",
        Frame::Commit(_) => "commit token",
        Frame::HoldCancel(_) => "hold cancel",
    }
}

pub(super) fn frame_sender(frame: &Frame) -> Option<NodeId> {
    let node = match frame {
        Frame::Token(token) => token.header.node,
        Frame::Mcast(mcast) => mcast.system_from,
        Frame::MergeDetect(merge) => merge.system_from,
        Frame::Join(join) => join.system_from,
        Frame::Commit(commit) => commit.header.node,
        Frame::HoldCancel(cancel) => cancel.header.node,
    };
    (node.0 != 0).then_some(node)
}

//! Converts Totem frames (tokens, joins and so on) to named values for printing.
//!
//! The names follow corosync's source code. The content of multicast frames is decoded by `streams`
//! and `message`.

use ringwright_totem::wire::{
    Commit, Extension, Frame, HoldCancel, Join, Mcast, MergeDetect, Token,
};
use ringwright_totem::{NodeId, RingId};

use super::fields::{Fields, Value, hex};

/// Returns the node that sent the frame, according to the frame.
pub(super) fn sender(frame: &Frame) -> NodeId {
    match frame {
        Frame::Token(f) => f.header.node,
        Frame::Mcast(f) => f.system_from,
        Frame::MergeDetect(f) => f.system_from,
        Frame::Join(f) => f.system_from,
        Frame::Commit(f) => f.header.node,
        Frame::HoldCancel(f) => f.header.node,
    }
}

/// Returns the frame's ring; a JOIN contains only a sequence number.
pub(super) fn ring(frame: &Frame) -> Option<RingId> {
    match frame {
        Frame::Token(f) => Some(f.ring_id),
        Frame::Mcast(f) => Some(f.ring_id),
        Frame::MergeDetect(f) => Some(f.ring_id),
        Frame::Join(_) => None,
        Frame::Commit(f) => Some(f.ring_id),
        Frame::HoldCancel(f) => Some(f.ring_id),
    }
}

/// Returns the values of any frame except an MCAST.
pub(super) fn fields(frame: &Frame) -> Fields {
    match frame {
        Frame::Token(f) => token(f),
        Frame::Mcast(f) => mcast(f),
        Frame::MergeDetect(MergeDetect {
            header,
            system_from,
            ring_id,
        }) => Fields::new("")
            .with("from", *system_from)
            .with("ring", *ring_id)
            .detail("target", header.target),
        Frame::Join(f) => join(f),
        Frame::Commit(f) => commit(f),
        Frame::HoldCancel(f) => hold_cancel(f),
    }
}

fn hold_cancel(f: &HoldCancel) -> Fields {
    let fields = Fields::new("")
        .with("from", f.header.node)
        .with("ring", f.ring_id);
    let fields = match f.extension {
        Extension::LeaseRequest => fields.with("requests_sender_lease", f.header.node),
        Extension::TokenOverdue => fields.with("token_overdue", f.header.node),
        Extension::Isolated => fields.with("isolated", f.header.node),
        Extension::LeaseGrant(lease, seq) => fields
            .with("sender_lease", lease.holder)
            .with("seq", hex(seq))
            .detail("sender_lease_serial", lease.serial),
        Extension::None => fields,
    };
    fields.detail("target", f.header.target)
}

fn token(f: &Token) -> Fields {
    let holder = f.sender_lease.unwrap_or_default().holder;
    let requests = f
        .rtr
        .iter()
        .map(|r| Fields::new(format!("{}/{:x}", r.ring_id, r.seq)));
    Fields::new("")
        .with("from", f.header.node)
        .with("ring", f.ring_id)
        .with("seq", hex(f.seq))
        .with("token_seq", hex(f.token_seq))
        .with("aru", hex(f.aru))
        .with_if(f.aru_addr.0 != 0, "aru_addr", f.aru_addr)
        .with_if(f.backlog != 0, "backlog", f.backlog)
        .with_if(f.fcc != 0, "fcc", f.fcc)
        .with_if(f.retrans_flg != 0, "retrans_flg", f.retrans_flg)
        .with_if(holder.0 != 0, "sender_lease", holder)
        .with_if(!f.rtr.is_empty(), "rtr", requests.collect::<Vec<_>>())
        .detail("target", f.header.target)
}

/// Returns the header values of an MCAST, without its payload.
pub(super) fn mcast(f: &Mcast) -> Fields {
    Fields::new("")
        .with("from", f.system_from)
        .with("ring", f.ring_id)
        .with("seq", hex(f.seq))
        .detail("this_seqno", f.this_seqno)
        .detail("encapsulated", f.header.encapsulated)
        .detail("target", f.header.target)
        .detail("node_id", f.node_id)
        .detail("guarantee", f.guarantee)
}

fn join(f: &Join) -> Fields {
    let mut fields = Fields::new("")
        .with("from", f.system_from)
        .with("ring_seq", hex(f.ring_seq))
        .with("proc", f.proc_list.as_slice())
        .with("failed", f.failed_list.as_slice());
    if let Some(observed) = f.observations.as_ref().filter(|it| !it.unheard.is_empty()) {
        fields = fields.with("unheard", observed.unheard.as_slice());
    }
    fields
        .detail("header_node", f.header.node)
        .detail("target", f.header.target)
}

fn commit(f: &Commit) -> Fields {
    let members: Vec<_> = f.members.iter().map(|(node, _)| *node).collect();
    let entries = f.members.iter().map(|(node, entry)| {
        Fields::new(node.to_string())
            .with("old_ring", entry.ring_id)
            .with("aru", hex(entry.aru))
            .with("high_delivered", hex(entry.high_delivered))
            .with("received", entry.received)
    });
    Fields::new("")
        .with("from", f.header.node)
        .with("ring", f.ring_id)
        .with("token_seq", hex(f.token_seq))
        .with("members", Value::Nodes(members))
        .with("filled", f.memb_index)
        .detail("entries", entries.collect::<Vec<_>>())
        .detail("retrans_flg", f.retrans_flg)
        .detail("target", f.header.target)
}

//! The `cpg` service: process groups.
//!
//! | id | request | layout | response | layout |
//! |---|---|---|---|---|
//! | 0 | join | name @16, u32 pid @152, u32 flags @160 | 0 | |
//! | 1 | leave | name @16, u32 pid @152 | 1 | |
//! | 2 | send | header of 24 bytes; u32 guarantee @24, u32 length @32, data @40 | none | |
//! | 3 | members | name @16 | 3 | 9248 bytes: u32 count @24, 384 processes @32 |
//! | 4 | this node's id | | 7 | u32 node @24 |
//! | 5 | iterate | name @16, u32 kind @152 | 9 | u64 handle @24 |
//! | 6 | next | u64 handle @16 | 10 | name @24, u32 node @160, u32 pid @164 |
//! | 7 | end of iteration | u64 handle @16 | 11 | |
//! | 8 | finalize | | 12 | |
//! | 9, 10, 11 | buffers shared with the daemon | | 14 | not supported, as in corosync from 2026 on |
//! | 12 | send a part | header of 24 bytes; u32 total @32, u32 length @40, u32 kind @48, data @56 | 18 | |
//!
//! | event | layout |
//! |---|---|
//! | 4 members | name @24, u32 members @160, u32 joined @168, u32 left @176; processes @184: members, left, joined |
//! | 5 message | name @24, u32 length @160, u32 node @168, u32 pid @176, data @184 |
//! | 13 ring | ring @24, u32 count @40, nodes @44, 4 unused bytes |
//! | 17 part of a message | name @24, u32 total @160, u32 length @168, u32 node @176, u32 pid @184, u32 kind @192, data @200 |
//!
//! Name: u32 length, pad 4, 128 bytes. Process: u32 node, u32 pid, u32 reason, each with pad 4.

use bytes::Bytes;
use ringwright_totem::group::{Part, PartialKind, Process, Reason};
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::wire::{Malformed, NODES_MAX, Reader, Writer};
use ringwright_totem::{NodeId, RingId};

use super::{Code, Message, data, open, unknown_request, write_ring_id};
use crate::libqb::MESSAGE_MAX;

/// The length of one process in a list, in bytes.
const PROCESS_LEN: usize = 24;

/// Longest payload of an event; longer messages are split.
const PAYLOAD_MAX: usize = MESSAGE_MAX - 256;

/// A request to the `cpg` service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Joins a group.
    Join {
        /// The group; a name that is too long is an error.
        group: Result<GroupName, Code>,
        /// The process id that the client claims.
        pid: u32,
        /// True if the client wants an event with the ring's current members right after it has
        /// joined.
        ring: bool,
    },
    /// Leaves the group.
    Leave,
    /// Sends a message to the group; no response.
    Send(Bytes),
    /// Returns the members of a group.
    Members(GroupName),
    /// Returns this node's id.
    OwnNode,
    /// Starts an iteration over groups or processes.
    Iterate(GroupName, IterationType),
    /// Returns the next group or process of the iteration with this handle.
    Next(u64),
    /// Ends the iteration with this handle.
    EndIteration(u64),
    /// Closes the connection: the client gets no more events.
    Finalize,
    /// An operation on buffers shared with the daemon.
    SharedBuffer,
    /// Sends a part of a long message.
    SendPart(Part),
}

/// What an iteration returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IterationType {
    /// All groups.
    Groups,
    /// The processes of one group.
    OneGroup,
    /// All processes.
    All,
}

impl Request {
    /// Decodes a request.
    pub fn decode(request: &Bytes) -> Result<Self, Malformed> {
        let (id, mut r) = open(request)?;
        Ok(match id {
            0 => Self::Join {
                group: name(&mut r)?,
                pid: r.padded_u32()?,
                ring: r.u32()? & 1 != 0,
            },
            1 => Self::Leave,
            2 => {
                r.skip(16)?;
                let len = r.padded_u32()?;
                Self::Send(data(request, 40, len.into())?)
            }
            3 => Self::Members(name(&mut r)?.unwrap_or_default()),
            4 => Self::OwnNode,
            5 => {
                let group = name(&mut r)?.unwrap_or_default();
                Self::Iterate(group, iteration_type(r.u32()?)?)
            }
            6 => Self::Next(r.u64()?),
            7 => Self::EndIteration(r.u64()?),
            8 => Self::Finalize,
            9..=11 => Self::SharedBuffer,
            12 => {
                r.skip(16)?;
                let (total, len) = (r.padded_u32()?, r.padded_u32()?);
                let kind = part_kind(r.padded_u32()?)?;
                let payload = data(request, 56, len.into())?;
                Self::SendPart(Part {
                    total,
                    kind,
                    payload,
                })
            }
            _ => return Err(unknown_request(id)),
        })
    }
}

/// Reads a group's name. The outer error is for a truncated request, and the inner one for a name
/// that is too long.
fn name(r: &mut Reader<'_>) -> Result<Result<GroupName, Code>, Malformed> {
    let len = usize::try_from(r.padded_u32()?).unwrap_or(usize::MAX);
    let field = r.take(GroupName::MAX)?;
    let name = field.get(..len).and_then(|name| GroupName::new(name).ok());
    Ok(name.ok_or(Code::NameTooLong))
}

fn iteration_type(number: u32) -> Result<IterationType, Malformed> {
    Ok(match number {
        1 => IterationType::Groups,
        2 => IterationType::OneGroup,
        3 => IterationType::All,
        _ => return Err(out_of_range("iteration type", number)),
    })
}

fn part_kind(number: u32) -> Result<PartialKind, Malformed> {
    let mut kinds = PartialKind::ALL.into_iter();
    let kind = kinds.find(|kind| kind.number() == number);
    kind.ok_or_else(|| out_of_range("part kind", number))
}

fn out_of_range(field: &'static str, number: u32) -> Malformed {
    Malformed::OutOfRange {
        field,
        value: number.into(),
        max: 3,
    }
}

fn put_name<'a>(w: &'a mut Writer, group: &GroupName) -> &'a mut Writer {
    let name = group.as_bytes();
    w.count(name.len()).zeros(4).bytes(name);
    w.zeros(GroupName::MAX - name.len())
}

fn put_process(w: &mut Writer, process: Process, reason: Option<Reason>) {
    w.padded_u32(process.node.0).padded_u32(process.pid);
    w.padded_u32(reason.map_or(0, Reason::number));
}

/// The responses that consist only of a [`Code`]. The numbers are their message ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// To [`Request::Join`].
    Join = 0,
    /// To [`Request::Leave`].
    Leave = 1,
    /// To [`Request::EndIteration`].
    EndIteration = 11,
    /// To [`Request::Finalize`].
    Finalize = 12,
    /// To [`Request::SharedBuffer`].
    SharedBuffer = 14,
    /// To [`Request::SendPart`].
    SendPart = 18,
}

/// Returns the response to one of the requests in [`Done`].
#[must_use]
pub fn done(what: Done, code: Code) -> Message {
    Message::code(what as u32, code)
}

/// Returns the response to [`Request::Members`].
#[must_use]
pub fn members(members: &[Process]) -> Message {
    let members = &members[..members.len().min(NODES_MAX)];
    Message::new(3, Code::Ok, 32 + NODES_MAX * PROCESS_LEN, |w| {
        w.count(members.len()).zeros(4);
        for member in members {
            put_process(w, *member, None);
        }
    })
}

/// Returns the response to [`Request::OwnNode`].
#[must_use]
pub fn own_node(node: NodeId) -> Message {
    Message::new(7, Code::Ok, 32, |w| {
        w.node(node);
    })
}

/// Returns the response to [`Request::Iterate`].
#[must_use]
pub fn iterating(handle: u64) -> Message {
    Message::new(9, Code::Ok, 32, |w| {
        w.u64(handle);
    })
}

/// Returns the response to [`Request::Next`]: a group, and a process unless only groups are listed.
#[must_use]
pub fn next(found: Result<&(GroupName, Option<Process>), Code>) -> Message {
    Message::new(10, Code::from(&found), 168, |w| {
        if let Ok((group, process)) = found {
            put_name(w, group);
            let process = process.map_or((0, 0), |process| (process.node.0, process.pid));
            w.u32(process.0).u32(process.1);
        }
    })
}

/// Returns the event for changed members of a group.
#[must_use]
pub fn changed(
    group: &GroupName,
    members: &[Process],
    joined: &[(Process, Reason)],
    left: &[(Process, Reason)],
) -> Message {
    let listed = members.len() + joined.len() + left.len();
    Message::new(4, Code::Ok, 184 + listed * PROCESS_LEN, |w| {
        put_name(w, group);
        for count in [members.len(), joined.len(), left.len()] {
            w.count(count).zeros(4);
        }
        for member in members {
            put_process(w, *member, None);
        }
        for (process, reason) in left.iter().chain(joined) {
            put_process(w, *process, Some(*reason));
        }
    })
}

/// Returns the events for a message: one, or several for a message of more than 1 MiB.
pub fn deliver(group: &GroupName, from: Process, payload: &Bytes) -> impl Iterator<Item = Message> {
    let is_whole = payload.len() <= PAYLOAD_MAX;
    let whole = is_whole.then(|| {
        Message::with_body(5, Code::Ok, 184, payload.clone(), |w| {
            put_name(w, group).count(payload.len()).zeros(4);
            w.padded_u32(from.node.0).padded_u32(from.pid);
        })
    });
    let ends = (PartialKind::First, PartialKind::Last);
    let parts = (!is_whole).then(|| parts(group, from, payload.len(), ends, payload));
    whole.into_iter().chain(parts.into_iter().flatten())
}

/// Returns the events for a part of a message, which the client reassembles.
pub fn deliver_part(
    group: &GroupName,
    from: Process,
    part: &Part,
) -> impl Iterator<Item = Message> {
    parts(
        group,
        from,
        part.total as usize,
        (part.kind, part.kind),
        &part.payload,
    )
}

/// Splits `data`, which is all or part of a message of `total` bytes, into events. `data` begins
/// the message if `ends.0` is `First`, and ends it if `ends.1` is `Last`.
fn parts(
    group: &GroupName,
    from: Process,
    total: usize,
    ends: (PartialKind, PartialKind),
    data: &Bytes,
) -> impl Iterator<Item = Message> {
    let count = data.len().div_ceil(PAYLOAD_MAX).max(1);
    (0..count).map(move |index| {
        let end = data.len().min((index + 1) * PAYLOAD_MAX);
        let data = data.slice(index * PAYLOAD_MAX..end);
        let kind = match ends {
            (PartialKind::First, _) if index == 0 => PartialKind::First,
            (_, PartialKind::Last) if index + 1 == count => PartialKind::Last,
            _ => PartialKind::Continued,
        };
        Message::with_body(17, Code::Ok, 200, data.clone(), |w| {
            put_name(w, group).count(total).zeros(4);
            w.count(data.len()).zeros(4);
            w.padded_u32(from.node.0).padded_u32(from.pid);
            w.padded_u32(kind.number());
        })
    })
}

/// Returns the event for a new ring.
#[must_use]
pub fn new_ring(id: RingId, members: &[NodeId]) -> Message {
    Message::new(13, Code::Ok, 48 + 4 * members.len(), |w| {
        write_ring_id(w, id).count(members.len()).nodes(members);
    })
}

//! The `votequorum` service: votes and quorum devices.
//!
//! | id | request | layout | response |
//! |---|---|---|---|
//! | 0 | info | u32 node @16, 0 for this one | 1, 320 bytes: below |
//! | 1 | set expected votes | u32 votes @16 | 0 |
//! | 2 | set votes | u32 votes @16, u32 node @20 | 0 |
//! | 3 | track | u64 context @16, u32 flags @24 | 0 |
//! | 4 | stop tracking | | 0 |
//! | 5 | register device | name @16 | 0 |
//! | 6 | unregister device | name @16 | 0 |
//! | 7 | rename device | old name @16, new name @271 | 0 |
//! | 8 | poll | name @16, i32 vote @272, u32 ring's node @280, u64 sequence @288 | 0 |
//! | 9 | master wins | name @16, u32 allow @272 | 0 |
//!
//! Info: u32 each for node, state, votes, expected, highest expected, total, quorum, flags,
//! device's votes @24; device's name @60.
//!
//! | event | layout |
//! |---|---|
//! | 3 quorum | u32 quorate @24, u64 context @32, u32 count @40, nodes with their states @48, u32 each |
//! | 4 expected votes | u64 context @24, u32 votes @32 |
//! | 5 nodes | u64 context @24, ring @32, u32 count @48, nodes @56 |
//!
//! Name: 255 bytes, ending with a zero.

use bytes::Bytes;
use ringwright_totem::quorum::{Info, NodeState};
use ringwright_totem::wire::service::votequorum::DeviceName;
use ringwright_totem::wire::{Malformed, Reader};
use ringwright_totem::{DeviceCall, NodeId, QuorumCall, RingId};

use super::{Code, Message, open, unknown_request, write_ring_id};

/// The space for a quorum device's name, in bytes.
const NAME_LEN: usize = 255;
/// The length of the response to [`Request::Info`], in bytes.
const INFO_LEN: usize = 320;

/// A request to the `votequorum` service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Returns a node's votes and state; 0 stands for this node.
    Info(NodeId),
    /// Changes votes, or is a call of this node's quorum device.
    Call(QuorumCall),
    /// Subscribes to events. The first number is a context of the client's choice, which each event
    /// returns. The second has the flags in [`track`](super::quorum::track).
    Track(u64, u32),
    /// Stops the reports.
    Untrack,
}

impl Request {
    /// Decodes a request.
    pub fn decode(request: &Bytes) -> Result<Self, Malformed> {
        let (id, mut r) = open(request)?;
        Ok(Self::Call(match id {
            0 => return Ok(Self::Info(r.node()?)),
            1 => QuorumCall::SetExpected(r.u32()?),
            2 => {
                let (votes, node) = (r.u32()?, r.node()?);
                QuorumCall::SetVotes(node, votes)
            }
            3 => return Ok(Self::Track(r.u64()?, r.u32()?)),
            4 => return Ok(Self::Untrack),
            _ => QuorumCall::Device(decode_device_request(id, &mut r)?),
        }))
    }
}

/// Decodes the request of a quorum device that has this id.
fn decode_device_request(id: u32, r: &mut Reader<'_>) -> Result<DeviceCall, Malformed> {
    let name = name(r)?;
    Ok(match id {
        5 => DeviceCall::Register(name),
        6 => DeviceCall::Unregister(name),
        7 => DeviceCall::Rename {
            old: name,
            new: self::name(r)?,
        },
        8 => {
            r.skip(1)?;
            let cast = r.padded_u32()? != 0;
            let (rep, seq) = (NodeId(r.padded_u32()?), r.u64()?);
            let ring_id = RingId { rep, seq };
            DeviceCall::Poll {
                name,
                cast,
                ring_id,
            }
        }
        9 => {
            r.skip(1)?;
            let allow = r.u32()? != 0;
            DeviceCall::MasterWins { name, allow }
        }
        _ => return Err(unknown_request(id)),
    })
}

/// Reads a quorum device's name.
fn name(r: &mut Reader<'_>) -> Result<DeviceName, Malformed> {
    let field = r.take(NAME_LEN)?;
    let name = field.split(|byte| *byte == 0).next().unwrap_or_default();
    DeviceName::new(name).map_err(|too_long| Malformed::OutOfRange {
        field: "device name length",
        value: too_long.have as u64,
        max: too_long.max as u64,
    })
}

/// Returns the response to all requests but [`Request::Info`].
#[must_use]
pub fn done(code: Code) -> Message {
    Message::code(0, code)
}

/// Returns the response to [`Request::Info`]; `None` for an unknown node.
#[must_use]
pub fn info(info: Option<&Info>) -> Message {
    let Some(info) = info else {
        return Message::new(1, Code::NotExist, INFO_LEN, |_| {});
    };
    Message::new(1, Code::Ok, INFO_LEN, |w| {
        w.node(info.node).u32(info.state as u32).u32(info.votes);
        w.u32(info.expected).u32(info.highest).u32(info.total);
        w.u32(info.quorum).u32(info.flags).u32(info.device_votes);
        w.bytes(info.device_name.as_bytes());
    })
}

/// Returns the event for a vote count, with all known nodes, and node 0 if a device is registered.
#[must_use]
pub fn state(context: u64, quorate: bool, nodes: &[(NodeId, NodeState)], device: bool) -> Message {
    let listed = nodes.len() + usize::from(device);
    Message::new(3, Code::Ok, 48 + 8 * listed, |w| {
        w.padded_u32(quorate.into()).u64(context);
        w.count(listed).zeros(4);
        for (node, state) in nodes {
            w.node(*node).u32(*state as u32);
        }
    })
}

/// Returns the event for changed expected votes.
#[must_use]
pub fn expected(context: u64, votes: u32) -> Message {
    Message::new(4, Code::Ok, 40, |w| {
        w.u64(context).u32(votes);
    })
}

/// Returns the event for a new ring.
#[must_use]
pub fn nodes(context: u64, id: RingId, members: &[NodeId]) -> Message {
    Message::new(5, Code::Ok, 56 + 4 * members.len(), |w| {
        write_ring_id(w.u64(context), id);
        w.count(members.len()).zeros(4).nodes(members);
    })
}

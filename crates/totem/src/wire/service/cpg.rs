//! Messages of cpg (process groups), service 2.
//!
//! | fn | size | layout |
//! |---|---|---|
//! | 0 procjoin, 1 procleave | 168 | name @16, u32 pid @152, u32 reason @160 |
//! | 2 joinlist | 24 + 144·k | u32 error @16; entries @24: u32 pid, name @8 |
//! | 3 mcast | 184 + n | name @16, u32 msglen @152, u32 pid @160, source @168, data @184 |
//! | 4 | | downlist of old versions, not decoded |
//! | 5 downlist | 1568 | u32 old members @16, u32 left @24, 384 × u32 node @32 |
//! | 6 partial | 200 + n | name @16, u32 msglen @152, u32 fraglen @160, u32 pid @168, u32 kind @176, source @184, data @200 |
//!
//! Name: u32 length, pad 4, 128 bytes. Source: u32 node, pad 4, u64 connection. Undefined: the
//! padding after each u32, the bytes after the counted name, the joinlist's error, and the
//! downlist's ids after the counted ones.

use alloc::vec::Vec;

use bytes::{Buf, Bytes};

use super::{
    CPG, SERVICE_GROUP, Source, Text, begin_in, begin_service, decode_header, service_body,
};
use crate::NodeId;
use crate::wire::{Arena, Malformed, NODES_MAX, Reader, Writer};

/// The length of a join or a leave, in bytes.
const PROC_LEN: usize = 168;
/// The length of a join list before its entries, in bytes.
const JOIN_LIST_FIXED_LEN: usize = 24;
/// The length of one entry of a join list, in bytes.
const JOIN_LIST_ENTRY_LEN: usize = 144;
/// The length of a downlist, in bytes.
const DOWNLIST_LEN: usize = 1568;

/// Payloads up to this length are copied when encoded, since a short one may keep a much larger
/// buffer allocated.
const COPY_MAX: usize = 4096;

/// Length of a [`Message::Mcast`] before its data, in bytes, without the totempg group prefix.
pub const MCAST_FIXED_LEN: usize = 184;
/// Length of a [`Message::Partial`] before its data, in bytes, without the totempg group prefix.
pub const PARTIAL_FIXED_LEN: usize = 200;

/// The name of a process group.
pub type GroupName = Text<128>;

/// A cpg message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Function 0: a process of the sending node joined a group.
    ProcJoin {
        /// The group.
        group: GroupName,
        /// The process.
        pid: u32,
        /// The reason.
        reason: Reason,
    },
    /// Function 1: a process of the sending node left a group.
    ProcLeave {
        /// The group.
        group: GroupName,
        /// The process.
        pid: u32,
        /// The reason.
        reason: Reason,
    },
    /// Function 2: all processes of the sending node with their groups, sent during
    /// synchronisation.
    JoinList(Vec<(u32, GroupName)>),
    /// Function 3: a message from a process to a group.
    Mcast {
        /// The group.
        group: GroupName,
        /// The sending process.
        pid: u32,
        /// The process's node and connection.
        source: Source,
        /// The message data.
        payload: Bytes,
    },
    /// Function 5: nodes that have left according to the sending node, sent during synchronisation.
    /// Informational only.
    Downlist {
        /// The number of members of the last ring.
        old_members: u32,
        /// The members that have left; at most [`NODES_MAX`].
        left: Vec<NodeId>,
    },
    /// Function 6: a part of a message that is too large to send at once.
    Partial {
        /// The group.
        group: GroupName,
        /// The sending process.
        pid: u32,
        /// The position of this part.
        kind: PartialKind,
        /// Length of the whole message in bytes.
        msglen: u32,
        /// The process's node and connection.
        source: Source,
        /// The data of this part.
        payload: Bytes,
    },
}

/// Reason for a process joining or leaving a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Reason {
    /// The process joined.
    Join,
    /// The process left.
    Leave,
    /// The process's node left.
    NodeDown,
    /// The process's node joined.
    NodeUp,
    /// The process died.
    ProcDown,
}

impl Reason {
    /// All reasons, in numerical order from 1.
    pub const ALL: [Self; 5] = [
        Self::Join,
        Self::Leave,
        Self::NodeDown,
        Self::NodeUp,
        Self::ProcDown,
    ];

    /// Returns the number on the wire.
    #[must_use]
    pub const fn number(self) -> u32 {
        match self {
            Self::Join => 1,
            Self::Leave => 2,
            Self::NodeDown => 3,
            Self::NodeUp => 4,
            Self::ProcDown => 5,
        }
    }

    fn decode(r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let value = r.padded_u32()?;
        let known = Self::ALL
            .into_iter()
            .find(|reason| reason.number() == value);
        known.ok_or(Malformed::OutOfRange {
            field: "cpg reason",
            value: value.into(),
            max: 5,
        })
    }
}

/// Position of a [`Message::Partial`] within the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum PartialKind {
    /// The first part.
    First,
    /// A part in the middle.
    Continued,
    /// The last part.
    Last,
}

impl PartialKind {
    /// All kinds, in numerical order from 1.
    pub const ALL: [Self; 3] = [Self::First, Self::Continued, Self::Last];

    /// Returns the number on the wire.
    #[must_use]
    pub const fn number(self) -> u32 {
        match self {
            Self::First => 1,
            Self::Continued => 2,
            Self::Last => 3,
        }
    }

    fn decode(r: &mut Reader<'_>) -> Result<Self, Malformed> {
        let value = r.padded_u32()?;
        let known = Self::ALL.into_iter().find(|kind| kind.number() == value);
        known.ok_or(Malformed::OutOfRange {
            field: "cpg part kind",
            value: value.into(),
            max: 3,
        })
    }
}

impl Message {
    /// Decodes a message. Returns `None` if the function does not exist. Data shares the memory of
    /// `body`.
    pub(super) fn decode(
        function: u32,
        r: &mut Reader<'_>,
        body: &Bytes,
    ) -> Result<Option<Self>, Malformed> {
        Ok(Some(match function {
            0 | 1 => {
                let (group, pid, reason) = (decode_name(r)?, r.padded_u32()?, Reason::decode(r)?);
                if function == 0 {
                    Self::ProcJoin { group, pid, reason }
                } else {
                    Self::ProcLeave { group, pid, reason }
                }
            }
            2 => decode_join_list(r)?,
            3 => {
                let (group, msglen, pid, source) = decode_mcast_head(r, body)?;
                Self::Mcast {
                    group,
                    pid,
                    source,
                    payload: decode_data(msglen, r, body)?,
                }
            }
            5 => decode_downlist(r)?,
            6 => decode_partial(r, body)?,
            _ => return Ok(None),
        }))
    }

    /// Encodes a message as a head and a tail. A long payload becomes the tail, which avoids a
    /// copy. Otherwise the tail is empty.
    ///
    /// # Panics
    ///
    /// If a list exceeds its documented limit, or the message is 4 GiB or more.
    pub fn encode_in(self, arena: &mut Arena) -> (Bytes, Bytes) {
        let mut allocate = |len| arena.writer(len);
        if self.payload().len() <= COPY_MAX {
            let w = self.write(self.payload(), &mut allocate);
            return (arena.finish(w), Bytes::new());
        }
        let w = self.write(&[], &mut allocate);
        let tail = match self {
            Self::Mcast { payload, .. } | Self::Partial { payload, .. } => payload,
            _ => Bytes::new(),
        };
        (arena.finish(w), tail)
    }

    pub(super) fn encode(&self) -> Writer {
        self.write(self.payload(), &mut Writer::with_capacity)
    }

    fn payload(&self) -> &[u8] {
        match self {
            Self::Mcast { payload, .. } | Self::Partial { payload, .. } => payload,
            _ => &[],
        }
    }

    /// Encodes the message with `data` in place of its payload. For a message that has a payload,
    /// `allocate` creates the buffer.
    fn write(&self, data: &[u8], allocate: &mut dyn FnMut(usize) -> Writer) -> Writer {
        let mut begin = |function, len, payload: &Bytes| {
            let size = usize::saturating_add(len, payload.len());
            let mut capacity = |whole: usize| {
                allocate(
                    whole
                        .saturating_sub(payload.len())
                        .saturating_add(data.len()),
                )
            };
            begin_in(&mut capacity, SERVICE_GROUP, CPG << 16 | function, size)
        };
        match self {
            Self::ProcJoin { group, pid, reason } => encode_proc(0, group, *pid, *reason),
            Self::ProcLeave { group, pid, reason } => encode_proc(1, group, *pid, *reason),
            Self::JoinList(entries) => encode_join_list(entries),
            Self::Mcast {
                group,
                pid,
                source,
                payload,
            } => {
                let mut w = begin(3, MCAST_FIXED_LEN, payload);
                encode_name(group, &mut w);
                w.count(payload.len()).zeros(4).padded_u32(*pid);
                source.encode(&mut w);
                w.bytes(data);
                w
            }
            Self::Downlist { old_members, left } => encode_downlist(*old_members, left),
            Self::Partial {
                group,
                pid,
                kind,
                msglen,
                source,
                payload,
            } => {
                let mut w = begin(6, PARTIAL_FIXED_LEN, payload);
                encode_name(group, &mut w);
                w.padded_u32(*msglen).count(payload.len()).zeros(4);
                w.padded_u32(*pid).padded_u32(kind.number());
                source.encode(&mut w);
                w.bytes(data);
                w
            }
        }
    }
}

/// Returns the group, the data's length, the process and its source.
#[inline]
fn decode_mcast_head(
    r: &mut Reader<'_>,
    body: &Bytes,
) -> Result<(GroupName, u32, u32, Source), Malformed> {
    let group = decode_shared_name(r, body)?;
    Ok((group, r.padded_u32()?, r.padded_u32()?, Source::decode(r)?))
}

/// If `message` is a valid [`Message::Mcast`], cuts it down to its payload, and returns the group
/// and the process id. Nearly all messages are of this type, and this function saves the copies of
/// a full decoding.
#[inline]
pub(crate) fn strip_mcast(message: &mut Bytes) -> Option<(GroupName, u32)> {
    let mut r = Reader::new(service_body(message)?);
    if decode_header(&mut r).ok()? != CPG << 16 | 3 {
        return None;
    }
    let (group, msglen, pid, _) = decode_mcast_head(&mut r, message).ok()?;
    let len = usize::try_from(msglen)
        .ok()
        .filter(|&len| len == r.rest().len())?;
    message.advance(message.len().saturating_sub(len));
    Some((group, pid))
}

fn decode_name(r: &mut Reader<'_>) -> Result<GroupName, Malformed> {
    let len = r.count("group name length", GroupName::MAX)?;
    r.skip(4)?;
    GroupName::decode(len, r)
}

/// Decodes a name that shares the memory of `body`.
#[inline]
fn decode_shared_name(r: &mut Reader<'_>, body: &Bytes) -> Result<GroupName, Malformed> {
    let len = r.count("group name length", GroupName::MAX)?;
    r.skip(4)?;
    GroupName::decode_shared(len, r, body)
}

fn encode_name(name: &GroupName, w: &mut Writer) {
    w.count(name.as_bytes().len()).zeros(4);
    name.encode(w);
}

/// Returns the remaining bytes, which must be exactly `len`.
fn decode_data(len: u32, r: &mut Reader<'_>, body: &Bytes) -> Result<Bytes, Malformed> {
    let have = r.rest().len();
    let expected = usize::try_from(len).unwrap_or(usize::MAX);
    if have != expected {
        return Err(Malformed::Length { have, expected });
    }
    Ok(body.slice_ref(r.take(have)?))
}

fn encode_proc(function: u32, group: &GroupName, pid: u32, reason: Reason) -> Writer {
    let mut w = begin_service(CPG, function, PROC_LEN);
    encode_name(group, &mut w);
    w.padded_u32(pid).padded_u32(reason.number());
    w
}

fn decode_join_list(r: &mut Reader<'_>) -> Result<Message, Malformed> {
    r.skip(8)?;
    let n = r.rest().len().div_ceil(JOIN_LIST_ENTRY_LEN);
    let entries = (0..n).map(|_| Ok((r.padded_u32()?, decode_name(r)?)));
    entries.collect::<Result<_, _>>().map(Message::JoinList)
}

fn encode_join_list(entries: &[(u32, GroupName)]) -> Writer {
    let len = entries.len().saturating_mul(JOIN_LIST_ENTRY_LEN);
    let mut w = begin_service(CPG, 2, JOIN_LIST_FIXED_LEN.saturating_add(len));
    w.zeros(8);
    for (pid, group) in entries {
        w.padded_u32(*pid);
        encode_name(group, &mut w);
    }
    w
}

fn decode_downlist(r: &mut Reader<'_>) -> Result<Message, Malformed> {
    let old_members = r.padded_u32()?;
    let n = r.count("left nodes", NODES_MAX)?;
    r.skip(4)?;
    let left = r.nodes(n)?;
    r.skip(NODES_MAX.saturating_sub(n).saturating_mul(4))?;
    Ok(Message::Downlist { old_members, left })
}

/// # Panics
/// If there are more than [`NODES_MAX`] nodes.
fn encode_downlist(old_members: u32, left: &[NodeId]) -> Writer {
    assert!(left.len() <= NODES_MAX, "{} left nodes", left.len());
    let mut w = begin_service(CPG, 5, DOWNLIST_LEN);
    w.padded_u32(old_members)
        .count(left.len())
        .zeros(4)
        .nodes(left);
    w.zeros(NODES_MAX.saturating_sub(left.len()).saturating_mul(4));
    w
}

fn decode_partial(r: &mut Reader<'_>, body: &Bytes) -> Result<Message, Malformed> {
    let group = decode_shared_name(r, body)?;
    let (msglen, fraglen) = (r.padded_u32()?, r.padded_u32()?);
    let (pid, kind, source) = (r.padded_u32()?, PartialKind::decode(r)?, Source::decode(r)?);
    if fraglen > msglen {
        let (value, max) = (fraglen.into(), msglen.into());
        return Err(Malformed::OutOfRange {
            field: "cpg part length",
            value,
            max,
        });
    }
    let payload = decode_data(fraglen, r, body)?;
    Ok(Message::Partial {
        group,
        pid,
        kind,
        msglen,
        source,
        payload,
    })
}

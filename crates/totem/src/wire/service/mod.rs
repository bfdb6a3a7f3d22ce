//! Messages carried by totempg, from the sync engine and the services, one file each.
//!
//! A message consists of its groups (u16 count, u16 length of each, their names) and a body.
//! corosync has two groups, `a` for the services and `sync`. Their bodies start with 16 bytes: i32
//! id, pad 4, i32 size of the body, pad 4. In `a` the id is `service << 16 | function`. Most fields
//! are padded to 8 bytes. Padding and unused tails are ignored when reading and written as zeros.

pub mod cfg;
pub mod cmap;
pub mod cpg;
pub mod sync;
mod text;
pub mod votequorum;

use alloc::vec::Vec;

use bytes::Bytes;

use super::{Malformed, Reader, Writer};
use crate::{NodeId, RingId};

pub use text::{Text, TooLong};

/// The id of the cmap service, which exchanges the configuration version.
pub const CMAP: u32 = 0;
/// The id of the cfg service, which sends commands to the daemons on other nodes.
pub const CFG: u32 = 1;
/// The id of the cpg service, for process groups.
pub const CPG: u32 = 2;
/// The id of the quorum service, which informs clients and sends no messages.
pub const QUORUM: u32 = 3;
/// The id of the pload service, corosync's load generator.
pub const PLOAD: u32 = 4;
/// The id of the votequorum service.
pub const VOTEQUORUM: u32 = 5;

/// The totempg group of the services.
pub const SERVICE_GROUP: &[u8] = b"a";
/// The totempg group of the sync engine.
pub const SYNC_GROUP: &[u8] = b"sync";
/// The totempg group of ringwright nodes. corosync orders its messages, and delivers them to
/// nobody.
pub const RINGWRIGHT_GROUP: &[u8] = b"ringwright";
/// Number of bytes before a body in group `a`.
pub const SERVICE_PREFIX_LEN: usize = 5;
/// Maximum number of groups accepted in a message; corosync uses one.
pub const GROUPS_MAX: usize = 16;

/// A complete message, reassembled from totempg packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Group `sync`, id 0: the sender has sent all messages of the current service.
    Barrier {
        /// The ring that is being synchronised.
        ring: RingId,
    },
    /// Group `sync`, id 1: the services of the sender that take part in synchronisation.
    ServiceBuild {
        /// The ring that is being synchronised.
        ring: RingId,
        /// The service ids, ascending; at most [`sync::SERVICES_MAX`].
        services: Vec<u32>,
    },
    /// Service 0.
    Cmap(cmap::Message),
    /// Service 1.
    Cfg(cfg::Message),
    /// Service 2.
    Cpg(cpg::Message),
    /// Service 5.
    Votequorum(votequorum::Message),
    /// Group `ringwright`, one byte: the detection mode that the sender advertises, as in its
    /// JOINs.
    AdvertisedMode(u8),
    /// Group `a`, but an unknown service or function. To be ignored.
    Unknown {
        /// The service.
        service: u32,
        /// The function.
        function: u32,
        /// The body, including its 16-byte header.
        body: Bytes,
    },
    /// Any other groups. To be ignored.
    OtherGroups {
        /// The names of the groups; at most [`GROUPS_MAX`].
        groups: Vec<Bytes>,
        /// The rest of the message.
        body: Bytes,
    },
}

/// A client of cpg or cfg.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Source {
    /// The client's node.
    pub node: NodeId,
    /// The client's connection, a number that is only meaningful on its node.
    pub conn: u64,
}

impl Source {
    fn decode(r: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            node: NodeId(r.padded_u32()?),
            conn: r.u64()?,
        })
    }

    fn encode(self, w: &mut Writer) {
        w.padded_u32(self.node.0).u64(self.conn);
    }
}

impl Message {
    /// Decodes a complete message including the group prefix. Data and unknown bodies share its
    /// memory.
    ///
    /// # Errors
    ///
    /// Returns [`Malformed`] if the message is too short or too long for its type, or has a field
    /// out of range.
    pub fn decode(message: &Bytes) -> Result<Self, Malformed> {
        if let Some(body) = service_body(message) {
            return Self::decode_service(message, body);
        }
        let mut r = Reader::new(message);
        let groups = decode_groups(message, &mut r)?;
        let body = message.slice_ref(r.rest());
        match groups.as_slice() {
            [group] if group == SYNC_GROUP => {
                let mut r = Reader::new(&body);
                let id = decode_header(&mut r)?;
                let message = sync::decode(id, &mut r)?;
                r.end()?;
                Ok(message)
            }
            [group] if group == RINGWRIGHT_GROUP && body.len() == 1 => {
                Ok(Self::AdvertisedMode(Reader::new(&body).u8()?))
            }
            _ => Ok(Self::OtherGroups { groups, body }),
        }
    }

    /// Decodes `body`, which lies in `message`.
    fn decode_service(message: &Bytes, body: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(body);
        let id = decode_header(&mut r)?;
        let (service, function) = (id >> 16, id & 0xffff);
        let known = match service {
            CMAP => cmap::Message::decode(function, &mut r, message)?.map(Self::Cmap),
            CFG => cfg::Message::decode(function, &mut r)?.map(Self::Cfg),
            CPG => cpg::Message::decode(function, &mut r, message)?.map(Self::Cpg),
            VOTEQUORUM => votequorum::Message::decode(function, &mut r)?.map(Self::Votequorum),
            _ => None,
        };
        let Some(known) = known else {
            return Ok(Self::Unknown {
                service,
                function,
                body: message.slice_ref(body),
            });
        };
        r.end()?;
        Ok(known)
    }

    /// Encodes the message for [`Message::decode`], with padding and unused tails set to zero.
    ///
    /// # Panics
    /// If a list exceeds its documented limit, or the message is 4 GiB or more.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let w = match self {
            Self::Barrier { ring } => sync::encode_barrier(*ring),
            Self::ServiceBuild { ring, services } => sync::encode_service_build(*ring, services),
            Self::Cmap(message) => message.encode(),
            Self::Cfg(message) => message.encode(),
            Self::Cpg(message) => message.encode(),
            Self::Votequorum(message) => message.encode(),
            Self::AdvertisedMode(mode) => encode_groups(&[RINGWRIGHT_GROUP], &[*mode]),
            Self::Unknown { body, .. } => encode_groups(&[SERVICE_GROUP], body),
            Self::OtherGroups { groups, body } => encode_groups(groups, body),
        };
        w.finish()
    }
}

/// Returns the body of a message that is addressed only to the services.
fn service_body(message: &[u8]) -> Option<&[u8]> {
    let mut r = Reader::new(message);
    let (groups, len) = (r.u16().ok()?, usize::from(r.u16().ok()?));
    let to_services = groups == 1 && r.take(len).ok()? == SERVICE_GROUP;
    to_services.then(|| r.rest())
}

fn decode_groups(message: &Bytes, r: &mut Reader<'_>) -> Result<Vec<Bytes>, Malformed> {
    let n = r.u16()?;
    if usize::from(n) > GROUPS_MAX {
        let max = u64::try_from(GROUPS_MAX).unwrap_or(u64::MAX);
        return Err(Malformed::OutOfRange {
            field: "groups",
            value: n.into(),
            max,
        });
    }
    let lengths = (0..n).map(|_| r.u16()).collect::<Result<Vec<_>, _>>()?;
    lengths
        .into_iter()
        .map(|len| Ok(message.slice_ref(r.take(len.into())?)))
        .collect()
}

/// # Panics
/// If there are more than [`GROUPS_MAX`] groups, or a name is 64 KiB or more.
fn encode_groups<G: AsRef<[u8]>>(groups: &[G], body: &[u8]) -> Writer {
    assert!(groups.len() <= GROUPS_MAX, "{} groups", groups.len());
    let mut w = Writer::with_capacity(body.len().saturating_add(64));
    w.short_count(groups.len());
    for group in groups {
        w.short_count(group.as_ref().len());
    }
    for group in groups {
        w.bytes(group.as_ref());
    }
    w.bytes(body);
    w
}

/// Reads a body's header and checks its size. Returns the id.
fn decode_header(r: &mut Reader<'_>) -> Result<u32, Malformed> {
    let have = r.rest().len();
    let id = r.padded_u32()?;
    let size = r.padded_u32()?;
    match usize::try_from(size) {
        Ok(size) if size == have => Ok(id),
        size => Err(Malformed::Length {
            have,
            expected: size.unwrap_or(usize::MAX),
        }),
    }
}

/// Creates a message buffer and writes the prefix and header for a body of `size` bytes, including
/// the header.
fn begin(group: &[u8], id: u32, size: usize) -> Writer {
    begin_in(&mut Writer::with_capacity, group, id, size)
}

/// Like [`begin`], but `allocate` creates the buffer.
fn begin_in(
    allocate: &mut dyn FnMut(usize) -> Writer,
    group: &[u8],
    id: u32,
    size: usize,
) -> Writer {
    let mut w = allocate(size.saturating_add(group.len()).saturating_add(4));
    w.short_count(1).short_count(group.len()).bytes(group);
    w.padded_u32(id).count(size).zeros(4);
    w
}

fn begin_service(service: u32, function: u32, size: usize) -> Writer {
    begin(SERVICE_GROUP, service << 16 | function, size)
}

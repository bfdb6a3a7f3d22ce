//! The `quorum` service: the quorum state, independent of its provider.
//!
//! | id | request | layout | response | layout |
//! |---|---|---|---|---|
//! | 0 | quorate? | | 0 | u32 @24 |
//! | 1 | track | u32 flags @16 | 1 | |
//! | 2 | stop tracking | | 2 | |
//! | 3 | provider? | | 4 | u32 @24: 0 none, 1 set |
//! | 4 | select a model of events | u32 model @16 | 5 | u32 provider @24 |
//!
//! | event | model | layout |
//! |---|---|---|
//! | 3 quorum | 0 | i32 quorate @24, u64 ring sequence @32, u32 count @40, nodes @44 |
//! | 6 quorum | 1 | i32 quorate @24, ring @32, u32 count @48, nodes @52 |
//! | 7 nodes | 1 | ring @24, u32 members @40, u32 joined @48, u32 left @56, the three lists @60 |
//!
//! Events end with four unused bytes. Ring: u32 node, pad 4, u64 sequence.

use bytes::Bytes;
use ringwright_totem::wire::Malformed;
use ringwright_totem::{NodeId, RingId};

use super::{Code, Message, count, open, unknown_request, write_ring_id};

/// Flags of [`Request::Track`].
pub mod track {
    /// Report the current state.
    pub const CURRENT: u32 = 1;
    /// Report the current state and later changes.
    pub const CHANGES: u32 = 2;
    /// Report changes only.
    pub const CHANGES_ONLY: u32 = 4;
}

/// A request to the `quorum` service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Returns whether the partition is quorate.
    Quorate,
    /// Reports the state according to the flags in [`track`].
    Track(u32),
    /// Stops the reports.
    Untrack,
    /// Returns whether a quorum provider, such as votequorum, is configured.
    Provider,
    /// Selects the event model, 0 or 1, and returns whether there is a provider.
    Model(u32),
}

impl Request {
    /// Decodes a request.
    pub fn decode(request: &Bytes) -> Result<Self, Malformed> {
        let (id, mut r) = open(request)?;
        Ok(match id {
            0 => Self::Quorate,
            1 => Self::Track(r.u32()?),
            2 => Self::Untrack,
            3 => Self::Provider,
            4 => Self::Model(r.u32()?),
            _ => return Err(unknown_request(id)),
        })
    }
}

/// Returns the response to [`Request::Quorate`].
#[must_use]
pub fn quorate(quorate: bool) -> Message {
    boolean_response(0, Code::Ok, quorate)
}

/// Returns the response to [`Request::Track`].
#[must_use]
pub fn tracking(code: Code) -> Message {
    Message::code(1, code)
}

/// Returns the response to [`Request::Untrack`].
#[must_use]
pub fn untracked() -> Message {
    Message::code(2, Code::Ok)
}

/// Returns the response to [`Request::Provider`].
#[must_use]
pub fn provider(is_set: bool) -> Message {
    boolean_response(4, Code::Ok, is_set)
}

/// Returns the response to [`Request::Model`].
#[must_use]
pub fn model(is_set: Result<bool, Code>) -> Message {
    boolean_response(5, Code::from(&is_set), is_set.unwrap_or(false))
}

/// Returns a response whose only field is a boolean.
fn boolean_response(id: u32, code: Code, yes: bool) -> Message {
    Message::new(id, code, 32, |w| {
        w.u32(yes.into());
    })
}

/// Returns the event that tells whether the partition is quorate after the votes were counted, in
/// the layout of event model 0 or 1.
#[must_use]
pub fn state(model: u32, quorate: bool, id: RingId, members: &[NodeId]) -> Message {
    let lists = 4 * members.len();
    if model == 0 {
        return Message::new(3, Code::Ok, 48 + lists, |w| {
            w.padded_u32(quorate.into()).u64(id.seq);
            w.count(members.len()).nodes(members);
        });
    }
    Message::new(6, Code::Ok, 56 + lists, |w| {
        write_ring_id(w.padded_u32(quorate.into()), id);
        w.count(members.len()).nodes(members);
    })
}

/// Returns the event for a new ring, for model 1.
#[must_use]
pub fn nodes(id: RingId, members: &[NodeId], joined: &[NodeId], left: &[NodeId]) -> Message {
    let len = 64 + 4 * (members.len() + joined.len() + left.len());
    Message::new(7, Code::Ok, len, |w| {
        write_ring_id(w, id);
        count(w, members);
        count(w, joined);
        w.count(left.len()).nodes(members);
        w.nodes(joined).nodes(left);
    })
}

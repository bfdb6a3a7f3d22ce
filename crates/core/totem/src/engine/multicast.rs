//! Messages from local processes to their groups. [`Engine::handle_input`] calls these methods, which check a message, split it if it is
//! long, and queue it for the ring as a message of corosync's `cpg` service.

use bytes::Bytes;

use super::Engine;
use super::io::{ATOMIC_MAX, PAYLOAD_MAX, Rejected};
use crate::group::Part;
use crate::wire::service::cpg::GroupName;
use crate::wire::service::{self, cpg};

impl Engine {
    /// Queues a message from the local process `pid` to a group.
    pub(super) fn multicast(
        &mut self,
        pid: u32,
        group: GroupName,
        payload: Bytes,
    ) -> Result<(), Rejected> {
        if payload.len() > PAYLOAD_MAX {
            return Err(Rejected::TooLong { len: payload.len() });
        }
        if !self.groups.may_send(pid, &group) {
            return Err(Rejected::NotInGroup);
        }
        self.check_capacity(payload.len())?;
        let source = service::Source {
            node: self.me,
            conn: pid.into(),
        };
        if payload.len() > ATOMIC_MAX {
            self.send_in_parts(pid, &group, source, &payload);
        } else {
            self.send_for_client(cpg::Message::Mcast {
                group,
                pid,
                source,
                payload,
            });
        }
        Ok(())
    }

    /// Queues one part of a long message that the client has split itself.
    pub(super) fn multicast_part(
        &mut self,
        pid: u32,
        group: GroupName,
        part: Part,
    ) -> Result<(), Rejected> {
        let Part {
            total,
            kind,
            payload,
        } = part;
        if payload.len() > ATOMIC_MAX {
            return Err(Rejected::TooLong { len: payload.len() });
        }
        if !self.groups.may_send(pid, &group) {
            return Err(Rejected::NotInGroup);
        }
        self.check_capacity(payload.len())?;
        self.send_for_client(cpg::Message::Partial {
            group,
            pid,
            kind,
            msglen: total,
            source: service::Source {
                node: self.me,
                conn: pid.into(),
            },
            payload,
        });
        Ok(())
    }

    /// Sends a payload that is too long for one message in several parts, as corosync's clients do.
    fn send_in_parts(
        &mut self,
        pid: u32,
        group: &GroupName,
        source: service::Source,
        payload: &Bytes,
    ) {
        let msglen = u32::try_from(payload.len()).expect("at most PAYLOAD_MAX bytes");
        for start in (0..payload.len()).step_by(ATOMIC_MAX) {
            let end = payload.len().min(start + ATOMIC_MAX);
            let kind = match (start, end) {
                (0, _) => cpg::PartialKind::First,
                (_, end) if end == payload.len() => cpg::PartialKind::Last,
                _ => cpg::PartialKind::Continued,
            };
            self.send_for_client(cpg::Message::Partial {
                group: group.clone(),
                pid,
                kind,
                msglen,
                source,
                payload: payload.slice(start..end),
            });
        }
    }
}

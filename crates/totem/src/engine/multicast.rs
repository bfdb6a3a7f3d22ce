//! Messages from local processes to their groups. [`Engine::handle_input`] calls these methods,
//! which check a message, split it if it is long, and queue it for the ring as a message of
//! corosync's `cpg` service.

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
            let total = u32::try_from(payload.len()).expect("at most PAYLOAD_MAX bytes");
            for part in split(&group, source, pid, total, &payload) {
                self.send_for_client(part);
            }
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

    /// Sends the beginnings of this node's unfinished long messages again, ahead of their remaining
    /// parts, if the ring has new nodes. The members on those nodes would otherwise miss a message
    /// that the other members deliver after having seen them join.
    pub(super) fn resend_unfinished(&mut self) {
        for (group, pid, message) in self.groups.take_unfinished_for_new_nodes() {
            let source = service::Source {
                node: self.me,
                conn: pid.into(),
            };
            let beginning = message.received.freeze();
            for part in split(&group, source, pid, message.total, &beginning).rev() {
                let (head, tail) = part.encode_in(&mut self.arena);
                self.queues.normal.push_front(head, tail);
            }
        }
    }
}

/// Splits a message of `total` bytes into parts, as corosync's clients do. `data` is the whole
/// message or its beginning.
fn split(
    group: &GroupName,
    source: service::Source,
    pid: u32,
    total: u32,
    data: &Bytes,
) -> impl DoubleEndedIterator<Item = cpg::Message> {
    // An empty beginning still needs a first part.
    (0..data.len().max(1))
        .step_by(ATOMIC_MAX)
        .map(move |start| {
            let end = data.len().min(start + ATOMIC_MAX);
            let kind = match (start, end) {
                (0, _) => cpg::PartialKind::First,
                (_, end) if end == total as usize => cpg::PartialKind::Last,
                _ => cpg::PartialKind::Continued,
            };
            cpg::Message::Partial {
                group: group.clone(),
                pid,
                kind,
                msglen: total,
                source,
                payload: data.slice(start..end),
            }
        })
}

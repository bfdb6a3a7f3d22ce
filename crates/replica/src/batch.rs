//! Commands that are sent, stored and committed together. They stay encoded until they are applied.

use alloc::vec::Vec;
use core::mem::take;

use crate::format::stored::{Batch, Condition};

/// The byte that marks a condition in front of a payload. No encoded payload begins with this byte.
const CONDITIONAL: u8 = 2;

/// A client's command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command<'a> {
    /// The node of the process that issued the command.
    pub(crate) node: u32,
    /// The random number that identifies the process's session.
    pub(crate) incarnation: u64,
    /// Number of the command within the process, from 1.
    pub(crate) number: u64,
    /// The number of the first command whose reply the process doesn't have yet. Earlier replies
    /// can be forgotten.
    pub(crate) awaited: u64,
    /// The command's bytes; `None` if the command was withdrawn, or only carries a fence.
    pub(crate) payload: Option<&'a [u8]>,
    /// What must hold for the command to be applied.
    pub(crate) condition: Option<Condition>,
}

/// Appends a payload to those of a batch.
pub(crate) fn push(payloads: &mut Vec<u8>, payload: Option<&[u8]>) {
    // The length and the bytes are written separately, because serde would copy a slice byte by
    // byte.
    let len = payload.map(<[u8]>::len);
    let pushed = postcard::to_extend(&len, take(payloads));
    *payloads = pushed.expect("serialization to a vector never fails");
    payloads.extend_from_slice(payload.unwrap_or_default());
}

/// Appends the condition of the next payload.
pub(crate) fn push_condition(payloads: &mut Vec<u8>, condition: &Condition) {
    let pushed = postcard::to_extend(&(CONDITIONAL, condition), take(payloads));
    *payloads = pushed.expect("serialization to a vector never fails");
}

impl Batch {
    /// Returns the commands, up to the first that is malformed.
    pub(crate) fn commands(&self) -> impl Iterator<Item = Command<'_>> {
        let mut rest = &self.payloads[..];
        (self.first..u64::MAX).map_while(move |number| {
            let mut condition = None;
            if let [CONDITIONAL, after @ ..] = rest {
                let (found, after) = postcard::take_from_bytes(after).ok()?;
                (condition, rest) = (Some(found), after);
            }
            let payload;
            (payload, rest) = postcard::take_from_bytes(rest).ok()?;
            Some(Command {
                node: self.node,
                incarnation: self.incarnation,
                number,
                awaited: self.awaited,
                payload,
                condition,
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_has_its_whole_commands_in_order() {
        let all = [Some(&[1; 200][..]), None, Some(&[]), Some(&[2, 3])];
        let mut payloads = Vec::new();
        for payload in all {
            push(&mut payloads, payload);
        }
        for (missing, whole) in [(0, 4), (1, 3)] {
            let batch = Batch {
                node: 1,
                incarnation: 2,
                first: 7,
                awaited: 5,
                payloads: bytes::Bytes::copy_from_slice(&payloads[..payloads.len() - missing]),
            };
            let commands = batch.commands().map(|it| (it.number, it.payload));
            assert!(commands.eq((7..).zip(all).take(whole)));
        }
    }
}

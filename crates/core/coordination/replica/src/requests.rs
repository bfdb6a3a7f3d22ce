//! Request ids, under which a caller may repeat a command on any node without having it applied twice.
//!
//! The table of ids is part of the replicated state. Its size is bounded, so it forgets the oldest ids. An id contains its age, and so a
//! forgotten id can be told from a new id, and is refused (as in Lee and others, "Implementing Linearizability at Large Scale and Low
//! Latency", 2015).

use core::fmt;
use core::str::FromStr;

use bytes::Bytes;

use crate::Answer;
use crate::format::stored::{FirstUse, RequestId, Requests};

/// The number of ids that are remembered. All replicas must use the same number, because it decides whether a command is applied.
const IDS_MAX: usize = 1 << 16;
/// The total size of the remembered replies, in bytes. A single reply may be larger.
const REPLY_BYTES_MAX: usize = 4 << 20;

impl RequestId {
    /// Creates an id from the number of commands that are known to be committed, and a random number.
    #[must_use]
    pub fn new(after: u64, random: u64) -> Self {
        Self { after, random }
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:016x}", self.after, self.random)
    }
}

/// The error for a text that isn't a [`RequestId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ParseRequestIdError;

impl fmt::Display for ParseRequestIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a request id is a number, a hyphen and 16 hexadecimal digits")
    }
}

impl core::error::Error for ParseRequestIdError {}

impl FromStr for RequestId {
    type Err = ParseRequestIdError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            // An id that was cut short must not pass for another id.
            let (after, random) = text.split_once('-').filter(|it| it.1.len() == 16)?;
            let random = u64::from_str_radix(random, 16).ok()?;
            Some(Self::new(after.parse().ok()?, random))
        };
        parse().ok_or(ParseRequestIdError)
    }
}

impl Requests {
    /// Refuses the unknown ids from before an epoch, because their commands may have been applied and then lost.
    pub(crate) fn begin_epoch(&mut self, epoch: u64) {
        self.oldest = RequestId::new(epoch, 0);
    }

    /// Returns the answer to a command that must not be applied; `None` if its id is new. The state has `commands` commands.
    pub(crate) fn answer(&self, id: RequestId, digest: u64, commands: u64) -> Option<Answer> {
        let Some(first) = self.used.get(&id) else {
            // An id from the future was made by another cluster, or by hand. Such ids would push all true ids out of the table.
            return (id < self.oldest || id.after > commands).then_some(Answer::RequestExpired);
        };
        Some(match self.replies.get(&id) {
            _ if first.digest != digest => Answer::RequestReused,
            _ if first.has_panicked => Answer::Panicked,
            Some(reply) => Answer::Reply(reply.to_vec()),
            None => Answer::ReplyForgotten,
        })
    }

    /// Remembers the first use of an id.
    pub(crate) fn record(&mut self, id: RequestId, digest: u64, answer: &Answer) {
        let has_panicked = *answer == Answer::Panicked;
        let first = FirstUse {
            digest,
            has_panicked,
        };
        let earlier = self.used.insert(id, first);
        assert!(earlier.is_none(), "a request was applied twice");
        if let Answer::Reply(reply) = answer {
            self.reply_bytes += reply.len();
            self.replies.insert(id, Bytes::copy_from_slice(reply));
        }
        if self.used.len() > IDS_MAX {
            let (forgotten, _) = self.used.pop_first().expect("the table is full");
            self.reply_bytes -= self.replies.remove(&forgotten).map_or(0, |it| it.len());
            self.oldest = self
                .oldest
                .max(*self.used.keys().next().expect("the table is full"));
        }
        while self.reply_bytes > REPLY_BYTES_MAX && self.replies.len() > 1 {
            let (_, reply) = self.replies.pop_first().expect("there are several");
            self.reply_bytes -= reply.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;

    fn id(after: u64) -> RequestId {
        RequestId::new(after, 7)
    }

    #[test]
    fn the_oldest_ids_are_forgotten_and_then_refused() {
        let (mut requests, count) = (Requests::default(), IDS_MAX as u64 + 2);
        for after in 0..count {
            assert_eq!(requests.answer(id(after), 0, after), None);
            requests.record(id(after), 0, &Answer::Reply(vec![1]));
        }
        let answer = |after| requests.answer(id(after), 0, count);
        assert_eq!(answer(1), Some(Answer::RequestExpired));
        assert_eq!(answer(2), Some(Answer::Reply(vec![1])));
        assert_eq!(answer(count), None);
        assert_eq!(answer(count + 1), Some(Answer::RequestExpired));
        assert_eq!(
            (requests.used.len(), requests.reply_bytes),
            (IDS_MAX, IDS_MAX)
        );
    }

    #[test]
    fn large_replies_are_forgotten_before_their_ids() {
        let (mut requests, large) = (Requests::default(), Answer::Reply(vec![0; 5 << 20]));
        requests.record(id(0), 0, &large);
        requests.record(id(1), 0, &large);
        assert_eq!(requests.answer(id(0), 0, 2), Some(Answer::ReplyForgotten));
        assert!(requests.answer(id(1), 0, 2) == Some(large));
    }

    #[test]
    fn an_id_survives_as_text_but_not_cut_short() {
        let text = id(1207).to_string();
        assert_eq!(text.parse(), Ok(id(1207)));
        assert!(text[..text.len() - 1].parse::<RequestId>().is_err());
    }
}

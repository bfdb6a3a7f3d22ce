//! Request ids, under which a caller may repeat a command on any node without having it applied
//! twice.
//!
//! The table of ids is part of the replicated state. Its size is bounded, so it forgets the oldest
//! ids. An id contains its age, and so a forgotten id can be told from a new id, and is refused (as
//! in Lee and others, "Implementing Linearizability at Large Scale and Low Latency", 2015).

use alloc::vec::Vec;
use core::fmt;
use core::mem::take;
use core::str::FromStr;
use core::time::Duration;

use bytes::Bytes;

use crate::Answer;
use crate::format::stored::{FirstUse, RequestId, RequestRun, Requests};
use crate::log::to_usize;

// All replicas must use the same limits on ids, because these limits decide whether a command is
// applied.

/// An id is remembered for at least this much agreed time after its first use, which allows for
/// several timeouts and retries.
const RETENTION: Duration = Duration::from_secs(30);
/// The number of ids in a run.
const RUN_IDS: usize = 4096;
/// This many runs are remembered however old they are.
const RUNS_MIN: usize = 16;
/// With this many runs, which take 128 MiB, new ids are refused.
const RUNS_MAX: usize = 1024;
/// The place of the reply to a command that has panicked.
const PANICKED: u64 = u64::MAX;
/// The place of a reply that is forgotten.
const NO_REPLY: u64 = u64::MAX - 1;
/// The total size of the remembered replies, in bytes. A single reply may be larger.
const REPLY_BYTES_MAX: usize = 16 << 20;

impl RequestId {
    /// Creates an id from the number of commands that are known to be committed, and a random
    /// number.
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

impl RequestRun {
    /// Returns the first use of an id, and its reply unless that is forgotten.
    fn find(&self, id: RequestId) -> Option<(FirstUse, Option<&[u8]>)> {
        let rows = self.rows.as_chunks::<8>().0.as_chunks::<4>().0;
        let at = rows
            .binary_search_by_key(&id, |row| {
                RequestId::new(u64::from_be_bytes(row[0]), u64::from_be_bytes(row[1]))
            })
            .ok()?;
        let [_, _, digest, place] = rows[at].map(u64::from_be_bytes);
        let reply = self
            .replies
            .get(to_usize(place >> 32)..)
            .and_then(|it| it.get(..to_usize(place & u64::from(u32::MAX))));
        Some((
            FirstUse {
                digest,
                has_panicked: place == PANICKED,
            },
            reply,
        ))
    }
}

impl Requests {
    /// Returns roughly how many bytes the table takes in a snapshot.
    pub(crate) fn size(&self) -> usize {
        self.runs.len() * RUN_IDS * 32 + self.reply_bytes
    }

    /// Forgets the ids that are old enough at this agreed time.
    pub(crate) fn expire(&mut self, time: Duration) {
        while self.runs.len() > RUNS_MIN
            && let Some(run) = self
                .runs
                .pop_front_if(|it| time.saturating_sub(it.time) >= RETENTION)
        {
            self.reply_bytes -= run.replies.len();
            self.oldest = self.oldest.max(RequestId::new(run.highest.after + 1, 0));
        }
    }

    /// Turns the newest ids into a run.
    fn make_run(&mut self, time: Duration) {
        let (mut rows, mut replies, mut highest) = (
            Vec::with_capacity(RUN_IDS * 32),
            Vec::new(),
            RequestId::default(),
        );
        for (id, first) in take(&mut self.used) {
            let mut place = if first.has_panicked {
                PANICKED
            } else {
                NO_REPLY
            };
            if let Some(reply) = self.replies.remove(&id) {
                place = (replies.len() as u64) << 32 | reply.len() as u64;
                replies.extend_from_slice(&reply);
            }
            rows.extend(
                [id.after, id.random, first.digest, place]
                    .map(u64::to_be_bytes)
                    .as_flattened(),
            );
            highest = id;
        }
        self.runs.push_back(RequestRun {
            time,
            highest,
            rows: rows.into(),
            replies: replies.into(),
        });
    }

    /// Refuses the unknown ids from before an epoch, because their commands may have been applied
    /// and then lost.
    pub(crate) fn begin_epoch(&mut self, epoch: u64) {
        self.oldest = RequestId::new(epoch, 0);
    }

    /// Returns the answer to a command that must not be applied; `None` if its id is new. The state
    /// has `commands` commands.
    pub(crate) fn answer(&self, id: RequestId, digest: u64, commands: u64) -> Option<Answer> {
        let newest = self
            .used
            .get(&id)
            .map(|it| (*it, self.replies.get(&id).map(|it| &it[..])));
        // An id is never from the future when it is used, so most new ids are above the ids of all
        // runs.
        let Some((first, reply)) = newest.or_else(|| {
            self.runs
                .iter()
                .filter(|it| id <= it.highest)
                .find_map(|it| it.find(id))
        }) else {
            // An id from the future was made by another cluster, or by hand. Such ids would push
            // all true ids out of the table.
            if id < self.oldest || id.after > commands {
                return Some(Answer::RequestExpired);
            }
            return (self.runs.len() >= RUNS_MAX).then_some(Answer::Overloaded);
        };
        Some(match reply {
            _ if first.digest != digest => Answer::RequestReused,
            _ if first.has_panicked => Answer::Panicked,
            Some(reply) => Answer::Reply(reply.to_vec()),
            None => Answer::ReplyForgotten,
        })
    }

    /// Remembers the first use of an id.
    pub(crate) fn record(&mut self, id: RequestId, digest: u64, answer: &Answer, time: Duration) {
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
        while self.reply_bytes > REPLY_BYTES_MAX
            && let Some(run) = self.runs.iter_mut().find(|it| !it.replies.is_empty())
        {
            self.reply_bytes -= take(&mut run.replies).len();
        }
        while self.reply_bytes > REPLY_BYTES_MAX && self.replies.len() > 1 {
            let (_, reply) = self.replies.pop_first().expect("there are several");
            self.reply_bytes -= reply.len();
        }
        if self.used.len() == RUN_IDS {
            self.make_run(time);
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
    fn an_id_is_only_forgotten_when_it_is_both_old_and_followed_by_many() {
        let (mut requests, run) = (Requests::default(), RUN_IDS as u64);
        let (count, reply) = ((RUNS_MIN as u64 + 1) * run + 2, |after: u64| {
            Answer::Reply(after.to_string().into())
        });
        for after in 0..count {
            assert_eq!(requests.answer(id(after), 0, after), None);
            requests.record(
                id(after),
                0,
                &if after == 5 {
                    Answer::Panicked
                } else {
                    reply(after)
                },
                Duration::from_secs(1),
            );
        }
        requests.expire(RETENTION);
        assert_eq!(requests.answer(id(1), 0, count), Some(reply(1)));
        assert_eq!(
            requests.answer(id(1), 9, count),
            Some(Answer::RequestReused)
        );
        assert_eq!(requests.answer(id(5), 0, count), Some(Answer::Panicked));
        requests.expire(Duration::MAX);
        let answer = |after| requests.answer(id(after), 0, count);
        assert_eq!(answer(run - 1), Some(Answer::RequestExpired));
        assert!((run..count).all(|after| answer(after) == Some(reply(after))));
        assert_eq!(answer(count), None);
        assert_eq!(answer(count + 1), Some(Answer::RequestExpired));
        requests.runs.resize(RUNS_MAX, requests.runs[0].clone());
        assert_eq!(
            requests.answer(id(count), 0, count),
            Some(Answer::Overloaded)
        );
        assert_eq!(requests.answer(id(run), 0, count), Some(reply(run)));
    }

    #[test]
    fn large_replies_are_forgotten_before_their_ids() {
        let (mut requests, large) = (
            Requests::default(),
            Answer::Reply(vec![0; REPLY_BYTES_MAX + 1]),
        );
        requests.record(id(0), 0, &large, Duration::ZERO);
        requests.record(id(1), 0, &large, Duration::ZERO);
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

//! The summary that `ringwright decode` prints at the end: counts, senders, rings, retransmissions
//! and lost tokens.
//!
//! The command passes it every item and every record of the capture.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::net::IpAddr;
use std::time::Duration;

use ringwright_totem::wire::{Frame, Join, Mcast, Token};
use ringwright_totem::{NodeId, RingId};
use serde_json::json;

use super::capture::Item;
use super::knet::{Kind, KnetStats};
use super::links::Links;
use super::record::{Record, Type};
use super::row::row;

/// If a token is captured twice within this time, that is one datagram passing a switch and not a
/// retransmission. corosync's shortest retransmission timeout is 30 ms.
const RESEND_MIN: Duration = Duration::from_millis(5);
/// A ring has lost its token if none was seen for this long, and for twice its longest previous
/// pause: with corosync's default timing, an idle ring sends one every 0.7 s.
const SILENCE_MIN: Duration = Duration::from_secs(1);

/// Counters for a whole capture.
#[derive(Debug, Default)]
pub struct Summary {
    /// The number of captured items.
    frames: u64,
    /// The number of frames that aren't UDP or SCTP.
    other: u64,
    /// The number of IP and knet fragments that completed nothing.
    fragments: u64,
    /// The number of truncated or inconsistent frames.
    broken: u64,
    /// The number of SCTP packets.
    sctp: u64,
    /// The statistics of knet.
    links: Links,
    /// The number of datagrams of each type.
    types: BTreeMap<Type, u64>,
    /// What each node sent.
    senders: BTreeMap<NodeId, Sender>,
    /// Every ring that was mentioned.
    rings: BTreeMap<RingId, Ring>,
    /// The ring, sequence number and receiver of each MCAST so far; a repetition is a
    /// retransmission.
    copies: BTreeSet<(RingId, u32, IpAddr)>,
    /// The number of MCASTs that were sent again.
    retransmissions: u64,
    /// The number of retransmit requests in all tokens.
    requests: u64,
    /// The number of tokens that were sent again.
    resends: u64,
    /// The number of messages, by label.
    messages: BTreeMap<String, u64>,
    /// The number of messages that couldn't be decoded.
    malformed_messages: u64,
}

/// The traffic of one node.
#[derive(Debug, Default)]
struct Sender {
    /// The number of its datagrams.
    datagrams: u64,
    /// The addresses that it sent from.
    addresses: BTreeSet<IpAddr>,
}

/// A ring as seen in the capture.
#[derive(Debug, Default)]
struct Ring {
    /// Time of its first token or message; `None` if only a commit token has mentioned it.
    seen: Option<Duration>,
    /// True if the capture contains its formation.
    formed: bool,
    /// The nodes that sent in it, or that its commit token lists.
    members: BTreeSet<NodeId>,
    /// The sequence number and time of its latest token.
    last_token: Option<(u32, Duration)>,
    /// Longest time between two tokens.
    pause: Duration,
    /// True if the last token had to be retransmitted.
    resent: bool,
    /// When a member noticed that the token was lost.
    lost: Option<Duration>,
}

impl Summary {
    /// Counts a captured frame.
    pub fn count_item(&mut self, item: &Item) {
        self.frames += 1;
        match item {
            Item::Datagram(_) => {}
            Item::Knet(signal) => {
                self.fragments += u64::from(signal.kind == Kind::Fragment);
                self.links.record(signal);
            }
            Item::Sctp => self.sctp += 1,
            Item::Fragment => self.fragments += 1,
            Item::Control { .. } | Item::Other => self.other += 1,
            Item::Broken { .. } => self.broken += 1,
        }
    }

    /// Counts a datagram.
    pub fn record(&mut self, record: &Record) {
        *self.types.entry(record.kind).or_default() += 1;
        let (time, to) = (record.datagram.time, record.datagram.to.ip());
        if let Some(node) = record.node {
            let sender = self.senders.entry(node).or_default();
            sender.datagrams += 1;
            let carrier = record.datagram.carrier;
            if record.kind != Type::Mcast && carrier.is_none_or(|carrier| carrier.node == node) {
                // The source address may be another node's if the frame is a retransmitted MCAST,
                // or was relayed.
                sender.addresses.insert(record.datagram.from.ip());
            }
        }
        for message in &record.messages {
            if message.malformed {
                self.malformed_messages += 1;
            } else {
                *self
                    .messages
                    .entry(message.fields.label.clone())
                    .or_default() += 1;
            }
        }
        match &record.frame {
            Some(Frame::Token(token)) => self.token(token, time),
            Some(Frame::Mcast(mcast)) => self.mcast(mcast, time, to),
            Some(Frame::Join(join)) if !join.is_leave() => self.join(join, time),
            Some(Frame::Commit(commit)) => {
                let ring = self.rings.entry(commit.ring_id).or_default();
                ring.members
                    .extend(commit.members.iter().map(|(node, _)| *node));
                ring.formed |= ring.seen.is_none();
            }
            _ => {}
        }
    }

    fn token(&mut self, token: &Token, time: Duration) {
        self.requests += token.rtr.len() as u64;
        let ring = self.rings.entry(token.ring_id).or_default();
        ring.see(time, token.token_seq == 0, token.header.node);
        match ring.last_token {
            Some((seq, at)) if seq == token.token_seq => {
                if time.saturating_sub(at) >= RESEND_MIN {
                    self.resends += 1;
                    ring.resent = true;
                }
            }
            // An older token that was captured late says nothing new.
            Some((seq, _)) if token.token_seq < seq => {}
            last => {
                if let Some((_, at)) = last {
                    ring.pause = ring.pause.max(time.saturating_sub(at));
                }
                ring.last_token = Some((token.token_seq, time));
                ring.resent = false;
            }
        }
    }

    fn mcast(&mut self, mcast: &Mcast, time: Duration, to: IpAddr) {
        let ring = self.rings.entry(mcast.ring_id).or_default();
        ring.see(time, mcast.seq == 1, mcast.system_from);
        if !self.copies.insert((mcast.ring_id, mcast.seq, to)) {
            self.retransmissions += 1;
        }
    }

    /// A member that sends a JOIN has lost the token if the token was retransmitted without an
    /// answer, or is overdue.
    fn join(&mut self, join: &Join, time: Duration) {
        let lost = self.rings.iter_mut().find(|(id, ring)| {
            id.seq == join.ring_seq
                && ring.misses_token(time)
                && ring.lost.is_none()
                && ring.members.contains(&join.system_from)
        });
        if let Some((_, ring)) = lost {
            ring.lost = Some(time);
        }
    }

    /// Returns the number of encrypted datagrams if nothing else was read.
    pub fn only_encrypted(&self) -> Option<u64> {
        let encrypted = self.links.encrypted();
        (encrypted > 0 && self.senders.is_empty()).then_some(encrypted)
    }

    /// Returns the rings that were seen operating, by time.
    fn rings(&self) -> Vec<(RingId, Duration, &Ring)> {
        let mut rings: Vec<_> = self
            .rings
            .iter()
            .filter_map(|(id, ring)| Some((*id, ring.seen?, ring)))
            .collect();
        rings.sort_by_key(|(id, seen, _)| (*seen, *id));
        rings
    }

    fn lost(&self) -> usize {
        self.rings.values().filter(|r| r.lost.is_some()).count()
    }

    /// Writes the summary as text, with the findings that need attention at the end.
    pub fn write(&self, out: &mut dyn Write, knet: &KnetStats) -> io::Result<()> {
        writeln!(out, "\nSummary")?;
        let datagrams: u64 = self.types.values().sum();
        let counts = [
            (datagrams, "datagrams"),
            (self.fragments, "fragments before a last one"),
            (self.other, "other"),
            (self.broken, "broken"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts = list(counts.map(|(count, what)| format!("{count} {what}")));
        row(out, "Frames", &format!("{}: {counts}", self.frames))?;
        let types = self.types.iter().map(|(t, n)| format!("{} {n}", t.name()));
        row(out, "Types", &list(types))?;
        if !self.rings.is_empty() {
            self.write_messages(out)?;
        }
        for (node, sender) in &self.senders {
            let addresses = sender.addresses.iter().map(ToString::to_string);
            let (addresses, datagrams) = (list(addresses), sender.datagrams);
            let text = format!("node {node}, {addresses}: {datagrams} datagrams");
            row(out, "Sender", &text)?;
        }
        for (id, seen, ring) in self.rings() {
            let members = list(ring.members.iter().map(ToString::to_string));
            let how = if ring.formed {
                "formed at"
            } else {
                "seen from"
            };
            let lost = ring.lost.map_or_else(String::new, |at| {
                format!(", token lost, noticed at {:.6}", at.as_secs_f64())
            });
            let seen = seen.as_secs_f64();
            row(
                out,
                "Ring",
                &format!("{id} {how} {seen:.6} with {members}{lost}"),
            )?;
        }
        self.links.write(out, knet)?;
        if self.sctp > 0 {
            let text = format!("{} packets: knet over SCTP is not supported", self.sctp);
            row(out, "SCTP", &text)?;
        }
        Ok(())
    }

    fn write_messages(&self, out: &mut dyn Write) -> io::Result<()> {
        let messages = self.messages.iter().map(|(name, n)| format!("{name} {n}"));
        row(out, "Messages", &list(messages))?;
        if self.malformed_messages > 0 {
            row(
                out,
                "Malformed",
                &format!("{} messages", self.malformed_messages),
            )?;
        }
        let text = format!(
            "{} messages sent again, {} requested, {} tokens sent again",
            self.retransmissions, self.requests, self.resends
        );
        row(out, "Retransmissions", &text)?;
        row(out, "Tokens lost", &self.lost().to_string())
    }

    /// Writes an object `{"summary": …}` on one line.
    pub fn write_json(&self, out: &mut dyn Write, knet: &KnetStats) -> io::Result<()> {
        let types: BTreeMap<_, _> = self.types.iter().map(|(t, n)| (t.name(), n)).collect();
        let ids = |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| node.0).collect::<Vec<_>>();
        let senders: Vec<_> = self
            .senders
            .iter()
            .map(|(node, s)| json!({"node": node.0, "addresses": s.addresses, "datagrams": s.datagrams}))
            .collect();
        let rings: Vec<_> = self
            .rings()
            .into_iter()
            .map(|(id, seen, ring)| {
                json!({
                    "ring": id.to_string(),
                    "seen": seen.as_secs_f64(),
                    "formed": ring.formed,
                    "members": ids(&ring.members),
                    "token_lost": ring.lost.map(|at| at.as_secs_f64()),
                })
            })
            .collect();
        let summary = json!({"summary": {
            "frames": self.frames,
            "other": self.other,
            "fragments": self.fragments,
            "broken": self.broken,
            "sctp": self.sctp,
            "types": types,
            "messages": self.messages,
            "malformed_messages": self.malformed_messages,
            "retransmissions": self.retransmissions,
            "retransmissions_requested": self.requests,
            "tokens_resent": self.resends,
            "tokens_lost": self.lost(),
            "senders": senders,
            "rings": rings,
            "knet": self.links.json(knet),
        }});
        writeln!(out, "{summary}")
    }
}

impl Ring {
    fn see(&mut self, time: Duration, beginning: bool, from: NodeId) {
        if self.seen.is_none() {
            self.seen = Some(time);
            self.formed |= beginning;
        }
        self.members.insert(from);
    }

    fn misses_token(&self, now: Duration) -> bool {
        let overdue = |(_, at)| now.saturating_sub(at) > SILENCE_MIN.max(2 * self.pause);
        self.resent || self.last_token.is_some_and(overdue)
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items: Vec<_> = items.collect();
    if items.is_empty() {
        "none".into()
    } else {
        items.join(", ")
    }
}

//! The part of a capture's summary that is about knet: pings, periods without pongs, fragments and
//! encrypted traffic.
//!
//! The module `summary` feeds it and appends its rows.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::IpAddr;

use serde_json::json;

use super::knet::{Direction, Kind, KnetStats, Pings, Signal};
use super::row::row;

/// Maximum number of links and of encrypted connections shown.
const ROWS_MAX: usize = 12;

/// Counters of knet's packets.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// The pings and their pongs.
    pings: Pings,
    /// The number of duplicate messages.
    copies: u64,
    /// The datagrams that couldn't be decrypted, by source and destination.
    encrypted: BTreeMap<(IpAddr, IpAddr), Flow>,
}

/// The encrypted datagrams from one address to another.
#[derive(Debug)]
struct Flow {
    /// The number of datagrams.
    datagrams: u64,
    /// The length of the shortest, in bytes.
    shortest: usize,
    /// The length of the longest, in bytes.
    longest: usize,
}

impl Links {
    pub(super) fn record(&mut self, signal: &Signal) {
        self.pings.record(signal);
        match signal.kind {
            Kind::Duplicate => self.copies += 1,
            Kind::Encrypted => {
                let datagram = &signal.datagram;
                let ends = (datagram.from.ip(), datagram.to.ip());
                let len = datagram.payload.len();
                let flow = self.encrypted.entry(ends).or_insert(Flow {
                    datagrams: 0,
                    shortest: len,
                    longest: len,
                });
                flow.datagrams += 1;
                flow.shortest = flow.shortest.min(len);
                flow.longest = flow.longest.max(len);
            }
            _ => {}
        }
    }

    pub(super) fn encrypted(&self) -> u64 {
        self.encrypted.values().map(|flow| flow.datagrams).sum()
    }

    /// Returns the short name of an address's node, or the address if its node is unknown.
    fn name(&self, address: IpAddr) -> String {
        let node = self.pings.node(address);
        node.map_or_else(|| address.to_string(), |node| format!("n{node}"))
    }

    pub(super) fn write(&self, out: &mut dyn Write, stats: &KnetStats) -> io::Result<()> {
        let pings: u64 = self
            .pings
            .directions()
            .map(|(_, direction)| direction.pings)
            .sum();
        let answered: u64 = self
            .pings
            .directions()
            .map(|(_, direction)| direction.pongs)
            .sum();
        if pings > 0 {
            let crypto = stats.suite.map_or("not encrypted".into(), |suite| {
                let (cipher, hash) = (suite.cipher().name(), suite.hash().name());
                format!("cipher {cipher}, hash {hash}")
            });
            let counts = [
                (stats.joined, "messages joined from fragments"),
                (self.copies, "duplicates skipped"),
            ];
            let counts = counts.iter().filter(|(count, _)| *count > 0);
            let counts = counts.map(|(count, what)| format!("{count} {what}"));
            let text = [crypto].into_iter().chain(counts);
            let text = text.collect::<Vec<_>>().join("; ");
            row(out, "knet", &text)?;
        }
        if let Some((time, frame)) = stats.unfinished.first() {
            let (count, seconds) = (stats.unfinished.len(), time.as_secs_f64());
            let text = format!(
                "{count} messages lack fragments, the first in frame {frame} at {seconds:.6}"
            );
            row(out, "Incomplete", &text)?;
        }
        if pings > 0 {
            let text = format!("{pings}, {answered} of them with a pong");
            row(out, "Pings", &text)?;
        }
        let gaps = self.pings.gaps();
        for (Direction { link, from, to }, gap) in gaps.iter().take(ROWS_MAX) {
            let (from, to) = (self.name(*from), self.name(*to));
            let text = format!("{from} → {to}: {}", gap.text(Some(&to)));
            row(out, &format!("Link {link}"), &text)?;
        }
        if let more @ 1.. = gaps.len().saturating_sub(ROWS_MAX) {
            row(out, "", &format!("and {more} more gaps without pongs"))?;
        }
        self.write_encrypted(out, stats)
    }

    fn write_encrypted(&self, out: &mut dyn Write, stats: &KnetStats) -> io::Result<()> {
        let encrypted = self.encrypted();
        if encrypted == 0 {
            return Ok(());
        }
        let why = match stats.suite {
            _ if !stats.has_key => "use `--key FILE` with a node's /etc/corosync/authkey",
            None => "the key decrypts none of them",
            Some(_) => "the key doesn't decrypt them: their senders use another key",
        };
        row(out, "Encrypted", &format!("{encrypted} datagrams: {why}"))?;
        for ((from, to), flow) in self.encrypted.iter().take(ROWS_MAX) {
            let (count, shortest, longest) = (flow.datagrams, flow.shortest, flow.longest);
            let text = format!("{from} → {to}: {count} of {shortest} to {longest} bytes");
            row(out, "", &text)?;
        }
        if let more @ 1.. = self.encrypted.len().saturating_sub(ROWS_MAX) {
            row(out, "", &format!("and between {more} more pairs"))?;
        }
        Ok(())
    }

    /// Returns an object, or null if the capture has nothing of knet.
    pub(super) fn json(&self, stats: &KnetStats) -> serde_json::Value {
        if self.pings.directions().next().is_none() && self.encrypted.is_empty() {
            return serde_json::Value::Null;
        }
        let links = self.pings.directions().map(|(direction, answers)| {
            json!({
                "link": direction.link, "from": self.name(direction.from), "to": self.name(direction.to),
                "pings": answers.pings, "pongs": answers.pongs,
            })
        });
        let gaps = self.pings.gaps().into_iter().map(|(direction, gap)| {
            json!({
                "link": direction.link, "from": self.name(direction.from), "to": self.name(direction.to),
                "pings": gap.pings, "since": gap.first.0.as_secs_f64(), "frame": gap.first.1,
                "until": gap.until.map(|until| until.as_secs_f64()),
                "text": gap.text(Some(&self.name(direction.to))),
            })
        });
        let encrypted = self.encrypted.iter().map(|((from, to), flow)| {
            json!({
                "src": from, "dst": to, "datagrams": flow.datagrams,
                "shortest": flow.shortest, "longest": flow.longest,
            })
        });
        json!({
            "cipher": stats.suite.map(|suite| suite.cipher().name()),
            "hash": stats.suite.map(|suite| suite.hash().name()),
            "joined": stats.joined,
            "incomplete": stats.unfinished.len(),
            "copies": self.copies,
            "links": links.collect::<Vec<_>>(),
            "without_pong": gaps.collect::<Vec<_>>(),
            "encrypted": encrypted.collect::<Vec<_>>(),
        })
    }
}

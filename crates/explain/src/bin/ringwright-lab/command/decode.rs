//! The command `ringwright decode`, which prints the Totem traffic in a packet capture.
//!
//! The decoding is in `ringwright_explain::trace::decode`; this module filters the records and
//! prints them.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use ringwright_explain::trace::decode::{self, Capture, Decoder, Item, Record, Summary, Type};
use ringwright_totem::{NodeId, RingId};

use super::Outcome;

/// Decode a captured ring: print every Totem datagram of a capture, and a summary
///
/// Each line is a datagram: seconds since the first frame, frame number, source and destination,
/// type, fields. Sequence numbers and ring ids are hexadecimal, as in corosync's output. A packet
/// that completes messages is followed by them; messages are reassembled per sender.
///
/// Messages over knet are shown the same way, once for each receiver. Without the ring's key,
/// encrypted ones show only who sends how much to whom. The summary ends with the pings that got no
/// pong: the links that failed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright decode boot3.pcap
  ringwright decode --type join,commit,leave boot3.pcap    how the rings were formed
  ringwright decode -v --ring 1.d --node 2 boot3.pcap      every field of what node 2 sent on ring 1.d
  ringwright decode --json boot3.pcap | jq -c .messages
  ringwright decode --key /etc/corosync/authkey knet.pcap  encrypted messages, too
  ringwright decode --type link knet.pcap                  pings and pongs
  tcpdump -w - -U udp port 5405 | ringwright decode -      a live ring")]
pub(crate) struct Decode {
    /// Capture file in pcap format, or `-` for standard input
    file: PathBuf,
    /// Key of an encrypted ring, corosync's `authkey`; the cipher and hash are detected
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Print every field on its own line
    #[arg(short, long, conflicts_with = "json")]
    verbose: bool,
    /// Print one JSON object per line; the last one is {"summary": …}
    #[arg(long)]
    json: bool,
    /// Only datagrams of these types
    #[arg(long = "type", value_delimiter = ',', value_name = "TYPE")]
    types: Vec<Type>,
    /// Only datagrams sent by these nodes
    #[arg(long, value_delimiter = ',', value_name = "ID")]
    node: Vec<u32>,
    /// Only datagrams of these rings, such as 1.d
    #[arg(long, value_delimiter = ',', value_parser = ring_id)]
    ring: Vec<RingId>,
}

impl Decode {
    pub(crate) fn run(self) -> Outcome {
        let key = self.key.as_deref().map(decode::read_key).transpose()?;
        let mut capture = Capture::open(&self.file, key.as_ref())?;
        let mut out = std::io::BufWriter::new(anstream::stdout().lock());
        let (mut decoder, mut summary) = (Decoder::default(), Summary::default());
        // Flush after each datagram of a live capture.
        let live = self.file.as_os_str() == "-";
        let mut failure = None;
        loop {
            let item = match capture.next() {
                Ok(Some(item)) => item,
                Ok(None) => break,
                // The summary of what could be read is still printed, before the error.
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            };
            summary.count_item(&item);
            let record = match item {
                Item::Datagram(datagram) => Some(decoder.decode(datagram)),
                Item::Knet(signal) => Decoder::signal(signal),
                Item::Broken { frame, time, why } => {
                    if self.types.is_empty() {
                        self.write_broken(&mut out, frame, time.as_secs_f64(), &why)?;
                    }
                    None
                }
                Item::Fragment | Item::Control { .. } | Item::Other | Item::Sctp => None,
            };
            let Some(record) = record else { continue };
            summary.record(&record);
            if self.passes_filters(&record) {
                self.write(&mut out, &record)?;
                if live {
                    out.flush()?;
                }
            }
        }
        let knet = capture.knet();
        if self.json {
            summary.write_json(&mut out, &knet)?;
        } else {
            summary.write(&mut out, &knet)?;
        }
        out.flush()?;
        match (failure, &self.key, summary.only_encrypted()) {
            (Some(failure), ..) => Err(failure),
            (None, Some(key), Some(encrypted)) => Err(decode::wrong_key(key, encrypted)),
            _ => Ok(ExitCode::SUCCESS),
        }
    }

    /// Returns true if a record passes the filters on the command line.
    fn passes_filters(&self, record: &Record) -> bool {
        let node = |id: NodeId| self.node.contains(&id.0);
        let is_shown = match &self.types[..] {
            [] => record.kind != Type::Link,
            types => types.contains(&record.kind),
        };
        is_shown
            && (self.node.is_empty() || record.node.is_some_and(node))
            && (self.ring.is_empty() || record.rings.iter().any(|ring| self.ring.contains(ring)))
    }

    fn write(&self, out: &mut dyn Write, record: &Record) -> std::io::Result<()> {
        if self.json {
            record.write_json(out)
        } else {
            record.write(out, self.verbose)
        }
    }

    fn write_broken(
        &self,
        out: &mut dyn Write,
        frame: u64,
        time: f64,
        why: &str,
    ) -> std::io::Result<()> {
        if self.json {
            let object =
                serde_json::json!({"time": time, "frame": frame, "type": "broken", "error": why});
            writeln!(out, "{object}")
        } else {
            writeln!(out, "{time:>11.6} {frame:>6} broken frame: {why}")
        }
    }
}

fn ring_id(text: &str) -> Result<RingId, String> {
    let parse = || {
        let (rep, seq) = text.split_once('.')?;
        let rep = u32::from_str_radix(rep, 16).ok()?;
        Some(RingId::new(NodeId(rep), u64::from_str_radix(seq, 16).ok()?))
    };
    parse()
        .ok_or_else(|| "a ring id is REPRESENTATIVE.SEQUENCE, both hexadecimal, such as 1.d".into())
}

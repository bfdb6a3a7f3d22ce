//! Decodes one captured datagram, and prints it as a line of text or JSON.
//!
//! `ringwright decode` passes each datagram from a `Capture` to the [`Decoder`], and prints or
//! counts the resulting [`Record`].

use std::io::{self, Write};
use std::net::SocketAddr;

use anstyle::{AnsiColor, Style};
use clap::ValueEnum;
use ringwright_totem::wire::Frame;
use ringwright_totem::{NodeId, RingId};

use super::datagram::Datagram;
use super::fields::Fields;
use super::knet::{Kind, Signal};
use super::streams::{DecodedMessage, Streams};
use super::{foreign, frame};

/// The type of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Type {
    /// The ORF token
    Token,
    /// A sequenced message (MCAST)
    Mcast,
    /// Merge detection
    Merge,
    /// A membership proposal
    Join,
    /// A leave announcement
    Leave,
    /// The token that forms a ring
    Commit,
    /// A request to release an idle token
    Hold,
    /// A ping, a pong or another signal on a link of knet; only shown if asked for
    Link,
    /// Encrypted, and no key decrypts it
    Encrypted,
    /// Neither Totem nor knet, or knet that can't be read
    Foreign,
    /// Malformed Totem
    Malformed,
}

/// A decoded datagram.
#[derive(Debug)]
pub struct Record {
    /// The datagram as it was captured.
    pub datagram: Datagram,
    /// Its type.
    pub kind: Type,
    /// The node that sent it.
    pub node: Option<NodeId>,
    /// The ring, and during recovery also the old one.
    pub rings: Vec<RingId>,
    /// Its values, for printing.
    pub(super) fields: Fields,
    /// The Totem frame, if it is one.
    pub(super) frame: Option<Frame>,
    /// The messages that this datagram completes; empty for a retransmission.
    pub(super) messages: Vec<DecodedMessage>,
}

/// Decodes datagrams; keeps state for messages that span several of them.
#[derive(Debug, Default)]
pub struct Decoder {
    /// Reassembles the messages in multicast frames.
    streams: Streams,
}

impl Decoder {
    pub fn decode(&mut self, datagram: Datagram) -> Record {
        let frame = match Frame::decode(&datagram.payload) {
            Ok(frame) => frame,
            Err(error) => {
                let (kind, label) = match foreign::name(&error) {
                    Some(name) => (Type::Foreign, name.to_owned()),
                    None => (Type::Malformed, error.to_string()),
                };
                let fields = Fields::new(label).with_if(false, "bytes", datagram.payload.len());
                return Record::new(datagram, kind, fields, None);
            }
        };
        let Frame::Mcast(mcast) = &frame else {
            let fields = frame::fields(&frame);
            return Record::new(datagram, Type::from_frame(&frame), fields, Some(frame));
        };
        let contents = self.streams.read(mcast);
        let (kind, mut fields) = (Type::Mcast, contents.fields);
        let kind = match contents.error {
            None => kind,
            Some(error) => {
                fields.label = error;
                Type::Malformed
            }
        };
        let mut record = Record::new(datagram, kind, fields, Some(frame));
        record.rings.extend(contents.inner.map(|(ring, _)| ring));
        record.messages = contents.new;
        record
    }

    /// Describes a packet of knet that completes no message; `None` for fragments and duplicates,
    /// which are only counted.
    pub fn signal(signal: Signal) -> Option<Record> {
        let Signal { datagram, kind } = signal;
        let (kind, fields) = match kind {
            Kind::Fragment | Kind::Duplicate => return None,
            Kind::Ping(ping) => (Type::Link, Fields::new("ping").with("link", ping.link)),
            Kind::Pong(ping) => (Type::Link, Fields::new("pong").with("link", ping.link)),
            Kind::Probe(probe) => (Type::Link, Fields::new("probe").with("link", probe.link)),
            Kind::Reply(probe) => (Type::Link, Fields::new("reply").with("link", probe.link)),
            Kind::Routes => (Type::Link, Fields::new("routes")),
            Kind::RelayedPing => (Type::Link, Fields::new("relayed ping")),
            Kind::Encrypted => (Type::Encrypted, Fields::new("")),
            Kind::Unreadable(why) => (Type::Foreign, Fields::new(why)),
        };
        let fields = match datagram.carrier {
            Some(carrier) => fields.with("from", carrier.node),
            None => fields,
        };
        let fields = fields.with("bytes", datagram.payload.len());
        Some(Record {
            node: datagram.carrier.map(|carrier| carrier.node),
            ..Record::new(datagram, kind, fields, None)
        })
    }
}

impl Type {
    fn from_frame(frame: &Frame) -> Self {
        match frame {
            Frame::Token(_) => Self::Token,
            Frame::Mcast(_) => Self::Mcast,
            Frame::MergeDetect(_) => Self::Merge,
            Frame::Join(join) if join.is_leave() => Self::Leave,
            Frame::Join(_) => Self::Join,
            Frame::Commit(_) => Self::Commit,
            Frame::HoldCancel(_) => Self::Hold,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Token => "token",
            Self::Mcast => "mcast",
            Self::Merge => "merge",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Commit => "commit",
            Self::Hold => "hold",
            Self::Link => "link",
            Self::Encrypted => "encrypted",
            Self::Foreign => "foreign",
            Self::Malformed => "malformed",
        }
    }

    fn style(self) -> Style {
        let colour = match self {
            Self::Token | Self::Hold | Self::Link => return Style::new().dimmed(),
            Self::Mcast => return Style::new(),
            Self::Merge | Self::Join | Self::Commit => AnsiColor::Cyan,
            Self::Leave | Self::Encrypted | Self::Foreign => AnsiColor::Yellow,
            Self::Malformed => AnsiColor::Red,
        };
        colour.on_default()
    }
}

impl Record {
    fn new(datagram: Datagram, kind: Type, fields: Fields, frame: Option<Frame>) -> Self {
        Self {
            node: frame.as_ref().map(frame::sender),
            rings: frame.as_ref().and_then(frame::ring).into_iter().collect(),
            datagram,
            kind,
            fields,
            frame,
            messages: Vec::new(),
        }
    }

    /// Writes one line, and with `long` another one for every field.
    pub fn write(&self, out: &mut dyn Write, long: bool) -> io::Result<()> {
        let Datagram {
            frame,
            time,
            from,
            to,
            ..
        } = &self.datagram;
        let style = self.kind.style();
        let text = match (self.fields.label.as_str(), self.fields.brief()) {
            ("", brief) => brief,
            (label, brief) if brief.is_empty() => label.into(),
            (label, brief) => format!("{label}: {brief}"),
        };
        writeln!(
            out,
            "{:>11.6} {frame:>6} {:>21} > {:<21} {style}{:<9}{style:#} {text}",
            time.as_secs_f64(),
            from.to_string(),
            to.to_string(),
            self.kind.name(),
        )?;
        if long {
            self.fields.write_long(out, 8)?;
        }
        Ok(())
    }

    /// Writes a JSON object on one line.
    pub fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        let Datagram {
            frame,
            time,
            from,
            to,
            ..
        } = &self.datagram;
        let address = |a: &SocketAddr| a.to_string();
        let mut object = serde_json::Map::new();
        object.insert("time".into(), time.as_secs_f64().into());
        object.insert("frame".into(), (*frame).into());
        object.insert("src".into(), address(from).into());
        object.insert("dst".into(), address(to).into());
        object.insert("type".into(), self.kind.name().into());
        let label = if self.kind == Type::Link {
            "signal"
        } else {
            "error"
        };
        object.extend(self.fields.json(label));
        writeln!(out, "{}", serde_json::Value::Object(object))
    }
}

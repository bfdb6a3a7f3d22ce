//! Reads a capture file, or standard input, and yields its datagrams and control packets.
//!
//! This is the entry point of `decode`. It chains `frames` (the file format), `packet` (link layer
//! and IP) and `knet`.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use pcap_file::DataLink;
use ringwright_conf::term::Failure;
use ringwright_node::unstable::knet::Key;

use super::datagram::Datagram;
use super::frames::Frames;
use super::knet::{DatagramContent, KnetStats, Reader, Signal};
use super::link::{Arp, Unreachable};
use super::packet::{Content, Packets};

/// A packet that isn't cluster traffic, but explains why datagrams didn't arrive.
#[derive(Clone, Copy, Debug)]
pub enum Control {
    /// An ARP request or reply.
    Arp(Arp),
    /// An ICMP "destination unreachable".
    Unreachable(Unreachable),
}

/// The content of a captured frame.
#[derive(Clone, Debug)]
pub enum Item {
    /// A datagram, or the fragment that completes one; with knet, a message.
    Datagram(Datagram),
    /// A packet of knet that completes no message.
    Knet(Signal),
    /// An SCTP packet. knet over SCTP isn't supported.
    Sctp,
    /// A fragment of an incomplete datagram.
    Fragment,
    /// ARP, or an ICMP error.
    Control {
        /// The number of the captured frame, starting from 1.
        frame: u64,
        /// The time since the first captured frame.
        time: Duration,
        /// The packet.
        packet: Control,
    },
    /// Something else.
    Other,
    /// A frame that was truncated, or whose headers contradict its length.
    Broken {
        /// The number of the captured frame, starting from 1.
        frame: u64,
        /// The time since the first captured frame.
        time: Duration,
        /// What is wrong with the frame.
        why: String,
    },
}

/// Iterates over the frames of a capture file in order; a frame with several datagrams yields each
/// of them. Messages are extracted from knet's packets.
pub struct Capture {
    /// The file's name, for error messages.
    name: String,
    /// The reader of the file format.
    reader: Frames,
    /// The link type of the last frame, and the parser for that type.
    packets: (DataLink, Packets),
    /// Decrypts knet's packets and reassembles its messages.
    knet: Reader,
    /// Remaining items of the last frame.
    waiting: VecDeque<Item>,
    /// The number of frames read so far.
    frames: u64,
    /// The timestamp of the first frame, as time since 1970.
    start: Option<Duration>,
}

impl Capture {
    /// Opens a file, or standard input for `-`. `key` decrypts packets of knet.
    pub fn open(path: &Path, key: Option<&Key>) -> Result<Self, Failure> {
        let name = path.display().to_string();
        let fail = |why: String| Failure::new(format!("{name}: {why}"));
        let input: Box<dyn Read> = if name == "-" {
            Box::new(io::stdin())
        } else {
            Box::new(File::open(path).map_err(|error| fail(error.to_string()))?)
        };
        let reader = Frames::open(input).map_err(fail)?;
        let link = reader.link().unwrap_or(DataLink::ETHERNET);
        let packets = (link, Packets::new(link).map_err(fail)?);
        Ok(Self {
            name,
            reader,
            packets,
            knet: Reader::new(key),
            waiting: VecDeque::new(),
            frames: 0,
            start: None,
        })
    }

    /// Returns the capturing host's clock at the first frame read, in nanoseconds since 1970.
    pub fn start(&self) -> u64 {
        let nanos = self.start.unwrap_or_default().as_nanos();
        u64::try_from(nanos).unwrap_or(0)
    }

    /// Returns statistics about the knet packets that were read so far.
    pub fn knet(&self) -> KnetStats {
        self.knet.stats()
    }

    /// Returns the next frame; fails if the file can't be read any further.
    #[expect(clippy::should_implement_trait, reason = "an error ends the capture")]
    pub fn next(&mut self) -> Result<Option<Item>, Failure> {
        if let Some(item) = self.waiting.pop_front() {
            return Ok(Some(item));
        }
        let frame = self.frames + 1;
        let fail = |why| Failure::new(format!("{}: frame {frame}: {why}", self.name));
        let Some(packet) = self.reader.next().map_err(fail)? else {
            return Ok(None);
        };
        if packet.link != self.packets.0 {
            self.packets = (packet.link, Packets::new(packet.link).map_err(fail)?);
        }
        self.frames = frame;
        let time = packet
            .time
            .saturating_sub(*self.start.get_or_insert(packet.time));
        let cut = packet.data.len() < packet.len as usize;
        Ok(Some(match self.packets.1.push(time, &packet.data) {
            Ok(Content::Datagram {
                from,
                to,
                link,
                payload,
            }) => {
                let datagram = Datagram {
                    frame,
                    time,
                    from,
                    to,
                    link,
                    payload,
                    carrier: None,
                };
                let found = self.knet.read(datagram).into_iter();
                self.waiting.extend(found.map(|found| match found {
                    DatagramContent::Datagram(datagram) => Item::Datagram(datagram),
                    DatagramContent::Signal(signal) => Item::Knet(signal),
                }));
                self.waiting.pop_front().expect("at least one")
            }
            Ok(Content::Arp(arp)) => Item::Control {
                frame,
                time,
                packet: Control::Arp(arp),
            },
            Ok(Content::Unreachable(error)) => Item::Control {
                frame,
                time,
                packet: Control::Unreachable(error),
            },
            Ok(Content::Fragment) => Item::Fragment,
            Ok(Content::Sctp) => Item::Sctp,
            Ok(Content::Other) => Item::Other,
            // A frame that was truncated by the snapshot length fails to parse; name that cause
            // rather than the parser's error.
            Err(_) if cut => Item::Broken {
                frame,
                time,
                why: format!("captured {} of {} bytes", packet.data.len(), packet.len),
            },
            Err(why) => Item::Broken { frame, time, why },
        }))
    }
}

//! Reads capture files in the classic pcap format, from a file or standard input.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use pcap_file::pcap::{PcapReadError, PcapReader};
use ringwright_knet::Key;
use ringwright_term::Failure;

use super::datagram::Datagram;
use super::knet::{Found, Reader, Reading, Signal};
use super::link::{Arp, Unreachable};
use super::packet::{Content, Packets};

/// Control traffic that explains the fate of datagrams.
#[derive(Clone, Copy, Debug)]
pub enum Control {
    Arp(Arp),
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
        frame: u64,
        time: Duration,
        packet: Control,
    },
    /// Something else.
    Other,
    /// A frame that was truncated, or whose headers contradict its length.
    Broken {
        frame: u64,
        time: Duration,
        why: String,
    },
}

/// Iterates over the frames of a capture file in order; a frame with several datagrams yields each of them. Messages are extracted
/// from knet's packets.
pub struct Capture {
    name: String,
    reader: PcapReader<Box<dyn Read>>,
    packets: Packets,
    knet: Reader,
    /// Remaining items of the last frame.
    waiting: VecDeque<Item>,
    frames: u64,
    start: Option<Duration>,
}

/// Magic number of a pcapng file.
const PCAPNG: [u8; 4] = [0x0a, 0x0d, 0x0d, 0x0a];

impl Capture {
    /// Opens a file, or standard input for `-`. `key` decrypts packets of knet.
    pub fn open(path: &Path, key: Option<&Key>) -> Result<Self, Failure> {
        let name = path.display().to_string();
        let fail = |why: String| Failure::new(format!("{name}: {why}"));
        let mut input: Box<dyn Read> = if name == "-" {
            Box::new(io::stdin())
        } else {
            Box::new(File::open(path).map_err(|error| fail(error.to_string()))?)
        };
        let mut magic = [0; 4];
        input
            .read_exact(&mut magic)
            .map_err(|error| fail(format!("not a capture file: {error}")))?;
        if magic == PCAPNG {
            return Err(fail(
                "a pcapng file; `tcpdump -r FILE -w NEW.pcap` converts it to pcap".into(),
            ));
        }
        let input: Box<dyn Read> = Box::new(io::Cursor::new(magic).chain(input));
        let reader = PcapReader::new(input)
            .map_err(|error| fail(format!("not a pcap file: {}", describe(&error))))?;
        let packets = Packets::new(reader.header().datalink).map_err(fail)?;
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

    /// Returns the state of reading knet so far.
    pub fn knet(&self) -> Reading {
        self.knet.reading()
    }

    /// Returns the next frame; fails if the file can't be read any further.
    #[expect(clippy::should_implement_trait, reason = "an error ends the capture")]
    pub fn next(&mut self) -> Result<Option<Item>, Failure> {
        if let Some(item) = self.waiting.pop_front() {
            return Ok(Some(item));
        }
        let packet = match self.reader.next_packet() {
            None => return Ok(None),
            Some(Ok(packet)) => packet,
            Some(Err(error)) => {
                return Err(Failure::new(format!(
                    "{}: frame {}: {}",
                    self.name,
                    self.frames + 1,
                    describe(&error)
                )));
            }
        };
        self.frames += 1;
        let frame = self.frames;
        let time = packet
            .timestamp()
            .saturating_sub(*self.start.get_or_insert(packet.timestamp()));
        let cut = packet.data().len() < usize::try_from(packet.orig_len()).unwrap_or(usize::MAX);
        Ok(Some(match self.packets.push(time, packet.data()) {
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
                    Found::Datagram(datagram) => Item::Datagram(datagram),
                    Found::Signal(signal) => Item::Knet(signal),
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
            Err(_) if cut => Item::Broken {
                frame,
                time,
                why: format!(
                    "captured {} of {} bytes",
                    packet.data().len(),
                    packet.orig_len()
                ),
            },
            Err(why) => Item::Broken { frame, time, why },
        }))
    }
}

/// Formats an error with its source, which the library reports separately.
fn describe(error: &PcapReadError) -> String {
    match error {
        PcapReadError::Io(source) if source.kind() == io::ErrorKind::UnexpectedEof => {
            "the file ends within it".into()
        }
        PcapReadError::Io(source) => source.to_string(),
        PcapReadError::Validation(error) => error.to_string(),
    }
}

//! Reads the link-layer frames of a file in the pcap or pcapng format.
//!
//! It hides the difference between the two formats from the module `capture`.

use std::io::{self, Read};
use std::time::Duration;

use pcap_file::DataLink;
use pcap_file::pcap::{PcapReadError, PcapReader};
use pcap_file::pcapng::{Block, PcapNgReadError, PcapNgReader};

/// Magic number of a pcapng file.
const PCAPNG: [u8; 4] = [0x0a, 0x0d, 0x0d, 0x0a];

/// A captured frame.
pub(super) struct Frame {
    /// The link type. The interfaces of a pcapng file may have different types.
    pub(super) link: DataLink,
    /// The timestamp, as time since 1970.
    pub(super) time: Duration,
    /// The captured bytes, which may be fewer than `len`.
    pub(super) data: Vec<u8>,
    /// The frame's length on the wire, in bytes.
    pub(super) len: u32,
}

/// A reader for either file format.
pub(super) enum Frames {
    /// The classic pcap format.
    Pcap(PcapReader<Box<dyn Read>>),
    /// The pcapng format.
    PcapNg(PcapNgReader<Box<dyn Read>>),
}

impl Frames {
    pub(super) fn open(mut input: Box<dyn Read>) -> Result<Self, String> {
        let mut magic = [0; 4];
        input
            .read_exact(&mut magic)
            .map_err(|error| format!("not a capture file: {error}"))?;
        let input: Box<dyn Read> = Box::new(io::Cursor::new(magic).chain(input));
        if magic == PCAPNG {
            let reader = PcapNgReader::new(input).map(Self::PcapNg);
            return reader
                .map_err(|error| format!("not a pcapng file: {}", describe_pcapng(&error)));
        }
        let reader = PcapReader::new(input).map(Self::Pcap);
        reader.map_err(|error| format!("not a pcap file: {}", describe(&error)))
    }

    /// Returns the link type of all frames, if the file has only one.
    pub(super) fn link(&self) -> Option<DataLink> {
        match self {
            Self::Pcap(reader) => Some(reader.header().datalink),
            Self::PcapNg(_) => None,
        }
    }

    pub(super) fn next(&mut self) -> Result<Option<Frame>, String> {
        match self {
            Self::Pcap(reader) => {
                let link = reader.header().datalink;
                let packet = reader
                    .next_packet()
                    .transpose()
                    .map_err(|it| describe(&it))?;
                Ok(packet.map(|it| Frame {
                    link,
                    time: it.timestamp(),
                    data: it.data().to_vec(),
                    len: it.orig_len(),
                }))
            }
            Self::PcapNg(reader) => {
                while let Some(block) = reader.next_block() {
                    if let (Block::EnhancedPacket(packet), state) =
                        block.map_err(|it| describe_pcapng(&it))?
                    {
                        let interface = state.interfaces().get(packet.interface_id as usize);
                        let link = interface.ok_or("its interface is unknown")?.linktype;
                        return Ok(Some(Frame {
                            link,
                            time: packet.timestamp,
                            data: packet.data.into_owned(),
                            len: packet.original_len,
                        }));
                    }
                }
                Ok(None)
            }
        }
    }
}

fn describe_pcapng(error: &PcapNgReadError) -> String {
    match error {
        PcapNgReadError::Io(source) if source.kind() == io::ErrorKind::UnexpectedEof => {
            "the file ends within it".to_owned()
        }
        PcapNgReadError::Io(source) => source.to_string(),
        error => error.to_string(),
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

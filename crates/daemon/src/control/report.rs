//! The daemon's answers about the ring, its quorum, its links and its process groups. The
//! `ringwright` command formats them as text, or prints them as they are for `--json`.

use std::fmt::Write;

use serde::{Deserialize, Serialize};

/// The answer for `ringwright status`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// This node's id.
    pub node: u32,
    /// This node's name.
    pub name: String,
    /// This node's address.
    pub address: String,
    /// Path of the corosync.conf.
    pub config: String,
    /// The daemon's version.
    pub version: String,
    /// `waiting` until the node has its address, then the protocol's phase.
    pub phase: String,
    /// The ring id in corosync's format; `None` while the node waits for its address.
    pub ring: Option<String>,
    /// True if this partition has quorum.
    pub quorate: bool,
    /// True if the services have been synchronised on the current ring, so that local clients are
    /// served.
    pub synchronised: bool,
    /// The ring's mode of failure detection; `None` while the node waits for its address.
    pub detection: Option<Detection>,
    /// Every node that is or was a member, ascending.
    pub members: Vec<Member>,
    /// Datagrams and messages dropped since the start.
    pub dropped: Dropped,
    /// Configured options that don't have the expected effect.
    pub notices: Vec<String>,
}

/// The mode of failure detection that is in force in a ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detection {
    /// `fast` (short timeouts) or `patient` (corosync's timeouts).
    pub mode: String,
    /// The mode and its reason, in words.
    pub why: String,
    /// The longest pause of a host after which it is still a member, in milliseconds.
    pub pause_ms: u64,
}

/// A node that is or was a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node's id.
    pub node: u32,
    /// The name.
    pub name: String,
    /// The address.
    pub address: String,
    /// True if it is in the ring now.
    pub joined: bool,
    /// Number of times it joined a ring.
    pub join_count: u32,
    /// `totem.config_version`, if the node has announced one.
    pub config_version: Option<u64>,
    /// True for the node that answers.
    pub local: bool,
}

/// Counters of dropped datagrams, messages and log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// Datagrams that are not valid frames.
    pub malformed: u64,
    /// Frames from, or naming, nodes outside the nodelist.
    pub unlisted: u64,
    /// Frames with sequence numbers or other values that no correct peer would send.
    pub implausible: u64,
    /// Datagrams from addresses outside the nodelist.
    pub rejected: u64,
    /// Datagrams longer than any frame.
    pub too_long: u64,
    /// Datagrams that could not be sent.
    pub unsent: u64,
    /// Unreadable packets and messages from members.
    pub undeliverable: u64,
    /// Log lines that were lost because an output was blocked or failing, summed over all outputs.
    #[serde(default)]
    pub log_lines: u64,
}

/// The answer for `ringwright quorum`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    /// The name of the quorum provider; `None` if none is configured.
    pub provider: Option<String>,
    /// The id of the node that answers.
    pub node: u32,
    /// The ring id in corosync's format.
    pub ring: String,
    /// The sequence of the ring id.
    pub ring_seq: u64,
    /// True if this partition has quorum.
    pub quorate: bool,
    /// The state of votequorum.
    pub votes: Option<Votes>,
    /// The ring's members, ascending.
    pub members: Vec<Voter>,
    /// An explanation of why the partition is quorate or not, in several lines.
    pub why: String,
}

/// The votes of a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Votes {
    /// The expected votes.
    pub expected: u32,
    /// The highest expected votes so far.
    pub highest: u32,
    /// The votes in this partition.
    pub total: u32,
    /// The votes needed to be quorate.
    pub quorum: u32,
    /// True if votequorum itself is quorate.
    pub quorate: bool,
    /// Flags with the names and order of corosync-quorumtool.
    pub flags: Vec<String>,
    /// This node's quorum device, if one is registered.
    pub device: Option<Device>,
}

/// A quorum device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// The name.
    pub name: String,
    /// The number of votes.
    pub votes: u32,
    /// True if it votes for this partition.
    pub cast: bool,
}

/// A member with its votes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voter {
    /// The node's id.
    pub node: u32,
    /// The name.
    pub name: String,
    /// The number of votes.
    pub votes: u32,
    /// True for the node that answers.
    pub local: bool,
    /// State of its quorum device as abbreviated by corosync-quorumtool; `None` if none is
    /// registered.
    pub device: Option<String>,
}

/// The answer for `ringwright links`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links {
    /// The id of the node that answers.
    pub node: u32,
    /// `totem.transport`. Only `knet` has links; with another one, `nodes` is empty.
    pub transport: String,
    /// Every other node, in the nodelist's order.
    pub nodes: Vec<Neighbour>,
}

/// Another node, and the links to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Neighbour {
    /// The node's id.
    pub node: u32,
    /// The name.
    pub name: String,
    /// True if any link works.
    pub reachable: bool,
    /// The member that forwards messages to the node, if no link works.
    pub relay: Option<u32>,
    /// All links, ascending.
    pub links: Vec<Link>,
}

/// A link to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The number, 0 to 7.
    pub link: u8,
    /// The address of the node that answers.
    pub local: String,
    /// The other node's address.
    pub address: String,
    /// True if it works, as far as the node that answers can tell.
    pub connected: bool,
    /// Payload bytes that fit into a packet; 0 if unknown.
    pub mtu: u16,
    /// Mean time from a ping to its answer, in microseconds.
    pub latency_us: u64,
    /// Number of times the link has failed.
    pub failures: u64,
    /// True if the link is down, and packets arrive on it that can't be decrypted. The other node
    /// then has a different key, cipher or hash.
    pub other_key: bool,
}

/// A key of `ringwright cmap`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CmapEntry {
    /// The name, such as `totem.token`.
    #[serde(rename = "key")]
    pub path: String,
    /// The type, such as `u32`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The value as text.
    pub value: String,
}

/// The payload of a message: text if it is valid UTF-8, otherwise hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Payload {
    /// A payload that is valid UTF-8.
    Text(String),
    /// Any other payload, as two hexadecimal digits per byte.
    Hex(String),
}

/// An event in a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum GroupEvent {
    /// A message was delivered.
    Message {
        /// The sender.
        from: Sender,
        /// The content.
        #[serde(flatten)]
        payload: Payload,
    },
    /// Processes joined or left.
    Membership {
        /// All members from now on.
        members: Vec<Sender>,
        /// Processes that joined.
        joined: Vec<Change>,
        /// Processes that left.
        left: Vec<Change>,
    },
}

/// A process on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// The node's id.
    pub node: u32,
    /// The process's id.
    pub pid: u32,
}

/// A process that joined or left, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The node's id.
    pub node: u32,
    /// The process's id.
    pub pid: u32,
    /// `join`, `leave`, `nodedown`, `nodeup` or `procdown`.
    pub reason: String,
}

impl Payload {
    /// Creates the payload of a message.
    pub fn new(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.into()),
            Err(_) => Self::Hex(bytes.iter().fold(String::new(), |mut hex, byte| {
                let _ = write!(hex, "{byte:02x}");
                hex
            })),
        }
    }

    /// Returns the bytes, or `None` if the text is not hexadecimal.
    pub fn into_bytes(self) -> Option<Vec<u8>> {
        match self {
            Self::Text(text) => Some(text.into()),
            Self::Hex(hex) => {
                let digit = |c: u8| char::from(c).to_digit(16);
                let byte = |pair: &[u8]| match *pair {
                    [high, low] => u8::try_from(digit(high)? << 4 | digit(low)?).ok(),
                    _ => None,
                };
                hex.as_bytes().chunks(2).map(byte).collect()
            }
        }
    }
}

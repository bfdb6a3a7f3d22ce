//! Batched `nf_tables` requests, which the kernel applies atomically (`linux/netfilter/nf_tables.h`).

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rtnetlink::packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_REQUEST};
use rtnetlink::sys::{Socket, SocketAddr, protocols::NETLINK_NETFILTER};

const SUBSYSTEM: u16 = 10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const GET_ELEMENT: u16 = 13;
const NLMSG_ERROR: u16 = 2;
const NLA_F_NESTED: u16 = 1 << 15;
const NFT_SET_TIMEOUT: u32 = 1 << 4;
const NFT_SET_EVAL: u32 = 1 << 5;
/// Length, type, flags, sequence and port.
const HEADER_LEN: usize = 16;
/// Runs before connection tracking, which should not see dropped packets.
const PRIORITY: i32 = -300;

/// The protocol family of a table (`NFPROTO_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    Arp = 3,
}

/// The direction in which a chain sees packets: to this host's programs, or from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hook {
    In,
    Out,
}

impl Hook {
    /// `NF_INET_*` for IP, `NF_ARP_*` for ARP.
    fn number(self, family: Family) -> u32 {
        match (self, family) {
            (Self::In, Family::Arp) => 0,
            (Self::In, _) | (Self::Out, Family::Arp) => 1,
            (Self::Out, _) => 3,
        }
    }

    fn chain(self) -> &'static str {
        match self {
            Self::In => "input",
            Self::Out => "output",
        }
    }
}

/// The request type (`NFT_MSG_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageType {
    /// Changes nothing if the table exists; the same goes for chains and sets.
    AddTable = 0,
    DeleteTable = 2,
    AddChain = 3,
    AddRule = 6,
    /// Deletes all rules of a chain if no rule is given.
    DeleteRule = 8,
    AddSet = 9,
    /// Changes nothing if the element exists.
    AddElement = 12,
    /// Fails if the element doesn't exist. Deletes all elements if none is given.
    DeleteElement = 14,
}

/// The header from which offsets are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Header {
    Network = 1,
    /// The header after the network header.
    Transport = 2,
}

/// The type of a set's elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Key {
    Ipv4,
    Ipv6,
    /// The value that [`Expression::Mark`] loads.
    Mark,
    /// The value that [`Expression::Protocols`] loads.
    Protocols,
}

/// A step of a rule; the rule only continues if it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expression<'a> {
    /// Loads the IP version, as `NFPROTO_*`.
    Version,
    /// Loads the packet type, as `PACKET_*`: 0 for frames addressed to this host alone.
    PacketType,
    /// Loads bytes from the packet.
    Take {
        of: Header,
        offset: u32,
        len: u32,
    },
    /// Loads the Ethernet type twice, each padded to four bytes.
    Protocols,
    /// Loads these bytes as the packet's mark with all bits replaced: `nft` has no words for a constant key.
    Mark(&'a [u8; 4]),
    /// Loads these bytes, to be written.
    Constant(&'a [u8]),
    /// Matches if the loaded value equals this.
    Is(&'a [u8]),
    /// Matches if the loaded value is in this set.
    In(&'static str),
    NotIn(&'static str),
    /// Adds the loaded value to a set, for this duration.
    Put(&'static str, Duration),
    /// Writes the loaded value into the packet.
    Write {
        of: Header,
        offset: u32,
        len: u32,
        /// Offset of the checksum that covers it.
        checksum: Option<u32>,
    },
    Drop,
}

/// The register that expressions load and test, and its second four bytes.
const REGISTER: u32 = 1;
const REGISTER_PART_2: u32 = 9;

/// Facts about a packet (`NFT_META_*`).
#[derive(Clone, Copy)]
enum Meta {
    Protocol = 1,
    Mark = 3,
    Version = 15,
    PacketType = 19,
}

impl Meta {
    fn load(self, register: u32) -> Attribute {
        let data = [(1, register), (2, self as u32)].map(|(n, v)| Attribute::number(n, v));
        Attribute::expression("meta", &data)
    }
}

impl Expression<'_> {
    /// Returns the kernel's expressions for this one.
    fn attributes(self) -> Vec<Attribute> {
        /// `NFT_DYNSET_OP_UPDATE`: also restarts the timeout of an existing element.
        const UPDATE: u32 = 1;
        let number = Attribute::number;
        let payload =
            |of: Header, offset, len| vec![number(2, of as u32), number(3, offset), number(4, len)];
        let lookup = |set, inverted| {
            vec![
                Attribute::text(1, set),
                number(2, REGISTER),
                number(5, inverted),
            ]
        };
        let (name, data) = match self {
            Self::Version => return vec![Meta::Version.load(REGISTER)],
            Self::PacketType => return vec![Meta::PacketType.load(REGISTER)],
            Self::Protocols => {
                return [REGISTER, REGISTER_PART_2]
                    .map(|to| Meta::Protocol.load(to))
                    .into();
            }
            Self::Mark(bytes) => {
                return vec![Meta::Mark.load(REGISTER), Attribute::replace(*bytes)];
            }
            Self::Take { of, offset, len } => {
                let mut data = payload(of, offset, len);
                data.push(number(1, REGISTER));
                ("payload", data)
            }
            Self::Constant(bytes) => (
                "immediate",
                vec![number(1, REGISTER), Attribute::value(2, bytes)],
            ),
            Self::Is(bytes) => {
                let value = Attribute::value(3, bytes);
                ("cmp", vec![number(1, REGISTER), number(2, 0), value])
            }
            Self::Put(set, time) => (
                "dynset",
                vec![
                    Attribute::text(1, set),
                    number(3, UPDATE),
                    number(4, REGISTER),
                    Attribute::time(6, time),
                ],
            ),
            Self::Write {
                of,
                offset,
                len,
                checksum,
            } => {
                let mut data = payload(of, offset, len);
                data.push(number(5, REGISTER));
                if let Some(checksum) = checksum {
                    data.extend([number(6, 1), number(7, checksum)]);
                }
                ("payload", data)
            }
            Self::In(set) => ("lookup", lookup(set, 0)),
            Self::NotIn(set) => ("lookup", lookup(set, 1)),
            Self::Drop => {
                let verdict = Attribute::nested(2, &[number(1, 0)]);
                (
                    "immediate",
                    vec![number(1, 0), Attribute::nested(2, &[verdict])],
                )
            }
        };
        vec![Attribute::expression(name, &data)]
    }
}

/// An attribute of a request, numbered as the kernel's `NFTA_*`.
#[derive(Clone, Debug)]
pub(crate) struct Attribute(Vec<u8>);

impl Attribute {
    fn new(number: u16, value: &[u8]) -> Self {
        let len = u16::try_from(4 + value.len()).expect("attributes are shorter than 64 KiB");
        let mut bytes = [len.to_ne_bytes(), number.to_ne_bytes()].concat();
        bytes.extend(value);
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        Self(bytes)
    }

    fn number(number: u16, value: u32) -> Self {
        Self::new(number, &value.to_be_bytes())
    }

    fn time(number: u16, time: Duration) -> Self {
        let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Self::new(number, &millis.to_be_bytes())
    }

    fn text(number: u16, value: &str) -> Self {
        Self::new(number, &[value.as_bytes(), b"\0"].concat())
    }

    fn nested(number: u16, parts: &[Self]) -> Self {
        Self::new(number | NLA_F_NESTED, &joined(parts))
    }

    fn value(number: u16, bytes: &[u8]) -> Self {
        Self::nested(number, &[Self::new(1, bytes)])
    }

    fn expression(name: &str, data: &[Self]) -> Self {
        Self::nested(1, &[Self::text(1, name), Self::nested(2, data)])
    }

    /// An expression that replaces all bits of the loaded value.
    fn replace(bytes: [u8; 4]) -> Self {
        let [from, to, len] =
            [(1, REGISTER), (2, REGISTER), (3, 4)].map(|(n, v)| Self::number(n, v));
        let (mask, xor) = (Self::value(4, &[0; 4]), Self::value(5, &bytes));
        Self::expression("bitwise", &[from, to, len, mask, xor])
    }

    pub(crate) fn table(name: &str) -> Vec<Self> {
        vec![Self::text(1, name)]
    }

    /// A set with individual timeouts. Rules can add elements to a set of marks.
    pub(crate) fn set(table: &str, name: &str, key: Key) -> Vec<Self> {
        // The type as which `nft` shows them, and their length.
        let (kind, len) = match key {
            Key::Ipv4 => (7, 4),
            Key::Ipv6 => (8, 16),
            Key::Mark => (19, 4),
            Key::Protocols => (10 * 64 + 10, 8),
        };
        let is_dynamic = key == Key::Mark;
        let flags = NFT_SET_TIMEOUT | if is_dynamic { NFT_SET_EVAL } else { 0 };
        let [flags, kind, len] = [(3, flags), (4, kind), (5, len)].map(|(n, v)| Self::number(n, v));
        vec![
            Self::text(1, table),
            Self::text(2, name),
            flags,
            kind,
            len,
            Self::number(10, 1),
        ]
    }

    pub(crate) fn chain(table: &str, family: Family, hook: Hook) -> Vec<Self> {
        let place = [
            Self::number(1, hook.number(family)),
            Self::new(2, &PRIORITY.to_be_bytes()),
        ];
        vec![
            Self::text(1, table),
            Self::text(3, hook.chain()),
            Self::nested(4, &place),
            Self::text(7, "filter"),
        ]
    }

    pub(crate) fn rule(table: &str, hook: Hook, expressions: &[Expression<'_>]) -> Vec<Self> {
        let expressions: Vec<_> = expressions.iter().flat_map(|e| e.attributes()).collect();
        let mut rule = Self::rules(table, hook);
        rule.push(Self::nested(4, &expressions));
        rule
    }

    /// All rules of a chain.
    pub(crate) fn rules(table: &str, hook: Hook) -> Vec<Self> {
        vec![Self::text(1, table), Self::text(2, hook.chain())]
    }

    /// An element of a set, which expires after `time`.
    pub(crate) fn element(table: &str, set: &str, key: &[u8], time: Option<Duration>) -> Vec<Self> {
        let mut element = vec![Self::value(1, key)];
        element.extend(time.map(|time| Self::time(4, time)));
        let mut attributes = Self::elements(table, set);
        attributes.push(Self::nested(3, &[Self::nested(1, &element)]));
        attributes
    }

    /// All elements of a set.
    pub(crate) fn elements(table: &str, set: &str) -> Vec<Self> {
        vec![Self::text(1, table), Self::text(2, set)]
    }
}

fn joined(parts: &[Attribute]) -> Vec<u8> {
    parts.iter().flat_map(|part| &part.0).copied().collect()
}

/// Requests that are applied together.
#[derive(Debug)]
pub(crate) struct Batch(Vec<u8>);

impl Batch {
    pub(crate) fn new() -> Self {
        let mut batch = Self(Vec::new());
        batch.message(BATCH_BEGIN, 0, 0, SUBSYSTEM, &[]);
        batch
    }

    pub(crate) fn add(&mut self, family: Family, request: MessageType, attributes: &[Attribute]) {
        let flags = match request {
            MessageType::AddRule => NLM_F_CREATE | NLM_F_APPEND,
            MessageType::DeleteTable | MessageType::DeleteRule | MessageType::DeleteElement => 0,
            _ => NLM_F_CREATE,
        };
        let kind = SUBSYSTEM << 8 | request as u16;
        self.message(kind, flags, family as u8, 0, attributes);
    }

    fn message(&mut self, kind: u16, flags: u16, family: u8, subsystem: u16, parts: &[Attribute]) {
        let [high, low] = subsystem.to_be_bytes();
        let body = [vec![family, 0, high, low], joined(parts)].concat();
        let len = u32::try_from(HEADER_LEN + body.len()).expect("requests are shorter than 4 GiB");
        self.0.extend(len.to_ne_bytes());
        self.0.extend(kind.to_ne_bytes());
        self.0.extend((flags | NLM_F_REQUEST).to_ne_bytes());
        // Sequence and port, which are not used.
        self.0.extend([0; 8]);
        self.0.extend(body);
    }

    /// Sends the batch. On error, returns the kernel's first error, and nothing was changed.
    pub(crate) fn send(mut self) -> io::Result<()> {
        self.message(BATCH_END, 0, 0, SUBSYSTEM, &[]);
        match self.ask()? {
            // The kernel only answers requests that it refused.
            Some(answer) => refusal(&answer).map_or(Ok(()), Err),
            None => Ok(()),
        }
    }

    /// Returns the kernel's first answer. The kernel has finished all requests by then.
    fn ask(&self) -> io::Result<Option<Vec<u8>>> {
        let mut open = SOCKET.lock().unwrap_or_else(PoisonError::into_inner);
        let socket = match open.take() {
            Some(socket) => socket,
            None => connected()?,
        };
        socket.send(&self.0, 0)?;
        let mut first = None;
        loop {
            match socket.recv_from_full() {
                Ok((answer, _)) => {
                    first.get_or_insert(answer);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        // Not reached after an error: the socket isn't reused, because late answers could be mistaken for others.
        *open = Some(socket);
        Ok(first)
    }
}

/// The socket is kept open, because the kernel waits for all CPUs before it closes one, 10 to 25 ms.
static SOCKET: Mutex<Option<Socket>> = Mutex::new(None);

fn connected() -> io::Result<Socket> {
    let mut socket = Socket::new(NETLINK_NETFILTER)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    socket.set_non_blocking(true)?;
    Ok(socket)
}

/// Returns the remaining time of a set's element, as built by [`Attribute::element`]; `None` if the element or the set doesn't
/// exist.
pub(crate) fn remaining_time(
    family: Family,
    element: &[Attribute],
) -> io::Result<Option<Duration>> {
    /// The path to the value: list of elements, element, time.
    const PATH: [u16; 3] = [3, 1, 5];
    let Some(answer) = get(family, element)? else {
        return Ok(None);
    };
    let body = answer.get(HEADER_LEN + 4..).unwrap_or_default();
    let time = PATH
        .iter()
        .try_fold(body, |body, number| find(body, *number));
    let time = time.and_then(|time| Some(u64::from_be_bytes(time.try_into().ok()?)));
    let time =
        time.ok_or_else(|| io::Error::other("nf_tables returned an element without a timeout"))?;
    Ok(Some(Duration::from_millis(time)))
}

/// Returns true if a set has an element, as built by [`Attribute::element`].
pub(crate) fn exists(family: Family, element: &[Attribute]) -> io::Result<bool> {
    Ok(get(family, element)?.is_some())
}

fn get(family: Family, element: &[Attribute]) -> io::Result<Option<Vec<u8>>> {
    let mut request = Batch(Vec::new());
    request.message(SUBSYSTEM << 8 | GET_ELEMENT, 0, family as u8, 0, element);
    let answer = request.ask()?.unwrap_or_default();
    match refusal(&answer) {
        Some(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Some(error) => Err(error),
        None => Ok(Some(answer)),
    }
}

/// Returns the value of the attribute `number`.
fn find(mut attributes: &[u8], number: u16) -> Option<&[u8]> {
    loop {
        let len = u16::from_ne_bytes(*attributes.first_chunk()?);
        let found = u16::from_ne_bytes(*attributes.get(2..)?.first_chunk()?);
        if found & !NLA_F_NESTED == number {
            return attributes.get(4..len.into());
        }
        attributes = attributes.get(usize::from(len.max(4)).next_multiple_of(4)..)?;
    }
}

/// Returns the error in an answer, if any.
fn refusal(answer: &[u8]) -> Option<io::Error> {
    let kind = u16::from_ne_bytes(answer.get(4..6)?.try_into().ok()?);
    let code = i32::from_ne_bytes(answer.get(HEADER_LEN..HEADER_LEN + 4)?.try_into().ok()?);
    (kind == NLMSG_ERROR && code != 0).then(|| io::Error::from_raw_os_error(-code))
}

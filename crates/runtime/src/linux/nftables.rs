//! A small client for the kernel's packet filter, `nf_tables` (`linux/netfilter/nf_tables.h`).
//!
//! The modules in `address` describe their rules as lists of [`Expression`]s. This module encodes
//! tables, sets and rules as netlink messages, and sends them in a [`Batch`], which the kernel
//! applies atomically.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use rtnetlink::packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REQUEST};
use rtnetlink::sys::{Socket, SocketAddr, protocols::NETLINK_NETFILTER};

const SUBSYSTEM: u16 = 10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const GET_ELEMENT: u16 = 13;
const NLMSG_ERROR: u16 = 2;
const NLA_F_NESTED: u16 = 1 << 15;
const NFT_SET_TIMEOUT: u32 = 1 << 4;
const NFT_SET_EVAL: u32 = 1 << 5;
/// The length of a netlink header in bytes: length, type, flags, sequence and port.
const HEADER_LEN: usize = 16;

/// The protocol family of a table (`NFPROTO_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    /// ARP.
    Arp = 3,
}

/// A chain of rules, by the packets that it sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Chain {
    /// Sees packets as they arrive, also those that the host will forward, before connection
    /// tracking and any translation.
    In,
    /// Like `In`, but after connection tracking.
    Tracked,
    /// Sees packets as they leave, also those that the host forwards, after any translation.
    Out,
    /// Sees only the packets that a rule sends there with [`Expression::Renewals`].
    Renewals,
}

impl Chain {
    /// Returns the hook (`NF_INET_*` for IP, `NF_ARP_*` for ARP) and the priority there.
    fn hook(self, family: Family) -> Option<(u32, i32)> {
        Some(match (self, family) {
            (Self::Renewals, _) => return None,
            // These are the priorities that `nft` calls `raw` and `mangle`. Connection tracking
            // runs between them, at -200.
            (Self::In, _) => (0, -300),
            (Self::Tracked, _) => (0, -150),
            (Self::Out, Family::Arp) => (1, 300),
            (Self::Out, Family::Inet) => (4, 300),
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::In | Self::Tracked => "arriving",
            Self::Out => "leaving",
            Self::Renewals => "renewals",
        }
    }
}

/// The request type (`NFT_MSG_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageType {
    /// Changes nothing if the table exists; the same goes for chains and sets.
    AddTable = 0,
    /// Deletes a table with all its contents. Fails if the table doesn't exist.
    DeleteTable = 2,
    AddChain = 3,
    /// Appends a rule to a chain.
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
    /// The IP header, or the ARP header in an ARP table.
    Network = 1,
    /// The header after the network header.
    Transport = 2,
}

/// The type of a set's elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Key {
    /// An IPv4 address.
    Ipv4,
    /// An IPv6 address.
    Ipv6,
    /// The value that [`Expression::Mark`] loads.
    Mark,
    /// The value that [`Expression::Protocols`] loads.
    Protocols,
    /// An IPv4 address, and the name that [`Expression::Interface`] adds.
    Ipv4OnInterface,
    /// An IPv6 address, and the name that [`Expression::Interface`] adds.
    Ipv6OnInterface,
}

/// A step of a rule; the rule only continues if it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expression<'a> {
    /// Loads the IP version, as `NFPROTO_*`.
    Version,
    /// Loads the packet type, as `PACKET_*`: 0 for frames addressed to this host alone.
    PacketType,
    /// Loads the index of the interface on which the packet arrived, in the host's byte order.
    InterfaceIndex,
    /// Adds the name of the packet's interface in this chain to a loaded address of this many
    /// bytes.
    Interface(Chain, u32),
    /// Matches if connection tracking translates the destination of the packet's connection.
    IsRedirected,
    /// Matches unless this host owns the destination of an arriving packet, or the source of a
    /// leaving packet.
    IsForeign(Chain),
    /// Continues in [`Chain::Renewals`].
    Renewals,
    /// Loads bytes from the packet.
    Take {
        /// The header from whose start `offset` counts.
        of: Header,
        /// Where the bytes begin, in bytes.
        offset: u32,
        /// The number of bytes.
        len: u32,
    },
    /// Loads the Ethernet type twice, each padded to four bytes.
    Protocols,
    /// Loads these four bytes as a key for a set. `nft` has no syntax for a constant key, so the
    /// rule loads the packet's mark and replaces all its bits.
    Mark(&'a [u8; 4]),
    /// Loads these bytes, to be written.
    Constant(&'a [u8]),
    /// Matches if the loaded value equals this.
    Is(&'a [u8]),
    /// Matches if the loaded value is in this set.
    In(&'static str),
    /// Matches if the loaded value is not in this set.
    NotIn(&'static str),
    /// Adds the loaded value to a set, for this duration.
    Put(&'static str, Duration),
    /// Writes the loaded value into the packet.
    Write {
        /// The header from whose start `offset` counts.
        of: Header,
        /// Where to write, in bytes.
        offset: u32,
        /// The number of bytes.
        len: u32,
        /// The offset of a checksum that covers these bytes, which the kernel then updates.
        checksum: Option<u32>,
    },
    Drop,
}

/// The register that expressions load and test (`NFT_REG_1`).
const REGISTER: u32 = 1;
/// The first four bytes of [`REGISTER`] as a register of their own (`NFT_REG32_00`). The next
/// numbers stand for the following bytes.
const REGISTER_PART_1: u32 = 8;

/// Facts about a packet (`NFT_META_*`).
#[derive(Clone, Copy)]
enum Meta {
    /// The Ethernet type.
    Protocol = 1,
    /// The packet's firewall mark.
    Mark = 3,
    /// The index of the interface on which the packet arrived.
    InterfaceIndex = 4,
    /// The name of the interface on which the packet arrived.
    ArrivalInterface = 6,
    /// The name of the interface by which the packet leaves.
    DepartureInterface = 7,
    /// The protocol family, which tells IPv4 from IPv6.
    Version = 15,
    /// Whether the frame is unicast, broadcast or multicast.
    PacketType = 19,
}

impl Meta {
    fn interface(chain: Chain) -> Self {
        if chain == Chain::Out {
            Self::DepartureInterface
        } else {
            Self::ArrivalInterface
        }
    }

    /// Returns the expression that loads this fact into a register.
    fn load(self, register: u32) -> Attribute {
        let data = [(1, register), (2, self as u32)].map(|(n, v)| Attribute::number(n, v));
        Attribute::expression("meta", &data)
    }
}

impl Expression<'_> {
    /// Returns the netlink attributes that encode this expression for the kernel.
    fn attributes(self) -> Vec<Attribute> {
        /// `NFT_DYNSET_OP_UPDATE`: also restarts the timeout of an existing element.
        const UPDATE: u32 = 1;
        /// `NFT_JUMP`.
        const JUMP: i32 = -3;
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
                return [REGISTER, REGISTER_PART_1 + 1]
                    .map(|to| Meta::Protocol.load(to))
                    .into();
            }
            Self::Mark(bytes) => {
                return vec![
                    Meta::Mark.load(REGISTER),
                    Attribute::bitwise([0; 4], *bytes),
                ];
            }
            Self::InterfaceIndex => return vec![Meta::InterfaceIndex.load(REGISTER)],
            Self::Interface(chain, len) => {
                return vec![Meta::interface(chain).load(REGISTER_PART_1 + len / 4)];
            }
            Self::IsRedirected => return Attribute::is_redirected(),
            Self::IsForeign(chain) => return Attribute::is_foreign(chain),
            Self::Take { of, offset, len } => {
                let mut data = payload(of, offset, len);
                data.push(number(1, REGISTER));
                ("payload", data)
            }
            Self::Constant(bytes) => (
                "immediate",
                vec![number(1, REGISTER), Attribute::value(2, bytes)],
            ),
            Self::Is(bytes) => return vec![Attribute::compare(true, bytes)],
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
                    // `NFT_PAYLOAD_CSUM_INET`, and the checksum's offset.
                    data.extend([number(6, 1), number(7, checksum)]);
                }
                ("payload", data)
            }
            Self::In(set) => ("lookup", lookup(set, 0)),
            Self::NotIn(set) => ("lookup", lookup(set, 1)),
            Self::Drop => return vec![Attribute::verdict(0, None)],
            Self::Renewals => return vec![Attribute::verdict(JUMP, Some(Chain::Renewals))],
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

    /// An expression that keeps some bits of the loaded value, and then flips some.
    fn bitwise(kept: [u8; 4], flipped: [u8; 4]) -> Self {
        let [from, to, len] =
            [(1, REGISTER), (2, REGISTER), (3, 4)].map(|(n, v)| Self::number(n, v));
        let (mask, xor) = (Self::value(4, &kept), Self::value(5, &flipped));
        Self::expression("bitwise", &[from, to, len, mask, xor])
    }

    /// An expression that matches if the loaded value equals these bytes, or if it differs from
    /// them.
    fn compare(is_equal: bool, bytes: &[u8]) -> Self {
        let (register, operator) = (
            Self::number(1, REGISTER),
            Self::number(2, (!is_equal).into()),
        );
        Self::expression("cmp", &[register, operator, Self::value(3, bytes)])
    }

    /// An expression that decides the packet's fate, such as dropping it or jumping to `chain`.
    fn verdict(code: i32, chain: Option<Chain>) -> Self {
        let mut verdict = vec![Self::new(1, &code.to_be_bytes())];
        verdict.extend(chain.map(|chain| Self::text(2, chain.name())));
        let value = Self::nested(2, &[Self::nested(2, &verdict)]);
        Self::expression("immediate", &[Self::number(1, 0), value])
    }

    /// The expressions for [`Expression::IsRedirected`].
    fn is_redirected() -> Vec<Self> {
        const NFT_CT_STATUS: u32 = 2;
        const IPS_DST_NAT: u32 = 1 << 5;
        vec![
            Self::expression(
                "ct",
                &[Self::number(1, REGISTER), Self::number(2, NFT_CT_STATUS)],
            ),
            Self::bitwise(IPS_DST_NAT.to_ne_bytes(), [0; 4]),
            Self::compare(false, &[0; 4]),
        ]
    }

    /// The expressions for [`Expression::IsForeign`].
    fn is_foreign(chain: Chain) -> Vec<Self> {
        const NFT_FIB_RESULT_ADDRTYPE: u32 = 3;
        const RTN_LOCAL: u32 = 2;
        // `NFTA_FIB_F_SADDR` and `NFTA_FIB_F_DADDR`.
        let address = if chain == Chain::Out { 1 } else { 2 };
        let data = [(1, REGISTER), (2, NFT_FIB_RESULT_ADDRTYPE), (3, address)]
            .map(|(n, v)| Self::number(n, v));
        vec![
            Self::expression("fib", &data),
            Self::compare(false, &RTN_LOCAL.to_ne_bytes()),
        ]
    }

    pub(crate) fn table(name: &str) -> Vec<Self> {
        vec![Self::text(1, name)]
    }

    /// A set with individual timeouts. Rules can add elements to a set of marks or of plain
    /// addresses, or renew them.
    pub(crate) fn set(table: &str, name: &str, key: Key) -> Vec<Self> {
        // The number of the type as which `nft` shows the keys, and their length in bytes.
        let (kind, len) = match key {
            Key::Ipv4 => (7, 4),
            Key::Ipv6 => (8, 16),
            Key::Mark => (19, 4),
            Key::Protocols => (10 * 64 + 10, 8),
            Key::Ipv4OnInterface => (7 * 64 + 41, 20),
            Key::Ipv6OnInterface => (8 * 64 + 41, 32),
        };
        let is_dynamic = matches!(key, Key::Mark | Key::Ipv4 | Key::Ipv6);
        let flags = NFT_SET_TIMEOUT | if is_dynamic { NFT_SET_EVAL } else { 0 };
        let [flags, kind, len] = [(3, flags), (4, kind), (5, len)].map(|(n, v)| Self::number(n, v));
        vec![
            Self::text(1, table),
            Self::text(2, name),
            flags,
            kind,
            len,
            // `NFTA_SET_ID`, without which the kernel refuses a new set.
            Self::number(10, 1),
        ]
    }

    fn chain(table: &str, family: Family, chain: Chain) -> Vec<Self> {
        let mut attributes = vec![Self::text(1, table), Self::text(3, chain.name())];
        if let Some((hook, priority)) = chain.hook(family) {
            let place = [Self::number(1, hook), Self::new(2, &priority.to_be_bytes())];
            attributes.extend([Self::nested(4, &place), Self::text(7, "filter")]);
        }
        attributes
    }

    fn rule(table: &str, chain: Chain, expressions: &[Expression<'_>]) -> Vec<Self> {
        let expressions: Vec<_> = expressions.iter().flat_map(|e| e.attributes()).collect();
        let mut rule = Self::rules(table, chain);
        rule.push(Self::nested(4, &expressions));
        rule
    }

    /// All rules of a chain.
    fn rules(table: &str, chain: Chain) -> Vec<Self> {
        vec![Self::text(1, table), Self::text(2, chain.name())]
    }

    /// An element of a set, which expires after `time`.
    pub(crate) fn element(table: &str, set: &str, key: &[u8], time: Option<Duration>) -> Vec<Self> {
        /// The timeout that a listing shows beside the time that is left. A rule may give the
        /// element more time than it had at first, and the kernel refuses to load a listing in
        /// which more time is left than the timeout.
        const TIMEOUT: Duration = Duration::from_hours(24);
        let mut element = vec![Self::value(1, key)];
        if let Some(time) = time {
            element.extend([Self::time(4, time.max(TIMEOUT)), Self::time(5, time)]);
        }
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

    /// Adds an element to a set, and makes the whole batch fail if the set has it already.
    pub(crate) fn add_new_element(&mut self, family: Family, element: &[Attribute]) {
        let kind = SUBSYSTEM << 8 | MessageType::AddElement as u16;
        self.message(kind, NLM_F_CREATE | NLM_F_EXCL, family as u8, 0, element);
    }

    /// Creates a chain if it is missing, and replaces its rules.
    pub(crate) fn set_rules<'a>(
        &mut self,
        table: &str,
        family: Family,
        chain: Chain,
        rules: impl IntoIterator<Item = Vec<Expression<'a>>>,
    ) {
        self.add(
            family,
            MessageType::AddChain,
            &Attribute::chain(table, family, chain),
        );
        self.add(
            family,
            MessageType::DeleteRule,
            &Attribute::rules(table, chain),
        );
        for rule in rules {
            self.add(
                family,
                MessageType::AddRule,
                &Attribute::rule(table, chain, &rule),
            );
        }
    }

    /// Appends one netlink message to the batch.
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

    /// Sends the batch, which blocks while another program changes the packet filter. On error,
    /// returns the kernel's first error, and nothing was changed.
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
        let socket = match SOCKET.take() {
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
        // Not reached after an error: the socket isn't reused, because late answers could be
        // mistaken for others.
        SOCKET.set(Some(socket));
        Ok(first)
    }
}

thread_local! {
    /// Each thread has its own socket, so that a query doesn't wait for another thread's batch. The
    /// socket is kept open, because the kernel waits for all CPUs before it closes one, 10 to
    /// 25 ms.
    static SOCKET: Cell<Option<Socket>> = const { Cell::new(None) };
}

fn connected() -> io::Result<Socket> {
    let mut socket = Socket::new(NETLINK_NETFILTER)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    socket.set_non_blocking(true)?;
    Ok(socket)
}

/// Returns the remaining time of a set's element, as built by [`Attribute::element`]; `None` if the
/// element or the set doesn't exist.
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

/// Returns the kernel's description of a set's element, or `None` if the element or the set doesn't
/// exist.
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
        // A length below the header's four bytes would never advance.
        attributes = attributes.get(usize::from(len.max(4)).next_multiple_of(4)..)?;
    }
}

/// Returns the error in an answer, if any.
fn refusal(answer: &[u8]) -> Option<io::Error> {
    let kind = u16::from_ne_bytes(answer.get(4..6)?.try_into().ok()?);
    let code = i32::from_ne_bytes(answer.get(HEADER_LEN..HEADER_LEN + 4)?.try_into().ok()?);
    (kind == NLMSG_ERROR && code != 0).then(|| io::Error::from_raw_os_error(-code))
}

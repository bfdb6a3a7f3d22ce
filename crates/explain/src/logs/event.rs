//! Turns log messages into [`LogEvent`]s, with one table of regular expressions each for corosync,
//! for ringwright's daemon, and for the programs around them.
//!
//! The patterns come from corosync 3.1.7 and libknet 1.25 under known faults, and from public logs
//! of corosync 1.4 and 2.x. When a message of ringwright's daemon changes, its pattern here has to
//! change too.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::known::{KnownMessage, Role};
use super::line::{Line, REFUSED};
use super::tools::pattern;
use super::untrusted::safe_name;

/// An event of the cluster, from a log message. Nodes are given by id.
#[derive(Clone, Debug, PartialEq)]
pub enum LogEvent {
    /// corosync starts.
    Starts,
    /// corosync has exited by itself; `Some` is the status of a failure.
    Ended(Option<u8>),
    /// corosync is stopped properly.
    Stopped,
    /// The process was killed or has crashed, with the cause that the host logged.
    Died(String),
    /// ringwright's daemon reports a fatal error or a panic, with this message.
    Failed(String),
    /// The host starts.
    Boots,
    /// The token hasn't arrived for this many milliseconds.
    NoToken(f64),
    /// The token is lost; a new ring is being formed.
    TokenLost,
    /// A new ring was formed.
    Ring {
        /// The ring's id, which all members share; empty if it is unknown.
        id: String,
        /// The nodes that have joined.
        joined: BTreeSet<u32>,
        /// The nodes that have left.
        left: BTreeSet<u32>,
    },
    /// The members of the ring that is being formed, or of the finished one.
    Members(BTreeSet<u32>),
    /// Members that left without a leave message; empty if the line was cut off.
    Vanished(BTreeSet<u32>),
    /// The new ring is operational.
    Ready,
    /// The node requests the retransmission of the messages with these sequence numbers.
    Retransmits(BTreeSet<u32>),
    /// ringwright reports that many rotations of the token needed a retransmission.
    PacketLoss,
    /// The node gives up on messages that it keeps missing: `FAILED TO RECEIVE`.
    CannotReceive,
    /// A link of knet to a node is down, or up again.
    Link {
        /// The node at the other end.
        node: u32,
        /// The link's number.
        link: u8,
        /// True if the link has come up; false if it has gone down.
        up: bool,
    },
    /// No link to this node works.
    NoLinks(u32),
    /// One of the redundant rings of corosync 2.x is marked faulty, or has recovered.
    Interface {
        /// The number of the redundant ring.
        ring: u8,
        /// True if the ring has recovered; false if it is faulty.
        up: bool,
    },
    /// corosync 2.x has lost the interface with its address.
    InterfaceGone,
    /// The node's link has no carrier or no address; ringwright waits for it.
    Unplugged,
    /// A packet can't be decrypted or authenticated.
    Unreadable {
        /// The sender's address, if the line names it.
        sender: Option<String>,
        /// The sender's port, if the line names it.
        port: Option<u16>,
        /// The packet's length in bytes, if the line names it.
        len: Option<u32>,
    },
    /// A packet has a wrong digest: its sender uses another key or `crypto_hash`.
    OtherDigest,
    /// A packet has the right digest but can't be decrypted: its sender uses another
    /// `crypto_cipher`.
    OtherCipher,
    /// A packet from this address uses another transport.
    OtherTransport(String),
    /// A packet was rejected because it came from an address or port other than that of the node
    /// that it names.
    OtherSender {
        /// The address that the packet came from.
        address: String,
        /// The port that the packet came from.
        port: u16,
    },
    /// The address and port that this node uses on a link.
    OwnAddress {
        /// The link's number.
        link: u8,
        /// The local address.
        address: String,
        /// The local port, if the line names it.
        port: Option<u16>,
    },
    /// A packet comes from an incompatible version of corosync.
    OtherVersion {
        /// The sender's address, if the line names it.
        sender: Option<String>,
        /// The version that corosync guesses, such as `corosync 2.3+`.
        guess: String,
    },
    /// The host of the given node refuses packets, as it does when no daemon runs there.
    Refuses(u32),
    /// The host of the given node doesn't answer pings, so a fast ring excludes it at once.
    Unpinged(u32),
    /// The given node is alive but outside the ring, because it and some member don't hear each
    /// other.
    HalfHeard(u32),
    /// The node's link has its carrier and address again.
    Plugged,
    /// The given node has announced that it shuts down.
    Leaves(u32),
    /// Another program is already using the daemon's port.
    PortTaken,
    /// corosync has been unable to form a ring for a long time, and suspects the network or a
    /// firewall.
    Isolated,
    /// Quorum is reached or lost.
    Quorate(bool),
    /// The node withholds quorum until it has seen all nodes, because of `wait_for_all`.
    WaitsForAll {
        /// The votes that are present.
        votes: u32,
        /// The votes of all nodes.
        expected: u32,
    },
    /// corosync waits for the quorum device.
    WaitsForDevice,
    /// corosync-qdevice can't reach its server.
    DeviceUnreachable,
    /// corosync-qdevice fails for another reason.
    DeviceFails(&'static KnownMessage),
    /// A node requests a reload on all nodes.
    Reload(u32),
    /// This node refused the reload, with the reason.
    ReloadRefused(String),
    /// This node exits because another node has a corosync.conf with a higher `config_version`.
    OldFile {
        /// The other node's version.
        newest: u64,
        /// This node's version.
        own: u64,
    },
    /// The process was paused for this many milliseconds; 0 if unknown.
    Paused(f64),
    /// knet suspects that long packets get lost, on the way to this node if the line names one.
    LongPacketsLost(Option<u32>),
    /// A node was fenced.
    Fenced(String),
    /// Any other error of corosync.
    Error(String),
    /// Any other message of corosync's main program, of unknown level.
    Message(String),
}

/// Builds an event from the groups that a pattern has captured.
type EventBuilder = fn(&Captures<'_>) -> Option<LogEvent>;
/// Patterns of messages, each with the function that builds its event.
type Table = Vec<(Regex, EventBuilder)>;

fn compiled<const N: usize>(all: [(&str, EventBuilder); N]) -> Table {
    let all = all.into_iter();
    all.map(|(text, read)| (pattern(text), read)).collect()
}

/// Messages of corosync and knet. Node ids of 2.x may be derived from the address.
static MESSAGES: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, EventBuilder); 40] = [
        (
            r"^(?:corosync: )?\w+\.c:\d+: \w+: Assertion .* failed",
            |_| Some(LogEvent::Died("it aborted on a failed assertion".into())),
        ),
        (r"^Totem is unable to form a cluster", |_| {
            Some(LogEvent::Isolated)
        }),
        (
            r"^Corosync Cluster Engine \S+ starting up|^Corosync Cluster Engine \('.*'\): started",
            |_| Some(LogEvent::Starts),
        ),
        (r"^Corosync Cluster Engine exiting normally", |_| {
            Some(LogEvent::Ended(None))
        }),
        (
            r"^Corosync Cluster Engine exiting with status (\d+)",
            |it| Some(LogEvent::Ended(it[1].parse().ok())),
        ),
        (r"^Node was shut down by a signal", |_| {
            Some(LogEvent::Stopped)
        }),
        (r"^Token has not been received in (\d+) ms", |it| {
            Some(LogEvent::NoToken(it[1].parse().ok()?))
        }),
        (r"^A processor failed, forming new configuration", |_| {
            Some(LogEvent::TokenLost)
        }),
        (
            r"^A new membership \((.*)\) was formed\. Members(?: joined:([\d ]+))?(?: *left:([\d ]+))?",
            |it| {
                Some(LogEvent::Ring {
                    id: it[1].to_owned(),
                    joined: nodes(it, 2),
                    left: nodes(it, 3),
                })
            },
        ),
        (r"^(?:Sync members|Members)\[\d+\]: ([\d ]+)", |it| {
            Some(LogEvent::Members(nodes(it, 1)))
        }),
        (
            r"^Failed to receive the leave message(?:\. failed: ([\d ]+))?",
            |it| Some(LogEvent::Vanished(nodes(it, 1))),
        ),
        (r"^Node (\d+) was shut down by sysadmin", |it| {
            Some(LogEvent::Leaves(it[1].parse().ok()?))
        }),
        (r"^Completed service synchronization", |_| {
            Some(LogEvent::Ready)
        }),
        (r"^Retransmit List: (.*)", |it| {
            let numbers = it[1].split_whitespace();
            Some(LogEvent::Retransmits(
                numbers
                    .filter_map(|number| u32::from_str_radix(number, 16).ok())
                    .collect(),
            ))
        }),
        (r"^FAILED TO RECEIVE", |_| Some(LogEvent::CannotReceive)),
        (r"host: (\d+) link: (\d+) is (down|up)", |it| {
            Some(LogEvent::Link {
                node: it[1].parse().ok()?,
                link: it[2].parse().ok()?,
                up: &it[3] == "up",
            })
        }),
        (r"host: (\d+) has no active links", |it| {
            Some(LogEvent::NoLinks(it[1].parse().ok()?))
        }),
        (r"Marking ringid (\d+) interface \S+ FAULTY", |it| {
            Some(LogEvent::Interface {
                ring: it[1].parse().ok()?,
                up: false,
            })
        }),
        (r"^Automatically recovered ring (\d+)", |it| {
            Some(LogEvent::Interface {
                ring: it[1].parse().ok()?,
                up: true,
            })
        }),
        // `corosync-cfgtool -s` shows an address on the loopback interface.
        (r"^\s*(?:id|addr)\s+= (127\.[\d.]+)$", |it| {
            Some(LogEvent::OwnAddress {
                link: 0,
                address: safe_name(&it[1]),
                port: None,
            })
        }),
        (r"^The network interface is down", |_| {
            Some(LogEvent::InterfaceGone)
        }),
        (
            r"Unable to decrypt packet from \[?([^\]\s]+?)\]?:(\d+) (?:\(size (\d+)\))?",
            |it| {
                Some(LogEvent::Unreadable {
                    sender: Some(safe_name(&it[1])),
                    port: it[2].parse().ok(),
                    len: it.get(3).and_then(|len| len.as_str().parse().ok()),
                })
            },
        ),
        (r"invalid digest|Digest does not match", |_| {
            Some(LogEvent::OtherDigest)
        }),
        (r"\(decrypt\) failed|Unable to finalize decrypt", |_| {
            Some(LogEvent::OtherCipher)
        }),
        (
            r"^Message received from (\S+) has bad magic number \(probably sent by .*Kronosnet",
            |it| Some(LogEvent::OtherTransport(safe_name(&it[1]))),
        ),
        (
            r"(?:^Message received from (\S+) has bad magic number|^Unsupported incoming packet) \(probably sent by (?:unencrypted )?(Corosync [\d.+/x]+)",
            |it| {
                let sender = it.get(1).map(|sender| sender.as_str().to_owned());
                Some(LogEvent::OtherVersion {
                    sender,
                    guess: it[2].to_lowercase(),
                })
            },
        ),
        (
            r"^Incoming packet has different (?:crypto|hash) type",
            |_| Some(LogEvent::OtherCipher),
        ),
        (r"Packet rejected from \[?([^\]\s]+?)\]?:(\d+)", |it| {
            Some(LogEvent::OtherSender {
                address: safe_name(&it[1]),
                port: it[2].parse().ok()?,
            })
        }),
        (
            r"^Configured link number (\d+): local addr: ([^,\s]+)(?:, port=(\d+))?",
            |it| {
                Some(LogEvent::OwnAddress {
                    link: it[1].parse().ok()?,
                    address: safe_name(&it[2]),
                    port: it.get(3).and_then(|port| port.as_str().parse().ok()),
                })
            },
        ),
        (r"^The network interface \[(.*)\] is now up", |it| {
            Some(LogEvent::OwnAddress {
                link: 0,
                address: safe_name(&it[1]),
                port: None,
            })
        }),
        (
            r"(?:Unable to bind listener socket|Unable to create sockets, exiting): Address already in use",
            |_| Some(LogEvent::PortTaken),
        ),
        (r"^This node is within the (non-)?primary", |it| {
            Some(LogEvent::Quorate(it.get(1).is_none()))
        }),
        (
            r"^Waiting for all cluster members\. Current votes: (\d+) expected_votes: (\d+)",
            |it| {
                Some(LogEvent::WaitsForAll {
                    votes: it[1].parse().ok()?,
                    expected: it[2].parse().ok()?,
                })
            },
        ),
        (
            r"^waiting for quorum device|^lost contact with quorum device",
            |_| Some(LogEvent::WaitsForDevice),
        ),
        (r"^Config reload requested by node (\d+)", |it| {
            Some(LogEvent::Reload(it[1].parse().ok()?))
        }),
        (
            r"^((?:Cannot configure new interface definitions|[Nn]ew config has different|Unable to create temporary icmap).*)",
            |it| Some(LogEvent::ReloadRefused(it[1].to_owned())),
        ),
        (r"^Unable to reload config file: (.*)", |it| {
            Some(LogEvent::ReloadRefused(it[1].to_owned()))
        }),
        (
            r"^Received config version \((\d+)\) is different than my config version \((\d+)\)",
            |it| {
                Some(LogEvent::OldFile {
                    newest: it[1].parse().ok()?,
                    own: it[2].parse().ok()?,
                })
            },
        ),
        (
            r"was not scheduled .*?for ([\d.]+) ms|^Process pause detected for (\d+) ms",
            |it| {
                let time = it.get(1).or_else(|| it.get(2))?;
                Some(LogEvent::Paused(time.as_str().parse().ok()?))
            },
        ),
        (
            r"possible MTU misconfiguration(?:.* for host (\d+))?",
            |it| {
                let node = it.get(1).and_then(|node| node.as_str().parse().ok());
                Some(LogEvent::LongPacketsLost(node))
            },
        ),
    ];
    compiled(all)
});

/// Messages of the kernel, systemd, Pacemaker and the device daemon.
static SURROUNDINGS: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, EventBuilder); 10] = [
        (
            r"^(?:corosync|ringwright)\.service: Main process exited, code=exited, status=([1-9]\d*)",
            |it| Some(LogEvent::Ended(it[1].parse().ok())),
        ),
        (r"Killed process \d+ \((corosync|ringwrightd)\)", |_| {
            Some(LogEvent::Died("the kernel killed it, out of memory".into()))
        }),
        (
            r"^(?:corosync|ringwright)\.service: Main process exited, code=(killed|dumped), status=(\S+)",
            |it| {
                Some(LogEvent::Died(format!(
                    "its process was {} by {}",
                    if &it[1] == "dumped" {
                        "crashed"
                    } else {
                        "killed"
                    },
                    &it[2]
                )))
            },
        ),
        (
            r"^(?:corosync|ringwright)\.service: (?:A process of this unit has been killed by the OOM killer|Failed with result 'oom-kill')",
            |_| Some(LogEvent::Died("the kernel killed it, out of memory".into())),
        ),
        (
            r"^(?:corosync|ringwright)\.service: Watchdog timeout",
            |_| Some(LogEvent::Died("systemd's watchdog killed it".into())),
        ),
        (
            r"^Stopping (?:corosync\.service|Corosync Cluster Engine)",
            |_| Some(LogEvent::Stopped),
        ),
        (r"^Linux version ", |_| Some(LogEvent::Boots)),
        (
            r"\b(?:corosync|ringwrightd)\[\d+\]:? (?:segfault|general protection)",
            |_| Some(LogEvent::Died("it crashed on a memory access".into())),
        ),
        (
            r"Operation '?(?:reboot|off)'? .*?targeting (\S+) .*: OK",
            |it| Some(LogEvent::Fenced(safe_name(&it[1]))),
        ),
        (
            r"^Operation '?(?:reboot|off)'? \[\d+\] for host '([^']+)' .*: OK",
            |it| Some(LogEvent::Fenced(safe_name(&it[1]))),
        ),
    ];
    compiled(all)
});

/// Messages of ringwright's own daemon. A line may contain several events.
static OURS: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, EventBuilder); 24] = [
        (r"packets get lost or are late", |_| {
            Some(LogEvent::PacketLoss)
        }),
        (
            r"config_version (\d+) is older than the cluster's (\d+)",
            |it| {
                Some(LogEvent::OldFile {
                    newest: it[2].parse().ok()?,
                    own: it[1].parse().ok()?,
                })
            },
        ),
        // A daemon that can't find its node yet only logs what it waits for.
        (
            r"^node \d+ \(.*\) of |^waiting until |^no node of the nodelist is this host",
            |_| Some(LogEvent::Starts),
        ),
        (r"^(?:SIGTERM|SIGINT): leaving", |_| Some(LogEvent::Stopped)),
        (r"^ring \S+: members\[\d+\]: ([\d ]+)", |it| {
            Some(LogEvent::Members(nodes(it, 1)))
        }),
        (r"^ring (\S+): members.*joined\[\d+\]:([\d ]*)", |it| {
            Some(LogEvent::Ring {
                id: it[1].to_owned(),
                joined: nodes(it, 2),
                left: BTreeSet::new(),
            })
        }),
        (r"node (\d+) is alive but not in the ring", |it| {
            Some(LogEvent::HalfHeard(it[1].parse().ok()?))
        }),
        (r"^node (\d+) left$", |it| {
            Some(LogEvent::Leaves(it[1].parse().ok()?))
        }),
        (r"^link \d+ is bound|^the socket is bound", |_| {
            Some(LogEvent::Plugged)
        }),
        (r"the token arrived after (\d+) ms", |it| {
            Some(LogEvent::NoToken(it[1].parse().ok()?))
        }),
        (
            r"node (\d+).*(?:: its port is closed|refuses datagrams)",
            |it| Some(LogEvent::Refuses(it[1].parse().ok()?)),
        ),
        (r"the host of node (\d+) doesn't answer pings", |it| {
            Some(LogEvent::Unpinged(it[1].parse().ok()?))
        }),
        (r".*No space left on device.*", |it| {
            Some(LogEvent::Error(it[0].to_owned()))
        }),
        (r"^left\[\d+\]: ([\d ]+)", |it| {
            Some(LogEvent::Ring {
                id: String::new(),
                joined: BTreeSet::new(),
                left: nodes(it, 1),
            })
        }),
        (
            r"^looking for members: (?:the (?:commit )?token was lost|the host of node|the suspected node|some (?:nodes )?did not agree)",
            |_| Some(LogEvent::TokenLost),
        ),
        (r"this partition has (no )?quorum", |it| {
            Some(LogEvent::Quorate(it.get(1).is_none()))
        }),
        (r"services are synchronised and ready", |_| {
            Some(LogEvent::Ready)
        }),
        (r"^link (\d+) to node (\d+).* (has failed|works)", |it| {
            Some(LogEvent::Link {
                node: it[2].parse().ok()?,
                link: it[1].parse().ok()?,
                up: &it[3] == "works",
            })
        }),
        (r"^no link to node (\d+) works", |it| {
            Some(LogEvent::NoLinks(it[1].parse().ok()?))
        }),
        (
            r"packets dropped on link \d+, the last from (\S+): its key",
            |it| {
                let (sender, port, len) = (Some(it[1].to_owned()), None, None);
                Some(LogEvent::Unreadable { sender, port, len })
            },
        ),
        (
            r"^the node's address is gone from this machine|has lost its address",
            |_| Some(LogEvent::Unplugged),
        ),
        (
            r"^the changed configuration is not used, the old one stays in force: (.*)",
            |it| Some(LogEvent::ReloadRefused(it[1].to_owned())),
        ),
        (r"^this process (?:stood still|was paused)", |_| {
            Some(LogEvent::Paused(0.0))
        }),
        (r"^this node has missed messages for too long", |_| {
            Some(LogEvent::CannotReceive)
        }),
    ];
    compiled(all)
});

/// Exit status of corosync if it refuses its file.
const REFUSED_STATUS: u8 = 8;
/// Exit status of either daemon after a fatal error.
const FATAL_STATUS: u8 = 15;
/// Exit status of either daemon if another daemon already runs on the host.
pub(crate) const RUNS_ALREADY_STATUS: u8 = 18;

/// Part of either daemon's message if another daemon already runs on the host.
pub const RUNS_ALREADY: &str = "already running";

/// Parses a captured group as a list of node ids.
fn nodes(found: &Captures<'_>, group: usize) -> BTreeSet<u32> {
    let numbers = found.get(group).map_or("", |numbers| numbers.as_str());
    numbers
        .split_whitespace()
        .filter_map(|number| number.parse().ok())
        .collect()
}

/// Combines the several lines that ringwright logs for a new ring into the events that corosync's
/// log would give.
#[derive(Debug, Default)]
pub struct RingChange {
    /// The nodes that were reported as gone since the last ring.
    left: BTreeSet<u32>,
    /// The nodes that have sent a leave message.
    in_order: BTreeSet<u32>,
}

impl RingChange {
    /// Returns the events to keep for a line. Those that only prepare the next ring are remembered,
    /// and not returned.
    pub fn events_to_keep(&mut self, mut events: Vec<LogEvent>) -> Vec<LogEvent> {
        match &mut events[..] {
            [LogEvent::Leaves(node)] => {
                self.in_order.insert(*node);
                return events;
            }
            [LogEvent::Ring { id, left, .. }] if id.is_empty() => self.left.append(left),
            [LogEvent::Members(_), LogEvent::Ring { left, .. }] => {
                *left = std::mem::take(&mut self.left);
                let vanished = &*left - &self.in_order;
                self.in_order.retain(|node| !left.contains(node));
                events.extend((!vanished.is_empty()).then_some(LogEvent::Vanished(vanished)));
                return events;
            }
            _ => return events,
        }
        Vec::new()
    }
}

impl LogEvent {
    /// Returns true if this event never occurs in a healthy ring.
    pub fn is_trouble(&self) -> bool {
        match self {
            Self::Ring { left, .. } => !left.is_empty(),
            Self::Link { up, .. } | Self::Interface { up, .. } => !up,
            Self::NoToken(_)
            | Self::TokenLost
            | Self::Retransmits(_)
            | Self::PacketLoss
            | Self::CannotReceive
            | Self::Paused(_)
            | Self::Unplugged
            | Self::InterfaceGone
            | Self::LongPacketsLost(_)
            | Self::Isolated => true,
            _ => false,
        }
    }

    /// Returns true if the daemon's process ends with this event.
    pub fn ends_process(&self) -> bool {
        matches!(
            self,
            Self::Stopped | Self::Ended(_) | Self::Died(_) | Self::OldFile { .. }
        )
    }

    /// Returns the ring's representative, the member with the lowest id. Since corosync 3, it is
    /// the first part of a ring's id.
    pub fn representative(&self) -> Option<u32> {
        let Self::Ring { id, .. } = self else {
            return None;
        };
        let (node, number) = id.split_once('.')?;
        node.parse().ok().filter(|_| !number.contains(['.', ':']))
    }

    /// Parses a line of corosync-qdevice. It may lack a program name, because the daemon doesn't
    /// print any in the foreground.
    fn of_device(line: &Line<'_>) -> Option<Self> {
        if line.program != "corosync-qdevice" && !(line.program.is_empty() && line.at.is_some()) {
            return None;
        }
        if line.text.contains("Can't connect to qnetd host")
            || line.text.ends_with("Connect timeout")
        {
            return Some(Self::DeviceUnreachable);
        }
        let known = KnownMessage::matching(line.text, "corosync-qdevice");
        known
            .filter(|it| it.role == Role::NoVote)
            .map(Self::DeviceFails)
    }

    /// Parses a fatal message of ringwright's daemon. The daemon prints them all with one prefix,
    /// so a new message needs no new pattern.
    fn of_failure(text: &str) -> Option<Vec<Self>> {
        // Errors in the file or the command line, and panics, precede that last message.
        static REASON: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^(?:error(?:\[[\w-]+\])?: (.*)|(thread '.*' panicked at .*))")
        });
        let Some(message) = text.strip_prefix("ringwright: ") else {
            let (_, [reason]) = REASON.captures(text)?.extract();
            return Some(vec![Self::Failed(reason.to_owned())]);
        };
        Some(if message.contains(RUNS_ALREADY) {
            vec![Self::Ended(Some(RUNS_ALREADY_STATUS))]
        } else {
            // Only systemd logs the exit and its status, and its lines may be missing.
            vec![
                Self::Failed(message.to_owned()),
                Self::Ended(Some(FATAL_STATUS)),
            ]
        })
    }

    /// Parses a line; most lines contain no event or one.
    pub fn parse(line: &Line<'_>) -> Vec<Self> {
        if let Some(event) = Self::of_device(line) {
            return vec![event];
        }
        let table = match line.program {
            "corosync" => &*MESSAGES,
            "ringwrightd" => {
                if let Some(events) = Self::of_failure(line.text) {
                    return events;
                }
                let found = OURS
                    .iter()
                    .filter(|(pattern, _)| pattern.is_match(line.text))
                    .filter_map(|(pattern, read)| read(&pattern.captures(line.text)?));
                return found.collect();
            }
            _ => &*SURROUNDINGS,
        };
        // A line without a prefix may be from any program.
        let more = if line.program.is_empty() {
            &MESSAGES[..]
        } else {
            &[]
        };
        for (pattern, read) in table.iter().chain(more) {
            if pattern.is_match(line.text)
                && let Some(found) = pattern.captures(line.text)
            {
                return read(&found).into_iter().collect();
            }
        }
        let text = || line.text.to_owned();
        match line.program {
            // corosync exits without another line, because its log isn't open yet. So the exit is
            // added here.
            "corosync" if REFUSED.is_match(line.text) => {
                vec![Self::Error(text()), Self::Ended(Some(REFUSED_STATUS))]
            }
            "corosync" if line.is_error => vec![Self::Error(text())],
            "corosync" if line.is_plain => vec![Self::Message(text())],
            _ => Vec::new(),
        }
    }
}

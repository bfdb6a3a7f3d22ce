//! Messages in a log, and their meaning. Sources: corosync 3.1.7 and libknet 1.25 under known faults; public logs of 1.4 and 2.x.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::line::{Line, REFUSED};
use super::qdevice::DeviceError;
use super::tools::pattern;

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
    /// The host starts.
    Boots,
    /// No token for this many milliseconds.
    NoToken(f64),
    /// The token is lost; a new ring is being formed.
    TokenLost,
    /// A new ring: its id, which all members share, who joined and who left. The id may be unknown, thus empty.
    Ring {
        id: String,
        joined: BTreeSet<u32>,
        left: BTreeSet<u32>,
    },
    /// The members of the ring that is being formed, or of the finished one.
    Members(BTreeSet<u32>),
    /// Members that left without a leave message; empty if the line was cut off.
    Vanished(BTreeSet<u32>),
    /// The new ring is operational.
    Ready,
    /// Sequence numbers of messages requested again.
    Retransmits(BTreeSet<u32>),
    /// Messages exist that this node cannot get.
    CannotReceive,
    /// A link of knet to a node is down, or up again.
    Link { node: u32, link: u8, up: bool },
    /// No link to a node works.
    NoLinks(u32),
    /// A ring of 2.x has a fault, or has recovered.
    Interface { ring: u8, up: bool },
    /// corosync 2.x has lost the interface with its address.
    InterfaceGone,
    /// The node's link has no carrier or no address; ringwright waits for it.
    Unplugged,
    /// A packet can't be read: its sender, the sender's port and its length, if the line names them.
    Unreadable {
        sender: Option<String>,
        port: Option<u16>,
        len: Option<u32>,
    },
    /// The digest of a packet is that of another key or hash.
    OtherDigest,
    /// The digest of a packet is right, and its content can't be decrypted.
    OtherCipher,
    /// A packet of another transport, from this address.
    OtherTransport(String),
    /// The node that a packet names has another address or port than this sender.
    OtherSender { address: String, port: u16 },
    /// This node's configured address and port on a link.
    OwnAddress {
        link: u8,
        address: String,
        port: Option<u16>,
    },
    /// A packet of another version of corosync: its sender, if the line names it, and what corosync guesses.
    OtherVersion {
        sender: Option<String>,
        guess: String,
    },
    /// The host of this node refuses packets, as it does without a daemon.
    Refuses(u32),
    /// The host of this node leaves pings unanswered, so a fast ring gives it up at once.
    Unpinged(u32),
    /// This node is heard, but it and another member don't hear each other.
    HalfHeard(u32),
    /// The node's link has its carrier and address again.
    Plugged,
    /// This node has sent a leave message. [`Change`] takes it.
    Leaves(u32),
    /// Another program has the port.
    PortTaken,
    /// corosync finds no other node for a long time, and blames the network or a firewall.
    Isolated,
    /// Quorum is reached or lost.
    Quorate(bool),
    /// A cold start waits for all nodes: present and expected votes.
    WaitsForAll { votes: u32, expected: u32 },
    /// corosync waits for the quorum device.
    WaitsForDevice,
    /// The device daemon does not reach its server.
    DeviceUnreachable,
    /// The device daemon fails for another reason.
    DeviceFails(&'static DeviceError),
    /// A node requests a reload on all nodes.
    Reload(u32),
    /// This node refused the reload, with the reason.
    ReloadRefused(String),
    /// This node exits because another has a newer file: both versions.
    OldFile { newest: u64, own: u64 },
    /// The process was paused for this many milliseconds; 0 if unknown.
    Paused(f64),
    /// knet suspects that long packets get lost.
    LongPacketsLost(Option<u32>),
    /// A node was fenced.
    Fenced(String),
    /// Any other error of corosync.
    Error(String),
    /// Any other message of corosync's main program, of unknown level.
    Message(String),
}

type Read = fn(&Captures<'_>) -> Option<LogEvent>;
type Table = Vec<(Regex, Read)>;

fn compiled<const N: usize>(all: [(&str, Read); N]) -> Table {
    let all = all.into_iter();
    all.map(|(text, read)| (pattern(text), read)).collect()
}

/// Messages of corosync and knet. Node ids of 2.x may be derived from the address.
static MESSAGES: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, Read); 38] = [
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
        (r"^Marking ringid (\d+) interface \S+ FAULTY", |it| {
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
        (r"^The network interface is down", |_| {
            Some(LogEvent::InterfaceGone)
        }),
        (
            r"Unable to decrypt packet from \[?([^\]\s]+?)\]?:(\d+) (?:\(size (\d+)\))?",
            |it| {
                Some(LogEvent::Unreadable {
                    sender: Some(it[1].to_owned()),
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
            |it| Some(LogEvent::OtherTransport(it[1].to_owned())),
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
                address: it[1].to_owned(),
                port: it[2].parse().ok()?,
            })
        }),
        (
            r"^Configured link number (\d+): local addr: ([^,\s]+)(?:, port=(\d+))?",
            |it| {
                Some(LogEvent::OwnAddress {
                    link: it[1].parse().ok()?,
                    address: it[2].to_owned(),
                    port: it.get(3).and_then(|port| port.as_str().parse().ok()),
                })
            },
        ),
        (r"^The network interface \[(.*)\] is now up", |it| {
            Some(LogEvent::OwnAddress {
                link: 0,
                address: it[1].to_owned(),
                port: None,
            })
        }),
        (
            r"Unable to bind listener socket: Address already in use",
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
            r"^((?:Cannot configure new interface definitions|Unable to create temporary icmap).*)",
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
        (r"^Can't connect to qnetd host|^Connect timeout", |_| {
            Some(LogEvent::DeviceUnreachable)
        }),
    ];
    compiled(all)
});

/// Messages of the kernel, systemd, Pacemaker and the device daemon.
static SURROUNDINGS: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, Read); 10] = [
        (
            r"^corosync\.service: Main process exited, code=exited, status=([1-9]\d*)",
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
            r"^corosync\.service: (?:A process of this unit has been killed by the OOM killer|Failed with result 'oom-kill')",
            |_| Some(LogEvent::Died("the kernel killed it, out of memory".into())),
        ),
        (r"^corosync\.service: Watchdog timeout", |_| {
            Some(LogEvent::Died("systemd's watchdog killed it".into()))
        }),
        (
            r"^Stopping (?:corosync\.service|Corosync Cluster Engine)",
            |_| Some(LogEvent::Stopped),
        ),
        (r"^Linux version ", |_| Some(LogEvent::Boots)),
        (r"Can't connect to qnetd host|Connect timeout", |_| {
            Some(LogEvent::DeviceUnreachable)
        }),
        (
            r"Operation '?(?:reboot|off)'? .*?targeting (\S+) .*: OK",
            |it| Some(LogEvent::Fenced(it[1].to_owned())),
        ),
        (
            r"^Operation '?(?:reboot|off)'? \[\d+\] for host '([^']+)' .*: OK",
            |it| Some(LogEvent::Fenced(it[1].to_owned())),
        ),
    ];
    compiled(all)
});

/// Messages of ringwright's own daemon. A line may contain several events.
static OURS: LazyLock<Table> = LazyLock::new(|| {
    let all: [(&str, Read); 23] = [
        (
            r"its config_version (\d+) is older than the cluster's (\d+)",
            |it| {
                Some(LogEvent::OldFile {
                    newest: it[2].parse().ok()?,
                    own: it[1].parse().ok()?,
                })
            },
        ),
        (r"^node \d+ \(.*\) of ", |_| Some(LogEvent::Starts)),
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

fn nodes(found: &Captures<'_>, group: usize) -> BTreeSet<u32> {
    let numbers = found.get(group).map_or("", |numbers| numbers.as_str());
    numbers
        .split_whitespace()
        .filter_map(|number| number.parse().ok())
        .collect()
}

/// Puts ringwright's lines about a new ring together, into the events that corosync's would give.
#[derive(Debug, Default)]
pub struct Change {
    left: BTreeSet<u32>,
    in_order: BTreeSet<u32>,
}

impl Change {
    /// Returns the events of a line as they are to be kept.
    pub fn complete(&mut self, mut events: Vec<LogEvent>) -> Vec<LogEvent> {
        match &mut events[..] {
            [LogEvent::Leaves(node)] => _ = self.in_order.insert(*node),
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
    /// Returns true if a ring that is well never has this event.
    pub fn is_trouble(&self) -> bool {
        match self {
            Self::Ring { left, .. } => !left.is_empty(),
            Self::Link { up, .. } | Self::Interface { up, .. } => !up,
            Self::NoToken(_)
            | Self::TokenLost
            | Self::Retransmits(_)
            | Self::CannotReceive
            | Self::Paused(_)
            | Self::Unplugged
            | Self::InterfaceGone
            | Self::LongPacketsLost(_)
            | Self::Isolated => true,
            _ => false,
        }
    }

    /// Returns the member that a ring's id names, since corosync 3: the one with the lowest id.
    pub fn representative(&self) -> Option<u32> {
        let Self::Ring { id, .. } = self else {
            return None;
        };
        let (node, number) = id.split_once('.')?;
        node.parse().ok().filter(|_| !number.contains(['.', ':']))
    }

    /// Parses a line; most lines contain no event or one.
    pub fn parse(line: &Line<'_>) -> Vec<Self> {
        if let Some(error) = DeviceError::parse(line) {
            return vec![Self::DeviceFails(error)];
        }
        let table = match line.program {
            "corosync" => &*MESSAGES,
            "ringwrightd" => {
                let found = OURS
                    .iter()
                    .filter(|(pattern, _)| pattern.is_match(line.text))
                    .filter_map(|(pattern, read)| read(&pattern.captures(line.text)?));
                return found.collect();
            }
            _ => &*SURROUNDINGS,
        };
        for (pattern, read) in table {
            if pattern.is_match(line.text)
                && let Some(found) = pattern.captures(line.text)
            {
                return read(&found).into_iter().collect();
            }
        }
        let text = || line.text.to_owned();
        match line.program {
            // Nothing more follows: its log isn't open yet.
            "corosync" if REFUSED.is_match(line.text) => {
                vec![Self::Error(text()), Self::Ended(Some(REFUSED_STATUS))]
            }
            "corosync" if line.is_error => vec![Self::Error(text())],
            "corosync" if line.is_plain => vec![Self::Message(text())],
            _ => Vec::new(),
        }
    }
}

//! Parsers for the output of an operator's tools: `corosync-quorumtool`, `corosync-cfgtool`,
//! `corosync-cmapctl`, `pvecm status`, `crm_mon`, `pcs status` and `ip neigh`.
//!
//! Each type has `is_start`, which recognises the first line of an output, and `read`, which takes
//! its lines one by one. The module `input` calls both.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::Regex;

use super::time::Moment;
use super::untrusted::safe_name;

/// A daemon that tools connect to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemon {
    /// corosync, or ringwright in its place.
    Corosync,
    /// Pacemaker, which only runs where corosync does.
    Pacemaker,
}

/// Messages of tools whose daemon doesn't run on their host.
const NO_DAEMON: [(&str, Daemon); 7] = [
    ("Cannot initialize CMAP service", Daemon::Corosync),
    (
        "Could not initialize corosync configuration API error 2",
        Daemon::Corosync,
    ),
    ("Cannot initialise CFG service", Daemon::Corosync),
    ("Cannot initialize QUORUM service", Daemon::Corosync),
    ("API. Error CS_ERR_LIBRARY", Daemon::Corosync),
    (
        "cluster is not currently running on this node",
        Daemon::Pacemaker,
    ),
    ("Connection to cluster failed: ", Daemon::Pacemaker),
];

/// Returns the daemon that a tool could not find, according to this line.
pub fn missing_daemon(line: &str) -> Option<Daemon> {
    static ANY: LazyLock<Regex> =
        LazyLock::new(|| pattern(&NO_DAEMON.map(|(text, _)| regex::escape(text)).join("|")));
    // Every line of a large journal comes here, and one search is faster than seven.
    if !ANY.is_match(line) {
        return None;
    }
    let mut all = NO_DAEMON.iter();
    let (_, daemon) = all.find(|(text, _)| line.contains(text))?;
    Some(*daemon)
}

/// Returns true if a tool could not connect to corosync for lack of space in /dev/shm.
pub fn lacks_space(line: &str) -> bool {
    static NO_SPACE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"API\.? [Ee]rror (?:15\b|CS_ERR_NO_SPACE)"));
    NO_SPACE.is_match(line)
}

/// Compiles a constant expression.
pub(crate) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid expression")
}

/// Parses a node id; `pvecm status` prints them in hexadecimal.
fn node_id(text: &str) -> Option<u32> {
    match text.strip_prefix("0x") {
        Some(hex) => u32::from_str_radix(hex, 16).ok(),
        None => text.parse().ok(),
    }
}

/// The output of `corosync-quorumtool -s` or `pvecm status`.
#[derive(Clone, Debug, Default)]
pub struct Quorum {
    /// The time at which the tool ran.
    pub at: Option<Moment>,
    /// The id of the node on which the tool ran.
    pub node: Option<u32>,
    /// The name of that node in the list of members.
    pub name: Option<String>,
    /// The sequence number of the ring, which only grows. Tools print it in decimal or hexadecimal.
    /// It is always parsed as hexadecimal, which keeps the order.
    pub ring: Option<u64>,
    /// Number of ring members, printed before the list.
    pub count: Option<usize>,
    /// True if the partition has quorum.
    pub quorate: bool,
    /// True if the output says explicitly that the partition has no quorum. An excerpt may say
    /// neither.
    pub is_blocked: bool,
    /// The expected votes of the whole cluster.
    pub expected: u32,
    /// The votes that are present.
    pub total: u32,
    /// The votes that are needed for quorum.
    pub needed: u32,
    /// The flags, such as `2Node` and `WaitForAll`; `None` if the output was truncated before them.
    pub flags: Option<Vec<String>>,
    /// The listed members: their names by node id.
    pub members: BTreeMap<u32, String>,
    /// The quorum device, if one is configured: its current and its maximum votes.
    pub device: Option<(u32, u32)>,
    /// True if corosync-qdevice on this node no longer reports to corosync.
    pub is_device_dead: bool,
}

impl Quorum {
    pub fn is_start(line: &str) -> bool {
        matches!(line.trim(), "Quorum information" | "Cluster information")
    }

    /// Returns true for a line that only this tool prints, which may begin an excerpt of its
    /// output.
    pub fn is_part(line: &str) -> bool {
        static PART: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^(?:Quorate|Quorum provider|Expected votes|Total votes|Quorum): +\w")
        });
        PART.is_match(line)
    }

    /// Returns false if such a line comes earlier in an output than a line that was already read,
    /// so that it begins the next output.
    pub fn continues_with(&self, line: &str) -> bool {
        self.members.is_empty()
            && (self.expected == 0
                || line.starts_with("Total votes")
                || line.starts_with("Quorum:"))
    }

    pub fn read(&mut self, line: &str) {
        static MEMBER: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^\s*(0x[0-9a-f]+|\d+)\s+(\d+)\s+(?:(?:NR|N?[AV](?:,[A-Z]+)*)\s+)?([^\s(]\S*)(?: \((.*)\))?$",
            )
        });
        let Some((key, value)) = line
            .split_once(':')
            .filter(|(key, _)| !key.starts_with(' '))
        else {
            if let Some(found) = MEMBER.captures(line.trim_end()) {
                let (id, votes) = (node_id(&found[1]), found[2].parse().unwrap_or(0));
                let note = found.get(4).map_or("", |note| note.as_str());
                match (id, &found[3]) {
                    (Some(0), "Qdevice") => {
                        let most = note.trim_start_matches("votes ").parse();
                        self.device = Some((votes, most.unwrap_or(votes)));
                    }
                    (Some(id), name) => {
                        self.members.insert(id, safe_name(name));
                        if note == "local" {
                            self.is_device_dead = line.contains(" NA,");
                            (self.node, self.name) = (Some(id), Some(safe_name(name)));
                        }
                    }
                    _ => {}
                }
            }
            return;
        };
        let value = value.trim();
        let number = || {
            value
                .split_whitespace()
                .next()
                .and_then(|word| word.parse().ok())
        };
        match key.trim() {
            "Date" => self.at = Moment::parse(value).map(|(at, _)| at),
            "Node ID" => self.node = node_id(value),
            "Ring ID" => {
                let number = value.rsplit(['.', '/']).next();
                self.ring = number.and_then(|number| u64::from_str_radix(number, 16).ok());
            }
            "Quorate" => (self.quorate, self.is_blocked) = (value == "Yes", value == "No"),
            "Expected votes" => self.expected = number().unwrap_or(0),
            "Total votes" => self.total = number().unwrap_or(0),
            "Quorum" => {
                self.needed = number().unwrap_or(0);
                self.is_blocked |= value.contains("Activity blocked");
                // The line `Quorate` may have been filtered out.
                self.quorate |= !self.is_blocked && (1..=self.total).contains(&self.needed);
            }
            "Nodes" => self.count = number().map(|count| count as usize),
            "Flags" => {
                self.flags = Some(value.split_whitespace().map(str::to_owned).collect());
                self.quorate |= self.has("Quorate");
            }
            _ => {}
        }
    }

    /// Returns true if the output has this flag.
    pub fn has(&self, flag: &str) -> bool {
        self.flags.iter().flatten().any(|known| known == flag)
    }

    /// Returns true if the flags are known, and this one is not among them.
    pub fn lacks(&self, flag: &str) -> bool {
        self.flags.is_some() && !self.has(flag)
    }

    /// Returns the members, unless the list was cut off.
    pub fn complete_members(&self) -> Option<&BTreeMap<u32, String>> {
        let is_whole =
            !self.members.is_empty() && self.count.is_none_or(|count| count <= self.members.len());
        is_whole.then_some(&self.members)
    }
}

/// The output of `corosync-cfgtool -s` or `-n`.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// The id of the node on which the tool ran.
    pub node: Option<u32>,
    /// Whether each link is connected, by the other node's id and the link's number.
    pub works: BTreeMap<(u32, u8), bool>,
    /// The node id for each address in the output.
    pub addresses: BTreeMap<String, u32>,
    /// True unless the transport is udp or udpu. With those, the tool may print any node's address
    /// as its own.
    pub is_knet: bool,
    /// True if the output includes the node itself; otherwise it may be truncated.
    names_self: bool,
    /// True for the output of `-n`, which omits the nodes that no link reaches.
    pub omits: bool,
    /// The number of the link that the following lines describe.
    link: u8,
    /// The node that the following lines describe, in the output of `-n`.
    peer: Option<u32>,
}

impl Links {
    /// Returns true if the output names no link. `-n` lists reachable nodes only, so there may be
    /// none.
    pub fn is_empty(&self) -> bool {
        self.is_knet && self.works.is_empty() && self.addresses.is_empty() && !self.names_self
    }

    /// Returns the nodes to which no link works.
    pub fn unreachable_nodes(&self) -> BTreeSet<u32> {
        let works = |node: &u32| {
            self.works
                .iter()
                .any(|((other, _), works)| other == node && *works)
        };
        let nodes = self.works.keys().map(|(node, _)| *node);
        nodes.filter(|node| !works(node)).collect()
    }

    /// Returns true if the state of the links to all these nodes is known.
    pub fn is_whole(&self, nodes: &BTreeSet<u32>) -> bool {
        let named: BTreeSet<u32> = self.works.keys().map(|(node, _)| *node).collect();
        self.names_self && (!self.omits || nodes.difference(&named).count() <= 1)
    }

    pub fn is_start(line: &str) -> bool {
        [
            "Local node ID ",
            "Printing link status",
            "Printing ring status",
        ]
        .iter()
        .any(|start| line.starts_with(start))
    }

    /// Returns the state with which an excerpt begins, if `line` is a line that only this tool
    /// prints.
    pub fn of_part(line: &str) -> Option<Self> {
        static PART: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^LINK ID \d|^\s*node(?:id)?:?\s+\d+:\s+(?:link enabled|localhost|(?:dis)?connected)",
            )
        });
        PART.is_match(line).then(|| Self {
            is_knet: true,
            ..Self::default()
        })
    }

    pub fn read(&mut self, line: &str) {
        static LOCAL: LazyLock<Regex> = LazyLock::new(|| pattern(r"^Local node ID (\d+)"));
        static LINK: LazyLock<Regex> = LazyLock::new(|| pattern(r"^(?:LINK|RING) ID (\d+)"));
        static ADDRESS: LazyLock<Regex> = LazyLock::new(|| pattern(r"^\s*(?:addr|id)\s*= (\S+)"));
        static STATE: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^\s*node(?:id)?:?\s+(\d+):\s+(?:link enabled:\d\s+link connected:([01])|(\w+))",
            )
        });
        static PEER: LazyLock<Regex> = LazyLock::new(|| pattern(r"^nodeid: (\d+) "));
        static PATH: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^\s+LINK: (\d+) \w* ?\((?:\S+->)?(\S+)\) enabled( connected)?")
        });
        if let Some(found) = LOCAL.captures(line) {
            self.node = found[1].parse().ok();
            self.is_knet = !line.contains("transport udp");
        } else if let Some(found) = LINK.captures(line) {
            self.link = found[1].parse().unwrap_or(0);
        } else if let (Some(found), Some(node)) = (ADDRESS.captures(line), self.node) {
            if self.is_knet {
                self.addresses.insert(safe_name(&found[1]), node);
            }
        } else if let Some(found) = STATE.captures(line) {
            let node = found[1].parse().unwrap_or(0);
            let state = found
                .get(2)
                .or(found.get(3))
                .map_or("", |state| state.as_str());
            if state == "localhost" || Some(node) == self.node {
                (self.names_self, self.node) = (true, self.node.or(Some(node)));
            } else {
                self.works
                    .insert((node, self.link), matches!(state, "connected" | "1"));
            }
        } else if let Some(found) = PEER.captures(line) {
            self.peer = found[1].parse().ok();
            // `cfgtool -n` names the others only.
            (self.names_self, self.omits) = (true, true);
        } else if let (Some(found), Some(peer)) = (PATH.captures(line), self.peer) {
            self.addresses.insert(safe_name(&found[2]), peer);
            self.works.insert(
                (peer, found[1].parse().unwrap_or(0)),
                found.get(3).is_some(),
            );
        }
    }
}

/// The output of `crm_mon -1`, `pcs status` or `ringwright status`.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Resources {
    /// Whether the partition has quorum, if the output says so.
    pub quorate: Option<bool>,
    /// The names of the nodes that are online.
    pub online: BTreeSet<String>,
    /// The online nodes that are on standby.
    pub standby: BTreeSet<String>,
    /// The names of the nodes that are offline.
    pub offline: BTreeSet<String>,
    /// Offline nodes that may still run something, as they were not fenced.
    pub unclean: BTreeSet<String>,
    /// Where each resource runs.
    pub runs: BTreeMap<String, BTreeSet<String>>,
    /// The resources that are stopped or have failed. A clone only counts if none of its instances
    /// runs.
    pub stopped: BTreeSet<String>,
    /// The stopped resources that an operator has disabled.
    pub disabled: BTreeSet<String>,
    /// For each clone, the nodes on which it is stopped or has failed.
    pub gaps: BTreeMap<String, BTreeSet<String>>,
    /// The roles in which each promotable clone runs: true stands for promoted.
    pub roles: BTreeMap<String, BTreeSet<bool>>,
    /// The resources that are active on several nodes, although they aren't clones.
    pub multiply_active: BTreeSet<String>,
    /// The names of the remote nodes that are offline.
    pub remote_offline: BTreeSet<String>,
    /// Why a resource doesn't run, as `ringwright status` says below the resource.
    pub reasons: BTreeMap<String, String>,
    /// True if the output is from `ringwright status`.
    pub is_ringwright: bool,
    /// True if `ringwright status` says that Pacemaker manages the resources.
    pub defers_to_pacemaker: bool,
    /// The resource that the following lines describe.
    subject: Option<String>,
    /// True within ringwright's list of the nodes that wait to be fenced.
    lists_unfenced: bool,
    /// The failed actions that are listed.
    pub failures: Vec<FailedAction>,
    /// True if fencing is enabled, but no fence device is configured.
    pub lacks_device: bool,
    /// True if Pacemaker is in maintenance mode.
    pub is_idle: bool,
    /// True if Pacemaker's daemons haven't elected a coordinator (DC) yet.
    pub lacks_coordinator: bool,
}

/// The heading under which `ringwright status` lists the unclean nodes.
const UNFENCED: &str = "Waiting to be fenced:";

/// An action of a resource that failed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FailedAction {
    /// The resource's id.
    pub resource: String,
    /// `start`, `stop`, `monitor` and so on.
    pub action: String,
    /// The node on which the action failed.
    pub node: String,
    /// The agent's result, with its reason if there is one.
    pub answer: String,
}

impl Resources {
    pub fn is_start(line: &str) -> bool {
        static PART: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^(?:\* )?(?:Current DC: |(?:Online|OFFLINE): \[ |Node \S+(?: \(\d+\))?: UNCLEAN|Failed (?:Resource )?Actions:)",
            )
        });
        let line = line.trim();
        line == "Cluster Summary:"
            || line.starts_with("Stack: corosync")
            || line.starts_with("Cluster name:")
            // An excerpt may lack the heading.
            || PART.is_match(line)
    }

    /// Handles a line of the list of resources. Returns false for any other line.
    fn read_resource(&mut self, line: &str) -> bool {
        static PRIMITIVE: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"^\s*(?:\* )?(\S+)\s+\([\w:.@-]+\):\s+(\w+) ?(\[ .* \]|\S*)")
        });
        static CLONE: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^\s*(?:\* )?(?:Clone|Master/Slave) Set: \S+ \[(\S+)\]"));
        static INSTANCES: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^\s+(?:\* )?(\w+)(?: \(\w+\))?: \[ (.*) \]"));
        let (name, role, nodes) = if let Some(found) = CLONE.captures(line) {
            self.subject = Some(safe_name(&found[1]));
            return true;
        } else if let Some(found) = PRIMITIVE.captures(line).filter(|it| &it[1] != "Node") {
            let (_, [name, role, nodes]) = found.extract();
            self.multiply_active
                .extend(nodes.starts_with('[').then(|| safe_name(name)));
            (
                self.subject.insert(safe_name(name)).clone(),
                role,
                nodes.trim_matches(['[', ']']),
            )
        } else if let Some((name, found)) = self
            .subject
            .as_ref()
            .zip(INSTANCES.captures(line))
            .filter(|(_, it)| !["Online", "OFFLINE"].contains(&&it[1]))
        {
            let (_, [role, nodes]) = found.extract();
            (name.clone(), role, nodes)
        } else {
            self.subject
                .take_if(|_| !self.is_ringwright || !line.starts_with("    "));
            self.reasons
                .extend(self.subject.clone().map(|it| (it, line.trim().to_owned())));
            return self.subject.is_some();
        };
        let role = role.trim_end_matches('s');
        match role {
            "Master" | "Promoted" => _ = self.roles.entry(name.clone()).or_default().insert(true),
            "Slave" | "Unpromoted" => _ = self.roles.entry(name.clone()).or_default().insert(false),
            "Stopped" | "FAILED" => self
                .gaps
                .entry(name.clone())
                .or_default()
                .extend(nodes.split_whitespace().map(safe_name)),
            _ => {}
        }
        match role {
            "Started" | "Master" | "Promoted" | "Slave" | "Unpromoted" => {
                self.stopped.remove(&name);
                self.runs
                    .entry(name)
                    .or_default()
                    .extend(nodes.split_whitespace().map(safe_name));
            }
            "Stopped" | "FAILED" if !self.runs.contains_key(&name) => {
                self.disabled
                    .extend(line.contains("disabled").then(|| name.clone()));
                self.stopped.insert(name);
            }
            _ => {}
        }
        true
    }

    pub fn read(&mut self, line: &str) {
        static NODES: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^\s*(?:\* )?(Online|OFFLINE|RemoteOFFLINE): \[ (.*) \]"));
        static NODE: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"^\s*(?:\* )?Node (?:List: )?(\S+?)(?: \(\d+\))?: (.*)"));

        static FAILED: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r"^\s*(?:\* | )(\S+?)(?:[_ ](migrate_to|migrate_from|[a-z]+)_\d+| (?:\S+-interval )?(\w+)) on (\S+) (?:returned )?(?:'([^']+)'(?:.*reason='([^']+)'| \(([^)]+)\) at)?|could not be executed \(([^)]+)\))",
            )
        });
        self.defers_to_pacemaker |= line.starts_with("Resources: managed by Pacemaker");
        if self.read_resource(line) {
            return;
        }
        if let Some(found) = FAILED.captures(line) {
            let part = |group: usize| found.get(group).map(|part| part.as_str());
            let answer = part(5).or_else(|| part(8)).unwrap_or_default();
            let reason = part(6).or_else(|| part(7));
            self.failures.push(FailedAction {
                resource: safe_name(&found[1]),
                action: part(2).or_else(|| part(3)).unwrap_or_default().to_owned(),
                node: safe_name(&found[4]),
                answer: reason
                    .map_or_else(|| answer.to_owned(), |reason| format!("{answer}: {reason}")),
            });
        } else if line.starts_with("Stack: ringwright") {
            self.is_ringwright = true;
        } else if self.is_ringwright
            && !line.starts_with(' ')
            && line.contains(':')
            && (self.lists_unfenced || line == UNFENCED)
        {
            self.lists_unfenced = line == UNFENCED;
        } else if self.lists_unfenced {
            self.unclean
                .extend(line.split_once(':').map(|it| safe_name(it.0.trim())));
        } else if line.contains("No stonith devices and") || line.contains("No fencing devices and")
        {
            self.lacks_device = true;
        } else if line.contains("Resource management is DISABLED") {
            self.is_idle = true;
        } else if line.contains("Current DC: NONE") {
            self.lacks_coordinator = true;
        } else if let Some(found) = NODES.captures(line) {
            let nodes = found[2].split_whitespace().map(safe_name);
            match &found[1] {
                "Online" => self.online.extend(nodes),
                "OFFLINE" => self.offline.extend(nodes),
                _ => self.remote_offline.extend(nodes),
            }
        } else if let Some(found) = NODE.captures(line) {
            let is_away = found[2].to_lowercase().contains("offline");
            if is_away && found[2].contains("UNCLEAN") {
                self.unclean.insert(safe_name(&found[1]));
            }
            self.standby.extend(
                found[2]
                    .starts_with("standby")
                    .then(|| safe_name(&found[1])),
            );
            let nodes = if is_away {
                &mut self.offline
            } else {
                &mut self.online
            };
            nodes.insert(safe_name(&found[1]));
        } else if line.contains("partition with quorum") {
            self.quorate = Some(true);
        } else if line.contains("partition WITHOUT quorum") {
            self.quorate = Some(false);
        }
    }
}

/// Parses a line of `corosync-cmapctl`: `totem.token (u32) = 3000`.
pub fn parse_cmap_line(line: &str) -> Option<(String, String)> {
    static SETTING: LazyLock<Regex> = LazyLock::new(|| pattern(r"^([\w.-]+) \(\w+\) = (.*)$"));
    let found = SETTING.captures(line.trim_end())?;
    let value = if found[1].starts_with("nodelist.") {
        safe_name(&found[2])
    } else {
        found[2].to_owned()
    };
    Some((found[1].to_owned(), value))
}

/// Parses a line of `ip neigh`: an address, and the hardware address that the host sends to.
pub fn parse_neighbour_line(line: &str) -> Option<(String, String)> {
    static NEIGHBOUR: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"^([0-9a-f.:]+) (?:dev \S+ )?lladdr ([0-9a-f:]{17}) "));
    let found = NEIGHBOUR.captures(line)?;
    Some((found[1].to_owned(), found[2].to_owned()))
}

/// Parses a line of `ip link`: a hardware address of the host.
pub fn hardware_address(line: &str) -> Option<String> {
    let (_, rest) = line.trim_start().split_once("link/ether ")?;
    rest.split_whitespace().next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_is_read_from_corosync_and_proxmox() {
        let mut quorum = Quorum::default();
        for line in [
            "Date:             Sun Dec 20 08:06:31 2026",
            "Node ID:          0x00000001",
            "Quorate:          No",
            "Expected votes:   3",
            "Total votes:      1",
            "Quorum:           2 Activity blocked",
            "Flags:            Qdevice ",
            "    Nodeid      Votes    Qdevice Name",
            "0x00000001          1    A,V,NMW 192.168.1.1 (local)",
            "0x0000000a          1         NR pve-b",
            "         0          0            Qdevice (votes 1)",
        ] {
            quorum.read(line);
        }
        assert_eq!((quorum.node, quorum.quorate), (Some(1), false));
        assert_eq!((quorum.expected, quorum.total, quorum.needed), (3, 1, 2));
        assert_eq!(quorum.device, Some((0, 1)));
        assert_eq!(quorum.members[&1], "192.168.1.1");
        assert!(quorum.has("Qdevice"));
    }

    #[test]
    fn links_are_read_from_both_formats() {
        let mut links = Links::default();
        for line in [
            "Local node ID 1, transport knet",
            "LINK ID 1 udp",
            "\taddr\t= 192.168.57.2",
            "\t\tnodeid:          1:\tlocalhost",
            "\t\tnodeid:          3:\tdisconnected",
            "\t\tnodeid  2:\tlink enabled:1\tlink connected:1",
            "nodeid: 3 reachable",
            "   LINK: 0 udp (192.168.56.2->192.168.56.4) enabled connected mtu: 1397",
        ] {
            links.read(line);
        }
        let works: Vec<_> = links.works.into_iter().collect();
        assert_eq!(works, [((2, 1), true), ((3, 0), true), ((3, 1), false)]);
        assert_eq!(links.addresses["192.168.56.4"], 3);
    }

    #[test]
    fn resources_are_read_from_both_tools() {
        let mut resources = Resources::default();
        for line in [
            "  * Current DC: n3 (version 2.1.5) - partition WITHOUT quorum",
            "  * Online: [ n3 ]",
            "  * Node n1: UNCLEAN (offline)",
            "  * shop-db\t(ocf:pacemaker:Dummy):\t Started n3",
        ] {
            resources.read(line);
        }
        assert_eq!(resources.quorate, Some(false));
        assert!(resources.online.contains("n3") && resources.offline.contains("n1"));
        assert!(resources.runs["shop-db"].contains("n3"));
    }
}

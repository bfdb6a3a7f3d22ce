//! A [`Case`] is everything that is known about one cluster: its hosts with their logs, its
//! configuration, and its last outage.
//!
//! This module determines the outage, that is, which nodes were separated from the others and when.
//! The rules in `ringwright-explain` take a case as their input.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use ringwright_conf::lint::ClusterConfigs;
use ringwright_conf::{Config, Node, Transport};

use super::event::LogEvent;
use super::host::{self, HostEvidence};
use super::input::{Content, Entry, Input, Place};
use super::known::KnownMessage;
use super::losses::current_losses;
pub use super::losses::{Loss, losses};
use super::names::drop_shared;
use super::notes::{Note, Notes};
use super::time::Moment;
use super::tools::{Quorum, Resources};
use super::untrusted::safe_name;

/// The maximum time in seconds between two nodes' log messages about the same event. Each node
/// notices the event independently.
pub const TOGETHER: f64 = 15.0;

/// Tells a dead process from an unreachable host by how early knet reported the link as down. A
/// running host refuses packets for a dead process at once, so the link goes down at least this
/// fraction of the logged token silence before the token warning.
const REFUSED: f64 = 0.75;
/// For an unreachable host, the corresponding fraction is at most this value. Packets to the host
/// vanish, which knet only notices after a timeout.
const DROPPED: f64 = 0.67;

/// A ring of all nodes that lasts for this many seconds separates two outages.
const WHOLE_MIN: f64 = 5.0;

/// A loss of nodes: one side of the cluster was separated from the other.
#[derive(Clone, Debug)]
pub struct Outage {
    /// The ids of the nodes on the smaller side.
    pub outside: BTreeSet<u32>,
    /// When the loss was logged; `None` if only a tool shows it, or the log has no times.
    pub at: Option<Moment>,
    /// The log message or tool output that shows the loss.
    pub place: Place,
    /// True if the lost nodes sent leave messages, as they do when they are stopped properly.
    pub orderly: bool,
    /// True if the files don't show whether the lost nodes sent leave messages.
    pub is_unclear: bool,
    /// True if both sides have the same size, so that the fault may just as well be on the other
    /// side.
    pub is_mutual: bool,
    /// The nodes that were already missing before this loss, according to a log.
    pub absent: BTreeSet<u32>,
}

/// All evidence about one cluster. The rules of `ringwright-explain` read it.
#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent facts about the evidence"
)]
pub struct Case {
    /// The paths of all input files, indexed by [`Place::file`].
    paths: Vec<PathBuf>,
    /// The files named cib.xml, with their paths.
    cibs: Rc<[(PathBuf, String)]>,
    /// The notable log lines that aren't events of the ring, such as those of the kernel.
    pub notes: Notes,
    /// The hosts for which there is a log or a tool's output.
    pub hosts: Vec<HostEvidence>,
    /// True if `ringwright collect` has gathered the evidence.
    pub is_collected: bool,
    /// The nodes that `ringwright collect` hasn't reached, each with the message of `ssh`.
    pub unreached: BTreeMap<String, (String, Place)>,
    /// The name of each node, by id.
    names: BTreeMap<u32, String>,
    /// The node id for each IP address.
    addresses: BTreeMap<String, u32>,
    /// True if the lines of a log were truncated to a fixed width.
    pub is_truncated: bool,
    /// True if a corosync.conf sets `two_node`.
    pub has_two_node: bool,
    /// True if a corosync.conf, or the output of `corosync-cmapctl`, configures a quorum device.
    pub has_device: bool,
    /// The largest number of links per node in the corosync.conf files. It is 0 without a nodelist,
    /// which was usual before corosync 3, and `None` without files.
    links: Option<usize>,
    /// The corosync.conf files.
    pub files: Vec<Config>,
    /// The ids of all nodes that a nodelist, a log or a tool mentions.
    pub nodes: BTreeSet<u32>,
    /// The last loss of nodes, if the evidence shows any.
    pub outage: Option<Outage>,
}

impl Case {
    /// Combines the parsed logs and tool outputs with the cluster's corosync.conf files.
    pub fn new(mut input: Input, cluster: &ClusterConfigs) -> Self {
        drop_shared(&mut input);
        let configs: Vec<_> = cluster
            .files()
            .iter()
            .map(|it| with_safe_names(it.config.clone()))
            .collect();
        let (mut names, mut addresses) = names(&input, &configs);
        let mut hosts = host::hosts(&mut input, &names);
        assign_files(&mut hosts, cluster);
        for host in &hosts {
            names.extend(host.id.zip(host.name.clone()));
            let own = host.log.iter().filter_map(|entry| match &entry.event {
                LogEvent::OwnAddress { address, .. } => Some(address.clone()),
                _ => None,
            });
            addresses.extend(
                host.id
                    .into_iter()
                    .flat_map(|id| own.clone().map(move |address| (address, id))),
            );
        }
        let files = cluster.files().iter();
        let links = |node: &Node| node.ring_addrs.len().max(1);
        let has_device = |host: &HostEvidence| host.settings.contains_key("quorum.device.model");
        let options = files.clone().map(|file| file.config.quorum_options());
        let mut case = Self {
            files: configs,
            links: files
                .map(|file| file.config.nodes.iter().map(links).max().unwrap_or(0))
                .max(),
            has_device: hosts.iter().any(has_device)
                || options.clone().any(|options| options.device.is_some()),
            is_truncated: input.cut.is_some(),
            has_two_node: options.clone().any(|options| options.two_node != 0),
            is_collected: !input.collected.is_empty(),
            unreached: input.unreached,
            paths: input.files,
            cibs: input.cibs.into(),
            notes: input.notes,
            nodes: BTreeSet::new(),
            hosts,
            names,
            addresses,
            outage: None,
        };
        case.derive_nodes_and_outage();
        case
    }

    /// Returns the same case with only these hosts and notes.
    pub(super) fn restricted_to(&self, hosts: Vec<HostEvidence>, notes: Notes) -> Self {
        let mut case = Self {
            paths: self.paths.clone(),
            cibs: self.cibs.clone(),
            unreached: self.unreached.clone(),
            notes,
            hosts,
            names: self.names.clone(),
            addresses: self.addresses.clone(),
            files: self.files.clone(),
            nodes: BTreeSet::new(),
            outage: None,
            ..*self
        };
        case.derive_nodes_and_outage();
        case
    }

    /// Derives the set of nodes and the last outage from the hosts. Logs are preferred to tool
    /// outputs.
    fn derive_nodes_and_outage(&mut self) {
        self.nodes = self
            .names
            .keys()
            .copied()
            .chain(self.mentioned_nodes())
            .collect();
        for id in &self.nodes {
            if let Some(address) = generated_from(*id).filter(|_| !self.names.contains_key(id)) {
                self.names.insert(*id, address.to_string());
                self.addresses.insert(address.to_string(), *id);
            }
        }
        self.outage = self.in_logs().or_else(|| self.in_tools());
    }

    /// Returns true if more than one node is known, and their views can be compared: each has the
    /// output of tools, or each has a log with times that begins before its first problem.
    pub fn covers_all_nodes(&self) -> bool {
        let has_whole_log = |host: &HostEvidence| {
            let mut before = host.log.iter().take_while(|it| !it.event.is_trouble());
            before.any(|it| {
                it.at.is_some() && matches!(it.event, LogEvent::Starts | LogEvent::Members(_))
            })
        };
        let are_comparable = self.is_collected
            || self.hosts.iter().all(|it| it.log.is_empty())
            || self.hosts.iter().all(has_whole_log);
        self.hosts.len() >= self.nodes.len().max(2) && are_comparable
    }

    /// Returns the host's own corosync.conf, if it is among the files.
    pub fn config_of(&self, host: &HostEvidence) -> Option<&Config> {
        self.files.get(host.config?)
    }

    /// Returns the last status of the resources from each host. The sides without quorum, which
    /// stop everything, come last.
    pub fn statuses(&self) -> Vec<&(Place, Resources)> {
        let mut all: Vec<_> = self
            .hosts
            .iter()
            .filter_map(|host| host.resources.last())
            .collect();
        // Beside Pacemaker, `ringwright status` lists no resources.
        all.sort_by_key(|(_, status)| (status.defers_to_pacemaker, status.quorate == Some(false)));
        all
    }

    /// Returns the CIB that is in the same directory as a status.
    pub fn cib_beside(&self, status: Place) -> Option<&str> {
        let found = self
            .cibs
            .iter()
            .find(|(path, _)| path.parent() == self.paths[status.file].parent());
        found.map(|(_, text)| text.as_str())
    }

    /// Returns the nodes whose names are words of a text.
    pub fn nodes_named_in(&self, text: &str) -> BTreeSet<u32> {
        let words = format!(" {text} ")
            .replace(". ", " ")
            .replace([',', ';'], " ")
            .replace(": ", " ");
        self.nodes
            .iter()
            .copied()
            .filter(|it| words.contains(&format!(" {} ", self.name(*it))))
            .collect()
    }

    /// Returns true if a file gives nodes several links.
    pub fn has_links(&self) -> bool {
        self.links > Some(1)
    }

    /// Returns true if a log, a tool or a file shows that the nodes use knet.
    pub fn uses_knet(&self) -> bool {
        let is_knet = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::Link { .. } | LogEvent::NoLinks(_) | LogEvent::LongPacketsLost(_)
            )
        };
        let shows = |host: &HostEvidence| {
            host.has_event(is_knet) || host.links.iter().any(|(_, links)| links.is_knet)
        };
        let has_knet = |file: &Config| file.totem.transport == Transport::Knet;
        self.hosts.iter().any(shows) || self.files.iter().any(has_knet)
    }

    /// Returns true if there are files, and none has a nodelist.
    pub fn lacks_nodelist(&self) -> bool {
        self.links == Some(0)
    }

    /// Returns the ids of all nodes that any log or tool output mentions.
    fn mentioned_nodes(&self) -> BTreeSet<u32> {
        let mut named: BTreeSet<u32> = self
            .hosts
            .iter()
            .flat_map(HostEvidence::mentioned_nodes)
            .collect();
        let links = self.hosts.iter().flat_map(|host| &host.links);
        named.extend(links.flat_map(|(_, links)| links.works.keys().map(|(node, _)| *node)));
        named.extend(self.hosts.iter().filter_map(|host| host.id));
        named
    }

    // ---
    // names -------------------------------------------------------------------------------------------------------------

    /// Returns a node's name, or `node 3` if the name is unknown.
    pub fn name(&self, id: u32) -> String {
        self.names
            .get(&id)
            .cloned()
            .unwrap_or_else(|| format!("node {id}"))
    }

    /// Formats nodes as `n1, n2 and n3`.
    pub fn list(&self, ids: impl IntoIterator<Item = u32>) -> String {
        let mut names: Vec<String> = ids.into_iter().map(|id| self.name(id)).collect();
        match names.pop() {
            Some(last) if !names.is_empty() => format!("{} and {last}", names.join(", ")),
            last => last.unwrap_or_default(),
        }
    }

    /// Returns the first host whose log has an error or a message with these words, and the last
    /// such entry.
    pub fn last_with<'a>(&'a self, words: &'a str) -> Option<(&'a HostEvidence, &'a Entry)> {
        self.hosts.iter().find_map(|host| {
            let is_it = move |event: &LogEvent| matches!(event, LogEvent::Error(text) | LogEvent::Message(text) if text.contains(words));
            Some((host, host.entries(is_it).next_back()?))
        })
    }

    /// Returns a name for a host in messages: its own name, its node's name, or else a description
    /// by its file.
    pub fn host_name(&self, host: &HostEvidence) -> String {
        let is_other = |other: &&HostEvidence| host.id.is_some() && other.id == host.id;
        let id = host
            .id
            .filter(|_| self.hosts.iter().filter(is_other).count() == 1);
        let name = host.name.clone().or_else(|| id.map(|id| self.name(id)));
        name.unwrap_or_else(|| match host.log.first() {
            // A tool's output and a log in one file are probably from one host, even if nothing
            // connects them.
            Some(entry) if self.hosts.len() > 1 && self.paths.len() > 1 => {
                format!("the host of {}", safe_name(&self.file(entry.place)))
            }
            _ => "this node".to_owned(),
        })
    }

    /// Returns the host that logged a note, if that host also has events of the ring.
    pub fn host_that_logged(&self, note: &Note) -> Option<&HostEvidence> {
        let is_named = |host: &&HostEvidence| host.name.is_some() && host.name == note.host;
        let is_in_file = |host: &&HostEvidence| {
            (host.name.is_none() || note.host.is_none())
                && host
                    .log
                    .first()
                    .is_some_and(|it| it.place.file == note.place.file)
        };
        self.hosts
            .iter()
            .find(is_named)
            .or_else(|| self.hosts.iter().find(is_in_file))
    }

    /// Replaces the placeholders in `text` by the host, the program and the subjects of a note.
    pub fn fill_placeholders(&self, note: &Note, text: &str) -> String {
        let host = note
            .host
            .clone()
            .or_else(|| Some(self.host_name(self.host_that_logged(note)?)));
        let program = Some(note.program.as_str())
            .filter(|it| !it.is_empty())
            .unwrap_or("a daemon");
        let text = KnownMessage::fill(
            &text.replace("PROGRAM", program),
            host.as_deref().unwrap_or("this node"),
            &note.subjects,
        );
        // These two replacements may begin a sentence, whereas names keep their case.
        match text.split_once(' ') {
            Some(("this", rest)) => format!("This {rest}"),
            Some(("a", rest)) => format!("A {rest}"),
            _ => text,
        }
    }

    pub fn node_of(&self, address: &str) -> Option<u32> {
        self.addresses.get(address).copied()
    }

    pub fn address_of(&self, node: u32) -> Option<&str> {
        let mut all = self.addresses.iter().filter(|(_, id)| **id == node);
        all.next().map(|(address, _)| address.as_str())
    }

    pub fn host(&self, node: u32) -> Option<&HostEvidence> {
        self.hosts.iter().find(|host| host.id == Some(node))
    }

    /// Formats a place as `n1.log:12`.
    pub fn cite(&self, place: Place) -> String {
        format!("{}:{}", self.file(place), place.line)
    }

    /// Returns the file of a place: its name, with its directory if other files have that name, or
    /// else its whole path.
    fn file(&self, place: Place) -> String {
        let path = &self.paths[place.file];
        let parts: Vec<_> = path.iter().collect();
        let mut ends = (1..=2).map(|count| {
            parts[parts.len().saturating_sub(count)..]
                .iter()
                .collect::<PathBuf>()
        });
        // `ringwright collect` gives the files of all nodes the same names, so they always need
        // their directory.
        let is_unique = |end: &PathBuf| {
            self.paths
                .iter()
                .filter(|other| other.ends_with(end))
                .count()
                == 1
                && (!self.is_collected || end.iter().count() > 1)
        };
        ends.find(is_unique)
            .as_ref()
            .unwrap_or(path)
            .display()
            .to_string()
    }

    /// Returns all nodes except these.
    pub fn others(&self, nodes: &BTreeSet<u32>) -> Vec<u32> {
        self.nodes.difference(nodes).copied().collect()
    }

    // --- the last
    // outage -----------------------------------------------------------------------------------------------------

    /// Finds the last ring that lost members, as the larger side logged it.
    fn in_logs(&self) -> Option<Outage> {
        let losses = self.hosts.iter().flat_map(current_losses);
        let losses: Vec<_> = losses
            .filter(|loss| !loss.members.is_empty() || loss.left.len() == 1)
            .collect();
        let at = |loss: &Loss<'_>| loss.entry.at.unwrap_or_default().0;
        let last = losses.iter().map(at).max_by(f64::total_cmp)?;
        let recent = losses.iter().filter(|loss| last - at(loss) <= TOGETHER);
        // If two sides are equally large, a failure matters more than a proper stop shortly before
        // it.
        let loss = recent.max_by_key(|loss| (loss.members.len(), !loss.orderly))?;
        let (inside, outside) = (loss.members.len(), loss.left.len());
        Some(Outage {
            outside: if (1..outside).contains(&inside) {
                loss.members.clone()
            } else {
                loss.left.clone()
            },
            at: loss.entry.at,
            place: loss.entry.place,
            orderly: loss.orderly,
            is_unclear: loss.is_unclear,
            is_mutual: inside == outside && !loss.orderly,
            absent: self
                .nodes
                .iter()
                .filter(|node| !loss.members.is_empty() && !loss.members.contains(node))
                .filter(|node| !loss.left.contains(node))
                .copied()
                .collect(),
        })
    }

    /// Finds the nodes outside the largest group that the outputs of tools show.
    fn in_tools(&self) -> Option<Outage> {
        let views = self.hosts.iter().filter_map(HostEvidence::last_quorum);
        let views = views.filter(|(_, quorum)| self.newer_ring_without(quorum).is_none());
        // A lost node stays in the ring until the token times out, and longer if only long packets
        // get lost. knet's links show the loss earlier, so a complete ring doesn't count if their
        // state is known.
        let has_links =
            |host: &HostEvidence| host.links.last().is_some_and(|(_, links)| links.is_knet);
        let is_measured = self.hosts.iter().any(has_links);
        let quorum = views.filter_map(|(place, quorum)| {
            let members: BTreeSet<u32> = quorum.complete_members()?.keys().copied().collect();
            let is_old = is_measured && members == self.nodes;
            (!is_old).then_some((*place, members, quorum.quorate))
        });
        let has_quorum = self.hosts.iter().any(|host| host.last_quorum().is_some());
        let links = self.hosts.iter().filter_map(|host| {
            // `cfgtool -n` omits unreachable nodes, so its output doesn't replace an earlier one of
            // `cfgtool -s`.
            let mut outputs = host.links.iter().rev();
            let (place, links) = outputs.find(|(_, links)| links.is_whole(&self.nodes))?;
            // With udp and udpu, the tool shows the members of a ring, perhaps of an old one.
            if has_quorum && !links.is_knet {
                return None;
            }
            let down = links.unreachable_nodes();
            Some((
                *place,
                self.nodes.difference(&down).copied().collect(),
                false,
            ))
        });
        // `max_by_key` takes the last of equal groups. quorumtool's outputs come last, because they
        // list the real members.
        let all = links.chain(quorum);
        let size =
            |(_, members, is_quorate): &(Place, BTreeSet<u32>, bool)| (members.len(), *is_quorate);
        let (place, members, is_quorate) = all.max_by_key(size)?;
        let mut outside: BTreeSet<u32> = self.nodes.difference(&members).copied().collect();
        let mut is_larger = false;
        // A host whose list of members was truncated may be in a larger group.
        let is_hidden = |host: &&HostEvidence| {
            host.last_quorum()
                .is_some_and(|(_, quorum)| quorum.complete_members().is_none())
        };
        let mut hidden = self.hosts.iter().filter(is_hidden);
        if let Some(host) =
            hidden.find(|host| host.id.is_none_or(|id| !members.contains(&id)) && !is_quorate)
        {
            let (_, quorum) = host.last_quorum()?;
            if quorum.count? > members.len() {
                outside.clone_from(&members);
                is_larger = true;
            }
        }
        if outside.len() > members.len() {
            outside = members;
        }
        let is_mutual = outside.len() * 2 == self.nodes.len() && !is_larger;
        let outage = Outage {
            outside,
            at: None,
            place,
            orderly: false,
            is_unclear: true,
            is_mutual,
            absent: BTreeSet::new(),
        };
        (!outage.outside.is_empty()).then_some(outage)
    }

    /// Returns the quorumtool output of another member that shows a newer ring without this
    /// output's node. If there is one, this output is outdated, or its node has stopped receiving.
    pub fn newer_ring_without(&self, quorum: &Quorum) -> Option<&Quorum> {
        let others = self.hosts.iter().filter_map(HostEvidence::last_quorum);
        let mut newer = others
            .map(|(_, other)| other)
            .filter(|other| other.ring > quorum.ring && quorum.ring.is_some());
        newer.find(|other| {
            let is_member = other
                .node
                .is_some_and(|node| quorum.members.contains_key(&node));
            let node = quorum.node.filter(|_| is_member);
            node.zip(other.complete_members())
                .is_some_and(|(node, members)| !members.contains_key(&node))
        })
    }

    /// Returns true if all nodes are in one ring again, according to the latest output.
    pub fn is_healed(&self) -> bool {
        let mut shown = self
            .hosts
            .iter()
            .filter_map(HostEvidence::members)
            .peekable();
        shown.peek().is_some() && shown.all(|members: BTreeSet<u32>| members == self.nodes)
    }

    /// Returns true if `at` is at most `seconds` before the outage, or just after it. Also true if
    /// either time is unknown.
    pub fn is_recent(&self, at: Option<Moment>, seconds: f64) -> bool {
        let outage = self.outage.as_ref().and_then(|outage| outage.at);
        match (at, outage) {
            (Some(at), Some(outage)) => (-TOGETHER..=seconds).contains(&outage.since(at)),
            _ => true,
        }
    }

    /// Returns true if all nodes were in one ring again between `at` and the outage. What happened
    /// at `at` then isn't the outage's cause.
    pub fn is_over(&self, at: Option<Moment>) -> bool {
        let Some((at, lost)) = at.zip(self.outage.as_ref().and_then(|outage| outage.at)) else {
            return false;
        };
        let is_whole =
            |event: &LogEvent| matches!(event, LogEvent::Members(all) if *all == self.nodes);
        let rings = self.hosts.iter().flat_map(|host| host.entries(is_whole));
        rings
            .filter_map(|ring| ring.at)
            .any(|ring| ring >= at && lost.since(ring) >= WHOLE_MIN)
    }

    /// Returns whether the host of a lost node refused packets, as a running host does when its
    /// daemon is gone, and the line that shows it. Returns `None` if no log shows when the links to
    /// that node went down.
    pub fn host_refused_packets(&self, node: u32) -> Option<(bool, Place)> {
        let others = self.hosts.iter().filter(|host| host.id != Some(node));
        let mut found: Option<(bool, Place)> = None;
        for host in others {
            let mut down = None;
            for entry in &host.log {
                match &entry.event {
                    LogEvent::Link {
                        node: peer,
                        up: false,
                        ..
                    } if *peer == node => down = Some(entry),
                    LogEvent::Link {
                        node: peer,
                        up: true,
                        ..
                    } if *peer == node => down = None,
                    LogEvent::Refuses(peer) if *peer == node && self.is_recent(entry.at, 30.0) => {
                        return Some((true, entry.place));
                    }
                    LogEvent::NoToken(silence) if self.is_recent(entry.at, 20.0) => {
                        let Some((entry, from, to)) =
                            down.and_then(|down| Some((down, down.at?, entry.at?)))
                        else {
                            continue;
                        };
                        let is_refused = is_refused(from, to, *silence);
                        if found.is_none_or(|(known, _)| is_refused && !known) {
                            found = Some((is_refused, entry.place));
                        }
                    }
                    _ => {}
                }
            }
        }
        found
    }
}

fn with_safe_names(mut config: Config) -> Config {
    for node in &mut config.nodes {
        for name in node.ring_addrs.values_mut().chain(&mut node.name) {
            *name = safe_name(name);
        }
    }
    config
}

/// Gives each host the corosync.conf whose path names it, as `n1.conf` and `n1/corosync.conf` do.
fn assign_files(hosts: &mut [HostEvidence], cluster: &ClusterConfigs) {
    let names: BTreeSet<String> = hosts.iter().filter_map(|host| host.name.clone()).collect();
    for (index, file) in cluster.files().iter().enumerate() {
        let name = host::of_path(Path::new(file.document.name()), &names, false);
        if let Some(host) = hosts
            .iter_mut()
            .find(|host| name.is_some() && host.name == name)
        {
            host.config = Some(index);
        }
    }
}

/// Returns true if a link went down so long before the token warning that its packets must have
/// been refused. `silence` is the time without a token that the warning reports, in milliseconds.
fn is_refused(down: Moment, warned: Moment, silence: f64) -> bool {
    let gap = warned.since(down) * 1000.0;
    // Times without fractions may be almost a second closer than they look.
    if down.0.fract() == 0.0 && warned.0.fract() == 0.0 {
        gap - 1000.0 >= silence * DROPPED
    } else {
        gap >= silence * REFUSED
    }
}

/// Returns the private IPv4 address from which corosync derived this node id, as it does without a
/// nodelist.
fn generated_from(id: u32) -> Option<Ipv4Addr> {
    // corosync may have cleared the highest bit, and version 1.x on x86 takes the bytes in the
    // other order.
    let addresses =
        [id, id | 1 << 31, id.swap_bytes(), id.swap_bytes() | 1 << 31].map(Ipv4Addr::from);
    addresses
        .into_iter()
        .find(Ipv4Addr::is_private)
        .filter(|_| id > 0xff_ffff)
}

/// Returns the names of nodes, and the node of each address, from files and tools.
fn names(input: &Input, configs: &[Config]) -> (BTreeMap<u32, String>, BTreeMap<String, u32>) {
    let (mut names, mut addresses) = (BTreeMap::new(), BTreeMap::new());
    for node in configs.iter().flat_map(|file| &file.nodes) {
        let Some(id) = node.id.map(|id| id.0) else {
            continue;
        };
        names.extend(node.name.clone().map(|name| (id, name)));
        let own = node.ring_addrs.values();
        addresses.extend(own.map(|address| (address.clone(), id)));
    }
    for section in &input.sections {
        match &section.content {
            Content::Quorum(quorum) => {
                for (id, name) in quorum.complete_members().into_iter().flatten() {
                    names.entry(*id).or_insert_with(|| name.clone());
                }
                // A prompt has the host's own name; the tool may show an address.
                let own = quorum.node.zip(section.host.clone());
                names.extend(own);
            }
            Content::Links(links) => {
                names.extend(links.node.zip(section.host.clone()));
                addresses.extend(links.addresses.clone());
            }
            Content::Settings(settings) => learn_nodelist(settings, &mut names, &mut addresses),
            _ => {}
        }
    }
    (names, addresses)
}

/// Takes names and addresses from the nodelist that `corosync-cmapctl` prints.
fn learn_nodelist(
    settings: &BTreeMap<String, String>,
    names: &mut BTreeMap<u32, String>,
    addresses: &mut BTreeMap<String, u32>,
) {
    for (key, id) in settings {
        let Some(entry) = key
            .strip_prefix("nodelist.node.")
            .and_then(|rest| rest.strip_suffix(".nodeid"))
        else {
            continue;
        };
        let Ok(id) = id.parse() else { continue };
        let value = |name: &str| settings.get(&format!("nodelist.node.{entry}.{name}"));
        names.extend(value("name").map(|name| (id, name.clone())));
        addresses.extend(value("ring0_addr").map(|address| (address.clone(), id)));
    }
}

//! Groups the parsed logs and tool outputs by the host that they came from.
//!
//! Users' files rarely say that clearly, so [`hosts`] infers it from syslog prefixes, shell
//! prompts, file names and node ids. It also corrects clocks that differ between the hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::event::LogEvent;
use super::input::{Content, Entry, Input, Place, Section};
use super::merge;
use super::names::drop_shared;
use super::signs::{id_in_log, own_id, own_part};
use super::state::HostState;
use super::time::Moment;
use super::tools::{Daemon, Links, Quorum, Resources};
use super::untrusted::safe_name;

/// Everything that is known about one host: its log, and the outputs of tools that ran on it.
#[derive(Debug, Default)]
pub struct HostEvidence {
    /// The host's name, if any file shows it.
    pub name: Option<String>,
    /// The node's id, if the output or the log shows it.
    pub id: Option<u32>,
    /// The events in all of the host's logs, in chronological order.
    pub log: Vec<Entry>,
    /// The outputs of `corosync-quorumtool`, oldest first.
    pub quorum: Vec<(Place, Quorum)>,
    /// The outputs of `corosync-cfgtool`, in the order in which they were read.
    pub links: Vec<(Place, Links)>,
    /// The outputs of `crm_mon` or `pcs status`, in the order in which they were read.
    pub resources: Vec<(Place, Resources)>,
    /// The keys and values that `corosync-cmapctl` has printed.
    pub settings: BTreeMap<String, String>,
    /// The hardware (MAC) addresses of the host's own interfaces.
    pub hardware: BTreeSet<String>,
    /// The host's neighbour table: hardware addresses by IP address.
    pub neighbours: BTreeMap<String, (String, Place)>,
    /// The output of a tool that found no running corosync.
    pub no_daemon: Option<Place>,
    /// The output of a tool that found no running Pacemaker.
    pub no_pacemaker: Option<Place>,
    /// The state of the machine and its network.
    pub state: HostState,
    /// The host's own corosync.conf, as an index into
    /// [`Case::files`](crate::logs::case::Case::files).
    pub config: Option<usize>,
}

impl HostEvidence {
    /// Adds a log or a tool's output to this host.
    fn take(&mut self, section: Section) {
        let place = section.place;
        match section.content {
            Content::Log(entries) => self.log.extend(entries),
            Content::Quorum(quorum) => {
                self.id = self.id.or(quorum.node);
                self.quorum.push((place, quorum));
            }
            Content::Links(links) => {
                self.id = self.id.or(links.node);
                // An empty output of `cfgtool -n` must not hide an earlier one of `cfgtool -s`,
                // which says more.
                if !links.is_empty() || self.links.is_empty() {
                    self.links.push((place, links));
                }
            }
            Content::Resources(resources) => self.resources.push((place, resources)),
            Content::Settings(settings) => self.settings.extend(settings),
            Content::Hardware { own, others } => {
                self.hardware.extend(own);
                self.neighbours
                    .extend(others.into_iter().map(|(ip, mac)| (ip, (mac, place))));
            }
            Content::Missing(Daemon::Corosync) => self.no_daemon = Some(place),
            Content::Missing(Daemon::Pacemaker) => self.no_pacemaker = Some(place),
        }
    }

    /// Merges the data of the same host under another name.
    fn merge(&mut self, mut other: Self) {
        self.name = self.name.take().or(other.name);
        self.id = self.id.or(other.id);
        self.log.append(&mut other.log);
        self.quorum.append(&mut other.quorum);
        self.links.append(&mut other.links);
        self.resources.append(&mut other.resources);
        self.settings.append(&mut other.settings);
        self.hardware.append(&mut other.hardware);
        self.neighbours.append(&mut other.neighbours);
        self.no_daemon = self.no_daemon.or(other.no_daemon);
        self.no_pacemaker = self.no_pacemaker.or(other.no_pacemaker);
    }

    /// Sorts everything by time, because a log may be split into several files, and outputs may be
    /// from before and after a fault.
    fn sort(&mut self) {
        let at = |at: Option<Moment>| at.unwrap_or_default().0;
        if self.log.iter().all(|entry| entry.at.is_some()) {
            self.log = merge::sorted_without_duplicates(std::mem::take(&mut self.log));
            // The journal may hold each message twice, so immediate repetitions are dropped. Only
            // retransmission requests really repeat that fast.
            self.log.dedup_by(|one, other| {
                let is_request = matches!(one.event, LogEvent::Retransmits(_));
                !is_request && one.event == other.event && at(one.at) - at(other.at) < 0.001
            });
        }
        self.quorum
            .sort_by(|(_, one), (_, other)| at(one.at).total_cmp(&at(other.at)));
    }

    /// Returns a copy with the outputs of tools, but with an empty log.
    pub(crate) fn without_log(&self) -> Self {
        Self {
            name: self.name.clone(),
            log: Vec::new(),
            quorum: self.quorum.clone(),
            links: self.links.clone(),
            resources: self.resources.clone(),
            settings: self.settings.clone(),
            hardware: self.hardware.clone(),
            neighbours: self.neighbours.clone(),
            state: self.state.clone(),
            ..*self
        }
    }

    /// Sets the host's clock forward by some seconds.
    fn shift_clock(&mut self, seconds: f64) {
        merge::shift(&mut self.log, seconds);
        for at in self
            .quorum
            .iter_mut()
            .filter_map(|(_, quorum)| quorum.at.as_mut())
        {
            at.0 += seconds;
        }
    }

    /// Returns true if the two logs give different own addresses. They are then two machines, even
    /// if they are misconfigured with the same node id.
    fn is_elsewhere(&self, other: &Self) -> bool {
        let address = |host: &Self| {
            host.log.iter().rev().find_map(|entry| match &entry.event {
                LogEvent::OwnAddress {
                    link: 0, address, ..
                } => Some(address.clone()),
                _ => None,
            })
        };
        address(self)
            .zip(address(other))
            .is_some_and(|(one, two)| one != two)
    }

    /// Returns the nodes that the log names.
    pub fn mentioned_nodes(&self) -> BTreeSet<u32> {
        let mut named = BTreeSet::new();
        for entry in &self.log {
            named.extend(entry.event.representative());
            match &entry.event {
                LogEvent::Members(nodes) => named.extend(nodes),
                LogEvent::Ring { joined, left, .. } => named.extend(joined.iter().chain(left)),
                LogEvent::NoLinks(node) => {
                    named.insert(*node);
                }
                _ => {}
            }
        }
        named
    }

    /// Returns the last output of quorumtool, unless corosync has ended since.
    pub fn last_quorum(&self) -> Option<&(Place, Quorum)> {
        self.quorum.last().filter(|_| self.no_daemon.is_none())
    }

    /// Returns the members of the last ring, according to quorumtool or else the log.
    pub fn members(&self) -> Option<BTreeSet<u32>> {
        match self.last_quorum() {
            Some((_, quorum)) => Some(quorum.complete_members()?.keys().copied().collect()),
            None => self.log.iter().rev().find_map(|entry| match &entry.event {
                LogEvent::Members(members) => Some(members.clone()),
                _ => None,
            }),
        }
    }

    /// Returns the entries of the log that `is` accepts.
    pub fn entries<'a>(
        &'a self,
        is: impl Fn(&LogEvent) -> bool + 'a,
    ) -> impl DoubleEndedIterator<Item = &'a Entry> {
        self.log.iter().filter(move |entry| is(&entry.event))
    }

    /// Returns true if the log has an entry that `is` accepts.
    pub fn has_event(&self, is: impl Fn(&LogEvent) -> bool) -> bool {
        self.log.iter().any(|entry| is(&entry.event))
    }
}

/// Takes all sections out of `input`, and groups them by host. `names` has the known names of
/// nodes, by id.
pub fn hosts(input: &mut Input, names: &BTreeMap<u32, String>) -> Vec<HostEvidence> {
    let mut known: BTreeSet<String> = names.values().cloned().collect();
    known.extend(
        input
            .sections
            .iter()
            .filter_map(|section| section.host.clone()),
    );
    let unnamed = input
        .sections
        .iter()
        .filter(|section| host_name(section, names).is_none());
    let unnamed: BTreeSet<usize> = unnamed.map(|section| section.place.file).collect();
    for section in &mut input.sections {
        if host_name(section, names).is_none() {
            section.host = of_path(&input.files[section.place.file], &known, unnamed.len() > 1);
        }
    }
    // A directory may hold the files of several hosts.
    drop_shared(input);
    let mut hosts: BTreeMap<String, HostEvidence> = BTreeMap::new();
    for section in std::mem::take(&mut input.sections) {
        let name = host_name(&section, names);
        let key = match (&name, own_id(&section)) {
            (Some(name), _) => name.clone(),
            (None, Some(id)) => format!("/node {id}"),
            (None, None) => format!("/{}", section.place.file),
        };
        let host = hosts.entry(key).or_default();
        host.name = host.name.take().or(name);
        host.take(section);
    }
    let mut merged: Vec<HostEvidence> = Vec::new();
    for mut host in hosts.into_values() {
        host.sort();
        // Pacemaker may be missing because corosync is.
        if host.quorum.is_empty() && host.links.is_empty() {
            host.no_daemon = host.no_daemon.or(host.no_pacemaker);
        }
        add_state(&mut host, input, names);
        host.id = host.id.or_else(|| id_in_log(&host.log));
        let same = merged
            .iter_mut()
            .find(|other| host.id.is_some() && other.id == host.id && !other.is_elsewhere(&host))
            // `ringwright collect` has reached each name on a machine of its own.
            .filter(|_| {
                host.name
                    .as_ref()
                    .is_none_or(|name| !input.collected.contains(name))
            });
        match same {
            Some(other) => {
                other.merge(host);
                other.sort();
            }
            None => merged.push(host),
        }
    }
    // If one host and one node are left over, they belong together.
    let ids: BTreeSet<u32> = merged.iter().filter_map(|host| host.id).collect();
    let mut all: BTreeSet<u32> = names.keys().copied().collect();
    all.extend(merged.iter().flat_map(HostEvidence::mentioned_nodes));
    let mut left = all.iter().filter(|id| !ids.contains(id));
    let mut nameless = merged.iter_mut().filter(|host| host.id.is_none());
    if let (Some(host), None, Some(id), None) =
        (nameless.next(), nameless.next(), left.next(), left.next())
        && !names_as_peer(host, *id)
    {
        host.id = Some(*id);
    }
    find_stopped_pacemakers(&mut merged);
    align_clocks(&mut merged);
    merged
}

/// Marks the hosts on which ringwright's daemon runs without the Pacemaker that the cluster uses.
/// `ringwright collect` doesn't run `crm_mon` there, so only the list of processes shows it.
fn find_stopped_pacemakers(hosts: &mut [HostEvidence]) {
    let mut statuses = hosts.iter().flat_map(|host| &host.resources);
    if statuses.any(|(_, status)| status.defers_to_pacemaker || !status.is_ringwright) {
        for host in hosts {
            if host
                .resources
                .iter()
                .any(|(_, status)| status.is_ringwright)
            {
                host.no_pacemaker = host.no_pacemaker.or(host.state.lacks_pacemaker);
            }
        }
    }
}

/// Gives a host the state that its commands have shown, and the id of its node if
/// `ringwright collect` has named that node.
fn add_state(host: &mut HostEvidence, input: &mut Input, names: &BTreeMap<u32, String>) {
    if let Some(name) = &host.name {
        host.state = input.states.remove(name).unwrap_or_default();
        let listed = names
            .iter()
            .find(|(_, listed)| *listed == name && input.collected.contains(name));
        host.id = host.id.or(listed.map(|(id, _)| *id));
    }
    // The list of processes is better evidence than the tools. They also fail if /dev/shm is full,
    // or for a user without rights.
    if host.state.processes.is_some() {
        host.no_daemon = host
            .no_daemon
            .or(host.state.processes)
            .filter(|_| host.state.daemon.is_none());
    }
}

/// Corrects clocks and time zones that differ between hosts, by comparing the times at which they
/// logged the same rings.
fn align_clocks(hosts: &mut [HostEvidence]) {
    let mut known = merge::RingTimes::default();
    let mut left: Vec<&mut HostEvidence> = hosts.iter_mut().collect();
    while !left.is_empty() {
        let mut hosts = left.iter().enumerate();
        let next = hosts.find_map(|(index, host)| Some((index, known.offset(&host.log)?)));
        let (index, offset) = next.unwrap_or((0, 0.0));
        let host = left.remove(index);
        host.shift_clock(offset);
        known.add(&host.log);
    }
}

/// Returns true if a host's log mentions the node `id` as a peer, which shows that the log isn't
/// that node's own.
fn names_as_peer(host: &HostEvidence, id: u32) -> bool {
    // A daemon that stops lists itself among the nodes that have left.
    let stops = host.has_event(|it| *it == LogEvent::Stopped);
    host.has_event(|event| match event {
        LogEvent::Link { node, .. } | LogEvent::NoLinks(node) => *node == id,
        LogEvent::Vanished(left) | LogEvent::Ring { left, .. } => !stops && left.contains(&id),
        _ => false,
    })
}

/// Returns the host's name according to the section itself: from its prefix or prompt, or from its
/// node id.
fn host_name(section: &Section, names: &BTreeMap<u32, String>) -> Option<String> {
    let of_id = || names.get(&own_id(section)?).cloned();
    section.host.clone().or_else(of_id)
}

/// Returns the host that a path names, as in `n1.log`, `n1-qdevice.log` or
/// `crm_report/n1/corosync.log`. A name that isn't `known` is only guessed if the file is one of
/// several without a host.
pub fn of_path(path: &Path, known: &BTreeSet<String>, is_one_of_several: bool) -> Option<String> {
    let parts: Vec<&str> = path.iter().rev().filter_map(|part| part.to_str()).collect();
    let is_it = |part: &str, name: &str| {
        let words = part.match_indices(name);
        let is_end = |c: Option<char>| c.is_none_or(|c| !c.is_alphanumeric());
        words.into_iter().any(|(from, _)| {
            is_end(part[..from].chars().next_back())
                && is_end(part[from + name.len()..].chars().next())
        })
    };
    for part in &parts {
        let mut such: Vec<&String> = known.iter().filter(|name| is_it(part, name)).collect();
        such.sort_by_key(|name| name.len());
        if let Some(name) = such.pop() {
            return Some(name.clone());
        }
    }
    let own = own_part(path).filter(|_| is_one_of_several);
    own.map(|(_, stem)| safe_name(stem))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_contains_host_name() {
        let known = BTreeSet::from(["n1".to_owned(), "n10".to_owned()]);
        for (path, host) in [
            ("n1.log", Some("n1")),
            ("logs/n10-qdevice.log", Some("n10")),
            ("report.tar.gz/crm_report/n1/corosync.log", Some("n1")),
            ("sosreport-n1-2026/var/log/cluster/corosync.log", Some("n1")),
            ("other.log", None),
        ] {
            assert_eq!(
                of_path(Path::new(path), &known, false).as_deref(),
                host,
                "{path}"
            );
        }
        let several = of_path(Path::new("a/db2/corosync.log"), &BTreeSet::new(), true);
        assert_eq!(several.as_deref(), Some("db2"));
        let tool = of_path(Path::new("outage/db2-cfgtool.txt"), &BTreeSet::new(), true);
        assert_eq!(tool.as_deref(), Some("db2"));
    }

    #[test]
    fn log_reveals_id_of_its_node() {
        let entry = |event| Entry {
            at: None,
            place: Place { file: 0, line: 1 },
            event,
        };
        let of = |events: Vec<LogEvent>| {
            let log: Vec<Entry> = events.into_iter().map(entry).collect();
            id_in_log(&log)
        };
        let all = || LogEvent::Members([1, 2, 3].into());
        assert_eq!(of(vec![all(), LogEvent::Members([2].into())]), Some(2));
        let ring = LogEvent::Ring {
            id: String::new(),
            joined: [2, 3].into(),
            left: BTreeSet::new(),
        };
        assert_eq!(of(vec![ring.clone(), all()]), Some(1));
        assert_eq!(of(vec![all()]), None);
    }
}

//! Rules that compare each node's own corosync.conf and key with those of the other nodes, and with
//! what its daemon is using.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_conf::Config;

use super::files::nodes_listed_by;
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::Place;

/// Returns the support for a mistake in a file. A running daemon may not have read that file yet,
/// so the mistake is only proven to be the cause if one of the `nodes` that it concerns is missing
/// from the largest ring.
pub(super) fn support_if_missing(case: &Case, nodes: &[u32]) -> Support {
    let running = case.hosts.iter().filter(|host| host.no_daemon.is_none());
    let largest = running
        .filter_map(HostEvidence::members)
        .max_by_key(BTreeSet::len)
        .unwrap_or_default();
    let is_missing = |node: &u32| {
        !largest.contains(node)
            || case
                .host(*node)
                .is_some_and(|host| host.no_daemon.is_some())
    };
    if largest.len() * 2 <= case.nodes.len() || nodes.iter().any(is_missing) {
        Support::Proof
    } else {
        Support::Hint
    }
}

/// Returns a node's value of a setting; `None` if it is unknown or has no effect.
type Value = fn(&HostEvidence, &Config) -> Option<String>;

/// The settings in which nodes must agree to form a ring, each with the file that has it.
const SHARED: [(&str, &str, Value); 5] = [
    ("`transport`", "corosync.conf", |_, file| {
        Some(file.totem.transport.as_str().to_owned())
    }),
    ("`crypto_cipher`", "corosync.conf", |_, file| {
        Some(
            file.totem
                .crypto
                .as_ref()
                .map_or("none", |it| it.cipher.as_str())
                .to_owned(),
        )
    }),
    ("`crypto_hash`", "corosync.conf", |_, file| {
        Some(
            file.totem
                .crypto
                .as_ref()
                .map_or("none", |it| it.hash.as_str())
                .to_owned(),
        )
    }),
    ("`mcastport`", "corosync.conf", |_, file| {
        Some(
            file.links()
                .first()
                .map_or(file.totem.interface.mcastport, |it| it.port)
                .to_string(),
        )
    }),
    ("key", "authkey", |host, file| {
        file.totem
            .crypto
            .as_ref()
            .and(host.state.key)
            .map(|(number, _)| format!("key {number}"))
    }),
];

/// Nodes differ in a setting that all must share.
pub(crate) fn differing_setting(case: &Case) -> Option<Claim> {
    SHARED.iter().find_map(|(setting, file, value)| {
        let mut groups: BTreeMap<String, Vec<u32>> = BTreeMap::new();
        for host in &case.hosts {
            if let Some((id, value)) = host
                .id
                .zip(case.config_of(host).and_then(|file| value(host, file)))
            {
                groups.entry(value).or_default().push(id);
            }
        }
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by_key(|(_, nodes)| nodes.len());
        let [(own, few), .., (usual, many)] = &groups[..] else {
            return None;
        };
        let (names, others) = (case.list(few.clone()), case.list(many.clone()));
        let (what, remedy) = if few.len() < many.len() {
            let has = if few.len() == 1 { "has" } else { "have" };
            (
                format!("{names} {has} another {setting} than the other nodes."),
                format!("Copy another node's {file} to {names}, restart its corosync."),
            )
        } else {
            (
                format!("{names} and {others} differ in their {setting}."),
                format!("Copy the right {file} to all, restart corosync where it changed."),
            )
        };
        Some(Claim {
            support: support_if_missing(case, few),
            cause: what,
            check: format!("sha256sum /etc/corosync/{file}  # on all nodes"),
            remedy,
            why: format!("Their files show it: {own} on {names}, {usual} on {others}."),
            more: String::new(),
        })
    })
}

/// Returns the nodes that a host's running daemon lists, a line that shows them, and the support
/// that this line gives.
fn running_nodelist(host: &HostEvidence) -> Option<(BTreeSet<u32>, Place, Support)> {
    // `corosync-cfgtool -s` names every listed node, but a copy of its output may be cut off. The
    // expected votes confirm it.
    let shown = host
        .links
        .iter()
        .rfind(|(_, links)| links.is_knet && !links.omits && !links.works.is_empty());
    if let Some((place, links)) = shown {
        let nodes: BTreeSet<u32> = links
            .works
            .keys()
            .map(|(node, _)| *node)
            .chain(host.id)
            .collect();
        return host
            .last_quorum()
            .is_some_and(|(_, it)| it.expected as usize == nodes.len())
            .then_some((nodes, *place, Support::Proof));
    }
    let ids = host
        .settings
        .iter()
        .filter(|(key, _)| key.starts_with("nodelist.node.") && key.ends_with(".nodeid"));
    let nodes: BTreeSet<u32> = ids.filter_map(|(_, id)| id.parse().ok()).collect();
    if let Some((place, _)) = host
        .last_quorum()
        .filter(|(_, it)| it.expected as usize == nodes.len() && !nodes.is_empty())
    {
        return Some((nodes, *place, Support::Proof));
    }
    // At its start, knet names every node that it lists. That holds until the next reload.
    let start = host
        .entries(|it| matches!(it, LogEvent::Starts | LogEvent::Reload(_)))
        .next_back()
        .filter(|it| it.event == LogEvent::Starts)?;
    let nodes = nodes_listed_by(host);
    (nodes.len() > 1 && host.no_daemon.is_none()).then(|| {
        (
            &nodes | &host.mentioned_nodes(),
            start.place,
            Support::Inference,
        )
    })
}

/// A daemon uses an own address that its file no longer has, as with the sample file of a package.
/// Only a restart changes the address.
fn not_restarted(case: &Case, host: &HostEvidence) -> Option<Claim> {
    let position = host.settings.get("nodelist.local_node_pos")?;
    let address = host
        .settings
        .get(&format!("nodelist.node.{position}.ring0_addr"))?;
    let (nodes, name) = (&case.config_of(host)?.nodes, case.host_name(host));
    let is_gone = !nodes.is_empty()
        && nodes
            .iter()
            .flat_map(|it| it.ring_addrs.values())
            .all(|it| it != address);
    is_gone.then(|| Claim {
        support: if host.members().is_some_and(|it| it.len() == 1) {
            Support::Proof
        } else {
            Support::Hint
        },
        cause: format!("The daemon of {name} still runs with an earlier corosync.conf."),
        check: format!("corosync-cmapctl nodelist.  # on {name}: compare it with the file"),
        remedy: format!("Restart corosync on {name}: a reload can't change its address."),
        why: format!("It uses {address}, which its file doesn't have."),
        more: "Debian's package starts corosync with a sample file as soon as it is installed."
            .to_owned(),
    })
}

/// The files were changed, but running daemons haven't read them again.
pub(crate) fn not_reloaded(case: &Case) -> Option<Claim> {
    if let Some(claim) = case.hosts.iter().find_map(|host| not_restarted(case, host)) {
        return Some(claim);
    }
    let outdated = case.hosts.iter().filter_map(|host| {
        let (running, place, support) = running_nodelist(host)?;
        let listed = case
            .config_of(host)?
            .nodes
            .iter()
            .filter_map(|node| Some(node.id?.0));
        let added: Vec<u32> = listed.filter(|node| !running.contains(node)).collect();
        // The rule `reload_refused` gives the better answer if the reload was tried.
        let is_refused = host.has_event(|it| matches!(it, LogEvent::ReloadRefused(_)));
        (!added.is_empty() && !is_refused).then_some((host.id?, added, place, support))
    });
    let outdated: Vec<_> = outdated.collect();
    let (node, added, place, support) = outdated.iter().min_by_key(|it| it.3)?;
    let was = if added.len() == 1 { "was" } else { "were" };
    let (hosts, added) = (
        case.list(outdated.iter().map(|it| it.0)),
        case.list(added.clone()),
    );
    Some(Claim {
        support: *support,
        cause: format!("{added} {was} added to corosync.conf, but {hosts} never reloaded it."),
        check: format!(
            "corosync-cmapctl nodelist.  # on {}: compare it with the file",
            case.name(*node)
        ),
        remedy: format!(
            "`corosync-cfgtool -R` on {}; it reloads the files of its ring.",
            case.name(*node)
        ),
        why: format!(
            "The running daemon doesn't list it ({}).",
            case.cite(*place)
        ),
        more: "A daemon keeps the nodelist that it has read, and drops the packets of other nodes."
            .to_owned(),
    })
}

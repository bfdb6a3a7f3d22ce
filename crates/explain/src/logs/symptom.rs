//! Establishes what is wrong at the end of the evidence, before any cause is considered. A symptom
//! only states what a file shows.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::case::Case;
use super::event::LogEvent;
use super::host::HostEvidence;
use super::tools::Resources;

/// A part of a cluster that can be out of order. Each part but the links depends on the parts
/// before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Layer {
    /// A node is missing from the ring, or out of some node's reach.
    Members,
    /// No side has quorum, or several sides have.
    Quorum,
    /// A node waits to be fenced.
    Fencing,
    /// A resource or its manager doesn't run.
    Resources,
    /// A link is down or loses packets. This comes last, because the cluster still works.
    Links,
}

/// Something that is wrong now.
#[derive(Clone, Debug, Serialize)]
pub struct Symptom {
    /// The part of the cluster.
    pub layer: Layer,
    /// A sentence for the user.
    pub text: String,
    /// The nodes that are missing from a ring with most nodes. It is empty if no side is clearly
    /// the healthy side.
    #[serde(skip)]
    pub outside: BTreeSet<u32>,
    /// True if this state is intended or does no harm yet. It is only explained if nothing else
    /// is wrong.
    #[serde(skip)]
    pub is_minor: bool,
}

impl Symptom {
    fn new(layer: Layer, text: String) -> Self {
        Self {
            layer,
            text,
            outside: BTreeSet::new(),
            is_minor: false,
        }
    }
}

/// Returns what is wrong, in the order of the layers.
pub fn present(case: &Case) -> Vec<Symptom> {
    [members, quorum, fencing, resources, links]
        .iter()
        .filter_map(|find| find(case))
        .collect()
}

/// Returns false if a host's daemon has ended, or is stopped.
fn runs(host: &HostEvidence) -> bool {
    if let Some((state, _)) = host.state.daemon {
        return !matches!(state, 'T' | 't');
    }
    let last = host
        .entries(|it| it.ends_process() || *it == LogEvent::Starts)
        .next_back();
    host.no_daemon.is_none()
        && (!host.quorum.is_empty() || last.is_none_or(|it| !it.event.ends_process()))
}

fn running_hosts(case: &Case) -> impl Iterator<Item = &HostEvidence> {
    case.hosts.iter().filter(|it| runs(it))
}

fn joined<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    names
        .into_iter()
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Returns the nodes that should be in the ring. Old logs may also mention nodes that have been
/// removed since.
pub(crate) fn expected_nodes(case: &Case) -> BTreeSet<u32> {
    let listed: BTreeSet<u32> = case
        .files
        .iter()
        .flat_map(|it| &it.nodes)
        .filter_map(|it| Some(it.id?.0))
        .collect();
    if listed.is_empty() {
        case.nodes.clone()
    } else {
        listed
    }
}

/// Describes a loss that a host's tools show before its ring has changed.
fn lost_contact(case: &Case, host: &HostEvidence) -> Option<String> {
    let (name, links) = (
        case.host_name(host),
        host.links.iter().rfind(|(_, it)| it.is_knet && !it.omits),
    );
    match links
        .map(|(_, it)| it.unreachable_nodes())
        .filter(|it| !it.is_empty())
    {
        Some(lost) => Some(format!("No link of {name} reaches {}.", case.list(lost))),
        None => host
            .state
            .tool_timeout
            .map(|_| format!("The daemon of {name} doesn't answer.")),
    }
}

fn members(case: &Case) -> Option<Symptom> {
    let (nodes, symptom) = (expected_nodes(case), |text| {
        Symptom::new(Layer::Members, text)
    });
    let down: Vec<_> = case.hosts.iter().filter(|it| !runs(it)).collect();
    let rings: Vec<_> = running_hosts(case)
        .filter_map(HostEvidence::members)
        .collect();
    // A tool's output is taken to be newer than a log.
    let has_all = |host: &HostEvidence| {
        host.quorum.is_empty()
            && host.resources.last().is_none_or(|(_, it)| {
                it.offline.is_empty() && it.online.len() >= nodes.len().max(2)
            })
    };
    if !case.is_collected
        && down.is_empty()
        && !case.statuses().is_empty()
        && case.hosts.iter().all(has_all)
    {
        return None;
    }
    // A log that ends early still shows the whole ring.
    let largest = rings
        .iter()
        .filter(|it| !it.is_superset(&nodes))
        .max_by_key(|it| it.len());
    if let Some(ring) = largest {
        let outside = &nodes - ring;
        let text = format!(
            "The ring of {} lacks {}.",
            case.list(ring.clone()),
            case.list(outside.clone())
        );
        return Some(if ring.len() > outside.len() {
            Symptom {
                outside: outside
                    .iter()
                    .copied()
                    .chain(down.iter().filter_map(|it| it.id))
                    .collect(),
                ..symptom(format!("The ring lacks {}.", case.list(outside.clone())))
            }
        } else {
            symptom(text)
        });
    }
    if !down.is_empty() {
        let names: Vec<_> = down.iter().map(|it| case.host_name(it)).collect();
        return Some(symptom(format!("No daemon works on {}.", joined(&names))));
    }
    if let Some(text) = case.hosts.iter().find_map(|host| lost_contact(case, host)) {
        return Some(symptom(text));
    }
    // If the ring has all nodes, an offline node only lacks its resource manager.
    let (_, status) = case
        .statuses()
        .into_iter()
        .find(|(_, it)| rings.is_empty() && !it.lacks_coordinator && !it.offline.is_empty())?;
    Some(symptom(format!("Offline: {}.", joined(&status.offline))))
}

/// Returns whether a host has quorum, by its tools or else by its log.
fn is_quorate(case: &Case, host: &HostEvidence) -> Option<bool> {
    let is_whole = host
        .members()
        .is_some_and(|it| it == case.nodes && it.len() > 1);
    // This host's evidence is from before the split that other hosts show.
    if is_whole && !case.is_healed() {
        return None;
    }
    let shown = host
        .last_quorum()
        .filter(|(_, it)| it.quorate || it.is_blocked)
        .map(|(_, it)| it.quorate);
    let logged = || {
        let last = host
            .entries(|it| matches!(it, LogEvent::Quorate(_) | LogEvent::Starts))
            .next_back()?;
        match last.event {
            LogEvent::Quorate(has_quorum) => Some(has_quorum),
            // corosync logs nothing about a quorum that it has never had.
            _ => (!is_whole && host.members().is_some()).then_some(false),
        }
    };
    shown
        .or_else(|| host.resources.last()?.1.quorate)
        .or_else(logged)
}

fn quorum(case: &Case) -> Option<Symptom> {
    let with = |is| running_hosts(case).filter(move |it| is_quorate(case, it) == Some(is));
    let rings: Vec<_> = with(true).filter_map(HostEvidence::members).collect();
    let blocked: Vec<_> = with(false).map(|it| case.host_name(it)).collect();
    let text = if rings
        .iter()
        .any(|one| rings.iter().any(|other| one.is_disjoint(other)))
    {
        "Two sides report quorum.".into()
    }
    // That a minority has no quorum is as it should be.
    else if !blocked.is_empty() && (with(true).next().is_none() || case.is_healed()) {
        format!("No quorum on {}.", joined(&blocked))
    } else {
        let lacks_device = |host: &&HostEvidence| {
            host.last_quorum()
                .is_some_and(|(_, it)| it.quorate && matches!(it.device, Some((0, 1..))))
        };
        let text = format!(
            "{} lacks the quorum device's vote.",
            case.host_name(running_hosts(case).find(lacks_device)?)
        );
        return Some(Symptom {
            is_minor: true,
            ..Symptom::new(Layer::Quorum, text)
        });
    };
    Some(Symptom::new(Layer::Quorum, text))
}

fn fencing(case: &Case) -> Option<Symptom> {
    let (_, status) = case.statuses().into_iter().next()?;
    // Before the election of a coordinator, all nodes look unclean.
    (!status.unclean.is_empty() && !status.lacks_coordinator).then(|| {
        Symptom::new(
            Layer::Fencing,
            format!("Not fenced: {}.", joined(&status.unclean)),
        )
    })
}

fn resources(case: &Case) -> Option<Symptom> {
    let symptom = |text| Symptom::new(Layer::Resources, text);
    if let Some(host) = running_hosts(case).find(|it| it.no_pacemaker.is_some()) {
        return Some(symptom(format!(
            "Pacemaker doesn't answer on {}.",
            case.host_name(host)
        )));
    }
    let (_, status) = case.statuses().into_iter().next()?;
    let stopped = &status.stopped - &status.disabled;
    Some(if status.lacks_coordinator {
        symptom("No node coordinates the resources.".into())
    } else if !stopped.is_empty() {
        symptom(format!("Stopped or failed: {}.", joined(&status.stopped)))
    } else if status.is_idle {
        symptom("The resources aren't managed.".into())
    } else if !status.multiply_active.is_empty() {
        symptom(format!(
            "Active on several nodes: {}.",
            joined(&status.multiply_active)
        ))
    } else {
        Symptom {
            is_minor: true,
            ..symptom(partial_service(case, status)?)
        }
    })
}

/// Describes resources that don't run in full, which constraints or an operator may intend.
fn partial_service(case: &Case, status: &Resources) -> Option<String> {
    let unpromoted = status
        .roles
        .iter()
        .filter(|(_, roles)| !roles.contains(&true));
    let available = &status.online - &status.standby;
    let partial = status
        .gaps
        .iter()
        .filter(|(name, nodes)| status.runs.contains_key(*name) && !nodes.is_disjoint(&available));
    // If the ring lacks these nodes too, that is the symptom.
    let unmanaged = status.offline.iter().filter(|_| case.is_healed());
    let lists = [
        ("In the ring, but offline for resources", joined(unmanaged)),
        ("Not promoted", joined(unpromoted.map(|it| it.0))),
        ("Remote nodes offline", joined(&status.remote_offline)),
        (
            "Stopped on some online nodes",
            joined(partial.map(|it| it.0)),
        ),
        ("Disabled", joined(&status.disabled)),
    ];
    let (what, names) = lists.into_iter().find(|(_, names)| !names.is_empty())?;
    Some(format!("{what}: {names}."))
}

/// Returns the numbers of a host's links that are down, by its tools or else by its log.
fn broken_links(host: &HostEvidence) -> BTreeSet<u8> {
    let mut works = BTreeMap::new();
    for entry in &host.log {
        match entry.event {
            LogEvent::Link { node, link, up } => _ = works.insert((node, link), up),
            // corosync 2 names no peer.
            LogEvent::Interface { ring, up } => _ = works.insert((0, ring), up),
            LogEvent::Starts => works.clear(),
            _ => {}
        }
    }
    let shown = host
        .links
        .last()
        .filter(|(_, it)| it.is_knet && !it.works.is_empty());
    shown
        .map_or(&works, |(_, it)| &it.works)
        .iter()
        .filter(|(_, works)| !**works)
        .map(|((_, link), _)| *link)
        .collect()
}

fn links(case: &Case) -> Option<Symptom> {
    // The links to a missing node are down in any case.
    if members(case).is_some() {
        return None;
    }
    let broken: BTreeSet<_> = case
        .hosts
        .iter()
        .flat_map(broken_links)
        .map(|it| format!("link {it}"))
        .collect();
    if !broken.is_empty() {
        return Some(Symptom::new(
            Layer::Links,
            format!("Down: {}.", joined(&broken)),
        ));
    }
    // An address that answers no ping at all may only filter them.
    let loses = |host: &HostEvidence| {
        let pings = &host.state.pings;
        pings.iter().any(|it| {
            it.received + 1 < it.sent
                && pings
                    .iter()
                    .any(|other| other.to == it.to && other.received > 0)
        })
    };
    case.hosts
        .iter()
        .any(loses)
        .then(|| Symptom::new(Layer::Links, "Pings between the nodes get lost.".into()))
}

//! Rules for a link that went down and came back while the ring kept working over another link.
//!
//! corosync logs this only at the level `info`, so users tend to miss it until the other link fails
//! too.

use std::collections::{BTreeMap, BTreeSet};

use super::clues::is_unsteady;
use super::links::{AT_ONCE, are_at_once};
use super::view::{clean_stops, time};
use crate::claim::{Claim, Support};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::HostEvidence;
use crate::logs::input::{Entry, Place};

/// A link that goes down and up this often within [`UNSTABLE_MAX`] seconds is unstable.
const UNSTABLE_MIN: usize = 2;
/// The time window for [`UNSTABLE_MIN`], in seconds.
const UNSTABLE_MAX: f64 = 600.0;

/// A single failure of a link is reported if it lasted at least this many seconds.
const LONG_MIN: f64 = 5.0;

/// A link went down and came up again.
struct Flap<'a> {
    /// The peer at the other end of the link.
    node: u32,
    /// The link's number.
    link: u8,
    /// The log entry that says that the link went down.
    down: &'a Entry,
    /// How long the link was down; 0 if the log has no times.
    seconds: f64,
    /// True if the token was lost while the link was down.
    is_token_lost: bool,
}

/// Returns each time that a link of this host went down and came back without a change of the ring.
fn flaps(host: &HostEvidence) -> Vec<Flap<'_>> {
    let mut down: BTreeMap<(u32, u8), (&Entry, bool)> = BTreeMap::new();
    let mut flaps = Vec::new();
    for entry in &host.log {
        match entry.event {
            LogEvent::Link {
                node,
                link,
                up: false,
            } => {
                down.insert((node, link), (entry, false));
            }
            LogEvent::Link {
                node,
                link,
                up: true,
            } => {
                let back = down.remove(&(node, link));
                flaps.extend(back.map(|(down, is_token_lost)| {
                    Flap {
                        node,
                        link,
                        down,
                        seconds: entry
                            .at
                            .zip(down.at)
                            .map_or(0.0, |(up, down)| up.since(down)),
                        is_token_lost,
                    }
                }));
            }
            LogEvent::TokenLost => down.values_mut().for_each(|(_, is_lost)| *is_lost = true),
            // A node that has left may have been restarted.
            LogEvent::Ring { .. } | LogEvent::Starts | LogEvent::Stopped => down.clear(),
            _ => {}
        }
    }
    flaps
}

/// A link of one node was down for a while, and works again.
pub(crate) fn link_was_down(case: &Case) -> Option<Claim> {
    if is_unsteady(case) || unstable_link(case).is_some() {
        return None;
    }
    let all = case
        .hosts
        .iter()
        .flat_map(|host| flaps(host).into_iter().map(move |it| (host, it)));
    let stops = clean_stops(case);
    // Links also go down when a node is stopped, which is no fault.
    let all = all.filter(|(_, it)| stops.iter().all(|(_, at)| (time(it.down) - at).abs() > 3.0));
    let all: Vec<_> = all
        .filter(|(_, it)| !it.is_token_lost && it.seconds >= LONG_MIN)
        .collect();
    let (host, flap) = all
        .last()
        .filter(|_| case.outage.as_ref().is_none_or(|it| it.orderly))?;
    let ends = |(host, it): &(&HostEvidence, Flap<'_>)| (case.host_name(host), case.name(it.node));
    let (own, peer) = (case.host_name(host), case.name(flap.node));
    let is_hub = |name: &String| {
        all.iter()
            .map(ends)
            .all(|(one, other)| one == *name || other == *name)
    };
    let whose = match (is_hub(&own), is_hub(&peer)) {
        (true, true) => format!("between {own} and {peer}"),
        (true, false) => format!("of {own}"),
        (false, true) => format!("of {peer}"),
        (false, false) => "of several nodes".to_owned(),
    };
    Some(Claim {
        support: Support::Inference,
        cause: format!(
            "Nothing has split, but link {} {whose} was down for {:.0} s.",
            flap.link, flap.seconds
        ),
        check: "ip -s link; journalctl -k | grep -i link  # there".to_owned(),
        remedy: "Find out why before another link fails at the same time.".to_owned(),
        why: format!(
            "The ring went on without it ({}).",
            case.cite(flap.down.place)
        ),
        more: String::new(),
    })
}

/// A link goes down and up again and again, and the token is never lost.
pub(crate) fn unstable_link(case: &Case) -> Option<Claim> {
    if case.outage.is_some() || is_unsteady(case) || are_at_once(case) {
        return None;
    }
    // A link has two ends. The faulty end is the node that occurs in most of the broken links.
    let mut ends: BTreeMap<(u8, u32), usize> = BTreeMap::new();
    let mut unstable: Option<(u8, Place)> = None;
    let mut observers = BTreeSet::new();
    for host in &case.hosts {
        let mut times: BTreeMap<(u32, u8), Vec<&Entry>> = BTreeMap::new();
        for flap in flaps(host).iter().filter(|flap| !flap.is_token_lost) {
            times
                .entry((flap.node, flap.link))
                .or_default()
                .push(flap.down);
        }
        for ((node, link), all) in times {
            let is_often = |all: &&[&Entry]| {
                let ends = all[0].at.zip(all[UNSTABLE_MIN - 1].at);
                ends.is_some_and(|(first, last)| {
                    (AT_ONCE..=UNSTABLE_MAX).contains(&last.since(first))
                })
            };
            if let Some(found) = all.windows(UNSTABLE_MIN).find(is_often) {
                unstable = unstable.or(Some((link, found[0].place)));
                *ends.entry((link, node)).or_default() += 1;
                *ends.entry((link, host.id.unwrap_or(0))).or_default() += 1;
                observers.insert(host.id.unwrap_or(0));
            }
        }
    }
    let (link, place) = unstable?;
    let ends = ends.iter().filter(|((other, _), _)| *other == link);
    let ((_, node), _) =
        ends.max_by_key(|((_, node), count)| (**count, !observers.contains(node)))?;
    // A log may not show its host's id.
    let name = if *node == 0 {
        case.host_name(&case.hosts[0])
    } else {
        case.name(*node)
    };
    Some(Claim {
        support: Support::Inference,
        cause: format!("Nothing has split, but link {link} of {name} is unstable."),
        check: format!("ip -s link; journalctl -k | grep -i link  # on {name}"),
        remedy: "Repair its cable, port or interface before another link fails.".to_owned(),
        why: format!(
            "It goes down and up again and again ({}).",
            case.cite(place)
        ),
        more: "The ring keeps working, so only `info` messages mention it.".to_owned(),
    })
}

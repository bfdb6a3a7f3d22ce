//! Networks that lose some packets: random ones, or long ones.

use std::collections::{BTreeMap, BTreeSet};

use super::links::{are_at_once, gone_for_seconds, target};
use crate::answer::{Answer, Confidence};
use crate::logs::case::Case;
use crate::logs::event::LogEvent;
use crate::logs::host::Host;
use crate::logs::input::{Entry, Place};

/// Requests for one message within ten seconds; random packet loss causes fewer.
const REQUESTS_MIN: usize = 20;

/// Links that go down within this many seconds after such requests have the same cause.
const HEARTBEATS_MAX: f64 = 10.0;

/// Links that go down at least this many seconds apart didn't do so at once.
const APART_MIN: f64 = 2.0;

/// A link that goes down and up this often within a minute suffers random loss.
const FLAPS_MIN: usize = 2;

/// Minimum number of late tokens that are reported.
const LATE_MIN: usize = 3;

/// Late tokens within a minute that indicate packet loss by themselves.
const OFTEN_MIN: usize = 4;

/// Minimum number of retransmit lists that identify the node that lost the messages: if other logs have fewer, and if there are none.
const LISTS_MIN: (usize, usize) = (2, 5);

/// Minimum silence, in milliseconds, without a new ring, though all links work.
const HANG_MIN: f64 = 10_000.0;

/// Long packets to a node get lost.
pub(crate) fn long_packets(case: &Case) -> Option<Answer> {
    // Short ones get lost as well.
    if random_loss(case).is_some() {
        return None;
    }
    let deaf = case.hosts.iter().find_map(|host| {
        let is_it = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::CannotReceive | LogEvent::LongPacketsLost(_)
            )
        };
        host.entries(is_it).next().map(|entry| (host, entry))
    });
    let asked = case
        .hosts
        .iter()
        .find_map(|host| Some((host, unanswered_request(host)?)));
    let Some((host, entry)) = deaf.or(asked) else {
        return hanging(case);
    };
    let outside = case.outage.as_ref().filter(|outage| !outage.is_mutual);
    let node = match (&entry.event, deaf, outside) {
        (LogEvent::LongPacketsLost(Some(node)), ..) => Some(*node),
        (_, None, Some(outage)) if outage.outside.len() == 1 => outage.outside.first().copied(),
        // The host that logs the requests is healthy: it answers them.
        (_, None, _) => match requester(case) {
            Requester::Node(node) => Some(node),
            _ => None,
        },
        _ => host.id,
    };
    let name = match (node, deaf) {
        (Some(node), _) => case.name(node),
        (None, Some((host, _))) => case.host_name(host),
        (None, None) => "another node".to_owned(),
    };
    let certain = if deaf.is_some() {
        Confidence::Certain
    } else {
        Confidence::Likely
    };
    let why = format!(
        "Messages are requested again and never arrive ({}).",
        case.cite(entry.place)
    );
    Some(long_packets_answer(case, (&name, node), certain, why))
}

fn long_packets_answer(
    case: &Case,
    (name, node): (&str, Option<u32>),
    confidence: Confidence,
    why: String,
) -> Answer {
    let (key, more) = if case.uses_knet() {
        (
            "knet_mtu",
            "`knet_mtu` is a key of `totem`. `netmtu` doesn't help with knet, which fills its packets by itself.",
        )
    } else {
        (
            "netmtu",
            "`netmtu` is a key of `totem`; with knet it is `knet_mtu`.",
        )
    };
    Answer {
        confidence,
        cause: format!("Long packets to {name} get lost, and short ones pass."),
        check: format!(
            "ping -M do -s 1472 {}  # no answer; with -s 1000 there is",
            target(case, node)
        ),
        remedy: format!("Repair the MTU of the VPN or tunnel, or set `{key}: 1100` everywhere."),
        why,
        more: more.to_owned(),
    }
}

/// The token doesn't arrive, and yet no link of knet is down: its short heartbeats pass.
fn hanging(case: &Case) -> Option<Answer> {
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let is_about = |event: &LogEvent| {
            matches!(
                event,
                LogEvent::NoToken(_)
                    | LogEvent::Ring { .. }
                    | LogEvent::Ended(_)
                    | LogEvent::Stopped
            )
        };
        let last = host.entries(is_about).next_back()?;
        let is_long = matches!(last.event, LogEvent::NoToken(silence) if silence >= HANG_MIN);
        is_long.then_some((host, last))
    })?;
    let is_up = |event: &LogEvent| matches!(event, LogEvent::Link { up: true, .. });
    let is_knet = case.hosts.iter().any(|host| host.has_event(is_up));
    // The others may see this host's links as down once they have given it up.
    let is_other = |event: &LogEvent| matches!(event, LogEvent::Link { node, up: false, .. } if Some(*node) != host.id);
    if !is_knet || case.hosts.iter().any(|host| host.has_event(is_other)) {
        return None;
    }
    let why = format!(
        "{} gets no token, and yet no link is down ({}).",
        case.host_name(host),
        case.cite(entry.place)
    );
    Some(long_packets_answer(
        case,
        ("some nodes", None),
        Confidence::Likely,
        why,
    ))
}

/// Returns the first of many requests for one message.
fn unanswered_request(host: &Host) -> Option<&Entry> {
    let lists = host.log.iter().filter_map(|entry| match &entry.event {
        LogEvent::Retransmits(numbers) => Some((entry, numbers)),
        _ => None,
    });
    let lists: Vec<(&Entry, &BTreeSet<u32>)> = lists.collect();
    let is_unanswered = |all: &&[(&Entry, &BTreeSet<u32>)]| {
        let (first, last) = (all[0], all[REQUESTS_MIN - 1]);
        let is_quick = match (first.0.at, last.0.at) {
            (Some(first), Some(last)) => last.since(first) <= 10.0,
            _ => true,
        };
        is_quick
            && first
                .1
                .iter()
                .any(|number| all.iter().all(|(_, numbers)| numbers.contains(number)))
    };
    let found = lists.windows(REQUESTS_MIN).find(is_unanswered)?;
    (!are_heartbeats_lost(host, found[0].0)).then_some(found[0].0)
}

/// Returns true if random loss explains the requests for lost messages: some of these arrive after all, or links go down one by one, as
/// knet's heartbeats are lost, too. With long packets only, all links to a node go down at once, if any.
fn are_heartbeats_lost(host: &Host, first: &Entry) -> bool {
    let later = host
        .log
        .iter()
        .skip_while(|entry| entry.place != first.place);
    // The next ring numbers its messages anew.
    let later = later.take_while(|entry| !matches!(entry.event, LogEvent::Ring { .. }));
    let (mut asked, mut down) = (Vec::new(), Vec::new());
    for entry in later {
        match &entry.event {
            LogEvent::Retransmits(numbers) => asked.push((entry, numbers)),
            LogEvent::Link { up: false, .. } => down.push(entry),
            _ => {}
        }
    }
    let (Some((_, before)), Some((last, left))) = (asked.first(), asked.last()) else {
        return false;
    };
    let seconds =
        |from: &Entry, to: &Entry| from.at.zip(to.at).map_or(0.0, |(from, to)| to.since(from));
    down.retain(|down| seconds(last, down) <= HEARTBEATS_MAX);
    let (Some(one), Some(other)) = (down.first(), down.last()) else {
        return false;
    };
    let arrive = !before.is_subset(left) && !before.is_disjoint(left);
    arrive || seconds(one, other) >= APART_MIN
}

/// Packets get lost randomly.
pub(crate) fn random_loss(case: &Case) -> Option<Answer> {
    let find = || flapping(case).or_else(|| randomly_late_tokens(case));
    case.cache.random_loss.get_or_init(find).clone()
}

/// Links of knet go down and up every few seconds.
fn flapping(case: &Case) -> Option<Answer> {
    let flaps = case.hosts.iter().find_map(|host| first_flap(case, host))?;
    // A link has two ends; the faulty node is an end of most broken links.
    let mut ends: BTreeMap<u32, usize> = BTreeMap::new();
    let mut observers = BTreeSet::new();
    for host in &case.hosts {
        for entry in &host.log {
            if let LogEvent::Link {
                node, up: false, ..
            } = entry.event
            {
                *ends.entry(node).or_default() += 1;
                *ends.entry(host.id.unwrap_or(0)).or_default() += 1;
                observers.insert(host.id.unwrap_or(0));
            }
        }
    }
    let most = ends.values().copied().max()?;
    let bad: BTreeSet<u32> = ends
        .iter()
        .filter(|(_, count)| **count * 5 > most * 4)
        .map(|(node, _)| *node)
        .collect();
    let away: Vec<u32> = bad.difference(&observers).copied().collect();
    let bad = match away[..] {
        [node] => Some(node),
        _ => ends
            .into_iter()
            .max_by_key(|(_, count)| *count)
            .map(|(node, _)| node),
    };
    // A log may not show its host's id.
    let bad = bad.filter(|node| *node != 0);
    let name = bad.map_or_else(|| case.host_name(&case.hosts[0]), |node| case.name(node));
    if are_at_once(case) {
        return Some(gone_for_seconds(case, &name, flaps));
    }
    Some(Answer {
        why: format!("Links go down and up every few seconds ({}).", case.cite(flaps)),
        more: "knet drops links that mostly work. `knet_ping_timeout: 10000` in each `interface` section keeps them.".to_owned(),
        ..random_loss_answer(case, &name, bad)
    })
}

fn random_loss_answer(case: &Case, name: &str, node: Option<u32>) -> Answer {
    Answer {
        confidence: Confidence::Likely,
        cause: format!("The network of {name} loses packets randomly."),
        check: format!(
            "ping -c 200 -i 0.05 {}  # from another node",
            target(case, node)
        ),
        remedy: "Repair the cable, port or overloaded network.".to_owned(),
        why: String::new(),
        more: String::new(),
    }
}

/// Returns true if one end of a link was paused when the link went down.
fn is_paused(host: &Host, down: &Entry) -> bool {
    host.log.iter().any(|entry| {
        let (LogEvent::Paused(time), Some((end, down))) = (&entry.event, entry.at.zip(down.at))
        else {
            return false;
        };
        (-APART_MIN..=time / 1000.0 + APART_MIN).contains(&end.since(down))
    })
}

/// Returns where a link starts to flap.
fn first_flap(case: &Case, host: &Host) -> Option<Place> {
    // Links also go down when the peer is stopped properly, but then no token is late.
    if !host.has_event(|event| matches!(event, LogEvent::NoToken(_) | LogEvent::TokenLost)) {
        return None;
    }
    let mut down: BTreeMap<(u32, u8), Vec<&Entry>> = BTreeMap::new();
    for entry in &host.log {
        if let LogEvent::Link {
            node,
            link,
            up: false,
        } = entry.event
            && !case
                .host(node)
                .into_iter()
                .chain([host])
                .any(|end| is_paused(end, entry))
        {
            down.entry((node, link)).or_default().push(entry);
        }
    }
    let is_quick = |all: &&[&Entry]| match (all[0].at, all[FLAPS_MIN - 1].at) {
        (Some(first), Some(last)) => (1.0..=60.0).contains(&last.since(first)),
        _ => false,
    };
    let flaps = down
        .values()
        .filter_map(|all| all.windows(FLAPS_MIN).find(is_quick));
    flaps.map(|all| all[0].place).min()
}

/// Returns each time that a host missed the token, if it arrived later without a new ring. While the token is missing, the logged
/// silence grows.
fn late_tokens(host: &Host) -> Vec<&Entry> {
    let is_about = |event: &LogEvent| matches!(event, LogEvent::NoToken(_) | LogEvent::Ring { .. });
    let all: Vec<&Entry> = host.entries(is_about).collect();
    let mut late = Vec::new();
    for run in all.split(|entry| matches!(entry.event, LogEvent::Ring { .. })) {
        let mut last = f64::INFINITY;
        let began = run.iter().copied().filter(|entry| {
            let LogEvent::NoToken(silence) = entry.event else {
                return false;
            };
            silence <= std::mem::replace(&mut last, silence)
        });
        let began: Vec<&Entry> = began.collect();
        if began.len() > 1 {
            late.extend(began);
        }
    }
    late
}

/// Returns the host that missed the token most often, with the places.
fn most_late_tokens(case: &Case) -> Option<(&Host, Vec<&Entry>)> {
    let late = case.hosts.iter().map(|host| (host, late_tokens(host)));
    late.max_by_key(|(_, late)| late.len())
        .filter(|(_, late)| late.len() >= LATE_MIN)
}

/// The token comes late, and returns: udp and udpu have no links that could go down.
fn randomly_late_tokens(case: &Case) -> Option<Answer> {
    let (host, late) = most_late_tokens(case)?;
    if case
        .hosts
        .iter()
        .any(|host| unanswered_request(host).is_some())
    {
        return None;
    }
    let is_often = late
        .windows(OFTEN_MIN)
        .any(|all| match (all[0].at, all[OFTEN_MIN - 1].at) {
            (Some(first), Some(last)) => last.since(first) <= 60.0,
            _ => false,
        });
    let asks = requester(case);
    if matches!(asks, Requester::Unclear) && !is_often {
        return None;
    }
    let outage = case
        .outage
        .as_ref()
        .filter(|outage| outage.outside.len() == 1 && !outage.is_mutual);
    let lost = outage.and_then(|outage| outage.outside.first().copied());
    let loser = match asks {
        Requester::Node(node) => lost.or(Some(node)),
        _ => lost,
    };
    let name = loser.map_or_else(|| "a node".to_owned(), |node| case.name(node));
    let mut answer = random_loss_answer(case, &name, loser);
    if loser.is_none() && matches!(asks, Requester::Unclear) {
        answer.cause.truncate(answer.cause.len() - 1);
        answer.cause += ", or a node is overloaded.";
    }
    Some(Answer {
        why: format!("{} missed the token {} times, and it came back ({}).", case.host_name(host), late.len(), case.cite(late[0].place)),
        more: "Every node waits for the token. The node after the faulty one gets the most requests for lost messages."
            .to_owned(),
        ..answer
    })
}

/// The node that requests lost messages.
enum Requester {
    Unclear,
    Unnamed,
    Node(u32),
}

/// Returns the node that requests lost messages. The next node on the ring logs the requests and answers them.
fn requester(case: &Case) -> Requester {
    let lists = |host: &Host| {
        host.entries(|event| matches!(event, LogEvent::Retransmits(_)))
            .count()
    };
    let mut asked: Vec<(usize, Option<u32>)> = case
        .hosts
        .iter()
        .map(|host| (lists(host), host.id))
        .collect();
    asked.sort_unstable();
    let Some((most, next)) = asked.pop() else {
        return Requester::Unclear;
    };
    let is_clear = match asked.last() {
        Some((others, _)) => most >= LISTS_MIN.0 && most > *others,
        None => most >= LISTS_MIN.1,
    };
    let before = |next: u32| {
        let before = case.nodes.range(..next).next_back();
        before
            .or(case.nodes.last())
            .copied()
            .filter(|node| *node != next)
    };
    match next.and_then(before) {
        _ if !is_clear => Requester::Unclear,
        Some(node) => Requester::Node(node),
        None => Requester::Unnamed,
    }
}

/// Returns the commands that tell packet loss from overload, for a host and another node.
fn loss_or_load(case: &Case, host: &Host) -> String {
    let other = case
        .nodes
        .iter()
        .copied()
        .rfind(|node| host.id != Some(*node));
    format!(
        "ping -c 200 -i 0.05 {}; vmstat 1 5  # on each node",
        target(case, other)
    )
}

/// Requests within a minute that show loss by themselves.
const LOSSY_MIN: usize = 10;

/// Messages are requested again and again, but no node is lost.
pub(crate) fn many_requests(case: &Case) -> Option<Answer> {
    if case.outage.is_some()
        || long_packets(case)
            .or_else(|| late_token(case))
            .or_else(|| random_loss(case))
            .is_some()
    {
        return None;
    }
    let (host, entry) = case.hosts.iter().find_map(|host| {
        let lists: Vec<&Entry> = host
            .entries(|event| matches!(event, LogEvent::Retransmits(_)))
            .collect();
        let is_often = |all: &&[&Entry]| match (all[0].at, all[LOSSY_MIN - 1].at) {
            (Some(first), Some(last)) => last.since(first) <= 60.0,
            _ => true,
        };
        Some((host, lists.windows(LOSSY_MIN).find(is_often)?[0]))
    })?;
    Some(Answer {
        confidence: Confidence::Likely,
        cause: "The network loses packets, or a node is overloaded.".to_owned(),
        check: loss_or_load(case, host),
        remedy: "Repair the cable, port or overloaded network, or relieve the node.".to_owned(),
        why: format!("{} logs many requests for lost messages ({}).", case.host_name(host), case.cite(entry.place)),
        more: "They arrive later, so nothing has split yet. The host that logs them may be healthy: it answers them.".to_owned(),
    })
}

/// The token is late repeatedly, but no node is lost.
pub(crate) fn late_token(case: &Case) -> Option<Answer> {
    if case.outage.is_some() || random_loss(case).is_some() {
        return None;
    }
    let (host, late) = most_late_tokens(case)?;
    Some(Answer {
        confidence: Confidence::Likely,
        cause: "The token is late at times: packets get lost, or a node is overloaded.".to_owned(),
        check: loss_or_load(case, host),
        remedy: "Repair the network, or relieve the node; then raise `token`.".to_owned(),
        why: format!(
            "{} missed it {} times ({}).",
            case.host_name(host),
            late.len(),
            case.cite(late[0].place)
        ),
        more: "Every node waits for the token, so the logs don't show which one is at fault."
            .to_owned(),
    })
}

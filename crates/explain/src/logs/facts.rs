//! The evidence that `ringwright explain -v` prints below its answer: what the files show, each
//! fact with its file and line, and which causes these facts rule out.

use std::collections::BTreeMap;
use std::io::{self, Write};

use ringwright_conf::term::{width, wrapped};
use serde::Serialize;

use super::case::{Case, Outage, losses};
use super::event::LogEvent;
use super::host::HostEvidence;
use super::input::{Entry, Place};
use super::known::KnownMessage;
use super::story::Story;
use super::time::Moment;
use super::tools::{Links, Quorum, Resources};

/// The maximum width of the output in columns.
const WIDTH: usize = 80;

/// Maximum number of facts from the log of one host; the latest are kept.
const LOG_FACTS_MAX: usize = 12;

/// A statement, and the line that it rests on.
#[derive(Debug, Serialize)]
pub struct Fact {
    /// The statement, such as `n1: the token is lost`.
    pub text: String,
    /// The file and line that show it, such as `n1.log:12`.
    pub place: String,
    /// The time of the line, if it is from a log.
    #[serde(skip)]
    at: Option<Moment>,
}

/// The facts in logs and in the output of tools.
#[derive(Debug, Default, Serialize)]
pub struct Facts {
    /// What the files show, host by host.
    #[serde(rename = "facts")]
    pub seen: Vec<Fact>,
    /// Causes that can't explain the last outage.
    pub ruled_out: Vec<Fact>,
    /// The timeline of the incident, and the meanings of single lines.
    #[serde(flatten)]
    pub story: Story,
}

impl Facts {
    pub fn new(case: &Case) -> Self {
        let fact = |(place, text): (Place, String)| Fact {
            text,
            place: case.cite(place),
            at: None,
        };
        let seen = case.hosts.iter().flat_map(|host| {
            let name = case.host_name(host);
            let all = of_log(case, host).into_iter().chain(of_tools(case, host));
            all.map(move |(place, text)| Fact {
                at: host
                    .log
                    .iter()
                    .find(|it| it.place == place)
                    .and_then(|it| it.at),
                ..fact((place, format!("{name}: {text}")))
            })
        });
        let ruled_out = case.outage.iter().flat_map(|it| ruled_out(case, it));
        Self {
            seen: seen.collect(),
            ruled_out: ruled_out.map(fact).collect(),
            story: Story::new(case),
        }
    }

    /// Returns the facts with their times, those of all logs in order. Facts without a time come
    /// last.
    pub fn timeline(&self) -> Vec<(String, &Fact)> {
        let mut all: Vec<&Fact> = self.seen.iter().collect();
        let seconds = |fact: &Fact| fact.at.map_or(f64::MAX, |at| at.0);
        all.sort_by(|one, other| seconds(one).total_cmp(&seconds(other)));
        let time = |fact: &Fact| fact.at.map_or_else(String::new, |at| at.to_string());
        all.into_iter().map(|fact| (time(fact), fact)).collect()
    }

    /// Returns the lists that aren't empty, with their headings.
    fn lists(&self) -> impl Iterator<Item = (&'static str, &[Fact])> {
        let all = [("Facts", &self.seen[..]), ("Ruled out", &self.ruled_out)];
        all.into_iter().filter(|(_, facts)| !facts.is_empty())
    }

    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        for (heading, facts) in self.lists() {
            writeln!(out, "\n{heading}:")?;
            for Fact { text, place, .. } in facts {
                let text = wrapped(&format!("{text} ({place})"), width(WIDTH).saturating_sub(2));
                writeln!(out, "- {}", text.replace('\n', "\n  "))?;
            }
        }
        Ok(())
    }
}

/// Returns the latest facts of a log. A repeated one is listed once, with its last line.
fn of_log(case: &Case, host: &HostEvidence) -> Vec<(Place, String)> {
    let mut last: BTreeMap<String, (usize, Place, usize)> = BTreeMap::new();
    for (index, entry) in host.log.iter().enumerate() {
        if let Some(text) = describe_event(case, &entry.event) {
            let count = last.get(&text).map_or(0, |(.., count)| *count);
            last.insert(text, (index, entry.place, count + 1));
        }
    }
    let mut facts: Vec<_> = last.into_iter().collect();
    facts.sort_by_key(|(_, (index, ..))| *index);
    let older = facts.len().saturating_sub(LOG_FACTS_MAX);
    let facts = facts.into_iter().skip(older);
    facts
        .map(|(text, (_, place, count))| match count {
            1 => (place, text),
            _ => (place, format!("{text}, {count} times")),
        })
        .collect()
}

/// Describes an event. Returns `None` if the event says little, or if another event says the same.
#[expect(clippy::too_many_lines, reason = "one arm for each event")]
fn describe_event(case: &Case, event: &LogEvent) -> Option<String> {
    let state = |up: bool| if up { "up" } else { "down" };
    Some(match event {
        LogEvent::Starts => "corosync starts".into(),
        LogEvent::Ended(None) => "corosync exits".into(),
        LogEvent::Ended(Some(status)) => format!("corosync exits with status {status}"),
        LogEvent::Stopped => "corosync is told to stop".into(),
        LogEvent::Died(how) => format!("corosync dies: {how}"),
        LogEvent::Boots => "the host boots".into(),
        LogEvent::NoToken(_) => "the token is late".into(),
        LogEvent::TokenLost => "the token is lost".into(),
        LogEvent::Ring { joined, left, .. } => {
            let changes = [(left, "left"), (joined, "joined")].into_iter();
            let changes = changes.filter(|(nodes, _)| !nodes.is_empty());
            let changes = changes
                .map(|(nodes, verb)| format!(", {} {verb}", case.list(nodes.iter().copied())));
            format!("a new ring{}", changes.collect::<String>())
        }
        LogEvent::Vanished(nodes) if !nodes.is_empty() => {
            format!("no leave message from {}", case.list(nodes.iter().copied()))
        }
        LogEvent::Retransmits(_) => "lost messages are requested again".into(),
        LogEvent::PacketLoss => "packets get lost or are late".into(),
        LogEvent::CannotReceive => "it gives up waiting for messages".into(),
        LogEvent::Link { node, link, up } => {
            format!("link {link} to {} is {}", case.name(*node), state(*up))
        }
        LogEvent::Interface { ring, up } => format!("ring {ring} is {}", state(*up)),
        LogEvent::InterfaceGone | LogEvent::Unplugged => "its interface is down".into(),
        LogEvent::Unreadable { sender, .. } => match sender {
            Some(sender) => format!("a packet from {sender} can't be read"),
            None => "a packet can't be read".into(),
        },
        LogEvent::OtherDigest => "a packet has a wrong digest".into(),
        LogEvent::OtherCipher => "a packet can't be decrypted".into(),
        LogEvent::OtherTransport(sender) => format!("{sender} uses another transport"),
        LogEvent::OtherSender { address, port } => {
            format!("a packet from port {port} of {address} is rejected")
        }
        LogEvent::OwnAddress { link, address, .. } => {
            format!("link {link} is configured with {address}")
        }
        LogEvent::OtherVersion { guess, .. } => format!("a packet is of {guess}"),
        LogEvent::Refuses(node) => format!("the host of {} refuses packets", case.name(*node)),
        LogEvent::Unpinged(node) => {
            format!("the host of {} doesn't answer pings", case.name(*node))
        }
        LogEvent::HalfHeard(node) => format!("{} is alive, but outside", case.name(*node)),
        LogEvent::PortTaken => "its port is in use".into(),
        LogEvent::Isolated => "it can form no ring".into(),
        LogEvent::Quorate(true) => "it has quorum".into(),
        LogEvent::Quorate(false) => "it has no quorum".into(),
        LogEvent::WaitsForAll { votes, expected } => {
            format!("it waits for all nodes, with {votes} of {expected} votes")
        }
        LogEvent::WaitsForDevice => "it waits for the quorum device".into(),
        LogEvent::DeviceUnreachable => "the quorum device doesn't reach its server".into(),
        LogEvent::DeviceFails(error) => KnownMessage::fill(error.meaning, "it", "")
            .trim_end_matches('.')
            .to_lowercase(),
        LogEvent::Reload(node) => format!("{} requests a reload", case.name(*node)),
        LogEvent::ReloadRefused(why) => format!("it refuses a reload: {why}"),
        LogEvent::OldFile { newest, own } => {
            format!("its config_version is {own}, another node's {newest}")
        }
        LogEvent::Paused(_) => "its process was not scheduled".into(),
        LogEvent::LongPacketsLost(_) => "long packets get lost".into(),
        LogEvent::Fenced(node) => format!("{node} is fenced"),
        LogEvent::Error(text) | LogEvent::Failed(text) => format!("error: {text}"),
        LogEvent::Members(_)
        | LogEvent::Vanished(_)
        | LogEvent::Ready
        | LogEvent::Plugged
        | LogEvent::Leaves(_)
        | LogEvent::NoLinks(_)
        | LogEvent::Message(_) => return None,
    })
}

/// Returns what the last output of each tool shows.
fn of_tools(case: &Case, host: &HostEvidence) -> Vec<(Place, String)> {
    let mut facts = Vec::new();
    facts.extend(
        host.quorum
            .last()
            .map(|(place, it)| (*place, quorum(case, it))),
    );
    let last_links = match &host.links[..] {
        // `cfgtool -n` omits the unreachable nodes that `-s` has just listed.
        [.., whole, last] if last.1.omits && !whole.1.omits && whole.0.file == last.0.file => {
            Some(whole)
        }
        all => all.last(),
    };
    facts.extend(last_links.map(|(place, it)| (*place, links(case, it))));
    facts.extend(
        host.resources
            .last()
            .map(|(place, it)| (*place, resources(it))),
    );
    let neighbours = host.neighbours.iter();
    let nodes = neighbours.filter(|(address, _)| case.node_of(address).is_some());
    facts.extend(nodes.map(|(address, (card, place))| (*place, format!("{address} is at {card}"))));
    for (place, daemon) in [
        (host.no_daemon, "corosync"),
        (host.no_pacemaker, "Pacemaker"),
    ] {
        facts.extend(place.map(|place| (place, format!("a tool finds no {daemon}"))));
    }
    facts
}

fn quorum(case: &Case, quorum: &Quorum) -> String {
    let members = quorum
        .complete_members()
        .map_or_else(String::new, |members| {
            format!("members {}; ", case.list(members.keys().copied()))
        });
    let verdict = if quorum.quorate {
        "quorate"
    } else {
        "no quorum"
    };
    match quorum.expected {
        0 => format!("{members}{verdict}"),
        expected => format!("{members}{verdict}, {} of {expected} votes", quorum.total),
    }
}

fn links(case: &Case, links: &Links) -> String {
    let down = links.works.iter().filter(|(_, works)| !**works);
    let down: Vec<String> = down
        .map(|((node, link), _)| format!("link {link} to {}", case.name(*node)))
        .collect();
    match (&down[..], links.works.len()) {
        ([], 0) => "no link to another node is listed".into(),
        ([], _) => "all listed links are connected".into(),
        _ => format!("not connected: {}", down.join(", ")),
    }
}

fn resources(resources: &Resources) -> String {
    let lists = [
        ("online", &resources.online),
        ("offline", &resources.offline),
        ("unclean", &resources.unclean),
        ("stopped", &resources.stopped),
    ];
    let runs = resources
        .runs
        .iter()
        .map(|(name, nodes)| (format!("{name} on"), nodes));
    let lists = lists.into_iter().map(|(name, all)| (name.to_owned(), all));
    let parts = lists.chain(runs).filter(|(_, all)| !all.is_empty());
    let parts = parts.map(|(name, all)| {
        let all: Vec<&str> = all.iter().map(String::as_str).collect();
        format!("{name} {}", all.join(", "))
    });
    format!("Pacemaker shows {}", parts.collect::<Vec<_>>().join("; "))
}

/// Returns the causes that can't explain an outage, each with the reason.
fn ruled_out(case: &Case, outage: &Outage) -> Vec<(Place, String)> {
    let name = case.list(outage.outside.iter().copied());
    if outage.orderly {
        let text = format!("A crash or a cut of {name}: the ring changed without a timeout");
        return vec![(outage.place, text)];
    }
    let mut all = Vec::new();
    for host in outage.outside.iter().filter_map(|node| case.host(*node)) {
        all.extend(ruled_out_by_survival(case, host));
    }
    if all.is_empty() && !outage.is_unclear {
        let is_missing = |event: &LogEvent| matches!(event, LogEvent::Vanished(nodes) if *nodes == outage.outside);
        let lines = case.hosts.iter().flat_map(|host| host.entries(is_missing));
        let last = lines.rev().find(|entry| case.is_recent(entry.at, 0.0));
        let text = format!("A proper stop of {name} with its network up: no leave message arrived");
        all.extend(last.map(|entry| (entry.place, text)));
    }
    all
}

/// Returns the causes that are ruled out if a lost node's own log reports the loss of the others,
/// which shows that it kept running.
fn ruled_out_by_survival(case: &Case, host: &HostEvidence) -> Vec<(Place, String)> {
    let loss = losses(host).pop();
    let Some(loss) = loss.filter(|loss| !loss.orderly && case.is_recent(loss.entry.at, 20.0))
    else {
        return Vec::new();
    };
    let (name, place) = (case.host_name(host), loss.entry.place);
    let mut all = vec![(
        place,
        format!("A crash, stop or power loss of {name}: it ran on, and lost the others"),
    )];
    let is_about = |event: &LogEvent| matches!(event, LogEvent::Quorate(_) | LogEvent::Starts);
    let last: Option<&Entry> = host.entries(is_about).next_back();
    let is_quorate = host.last_quorum().is_some_and(|(_, quorum)| quorum.quorate);
    if let Some(entry) = last.filter(|entry| entry.event == LogEvent::Quorate(false) && !is_quorate)
    {
        all.push((
            entry.place,
            format!("A second quorum on {name}: it gave up its own"),
        ));
    }
    // Keys and ports only change at a start or a reload, and a wrong key would have been logged.
    let is_change = |event: &LogEvent| {
        matches!(
            event,
            LogEvent::Reload(_) | LogEvent::Unreadable { .. } | LogEvent::OtherDigest
        )
    };
    if !case.hosts.iter().any(|host| host.has_event(is_change)) {
        let text = format!("A wrong key or port on {name}: it was in their ring until then");
        all.push((place, text));
    }
    all
}

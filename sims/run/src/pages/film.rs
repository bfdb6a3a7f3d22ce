//! Turns a [`Timeline`] into the scenes that `ringwright-picture` draws, and says how long its
//! failover took.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ringwright_picture::{BrokenPath, Cause, Film, Machine, Resource, Scene, View};
use ringwright_step::Timeline;
use ringwright_step::host::LossCause;
use ringwright_step::script::{Link, ScriptCommand, text};
use ringwright_step::timeline::{Lane, Micros, State};

use super::story;

/// A path counts as broken between two losses that are at most this far apart, in µs. The nodes
/// retry a broken path at shorter intervals than this limit.
const LOSS_GAP_MAX: Micros = 5_000_000;

/// A sender and a receiver.
type Path = (u32, u32);

/// The faults that the script has caused so far.
#[derive(Default)]
struct Faults {
    /// The cause of each path that the script has broken.
    paths: BTreeMap<Path, String>,
    /// The machines whose interface is down, or has no address.
    unplugged: BTreeSet<u32>,
    /// The machines whose address another machine has too.
    twins: BTreeSet<u32>,
}

impl Faults {
    fn apply(&mut self, command: &ScriptCommand) {
        match command {
            ScriptCommand::Link { from, to, link } => {
                let paths = from.iter().flat_map(|a| to.iter().map(|b| (a.0, b.0)));
                for path in paths.filter(|(a, b)| a != b) {
                    match damage(link) {
                        Some(cause) => self.paths.insert(path, cause),
                        None => self.paths.remove(&path),
                    };
                }
            }
            ScriptCommand::Heal => self.paths.clear(),
            ScriptCommand::Down(node) | ScriptCommand::Flush(node) => {
                self.unplugged.insert(node.0);
            }
            ScriptCommand::Up(node) => _ = self.unplugged.remove(&node.0),
            ScriptCommand::Twin { of, on: true } => _ = self.twins.insert(of.0),
            ScriptCommand::Twin { of, on: false } => _ = self.twins.remove(&of.0),
            _ => {}
        }
    }
}

/// Says how a link loses packets; `None` if it doesn't.
fn damage(link: &Link) -> Option<String> {
    let cause = if link.cut || link.refused {
        "cut".into()
    } else if link.loss > 0 {
        format!("{} % loss", f64::from(link.loss) / 10.0)
    } else {
        return None;
    };
    Some(match link.only {
        Some(number) => format!("{cause} on link {number}"),
        None => cause,
    })
}

/// Returns the script's commands that had an effect, with their times.
fn commands(timeline: &Timeline) -> Vec<(Micros, ScriptCommand)> {
    let faults = timeline.faults.iter().filter(|fault| !fault.no_effect);
    let parsed = faults.filter_map(|fault| {
        let (_, command) = text::parse(&format!("0s {}", fault.command)).ok()?.pop()?;
        Some((fault.at, command))
    });
    parsed.collect()
}

/// Returns the periods of the broken paths that no command names, such as the paths to a twin.
fn loss_periods(timeline: &Timeline) -> Vec<(Path, LossCause, Micros, Micros)> {
    use LossCause::{TooLong, Unlisted, WrongKey, WrongOwner};
    let losses = timeline.losses.iter();
    let losses =
        losses.filter(|loss| [WrongOwner, WrongKey, Unlisted, TooLong].contains(&loss.cause));
    let mut losses: Vec<_> = losses
        .map(|loss| ((loss.sender, loss.receiver), loss.cause, loss.from))
        .collect();
    losses.sort_unstable();
    let periods = losses
        .chunk_by(|one, next| (one.0, one.1) == (next.0, next.1) && next.2 - one.2 <= LOSS_GAP_MAX);
    let periods = periods.map(|losses| {
        let (path, cause, first) = losses[0];
        (
            path,
            cause,
            first,
            losses[losses.len() - 1].2 + LOSS_GAP_MAX,
        )
    });
    periods.collect()
}

fn machine(lane: &Lane, at: Micros, faults: &Faults) -> Machine {
    let span = lane.span_at(at);
    let state = match span.state {
        State::Off => "stopped",
        State::Dead { .. } => "daemon dead",
        State::Paused => "paused",
        _ if faults.unplugged.contains(&lane.node) => "no network",
        State::SendOnly => "hears nothing",
        _ if !story::shows_membership(span) => "starting",
        _ => "",
    };
    // A paused daemon answers nobody, so its old view counts for nothing.
    let has_view = story::shows_membership(span) && span.state != State::Paused;
    Machine {
        id: lane.node,
        name: lane.name.clone(),
        view: has_view.then(|| View {
            members: span.members.clone(),
            is_quorate: span.quorate,
        }),
        state,
        has_twin: faults.twins.contains(&lane.node),
    }
}

/// Returns the film of a run. Its caption says how long the last fault took to overcome.
pub fn film(title: &str, timeline: &Timeline) -> Film {
    let (commands, losses) = (commands(timeline), loss_periods(timeline));
    let changes = (timeline.changes().into_iter())
        .chain(commands.iter().map(|(at, _)| *at))
        .chain(losses.iter().flat_map(|&(.., from, to)| [from, to]));
    let lanes = || timeline.lanes.iter().enumerate();
    let indices: BTreeMap<_, _> = lanes().map(|(index, lane)| (lane.node, index)).collect();
    let (mut faults, mut pending) = (Faults::default(), commands.iter().peekable());
    let scene_at = |at: Duration| {
        let at = Micros::try_from(at.as_micros()).expect("a time of the timeline");
        while let Some((_, command)) = pending.next_if(|(due, _)| *due <= at) {
            faults.apply(command);
        }
        let scripted = faults.paths.iter();
        let scripted = scripted.map(|(path, cause)| (*path, Cause::Other(cause.clone())));
        let present = losses
            .iter()
            .filter(|(.., from, to)| (*from..*to).contains(&at));
        let observed = present.filter_map(|&(path, cause, ..)| match cause {
            LossCause::WrongOwner => faults
                .twins
                .contains(&path.1)
                .then_some((path, Cause::Twin)),
            _ => Some((path, Cause::Other(cause.to_string()))),
        });
        let paths = scripted.chain(observed).filter_map(|((from, to), cause)| {
            let (from, to) = (*indices.get(&from)?, *indices.get(&to)?);
            (from != to).then_some(BrokenPath { from, to, cause })
        });
        let holders = lanes().filter(|(_, lane)| lane.span_at(at).floating);
        Scene {
            machines: lanes()
                .map(|(_, lane)| machine(lane, at, &faults))
                .collect(),
            paths: paths.collect(),
            resources: vec![Resource {
                name: "floating IP".into(),
                holders: holders.map(|(index, _)| index).collect(),
            }],
        }
    };
    let until = Duration::from_micros(timeline.until);
    let mut film = Film::new(title, changes.map(Duration::from_micros), until, scene_at);
    film.caption = caption(timeline, &commands);
    film
}

/// Returns the last millisecond in which the last fault is in force, or else the end of the run.
pub(crate) fn before_repair(timeline: &Timeline) -> Duration {
    let (fault, repairs) = last_fault(&commands(timeline));
    // A machine that merely starts late repairs nothing.
    let repair = repairs.first().filter(|_| fault > 0);
    let before = repair.map(|at| at.saturating_sub(1000));
    Duration::from_micros(before.unwrap_or(timeline.until))
}

/// Returns the time of the last fault, or 0 if there is none, and the times of the later repairs.
fn last_fault(commands: &[(Micros, ScriptCommand)]) -> (Micros, Vec<Micros>) {
    let is_repair = |command: &ScriptCommand| match command {
        ScriptCommand::Link { link, .. } => damage(link).is_none(),
        ScriptCommand::Twin { on, .. } => !on,
        ScriptCommand::Start { .. } | ScriptCommand::Resume(_) | ScriptCommand::Up(_) => true,
        other => matches!(other, ScriptCommand::Heal | ScriptCommand::Forget(_)),
    };
    let mut faults = commands.iter().filter(|(_, command)| !is_repair(command));
    let fault = faults.next_back().map_or(0, |(at, _)| *at);
    let later = commands.iter().map(|(at, _)| *at).filter(|at| *at > fault);
    (fault, later.collect())
}

/// Says how long the last fault took to overcome, and the repair that followed it.
fn caption(timeline: &Timeline, commands: &[(Micros, ScriptCommand)]) -> String {
    let (fault, later) = last_fault(commands);
    let second = |at: Micros| Duration::from_micros(at).as_secs_f64();
    let lead = match fault {
        0 => "From the start".into(),
        _ => format!("Failover from second {}", second(fault)),
    };
    let end = later.first().map_or(timeline.until, |repair| repair - 1);
    let repair = later.last().map(|&at| {
        let recovery = recovery(timeline, at, timeline.until);
        format!(" Repair from second {}: {recovery}.", second(at))
    });
    format!(
        "{lead}: {}.{}",
        recovery(timeline, fault, end),
        repair.unwrap_or_default()
    )
}

/// Says how long after `fault` the largest quorate ring and the floating address reached the states
/// that they have at `until`.
fn recovery(timeline: &Timeline, fault: Micros, until: Micros) -> String {
    let after = |at: Micros| {
        let time = Duration::from_micros(at - fault);
        format!("{:.2} s", time.as_secs_f64())
    };
    // A node that is paused or has lost members still shows its old ring, which doesn't serve.
    let serving = timeline.lanes.iter().filter(|lane| {
        let end = lane.span_at(until);
        let agrees = |other: &Lane| {
            let theirs = other.span_at(until);
            let is_running = story::shows_membership(theirs) && theirs.state != State::Paused;
            !end.members.contains(&other.node) || is_running && theirs.members == end.members
        };
        end.quorate && timeline.lanes.iter().all(agrees)
    });
    let ready = serving.map(|lane| {
        let end = lane.span_at(until);
        let spans = lane.spans.iter().rev().skip_while(|span| span.from > until);
        let alike = spans.take_while(|span| span.quorate && span.members == end.members);
        (end.members.len(), alike.last().unwrap_or(end).from)
    });
    let ring: String = match ready.max() {
        None => return "no working ring gets quorum".into(),
        Some((_, at)) if at <= fault => "the ring stays as it is".into(),
        Some((_, at)) => format!("{} to a new ring with quorum", after(at)),
    };
    let address = match story::holders(timeline)
        .into_iter()
        .rfind(|((from, _), _)| *from <= until)
    {
        Some(((at, _), holders)) if at > fault && holders.len() == 1 => {
            let name = story::name(timeline, holders[0]);
            format!(", {} to the floating IP on {name}", after(at))
        }
        Some((_, holders)) if holders.len() > 1 => {
            format!(", but {} machines have the floating IP", holders.len())
        }
        _ => String::new(),
    };
    ring + &address
}

//! Converts the steps of a replay to entries, which `ringwright replay` prints.
//!
//! It describes the journal's own records, such as starts and checkpoints, and leaves the node's
//! inputs and outputs to `input` and `event`.

use std::path::PathBuf;
use std::time::Duration;

use ringwright_node::unstable::Stack;
use ringwright_runtime::journal::{Checkpoint, HostEvent, Start};
use serde_json::{Value, json};

use super::entry::{Detail, Entry, EntryBody, Severity, local};
use super::event::{self, ids, list};
use super::input;
use super::replay::{Difference, Outcome, Position, ReplayEvent, ReplayStep, replay};

/// Replays a journal's files, and passes an entry for each event to `each`, in order of time.
///
/// Successive datagrams that were dropped for the same reason are combined into one entry, which is
/// reported after the last of them.
pub fn story(files: &[PathBuf], mut each: impl FnMut(Entry)) -> Outcome {
    let mut row: Option<(Entry, u64)> = None;
    let outcome = replay(files, |step| {
        let Some(body) = describe(&step) else {
            return;
        };
        let entry = body.timed(Duration::from_nanos(step.at.as_nanos()), step.wall);
        // Entries about single inputs don't interrupt a series of drops.
        if entry.kind != "dropped" && entry.detail == Detail::Inputs {
            each(entry);
            return;
        }
        if let Some((first, count)) = &mut row {
            if first.kind == entry.kind && first.text == entry.text {
                *count += 1;
                return;
            }
            each(counted(first.clone(), *count));
            row = None;
        }
        if entry.kind == "dropped" {
            row = Some((entry, 1));
        } else {
            each(entry);
        }
    });
    if let Some((first, count)) = row {
        each(counted(first, count));
    }
    outcome
}

fn counted(mut entry: Entry, count: u64) -> Entry {
    entry.values.insert("count".into(), count.into());
    if count > 1 {
        entry.text = format!("{} ({count} times)", entry.text);
    }
    entry
}

fn describe(step: &ReplayStep<'_>) -> Option<EntryBody> {
    Some(match &step.event {
        ReplayEvent::Part {
            file,
            head,
            version,
            continues,
        } => {
            let (name, part) = (file.display().to_string(), head.part);
            let text = format!("part {part} of a journal: {name}, written by ringwright {version}");
            let detail = if *continues {
                Detail::Groups
            } else {
                Detail::Rings
            };
            EntryBody::new("part", text)
                .with_detail(detail)
                .with("file", name)
                .with("part", part)
                .with("version", *version)
                .with("continues", *continues)
        }
        ReplayEvent::Start(start) => started(start),
        ReplayEvent::Resumed => resumed(step.node?),
        ReplayEvent::Input(input) => input::describe(input),
        ReplayEvent::Output(output) => event::output(output)?,
        ReplayEvent::Host(event) => host(event),
        ReplayEvent::Checkpoint(mark) => marked(mark),
        ReplayEvent::Different(difference) => different(difference),
        ReplayEvent::End(why) => EntryBody::new("end", *why),
        ReplayEvent::Torn(torn) => {
            let text = format!(
                "the file ends within a record, at byte {}: {} bytes that a crash cut off are ignored",
                torn.offset, torn.len
            );
            EntryBody::new("torn", text)
                .severity(Severity::Warning)
                .with("offset", torn.offset)
                .with("bytes", torn.len)
        }
        // A file that isn't a journal has no times; the summary reports it.
        ReplayEvent::Damaged(_) if step.wall == 0 => return None,
        ReplayEvent::Damaged(error) => {
            EntryBody::new("damaged", error.to_string()).severity(Severity::Bad)
        }
    })
}

fn started(start: &Start) -> EntryBody {
    let Start {
        config,
        stable,
        seed,
        ..
    } = start;
    let me = config.nodes().iter().find(|node| node.id == config.me());
    let name = me.map_or("", |node| node.name.as_str());
    let nodes: Vec<_> = config.nodes().iter().map(|node| node.id).collect();
    let (token, consensus) = (
        config.timing().token().as_millis(),
        config.timing().consensus().as_millis(),
    );
    let two_node = config.quorum().is_some_and(|quorum| quorum.two_node != 0);
    let called = if name.is_empty() {
        String::new()
    } else {
        format!(" ({name})")
    };
    let text = format!(
        "node {}{called} of {} starts: token {token} ms, consensus {consensus} ms, last ring sequence {}",
        config.me(),
        list(&nodes),
        stable.ring_seq
    );
    EntryBody::new("start", text)
        .with("node", config.me().0)
        .with("name", name)
        .with("nodes", ids(&nodes))
        .with("token_ms", json!(token))
        .with("consensus_ms", json!(consensus))
        .with("two_node", two_node)
        .with("ring_seq", stable.ring_seq)
        .with("seed", *seed)
}

fn resumed(node: &Stack) -> EntryBody {
    let (ring, members) = (node.ring_id(), node.engine().ring().members());
    let verdict = if node.is_quorate() {
        "quorate"
    } else {
        "not quorate"
    };
    let me = node.config().me();
    let text = format!(
        "node {me} resumes from a snapshot, in ring {ring} of {}, {verdict}: earlier events are missing",
        list(members)
    );
    EntryBody::new("resumed", text)
        .severity(Severity::Warning)
        .with("node", me.0)
        .with("ring", ring.to_string())
        .with("members", ids(members))
        .with("quorate", node.is_quorate())
}

fn host(event: &HostEvent) -> EntryBody {
    let severity = match event {
        HostEvent::AddressAwaited => Severity::Warning,
        HostEvent::AddressGone
        | HostEvent::NotBound(_)
        | HostEvent::SocketFailed(_)
        | HostEvent::NotSent(_) => Severity::Bad,
        _ => Severity::Plain,
    };
    EntryBody::new("host", host_words(event)).severity(severity)
}

/// Describes events on the node's host.
pub(super) fn host_words(event: &HostEvent) -> String {
    match event {
        HostEvent::AddressAwaited => "waits for its address, which this machine lacks".into(),
        HostEvent::AddressBack => "its address is on this machine again".into(),
        HostEvent::AddressGone => "its address was removed from this machine".into(),
        HostEvent::Bound => "a socket is bound".into(),
        HostEvent::NotBound(why) => format!("no socket can be bound: {why}"),
        HostEvent::SocketFailed(why) => format!("the socket failed: {why}"),
        HostEvent::NotSent(why) => format!("datagrams cannot be sent: {why}"),
        other => format!("{other:?}"),
    }
}

fn marked(mark: &Checkpoint) -> EntryBody {
    let (reached, counters) = (mark.reached, mark.counters);
    let text = format!(
        "mark: {} inputs, digest {:016x}",
        reached.inputs, reached.digest
    );
    EntryBody::new("mark", text)
        .with_detail(Detail::Groups)
        .with("inputs", reached.inputs)
        .with("digest", format!("{:016x}", reached.digest))
        .with("rejected", counters.rejected)
        .with("too_long", counters.too_long)
        .with("unsent", counters.unsent)
}

fn different(difference: &Difference) -> EntryBody {
    let place = |place: Position| -> Value {
        let time = local(place.wall).timestamp().to_string();
        json!({"input": place.input, "time": time})
    };
    EntryBody::new("different", difference.to_string())
        .severity(Severity::Bad)
        .with("version", difference.version.as_str())
        .with("from", place(difference.from))
        .with("to", place(difference.to))
}

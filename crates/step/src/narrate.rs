//! Formats a [`History`] as text, with one line for each event.
//!
//! The `replay` program prints this text, and a failing test includes it in its panic message.

use std::fmt::Write;

use ringwright_totem::Event;

use crate::history::{AppliedCommand, History, Record, RecordKind};
use crate::script::ScriptCommand;

/// The level of detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Faults, rings and quorum verdicts.
    Rings,
    /// Also phases, and dropped datagrams.
    Phases,
    /// Also every message.
    Messages,
}

/// Returns the story of a run: the actions applied to the cluster and the events of its nodes, in
/// chronological order.
#[must_use]
pub fn story(history: &History, detail: Detail) -> String {
    let mut story = String::new();
    let mut applied = history.applied.iter().peekable();
    for record in &history.records {
        while let Some(command) = applied.next_if(|applied| applied.at <= record.at) {
            write_command(&mut story, command, detail);
        }
        if let Some(text) = text(record, detail) {
            let _ = writeln!(
                story,
                "{:>14}  {:<5} {text}",
                record.at.to_string(),
                record.incarnation.to_string()
            );
        }
    }
    for command in applied {
        write_command(&mut story, command, detail);
    }
    story
}

/// Appends the line for a script command. Commands that send a message only appear at the highest
/// level of detail.
fn write_command(story: &mut String, applied: &AppliedCommand, detail: Detail) {
    let AppliedCommand {
        at,
        command,
        no_effect,
    } = applied;
    if detail == Detail::Messages || !matches!(command, ScriptCommand::Send { .. }) {
        let no_effect = if *no_effect { " (no effect)" } else { "" };
        let _ = writeln!(story, "{:>14}  ----- {command}{no_effect}", at.to_string());
    }
}

/// Returns the text of a record, or `None` if it needs a higher level of detail.
fn text(record: &Record, detail: Detail) -> Option<String> {
    let (needs, text) = match &record.kind {
        RecordKind::Event(event @ (Event::Regular(_) | Event::Quorum { .. })) => {
            (Detail::Rings, event.to_string())
        }
        RecordKind::Event(event) => (Detail::Phases, event.to_string()),
        RecordKind::Resource(event) => (Detail::Phases, event.to_string()),
        RecordKind::Holds { resource, until } => {
            let until = until.map_or(String::new(), |until| format!(" until {until}"));
            (Detail::Phases, format!("holds {resource}{until}"))
        }
        RecordKind::Loses(resource) => (Detail::Phases, format!("no longer holds {resource}")),
        RecordKind::Waits => (Detail::Rings, "waits for its address".into()),
        RecordKind::Bound(address) => (Detail::Phases, format!("is bound to {address}")),
        RecordKind::SendOnly(address) => (
            Detail::Rings,
            format!("receives nothing, bound to {address}"),
        ),
        RecordKind::Ended(end) => (Detail::Rings, format!("exits: {end}")),
        RecordKind::Sent(message) => (Detail::Messages, format!("sends {}", message.0)),
        RecordKind::Delivered { message, from, .. } => {
            let message = message.map_or("?".to_owned(), |message| message.0.to_string());
            (Detail::Messages, format!("delivers {message} from {from}"))
        }
        RecordKind::Membership { group, members, .. } => {
            (Detail::Phases, format!("group {group}: {members:?}"))
        }
        other => (Detail::Rings, format!("{other:?}")),
    };
    (detail >= needs).then_some(text)
}

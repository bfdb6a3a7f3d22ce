//! Chooses the log level and the rate limit for each event of the resource manager. The module
//! `log` writes the lines.

use ringwright_node::unstable::manager::Event;
use tracing::Level;

use super::{CHANGE_LINES, DETAIL_LINES, Log, REPEATABLE_LINES, Style};

impl Log {
    /// Logs a resource event.
    pub(crate) fn resource_event(&mut self, event: &Event) {
        self.write(style(event), format!("resources: {event}"));
    }
}

/// Returns how to log a resource event.
fn style(event: &Event) -> Style {
    use Event as E;
    let (level, kind, full_lines) = match event {
        E::NotPlaced(why) => (Level::ERROR, format!("not placed: {why}"), REPEATABLE_LINES),
        E::Fenced { node, failure } => {
            let level = failure.as_ref().map_or(Level::WARN, |_| Level::ERROR);
            (level, format!("fenced {node}"), CHANGE_LINES)
        }
        E::Done {
            node,
            resource,
            operation,
            result: (status, code),
            expected,
            ..
        } => {
            let expected = (*status, code) == (0, expected);
            let level = if expected { Level::INFO } else { Level::WARN };
            let kind = format!("{resource} {operation} {node} {status} {code}");
            (level, kind, DETAIL_LINES)
        }
        E::NotRenewed { resource, .. } => (
            Level::WARN,
            format!("not renewed {resource}"),
            REPEATABLE_LINES,
        ),
        E::Dropped { from, why } => (
            Level::WARN,
            format!("dropped {from} {why}"),
            REPEATABLE_LINES,
        ),
        E::LeaveBlockedByMaintenance { .. } | E::LeaveBlockedByFailedStop { .. } => {
            (Level::WARN, "stays".into(), CHANGE_LINES)
        }
        E::LeaseExpired { resource } => (Level::WARN, format!("lapsed {resource}"), DETAIL_LINES),
        E::RestartDelayed { resource, .. } => {
            (Level::WARN, format!("pauses {resource}"), DETAIL_LINES)
        }
        E::SelfFencing => (Level::ERROR, "resets".into(), CHANGE_LINES),
        E::ForeignConfiguration { .. } => {
            (Level::ERROR, "foreign configuration".into(), DETAIL_LINES)
        }
        E::MixedVersions { .. } => (Level::WARN, "features".into(), DETAIL_LINES),
        E::WaitingForLeases { resource, .. } => {
            (Level::INFO, format!("waits {resource}"), DETAIL_LINES)
        }
        E::Settled { .. } => (Level::INFO, "settled".into(), CHANGE_LINES),
        E::Planned { .. } => (Level::INFO, "planned".into(), CHANGE_LINES),
        E::Ended { .. } => (Level::INFO, "ended".into(), CHANGE_LINES),
        _ => (Level::INFO, "resources".into(), CHANGE_LINES),
    };
    Style::new(level, kind, full_lines)
}

//! Logs resource events.

use ringwright_node::manager::Event;
use tracing::Level;

use super::{CHANGE, Log, REPEATABLE, Style};

impl Log {
    /// Logs a resource event.
    pub(crate) fn resource_event(&mut self, event: &Event) {
        self.write(style(event), format!("resources: {event}"));
    }
}

fn style(event: &Event) -> Style {
    use Event as E;
    let (level, kind, free) = match event {
        E::NotPlaced(why) => (Level::ERROR, format!("not placed: {why}"), REPEATABLE),
        E::Fenced { node, failure } => {
            let level = failure.as_ref().map_or(Level::WARN, |_| Level::ERROR);
            (level, format!("fenced {node}"), CHANGE)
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
            (level, kind, CHANGE / 4)
        }
        E::NotRenewed { resource, .. } => {
            (Level::WARN, format!("not renewed {resource}"), REPEATABLE)
        }
        E::Dropped { from, why } => (Level::WARN, format!("dropped {from} {why}"), REPEATABLE),
        E::Stays { .. } | E::Stuck { .. } => (Level::WARN, "stays".into(), CHANGE),
        E::Lapsed { resource } => (Level::WARN, format!("lapsed {resource}"), CHANGE / 4),
        E::Pauses { resource, .. } => (Level::WARN, format!("pauses {resource}"), CHANGE / 4),
        E::Resets => (Level::ERROR, "resets".into(), CHANGE),
        E::Stranger { .. } => (Level::ERROR, "stranger".into(), CHANGE / 4),
        E::Features { .. } => (Level::WARN, "features".into(), CHANGE / 4),
        E::Waits { resource, .. } => (Level::INFO, format!("waits {resource}"), CHANGE / 4),
        E::Settled { .. } => (Level::INFO, "settled".into(), CHANGE),
        E::Planned { .. } => (Level::INFO, "planned".into(), CHANGE),
        E::Ended { .. } => (Level::INFO, "ended".into(), CHANGE),
        _ => (Level::INFO, "resources".into(), CHANGE),
    };
    Style::new(level, kind, free)
}

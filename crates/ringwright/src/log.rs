//! Logs cluster events.

#[cfg(feature = "resources")]
mod resources;

use std::fmt::Display;

use ringwright_node::group::PartialKind;
use ringwright_node::ring::Configuration;
use ringwright_node::{Event, ring};
use tokio::time::Instant;
use tracing::{Level, debug, error, info, warn};

use crate::repeats::{Repeats, Summary};

/// Number of lines of a kind that are logged before further ones are only summarized: `REPEATABLE` for events that a peer or a
/// resource can cause any number of times, `CHANGE` for events that follow a change in the cluster.
const REPEATABLE: u32 = 1;
const CHANGE: u32 = 20;

/// The level of an event, and a limit for similar ones.
struct Style {
    level: Level,
    /// Name of its kind: similar events are summarized together. Empty if each is logged.
    kind: String,
    free: u32,
}

impl Style {
    fn new(level: Level, kind: impl Display, free: u32) -> Self {
        Self {
            level,
            kind: kind.to_string(),
            free,
        }
    }

    /// Logs an event however often it occurs.
    fn always(level: Level) -> Self {
        Self::new(level, "", u32::MAX)
    }
}

/// The log of one node.
#[derive(Default)]
pub(crate) struct Log(Repeats<(Level, String)>);

impl Log {
    pub(crate) fn event(&mut self, event: &Event) {
        if let Some(style) = style(event) {
            self.write(style, event.to_string());
        } else {
            debug!("{event}");
        }
    }

    fn write(&mut self, style: Style, text: String) {
        let Style { level, kind, free } = style;
        if free == u32::MAX {
            return write(level, &text);
        }
        let line = self.0.take(Instant::now(), kind, free, (level, text));
        if let Some((level, text)) = line {
            write(level, &text);
        }
    }

    /// Logs the summaries that are due.
    pub(crate) fn summarize(&mut self) {
        self.0
            .due(Instant::now())
            .into_iter()
            .for_each(write_summary);
    }

    /// Logs the remaining summaries at the end.
    pub(crate) fn end(&mut self) {
        self.0
            .rest(Instant::now())
            .into_iter()
            .for_each(write_summary);
    }
}

fn write_summary(summary: Summary<(Level, String)>) {
    let Summary {
        count,
        time,
        last: (level, text),
    } = summary;
    write(
        level,
        &format!("{count} more like this in {} s: {text}", time.as_secs()),
    );
}

fn write(level: Level, text: &str) {
    match level {
        Level::ERROR => error!("{text}"),
        Level::WARN => warn!("{text}"),
        Level::INFO => info!("{text}"),
        _ => debug!("{text}"),
    }
}

/// Returns `None` for events that are only useful for debugging.
fn style(event: &Event) -> Option<Style> {
    Some(match event {
        Event::Ring(event) => return ring_style(event),
        Event::Transitional(Configuration { left, .. }) if left.is_empty() => return None,
        Event::Transitional(_) => Style::new(Level::WARN, "left", CHANGE),
        Event::Regular(_) => Style::new(Level::INFO, "ring", CHANGE),
        Event::Synchronised(_) => Style::new(Level::INFO, "synchronised", CHANGE),
        Event::Quorum { quorate: true, .. } => Style::new(Level::INFO, "quorum", CHANGE),
        Event::Quorum { .. } => Style::new(Level::WARN, "quorum", CHANGE),
        Event::QuorumNotice(notice) => Style::new(Level::WARN, format!("{notice:?}"), CHANGE / 4),
        Event::ConfigTooOld { .. } | Event::Killed { .. } => Style::always(Level::ERROR),
        Event::Reload { .. } => Style::new(Level::INFO, "reload", CHANGE),
        Event::Part { part, .. } if part.kind == PartialKind::First => {
            Style::new(Level::WARN, "long message", REPEATABLE)
        }
        Event::Undeliverable { from, .. } => {
            Style::new(Level::WARN, format!("undeliverable {from}"), REPEATABLE)
        }
        _ => return None,
    })
}

fn ring_style(event: &ring::Event) -> Option<Style> {
    use ring::Event as E;
    Some(match event {
        // Each reason is its own kind, so that one does not hide another.
        E::Gather(_) => Style::new(Level::INFO, event, CHANGE),
        E::TokenLate(_) => Style::new(Level::WARN, "token late", REPEATABLE),
        E::Implausible(_) => Style::new(Level::WARN, event, REPEATABLE),
        E::FailedToReceive => Style::new(Level::ERROR, "failed to receive", CHANGE / 4),
        E::Left(node) => Style::new(Level::INFO, format!("goodbye {node}"), CHANGE / 4),
        E::Apart(node) => Style::new(Level::WARN, format!("apart {node}"), CHANGE),
        E::Stalled(node, _) => Style::new(Level::WARN, format!("stalled {node}"), CHANGE),
        E::Paused => Style::new(Level::WARN, "paused", CHANGE / 4),
        E::Mode(ring::Mode::FastDespite(..), _) => Style::new(Level::WARN, "mode", CHANGE),
        E::Mode(..) => Style::new(Level::INFO, "mode", CHANGE),
        E::Renumbered(_) => Style::always(Level::WARN),
        _ => return None,
    })
}

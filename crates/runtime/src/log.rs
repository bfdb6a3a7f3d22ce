//! Writes a node's events to the `tracing` log.
//!
//! This module chooses the level of each event, and limits how often similar events are logged, so
//! that a flapping peer can't flood the log.

mod loss;
#[cfg(feature = "resources")]
mod resources;

use std::fmt::Display;
use std::time::Duration;

use ringwright_totem::Event;
use ringwright_totem::group::PartialKind;
use ringwright_totem::quorum::Notice;
use ringwright_totem::ring::{self, Configuration};
use tokio::time::Instant;
use tracing::{Level, debug, error, info, warn};

use self::loss::LossMeter;
use crate::repeats::{Repeats, Summary};

/// How many lines of one kind are logged before further lines are only summarised, for events that
/// a peer or a resource can cause any number of times.
const REPEATABLE_LINES: u32 = 1;
/// The limit on log lines for events that follow a change in the cluster.
const CHANGE_LINES: u32 = 20;

/// How long a node that has just started may lack quorum without a warning. Its peers may be
/// starting too.
const FIRST_QUORUM_PATIENCE: Duration = Duration::from_secs(20);
/// The time after a wait for the disk in which the ring notices that it has stood still.
const NOTICE_TIME: Duration = Duration::from_millis(100);

/// How an event is logged: its level, and the limit for similar events.
struct Style {
    level: Level,
    /// The name of the event's kind. Events of the same kind are summarised together. It is empty
    /// if every event is logged.
    kind: String,
    /// How many events of this kind are logged in full before the rest are summarised.
    full_lines: u32,
}

impl Style {
    fn new(level: Level, kind: impl Display, free: u32) -> Self {
        Self {
            level,
            kind: kind.to_string(),
            full_lines: free,
        }
    }

    /// Logs an event however often it occurs.
    fn always(level: Level) -> Self {
        Self::new(level, "", u32::MAX)
    }
}

/// The log of one node.
#[derive(Default)]
pub(crate) struct Log {
    /// The kinds of lines that were logged recently.
    repeats: Repeats<(Level, String)>,
    /// Notices packet loss, for which the node reports no event.
    loss: LossMeter,
    /// False until the node has had quorum, or has waited for it too long.
    expects_quorum: bool,
    /// Until then: since when the node lacks quorum, and the last line that says so.
    first_wait: Option<(Instant, String)>,
    /// When the node had stored its first ring sequence number.
    first_stored_at: Option<Instant>,
}

impl Log {
    /// Warns if the ring's counters show that packets get lost.
    pub(crate) fn ring_counters(&mut self, now: Instant, stats: &ring::Stats) {
        if let Some(rotations) = self.loss.measure(now, stats) {
            let style = Style::new(Level::WARN, "packet loss", REPEATABLE_LINES);
            self.write(style, rotations.to_string());
        }
    }

    /// Notes that the node has waited for its disk.
    pub(crate) fn on_stored(&mut self) {
        self.first_stored_at.get_or_insert_with(Instant::now);
    }

    pub(crate) fn event(&mut self, event: &Event) {
        if let Some(mut style) = style(event) {
            match event {
                Event::Quorum { quorate: true, .. } => {
                    (self.expects_quorum, self.first_wait) = (true, None);
                }
                // Every node starts alone, so that alone is no reason for a warning.
                Event::Quorum { .. } if !self.expects_quorum => {
                    style.level = Level::INFO;
                    let since = self.first_wait.take().map(|(since, _)| since);
                    self.first_wait = Some((since.unwrap_or_else(Instant::now), event.to_string()));
                }
                Event::QuorumNotice(Notice::Waiting { .. }) if !self.expects_quorum => {
                    style.level = Level::INFO;
                }
                // Every start waits for the disk, before any peer could miss this node.
                Event::Ring(ring::Event::Paused)
                    if self
                        .first_stored_at
                        .is_some_and(|at| at.elapsed() < NOTICE_TIME) =>
                {
                    style.level = Level::INFO;
                }
                _ => {}
            }
            self.write(style, event.to_string());
        } else {
            debug!("{event}");
        }
    }

    fn write(&mut self, style: Style, text: String) {
        let Style {
            level,
            kind,
            full_lines: free,
        } = style;
        if free == u32::MAX {
            return write(level, &text);
        }
        let line = self.repeats.take(Instant::now(), kind, free, (level, text));
        if let Some((level, text)) = line {
            write(level, &text);
        }
    }

    /// Logs the summaries that are due, and warns if the first quorum is overdue.
    pub(crate) fn summarize(&mut self, now: Instant) {
        let is_overdue = |(since, _): &mut (Instant, _)| now - *since >= FIRST_QUORUM_PATIENCE;
        if let Some((_, line)) = self.first_wait.take_if(is_overdue) {
            self.expects_quorum = true;
            warn!("still waiting for the first quorum: {line}");
        }
        self.repeats.due(now).into_iter().for_each(write_summary);
    }

    /// Logs the remaining summaries at the end.
    pub(crate) fn end(&mut self) {
        self.repeats
            .remaining_summaries(Instant::now())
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

/// Returns how to log an event, or `None` if it is only useful for debugging.
fn style(event: &Event) -> Option<Style> {
    Some(match event {
        Event::Ring(event) => return ring_style(event),
        // A regular configuration follows with its own line, so the transitional one only matters
        // if it names lost nodes.
        Event::Transitional(Configuration { left, .. }) if left.is_empty() => return None,
        Event::Transitional(_) => Style::new(Level::WARN, "left", CHANGE_LINES),
        Event::Regular(_) => Style::new(Level::INFO, "ring", CHANGE_LINES),
        Event::Synchronised(_) => Style::new(Level::INFO, "synchronised", CHANGE_LINES),
        Event::Quorum { quorate: true, .. } => Style::new(Level::INFO, "quorum", CHANGE_LINES),
        Event::Quorum { .. } => Style::new(Level::WARN, "quorum", CHANGE_LINES),
        Event::QuorumNotice(notice) => {
            Style::new(Level::WARN, format!("{notice:?}"), CHANGE_LINES / 4)
        }
        Event::ConfigTooOld { .. } | Event::Killed { .. } => Style::always(Level::ERROR),
        Event::Reload { .. } => Style::new(Level::INFO, "reload", CHANGE_LINES),
        Event::Part { part, .. } if part.kind == PartialKind::First => {
            Style::new(Level::WARN, "long message", REPEATABLE_LINES)
        }
        Event::Undeliverable { from, .. } => Style::new(
            Level::WARN,
            format!("undeliverable {from}"),
            REPEATABLE_LINES,
        ),
        _ => return None,
    })
}

fn ring_style(event: &ring::Event) -> Option<Style> {
    use ring::Event as E;
    Some(match event {
        // Each reason counts as a kind of its own, so that a frequent reason doesn't hide a rare
        // one.
        E::Gather(_) => Style::new(Level::INFO, event, CHANGE_LINES),
        E::TokenLate(_) => Style::new(Level::WARN, "token late", REPEATABLE_LINES),
        E::Implausible(_) => Style::new(Level::WARN, event, REPEATABLE_LINES),
        E::FailedToReceive => Style::new(Level::ERROR, "failed to receive", CHANGE_LINES / 4),
        E::Left(node) => Style::new(Level::INFO, format!("goodbye {node}"), CHANGE_LINES / 4),
        E::CannotJoin(node) => Style::new(Level::WARN, format!("apart {node}"), CHANGE_LINES),
        E::Stalled(node, _) => Style::new(Level::WARN, format!("stalled {node}"), CHANGE_LINES),
        E::MembersUnheard(_) => Style::new(Level::WARN, "members unheard", CHANGE_LINES),
        E::MembersHeard => Style::new(Level::INFO, "members heard", CHANGE_LINES),
        E::Paused => Style::new(Level::WARN, "paused", CHANGE_LINES / 4),
        E::Mode(ring::Mode::FastDespite(..), _) => Style::new(Level::WARN, "mode", CHANGE_LINES),
        E::Mode(..) => Style::new(Level::INFO, "mode", CHANGE_LINES),
        E::Renumbered(_) => Style::always(Level::WARN),
        _ => return None,
    })
}

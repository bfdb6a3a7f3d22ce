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
/// The same limit for events that follow a change in the cluster. It is high enough to show a few
/// changes in a row in full.
const CHANGE_LINES: u32 = 20;
/// The same limit for events that a change causes only once or twice, or that have a kind for each
/// node or resource.
const DETAIL_LINES: u32 = 5;

/// How long a node that has just started may lack quorum without a warning. Its peers may be
/// starting too.
const FIRST_QUORUM_PATIENCE: Duration = Duration::from_secs(20);
/// A pause that the ring reports within this time after the first write to the disk is attributed
/// to that write.
const NOTICE_TIME: Duration = Duration::from_millis(100);

/// How an event is logged: its level, and the limit for similar events.
struct Style {
    level: Level,
    /// `None` if every event is logged.
    limit: Option<Limit>,
}

struct Limit {
    /// Events of the same kind and level are summarised together. A peer must not be able to make
    /// up kinds, since each takes memory and gets lines of its own.
    kind: String,
    /// How many events of this kind are logged in full before the rest are summarised.
    full_lines: u32,
}

impl Style {
    fn new(level: Level, kind: impl Display, full_lines: u32) -> Self {
        let kind = kind.to_string();
        let limit = Some(Limit { kind, full_lines });
        Self { level, limit }
    }

    /// Logs an event however often it occurs.
    fn always(level: Level) -> Self {
        Self { level, limit: None }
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
    /// While no quorum is expected yet: when the wait for it began, and the last line about it.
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
        let Some(mut style) = style(event) else {
            return debug!("{event}");
        };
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
    }

    fn write(&mut self, style: Style, text: String) {
        let level = style.level;
        let Some(Limit { kind, full_lines }) = style.limit else {
            return write(level, &text);
        };
        // A summary has the level of its last line, so it would hide warnings among other lines.
        let kind = format!("{level} {kind}");
        let line = self
            .repeats
            .admit(Instant::now(), kind, full_lines, (level, text));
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
        self.repeats
            .take_due(now)
            .into_iter()
            .for_each(write_summary);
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
        period,
        last: (level, text),
    } = summary;
    write(
        level,
        &format!("{count} more like this in {} s: {text}", period.as_secs()),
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
            // The fields of a notice are left out, because a peer chooses some of them.
            let variant = std::mem::discriminant(notice);
            Style::new(Level::WARN, format!("notice {variant:?}"), DETAIL_LINES)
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
        E::FailedToReceive => Style::new(Level::ERROR, "failed to receive", DETAIL_LINES),
        E::Left(node) => Style::new(Level::INFO, format!("goodbye {node}"), DETAIL_LINES),
        E::CannotJoin(node) => Style::new(Level::WARN, format!("apart {node}"), CHANGE_LINES),
        E::Stalled(node, _) => Style::new(Level::WARN, format!("stalled {node}"), CHANGE_LINES),
        E::MembersUnheard(_) => Style::new(Level::WARN, "members unheard", CHANGE_LINES),
        E::MembersHeard => Style::new(Level::INFO, "members heard", CHANGE_LINES),
        E::Paused => Style::new(Level::WARN, "paused", DETAIL_LINES),
        E::Mode(ring::Mode::FastDespite(..), _) => Style::new(Level::WARN, "mode", CHANGE_LINES),
        E::Mode(..) => Style::new(Level::INFO, "mode", CHANGE_LINES),
        E::Renumbered(_) => Style::always(Level::WARN),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use ringwright_totem::NodeId;

    use super::*;

    /// Returns the level and the count of each summary.
    fn summaries(mut log: Log) -> Vec<(Level, u64)> {
        let summaries = log.repeats.remaining_summaries(Instant::now());
        summaries.iter().map(|it| (it.last.0, it.count)).collect()
    }

    #[test]
    fn a_peer_cannot_evade_the_limit_by_varying_a_notice() {
        let mut log = Log::default();
        for node in 0..DETAIL_LINES + 100 {
            let (from, node) = (NodeId(2), NodeId(node));
            log.event(&Event::QuorumNotice(Notice::Impostor { from, node }));
        }
        assert_eq!(summaries(log), [(Level::WARN, 100)]);
    }

    #[test]
    fn warnings_are_summarised_as_warnings() {
        let mut log = Log::default();
        for level in [Level::WARN, Level::WARN, Level::INFO] {
            log.write(Style::new(level, "quorum", 1), String::new());
        }
        assert_eq!(summaries(log), [(Level::WARN, 1)]);
    }
}

//! Chooses which of the links to a node carry a message, according to corosync's `link_mode`.

use ringwright_totem::Instant;

use crate::knet::config::Mode;
use crate::knet::link::Link;

/// A set of links as a bit mask.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LinkSet(u8);

impl LinkSet {
    pub(crate) const ALL: Self = Self(u8::MAX);

    pub(crate) fn has(self, link: u8) -> bool {
        self.0 & (1 << link) != 0
    }

    /// Returns true if this link is the only one.
    pub(crate) fn is_only(self, link: u8) -> bool {
        self.0 == 1 << link
    }

    fn with(self, link: Option<&Link>) -> Self {
        Self(self.0 | link.map_or(0, |link| 1 << link.number))
    }
}

/// Returns the links for the next message to a node. `turn` is the link that carried the last
/// message.
///
/// If the chosen link is suspect, the message is also sent on the best link that isn't suspect.
/// Receivers drop duplicates.
pub(crate) fn choose(mode: Mode, links: &[Link], turn: &mut u8, now: Instant) -> LinkSet {
    let up = || links.iter().filter(|link| link.is_up);
    let chosen = match mode {
        Mode::Active => return up().fold(LinkSet::default(), |set, link| set.with(Some(link))),
        Mode::Passive => best(up()),
        Mode::RoundRobin => {
            let next = up().find(|link| *turn < link.number);
            next.or_else(|| up().next())
        }
    };
    *turn = chosen.map_or(*turn, |link| link.number);
    let set = LinkSet::default().with(chosen);
    if chosen.is_some_and(|link| link.is_suspect(now)) {
        return set.with(best(up().filter(|link| !link.is_suspect(now))));
    }
    set
}

/// Returns the link with the highest priority; among equals, the link with the lowest number.
fn best<'a>(links: impl Iterator<Item = &'a Link>) -> Option<&'a Link> {
    links.reduce(|best, link| {
        if link.priority > best.priority {
            link
        } else {
            best
        }
    })
}

//! **Internal to ringwright: any release may change it.**
//!
//! Draws a cluster: its machines grouped by their rings, the broken paths and their causes, who has
//! quorum, and who holds each resource. A [`Scene`] is one moment, and [`player`] shows whole runs
//! side by side. The README, the pages of simulations and of failing tests, and the simulator for
//! browsers all use this crate.

mod draw;
mod layout;
mod scene;

use std::fmt::Write;
use std::time::Duration;

pub use draw::escape;
pub use scene::{BrokenPath, Cause, Machine, Resource, Scene, View};

/// The style sheet of pictures and players. It follows the page's `color-scheme`.
pub const STYLE: &str = include_str!("picture.css");
/// The script that makes a [`player`] work. It has to come after the player in its page.
pub const SCRIPT: &str = include_str!("player.js");

/// The most scenes of a film.
const SCENES_MAX: u32 = 500;

/// One run of a cluster, as a sequence of scenes.
#[derive(Clone, Debug)]
pub struct Film {
    /// The heading of each scene, such as the software that runs.
    pub title: String,
    /// A sentence below the picture.
    pub caption: String,
    /// Each scene with the time from which it holds, in ascending order. A film has at least one
    /// scene.
    scenes: Vec<(Duration, Scene)>,
}

impl Film {
    /// Creates the film of a run that ends at `until`, and in which something may change at these
    /// times. `scene_at` is called with ascending times. Of many changes in a short time, only the
    /// last is kept, which bounds the size of the page.
    pub fn new(
        title: &str,
        changes: impl IntoIterator<Item = Duration>,
        until: Duration,
        mut scene_at: impl FnMut(Duration) -> Scene,
    ) -> Self {
        let mut times: Vec<_> = changes.into_iter().filter(|at| *at <= until).collect();
        times.sort_unstable();
        let slice = |at: &Duration| at.as_nanos() / (until / SCENES_MAX).as_nanos().max(1);
        let slices = times.chunk_by(|one, next| slice(one) == slice(next));
        let lasts = slices.map(|slice| slice[slice.len() - 1]);
        let times = [Duration::ZERO].into_iter().chain(lasts);
        let mut scenes: Vec<_> = times.map(|at| (at, scene_at(at))).collect();
        scenes.dedup_by(|next, one| next.1 == one.1);
        Self {
            title: title.into(),
            caption: String::new(),
            scenes,
        }
    }

    /// Returns the last scene as an SVG file, for light and dark backgrounds.
    #[must_use]
    pub fn last_picture(&self) -> String {
        // A program that doesn't know `light-dark` skips that declaration, and keeps the first.
        let style = STYLE.split_inclusive(['{', ';']).map(|declaration| {
            let light = declaration.split_once("light-dark(");
            let light = light.and_then(|(name, colours)| Some((name, colours.split_once(',')?.0)));
            let fallback = light.map(|(name, colour)| format!("{name}{colour};"));
            fallback.unwrap_or_default() + declaration
        });
        let style: String = style.collect();
        let head = format!("<style>:root {{ color-scheme: light dark; }}\n{style}</style>\n");
        draw::svg(&self.title, &self.scenes[self.scenes.len() - 1].1, &head)
    }
}

/// Returns the HTML that shows films side by side, with one play button and one slider. It opens at
/// the time `opening`. The page also needs [`STYLE`] and [`SCRIPT`].
#[must_use]
pub fn player(films: &[Film], until: Duration, opening: Duration) -> String {
    let [end, start] = [until, opening].map(|time| time.as_nanos().div_ceil(1_000_000));
    let mut html = format!(
        "<cluster-player><div class=\"controls\"><button type=\"button\">Play</button>\
         <input type=\"range\" aria-label=\"Simulated time\" max=\"{end}\" value=\"{start}\">\
         <output></output></div><div class=\"films\">\n"
    );
    for film in films {
        let shown = film.scenes.partition_point(|(at, _)| *at <= opening) - 1;
        let first = draw::svg(&film.title, &film.scenes[shown].1, "");
        let caption = escape(&film.caption);
        let _ = writeln!(
            html,
            "<figure><div>{first}</div><figcaption>{caption}</figcaption>"
        );
        for (at, scene) in &film.scenes {
            let (at, svg) = (at.as_millis(), draw::svg(&film.title, scene, ""));
            let _ = writeln!(html, "<template data-at=\"{at}\">{svg}</template>");
        }
        html.push_str("</figure>\n");
    }
    html + "</div></cluster-player>\n"
}

#[cfg(test)]
mod tests;

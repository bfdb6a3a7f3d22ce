//! Simulations and journals both yield a timeline. The module `story` describes it in words, `film`
//! shows the cluster at each moment, `figure` draws a lane for each node, and `html` puts them on a
//! page.
#![expect(
    clippy::missing_panics_doc,
    reason = "only ringwright's own programs use it"
)]

pub mod escape;
pub mod figure;
mod film;
pub mod html;
pub mod story;

pub(crate) use film::before_repair;
pub use film::film;

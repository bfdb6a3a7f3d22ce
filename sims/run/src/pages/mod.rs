//! Simulations and journals both yield a timeline. The module `story` describes it in words, `figure` draws it, and `html` puts both on a
//! page.
#![expect(
    clippy::missing_panics_doc,
    reason = "only ringwright's own programs use it"
)]

pub mod escape;
pub mod figure;
pub mod html;
pub mod story;

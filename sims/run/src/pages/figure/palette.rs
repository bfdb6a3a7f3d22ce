//! The named colours of figures, charts and pages, for light and dark backgrounds.
//!
//! The hues of the states are those of Okabe and Ito, which colour-blind readers can distinguish.
//! The states also have patterns, so that nothing depends on colour alone.

use std::fmt::Write;

/// Name, colour on white, colour on black.
const COLOURS: [Colour; 27] = [
    ("ink", "#1b1f24", "#e8eaed"),
    ("muted", "#5a6470", "#a3acb8"),
    ("paper", "#ffffff", "#14171b"),
    ("panel", "#f4f6f8", "#1d2127"),
    ("line", "#d3d8de", "#383f48"),
    ("accent", "#0b5cad", "#7fbfff"),
    ("off", "#ffffff", "#14171b"),
    ("loading", "#d9dde2", "#4a515b"),
    ("waiting", "#f7ef94", "#6b6414"),
    ("gather", "#f7c873", "#8a5f00"),
    ("commit", "#b5def7", "#2f78a6"),
    ("recovery", "#62a9d8", "#0e4f80"),
    ("operational", "#a6e0cb", "#0b6b50"),
    ("paused", "#c3c8cf", "#4d545e"),
    ("send-only", "#ee9a6d", "#9a4310"),
    ("dead", "#33383f", "#000000"),
    ("dead-ink", "#ffffff", "#ff9b9b"),
    ("quorate", "#cfe3fb", "#1e4573"),
    ("holds", "#e3a9c9", "#93476f"),
    ("alarm", "#c1121f", "#ff6b6b"),
    ("alarm-ink", "#ffffff", "#250004"),
    ("flag", "#fff1cf", "#3b2d0b"),
    ("flag-edge", "#a86a00", "#e3a63a"),
    ("loss-path", "#5a6470", "#a3acb8"),
    ("loss-address", "#9b4f96", "#d38fce"),
    ("loss-closed", "#a67c00", "#d9b84a"),
    ("loss-refused", "#0072b2", "#6ab7ea"),
];

/// Returns declarations of all colours as custom properties.
pub fn properties(dark: bool) -> String {
    COLOURS.iter().fold(String::new(), |mut text, entry| {
        let (name, light, black) = entry;
        let _ = write!(text, "--{name}:{};", if dark { black } else { light });
        text
    })
}

/// Replaces the custom properties in a style sheet with the light colours, for programs that don't
/// support them.
pub fn inline_light_colours(css: &str) -> String {
    put(css, |(_, light, _)| light)
}

/// Replaces the custom properties with the dark colours.
pub fn fixed_dark(css: &str) -> String {
    put(css, |(_, _, black)| black)
}

type Colour = (&'static str, &'static str, &'static str);

fn put(css: &str, of: impl Fn(&Colour) -> &'static str) -> String {
    let put =
        |css: String, colour: &Colour| css.replace(&format!("var(--{})", colour.0), of(colour));
    COLOURS.iter().fold(css.to_owned(), put)
}

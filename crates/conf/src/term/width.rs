//! Determines the width of the terminal, and wraps text to it. Colour codes don't count towards the
//! length of a line.

/// Minimum width: below this, long lines are easier to read than one or two words per line.
const WIDTH_MIN: usize = 40;

/// Returns the width for standard output in columns: the terminal's, but at most `max`, which also
/// applies to files and pipes.
pub fn width(max: usize) -> usize {
    let terminal = cfg_select! {
        any(unix, windows) => terminal_size::terminal_size_of(std::io::stdout()).map(|(width, _)| width.0.into()),
        _ => None,
    };
    fitted(terminal, max)
}

fn fitted(terminal: Option<usize>, max: usize) -> usize {
    // A terminal with an unknown size reports 0.
    let known = terminal.filter(|&columns| columns > 0);
    known.unwrap_or(max).max(WIDTH_MIN).min(max)
}

/// Wraps text at spaces to at most `width` characters per line.
pub fn wrapped(text: &str, width: usize) -> String {
    let (mut lines, mut column) = (String::new(), 0);
    for word in text.split(' ') {
        let length = anstream::adapter::strip_str(word)
            .to_string()
            .chars()
            .count();
        if column > 0 && column + 1 + length > width {
            lines.push('\n');
            column = 0;
        } else if column > 0 {
            lines.push(' ');
            column += 1;
        }
        lines.push_str(word);
        column += length;
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_width_follows_the_terminal_within_bounds() {
        assert_eq!(fitted(Some(80), 100), 80);
        assert_eq!(fitted(Some(200), 100), 100);
        assert_eq!(fitted(Some(10), 100), WIDTH_MIN);
        assert_eq!(fitted(Some(0), 100), 100);
        assert_eq!(fitted(None, 100), 100);
    }

    #[test]
    fn text_wraps_at_spaces() {
        assert_eq!(wrapped("one two three four", 9), "one two\nthree\nfour");
        assert_eq!(wrapped("unbreakable", 3), "unbreakable");
        assert_eq!(wrapped("", 3), "");
    }
}

//! Fits the lines of reports into 100 columns.

/// The width of a report, in characters.
const WIDTH: usize = 100;

/// Breaks long lines at spaces, and indents their continuations.
pub(super) fn wrap(text: &str) -> String {
    let mut wrapped = String::new();
    for line in text.lines() {
        let mut column = 0;
        for (index, word) in line.split(' ').enumerate() {
            let len = word.chars().count();
            if index > 0 && column + 1 + len > WIDTH {
                wrapped += "\n    ";
                column = 4;
            } else if index > 0 {
                wrapped.push(' ');
                column += 1;
            }
            wrapped += word;
            column += len;
        }
        wrapped.push('\n');
    }
    wrapped.trim_end().into()
}

/// Cuts a text to as many characters as fit into so many lines, and wraps the result.
pub(super) fn cut(text: &str, lines: usize) -> String {
    let (text, most) = (text.replace('\n', " "), WIDTH * lines);
    if text.chars().count() <= most {
        wrap(&text)
    } else {
        wrap(&(text.chars().take(most - 1).collect::<String>() + "…"))
    }
}

/// Returns a number with its noun, such as "1 seed" or "2 seeds".
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

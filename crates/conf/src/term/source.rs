//! Renders a diagnostic together with the lines of corosync.conf that it refers to, as a compiler
//! does.

use annotate_snippets::{Annotation, AnnotationKind, Group, Level, Renderer, Snippet};

use crate::{Diagnostic, Span};

/// Draws a parser diagnostic; `source` is the file it refers to.
pub fn diagnostic(source: &str, found: &Diagnostic) -> String {
    let level = if found.is_error() {
        Level::ERROR
    } else {
        Level::WARNING
    };
    let title = level.primary_title(found.message.as_str()).id(found.code);
    let place = snippet(&found.file, source, &[(found.span, "", true)]);
    let help = found.help.as_deref().map(|help| Level::HELP.message(help));
    let group = Group::with_title(title).element(place).elements(help);
    Renderer::styled().render(&[group])
}

/// Returns the source lines from the first to the last annotation. An annotation is a span, its
/// text, and whether it is primary.
pub fn snippet<'a>(
    name: &'a str,
    source: &'a str,
    marked: &[(Span, &'a str, bool)],
) -> Snippet<'a, Annotation<'a>> {
    let spans = || marked.iter().map(|(span, ..)| span);
    let line = spans().map(|span| span.line).min().unwrap_or(1);
    let from = spans().map(|span| span.start).min().unwrap_or(0);
    let to = spans().map(|span| span.end).max().unwrap_or(0);
    let from = source.as_bytes()[..from]
        .iter()
        .rposition(|&b| b == b'\n')
        .map_or(0, |at| at + 1);
    let rest = source.as_bytes()[to..].iter().position(|&b| b == b'\n');
    let lines = &source[from..rest.map_or(source.len(), |at| to + at)];
    let annotations = marked.iter().map(|(span, text, first)| {
        let kind = if *first {
            AnnotationKind::Primary
        } else {
            AnnotationKind::Context
        };
        let (start, end) = (span.start - from, span.end - from);
        let characters = lines.floor_char_boundary(start)..lines.ceil_char_boundary(end);
        let label = (!text.is_empty()).then_some(*text);
        kind.span(characters).label(label)
    });
    Snippet::source(lines)
        .path(name)
        .line_start(line)
        .annotations(annotations.collect::<Vec<_>>())
}

/// Converts a file to text without moving any byte offset: invalid UTF-8 becomes question marks,
/// and invisible characters such as a byte order mark or a no-break space become visible ones of
/// the same length.
pub fn source(bytes: &[u8]) -> String {
    let chunks = bytes.utf8_chunks();
    let shown = chunks.map(|chunk| chunk.valid().to_owned() + &"?".repeat(chunk.invalid().len()));
    let unseen = |c: char| match c {
        '\u{a0}' | '\u{ad}' => '\u{b7}',
        '\u{2000}'..='\u{200f}'
        | '\u{202a}'..='\u{202f}'
        | '\u{205f}'..='\u{206f}'
        | '\u{3000}'
        | '\u{feff}' => '\u{fffd}',
        c => c,
    };
    let shown: String = shown.collect();
    shown.chars().map(unseen).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_offsets_survive_the_conversion() {
        let bytes = b"a: \xff\xc3 \xc3\xbc\n".to_vec();
        assert_eq!(source(&bytes), "a: ?? ü\n");
        assert_eq!(source(&bytes).len(), bytes.len());
        let marked = "\u{feff}totem\u{a0}{\u{2003}";
        assert_eq!(source(marked.as_bytes()), "\u{fffd}totem\u{b7}{\u{fffd}");
        assert_eq!(source(marked.as_bytes()).len(), marked.len());
    }

    #[test]
    fn a_diagnostic_points_at_its_span() {
        let text = "totem {\n  version: 2\n  tokn: 5000\n}\n";
        let parsed = crate::parse("corosync.conf", text);
        let unknown = parsed.diagnostics.iter().find(|d| d.span.line == 3);
        let drawn = diagnostic(text, unknown.expect("tokn is an unknown key"));
        let drawn = anstream::adapter::strip_str(&drawn).to_string();
        assert!(drawn.contains("--> corosync.conf:3:3"), "{drawn}");
        assert!(drawn.contains("3 |   tokn: 5000\n  |   ^^^^"), "{drawn}");
        assert!(drawn.contains("totem.token"), "{drawn}");
    }
}

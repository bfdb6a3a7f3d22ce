//! Escapes text and JSON for embedding in HTML pages and SVG figures.
//!
//! Node names and log lines come from the user's files, so everything that `html` and `figure` insert goes through here.

use serde::Serialize;

/// Escapes text, also for attribute values in double quotes.
pub fn text(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\'' => safe.push_str("&#39;"),
            // Not allowed in XML, even as character references.
            c if c.is_control() && !matches!(c, '\n' | '\t') => safe.push('\u{fffd}'),
            c => safe.push(c),
        }
    }
    safe
}

/// Returns JSON for a `script` element. Strings in it can't create `</script>` or `<!--`.
///
/// # Panics
/// If `data` has maps with keys that are not strings.
pub fn json<T: Serialize>(data: &T) -> String {
    let json = serde_json::to_string(data).expect("data has only string keys");
    json.replace('<', "\\u003c").replace('>', "\\u003e")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_text_cannot_close_its_element() {
        let evil = "</script><!--\u{1}\"'&";
        assert_eq!(text(evil), "&lt;/script&gt;&lt;!--\u{fffd}&quot;&#39;&amp;");
        let embedded = json(&[evil]);
        assert!(
            !embedded.contains('<') && !embedded.contains('>'),
            "{embedded}"
        );
        assert_eq!(
            serde_json::from_str::<[String; 1]>(&embedded).unwrap(),
            [evil]
        );
    }
}

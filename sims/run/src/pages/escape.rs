//! Escapes text and JSON for embedding in HTML pages and SVG figures.
//!
//! Node names and log lines come from the user's files, so everything that `html` and `figure`
//! insert goes through here.

use serde::Serialize;

pub use ringwright_picture::escape as text;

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

//! Patterns in a configuration. Pacemaker compiles them with the C library, so they are POSIX
//! extended regular expressions with GNU's escapes, which are translated here to the syntax of the
//! `regex` crate.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::str::Chars;

use regex::Regex;

/// The reason for refusing a pattern that the C library refuses too.
const INVALID: &str = "is not a valid regular expression";

/// Returns true if a pattern of the configuration is valid and matches a part of the name.
#[must_use]
pub fn matches_pattern(pattern: &str, name: &str) -> bool {
    compile(pattern).is_ok_and(|regex| regex.is_match(name))
}

/// Compiles a pattern. The error completes a sentence that begins with the pattern.
pub(crate) fn compile(pattern: &str) -> Result<Regex, &'static str> {
    let mut translated = String::new();
    let mut chars = pattern.chars();
    // Where each group that is still open begins in `translated`.
    let mut open_groups = Vec::new();
    // Where the item begins that a repetition would apply to; `None` after an anchor, `(` or `|`.
    let mut item = None;
    while let Some(c) = chars.next() {
        let here = translated.len();
        match c {
            '*' | '+' | '?' | '{' => {
                // The group keeps `a+?` from becoming a lazy repetition: it means `(a+)?`.
                translated.insert_str(item.ok_or(INVALID)?, "(?:");
                translated.push(')');
                translated.push(c);
                if c == '{' {
                    translated += &translate_repetition(&mut chars).ok_or(INVALID)?;
                }
            }
            '(' | '|' | '^' | '$' => {
                open_groups.extend((c == '(').then_some(here));
                translated.push(c);
                item = None;
            }
            // Without an open group, `)` is an ordinary character.
            ')' if !open_groups.is_empty() => {
                translated.push(c);
                item = open_groups.pop();
            }
            _ => {
                translated += &match c {
                    '.' => ".".into(),
                    '[' => translate_bracket(&mut chars).ok_or(INVALID)?,
                    '\\' => translate_escape(chars.next().ok_or(INVALID)?)?,
                    _ => literal(c),
                };
                item = Some(here);
            }
        }
    }
    Regex::new(&translated).map_err(|_| INVALID)
}

/// Returns a letter that the pattern escapes as if it were a Perl class or anchor, such as `\d`. In
/// POSIX it only matches itself.
pub(crate) fn perl_escape(pattern: &str) -> Option<char> {
    let mut escapes = ['d', 'D', 'A', 'z', 'Z'].into_iter();
    escapes.find(|letter| pattern.contains(&format!("\\{letter}")))
}

fn literal(c: char) -> String {
    regex::escape(c.encode_utf8(&mut [0; 4]))
}

/// Translates the character after a backslash.
fn translate_escape(c: char) -> Result<String, &'static str> {
    let meaning = match c {
        'w' => "[[:word:]]",
        'W' => "[[:^word:]]",
        's' => "[[:space:]]",
        'S' => "[[:^space:]]",
        'b' => r"(?-u:\b)",
        'B' => r"(?-u:\B)",
        '<' => r"(?-u:\<)",
        '>' => r"(?-u:\>)",
        '`' => "^",
        '\'' => "$",
        '1'..='9' => return Err("has a back-reference, which is not supported"),
        _ => return Ok(literal(c)),
    };
    Ok(meaning.into())
}

/// Translates what follows the `{` of a repetition, up to its `}`.
fn translate_repetition(chars: &mut Chars<'_>) -> Option<String> {
    let (bounds, rest) = chars.as_str().split_once('}')?;
    *chars = rest.chars();
    let is_valid = bounds.chars().all(|c| c.is_ascii_digit() || c == ',');
    // The lower bound may be left out.
    let zero = if bounds.starts_with(',') { "0" } else { "" };
    is_valid.then(|| format!("{zero}{bounds}}}"))
}

/// Translates what follows the `[` of a list of characters, up to its `]`. A backslash is an
/// ordinary character there.
fn translate_bracket(chars: &mut Chars<'_>) -> Option<String> {
    let mut list = String::from("[");
    if chars.as_str().starts_with('^') {
        list.extend(chars.next());
    }
    let empty = list.len();
    loop {
        let (c, is_first) = (chars.next()?, list.len() == empty);
        let rest = chars.as_str();
        match c {
            ']' if !is_first => return Some(list + "]"),
            '[' if rest.starts_with(':') => {
                let (class, rest) = rest.split_once(":]")?;
                list.extend(["[", class, ":]"]);
                *chars = rest.chars();
            }
            // A `-` between two characters makes a range.
            '-' if !is_first && !rest.starts_with(']') => list.push(c),
            _ => list += &literal(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_mean_what_they_do_in_the_c_library() {
        for (pattern, matching, other) in [
            (r"web\d+", "webd", "web1"),
            (r"^web[\d]$", "webd", "web1"),
            (r"^web[[:digit:]]{1,2}$", "web12", "web123"),
            (r"^\w+\.\W$", "a_1.-", "a-1.-"),
            (r"\<db\>", "my-db-1", "mydb"),
            (r"^a{,2}b+?$", "aa", "aaa"),
            (r"^(a|b)+[]x-]$", "ab-", "aby"),
            (r"^[^a-c&&]$", "d", "b"),
            (r"a)", "a)", "a"),
        ] {
            assert!(matches_pattern(pattern, matching), "{pattern} {matching}");
            assert!(!matches_pattern(pattern, other), "{pattern} {other}");
        }
        for pattern in [
            "(?i)web", "(?:web)", "*web", "web{", "[web", "(web", "web\\",
        ] {
            assert_eq!(compile(pattern).err(), Some(INVALID), "{pattern}");
        }
    }
}

//! The lint rules for the parser's syntax errors: lines and names that corosync cannot read at all.

use super::error_rule;
use crate::lint::fix;
use crate::lint::rule::Rule;

pub(in crate::lint) const SYNTAX: &[Rule] = &[
    Rule {
        fix: Some(fix::remove_byte_order_mark),
        ..error_rule(
            "byte-order-mark",
            "a byte order mark at the start of the file",
            "Editors on Windows write these three invisible bytes. corosync takes them for part of the first section's name: it \
            does not know that section, and cannot store its keys.",
            "save the file as UTF-8 without a byte order mark; `--fix` removes it",
        )
    },
    Rule {
        fix: Some(fix::replace_lookalikes),
        ..error_rule(
            "look-alike",
            "a look-alike or invisible character",
            "Web pages and word processors insert no-break spaces, long dashes and letters of other alphabets. corosync takes \
            them for part of the word, and does not recognize the key or the value.",
            "write an ordinary character instead; `--fix` does",
        )
    },
    error_rule(
        "line-too-long",
        "a line of more than 510 bytes",
        "corosync reads lines into a buffer of 512 bytes and rejects longer ones.",
        "shorten the line",
    ),
    error_rule(
        "nul-byte",
        "a NUL byte in a line",
        "corosync only sees the text before the NUL, and misses the end of the line.",
        "remove the byte; the file may be damaged, or UTF-16",
    ),
    error_rule(
        "section-name",
        "a `{` without a name before it",
        "corosync needs a name to know which section this is.",
        "write the name of the section before `{`",
    ),
    error_rule(
        "text-after-brace",
        "text after `{` on its line",
        "A line that contains `{` opens a section and does nothing else, even if the brace is part of a value.",
        "put keys and `}` on lines of their own",
    ),
    error_rule(
        "text-beside-brace",
        "text next to `}` on its line",
        "A section ends with a line that is exactly `}`; comments need lines of their own too.",
        "put `}` on a line of its own",
    ),
    error_rule(
        "not-a-key",
        "a line that is neither a key, a section nor a comment",
        "Every line is `key: value`, `name {`, `}`, or starts with `#`.",
        "write `key: value`, `section {` on one line, or `#` before a comment",
    ),
    error_rule(
        "unexpected-brace",
        "a `}` that closes nothing",
        "Either there is one brace too many, or the `{` of its section is missing.",
        "remove it, or open the section",
    ),
    error_rule(
        "missing-brace",
        "a section that is never closed",
        "Everything after it belongs to this section, so the rest of the file has another meaning.",
        "close the section with `}` on a line of its own",
    ),
    error_rule(
        "name-too-long",
        "a key that is too long together with its sections",
        "corosync stores a key under its path, including all enclosing sections, which must have fewer than 255 characters.",
        "shorten the name, or nest less",
    ),
    error_rule(
        "key-name",
        "a key with characters that corosync cannot store",
        "Keys have 3 to 255 characters of A-Z a-z 0-9 . _ - / and :.",
        "correct the name of the key",
    ),
];

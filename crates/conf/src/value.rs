//! Parses the text of a value into the type that the schema gives its key, accepting the same forms
//! as corosync.
//!
//! For an invalid value, it also describes what was expected and suggests a correction.

use crate::schema::Kind;
use crate::{Value, scheduling};

/// Parses the value of a key of this kind. The error describes the expected value.
pub(crate) fn read(kind: Kind, text: &str) -> Result<Value, String> {
    let whole = |min: i128, max: i128| {
        integer(text)
            .filter(|n| (min..=max).contains(n))
            .ok_or_else(|| format!("a whole number from {min} to {max}"))
    };
    // The ranges have been checked, so the conversions cannot fail.
    let fits = "in range";
    Ok(match kind {
        Kind::Word(words) if !words.contains(&text) => return Err(one_of(words)),
        Kind::Text
        | Kind::Word(_)
        | Kind::LastWord(_)
        | Kind::LastWordAnyCase(_)
        | Kind::Priority => Value::Str(text.into()),
        Kind::U8 => Value::U8(u8::try_from(whole(0, u8::MAX.into())?).expect(fits)),
        Kind::U16 => Value::U16(u16::try_from(whole(0, u16::MAX.into())?).expect(fits)),
        Kind::U32 => Value::U32(u32::try_from(whole(0, u32::MAX.into())?).expect(fits)),
        Kind::I32 => {
            Value::I32(i32::try_from(whole(i32::MIN.into(), i32::MAX.into())?).expect(fits))
        }
        Kind::U64 => Value::U64(
            parse_wrapping_u64(text)
                .ok_or_else(|| format!("a whole number from 0 to {}", u64::MAX))?,
        ),
    })
}

/// Checks a value at the last occurrence of its key. Returns a description of the expected value,
/// or `None` if it is valid.
pub(crate) fn invalid_word(kind: Kind, text: &str) -> Option<String> {
    match kind {
        Kind::LastWord(words) if !words.contains(&text) => Some(one_of(words)),
        Kind::LastWordAnyCase(words)
            if !words.iter().any(|word| word.eq_ignore_ascii_case(text)) =>
        {
            Some(one_of(words))
        }
        Kind::Priority if scheduling::nice(text).is_none() => {
            Some("`max`, `min` or a nice value".into())
        }
        _ => None,
    }
}

/// Suggests an obvious replacement for an invalid value: without quotes, unit or comment, in lower
/// case, or another word for yes or no.
pub(crate) fn suggest_correction(key: &str, kind: Kind, text: &str) -> Option<String> {
    let (value, comment) = text.split_once('#').unwrap_or((text, ""));
    let bare = value
        .trim()
        .trim_end_matches([';', ','])
        .trim_matches(['"', '\'']);
    let lower = bare.to_lowercase();
    let number = lower.strip_suffix("ms").unwrap_or(&lower).trim_end();
    let switches: &[&str] = match lower.as_str() {
        "1" | "yes" | "on" | "true" => &["1", "yes", "on"],
        "0" | "no" | "off" | "false" => &["0", "no", "off"],
        _ => &[],
    };
    let guesses = [bare, lower.as_str(), number];
    let mut guesses = guesses.iter().chain(switches);
    let right =
        guesses.find(|text| read(kind, text).is_ok() && invalid_word(kind, text).is_none())?;
    let help = format!("write `{key}: {right}`");
    Some(if comment.is_empty() {
        help
    } else {
        help + "; a comment needs a line of its own"
    })
}

/// Lists the allowed words for a message, separated by commas and a final "or".
fn one_of(words: &[&str]) -> String {
    match words {
        [] => "nothing".into(),
        [word] => format!("`{word}`"),
        [words @ .., last] => {
            let words: Vec<_> = words.iter().map(|word| format!("`{word}`")).collect();
            format!("{} or `{last}`", words.join(", "))
        }
    }
}

/// Parses a decimal number like C's strtol, with leading white space and sign, but nothing after
/// it. Overflow gives a number out of range for all types.
fn integer(text: &str) -> Option<i128> {
    let text = text.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let number = digits.parse().unwrap_or(i128::MAX);
    Some(if text.starts_with('-') {
        -number
    } else {
        number
    })
}

/// Parses an unsigned 64-bit number; negative numbers wrap around.
fn parse_wrapping_u64(text: &str) -> Option<u64> {
    let number = integer(text)?;
    let magnitude = u64::try_from(number.unsigned_abs()).ok()?;
    Some(if number < 0 {
        magnitude.wrapping_neg()
    } else {
        magnitude
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_parse_as_in_corosync() {
        let ok = [
            ("0", 0),
            ("+1", 1),
            ("007", 7),
            ("-0", 0),
            ("\x0b5", 5),
            ("255", 255),
        ];
        for (text, number) in ok {
            assert_eq!(read(Kind::U8, text), Ok(Value::U8(number)), "{text:?}");
        }
        for text in [
            "",
            "256",
            "-1",
            "0x1",
            "1.5",
            "yes",
            "- 5",
            "--5",
            "5_0",
            "1e3",
            "٣",
            "5\r",
            &"9".repeat(99),
        ] {
            assert_eq!(
                read(Kind::U8, text),
                Err("a whole number from 0 to 255".into()),
                "{text:?}"
            );
        }
        assert_eq!(read(Kind::I32, "-2147483648"), Ok(Value::I32(i32::MIN)));
        assert!(read(Kind::I32, "2147483648").is_err());
    }

    #[test]
    fn negative_64_bit_numbers_wrap_around() {
        assert_eq!(read(Kind::U64, "-1"), Ok(Value::U64(u64::MAX)));
        assert_eq!(read(Kind::U64, "-18446744073709551615"), Ok(Value::U64(1)));
    }

    #[test]
    fn invalid_64_bit_numbers_are_rejected() {
        for text in ["18446744073709551616", "-18446744073709551616", "", "x"] {
            assert_eq!(
                read(Kind::U64, text),
                Err("a whole number from 0 to 18446744073709551615".into()),
                "{text:?}"
            );
        }
    }

    #[test]
    fn help_suggests_the_intended_value() {
        let switch = Kind::LastWord(&["on", "off"]);
        let table = [
            (
                Kind::U32,
                "2 # two",
                "write `k: 2`; a comment needs a line of its own",
            ),
            (Kind::U32, "\"5000\"", "write `k: 5000`"),
            (Kind::U32, "5000 ms", "write `k: 5000`"),
            (Kind::U8, "yes", "write `k: 1`"),
            (switch, "false", "write `k: off`"),
            (Kind::LastWord(&["udpu"]), "UDPU;", "write `k: udpu`"),
        ];
        for (kind, text, expected) in table {
            assert_eq!(
                suggest_correction("k", kind, text).as_deref(),
                Some(expected),
                "{text}"
            );
        }
        assert_eq!(suggest_correction("k", Kind::U8, "300"), None);
        assert_eq!(suggest_correction("k", switch, "maybe"), None);
    }

    #[test]
    fn only_log_priorities_ignore_case() {
        assert!(read(Kind::Word(&["yes", "no"]), "Yes").is_err());
        assert_eq!(
            invalid_word(Kind::LastWord(&["on", "off", "trace"]), "ON").unwrap(),
            "`on`, `off` or `trace`"
        );
        assert_eq!(invalid_word(Kind::LastWordAnyCase(&["info"]), "INFO"), None);
    }
}

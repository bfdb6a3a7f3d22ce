//! Scores: integers within ±1 000 000, where the limits mean infinity.

use alloc::string::String;

/// A score.
pub type Score = i32;

/// The score that means infinity.
pub const INFINITY: Score = 1_000_000;

/// Adds two scores: −∞ wins, then +∞, otherwise the sum is clamped.
#[inline]
pub fn add(a: Score, b: Score) -> Score {
    if a <= -INFINITY || b <= -INFINITY {
        -INFINITY
    } else if a >= INFINITY || b >= INFINITY {
        INFINITY
    } else {
        (a + b).clamp(-INFINITY, INFINITY)
    }
}

/// Formats a score.
pub fn text(score: Score) -> String {
    if score >= INFINITY {
        "INFINITY".into()
    } else if score <= -INFINITY {
        "-INFINITY".into()
    } else {
        alloc::format!("{score}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minus_infinity_wins() {
        assert_eq!(add(INFINITY, -INFINITY), -INFINITY);
        assert_eq!(add(INFINITY, -5), INFINITY);
        assert_eq!(add(999_999, 5), INFINITY);
        assert_eq!(add(3, -5), -2);
    }
}

//! Scores, with which Pacemaker expresses preferences, such as that of a resource for a node.
//!
//! A score is an integer from −1,000,000 to 1,000,000. The two limits stand for `-INFINITY` (must
//! not) and `INFINITY` (must), and have their own rules of addition.

use alloc::string::String;

/// A preference from `-INFINITY` (must not) to [`INFINITY`] (must). Higher is better.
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

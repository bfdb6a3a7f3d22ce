//! The natural order of names, in which `node2` comes before `node10`. Nodes and clone instances
//! are sorted in this way, as in Pacemaker.

use core::cmp::Ordering;

/// Compares names ignoring case, and digits as numbers.
pub(crate) fn natural_order(left: &str, right: &str) -> Ordering {
    let (mut left, mut right) = (left.as_bytes(), right.as_bytes());
    while let (Some(left_byte), Some(right_byte)) = (left.first(), right.first()) {
        let order = if left_byte.is_ascii_digit() && right_byte.is_ascii_digit() {
            take_number(&mut left).cmp(&take_number(&mut right))
        } else {
            (left, right) = (&left[1..], &right[1..]);
            left_byte
                .to_ascii_lowercase()
                .cmp(&right_byte.to_ascii_lowercase())
        };
        if order.is_ne() {
            return order;
        }
    }
    // One name is the beginning of the other.
    left.len().cmp(&right.len())
}

/// Removes the digits from the beginning of `text`, and returns their value.
fn take_number(text: &mut &[u8]) -> u64 {
    let mut number: u64 = 0;
    while let Some(digit) = text.first().filter(|byte| byte.is_ascii_digit()) {
        number = number
            .saturating_mul(10)
            .saturating_add(u64::from(digit - b'0'));
        *text = &text[1..];
    }
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_in_names_compare_as_numbers() {
        assert_eq!(natural_order("node10", "Node9"), Ordering::Greater);
        assert_eq!(natural_order("a", "b"), Ordering::Less);
        assert_eq!(natural_order("n1", "n01"), Ordering::Equal);
    }
}

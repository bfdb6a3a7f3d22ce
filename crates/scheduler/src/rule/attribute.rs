//! Evaluates the expressions that test a node attribute, such as `#uname eq n1` or
//! `memory gt 4096`.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::RuleContext;
use crate::cib::Attrs;

pub(super) fn test(context: &RuleContext<'_>, expression: &Attrs) -> bool {
    let (Some(attribute), Some(op)) = (expression.get("attribute"), expression.get("operation"))
    else {
        return false;
    };
    if context.node.is_none() && !context.release.allows_node_expressions_everywhere() {
        return false;
    }
    let attribute = context.expand(attribute);
    let left = context
        .node
        .and_then(|values| values.get(&*attribute))
        .map(|value| &**value);
    let written = expression.get("value");
    let right = match expression.get("value-source") {
        Some("param") => written
            .and_then(|written| context.params?.get(written))
            .map(|value| &**value),
        Some("meta") => written
            .and_then(|written| context.meta?.get(written))
            .map(|value| &**value),
        _ => written.filter(|written| !written.is_empty() || context.release.values_may_be_empty()),
    };
    match op {
        "defined" => return left.is_some(),
        "not_defined" => return left.is_none(),
        _ => {}
    }
    let order = compare(left, right, kind(expression.get("type"), op, left, right));
    // A missing value differs from any value, but is neither less nor greater.
    match op {
        "eq" => order == Ordering::Equal,
        "ne" => order != Ordering::Equal,
        _ if left.is_none() || right.is_none() => false,
        "lt" => order == Ordering::Less,
        "lte" => order != Ordering::Greater,
        "gt" => order == Ordering::Greater,
        "gte" => order != Ordering::Less,
        _ => false,
    }
}

/// The type as which two values are compared.
#[derive(Clone, Copy)]
enum ComparisonType {
    /// As text, ignoring case.
    Text,
    /// As whole numbers.
    Integer,
    /// As floating-point numbers.
    Number,
    /// As versions such as `1.2.10`.
    Version,
}

/// Returns the type of a comparison: the one that is `written`, or else the one that Pacemaker
/// infers from the operator and the values.
fn kind(
    written: Option<&str>,
    op: &str,
    left: Option<&str>,
    right: Option<&str>,
) -> ComparisonType {
    let fraction = |value: Option<&str>| value.is_some_and(|value| value.contains('.'));
    match written {
        Some("integer") => ComparisonType::Integer,
        Some("number") => ComparisonType::Number,
        Some("version") => ComparisonType::Version,
        None if matches!(op, "lt" | "lte" | "gt" | "gte") => {
            if fraction(left) || fraction(right) {
                ComparisonType::Number
            } else {
                ComparisonType::Integer
            }
        }
        _ => ComparisonType::Text,
    }
}

fn compare(left: Option<&str>, right: Option<&str>, kind: ComparisonType) -> Ordering {
    let (Some(left), Some(right)) = (left, right) else {
        return left.is_some().cmp(&right.is_some());
    };
    // As in Pacemaker, values that aren't numbers are compared as text instead.
    match kind {
        ComparisonType::Integer => match (integer(left), integer(right)) {
            (Some(left), Some(right)) => left.cmp(&right),
            _ => compare_ignoring_case(left, right),
        },
        ComparisonType::Number => match (number(left), number(right)) {
            (Some(left), Some(right)) => left.partial_cmp(&right).unwrap_or(Ordering::Equal),
            _ => compare_ignoring_case(left, right),
        },
        ComparisonType::Version => compare_versions(left, right),
        ComparisonType::Text => compare_ignoring_case(left, right),
    }
}

/// Parses the integer that a text begins with, as C's `strtoll` does: `1.9` and `1kg` are 1. `None`
/// if there is none, or it overflows.
fn integer(text: &str) -> Option<i64> {
    let text = text.trim_start();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let rest = digits.trim_start_matches(|c: char| c.is_ascii_digit());
    text[..text.len() - rest.len()].parse().ok()
}

/// Parses the decimal number that a text begins with, as C's `strtod` does: `1.5kg` is 1.5.
fn number(text: &str) -> Option<f64> {
    let text = text.trim_start();
    let mut ends = (1..=text.len()).rev();
    ends.find_map(|end| text.get(..end)?.parse().ok())
}

/// Compares two texts, ignoring ASCII case.
fn compare_ignoring_case(left: &str, right: &str) -> Ordering {
    let lower = |text: &str| {
        text.bytes()
            .map(|byte| byte.to_ascii_lowercase())
            .collect::<Vec<_>>()
    };
    lower(left).cmp(&lower(right))
}

/// Compares versions part by part as numbers; a missing part is 0.
pub(crate) fn compare_versions(left: &str, right: &str) -> Ordering {
    let part = |text: Option<&str>| text.map_or(0, crate::cib::value::leading_integer);
    let (mut left, mut right) = (left.split('.'), right.split('.'));
    loop {
        let (left, right) = (left.next(), right.next());
        if left.is_none() && right.is_none() {
            return Ordering::Equal;
        }
        let order = part(left).cmp(&part(right));
        if order != Ordering::Equal {
            return order;
        }
    }
}

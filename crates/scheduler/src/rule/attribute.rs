//! Evaluates the expressions that test a node attribute, such as `#uname eq n1` or
//! `memory gt 4096`.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::RuleContext;
use crate::cib::Attrs;

pub(super) fn test(context: &RuleContext<'_>, e: &Attrs) -> bool {
    let (Some(attribute), Some(op)) = (e.get("attribute"), e.get("operation")) else {
        return false;
    };
    if context.node.is_none() && !context.rules.allows_node_expressions_everywhere() {
        return false;
    }
    let attribute = context.expand(attribute);
    let left = context.node.and_then(|n| n.get(&*attribute)).map(|v| &**v);
    let written = e.get("value");
    let right = match e.get("value-source") {
        Some("param") => written.and_then(|w| context.params?.get(w)).map(|v| &**v),
        Some("meta") => written.and_then(|w| context.meta?.get(w)).map(|v| &**v),
        _ => written.filter(|w| !w.is_empty() || context.rules.values_may_be_empty()),
    };
    match op {
        "defined" => return left.is_some(),
        "not_defined" => return left.is_none(),
        _ => {}
    }
    let order = compare(left, right, kind(e.get("type"), op, left, right));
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
    let fraction = |v: Option<&str>| v.is_some_and(|v| v.contains('.'));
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
    let (Some(l), Some(r)) = (left, right) else {
        return left.is_some().cmp(&right.is_some());
    };
    match kind {
        ComparisonType::Integer => match (integer(l), integer(r)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ => compare_ignoring_case(l, r),
        },
        ComparisonType::Number => match (number(l), number(r)) {
            (Some(a), Some(b)) => a.partial_cmp(&b).unwrap_or(Ordering::Equal),
            _ => compare_ignoring_case(l, r),
        },
        ComparisonType::Version => compare_versions(l, r),
        ComparisonType::Text => compare_ignoring_case(l, r),
    }
}

/// Parses the integer that a text begins with, as C's `strtoll` does: `1.9` and `1kg` are 1. `None`
/// if there is none, or it overflows.
fn integer(s: &str) -> Option<i64> {
    let s = s.trim_start();
    let digits = s.strip_prefix(['+', '-']).unwrap_or(s);
    let rest = digits.trim_start_matches(|c: char| c.is_ascii_digit());
    s[..s.len() - rest.len()].parse().ok()
}

/// Parses the decimal number that a text begins with, as C's `strtod` does: `1.5kg` is 1.5.
fn number(s: &str) -> Option<f64> {
    let s = s.trim_start();
    let mut ends = (1..=s.len()).rev();
    ends.find_map(|end| s.get(..end)?.parse().ok())
}

/// Compares two texts, ignoring ASCII case.
fn compare_ignoring_case(l: &str, r: &str) -> Ordering {
    let lower = |s: &str| {
        s.bytes()
            .map(|b| b.to_ascii_lowercase())
            .collect::<Vec<_>>()
    };
    lower(l).cmp(&lower(r))
}

/// Compares versions part by part as numbers; a missing part is 0.
pub(crate) fn compare_versions(l: &str, r: &str) -> Ordering {
    let part = |s: Option<&str>| s.map_or(0, crate::cib::value::leading_integer);
    let (mut a, mut b) = (l.split('.'), r.split('.'));
    loop {
        let (x, y) = (a.next(), b.next());
        if x.is_none() && y.is_none() {
            return Ordering::Equal;
        }
        let order = part(x).cmp(&part(y));
        if order != Ordering::Equal {
            return order;
        }
    }
}

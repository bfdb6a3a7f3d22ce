//! Reads and writes rules in crmsh's syntax: `rule [$id=ID] [$role=ROLE] [SCORE:] EXPRESSION`.
//! Rules occur in location constraints and in sets of attributes.

use super::names::UsedIds;
use super::words::{Words, quoted};
use crate::cib::edit::EditError;
use crate::cib::{Attrs, DateExpression, Expression, Rule};

/// The names that can be part of a date expression. The first pair with another name ends the
/// expression, and belongs to the enclosing set.
const DATES: [&str; 14] = [
    "start",
    "end",
    "seconds",
    "minutes",
    "hours",
    "days",
    "monthdays",
    "weekdays",
    "yeardays",
    "months",
    "weeks",
    "years",
    "weekyears",
    "moon",
];

/// Reads the words after `rule`.
pub(super) fn read(words: &mut Words, names: &mut UsedIds, of: &str) -> Result<Rule, EditError> {
    let mut rule = Rule::default();
    words.attributes(&mut rule.attrs);
    if rule.attrs.get("id-ref").is_some() {
        return Ok(rule);
    }
    match words.take_label() {
        None => rule.attrs.set("score", "INFINITY"),
        Some(head) => match score_to_xml(&head) {
            Some(score) => rule.attrs.set("score", &score),
            None => rule.attrs.set("score-attribute", &head),
        },
    }
    rule.expressions.push(parse_term(words)?);
    // A rule in XML has one operator for all its expressions, so the first operator decides.
    let join = ["or", "and"]
        .into_iter()
        .find(|word| words.peek() == Some(word));
    while join.is_some_and(|join| words.accept(join)) {
        rule.expressions.push(parse_term(words)?);
    }
    if join == Some("or") {
        rule.attrs.set("boolean-op", "or");
    }
    let id = names.name(&mut rule.attrs, &format!("{of}-rule"));
    for expression in &mut rule.expressions {
        let base_id = format!("{id}-expression");
        match expression {
            Expression::Date(date) => {
                let id = names.name(&mut date.attrs, &base_id);
                for (part, kind) in [
                    (&mut date.spec, "date_spec"),
                    (&mut date.duration, "duration"),
                ] {
                    if let Some(attrs) = part {
                        names.name(attrs, &format!("{id}-{kind}"));
                    }
                }
            }
            Expression::Attribute(attrs) => _ = names.name(attrs, &base_id),
            _ => {}
        }
    }
    Ok(rule)
}

/// Reads one test of a node attribute or of the date.
fn parse_term(words: &mut Words) -> Result<Expression, EditError> {
    let mut attrs = Attrs::default();
    let first = words.expect_word("an expression")?;
    let second = words.expect_word("the rest of an expression")?;
    if first == "date" {
        return date(&second, words);
    }
    if let "defined" | "not_defined" = first.as_str() {
        attrs.set("operation", &first);
        attrs.set("attribute", &second);
        return Ok(Expression::Attribute(attrs));
    }
    let (kind, operation) = match second.split_once(':') {
        Some((kind, operation)) => (Some(kind), operation),
        None => (None, second.as_str()),
    };
    if !["lt", "gt", "lte", "gte", "eq", "ne"].contains(&operation) {
        return Err(EditError::new(format!("`{second}` is not a comparison")));
    }
    attrs.set("operation", operation);
    attrs.set("attribute", &first);
    if let Some(kind) = kind {
        attrs.set("type", kind);
    }
    attrs.set("value", &words.expect_word("a value")?);
    Ok(Expression::Attribute(attrs))
}

fn date(how: &str, words: &mut Words) -> Result<Expression, EditError> {
    let mut made = DateExpression::default();
    let mut parts = Attrs::default();
    let mut pairs = |attrs: &mut Attrs, parts: &mut Attrs| {
        while let Some((name, value)) = words.take_pair(|name| DATES.contains(&name)) {
            let is_end = ["start", "end"].contains(&name.as_str());
            if is_end { &mut *attrs } else { &mut *parts }.set(&name, &value);
        }
    };
    match how {
        "gt" | "lt" => {
            made.attrs.set("operation", how);
            let side = if how == "gt" { "start" } else { "end" };
            made.attrs.set(side, &words.expect_word("a date")?);
        }
        "in" | "in_range" => {
            made.attrs.set("operation", "in_range");
            pairs(&mut made.attrs, &mut parts);
            made.duration = Some(parts).filter(|parts| !parts.is_empty());
        }
        "spec" | "date_spec" => {
            made.attrs.set("operation", "date_spec");
            pairs(&mut made.attrs, &mut parts);
            made.spec = Some(parts);
        }
        how => {
            return Err(EditError::new(format!(
                "`date {how}`: expected gt, lt, in or spec"
            )));
        }
    }
    Ok(Expression::Date(made))
}

/// Converts a score from crmsh's notation, which allows `inf`, to that of the XML. Returns `None`
/// if the word isn't a score.
pub(super) fn score_to_xml(word: &str) -> Option<String> {
    let (sign, number) = match word.strip_prefix('-') {
        Some(number) => ("-", number),
        None => ("", word.strip_prefix('+').unwrap_or(word)),
    };
    if ["inf", "infinity"]
        .iter()
        .any(|name| number.eq_ignore_ascii_case(name))
    {
        return Some(format!("{sign}INFINITY"));
    }
    let is_number = !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit());
    is_number.then(|| format!("{sign}{number}"))
}

/// Converts a score to crmsh's notation, in which `INFINITY` is `inf`.
pub(super) fn score_to_crmsh(score: &str) -> String {
    score.replace("INFINITY", "inf")
}

/// Formats a rule; `None` if crmsh has no syntax for it.
pub(super) fn write(rule: &Rule) -> Option<String> {
    let get = |name| rule.attrs.get(name);
    if let Some(id) = get("id-ref") {
        return Some(format!("rule $id-ref={}", quoted(id)));
    }
    let by_role = get("role").map(|role| format!(" $role={}", quoted(role)));
    let score = match get("score").or(get("score-attribute")) {
        // This is the score that a rule without one gets when it is read.
        Some("INFINITY") => String::new(),
        Some(score) => format!(" {}:", score_to_crmsh(score)),
        None => return None,
    };
    let terms = rule.expressions.iter().map(write_term);
    let terms = terms.collect::<Option<Vec<_>>>()?;
    let join = format!(" {} ", get("boolean-op").unwrap_or("and"));
    Some(format!(
        "rule{}{score} {}",
        by_role.unwrap_or_default(),
        terms.join(&join)
    ))
}

fn write_term(expression: &Expression) -> Option<String> {
    let pairs = |attrs: &Attrs| {
        let pairs = attrs
            .iter()
            .filter(|(name, _)| !["id", "operation"].contains(name));
        pairs
            .map(|(name, value)| format!(" {name}={}", quoted(value)))
            .collect::<Vec<_>>()
            .concat()
    };
    match expression {
        Expression::Attribute(attrs) => {
            let (operation, attribute) = (attrs.get("operation")?, attrs.get("attribute")?);
            let Some(value) = attrs.get("value") else {
                return Some(format!("{operation} {attribute}"));
            };
            let kind = attrs.get("type").map(|kind| format!("{kind}:"));
            let kind = kind.unwrap_or_default();
            Some(format!("{attribute} {kind}{operation} {}", quoted(value)))
        }
        Expression::Date(date) => match date.attrs.get("operation").unwrap_or("in_range") {
            "date_spec" => Some(format!("date spec{}", pairs(date.spec.as_ref()?))),
            "in_range" => {
                let duration = date.duration.as_ref().map(pairs).unwrap_or_default();
                Some(format!("date in{}{duration}", pairs(&date.attrs)))
            }
            how => {
                let side = if how == "gt" { "start" } else { "end" };
                Some(format!("date {how} {}", quoted(date.attrs.get(side)?)))
            }
        },
        _ => None,
    }
}

//! Parses rule expressions such as `#uname eq n1 and date gt 2027-01-01`, in the syntax of pcs.
//!
//! Rules make location constraints and sets of defaults conditional. This is a recursive descent
//! parser; the ids of the XML elements are assigned afterwards.

use super::date::{check_duration, check_spec, date};
use super::ids::Ids;
use super::pairs::{Pair, pair};
use super::{EditResult, refuse};
use crate::cib::options::ROLES;
use crate::cib::value::{Strictness, is_score, parse_duration};
use crate::cib::{Attrs, DateExpression, Expression, Rule, near};

const OPTIONS: [&str; 6] = [
    "id",
    "constraint-id",
    "role",
    "score",
    "score-attribute",
    "resource-discovery",
];
const COMPARISONS: [&str; 6] = ["eq", "ne", "lt", "gt", "lte", "gte"];
const TYPES: [&str; 4] = ["string", "integer", "number", "version"];
const PARENTHESES: [char; 2] = ['(', ')'];

/// The purpose of a rule, which determines the possible tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RuleTarget {
    /// Nodes, by their attributes.
    Location,
    /// Resources, by their agents.
    Resources,
    /// Operations, by their names and their resources' agents.
    Operations,
}

/// The parsed expression of a rule, before its parts have ids.
enum ParsedExpression {
    /// Several expressions joined by the given operator, `and` or `or`.
    Join(&'static str, Vec<ParsedExpression>),
    /// A single test.
    Term(Expression),
}

/// Splits off the options before an expression.
pub(super) fn split_off_options<'a, 'b>(
    words: &'a [&'b str],
) -> EditResult<(Vec<Pair>, &'a [&'b str])> {
    let known = |word: &&&str| {
        let name = word.split_once('=').map(|(name, _)| name);
        name.is_some_and(|name| OPTIONS.contains(&name))
    };
    let count = words.iter().take_while(known).count();
    let (options, rest) = words.split_at(count);
    let options = options
        .iter()
        .map(|word| pair(word))
        .collect::<EditResult<_>>();
    Ok((options?, rest))
}

/// Creates a rule of a location constraint.
pub(super) fn of_location(
    ids: &mut Ids,
    constraint: &str,
    options: &[Pair],
    words: &[&str],
) -> EditResult<Rule> {
    let expression = read(words, RuleTarget::Location)?;
    let mut attrs = Attrs::default();
    for (name, value) in options {
        match name.as_str() {
            "id" => ids.take(value)?,
            "score" => _ = score(value)?,
            "role" => {
                let role = role(value)?;
                if !role.ends_with("romoted") {
                    return refuse(format!("`{name}={value}`: expected Promoted or Unpromoted"));
                }
                attrs.set(name, role);
                continue;
            }
            "score-attribute" => {}
            _ => return refuse(format!("`{name}` is not an option of a rule")),
        }
        attrs.set(name, value);
    }
    if attrs.get("id").is_none() {
        attrs.set("id", &ids.unused_id(&format!("{constraint}-rule")));
    }
    match (attrs.get("score"), attrs.get("score-attribute")) {
        (Some(_), Some(_)) => return refuse("expected `score` or `score-attribute`, not both"),
        (None, None) => attrs.set("score", "INFINITY"),
        _ => {}
    }
    Ok(rule(attrs, expression, ids))
}

/// Creates a rule of a set of defaults.
pub(super) fn of_defaults(
    ids: &mut Ids,
    set: &str,
    words: &[&str],
    of: RuleTarget,
) -> EditResult<Rule> {
    let expression = read(words, of)?;
    let mut attrs = Attrs::default();
    attrs.set("id", &ids.unused_id(&format!("{set}-rule")));
    attrs.set("boolean-op", "and");
    attrs.set("score", "INFINITY");
    Ok(rule(attrs, expression, ids))
}

fn read(words: &[&str], of: RuleTarget) -> EditResult<ParsedExpression> {
    if words.is_empty() {
        return refuse("a rule needs an expression");
    }
    let mut words = Words {
        all: tokenize(words, of),
        at: 0,
        of,
    };
    let expression = words.expression()?;
    match words.next() {
        Some(word) => refuse(format!(
            "unexpected `{word}` after the rule; did you forget `and` or `or`?"
        )),
        None => Ok(expression),
    }
}

/// Splits the arguments of an expression into tokens: words and parentheses.
fn tokenize<'a>(words: &[&'a str], of: RuleTarget) -> Vec<&'a str> {
    // pcs 0.11 takes a location rule as several arguments, each of which is one word even if it
    // contains spaces.
    if of == RuleTarget::Location && words.len() > 1 {
        return words.iter().copied().flat_map(at_parentheses).collect();
    }
    // pcs 0.12 takes the whole expression as one argument, with quotes around values that contain
    // spaces.
    let mut all = Vec::new();
    for mut rest in words.iter().copied() {
        while let Some((before, quote)) = rest.find(['"', '\'']).map(|at| rest.split_at(at))
            && let Some((quoted, after)) = quote[1..].split_once(&quote[..1])
        {
            all.extend(
                before
                    .split_whitespace()
                    .flat_map(at_parentheses)
                    .chain([quoted]),
            );
            rest = after;
        }
        all.extend(rest.split_whitespace().flat_map(at_parentheses));
    }
    all
}

fn at_parentheses(word: &str) -> Vec<&str> {
    // An empty argument is an empty value, which the filter below would drop.
    if word.is_empty() {
        return vec![word];
    }
    let parts = word.split_inclusive(PARENTHESES).flat_map(|part| {
        let end = part.trim_end_matches(PARENTHESES).len();
        [&part[..end], &part[end..]]
    });
    parts.filter(|part| !part.is_empty()).collect()
}

/// Returns true if two rules have the same expressions, ignoring ids and scores.
pub(super) fn is_same(one: &Rule, other: &Rule) -> bool {
    fn bare(rule: &Rule) -> Rule {
        let mut attrs = Attrs::default();
        attrs.set("boolean-op", rule.attrs.get("boolean-op").unwrap_or("and"));
        let expressions = rule.expressions.iter().cloned().map(|mut expression| {
            match &mut expression {
                Expression::Rule(inner) => *inner = bare(inner),
                Expression::Date(date) => {
                    let parts = date.duration.iter_mut().chain(&mut date.spec);
                    parts
                        .chain([&mut date.attrs])
                        .for_each(|attrs| attrs.remove("id"));
                }
                Expression::Attribute(attrs)
                | Expression::Resource(attrs)
                | Expression::Operation(attrs) => {
                    attrs.remove("id");
                    if attrs.get("type") == Some("string") {
                        attrs.remove("type");
                    }
                }
            }
            expression
        });
        Rule {
            attrs,
            expressions: expressions.collect(),
        }
    }
    bare(one) == bare(other)
}

/// Parses a role, also in lower case or by its old name.
pub(super) fn role(word: &str) -> EditResult<&'static str> {
    let found = ROLES
        .iter()
        .copied()
        .find(|role| role.eq_ignore_ascii_case(word));
    match found {
        Some("Master") => Ok("Promoted"),
        Some("Slave") => Ok("Unpromoted"),
        Some(role) => Ok(role),
        None => refuse(format!(
            "no role named `{word}`{}",
            near::suggest(word, ROLES.iter().copied())
        )),
    }
}

/// Checks a score: a whole number or `INFINITY`, with an optional sign.
pub(super) fn score(word: &str) -> EditResult<&str> {
    if is_score(word) {
        return Ok(word);
    }
    refuse(format!(
        "`{word}` is not a score; expected a whole number, INFINITY or -INFINITY"
    ))
}

/// Creates a rule, and the ids of its parts.
fn rule(attrs: Attrs, expression: ParsedExpression, ids: &mut Ids) -> Rule {
    let id = attrs.id().to_owned();
    let mut made = Rule {
        attrs,
        expressions: Vec::new(),
    };
    let parts = match expression {
        ParsedExpression::Join(how, parts) => {
            made.attrs.set("boolean-op", how);
            parts
        }
        term @ ParsedExpression::Term(_) => vec![term],
    };
    for part in parts {
        made.expressions.push(match part {
            ParsedExpression::Term(term) => with_ids(term, &id, ids),
            join @ ParsedExpression::Join(..) => {
                let mut attrs = Attrs::default();
                attrs.set("id", &ids.unused_id(&format!("{id}-rule")));
                attrs.set("score", "0");
                Expression::Rule(rule(attrs, join, ids))
            }
        });
    }
    made
}

/// Assigns ids to a test and its children, derived from the id of its rule.
fn with_ids(mut term: Expression, rule: &str, ids: &mut Ids) -> Expression {
    let mut named = |attrs: &mut Attrs, names: &[&str], base_id: &str| {
        let parts = names.iter().filter_map(|name| attrs.get(name));
        let base_id = parts.fold(format!("{rule}-{base_id}"), |id, part| {
            format!("{id}-{part}")
        });
        attrs.set("id", &ids.unused_id(&base_id));
    };
    match &mut term {
        Expression::Attribute(attrs) => named(attrs, &[], "expr"),
        Expression::Resource(attrs) => named(attrs, &["class", "provider", "type"], "rsc"),
        Expression::Operation(attrs) => named(attrs, &["name"], "op"),
        Expression::Date(date) => {
            named(&mut date.attrs, &[], "expr");
            let id = date.attrs.id();
            for (child, name) in [
                (&mut date.spec, "datespec"),
                (&mut date.duration, "duration"),
            ] {
                if let Some(attrs) = child {
                    attrs.set("id", &ids.unused_id(&format!("{id}-{name}")));
                }
            }
        }
        Expression::Rule(_) => {}
    }
    term
}

/// The parser's cursor over the tokens of an expression.
struct Words<'a> {
    all: Vec<&'a str>,
    at: usize,
    /// What the rule is for, which determines the tests that are allowed.
    of: RuleTarget,
}

impl<'a> Words<'a> {
    fn next(&mut self) -> Option<&'a str> {
        let word = self.all.get(self.at).copied();
        self.at += 1;
        word
    }

    fn accept(&mut self, word: &str) -> bool {
        let is_it = self.all.get(self.at) == Some(&word);
        self.at += usize::from(is_it);
        is_it
    }

    /// Parses terms joined by `and` and `or`. As in pcs, neither binds more tightly: `a or b and c`
    /// means `(a or b) and c`.
    fn expression(&mut self) -> EditResult<ParsedExpression> {
        let mut whole = self.term()?;
        while let Some(how) = ["and", "or"].into_iter().find(|how| self.accept(how)) {
            let mut parts = vec![whole, self.term()?];
            while self.accept(how) {
                parts.push(self.term()?);
            }
            whole = ParsedExpression::Join(how, parts);
        }
        Ok(whole)
    }

    fn term(&mut self) -> EditResult<ParsedExpression> {
        if self.accept("(") {
            let inside = self.expression()?;
            return if self.accept(")") {
                Ok(inside)
            } else {
                refuse("missing `)`")
            };
        }
        let term = match (self.next(), self.next(), self.of) {
            (Some("date-spec"), Some(_), _) => {
                // The second token already belongs to the specification, so put it back.
                self.at -= 1;
                let spec = self.pairs(check_spec)?;
                Expression::Date(DateExpression {
                    attrs: attrs(&[("operation", "date_spec")]),
                    spec: Some(spec),
                    duration: None,
                })
            }
            (Some("date"), Some(how @ ("gt" | "lt")), _) => {
                let side = if how == "gt" { "start" } else { "end" };
                let (_, word) = self.date()?;
                Expression::Date(DateExpression {
                    attrs: attrs(&[("operation", how), (side, word)]),
                    ..DateExpression::default()
                })
            }
            (Some("date"), Some("in_range"), _) => self.range()?,
            (Some("date"), Some(_), _) => {
                return refuse("dates are tested with gt, lt and in_range, or with date-spec");
            }
            (Some("resource"), Some(agent), RuleTarget::Resources | RuleTarget::Operations) => {
                of_agent(agent)?
            }
            (Some("op"), Some(name), RuleTarget::Operations) => self.operation(name)?,
            (Some(first), Some(second), RuleTarget::Location) => self.attribute(first, second)?,
            _ => return refuse(self.expected()),
        };
        Ok(ParsedExpression::Term(term))
    }

    fn expected(&self) -> String {
        let own = match self.of {
            RuleTarget::Location => {
                "ATTRIBUTE eq|ne|lt|gt|lte|gte VALUE, defined|not_defined ATTRIBUTE"
            }
            RuleTarget::Resources => "resource [CLASS]:[PROVIDER]:[TYPE]",
            RuleTarget::Operations => "op NAME [interval=TIME], resource [CLASS]:[PROVIDER]:[TYPE]",
        };
        format!(
            "expected {own}, date gt|lt DATE, date in_range DATE to DATE, or date-spec NAME=VALUE…, joined by and, or"
        )
    }

    /// Parses a test of a node's attribute.
    fn attribute(&mut self, first: &str, second: &str) -> EditResult<Expression> {
        if let "defined" | "not_defined" = first {
            let attrs = attrs(&[("operation", first), ("attribute", second)]);
            return Ok(Expression::Attribute(attrs));
        }
        if !COMPARISONS.contains(&second) {
            return refuse(self.expected());
        }
        let mut attrs = attrs(&[("operation", second), ("attribute", first)]);
        let mut value = self.next();
        if let Some(kind) = value.filter(|word| TYPES.contains(word)) {
            attrs.set("type", kind);
            value = self.next();
        }
        let Some(value) = value.filter(|word| !["and", "or", "(", ")"].contains(word)) else {
            return refuse(format!("`{first} {second}` needs a value"));
        };
        let fits = match attrs.get("type") {
            Some("integer") => value.parse::<i64>().is_ok(),
            Some("number") => value.parse::<f64>().is_ok(),
            Some("version") => value.split('.').all(|part| part.parse::<u32>().is_ok()),
            _ => true,
        };
        if !fits {
            let kind = attrs.get("type").unwrap_or_default();
            return refuse(format!("`{value}` is not of type {kind}"));
        }
        attrs.set("value", value);
        Ok(Expression::Attribute(attrs))
    }

    fn operation(&mut self, name: &str) -> EditResult<Expression> {
        let mut attrs = attrs(&[("name", name)]);
        let next = self.all.get(self.at);
        if let Some(interval) = next.and_then(|word| word.strip_prefix("interval=")) {
            if parse_duration(interval, Strictness::Documented).is_none() {
                return refuse(format!(
                    "`interval={interval}`: expected a time, such as 30s"
                ));
            }
            attrs.set("interval", interval);
            self.at += 1;
        }
        Ok(Expression::Operation(attrs))
    }

    fn range(&mut self) -> EditResult<Expression> {
        let mut made = DateExpression::default();
        made.attrs.set("operation", "in_range");
        let mut start = None;
        if !self.accept("to") {
            let (date, word) = self.date()?;
            start = Some(date);
            made.attrs.set("start", word);
            if !self.accept("to") {
                return refuse(
                    "expected date in_range [DATE] to DATE, or DATE to duration NAME=VALUE…",
                );
            }
        }
        if start.is_some() && self.accept("duration") {
            made.duration = Some(self.pairs(check_duration)?);
            return Ok(Expression::Date(made));
        }
        let (end, word) = self.date()?;
        if start.is_some_and(|start| start > end) {
            return refuse(format!("the range ends before it begins, at {word}"));
        }
        made.attrs.set("end", word);
        Ok(Expression::Date(made))
    }

    fn date(&mut self) -> EditResult<(jiff::civil::DateTime, &'a str)> {
        let Some(word) = self.next() else {
            return refuse("missing date");
        };
        date(word).map(|date| (date, word))
    }

    /// Parses consecutive `NAME=VALUE` pairs.
    fn pairs(&mut self, check: fn(&[Pair]) -> EditResult) -> EditResult<Attrs> {
        let rest = self.all.iter().skip(self.at);
        let pairs = rest.take_while(|word| word.contains('='));
        let pairs = pairs
            .map(|word| pair(word))
            .collect::<EditResult<Vec<_>>>()?;
        check(&pairs)?;
        self.at += pairs.len();
        let mut attrs = Attrs::default();
        for (name, value) in &pairs {
            attrs.set(name, value);
        }
        Ok(attrs)
    }
}

/// Parses `[CLASS]:[PROVIDER]:[TYPE]`, where parts may be empty.
fn of_agent(agent: &str) -> EditResult<Expression> {
    let parts: Vec<&str> = agent.split(':').collect();
    let names = ["class", "provider", "type"];
    if parts.len() != names.len() || parts.iter().all(|part| part.is_empty()) {
        return refuse(format!(
            "`{agent}`: expected [CLASS]:[PROVIDER]:[TYPE], such as ::IPaddr2"
        ));
    }
    let given = names
        .into_iter()
        .zip(parts)
        .filter(|(_, part)| !part.is_empty());
    Ok(Expression::Resource(attrs(&given.collect::<Vec<_>>())))
}

fn attrs(pairs: &[(&str, &str)]) -> Attrs {
    let mut attrs = Attrs::default();
    for (name, value) in pairs {
        attrs.set(name, value);
    }
    attrs
}

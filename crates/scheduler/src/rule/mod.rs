//! Evaluates rules, and merges sets of name-value pairs whose rules pass.
//!
//! A rule tests node attributes, the date, the resource's agent, or the operation. The
//! [`RuleContext`] supplies these values.

mod attribute;
pub(crate) mod date;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::cib::{Attrs, Expression, NvSet, Rule, Text};
use crate::release::Release;
pub(crate) use attribute::compare_versions;
pub use date::next_date;

/// Names and values after evaluating all rules.
pub(crate) type Values = BTreeMap<Text, Text>;

/// The context in which a rule is evaluated. Missing values are unknown, and comparisons with them
/// fail.
#[derive(Clone, Copy, Default)]
pub(crate) struct RuleContext<'a> {
    /// The Pacemaker release whose behaviour is reproduced.
    pub(crate) release: Release,
    /// Time in seconds since the epoch.
    pub(crate) now: i64,
    /// If set, the result of every date expression, whatever `now` is.
    pub(crate) date_result: Option<bool>,
    /// Attributes of the node.
    pub(crate) node: Option<&'a Values>,
    /// Class, provider and type of the resource.
    pub(crate) agent: Option<(&'a str, Option<&'a str>, &'a str)>,
    /// Name and interval (ms) of the operation.
    pub(crate) op: Option<(&'a str, u32)>,
    /// Parameters of the resource, for `value-source="param"`.
    pub(crate) params: Option<&'a Values>,
    /// Meta attributes of the resource, for `value-source="meta"`.
    pub(crate) meta: Option<&'a Values>,
    /// The groups matched by a location's `rsc-pattern`; `%0` is the whole match.
    pub(crate) matched: &'a [String],
}

impl RuleContext<'_> {
    pub(crate) fn passes(&self, rule: &Rule) -> bool {
        let any = rule.attrs.get("boolean-op") == Some("or");
        let mut tests = rule
            .expressions
            .iter()
            .map(|expression| self.test(expression));
        if any {
            tests.any(|passes| passes)
        } else {
            tests.all(|passes| passes)
        }
    }

    fn test(&self, expression: &Expression) -> bool {
        match expression {
            Expression::Rule(rule) => self.passes(rule),
            Expression::Attribute(element) => attribute::test(self, element),
            Expression::Date(element) => self
                .date_result
                .unwrap_or_else(|| date::test(self, element)),
            Expression::Resource(element) => self.agent.is_some_and(|(class, provider, kind)| {
                attribute_matches(element, "class", Some(class))
                    && attribute_matches(element, "provider", provider)
                    && attribute_matches(element, "type", Some(kind))
            }),
            Expression::Operation(element) => self.op.is_some_and(|(name, interval)| {
                attribute_matches(element, "name", Some(name))
                    && element.get("interval").is_none_or(|wanted| {
                        crate::cib::value::parse_ms(wanted) == Some(i64::from(interval))
                    })
            }),
        }
    }

    /// Substitutes the groups matched by the location's pattern: `%1` is the first group.
    pub(crate) fn expand(&self, text: &str) -> String {
        if self.matched.is_empty() || !text.contains('%') {
            return text.to_string();
        }
        let mut out = String::new();
        let mut chars = text.chars().peekable();
        while let Some(c) = chars.next() {
            match chars.peek().and_then(|next| next.to_digit(10)) {
                Some(digit) if c == '%' => {
                    chars.next();
                    out.push_str(self.matched.get(digit as usize).map_or("", |group| group));
                }
                _ => out.push(c),
            }
        }
        out
    }

    /// Merges the pairs of all sets whose rule passes into `values`.
    ///
    /// The first value for a name wins. The set with the id `first_id` comes first, then the others
    /// by descending score, and among equal scores the later set. The value `#default` removes a
    /// name.
    pub(crate) fn merge(&self, values: &mut Values, sets: &[NvSet], first_id: Option<&str>) {
        let applies = |set: &&NvSet| set.rule.as_ref().is_none_or(|rule| self.passes(rule));
        let sets = sorted(sets, first_id).filter(applies);
        add(values, sets.flat_map(|set| &set.pairs));
    }

    /// Merges like [`Self::merge`], but in the opposite order of precedence.
    pub(crate) fn merge_last(&self, values: &mut Values, sets: &[NvSet]) {
        let applies = |set: &&NvSet| set.rule.as_ref().is_none_or(|rule| self.passes(rule));
        let sets = sorted(sets, None).rev().filter(applies);
        add(values, sets.flat_map(|set| set.pairs.iter().rev()));
    }
}

/// Adds pairs without replacing values.
fn add<'s>(values: &mut Values, pairs: impl Iterator<Item = &'s Attrs>) {
    for pair in pairs {
        let (Some(name), Some(value)) = (pair.text("name"), pair.text("value")) else {
            continue;
        };
        if &**value == "#default" {
            values.remove(name);
        } else {
            values.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
}

fn sorted<'s>(
    sets: &'s [NvSet],
    first_id: Option<&str>,
) -> impl DoubleEndedIterator<Item = &'s NvSet> {
    let mut order: Vec<&NvSet> = sets.iter().rev().collect();
    order.sort_by_key(|set| {
        let first = first_id.is_some_and(|id| set.attrs.id() == id);
        let score = set
            .attrs
            .get("score")
            .map_or(0, crate::cib::value::parse_score);
        (!first, core::cmp::Reverse(score))
    });
    order.into_iter()
}

/// Returns true if the expression has no attribute `key`, or if that attribute equals `actual`,
/// ignoring case.
fn attribute_matches(element: &Attrs, key: &str, actual: Option<&str>) -> bool {
    match element.get(key) {
        None => true,
        Some(want) => actual.is_some_and(|actual| actual.eq_ignore_ascii_case(want)),
    }
}

#[cfg(test)]
mod tests;

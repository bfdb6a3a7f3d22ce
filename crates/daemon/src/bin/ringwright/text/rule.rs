//! Formats rules, the conditions on node attributes and dates in constraints and defaults, in the
//! layout of `pcs constraint config --full`.

use ringwright_scheduler::cib::{Attrs, DateExpression, Expression, Rule};

use super::outline::Outline;

impl Outline {
    pub(super) fn rule(&mut self, rule: &Rule) {
        let names = ["boolean-op", "role", "score", "score-attribute"];
        self.line_of(
            &format!("Rule:{}", format_set_attributes(&rule.attrs, &names)),
            rule.attrs.id(),
        );
        self.write_indented(|text| {
            for expression in &rule.expressions {
                text.expression(expression);
            }
        });
    }

    fn expression(&mut self, expression: &Expression) {
        let (words, attrs) = match expression {
            Expression::Rule(rule) => return self.rule(rule),
            Expression::Date(date) => return self.date(date),
            Expression::Attribute(attrs) => (format_comparison(attrs), attrs),
            Expression::Resource(attrs) => {
                let parts = ["class", "provider", "type"].map(|name| attrs.get(name).unwrap_or(""));
                (format!("resource {}", parts.join(":")), attrs)
            }
            Expression::Operation(attrs) => {
                let name = attrs.get("name").unwrap_or_default();
                (
                    format!("op {name}{}", format_set_attributes(attrs, &["interval"])),
                    attrs,
                )
            }
        };
        self.line_of(&format!("Expression: {words}"), attrs.id());
    }

    fn date(&mut self, date: &DateExpression) {
        let get = |name| date.attrs.get(name);
        let words = match (get("operation"), get("start"), get("end")) {
            (Some("date_spec"), ..) => String::new(),
            (Some("gt"), Some(date), _) => format!(" date gt {date}"),
            (Some("lt"), _, Some(date)) => format!(" date lt {date}"),
            (_, start, end) => {
                let start = start.map(|start| format!(" {start}")).unwrap_or_default();
                format!(" date in_range{start} to {}", end.unwrap_or("duration"))
            }
        };
        self.line_of(&format!("Expression:{words}"), date.attrs.id());
        self.write_indented(|text| {
            let parts = [("Date Spec:", &date.spec), ("Duration:", &date.duration)];
            for (title, part) in parts {
                if let Some(attrs) = part {
                    text.line_of(
                        &format!("{title}{}", format_sorted_attributes(attrs)),
                        attrs.id(),
                    );
                }
            }
        });
    }
}

/// Formats a test of an attribute, such as `pingd lt integer 1`.
fn format_comparison(attrs: &Attrs) -> String {
    let get = |name| attrs.get(name).unwrap_or_default();
    let (attribute, operation) = (get("attribute"), get("operation"));
    if operation.ends_with("defined") {
        return format!("{operation} {attribute}");
    }
    let parts = [attribute, operation, get("type"), get("value")];
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" ")
}

/// Formats the attributes that are set, each after a space.
pub(super) fn format_set_attributes(attrs: &Attrs, names: &[&str]) -> String {
    let pair = |name: &&str| Some(format!(" {name}={}", attrs.get(name)?));
    names.iter().filter_map(pair).collect()
}

/// Formats all attributes but the id, sorted by name, each after a space.
pub(super) fn format_sorted_attributes(attrs: &Attrs) -> String {
    let mut names: Vec<&str> = attrs.iter().map(|(name, _)| name).collect();
    names.retain(|name| *name != "id");
    names.sort_unstable();
    format_set_attributes(attrs, &names)
}

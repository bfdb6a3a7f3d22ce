//! Formats constraints for `ringwright constraint list` and `config`, in the layout of
//! `pcs constraint config --full`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use ringwright_scheduler::cib::value::parse_bool;
use ringwright_scheduler::cib::{Cib, Constraint, Location, ResourceSet};

use super::outline::{Outline, id_suffix};
use super::rule::{format_set_attributes, format_sorted_attributes};

/// Formats the output of `ringwright constraint list`; with `all`, also the titles of kinds without
/// a constraint.
pub(crate) fn constraints(cib: &Cib, all: bool) -> String {
    let mut text = Outline::default();
    let titles = ["Location", "Ordering", "Colocation", "Ticket"];
    for (index, title) in titles.into_iter().enumerate() {
        let of_kind = cib.constraints.iter().filter(|it| kind(it) == index);
        let of_kind: Vec<&Constraint> = of_kind.collect();
        if of_kind.is_empty() && !all {
            continue;
        }
        text.title(&format!("{title} Constraints:"), "");
        text.write_indented(|text| text.list(&of_kind));
    }
    text.out
}

/// Returns the index of the section in which a constraint is listed.
fn kind(constraint: &Constraint) -> usize {
    match constraint {
        Constraint::Location(_) => 0,
        Constraint::Order(_) => 1,
        Constraint::Colocation(_) => 2,
        Constraint::Ticket(_) => 3,
    }
}

impl Outline {
    /// Writes constraints of one kind. Locations are grouped by resource, and constraints with sets
    /// come last.
    fn list(&mut self, constraints: &[&Constraint]) {
        let mut locations: BTreeMap<String, Vec<&Location>> = BTreeMap::new();
        let mut with_sets = Vec::new();
        for constraint in constraints {
            let attrs = constraint.attrs();
            match constraint {
                Constraint::Location(it) => {
                    let of = match (attrs.get("rsc"), attrs.get("rsc-pattern")) {
                        (Some(id), _) => format!("Resource: {id}"),
                        (None, Some(pattern)) => format!("Resource pattern: {pattern}"),
                        (None, None) => format!("Resources:{}", sets(&it.sets)),
                    };
                    locations.entry(of).or_default().push(it);
                }
                _ if attrs.get("rsc").or(attrs.get("first")).is_none() => {
                    with_sets.push(constraint);
                }
                _ => self.line_of(&line(constraint), attrs.id()),
            }
        }
        for (of, locations) in locations {
            self.line(&of);
            self.write_indented(|text| text.locations(&locations));
        }
        if !with_sets.is_empty() {
            self.line("Resource Sets:");
            self.write_indented(|text| with_sets.into_iter().for_each(|it| text.sets_of(it)));
        }
    }

    /// Writes the location constraints of one resource: first those that name a node, then those
    /// with rules.
    fn locations(&mut self, locations: &[&Location]) {
        let is_against =
            |it: &Location| it.attrs.get("score").is_some_and(|it| it.starts_with('-'));
        for (title, against) in [("Enabled on:", false), ("Disabled on:", true)] {
            let mut of_title = locations
                .iter()
                .filter(|it| it.rules.is_empty() && is_against(it) == against)
                .peekable();
            if of_title.peek().is_none() {
                continue;
            }
            self.line(title);
            self.write_indented(|text| {
                for it in of_title {
                    let get = |name| it.attrs.get(name).unwrap_or_default();
                    let more = bracketed(&it.attrs, "=", &["resource-discovery", "role"]);
                    let line = format!("Node: {} (score:{}){more}", get("node"), get("score"));
                    text.line_of(&line, it.attrs.id());
                }
            });
        }
        for it in locations.iter().filter(|it| !it.rules.is_empty()) {
            let more = bracketed(&it.attrs, "=", &["resource-discovery"]);
            self.line(&format!("Constraint: {}{more}", it.attrs.id()));
            self.write_indented(|text| it.rules.iter().for_each(|rule| text.rule(rule)));
        }
    }

    /// Writes a constraint that has resource sets.
    fn sets_of(&mut self, constraint: &Constraint) {
        let sets = match constraint {
            Constraint::Location(it) => sets(&it.sets),
            Constraint::Colocation(it) => sets(&it.sets),
            Constraint::Order(it) => sets(&it.sets),
            Constraint::Ticket(it) => sets(&it.sets),
        };
        let options = match format_sorted_attributes(constraint.attrs()) {
            none if none.is_empty() => none,
            some => format!(" setoptions{some}"),
        };
        self.line_of(
            &format!("{}{options}", sets.trim_start()),
            constraint.attrs().id(),
        );
    }
}

/// Formats a constraint between two resources, or on a ticket.
fn line(constraint: &Constraint) -> String {
    let attrs = constraint.attrs();
    let part = |name: &str, other: &'static str| attrs.get(name).unwrap_or(other).to_owned();
    match constraint {
        Constraint::Order(_) => {
            let strength = match attrs.get("score") {
                Some(score) => format!("(score:{score})"),
                None => format!("(kind:{})", part("kind", "Mandatory")),
            };
            let mut line = format!(
                "{} {} then {} {} {strength}",
                part("first-action", "start"),
                part("first", "?"),
                part("then-action", "start"),
                part("then", "?"),
            );
            if attrs.get("symmetrical").and_then(parse_bool) == Some(false) {
                line += " (non-symmetrical)";
            }
            if let Some(value) = attrs.get("require-all") {
                let _ = write!(line, " (Options: require-all={value})");
            }
            line
        }
        Constraint::Ticket(_) => {
            let role = attrs
                .get("rsc-role")
                .map(|role| format!("{role} "))
                .unwrap_or_default();
            let options = format_set_attributes(attrs, &["loss-policy", "ticket"]);
            format!("{role}{}{options}", part("rsc", "?"))
        }
        Constraint::Colocation(_) | Constraint::Location(_) => {
            let names = [
                "score",
                "rsc-role",
                "with-rsc-role",
                "influence",
                "node-attribute",
            ];
            let more = bracketed(attrs, ":", &names);
            format!("{} with {}{more}", part("rsc", "?"), part("with-rsc", "?"))
        }
    }
}

/// Formats the attributes that are set, each in brackets.
fn bracketed(attrs: &ringwright_scheduler::cib::Attrs, between: &str, names: &[&str]) -> String {
    let one = |name: &&str| Some(format!(" ({name}{between}{})", attrs.get(name)?));
    names.iter().filter_map(one).collect()
}

fn sets(sets: &[ResourceSet]) -> String {
    let set = |set: &ResourceSet| {
        let members = set.members.join(" ");
        format!(
            " set {members}{} {}",
            format_sorted_attributes(&set.attrs),
            id_suffix(set.attrs.id())
        )
    };
    sets.iter().map(set).collect()
}

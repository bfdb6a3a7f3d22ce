//! Reads and writes crmsh's statements for constraints: `location`, `colocation`, `order` and
//! `rsc_ticket`.

use std::fmt::Write as _;

use super::element::format_pairs;
use super::names::UsedIds;
use super::rule;
use super::words::{Words, quoted};
use crate::cib::edit::EditError;
use crate::cib::value::parse_bool;
use crate::cib::{Attrs, Colocation, Constraint, Location, Order, ResourceSet, Text, Ticket};

/// A resource, and the role or action after its colon.
type Member = (String, Option<String>);

/// The XML attributes in which a kind of constraint stores its resources, and their roles or
/// actions.
struct AttributeNames {
    /// The attribute of a resource set that holds the role or action of its members.
    of_set: &'static str,
    /// The attributes for the first resource: its id, and its role or action.
    first: [&'static str; 2],
    /// The corresponding attribute names for the constraint's second resource; empty if the
    /// constraint has only one resource.
    then: [&'static str; 2],
}

const COLOCATION: AttributeNames = AttributeNames {
    of_set: "role",
    first: ["rsc", "rsc-role"],
    then: ["with-rsc", "with-rsc-role"],
};
const ORDER: AttributeNames = AttributeNames {
    of_set: "action",
    first: ["first", "first-action"],
    then: ["then", "then-action"],
};
const TICKET: AttributeNames = AttributeNames {
    of_set: "role",
    first: ["rsc", "rsc-role"],
    then: ["", ""],
};

/// Reads a constraint; `kind` is the first word of its statement.
pub(super) fn read(
    kind: &str,
    words: &mut Words,
    names: &mut UsedIds,
) -> Result<Constraint, EditError> {
    let mut attrs = Attrs::default();
    attrs.set("id", &words.expect_word("an id")?);
    if kind == "location" {
        return location(attrs, words, names).map(Constraint::Location);
    }
    let head = words.take_label();
    match (kind, &head) {
        ("rsc_ticket", Some(ticket)) => attrs.set("ticket", ticket),
        ("order", Some(head)) => attrs.set("kind", order_kind(head)?),
        ("order", None) => {}
        ("colocation", Some(head)) => match rule::score_to_xml(head) {
            Some(score) => attrs.set("score", &score),
            None => attrs.set("score-attribute", head),
        },
        _ => {
            return Err(EditError::new(
                "expected a word that ends in a colon after the id",
            ));
        }
    }
    let parts = match kind {
        "colocation" => COLOCATION,
        "order" => ORDER,
        _ => TICKET,
    };
    let plain_count = usize::from(!parts.then[0].is_empty()) + 1;
    let sets = parse_sets(words, names, &mut attrs, &parts, plain_count)?;
    Ok(match kind {
        "colocation" => Constraint::Colocation(Colocation {
            attrs,
            sets,
            lifetime: None,
        }),
        "order" => Constraint::Order(Order {
            attrs,
            sets,
            lifetime: None,
        }),
        _ => Constraint::Ticket(Ticket { attrs, sets }),
    })
}

fn order_kind(head: &str) -> Result<&'static str, EditError> {
    let kinds = ["Mandatory", "Optional", "Serialize"];
    let named = kinds
        .into_iter()
        .find(|kind| kind.eq_ignore_ascii_case(head));
    // Old configurations have a score instead of a kind: 0 means optional, and anything else
    // mandatory.
    let scored = rule::score_to_xml(head).map(|score| {
        if score == "0" {
            "Optional"
        } else {
            "Mandatory"
        }
    });
    named
        .or(scored)
        .ok_or_else(|| EditError::new(format!("`{head}:`: expected {}", kinds.join(", "))))
}

/// Reads the resources and options of a constraint. If there are exactly `plain_count` resources
/// and no brackets, they are stored in `attrs` and no sets are returned. Otherwise they become
/// resource sets.
fn parse_sets(
    words: &mut Words,
    names: &mut UsedIds,
    attrs: &mut Attrs,
    parts: &AttributeNames,
    plain_count: usize,
) -> Result<Vec<ResourceSet>, EditError> {
    let mut sets: Vec<(ResourceSet, Option<String>)> = Vec::new();
    let mut plain: Vec<Member> = Vec::new();
    let (mut is_open, mut has_brackets) = (false, false);
    while let Some(word) = words.next() {
        match word.as_str() {
            "(" | "[" => {
                let mut set = ResourceSet::default();
                if word == "[" {
                    set.attrs.set("require-all", "false");
                }
                set.attrs.set("sequential", "false");
                sets.push((set, None));
                (is_open, has_brackets) = (true, true);
            }
            ")" | "]" => is_open = false,
            word if word.contains('=') => {
                let (name, value) = word.split_once('=').unwrap_or_default();
                let of_set = ["sequential", "require-all"].contains(&name);
                has_brackets |= of_set;
                match sets.last_mut().filter(|_| of_set) {
                    // `true` is the default, which isn't written.
                    Some((set, _)) if value == "true" => set.attrs.remove(name),
                    Some((set, _)) => set.attrs.set(name, value),
                    None => attrs.set(name, value),
                }
            }
            word => {
                let (id, how) = match word.split_once(':') {
                    Some((id, how)) => (id, Some(how.to_owned())),
                    None => (word, None),
                };
                // A set has one role or action for all its members, so a member with another one
                // begins a new set.
                let is_alike =
                    |(set, last): &(ResourceSet, _)| *last == how || set.members.is_empty();
                if !is_open || !sets.last().is_some_and(is_alike) {
                    sets.push((ResourceSet::default(), None));
                    is_open = true;
                }
                if let Some((set, last)) = sets.last_mut() {
                    set.members.push(Text::from(id));
                    last.clone_from(&how);
                }
                plain.push((id.to_owned(), how));
            }
        }
    }
    if plain.is_empty() {
        return Err(EditError::new("resources are missing"));
    }
    if !has_brackets && plain.len() == plain_count {
        for ((id, how), [name, role]) in plain.iter().zip([parts.first, parts.then]) {
            attrs.set(name, id);
            if let Some(how) = how {
                attrs.set(role, how);
            }
        }
        return Ok(Vec::new());
    }
    let id = attrs.id().to_owned();
    Ok(sets
        .into_iter()
        .map(|(mut set, how)| {
            if let Some(how) = how {
                set.attrs.set(parts.of_set, &how);
            }
            names.assign_numbered_id(&mut set.attrs, &id);
            set
        })
        .collect())
}

fn location(
    mut attrs: Attrs,
    words: &mut Words,
    names: &mut UsedIds,
) -> Result<Location, EditError> {
    let mut made = Location::default();
    let word = words.expect_word("a resource")?;
    if word == "{" {
        let mut set = ResourceSet::default();
        while !words.accept("}") {
            set.members.push(Text::from(words.expect_word("`}`")?));
        }
        names.assign_numbered_id(&mut set.attrs, attrs.id());
        made.sets.push(set);
    } else if let Some(pattern) = word
        .strip_prefix('/')
        .and_then(|rest| rest.strip_suffix('/'))
    {
        attrs.set("rsc-pattern", pattern);
    } else {
        attrs.set("rsc", &word);
    }
    while let Some((name, value)) = words.take_pair(|_| true) {
        attrs.set(&name, &value);
    }
    if let Some(head) = words.take_label() {
        let score = rule::score_to_xml(&head)
            .ok_or_else(|| EditError::new(format!("`{head}` is not a score")))?;
        attrs.set("score", &score);
        attrs.set("node", &words.expect_word("a node")?);
    }
    while words.accept("rule") {
        made.rules.push(rule::read(words, names, attrs.id())?);
    }
    made.attrs = attrs;
    Ok(made)
}

/// Formats a constraint; `None` if crmsh has no syntax for it.
pub(super) fn write(constraint: &Constraint) -> Option<String> {
    let attrs = constraint.attrs();
    let id = attrs.id();
    let get = |name| attrs.get(name);
    match constraint {
        Constraint::Location(it) => write_location(it),
        Constraint::Colocation(it) => {
            let score = get("score").or(get("score-attribute")).unwrap_or("0");
            let members = members(attrs, &it.sets, &COLOCATION)?;
            let more = format_option(
                attrs,
                &COLOCATION,
                &["score", "score-attribute"],
                "node-attribute",
            )?;
            Some(format!(
                "colocation {id} {}:{members}{more}",
                rule::score_to_crmsh(score)
            ))
        }
        Constraint::Order(it) => {
            let kind = match (get("kind"), get("score")) {
                (Some(kind), _) => format!(" {kind}:"),
                (None, Some(score)) => format!(" {}:", rule::score_to_crmsh(score)),
                (None, None) => String::new(),
            };
            let members = members(attrs, &it.sets, &ORDER)?;
            let more = format_option(attrs, &ORDER, &["kind", "score"], "symmetrical")?;
            Some(format!("order {id}{kind}{members}{more}"))
        }
        Constraint::Ticket(it) => {
            let members = members(attrs, &it.sets, &TICKET)?;
            let more = format_option(attrs, &TICKET, &["ticket"], "loss-policy")?;
            Some(format!(
                "rsc_ticket {id} {}:{members}{more}",
                get("ticket")?
            ))
        }
    }
}

/// Formats the remaining attribute `option` of a constraint. Returns `None` if the constraint has
/// any other attribute that isn't `known`, because crmsh has no syntax for it.
fn format_option(
    attrs: &Attrs,
    parts: &AttributeNames,
    known: &[&str],
    option: &str,
) -> Option<String> {
    let known = [&["id"], known, &parts.first, &parts.then].concat();
    let mut others = attrs
        .iter()
        .map(|(name, _)| name)
        .filter(|name| !known.contains(name));
    others
        .all(|name| name == option)
        .then(|| format_pairs(attrs, &known))
}

/// Formats the resources of a constraint. Returns `None` if it has none.
fn members(attrs: &Attrs, sets: &[ResourceSet], parts: &AttributeNames) -> Option<String> {
    let how = |how: Option<&str>| how.map(|how| format!(":{how}")).unwrap_or_default();
    let mut text = String::new();
    for [name, role] in [parts.first, parts.then] {
        if let Some(id) = attrs.get(name) {
            let _ = write!(text, " {id}{}", how(attrs.get(role)));
        }
    }
    for set in sets {
        let get = |name| set.attrs.get(name).and_then(parse_bool) == Some(false);
        let (open, close, options) = match (get("require-all"), get("sequential")) {
            (false, false) => ("", "", ""),
            (false, true) => (" (", " )", ""),
            (true, true) => (" [", " ]", ""),
            (true, false) => (" [", " ]", " sequential=true"),
        };
        let how = how(set.attrs.get(parts.of_set));
        let members = set.members.iter().map(|id| format!(" {id}{how}"));
        let _ = write!(
            text,
            "{open}{}{options}{close}",
            members.collect::<Vec<_>>().concat()
        );
    }
    Some(text).filter(|text| !text.is_empty())
}

fn write_location(location: &Location) -> Option<String> {
    let attrs = &location.attrs;
    let get = |name| attrs.get(name);
    let mut text = format!("location {}", attrs.id());
    let target = match (get("rsc"), get("rsc-pattern"), &location.sets[..]) {
        (Some(id), ..) => format!(" {id}"),
        (None, Some(pattern), _) => format!(" {}", quoted_pattern(pattern)),
        (None, None, [set]) => format!(" {{ {} }}", set.members.join(" ")),
        _ => return None,
    };
    text.push_str(&target);
    text += &format_pairs(attrs, &["id", "rsc", "rsc-pattern", "score", "node"]);
    if let Some(node) = get("node") {
        let _ = write!(
            text,
            " {}: {}",
            rule::score_to_crmsh(get("score")?),
            quoted(node)
        );
    }
    for rule in &location.rules {
        let _ = write!(text, " \\\n\t{}", rule::write(rule)?);
    }
    Some(text)
}

fn quoted_pattern(pattern: &str) -> String {
    if pattern.contains([' ', '"', '\'']) {
        quoted(&format!("/{pattern}/"))
    } else {
        format!("/{pattern}/")
    }
}

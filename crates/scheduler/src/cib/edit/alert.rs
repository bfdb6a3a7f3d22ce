//! Creates, changes and deletes alerts and their recipients, with the syntax of `pcs alert`. An
//! alert is a program that is run on cluster events.

use super::ids::Ids;
use super::pairs::{Pair, pair};
use super::{EditResult, refuse};
use crate::cib::{Attrs, Cib, Element, Text};

/// The parsed arguments for an alert or a recipient: `NAME=VALUE… [options NAME=VALUE…] [meta
/// NAME=VALUE…]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Words {
    /// The attributes of the element itself: `id`, `description`, and `path` or `value`.
    own: Vec<Pair>,
    /// The pairs after `options`, which become instance attributes.
    options: Vec<Pair>,
    /// The pairs after `meta`, which become meta-attributes.
    meta: Vec<Pair>,
}

/// Whether a command is about an alert or about one of its recipients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An alert: the program to run.
    Alert,
    /// A recipient: a value that is passed to the alert's program, such as a mail address.
    Recipient,
}

impl Kind {
    fn element(self) -> &'static str {
        match self {
            Self::Alert => "alert",
            Self::Recipient => "recipient",
        }
    }

    /// Returns the required attribute.
    fn required_attribute(self) -> &'static str {
        match self {
            Self::Alert => "path",
            Self::Recipient => "value",
        }
    }
}

impl Words {
    pub fn read(kind: Kind, words: &[String]) -> EditResult<Self> {
        let mut given = Self::default();
        let mut part = &mut given.own;
        for word in words {
            match word.as_str() {
                "options" => part = &mut given.options,
                "meta" => part = &mut given.meta,
                word => part.push(pair(word)?),
            }
        }
        let known = [kind.required_attribute(), "id", "description"];
        if let Some((name, _)) = given.own.iter().find(|(name, _)| !known.contains(&&**name)) {
            return refuse(format!(
                "`{name}`: expected {}; other names come after `options` or `meta`",
                known.join(", ")
            ));
        }
        for part in [&mut given.options, &mut given.meta] {
            part.sort();
        }
        Ok(given)
    }

    fn get(&self, wanted: &str) -> Option<&str> {
        let mut own = self.own.iter();
        own.find_map(|(name, value)| (name == wanted).then_some(&**value))
    }

    /// Sets the values of an element.
    fn set_values(&self, element: &mut Element, ids: &mut Ids) {
        for (name, value) in self.own.iter().filter(|(name, _)| name != "id") {
            if value.is_empty() && name == "description" {
                element.attrs.remove(name);
            } else if !value.is_empty() {
                element.attrs.set(name, value);
            }
        }
        // Pacemaker's schema requires the sets before the recipients.
        put_all(element, "instance_attributes", &self.options, ids);
        put_all(element, "meta_attributes", &self.meta, ids);
    }
}

/// Sets `pairs` in the element's child set called `kind`, creating that set if necessary. An empty
/// value removes its pair.
fn put_all(element: &mut Element, kind: &str, pairs: &[Pair], ids: &mut Ids) {
    if pairs.is_empty() {
        return;
    }
    let place = element.children.iter().position(|child| child.name == kind);
    let place = place.unwrap_or_else(|| {
        let id = ids.unused_id(&format!("{}-{kind}", element.attrs.id()));
        element.children.insert(0, new(kind, &id));
        0
    });
    let set = &mut element.children[place];
    for (name, value) in pairs {
        let known = set
            .children
            .iter()
            .position(|child| child.attrs.get("name") == Some(name));
        match (known, value.is_empty()) {
            (Some(place), true) => _ = set.children.remove(place),
            (Some(place), false) => set.children[place].attrs.set("value", value),
            (None, true) => {}
            (None, false) => {
                let mut pair = new(
                    "nvpair",
                    &ids.unused_id(&format!("{}-{name}", set.attrs.id())),
                );
                pair.attrs.set("name", name);
                pair.attrs.set("value", value);
                set.children.push(pair);
            }
        }
    }
}

fn new(name: &str, id: &str) -> Element {
    let mut attrs = Attrs::default();
    attrs.set("id", id);
    Element {
        name: Text::from(name),
        attrs,
        children: Vec::new(),
    }
}

fn alerts(cib: &mut Cib) -> &mut Vec<Element> {
    let alerts = cib.alerts.get_or_insert_with(|| Element {
        name: Text::from("alerts"),
        ..Element::default()
    });
    &mut alerts.children
}

/// Finds the alert or recipient with this id.
fn find<'a>(cib: &'a mut Cib, kind: Kind, id: &str) -> EditResult<&'a mut Element> {
    let named = |child: &&mut Element| child.name == kind.element() && child.attrs.id() == id;
    let mut alerts = alerts(cib).iter_mut();
    let found = match kind {
        Kind::Alert => alerts.find(named),
        Kind::Recipient => alerts.flat_map(|alert| &mut alert.children).find(named),
    };
    found.map_or_else(|| refuse(format!("no {} `{id}`", kind.element())), Ok)
}

/// Creates an alert, or a recipient of the alert `of`.
pub fn create(cib: &mut Cib, of: Option<&str>, given: &Words, force: bool) -> EditResult {
    let kind = if of.is_some() {
        Kind::Recipient
    } else {
        Kind::Alert
    };
    let key = kind.required_attribute();
    if given.get(key).is_none_or(str::is_empty) {
        return refuse(format!("expected {key}=…"));
    }
    let mut ids = Ids::new(cib);
    let id = match (given.get("id"), of) {
        (Some(id), _) => ids.take(id).map(|()| id.to_owned())?,
        (None, Some(alert)) => ids.unused_id(&format!("{alert}-recipient")),
        (None, None) => ids.unused_id("alert"),
    };
    let mut made = new(kind.element(), &id);
    given.set_values(&mut made, &mut ids);
    let Some(alert) = of else {
        alerts(cib).push(made);
        return Ok(());
    };
    let alert = find(cib, Kind::Alert, alert)?;
    alert.children.push(made);
    check_once(alert, given, force)
}

/// Changes an alert or a recipient. An empty value removes the option.
pub fn update(cib: &mut Cib, kind: Kind, id: &str, given: &Words, force: bool) -> EditResult {
    if given.get("id").is_some() {
        return refuse("an id can't be changed");
    }
    if given.get(kind.required_attribute()) == Some("") {
        return refuse(format!("`{}=` needs a value", kind.required_attribute()));
    }
    let mut ids = Ids::new(cib);
    given.set_values(find(cib, kind, id)?, &mut ids);
    alerts(cib)
        .iter()
        .try_for_each(|alert| check_once(alert, given, force))
}

/// Fails if the alert now has the given recipient twice, unless `force` is set.
fn check_once(alert: &Element, given: &Words, force: bool) -> EditResult {
    let recipients = alert.named("recipient");
    let same = recipients.filter(|recipient| recipient.attrs.get("value") == given.get("value"));
    match given.get("value") {
        Some(value) if !force && same.count() > 1 => refuse(format!(
            "`{}` already has the recipient `{value}`; --force adds it anyway",
            alert.attrs.id()
        )),
        _ => Ok(()),
    }
}

/// Deletes alerts or recipients.
pub fn delete(cib: &mut Cib, kind: Kind, ids: &[String]) -> EditResult {
    for id in ids {
        find(cib, kind, id)?;
        let stays = |child: &Element| child.name != kind.element() || child.attrs.id() != id;
        let alerts = alerts(cib);
        alerts.retain(stays);
        for alert in alerts {
            alert.children.retain(stays);
        }
    }
    Ok(())
}

//! The model of constraints, which restrict where and in which order resources run, and of tags and
//! fencing levels.
//!
//! These types only store the XML attributes. The scheduler interprets them.

use alloc::vec::Vec;

use super::rule::Rule;
use crate::cib::xml::{Attrs, Text};

/// A constraint.
#[derive(Clone, Debug, PartialEq)]
pub enum Constraint {
    /// `rsc_location`: where a resource may run.
    Location(Location),
    /// `rsc_colocation`: which resources run together or apart.
    Colocation(Colocation),
    /// `rsc_order`: which action waits for which.
    Order(Order),
    /// `rsc_ticket`: which ticket a resource needs.
    Ticket(Ticket),
}

impl Constraint {
    /// The attributes of the element itself.
    pub fn attrs(&self) -> &Attrs {
        match self {
            Self::Location(c) => &c.attrs,
            Self::Colocation(c) => &c.attrs,
            Self::Order(c) => &c.attrs,
            Self::Ticket(c) => &c.attrs,
        }
    }
}

/// A constraint on the nodes where a resource can or should run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Location {
    /// The XML attributes: `id`, `rsc` or `rsc-pattern`, `node`, `score`, `role`,
    /// `resource-discovery`.
    pub attrs: Attrs,
    /// Rules that select nodes, instead of `node`.
    pub rules: Vec<Rule>,
    /// Resource sets, instead of `rsc`.
    pub sets: Vec<ResourceSet>,
    /// The constraint applies only while this rule passes.
    pub lifetime: Option<Rule>,
}

/// A constraint that keeps resources together or apart.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Colocation {
    /// `id`, `rsc`, `with-rsc`, `score`, `rsc-role`, `with-rsc-role`, `node-attribute`,
    /// `influence`.
    pub attrs: Attrs,
    /// Resource sets, instead of `rsc` and `with-rsc`.
    pub sets: Vec<ResourceSet>,
    /// The constraint applies only while this rule passes.
    pub lifetime: Option<Rule>,
}

/// The order in which resources start and stop.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Order {
    /// `id`, `first`, `then`, `first-action`, `then-action`, `kind` or `score`, `symmetrical`,
    /// `require-all`.
    pub attrs: Attrs,
    /// Resource sets, instead of `first` and `then`.
    pub sets: Vec<ResourceSet>,
    /// The constraint applies only while this rule passes.
    pub lifetime: Option<Rule>,
}

/// A constraint that lets a resource run only while the cluster is granted a ticket.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ticket {
    /// `id`, `rsc`, `rsc-role`, `ticket`, `loss-policy`.
    pub attrs: Attrs,
    /// Resource sets, instead of `rsc`.
    pub sets: Vec<ResourceSet>,
}

/// A `resource_set` of a constraint.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResourceSet {
    /// `id`, `sequential`, `require-all`, `role`, `action`, `score`, `ordering`, `kind`.
    pub attrs: Attrs,
    /// Ids of its `resource_ref`s.
    pub members: Vec<Text>,
}

/// A tag: a named list of resources, which a constraint can name in their place.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tag {
    /// The XML attributes, of which only `id` is used.
    pub attrs: Attrs,
    /// Ids of its `obj_ref`s.
    pub members: Vec<Text>,
}

/// A `fencing-level`: devices that together fence a node. A node's levels are tried in the order of
/// their `index`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FencingLevel {
    /// `id`, `target` (or `target-pattern`, `target-attribute` and `target-value`), `index`,
    /// `devices`.
    pub attrs: Attrs,
}

//! Stage 2: expands the configured constraints into the simple forms that later stages work with.
//!
//! Tags, templates, patterns, resource sets and rules are resolved here. What remains are locations
//! and tickets for single resources, and colocations and orders between pairs. This stage changes
//! nothing: it only reads the [`Cluster`] and the [`Status`].

mod colocation;
mod health;
mod location;
mod names;
mod order;
pub(crate) mod pattern;
mod ticket;

use alloc::vec::Vec;

use crate::cib::Constraint;
use crate::state::{Cluster, Status};
pub(crate) use colocation::Colocation;
pub(crate) use location::Location;
pub(crate) use names::Names;
pub(crate) use order::Order;
pub(crate) use ticket::{LossPolicy, Ticket};

/// The result of stage 2. Each list is in document order, which decides ties in later stages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Constraints<'c> {
    /// `assign::initial_scores` turns these into scores.
    pub(crate) locations: Vec<Location>,
    /// `assign::initial_scores` bans, fences or freezes what lacks its ticket.
    pub(crate) tickets: Vec<Ticket<'c>>,
    /// `assign::assign` applies these while it chooses nodes.
    pub(crate) colocations: Vec<Colocation<'c>>,
    /// `action::prepare` turns these into orderings of actions.
    pub(crate) orders: Vec<Order>,
}

pub(crate) fn expand<'c>(cluster: &'c Cluster<'c>, status: &Status) -> Constraints<'c> {
    let names = Names { cluster, status };
    let mut constraints = Constraints {
        locations: health::locations(cluster),
        ..Constraints::default()
    };
    for element in &cluster.cib.constraints {
        if is_in_force(cluster, element) {
            constraints.add(names, element);
        }
    }
    constraints
        .locations
        .extend(location::ping_node_bans(cluster));
    constraints
}

impl<'c> Constraints<'c> {
    /// Adds what one configured constraint expands to.
    pub(crate) fn add(&mut self, names: Names<'_>, element: &'c Constraint) {
        match element {
            Constraint::Location(element) => {
                self.locations.extend(location::expand(names, element));
            }
            Constraint::Colocation(element) => {
                for colocation in colocation::expand(names, element) {
                    self.orders.extend(order::for_anti_colocation(&colocation));
                    self.colocations.push(colocation);
                }
            }
            Constraint::Order(element) => self.orders.extend(order::expand(names, element)),
            Constraint::Ticket(element) => self.tickets.extend(ticket::expand(names, element)),
        }
    }
}

/// Returns true unless the constraint has a lifetime that does not include now.
pub(crate) fn is_in_force(cluster: &Cluster<'_>, element: &Constraint) -> bool {
    let lifetime = match element {
        Constraint::Location(location) => &location.lifetime,
        // Schema 4.0 only allows lifetimes of locations.
        _ if cluster.release.upgrades_to_schema_4() => &None,
        Constraint::Colocation(colocation) => &colocation.lifetime,
        Constraint::Order(order) => &order.lifetime,
        Constraint::Ticket(_) => &None,
    };
    lifetime
        .as_ref()
        .is_none_or(|rule| cluster.rule_context().passes(rule))
}

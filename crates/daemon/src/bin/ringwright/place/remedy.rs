//! Proposes changes that might put a resource on a node, for
//! `ringwright place --why RESOURCE --node NODE`.
//!
//! Each [`Remedy`] has a description, the command that an operator would type, and a function that
//! makes the same change in a CIB. `why_not` applies them to a copy of the CIB to find out which
//! are really needed.

use std::collections::BTreeSet;

use ringwright_node::unstable::manager::UNPLUGGED_BAN;
use ringwright_scheduler::cib::edit::node::{Switch, switch};
use ringwright_scheduler::cib::edit::{
    EditError, EditResult, constraint, location, property, resource,
};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::value::{is_true, parse_bool};
use ringwright_scheduler::cib::{
    Attrs, Cib, Constraint, INFINITY, Primitive, Resource, Score, TicketState,
};
use ringwright_scheduler::{Cause, Dates, MetaAttributes, NodeOverview, Reason, ResourceOverview};

use super::colocation::top_level;
use super::graph::label;
use super::{Overview, PlacedCluster};

/// Maximum number of resources considered: the resource itself and those tied to it by constraints.
const RELATED_MAX: usize = 8;

/// Maximum number of constraints whose deletion is tried as a last resort.
const LAST_RESORTS_MAX: usize = 32;

/// A function that makes a change in a CIB.
type Edit = Box<dyn Fn(&mut Cib) -> EditResult>;

/// A change, and the command that makes it.
pub(super) struct Remedy {
    /// The change in words, for example `end standby of n1`.
    pub(super) what: String,
    /// The arguments of `pcs` or `ringwright` that make the change; `None` if no command does.
    pub(super) command: Option<String>,
    /// True for the remedy that makes the resource prefer the node. The search lowers its score to
    /// the least that works.
    pub(super) is_preference: bool,
    /// Makes the change in a CIB.
    edit: Edit,
}

impl Remedy {
    fn new(
        what: impl Into<String>,
        command: &str,
        edit: impl Fn(&mut Cib) -> EditResult + 'static,
    ) -> Self {
        Self {
            what: what.into(),
            command: (!command.is_empty()).then(|| command.to_owned()),
            is_preference: false,
            edit: Box::new(edit),
        }
    }

    /// Makes the change; has no effect if that fails.
    pub(super) fn apply(&self, cib: &mut Cib) {
        let mut changed = cib.clone();
        if (self.edit)(&mut changed).is_ok() {
            *cib = changed;
        }
    }
}

/// Makes a resource prefer a node, or prefer to be promoted there.
pub(super) fn preference(cib: &Cib, id: &str, node: &str, score: Score, promoted: bool) -> Remedy {
    let rule = promotion_rule(id, node, score);
    let score = label::number(score);
    let words = if promoted {
        rule
    } else {
        format!("{id} prefers {node}={score}")
    };
    let is_replaced = |it: &&Constraint| {
        let get = |name| it.attrs().get(name);
        !promoted && get("rsc") == Some(id) && get("node") == Some(node) && !is_unplugged(it)
    };
    let old = cib.constraints.iter().filter(is_replaced);
    let old: Vec<&str> = old.map(|old| old.attrs().id()).collect();
    let old = match &old[..] {
        [] => String::new(),
        old => format!(" instead of {}", old.join(", ")),
    };
    Remedy {
        is_preference: true,
        ..add_location(
            format!("make {id} prefer {node} with score {score}{old}"),
            words,
        )
    }
}

/// Returns the arguments of `constraint location` that favour a promotion on a node.
fn promotion_rule(id: &str, node: &str, score: Score) -> String {
    let score = label::number(score);
    format!("{id} rule role=Promoted score={score} '#uname' eq {node}")
}

/// Adds a location constraint; `words` are the arguments of `constraint location`, quoted for a
/// shell.
fn add_location(what: String, words: String) -> Remedy {
    Remedy::new(what, &format!("constraint location {words}"), move |cib| {
        let words: Vec<&str> = words.split(' ').map(|it| it.trim_matches('\'')).collect();
        // The resource manager adds the bans for unplugged interfaces itself, so the new constraint
        // must not replace them.
        let bans: Vec<_> = cib
            .constraints
            .extract_if(.., |it| is_unplugged(it))
            .collect();
        let added = location::location(cib, &words, true);
        cib.constraints.extend(bans);
        added
    })
}

/// Returns true for a ban that keeps an address off an interface that is down.
fn is_unplugged(constraint: &Constraint) -> bool {
    constraint.attrs().id().starts_with(UNPLUGGED_BAN)
}

/// Returns the changes that may help to put the top-level resource `outer` on `node`, the least
/// invasive first.
pub(super) fn candidate_remedies(
    placed: &PlacedCluster<'_>,
    before: &Overview,
    outer: &Resource,
    node: &NodeOverview,
    preference: Remedy,
) -> Vec<Remedy> {
    let related = related_resources(placed.cib, outer);
    let mut all = of_node(node);
    // A node in maintenance keeps what it runs.
    let others = before.nodes.iter();
    let others = others.filter(|it| it.maintenance && it.name != node.name);
    all.extend(others.flat_map(of_modes));
    all.extend(of_cluster(placed.cib, before));
    for resource in &related {
        all.extend(of_resource(placed.cib, before, resource));
    }
    let ids = outer.ids();
    let own = placed.placement.reasons.iter();
    let own = own.filter(|reason| ids.contains(&base_id(&reason.resource)));
    let own = own.filter(|reason| {
        let gains = reason.after > reason.before.or(Some(0));
        (reason.node == node.name) != gains
    });
    // What remains are the reasons that count against this node, and those that favour other nodes.
    let (here, elsewhere): (Vec<&Reason>, _) = own.partition(|reason| reason.node == node.name);
    all.extend(of_tickets(&here));
    if here.iter().any(|reason| reason.cause == Cause::Capacity) {
        let what = "ignore capacity";
        all.push(set_option(what, "placement-strategy", "default"));
    }
    all.extend(of_locations(placed.cib, outer, &here));
    all.push(preference);
    all.extend(of_opt_in(placed.cib, &related, node));
    all.extend(of_colocations(
        placed.cib,
        node,
        &[&here[..], &elsewhere].concat(),
    ));
    all.extend(of_locations(placed.cib, outer, &elsewhere));
    all
}

/// Returns drastic changes, for a resource that waits for another one: deleting the bans on related
/// resources, and then their orders.
pub(super) fn last_resorts(cib: &Cib, outer: &Resource) -> Vec<Remedy> {
    let ids = related_resources(cib, outer)
        .into_iter()
        .flat_map(Resource::ids);
    let named: BTreeSet<&str> = ids.flat_map(|id| constraint::naming(cib, id)).collect();
    let tied = || {
        let all = cib.constraints.iter();
        all.filter(|it| named.contains(it.attrs().id()))
    };
    let bans = tied().filter(|it| match it {
        Constraint::Location(location) => {
            is_negative(&location.attrs) || location.rules.iter().any(|it| is_negative(&it.attrs))
        }
        _ => false,
    });
    let orders = tied().filter(|it| matches!(it, Constraint::Order(_)));
    let all = bans.chain(orders).take(LAST_RESORTS_MAX);
    all.map(|it| delete(it.attrs().id())).collect()
}

fn is_negative(attrs: &Attrs) -> bool {
    attrs.get("score").is_some_and(|it| it.starts_with('-'))
}

/// Returns the changes that make a node able to run resources: starting it, and ending its standby
/// or maintenance.
fn of_node(node: &NodeOverview) -> Vec<Remedy> {
    let name = node.name.to_string();
    let mut all = Vec::new();
    if !node.online || node.unclean || node.shutting_down || node.pending {
        let up = name.clone();
        let command = format!("cluster start {name}");
        all.push(Remedy::new(format!("start {name}"), &command, move |cib| {
            // Discards its previous operations and failures.
            cib.node_down(&up).map_err(EditError::new)?;
            cib.node_up(&up).map_err(EditError::new)
        }));
    }
    all.extend(of_modes(node));
    all
}

/// Returns the changes that end a node's standby and maintenance.
fn of_modes(node: &NodeOverview) -> Vec<Remedy> {
    let name = node.name.to_string();
    let mut all = Vec::new();
    for (is, mode, word) in [
        (node.standby, Switch::Standby, "standby"),
        (node.maintenance, Switch::Maintenance, "maintenance"),
    ] {
        if !is {
            continue;
        }
        let nodes = [name.clone()];
        let command = format!("node un{word} {name}");
        let what = format!("end {word} of {name}");
        all.push(Remedy::new(what, &command, move |cib| {
            let [name] = &nodes;
            let states = cib.status.nodes.iter_mut();
            for state in states.filter(|state| state.attrs.get("uname") == Some(name)) {
                for set in &mut state.transient {
                    set.pairs.retain(|pair| pair.get("name") != Some(word));
                }
            }
            switch(cib, &nodes, mode, false)
        }));
    }
    all
}

/// Sets a cluster option.
fn set_option(what: &str, name: &'static str, value: &'static str) -> Remedy {
    let command = format!("property set {name}={value}");
    Remedy::new(what, &command, move |cib| {
        property::set(cib, &[(name.to_owned(), value.to_owned())], true)
    })
}

/// Returns the changes that remove what blocks all resources in the cluster: no quorum,
/// maintenance, `stop-all-resources`, or fencing without a device.
fn of_cluster(cib: &Cib, before: &Overview) -> Vec<Remedy> {
    let mut all = Vec::new();
    if !matches!(cib.attrs.get("have-quorum"), Some("1" | "true")) {
        all.push(Remedy::new("regain quorum", "", |cib| {
            cib.set_quorum(true);
            Ok(())
        }));
    }
    let is_set = |name: &str| {
        let value = cib.crm_config.iter().find_map(|set| set.get(name));
        value.is_some_and(|value| !matches!(value, "false" | "0" | "no" | "off"))
    };
    for (name, what) in [
        ("stop-all-resources", "allow resources to run"),
        ("maintenance-mode", "end maintenance of the cluster"),
    ] {
        if is_set(name) {
            all.push(set_option(what, name, "false"));
        }
    }
    if before.lacks_fencing {
        let what = "create a fence device, or turn fencing off";
        all.push(set_option(what, "stonith-enabled", "false"));
    }
    all
}

/// Returns a resource and those tied to it by constraints, directly or not.
fn related_resources<'c>(cib: &'c Cib, outer: &'c Resource) -> Vec<&'c Resource> {
    let mut found = vec![outer];
    let mut next = 0;
    while next < found.len() && found.len() < RELATED_MAX {
        let ids = found[next].ids();
        let naming: BTreeSet<&str> = ids
            .iter()
            .flat_map(|id| constraint::naming(cib, id))
            .collect();
        for other in &cib.resources {
            let others = other.ids();
            let mut tied = others.iter().flat_map(|id| constraint::naming(cib, id));
            let known = found.iter().any(|it| it.attrs().id() == other.attrs().id());
            if !known && tied.any(|id| naming.contains(id)) {
                found.push(other);
            }
        }
        next += 1;
    }
    found.truncate(RELATED_MAX);
    found
}

/// Returns the changes to a resource itself: enabling it, managing it, restarting it in place of
/// migrating it, and clearing its failures.
fn of_resource(cib: &Cib, before: &Overview, outer: &Resource) -> Vec<Remedy> {
    let mut all = Vec::new();
    let top = outer.attrs().id().to_owned();
    let mut shown = before.resources.iter();
    let Some(shown) = shown.find(|it| *it.id == *top) else {
        return all;
    };
    let mut scratch = cib.clone();
    for id in outer.ids() {
        let role = resource::target_role(&mut scratch, id).unwrap_or_default();
        if matches!(role.as_str(), "" | "Started" | "Promoted" | "Master") {
            continue;
        }
        let (id, command) = (id.to_owned(), format!("resource enable {id}"));
        all.push(Remedy::new(format!("enable {id}"), &command, move |cib| {
            resource::set_disabled(cib, &id, false)
        }));
    }
    if any_inside(shown, |it| it.unmanaged) {
        let (id, command) = (top.clone(), format!("resource manage {top}"));
        all.push(Remedy::new(format!("manage {id}"), &command, move |cib| {
            resource::set_managed(cib, &id, true, false)
        }));
    }
    // Every date expression counts as true here. A remedy is only proposed if it helps, so a
    // candidate from a rule that doesn't apply today does no harm.
    let meta = MetaAttributes::new(cib, Dates::All(true));
    let migrates =
        |primitive: &&Primitive| is_true(meta.get(primitive.attrs.id(), "allow-migrate"));
    for migrating in primitives(outer).into_iter().filter(migrates) {
        let id = migrating.attrs.id().to_owned();
        let what = format!("restart {id} instead of migrating it");
        let command = format!("resource meta {id} allow-migrate=false");
        all.push(Remedy::new(what, &command, move |cib| {
            resource::set_meta(cib, &id, &[("allow-migrate".into(), "false".into())])
        }));
    }
    let ids: Vec<String> = outer.ids().into_iter().map(str::to_owned).collect();
    if ids.iter().filter(|id| scratch.clean_up(id)).count() > 0 {
        let what = format!("clear the failures of {top}");
        let command = format!("resource cleanup {top}");
        all.push(Remedy::new(what, &command, move |cib| {
            for id in &ids {
                cib.clean_up(id);
            }
            Ok(())
        }));
    }
    all
}

fn primitives(resource: &Resource) -> Vec<&Primitive> {
    match resource {
        Resource::Primitive(primitive) => vec![primitive],
        Resource::Group(group) => group.members.iter().collect(),
        Resource::Clone(clone) => primitives(&clone.child),
        Resource::Bundle(_) => Vec::new(),
    }
}

/// Returns true if `is` holds for a resource or for anything inside it.
fn any_inside(resource: &ResourceOverview, is: fn(&ResourceOverview) -> bool) -> bool {
    is(resource) || resource.children.iter().any(|child| any_inside(child, is))
}

/// With `symmetric-cluster=false`, resources only run where a constraint allows them. Returns such
/// a constraint for each resource that is colocated with the wanted one, since those need the node
/// too.
fn of_opt_in(cib: &Cib, related: &[&Resource], node: &NodeOverview) -> Vec<Remedy> {
    let mut options = cib.crm_config.iter();
    let symmetric = options.find_map(|set| set.get("symmetric-cluster"));
    if symmetric.and_then(parse_bool) != Some(false) {
        return Vec::new();
    }
    let others = related.iter().skip(1).filter(|other| {
        let named = other.ids().into_iter();
        let named: Vec<&str> = named.flat_map(|id| constraint::naming(cib, id)).collect();
        let mut tied = cib
            .constraints
            .iter()
            .filter(|it| named.contains(&it.attrs().id()));
        tied.any(|it| matches!(it, Constraint::Colocation(_)) && !is_negative(it.attrs()))
    });
    let prefer = |other: &&Resource| {
        let (id, node) = (other.attrs().id(), &node.name);
        add_location(
            format!("make {id} prefer {node}"),
            format!("{id} prefers {node}"),
        )
    };
    others.map(prefer).collect()
}

/// Returns a change that grants each ticket whose absence counts against the node.
fn of_tickets(against: &[&Reason]) -> Vec<Remedy> {
    let tickets = against.iter().filter_map(|reason| match &reason.cause {
        Cause::Ticket(id) => Some(id.to_string()),
        _ => None,
    });
    let tickets: BTreeSet<String> = tickets.collect();
    let grant = |id: String| {
        Remedy::new(format!("grant ticket {id}"), "", move |cib| {
            let tickets = &mut cib.status.tickets;
            tickets.retain(|ticket| ticket.attrs.id() != id);
            let mut granted = TicketState::default();
            granted.attrs.set("id", &id);
            granted.attrs.set("granted", "true");
            tickets.push(granted);
            Ok(())
        })
    };
    tickets.into_iter().map(grant).collect()
}

/// Returns the changes that remove the location constraints behind these reasons.
fn of_locations(cib: &Cib, outer: &Resource, against: &[&Reason]) -> Vec<Remedy> {
    let mut ids: BTreeSet<String> = BTreeSet::new();
    for reason in against {
        match &reason.cause {
            Cause::Location(id) => {
                ids.insert(id.to_string());
            }
            Cause::Discovery => {
                let own = outer.ids().into_iter();
                let own = own.flat_map(|id| constraint::naming(cib, id));
                ids.extend(own.map(str::to_owned));
            }
            _ => {}
        }
    }
    let top = outer.attrs().id();
    let mut all = Vec::new();
    if ids.iter().any(|id| id.starts_with("cli-")) {
        let id = top.to_owned();
        let what = format!("undo moves and bans of {top}");
        all.push(Remedy::new(
            what,
            &format!("resource clear {top}"),
            move |cib| resource::clear(cib, &id, None).map(drop),
        ));
    }
    let others = ids.into_iter().filter(|id| !id.starts_with("cli-"));
    all.extend(others.map(|id| delete(&id)));
    all
}

/// Returns the change that deletes a constraint.
fn delete(id: &str) -> Remedy {
    let ids = [id.to_owned()];
    let edit = move |cib: &mut Cib| constraint::delete(cib, &ids);
    if id.starts_with(UNPLUGGED_BAN) {
        return Remedy::new(
            "bring up the address's interface there, which is down or unplugged",
            "",
            edit,
        );
    }
    Remedy::new(
        format!("delete constraint {id}"),
        &format!("constraint delete {id}"),
        edit,
    )
}

/// For each colocation behind these reasons, returns a change that moves the other resource, and
/// one that deletes the colocation.
fn of_colocations(cib: &Cib, node: &NodeOverview, against: &[&Reason]) -> Vec<Remedy> {
    let (mut moves, mut deletions) = (Vec::new(), Vec::new());
    let mut seen = BTreeSet::new();
    for reason in against {
        let (Cause::ColocatedWith {
            constraint: Some(id),
            primary: other,
        }
        | Cause::DependentPreference {
            constraint: Some(id),
            dependent: other,
        }) = &reason.cause
        else {
            continue;
        };
        if !seen.insert(id) {
            continue;
        }
        let is_it = |it: &&Constraint| it.attrs().id() == &**id;
        let found = cib.constraints.iter().find(is_it);
        if let (Some(found), Some(other)) = (found, top_level(cib, other)) {
            moves.push(move_partner(found.attrs(), other.attrs().id(), &node.name));
        }
        deletions.push(delete(id));
    }
    moves.extend(deletions);
    moves
}

/// Moves `other` to where a colocation with it allows the node.
fn move_partner(colocation: &Attrs, other: &str, node: &str) -> Remedy {
    let role = match colocation.get("with-rsc") {
        Some(primary) if primary == other => colocation.get("with-rsc-role"),
        _ => colocation.get("rsc-role"),
    };
    if is_negative(colocation) {
        let what = format!("ban {other} from {node}");
        add_location(what, format!("{other} avoids {node}"))
    } else if matches!(role, Some("Promoted" | "Master")) {
        let what = format!("promote {other} on {node}");
        add_location(what, promotion_rule(other, node, INFINITY))
    } else {
        let what = format!("move {other} to {node}");
        add_location(what, format!("{other} prefers {node}"))
    }
}

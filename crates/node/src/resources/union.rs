//! The resources of a cluster, which are the union of what its present members declare.
//!
//! Each member publishes its declaration in a node attribute, with one line for each resource:
//!
//! ```text
//! worker leased=true monitor=1000 timeout=20000 stickiness=1 threshold=3 location=2:100 after=ip
//! ```
//!
//! A line has the constraints of which its resource is the subject. A reader skips unknown keys.
//! Nothing is stored, so no declaration outlives its node.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_map::VecMap;
use ringwright_scheduler::cib::options::ACCEPT_TWO_HOLDERS;
use ringwright_scheduler::cib::{Cib, CibBuilder, Expression, INFINITY, Location, Primitive, Rule};
use ringwright_scheduler::{Options, Verb, cib, place};
use ringwright_totem::NodeId;
use xxhash_rust::xxh3::xxh3_64;

use crate::declaration::{Constraint, Declaration, FENCE_DEVICE, Resource, Score};
use crate::peers::Roster;
use crate::quorum;
use crate::stack::manager::embedded::MARK;
use crate::stack::manager::{CIB_MAX, StoredCib, configuration_errors};

/// Pacemaker's node attribute for standby.
pub(super) const STANDBY: &str = "standby";
/// The private attribute with a member's declaration.
pub(super) const DECLARATION: &str = "\u{1}declaration";
/// The prefix of the attribute that says that a member may run a resource. Its value is the
/// resource's [kind](Resource::kind), so a node never starts another kind under the same name.
pub(super) const RUNS: &str = "ringwright-runs-";
/// The prefix of the ids of the constraints that keep resources off nodes without that attribute.
pub(super) const UNDECLARED: &str = "ringwright-undeclared-";
/// The meta-attribute of a resource with the digest of the line that is in force.
const DIGEST: &str = "ringwright-declaration";
/// The value of the attribute [`RUNS`] for the fence device.
pub(super) const FENCES: &str = "fencing";

/// One member's contribution to the union.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contribution {
    /// The member's value of [`DECLARATION`].
    pub(super) text: String,
    pub(super) can_fence: bool,
    /// False while the member is on standby, or leaves.
    pub(super) is_available: bool,
}

/// One member's line for a resource.
struct Offer<'a> {
    node: NodeId,
    line: &'a str,
    is_available: bool,
}

/// The resources and constraints that are to be in force.
#[derive(Debug, Default)]
pub(super) struct Union {
    /// Each resource, with the digest of its line, and the members that declare it.
    resources: VecMap<String, (Resource, String, BTreeSet<NodeId>)>,
    constraints: Vec<Constraint>,
    can_fence: bool,
    /// For each resource that the members declare differently, a sentence that says so.
    pub(super) conflicts: BTreeMap<String, String>,
}

fn digest(line: &str) -> String {
    format!("{:016x}", xxh3_64(line.as_bytes()))
}

impl Union {
    /// Merges the members' declarations.
    ///
    /// Where they differ, the line that is `in_force` stays while any available member has that
    /// line. So a rolling upgrade or a rollback changes a resource once, when the last node with
    /// the old line stops. Otherwise the line of the lowest id wins.
    pub(super) fn new(members: &VecMap<NodeId, Contribution>, in_force: &Cib) -> Self {
        let mut offers = BTreeMap::<&str, Vec<Offer<'_>>>::new();
        for (node, member) in members {
            for line in member.text.lines() {
                let name = line.split(' ').next().unwrap_or_default();
                offers.entry(name).or_default().push(Offer {
                    node: *node,
                    line,
                    is_available: member.is_available,
                });
            }
        }
        let mut union = Self {
            can_fence: members.values().any(|member| member.can_fence),
            ..Self::default()
        };
        let mut constraints = Vec::new();
        for (name, offers) in offers {
            constraints.extend(union.choose(name, offers, in_force));
        }
        // The lines of different members may contradict each other.
        for constraint in constraints {
            let names = union.resources.keys().map(String::as_str).collect();
            match constraint.check(&names, None, &union.constraints) {
                Ok(()) => union.constraints.push(constraint),
                Err(why) => {
                    let text = format!("the constraint {constraint} is left out: {why}");
                    union.conflicts.insert(constraint.subject().into(), text);
                }
            }
        }
        union
    }

    /// Adds a resource by one of its lines, and returns the constraints of that line.
    fn choose(&mut self, name: &str, mut offers: Vec<Offer<'_>>, old: &Cib) -> Vec<Constraint> {
        let known = old.resources.iter().find_map(|resource| match resource {
            cib::Resource::Primitive(primitive) if primitive.attrs.id() == name => {
                primitive.meta.iter().find_map(|set| set.get(DIGEST))
            }
            _ => None,
        });
        offers.sort_by_cached_key(|offer| {
            (
                !offer.is_available,
                known != Some(&digest(offer.line)),
                offer.node,
            )
        });
        let mut lines = offers.iter().map(|offer| offer.line);
        let readable = lines.find_map(|line| Some((line, Resource::from_line(line)?)));
        let Some((chosen, (resource, constraints))) = readable else {
            let text = format!("node {} has an unreadable declaration", offers[0].node);
            self.conflicts.insert(name.into(), text);
            return Vec::new();
        };
        if offers.iter().any(|offer| offer.line != chosen) {
            let text = format!("the members declare {name} differently, and go by: {chosen}");
            self.conflicts.insert(name.into(), text);
        }
        let nodes = offers.iter().map(|offer| offer.node).collect();
        let entry = (resource, digest(chosen), nodes);
        self.resources.insert(name.into(), entry);
        constraints
    }

    /// Returns the resource manager's configuration as a builder, without any node.
    pub(super) fn builder(&self, roster: &Roster) -> CibBuilder {
        // A program has no operator who would clean failures up, so they expire.
        let mut builder = Cib::builder()
            .option(MARK.0, MARK.1)
            .option("stonith-enabled", &self.can_fence.to_string())
            .rsc_default("failure-timeout", "60s");
        if roster.rule == quorum::Rule::TwoNodeAcceptingTwoHolders {
            builder = builder.option(ACCEPT_TWO_HOLDERS, "true");
        }
        for (name, (resource, digest, _)) in &self.resources {
            builder = builder
                .resource(resource.primitive(roster.rule).meta(DIGEST, digest))
                .constraint(only_where_declared(name, &resource.kind()));
        }
        for constraint in &self.constraints {
            // A resource that only some of its primary's nodes declare, as during an upgrade, must
            // not pull that primary off its node.
            let declarers = |name: &str| &self.resources[name].2;
            let has_influence = constraint
                .edge()
                .is_none_or(|(resource, with)| declarers(resource).is_superset(declarers(with)));
            builder = builder.constraint(constraint.element(has_influence));
        }
        if self.can_fence {
            let mut device =
                Primitive::new(FENCE_DEVICE, "stonith:embedded").param("pcmk_host_check", "none");
            if roster.rule == quorum::Rule::TwoNodeWithFencing {
                device = device.param("pcmk_delay_base", &format!("{}:5s", roster.ids()[0]));
            }
            builder = builder
                .resource(device)
                .constraint(only_where_declared(FENCE_DEVICE, FENCES));
        }
        builder
    }

    /// Returns the resource manager's configuration.
    pub(super) fn to_cib(&self, roster: &Roster) -> Result<StoredCib, String> {
        let cib = self.builder(roster).build();
        let text = cib.map_err(|why| why.to_string())?.to_xml();
        if text.len() > CIB_MAX {
            return Err(format!(
                "there are too many resources and constraints: they take {} bytes of {CIB_MAX}",
                text.len()
            ));
        }
        StoredCib::parse("the resources", &text).map_err(|why| why.to_string())
    }
}

/// Bans a resource from the nodes that don't declare this kind of it, and doesn't probe it there.
fn only_where_declared(name: &str, kind: &str) -> Location {
    let differs = Expression::compare(&format!("{RUNS}{name}"), "ne", kind);
    Location::by_rules(name, [Rule::all([differs]).score(-INFINITY)])
        .set("id", &format!("{UNDECLARED}{name}"))
        .set("resource-discovery", "never")
}

impl Declaration {
    /// Returns the node attributes by which node `me` publishes this declaration.
    pub(super) fn attributes(&self, me: NodeId) -> BTreeMap<String, String> {
        // A node's ban from itself counts even while another node's constraints are in force.
        let is_allowed = |resource: &&Resource| {
            let ban = Constraint::location(&resource.name, me, -Score::INFINITY);
            !self.constraints.contains(&ban)
        };
        let kinds = self.resources.iter().filter(is_allowed);
        let kinds = kinds.map(|resource| (&*resource.name, resource.kind()));
        let kinds = kinds.chain(self.can_fence.then(|| (FENCE_DEVICE, FENCES.into())));
        let lines = self.resources.iter();
        let text = lines
            .map(|resource| resource.to_line(&self.constraints))
            .collect();
        let attributes = kinds.map(|(name, kind)| (format!("{RUNS}{name}"), kind));
        attributes.chain([(DECLARATION.into(), text)]).collect()
    }

    /// Reads what a member with these attributes declares; `None` if it isn't part of a program, or
    /// is a witness.
    pub(super) fn contribution(attributes: &BTreeMap<String, String>) -> Option<Contribution> {
        Some(Contribution {
            text: attributes.get(DECLARATION)?.clone(),
            can_fence: attributes.contains_key(&format!("{RUNS}{FENCE_DEVICE}")),
            is_available: !attributes.contains_key(STANDBY) && !attributes.contains_key("shutdown"),
        })
    }

    /// Returns the union of this declaration alone.
    fn union(&self) -> Union {
        let own = Self::contribution(&self.attributes(NodeId(0)));
        let members = own.map(|own| (NodeId(0), own)).into_iter().collect();
        Union::new(&members, &Cib::default())
    }

    /// Returns the resources that wouldn't run even if all nodes were present with this
    /// declaration.
    pub(super) fn unplaceable(&self, roster: &Roster) -> BTreeSet<String> {
        if self.constraints.is_empty() {
            return BTreeSet::new();
        }
        let mut builder = self.union().builder(roster);
        for id in roster.nodes.keys().filter(|id| !roster.is_witness(**id)) {
            let mut node = cib::Node::new(&id.to_string());
            for (name, kind) in self.attributes(*id) {
                if name != DECLARATION {
                    node = node.attribute(&name, &kind);
                }
            }
            builder = builder.node(node);
        }
        let placed = builder
            .build()
            .ok()
            .map(|cib| place(&cib, &Options::default()));
        let Some(Ok(placed)) = placed else {
            return BTreeSet::new();
        };
        let starts = |name: &str| {
            let mut changes = placed.changes.iter();
            changes.any(|change| {
                &*change.resource == name && change.verb == Verb::Start && !change.blocked
            })
        };
        let names = self.resources.iter().map(Resource::name);
        names
            .filter(|name| !starts(name))
            .map(String::from)
            .collect()
    }

    /// Checks the declaration, and returns it as the resource manager's configuration. Its
    /// constraints may name `nodes`. `hosts` are the nodes' own addresses.
    pub(super) fn to_cib(
        &self,
        roster: &Roster,
        nodes: &[u32],
        hosts: &BTreeMap<IpAddr, String>,
    ) -> Result<StoredCib, String> {
        self.check(nodes, roster.rule)?;
        let config = self.union().to_cib(roster)?;
        match configuration_errors(&config, hosts).first() {
            Some(why) => Err(format!("resource {why}")),
            None => Ok(config),
        }
    }
}

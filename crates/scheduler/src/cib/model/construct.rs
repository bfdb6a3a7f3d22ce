//! Constructors and chained setters for the parts of a cluster information base, for use with
//! [`CibBuilder`](super::CibBuilder).
//!
//! Sets, pairs, operations, rules and constraints don't need an id:
//! [`CibBuilder::build`](super::CibBuilder::build) assigns one.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use super::{
    Bundle, Clone, Colocation, Constraint, Expression, Group, HistoryEntry, Location, Node, NvSet,
    Operation, Order, Primitive, Resource, ResourceSet, Rule, Ticket,
};
use crate::cib::score::{self, Score};
use crate::cib::xml::{Attrs, Element, Text};

/// Creates attributes with these names and values.
fn attrs(pairs: &[(&str, &str)]) -> Attrs {
    let mut attrs = Attrs::default();
    for (name, value) in pairs {
        attrs.set(name, value);
    }
    attrs
}

/// Adds a pair to the last set, or to a new one if there is none.
pub(super) fn add(sets: &mut Vec<NvSet>, name: &str, value: &str) {
    if sets.is_empty() {
        sets.push(NvSet::default());
    }
    if let Some(set) = sets.last_mut() {
        set.pairs.push(attrs(&[("name", name), ("value", value)]));
    }
}

impl NvSet {
    /// Creates a set of names and values.
    pub fn new(pairs: &[(&str, &str)]) -> Self {
        let pairs = pairs.iter();
        let pairs = pairs.map(|(name, value)| attrs(&[("name", name), ("value", value)]));
        Self {
            pairs: pairs.collect(),
            ..Self::default()
        }
    }

    /// Makes the set apply only if `rule` passes.
    #[must_use]
    pub fn when(mut self, rule: Rule) -> Self {
        self.rule = Some(rule);
        self
    }
}

/// Chained setters for the element's own attributes.
macro_rules! attribute_setter {
    ($($type:ty),*) => {$(
        impl $type {
            /// Sets an attribute of the element itself.
            #[must_use]
            pub fn set(mut self, name: &str, value: &str) -> Self {
                self.attrs.set(name, value);
                self
            }
        }
    )*};
}

attribute_setter!(
    Node,
    Primitive,
    Operation,
    Group,
    Clone,
    Bundle,
    Location,
    Colocation,
    Order,
    Ticket,
    ResourceSet,
    Rule
);

/// Chained setters for meta attributes.
macro_rules! meta_setter {
    ($($type:ty),*) => {$(
        impl $type {
            /// Adds a meta attribute.
            #[must_use]
            pub fn meta(mut self, name: &str, value: &str) -> Self {
                add(&mut self.meta, name, value);
                self
            }
        }
    )*};
}

meta_setter!(Primitive, Operation, Group, Clone, Bundle);

impl Node {
    /// Creates a cluster member.
    pub fn new(name: &str) -> Self {
        Self {
            attrs: attrs(&[("uname", name)]),
            ..Self::default()
        }
    }

    /// Adds a permanent attribute.
    #[must_use]
    pub fn attribute(mut self, name: &str, value: &str) -> Self {
        add(&mut self.attributes, name, value);
        self
    }

    /// Gives the node `amount` units of the capacity `name`, such as `memory`.
    #[must_use]
    pub fn capacity(mut self, name: &str, amount: u32) -> Self {
        add(&mut self.utilization, name, &format!("{amount}"));
        self
    }
}

impl Primitive {
    /// Creates a resource with an agent written as `CLASS:TYPE` or `CLASS:PROVIDER:TYPE`, such as
    /// `ocf:heartbeat:IPaddr2`.
    pub fn new(id: &str, agent: &str) -> Self {
        let parts: Vec<&str> = agent.splitn(3, ':').collect();
        let attrs = match parts[..] {
            [class, provider, kind] => attrs(&[
                ("id", id),
                ("class", class),
                ("provider", provider),
                ("type", kind),
            ]),
            [class, kind] => attrs(&[("id", id), ("class", class), ("type", kind)]),
            _ => attrs(&[("id", id), ("class", agent)]),
        };
        Self {
            attrs,
            ..Self::default()
        }
    }

    /// Adds a parameter of the agent.
    #[must_use]
    pub fn param(mut self, name: &str, value: &str) -> Self {
        add(&mut self.params, name, value);
        self
    }

    /// Makes the resource use `amount` units of its node's capacity `name`.
    #[must_use]
    pub fn needs(mut self, name: &str, amount: u32) -> Self {
        add(&mut self.utilization, name, &format!("{amount}"));
        self
    }

    /// Adds a recurring monitor; `interval` is a duration such as `10s`.
    #[must_use]
    pub fn monitor(self, interval: &str) -> Self {
        self.operation(Operation::new("monitor", interval))
    }

    /// Adds an operation.
    #[must_use]
    pub fn operation(mut self, operation: Operation) -> Self {
        self.operations.push(operation);
        self
    }
}

impl Operation {
    /// Creates an operation; `interval` is a duration such as `10s`, or `0` if it does not recur.
    pub fn new(name: &str, interval: &str) -> Self {
        Self {
            attrs: attrs(&[("name", name), ("interval", interval)]),
            ..Self::default()
        }
    }
}

impl Group {
    /// Creates a group of primitives that run on the same node and start in this order.
    pub fn new(id: &str, members: impl IntoIterator<Item = Primitive>) -> Self {
        Self {
            attrs: attrs(&[("id", id)]),
            members: members.into_iter().collect(),
            ..Self::default()
        }
    }
}

impl Clone {
    /// Creates a clone of a primitive or group, which runs more than once.
    pub fn new(id: &str, child: impl Into<Resource>) -> Self {
        Self {
            attrs: attrs(&[("id", id)]),
            master: false,
            params: Vec::new(),
            meta: Vec::new(),
            child: Box::new(child.into()),
        }
    }

    /// Creates a clone whose instances can be promoted.
    pub fn promotable(id: &str, child: impl Into<Resource>) -> Self {
        Self::new(id, child).meta("promotable", "true")
    }
}

impl Bundle {
    /// Creates a service in containers, from a technology (`docker`, `podman` or `rkt`) and an
    /// image.
    pub fn new(id: &str, technology: &str, image: &str) -> Self {
        Self {
            attrs: attrs(&[("id", id)]),
            container: Element {
                name: Text::from(technology),
                attrs: attrs(&[("image", image)]),
                children: Vec::new(),
            },
            ..Self::default()
        }
    }

    /// Sets the number of containers.
    #[must_use]
    pub fn replicas(mut self, count: u32) -> Self {
        self.container.attrs.set("replicas", &format!("{count}"));
        self
    }

    /// Assigns consecutive IP addresses to the containers, starting with `address`.
    #[must_use]
    pub fn addresses_from(mut self, address: &str) -> Self {
        self.network = Some(Element {
            name: Text::from("network"),
            attrs: attrs(&[("ip-range-start", address)]),
            children: Vec::new(),
        });
        self
    }

    /// Sets the resource that runs inside; the containers then need addresses or a port.
    #[must_use]
    pub fn inside(mut self, primitive: Primitive) -> Self {
        self.primitive = Some(primitive);
        self
    }
}

impl Rule {
    /// Creates a rule whose expressions must all pass.
    pub fn all(expressions: impl IntoIterator<Item = Expression>) -> Self {
        Self {
            attrs: attrs(&[("boolean-op", "and")]),
            expressions: expressions.into_iter().collect(),
        }
    }

    /// Creates a rule that passes if at least one of its expressions does.
    pub fn any(expressions: impl IntoIterator<Item = Expression>) -> Self {
        Self::all(expressions).set("boolean-op", "or")
    }

    /// Sets the score of nodes for which the rule passes.
    #[must_use]
    pub fn score(self, score: Score) -> Self {
        self.set("score", &score::text(score))
    }
}

impl Expression {
    /// Compares a node attribute; `operation` is `eq`, `ne`, `lt`, `lte`, `gt` or `gte`.
    pub fn compare(attribute: &str, operation: &str, value: &str) -> Self {
        let (name, parts) = (("attribute", attribute), ("operation", operation));
        Self::Attribute(attrs(&[name, parts, ("value", value)]))
    }

    /// Tests whether a node has an attribute.
    pub fn defined(attribute: &str) -> Self {
        let parts = [("attribute", attribute), ("operation", "defined")];
        Self::Attribute(attrs(&parts))
    }
}

impl Location {
    /// Sets a resource's preference for a node.
    pub fn new(resource: &str, node: &str, score: Score) -> Self {
        let score = score::text(score);
        let parts = [("rsc", resource), ("node", node), ("score", &score)];
        Self {
            attrs: attrs(&parts),
            ..Self::default()
        }
    }

    /// Sets a resource's preference for the nodes that match each rule, using the rule's score.
    pub fn by_rules(resource: &str, rules: impl IntoIterator<Item = Rule>) -> Self {
        Self {
            attrs: attrs(&[("rsc", resource)]),
            rules: rules.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Sets the preference of each member of a set for a node.
    pub fn of_set(set: ResourceSet, node: &str, score: Score) -> Self {
        Self {
            attrs: attrs(&[("node", node), ("score", &score::text(score))]),
            sets: vec![set],
            ..Self::default()
        }
    }
}

impl Colocation {
    /// Creates a constraint that places `resource` on the same node as `with` if `score` is
    /// positive, or on another node if it is negative.
    pub fn new(resource: &str, with: &str, score: Score) -> Self {
        let score = score::text(score);
        let parts = [("rsc", resource), ("with-rsc", with), ("score", &score)];
        Self {
            attrs: attrs(&parts),
            ..Self::default()
        }
    }

    /// Places the members of sets relative to each other.
    pub fn of_sets(sets: impl IntoIterator<Item = ResourceSet>, score: Score) -> Self {
        Self {
            attrs: attrs(&[("score", &score::text(score))]),
            sets: sets.into_iter().collect(),
            ..Self::default()
        }
    }
}

impl Order {
    /// Creates a constraint that starts `first` before `then`, and stops it after `then`.
    pub fn new(first: &str, then: &str) -> Self {
        Self {
            attrs: attrs(&[("first", first), ("then", then)]),
            ..Self::default()
        }
    }

    /// Starts the members of the sets one after another.
    pub fn of_sets(sets: impl IntoIterator<Item = ResourceSet>) -> Self {
        Self {
            sets: sets.into_iter().collect(),
            ..Self::default()
        }
    }
}

impl Ticket {
    /// Lets `resource` run only where `ticket` is granted.
    pub fn new(resource: &str, ticket: &str) -> Self {
        Self {
            attrs: attrs(&[("rsc", resource), ("ticket", ticket)]),
            ..Self::default()
        }
    }
}

impl ResourceSet {
    /// Creates a set of resources in this order.
    pub fn new<'a>(members: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            attrs: Attrs::default(),
            members: members.into_iter().map(Text::from).collect(),
        }
    }
}

impl HistoryEntry {
    /// Creates the entry of a completed operation with its OCF exit code; `interval_ms` is 0 unless
    /// it recurs.
    pub fn completed(operation: &str, interval_ms: u32, rc: i32) -> Self {
        Self {
            operation: Text::from(operation),
            interval_ms,
            rc,
            ..Self::default()
        }
    }

    /// Creates the entry of an operation that is still pending.
    pub fn pending(operation: &str) -> Self {
        Self {
            status: -1,
            call_id: -1,
            ..Self::completed(operation, 0, 193)
        }
    }

    /// Sets the expected exit code; by default 0, for probes 7 (not running).
    #[must_use]
    pub fn expecting(mut self, rc: i32) -> Self {
        self.transition_key = Some(Text::from(&*format!("1:1:{rc}:{CONTROLLER}")));
        self
    }

    /// Sets the completion time, in seconds since the epoch.
    #[must_use]
    pub fn at(mut self, seconds: i64) -> Self {
        self.last_rc_change = Some(seconds);
        self
    }

    /// Sets the digest of the operation's parameters.
    #[must_use]
    pub fn digest(mut self, digest: &str) -> Self {
        self.digest = Some(Text::from(digest));
        self
    }
}

/// UUID of the controller that requested the operations in a built history.
pub(super) const CONTROLLER: &str = "00000000-0000-0000-0000-000000000000";

/// Conversions from each kind to the enum.
macro_rules! kinds {
    ($sum:ident: $($kind:ident),*) => {$(
        impl From<$kind> for $sum {
            fn from(kind: $kind) -> Self {
                Self::$kind(kind)
            }
        }
    )*};
}

kinds!(Resource: Primitive, Group, Clone, Bundle);
kinds!(Constraint: Location, Colocation, Order, Ticket);

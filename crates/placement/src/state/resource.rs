//! A resource: its configuration and state.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Deref;

use super::clone::CloneData;
use super::role::Role;
use super::table::{NodeSet, Table};
use crate::arena::{ActionId, ColocationId, NodeId, RscId};
use crate::cib::{Primitive, Score, Text};
use crate::rule::Values;

/// The definition of a primitive: as configured, or created from several elements.
#[derive(Clone, Debug)]
pub(crate) enum Def<'a> {
    Configured(&'a Primitive),
    Generated(Rc<Primitive>),
}

impl Deref for Def<'_> {
    type Target = Primitive;
    fn deref(&self) -> &Primitive {
        match self {
            Self::Configured(p) => p,
            Self::Generated(p) => p,
        }
    }
}

/// The kind of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    #[default]
    Primitive,
    Group,
    Clone,
    Bundle,
}

/// Policy for a resource that is active more than once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Multiple {
    #[default]
    StopStart,
    StopOnly,
    Block,
    StopUnexpected,
}

/// The nodes on which to probe a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Discovery {
    #[default]
    Always,
    Never,
    Exclusive,
}

/// A replica of a bundle.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    pub(crate) number: u32,
    pub(crate) container: RscId,
    pub(crate) ip: Option<RscId>,
    pub(crate) remote: Option<RscId>,
    pub(crate) child: Option<RscId>,
    /// The replica's guest node.
    pub(crate) node: Option<NodeId>,
}

/// A resource of any kind, including instances of clones and members of groups.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the states of a resource are independent of each other"
)]
#[derive(Clone, Debug, Default)]
pub(crate) struct Rsc<'a> {
    pub(crate) id: Text,
    /// The name in the history, if different.
    pub(crate) history_name: Option<Text>,
    pub(crate) kind: Kind,
    pub(crate) def: Option<Def<'a>>,
    pub(crate) class: Text,
    pub(crate) provider: Option<Text>,
    pub(crate) agent: Text,
    pub(crate) parent: Option<RscId>,
    pub(crate) children: Vec<RscId>,
    pub(crate) meta: Values,
    /// Values set explicitly on this resource or its parents; they take precedence over defaults in children.
    pub(crate) explicit: Values,
    pub(crate) utilization: BTreeMap<Text, i64>,

    pub(crate) priority: Score,
    pub(crate) stickiness: Score,
    pub(crate) migration_threshold: Score,
    /// In seconds.
    pub(crate) failure_timeout: i64,
    pub(crate) multiple: Multiple,
    pub(crate) requires: super::operation::Needs,
    pub(crate) discovery_exclusive: bool,

    pub(crate) managed: bool,
    pub(crate) maintenance: bool,
    pub(crate) blocked: bool,
    pub(crate) critical: bool,
    pub(crate) orphan: bool,
    pub(crate) notify: bool,
    pub(crate) unique: bool,
    pub(crate) promotable: bool,
    pub(crate) allow_migrate: bool,
    pub(crate) fence_device: bool,
    pub(crate) restart_type: bool,
    pub(crate) needs_fencing: bool,
    pub(crate) needs_unfencing: bool,
    pub(crate) needs_quorum: bool,
    pub(crate) is_container: bool,
    /// A remote connection that may run on remote nodes.
    pub(crate) allow_remote_remotes: bool,

    pub(crate) failed: bool,
    pub(crate) failure_ignored: bool,
    pub(crate) must_stop: bool,
    pub(crate) start_pending: bool,
    pub(crate) stop_unexpected: bool,
    pub(crate) reload: bool,
    pub(crate) provisional: bool,
    pub(crate) allocating: bool,
    pub(crate) merging: bool,

    pub(crate) role: Role,
    pub(crate) next_role: Role,
    pub(crate) running_on: Vec<NodeId>,
    pub(crate) known_on: NodeSet,
    pub(crate) dangling: Vec<NodeId>,
    pub(crate) migrating: Option<(NodeId, NodeId)>,
    /// An interrupted migration.
    pub(crate) was_migrating: bool,
    pub(crate) pending_node: Option<NodeId>,
    pub(crate) pending_task: Option<Text>,
    pub(crate) lock_node: Option<NodeId>,
    pub(crate) lock_time: i64,

    pub(crate) allowed: Table,
    pub(crate) discovery: BTreeMap<NodeId, Discovery>,
    pub(crate) assigned: Option<NodeId>,
    /// The score of the assigned node when it was chosen.
    pub(crate) assigned_score: Score,
    pub(crate) sort_index: Score,
    /// Colocations of this resource with others, in order of evaluation.
    pub(crate) this_with: Vec<ColocationId>,
    /// Colocations of other resources with this one.
    pub(crate) with_this: Vec<ColocationId>,
    /// Locations that only apply to the promoted role.
    pub(crate) promoted_locations: Vec<usize>,
    pub(crate) tickets: Vec<usize>,
    pub(crate) actions: Vec<ActionId>,

    /// For a clone: the number of instances placed on each node so far.
    pub(crate) counts: BTreeMap<NodeId, i32>,
    pub(crate) clone: Option<Box<CloneData>>,
    pub(crate) replicas: Vec<Replica>,
    /// Maximum number of replicas per node.
    pub(crate) per_host: i32,
    pub(crate) group_ordered: bool,
    pub(crate) group_colocated: bool,
    /// The container of an implicit remote connection (or of another filler).
    pub(crate) container: Option<RscId>,
    pub(crate) fillers: Vec<RscId>,
    /// The node that a remote connection provides.
    pub(crate) remote_node: Option<NodeId>,
}

impl Rsc<'_> {
    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.meta.get(name).map(|v| &**v)
    }

    /// Returns true for resources with instances: clones and bundles.
    pub(crate) fn is_collective(&self) -> bool {
        self.kind >= Kind::Clone
    }

    /// Returns the name in histories.
    pub(crate) fn history(&self) -> &str {
        self.history_name.as_deref().unwrap_or(&self.id)
    }

    pub(crate) fn is_primitive(&self) -> bool {
        self.kind == Kind::Primitive
    }
}

/// Returns true if the resource is a connection to a remote node.
pub(super) fn is_remote_agent(p: &Primitive) -> bool {
    p.attrs.get("class") == Some("ocf")
        && p.attrs.get("provider") == Some("pacemaker")
        && p.attrs.get("type") == Some("remote")
}

//! The model of configured resources. A primitive is one service or address that an agent controls;
//! groups, clones and bundles combine primitives.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::nvset::NvSet;
use crate::cib::xml::{Attrs, Element};

/// A resource of any kind.
#[derive(Clone, Debug, PartialEq)]
pub enum Resource {
    /// A resource with a single agent.
    Primitive(Primitive),
    /// Primitives that run together, in order.
    Group(Group),
    /// A primitive or group that runs several times.
    Clone(Clone),
    /// A containerized service.
    Bundle(Bundle),
}

impl Resource {
    /// The attributes of the element itself.
    pub fn attrs(&self) -> &Attrs {
        match self {
            Self::Primitive(r) => &r.attrs,
            Self::Group(r) => &r.attrs,
            Self::Clone(r) => &r.attrs,
            Self::Bundle(r) => &r.attrs,
        }
    }

    /// Ids of the resource and of its members, containers first.
    pub fn ids(&self) -> Vec<&str> {
        let mut ids = alloc::vec![self.attrs().id()];
        match self {
            Self::Primitive(_) => {}
            Self::Group(group) => ids.extend(group.members.iter().map(|inner| inner.attrs.id())),
            Self::Clone(clone) => ids.extend(clone.child.ids()),
            Self::Bundle(bundle) => {
                ids.extend(bundle.primitive.iter().map(|inner| inner.attrs.id()));
            }
        }
        ids
    }

    /// Returns the meta attributes.
    pub fn meta(&self) -> &[NvSet] {
        match self {
            Self::Primitive(r) => &r.meta,
            Self::Group(r) => &r.meta,
            Self::Clone(r) => &r.meta,
            Self::Bundle(r) => &r.meta,
        }
    }
}

impl Resource {
    /// Visits the attributes of this resource and all its children.
    pub(super) fn visit<'a>(&'a self, show: &mut dyn FnMut(&'a Attrs)) {
        if !matches!(self, Self::Primitive(_)) {
            show(self.attrs());
        }
        if let Self::Clone(c) = self
            && let Self::Group(group) = &*c.child
        {
            show(&group.attrs);
        }
        self.visit_primitives(&mut |p| show(&p.attrs));
    }

    /// Visits this primitive, or every primitive inside.
    #[doc(hidden)]
    pub fn visit_primitives<'a>(&'a self, show: &mut dyn FnMut(&'a Primitive)) {
        match self {
            Self::Primitive(p) => show(p),
            Self::Group(g) => g.members.iter().for_each(show),
            Self::Clone(c) => c.child.visit_primitives(show),
            Self::Bundle(b) => b.primitive.iter().for_each(show),
        }
    }
}

/// A `primitive`: a resource that is controlled by one agent. A `template` has the same form.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Primitive {
    /// The XML attributes: `id`, and either the agent (`class`, `provider`, `type`) or a
    /// `template`.
    pub attrs: Attrs,
    /// Parameters of the agent.
    pub params: Vec<NvSet>,
    /// Meta attributes.
    pub meta: Vec<NvSet>,
    /// The node capacity it needs.
    pub utilization: Vec<NvSet>,
    /// Configured operations.
    pub operations: Vec<Operation>,
    /// Attributes of the element `operations`: `id`, or `id-ref` (then the operations are a copy).
    pub operations_attrs: Attrs,
}

/// An `op`: the settings for one action of a primitive's agent, such as a recurring monitor.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Operation {
    /// `id`, `name`, `interval`, `timeout`, `role`, `on-fail`, `enabled`, `start-delay`,
    /// `interval-origin` …
    pub attrs: Attrs,
    /// Meta attributes.
    pub meta: Vec<NvSet>,
    /// Parameters for this operation only.
    pub params: Vec<NvSet>,
}

/// A `group`: primitives that run on the same node, and start in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// The XML attributes, such as `id`.
    pub attrs: Attrs,
    /// Parameters that members inherit.
    pub params: Vec<NvSet>,
    /// Meta attributes that members inherit.
    pub meta: Vec<NvSet>,
    /// Members in order.
    pub members: Vec<Primitive>,
}

/// A `clone`, or the older `master`: a primitive or group of which several instances run.
#[derive(Clone, Debug, PartialEq)]
pub struct Clone {
    /// The XML attributes, such as `id`.
    pub attrs: Attrs,
    /// True if the element is written as `master`, which makes the clone promotable.
    pub master: bool,
    /// Parameters that instances inherit.
    pub params: Vec<NvSet>,
    /// Meta attributes.
    pub meta: Vec<NvSet>,
    /// The cloned primitive or group.
    pub child: Box<Resource>,
}

/// A `bundle`: replicas of a container, optionally with a primitive inside each.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Bundle {
    /// The XML attributes, such as `id`.
    pub attrs: Attrs,
    /// Meta attributes.
    pub meta: Vec<NvSet>,
    /// `docker`, `podman` or `rkt`, with image, replicas and options.
    pub container: Element,
    /// `network` with its port mappings.
    pub network: Option<Element>,
    /// `storage` with its mappings.
    pub storage: Option<Element>,
    /// The resource that runs inside.
    pub primitive: Option<Primitive>,
}

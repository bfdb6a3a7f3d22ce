//! The data model of the cluster information base: the configuration and the status, close to their
//! XML form.
//!
//! Every element keeps its XML attributes as they were read ([`Attrs`], including the position),
//! next to its typed children. Unknown content is preserved. An element that refers to another by
//! `id-ref` holds a copy of that element's content, so that readers needn't resolve references.

mod builder;
mod constraint;
mod construct;
mod event;
mod history_reader;
mod ids;
mod nvset;
mod outdated;
mod reader;
mod resource;
mod rule;
mod status;
mod status_reader;
mod upgrade;
mod writer;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cib::xml::{Attrs, Diagnostic, Element, Text};

pub use builder::{CibBuilder, FEATURE_SET};
pub use constraint::{
    Colocation, Constraint, FencingLevel, Location, Order, ResourceSet, Tag, Ticket,
};
pub use event::EventError;
pub use ids::BuildError;
pub use nvset::NvSet;
pub use resource::{Bundle, Clone, Group, Operation, Primitive, Resource};
pub use rule::{DateExpression, Expression, Rule};
pub use status::{HistoryEntry, HistoryResource, NodeState, RareFields, Status, TicketState};
pub use writer::escaped;

/// A cluster information base (CIB): the configuration of a cluster's resources, and their current
/// status.
///
/// Create one with [`Cib::parse`] or [`Cib::builder`].
///
/// # Examples
///
/// ```
/// let xml = r#"<cib validate-with="pacemaker-3.9"><configuration><resources>
///     <primitive id="web" class="systemd" type="nginx"/>
/// </resources></configuration></cib>"#;
/// let cib = ringwright_scheduler::cib::Cib::parse("cib.xml", xml)?.cib;
/// assert_eq!(cib.resources[0].attrs().id(), "web");
/// # Ok::<(), ringwright_scheduler::cib::Diagnostic>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cib {
    /// Attributes of the root: `have-quorum`, `dc-uuid`, `execution-date`, `validate-with` …
    pub attrs: Attrs,
    /// Cluster options.
    pub crm_config: Vec<NvSet>,
    /// Configured nodes.
    pub nodes: Vec<Node>,
    /// Resources in document order.
    pub resources: Vec<Resource>,
    /// Templates that primitives refer to.
    pub templates: Vec<Primitive>,
    /// Constraints of all kinds in document order.
    pub constraints: Vec<Constraint>,
    /// Defaults for resource meta attributes.
    pub rsc_defaults: Vec<NvSet>,
    /// Defaults for operation meta attributes.
    pub op_defaults: Vec<NvSet>,
    /// The devices that fence each node, by level.
    pub fencing_topology: Vec<FencingLevel>,
    /// The tags, each of which is a named list of resources.
    pub tags: Vec<Tag>,
    /// Access control; preserved, without effect on placement.
    pub acls: Option<Element>,
    /// Alerts; preserved, without effect on placement.
    pub alerts: Option<Element>,
    /// The current state of nodes and resources.
    pub status: Status,
    /// Unknown elements, with the element that contains them.
    pub unknown: Vec<Unknown>,
}

/// An unknown element.
#[derive(Clone, Debug, PartialEq)]
pub struct Unknown {
    /// The name of its parent element.
    pub within: Text,
    /// The `id` of its parent element (for `operations` without one, that of the primitive; for
    /// `lifetime`, that of the constraint), or empty if there is none.
    pub id: Text,
    /// The `id` of the `node_state` that contains it, or empty if there is none.
    pub node: Text,
    /// The element.
    pub element: Element,
}

impl Unknown {
    pub(crate) fn within(name: &str, id: &str, element: Element) -> Self {
        Self {
            within: Text::from(name),
            id: Text::from(id),
            node: Text::default(),
            element,
        }
    }
}

/// A parsed cluster information base, with any warnings.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The cluster information base.
    pub cib: Cib,
    /// Warnings, sorted by position.
    pub warnings: Vec<Diagnostic>,
}

/// A configured node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Node {
    /// `id`, `uname`, `type` (`member` if absent, or `remote`, `ping`), `score`.
    pub attrs: Attrs,
    /// Permanent attributes.
    pub attributes: Vec<NvSet>,
    /// The node's capacities, such as its memory, which limit the resources that fit on it.
    pub utilization: Vec<NvSet>,
}

impl Cib {
    /// Starts building a cluster information base in Rust.
    ///
    /// ```
    /// use ringwright_scheduler::cib::Cib;
    /// use ringwright_scheduler::cib::{Clone, Colocation, HistoryEntry, Location, Order,
    /// Primitive};
    ///
    /// let cib = Cib::builder()
    ///     .option("stonith-enabled", "false")
    ///     .node("n1")
    ///     .node("n2")
    ///     .resource(Primitive::new("ip", "ocf:heartbeat:IPaddr2").param("ip",
    ///     "192.0.2.7").monitor("10s")) .resource(Clone::promotable("db-clone",
    ///     Primitive::new("db", "ocf:pacemaker:Stateful"))) .constraint(Location::new("ip", "n1",
    ///     100)) .constraint(Colocation::new("ip", "db-clone", 1_000_000).set("with-rsc-role",
    ///     "Promoted")) .constraint(Order::new("db-clone", "ip").set("first-action", "promote"))
    ///     .history("n1", "ip", [HistoryEntry::completed("monitor", 0, 7)]) .build()?; let text =
    ///     cib.to_xml(); assert_eq!(Cib::parse("ours", &text).unwrap().cib, cib);
    /// # Ok::<(), ringwright_scheduler::cib::BuildError>(())
    /// ```
    pub fn builder() -> CibBuilder {
        CibBuilder::default()
    }

    /// Parses a complete `cib` element; `file` is only used in messages.
    ///
    /// # Errors
    /// Fails if the text is not XML, or not a cluster information base with a supported schema; the
    /// diagnostic includes the position.
    pub fn parse(file: &str, text: &str) -> Result<Parsed, Diagnostic> {
        reader::parse(file, text)
    }

    /// Returns the ids and names of nodes, resources, constraints, templates and tags that contain
    /// a control character. They are valid in XML, but would break the lines of logs and tables.
    pub fn unprintable(&self) -> Vec<&str> {
        ids::unprintable(self)
    }

    /// Returns ids shared by several resources, constraints, templates or tags.
    pub fn duplicates(&self) -> BTreeSet<&str> {
        ids::duplicates(self)
    }

    /// Writes the document as XML, indented by two spaces; parsing it yields the same model.
    ///
    /// Comments are lost, and elements of different kinds are written in the order of this model.
    /// Elements with an `id-ref` are written as references. `crm_verify` accepts the result if it
    /// accepted the original, or if it was built with [`Cib::builder`].
    pub fn to_xml(&self) -> String {
        writer::write(self)
    }
}

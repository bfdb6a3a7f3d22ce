//! Parses the `status` section directly from the XML stream into the model. It makes up most of a
//! large file, so no element tree is built for it.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::history_reader::EntryReader;
use super::nvset::NvSet;
use super::status::{HistoryResource, NodeState, TicketState};
use super::{Cib, Unknown};
use crate::cib::xml::{Attrs, Diagnostic, Element, Interner, Markup, Reader, Text};

/// The unknown elements that have been found. They are preserved, and reported as warnings.
type UnknownElements = Vec<Unknown>;

/// Reads the `status` element that has just started into `cib`.
pub(super) fn read(
    reader: &mut Reader<'_>,
    cib: &mut Cib,
    unknown_elements: &mut UnknownElements,
) -> Result<(), Diagnostic> {
    let mut entries = EntryReader::default();
    while reader.next()? == Markup::Start {
        match reader.name {
            "node_state" => {
                let mut capacity = Vec::new();
                let node = node_state(reader, &mut entries, &mut capacity, unknown_elements)?;
                if !capacity.is_empty() {
                    let id = Text::from(node.attrs.id());
                    cib.status.capacity.insert(id, capacity);
                }
                cib.status.nodes.push(node);
            }
            "tickets" => {
                for ticket in reader.element()?.children {
                    if &*ticket.name == "ticket_state" {
                        cib.status.tickets.push(TicketState {
                            attrs: leaf(ticket, unknown_elements),
                        });
                    } else {
                        unknown_elements.push(Unknown::within("tickets", "", ticket));
                    }
                }
            }
            _ => unknown_elements.push(Unknown::within("status", "", reader.element()?)),
        }
    }
    Ok(())
}

fn node_state<'a>(
    reader: &mut Reader<'a>,
    entries: &mut EntryReader<'a>,
    capacity: &mut Vec<NvSet>,
    unknown_elements: &mut UnknownElements,
) -> Result<NodeState, Diagnostic> {
    let mut node = NodeState {
        attrs: reader.leaf().attrs,
        ..NodeState::default()
    };
    let before = unknown_elements.len();
    while reader.next()? == Markup::Start {
        match reader.name {
            "transient_attributes" => {
                for set in reader.element()?.children {
                    match &*set.name {
                        "instance_attributes" => node.transient.push(nvset(set, unknown_elements)),
                        "utilization" => capacity.push(nvset(set, unknown_elements)),
                        _ => {
                            unknown_elements.push(Unknown::within("transient_attributes", "", set));
                        }
                    }
                }
            }
            "lrm" => {
                while reader.next()? == Markup::Start {
                    match reader.name {
                        "lrm_resources" => resources(reader, entries, &mut node, unknown_elements)?,
                        _ => unknown_elements.push(Unknown::within("lrm", "", reader.element()?)),
                    }
                }
            }
            _ => unknown_elements.push(Unknown::within("node_state", "", reader.element()?)),
        }
    }
    let id: Text = Text::from(node.attrs.id());
    for unknown in &mut unknown_elements[before..] {
        unknown.node = Text::clone(&id);
    }
    Ok(node)
}

/// Reads a set of transient attributes. Such a set has neither rules nor references, but its pairs
/// may be wrapped in an `attributes` element.
fn nvset(element: Element, unknown_elements: &mut UnknownElements) -> NvSet {
    let mut set = NvSet {
        attrs: element.attrs,
        ..NvSet::default()
    };
    let children = element
        .children
        .into_iter()
        .flat_map(|child| match &*child.name {
            "attributes" => child.children,
            _ => Vec::from([child]),
        });
    for child in children {
        if &*child.name == "nvpair" {
            set.pairs.push(leaf(child, unknown_elements));
        } else {
            unknown_elements.push(Unknown::within(&element.name, set.attrs.id(), child));
        }
    }
    set
}

/// Reads an element that only has attributes.
fn leaf(element: Element, unknown_elements: &mut UnknownElements) -> Attrs {
    let Element {
        name,
        attrs,
        children,
    } = element;
    let unknown = |child| Unknown::within(&name, attrs.id(), child);
    unknown_elements.extend(children.into_iter().map(unknown));
    attrs
}

fn resources<'a>(
    reader: &mut Reader<'a>,
    entries: &mut EntryReader<'a>,
    node: &mut NodeState,
    unknown_elements: &mut UnknownElements,
) -> Result<(), Diagnostic> {
    while reader.next()? == Markup::Start {
        if reader.name != "lrm_resource" {
            unknown_elements.push(Unknown::within("lrm_resources", "", reader.element()?));
            continue;
        }
        let mut resource = history_resource(reader, node.history.last().map(|last| &**last));
        while reader.next()? == Markup::Start {
            if reader.name == "lrm_rsc_op" {
                let entry = entries.read(reader)?;
                while reader.next()? == Markup::Start {
                    unknown_elements.push(Unknown::within(
                        "lrm_rsc_op",
                        &entry.id,
                        reader.element()?,
                    ));
                }
                resource.ops.push(entry);
            } else {
                let element = reader.element()?;
                unknown_elements.push(Unknown::within("lrm_resource", &resource.id, element));
            }
        }
        resource.ops.shrink_to_fit();
        node.history.push(Arc::new(resource));
    }
    Ok(())
}

/// Reads the attributes of an `lrm_resource`. Most have the same agent as the previous one.
fn history_resource(reader: &mut Reader<'_>, last: Option<&HistoryResource>) -> HistoryResource {
    let empty = reader.interner.empty();
    let mut record = HistoryResource {
        id: Text::clone(&empty),
        class: Text::clone(&empty),
        provider: None,
        kind: empty,
        extra: Attrs::at(reader.place),
        // Most resources have only one history entry on a node.
        ops: Vec::with_capacity(1),
    };
    let intern = &mut reader.interner;
    for (name, v) in &reader.attrs {
        match *name {
            "id" => record.id = intern.text(v),
            "class" => record.class = reuse(last.map(|l| &l.class), v, intern),
            "provider" => {
                let provider = last.and_then(|l| l.provider.as_ref());
                record.provider = Some(reuse(provider, v, intern));
            }
            "type" => record.kind = reuse(last.map(|l| &l.kind), v, intern),
            _ => record.extra.push(intern.text(name), intern.text(v)),
        }
    }
    record
}

/// Returns `text` as a shared text, reusing `last` if it is equal.
fn reuse(last: Option<&Text>, text: &str, intern: &mut Interner) -> Text {
    match last {
        Some(last) if **last == *text => Text::clone(last),
        _ => intern.text(text),
    }
}

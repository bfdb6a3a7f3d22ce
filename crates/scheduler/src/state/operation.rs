//! Looks up the parameters and the configured operations of a primitive.

use super::cluster::Cluster;
use super::resource::strip_instance_number;
use super::role::Role;
use super::task::Task;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::{interval_ms, parse_bool};
use crate::cib::{NvSet, Operation, Resource, Text};
use crate::rule::{RuleContext, Values};

/// A configured operation of a primitive.
#[derive(Clone, Debug)]
pub(crate) struct OperationSpec<'c> {
    pub(crate) task: Task,
    /// The interval in milliseconds; 0 if the operation doesn't recur.
    pub(crate) interval_ms: u32,
    /// The role to which the operation is limited, if any.
    pub(crate) role: Option<Role>,
    enabled: bool,
    pub(super) element: &'c Operation,
}

impl<'c> OperationSpec<'c> {
    fn new(element: &'c Operation) -> Option<Self> {
        let meta = |name: &str| {
            let in_sets = || element.meta.iter().rev().find_map(|set| set.get(name));
            element.attrs.get(name).or_else(in_sets)
        };
        Some(Self {
            task: Task::from_name(element.attrs.get("name")?),
            interval_ms: interval_ms(meta("interval")),
            role: meta("role").and_then(Role::parse),
            enabled: meta("enabled").and_then(parse_bool) != Some(false),
            element,
        })
    }

    pub(super) fn is(&self, task: &Task, interval_ms: u32) -> bool {
        self.task == *task && self.interval_ms == interval_ms
    }
}

impl Cluster<'_> {
    /// Returns the enabled operations of a primitive.
    pub(crate) fn operations(&self, id: ResourceId) -> impl Iterator<Item = OperationSpec<'_>> {
        self.all_operations(id).filter(|spec| spec.enabled)
    }

    /// Returns the operations of a primitive, including the disabled operations.
    pub(super) fn all_operations(&self, id: ResourceId) -> impl Iterator<Item = OperationSpec<'_>> {
        let agent = self[id].agent();
        let elements: &[Operation] = agent.map_or(&[], |agent| &agent.definition.operations);
        elements.iter().filter_map(OperationSpec::new)
    }

    pub(crate) fn find_operation(
        &self,
        resource: ResourceId,
        task: &Task,
        interval_ms: u32,
    ) -> Option<OperationSpec<'_>> {
        self.operations(resource)
            .find(|spec| spec.is(task, interval_ms))
    }

    /// Returns the meta attributes for a task. In order of precedence, they are the attributes of
    /// the configured operation `spec`, its sets, and the operation defaults.
    pub(crate) fn operation_meta(
        &self,
        resource: ResourceId,
        spec: Option<&OperationSpec<'_>>,
        task: &Task,
        interval_ms: u32,
    ) -> Values {
        let mut values = Values::new();
        let context = RuleContext {
            agent: Some(self[resource].agent_names()),
            op: Some((task.name(), interval_ms)),
            ..self.rule_context()
        };
        if let Some(OperationSpec { element, .. }) = spec {
            for (name, value) in element.attrs.iter().filter(|(name, _)| *name != "id") {
                values.insert(Text::from(name), Text::from(value));
            }
            if self.release.last_operation_value_wins() {
                context.merge_last(&mut values, &element.meta);
            } else {
                context.merge(&mut values, &element.meta, None);
            }
        }
        context.merge(&mut values, &self.cib.op_defaults, None);
        values
    }

    /// Returns the parameters of a resource on a node, with rules evaluated. Its own parameters
    /// take precedence over those of its group or clone.
    pub(crate) fn params(&self, resource: ResourceId, node: Option<NodeId>) -> Values {
        let mut values = Values::new();
        let context = RuleContext {
            node: node.map(|node| &self[node].attributes),
            agent: Some(self[resource].agent_names()),
            ..self.rule_context()
        };
        if let Some(agent) = self[resource].agent() {
            context.merge(&mut values, &agent.definition.params, None);
        }
        for parent in self.lineage(resource).skip(1) {
            context.merge(&mut values, self.parent_params(parent), None);
        }
        values
    }

    fn parent_params(&self, parent: ResourceId) -> &[NvSet] {
        fn find<'r>(resource: &'r Resource, id: &str) -> Option<&'r [NvSet]> {
            match resource {
                Resource::Group(group) if group.attrs.id() == id => Some(&group.params),
                Resource::Clone(clone) if clone.attrs.id() == id => Some(&clone.params),
                Resource::Clone(clone) => find(&clone.child, id),
                _ => None,
            }
        }
        let id = strip_instance_number(&self[parent].id);
        let mut resources = self.cib.resources.iter();
        resources
            .find_map(|resource| find(resource, id))
            .unwrap_or(&[])
    }
}

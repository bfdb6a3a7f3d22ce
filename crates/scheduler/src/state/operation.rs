//! Looks up the configured operations of a primitive, their meta attributes, and the reaction to
//! their failure (`on-fail`).

use alloc::string::String;

use super::{Role, WorkingSet};
use crate::arena::RscId;
use crate::cib::value::{interval_ms, parse_bool};
use crate::cib::{Operation, Text};
use crate::rule::{RuleContext, Values};

/// What the cluster must have before a resource may start: the meta attribute `requires`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Needs {
    /// The resource can always start.
    #[default]
    Nothing,
    /// The partition must have quorum.
    Quorum,
    /// The partition must have quorum, and all unclean nodes must have been fenced.
    Fencing,
    /// Like `Fencing`, and the resource's node must have been unfenced.
    Unfencing,
}

/// The reaction to a failed operation, ordered from the mildest to the most severe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OnFail {
    /// Pretend that the operation succeeded.
    #[default]
    Ignore,
    /// Demote the resource without restarting it.
    Demote,
    /// Stop the resource and start it again.
    Restart,
    /// Restart the container in which the resource runs.
    RestartContainer,
    /// A remote connection failed: recover or fence the node.
    ResetRemote,
    /// Move the resource to another node.
    Migrate,
    /// Do nothing more with the resource.
    Block,
    /// Stop the resource, and don't start it elsewhere.
    Stop,
    /// Put the node on standby.
    Standby,
    /// Fence the node.
    Fence,
}

/// A configured operation of a resource.
#[derive(Clone, Debug)]
pub(crate) struct OpSpec {
    /// The action, such as `monitor`.
    pub(crate) name: Text,
    /// The interval in milliseconds; 0 if the operation doesn't recur.
    pub(crate) interval_ms: u32,
    /// The role to which the operation is limited, if any.
    pub(crate) role: Option<Role>,
    /// False if the operation has `enabled=false`.
    enabled: bool,
    /// The operation's index among those of the primitive's definition.
    pub(crate) index: usize,
}

impl WorkingSet<'_> {
    /// Returns the configured and enabled operations of a primitive.
    pub(crate) fn operations(&self, rsc: RscId) -> impl Iterator<Item = OpSpec> + '_ {
        self.all_operations(rsc).filter(|op| op.enabled)
    }

    /// Returns the configured operations of a primitive, including the disabled ones.
    pub(super) fn all_operations(&self, rsc: RscId) -> impl Iterator<Item = OpSpec> + '_ {
        let def = self.rscs[rsc].def.as_deref();
        let ops: &[Operation] = def.map_or(&[], |d| &d.operations);
        ops.iter()
            .enumerate()
            .filter_map(|(index, op)| spec(index, op))
    }

    /// Returns the operation with this name and interval.
    pub(crate) fn find_operation(&self, rsc: RscId, name: &str, interval: u32) -> Option<OpSpec> {
        self.operations(rsc)
            .find(|o| &*o.name == name && o.interval_ms == interval)
    }

    /// Returns the meta attributes of an operation: its own attributes, its sets, then the
    /// defaults.
    pub(crate) fn operation_meta(
        &self,
        rsc: RscId,
        index: Option<usize>,
        name: &str,
        interval: u32,
    ) -> Values {
        let r = &self.rscs[rsc];
        let mut values = Values::new();
        let context = RuleContext {
            agent: Some((&r.class, r.provider.as_deref(), &r.agent)),
            op: Some((name, interval)),
            ..self.rule_context()
        };
        let op = index.and_then(|i| r.def.as_deref().map(|d| &d.operations[i]));
        if let Some(op) = op {
            for (k, v) in op.attrs.iter().filter(|(k, _)| *k != "id") {
                values.insert(Text::from(k), Text::from(v));
            }
            if self.rules.last_operation_value_wins() {
                context.merge_last(&mut values, &op.meta);
            } else {
                context.merge(&mut values, &op.meta, None);
            }
        }
        if !self.cib.op_defaults.is_empty() {
            context.merge(&mut values, &self.cib.op_defaults, None);
        }
        values
    }

    /// Returns the reaction to a failure of the operation, and the role that the resource should
    /// have afterwards.
    pub(crate) fn on_fail(&self, rsc: RscId, name: &str, interval: u32) -> (OnFail, Option<Role>) {
        let r = &self.rscs[rsc];
        // Disabling an operation doesn't change how its recorded failure is handled.
        let mut all = self.all_operations(rsc);
        let configured = all.find(|o| &*o.name == name && o.interval_ms == interval);
        let index = configured.map(|o| o.index);
        let meta = self.operation_meta(rsc, index, name, interval);
        let value = meta.get("on-fail").map(|v| v.to_ascii_lowercase());
        let value = self.valid_on_fail(rsc, name, interval, value, &meta);
        let stop = name == "stop";
        let mut role = None;
        let chosen = match value.as_deref() {
            Some("block") => Some(OnFail::Block),
            Some("fence") => {
                if self.config.stonith {
                    Some(OnFail::Fence)
                } else {
                    role = Some(Role::Stopped);
                    Some(OnFail::Stop)
                }
            }
            Some("standby") => Some(OnFail::Standby),
            Some("ignore" | "nothing") => Some(OnFail::Ignore),
            Some("migrate") => Some(OnFail::Migrate),
            Some("stop") => {
                role = Some(Role::Stopped);
                Some(OnFail::Stop)
            }
            Some("restart") => Some(OnFail::Restart),
            Some("restart-container") => Some(if r.container.is_some() {
                OnFail::RestartContainer
            } else {
                OnFail::Restart
            }),
            Some("demote") => Some(OnFail::Demote),
            _ => None,
        };
        let fail = chosen.unwrap_or_else(|| {
            if r.container.is_some() && r.remote_node.is_none() {
                OnFail::RestartContainer
            } else if self.is_connection(rsc) && (!stop || r.container.is_none() && r.managed) {
                self.connection_on_fail(rsc, name)
                // After a failed stop the resource may still be running, so it can only be
                // recovered by fencing the node.
            } else if stop {
                if self.config.stonith {
                    OnFail::Fence
                } else {
                    OnFail::Block
                }
            } else if r.container.is_some() {
                OnFail::RestartContainer
            } else {
                OnFail::Restart
            }
        });
        if fail == OnFail::ResetRemote && self.reconnect_interval(rsc) != 0 {
            role = Some(Role::Stopped);
        }
        let fail_role = role.unwrap_or(if name == "promote" {
            Role::Unpromoted
        } else {
            Role::Started
        });
        (fail, Some(fail_role))
    }

    fn connection_on_fail(&self, rsc: RscId, name: &str) -> OnFail {
        let r = &self.rscs[rsc];
        if r.container.is_some() {
            return OnFail::RestartContainer;
        }
        if name == "start" {
            return OnFail::Restart;
        }
        OnFail::ResetRemote
    }

    /// Drops values that are not allowed for the operation; a demote without a value uses that of
    /// the promoted monitor.
    fn valid_on_fail(
        &self,
        rsc: RscId,
        name: &str,
        interval: u32,
        value: Option<String>,
        meta: &Values,
    ) -> Option<String> {
        let role = meta.get("role").and_then(|r| Role::parse(r));
        match value.as_deref() {
            None if name == "demote" => {
                // A failed demote is handled like a failed promoted monitor.
                self.operations(rsc)
                    .filter(|o| {
                        &*o.name == "monitor" && o.role == Some(Role::Promoted) && o.interval_ms > 0
                    })
                    .find_map(|o| {
                        let m = self.operation_meta(rsc, Some(o.index), &o.name, o.interval_ms);
                        let v = m.get("on-fail")?.to_ascii_lowercase();
                        (v != "demote").then_some(v)
                    })
            }
            Some("standby" | "demote" | "stop") if name == "stop" => None,
            Some("demote") => {
                let allowed = name == "promote"
                    || name == "monitor" && interval > 0 && role == Some(Role::Promoted);
                if allowed { value } else { None }
            }
            _ => value,
        }
    }

    /// Returns the requirements of a start or promotion; other actions have none.
    pub(crate) fn action_needs(&self, rsc: RscId, name: &str) -> Needs {
        let r = &self.rscs[rsc];
        if name != "start" && name != "promote" {
            Needs::Nothing
        } else if r.needs_fencing {
            Needs::Fencing
        } else if r.needs_quorum {
            Needs::Quorum
        } else {
            Needs::Nothing
        }
    }
}

fn spec(index: usize, op: &Operation) -> Option<OpSpec> {
    let meta = |name: &str| {
        op.attrs
            .get(name)
            .or_else(|| op.meta.iter().rev().find_map(|s| s.get(name)))
    };
    Some(OpSpec {
        name: op.attrs.text("name")?.clone(),
        interval_ms: interval_ms(meta("interval")),
        role: meta("role").and_then(Role::parse),
        enabled: meta("enabled").and_then(parse_bool) != Some(false),
        index,
    })
}

//! Propagates a failure to start along mandatory colocations: if a primary can't be started or
//! promoted, neither can the resources that must run with it.

use alloc::format;
use alloc::vec::Vec;

use super::Step;
use crate::arena::{ActionId, RscId};
use crate::assign::Side;
use crate::cib::INFINITY;
use crate::state::{Kind, Role, WorkingSet};

/// A dependent that must not be started or promoted, because its primary can't be.
#[derive(Clone, Copy)]
pub(super) struct Block {
    /// The primary, which is named in the reason.
    primary: RscId,
    /// The dependent.
    rsc: RscId,
    /// The dependent's task that is blocked: `start` or `promote`.
    task: &'static str,
}

impl WorkingSet<'_> {
    /// If the action is a start or promotion that can't run, returns the mandatory dependents of
    /// its resource.
    pub(super) fn dependents_to_block(&self, id: ActionId) -> Vec<Block> {
        let mut blocks = Vec::new();
        let action = &self.actions[id];
        let (starts, promotes) = (action.is("start"), action.is("promote"));
        let Some(rsc) = action
            .rsc
            .filter(|_| !action.runnable && (starts || promotes))
        else {
            return blocks;
        };
        let task = if starts { "start" } else { "promote" };
        let whole = self.top_parent(rsc);
        // Dependents are fine as long as one child can run.
        let unable = |part: &RscId| {
            self.first_action(*part, task, None)
                .is_some_and(|found| !self.actions[found].runnable)
        };
        let primary = &self.rscs[whole];
        let spared = primary.kind == Kind::Group && !self.rules.blocked_groups_block_dependents();
        let dependents = self.colocations_of(whole, Side::Primary);
        if spared || dependents.is_empty() || !primary.children.iter().all(unable) {
            return blocks;
        }
        for colocation in dependents {
            let colocation = &self.colocations[colocation];
            if colocation.score < INFINITY || promotes && colocation.primary_role != Role::Promoted
            {
                continue;
            }
            let wanted = colocation.dependent_role;
            blocks.push(Block {
                primary: rsc,
                rsc: colocation.dependent,
                task: if wanted == Role::Promoted {
                    "promote"
                } else {
                    "start"
                },
            });
        }
        blocks
    }

    /// Blocks the resource itself first, then its children.
    pub(super) fn block(&self, block: &Block, steps: &mut Vec<Step>) {
        for &rsc in self.rscs[block.rsc].children.iter().rev() {
            steps.push(Step::Block(Block { rsc, ..*block }));
        }
        for &action in &self.rscs[block.rsc].actions {
            let candidate = &self.actions[action];
            if candidate.is(block.task) && candidate.notify.is_none() {
                steps.push(Step::BlockAction(*block, action));
            }
        }
    }

    pub(super) fn block_action(&mut self, block: &Block, action: ActionId, steps: &mut Vec<Step>) {
        if !self.actions[action].runnable {
            return;
        }
        self.actions[action].runnable = false;
        let why = format!("colocation with {}", self.rscs[block.primary].id);
        self.set_reason(action, &why);
        steps.push(Step::Begin(action));
        let blocks = self.dependents_to_block(action);
        steps.extend(blocks.into_iter().rev().map(Step::Block));
    }
}

//! The Pacemaker releases whose scheduler is reproduced, and how they differ.
//!
//! Every difference is a named predicate on [`Release`], which the rest of the crate asks instead
//! of comparing versions. Each predicate's comment describes the behaviour when it returns true.

use crate::cib::options::old_name;
use crate::cib::value::{parse_bool, version};
use crate::cib::{Cib, INFINITY, Score};

/// A Pacemaker release whose scheduler is reproduced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// Pacemaker 2.1.5.
    #[default]
    V2_1_5,
    /// Pacemaker 3.0.2.
    V3_0_2,
}

impl Release {
    /// Guesses which release wrote a CIB. The evidence is, in this order: its schema and option
    /// names, its `dc-version`, its feature set, and whether its node states contain times. Returns
    /// 2.1.5 if nothing points to a newer release.
    pub fn detect(cib: &Cib) -> Self {
        let schema = cib.attrs.get("validate-with").unwrap_or_default();
        let schema = schema.strip_prefix("pacemaker-").map_or([0; 3], version);
        let mut options = cib.crm_config.iter();
        let coordinator = options.find_map(|set| set.get("dc-version"));
        let mut pairs = cib.crm_config.iter().flat_map(|set| &set.pairs);
        let has_new_name = pairs.any(|pair| pair.get("name").and_then(old_name).is_some());
        let is_old = coordinator.is_some_and(|version| version.starts_with(['1', '2']));
        let newer = if schema >= [4, 0, 0] || has_new_name && !is_old {
            true
        } else if let Some(coordinator) = coordinator {
            version(coordinator) > [2, 1, 5]
        } else if let Some(features) = cib.attrs.get("crm_feature_set") {
            version(features) >= [3, 17, 0]
        } else {
            let joined = |time: &str| parse_bool(time).is_none() && version(time) > [0; 3];
            let mut states = cib.status.nodes.iter();
            states.any(|state| state.attrs.get("in_ccm").is_some_and(joined))
        };
        if newer { Self::V3_0_2 } else { Self::V2_1_5 }
    }

    fn is_3(self) -> bool {
        self >= Self::V3_0_2
    }
}

/// Node states.
impl Release {
    /// `in_ccm` and `crmd` may be the times at which the node joined.
    pub(crate) fn membership_has_timestamps(self) -> bool {
        self.is_3()
    }

    /// A `node_state` may lack the node's name.
    pub(crate) fn node_state_name_is_optional(self) -> bool {
        self.is_3()
    }

    /// `terminate` is reported as the reason for fencing a node, even if there are others.
    pub(crate) fn terminate_takes_precedence(self) -> bool {
        self.is_3()
    }

    /// Without quorum, a remote node is fenced only if no other partition can host its connection.
    pub(crate) fn limits_remote_fencing_without_quorum(self) -> bool {
        self.is_3()
    }

    /// Transient attributes may include the node's capacity.
    pub(crate) fn capacity_may_be_transient(self) -> bool {
        self.is_3()
    }
}

/// Cluster options.
impl Release {
    /// Options named `stonith` or `orphan` have new names, which take precedence.
    pub(crate) fn renames_options(self) -> bool {
        self.is_3()
    }

    /// By default, nodes are fenced in parallel.
    pub(crate) fn fences_concurrently(self) -> bool {
        self.is_3()
    }
}

/// The configuration.
impl Release {
    /// The configuration is upgraded to schema 4.0, which drops some of its elements.
    pub(crate) fn upgrades_to_schema_4(self) -> bool {
        self.is_3()
    }

    /// The effective threshold for a negative `migration-threshold`.
    pub(crate) fn negative_threshold(self) -> Score {
        if self.is_3() { INFINITY } else { 1 }
    }

    /// `globally-unique` defaults to true if `clone-node-max` is more than 1.
    pub(crate) fn clone_node_max_implies_unique(self) -> bool {
        self.is_3()
    }

    /// Operations without a timeout get the default one.
    pub(crate) fn operations_need_a_timeout(self) -> bool {
        self.is_3()
    }

    /// Of several values for a meta attribute of an operation, the last one with the lowest score
    /// wins.
    pub(crate) fn last_operation_value_wins(self) -> bool {
        !self.is_3()
    }

    /// Invalid dates in expressions are ignored.
    pub(crate) fn ignores_invalid_dates(self) -> bool {
        !self.is_3()
    }

    /// A rule with a `score-attribute` bans nodes that don't have it.
    pub(crate) fn bans_without_score_attribute(self) -> bool {
        !self.is_3()
    }

    /// Expressions may compare with an empty value.
    pub(crate) fn values_may_be_empty(self) -> bool {
        self.is_3()
    }

    /// Node expressions are allowed in all rules; without a node, all attributes are undefined.
    pub(crate) fn allows_node_expressions_everywhere(self) -> bool {
        !self.is_3()
    }
}

/// Histories.
impl Release {
    /// History entries with an unknown task or an invalid exit code are ignored.
    pub(crate) fn validates_history_entries(self) -> bool {
        self.is_3()
    }

    /// Fail counts that name an operation are read whatever the document's feature set is.
    pub(crate) fn always_counts_by_operation(self) -> bool {
        self.is_3()
    }

    /// A degraded result is a success for every operation, not only for monitors.
    pub(crate) fn any_result_may_be_degraded(self) -> bool {
        self.is_3()
    }

    /// A monitor is no longer pending if its failure is newer.
    pub(crate) fn failures_end_pending_monitors(self) -> bool {
        self.is_3()
    }

    /// An expired result doesn't change the role.
    pub(crate) fn expired_results_keep_role(self) -> bool {
        self.is_3()
    }
}

/// Colocations.
impl Release {
    /// A resource inherits the colocations of its parents, and a group those of its members.
    pub(crate) fn colocations_are_inherited(self) -> bool {
        self.is_3()
    }

    /// Mandatory colocations are applied before optional ones.
    pub(crate) fn mandatory_colocations_come_first(self) -> bool {
        self.is_3()
    }

    /// Preferences get weaker with each colocation in a chain.
    pub(crate) fn chains_weaken_preferences(self) -> bool {
        self.is_3()
    }

    /// A resource gives up a node if a dependent that must not run with it has no other node.
    pub(crate) fn yields_node_to_dependents(self) -> bool {
        self.is_3()
    }

    /// A group member named by a colocation gets the locations of its group.
    pub(crate) fn named_members_use_group_locations(self) -> bool {
        self.is_3()
    }

    /// A negative colocation limited to a role applies to resources in any other role.
    pub(crate) fn negative_colocations_need_other_roles(self) -> bool {
        !self.is_3()
    }

    /// In colocations, a container has the role of the resource inside it.
    pub(crate) fn containers_have_roles(self) -> bool {
        self.is_3()
    }

    /// If no member of a group can start, resources that must run with the group don't start.
    pub(crate) fn blocked_groups_block_dependents(self) -> bool {
        self.is_3()
    }
}

/// Promotion.
impl Release {
    /// An instance is not promoted if it must run with a stopped resource.
    pub(crate) fn promotion_needs_primaries(self) -> bool {
        self.is_3()
    }

    /// Promotion scores of a group instance include its members' colocations.
    pub(crate) fn promotion_uses_member_colocations(self) -> bool {
        self.is_3()
    }

    /// The primary's preferences are added to the colocation score.
    pub(crate) fn adds_primary_preferences_to_promotion(self) -> bool {
        !self.is_3()
    }

    /// Colocations between roles use `node-attribute`.
    pub(crate) fn role_colocations_use_node_attribute(self) -> bool {
        self.is_3()
    }
}

/// Clones.
impl Release {
    /// An instance of an ordered clone starts after all earlier ones, not only after the previous
    /// one.
    pub(crate) fn ordered_instances_wait_for_all(self) -> bool {
        self.is_3()
    }

    /// A clone instance stays on its node, unless all remaining instances are needed for nodes that
    /// it prefers.
    pub(crate) fn clone_instances_stay(self) -> bool {
        self.is_3()
    }
}

/// Orderings.
impl Release {
    /// If an instance may be active on a node that can't be probed, inactive instances are blocked.
    pub(crate) fn probes_block_inactive_instances(self) -> bool {
        self.is_3()
    }

    /// Active group members restart if the previous one has yet to start.
    pub(crate) fn later_members_restart(self) -> bool {
        self.is_3()
    }
}

/// Output.
impl Release {
    /// Resources on a node in maintenance mode are shown as `maintenance`, not `unmanaged`.
    pub(crate) fn shows_node_maintenance(self) -> bool {
        self.is_3()
    }

    /// Returns the word in the summary for an action that can run, but not as part of a live
    /// migration.
    pub(crate) fn cannot_migrate(self) -> &'static str {
        if self.is_3() {
            "unmigrateable"
        } else {
            "unrunnable"
        }
    }

    /// Returns the name under which `crm_simulate` prints the scores of a clone.
    pub(crate) fn clone_step(self) -> &'static str {
        if self.is_3() {
            "pcmk__clone_assign"
        } else {
            "pcmk__clone_allocate"
        }
    }

    /// Returns the name under which `crm_simulate` prints the scores of a bundle.
    pub(crate) fn bundle_step(self) -> &'static str {
        if self.is_3() {
            "pcmk__bundle_assign"
        } else {
            "pcmk__bundle_allocate"
        }
    }
}

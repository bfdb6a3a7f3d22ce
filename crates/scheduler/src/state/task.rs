//! [`Task`], what an action does, and the relations between tasks.
//!
//! A group or clone has a pair of tasks for each change: `Start` begins it, and `Running` marks
//! that all members or instances have completed it.

use core::fmt;

use crate::cib::Text;

/// What an action does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    /// Starts a primitive, or begins the start of a group, clone or bundle.
    Start,
    /// Marks that all parts of a group, clone or bundle have started.
    Running,
    /// Stops a primitive, or begins the stop of a group, clone or bundle.
    Stop,
    /// Marks that all parts have stopped.
    Stopped,
    Promote,
    /// Marks that all promotions are complete.
    Promoted,
    Demote,
    /// Marks that all demotions are complete.
    Demoted,
    /// Checks a resource. With an interval of 0, this is a probe.
    Monitor,
    /// Tells an instance about the actions of its peers, or begins a phase of such notifications.
    Notify,
    /// Marks that a phase of notifications is complete.
    Notified,
    /// The first half of a live migration, on the source.
    MigrateTo,
    /// The second half of a live migration, on the target.
    MigrateFrom,
    /// Ends a recurring operation.
    Cancel,
    /// Deletes a resource's history from a node.
    Delete,
    ClearFailCount,
    /// Fences or unfences a node.
    Fence,
    Shutdown,
    /// Applies new parameters without a restart.
    ReloadAgent,
    /// An operation that only the resource's agent knows, or the name of a pseudo action that
    /// belongs to no resource. It is never the name of another variant.
    Other(Text),
}

impl Task {
    /// Returns the task with this name in a configuration or a history.
    pub(crate) fn from_name(name: &str) -> Self {
        match name {
            "start" => Self::Start,
            "running" => Self::Running,
            "stop" => Self::Stop,
            "stopped" => Self::Stopped,
            "promote" => Self::Promote,
            "promoted" => Self::Promoted,
            "demote" => Self::Demote,
            "demoted" => Self::Demoted,
            "monitor" => Self::Monitor,
            "notify" => Self::Notify,
            "notified" => Self::Notified,
            "migrate_to" => Self::MigrateTo,
            "migrate_from" => Self::MigrateFrom,
            "cancel" => Self::Cancel,
            "delete" => Self::Delete,
            "clear_failcount" => Self::ClearFailCount,
            "stonith" => Self::Fence,
            "do_shutdown" => Self::Shutdown,
            "reload-agent" => Self::ReloadAgent,
            other => Self::Other(Text::from(other)),
        }
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Start => "start",
            Self::Running => "running",
            Self::Stop => "stop",
            Self::Stopped => "stopped",
            Self::Promote => "promote",
            Self::Promoted => "promoted",
            Self::Demote => "demote",
            Self::Demoted => "demoted",
            Self::Monitor => "monitor",
            Self::Notify => "notify",
            Self::Notified => "notified",
            Self::MigrateTo => "migrate_to",
            Self::MigrateFrom => "migrate_from",
            Self::Cancel => "cancel",
            Self::Delete => "delete",
            Self::ClearFailCount => "clear_failcount",
            Self::Fence => "stonith",
            Self::Shutdown => "do_shutdown",
            Self::ReloadAgent => "reload-agent",
            Self::Other(name) => name,
        }
    }

    /// Returns the task that undoes this task, such as `Stop` for `Start`.
    pub(crate) fn inverse(&self) -> Option<Self> {
        Some(match self {
            Self::Start => Self::Stop,
            Self::Stop => Self::Start,
            Self::Promote => Self::Demote,
            Self::Demote => Self::Promote,
            Self::Running => Self::Stopped,
            Self::Stopped => Self::Running,
            Self::Promoted => Self::Demoted,
            Self::Demoted => Self::Promoted,
            _ => return None,
        })
    }

    /// Returns the task that marks that all parts have completed this task, such as `Running` for
    /// `Start`.
    pub(crate) fn completion(&self) -> Option<Self> {
        Some(match self {
            Self::Start | Self::Running => Self::Running,
            Self::Stop | Self::Stopped => Self::Stopped,
            Self::Promote | Self::Promoted => Self::Promoted,
            Self::Demote | Self::Demoted => Self::Demoted,
            Self::Notify | Self::Notified => Self::Notified,
            _ => return None,
        })
    }

    /// Returns the task of a single member or instance, such as `Start` for `Running`.
    pub(crate) fn of_part(&self) -> Self {
        match self {
            Self::Running => Self::Start,
            Self::Stopped => Self::Stop,
            Self::Promoted => Self::Promote,
            Self::Demoted => Self::Demote,
            Self::Notified => Self::Notify,
            other => other.clone(),
        }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

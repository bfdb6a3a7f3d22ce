//! [`Paths`]: where agents and their files are on this host.
//!
//! The defaults are the usual system directories. The daemon adds the paths of its own commands,
//! and tests point everything at temporary directories.

use std::path::PathBuf;

/// Directories and programs of this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    /// OCF's root, `/usr/lib/ocf`, with the agents in `resource.d/PROVIDER/TYPE`.
    pub ocf: PathBuf,
    /// Directory for agents' files that don't survive a reboot, `/run/resource-agents`; created if
    /// missing.
    pub scratch: PathBuf,
    /// Commands for agents: first on their path, and their `HA_SBIN_DIR`. None by default.
    pub commands: Option<PathBuf>,
    /// The control socket that these commands use, `RINGWRIGHT_CONTROL`. None by default.
    pub control: Option<PathBuf>,
    /// The program `ringwright`, with which systemd has the resources stopped through `control`.
    /// None by default.
    pub program: Option<PathBuf>,
    /// Fence agents, `/usr/sbin`.
    pub fence: PathBuf,
    /// Init scripts, `/etc/init.d`.
    pub init: PathBuf,
    /// The runtime directory of systemd, `/run/systemd`, with the drop-ins of units. The system bus
    /// is in `dbus` beside it.
    pub systemd: PathBuf,
    /// The unit in which the daemon runs, `ringwright.service`.
    pub unit: String,
}

impl Default for Paths {
    fn default() -> Self {
        Self {
            ocf: "/usr/lib/ocf".into(),
            scratch: "/run/resource-agents".into(),
            commands: None,
            control: None,
            program: None,
            fence: "/usr/sbin".into(),
            init: "/etc/init.d".into(),
            systemd: "/run/systemd".into(),
            unit: "ringwright.service".into(),
        }
    }
}

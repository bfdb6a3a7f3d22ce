//! The files that tell systemd that the cluster is in charge of a unit. They are under `/run`, and
//! so gone after a reboot.
//!
//! When the daemon or the host is stopped, systemd must leave the cluster's units to the cluster,
//! which knows their constraints. Ordering them before the daemon's unit would do that, but forms a
//! cycle with any unit that comes after the daemon, directly or not. So they are ordered before
//! [`RESOURCES`], a unit that comes after the daemon and that no other unit waits for. systemd
//! stops it first. Its stop asks the daemon to stop all resources, and the node stays in the ring
//! until systemd has stopped whatever else needs it.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use crate::linux::agent::blocking::on_disk;
use crate::linux::agent::paths::Paths;

/// systemd reads drop-ins in the order of their names, and the last one wins. `systemctl edit`
/// writes `override.conf`.
const NAME: &str = "zz-ringwright.conf";

/// The unit that stands for all resources of this host.
const RESOURCES: &str = "ringwright-resources.service";

/// Switches systemd's own restarts off. The cluster has to count each crash, and to decide where
/// the service starts again.
const NO_RESTARTS: &str = "[Service]\nRestart=no\n";

/// A unit's drop-in, whether it exists or not.
#[derive(Clone)]
pub(super) struct DropIn {
    /// The directory of the unit's drop-ins.
    directory: PathBuf,
    /// The daemon's unit.
    daemon: String,
    /// The contents of the drop-in.
    text: String,
    /// The contents of the unit [`RESOURCES`]. `None` in a program without a control socket, which
    /// that unit could not reach.
    resources: Option<String>,
}

impl DropIn {
    /// Describes the drop-in for `unit`, which is a full unit name such as `nginx.service`.
    pub(super) fn of(paths: &Paths, unit: &str) -> Self {
        let service = if unit.ends_with(".service") {
            NO_RESTARTS
        } else {
            ""
        };
        let command = paths.program.as_deref().zip(paths.control.as_deref());
        let daemon = paths.unit.as_str();
        let resources = command.map(|(program, control)| resources_unit(daemon, program, control));
        // Units stop in the reverse order of their start.
        let later = resources.as_ref().map_or(daemon, |_| RESOURCES);
        Self {
            directory: paths.systemd.join(format!("system/{unit}.d")),
            daemon: daemon.to_owned(),
            text: format!(
                "# ringwright runs this unit, and removes this file when it stops it.\n[Unit]\nBefore={later}\n{service}"
            ),
            resources,
        }
    }

    /// Returns the unit that must be active for the drop-in's order to have an effect.
    pub(super) fn needed_unit(&self) -> Option<&'static str> {
        self.resources.as_ref().map(|_| RESOURCES)
    }

    /// Writes the drop-in, and the unit that it names. Returns true if a file has changed, so that
    /// systemd has to reload.
    pub(super) async fn write(&self) -> io::Result<bool> {
        let this = self.clone();
        on_disk(move || {
            let is_new = match &this.resources {
                Some(text) => write_resources_unit(
                    &this.directory.with_file_name(RESOURCES),
                    text,
                    &this.daemon,
                )?,
                None => false,
            };
            fs::create_dir_all(&this.directory)?;
            Ok(update(&this.directory.join(NAME), &this.text)? || is_new)
        })
        .await
    }

    /// Removes the drop-in. Returns true if it existed.
    pub(super) async fn remove(&self) -> io::Result<bool> {
        let directory = self.directory.clone();
        on_disk(move || match fs::remove_file(directory.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            removed => {
                // The directory stays if it has other drop-ins.
                let _ = fs::remove_dir(&directory);
                removed.map(|()| true)
            }
        })
        .await
    }
}

impl fmt::Display for DropIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.directory.join(NAME).display().fmt(f)
    }
}

/// Returns the contents of the unit [`RESOURCES`]. Its stop command fails if the daemon has died,
/// which is no failure of this unit.
fn resources_unit(daemon: &str, program: &Path, control: &Path) -> String {
    let (program, control) = (quoted(program), quoted(control));
    format!(
        "\
# ringwright has written this unit. Its stop lets the cluster stop its resources before systemd stops their units or the daemon.
[Unit]
Description=Resources that ringwright runs on this host
After={daemon} dbus.service
PartOf={daemon}
RefuseManualStop=yes
IgnoreOnIsolate=yes
StartLimitIntervalSec=0
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=-:{program} node stop-resources --control {control}
TimeoutStopSec=30min
"
    )
}

/// Returns a path as one word of a command line in a unit.
fn quoted(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let text = path.to_string_lossy().replace('\\', "\\\\");
    let text = text.replace('%', "%%").replace('"', "\\\"");
    format!("\"{text}\"")
}

/// Writes the unit [`RESOURCES`], and makes it start with the daemon: units in maintenance outlive
/// the daemon, and keep their drop-ins.
fn write_resources_unit(path: &Path, text: &str, daemon: &str) -> io::Result<bool> {
    let is_new = update(path, text)?;
    let wants = path.with_file_name(format!("{daemon}.wants"));
    fs::create_dir_all(&wants)?;
    match symlink(path, wants.join(RESOURCES)) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(is_new),
        linked => linked.map(|()| true),
    }
}

/// Gives a file these contents; returns false if it had them. systemd may reload at any moment, and
/// must not see half a file.
fn update(path: &Path, text: &str) -> io::Result<bool> {
    if fs::read_to_string(path).is_ok_and(|found| found == text) {
        return Ok(false);
    }
    // Several threads may write the same file at once.
    let draft = path.with_added_extension(format!("{}.new", nix::unistd::gettid()));
    fs::write(&draft, text)?;
    fs::rename(draft, path).map(|()| true)
}

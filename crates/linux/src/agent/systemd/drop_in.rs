//! The file that tells systemd that the cluster is in charge of a unit. It is under `/run`, and so gone after a reboot.

use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

/// systemd reads drop-ins in the order of their names, and the last one wins. `systemctl edit` writes `override.conf`.
const NAME: &str = "zz-ringwright.conf";

/// Units stop in the reverse order of their start, so a shutdown leaves this one to the cluster.
const ORDER: &str = "# ringwright runs this unit, and removes this file when it stops it.\n[Unit]\nBefore=ringwright.service\n";

/// The cluster counts each crash, and decides where the service starts again.
const NO_RESTARTS: &str = "[Service]\nRestart=no\n";

/// A unit's drop-in, whether it exists or not.
pub(super) struct DropIn {
    directory: PathBuf,
    text: String,
}

impl DropIn {
    /// `runtime` is systemd's directory in `/run`, and `unit` a full name.
    pub(super) fn of(runtime: &Path, unit: &str) -> Self {
        let service = if unit.ends_with(".service") {
            NO_RESTARTS
        } else {
            ""
        };
        Self {
            directory: runtime.join(format!("system/{unit}.d")),
            text: [ORDER, service].concat(),
        }
    }

    /// Returns true if the file has changed, so that systemd has to reload.
    pub(super) fn write(&self) -> io::Result<bool> {
        let path = self.directory.join(NAME);
        if fs::read_to_string(&path).is_ok_and(|text| text == self.text) {
            return Ok(false);
        }
        fs::create_dir_all(&self.directory)?;
        fs::write(path, &self.text).map(|()| true)
    }

    /// Returns true if the file existed.
    pub(super) fn remove(&self) -> io::Result<bool> {
        match fs::remove_file(self.directory.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            removed => {
                // The directory stays if it has other drop-ins.
                let _ = fs::remove_dir(&self.directory);
                removed.map(|()| true)
            }
        }
    }
}

impl fmt::Display for DropIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.directory.join(NAME).display().fmt(f)
    }
}

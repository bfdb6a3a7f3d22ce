//! Provides the Pacemaker commands that resource agents call, such as `crm_attribute`.
//!
//! They are symbolic links to `ringwright`, in a directory next to the control socket. That
//! directory is only in the agents' `PATH`, so it doesn't hide an installed Pacemaker.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::{env, io};

use nix::unistd::geteuid;
use tracing::warn;

use crate::control::COMMANDS;
use crate::linux::agent::Paths;

/// Creates the links, and returns the paths with which agents are run. If that fails, agents run
/// without these commands.
pub(crate) fn paths(control: &Path) -> Paths {
    let directory = control.with_extension("agents");
    let mut paths = Paths::default();
    // The packaged unit passes its name, which is corosync.service if it stands in for corosync.
    if let Ok(unit) = env::var("RINGWRIGHT_UNIT") {
        paths.unit = unit;
    }
    match create_links(&directory) {
        Ok(program) => Paths {
            program: Some(program),
            commands: Some(directory),
            control: Some(control.to_owned()),
            ..paths
        },
        Err(error) => {
            warn!(
                "agents can't set node attributes: {}: {error}",
                directory.display()
            );
            paths
        }
    }
}

/// Fills the directory with links, and returns the program that they lead to.
fn create_links(directory: &Path) -> io::Result<PathBuf> {
    let program: PathBuf = env::current_exe()?.with_file_name("ringwright");
    fs::metadata(&program)?;
    ensure_directory(directory)?;
    for name in COMMANDS {
        let link = directory.join(name);
        match fs::remove_file(&link) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => symlink(&program, &link)?,
        }
    }
    Ok(program)
}

/// Creates the directory. An existing one must be writable by this user only, since agents run its
/// contents as root.
fn ensure_directory(directory: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let found = fs::symlink_metadata(directory)?;
            let is_ours = found.is_dir() && found.uid() == geteuid().as_raw();
            if !is_ours || found.mode() & 0o022 != 0 {
                let why = "other users can write to it";
                return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
            }
        }
        created => created?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_directory_writable_by_others_is_refused() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let directory = parent.path().join("control.agents");
        let refused = |directory: &Path| {
            ensure_directory(directory)
                .is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
        };
        ensure_directory(&directory).expect("the directory is new");
        ensure_directory(&directory).expect("the directory is private");
        fs::set_permissions(&directory, fs::Permissions::from_mode(0o777))
            .expect("the mode changes");
        assert!(refused(&directory));
        let link = parent.path().join("link.agents");
        symlink(parent.path(), &link).expect("the link is new");
        assert!(refused(&link));
    }
}

//! Creates and opens files safely in a directory that other users may be able to write to.
//!
//! The functions here refuse files and directories that belong to anyone but root or this process's user, and don't follow symbolic links.
//! The node's stores and the daemon use them for all state.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// The mode of files. Only the owner may read them, because a configuration contains the passwords of fence devices.
const FILE_MODE: u32 = 0o600;
/// The mode of new directories.
const DIRECTORY_MODE: u32 = 0o750;
/// The sticky bit of a directory's mode.
const STICKY: u32 = 0o1000;

/// Creates a directory with mode 0750 if it does not exist, and refuses a directory in which another user could replace files.
///
/// # Errors
///
/// Fails if the directory cannot be created, belongs to a user other than root and this process's user, or is writable by others. Sticky
/// directories such as `/tmp` are accepted.
pub fn open_directory(directory: &Path) -> io::Result<()> {
    let open = || {
        let mut builder = DirBuilder::new();
        builder
            .recursive(true)
            .mode(DIRECTORY_MODE)
            .create(directory)?;
        // The path may be a symbolic link. Its owner is checked too, because that user could point it elsewhere.
        for found in [fs::symlink_metadata(directory)?, fs::metadata(directory)?] {
            if !is_trusted(&found) {
                return Err(wrong_owner(&found));
            }
        }
        if is_open_to_others(&fs::metadata(directory)?) {
            let why =
                "other users can write to this directory: change its mode, or use another one";
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
        }
        Ok(())
    };
    open().map_err(|error| with_path(directory, &error))
}

/// Returns the effective user and group of this process.
#[cfg(target_os = "linux")]
#[expect(clippy::unnecessary_wraps, reason = "other systems return `None`")]
fn effective_ids() -> Option<(u32, u32)> {
    use nix::unistd::{getegid, geteuid};
    Some((geteuid().as_raw(), getegid().as_raw()))
}

#[cfg(not(target_os = "linux"))]
fn process() -> Option<(u32, u32)> {
    None
}

/// Returns true if the owner is root or this process's user.
fn is_trusted(found: &Metadata) -> bool {
    found.uid() == 0 || effective_ids().is_none_or(|(user, _)| user == found.uid())
}

/// Returns true if other users could replace the files in this directory.
fn is_open_to_others(directory: &Metadata) -> bool {
    let mode = directory.mode();
    let own_group =
        directory.gid() == 0 || effective_ids().is_none_or(|(_, group)| group == directory.gid());
    let open = mode & 0o002 != 0 || mode & 0o020 != 0 && !own_group;
    // In a sticky directory such as /tmp, users cannot replace each other's files.
    open && mode & STICKY == 0
}

/// Returns the error for a file that belongs to another user.
fn wrong_owner(found: &Metadata) -> io::Error {
    let why = format!(
        "it belongs to user {}, not to this process's user",
        found.uid()
    );
    io::Error::new(io::ErrorKind::PermissionDenied, why)
}

/// Opens a file for reading and writing, and creates it if it does not exist. Its mode is 0600, so no other user can open it.
///
/// # Errors
/// Fails if the file cannot be created or opened, belongs to another user, or is a link.
pub fn open_or_create(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    let options = options.read(true).write(true).create_new(true);
    let opened = match options.mode(FILE_MODE).open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => restrict(path),
        other => other.map(Some),
    };
    let opened = opened.and_then(|file| file.ok_or(io::ErrorKind::NotFound.into()));
    opened.map_err(|error| with_path(path, &error))
}

/// Opens a private file for reading and, if permitted, writing; `None` if it does not exist. Does not follow links.
pub(crate) fn open_file(path: &Path) -> io::Result<Option<File>> {
    let named = match fs::symlink_metadata(path) {
        Ok(named) => named,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    if !named.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    if !is_trusted(&named) {
        return Err(wrong_owner(&named));
    }
    let mut options = OpenOptions::new();
    let options = options.read(true);
    let file = match options.clone().write(true).open(path) {
        Ok(file) => file,
        Err(_) => options.open(path)?,
    };
    let opened = file.metadata()?;
    // Someone may have replaced the file by a link between the check above and the opening.
    if (opened.dev(), opened.ino()) != (named.dev(), named.ino()) {
        return Err(io::Error::other(
            "the file was replaced while it was being opened",
        ));
    }
    Ok(Some(file))
}

/// Reads a private file; `None` if it does not exist.
pub(crate) fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    let Some(mut file) = open_file(path).map_err(|error| with_path(path, &error))? else {
        return Ok(None);
    };
    let mut content = Vec::new();
    let read = file.read_to_end(&mut content);
    read.map_err(|error| with_path(path, &error))?;
    Ok(Some(content))
}

/// Opens a private file, if it exists, and removes other users' access to it.
pub(crate) fn restrict(path: &Path) -> io::Result<Option<File>> {
    let file = open_file(path)?;
    if let Some(file) = &file
        && file.metadata()?.mode() & 0o077 != 0
    {
        file.set_permissions(Permissions::from_mode(FILE_MODE))?;
    }
    Ok(file)
}

/// Atomically replaces a file in a directory, and returns the new one.
pub(crate) fn replace(directory: &Path, path: &Path, content: &[u8]) -> io::Result<File> {
    let new = path.with_extension("new");
    let write = || {
        // Open the directory first, so that running out of descriptors leaves nothing half done.
        let opened = File::open(directory)?;
        ignore_missing(fs::remove_file(&new))?;
        let mut options = OpenOptions::new();
        let options = options.write(true).create_new(true).mode(FILE_MODE);
        let mut file = options.open(&new)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&new, path)?;
        opened.sync_all()?;
        Ok(file)
    };
    write().map_err(|error: io::Error| {
        // Don't waste space on a partial file.
        let _ = fs::remove_file(&new);
        with_path(path, &error)
    })
}

/// Treats "not found" as success.
pub(crate) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// Returns the same error with the path in front of its message.
pub(crate) fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o7777
    }

    fn set_mode(path: &Path, mode: u32) {
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn new_files_are_private() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("a/b");
        open_directory(&directory).unwrap();
        replace(&directory, &directory.join("cib.xml"), b"secret").unwrap();
        let modes = (mode(&directory), mode(&directory.join("cib.xml")));
        assert_eq!(modes.0 & 0o007, 0, "{modes:?}");
        assert_eq!(modes.1, 0o600);
    }

    #[test]
    fn a_world_writable_directory_must_be_sticky() {
        let root = tempfile::tempdir().unwrap();
        for (bits, accepted) in [(0o755, true), (0o777, false), (0o1777, true)] {
            set_mode(root.path(), bits);
            assert_eq!(open_directory(root.path()).is_ok(), accepted, "{bits:o}");
        }
    }

    #[test]
    fn links_are_not_followed() {
        let root = tempfile::tempdir().unwrap();
        let (directory, precious) = (root.path().join("state"), root.path().join("precious"));
        open_directory(&directory).unwrap();
        fs::write(&precious, "precious").unwrap();
        set_mode(&precious, 0o644);
        symlink(&precious, directory.join("cib.new")).unwrap();
        symlink(&precious, directory.join("cib.xml")).unwrap();
        assert!(read(&directory.join("cib.xml")).is_err());
        assert!(restrict(&directory.join("cib.xml")).is_err());
        replace(&directory, &directory.join("cib.xml"), b"ours").unwrap();
        assert_eq!(read(&directory.join("cib.xml")).unwrap().unwrap(), b"ours");
        assert_eq!(fs::read(&precious).unwrap(), b"precious");
        assert_eq!(mode(&precious), 0o644);
    }

    #[test]
    fn access_of_other_users_is_removed() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join("cib.xml");
        assert!(restrict(&file).unwrap().is_none());
        open_or_create(&file).unwrap();
        assert_eq!(mode(&file), 0o600);
        set_mode(&file, 0o644);
        open_or_create(&file).unwrap();
        assert_eq!(mode(&file), 0o600);
    }

    #[test]
    fn a_failed_write_leaves_no_partial_file() {
        let root = tempfile::tempdir().unwrap();
        // A file cannot replace a directory.
        let path = root.path().join("cib.xml");
        fs::create_dir(&path).unwrap();
        assert!(replace(root.path(), &path, b"new").is_err());
        assert!(!root.path().join("cib.new").exists());
    }
}

//! Creates and opens files safely in a directory that other users may be able to write to.
//!
//! The functions here don't follow symbolic links, and refuse files that another user has left in a
//! shared directory such as `/tmp`. The daemon runs as root, so it also demands directories that
//! nobody else can change. An embedded node can't demand that, because a container's volume usually
//! belongs to another user or group.

use std::fs::{self, File, Metadata};
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Once;

use tracing::warn;

use crate::platform;

/// Creates a node's directory with mode 0750 if it does not exist, and warns if every user could
/// replace the files in it.
pub(crate) fn open_data_directory(directory: &Path) -> io::Result<()> {
    // Each replica opens the directory again.
    static WARNING: Once = Once::new();
    let found = create_durably(directory).and_then(|()| fs::metadata(directory));
    let access = platform::access(&found.map_err(|error| with_path(directory, &error))?);
    // In a sticky directory such as `/tmp`, other users can add files but can't replace ours.
    if access.is_world_writable && !access.is_sticky {
        let shown = directory.display();
        WARNING.call_once(|| {
            warn!("every user can write to {shown}, and so replace this node's files");
        });
    }
    Ok(())
}

/// Creates a directory and its parents, so that a power failure doesn't take the synced files in it
/// away with its name.
fn create_durably(directory: &Path) -> io::Result<()> {
    let missing: Vec<_> = directory
        .ancestors()
        .take_while(|ancestor| !ancestor.as_os_str().is_empty() && !ancestor.exists())
        .collect();
    platform::create_directory(directory)?;
    for path in missing {
        // A parent that this user may write to but not read can't be synced.
        if let Ok(parent) = platform::open_directory(directory_of(path)) {
            parent.sync_all()?;
        }
    }
    Ok(())
}

/// Creates a directory of the daemon with mode 0750 if it does not exist, and refuses a directory
/// in which another user could replace files.
///
/// # Errors
///
/// Fails if the directory cannot be created, belongs to a user other than root and this process's
/// user, or is writable by others. Sticky directories such as `/tmp` are accepted.
pub fn open_directory(directory: &Path) -> io::Result<()> {
    let open = || {
        create_durably(directory)?;
        // The path may be a symbolic link. Its owner is checked too, because that user could point
        // it elsewhere.
        refuse_foreign_owner(&fs::symlink_metadata(directory)?)?;
        let found = fs::metadata(directory)?;
        refuse_foreign_owner(&found)?;
        let access = platform::access(&found);
        if (access.is_world_writable || access.is_writable_by_foreign_group) && !access.is_sticky {
            let why =
                "other users can write to this directory: change its mode, or use another one";
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
        }
        Ok(())
    };
    open().map_err(|error| with_path(directory, &error))
}

/// Checks that a file of the daemon belongs to root or to this process's user, if the file exists.
///
/// # Errors
/// Fails if the file belongs to another user.
pub fn check_owner(path: &Path) -> io::Result<()> {
    let checked = fs::symlink_metadata(path).and_then(|found| refuse_foreign_owner(&found));
    ignore_missing(checked).map_err(|error| with_path(path, &error))
}

/// Fails unless the owner is root or this process's user.
fn refuse_foreign_owner(found: &Metadata) -> io::Result<()> {
    platform::access(found)
        .foreign_owner
        .map_or(Ok(()), |user| {
            let why = format!("it belongs to user {user}, not to this process's user");
            Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
        })
}

/// Returns the directory that contains a file.
pub(crate) fn directory_of(path: &Path) -> &Path {
    let parent = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Opens a file for reading and writing, and creates it if it does not exist. Its mode is 0600, so
/// no other user can open it.
///
/// # Errors
/// Fails if the file cannot be created or opened, is a link, or belongs to another user and is in a
/// sticky directory.
pub fn open_or_create(path: &Path) -> io::Result<File> {
    let mut options = platform::private_options();
    let options = options.read(true).write(true).create_new(true);
    let opened = match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            // Only a file's owner can change its mode, and some volumes have fixed modes. The file
            // is usable all the same.
            restrict(path).or_else(|_| open_file(path))
        }
        other => other.map(Some),
    };
    let opened = opened.and_then(|file| file.ok_or(io::ErrorKind::NotFound.into()));
    opened.map_err(|error| with_path(path, &error))
}

/// Opens a private file for reading and, if permitted, writing; `None` if it does not exist. Does
/// not follow links.
pub(crate) fn open_file(path: &Path) -> io::Result<Option<File>> {
    let named = match fs::symlink_metadata(path) {
        Ok(named) => named,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    if !named.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    // In a sticky directory, anybody may have planted the file. Elsewhere, another owner is normal:
    // a pod's user id may change, and a network file system may show all files under one user.
    if platform::access(&fs::metadata(directory_of(path))?).is_sticky {
        refuse_foreign_owner(&named)?;
    }
    let mut options = platform::private_options();
    let options = options.read(true);
    let writable = options.clone().write(true).open(path);
    writable.or_else(|_| options.open(path)).map(Some)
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
    file.iter().try_for_each(platform::make_private)?;
    Ok(file)
}

/// Atomically replaces a file in a directory, and returns the new one.
pub(crate) fn replace(directory: &Path, path: &Path, content: &[u8]) -> io::Result<File> {
    let new = path.with_extension("new");
    let write = || {
        // Open the directory first, so that running out of descriptors leaves nothing half done.
        let opened = platform::open_directory(directory)?;
        // A crash may have left the temporary file. It is removed instead of being reused, so that
        // the new file is certain to have our owner and mode.
        ignore_missing(fs::remove_file(&new))?;
        let mut options = platform::private_options();
        let options = options.write(true).create_new(true);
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
pub fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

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
    fn only_the_daemon_refuses_a_world_writable_directory() {
        let root = tempfile::tempdir().unwrap();
        for (bits, accepted) in [(0o755, true), (0o777, false), (0o1777, true)] {
            set_mode(root.path(), bits);
            assert_eq!(open_directory(root.path()).is_ok(), accepted, "{bits:o}");
            open_data_directory(root.path()).unwrap();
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

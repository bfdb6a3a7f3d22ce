//! File operations for a node's stored state. Each goes to [private files](crate::private_files) on
//! a real machine, and to the simulated disk in a simulation, so the code above is the same in
//! both.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::host::{self, Disk, FileMetadata};
use crate::platform;
use crate::private_files::{self, ignore_missing, with_path};

/// An open file.
#[derive(Debug)]
pub enum File {
    /// A file on a real machine.
    Real(fs::File),
    /// The file at this path on a simulated disk.
    Simulated(Arc<dyn Disk>, PathBuf),
}

impl File {
    /// Writes at an offset in bytes.
    pub fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        match self {
            Self::Real(file) => platform::write_all_at(file, bytes, offset),
            Self::Simulated(disk, path) => disk.write(path, offset, bytes),
        }
    }

    /// Sets the file's length in bytes.
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        match self {
            Self::Real(file) => file.set_len(len),
            Self::Simulated(disk, path) => disk.set_len(path, len),
        }
    }

    /// Makes the content durable.
    pub fn sync_data(&self) -> io::Result<()> {
        match self {
            Self::Real(file) => file.sync_data(),
            Self::Simulated(disk, path) => disk.sync(path),
        }
    }

    /// Makes the content and the modification time durable.
    pub fn sync_all(&self) -> io::Result<()> {
        match self {
            Self::Real(file) => file.sync_all(),
            Self::Simulated(disk, path) => disk.sync(path),
        }
    }

    /// Fills the buffer from an offset in bytes.
    pub fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            Self::Real(file) => platform::read_exact_at(file, buffer, offset),
            Self::Simulated(disk, path) => disk.read_at(path, offset, buffer),
        }
    }

    /// Returns the file's first `len` bytes, or all bytes of a shorter file.
    pub fn read_start(&self, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes =
            vec![0; usize::try_from(self.metadata()?.len).map_or(len, |all| all.min(len))];
        self.read_exact_at(&mut bytes, 0).map(|()| bytes)
    }

    /// Sets the file's modification time.
    pub fn set_modified(&self, since_1970: std::time::Duration) -> io::Result<()> {
        match self {
            Self::Real(file) => file.set_modified(std::time::UNIX_EPOCH + since_1970),
            Self::Simulated(disk, path) => disk.set_modified(path, since_1970),
        }
    }

    /// Returns the file's length, identity and modification time.
    pub fn metadata(&self) -> io::Result<FileMetadata> {
        Ok(match self {
            Self::Real(file) => {
                let found = file.metadata()?;
                FileMetadata {
                    len: found.len(),
                    identity: platform::file_identity(file)?,
                    modified: found
                        .modified()
                        .ok()
                        .and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok()),
                }
            }
            Self::Simulated(disk, path) => disk.metadata(path).ok_or(io::ErrorKind::NotFound)?,
        })
    }

    /// Returns false if the file was deleted, or replaced without being reopened.
    pub fn still_exists(&self) -> bool {
        match self {
            Self::Real(file) => platform::link_count(file).is_ok_and(|count| count > 0),
            Self::Simulated(disk, path) => disk.metadata(path).is_some(),
        }
    }
}

/// A file lock, which keeps other processes out until it is dropped.
pub type Lock = Arc<dyn Send + Sync>;

/// Locks a file, which is created if necessary; `None` if it is locked already.
pub fn lock(path: &Path) -> io::Result<Option<Lock>> {
    if let Some(disk) = disk() {
        return Ok(disk.lock(path).map(|lock| lock as Lock));
    }
    let file = private_files::open_or_create(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(Arc::new(file))),
        Err(fs::TryLockError::WouldBlock) => Ok(None),
        Err(fs::TryLockError::Error(error)) => Err(with_path(path, &error)),
    }
}

/// Removes a file, if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    let removed = disk().map_or_else(|| fs::remove_file(path), |disk| disk.remove(path));
    ignore_missing(removed).map_err(|error| with_path(path, &error))
}

/// Returns true if anything has this name.
pub fn exists(path: &Path) -> bool {
    disk().map_or_else(
        || fs::symlink_metadata(path).is_ok(),
        |disk| disk.metadata(path).is_some(),
    )
}

/// Renames a file, without making the new name durable.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    disk().map_or_else(|| fs::rename(from, to), |disk| disk.rename(from, to))
}

fn link(from: &Path, to: &Path) -> io::Result<()> {
    disk().map_or_else(|| fs::hard_link(from, to), |disk| disk.link(from, to))
}

/// Makes the names in the directory of this file durable.
pub fn sync_name(path: &Path) -> io::Result<()> {
    let real = || platform::open_directory(private_files::directory_of(path))?.sync_all();
    disk().map_or_else(real, |disk| disk.sync_directories())
}

/// Renames a synced file to its final name in the same directory, and makes the rename durable.
pub fn publish(from: &Path, to: &Path) -> io::Result<()> {
    let published = rename(from, to).and_then(|()| sync_name(to));
    published.map_err(|error| with_path(to, &error))
}

/// Returns the simulated disk, or `None` on a real machine.
fn disk() -> Option<Arc<dyn Disk>> {
    host::simulated().map(|host| host.disk())
}

/// Creates a directory if necessary, with mode 0750. Warns if every user could replace its files.
pub fn open_directory(directory: &Path) -> io::Result<()> {
    disk().map_or_else(|| private_files::open_data_directory(directory), |_| Ok(()))
}

/// Reads a file; `None` if it doesn't exist.
pub fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    disk().map_or_else(|| private_files::read(path), |disk| Ok(disk.read(path)))
}

/// Reads a configuration file. A simulated machine looks on its own disk first.
pub fn read_configuration(path: &Path) -> io::Result<Vec<u8>> {
    match disk().map(|disk| disk.read(path)) {
        Some(Some(bytes)) => Ok(bytes),
        // A test may bring a real file along, but must not depend on the configuration of the
        // machine that runs it.
        Some(None) if path.starts_with("/etc") => Err(io::Error::new(
            io::ErrorKind::NotFound,
            "the simulated disk has no such file, and a simulation doesn't read the real /etc",
        )),
        _ => fs::read(path),
    }
}

/// Returns the content of a key file on a simulated machine; `None` on a real machine. All
/// simulated machines without such a file get the same key, so that no test needs a real secret.
pub fn simulated_key(path: &Path) -> Option<Vec<u8>> {
    /// The length of the keys of `corosync-keygen`, in bytes.
    const LEN: usize = 256;
    disk().map(|disk| disk.read(path).unwrap_or_else(|| vec![7; LEN]))
}

/// Opens a file for reading and, if permitted, writing; `None` if it doesn't exist.
pub fn open(path: &Path) -> io::Result<Option<File>> {
    let Some(disk) = disk() else {
        let file = private_files::open_file(path).map_err(|error| with_path(path, &error))?;
        return Ok(file.map(File::Real));
    };
    Ok(Some(File::Simulated(disk, path.to_owned())).filter(File::still_exists))
}

/// Opens a file for reading and writing, and creates it if it is missing.
pub fn open_or_create(path: &Path) -> io::Result<File> {
    let Some(disk) = disk() else {
        return private_files::open_or_create(path).map(File::Real);
    };
    if disk.metadata(path).is_none() {
        disk.set_len(path, 0)?;
    }
    Ok(File::Simulated(disk, path.to_owned()))
}

/// Atomically replaces a file in a directory, and returns the new one.
pub fn replace(directory: &Path, path: &Path, content: &[u8]) -> io::Result<File> {
    let Some(disk) = disk() else {
        return private_files::replace(directory, path, content).map(File::Real);
    };
    let new = path.with_extension("new");
    let write = || {
        remove(&new)?;
        disk.write(&new, 0, content)?;
        disk.sync(&new)?;
        disk.rename(&new, path)?;
        disk.sync_directories()
    };
    write().map_err(|error| with_path(path, &error))?;
    Ok(File::Simulated(disk, path.to_owned()))
}

/// Atomically makes `copy` a second name for the current content of `path`, if `path` exists.
pub fn keep_copy(path: &Path, copy: &Path) -> io::Result<()> {
    // A hard link can't replace an existing name, so it is made under a temporary name and then
    // renamed.
    let linked = copy.with_extension("new");
    let keep = || {
        remove(&linked)?;
        ignore_missing(link(path, &linked))?;
        ignore_missing(rename(&linked, copy))
    };
    keep().map_err(|error| with_path(copy, &error))
}

/// Returns a name for keeping a file that no earlier file has: for `a.xml` and the reason
/// `damaged`, that is `a.damaged-1.xml`.
pub fn unused_name(path: &Path, reason: &str) -> PathBuf {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let extension = path.extension().map(|end| end.to_string_lossy());
    let extension = extension.map_or(String::new(), |end| format!(".{end}"));
    let name = |number| path.with_file_name(format!("{stem}.{reason}-{number}{extension}"));
    let free = (1..u32::MAX).map(name).find(|candidate| !exists(candidate));
    free.unwrap_or_else(|| name(u32::MAX))
}

/// Renames a damaged file to an [unused name](unused_name).
pub fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let aside = unused_name(path, "damaged");
    rename(path, &aside).map_err(|error| with_path(&aside, &error))?;
    Ok(aside)
}

/// Keeps a file under a second, [unused name](unused_name), before the caller replaces the file.
/// The new name is durable with the next [`publish`] in that directory.
pub fn rescue(path: &Path, reason: &str) -> io::Result<PathBuf> {
    let aside = unused_name(path, reason);
    // A link needs no space, but some file systems have none.
    if link(path, &aside).is_err()
        && let Some(content) = read(path)?
    {
        replace(private_files::directory_of(path), &aside, &content)?;
    }
    Ok(aside)
}

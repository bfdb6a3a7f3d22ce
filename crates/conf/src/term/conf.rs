//! Reads the corosync.conf files that are named on a command line, for commands such as
//! `ringwright check` and `explain`. An argument may be a file, a directory with the files of
//! several nodes, or `-` for standard input.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::lint::{ClusterConfigs, KeyFile, key_hash};
use crate::term::Failure;
use crate::{Key, parse};

/// Maximum size of a file, in bytes. The largest possible cluster, with 384 nodes, needs a tenth of
/// it. The limit catches a device or a log that was passed by mistake.
const BYTES_MAX: u64 = 1 << 20;

/// Exit status if something can't be read, written or confirmed.
pub const UNUSABLE: u8 = 2;

/// The name of standard input.
pub const STDIN: &str = "<stdin>";

/// A corosync.conf that has been read into memory.
#[derive(Debug)]
pub struct File {
    /// The file's name as the user gave it, for messages.
    pub name: String,
    /// The content.
    pub bytes: Vec<u8>,
    /// The size, mode and hash of the `authkey` in the same directory, if there is one.
    key: Option<KeyFile>,
    /// The canonical path, to detect a file that is named twice. `None` if it isn't a regular file.
    identity: Option<PathBuf>,
}

impl File {
    /// Creates a file from contents read elsewhere, such as from an archive.
    #[must_use]
    pub fn new(name: String, bytes: Vec<u8>) -> Self {
        Self {
            name,
            bytes,
            key: None,
            identity: None,
        }
    }
}

/// Parses the files as the configurations of one cluster's nodes, each with the key file next to
/// it.
pub fn cluster(files: &[File]) -> ClusterConfigs {
    let parsed = files
        .iter()
        .map(|file| parse(&file.name, file.bytes.clone()));
    let cluster = ClusterConfigs::new(parsed);
    let keys = cluster.files().iter().zip(files).map(|(parsed, file)| {
        // If the file names its own `keyfile`, the `authkey` next to it isn't the key in use.
        let elsewhere = parsed.config.cmap.get("totem.keyfile").is_some();
        file.key.filter(|_| !elsewhere)
    });
    let keys = keys.collect();
    cluster.with_keys(keys)
}

/// Reads files, directories, and standard input for `-`. Reads duplicates once.
pub fn read(paths: &[PathBuf]) -> Result<Vec<File>, Failure> {
    let mut files: Vec<File> = Vec::new();
    for path in paths {
        if path == Path::new("-") {
            if files.iter().all(|file| file.name != STDIN) {
                files.push(file(STDIN.into(), None, io::stdin().lock())?);
            }
        } else if path.is_dir() {
            files.extend(directory(path)?);
        } else {
            files.push(open(path)?);
        }
    }
    let mut known = BTreeSet::new();
    files.retain(|file| {
        file.identity
            .clone()
            .is_none_or(|identity| known.insert(identity))
    });
    Ok(files)
}

/// Returns the `*.conf` files in a directory and the `corosync.conf` files one level below, sorted
/// by name.
fn directory(path: &Path) -> Result<Vec<File>, Failure> {
    let refused = |error: io::Error| unusable(&path.display().to_string(), error);
    let mut found = Vec::new();
    for entry in fs::read_dir(path).map_err(refused)? {
        let entry = entry.map_err(refused)?.path();
        let below = entry.join("corosync.conf");
        if entry.is_file()
            && entry
                .extension()
                .is_some_and(|extension| extension == "conf")
        {
            found.push(entry);
        } else if below.is_file() {
            found.push(below);
        }
    }
    found.sort();
    if found.is_empty() {
        return Err(unusable(
            &path.display().to_string(),
            "no *.conf and no */corosync.conf in this directory",
        ));
    }
    found.iter().map(|path| open(path)).collect()
}

fn open(path: &Path) -> Result<File, Failure> {
    let name = path.display().to_string();
    let opened = fs::File::open(path).map_err(|error| unusable(&name, error))?;
    let found = opened.metadata().map_err(|error| unusable(&name, error))?;
    let identity = fs::canonicalize(path).ok().filter(|_| found.is_file());
    Ok(File {
        key: key_file(&path.with_file_name("authkey")),
        ..file(name, identity, opened)?
    })
}

/// Returns the size, mode and checksum of a key file; `None` if there is none.
pub fn key_file(path: &Path) -> Option<KeyFile> {
    let found = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    let read = || {
        let mut key = Vec::new();
        let file = fs::File::open(path).ok()?;
        let used = u64::from(*Key::BYTES.end());
        file.take(used).read_to_end(&mut key).ok()?;
        Some(key_hash(&key))
    };
    Some(KeyFile {
        hash: read(),
        bytes: found.len(),
        mode: cfg_select! {
            unix => std::os::unix::fs::MetadataExt::mode(&found) & 0o7777,
            // A copy on Windows says nothing about the mode on its node.
            _ => 0,
        },
    })
}

fn file(name: String, identity: Option<PathBuf>, from: impl Read) -> Result<File, Failure> {
    let mut bytes = Vec::new();
    let read = from.take(BYTES_MAX + 1).read_to_end(&mut bytes);
    read.map_err(|error| unusable(&name, error))?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(unusable(&name, "larger than 1 MiB: not a configuration"));
    }
    Ok(File {
        name,
        bytes,
        identity,
        key: None,
    })
}

/// Returns the error for a file that is not usable.
pub fn unusable(name: &str, why: impl std::fmt::Display) -> Failure {
    Failure::with_status(UNUSABLE, format!("{name}: {why}"))
}

//! `ringwright admin verify`: checks logs, snapshots and backups against their checksums. It only
//! reads.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use ringwright_conf::term::Failure;
use ringwright_replica::format::backup::{MANIFEST_LEN, Manifest};
use ringwright_replica::format::{FileKind, HEADER_LEN, log_file};
use ringwright_replica::{LogCondition, SnapshotFile};
use ringwright_runtime::control::admin::Step;
use xxhash_rust::xxh3::Xxh3;

/// A description of an intact file, or what is wrong with the file.
type Verdict = Result<String, Box<dyn Error>>;

/// Checks one log or backup, or all logs and backups in a directory.
pub(super) fn path(path: &Path) -> Result<impl Iterator<Item = Step>, Failure> {
    let failed = |why: &dyn std::fmt::Display| Failure::new(format!("{}: {why}", path.display()));
    let files: BTreeSet<PathBuf> = if fs::metadata(path).map_err(|it| failed(&it))?.is_dir() {
        files_in(path)
            .map_err(|it| failed(&it))?
            .into_iter()
            .filter_map(subject)
            .collect()
    } else {
        [path.to_owned()].into()
    };
    if files.is_empty() {
        return Err(failed(&"has neither a replica's log nor a backup"));
    }
    Ok(files.into_iter().map(|file| {
        let (verdict, name) = (
            if extension(&file) == "log" {
                log(&file)
            } else {
                backup(&file)
            },
            file.file_name().unwrap_or_default().display(),
        );
        verdict
            .map(|it| format!("{name}: intact; {it}"))
            .map_err(|why| format!("{name}: {why}"))
    }))
}

fn extension(path: &Path) -> &str {
    path.extension()
        .and_then(|it| it.to_str())
        .unwrap_or_default()
}

fn files_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(directory)?.map(|it| Ok(it?.path())).collect()
}

/// Returns the log or backup for which a file of a directory stands, if any.
fn subject(file: PathBuf) -> Option<PathBuf> {
    let name = file.file_name()?.to_str()?;
    // A repair keeps the files that it replaces, under names with the reason. The node doesn't use
    // them.
    let is_kept = ["damaged-", "diverged-", "torn-"]
        .iter()
        .any(|it| extension(&file.with_extension("")).starts_with(it));
    match extension(&file) {
        // A tripwire shows that there has been a log, even if that log is missing now.
        "tripwire" => Some(file.with_extension("log")),
        "log" if name.starts_with("replica-") && !is_kept => Some(file),
        "backup" => Some(file),
        _ => (file.is_file()
            && open(&file, HEADER_LEN).is_ok_and(|it| FileKind::Backup.content(&it.0).is_ok()))
        .then_some(file),
    }
}

/// Returns the first bytes of a file, and the file for reading the rest.
fn open(path: &Path, len: usize) -> io::Result<(Vec<u8>, File)> {
    let (mut start, file) = (Vec::new(), File::open(path)?);
    (&file).take(len as u64).read_to_end(&mut start)?;
    Ok((start, file))
}

/// Returns true if the rest of a file is exactly this state.
fn holds(file: File, state: SnapshotFile) -> io::Result<bool> {
    let (mut reader, mut sum, mut len) = (BufReader::with_capacity(1 << 20, file), Xxh3::new(), 0);
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok((len, sum.digest()) == (state.len, state.sum));
        }
        sum.update(bytes);
        let count = bytes.len();
        reader.consume(count);
        len += count as u64;
    }
}

fn backup(path: &Path) -> Verdict {
    let (start, file) = open(path, HEADER_LEN + MANIFEST_LEN)?;
    let Manifest {
        replica,
        cluster,
        state,
        commands,
        ..
    } = Manifest::decode(&start)?;
    if !holds(file, state)? {
        return Err("its state is damaged or cut short".into());
    }
    Ok(format!(
        "replica {replica} of cluster {cluster:016x}, up to command {commands}"
    ))
}

fn log(path: &Path) -> Verdict {
    // A running replica replaces its files, which would look like damage.
    if File::open(path.with_extension("lock"))
        .is_ok_and(|it| matches!(it.try_lock_shared(), Err(fs::TryLockError::WouldBlock)))
    {
        return Err("is in use: stop the program first, or use `compare`".into());
    }
    let bytes = fs::read(path)?;
    // A copy is as intact as its original, so the file's identity doesn't matter.
    let content = log_file::read(&bytes, 0)?;
    if content.trust == LogCondition::Damaged {
        return Err(format!("is damaged after byte {}", content.len).into());
    }
    if let Ok(mark) = fs::read(path.with_extension("stopped")) {
        return Err(format!(
            "can't be used again: {}",
            String::from_utf8_lossy(FileKind::Stopped.content(&mark)?).trim()
        )
        .into());
    }
    let (state, commands) = match content.log.snapshot() {
        None => return Ok("it has no state yet".into()),
        Some((None, _)) => return Ok("the program's own store isn't checked".into()),
        Some((Some(state), commands)) => (state, commands),
    };
    let path = std::path::absolute(path)?;
    let mut snapshots = files_in(path.parent().unwrap_or(&path))?;
    snapshots
        .retain(|it| extension(it).starts_with("snapshot-") && it.with_extension("log") == path);
    for snapshot in snapshots {
        let (header, file) = open(&snapshot, HEADER_LEN)?;
        if FileKind::Snapshot.content(&header).is_ok() && holds(file, state)? {
            return Ok(format!("so is its snapshot at command {commands}"));
        }
    }
    Err("its snapshot is missing or damaged".into())
}

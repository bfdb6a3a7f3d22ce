//! The files in which [`FileStore`](super::FileStore) keeps the resource configuration. The current
//! file is replaced atomically, and the previous version is kept in case the current file is
//! damaged.

use std::path::Path;
use std::{fs, io};

use ringwright_node::unstable::manager::{DamagedCib, StoredCib};
use tracing::{error, warn};

use crate::files::{self, replace, set_aside};
use crate::private_files;

/// The file with the current configuration.
pub(super) const CURRENT: &str = "cib.xml";
/// The file with the configuration before the last change.
pub(super) const PREVIOUS: &str = "cib.previous.xml";
/// The file with another cluster's configuration, which this node had before it joined this
/// cluster.
const FOREIGN: &str = "cib.foreign.xml";

/// Loads the current configuration; if it is damaged, renames it and loads the previous one.
pub(super) fn load(directory: &Path) -> io::Result<Option<StoredCib>> {
    for name in [CURRENT, PREVIOUS] {
        let path = directory.join(name);
        let Some(content) = files::read(&path)? else {
            continue;
        };
        let text = String::from_utf8_lossy(&content);
        match StoredCib::decode(&path.display().to_string(), &text) {
            Ok(config) => {
                if name == PREVIOUS {
                    warn!("{}: loaded instead of {CURRENT}", path.display());
                }
                return Ok(Some(config));
            }
            // The digest is right, so this is no damage, and the other nodes' copies would be set
            // aside as well.
            Err(why @ (DamagedCib::Format(_) | DamagedCib::Cib(_))) => {
                let text = format!(
                    "{}: {why}. Nothing was changed: use the release that has written it",
                    path.display()
                );
                return Err(io::Error::new(io::ErrorKind::Unsupported, text));
            }
            Err(damaged) => {
                let aside = set_aside(&path)?;
                error!(
                    "{} is damaged ({damaged}): kept as {}; the other nodes have an intact copy",
                    path.display(),
                    aside.display()
                );
            }
        }
    }
    Ok(None)
}

/// Removes other users' access to configurations that were put there by hand: they contain the
/// passwords of fence devices.
pub(super) fn restrict(directory: &Path) {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let ours = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("cib."));
    for path in ours.map(|entry| entry.path()) {
        if let Err(error) = private_files::restrict(&path) {
            warn!("{}: other users may read it: {error}", path.display());
        }
    }
}

/// Saves a configuration as the current one, and keeps the old file as the previous one. If the old
/// file belongs to another cluster, a further copy is kept permanently.
pub(super) fn save(directory: &Path, config: &StoredCib) -> io::Result<()> {
    let current = directory.join(CURRENT);
    let text = files::read(&current)?.unwrap_or_default();
    let cluster_id = StoredCib::cluster_id_in(&String::from_utf8_lossy(&text));
    // The id is 0 if there is no old file, or if it names no cluster. There is nothing foreign to
    // keep then.
    if ![0, config.cluster_id()].contains(&cluster_id) {
        // This may not be the first cluster that the node leaves.
        files::rescue(&directory.join(FOREIGN), "earlier")?;
        files::keep_copy(&current, &directory.join(FOREIGN))?;
    }
    files::keep_copy(&current, &directory.join(PREVIOUS))?;
    replace(directory, &current, config.encode().as_bytes()).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(epoch: u64) -> StoredCib {
        let text = format!(
            "<cib validate-with=\"pacemaker-3.7\" admin_epoch=\"0\" epoch=\"{epoch}\" num_updates=\"0\"><configuration>\
<crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
        );
        StoredCib::parse("cib.xml", &text).unwrap()
    }

    #[test]
    fn the_previous_configuration_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        assert_eq!(load(path).unwrap(), None);
        save(path, &config(1)).unwrap();
        save(path, &config(2)).unwrap();
        assert_eq!(load(path).unwrap(), Some(config(2)));
        fs::remove_file(path.join(CURRENT)).unwrap();
        assert_eq!(load(path).unwrap(), Some(config(1)));
    }

    #[test]
    fn the_configuration_of_another_cluster_is_kept_for_good() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        for (epoch, history) in [(0, 0), (1, 7), (2, 8), (3, 8), (4, 8)] {
            save(path, &config(epoch).with_cluster_id(history)).unwrap();
            assert_eq!(path.join(FOREIGN).exists(), history == 8);
        }
        let kept = fs::read_to_string(path.join(FOREIGN)).unwrap();
        assert_eq!(kept, config(1).with_cluster_id(7).encode());
    }

    #[test]
    fn a_damaged_configuration_is_replaced_by_the_previous_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        save(path, &config(1)).unwrap();
        save(path, &config(2)).unwrap();
        let damaged = b"<cib>\xff";
        fs::write(path.join(CURRENT), damaged).unwrap();
        assert_eq!(load(path).unwrap(), Some(config(1)));
        assert_eq!(fs::read(path.join("cib.damaged-1.xml")).unwrap(), damaged);
        fs::write(path.join(PREVIOUS), damaged).unwrap();
        assert_eq!(load(path).unwrap(), None);
        assert!(path.join("cib.previous.damaged-1.xml").exists());
    }

    #[test]
    fn a_crash_while_writing_keeps_the_saved_state() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        save(path, &config(1)).unwrap();
        let next = config(2).encode();
        for length in 0..=next.len() {
            fs::write(path.join("cib.new"), &next.as_bytes()[..length]).unwrap();
            assert_eq!(
                load(path).unwrap(),
                Some(config(1)),
                "{length} bytes written"
            );
        }
        // Simulate a crash after the previous configuration was replaced, but before the new one
        // was written.
        fs::hard_link(path.join(CURRENT), path.join("cib.previous.new")).unwrap();
        fs::rename(path.join("cib.previous.new"), path.join(PREVIOUS)).unwrap();
        assert_eq!(load(path).unwrap(), Some(config(1)));
        save(path, &config(2)).unwrap();
        assert_eq!(load(path).unwrap(), Some(config(2)));
    }

    #[test]
    fn a_write_error_names_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let gone = directory.path().join("gone");
        let error = save(&gone, &config(1)).unwrap_err().to_string();
        assert!(error.contains("cib.xml: "), "{error}");
    }

    #[test]
    fn a_configuration_of_a_later_format_is_refused_and_kept() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(CURRENT);
        fs::write(
            &path,
            "<cib/>\n<!-- ringwright: anything, format 2, digest 8b44f09ff42718d5 -->\n",
        )
        .unwrap();
        let error = load(directory.path()).unwrap_err().to_string();
        assert!(
            error.contains("it has format 2") && path.exists(),
            "{error}"
        );
    }
}

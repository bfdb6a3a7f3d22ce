//! Tests with recorded files: every release must read the files in `format-2`, and must leave files
//! that it can't read as they are.
//!
//! Never record a released format again. For a new format, `RINGWRIGHT_RECORD=1` writes a new
//! directory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright::replication::{OpenError, RequestId};
use ringwright_node::unstable::coordination::replica::format::FORMAT;
use ringwright_runtime::host::Disk as _;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{Lab, List};

const LOG: &str = "/data/replica-list.log";

fn recordings(format: u8) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/replicas/format-{format}"))
}

/// Returns a single node that has had a leadership, a skipped command, a request id and a backup,
/// and has been restarted.
fn used_node() -> Lab {
    let mut lab = Lab::single(1);
    let [list] = lab.lists();
    let _leadership = lab.lead(1);
    lab.add(&list, "a").unwrap();
    lab.call(&list, async |it| it.backup("/backup").await)
        .unwrap();
    lab.add(&list, "boom").unwrap_err();
    lab.skip(&list, 2).unwrap();
    lab.add_once(&list, RequestId::new(1, 7), "b").unwrap();
    lab.pass(Duration::from_secs(1));
    lab.hosts.disk("n1").flush();
    lab.reboot(1);
    lab
}

#[test]
fn the_recorded_files_of_each_format_are_read() {
    if std::env::var_os("RINGWRIGHT_RECORD").is_some() {
        std::fs::create_dir(recordings(FORMAT)).unwrap();
        for (path, bytes) in used_node().hosts.disk("n1").backup().iter() {
            std::fs::write(recordings(FORMAT).join(path.file_name().unwrap()), bytes).unwrap();
        }
    }
    // Format 1 was never released.
    for format in 2..=FORMAT {
        let mut lab = Lab::new(1, 2);
        for file in std::fs::read_dir(recordings(format))
            .unwrap()
            .map(Result::unwrap)
        {
            let bytes = std::fs::read(file.path()).unwrap();
            let directory = if file.file_name() == "backup" {
                "/"
            } else {
                "/data"
            };
            lab.hosts
                .disk("n1")
                .write(&Path::new(directory).join(file.file_name()), 0, &bytes)
                .unwrap();
        }
        lab.hosts.disk("n1").flush();
        let [list] = lab.lists();
        lab.recover(1, [1]).unwrap();
        assert_eq!(lab.add_once(&list, RequestId::new(1, 7), "b"), Ok(2));
        assert_eq!(lab.read(&list).unwrap(), ["a", "b"]);
        let restored = lab.restore_alone(List::default());
        assert_eq!(lab.read(&restored).unwrap(), ["a"]);
    }
}

/// Flips bits in a byte of a log's first batch, and corrects the checksum.
pub(super) fn change_first_batch(log: &mut [u8], at: usize, bits: u8) {
    log[at] ^= bits;
    let [magic, len] = [0, 1].map(|at| u64::from_le_bytes(log.as_chunks().0[at]));
    let sum = xxh3_64_with_seed(&log[24..][..usize::try_from(len).unwrap()], magic);
    log[16..24].copy_from_slice(&sum.to_le_bytes());
}

#[test]
fn a_log_of_another_release_is_refused_by_name_and_left_as_it_is() {
    let mut lab = used_node();
    let (disk, names) = (lab.hosts.disk("n1"), lab.files(1));
    for (at, expected) in [
        (24, "no format version"),
        (25, "has format 66"),
        (35, "records of another build"),
    ] {
        disk.corrupt(LOG, |log| change_first_batch(log, at, 64));
        let error = lab
            .open_with(1, List::default(), |it| it)
            .err()
            .unwrap()
            .to_string();
        assert!(
            error.contains("replica-list.log") && error.contains(expected),
            "{error}"
        );
        assert_eq!(lab.files(1), names);
        lab.reboot(1);
        disk.corrupt(LOG, |log| change_first_batch(log, at, 64));
    }
    let [list] = lab.lists();
    assert_eq!(lab.read(&list).unwrap(), ["a", "b"]);
}

#[test]
fn a_backup_of_another_replica_or_format_is_refused() {
    let mut lab = used_node();
    let restore = |lab: &mut Lab| {
        let opened = lab.on(1, async |node| {
            node.replica("other", List::default())
                .restore("/backup")
                .await
        });
        assert!(matches!(opened, Err(OpenError::Store(..))));
        opened.unwrap_err().to_string()
    };
    assert!(restore(&mut lab).contains("holds the replica \"list\" of cluster "));
    let header = [
        &b"rwbackup\x01"[..],
        &xxh3_64(b"rwbackup\x01").to_le_bytes()[..7],
    ]
    .concat();
    lab.hosts
        .disk("n1")
        .write("/backup".as_ref(), 0, &header)
        .unwrap();
    assert!(restore(&mut lab).contains("has format 1"));
}

#[test]
fn a_second_rescue_keeps_the_files_of_the_first() {
    let mut lab = Lab::new(3, 1);
    let mut lists = lab.lists::<3>();
    let (disk, mut damaged) = (lab.hosts.disk("n3"), Vec::new());
    for _ in 0..2 {
        lab.add(&lists[2], "a").unwrap();
        lab.pass(Duration::from_secs(1));
        lab.reboot(3);
        disk.corrupt(LOG, |log| log[30] ^= 1);
        damaged.push(disk.read(LOG.as_ref()));
        lists[2] = lab.open(3, List::default());
    }
    assert_eq!(lab.add(&lists[2], "a"), Ok(3));
    assert!(
        damaged
            == [1, 2].map(|it| disk.read(format!("/data/replica-list.damaged-{it}.log").as_ref()))
    );
    assert!(
        lab.files(3)
            .iter()
            .filter(|it| it.starts_with("damaged") && it.contains("snapshot"))
            .count()
            >= 2
    );
}

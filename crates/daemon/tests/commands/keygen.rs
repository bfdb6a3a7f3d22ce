//! Tests `ringwright keygen`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::support::{self, CommandOutput};

fn keygen(directory: &Path, args: &[&str]) -> CommandOutput {
    support::run(
        env!("CARGO_BIN_EXE_ringwright"),
        "keygen",
        directory,
        args,
        b"",
    )
}

#[test]
fn keys_are_random_and_private() {
    let directory = tempfile::tempdir().unwrap();
    let read = |name: &str| fs::read(directory.path().join(name)).unwrap();
    let (status, out, err) = keygen(directory.path(), &["-k", "one"]);
    assert_eq!((status, out.as_str()), (0, ""), "{err}");
    let path = directory.path().join("one");
    let found = fs::metadata(path).unwrap();
    assert_eq!(
        (found.permissions().mode() & 0o7777, found.len()),
        (0o400, 256)
    );
    assert_eq!(keygen(directory.path(), &["-k", "two", "-s", "4096"]).0, 0);
    let (one, two) = (read("one"), read("two"));
    assert_eq!(two.len(), 4096);
    assert_ne!(one, two[..256]);
}

#[test]
fn existing_keys_need_force() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("authkey");
    fs::write(&path, "the cluster's").unwrap();
    let (status, _, err) = keygen(directory.path(), &["-k", "authkey"]);
    assert_eq!(status, 1);
    assert!(err.contains("--force"), "{err}");
    assert_eq!(fs::read(&path).unwrap(), b"the cluster's");
    assert_eq!(keygen(directory.path(), &["-k", "authkey", "--force"]).0, 0);
    assert_eq!(fs::read(&path).unwrap().len(), 256);
    let files = fs::read_dir(directory.path()).unwrap().count();
    assert_eq!(files, 1, "no temporary file is left");
}

#[test]
fn invalid_key_sizes_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    for size in ["127", "4097", "0", "many"] {
        let (status, _, err) = keygen(directory.path(), &["-k", "key", "-s", size]);
        assert_eq!(status, 1, "{size}");
        assert!(err.contains("--size"), "{err}");
    }
    let (status, _, err) = keygen(directory.path(), &["-k", "no/such/directory/key"]);
    assert_eq!(status, 2, "{err}");
    assert!(err.contains("its directory doesn't exist"), "{err}");
}

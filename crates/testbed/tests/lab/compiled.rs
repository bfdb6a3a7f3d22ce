//! C programs that use corosync's libraries.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

pub(crate) const LIBRARIES: [&str; 5] = ["cfg", "cmap", "cpg", "quorum", "votequorum"];

/// A program in a directory of its own, as tests that run side by side may compile the same source.
/// Dropping it removes both.
pub(crate) struct Compiled {
    pub(crate) path: String,
    _directory: TempDir,
}

/// Compiles a program of the directory `libraries`.
pub(crate) fn compile(source: &str) -> Compiled {
    compile_with(source, &LIBRARIES.map(|library| format!("-l{library}")))
}

/// Compiles a file of the directory `libraries` with these options for the linker.
pub(crate) fn compile_with(source: &str, options: &[impl AsRef<OsStr>]) -> Compiled {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/libraries");
    let directory = TempDir::new().unwrap();
    let path = format!("{}/ringwright-{source}", directory.path().display());
    let status = Command::new("cc")
        .args(["-O2", "-Wall", "-Werror", "-o", &path])
        .arg(sources.join(source).with_extension("c"))
        .args(options)
        .status();
    let is_built = status.is_ok_and(|status| status.success());
    assert!(is_built, "a C compiler and corosync's headers are needed");
    Compiled {
        path,
        _directory: directory,
    }
}

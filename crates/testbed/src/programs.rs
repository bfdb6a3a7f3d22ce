//! Finds the programs under test.
//!
//! By default they are the ones that cargo built together with the running test. The environment
//! variable `RINGWRIGHT` can name a `ringwright` in another directory instead.

use std::env;
use std::ffi::OsString;
use std::path::PathBuf;

/// Returns the directory of the program in `RINGWRIGHT`, or else the one that cargo has built this
/// test for.
fn directory() -> PathBuf {
    let mut path =
        env::var_os("RINGWRIGHT").map_or_else(|| env::current_exe().unwrap(), PathBuf::from);
    path.pop();
    if path.ends_with("deps") || path.ends_with("examples") {
        path.pop();
    }
    path
}

/// Returns the path of `ringwright`, `ringwrightd`, `ringwright-lab` or `hosts`.
pub fn program(name: &str) -> PathBuf {
    let path = directory().join(name);
    assert!(
        path.is_file(),
        "{} is missing: run `cargo test --workspace --no-run` first",
        path.display()
    );
    path
}

/// Returns true if a host would find a program by this name.
pub fn is_installed(name: &str) -> bool {
    env::split_paths(&search_path()).any(|directory| directory.join(name).is_file())
}

/// Returns a value for `PATH` in which these programs come first.
pub(crate) fn search_path() -> OsString {
    let rest = env::var_os("PATH").unwrap_or_default();
    env::join_paths([directory()].into_iter().chain(env::split_paths(&rest))).unwrap()
}

//! The executable `ringwrightd`. All of its code is in the library part of this crate.

use std::process::ExitCode;

fn main() -> ExitCode {
    ringwright_daemon::ringwrightd()
}

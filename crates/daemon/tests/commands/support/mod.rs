//! Runs a program like a user.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// Exit status, standard output and standard error.
pub(crate) type CommandOutput = (i32, String, String);

/// Runs a subcommand in `directory`, which keeps the paths in its output short.
pub(crate) fn run(
    program: &str,
    subcommand: &str,
    directory: &Path,
    args: &[&str],
    input: &[u8],
) -> CommandOutput {
    let mut child = Command::new(program)
        .arg(subcommand)
        .args(args)
        .current_dir(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // A command that reads nothing may have exited already.
    let _ = child.stdin.take().unwrap().write_all(input);
    let output = child.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let status = output.status.code().unwrap();
    (status, text(output.stdout), text(output.stderr))
}

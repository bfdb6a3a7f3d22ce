//! `ringwright check --fix`: shows the corrections as a diff, asks for confirmation, and writes the
//! files.
//!
//! The corrections come from the rules in `ringwright_conf::lint`.

use std::fs;
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use ringwright_conf::term::{Failure, File, Outcome, STDIN, UNUSABLE, counted, unusable};
use similar::TextDiff;

use super::{Options, apply_fixes, load, report, text};

/// Shows the changes. Unless `dry_run` is set, writes them, after asking unless `yes` is set, and
/// reports the remaining findings.
pub(crate) fn fix(options: &Options, mut files: Vec<File>, dry_run: bool, yes: bool) -> Outcome {
    let mut changed = Vec::new();
    let cluster = load(options, &files)?;
    for (index, file) in files.iter().enumerate() {
        let fixed = apply_fixes(options, &cluster, index, file);
        if fixed.bytes != file.bytes {
            show(&file.name, &file.bytes, &fixed.bytes)?;
            changed.push((index, fixed.bytes));
        }
    }
    if dry_run {
        return Ok(ExitCode::from(u8::from(!changed.is_empty())));
    }
    if changed.is_empty() {
        anstream::eprintln!("nothing to fix");
    } else if !yes && !ask_confirmation(changed.len())? {
        return Err(Failure::with_status(UNUSABLE, "nothing was written"));
    }
    for (index, bytes) in changed {
        let file = &mut files[index];
        if file.name == STDIN {
            return Err(unusable(
                STDIN,
                "cannot be written; use --dry-run for the diff",
            ));
        }
        replace(Path::new(&file.name), &bytes).map_err(|error| unusable(&file.name, error))?;
        anstream::eprintln!("{}: written", file.name);
        file.bytes = bytes;
    }
    report(options, &files, text)
}

/// Prints a unified diff: unmodified for `patch`, or on a terminal in colour and without control
/// characters.
fn show(name: &str, before: &[u8], after: &[u8]) -> io::Result<()> {
    let diff = TextDiff::from_lines(before, after);
    let mut bytes = Vec::new();
    diff.unified_diff()
        .header(name, name)
        .to_writer(&mut bytes)?;
    let mut out = io::stdout().lock();
    if !out.is_terminal() {
        return out.write_all(&bytes);
    }
    let mut out = anstream::AutoStream::auto(out);
    for line in String::from_utf8_lossy(&bytes).lines() {
        let style = match line.as_bytes().first() {
            Some(b'+') => AnsiColor::Green.on_default(),
            Some(b'-') => AnsiColor::Red.on_default(),
            Some(b'@') => AnsiColor::Cyan.on_default(),
            _ => Style::new(),
        };
        let unseen = |c: char| c == '\u{feff}' || c.is_control() && c != '\t';
        let line = line.replace(unseen, "\u{fffd}");
        writeln!(out, "{style}{line}{style:#}")?;
    }
    Ok(())
}

/// Asks for confirmation; fails without a terminal.
fn ask_confirmation(files: usize) -> Result<bool, Failure> {
    if !io::stdin().is_terminal() {
        let message = "nothing was written: standard input is not a terminal; confirm with --yes";
        return Err(Failure::with_status(UNUSABLE, message));
    }
    anstream::eprint!("Write {}? [y/N] ", counted(files, "file"));
    io::stderr().flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}

/// Replaces a file atomically. Keeps its owner and mode, and follows symbolic links.
fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, fchown};
    let path = path.canonicalize()?;
    let before = fs::metadata(&path)?;
    let directory = path.parent().unwrap_or(Path::new("/"));
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(bytes)?;
    let made = file.as_file().metadata()?;
    if (made.uid(), made.gid()) != (before.uid(), before.gid()) {
        fchown(file.as_file(), Some(before.uid()), Some(before.gid()))?;
    }
    file.as_file().set_permissions(before.permissions())?;
    file.as_file().sync_all()?;
    file.persist(&path)?;
    fs::File::open(directory)?.sync_all()
}

//! Reads a CIB from a file or from the running cluster, and formats errors with their position.
//!
//! `ringwright place` uses this, and so do all commands with `-f FILE`. A file may be XML, XML
//! compressed with bzip2, or for `place` the text of crmsh.

use std::fs;
use std::io::{self, Read};
use std::ops::Deref;
use std::path::{Path, PathBuf};

use anstyle::{AnsiColor, Style};
use memmap2::{Advice, MmapMut};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::{Request, resources};
use ringwright_scheduler::UnsupportedFeatures;
use ringwright_scheduler::cib::{Cib, Diagnostic, Resource, crm};

use super::{UNUSABLE, unusable};

/// Maximum file size. 32 nodes with 20,000 resources need 300 MB.
const BYTES_MAX: u64 = 1 << 30;

/// Files of at least this many bytes are read into huge pages, which is faster.
const LARGE: u64 = 1 << 20;

/// Size of a huge page in bytes on most machines.
const HUGE: u64 = 2 << 20;

/// Number of columns shown around an error.
const WIDTH: usize = 100;

const MARK: Style = AnsiColor::Red.on_default().bold();

/// The content of a file.
enum Content {
    /// A small or decompressed file, in ordinary memory.
    Heap(Vec<u8>),
    /// A large file in its own memory mapping, and the number of bytes that it fills.
    Pages(MmapMut, usize),
}

impl Deref for Content {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Heap(bytes) => bytes,
            Self::Pages(pages, len) => &pages[..*len],
        }
    }
}

/// Returns the files to read; those in a directory are sorted by name.
pub(super) fn paths(given: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = Vec::new();
    for path in given {
        if !path.is_dir() {
            paths.push(path.clone());
            continue;
        }
        let name = path.display().to_string();
        let mut found = Vec::new();
        for entry in fs::read_dir(path).map_err(|error| unusable(&name, error))? {
            let entry = entry.map_err(|error| unusable(&name, error))?.path();
            let file = entry.to_string_lossy();
            if file.ends_with(".xml") || file.ends_with(".xml.bz2") {
                found.push(entry);
            }
        }
        if found.is_empty() {
            return Err(unusable(&name, "no *.xml in this directory"));
        }
        found.sort();
        paths.extend(found);
    }
    Ok(paths)
}

/// Returns the name of a case: the file's name without its extensions.
pub(super) fn case_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.strip_suffix(".bz2").unwrap_or(&name);
    name.strip_suffix(".xml").unwrap_or(name).to_owned()
}

/// Returns a file's name and its configuration; prints warnings on standard error.
pub(crate) fn cib(path: &Path) -> Result<(String, Cib), Failure> {
    let name = name(path);
    from_xml(read(path, &name)?, name)
}

/// Like [`cib`], but also reads the text of `crm configure show`. That has no status, so its nodes
/// are online and run nothing yet.
pub(super) fn cib_or_crm(path: &Path) -> Result<(String, Cib), Failure> {
    let name = name(path);
    let content = read(path, &name)?;
    let is_statement = |line: &str| {
        ["node ", "primitive "]
            .iter()
            .any(|word| line.starts_with(word))
    };
    let crm = Some(&content)
        .filter(|it| !it.trim_ascii_start().starts_with(b"<"))
        .and_then(|it| std::str::from_utf8(it).ok());
    let Some(crm) = crm.filter(|text| text.lines().any(is_statement)) else {
        return from_xml(content, name);
    };
    let mut cib = Cib::builder().build().map_err(Failure::new)?;
    crm::load(crm, &mut cib).map_err(|error| unusable(&name, error))?;
    let nodes: Vec<_> = cib
        .nodes
        .iter()
        .filter_map(|node| node.attrs.get("uname").map(str::to_owned))
        .collect();
    for node in nodes {
        cib.node_up(&node).map_err(|error| unusable(&name, error))?;
    }
    Ok((name, cib))
}

/// Parses a file's content as XML, and prints the parser's warnings.
fn from_xml(content: Content, name: String) -> Result<(String, Cib), Failure> {
    let text = text(&content, &name)?;
    let parsed = Cib::parse(&name, text)
        .map_err(|error| Failure::with_status(UNUSABLE, with_source_line(text, &error)))?;
    drop(content);
    for warning in &parsed.warnings {
        anstream::eprintln!("{warning}");
    }
    Ok((name, parsed.cib))
}

/// Returns the running cluster's configuration and status. `options` are the command's options, for
/// the hint in an error.
pub(super) fn fetch_live_cib(control: &Control, options: &str) -> Result<Cib, Failure> {
    let instead = format!(
        "with Pacemaker: `cibadmin --query | ringwright place {options}-`; with a file: `ringwright place {options}FILE`"
    );
    let state = control
        .resources()
        .map_err(|error| Failure::new(format!("{error}\n{instead}")))?;
    if state.pacemaker {
        return Err(Failure::new(format!(
            "Pacemaker runs the resources here\n{instead}"
        )));
    }
    fetch_scheduler_input(control, state.now)
}

/// Returns what the running cluster's scheduler decides on, dated `now` (seconds since 1970).
pub(crate) fn fetch_scheduler_input(control: &Control, now: u64) -> Result<Cib, Failure> {
    let placed: resources::Cib = control.ask(&Request::PlacedCib)?;
    let parsed = Cib::parse("cluster", &placed.xml).map_err(Failure::new)?;
    let mut cib = parsed.cib;
    cib.attrs.set("execution-date", &now.to_string());
    Ok(cib)
}

fn name(path: &Path) -> String {
    if path == Path::new("-") {
        "<stdin>".into()
    } else {
        path.display().to_string()
    }
}

/// Reads and decompresses a file.
fn read(path: &Path, name: &str) -> Result<Content, Failure> {
    let unusable = |error| unusable(name, error);
    let content = if path == Path::new("-") {
        Content::Heap(bytes(io::stdin().lock()).map_err(unusable)?)
    } else {
        let mut file = fs::File::open(path).map_err(unusable)?;
        let size = file.metadata().map_err(unusable)?.len();
        if (LARGE..=BYTES_MAX).contains(&size) {
            read_into_huge_pages(&mut file, size).map_err(unusable)?
        } else {
            Content::Heap(bytes(file).map_err(unusable)?)
        }
    };
    if content.starts_with(b"BZh") {
        let unpacked = bytes(bzip2::read::MultiBzDecoder::new(&*content));
        return Ok(Content::Heap(unpacked.map_err(|error| {
            unusable(io::Error::new(
                error.kind(),
                format!("cannot decompress: {error}"),
            ))
        })?));
    }
    Ok(content)
}

/// Reads up to one byte more than the maximum.
fn bytes(from: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a file of `size` bytes into huge pages, if the system supports them.
fn read_into_huge_pages(file: &mut fs::File, size: u64) -> io::Result<Content> {
    // The kernel aligns mappings of this size to huge pages.
    let len = size.next_multiple_of(HUGE);
    let mut pages = MmapMut::map_anon(usize::try_from(len).map_err(io::Error::other)?)?;
    // Without huge pages, this is only slower.
    let _ = pages.advise(Advice::HugePage);
    let mut len = 0;
    loop {
        match file.read(&mut pages[len..]) {
            Ok(0) => return Ok(Content::Pages(pages, len)),
            Ok(read) => len += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Returns the content as text, if it can be a configuration.
fn text<'a>(content: &'a [u8], name: &str) -> Result<&'a str, Failure> {
    if content.len() as u64 > BYTES_MAX {
        return Err(unusable(name, "larger than 1 GiB"));
    }
    if content.is_empty() {
        return Err(unusable(name, "empty"));
    }
    if content.starts_with(&[0x1f, 0x8b]) {
        return Err(unusable(
            name,
            "compressed with gzip: decompress it first, e.g. `zcat FILE | ringwright place -`",
        ));
    }
    str::from_utf8(content).map_err(|error| {
        let before = &content[..error.valid_up_to()];
        let line = before.split(|b| *b == b'\n').count();
        unusable(
            &format!("{name}:{line}"),
            "not UTF-8, unlike XML written by Pacemaker",
        )
    })
}

/// Formats an error with the source line, and a mark below the position.
fn with_source_line(text: &str, error: &Diagnostic) -> String {
    let column = error.place.column as usize;
    let Some(line) = text
        .lines()
        .nth((error.place.line as usize).saturating_sub(1))
    else {
        return error.to_string();
    };
    let from = column.saturating_sub(WIDTH / 2);
    let shown: String = line.chars().skip(from).take(WIDTH).collect();
    let shown = shown.replace(|c: char| c.is_control(), " ");
    let before = if from > 0 { "…" } else { "" };
    let blanks = " ".repeat(column - 1 - from + before.chars().count());
    let number = error.place.line.to_string();
    let margin = " ".repeat(number.len());
    format!("{error}\n {number} | {before}{shown}\n {margin} | {blanks}{MARK}^{MARK:#}")
}

/// Lists unsupported features, one per line, with their position if the message names the element.
pub(super) fn describe_unsupported(name: &str, cib: &Cib, refused: &UnsupportedFeatures) -> String {
    let line = |feature: &String| {
        let id = feature.split('`').nth(1).unwrap_or_default();
        let found = cib
            .resources
            .iter()
            .find(|r| r.attrs().id() == id)
            .map(Resource::attrs);
        match found {
            Some(attrs) => format!("{name}:{}: not supported: {feature}", attrs.place),
            None => format!("{name}: not supported: {feature}"),
        }
    };
    let lines: Vec<String> = refused.features.iter().map(line).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_mark_their_column() {
        let text = "<cib>\n  <configuration x=1/>\n</cib>";
        let error = Cib::parse("a.xml", text).expect_err("no quotes");
        let message = anstream::adapter::strip_str(&with_source_line(text, &error)).to_string();
        let want = "a.xml:2:20: error: the value of `x` has no quotes\n 2 |   <configuration x=1/>\n   |                    ^";
        assert_eq!(message, want);
    }

    #[test]
    fn long_lines_are_cut_around_the_error() {
        let text = format!("<cib a=\"{}\" b=1/>", "x".repeat(1000));
        let error = Cib::parse("a.xml", &text).expect_err("no quotes");
        let message = anstream::adapter::strip_str(&with_source_line(&text, &error)).to_string();
        let lines: Vec<&str> = message.lines().collect();
        let at = lines[2].chars().position(|c| c == '^').unwrap();
        assert_eq!(lines[1].chars().nth(at), Some('1'));
        assert!(lines[1].chars().count() < 120);
    }
}

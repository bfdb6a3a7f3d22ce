//! Opens the paths that the user gives: files, directories, standard input, and compressed files
//! and tar archives of any size.
//!
//! Each text is passed on to the module `input`, and corosync.conf files are returned to the
//! caller. The files are untrusted, so the depth and the size of what is unpacked are limited.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use indicatif::{ProgressBar, ProgressStyle};
use ringwright_conf::term::STDIN;

use super::input::Input;
use super::untrusted::{Budget, printable};
use super::{paste, stream};

/// A file smaller than this many bytes is read into memory as a whole. Only such a file is repaired
/// if it was pasted into a mail, or searched for a corosync.conf.
const WHOLE_MAX: u64 = 1 << 20;

/// The limit against decompression bombs: a file may unpack to the first number of bytes, plus the
/// second number times its own size. Real logs shrink to a hundredth at best.
const UNPACKED_MAX: (u64, u64) = (1 << 30, 200);

/// The maximum number of nested layers of compression and archives, as in
/// `report.tar.gz/messages.1.gz`.
const LAYERS_MAX: usize = 4;

/// The most bytes of headers before one file of a tar archive. The library keeps long names and
/// extended headers in memory.
const HEADERS_MAX: u64 = 64 << 10;

/// Memory for unpacking xz, in KiB: enough for `xz -9`.
const XZ_MEMORY: u32 = 70 << 10;

/// The magic bytes of formats that aren't supported, each with advice for the user.
const REFUSED: [(&[u8], &str); 3] = [
    (
        b"LPKSHHRH",
        "a binary journal: use `journalctl --file FILE | ringwright explain -`",
    ),
    (b"PK\x03\x04", "a zip archive: unpack it first"),
    (
        b"\x28\xb5\x2f\xfd",
        "packed with zstd: use `zstdcat FILE | ringwright explain -`",
    ),
];

/// A corosync.conf that was found among the input.
#[derive(Clone, Debug)]
pub(crate) enum Configuration {
    /// A file on disk, which the caller reads itself.
    Path(PathBuf),
    /// The content of a file from an archive, from standard input or from within another text, with
    /// a path for display.
    Content(PathBuf, Vec<u8>),
}

impl Configuration {
    fn path(&self) -> &Path {
        match self {
            Self::Path(path) | Self::Content(path, _) => path,
        }
    }

    /// Returns false for copies such as `corosync.conf.bak`, and for files of other programs:
    /// named.conf has `logging {`, too.
    fn is_in_use(&self) -> bool {
        let path = self.path();
        let has_totem = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains("totem");
        path.ends_with("corosync.conf")
            || path.extension().is_some_and(|ending| ending == "conf")
                && match self {
                    Self::Path(path) => fs::read(path).is_ok_and(|bytes| has_totem(&bytes)),
                    Self::Content(_, bytes) => has_totem(bytes),
                }
    }
}

/// Returns true if a file is a corosync.conf rather than a log or the output of a tool.
fn is_configuration(text: &str) -> bool {
    text.lines().any(paste::opens_section)
}

/// The bytes that may still be unpacked. Each byte that is read from the file adds to them.
type UnpackBudget = Rc<Cell<u64>>;

/// A reader that keeps the [`UnpackBudget`] up to date, and fails once it is used up.
struct BudgetedReader<R> {
    /// The underlying reader.
    inner: R,
    /// The allowance that all layers of one file share.
    allowance: UnpackBudget,
    /// True for the file itself, whose bytes increase the allowance; false for unpacked data, whose
    /// bytes use it up.
    is_packed: bool,
}

impl<R: Read> Read for BudgetedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.inner.read(buffer)?;
        let (left, count) = (self.allowance.get(), len as u64);
        let left = if self.is_packed {
            Some(left.saturating_add(count * UNPACKED_MAX.1))
        } else {
            left.checked_sub(count)
        };
        self.allowance.set(left.unwrap_or(0));
        left.map(|_| len).ok_or_else(|| {
            io::Error::other("it unpacks to more than any log would; the rest is not read")
        })
    }
}

/// Warns on standard error that a file is skipped.
fn skip(path: &Path, error: &io::Error) {
    anstream::eprintln!(
        "{}",
        printable(&format!("{}: skipped: {error}", path.display()))
    );
}

impl Input {
    /// Reads a file, a directory with its contents, or a tar archive. Returns the corosync.conf
    /// files among them.
    pub(crate) fn read(&mut self, path: &Path) -> io::Result<Vec<Configuration>> {
        let found = if path == Path::new("-") {
            self.open(Path::new(STDIN), io::stdin().lock(), None)
        } else {
            self.walk(path, &mut BTreeSet::new())
        };
        // An answer from half a list of members or half a firewall would mislead.
        if self.budget.is_spent() {
            return Err(io::Error::other(
                "too many files, hosts or outputs to keep in memory: pass only the cluster's logs",
            ));
        }
        found
    }

    /// Reads a text or an archive from memory, as if it were the file `path`. Returns the
    /// corosync.conf files in it. The fuzzers use this.
    pub fn read_bytes(
        &mut self,
        path: &Path,
        mut bytes: &[u8],
        unpacked_max: u64,
    ) -> io::Result<Vec<Vec<u8>>> {
        let found = self.read_any_format(path, &mut bytes, &Rc::new(Cell::new(unpacked_max)), 1)?;
        let content = |it| match it {
            Configuration::Content(_, bytes) => Some(bytes),
            Configuration::Path(_) => None,
        };
        Ok(found.into_iter().filter_map(content).collect())
    }

    /// Reads a file or, recursively, a directory. `seen` has the paths that were already read, so
    /// that symbolic links can't cause a loop.
    fn walk(
        &mut self,
        path: &Path,
        seen: &mut BTreeSet<PathBuf>,
    ) -> io::Result<Vec<Configuration>> {
        let (metadata, is_inside) = (fs::metadata(path)?, !seen.is_empty());
        if !metadata.is_file() && !metadata.is_dir() {
            // A pipe that the user has named is read. A pipe that was only found in a directory
            // might never end.
            return if is_inside {
                Err(io::Error::other("it is not a regular file"))
            } else {
                self.open(path, File::open(path)?, None)
            };
        }
        if !seen.insert(fs::canonicalize(path)?) {
            return Ok(Vec::new());
        }
        if metadata.is_file() {
            return self.open(path, File::open(path)?, Some(metadata.len()));
        }
        let inside = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
        let mut inside: Vec<PathBuf> = inside.collect::<io::Result<_>>()?;
        // Markdown files are somebody's notes, which may quote messages that no host has written.
        inside.retain(|path| path.extension().is_none_or(|ending| ending != "md"));
        inside.sort();
        let mut configurations = Vec::new();
        for path in inside {
            if self.budget.is_spent() {
                break;
            }
            let found = self
                .walk(&path, seen)
                .inspect_err(|error| skip(&path, error));
            configurations.extend(found.into_iter().flatten().filter(Configuration::is_in_use));
        }
        Ok(configurations)
    }

    /// Reads a file, with a progress bar if it is large. `len` is only known for a regular file.
    fn open(
        &mut self,
        path: &Path,
        file: impl Read,
        len: Option<u64>,
    ) -> io::Result<Vec<Configuration>> {
        let bar = match len {
            Some(len) if len <= WHOLE_MAX => ProgressBar::hidden(),
            Some(len) => ProgressBar::new(len),
            None => ProgressBar::no_length(),
        };
        let template = if len.is_some() {
            "{msg} {wide_bar} {bytes}/{total_bytes}"
        } else {
            "{msg} {bytes}"
        };
        bar.set_style(ProgressStyle::with_template(template).expect("a valid template"));
        bar.set_message(printable(&path.to_string_lossy()).into_owned());
        let allowance = Rc::new(Cell::new(UNPACKED_MAX.0));
        let mut file = BudgetedReader {
            inner: bar.wrap_read(file),
            allowance: allowance.clone(),
            is_packed: true,
        };
        let found = self.read_any_format(path, &mut file, &allowance, usize::from(len.is_none()));
        bar.finish_and_clear();
        found
    }

    /// Detects the format of `content`, and unpacks or parses it. `depth` counts the layers of
    /// packing around it; at 0, it is the file at `path` itself.
    fn read_any_format(
        &mut self,
        path: &Path,
        content: &mut dyn Read,
        allowance: &UnpackBudget,
        depth: usize,
    ) -> io::Result<Vec<Configuration>> {
        let mut head = Vec::new();
        content.take(WHOLE_MAX).read_to_end(&mut head)?;
        if let Some((_, why)) = REFUSED.iter().find(|(start, _)| head.starts_with(start)) {
            return Err(io::Error::other(*why));
        }
        if is_capture(&head) {
            if depth > 0 {
                return Err(io::Error::other("a capture must be a file of its own"));
            }
            self.captures.push(path.to_owned());
            return Ok(Vec::new());
        }
        if depth > LAYERS_MAX {
            return Err(io::Error::other("it is packed too many times"));
        }
        let all = Cursor::new(&head).chain(content);
        let inner: Box<dyn Read> =
            match head[..] {
                [0x1f, 0x8b, ..] => Box::new(flate2::read::MultiGzDecoder::new(all)),
                [b'B', b'Z', b'h', ..] => Box::new(bzip2::read::MultiBzDecoder::new(all)),
                [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Box::new(
                    lzma_rust2::XzReader::new_mem_limit(io::BufReader::new(all), true, XZ_MEMORY),
                ),
                _ if stream::is_utf16(&head) => {
                    Box::new(stream::Utf16::new(all, head[0] == 0xfe || head[0] == 0))
                }
                _ if head.get(257..262) == Some(b"ustar") => {
                    return Ok(self.read_archive(path, all, allowance, depth));
                }
                _ if (head.len() as u64) < WHOLE_MAX => {
                    return Ok(self
                        .read_small_file(path, &head, depth == 0)
                        .into_iter()
                        .collect());
                }
                _ => {
                    // An error only causes a warning, because everything before it has been read
                    // and is still useful.
                    if let Err(error) = stream::read(self.reader(path.to_owned()), &head, all) {
                        anstream::eprintln!(
                            "{}",
                            printable(&format!("{}: not read to its end: {error}", path.display()))
                        );
                    }
                    return Ok(Vec::new());
                }
            };
        let mut inner = BudgetedReader {
            inner,
            allowance: allowance.clone(),
            is_packed: false,
        };
        self.read_any_format(path, &mut inner, allowance, depth + 1)
    }

    /// Reads a small file. Returns it if it is a corosync.conf.
    fn read_small_file(
        &mut self,
        path: &Path,
        bytes: &[u8],
        is_on_disk: bool,
    ) -> Option<Configuration> {
        let (path, text) = (path.to_owned(), String::from_utf8_lossy(bytes));
        if path.ends_with("cib.xml") {
            self.budget.spend(Budget::HOST + text.len());
            self.cibs.push((path, text.into_owned()));
            return None;
        }
        if !is_configuration(&text) {
            self.text(path, &text);
            return None;
        }
        // A parsed file takes many times the memory of its text.
        self.budget
            .spend(Budget::HOST + text.len() + Budget::SECTION * text.lines().count() / 2);
        let Some((configuration, rest)) = paste::configuration(&text) else {
            // A file on disk is returned by its path, so that the caller can also read files beside
            // it, such as the key.
            return Some(if is_on_disk {
                Configuration::Path(path)
            } else {
                Configuration::Content(path, bytes.to_vec())
            });
        };
        self.text(path.clone(), &rest);
        Some(Configuration::Content(path, configuration.into_bytes()))
    }

    /// Reads all recognised files of a `crm report` or a sosreport.
    fn read_archive(
        &mut self,
        path: &Path,
        tar: impl Read,
        allowance: &UnpackBudget,
        depth: usize,
    ) -> Vec<Configuration> {
        let mut configurations = Vec::new();
        let read = || {
            let headers = Rc::new(Cell::new(HEADERS_MAX));
            let tar = BudgetedReader {
                inner: tar,
                allowance: headers.clone(),
                is_packed: false,
            };
            for entry in tar::Archive::new(tar).entries()? {
                let mut entry = entry?;
                if self.budget.is_spent() {
                    break;
                }
                headers.set(u64::MAX);
                let inside = path.join(&*printable(&entry.path()?.to_string_lossy()));
                if entry.header().entry_type().is_file() {
                    let found = self
                        .read_any_format(&inside, &mut entry, allowance, depth + 1)
                        .inspect_err(|error| skip(&inside, error));
                    configurations.extend(
                        found
                            .into_iter()
                            .flatten()
                            .filter(|it| it.path().ends_with("corosync.conf")),
                    );
                }
                io::copy(&mut entry, &mut io::sink())?;
                headers.set(HEADERS_MAX);
            }
            Ok(())
        };
        if let Err(error) = { read }() {
            skip(&path.join("…"), &error);
        }
        configurations
    }
}

/// Recognises pcap in both byte orders and resolutions, and pcapng.
fn is_capture(bytes: &[u8]) -> bool {
    const MAGICS: [u32; 3] = [0xa1b2_c3d4, 0xa1b2_3c4d, 0x0a0d_0d0a];
    let mut starts = MAGICS
        .iter()
        .flat_map(|it| [it.to_le_bytes(), it.to_be_bytes()]);
    starts.any(|start| bytes.starts_with(&start))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::logs::input::Content;

    const LOST: &str = "Dec 20 08:00:00 n1 corosync[1]:   [TOTEM ] A processor failed, forming new configuration.\n";

    /// Returns the number of each line with an event.
    fn lines(path: &Path) -> Vec<usize> {
        let mut input = Input::default();
        input.read(path).expect("it is readable");
        assert!(!format!("{:?}", input.files).contains("\\u{1b}"));
        let logs = input.sections.iter().filter_map(|it| match &it.content {
            Content::Log(entries) => Some(entries),
            _ => None,
        });
        logs.flatten().map(|it| it.place.line).collect()
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(bytes).expect("memory");
        packed.finish().expect("memory")
    }

    #[test]
    fn the_end_of_a_large_log_is_read_in_any_form() {
        let noise = format!("Dec 20 07:00:00 n1 app[9]: {}\n", "0".repeat(970));
        let log = noise.repeat(1100) + &"x".repeat(600_000) + "\n" + LOST;
        let mut tar = tar::Builder::new(Vec::new());
        let (mut header, rotated) = (tar::Header::new_gnu(), gzip(log.as_bytes()));
        header.set_size(rotated.len() as u64);
        tar.append_data(&mut header, "n1/\x1b[2Jmessages.1.gz", &rotated[..])
            .expect("memory");
        let wide = |order: fn(u16) -> [u8; 2]| {
            format!("\u{feff}{log}")
                .encode_utf16()
                .flat_map(order)
                .collect()
        };
        let dir = tempfile::tempdir().expect("a directory");
        for bytes in [
            log.trim_end().into(),
            gzip(&tar.into_inner().expect("memory")),
            wide(u16::to_le_bytes),
            wide(u16::to_be_bytes),
        ] {
            fs::write(dir.path().join("log"), bytes).expect("a file");
            assert_eq!(lines(dir.path()), [1102]);
        }
    }

    #[test]
    #[cfg(unix)]
    fn links_in_circles_and_sockets_are_left_out() {
        let dir = tempfile::tempdir().expect("a directory");
        fs::write(dir.path().join("log"), LOST).expect("a file");
        for (name, target) in [
            ("again", "."),
            ("twice", "."),
            ("copy", "log"),
            ("endless", "/dev/zero"),
        ] {
            std::os::unix::fs::symlink(target, dir.path().join(name)).expect("a link");
        }
        assert_eq!(lines(dir.path()), [1]);
    }

    #[test]
    fn unpacking_is_bounded() {
        let mut endless = BudgetedReader {
            inner: io::repeat(0),
            allowance: Rc::new(Cell::new(1000)),
            is_packed: false,
        };
        assert!(endless.read_to_end(&mut Vec::new()).is_err());
        let deep = (0..=LAYERS_MAX).fold(LOST.into(), |bytes: Vec<u8>, _| gzip(&bytes));
        assert!(
            Input::default()
                .open(Path::new("deep"), &deep[..], Some(0))
                .is_err()
        );
    }

    fn archive(name: &str, text: &str, copies: usize) -> Vec<u8> {
        let (mut tar, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
        for copy in 0..copies {
            let text = text.replace("n1", &format!("n{copy}"));
            header.set_size(text.len() as u64);
            tar.append_data(&mut header, name, text.as_bytes())
                .expect("memory");
        }
        tar.into_inner().expect("memory")
    }

    #[test]
    fn all_that_is_kept_of_an_archive_counts_against_one_budget() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (name, text, copies) in [
            ("empty", String::new(), 1000),
            ("corosync.conf", "totem {\n}\n".into(), 4),
            ("cib.xml", "<cib/>".into(), 4),
            ("hosts", LOST.into(), 4),
            (
                "outputs",
                "Cannot initialize CMAP service\n".repeat(100),
                10,
            ),
            ("settings", "a.b (u32) = 1\n".repeat(400), 10),
            ("nodes", "Online: [ a b c ]\n".repeat(300), 10),
            (
                "rules",
                "a# nft list ruleset\n".to_owned() + &"table ip a {\n".repeat(400),
                10,
            ),
        ] {
            for (copies, fits) in [(1, true), (copies, false)] {
                fs::write(&file, archive(name, &text, copies)).expect("a file");
                let mut input = Input::default();
                input.budget = Budget(600_000);
                assert_eq!(input.read(file.path()).is_ok(), fits, "{copies} of {name}");
            }
        }
        fs::write(&file, archive(&"a".repeat(70_000), LOST, 1)).expect("a file");
        assert!(lines(file.path()).is_empty());
    }

    #[test]
    fn other_programs_files_are_not_corosyncs() {
        let dir = tempfile::tempdir().expect("a directory");
        for (name, text) in [
            ("named.conf", "logging {\n};\n"),
            ("n1.conf", "totem {\n}\n"),
        ] {
            fs::write(dir.path().join(name), text).expect("a file");
        }
        let found = Input::default().read(dir.path()).expect("files");
        let found: Vec<&Path> = found.iter().map(Configuration::path).collect();
        assert_eq!(found, [dir.path().join("n1.conf")]);
    }
}

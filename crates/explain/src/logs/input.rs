//! Reads files, directories and archives, and recognises their content.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;
use ringwright_term::STDIN;

use super::event::LogEvent;
use super::line::Line;
use super::paste;
use super::service::{Service, State};
use super::time::Moment;
use super::tools::{self, Daemon, Links, Quorum, Resources};

/// Maximum size of a single file; the rest is ignored.
const FILE_MAX: u64 = 64 << 20;

/// Part of corosync's message, and its exit status, if another one runs on the host.
pub(crate) const RUNS_ALREADY: &str = "already running";
const RUNS_ALREADY_STATUS: u8 = 18;

/// Part of corosync's messages if /dev/shm or the disk is full.
pub(crate) const NO_SPACE: &str = "No space left on device";

/// corosync notices within this many seconds of its start that another one runs.
const START_MAX: f64 = 5.0;

/// A line of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) file: usize,
    pub(crate) line: usize,
}

/// A message of a log.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) at: Option<Moment>,
    pub(crate) place: Place,
    pub(crate) event: LogEvent,
}

/// The content of one piece of a file.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    Log(Vec<Entry>),
    Quorum(Quorum),
    Links(Links),
    Resources(Resources),
    Settings(BTreeMap<String, String>),
    /// Hardware addresses of the host, and of its neighbours.
    Hardware {
        own: BTreeSet<String>,
        others: BTreeMap<String, String>,
    },
    /// A tool finds no daemon on this host.
    Missing(Daemon),
}

/// A piece of a file, from one host.
#[derive(Clone, Debug)]
pub(crate) struct Piece {
    pub(crate) place: Place,
    /// The host's name, if the piece or a prompt before it has it.
    pub(crate) host: Option<String>,
    pub(crate) content: Content,
}

/// Everything that was read.
#[derive(Debug, Default)]
pub(crate) struct Input {
    /// Paths for display; those in an archive begin with its name.
    pub(crate) files: Vec<PathBuf>,
    pub(crate) pieces: Vec<Piece>,
    /// The width at which the lines of a log were cut off.
    pub(crate) cut: Option<usize>,
    /// Packet captures, which aren't read here.
    pub(crate) captures: Vec<PathBuf>,
}

/// A corosync.conf: a file, or its content from an archive or standard input.
#[derive(Clone, Debug)]
pub(crate) enum Configuration {
    Path(PathBuf),
    Content(PathBuf, Vec<u8>),
}

impl Configuration {
    fn path(&self) -> &Path {
        match self {
            Self::Path(path) | Self::Content(path, _) => path,
        }
    }

    /// Returns false for copies such as `corosync.conf.bak`, and for files of other programs: named.conf has `logging {`, too.
    fn is_in_use(&self) -> bool {
        let path = self.path();
        let has_totem = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains("totem");
        path.ends_with("corosync.conf")
            || path.extension().is_some_and(|ending| ending == "conf")
                && match self {
                    Self::Path(path) => std::fs::read(path).is_ok_and(|bytes| has_totem(&bytes)),
                    Self::Content(_, bytes) => has_totem(bytes),
                }
    }
}

/// Returns true if a file is a corosync.conf rather than a log or the output of a tool.
fn is_configuration(text: &str) -> bool {
    text.lines().any(paste::opens_section)
}

impl Input {
    /// Returns true if nothing was recognised.
    pub(crate) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Reads a file, a directory with its contents, or a tar archive. Returns the corosync.conf files among them.
    pub(crate) fn read(&mut self, path: &Path) -> io::Result<Vec<Configuration>> {
        if path == Path::new("-") {
            let mut text = Vec::new();
            io::stdin().take(FILE_MAX).read_to_end(&mut text)?;
            return Ok(self.file(STDIN.into(), &text).into_iter().collect());
        }
        if path.is_dir() {
            let mut inside: Vec<PathBuf> = std::fs::read_dir(path)?
                .map(|entry| Ok(entry?.path()))
                .collect::<io::Result<_>>()?;
            // Notes may quote messages that no host has written.
            inside.retain(|path| path.extension().is_none_or(|ending| ending != "md"));
            inside.sort();
            let mut configurations = Vec::new();
            for path in inside {
                let read = self.read(&path);
                let mut found = read.unwrap_or_else(|error| {
                    anstream::eprintln!("{}: skipped: {error}", path.display());
                    Vec::new()
                });
                found.retain(Configuration::is_in_use);
                configurations.append(&mut found);
            }
            return Ok(configurations);
        }
        let mut bytes = Vec::new();
        File::open(path)?.take(FILE_MAX).read_to_end(&mut bytes)?;
        if is_capture(&bytes) {
            self.captures.push(path.to_owned());
            return Ok(Vec::new());
        }
        if let Some(inside) = unpacked(&bytes)? {
            bytes = inside;
            if is_archive(&bytes) {
                return self.archive(path, &bytes);
            }
            // A rotated log.
            let found = self.file(path.to_owned(), &bytes);
            return Ok(found.into_iter().collect());
        }
        if is_archive(&bytes) {
            return self.archive(path, &bytes);
        }
        let found = self.file(path.to_owned(), &bytes);
        // Whole files are read again, along with files beside them such as the key.
        let found = found.map(|found| match found {
            Configuration::Content(path, inside) if inside == bytes => Configuration::Path(path),
            found => found,
        });
        Ok(found.into_iter().collect())
    }

    /// Reads a file's content. Returns it if it is a corosync.conf.
    fn file(&mut self, path: PathBuf, bytes: &[u8]) -> Option<Configuration> {
        let text = String::from_utf8_lossy(bytes);
        if !is_configuration(&text) {
            self.text(path, &text);
            return None;
        }
        let Some((configuration, rest)) = paste::configuration(&text) else {
            return Some(Configuration::Content(path, bytes.to_vec()));
        };
        self.text(path.clone(), &rest);
        Some(Configuration::Content(path, configuration.into_bytes()))
    }

    /// Reads all recognised files of a `crm report` or a sosreport.
    fn archive(&mut self, path: &Path, tar: &[u8]) -> io::Result<Vec<Configuration>> {
        let mut configurations = Vec::new();
        let mut archive = tar::Archive::new(tar);
        for entry in archive.entries()? {
            let mut entry = entry?;
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let inside = path.join(entry.path()?);
            let mut bytes = Vec::new();
            entry.by_ref().take(FILE_MAX).read_to_end(&mut bytes)?;
            let found = self.file(inside, &bytes);
            configurations.extend(found.filter(|found| found.path().ends_with("corosync.conf")));
        }
        Ok(configurations)
    }

    /// Reads a text; unrecognised lines are ignored.
    pub(crate) fn text(&mut self, path: PathBuf, text: &str) {
        let file = self.files.len();
        self.files.push(path);
        let lines = paste::lines(text);
        let cut = paste::cut(&lines);
        let mut reader = Reader {
            pieces: &mut self.pieces,
            host: None,
            is_open: false,
            cut,
            service: Service::default(),
            ended: None,
        };
        for (line, text) in &lines {
            reader.line(Place { file, line: *line }, text);
        }
        reader.add_end(None);
        self.cut = self.cut.or(cut);
    }
}

/// Removes the start of a second daemon, which the running one made impossible: that one goes on.
fn drop_last_start(entries: &mut Vec<Entry>, refused: Option<Moment>) {
    let is_it = |entry: &Entry| {
        let took = refused.zip(entry.at).map(|(refused, at)| refused.since(at));
        entry.event == LogEvent::Starts && took.is_none_or(|seconds| seconds <= START_MAX)
    };
    if let Some(start) = entries.iter().rposition(is_it) {
        entries.remove(start);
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

fn is_archive(bytes: &[u8]) -> bool {
    bytes.get(257..262) == Some(b"ustar")
}

/// Decompresses a file; `None` if it isn't compressed.
fn unpacked(bytes: &[u8]) -> io::Result<Option<Vec<u8>>> {
    let mut inside = Vec::new();
    match bytes {
        [0x1f, 0x8b, ..] => {
            flate2::read::MultiGzDecoder::new(bytes).read_to_end(&mut inside)?;
        }
        [b'B', b'Z', b'h', ..] => {
            bzip2::read::MultiBzDecoder::new(bytes).read_to_end(&mut inside)?;
        }
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
            lzma_rs::xz_decompress(&mut BufReader::new(bytes), &mut inside)
                .map_err(|error| io::Error::other(format!("{error:?}")))?;
        }
        _ => return Ok(None),
    }
    Ok(Some(inside))
}

/// Reads one file, line by line.
struct Reader<'a> {
    pieces: &'a mut Vec<Piece>,
    /// The host named by the last prompt.
    host: Option<String>,
    /// The last piece continues.
    is_open: bool,
    /// The width at which the lines were cut off.
    cut: Option<usize>,
    service: Service,
    /// How the service ended. The next message of the log names the host.
    ended: Option<(Place, Option<Moment>, LogEvent)>,
}

impl Reader<'_> {
    fn line(&mut self, place: Place, line: &str) {
        if let Some(host) = prompt(line) {
            (self.host, self.is_open) = (host, false);
            return;
        }
        if let Some(missing) = tools::missing_daemon(line) {
            return self.start(place, Content::Missing(missing));
        }
        if tools::lacks_space(line) {
            let event = LogEvent::Error(NO_SPACE.to_owned());
            return self.entry(place, &Line::parse(""), event);
        }
        match self.service.read(line) {
            Some(State::Off) => return self.start(place, Content::Missing(Daemon::Corosync)),
            Some(State::Ended(at, event)) => {
                self.ended = Some((place, at, event));
                return;
            }
            None => {}
        }
        // `Local node ID` begins the output of cfgtool, and follows its first line in 2.x.
        let in_links = self.is_open
            && matches!(self.last(), Some(Content::Links(links)) if links.node.is_none());
        // The second half may have been copied alone.
        let is_second_half = line.trim() == "Votequorum information"
            && !matches!(self.last(), Some(Content::Quorum(quorum)) if quorum.expected == 0);
        if is_second_half
            || Quorum::is_start(line)
                && !matches!(self.last(), Some(Content::Quorum(quorum)) if quorum.node.is_none())
        {
            self.start(place, Content::Quorum(Quorum::default()));
        } else if Links::is_start(line) && !in_links {
            self.start(place, Content::Links(Links::default()));
        } else if Resources::is_start(line) && !matches!(self.last(), Some(Content::Resources(_))) {
            self.start(place, Content::Resources(Resources::default()));
        }
        if self.one_line(place, line) {
            return;
        }
        match self.last() {
            Some(Content::Quorum(quorum)) => quorum.read(line),
            Some(Content::Links(links)) => links.read(line),
            Some(Content::Resources(resources)) => resources.read(line),
            _ => {}
        }
    }

    /// Reads a line that can be interpreted by itself.
    fn one_line(&mut self, place: Place, line: &str) -> bool {
        if let Some((key, value)) = tools::setting(line) {
            if !matches!(self.last(), Some(Content::Settings(_))) {
                self.start(place, Content::Settings(BTreeMap::new()));
            }
            if let Some(Content::Settings(settings)) = self.last() {
                settings.insert(key, value);
            }
            return true;
        }
        let (neighbour, own) = (tools::neighbour(line), tools::hardware_address(line));
        if neighbour.is_some() || own.is_some() {
            if !matches!(self.last(), Some(Content::Hardware { .. })) {
                let (own, others) = (BTreeSet::new(), BTreeMap::new());
                self.start(place, Content::Hardware { own, others });
            }
            if let Some(Content::Hardware { own: all, others }) = self.last() {
                others.extend(neighbour);
                all.extend(own);
            }
            return true;
        }
        let parsed = Line::parse(line);
        if parsed.at.is_none() && parsed.program.is_empty() {
            return false;
        }
        self.add_end(parsed.host);
        let is_cut = self.cut.is_some_and(|width| line.chars().count() >= width);
        for event in LogEvent::parse(&parsed) {
            let event = if is_cut {
                self.whole(event)
            } else {
                Some(event)
            };
            if let Some(event) = event {
                self.entry(place, &parsed, event);
            }
        }
        true
    }

    /// Adds how the service ended to the log of this host.
    fn add_end(&mut self, host: Option<&str>) {
        if let Some((place, at, event)) = self.ended.take() {
            let line = Line {
                at,
                host,
                ..Line::parse("")
            };
            self.entry(place, &line, event);
        }
    }

    /// Corrects the event of a line that was cut off; `None` if it can't be known.
    fn whole(&mut self, event: LogEvent) -> Option<LogEvent> {
        match event {
            LogEvent::Ring { id, .. } => self.cut_ring(id),
            LogEvent::Vanished(_) => Some(LogEvent::Vanished(BTreeSet::new())),
            LogEvent::Members(_) | LogEvent::OwnAddress { .. } => None,
            event => Some(event),
        }
    }

    /// Returns a ring whose changes were cut off: since corosync 3.1, the lists of members before it show them.
    fn cut_ring(&mut self, id: String) -> Option<LogEvent> {
        let Some(Content::Log(entries)) = self.last() else {
            return None;
        };
        let (last, before) = entries.split_last()?;
        let LogEvent::Members(now) = &last.event else {
            return None;
        };
        let before = before.iter().rev().find_map(|entry| match &entry.event {
            LogEvent::Members(members) => Some(members),
            _ => None,
        })?;
        Some(LogEvent::Ring {
            id,
            joined: now - before,
            left: before - now,
        })
    }

    fn entry(&mut self, place: Place, line: &Line<'_>, event: LogEvent) {
        let host = line.host.map(str::to_owned).or_else(|| self.host.clone());
        let is_same = self.is_open
            && self
                .pieces
                .last()
                .is_some_and(|last| last.host == host && matches!(last.content, Content::Log(_)));
        if !is_same {
            self.start(place, Content::Log(Vec::new()));
            if let Some(piece) = self.pieces.last_mut() {
                piece.host = host;
            }
        }
        if let Some(Content::Log(entries)) = self.last() {
            let before = entries.iter().rev().find_map(|entry| entry.at);
            let at = line.at.map(|at| at.after(before));
            match event {
                LogEvent::Ended(Some(RUNS_ALREADY_STATUS)) => return,
                LogEvent::Error(ref text) | LogEvent::Message(ref text)
                    if text.contains(RUNS_ALREADY) =>
                {
                    drop_last_start(entries, at);
                }
                _ => {}
            }
            entries.push(Entry { at, place, event });
        }
    }

    fn start(&mut self, place: Place, content: Content) {
        let host = self.host.clone();
        self.pieces.push(Piece {
            place,
            host,
            content,
        });
        self.is_open = true;
    }

    fn last(&mut self) -> Option<&mut Content> {
        let last = self.pieces.last_mut().filter(|_| self.is_open);
        last.map(|piece| &mut piece.content)
    }
}

/// Parses a prompt with a known command, such as `root@n1:~# pcs status`; returns the host's name, if it has one.
#[expect(clippy::option_option, reason = "a prompt may have no name")]
fn prompt(line: &str) -> Option<Option<String>> {
    static PROMPT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(
            r"^\[?(?:\w+@)?([\w.-]+)?(?:[: ][^\]#$]*)?\]?[#$] *(?:sudo )?(?:corosync-|pvecm|crm|pcs|ip |journalctl|cat |grep |tail |systemctl )",
        )
        .expect("a valid expression")
    });
    let found = PROMPT.captures(line)?;
    Some(found.get(1).map(|name| name.as_str().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prompt_contains_host_name() {
        let named = |line| prompt(line).map(Option::unwrap_or_default);
        for line in [
            "n1# corosync-quorumtool -s",
            "root@n1:~# pcs status",
            "[root@n1 ~]# crm_mon -1",
            "n1$ sudo corosync-cfgtool -s",
        ] {
            assert_eq!(named(line).as_deref(), Some("n1"), "{line}");
        }
        assert_eq!(named("# pcs status").as_deref(), Some(""));
        assert_eq!(named("# Right answer: none"), None);
        assert_eq!(named("Dec 20 08:07:56 n1 corosync[1]: # pcs"), None);
    }

    #[test]
    fn other_programs_files_are_not_corosyncs() {
        let dir = tempfile::tempdir().expect("a directory");
        for (name, text) in [
            ("named.conf", "logging {\n};\n"),
            ("n1.conf", "totem {\n}\n"),
        ] {
            std::fs::write(dir.path().join(name), text).expect("a file");
        }
        let found = Input::default().read(dir.path()).expect("files");
        let found: Vec<&Path> = found.iter().map(Configuration::path).collect();
        assert_eq!(found, [dir.path().join("n1.conf")]);
    }

    #[test]
    fn file_with_output_of_several_hosts_is_split() {
        let mut input = Input::default();
        let text = "n1# corosync-quorumtool -s\nQuorum information\n------\nNode ID: 1\nQuorate: Yes\n\n\
                    n3# corosync-quorumtool -s\nCannot initialize CMAP service\n\
                    Dec 20 08:00:00 n2 corosync[1]:  [TOTEM ] A processor failed, forming new configuration.\n";
        input.text("all.txt".into(), text);
        let kinds: Vec<_> = input
            .pieces
            .iter()
            .map(|piece| (piece.host.as_deref(), &piece.content))
            .collect();
        assert!(matches!(kinds[0], (Some("n1"), Content::Quorum(quorum)) if quorum.quorate));
        assert!(matches!(
            kinds[1],
            (Some("n3"), Content::Missing(Daemon::Corosync))
        ));
        assert!(matches!(kinds[2], (Some("n2"), Content::Log(entries)) if entries.len() == 1));
        assert_eq!(input.pieces[2].place, Place { file: 0, line: 9 });
    }
}

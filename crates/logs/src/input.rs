//! Recognises the content of a text.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::LazyLock;

use regex::Regex;

use super::event::{Change, LogEvent};
use super::line::Line;
pub use super::line::Place;
use super::notes::Notes;
use super::paste;
use super::service::{Service, State};
use super::time::Moment;
use super::tools::{self, Daemon, Links, Quorum, Resources};

/// If there are more events, the older half of those of the last file is dropped.
const ENTRIES_MAX: usize = 400_000;

/// A text with at most this many lines was picked by its reader, so any warning in it matters.
const CHOSEN_MAX: usize = 60;

/// The most copies that are made of a line that syslog has folded.
const COPIES_MAX: usize = 50;

/// Part of corosync's message, and its exit status, if another one runs on the host.
pub const RUNS_ALREADY: &str = "already running";
const RUNS_ALREADY_STATUS: u8 = 18;

/// Part of corosync's messages if /dev/shm or the disk is full.
pub const NO_SPACE: &str = "No space left on device";

/// corosync notices within this many seconds of its start that another one runs.
const START_MAX: f64 = 5.0;

/// A message of a log.
#[derive(Clone, Debug)]
pub struct Entry {
    pub at: Option<Moment>,
    pub place: Place,
    pub event: LogEvent,
}

/// The content of one piece of a file.
#[derive(Clone, Debug)]
pub enum Content {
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
pub struct Piece {
    pub place: Place,
    /// The host's name, if the piece or a prompt before it has it.
    pub host: Option<String>,
    pub content: Content,
}

/// Everything that was read.
#[derive(Debug, Default)]
pub struct Input {
    /// Paths for display; those in an archive begin with its name.
    pub files: Vec<PathBuf>,
    pub pieces: Vec<Piece>,
    pub notes: Notes,
    /// The number of events in the pieces.
    count: usize,
    /// Older events were dropped.
    pub is_shortened: bool,
    /// The width at which the lines of a log were cut off.
    pub cut: Option<usize>,
    /// Packet captures, which aren't read here.
    pub captures: Vec<PathBuf>,
}

impl Input {
    /// Returns true if nothing was recognised.
    pub fn is_empty(&self) -> bool {
        self.pieces.is_empty() && self.notes.is_empty()
    }

    /// Reads a text; unrecognised lines are ignored.
    pub fn text(&mut self, path: PathBuf, text: &str) {
        let lines = paste::lines(text);
        let cut = paste::cut(&lines);
        self.cut = self.cut.or(cut);
        let mut reader = self.reader(path);
        (reader.cut, reader.is_chosen) = (cut, lines.len() <= CHOSEN_MAX);
        for (line, text) in &lines {
            reader.read(*line, text);
        }
        reader.finish();
    }

    /// Begins a file.
    pub(crate) fn reader(&mut self, path: PathBuf) -> Reader<'_> {
        let shown = path.to_string_lossy();
        self.files.push(if shown.contains(char::is_control) {
            paste::printable(&shown).into_owned().into()
        } else {
            path
        });
        Reader {
            file: self.files.len() - 1,
            first: self.pieces.len(),
            input: self,
            host: None,
            is_open: false,
            cut: None,
            is_chosen: false,
            service: Service::default(),
            ended: None,
            clock: None,
            change: Change::default(),
        }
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

/// Reads one file, line by line.
pub(crate) struct Reader<'a> {
    input: &'a mut Input,
    file: usize,
    /// The index of the file's first piece.
    first: usize,
    is_chosen: bool,
    /// The time of the last line.
    clock: Option<Moment>,
    change: Change,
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
    /// Reads the line with this number.
    pub(crate) fn read(&mut self, line: usize, text: &str) {
        let place = Place {
            file: self.file,
            line,
        };
        match paste::unfolded(text) {
            Some((count, text)) => (0..count.min(COPIES_MAX)).for_each(|_| self.line(place, &text)),
            None => self.line(place, text),
        }
    }

    pub(crate) fn finish(mut self) {
        self.add_end(None);
        // A text is turned before it is read, which a large log can't be.
        for piece in &mut self.input.pieces[self.first..] {
            if let Content::Log(entries) = &mut piece.content
                && entries.len() > CHOSEN_MAX
                && entries[0].at > entries[entries.len() - 1].at
                && entries.is_sorted_by(|one, next| one.at >= next.at)
            {
                entries.reverse();
            }
        }
    }

    fn shorten(&mut self) {
        let mut excess = ENTRIES_MAX / 2;
        let (earlier, own) = self.input.pieces.split_at_mut(self.first);
        for piece in own.iter_mut().chain(earlier) {
            if let Content::Log(entries) = &mut piece.content {
                excess -= entries.drain(..excess.min(entries.len())).len();
                entries.shrink_to_fit();
            }
        }
        (self.input.count, self.input.is_shortened) = (ENTRIES_MAX / 2, true);
    }

    fn line(&mut self, place: Place, line: &str) {
        if line.starts_with('#') && prompt(line).is_none() {
            return;
        }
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
        let mut parsed = Line::parse(line);
        parsed.at = parsed.at.map(|at| at.after(self.clock));
        self.clock = parsed.at.or(self.clock);
        let is_log = parsed.at.is_some() || !parsed.program.is_empty();
        let events = if is_log {
            self.change.complete(LogEvent::parse(&parsed))
        } else {
            Vec::new()
        };
        let is_event = events
            .iter()
            .any(|it| !matches!(it, LogEvent::Error(_) | LogEvent::Message(_)));
        // The output of tools has words of logs.
        if is_log || !self.is_open || matches!(self.last(), Some(Content::Log(_))) {
            let named = Line {
                host: parsed.host.or(self.host.as_deref()),
                ..parsed
            };
            self.input
                .notes
                .add(place, (line, &named), is_event, self.is_chosen);
        }
        if !is_log {
            return false;
        }
        self.add_end(parsed.host);
        let is_cut = self.cut.is_some_and(|width| line.chars().count() >= width);
        for event in events {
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
        let is_same =
            self.is_open
                && self.input.pieces.last().is_some_and(|last| {
                    last.host == host && matches!(last.content, Content::Log(_))
                });
        if !is_same {
            self.start(place, Content::Log(Vec::new()));
            if let Some(piece) = self.input.pieces.last_mut() {
                piece.host = host;
            }
        }
        self.input.count += 1;
        if self.input.count > ENTRIES_MAX {
            self.shorten();
        }
        let at = line.at.map(|at| at.after(self.clock));
        if let Some(Content::Log(entries)) = self.last() {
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
        self.input.pieces.push(Piece {
            place,
            host,
            content,
        });
        self.is_open = true;
    }

    fn last(&mut self) -> Option<&mut Content> {
        let last = self.input.pieces.last_mut().filter(|_| self.is_open);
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
    let found = PROMPT.is_match(line).then(|| PROMPT.captures(line))??;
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

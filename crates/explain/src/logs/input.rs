//! Splits a text into sections, and recognises what each one is: a log, or the output of a tool.
//!
//! Users often paste several of these into one file, with shell prompts in between. The `Reader`
//! goes through a file line by line, and collects the results in an [`Input`], which the module
//! `host` then groups by host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::LazyLock;

use regex::Regex;

use super::event::{LogEvent, RUNS_ALREADY, RUNS_ALREADY_STATUS, RingChange};
use super::line::Line;
pub use super::line::Place;
use super::notes::{Context, Notes};
use super::paste;
use super::service::{Service, State};
use super::stalls::Stalls;
use super::state::HostState;
use super::time::Moment;
use super::tools::{self, Daemon, Links, Quorum, Resources};
use super::untrusted::{Budget, printable, safe_name};

/// The maximum number of events that are kept. Beyond it, half of them are dropped, beginning with
/// the oldest of the current file.
const ENTRIES_MAX: usize = 400_000;

/// A text with at most this many lines is assumed to be an excerpt that the user has picked, so any
/// warning in it matters.
const CHOSEN_MAX: usize = 60;

/// The maximum number of copies that are made for a `message repeated N times` line of syslog.
const COPIES_MAX: usize = 50;

/// Part of corosync's messages if /dev/shm or the disk is full.
pub const NO_SPACE: &str = "No space left on device";

/// corosync notices within this many seconds of its start that another one runs.
const START_MAX: f64 = 5.0;

/// The start of the line with which `ringwright collect` names the node of a file.
const COLLECTED_FROM: &str = "# ringwright collect: node ";
/// The start of the line with which it reports that it hasn't reached that node.
const NOT_REACHED: &str = "# not reached: ";

/// A recognised message of a log.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The message's time, if the line has one.
    pub at: Option<Moment>,
    /// The file and line of the message.
    pub place: Place,
    /// What the message means.
    pub event: LogEvent,
}

/// The parsed content of one [`Section`].
#[derive(Clone, Debug)]
pub enum Content {
    /// Consecutive log messages of one host.
    Log(Vec<Entry>),
    /// The output of `corosync-quorumtool` or `pvecm status`.
    Quorum(Quorum),
    /// The output of `corosync-cfgtool`.
    Links(Links),
    /// The output of `crm_mon` or `pcs status`.
    Resources(Resources),
    /// The output of `corosync-cmapctl`, as keys and values.
    Settings(BTreeMap<String, String>),
    /// The output of `ip link` or `ip neigh`.
    Hardware {
        /// The hardware addresses of the host's own interfaces.
        own: BTreeSet<String>,
        /// The hardware addresses of its neighbours, by IP address.
        others: BTreeMap<String, String>,
    },
    /// A tool finds no daemon on this host.
    Missing(Daemon),
}

/// A part of a file that comes from one host and one source.
#[derive(Clone, Debug)]
pub struct Section {
    /// The file and the first line of the section.
    pub place: Place,
    /// The host's name, if the section or a prompt before it has it.
    pub host: Option<String>,
    /// What the section says.
    pub content: Content,
}

/// Everything that was read.
#[derive(Debug, Default)]
pub struct Input {
    /// The paths of all files, for display. The path of a file in an archive begins with the
    /// archive's.
    pub files: Vec<PathBuf>,
    /// The sections of all files, in the order in which they were read.
    pub sections: Vec<Section>,
    /// The notable log lines that aren't events of the ring.
    pub notes: Notes,
    /// The stalls of the daemons, over the whole time of the logs.
    pub stalls: Stalls,
    /// The names of the nodes whose files `ringwright collect` has written.
    pub collected: BTreeSet<String>,
    /// The nodes that `ringwright collect` hasn't reached, each with the message of `ssh`.
    pub unreached: BTreeMap<String, (String, Place)>,
    /// The state of each host that a prompt names.
    pub states: BTreeMap<String, HostState>,
    /// The files named cib.xml, with their paths.
    pub cibs: Vec<(PathBuf, String)>,
    /// The memory that is left.
    pub(crate) budget: Budget,
    /// The names of all hosts so far.
    hosts: BTreeSet<String>,
    /// The [weight] of the events in all sections.
    count: usize,
    /// True if older events were dropped because there were more than `ENTRIES_MAX`.
    pub is_shortened: bool,
    /// The width in characters to which the lines of a log were truncated, if they were.
    pub cut: Option<usize>,
    /// The units of `DAEMON_UNITS` that systemd's messages name.
    units: BTreeSet<&'static str>,
    /// Packet captures, which aren't read here.
    pub captures: Vec<PathBuf>,
}

/// The units of systemd that can run a node. ringwrightd runs in either of them.
const DAEMON_UNITS: [&str; 2] = ["corosync.service", "ringwright.service"];

impl Input {
    /// Returns true if the logs show nodes in the unit `ringwright`, and none in `corosync`.
    pub(crate) fn has_only_own_unit(&self) -> bool {
        self.units.iter().eq(&["ringwright.service"])
    }

    /// Returns true if nothing was recognised.
    pub fn is_empty(&self) -> bool {
        self.sections.is_empty() && self.notes.is_empty() && self.collected.is_empty()
    }

    /// Reads a text; unrecognised lines are ignored.
    pub fn text(&mut self, path: PathBuf, text: &str) {
        let lines = paste::lines(text);
        let cut = paste::truncation_width(&lines);
        self.cut = self.cut.or(cut);
        let mut reader = self.reader(path);
        (reader.cut, reader.is_chosen) = (cut, lines.len() <= CHOSEN_MAX);
        for (line, text) in &lines {
            reader.read(*line, text);
        }
        reader.finish();
    }

    /// Pays for a host when it first appears.
    fn count_host(&mut self, name: &str) {
        if self.hosts.insert(name.to_owned()) {
            self.budget.spend(Budget::HOST);
        }
    }

    /// Registers a file, and returns the reader for its lines.
    pub(crate) fn reader(&mut self, path: PathBuf) -> Reader<'_> {
        let shown = path.to_string_lossy();
        self.budget.spend(Budget::SECTION + shown.len());
        self.files.push(if shown.contains(char::is_control) {
            printable(&shown).into_owned().into()
        } else {
            path
        });
        Reader {
            file: self.files.len() - 1,
            first: self.sections.len(),
            input: self,
            host: None,
            command: None,
            is_collected: false,
            has_events: false,
            is_open: false,
            cut: None,
            is_chosen: false,
            service: Service::default(),
            ended: None,
            clock: None,
            change: RingChange::default(),
        }
    }
}

/// Returns as how many ordinary events an event counts, by the memory that it takes.
fn weight(event: &LogEvent) -> usize {
    let bytes = match event {
        LogEvent::Members(numbers)
        | LogEvent::Vanished(numbers)
        | LogEvent::Retransmits(numbers) => 8 * numbers.len(),
        LogEvent::Link { .. } | LogEvent::NoLinks(_) => 0,
        event => 2 * format!("{event:?}").len(),
    };
    1 + bytes / 128
}

/// Removes the start of a second daemon that exited because another one was running. The running
/// daemon's state still applies.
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
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent facts about the file"
)]
pub(crate) struct Reader<'a> {
    /// Receives the sections.
    input: &'a mut Input,
    /// The file's index in [`Input::files`].
    file: usize,
    /// The index of the file's first section in [`Input::sections`].
    first: usize,
    /// True if the file is so short that it counts as an excerpt picked by the user.
    is_chosen: bool,
    /// The time of the last line that had one.
    clock: Option<Moment>,
    /// Combines ringwright's lines about a new ring.
    change: RingChange,
    /// The host named by the last prompt, or by `ringwright collect`.
    host: Option<String>,
    /// The command at the last prompt.
    command: Option<String>,
    /// True if `ringwright collect` has written the file. All its lines are then about `host`,
    /// whatever name they have.
    is_collected: bool,
    /// True if the file has had an event of the ring, so that it is known to be about a cluster.
    has_events: bool,
    /// True if the next line may continue the last section.
    is_open: bool,
    /// The width in characters to which the lines were truncated, if they were.
    cut: Option<usize>,
    /// Parses the head of `systemctl status`.
    service: Service,
    /// How the service ended, according to `systemctl status`. It is kept until the next log
    /// message, which names the host.
    ended: Option<(Place, Option<Moment>, LogEvent)>,
}

impl Reader<'_> {
    /// Reads the line with this number.
    pub(crate) fn read(&mut self, line: usize, text: &str) {
        if self.input.budget.is_spent() {
            return;
        }
        let place = Place {
            file: self.file,
            line,
        };
        match paste::unfold_repeated(text) {
            Some((count, text)) => {
                (0..count.min(COPIES_MAX)).for_each(|_| self.read_line(place, &text));
            }
            None => self.read_line(place, text),
        }
    }

    /// Ends the file.
    pub(crate) fn finish(mut self) {
        self.add_end(None);
        // A small text with the newest line first is reversed before it is parsed. A large log is
        // streamed, so its events are reversed here.
        for section in &mut self.input.sections[self.first..] {
            if let Content::Log(entries) = &mut section.content
                && entries.len() > CHOSEN_MAX
                && entries[0].at > entries[entries.len() - 1].at
                && entries.is_sorted_by(|one, next| one.at >= next.at)
            {
                entries.reverse();
            }
        }
    }

    /// Drops half of the events, the oldest of the current file first.
    fn drop_oldest_events(&mut self) {
        let mut excess = ENTRIES_MAX / 2;
        let (earlier, own) = self.input.sections.split_at_mut(self.first);
        for section in own.iter_mut().chain(&mut *earlier) {
            if let Content::Log(entries) = &mut section.content {
                entries.retain(|it| {
                    let is_kept = excess == 0;
                    excess = excess.saturating_sub(weight(&it.event));
                    is_kept
                });
                entries.shrink_to_fit();
            }
        }
        // A log in which hosts take turns has a section for each event.
        let is_empty =
            |it: &Section| matches!(&it.content, Content::Log(entries) if entries.is_empty());
        self.first -= earlier.iter().filter(|it| is_empty(it)).count();
        self.input.sections.retain(|it| !is_empty(it));
        self.is_open = false;
        (self.input.count, self.input.is_shortened) = (ENTRIES_MAX / 2, true);
    }

    /// Handles one line: it begins a new section, continues the last one, or is a log message.
    fn read_line(&mut self, place: Place, line: &str) {
        if self.read_origin(place, line) {
            return;
        }
        if let Some((host, command)) = self.host.as_ref().zip(self.command.as_ref()) {
            // Only these commands have outputs that a host's state keeps line by line.
            if ["ip", "nft", "ping", "getent", "df"]
                .iter()
                .any(|it| command.trim_start().starts_with(it))
            {
                self.input.budget.spend_on(line);
            }
            self.input
                .states
                .entry(host.clone())
                .or_default()
                .read(command, place, line);
        }
        if line.starts_with('#') {
            return;
        }
        if let Some(missing) = tools::missing_daemon(line) {
            return self.start(place, Content::Missing(missing));
        }
        if tools::lacks_space(line) {
            let event = LogEvent::Error(NO_SPACE.to_owned());
            return self.append_event(place, &Line::parse(""), event);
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
            && matches!(self.continuable_section(), Some(Content::Links(links)) if links.node.is_none());
        // The user may have copied only some lines, or the second half, of quorumtool's output.
        let is_excerpt = Quorum::is_part(line)
            && !matches!(self.continuable_section(), Some(Content::Quorum(quorum)) if quorum.continues_with(line));
        let is_second_half = line.trim() == "Votequorum information"
            && !matches!(self.continuable_section(), Some(Content::Quorum(quorum)) if quorum.expected == 0);
        if is_excerpt
            || is_second_half
            || Quorum::is_start(line)
                && !matches!(self.continuable_section(), Some(Content::Quorum(quorum)) if quorum.node.is_none())
        {
            self.start(place, Content::Quorum(Quorum::default()));
        } else if Links::is_start(line) && !in_links {
            self.start(place, Content::Links(Links::default()));
        } else if let Some(links) = Links::of_part(line)
            // The first link begins the next output, if the outputs of several nodes were pasted
            // without their headings.
            && !matches!(self.continuable_section(), Some(Content::Links(open)) if open.works.is_empty() || !line.starts_with("LINK ID 0"))
        {
            self.start(place, Content::Links(links));
        } else if Resources::is_start(line)
            // A second summary begins a later output.
&& !matches!(self.continuable_section(), Some(Content::Resources(it)) if it.quorate.is_none() || !line.contains("Current DC: "))
        {
            self.start(place, Content::Resources(Resources::default()));
        }
        if self.one_line(place, line) {
            return;
        }
        match self.continuable_section() {
            Some(Content::Quorum(quorum)) => quorum.read(line),
            Some(Content::Links(links)) => links.read(line),
            Some(Content::Resources(resources)) => resources.read(line),
            _ => return,
        }
        self.input.budget.spend_on(line);
    }

    /// Handles a line that says where the following lines are from: a prompt, or a remark of
    /// `ringwright collect`. Returns false for any other line.
    fn read_origin(&mut self, place: Place, line: &str) -> bool {
        if let Some(node) = line
            .strip_prefix(COLLECTED_FROM)
            .map(|it| safe_name(it.trim()))
        {
            self.input.count_host(&node);
            self.input.collected.insert(node.clone());
            (self.host, self.command, self.is_collected, self.is_open) =
                (Some(node), None, true, false);
            return true;
        }
        let prompt = match self.host.as_deref().filter(|_| self.is_collected) {
            Some(node) => {
                if let Some(why) = line.strip_prefix(NOT_REACHED) {
                    self.input.budget.spend_on(why);
                    self.input
                        .unreached
                        .insert(node.to_owned(), (why.to_owned(), place));
                }
                line.strip_prefix(node)
                    .and_then(|rest| rest.strip_prefix("# "))
                    .map(|command| (Some(node), command))
            }
            None => parse_prompt(line),
        };
        let Some((host, command)) = prompt else {
            return false;
        };
        (self.host, self.command, self.is_open) =
            (host.map(safe_name), Some(command.to_owned()), false);
        if let Some(host) = &self.host {
            self.input.count_host(host);
            self.input.budget.spend_on(line);
            self.input
                .states
                .entry(host.clone())
                .or_default()
                .begin(command, place);
        }
        true
    }

    /// Handles a line that makes sense by itself: a setting, a hardware address or a log message.
    /// Returns false if it is none of these.
    fn one_line(&mut self, place: Place, line: &str) -> bool {
        if let Some((key, value)) = tools::parse_cmap_line(line) {
            self.input.budget.spend_on(line);
            if !matches!(self.continuable_section(), Some(Content::Settings(_))) {
                self.start(place, Content::Settings(BTreeMap::new()));
            }
            if let Some(Content::Settings(settings)) = self.continuable_section() {
                settings.insert(key, value);
            }
            return true;
        }
        let (neighbour, own) = (
            tools::parse_neighbour_line(line),
            tools::hardware_address(line),
        );
        if neighbour.is_some() || own.is_some() {
            self.input.budget.spend_on(line);
            if !matches!(self.continuable_section(), Some(Content::Hardware { .. })) {
                let (own, others) = (BTreeSet::new(), BTreeMap::new());
                self.start(place, Content::Hardware { own, others });
            }
            if let Some(Content::Hardware { own: all, others }) = self.continuable_section() {
                others.extend(neighbour);
                all.extend(own);
            }
            return true;
        }
        // `ringwright collect` keeps the outputs of commands apart from logs.
        !(self.is_collected && self.command.is_some()) && self.read_message(place, line)
    }

    /// Handles a line that may be a log message. Returns false if it is none.
    fn read_message(&mut self, place: Place, line: &str) -> bool {
        let (searched, line) = Line::split_grep_prefix(line);
        let mut parsed = Line::parse(line);
        parsed.at = parsed.at.map(|at| at.after(self.clock));
        self.clock = parsed.at.or(self.clock);
        let host = parsed.host.filter(|_| !self.is_collected).map(safe_name);
        parsed.host = host.as_deref();
        if parsed.program == "systemd" {
            let named = DAEMON_UNITS.iter().filter(|it| parsed.text.contains(*it));
            self.input.units.extend(named);
        }
        let found = LogEvent::parse(&parsed);
        let is_event = found
            .iter()
            .any(|it| !matches!(it, LogEvent::Error(_) | LogEvent::Message(_)));
        self.has_events |= is_event;
        let is_log = is_event || parsed.at.is_some() || !parsed.program.is_empty();
        // Lines inside a tool's output can contain words like "failed", and must not be noted as
        // warnings unless they have a level.
        if is_log
            || parsed.is_warning
            || !self.is_open
            || matches!(self.continuable_section(), Some(Content::Log(_)))
        {
            let named = Line {
                host: parsed.host.or(self.host.as_deref()),
                ..parsed
            };
            let context = Context {
                is_event,
                is_chosen: self.is_chosen,
                is_about_cluster: self.has_events,
            };
            self.input.notes.add(place, (line, &named), context);
            if ["corosync", "ringwrightd"].contains(&named.program)
                || is_event && named.program.is_empty()
                || matches!(found[..], [LogEvent::Paused(_)])
            {
                self.input.stalls.add(
                    (searched.unwrap_or(&self.input.files[self.file]), place),
                    (line, &named),
                    &found,
                );
            }
        }
        if !is_log {
            return false;
        }
        self.add_end(parsed.host);
        let events = self.change.events_to_keep(found);
        let is_truncated = self.cut.is_some_and(|width| line.chars().count() >= width);
        for event in events {
            let event = if is_truncated {
                self.correct_truncated(event)
            } else {
                Some(event)
            };
            if let Some(event) = event {
                self.append_event(place, &parsed, event);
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
            self.append_event(place, &line, event);
        }
    }

    /// Corrects the event of a truncated line, whose lists of nodes may be incomplete. Returns
    /// `None` if nothing reliable is left.
    fn correct_truncated(&mut self, event: LogEvent) -> Option<LogEvent> {
        match event {
            LogEvent::Ring { id, .. } => self.cut_ring(id),
            LogEvent::Vanished(_) => Some(LogEvent::Vanished(BTreeSet::new())),
            LogEvent::Members(_) | LogEvent::OwnAddress { .. } => None,
            event => Some(event),
        }
    }

    /// Reconstructs a ring whose line was truncated. Since corosync 3.1, the two lists of members
    /// before it show who joined and left.
    fn cut_ring(&mut self, id: String) -> Option<LogEvent> {
        let Some(Content::Log(entries)) = self.continuable_section() else {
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

    /// Appends an event to the log of the line's host, in a new section if necessary.
    fn append_event(&mut self, place: Place, line: &Line<'_>, mut event: LogEvent) {
        self.input.count += weight(&event);
        if self.input.count > ENTRIES_MAX {
            self.drop_oldest_events();
        }
        let host = line.host.map(str::to_owned).or_else(|| self.host.clone());
        let is_same =
            self.is_open
                && self.input.sections.last().is_some_and(|last| {
                    last.host == host && matches!(last.content, Content::Log(_))
                });
        if !is_same {
            self.input.count_host(host.as_deref().unwrap_or_default());
            self.start(place, Content::Log(Vec::new()));
            if let Some(section) = self.input.sections.last_mut() {
                section.host = host;
            }
        }

        let at = line.at.map(|at| at.after(self.clock));
        if let Some(Content::Log(entries)) = self.continuable_section() {
            match event {
                // Only the second daemon has ended, and the first still runs.
                LogEvent::Ended(Some(RUNS_ALREADY_STATUS)) => {
                    event = LogEvent::Message(RUNS_ALREADY.to_owned());
                }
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

    /// Begins a new section.
    fn start(&mut self, place: Place, content: Content) {
        if !matches!(content, Content::Log(_)) {
            self.input.budget.spend(Budget::SECTION);
        }
        let host = self.host.clone();
        self.input.sections.push(Section {
            place,
            host,
            content,
        });
        self.is_open = true;
    }

    /// Returns the content of the last section, if it can be continued.
    fn continuable_section(&mut self) -> Option<&mut Content> {
        let last = self.input.sections.last_mut().filter(|_| self.is_open);
        last.map(|section| &mut section.content)
    }
}

/// Parses a prompt with a known command, such as `root@n1:~# pcs status`. Returns the host's name,
/// if it has one, and the command.
fn parse_prompt(line: &str) -> Option<(Option<&str>, &str)> {
    static PROMPT: LazyLock<Regex> = LazyLock::new(|| {
        let commands = "corosync-|ringwright |pvecm|crm|pcs|ip |ip6?tables|nft |ping |getent |df |journalctl|cat |grep |tail |systemctl ";
        Regex::new(&format!(
            r"^\[?(?:\w+@)?([\w.-]+)?(?:[: ][^\]#$]*)?\]?[#$] *(?:sudo )?((?:{commands}).*)"
        ))
        .expect("a valid expression")
    });
    let found = PROMPT.is_match(line).then(|| PROMPT.captures(line))??;
    Some((
        found.get(1).map(|name| name.as_str()),
        found.get(2)?.as_str(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prompt_contains_host_name() {
        let named = |line| parse_prompt(line).map(|(host, _)| host.unwrap_or_default());
        for line in [
            "n1# corosync-quorumtool -s",
            "root@n1:~# pcs status",
            "[root@n1 ~]# crm_mon -1",
            "n1$ sudo corosync-cfgtool -s",
        ] {
            assert_eq!(named(line), Some("n1"), "{line}");
        }
        assert_eq!(named("# pcs status"), Some(""));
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
            .sections
            .iter()
            .map(|section| (section.host.as_deref(), &section.content))
            .collect();
        assert!(matches!(kinds[0], (Some("n1"), Content::Quorum(quorum)) if quorum.quorate));
        assert!(matches!(
            kinds[1],
            (Some("n3"), Content::Missing(Daemon::Corosync))
        ));
        assert!(matches!(kinds[2], (Some("n2"), Content::Log(entries)) if entries.len() == 1));
        assert_eq!(input.sections[2].place, Place { file: 0, line: 9 });
    }
}

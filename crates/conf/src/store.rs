//! The second stage of parsing: converts a [`Document`] to the flat [`Cmap`] that corosync's parser
//! would store.
//!
//! It walks the lines with a stack of open sections, parses each value according to the schema, and
//! reproduces corosync's special cases, such as numbering the nodes by their position.

use crate::cmap::{Cmap, Entry};
use crate::diagnostic::Report;
use crate::document::{Document, LineKind};
use crate::schema::{self, Key, Kind, join};
use crate::{Span, Value, lookalike, value};

/// The path of a section or key, including all enclosing sections, must be shorter than this.
pub(crate) const PATH_BYTES_LIMIT: usize = 255;

/// Returns the map of all valid keys in `document`, and reports the invalid ones.
pub(crate) fn store(document: &Document, report: &mut Report) -> Cmap {
    let mut store = Store {
        document,
        report,
        cmap: Cmap::default(),
        open: Vec::new(),
        lookalike_sections: Vec::new(),
        has_ringnumber: false,
        has_second_nodelist: false,
    };
    for line in document.lines() {
        match line.kind {
            LineKind::Open { name, .. } => store.open_section(name),
            LineKind::Pair { key, value } => store.handle_pair(Pair { key, value }),
            LineKind::Close => store.close_section(),
            LineKind::OneLineSection { name } => store.unparsed_section(name),
            LineKind::Blank | LineKind::Comment | LineKind::Invalid => {}
        }
    }
    // A missing `}` has already been reported. Close the remaining sections, so that their buffered
    // keys are stored too.
    while !store.open.is_empty() {
        store.close_section();
    }
    store.cmap
}

/// The location of a `key: value` line in the document.
#[derive(Clone, Copy)]
struct Pair {
    /// The location of the key.
    key: Span,
    /// The location of the value.
    value: Span,
}

/// A section that has been opened but not closed yet.
struct OpenSection {
    /// The dotted path of the section.
    path: String,
    /// The location of the section's name.
    name: Span,
    /// How the keys in the section are stored.
    role: SectionKind,
}

/// The kind of a section, which determines the paths under which its keys are stored.
enum SectionKind {
    /// An ordinary section. Its keys are stored under the section's path.
    Plain,
    /// The section `nodelist`. Its own keys are stored as for `Plain`.
    Nodelist {
        /// The number of `node` sections that have been closed so far.
        nodes: usize,
    },
    /// A section `node`. Its keys are stored under `nodelist.node.N`, where N is the number of
    /// nodes closed so far. As in corosync, a section nested in a node also has this role, so
    /// closing it increments N too.
    Node,
    /// A section `interface`. Its keys are buffered until it is closed, because their paths contain
    /// the `linknumber`, which may come last.
    Interface {
        /// The buffered keys, each with its name.
        pairs: Vec<(String, Pair)>,
        /// The buffered `memberaddr` keys of the nested `member` sections.
        members: Vec<Pair>,
    },
    /// A section `member`. Its keys are buffered in the enclosing `Interface`.
    Member,
    /// A section `logger_subsys`. Its keys are buffered until it is closed, and then stored under
    /// the value of `subsys`.
    Subsys(Vec<Pair>),
    /// A section `logging_daemon`. Its keys are buffered until it is closed, and then stored under
    /// the value of `name`.
    Daemon(Vec<Pair>),
    /// The section `uidgid`. Each key grants a user or group access to the daemon.
    Uidgid,
    /// A section whose path is too long, which has already been reported. Its keys aren't stored.
    Dropped,
}

/// The state of the conversion.
struct Store<'a> {
    /// The document that is being converted.
    document: &'a Document,
    /// Receives the errors and warnings.
    report: &'a mut Report,
    /// The keys stored so far.
    cmap: Cmap,
    /// The stack of open sections, outermost first.
    open: Vec<OpenSection>,
    /// The look-alike characters in the names of open sections, each with the section's depth. They
    /// are only reported at the first key inside, because corosync accepts such a section but
    /// rejects its keys.
    lookalike_sections: Vec<(usize, lookalike::Lookalikes)>,
    /// True if a `ringnumber` was seen. Interfaces then overwrite each other, which is reported
    /// separately.
    has_ringnumber: bool,
    /// True if a second nodelist was seen. Its nodes overwrite the first, which is reported
    /// separately.
    has_second_nodelist: bool,
}

impl Store<'_> {
    /// Handles a line that opens a section.
    fn open_section(&mut self, name: Span) {
        let text = self.document.displayed_text(name);
        if let Some(lookalikes) = lookalike::find(self.document.bytes(name), name) {
            self.lookalike_sections.push((self.open.len(), lookalikes));
        }
        let (outer, is_in_dropped_section) = match self.open.last() {
            Some(scope) => (
                scope.path.as_str(),
                matches!(scope.role, SectionKind::Dropped),
            ),
            None => ("", false),
        };
        if is_in_dropped_section || outer.len() + text.len() + 1 >= PATH_BYTES_LIMIT {
            if !is_in_dropped_section {
                self.path_too_long(name);
            }
            return self.open.push(OpenSection {
                path: String::new(),
                name,
                role: SectionKind::Dropped,
            });
        }
        let path = join(outer, &text);
        let role = self.role(&path, name);
        self.cmap.record_section(path.clone(), name);
        self.open.push(OpenSection { path, name, role });
    }

    /// Records a section whose content could not be read.
    fn unparsed_section(&mut self, name: Span) {
        let outer = self.open.last().map_or("", |scope| scope.path.as_str());
        let path = join(outer, &self.document.displayed_text(name));
        if path.len() < PATH_BYTES_LIMIT {
            self.cmap.record_section(path.clone(), name);
            self.cmap.mark_invalid(path);
        }
    }

    /// Determines the role of the section that is being opened, from its path and the enclosing
    /// section.
    fn role(&mut self, path: &str, name: Span) -> SectionKind {
        let outer = self.open.last().map(|scope| &scope.role);
        match (path, outer) {
            (_, Some(SectionKind::Subsys(_) | SectionKind::Daemon(_))) => {
                let message = "only keys are allowed here, not sections";
                self.report.error("section-in-logger", name, message);
                SectionKind::Plain
            }
            ("nodelist", _) => SectionKind::Nodelist { nodes: 0 },
            ("nodelist.node", _) => {
                let position = self.node_count().map_or(0, |nodes| *nodes);
                self.warn_if_second_nodelist(position);
                self.cmap
                    .record_section(format!("nodelist.node.{position}"), name);
                SectionKind::Node
            }
            ("totem.interface", _) => SectionKind::Interface {
                pairs: Vec::new(),
                members: Vec::new(),
            },
            ("logging.logger_subsys", _) => SectionKind::Subsys(Vec::new()),
            ("logging.logging_daemon", _) => SectionKind::Daemon(Vec::new()),
            (_, Some(SectionKind::Node)) => SectionKind::Node,
            ("totem.interface.member", _) | (_, Some(SectionKind::Member)) => SectionKind::Member,
            ("uidgid", _) | (_, Some(SectionKind::Uidgid)) => SectionKind::Uidgid,
            _ => SectionKind::Plain,
        }
    }

    /// Warns once about a second nodelist, whose nodes overwrite those of the first.
    fn warn_if_second_nodelist(&mut self, position: usize) {
        let Some(OpenSection {
            name,
            role: SectionKind::Nodelist { .. },
            ..
        }) = self.open.last()
        else {
            return;
        };
        let first = self.cmap.section("nodelist.node.0");
        if let (0, Some(first), Some(list)) = (position, first, self.cmap.section("nodelist")) {
            self.has_second_nodelist = true;
            let message = "a second `nodelist` does not add to the first: its nodes overwrite those of the first, from the top";
            let help = format!(
                "the node in line {} is overwritten first; list all nodes in the `nodelist` of line {}",
                first.line, list.line
            );
            self.report
                .warn("second-nodelist", *name, message)
                .help(help);
        }
    }

    /// Returns the node count of the open nodelist.
    fn node_count(&mut self) -> Option<&mut usize> {
        self.open
            .iter_mut()
            .rev()
            .find_map(|scope| match &mut scope.role {
                SectionKind::Nodelist { nodes } => Some(nodes),
                _ => None,
            })
    }

    /// Reports look-alike characters in the names of a key and its sections: corosync does not
    /// store such keys.
    fn reject_lookalikes(&mut self, key: Span) {
        let lookalikes = lookalike::find(self.document.bytes(key), key);
        let names = self
            .lookalike_sections
            .drain(..)
            .map(|(_, lookalikes)| lookalikes)
            .chain(lookalikes);
        for lookalikes in names {
            let message = format!("{lookalikes}: corosync takes this for part of the name");
            self.report.error("look-alike", lookalikes.span, message);
        }
    }

    /// Handles a `key: value` line: stores it, or buffers it until its section is closed.
    fn handle_pair(&mut self, pair: Pair) {
        self.reject_lookalikes(pair.key);
        let mut key = self.document.displayed_text(pair.key);
        if key.is_empty() {
            key.push(':'); // corosync stores an empty key under this name.
        }
        let section = self.open.last().map_or("", |scope| &scope.path);
        if section.len() + key.len() + 1 >= PATH_BYTES_LIMIT {
            return self.path_too_long(pair.key);
        }
        let Some(scope) = self.open.last_mut() else {
            return self.store_plain_key("", &key, pair);
        };
        match &mut scope.role {
            SectionKind::Plain | SectionKind::Nodelist { .. } => {
                let section = scope.path.clone();
                self.store_plain_key(&section, &key, pair);
            }
            SectionKind::Interface { pairs, .. } => {
                self.has_ringnumber |= key == "ringnumber";
                match schema::key_at(&format!("totem.interface.{key}")) {
                    Some(row) if row.obsolete.is_none() => pairs.push((key, pair)),
                    row => self.put(format!("totem.interface.{key}"), row, pair),
                }
            }
            SectionKind::Node => self.store_node_key(&key, pair),
            SectionKind::Member => self.buffer_member(&key, pair),
            SectionKind::Subsys(pairs) | SectionKind::Daemon(pairs) => pairs.push(pair),
            SectionKind::Uidgid => self.store_permission(&key, pair),
            SectionKind::Dropped => {}
        }
    }

    /// Stores a key of an ordinary section.
    fn store_plain_key(&mut self, section: &str, key: &str, pair: Pair) {
        let path = join(section, key);
        // corosync stores a dotted key, such as `totem.token: 5` at the top level, under the
        // expected path but as text.
        let row = if key.contains('.') {
            None
        } else {
            schema::key_at(&path)
        };
        self.put(path, row, pair);
    }

    fn store_node_key(&mut self, key: &str, pair: Pair) {
        let row = schema::key_at(&format!("nodelist.node.{key}"));
        let position = self.node_count().map_or(0, |nodes| *nodes);
        self.put(format!("nodelist.node.{position}.{key}"), row, pair);
    }

    /// Buffers a `memberaddr` in the enclosing interface, and rejects any other key.
    fn buffer_member(&mut self, key: &str, pair: Pair) {
        if key != "memberaddr" {
            let message =
                format!("`{key}` is not allowed in a `member` section: only `memberaddr` is");
            self.report.error("member-key", pair.key, message);
            return;
        }
        let interface = self
            .open
            .iter_mut()
            .rev()
            .find_map(|scope| match &mut scope.role {
                SectionKind::Interface { members, .. } => Some(members),
                _ => None,
            });
        if let Some(members) = interface {
            members.push(pair);
        }
    }

    /// Stores `uid: 5` as `uidgid.config.uid.5`. Names are stored as they are and resolved later.
    fn store_permission(&mut self, key: &str, pair: Pair) {
        let name = self.document.displayed_text(pair.value);
        if let Some(lookalikes) = lookalike::find(self.document.bytes(pair.value), pair.value) {
            let message = format!("{lookalikes}: no user or group has such a name");
            self.report.error("look-alike", lookalikes.span, message);
        }
        match key {
            "uid" | "gid" if name.is_empty() || name.starts_with('-') => {
                let message = format!("`{key}` needs a number or a name, found \"{name}\"");
                self.report.error("uidgid-value", pair.value, message);
            }
            "uid" | "gid" => {
                let path = format!("uidgid.config.{key}.{name}");
                let entry = Entry {
                    value: Value::U8(1),
                    key_span: pair.key,
                    span: pair.value,
                    schema_key: None,
                };
                self.cmap.insert(path, entry);
            }
            _ => {
                let message =
                    format!("`{key}` is not allowed in `uidgid`: only `uid` and `gid` are");
                self.report.error("uidgid-key", pair.key, message);
            }
        }
    }

    /// Handles a `}`: stores the keys that the section has buffered, or advances to the next node.
    fn close_section(&mut self) {
        let Some(scope) = self.open.pop() else { return };
        self.lookalike_sections
            .pop_if(|(depth, _)| *depth == self.open.len());
        match scope.role {
            SectionKind::Node => {
                if let Some(nodes) = self.node_count() {
                    *nodes += 1;
                }
            }
            SectionKind::Interface { pairs, members } => self.store_interface(&pairs, &members),
            SectionKind::Subsys(pairs) => self.store_subsystem(scope.name, &pairs),
            SectionKind::Daemon(pairs) => self.store_logging_daemon(scope.name, &pairs),
            SectionKind::Plain
            | SectionKind::Nodelist { .. }
            | SectionKind::Member
            | SectionKind::Uidgid
            | SectionKind::Dropped => {}
        }
    }

    /// Stores the buffered keys of an `interface` section under its link number, which is 0 by
    /// default.
    fn store_interface(&mut self, pairs: &[(String, Pair)], members: &[Pair]) {
        let mut link = 0;
        for (key, pair) in pairs.iter().filter(|(key, _)| key == "linknumber") {
            let row = schema::key_at("totem.interface.linknumber");
            if let Some(Value::U8(number)) = self.parse_value(row, key, *pair) {
                link = number;
            }
        }
        for (key, pair) in pairs.iter().filter(|(key, _)| key != "linknumber") {
            let row = schema::key_at(&format!("totem.interface.{key}"));
            self.put(format!("totem.interface.{link}.{key}"), row, *pair);
        }
        // corosync numbers the members in reverse order.
        for (position, pair) in members.iter().rev().enumerate() {
            self.put(
                format!("totem.interface.{link}.member.{position}"),
                None,
                *pair,
            );
        }
    }

    /// Stores the buffered keys of a `logger_subsys` section under the name of its subsystem.
    fn store_subsystem(&mut self, section: Span, pairs: &[Pair]) {
        let Some(subsys) = self.last_value(pairs, "subsys") else {
            let message = "`logger_subsys` needs a key `subsys` that names the subsystem";
            self.report.error("logger-subsys", section, message);
            return;
        };
        self.store_logging_keys(&format!("logging.logger_subsys.{subsys}"), pairs);
    }

    /// Stores the buffered keys of a `logging_daemon` section. Those for the daemon `corosync` are
    /// stored as if they were in `logging` or `logger_subsys`; those for other daemons are stored
    /// under the daemon's name.
    fn store_logging_daemon(&mut self, section: Span, pairs: &[Pair]) {
        let Some(name) = self.last_value(pairs, "name") else {
            let message = "`logging_daemon` needs a key `name` that names the daemon";
            self.report.error("logging-daemon", section, message);
            return;
        };
        let is_name = |pair: &&Pair| self.document.displayed_text(pair.key) == "name";
        let unnamed: Vec<Pair> = pairs
            .iter()
            .filter(|pair| !is_name(pair))
            .copied()
            .collect();
        match (name.as_str(), self.last_value(pairs, "subsys")) {
            ("corosync", None) => self.store_logging_keys("logging", &unnamed),
            ("corosync", Some(subsys)) => {
                self.store_logging_keys(&format!("logging.logger_subsys.{subsys}"), &unnamed);
            }
            (other, None) => {
                self.store_logging_keys(&format!("logging.logging_daemon.{other}"), pairs);
            }
            (other, Some(subsys)) => {
                self.store_logging_keys(&format!("logging.logging_daemon.{other}.{subsys}"), pairs);
            }
        }
    }

    /// Stores logging keys under the path `section`. Keys for other daemons aren't type-checked.
    fn store_logging_keys(&mut self, section: &str, pairs: &[Pair]) {
        let ours = !section.starts_with("logging.logging_daemon.");
        for &pair in pairs {
            let key = self.document.displayed_text(pair.key);
            let row = if ours {
                schema::logging_key(&key)
            } else {
                None
            };
            self.put(format!("{section}.{key}"), row, pair);
        }
    }

    fn last_value(&self, pairs: &[Pair], key: &str) -> Option<String> {
        let pair = pairs
            .iter()
            .rfind(|pair| self.document.displayed_text(pair.key) == key)?;
        Some(self.document.text(pair.value).into_owned())
    }

    /// Stores a key, unless its name or value is invalid.
    fn put(&mut self, path: String, row: Option<&'static Key>, pair: Pair) {
        if !schema::can_store(&path) {
            let message = format!(
                "`{path}` is not a valid key: keys have 3 or more of A-Z a-z 0-9 . _ - / :"
            );
            self.report.error("key-name", pair.key, message);
            return;
        }
        if let Some(value) = self.parse_value(row, &path, pair) {
            let entry = Entry {
                value,
                key_span: pair.key,
                span: pair.value,
                schema_key: row,
            };
            self.warn_if_overridden(&path, &entry);
            self.cmap.insert(path, entry);
        }
    }

    /// Warns if a key is set again with another value. The last one counts, also across sections
    /// with the same name.
    fn warn_if_overridden(&mut self, path: &str, new: &Entry) {
        let reported = path.starts_with("nodelist.node.") && self.has_second_nodelist
            || path.starts_with("totem.interface.") && self.has_ringnumber;
        let known = new.schema_key.is_some_and(|row| row.obsolete.is_none());
        if let Some(old) = self.cmap.get(path)
            && old.value != new.value
            && known
            && !reported
        {
            let key = path.rsplit('.').next().unwrap_or(path);
            let message = format!(
                "this `{key}` has no effect: it is set again in line {}, and the last one wins",
                new.span.line
            );
            self.report.warn("key-twice", old.span, message);
        }
    }

    /// Parses a value according to the type of its key. Reports an invalid value and returns
    /// `None`, unless the value is only invalid because of look-alike characters: then it reports
    /// these, and returns the intended value.
    fn parse_value(&mut self, row: Option<&Key>, path: &str, pair: Pair) -> Option<Value> {
        let text = self.document.text(pair.value);
        let kind = row.map_or(Kind::Text, |row| row.kind);
        let key = path.rsplit('.').next().unwrap_or(path);
        let lookalikes = lookalike::find(self.document.bytes(pair.value), pair.value);
        let expected = match value::read(kind, &text) {
            Ok(value) if kind == Kind::Text && row.is_some() => {
                return Some(
                    self.check_text_value(path, pair, lookalikes)
                        .unwrap_or(value),
                );
            }
            Ok(value) => return Some(value),
            Err(expected) => expected,
        };
        let seen = lookalikes.and_then(|lookalikes| {
            Some((
                lookalikes,
                value::read(kind, &self.document.displayed_text(pair.value)).ok()?,
            ))
        });
        if let Some((lookalikes, value)) = seen {
            let message =
                format!("{lookalikes}: corosync takes this for part of the value of `{key}`");
            self.report.error("look-alike", lookalikes.span, message);
            return Some(value);
        }
        let message = format!("`{key}` must be {expected}, found \"{text}\"");
        let found = self.report.error("wrong-value", pair.value, message);
        found.since(schema::rejected_since(path, &text));
        if let Some(help) = value::suggest_correction(key, kind, &text) {
            found.help(help);
        }
        self.cmap.mark_invalid(path.to_owned());
        None
    }

    /// Reports look-alike characters, quotes and trailing comments in a text value, all of which
    /// corosync takes literally. Returns the intended value if it should replace the literal one,
    /// which is only the case for addresses.
    fn check_text_value(
        &mut self,
        path: &str,
        pair: Pair,
        lookalikes: Option<lookalike::Lookalikes>,
    ) -> Option<Value> {
        let key = path.rsplit('.').next().unwrap_or(path);
        if let Some(lookalikes) = lookalikes {
            if schema::ring_number(key).is_some() {
                let message = format!("{lookalikes}: an address cannot contain this");
                self.report.error("look-alike", lookalikes.span, message);
                return Some(Value::Str(self.document.displayed_text(pair.value)));
            }
            let message = format!("{lookalikes}: this is part of the value of `{key}`");
            self.report
                .warn("look-alike-text", lookalikes.span, message);
        } else if let [quote @ (b'"' | b'\''), inside @ .., last] = self.document.bytes(pair.value)
            && quote == last
            && schema::ring_number(key).is_none()
            && !path.starts_with("totem.interface.")
        {
            let inside = String::from_utf8_lossy(inside);
            let message = format!("the quotes are part of the value of `{key}`");
            let found = self.report.warn("quotes", pair.value, message);
            found.help(format!("write `{key}: {inside}`"));
        } else if ["name", "cluster_name"].contains(&key)
            && let text = self.document.displayed_text(pair.value)
            && let Some((before, comment)) = text.split_once(" #")
        {
            let message = format!("`#{comment}` is not a comment but part of the value of `{key}`");
            let found = self.report.warn("comment-in-value", pair.value, message);
            let before = before.trim_end();
            found.help(format!(
                "write `{key}: {before}`, and the comment on a line of its own"
            ));
        }
        None
    }

    fn path_too_long(&mut self, name: Span) {
        let message = format!(
            "the name is too long: with its sections it must stay below {PATH_BYTES_LIMIT} bytes"
        );
        self.report.error("name-too-long", name, message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_in_a_logger_are_rejected() {
        let (document, _) = Document::parse("corosync.conf", "tags {\n}\n");
        let LineKind::Open { name, .. } = document.lines()[0].kind else {
            panic!("the line opens a section");
        };
        for role in [
            SectionKind::Subsys(Vec::new()),
            SectionKind::Daemon(Vec::new()),
        ] {
            let mut report = Report::new("corosync.conf");
            let logger = OpenSection {
                path: "logging.logger".into(),
                name,
                role,
            };
            let mut store = Store {
                document: &document,
                report: &mut report,
                cmap: Cmap::default(),
                open: vec![logger],
                lookalike_sections: Vec::new(),
                has_ringnumber: false,
                has_second_nodelist: false,
            };
            store.open_section(name);
            let codes: Vec<_> = report.finish().iter().map(|found| found.code).collect();
            assert_eq!(codes, ["section-in-logger"]);
        }
    }
}

//! Scripts as text, with one command and its time per line, so that schedules can be stored, shown,
//! shortened and run again.
//!
//! ```
//! use ringwright_step::script::text;
//!
//! let script = text::parse("
//!     0s   start 1 lost
//!     10s  cut 1 <> 2,3           # both directions; `1 > 2,3` is one direction
//!     12s  link 2 > 3 loss=300    # permille, or 30%
//!     20s  heal
//! ").unwrap();
//! assert_eq!(script.len(), 5); // a line with <> is two commands
//! assert_eq!(text::parse(&text::print(&script)).unwrap(), script);
//! assert_eq!(text::parse("0s start 1 lost; 1s crash 1").unwrap().len(), 2);
//! ```
//!
//! [`COMMANDS`] lists every command with its syntax and an example.

use std::fmt;
use std::sync::LazyLock;

use ringwright_totem::NodeId;
use ringwright_totem::ring::PhaseName;
use ringwright_totem::wire::Kind;

use super::words::{Expected, Nodes, Time, Words, hex, instant, permille, time, unhex};
use super::{COMMANDS, CommandSyntax, End, Link, QdeviceChange, Script, ScriptCommand, Store};

/// A syntax error in a script.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{line}:{column}: expected {expected}{}", usage_hint(*.syntax))]
pub struct Error {
    /// The line, from 1.
    pub line: usize,
    /// The column, from 1.
    pub column: usize,
    /// The expected input.
    pub expected: Expected,
    /// The command being parsed, if known.
    pub syntax: Option<&'static CommandSyntax>,
}

/// Returns the end of an error message, which quotes the usage of the command if it is known.
fn usage_hint(syntax: Option<&CommandSyntax>) -> String {
    syntax.map_or_else(String::new, |it| format!("; the command is `{}`", it.usage))
}

/// A parse error without its position, which [`parse`] adds: what was expected, and the command
/// being parsed.
struct UnplacedError(Expected, Option<&'static CommandSyntax>);

impl From<Expected> for UnplacedError {
    fn from(expected: Expected) -> Self {
        Self(expected, None)
    }
}

/// Parses a script; `#` starts a comment, `;` separates commands on one line. The result is sorted
/// by time.
pub fn parse(text: &str) -> Result<Script, Error> {
    let mut script = Script::new();
    for (number, line) in text.lines().enumerate() {
        let line = line.split('#').next().unwrap_or_default();
        let mut offset = 0;
        for part in line.split(';') {
            let mut words = Words::new(part);
            let result = entry(&mut words, &mut script);
            result.map_err(|UnplacedError(expected, syntax)| Error {
                line: number + 1,
                column: offset + words.column(),
                expected,
                syntax,
            })?;
            offset += part.chars().count() + 1;
        }
    }
    script.sort_by_key(|(at, _)| *at);
    Ok(script)
}

/// Formats a script for [`parse`], one command per line.
#[must_use]
pub fn print(script: &Script) -> String {
    let lines = script.iter().map(|(at, command)| {
        format!(
            "{} {command}\n",
            Time(at.since(ringwright_totem::Instant::ZERO))
        )
    });
    lines.collect()
}

/// Formats a script for [`parse`] on one line.
#[must_use]
pub fn one_line(script: &Script) -> String {
    print(script).trim_end().replace('\n', "; ")
}

/// Parses a time and a command, and appends the result to `script`. An empty part is skipped.
fn entry(words: &mut Words<'_>, script: &mut Script) -> Result<(), UnplacedError> {
    if words.is_empty() {
        return Ok(());
    }
    let at = words.read("a time, such as 10s or 250ms", instant)?;
    let commands = command(words)?;
    script.extend(commands.into_iter().map(|command| (at, command)));
    Ok(())
}

/// Parses a command and its arguments.
fn command(words: &mut Words<'_>) -> Result<Vec<ScriptCommand>, UnplacedError> {
    let syntax = words.read(expected_commands(), CommandSyntax::find)?;
    let commands = arguments(syntax.name(), words).and_then(|commands| {
        let is_over = words.is_empty();
        is_over
            .then_some(commands)
            .ok_or("the end of the command".into())
    });
    // If the error is in the nested command of a `when`, that command's syntax is the more helpful
    // one to show.
    commands
        .map_err(|UnplacedError(expected, within)| UnplacedError(expected, within.or(Some(syntax))))
}

/// Returns `a command: start, stop …`, which is built only once.
fn expected_commands() -> Expected {
    static KNOWN: LazyLock<String> = LazyLock::new(|| {
        let names: Vec<&str> = COMMANDS.iter().map(CommandSyntax::name).collect();
        format!("a command: {}", names.join(", "))
    });
    &KNOWN
}

/// Parses the arguments of the command `name`. A command with `<>` yields one command for each
/// direction.
fn arguments(name: &str, words: &mut Words<'_>) -> Result<Vec<ScriptCommand>, UnplacedError> {
    let one = match name {
        "cut" => return Ok(directions(words, |_| Ok(Link::cut()))?),
        "mend" => return Ok(directions(words, |_| Ok(Link::default()))?),
        "link" => return Ok(directions(words, link)?),
        "start" => ScriptCommand::Start {
            node: words.node()?,
            store: if words.is_empty() {
                Store::Kept
            } else {
                words.read("kept or lost", store)?
            },
        },
        "crash" => ScriptCommand::Crash(words.node()?),
        "crash-at-store" => ScriptCommand::CrashAtStore {
            node: words.node()?,
            durable: words.read("durable or lost", |word| {
                one_of(word, [("durable", true), ("lost", false)])
            })?,
        },
        "when" => {
            let (node, phase) = (words.node()?, words.read("a phase, such as gather", phase)?);
            let [then] =
                <[ScriptCommand; 1]>::try_from(command(words)?).map_err(|_| "one command")?;
            ScriptCommand::When {
                node,
                phase,
                then: Box::new(then),
            }
        }
        "stop" => ScriptCommand::Leave(words.node()?),
        "restart" => ScriptCommand::Restart(words.node()?),
        "reload" => ScriptCommand::Reload(words.node()?),
        "pause" => ScriptCommand::Pause(words.node()?),
        "stall" => ScriptCommand::Stall(words.node()?),
        "resume" => ScriptCommand::Resume(words.node()?),
        "heal" => ScriptCommand::Heal,
        "lose" => {
            let (count, kind) = (words.number()?, words.read("a kind of frame", kind)?);
            words.read("to", |word| (word == "to").then_some(()))?;
            ScriptCommand::DropNext {
                to: words.node()?,
                kind,
                count,
            }
        }
        "down" => ScriptCommand::Down(words.node()?),
        "flush" => ScriptCommand::Flush(words.node()?),
        "up" => ScriptCommand::Up(words.node()?),
        "twin" => ScriptCommand::Twin {
            of: words.node()?,
            on: words.read("on or off", |word| {
                one_of(word, [("on", true), ("off", false)])
            })?,
        },
        "forget" => ScriptCommand::Forget(words.nodes()?),
        _ => parse_machine_command(name, words)?,
    };
    Ok(vec![one])
}

/// Parses the commands that change a machine's disk, software, files or quorum device. Any other
/// name is passed on to [`parse_process_command`].
fn parse_machine_command(name: &str, words: &mut Words<'_>) -> Result<ScriptCommand, Expected> {
    Ok(match name {
        "disk" => ScriptCommand::Disk {
            node: words.node()?,
            sync_time: words.read("a time, such as 2s", time)?,
        },
        "install" => ScriptCommand::Install {
            node: words.node()?,
            implementation: words
                .read("a program, such as ringwright", |word| word.parse().ok())?,
        },
        "key" => ScriptCommand::Key {
            node: words.node()?,
            key: words.number()?,
        },
        "file" => ScriptCommand::File {
            node: words.node()?,
            name: name_of("a file's name", words)?,
        },
        "qdevice" => ScriptCommand::Qdevice {
            node: words.node()?,
            change: words.read("cut, mend, kill, start, pause or resume", |word| {
                one_of(word, QdeviceChange::WORDS)
            })?,
        },
        "qnetd" => ScriptCommand::Qnetd {
            runs: words.read("kill or start", |word| {
                one_of(word, [("kill", false), ("start", true)])
            })?,
        },
        "inject" => ScriptCommand::Inject {
            to: words.node()?,
            bytes: words.read("bytes in hexadecimal", unhex)?,
        },
        _ => parse_process_command(name, words)?,
    })
}

/// Parses the commands `join`, `quit` and `send`, which are actions of a client process.
fn parse_process_command(name: &str, words: &mut Words<'_>) -> Result<ScriptCommand, Expected> {
    let (node, pid) = words.read("a process, such as 1:1", |word| {
        let (node, pid) = word.split_once(':')?;
        Some((NodeId(node.parse().ok()?), pid.parse().ok()?))
    })?;
    let group = name_of("a group's name", words)?;
    Ok(match name {
        "join" => ScriptCommand::Join { node, pid, group },
        "quit" => ScriptCommand::Quit { node, pid, group },
        _ => ScriptCommand::Send {
            node,
            pid,
            group,
            len: words.read("a length in bytes", |word| word.parse().ok())?,
        },
    })
}

fn name_of(expected: Expected, words: &mut Words<'_>) -> Result<String, Expected> {
    words.read(expected, |word| Some(word.to_owned()))
}

/// Parses `A > B` or `A <> B`, and the link properties.
fn directions(
    words: &mut Words<'_>,
    link: impl FnOnce(&mut Words<'_>) -> Result<Link, Expected>,
) -> Result<Vec<ScriptCommand>, Expected> {
    let from = words.nodes()?;
    let both = words.read("> or <>", |word| one_of(word, [(">", false), ("<>", true)]))?;
    let to = words.nodes()?;
    let link = link(words)?;
    let forward = ScriptCommand::Link {
        from: from.clone(),
        to: to.clone(),
        link: link.clone(),
    };
    let back = both.then_some(ScriptCommand::Link {
        from: to,
        to: from,
        link,
    });
    Ok([forward].into_iter().chain(back).collect())
}

fn link(words: &mut Words<'_>) -> Result<Link, Expected> {
    let mut link = Link::default();
    while let Some(word) = words.peek() {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        words.read(expected_value(key), |_| set(&mut link, key, value))?;
    }
    Ok(link)
}

/// Sets the link property `key`. Returns `None` if the key is unknown or the value is invalid.
fn set(link: &mut Link, key: &str, value: &str) -> Option<()> {
    match key {
        "cut" if value.is_empty() => link.cut = true,
        "loss" => link.loss = permille(value)?,
        "duplicate" => link.duplicate = permille(value)?,
        "reorder" => link.reorder = permille(value)?,
        "delay" => link.delay = time(value)?,
        "jitter" => link.jitter = time(value)?,
        "late" => link.late = time(value)?,
        "len" => link.len_max = value.parse().ok()?,
        "late-len" => link.late_len = value.parse().ok()?,
        "rate" => link.rate = value.parse().ok()?,
        "queue" => link.queue = time(value)?,
        "shared" if value == "sender" => link.shared = Some(End::Sender),
        "shared" if value == "receiver" => link.shared = Some(End::Receiver),
        "ping-loss" => link.ping_loss = permille(value)?,
        "only" => link.only = Some(value.parse().ok()?),
        _ => return None,
    }
    Some(())
}

/// Describes the expected value of a link property.
fn expected_value(key: &str) -> Expected {
    match key {
        "loss" | "duplicate" | "reorder" | "ping-loss" => {
            "a share in permille, 0 to 1000, or in percent, such as loss=200 or loss=20%"
        }
        "delay" | "jitter" | "late" | "queue" => "a time, such as delay=5ms",
        "len" | "late-len" => "a length in bytes, such as len=1400",
        "rate" => "a bandwidth in kbit/s, such as rate=2000",
        "shared" => "sender or receiver",
        "only" => "the number of a link of knet, such as only=1",
        _ => {
            "cut, loss=, duplicate=, reorder=, delay=, jitter=, late=, late-len=, len=, rate=, queue=, shared=, ping-loss= or only="
        }
    }
}

fn one_of<T, const N: usize>(word: &str, known: [(&str, T); N]) -> Option<T> {
    known
        .into_iter()
        .find(|(name, _)| *name == word)
        .map(|(_, value)| value)
}

fn store(word: &str) -> Option<Store> {
    one_of(word, [("kept", Store::Kept), ("lost", Store::Lost)])
}

fn phase(word: &str) -> Option<PhaseName> {
    let all = [
        PhaseName::Gather,
        PhaseName::Commit,
        PhaseName::Recovery,
        PhaseName::Operational,
    ];
    all.into_iter().find(|phase| phase.to_string() == word)
}

fn kind(word: &str) -> Option<Kind> {
    Kind::ALL
        .into_iter()
        .find(|kind| format!("{kind:?}").eq_ignore_ascii_case(word))
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let perfect = Self::default();
        if self.cut {
            f.write_str(" cut")?;
        }
        let numbers = [
            ("loss", self.loss),
            ("duplicate", self.duplicate),
            ("reorder", self.reorder),
            ("rate", self.rate),
            ("ping-loss", self.ping_loss),
        ];
        for (name, value) in numbers.into_iter().filter(|(_, value)| *value > 0) {
            write!(f, " {name}={value}")?;
        }
        for (name, value, usual) in [
            ("delay", self.delay, perfect.delay),
            ("jitter", self.jitter, perfect.jitter),
            ("late", self.late, perfect.late),
            ("queue", self.queue, perfect.queue),
        ] {
            if value != usual {
                write!(f, " {name}={}", Time(value))?;
            }
        }
        for (name, len) in [("late-len", self.late_len), ("len", self.len_max)] {
            if len != usize::MAX {
                write!(f, " {name}={len}")?;
            }
        }
        match self.shared {
            Some(End::Sender) => f.write_str(" shared=sender")?,
            Some(End::Receiver) => f.write_str(" shared=receiver")?,
            None => {}
        }
        if let Some(link) = self.only {
            write!(f, " only={link}")?;
        }
        Ok(())
    }
}

impl fmt::Display for ScriptCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start { node, store } => match store {
                Store::Kept => write!(f, "start {node}"),
                Store::Lost => write!(f, "start {node} lost"),
            },
            Self::Crash(node) => write!(f, "crash {node}"),
            Self::CrashAtStore { node, durable } => {
                let what = if *durable { "durable" } else { "lost" };
                write!(f, "crash-at-store {node} {what}")
            }
            Self::When { node, phase, then } => write!(f, "when {node} {phase} {then}"),
            Self::Leave(node) => write!(f, "stop {node}"),
            Self::Restart(node) => write!(f, "restart {node}"),
            Self::Reload(node) => write!(f, "reload {node}"),
            Self::Pause(node) => write!(f, "pause {node}"),
            Self::Stall(node) => write!(f, "stall {node}"),
            Self::Resume(node) => write!(f, "resume {node}"),
            Self::Link { from, to, link } => {
                let (from, to) = (Nodes(from), Nodes(to));
                if *link == Link::cut() {
                    write!(f, "cut {from} > {to}")
                } else if *link == Link::default() {
                    write!(f, "mend {from} > {to}")
                } else {
                    write!(f, "link {from} > {to}{link}")
                }
            }
            Self::Heal => f.write_str("heal"),
            Self::DropNext { to, kind, count } => {
                let kind = format!("{kind:?}").to_lowercase();
                write!(f, "lose {count} {kind} to {to}")
            }
            Self::Down(node) => write!(f, "down {node}"),
            Self::Flush(node) => write!(f, "flush {node}"),
            Self::Up(node) => write!(f, "up {node}"),
            Self::Twin { of, on } => write!(f, "twin {of} {}", if *on { "on" } else { "off" }),
            Self::Forget(nodes) => write!(f, "forget {}", Nodes(nodes)),
            Self::Disk { node, sync_time } => write!(f, "disk {node} {}", Time(*sync_time)),
            Self::Install {
                node,
                implementation,
            } => write!(f, "install {node} {}", implementation.name()),
            Self::Key { node, key } => write!(f, "key {node} {key}"),
            Self::File { node, name } => write!(f, "file {node} {name}"),
            Self::Qdevice { node, change } => {
                write!(f, "qdevice {node} {}", format!("{change:?}").to_lowercase())
            }
            Self::Qnetd { runs } => write!(f, "qnetd {}", if *runs { "start" } else { "kill" }),
            Self::Inject { to, bytes } => write!(f, "inject {to} {}", hex(bytes)),
            Self::Join { node, pid, group } => write!(f, "join {node}:{pid} {group}"),
            Self::Quit { node, pid, group } => write!(f, "quit {node}:{pid} {group}"),
            Self::Send {
                node,
                pid,
                group,
                len,
            } => write!(f, "send {node}:{pid} {group} {len}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Schedule;

    #[test]
    fn every_command_round_trips() {
        let text = "0s start 1\n0s start 2 lost\n50ms stop 1\n1.5s restart 2\n1.5s crash 1\n2s crash-at-store 1 durable\n\
            2s when 1 recovery pause 2\n3s resume 2\n3s cut 1 > 2,3\n3s mend 1 > 2,3\n\
            4s link 1,2 > 3 cut loss=1 duplicate=2 reorder=3 delay=4us jitter=5ms late=6ms len=600 only=1\n4s heal\n5s lose 2 mcast to 1\n\
            6s down 1\n6s flush 1\n6s up 1\n7s twin 1 on\n7s twin 1 off\n7s forget 2,3\n8s key 1 2\n8s file 1 other.conf\n8s reload 1\n\
            9s inject 1 00ff\n9s join 1:1 red\n9s send 1:1 red 200\n9s quit 1:1 red\n\
            10s link 1 > 2 rate=2000 ping-loss=900 queue=20ms late-len=400 shared=sender\n10s stall 1\n10s disk 1 2s\n10s install 1 corosync-3.1.7\n\
            11s qdevice 1 cut\n11s qdevice 2 pause\n11s qnetd kill\n12s qnetd start\n";
        let script = parse(text).expect("a script");
        assert_eq!(print(&script), text);
        assert_eq!(parse(&one_line(&script)).as_ref(), Ok(&script));
    }

    #[test]
    fn random_schedules_round_trip() {
        for (seed, schedule) in (0..70).zip(Schedule::ALL.into_iter().cycle()) {
            let script = schedule.draw(seed, None).script;
            assert!(
                parse(&print(&script)).as_ref() == Ok(&script),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn errors_have_a_position() {
        for (text, place) in [
            ("start 1", (1, 1)),
            ("0s start 1; 1s  flap 2", (1, 17)),
            ("\n  0s start one", (2, 12)),
            ("0s heal 3", (1, 9)),
            ("0s cut 1 - 2", (1, 10)),
            ("0s link 1 > 2 loss=1001", (1, 15)),
            ("0s when 1 gather cut 1 <> 2", (1, 28)),
        ] {
            let error = parse(text).expect_err(text);
            assert_eq!((error.line, error.column), place, "{text}: {error}");
        }
    }

    #[test]
    fn errors_show_the_expected_syntax() {
        for (text, expected) in [
            ("0s flap 1", "expected a command: start, stop, restart"),
            (
                "0s twin 1",
                "expected on or off; the command is `twin NODE on|off`",
            ),
            ("0s when 1 gather pause x", "the command is `pause NODE`"),
            ("0s link 1 > 2 loss=2000", "a share in permille"),
            ("0s link 1 > 2 loss=20.25%", "or in percent"),
        ] {
            let error = parse(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn shares_are_in_permille_or_percent() {
        let read =
            |share: &str| print(&parse(&format!("0s link 1 > 2 loss={share}")).expect(share));
        assert_eq!(read("20%"), read("200"));
        assert_eq!(read("0.5%"), read("5"));
        assert_eq!(read("100%"), read("1000"));
    }
}

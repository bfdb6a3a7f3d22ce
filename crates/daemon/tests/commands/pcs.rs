//! Compatibility with pcs: `pcs -f FILE` and `ringwright … -f FILE` make the same changes for the
//! same arguments.
//!
//! The results of pcs 0.11.5 are recorded, as running it takes minutes.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use ringwright_scheduler::cib::Cib;
use similar::TextDiff;

const EMPTY: &str = "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.8\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\">
  <configuration>
    <crm_config/>
    <nodes>
      <node id=\"1\" uname=\"primary\"/>
      <node id=\"2\" uname=\"secondary\"/>
      <node id=\"3\" uname=\"terciary\"/>
    </nodes>
    <resources/>
    <constraints/>
  </configuration>
  <status/>
</cib>
";

/// Files of commands, each followed by the diff of the configuration that pcs makes, or by
/// `refused`. The commands of a file run one after another on the same configuration.
const RECORDED: &str = "tests/commands/pcs/lines";

/// Marks a command that pcs accepts and ringwright refuses, as it would have no effect or an
/// unintended one.
const STRICTER: &str = "! ";

/// A command and the change that it makes.
#[derive(Clone, Debug)]
struct Line {
    begin: &'static str,
    words: String,
    made: String,
    /// The program's output. It isn't recorded for pcs.
    said: String,
}

/// Returns the files with their lines.
fn recorded() -> Vec<(PathBuf, Vec<Line>)> {
    let files = std::fs::read_dir(RECORDED).unwrap();
    let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    files.sort();
    let with_lines = |path: PathBuf| (path.clone(), read(&path));
    files.into_iter().map(with_lines).collect()
}

fn read(path: &Path) -> Vec<Line> {
    let text = std::fs::read_to_string(path).unwrap();
    let mut list: Vec<Line> = Vec::new();
    for line in text.lines() {
        let mut begins = ["$ ", STRICTER].into_iter();
        let found = begins.find_map(|begin| Some((begin, line.strip_prefix(begin)?)));
        if let Some((begin, words)) = found {
            list.push(Line {
                begin,
                words: words.to_owned(),
                made: String::new(),
                said: String::new(),
            });
        } else if let Some(last) = list.last_mut() {
            last.made += line;
            last.made += "\n";
        }
    }
    list
}

/// Runs the commands of all files, one thread per file.
fn play_all(program: &str, files: &[(PathBuf, Vec<Line>)]) -> Vec<Vec<Line>> {
    std::thread::scope(|scope| {
        let play = |lines| scope.spawn(move || play(program, lines));
        let threads: Vec<_> = files.iter().map(|(_, lines)| play(lines)).collect();
        let made = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
        made.map(|made| made.unwrap()).collect()
    })
}

/// Runs the commands with `program`, one after another on the same file. Returns them with the
/// changes made.
fn play(program: &str, lines: &[Line]) -> Vec<Line> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cib.xml");
    std::fs::write(&file, EMPTY).unwrap();
    let mut played = Vec::new();
    for line in lines {
        let (text, before) = (std::fs::read(&file).unwrap(), normalized(&file));
        let words = &line.words;
        let output = run(program, &file, words);
        let made = if !output.status.success() {
            assert!(!output.stderr.is_empty(), "{words} fails without a message");
            assert_eq!(std::fs::read(&file).unwrap(), text, "{words}");
            let by_us = line.begin == STRICTER && program != "pcs";
            if by_us { "" } else { "refused\n" }.to_owned()
        } else if line.begin == STRICTER && program == "pcs" {
            std::fs::write(&file, text).unwrap();
            String::new()
        } else {
            let after = normalized(&file);
            let changes = TextDiff::from_lines(&before, &after);
            let changes = changes.unified_diff().context_radius(0).to_string();
            let is_stricter = line.begin == STRICTER;
            if is_stricter {
                "accepted\n".to_owned()
            } else {
                changes
            }
        };
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        played.push(Line {
            made,
            said: said.replace(file.to_str().unwrap(), "cib.xml"),
            ..line.clone()
        });
    }
    played
}

/// Splits a line at blanks outside quotes.
fn split(line: &str) -> Vec<String> {
    const QUOTED_BLANK: &str = "\0";
    let parts = line.split('"').enumerate();
    let parts = parts.map(|(nth, part)| match nth % 2 {
        0 => part.to_owned(),
        _ => part.replace(' ', QUOTED_BLANK),
    });
    let line: String = parts.collect();
    let words = line.split(' ');
    words.map(|word| word.replace(QUOTED_BLANK, " ")).collect()
}

fn run(program: &str, file: &Path, line: &str) -> Output {
    let mut words = split(line);
    let file = ["-f", file.to_str().unwrap()].map(str::to_owned);
    let place = if program == "pcs" { 0 } else { words.len() };
    words.splice(place..place, file);
    let mut command = Command::new(program);
    command.args(words);
    command
        .output()
        .unwrap_or_else(|error| panic!("{program}: {error}"))
}

/// Returns the configuration in a canonical form, with sorted attributes and without empty sets.
fn normalized(file: &Path) -> String {
    let text = std::fs::read_to_string(file).unwrap();
    let mut cib = Cib::parse("cib.xml", &text).unwrap().cib;
    let sets = |sets: &mut Vec<ringwright_scheduler::cib::NvSet>| {
        sets.retain(|set| !set.pairs.is_empty());
        for set in sets {
            set.pairs.sort_by_key(|pair| pair.id().to_owned());
        }
    };
    for resource in &mut cib.resources {
        tidy(resource, &sets);
    }
    sets(&mut cib.crm_config);
    for node in &mut cib.nodes {
        sets(&mut node.attributes);
        sets(&mut node.utilization);
    }
    let xml = cib.to_xml();
    let inside = xml.split("<configuration>").nth(1).unwrap();
    inside.lines().map(|text| line(text) + "\n").collect()
}

fn tidy(
    resource: &mut ringwright_scheduler::cib::Resource,
    sets: &impl Fn(&mut Vec<ringwright_scheduler::cib::NvSet>),
) {
    use ringwright_scheduler::cib::{Primitive, Resource};
    let primitive = |p: &mut Primitive| {
        sets(&mut p.meta);
        sets(&mut p.params);
        sets(&mut p.utilization);
        p.operations.sort_by_key(|op| op.attrs.id().to_owned());
    };
    match resource {
        Resource::Primitive(p) => primitive(p),
        Resource::Group(g) => {
            sets(&mut g.meta);
            g.members.iter_mut().for_each(primitive);
        }
        Resource::Clone(c) => {
            sets(&mut c.meta);
            tidy(&mut c.child, sets);
        }
        Resource::Bundle(_) => {}
    }
}

/// Returns an element's name and its sorted attributes.
fn line(line: &str) -> String {
    let line = line.trim().trim_end_matches("/>").trim_end_matches('>');
    let (name, attributes) = line.split_once(' ').unwrap_or((line, ""));
    let mut attributes: Vec<&str> = attributes
        .split("\" ")
        .map(|attribute| attribute.trim_end_matches('"'))
        .collect();
    attributes.sort_unstable();
    format!("{name} {}", attributes.join(" "))
}

#[test]
#[ignore = "needs the resource agents"]
fn commands_have_the_same_effect_as_in_pcs() {
    let recorded = recorded();
    let made = play_all(env!("CARGO_BIN_EXE_ringwright"), &recorded);
    let mut output = Vec::new();
    for ((path, theirs), ours) in recorded.iter().zip(&made) {
        let other = theirs
            .iter()
            .zip(ours)
            .filter(|(theirs, ours)| theirs.made != ours.made);
        output.extend(other.map(|(theirs, ours)| {
            let file = path.display();
            let (begin, words) = (theirs.begin, &theirs.words);
            format!(
                "{file}: {begin}{words}\npcs:\n{}ringwright:\n{}",
                theirs.made, ours.made
            )
        }));
    }
    let count = output.len();
    assert!(
        output.is_empty(),
        "{}\n{count} lines differ",
        output.join("\n")
    );
    let talkative = made.iter().flatten().filter(|it| !it.said.is_empty());
    let said: String = talkative
        .flat_map(|it| [it.begin, &it.words, "\n", &it.said])
        .collect();
    // These warnings come and go with the hour and the date of the run.
    let lines = said.split_inclusive('\n');
    let said: String = lines
        .filter(|line| !line.contains("its rule depends on the time"))
        .collect();
    insta::assert_snapshot!("messages", said);
}

/// Records the changes made by pcs again. Fails if they differ.
#[test]
#[ignore = "long: runs pcs"]
fn long_recordings_match_pcs() {
    let before = recorded();
    let made = play_all("pcs", &before);
    let mut is_same = true;
    for ((path, before), made) in before.iter().zip(&made) {
        let text = made
            .iter()
            .map(|line| format!("{}{}\n{}", line.begin, line.words, line.made));
        std::fs::write(path, text.collect::<String>()).unwrap();
        is_same &= before
            .iter()
            .zip(made)
            .all(|(old, new)| old.made == new.made);
    }
    assert!(is_same, "see `git diff` for what has changed");
}

#[test]
fn the_file_option_may_come_first() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright"));
    let words = "-f tests/commands/pcs/constraints.xml constraint colocation";
    let output = command.args(words.split(' ')).output().unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    assert!(
        output.starts_with("Colocation Constraints:\n  a with b"),
        "{output}"
    );
}

/// The `.txt` files are what `pcs -f FILE.xml` prints for these words.
#[test]
fn configurations_are_formatted_like_pcs() {
    let cases = [
        (
            "config",
            &["resource config"][..],
            include_str!("pcs/config.txt"),
        ),
        (
            "constraints",
            &[
                "constraint config --full",
                "resource defaults config --full",
            ],
            include_str!("pcs/constraints.txt"),
        ),
    ];
    for (name, lines, theirs) in cases {
        let file = PathBuf::from(format!("tests/commands/pcs/{name}.xml"));
        let output = lines.iter().map(|line| {
            let output = run(env!("CARGO_BIN_EXE_ringwright"), &file, line);
            String::from_utf8(output.stdout).unwrap()
        });
        assert_eq!(output.collect::<String>(), theirs);
    }
}

/// Returns the change that the last of these commands makes.
fn change(commands: &[&str]) -> String {
    let line = |words: &&str| Line {
        begin: "$ ",
        words: (*words).to_owned(),
        made: String::new(),
        said: String::new(),
    };
    let lines: Vec<_> = commands.iter().map(line).collect();
    let last = play(env!("CARGO_BIN_EXE_ringwright"), &lines)
        .pop()
        .unwrap();
    assert!(last.made.starts_with("@@"), "{last:?}");
    last.made
}

/// This case is not among the recordings, because pcs needs a running systemd for it. With a
/// shorter stop timeout, a healthy node would be fenced.
#[test]
fn units_get_the_timeouts_of_pcs() {
    assert_eq!(
        change(&["resource create web systemd:nginx"])
            .matches("timeout=\"100s")
            .count(),
        3
    );
}

/// In each pair, the left line is spelt as for pcs 0.12.3 or by Ansible's role, and must have the
/// same effect as the right line.
#[test]
fn newer_spellings_mean_the_same() {
    let resources = [
        "resource create a systemd:a",
        "resource create b systemd:b --group g",
    ];
    for (new, old) in [
        (
            "constraint location a rule score=9 \"c eq 1 and d eq 2\"",
            "constraint location a rule score=9 c eq 1 and d eq 2",
        ),
        (
            "constraint location add k a primary score=9",
            "constraint location add k a primary 9",
        ),
        (
            "constraint colocation add a with b score=9 id=k",
            "constraint colocation add a with b 9 id=k",
        ),
        (
            "constraint order a then b first-action=stop",
            "constraint order stop a then b",
        ),
        (
            "resource create c systemd:c group g before b",
            "resource create c systemd:c --group g --before b",
        ),
        (
            "--future resource create c systemd:c clone meta interleave=true",
            "resource create c systemd:c clone interleave=true",
        ),
    ] {
        let made = |line| change(&[resources[0], resources[1], line]);
        assert_eq!(made(new), made(old), "{new}");
    }
}

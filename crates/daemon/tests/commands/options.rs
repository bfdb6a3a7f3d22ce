//! Checks that no setting is silently ignored: each of Pacemaker's settings is either read by the
//! daemon's code, or refused, or reported as having no effect.

use std::fs;
use std::path::Path;

use ringwright_scheduler::cib::options::old_name;

use crate::support;

/// Returns the code in a directory, without its tests.
fn code(directory: &Path) -> String {
    let text = |path: &Path| {
        if path.is_dir() {
            return code(path);
        }
        let text = fs::read_to_string(path).unwrap();
        text.split("#[cfg(test)]").next().unwrap().to_owned()
    };
    let paths = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| path.file_stem().is_some_and(|stem| stem != "tests"));
    paths.map(|path| text(&path)).collect()
}

#[test]
fn every_setting_is_read_refused_or_reported() {
    let readers = ["../manager/src", "../scheduler/src"]
        .map(|it| code(Path::new(it)))
        .concat();
    let directory = tempfile::tempdir().unwrap();
    let is_silent = |(command, setting): &(&str, &str)| {
        let name = setting.split('=').next().unwrap();
        fs::write(
            directory.path().join("cib.xml"),
            include_str!("place/cluster.xml"),
        )
        .unwrap();
        let words: Vec<_> = command
            .split(' ')
            .chain([*setting, "-f", "cib.xml"])
            .collect();
        let program = env!("CARGO_BIN_EXE_ringwright");
        let (status, _, err) = support::run(program, words[0], directory.path(), &words[1..], b"");
        assert!(!err.contains("unknown"), "{err}");
        let is_read = readers.contains(&format!("{:?}", old_name(name).unwrap_or(name)));
        !err.contains(name) && (status != 0 || !is_read)
    };
    let lines = include_str!("options.txt")
        .lines()
        .filter(|line| !line.starts_with('#'));
    let settings = lines.flat_map(|line| {
        let (command, settings) = line.split_once(": ").unwrap();
        settings.split(' ').map(move |setting| (command, setting))
    });
    assert_eq!(settings.filter(is_silent).collect::<Vec<_>>(), []);
}

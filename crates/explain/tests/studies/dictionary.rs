//! Counts how many of the real programs' messages the dictionary explains.
//!
//! A compiled program doesn't say which level a message has, so this takes every text in it that
//! sounds like a warning.

use std::path::{Path, PathBuf};

use ringwright_explain::logs::known::{KnownMessage, is_alarming};

/// Returns the messages in a program that sound like warnings, with examples in place of their
/// formats.
fn warnings_in(path: &Path) -> Vec<String> {
    let bytes = std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let texts = bytes
        .split(|it| *it == 0)
        .filter_map(|it| std::str::from_utf8(it).ok());
    // A help text has several lines, and the condition of an assertion has operators.
    let is_message = |it: &&str| {
        it.split(' ').count() >= 3
            && it.trim_end().chars().all(|it| (' '..='~').contains(&it))
            && !it.contains("==")
            && is_alarming(it)
    };
    let format = regex::Regex::new(r"%[\d.]*[hljz]*[a-z]").unwrap();
    texts
        .filter(is_message)
        .map(|it| format.replace_all(it.trim_end(), "7").into_owned())
        .collect()
}

/// `PACKAGES` names a directory with unpacked packages of another version, to count those instead
/// of the installed programs.
#[test]
#[ignore = "reads the installed corosync, libknet, corosync-qdevice, corosync-qnetd and sbd"]
fn the_dictionary_covers_the_messages_of_the_real_programs() {
    let root = std::env::var_os("PACKAGES").map_or_else(|| "/".into(), PathBuf::from);
    let libraries = format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let knet = [
        "libknet.so.1",
        "kronosnet/crypto_nss.so",
        "kronosnet/crypto_openssl.so",
        "kronosnet/compress_zlib.so",
    ];
    let mut lacking = Vec::new();
    for (program, paths) in [
        ("corosync", vec!["usr/sbin/corosync".to_owned()]),
        (
            "corosync",
            knet.map(|it| format!("{libraries}/{it}")).into(),
        ),
        (
            "corosync-qdevice",
            vec!["usr/sbin/corosync-qdevice".to_owned()],
        ),
        ("corosync-qnetd", vec!["usr/bin/corosync-qnetd".to_owned()]),
        ("sbd", vec!["usr/sbin/sbd".to_owned()]),
    ] {
        let all: Vec<_> = paths
            .iter()
            .flat_map(|it| warnings_in(&root.join(it)))
            .collect();
        let unknown: Vec<_> = all
            .iter()
            .filter(|it| KnownMessage::matching(it, program).is_none())
            .collect();
        println!(
            "{}: {} of {} messages are known; not {unknown:?}",
            paths[0],
            all.len() - unknown.len(),
            all.len()
        );
        if all.len() < 50 || unknown.len() * 20 > all.len() {
            lacking.push(paths);
        }
    }
    assert!(lacking.is_empty(), "fewer than 95 % are known: {lacking:?}");
}

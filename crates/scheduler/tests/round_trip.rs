//! A configuration stays the same when it is parsed and written.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use ringwright_scheduler::{Cib, Release};

use crate::support::{pacemakers_cases, recorded};

fn read(name: &str, text: &str) -> Cib {
    Cib::parse(name, text)
        .unwrap_or_else(|error| panic!("{error}"))
        .cib
}

/// Writes and parses a document twice: neither the model nor the text changes.
fn assert_preserved(name: &str, text: &str) {
    let mut first = read(name, text);
    let written = first.to_xml();
    let mut second = read(name, &written);
    assert_eq!(second.to_xml(), written, "{name}");
    for cib in [&mut first, &mut second] {
        // Unknown elements come last within their parent, so in another order than they were read.
        let key =
            |u: &ringwright_scheduler::cib::Unknown| format!("{u:?}").replace(char::is_numeric, "");
        cib.unknown.sort_by_key(key);
    }
    assert_eq!(first, second, "{name}");
}

#[test]
fn every_kind_of_element_is_kept() {
    let text = include_str!("data/everything.xml");
    assert_preserved("everything.xml", text);
    let written = read("everything.xml", text).to_xml();
    assert_eq!(elements(text), elements(&written));
}

/// Adds to each element in turn an unknown child, and a sibling with such a child.
#[test]
fn unknown_elements_are_kept_everywhere() {
    let text = include_str!("data/everything.xml");
    let document = roxmltree::Document::parse(text).expect("XML");
    for e in document.descendants().filter(roxmltree::Node::is_element) {
        let name = e.tag_name().name();
        let strange = "<strange id=\"strange-1\"><inner a=\"b\"/></strange>";
        let with = with_child(&text[e.range()], name, strange);
        let replaced = |by: &str| [&text[..e.range().start], by, &text[e.range().end..]].concat();
        let changed = replaced(&with);
        let written = read(name, &changed).to_xml();
        assert!(elements(&changed) == elements(&written), "{with}");
        assert_preserved(name, &changed);
        if name != "cib" {
            let changed = replaced(&format!("{}{with}", &text[e.range()]));
            let written = read(name, &changed).to_xml();
            // Two sections with the same name are merged into one.
            let lost = missing_elements(&changed, &written);
            assert!(lost.is_empty(), "{name} twice: {lost:?}");
        }
    }
}

/// Moves one element of each name into one of each name: unexpected elements are preserved too.
#[test]
fn misplaced_elements_are_kept() {
    let text = include_str!("data/everything.xml");
    let document = roxmltree::Document::parse(text).expect("XML");
    let of_each_name: BTreeMap<&str, roxmltree::Node<'_, '_>> = document
        .descendants()
        .filter(roxmltree::Node::is_element)
        .map(|e| (e.tag_name().name(), e))
        .collect();
    let mut read = 0;
    for (name, e) in &of_each_name {
        for (inner, child) in &of_each_name {
            let with = with_child(&text[e.range()], name, &text[child.range()]);
            let changed = [&text[..e.range().start], &with, &text[e.range().end..]].concat();
            let Ok(parsed) = Cib::parse(name, &changed) else {
                continue;
            };
            read += 1;
            let lost = missing_elements(&changed, &parsed.cib.to_xml());
            assert!(lost.is_empty(), "{inner} within {name}: {lost:?}");
        }
    }
    assert!(read > 1000, "{read} were read");
}

/// Returns the elements that only one of the documents has, ignoring duplicates.
fn missing_elements(before: &str, after: &str) -> BTreeSet<String> {
    let distinct = |text: &str| BTreeSet::from_iter(elements(text));
    &distinct(before) - &distinct(after)
}

/// Returns an element with a child appended.
fn with_child(whole: &str, name: &str, child: &str) -> String {
    if let Some(start) = whole.strip_suffix("/>") {
        format!("{start}>{child}</{name}>")
    } else {
        let inside = whole.rsplit_once("</").expect("an end tag").0;
        format!("{inside}{child}</{name}>")
    }
}

/// Returns the unordered contents of a document: name, attributes and parent name of each element.
fn elements(text: &str) -> Vec<String> {
    let document = roxmltree::Document::parse(text).expect("XML");
    let nodes = document.descendants().filter(roxmltree::Node::is_element);
    let mut found: Vec<String> = nodes
        .map(|n| {
            let mut attributes: Vec<_> = n.attributes().map(|a| (a.name(), a.value())).collect();
            attributes.sort_unstable();
            let parent = n.parent().map(|p| p.tag_name().name().to_owned());
            format!("{parent:?} {} {attributes:?}", n.tag_name().name())
        })
        .collect();
    found.sort_unstable();
    found
}

fn all_cases() -> Vec<PathBuf> {
    let small = ["micro", "seed", "releases"].map(recorded);
    let suites = [Release::V2_1_5, Release::V3_0_2].map(pacemakers_cases);
    [small.concat(), suites.concat()].concat()
}

#[test]
fn recorded_clusters_are_kept() {
    for path in all_cases() {
        let text = std::fs::read_to_string(&path).expect("a readable case");
        assert_preserved(&path.display().to_string(), &text);
    }
}

#[test]
#[ignore = "asks Pacemaker's crm_verify"]
fn crm_verify_agrees_on_rewritten_documents() {
    let cases = all_cases();
    let folder = tempfile::tempdir().expect("a folder");
    let written = folder.path().join("written.xml");
    // Starting `crm_verify` is slow, so only every fifth case is checked.
    for path in cases.iter().step_by(5) {
        let text = std::fs::read_to_string(path).expect("a readable case");
        let cib = read(&path.display().to_string(), &text);
        std::fs::write(&written, cib.to_xml()).expect("a writable file");
        assert_eq!(verdict(&written), verdict(path), "{}", path.display());
    }
}

/// Returns the exit status of `crm_verify`.
fn verdict(path: &Path) -> Option<i32> {
    let mut verify = Command::new("crm_verify");
    verify
        .arg("-x")
        .arg(path)
        .output()
        .expect("it runs")
        .status
        .code()
}

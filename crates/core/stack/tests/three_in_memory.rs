//! Runs the example and checks its output.

use std::process::Command;

#[test]
fn all_nodes_print_the_same_order() {
    // Cargo builds the examples before running this test.
    let this = std::env::current_exe().unwrap();
    let example = this
        .ancestors()
        .nth(2)
        .unwrap()
        .join("examples/three_in_memory");
    let output = Command::new(example).output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let text = String::from_utf8(output.stdout).unwrap();
    let seen: Vec<_> = text
        .lines()
        .map(|line| line.split_once(": ").unwrap().1)
        .collect();
    assert_eq!(seen.len(), 3, "{text}");
    assert_eq!(seen[0].split(", ").count(), 9, "{text}");
    assert!(seen.iter().all(|line| *line == seen[0]), "{text}");
}

//! Runs `ringwright demo`, several at once, and checks their output.

use std::process::{Command, Stdio};

#[test]
fn parallel_demos_show_a_loss_and_a_return() {
    let start = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ringwright"));
        command.args(["demo", "--fast"]).stdin(Stdio::null());
        command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    };
    let both = [start(), start()];
    for demo in both {
        let output = demo.wait_with_output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(
            output.status.success(),
            "{text}{}",
            String::from_utf8_lossy(&output.stderr)
        );
        assert!(
            !text.contains('\u{1b}'),
            "no colours without a terminal: {text}"
        );
        let stages = [
            "all three start",
            "3 members, quorum with 3 of 3 votes",
            "primary is killed",
            "looks for members",
            "2 members, quorum with 2 of 3 votes",
            "primary comes back",
            "Done in",
            "in the same order on every node",
        ];
        let mut rest = &text[..];
        for stage in stages {
            let (_, after) = rest
                .split_once(stage)
                .unwrap_or_else(|| panic!("`{stage}` is missing or out of order: {text}"));
            rest = after;
        }
        let without_primary = text.split("comes back").next().unwrap();
        for part in ["primary    ✕ killed", "secondary  ● ring 2.", "members 2 3"] {
            assert!(without_primary.contains(part), "no `{part}`: {text}");
        }
        for name in ["primary", "secondary", "terciary"] {
            let row = format!("{name:<10} ● ring 1.");
            assert!(
                text.rsplit("comes back").next().unwrap().contains(&row),
                "{text}"
            );
        }
        assert!(text.contains("two_node: 1` was switched off"), "{text}");
    }
}

//! Formats the state of the local node and its ring: the second part of `ringwright status`, and
//! the table of `ringwright members`.
//!
//! No tool of corosync has this output, so the layout is ringwright's own.

use std::fmt::Write;
use std::time::Duration;

use anstyle::{AnsiColor, Style};
use ringwright_daemon::control::report::{Detection, Member, Status};

const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();

/// Formats the second part of `ringwright status`: this node, its ring, and the members.
pub(crate) fn status(status: &Status) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: &dyn std::fmt::Display| {
        let _ = writeln!(text, "{:<12}{value}", format!("{name}:"));
    };
    let Status { dropped, .. } = status;
    let (style, verdict) = if status.quorate {
        (GOOD, "yes")
    } else {
        (BAD, "no")
    };
    line(
        "Node",
        &format_args!("{} ({}, {})", status.node, status.name, status.address),
    );
    line("Config", &status.config);
    line(
        "Phase",
        &match status.phase.as_str() {
            "waiting" => "waiting for this node's address to be configured",
            phase => phase,
        },
    );
    line("Ring", &status.ring.as_deref().unwrap_or("none"));
    line("Quorate", &format_args!("{style}{verdict}{style:#}"));
    let synchronised = if status.synchronised { "yes" } else { "no" };
    line("Synced", &synchronised);
    if let Some(Detection { why, pause_ms, .. }) = &status.detection {
        let pause = Duration::from_millis(*pause_ms).as_secs_f32();
        line(
            "Detection",
            &format_args!("{why}; a host may pause for {pause:.1} s"),
        );
    }
    line(
        "Dropped",
        &format_args!(
            "{} malformed, {} unlisted, {} implausible, {} rejected, {} too long, {} undeliverable; {} unsent",
            dropped.malformed,
            dropped.unlisted,
            dropped.implausible,
            dropped.rejected,
            dropped.too_long,
            dropped.undeliverable,
            dropped.unsent
        ),
    );
    if dropped.log_lines > 0 {
        let lost = dropped.log_lines;
        line(
            "Log",
            &format_args!("{lost} lines dropped: an output was blocked or failing"),
        );
    }
    for notice in &status.notices {
        line("Notice", notice);
    }
    text.push('\n');
    text + &members(&status.members)
}

/// Formats the output of `ringwright members`.
pub(crate) fn members(members: &[Member]) -> String {
    let mut text = format!(
        "{:>10} {:<8} {:>5} {:>8} {:<20} Name\n",
        "Nodeid", "Status", "Joins", "Config", "Address"
    );
    for member in members {
        let (style, state) = if member.joined {
            (GOOD, "joined")
        } else {
            (BAD, "left")
        };
        let version = member
            .config_version
            .map_or_else(|| "-".into(), |version| version.to_string());
        let local = if member.local { " (local)" } else { "" };
        let _ = writeln!(
            text,
            "{:>10} {style}{state:<8}{style:#} {:>5} {version:>8} {:<20} {}{local}",
            member.node, member.join_count, member.address, member.name
        );
    }
    text
}

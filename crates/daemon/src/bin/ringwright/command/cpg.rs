//! `ringwright cpg`: sends messages to a process group, or joins one and prints what it delivers.
//!
//! A process group is a named set of processes on the cluster's nodes, which all receive its
//! messages in the same order.

use std::io::{self, BufRead, Read, Write};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use ringwright_conf::term::Failure;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::{Connection, Control};
use ringwright_daemon::control::report::{Change, GroupEvent, Payload, Sender};
use ringwright_totem::PAYLOAD_MAX;

use super::Outcome;

/// Send messages to process groups, and watch them
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  date | ringwright cpg send times
  ringwright cpg watch times")]
pub(crate) struct Cpg {
    // The subcommand.
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Send each line of standard input to a group, in order, and wait until they are delivered
    ///
    /// A message is a line without its line ending, up to 1 MiB.
    #[command(after_help = "\
Examples:
  date | ringwright cpg send times
  ringwright cpg send --whole images < picture.png")]
    Send {
        /// Name of the group, up to 128 bytes
        group: String,
        /// Send all of standard input as one message
        #[arg(long)]
        whole: bool,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
    /// Join a group and print its messages and memberships, in the order that all members see
    ///
    /// The first line is the membership that includes this process. Payloads that are not UTF-8 are
    /// shown in hexadecimal, and control characters are escaped, so that each message takes one
    /// line and can't control the terminal.
    #[command(after_help = "\
Examples:
  ringwright cpg watch times
  ringwright cpg watch times --json | jq -r .text")]
    Watch {
        /// Name of the group, up to 128 bytes
        group: String,
        /// Print one JSON object per line: {from, text or hex} or {members, joined, left}
        #[arg(long)]
        json: bool,
        // How to reach the daemon.
        #[command(flatten)]
        control: Control,
    },
}

impl Cpg {
    pub(crate) fn run(self) -> Outcome {
        match self.command {
            Command::Send {
                group,
                whole,
                control,
            } => send(control.connect(&Request::Send { group })?, whole),
            Command::Watch {
                group,
                json,
                control,
            } => watch(control.connect(&Request::Watch { group })?, json),
        }
    }
}

/// Sends standard input to the daemon, as one message for each line or with `whole` as a single
/// message, and waits until all are delivered.
fn send(mut connection: Connection, whole: bool) -> Outcome {
    let mut input = io::stdin().lock();
    let mut number = 0_u64;
    loop {
        let mut message = Vec::new();
        // One byte more than a message and its line ending, to detect longer ones.
        let mut limited = (&mut input).take(PAYLOAD_MAX as u64 + 2);
        let read = if whole {
            limited.read_to_end(&mut message)?
        } else {
            limited.read_until(b'\n', &mut message)?
        };
        if read == 0 && (!whole || number > 0) {
            break;
        }
        number += 1;
        if !whole && message.last() == Some(&b'\n') {
            message.pop();
        }
        if message.len() > PAYLOAD_MAX {
            return Err(Failure::new(format!(
                "message {number} has more than {PAYLOAD_MAX} bytes"
            )));
        }
        // If the daemon refused, it sent the reason before it closed the connection.
        if connection.send(&Payload::new(&message)).is_err() {
            break;
        }
        if whole {
            break;
        }
    }
    // An error is ignored here too, because the daemon's answer below tells the reason.
    let _ = connection.end();
    match connection.answer::<u64>()? {
        Some(delivered) if delivered == number => Ok(ExitCode::SUCCESS),
        Some(delivered) => Err(Failure::new(format!(
            "{delivered} of {number} messages were delivered"
        ))),
        None => Err(connection.hung_up()),
    }
}

/// Prints the group's events until the daemon closes the connection.
fn watch(mut connection: Connection, json: bool) -> Outcome {
    let mut out = anstream::stdout().lock();
    while let Some(event) = connection.answer::<GroupEvent>()? {
        if json {
            writeln!(out, "{}", serde_json::json!(event))?;
        } else {
            writeln!(out, "{}", format_event(&event))?;
        }
        out.flush()?;
    }
    Err(connection.hung_up())
}

/// Formats an event as one line. A process is written as `NODE:PID`.
fn format_event(event: &GroupEvent) -> String {
    let process = |Sender { node, pid }: &Sender| format!("{node}:{pid}");
    match event {
        GroupEvent::Message { from, payload } => {
            let text = match payload {
                Payload::Text(text) => escape_controls(text),
                Payload::Hex(hex) => format!("0x{hex}"),
            };
            format!("{} {text}", process(from))
        }
        GroupEvent::Membership {
            members,
            joined,
            left,
        } => {
            let members: Vec<_> = members.iter().map(process).collect();
            let change = |sign: &str, change: &Change| {
                format!(" {sign}{}:{} ({})", change.node, change.pid, change.reason)
            };
            let joined = joined.iter().map(|c| change("+", c));
            let left = left.iter().map(|c| change("-", c));
            let changes: String = joined.chain(left).collect();
            format!("members {}{changes}", members.join(" "))
        }
    }
}

/// Escapes control characters, including line endings, so that the text fits on one line.
fn escape_controls(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() && c != '\t' {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::escape_controls;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape_controls("a\nmembers 1:2"), "a\\nmembers 1:2");
        assert_eq!(escape_controls("\u{1b}[31mred\tü"), "\\u{1b}[31mred\tü");
    }
}

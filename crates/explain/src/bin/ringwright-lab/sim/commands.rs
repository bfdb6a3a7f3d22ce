//! `ringwright sim commands`: prints the reference of the commands that a simulation script may
//! contain.

use std::io::{self, Write};

use anstyle::Style;
use ringwright_conf::term::wrapped;
use ringwright_sims::script::COMMANDS;

const BOLD: Style = Style::new().bold();
/// Width of the descriptions in characters.
const WIDTH: usize = 96;

const SCRIPT: &str = "\
A script consists of lines, or parts separated by `;`, each with a time and a command; `#` starts a comment.
NODE is a node's id in corosync.conf, NODES is a list such as 2,3; TIME is 10s, 250ms or 50us.
`A > B` is the direction from A to B, `A <> B` is both directions.
";

/// Prints each command with its syntax, effect and an example.
pub(crate) fn commands(out: &mut dyn Write) -> io::Result<()> {
    out.write_all(SCRIPT.as_bytes())?;
    for command in &COMMANDS {
        writeln!(out, "\n{BOLD}{}{BOLD:#}", command.usage)?;
        for line in wrapped(command.description, WIDTH).lines() {
            writeln!(out, "    {line}")?;
        }
        writeln!(out, "    Example: {}", command.example)?;
    }
    Ok(())
}

//! Three nodes in one process, over real UDP on 127.0.0.1. Takes ten seconds, and needs neither root nor files.
//!
//! The nodes run the protocol from `ringwright-totem` with only `std` around it: `node.rs` is a loop that any program could use.

mod cluster;
mod node;
mod screen;
mod setup;

use std::io::{self, Write};
use std::time::Duration;

use cluster::DemoCluster;
use screen::Screen;
use setup::Setup;

/// Display options for the demo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Show {
    /// Redraws the table of nodes in place; requires a terminal that can move its cursor.
    pub live: bool,
    /// Time that each ring runs before the next event.
    pub pause: Duration,
}

impl Show {
    /// The default pause for viewers.
    pub const PAUSE: Duration = Duration::from_millis(2800);

    /// Options for this process's standard output; `fast` skips the pauses.
    #[must_use]
    pub fn on_stdout(fast: bool) -> Self {
        Self {
            live: anstream::AutoStream::choice(&io::stdout()) != anstream::ColorChoice::Never,
            pause: if fast { Duration::ZERO } else { Self::PAUSE },
        }
    }
}

/// Runs the demo from start to end.
///
/// Fails if writing to `out` fails, if there are no three free UDP ports, or if a ring takes longer than 18 s
/// to form.
pub fn run(out: &mut dyn Write, show: Show) -> io::Result<()> {
    let setup = Setup::new()?;
    setup.introduce(out)?;
    let mut cluster = DemoCluster::new(setup, Screen::new(out, show.live));

    cluster.begin_stage("all three start")?;
    cluster.start(&[0, 1, 2])?;
    cluster.until_ring_of(&[0, 1, 2])?;
    cluster.watch(show.pause)?;

    cluster.begin_stage("primary is killed without notice")?;
    cluster.kill(0)?;
    cluster.until_ring_of(&[1, 2])?;
    cluster.watch(show.pause)?;

    cluster.begin_stage("primary comes back")?;
    cluster.start(&[0])?;
    cluster.until_ring_of(&[0, 1, 2])?;
    cluster.watch(show.pause)?;

    cluster.conclude()
}

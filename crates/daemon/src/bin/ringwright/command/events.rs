//! `ringwright events`: prints what the resource manager does, as the daemon streams it.

use std::io::Write;

use anstyle::{AnsiColor, Style};
use clap::Args;
use ringwright_daemon::control::Request;
use ringwright_daemon::control::client::Control;
use ringwright_daemon::control::resources::{DescribedEvent, ResourceEvent};

use super::Outcome;

const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const FAINT: Style = Style::new().dimmed();

/// Follow resource events: agreements, plans, actions and their results, leases, fencing
///
/// Every member reports the same actions and results, but only its own leases.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright events
  ringwright events --json | jq 'select(.event == \"done\")'")]
pub(crate) struct Events {
    // How to reach the daemon.
    #[command(flatten)]
    control: Control,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

impl Events {
    pub(crate) fn run(self) -> Outcome {
        let mut events = self.control.connect(&Request::ResourceEvents)?;
        let mut out = anstream::stdout().lock();
        while let Some(event) = events.answer::<DescribedEvent>()? {
            if self.json {
                writeln!(out, "{}", serde_json::json!(event))?;
            } else {
                let time = jiff::ZonedDateTime::now().strftime("%H:%M:%S%.3f");
                let (style, text) = (style(&event.event), event.text);
                writeln!(out, "{FAINT}{time}{FAINT:#}  {style}{text}{style:#}")?;
            }
            out.flush()?;
        }
        Err(events.hung_up())
    }
}

/// Returns the colour of an event: green for success, red for a problem, and plain for the rest.
fn style(event: &ResourceEvent) -> Style {
    use ResourceEvent as E;
    match event {
        E::Done {
            status: 0,
            code,
            expected,
            ..
        } if code == expected => GOOD,
        E::Settled { quorate: true, .. } | E::Revoked { .. } | E::Fenced { failure: None, .. } => {
            GOOD
        }
        E::Done { .. }
        | E::Settled { .. }
        | E::Fenced { .. }
        | E::Pauses { .. }
        | E::Lapsed { .. }
        | E::NotRenewed { .. }
        | E::NotPlaced { .. }
        | E::Missed { .. } => BAD,
        E::Configured { .. } | E::Planned { .. } | E::Ended { .. } | E::Waits { .. } | E::Other => {
            Style::new()
        }
    }
}

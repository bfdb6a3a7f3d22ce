//! `ringwright events`.

use std::collections::BTreeMap;
use std::io::Write;

use anstyle::{AnsiColor, Style};
use clap::Args;
use ringwright_command::counted;
use ringwright_control::client::Control;
use ringwright_control::resources::ResourceEvent;
use ringwright_control::{Request, report};

use super::Outcome;
use crate::text;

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
    #[command(flatten)]
    control: Control,
    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

impl Events {
    pub(crate) fn run(self) -> Outcome {
        let mut events = self.control.connect(&Request::ResourceEvents)?;
        let names = if self.json {
            BTreeMap::new()
        } else {
            self.names()?
        };
        let mut out = anstream::stdout().lock();
        while let Some(event) = events.answer::<ResourceEvent>()? {
            if self.json {
                writeln!(out, "{}", serde_json::json!(event))?;
            } else {
                let time = jiff::Zoned::now().strftime("%H:%M:%S%.3f");
                let (style, kind, text) = describe(&event, &names);
                writeln!(
                    out,
                    "{FAINT}{time}{FAINT:#}  {kind:<11}  {style}{text}{style:#}"
                )?;
            }
            out.flush()?;
        }
        Err(events.hung_up())
    }

    /// Returns the names of the nodes.
    fn names(&self) -> Result<BTreeMap<u32, String>, ringwright_command::Failure> {
        let request = Request::Status { wait_members: None };
        let status: report::Status = self.control.ask(&request)?;
        let members = status.members.into_iter().map(|m| (m.node, m.name));
        let mut names: BTreeMap<u32, String> = members.collect();
        // A node that waits for its address has no resources yet.
        if let Ok(state) = self.control.resources() {
            names.extend(state.nodes.into_iter().map(|node| (node.id, node.name)));
        }
        Ok(names)
    }
}

fn describe(event: &ResourceEvent, names: &BTreeMap<u32, String>) -> (Style, &'static str, String) {
    let name = |id: &u32| names.get(id).cloned().unwrap_or_else(|| id.to_string());
    let all = |ids: &[u32]| ids.iter().map(name).collect::<Vec<_>>().join(" ");
    let plain = Style::new();
    match event {
        ResourceEvent::Settled {
            members,
            quorate,
            version,
            dc,
        } => {
            let (style, quorum) = if *quorate {
                (GOOD, "with")
            } else {
                (BAD, "WITHOUT")
            };
            let (members, dc) = (all(members), name(dc));
            let what =
                format!("{members} agree, {quorum} quorum; DC {dc}, configuration {version}");
            (style, "members", what)
        }
        ResourceEvent::Configured { version } => (plain, "configured", version.clone()),
        ResourceEvent::Planned { transition, steps } => {
            let what = format!("transition {transition}: {}", counted(*steps, "step"));
            (plain, "planned", what)
        }
        ResourceEvent::Ended {
            transition,
            abandoned,
        } => {
            let how = match abandoned {
                Some(why) => format!("abandoned: {why}"),
                None => "done".to_owned(),
            };
            (plain, "planned", format!("transition {transition} {how}"))
        }
        ResourceEvent::Done { .. } => done(event, &name),
        ResourceEvent::Waits { resource, holders } => {
            let holders = match &holders[..] {
                [] => "absent nodes".to_owned(),
                holders => all(holders),
            };
            let what = format!("{resource} until {holders} can no longer hold it");
            (plain, "waits", what)
        }
        ResourceEvent::Pauses {
            resource,
            failures,
            pause_ms,
        } => {
            let what = format!("{resource} for {pause_ms} ms: it failed {failures} times in a row");
            (BAD, "pauses", what)
        }
        ResourceEvent::Revoked { node } => (GOOD, "revoked", format!("leases of {}", name(node))),
        ResourceEvent::Lapsed { resource } => (BAD, "expired", format!("lease of {resource}")),
        ResourceEvent::NotRenewed { resource, why } => {
            (BAD, "not renewed", format!("{resource}: {why}"))
        }
        ResourceEvent::Fenced { node, failure } => match failure {
            None => (GOOD, "fenced", name(node)),
            Some(why) => (BAD, "not fenced", format!("{}: {why}", name(node))),
        },
        ResourceEvent::NotPlaced { why } => (BAD, "not placed", why.clone()),
        ResourceEvent::Other { what } => (plain, "other", what.clone()),
        ResourceEvent::Missed { count } => {
            let what = format!("{count} events: the client read too slowly");
            (BAD, "missed", what)
        }
    }
}

/// Formats a completed action.
fn done(event: &ResourceEvent, name: &impl Fn(&u32) -> String) -> (Style, &'static str, String) {
    let ResourceEvent::Done {
        node,
        resource,
        operation,
        interval_ms,
        status,
        code,
        expected,
        reason,
    } = event
    else {
        unreachable!("only completed actions are passed");
    };
    let every = match interval_ms {
        0 => String::new(),
        every => format!(" every {every} ms"),
    };
    let reason = match reason.as_str() {
        "" => String::new(),
        reason => format!(": {reason}"),
    };
    let style = if (*status, code) == (0, expected) {
        GOOD
    } else {
        BAD
    };
    let outcome = text::exit(*code);
    let what = format!(
        "{resource} {operation}{every} on {}: {outcome} ({code}){reason}",
        name(node)
    );
    (style, "action", what)
}

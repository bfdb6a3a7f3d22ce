//! Writes a failed run as an HTML page: a picture of the cluster, lanes for faults, hosts and
//! owners, and a table of all events.
//!
//! The pages of `ringwright-run` show the step engine's runs, and would add that engine to every
//! user's build. They only share the picture with this page.

use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs, io};

use ringwright_picture::{SCRIPT, STYLE, escape, player};
use tracing::Level;

use super::film::film;
use super::run::Run;
use crate::timeline::{Entry, Event, Item};

/// The most rows of the table. A longer timeline loses its beginning.
const ROWS_MAX: usize = 20_000;
/// The most lanes for owners.
const OWNER_LANES_MAX: usize = 80;

/// A period in a lane.
struct Bar {
    /// Its time. The end is [`Duration::MAX`] while it lasts. A mark has an empty time.
    time: Range<Duration>,
    class: &'static str,
    text: String,
}

/// Writes the page, and returns its path.
pub(super) fn write(test: &str, run: &Run, report: &str) -> io::Result<PathBuf> {
    // Cargo marks its target directory with this file.
    let program = env::current_exe()?;
    let target = program
        .ancestors()
        .find(|directory| directory.join("CACHEDIR.TAG").exists() || directory.ends_with("target"));
    let directory = target
        .or(program.parent())
        .unwrap_or(&program)
        .join("ringwright");
    let path = directory.join(format!(
        "{}-{}.html",
        test.replace(|c: char| !c.is_alphanumeric(), "_"),
        run.seed
    ));
    let mut page = String::from(include_str!("page.html"));
    render(&mut page, test, run, report).expect("a string takes any text");
    fs::create_dir_all(directory)?;
    fs::write(&path, page)?;
    Ok(path)
}

fn item_name(Item { group, key }: &Item) -> String {
    if key.is_empty() {
        group.clone()
    } else {
        format!("{group} {key:02x?}")
    }
}

/// Returns the CSS class of an event's row and of its mark.
fn class(event: &Event) -> &'static str {
    match event {
        Event::Ownership(..) => "owners",
        Event::Members(..) => "members",
        Event::Program(Level::ERROR | Level::WARN, _) | Event::Node(_) => "warnings",
        Event::Program(..) => "program",
        Event::Fencing(_) => "fencing",
        _ => "faults",
    }
}

/// Ends the last of these bars.
fn close(bars: &mut [Bar], time: Duration) {
    if let Some(bar) = bars.last_mut() {
        bar.time.end = bar.time.end.min(time);
    }
}

/// Returns a host's own lane: its members, its times without power, and a mark for each log event.
fn host_lane(name: &str, rows: &[Entry]) -> Vec<Bar> {
    let (mut bars, mut marks) = (Vec::new(), Vec::new());
    for Entry { time, event, .. } in rows.iter().filter(|entry| *entry.host == *name) {
        let next = match event {
            Event::Members(ids, true) => Some(("members", format!("{ids:?}"))),
            Event::Members(ids, false) => Some(("alone", format!("{ids:?}, no quorum"))),
            Event::Power(false) => Some(("off", "off".into())),
            Event::Power(true) | Event::ProcessEnded => None,
            Event::Ownership(..) => continue,
            _ => {
                marks.push(Bar {
                    time: *time..*time,
                    class: class(event),
                    text: event.to_string(),
                });
                continue;
            }
        };
        close(&mut bars, *time);
        bars.extend(next.map(|(class, text)| Bar {
            time: *time..Duration::MAX,
            class,
            text,
        }));
    }
    // Later elements cover earlier elements.
    marks.sort_by_key(|mark| (mark.class == "fencing", mark.class != "program"));
    bars.extend(marks);
    bars
}

/// Returns a lane for each owner of each item, so that an overlap shows.
fn owner_lanes(run: &Run) -> impl Iterator<Item = (String, Vec<Bar>)> {
    // An assignment may have more items than the page has lanes, so its items come last.
    let mut lanes = BTreeMap::<(bool, &Item, &str), Vec<Bar>>::new();
    for Entry { time, host, event } in &run.timeline {
        if let Event::Ownership(item, token) = event {
            let bars = lanes.entry((!item.key.is_empty(), item, host)).or_default();
            close(bars, *time);
            bars.extend(token.map(|token| Bar {
                time: *time..Duration::MAX,
                class: "owners",
                text: format!("token {token}"),
            }));
        } else if *event == Event::ProcessEnded {
            let own = lanes
                .iter_mut()
                .filter(|((.., owner), _)| **owner == **host);
            own.for_each(|(_, bars)| close(bars, *time));
        }
    }
    let lanes = lanes.into_iter().take(OWNER_LANES_MAX);
    lanes.map(|((_, item, host), bars)| (format!("{} on {host}", item_name(item)), bars))
}

/// Returns the lanes with their titles: faults, hosts and owners.
fn lanes(run: &Run, rows: &[Entry]) -> Vec<(String, Vec<Bar>)> {
    let faults = run.faults.iter().map(|fault| {
        let bar = Bar {
            time: fault.time.clone(),
            class: "faults",
            text: format!("{:?}", fault.kind),
        };
        (fault.describe(), vec![bar])
    });
    // A spare machine, or a client that the test has added later, is only known by its events.
    let mut names: Vec<&str> = run.hosts.iter().map(String::as_str).collect();
    for entry in rows {
        if !entry.host.is_empty() && !names.contains(&&*entry.host) {
            names.push(&entry.host);
        }
    }
    let hosts = names
        .into_iter()
        .map(|name| (name.into(), host_lane(name, rows)));
    faults.chain(hosts).chain(owner_lanes(run)).collect()
}

fn render(page: &mut String, name: &str, run: &Run, report: &str) -> fmt::Result {
    let title = format!("{}, seed {}", escape(name), run.seed);
    writeln!(
        page,
        "<title>{title}</title><h1>{title}</h1><pre>{}</pre>",
        escape(report)
    )?;
    let end = run.time.max(Duration::from_millis(1));
    if !run.work.nodes.is_empty() {
        let picture = player(&[film(run)], end, end);
        writeln!(
            page,
            "<style>{STYLE}</style>{picture}<script>{SCRIPT}</script>"
        )?;
    }
    let percent = |at: Duration| 100.0 * at.min(end).div_duration_f64(end);
    let rows = &run.timeline[run.timeline.len().saturating_sub(ROWS_MAX)..];
    writeln!(
        page,
        "<label>zoom <input type=range id=zoom min=0 max=10 step=any value=0></label> \
         or Ctrl and the wheel<div id=view><div class=lanes><div>simulated time</div>\
         <div class=lane id=axis data-seconds={}>",
        end.as_secs_f64()
    )?;
    for (title, bars) in lanes(run, rows) {
        writeln!(page, "</div><div>{}</div><div class=lane>", escape(&title))?;
        for Bar { time, class, text } in bars {
            let anchor = rows.partition_point(|entry| entry.time < time.start);
            let (left, text) = (percent(time.start), escape(&text));
            let width = percent(time.end) - left;
            let (shape, label) = if time.is_empty() {
                ("mark", "")
            } else {
                ("bar", &*text)
            };
            writeln!(
                page,
                "<a class='{shape} {class}' href=#{anchor} title='{text}' \
                 style='left:{left:.5}%;width:{width:.5}%'>{label}</a>"
            )?;
        }
    }
    writeln!(
        page,
        "</div></div></div><p>Each lane shows what one host believes; a paused host learns late. \
         Marks are log events: grey for routine, orange for warnings, purple for fencing. \
         A bar or a mark leads to its event.</p>"
    )?;
    render_events(page, rows)
}

fn render_events(page: &mut String, rows: &[Entry]) -> fmt::Result {
    for class in ["members", "owners", "program", "warnings"] {
        writeln!(
            page,
            "<label class={class}><input type=checkbox id={class} checked> {class}</label>"
        )?;
    }
    writeln!(page, "<table>")?;
    for (anchor, Entry { time, host, event }) in rows.iter().enumerate() {
        let text = match event {
            Event::Ownership(item, Some(token)) => {
                format!("{} {} with token {token}", item.verb(true), item_name(item))
            }
            Event::Ownership(item, None) => format!("{} {}", item.verb(false), item_name(item)),
            _ => event.to_string(),
        };
        let class = class(event);
        writeln!(
            page,
            "<tr id={anchor} class={class}><td>{:.3} s<td>{}<td>{}",
            time.as_secs_f64(),
            escape(host),
            escape(&text)
        )?;
    }
    writeln!(page, "</table>")
}

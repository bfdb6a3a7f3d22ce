//! Writes the timeline of a failed run as an HTML page: lanes for faults, members and owners, above a table of all events.
//!
//! The pages of `ringwright-run` show the step engine's runs, and would add that engine to every user's build.

use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs, io};

use super::run::Run;
use crate::timeline::{Entry, Event, Item};

/// The most rows of the table. A longer timeline loses its beginning.
const ROWS_MAX: usize = 20_000;
/// The most lanes.
const LANES_MAX: usize = 80;

/// A period in a lane.
struct Bar {
    /// Its time. The end is [`Duration::MAX`] while it lasts.
    time: Range<Duration>,
    /// Its CSS class.
    class: &'static str,
    /// Its label.
    text: String,
}

/// Writes the page, and returns its path.
pub(super) fn write(test: &str, run: &Run, report: &str) -> io::Result<PathBuf> {
    // Cargo marks its target directory with this file.
    let program = env::current_exe()?;
    let target = program
        .ancestors()
        .find(|it| it.join("CACHEDIR.TAG").exists() || it.ends_with("target"));
    let directory = target
        .or(program.parent())
        .unwrap_or(&program)
        .join("ringwright");
    let path = directory.join(format!(
        "{}-{}.html",
        test.replace(|it: char| !it.is_alphanumeric(), "_"),
        run.seed
    ));
    let mut page = String::from(include_str!("page.html"));
    render(&mut page, test, run, report).expect("a string takes any text");
    fs::create_dir_all(directory)?;
    fs::write(&path, page)?;
    Ok(path)
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('\'', "&#39;")
}

fn item_name(Item { group, key }: &Item) -> String {
    if key.is_empty() {
        group.clone()
    } else {
        format!("{group} {key:02x?}")
    }
}

/// Returns the lanes with their titles. Each owner of an item has its own lane, so that an overlap shows.
fn lanes(run: &Run) -> Vec<(String, Vec<Bar>)> {
    let mut lanes = BTreeMap::<(Option<&Item>, &str), Vec<Bar>>::new();
    for Entry { time, host, event } in &run.timeline {
        let close = |bars: &mut Vec<Bar>| {
            bars.last_mut()
                .into_iter()
                .for_each(|it| it.time.end = it.time.end.min(*time));
        };
        let (item, next) = match event {
            Event::Members(ids, true) => (None, Some(("members", format!("{ids:?}")))),
            Event::Members(ids, false) => (None, Some(("alone", format!("{ids:?}, no quorum")))),
            Event::Ownership(item, token) => (
                Some(item),
                token.map(|it| ("owners", format!("token {it}"))),
            ),
            Event::ProcessEnded => {
                lanes
                    .iter_mut()
                    .filter(|((_, own), _)| **own == **host)
                    .for_each(|(_, bars)| close(bars));
                continue;
            }
            _ => continue,
        };
        let bars = lanes.entry((item, host)).or_default();
        close(bars);
        bars.extend(next.map(|(class, text)| Bar {
            time: *time..Duration::MAX,
            class,
            text,
        }));
    }
    let faults = run.faults.iter().map(|it| {
        (
            it.describe(),
            vec![Bar {
                time: it.time.clone(),
                class: "faults",
                text: format!("{:?}", it.kind),
            }],
        )
    });
    let mut lanes = Vec::from_iter(lanes);
    // An assignment may have more items than the page has lanes.
    lanes.sort_by_key(|((item, _), _)| item.is_some_and(|it| !it.key.is_empty()));
    let titled = lanes.into_iter().map(|((item, host), bars)| {
        (
            format!("{} on {host}", item.map_or("members".into(), item_name)),
            bars,
        )
    });
    faults.chain(titled).take(LANES_MAX).collect()
}

fn render(page: &mut String, name: &str, run: &Run, report: &str) -> fmt::Result {
    let title = format!("{}, seed {}", escape(name), run.seed);
    writeln!(
        page,
        "<title>{title}</title><h1>{title}</h1><pre>{}</pre>",
        escape(report)
    )?;
    let end = run.time.max(Duration::from_millis(1));
    let percent = |at: Duration| 100.0 * at.min(end).div_duration_f64(end);
    let rows = &run.timeline[run.timeline.len().saturating_sub(ROWS_MAX)..];
    write!(
        page,
        "<div class=lanes><div>simulated time</div><div class=lane>"
    )?;
    let marks = (0..).map(|mark| Duration::from_secs(mark * (end.as_secs() / 12 + 1)));
    for at in marks.take_while(|at| *at < end) {
        write!(
            page,
            "<span style='left:{:.2}%'>{} s</span>",
            percent(at),
            at.as_secs()
        )?;
    }
    for (title, bars) in lanes(run) {
        writeln!(page, "</div><div>{}</div><div class=lane>", escape(&title))?;
        for Bar { time, class, text } in bars {
            let (left, anchor) = (
                percent(time.start),
                rows.partition_point(|it| it.time < time.start),
            );
            let width = percent(time.end) - left;
            writeln!(
                page,
                "<a class={class} href=#{anchor} title='{text}' style='left:{left:.2}%;width:{width:.2}%'>{text}</a>"
            )?;
        }
    }
    writeln!(
        page,
        "</div></div><p>Each lane shows what one host believes; a paused host learns late. A bar leads to its event.</p>"
    )?;
    for class in ["members", "owners", "program", "warnings"] {
        writeln!(
            page,
            "<label class={class}><input type=checkbox id={class} checked> {class}</label>"
        )?;
    }
    writeln!(page, "<table>")?;
    for (anchor, Entry { time, host, event }) in rows.iter().enumerate() {
        let (class, text) = match event {
            Event::Ownership(item, Some(token)) => (
                "owners",
                format!("wins {} with token {token}", item_name(item)),
            ),
            Event::Ownership(item, None) => ("owners", format!("loses {}", item_name(item))),
            Event::Members(..) => ("members", event.to_string()),
            Event::Program(..) => ("program", event.to_string()),
            Event::Node(_) => ("warnings", event.to_string()),
            _ => ("faults", event.to_string()),
        };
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

//! Builds the HTML reports that commands write with `--html`.
//!
//! A [`Page`] collects text, tables, charts and timelines. The result is a single file with its
//! style and script included, so it can be mailed and opened offline.

use std::fmt::Write;
use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_conf::term::Failure;
use ringwright_step::Timeline;

use crate::pages::{escape, figure, film, story};

const PAGE: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// Maximum number of text lines below a timeline's picture; the picture shows the rest.
const LINES_MAX: usize = 2000;

/// A page, written from top to bottom. All texts are plain: markup in them is escaped.
#[derive(Debug)]
pub struct Page {
    /// The title, not yet escaped.
    title: String,
    /// The HTML that has been added so far.
    body: String,
    /// The number of timelines so far, which gives each a unique id.
    timelines: usize,
}

impl Page {
    /// Creates an empty page; the title is also its first heading.
    pub fn new(title: &str) -> Self {
        let body = String::new();
        let title = title.to_owned();
        Self {
            title,
            body,
            timelines: 0,
        }
    }

    /// Adds a heading.
    pub fn heading(&mut self, text: &str) -> &mut Self {
        self.put("h2", "", text)
    }

    /// Adds a paragraph.
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.put("p", "", text)
    }

    /// Adds a warning paragraph.
    pub fn warning(&mut self, text: &str) -> &mut Self {
        self.put("p", " class=\"warning\"", text)
    }

    /// Adds preformatted text, such as commands, files or diffs.
    pub fn code(&mut self, text: &str) -> &mut Self {
        let text = escape::text(text);
        let _ = writeln!(self.body, "<pre tabindex=\"0\">{text}</pre>");
        self
    }

    fn put(&mut self, element: &str, attributes: &str, text: &str) -> &mut Self {
        let text = prose(text);
        let _ = writeln!(self.body, "<{element}{attributes}>{text}</{element}>");
        self
    }

    /// Adds a table; numeric cells are right-aligned.
    pub fn table(&mut self, head: &[&str], rows: &[Vec<String>]) -> &mut Self {
        self.body.push_str(&table(head, rows));
        self
    }

    /// Adds a table in which all but the first `left` columns are right-aligned, with their
    /// headings.
    pub fn figures(&mut self, head: &[&str], rows: &[Vec<String>], left: usize) -> &mut Self {
        self.body.push_str(&aligned_table(head, rows, left));
        self
    }

    /// Adds a chart of measurements, given as SVG.
    pub fn chart(&mut self, svg: &str) -> &mut Self {
        let _ = writeln!(self.body, "<div class=\"plot\">{svg}</div>");
        self
    }

    /// Adds a distribution as bars: `count` of `all`, each with a note.
    pub fn shares(&mut self, all: u64, shares: &[Share]) -> &mut Self {
        self.body
            .push_str("<div class=\"scroll\"><table class=\"shares\"><tbody>\n");
        for share in shares {
            let percent = percent(share.count, all);
            let class = if share.is_bad { " class=\"bad\"" } else { "" };
            let _ = writeln!(
                self.body,
                "<tr{class}><th scope=\"row\">{}</th><td class=\"number\">{}</td><td class=\"number\">{percent:.2} %</td><td class=\"bar\"><span style=\"width:{percent:.2}%\"></span></td><td>{}</td></tr>",
                words(&share.what),
                share.count,
                escape::text(&share.note)
            );
        }
        self.body.push_str("</tbody></table></div>\n");
        self
    }

    /// Adds the pictures of these runs side by side, with a play button and a slider. They open on
    /// their end.
    pub fn films(&mut self, timelines: &[&Timeline]) -> &mut Self {
        self.films_at(timelines, Duration::MAX)
    }

    /// Like [`Page::films`], but the pictures open at the time `opening`.
    pub(crate) fn films_at(&mut self, timelines: &[&Timeline], opening: Duration) -> &mut Self {
        let film = |timeline: &&Timeline| film(&story::software_of(timeline), timeline);
        let films: Vec<_> = timelines.iter().map(film).collect();
        let until = timelines.iter().map(|timeline| timeline.until).max();
        let until = Duration::from_micros(until.unwrap_or(0));
        self.body += &ringwright_picture::player(&films, until, opening.min(until));
        self
    }

    /// Adds a timeline: heading, text, picture, final state, losses, and the events as text for
    /// readers who can't see the picture. An empty heading is left out.
    pub fn timeline(&mut self, title: &str, text: &str, timeline: &Timeline) -> &mut Self {
        self.timelines += 1;
        let number = self.timelines;
        let _ = writeln!(
            self.body,
            "<section class=\"timeline\" id=\"timeline-{number}\">"
        );
        if !title.is_empty() {
            self.put("h3", "", title);
        }
        if !text.is_empty() {
            self.text(text);
        }
        for ((from, to), what) in story::alarms(timeline) {
            self.warning(&format!(
                "{} to {}: {what}",
                story::seconds(from),
                story::seconds(to)
            ));
        }
        let title = if title.is_empty() {
            self.title.clone()
        } else {
            title.into()
        };
        let _ = writeln!(
            self.body,
            "<div class=\"stage\">{}</div>\n<script type=\"application/json\">{}</script>",
            figure::inline(&title, timeline),
            escape::json(&Timeline {
                faults: story::faults(timeline),
                ..timeline.clone()
            })
        );
        if number == 1 {
            self.body.push_str(&legend());
        }
        self.body
            .push_str(&details("Final state", true, &final_state(timeline)));
        let lost = lost(timeline);
        if !lost.is_empty() {
            self.body.push_str(&details("Lost datagrams", false, &lost));
        }
        self.body
            .push_str(&details("Events", false, &events(timeline)));
        self.body.push_str("</section>\n");
        self
    }

    /// Returns what has been added, for a page that has the [`style`] and the script already.
    pub fn into_body(self) -> String {
        self.body
    }

    /// Returns the complete page.
    pub fn render(&self) -> String {
        let parts = [
            ("{{title}}", escape::text(&self.title)),
            ("{{style}}", style()),
            ("{{patterns}}", figure::PATTERNS.to_owned()),
            (
                "{{help}}",
                if self.timelines > 0 { "" } else { " hidden" }.to_owned(),
            ),
            ("{{script}}", [SCRIPT, ringwright_picture::SCRIPT].concat()),
        ];
        // Insert the body last, so that placeholders in it are not replaced.
        let (head, tail) = PAGE
            .split_once("{{body}}")
            .expect("the template has a body");
        let fill = |text: &str| {
            let put = |text: String, (name, part): &(&str, String)| text.replace(name, part);
            parts.iter().fold(text.to_owned(), put)
        };
        format!("{}{}{}", fill(head), self.body, fill(tail))
    }

    /// Writes the page to a file.
    pub fn write(&self, path: &Path) -> Result<(), Failure> {
        write(path, &self.render())
    }
}

/// Returns the style sheet of all pages.
pub fn style() -> String {
    let theme = format!(
        ":root{{{}}}\n@media screen{{:root[data-theme=dark]{{color-scheme:dark;{}}}}}",
        figure::palette::properties(false),
        figure::palette::properties(true)
    );
    let dark = format!(
        "@media screen and (prefers-color-scheme:dark){{:root:not([data-theme]){{color-scheme:dark;{}}}}}",
        figure::palette::properties(true)
    );
    [
        &theme,
        &dark,
        STYLE,
        figure::STYLE,
        ringwright_picture::STYLE,
    ]
    .join("\n")
}

/// Checks before a long operation that the output files can be written. Doesn't leave new files
/// behind, because the operation may fail.
pub fn try_open<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> Result<(), Failure> {
    for path in paths {
        let tried = match OpenOptions::new().write(true).create_new(true).open(path) {
            Ok(_) => fs::remove_file(path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                OpenOptions::new().append(true).open(path).map(drop)
            }
            Err(error) => Err(error),
        };
        tried.map_err(|error| unwritable(path, &error))?;
    }
    Ok(())
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::with_status(2, format!("{}: {error}", path.display()))
}

/// Writes an output file.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    fs::write(path, text).map_err(|error| unwritable(path, &error))
}

/// A bar of [`Page::shares`].
#[derive(Clone, Debug)]
pub struct Share {
    /// The outcome that the bar stands for.
    pub what: String,
    /// Number of occurrences.
    pub count: u64,
    /// Text beside the bar.
    pub note: String,
    /// True if the outcome is highlighted as bad.
    pub is_bad: bool,
}

#[expect(
    clippy::cast_precision_loss,
    reason = "counts of runs are far below 2^52"
)]
fn percent(count: u64, all: u64) -> f64 {
    count as f64 * 100.0 / all.max(1) as f64
}

/// Wraps each word in its own element, which is moved to the next line as a whole: browsers would
/// break a name at its hyphen.
fn words(text: &str) -> String {
    let words = text.split(' ');
    let words = words.map(|word| format!("<span>{}</span>", escape::text(word)));
    words.collect::<Vec<_>>().join(" ")
}

/// Escapes a text, and marks what is between backticks as code.
fn prose(text: &str) -> String {
    let text = escape::text(text);
    if !text.matches('`').count().is_multiple_of(2) {
        return text;
    }
    let parts = text
        .split('`')
        .enumerate()
        .map(|(index, part)| match index % 2 {
            0 => part.to_owned(),
            _ => format!("<code>{part}</code>"),
        });
    parts.collect()
}

fn details(summary: &str, open: bool, inside: &str) -> String {
    let open = if open { " open" } else { "" };
    format!("<details{open}><summary>{summary}</summary>\n{inside}</details>\n")
}

fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    aligned_table(head, rows, usize::MAX)
}

/// Returns a table. Whole numbers are right-aligned, and so is everything from the column `left`
/// on.
fn aligned_table(head: &[&str], rows: &[Vec<String>], left: usize) -> String {
    let class = |is_right: bool| if is_right { " class=\"number\"" } else { "" };
    let mut html = String::from("<div class=\"scroll\"><table><thead><tr>");
    for (column, cell) in head.iter().enumerate() {
        let (class, cell) = (class(column >= left), escape::text(cell));
        let _ = write!(html, "<th scope=\"col\"{class}>{cell}</th>");
    }
    html.push_str("</tr></thead><tbody>\n");
    for row in rows {
        html.push_str("<tr>");
        for (column, cell) in row.iter().enumerate() {
            let class = class(column >= left || cell.parse::<u64>().is_ok());
            let _ = write!(html, "<td{class}>{}</td>", prose(cell));
        }
        html.push_str("</tr>\n");
    }
    html.push_str("</tbody></table></div>\n");
    html
}

fn final_state(timeline: &Timeline) -> String {
    let rows: Vec<Vec<String>> = story::final_states(timeline)
        .into_iter()
        .map(|end| {
            let floating = if end.floating { "holds it" } else { "" };
            vec![
                end.name,
                end.node.to_string(),
                end.software,
                story::view(&end.view),
                end.state,
                end.ring,
                floating.into(),
            ]
        })
        .collect();
    let head = [
        "Name",
        "Node",
        "Runs",
        "Its tools show",
        "Daemon",
        "Ring",
        "Floating address",
    ];
    table(&head, &rows)
}

fn lost(timeline: &Timeline) -> String {
    let lost = story::lost(timeline);
    if lost.is_empty() {
        return String::new();
    }
    let rows: Vec<Vec<String>> = lost
        .into_iter()
        .map(|lost| vec![lost.cause.to_string(), lost.count.to_string(), lost.paths])
        .collect();
    table(&["Cause", "Datagrams", "Path"], &rows)
}

fn events(timeline: &Timeline) -> String {
    let events = story::events(timeline);
    let more = events.len().saturating_sub(LINES_MAX);
    let rows: Vec<Vec<String>> = events
        .into_iter()
        .take(LINES_MAX)
        .map(|event| {
            let node = event.node.map_or("", |node| story::name(timeline, node));
            vec![story::seconds(event.at), node.into(), event.text]
        })
        .collect();
    let mut html = table(&["Time", "Node", "What"], &rows);
    if more > 0 {
        let _ = writeln!(html, "<p>And {more} more.</p>");
    }
    html
}

fn legend() -> String {
    let mut html = String::from("<details class=\"legend\" open><summary>Legend</summary><ul>\n");
    for (class, words) in figure::legend(None) {
        let _ = writeln!(
            html,
            "<li><svg class=\"figure\" width=\"24\" height=\"14\" aria-hidden=\"true\"><rect class=\"{class}\" x=\"1\" y=\"1\" width=\"22\" height=\"12\"/></svg>{words}</li>"
        );
    }
    html.push_str("<li><svg class=\"figure\" width=\"24\" height=\"14\" aria-hidden=\"true\"><line class=\"ring\" x1=\"12\" x2=\"12\" y1=\"0\" y2=\"14\"/></svg>a ring is installed</li>\n");
    html.push_str("<li>{2,3}: a ring of nodes 2 and 3</li>\n");
    html.push_str("</ul></details>\n");
    html
}
